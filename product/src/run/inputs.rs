//! The options of a run that do not come from the configuration.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use config::{Compatibility, DrainPolicy};
use configurer::docker::RegistryLogin;
use phase::{Bound, HostId};
use serde::{Deserialize, Serialize};

use crate::archive::offline_bundle::OfflineBundle;
use crate::run::Run;

/// What the user asked for on the command line and in the environment.
#[derive(Debug, Clone)]
pub struct RunInputs {
    /// `--concurrency`: how many workers may be unavailable at the same time.
    pub max_unavailable: Option<Bound>,
    /// `--drain-timeout`: how long a worker may take to be empty.
    pub drain_timeout: Option<Duration>,
    /// `--force-drain`: go on then, although something still runs there.
    pub forces_drain: bool,
    /// `--force-upgrade`: upgrade every engine to the newest of its channel.
    pub forces_upgrade: bool,
    /// `--repair-msr`: make a registry of the replica that is left, if most are lost.
    pub repairs_msr: bool,
    /// `--rename`: record the configured name in a cluster that has another.
    pub renames: bool,
    /// Whether newer engines than those of the hosts are named, although nobody asks for them.
    pub names_newer_engines: bool,
    /// `--only`: the hosts that may be changed; all of them without it.
    pub only: Option<BTreeSet<HostId>>,
    /// `--debug`: pass `--debug` to the installer.
    pub debug: bool,
    /// Credentials of registries.
    pub logins: Vec<RegistryLogin>,
    /// Which releases can follow each other, and which fit each other.
    pub compatibility: Compatibility,
    /// Whether backups can be stored; false with `--no-backup`.
    pub stores_backups: bool,
    /// `--bundle`: where packages and images come from.
    pub bundle: Option<Arc<OfflineBundle>>,
    /// Whether this run collects an offline bundle.
    pub collects_bundle: bool,
}

impl Default for RunInputs {
    fn default() -> Self {
        Self {
            max_unavailable: None,
            drain_timeout: None,
            forces_drain: false,
            forces_upgrade: false,
            repairs_msr: false,
            renames: false,
            names_newer_engines: false,
            only: None,
            debug: false,
            logins: Vec::new(),
            compatibility: Compatibility::shipped().clone(),
            stores_backups: false,
            bundle: None,
            collects_bundle: false,
        }
    }
}

/// How a run treats workers that it changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainSettings {
    /// How many may be unavailable at the same time.
    pub max_unavailable: usize,
    /// How many seconds one may take to be empty.
    pub drain_seconds: u64,
    /// What happens to one that is not empty by then: `stop`, `skip` or `force`.
    pub drain_policy: String,
    /// The only hosts that may be changed; all of them if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
}

impl DrainSettings {
    /// Returns what the configuration and the command line say.
    pub fn of(run: &Run) -> Self {
        let policy = match run.drain_policy() {
            DrainPolicy::Stop => "stop",
            DrainPolicy::Skip => "skip",
            DrainPolicy::Force => "force",
        };
        Self {
            max_unavailable: run.window().of(run.workers_without_msr().len()).max(1),
            drain_seconds: run.drain_timeout().as_secs(),
            drain_policy: policy.to_owned(),
            only: run
                .inputs
                .only
                .iter()
                .flatten()
                .map(|id| run.name(*id).to_owned())
                .collect(),
        }
    }
}

impl fmt::Display for DrainSettings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let then = match self.drain_policy.as_str() {
            "force" => "what is left is stopped",
            "skip" => "the worker is skipped",
            _ => "the run stops",
        };
        write!(
            f,
            "at most {} unavailable at a time; if one is not empty after {} s, {then}",
            self.max_unavailable, self.drain_seconds
        )?;
        match self.only.is_empty() {
            true => Ok(()),
            false => write!(f, "; only {} may be changed", self.only.join(", ")),
        }
    }
}

/// Tells the time: seconds since the epoch, as a value that a test can hand in.
#[derive(Clone)]
pub struct Clock(pub Arc<dyn Fn() -> f64 + Send + Sync>);

impl Clock {
    /// Returns the time now, in seconds since the epoch.
    pub fn now(&self) -> f64 {
        (self.0)()
    }
}
