//! Facts about a host, gathered by a single script in one round trip.
//!
//! Each part of the script has its own timeout and exit status. An unresponsive engine is therefore
//! recorded as a fact: it does not block discovery, and is never mistaken for "MKE is not
//! installed". Serialised facts contain no secrets, because [`Texts`] is skipped.
//!
//! `discover.sh` queries the engine's socket, because starting `docker` costs more than everything
//! else. On Windows, `discover.ps1` prints the facts as JSON. `apply`, `restore` and `reset` also pass
//! the paths of `files`; only a created file that the configuration has dropped needs a second query.

mod certificate;
mod engine;
pub mod etcd;
mod health;
mod msr_storage;
mod notes;
pub mod parse;
mod paths;
mod probed;
mod products;
mod script;
mod string_enum;
mod swarm;
mod system;

use std::collections::BTreeMap;

use configurer::paths::Paths;
use configurer::{Platform, daemon_json};
use phase::{Failure, Known};
use rig::access::Place;
use serde::Serialize;

use crate::tool::messages::{NO_LEADER_ERRORS, contains_any};

pub use certificate::Certificate;
pub use engine::{Engine, EngineState, ForeignEngine, UnitState};
pub use health::Health;
pub use msr_storage::MsrStorage;
pub use notes::{Attempt, FormerSettings, Inventory, Notes, Object, SettingsTurn};
pub use parse::part::{ParseContext, text_hash};
pub(crate) use paths::checksum;
pub use paths::{Account, Attributes, FileState, PathState};
pub use probed::Probed;
pub use products::{InstallerContainer, MkeInputs, MkeOnHost, MsrOnHost, MsrProblem};
pub use script::{Discovery, Sudo};
pub use swarm::{
    Availability, Node, NodePlatform, NodeRole, NodeState, Reachability, Swarm, SwarmState,
};
pub(crate) use swarm::{
    DATA_PATH_PORT, LABEL_CLUSTER, LABEL_CONFIGURED, LABEL_DOWNTIME, LABEL_DRAINED, LABEL_KIND,
    LABEL_MOUNTS, LABEL_PAUSED, LABEL_PAUSED_FOR, LABEL_PENDING_HOOKS,
};
pub use system::{
    FileHashes, Files, Init, InterfaceAddress, Machine, Network, Os, Packages, System, Texts,
};

/// The observed state of one host.
///
/// Plans and events refer to these fields by JSON path, so the serialised form must not change.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Facts {
    #[serde(flatten)]
    pub system: System,
    #[serde(flatten)]
    pub network: Network,
    #[serde(flatten)]
    pub packages: Packages,
    #[serde(flatten)]
    pub files: Files,
    #[serde(flatten)]
    pub probed: Probed,
    /// Whether the host has data that a reset with `mcr.prune` would remove.
    pub has_engine_data: Known<bool>,
    pub engine: Engine,
    pub swarm: Swarm,
    /// The swarm nodes that this manager lists, by node id.
    pub nodes: BTreeMap<String, Node>,
    pub mke: MkeOnHost,
    /// `None` if the engine does not respond.
    #[serde(skip_serializing_if = "MsrOnHost::is_nothing")]
    pub msr: Option<MsrOnHost>,
    /// Why the local replica cannot list the other replicas.
    #[serde(skip)]
    pub msr_problem: Option<MsrProblem>,
    /// The cause of each failed query that only leaves something unknown, by its subject.
    #[serde(skip)]
    pub unknown: BTreeMap<String, Cause>,
    /// Installer containers that have not been removed yet, by name.
    pub installers: BTreeMap<&'static str, InstallerContainer>,
    /// SHA-256 of each file of the external server certificate, by file name.
    pub certificates: BTreeMap<String, String>,
    /// The run lock, if it is held.
    #[serde(skip)]
    pub lock: Option<ObservedLock>,
    /// The id of the last run that released the lock.
    #[serde(skip)]
    pub last_run: Option<String>,
    /// When these facts were last refreshed after a step, in seconds since the Unix epoch.
    #[serde(skip)]
    pub refreshed_at: Option<f64>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObservedLock {
    /// Time since the holder's last heartbeat, measured by the clock of this host.
    pub age_seconds: u64,
    pub record: phase::lock::LockRecord,
    /// Identifies the process of the holder on its own machine.
    pub process: Option<String>,
}

/// Why a fact is unknown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// The host lacks the file or the product. That is normal, so runs do not log it.
    Absent(String),
    Failed(String),
}

impl Cause {
    pub fn text(&self) -> &str {
        match self {
            Self::Absent(text) | Self::Failed(text) => text,
        }
    }
}

impl Facts {
    /// Returns whether a file system of the engine is full or read-only, so that no container starts.
    pub(crate) fn is_unwritable(&self) -> bool {
        self.engine_places().any(|place| place.trouble().is_some())
    }

    /// Returns the engine's data directory, and that of containerd if it stores the images.
    pub(crate) fn engine_places(&self) -> impl Iterator<Item = &Place> {
        let store = self.containerd_place();
        let store = store.filter(|_| self.engine.has_containerd_store);
        self.system.places.first().into_iter().chain(store)
    }

    /// Returns the directory of containerd, if it exists. Facts of earlier releases may lack it.
    pub(crate) fn containerd_place(&self) -> Option<&Place> {
        let others = self.system.places.iter().skip(1);
        others.skip_while(|place| place.path != "/").nth(1)
    }

    /// Replaces the facts from the discovery script with `seen`, preserving the probed facts.
    pub fn update(&mut self, seen: Self) {
        let probed = std::mem::take(&mut self.probed);
        *self = Self { probed, ..seen };
    }

    /// Records that the host is not a swarm member.
    pub fn forget_swarm(&mut self) {
        self.nodes.clear();
        self.swarm = Swarm {
            state: SwarmState::Inactive,
            ..Swarm::default()
        };
    }

    pub fn replica_id(&self) -> Option<&String> {
        self.msr.as_ref()?.replica.as_ref()?.get()
    }

    /// Returns how many of `hosts` are managers of the swarm that this host leads, or `None` if it is no
    /// leader. Of two swarms, the one with more managers is the cluster.
    pub(crate) fn followers<'f>(&self, hosts: impl Iterator<Item = &'f Self>) -> Option<usize> {
        let same = hosts.filter(|other| other.swarm.cluster_id == self.swarm.cluster_id);
        self.swarm.is_leader.then(|| same.count())
    }

    /// Returns whether the host has any container or service of MKE.
    pub(crate) fn has_mke(&self) -> bool {
        !self.mke.containers.is_empty() || !self.mke.services.is_empty()
    }

    pub fn has_replica(&self) -> bool {
        self.msr.as_ref().is_some_and(|msr| msr.replica.is_some())
    }

    /// Fails if the engine does not support the operating system. Such hosts are rejected before
    /// any change.
    pub fn platform(&self) -> Result<Box<dyn Platform>, Failure> {
        configurer::platform(configurer::System {
            os_release: &self.files.texts.os_release,
            architecture: &self.system.architecture,
            is_container: self.system.is_container,
        })
        .map_err(|error| Failure::new(error.to_string()).hint(error.hint()))
    }

    /// Returns the data directory that the engine reports, falling back to the configured directory
    /// and then to the default.
    pub fn engine_data(&self) -> String {
        let settings = self.files.texts.daemon_json.as_deref();
        let configured = || settings.and_then(daemon_json::data_root);
        let known = self.engine.root_dir.clone().or_else(configured);
        known.unwrap_or_else(|| self.paths().data_root.to_owned())
    }

    pub fn capabilities(&self) -> &'static configurer::Capabilities {
        configurer::capabilities(&self.system.os.id)
    }

    /// Use this only for MKE's Windows images and requirements. For all other differences, use
    /// [`Facts::platform`] or [`Facts::capabilities`].
    pub fn is_windows(&self) -> bool {
        self.system.os.id == configurer::windows::ID
    }

    pub fn paths(&self) -> &'static Paths {
        self.capabilities().paths
    }

    /// Returns whether commands can run as root.
    pub fn has_root(&self) -> bool {
        self.system.privilege != "none"
    }

    /// Returns whether the engine is installed but does not respond.
    pub fn is_unresponsive(&self) -> bool {
        matches!(self.engine.state, EngineState::Silent(_))
    }

    /// Returns whether queries to the engine time out. Its node and containers may still work.
    pub fn is_hanging(&self) -> bool {
        self.is_unresponsive() && self.engine.has_timed_out
    }

    /// Returns the service manager command for `verb`: `start`, `restart` or `status`.
    pub fn engine_command(&self, verb: &str) -> String {
        match self.system.init {
            Init::OpenRc => format!("rc-service docker {verb}"),
            Init::Windows => {
                let (first, rest) = verb.split_at(1);
                format!("{}{rest}-Service docker", first.to_uppercase())
            }
            _ => format!("systemctl {verb} docker"),
        }
    }

    /// Returns whether a running engine is a node, even a locked, failed or unloaded one.
    pub fn has_swarm_state(&self) -> bool {
        self.swarm.has_unloaded_state
            || !matches!(self.swarm.state, SwarmState::Unknown | SwarmState::Inactive)
    }

    /// Returns whether the engine has the state of a manager, but cannot read it until it is
    /// restarted or unlocked.
    pub fn has_dormant_manager(&self) -> bool {
        self.swarm.has_unloaded_state || self.swarm.state == SwarmState::Locked
    }

    /// Returns the data directory with which the engine would be a node again after a restart.
    pub(crate) fn unused_data(&self) -> Option<&str> {
        self.probed
            .unused_data
            .as_deref()
            .filter(|_| !self.has_swarm_state())
    }

    /// Returns whether the host is a node, or could turn out to be one once its engine works.
    pub(crate) fn may_have_swarm(&self) -> bool {
        self.has_swarm_state() || self.is_unresponsive() || !self.has_root()
    }

    /// Returns whether the engine responds.
    pub fn engine_runs(&self) -> bool {
        self.engine.state == EngineState::Running
    }

    /// Returns whether the engine responds, and is a member of a swarm.
    pub(crate) fn is_running_node(&self) -> bool {
        self.engine_runs() && self.swarm.is_member()
    }

    /// Returns whether the engine has started but has not rejoined its swarm yet. In this state, it
    /// is unknown whether the node is a manager.
    pub fn is_rejoining(&self) -> bool {
        self.swarm.state == SwarmState::Pending && self.node_id().is_some()
    }

    /// Returns whether this manager sees no leader, as happens at startup, during an election and
    /// after quorum loss. Also returns `true` if the manager cannot list nodes and services.
    pub fn is_without_leader(&self) -> bool {
        self.reports_no_leader() || self.is_rejoining() || self.cannot_list_swarm()
    }

    /// Returns whether this is a manager whose engine reports that the swarm has no leader.
    pub fn reports_no_leader(&self) -> bool {
        let error = self.swarm.error.as_deref().unwrap_or_default();
        self.swarm.is_manager && contains_any(error, NO_LEADER_ERRORS)
    }

    /// Returns whether a manager failed to list nodes and services, but reports no swarm error.
    pub fn cannot_list_swarm(&self) -> bool {
        self.swarm.error.as_deref() == Some(swarm::SWARM_NOT_LISTED)
    }

    pub fn node_id(&self) -> Option<&str> {
        self.swarm
            .node_id
            .as_ref()
            .and_then(Known::get)
            .map(String::as_str)
    }

    pub fn cluster_id(&self) -> Option<&str> {
        self.swarm
            .cluster_id
            .as_ref()
            .and_then(Known::get)
            .map(String::as_str)
    }

    pub fn engine_version(&self) -> Option<&str> {
        self.engine
            .version
            .as_ref()
            .and_then(Known::get)
            .map(String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reported_data_directory_overrides_the_configured_one() {
        let mut facts = Facts::default();
        assert_eq!(facts.engine_data(), "/var/lib/docker");
        facts.files.texts.daemon_json = Some("{\"data-root\": \"/data/docker\"}".to_owned());
        assert_eq!(facts.engine_data(), "/data/docker");
        facts.engine.root_dir = Some("/mnt/docker".to_owned());
        assert_eq!(facts.engine_data(), "/mnt/docker");
    }
}
