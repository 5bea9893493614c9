//! Gives new nodes an overlay MTU that fits all hosts. Overlay networks assume 1500 bytes, whatever the
//! interface or the engine's `mtu` says, and the setting acts only on the node that has it.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use config::PackageSource;
use configurer::family::ROWS;
use phase::HostId;
use serde_json::{Value, json};

use crate::facts::{EngineState, Facts, SwarmState};
use crate::run::Run;

pub(crate) const NETWORK_OPTIONS: &str = "default-network-opts";
pub(crate) const MTU_OPTION: &str = "com.docker.network.driver.mtu";

/// Older engines do not start with the setting.
pub(crate) const FIRST_ENGINE: u64 = 24;

/// The first facts of each host in a run, so that the choice stays as the plan shows it.
#[derive(Default)]
struct Hosts(Mutex<BTreeMap<HostId, Facts>>);

fn with_hosts<T>(run: &Run, access: impl FnOnce(&mut BTreeMap<HostId, Facts>) -> T) -> T {
    let hosts = run.cache::<Hosts>();
    access(&mut hosts.0.lock().unwrap_or_else(PoisonError::into_inner))
}

pub(crate) fn record(run: &Run, id: HostId, facts: &Facts) {
    let excerpt = || {
        let mut kept = Facts::default();
        kept.swarm.address = facts.swarm.address;
        if !facts.network.small_mtus.is_empty() {
            kept.network.clone_from(&facts.network);
        }
        kept
    };
    with_hosts(run, |hosts| {
        hosts.entry(id).or_insert_with(excerpt);
    });
}

/// Returns the smallest MTU below 1500 on the network of the swarm, with its host and interface.
pub(crate) fn smallest(run: &Run) -> Option<(u32, HostId, String)> {
    let limit = |(id, facts): (&HostId, &Facts)| {
        let network = &facts.network;
        network.small_mtus.first_key_value()?;
        let address = facts.swarm.address;
        let address = address.or_else(|| run.advertise_address(*id, facts).parse().ok());
        let mut own = network.addresses.iter();
        let own = own.find(|own| Some(own.address) == address);
        // `swarmAddress` can belong to a router.
        let interface = own.map(|own| &own.interface);
        let interface = interface.or(network.private_interface.as_ref())?;
        Some((*network.small_mtus.get(interface)?, *id, interface.clone()))
    };
    with_hosts(run, |hosts| hosts.iter().filter_map(limit).min())
}

/// Returns the value of [`NETWORK_OPTIONS`] for a host whose configuration has none.
pub(super) fn default_for(run: &Run, facts: &Facts) -> Option<Value> {
    if let Some(present) = present(facts) {
        // A host that was not read may be the one with the small MTU.
        let is_complete = with_hosts(run, |hosts| hosts.len()) == run.ids().count();
        let is_ours = facts.files.owned.daemon_json.contains_key(NETWORK_OPTIONS)
            && mtu_of(&present).is_some_and(|mtu| present == setting(mtu));
        return (is_ours && (!is_complete || smallest(run).is_some())).then_some(present);
    }
    let is_new = is_outside(facts) && !facts.is_windows() && !is_set_by_command(run);
    let (mtu, ..) = (is_new && knows_setting(run, facts)).then(|| smallest(run))??;
    Some(setting(mtu))
}

/// Returns whether a host is in no swarm yet.
pub(crate) fn is_outside(facts: &Facts) -> bool {
    facts.swarm.state == SwarmState::Inactive || facts.engine.state == EngineState::Absent
}

/// Returns whether the configuration creates its networks with an MTU.
pub(crate) fn is_set_by_command(run: &Run) -> bool {
    let mut commands = run.config.mcr.swarm_update_commands.iter();
    commands.any(|command| command.contains(MTU_OPTION))
}

/// Returns the setting in the current daemon.json of a host.
pub(crate) fn present(facts: &Facts) -> Option<Value> {
    let text = facts.files.texts.daemon_json.as_ref();
    let text = text.filter(|text| text.contains(NETWORK_OPTIONS))?;
    let mut settings: Value = serde_json::from_str(text).ok()?;
    settings.get_mut(NETWORK_OPTIONS).map(Value::take)
}

pub(crate) fn mtu_of(setting: &Value) -> Option<u32> {
    setting["overlay"][MTU_OPTION].as_str()?.parse().ok()
}

fn setting(mtu: u32) -> Value {
    json!({"overlay": {MTU_OPTION: mtu.to_string()}})
}

/// Returns whether the engine that a host has, or will get, is known to accept the setting.
fn knows_setting(run: &Run, facts: &Facts) -> bool {
    if facts.engine.state != EngineState::Absent {
        let major = facts.engine_version().and_then(major);
        return major.is_some_and(|major| major >= FIRST_ENGINE);
    }
    match &run.config.mcr.source {
        PackageSource::Channel(_) => run.config.mcr.major().is_none_or(|it| it >= FIRST_ENGINE),
        // Docker's own repository has only current engines, unless a version is chosen.
        PackageSource::Packages(packages) => packages.iter().any(|name| name == "docker-ce"),
        PackageSource::Distribution => {
            let os = &facts.system.os;
            let row = ROWS.iter().find(|row| row.id == os.id);
            let first = row.and_then(|row| row.first_with_network_defaults);
            first.is_some_and(|first| major(&os.version) >= Some(first))
        }
    }
}

fn major(version: &str) -> Option<u64> {
    version.split('.').next()?.parse().ok()
}
