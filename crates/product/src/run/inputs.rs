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
use crate::archive::stored_backup::{Searched, StoredBackup};
use crate::run::{Job, Run};

/// The options from the command line and the environment.
#[derive(Debug, Clone)]
pub struct RunInputs {
    pub job: Job,
    /// `--concurrency`: the maximum number of unavailable workers.
    pub max_unavailable: Option<Bound>,
    pub drain_timeout: Option<Duration>,
    /// `--force-drain`: continue after the drain timeout, even if workloads are still running.
    pub forces_drain: bool,
    /// `--ignore-workload`.
    pub ignored_workloads: Vec<String>,
    /// `--skip-check`. `None` if the command does not have that flag.
    pub skipped_checks: Option<BTreeSet<String>>,
    /// Whether the run only plans. It then leaves no trace, and also reports newer engines.
    pub is_dry_run: bool,
    /// `--only`: the hosts that may be changed. `None` means all hosts.
    pub only: Option<BTreeSet<HostId>>,
    /// The hosts that the run is complete without, if they cannot be reached.
    pub optional: BTreeSet<HostId>,
    /// `--debug`: pass `--debug` to the installer.
    pub debug: bool,
    pub logins: Vec<RegistryLogin>,
    /// The supported upgrade paths and version combinations.
    pub compatibility: Compatibility,
    /// Whether backups can be stored; false with `--no-backup`.
    pub stores_backups: bool,
    /// The backups of all clusters in the backup directory, newest first.
    pub stored_backups: Arc<[StoredBackup]>,
    /// The files of the fresh backups whose passphrase the run has. Only tested before an upgrade.
    pub unlocked_backups: BTreeSet<String>,
    /// Where `stored_backups` were found. `None` if the command has not looked for any.
    pub searched: Option<Searched>,
    /// `--bundle`: the source of packages and images.
    pub bundle: Option<Arc<OfflineBundle>>,
}

impl Default for RunInputs {
    fn default() -> Self {
        Self {
            job: Job::Plain,
            max_unavailable: None,
            drain_timeout: None,
            forces_drain: false,
            ignored_workloads: Vec::new(),
            skipped_checks: None,
            is_dry_run: false,
            only: None,
            optional: BTreeSet::new(),
            debug: false,
            logins: Vec::new(),
            compatibility: Compatibility::shipped().clone(),
            stores_backups: false,
            stored_backups: Arc::default(),
            unlocked_backups: BTreeSet::new(),
            searched: None,
            bundle: None,
        }
    }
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
            max_unavailable: run.max_unavailable_workers(),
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
        let limit = match self.drain_seconds {
            seconds @ 120.. if seconds % 60 == 0 => format!("{} minutes", seconds / 60),
            seconds => format!("{seconds} s"),
        };
        write!(
            f,
            "at most {} unavailable at a time; if a drain takes over {limit}, {then}",
            self.max_unavailable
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
