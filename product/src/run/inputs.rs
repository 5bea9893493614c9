//! Run options that do not come from the configuration file.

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

/// The options from the command line and the environment.
#[derive(Debug, Clone)]
pub struct RunInputs {
    /// `--concurrency`: the maximum number of unavailable workers.
    pub max_unavailable: Option<Bound>,
    pub drain_timeout: Option<Duration>,
    /// `--force-drain`: continue after the drain timeout, even if workloads are still running.
    pub forces_drain: bool,
    /// `--force-upgrade`: upgrade every engine to the newest version in its channel.
    pub forces_upgrade: bool,
    /// `--repair-msr`: rebuild MSR from the surviving replica if the majority is lost.
    pub repairs_msr: bool,
    /// `--rename`: replace the recorded cluster name with the configured one.
    pub renames: bool,
    /// Whether to report newer engine versions even if no upgrade is requested.
    pub reports_newer_engines: bool,
    /// `--only`: the hosts that may be changed. `None` means all hosts.
    pub only: Option<BTreeSet<HostId>>,
    /// The hosts that the run is complete without, if they cannot be reached.
    pub optional: BTreeSet<HostId>,
    /// `--lost`: the managers that are lost for good.
    pub lost: BTreeSet<String>,
    /// Whether the run restores MKE, and so needs its images whatever is installed.
    pub restores: bool,
    /// `restore --swarm`.
    pub restores_swarm: bool,
    /// `restore --msr`.
    pub restores_msr: bool,
    /// The work of `roll`. Empty for other commands.
    pub roll: RollJob,
    /// `--debug`: pass `--debug` to the installer.
    pub debug: bool,
    pub logins: Vec<RegistryLogin>,
    /// The supported upgrade paths and version combinations.
    pub compatibility: Compatibility,
    /// Whether backups can be stored; false with `--no-backup`.
    pub stores_backups: bool,
    /// `--bundle`: the source of packages and images.
    pub bundle: Option<Arc<OfflineBundle>>,
    pub collects_bundle: bool,
    /// `--multi-hop`: upgrade through the intermediate releases.
    pub is_multi_hop: bool,
    /// Whether the run is a hop that must not begin until the cluster is healthy.
    pub requires_health: bool,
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
            reports_newer_engines: false,
            only: None,
            optional: BTreeSet::new(),
            lost: BTreeSet::new(),
            restores: false,
            restores_swarm: false,
            restores_msr: false,
            roll: RollJob::default(),
            debug: false,
            logins: Vec::new(),
            compatibility: Compatibility::shipped().clone(),
            stores_backups: false,
            bundle: None,
            collects_bundle: false,
            is_multi_hop: false,
            requires_health: false,
        }
    }
}

/// What `roll` does on each selected host.
#[derive(Debug, Clone, Default)]
pub struct RollJob {
    /// The program and its arguments. Empty if the hosts are only rebooted.
    pub command: Vec<String>,
    /// `--sudo`: run the command as root.
    pub is_elevated: bool,
    /// `--command-timeout`.
    pub timeout: Duration,
    /// `--reboot`.
    pub reboots: bool,
    /// The boot id of the machine that runs launchpad, if it has one.
    pub own_boot_id: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DrainSettings {
    pub max_unavailable: usize,
    /// Timeout for draining one worker.
    pub drain_seconds: u64,
    /// The action after the timeout: `stop`, `skip` or `force`.
    pub drain_policy: String,
    /// The hosts that may be changed. Empty means all hosts.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub only: Vec<String>,
}

impl DrainSettings {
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

/// A wall clock that tests can replace.
#[derive(Clone)]
pub struct Clock(pub Arc<dyn Fn() -> f64 + Send + Sync>);

impl Clock {
    /// Returns the time in seconds since the Unix epoch.
    pub fn now(&self) -> f64 {
        (self.0)()
    }
}
