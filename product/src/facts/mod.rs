//! What is known about one host, and how it is found out: one script, one round trip.
//!
//! Every part of the script has its own limit and status, so that an engine that hangs is a fact
//! ("the engine does not answer"), not a hang, and never the same as "MKE is not installed".
//! Nothing here is secret: texts that may hold one are kept beside the facts, not among them.

mod certificate;
mod engine;
mod notes;
pub mod parse;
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
use serde::Serialize;

pub use certificate::Certificate;
pub use engine::{Engine, EngineState};
pub use notes::{Attempt, FormerSettings, Inventory, Notes, Object};
pub use parse::part::{Question, text_hash};
pub use probed::Probed;
pub use products::{InstallerContainer, MkeOnHost, MsrOnHost, MsrTrouble};
pub use script::Discovery;
pub use swarm::{Availability, Node, NodeRole, NodeState, Reachability, Swarm, SwarmState};
pub use system::{
    FileHashes, Files, Init, InterfaceAddress, Machine, Network, Os, Packages, System, Texts,
};

/// The observed state of one host.
///
/// Plans and events contain the paths of these fields, so the JSON form must not change.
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
    /// Whether there is data that a reset with `mcr.prune` removes.
    pub has_engine_data: Known<bool>,
    /// The container engine.
    pub engine: Engine,
    /// The node's membership in a swarm.
    pub swarm: Swarm,
    /// The nodes of the swarm as this manager sees them, by node id.
    pub nodes: BTreeMap<String, Node>,
    /// MKE on this host.
    pub mke: MkeOnHost,
    /// MSR on this host; `None` where the engine does not answer.
    #[serde(skip_serializing_if = "MsrOnHost::is_nothing")]
    pub msr: Option<MsrOnHost>,
    /// Why the replica on this host does not know the others.
    #[serde(skip)]
    pub msr_trouble: Option<MsrTrouble>,
    /// The containers of vendors' installers that were started and not yet removed, by name. Plans show that of
    /// MKE, under the key that they have had for it.
    #[serde(rename = "bootstrap", serialize_with = "products::installer_of_mke")]
    pub installers: BTreeMap<&'static str, InstallerContainer>,
    /// SHA-256 of the files of the external server certificate, by name.
    pub certificates: BTreeMap<String, String>,
    /// The run lock, if it is held.
    #[serde(skip)]
    pub lock: Option<LockSeen>,
    /// Id of the run that last gave the lock back.
    #[serde(skip)]
    pub last_run: Option<String>,
    /// When a step last caused these facts to be read again, in seconds since the epoch.
    #[serde(skip)]
    pub refreshed_at: Option<f64>,
}

/// The run lock as discovery saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockSeen {
    /// Seconds since the holder's last heartbeat, by the clock of this host.
    pub age_seconds: u64,
    /// The record.
    pub record: phase::lock::LockRecord,
}

impl Facts {
    /// Replaces the facts that the discovery script reports, and keeps the probed ones.
    pub fn update(&mut self, seen: Self) {
        let probed = std::mem::take(&mut self.probed);
        *self = Self { probed, ..seen };
    }

    /// Records that the host is in no swarm.
    pub fn forget_swarm(&mut self) {
        self.nodes.clear();
        self.swarm = Swarm {
            state: SwarmState::Inactive,
            ..Swarm::default()
        };
    }

    /// Returns the id of the replica of MSR, if it is known.
    pub fn replica_id(&self) -> Option<&String> {
        self.msr.as_ref()?.replica.as_ref()?.get()
    }

    /// Returns whether there is a replica of MSR.
    pub fn has_replica(&self) -> bool {
        self.msr.as_ref().is_some_and(|msr| msr.replica.is_some())
    }

    /// Returns the platform of the host.
    ///
    /// # Errors
    ///
    /// Fails where the engine is not made for its system. Such hosts are refused before any change.
    pub fn platform(&self) -> Result<Box<dyn Platform>, Failure> {
        configurer::platform(configurer::System {
            os_release: &self.files.texts.os_release,
            architecture: &self.system.architecture,
            is_container: self.system.is_container,
        })
        .map_err(|error| Failure::new(error.to_string()).hint(error.hint()))
    }

    /// Returns where the engine keeps its data: as it says, or else as its settings do.
    pub fn engine_data(&self) -> String {
        let settings = self.files.texts.daemon_json.as_deref();
        let configured = || settings.and_then(daemon_json::data_root);
        let known = self.engine.root_dir.clone().or_else(configured);
        known.unwrap_or_else(|| self.paths().data_root.to_owned())
    }

    /// Returns what launchpad can do on the platform of the host.
    pub fn capabilities(&self) -> &'static configurer::Capabilities {
        configurer::capabilities(&self.system.os.id)
    }

    /// Returns whether the host has Windows, for which MKE has its own images and requirements. For all other
    /// differences, use [`Facts::platform`] or [`Facts::capabilities`].
    pub fn is_windows(&self) -> bool {
        self.system.os.id == configurer::windows::ID
    }

    /// Returns where files are on the host.
    pub fn paths(&self) -> &'static Paths {
        self.capabilities().paths
    }

    /// Returns whether commands can become root.
    pub fn has_root(&self) -> bool {
        self.system.privilege != "none"
    }

    /// Returns whether there is an engine that does not answer.
    pub fn is_silent(&self) -> bool {
        matches!(self.engine.state, EngineState::Silent(_))
    }

    /// Returns whether the engine accepts queries without answering them. Its node and containers may still work.
    pub fn is_hanging(&self) -> bool {
        self.is_silent() && self.engine.has_timed_out
    }

    /// Returns what somebody on the host types about the engine: `start`, `restart`, `status`.
    pub fn engine_command(&self, verb: &str) -> String {
        match self.system.init {
            Init::OpenRc => format!("rc-service docker {verb}"),
            Init::Windows => format!("{verb}-Service docker"),
            _ => format!("systemctl {verb} docker"),
        }
    }

    /// Returns whether the engine answers.
    pub fn engine_runs(&self) -> bool {
        self.engine.state == EngineState::Running
    }

    /// Returns whether the engine has started, and is not back in its swarm yet: nobody can say then whether
    /// it manages it.
    pub fn is_returning(&self) -> bool {
        self.swarm.state == SwarmState::Pending && self.node_id().is_some()
    }

    /// Returns whether a manager has no leader: it has just started, an election goes on, or more than half of
    /// the managers are away. A manager that does not list its swarm knows as little.
    pub fn is_without_leader(&self) -> bool {
        let error = self.swarm.error.as_deref().unwrap_or_default();
        let lacks_one = self.swarm.is_manager && error.contains("does not have a leader");
        lacks_one || self.is_returning() || self.cannot_list_swarm()
    }

    /// Returns whether a manager reports no problem, but has not listed its nodes and services.
    pub fn cannot_list_swarm(&self) -> bool {
        self.swarm.error.as_deref() == Some(swarm::SWARM_NOT_LISTED)
    }

    /// Returns the node id, where it is known already.
    pub fn node_id(&self) -> Option<&str> {
        self.swarm
            .node_id
            .as_ref()
            .and_then(Known::get)
            .map(String::as_str)
    }

    /// Returns the id of the swarm, where it is known already.
    pub fn cluster_id(&self) -> Option<&str> {
        self.swarm
            .cluster_id
            .as_ref()
            .and_then(Known::get)
            .map(String::as_str)
    }

    /// Returns the version of the engine, where it is known already.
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
    fn the_data_directory_is_the_engines_own_or_the_configured_one() {
        let mut facts = Facts::default();
        assert_eq!(facts.engine_data(), "/var/lib/docker");
        facts.files.texts.daemon_json = Some("{\"data-root\": \"/data/docker\"}".to_owned());
        assert_eq!(facts.engine_data(), "/data/docker");
        facts.engine.root_dir = Some("/mnt/docker".to_owned());
        assert_eq!(facts.engine_data(), "/mnt/docker");
    }
}
