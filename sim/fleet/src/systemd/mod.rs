//! The state of systemd: units loaded from the host's files, their runtime state, and the journal.
//! The simulated `systemctl` starts and stops the units.

mod journal;
mod state;
mod unit;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::name_map::NameMap;

pub use journal::{Entry, Journal};
pub use state::{Active, UnitState};
pub use unit::split_words;
pub use unit::{Behaviour, Load, Unit, full_name, is_known};

pub use crate::files::{Credentials, Files, Follow, Kind};

/// The unit search path, highest precedence first (`systemd.unit(5)`).
pub const DIRECTORIES: [&str; 3] = [
    "/etc/systemd/system",
    "/run/systemd/system",
    "/lib/systemd/system",
];

/// The service manager of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Systemd {
    /// Units as they were last read.
    pub read: Arc<NameMap<Arc<Unit>>>,
    /// The runtime state of each unit that has been started.
    pub states: Arc<BTreeMap<String, UnitState>>,
    /// The units of the base system, with their initial state.
    pub(crate) base: Arc<BTreeMap<String, (Arc<Unit>, UnitState)>>,
    /// Services that a scenario prevents from starting, with their error messages.
    pub broken: Arc<BTreeMap<String, String>>,
    /// The log messages of services.
    pub journal: Arc<Journal>,
    /// Whether the host is booting, and services have yet to be started.
    pub is_booting: bool,
}

impl Systemd {
    /// Returns a cached unit, loading it on first use.
    pub fn unit(&mut self, files: &Files, name: &str) -> Arc<Unit> {
        let name = unit::resolve(files, &full_name(name));
        if let Some(known) = self.read.get(&name) {
            return Arc::clone(known);
        }
        let unit = Arc::new(Unit::read(files, &name));
        if unit.load != Load::NotFound {
            Arc::make_mut(&mut self.read).insert(name, Arc::clone(&unit));
        }
        unit
    }

    /// Reads a unit from its files, bypassing the cache.
    pub fn on_disk(files: &Files, name: &str) -> Unit {
        Unit::read(files, &unit::resolve(files, &full_name(name)))
    }

    /// Reads all units again (`daemon-reload`).
    pub fn reload(&mut self, files: &Files) {
        let names: Vec<String> = self.read.keys().map(str::to_owned).collect();
        let read = Arc::make_mut(&mut self.read);
        for name in names {
            let unit = Unit::read(files, &name);
            let keeps = unit.load != Load::NotFound
                || self.states.get(&name).is_some_and(UnitState::is_active);
            if !keeps {
                read.remove(&name);
            } else if read.get(&name).is_none_or(|known| **known != unit) {
                // Replace only changed units, so that hosts keep sharing the others in memory.
                read.insert(name, Arc::new(unit));
            }
        }
    }

    /// Returns whether a unit differs from its files (`NeedDaemonReload`).
    pub fn needs_reload(&self, files: &Files, name: &str) -> bool {
        let Some(known) = self.read.get(name) else {
            return false;
        };
        let now = Unit::read(files, name);
        now.stamp != known.stamp
    }

    /// Returns the runtime state of a unit.
    pub fn state(&self, name: &str) -> UnitState {
        self.states.get(name).cloned().unwrap_or_default()
    }

    /// Sets the runtime state of a unit.
    pub fn set_state(&mut self, name: &str, state: UnitState) {
        Arc::make_mut(&mut self.states).insert(name.to_owned(), state);
    }

    /// Returns whether a unit is active.
    pub fn is_active(&self, name: &str) -> bool {
        self.states.get(name).is_some_and(UnitState::is_active)
    }

    /// Returns the names of all units that are active.
    pub fn active(&self) -> Vec<String> {
        let active = self.states.iter().filter(|(_, state)| state.is_active());
        active.map(|(name, _)| name.clone()).collect()
    }

    /// Simulates a power loss: discards all units without stopping them, and restores the base system's units.
    pub fn lose_power(&mut self) {
        let base = &self.base;
        let states = base
            .iter()
            .map(|(name, (_, state))| (name.clone(), state.clone()));
        self.states = Arc::new(states.collect());
        let mut read = NameMap::default();
        for (name, (unit, _)) in base.iter() {
            read.insert(name.as_str(), Arc::clone(unit));
        }
        self.read = Arc::new(read);
    }

    pub(crate) fn add_base(&mut self, unit: Unit, state: UnitState) {
        let (name, unit) = (unit.name.clone(), Arc::new(unit));
        self.set_state(&name, state.clone());
        Arc::make_mut(&mut self.read).insert(name.clone(), Arc::clone(&unit));
        Arc::make_mut(&mut self.base).insert(name, (unit, state));
    }

    /// Removes a unit from the base system.
    pub(crate) fn forget_base(&mut self, name: &str) {
        Arc::make_mut(&mut self.read).remove(name);
        Arc::make_mut(&mut self.base).remove(name);
        Arc::make_mut(&mut self.states).remove(name);
    }
}

/// Returns the symbolic links that `systemctl enable` creates for a unit, as pairs of link and target.
pub fn install_links(unit: &Unit) -> Vec<(String, String)> {
    let fragment = unit.fragment.clone().unwrap_or_default();
    let mut links = Vec::new();
    for (key, suffix) in [("WantedBy", "wants"), ("RequiredBy", "requires")] {
        for target in unit.values("Install", key) {
            let link = format!("/etc/systemd/system/{target}.{suffix}/{}", unit.name);
            links.push((link, fragment.clone()));
        }
    }
    for alias in unit.values("Install", "Alias") {
        links.push((format!("/etc/systemd/system/{alias}"), fragment.clone()));
    }
    links
}

/// Returns the output of `systemctl is-enabled` for the current files, or `None` if there is no such unit.
pub fn file_state(files: &Files, name: &str) -> Option<&'static str> {
    let root = Credentials::root();
    let full = full_name(name);
    let resolved = unit::resolve(files, &full);
    let unit = Unit::read(files, &resolved);
    match unit.load {
        Load::NotFound => return None,
        Load::Masked => return Some("masked"),
        Load::Loaded | Load::BadSetting => {}
    }
    if resolved != full {
        return Some("alias");
    }
    let links = install_links(&unit);
    if links.is_empty() {
        return Some("static");
    }
    let is_linked = |(link, _): &(String, String)| {
        let node = files.node(link, Follow::No, &root);
        node.is_ok_and(|node| matches!(node.kind, Kind::Link(_)))
    };
    Some(if links.iter().any(is_linked) {
        "enabled"
    } else {
        "disabled"
    })
}

/// Returns the units wanted by the targets of a normal boot.
pub fn wanted_at_boot(files: &Files) -> Vec<String> {
    let root = Credentials::root();
    let mut names = Vec::new();
    for directory in DIRECTORIES {
        for target in ["sysinit", "basic", "sockets", "multi-user"] {
            let wants = format!("{directory}/{target}.target.wants");
            for name in files.list(&wants, &root).unwrap_or_default() {
                if !names.contains(&name) {
                    names.push(name);
                }
            }
        }
    }
    names
}
