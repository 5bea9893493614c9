//! What is known about one host, and how it is found out: one script, one round trip.
//!
//! Every part of the script has its own limit and status, so that an engine that hangs is a fact
//! ("the engine does not answer"), not a hang, and never the same as "MKE is not installed".
//! Nothing here is secret: texts that may hold one are kept beside the facts, not among them.

mod certificate;
mod engine;
mod network;
pub mod parse;
mod part;
mod windows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use configurer::paths::Paths;
use configurer::ports::Firewall;
use configurer::{Platform, System, daemon_json};
use phase::{Failure, Known};
use rig::access::Place;
use rig::privilege::NoPrivilege;
use rig::{Command, Effect};
use secrecy::SecretString;
use serde::{Serialize, Serializer};

pub use certificate::Certificate;
pub use part::{Question, text_hash};

use crate::archive::images::ImageFile;
use crate::tool::{MKE, TOOLS};

/// The discovery script; its arguments are described at its top.
const SCRIPT: &str = include_str!("discover.sh");

/// How long the whole script may take; its parts have limits of their own.
const LIMIT: Duration = Duration::from_secs(180);

/// What the script has to be told.
#[derive(Debug, Clone, Copy)]
pub struct Discovery<'a> {
    /// Begins each header of the answer.
    pub mark: &'a str,
    /// Whether sudo is taken without trying it (`sudooverride`).
    pub takes_sudo: bool,
    /// The port of the MKE controller.
    pub controller_port: u16,
    /// The port of a replica of MSR.
    pub replica_port: u16,
    /// Where the engine keeps its data.
    pub data_root: &'a str,
}

impl Discovery<'_> {
    /// Returns the command that asks a host for its facts; [`parse::parse`] reads the answer.
    pub fn command(&self) -> Command {
        let mode = if self.takes_sudo {
            "override"
        } else {
            "detect"
        };
        let installers: Vec<&str> = TOOLS.iter().map(|tool| tool.container).collect();
        Command::script(SCRIPT, Effect::Read)
            .on_windows(configurer::windows::discovery())
            .args([self.mark, mode])
            .arg(self.controller_port.to_string())
            .arg(self.data_root)
            .arg(installers.join(" "))
            .arg(self.replica_port.to_string())
            .title("gather facts")
            .timeout(LIMIT)
            .sensitive_output()
    }
}

/// What is known about one host.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Facts {
    /// How a command becomes root: `root`, `sudo`, `doas`, `administrator` or `none`.
    pub privilege: String,
    /// What those said who did not let a command become root.
    #[serde(skip)]
    pub no_privilege: Option<NoPrivilege>,
    /// Name of the login user.
    pub login: String,
    /// The operating system.
    pub os: Os,
    /// Hardware name (`x86_64`).
    pub architecture: String,
    /// Release of the kernel.
    pub kernel: String,
    /// Short host name.
    pub hostname: String,
    /// Full host name, where it can be resolved.
    pub fqdn: Option<String>,
    /// Changes with every boot.
    pub boot_id: String,
    /// Processors, memory, disk.
    pub machine: Machine,
    /// Where launchpad and the engine write, the data of the engine first.
    #[serde(skip)]
    pub places: Vec<Place>,
    /// Seconds that the clock of the host is ahead of ours, as far as the round trip allows.
    #[serde(skip)]
    pub clock_skew_seconds: f64,
    /// How far off that may be, either way: a host that was long in answering says when it began
    /// only roughly.
    #[serde(skip)]
    pub clock_doubt_seconds: f64,
    /// The init system: `systemd`, `openrc`, `windows` or `unknown`.
    pub init: String,
    /// Whether SELinux is enforcing.
    pub selinux_enforcing: bool,
    /// Whether the host is itself a container.
    pub is_container: bool,
    /// Whether the name `localhost` resolves.
    pub localhost_resolves: bool,
    /// Addresses of global scope.
    pub addresses: Vec<InterfaceAddress>,
    /// The interface of private traffic: the configured one, else the one that is found.
    pub private_interface: Option<String>,
    /// The address that the nodes of the cluster use among themselves.
    pub internal_address: String,
    /// TCP ports that are listened on.
    pub listening: Vec<u16>,
    /// The firewall that runs on the host, if it is one with commands of its own.
    #[serde(skip)]
    pub firewall: Option<Firewall>,
    /// Whether NetworkManager takes the interfaces of pods for its own.
    #[serde(skip)]
    pub manages_pod_interfaces: bool,
    /// Installed packages that matter here, with their versions.
    pub packages: BTreeMap<String, String>,
    /// What the package manager says of its database, where it cannot read that.
    pub package_trouble: Option<String>,
    /// Packages of the engine whose installation was cut off.
    pub broken_packages: Vec<String>,
    /// Files that launchpad may write.
    pub files: Files,
    /// SHA-256 of files that hold nothing but a secret, by path: licenses of the engine, and the configurations
    /// of cloud providers.
    pub secret_files: BTreeMap<String, String>,
    /// What is ours on this host.
    #[serde(skip)]
    pub owned: configurer::Owned,
    /// Why the record of that cannot be read.
    #[serde(skip)]
    pub unreadable_record: Option<String>,
    /// Files that launchpad may write, and that exist but cannot be read.
    #[serde(skip)]
    pub unreadable_files: Vec<&'static str>,
    /// Whether the unit of the engine has drop-ins, which may change its flags.
    #[serde(skip)]
    pub has_drop_ins: bool,
    /// Whether there is data that a reset with `mcr.prune` removes.
    pub has_engine_data: Known<bool>,
    /// Who else runs containers on containerd: its namespaces, without that of the engine.
    #[serde(skip)]
    pub containerd_users: BTreeSet<String>,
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
    /// The replicas that the one on this host knows, by id, and whether each is well. Only looked at where there is
    /// a replica.
    #[serde(skip)]
    pub msr_members: BTreeMap<String, bool>,
    /// Why the replica on this host does not know the others.
    #[serde(skip)]
    pub msr_trouble: Option<MsrTrouble>,
    /// The database volumes of MSR on this host. Only read on a host of MSR that has no replica.
    #[serde(skip)]
    pub msr_databases: Vec<String>,
    /// The certificate that the replica on this host serves. Only read if the configuration has one for MSR.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub msr_certificate: Option<Certificate>,
    /// The containers of vendors' installers that were started and not yet removed, by name. Plans show that of
    /// MKE, under the key that they have had for it.
    #[serde(rename = "bootstrap", serialize_with = "installer_of_mke")]
    pub installers: BTreeMap<&'static str, InstallerContainer>,
    /// SHA-256 of the files of the external server certificate, by name.
    pub certificates: BTreeMap<String, String>,
    /// The run lock, if it is held.
    #[serde(skip)]
    pub lock: Option<LockSeen>,
    /// Id of the run that last gave the lock back.
    #[serde(skip)]
    pub last_run: Option<String>,
    /// Temporary directories of a run that was killed.
    #[serde(skip)]
    pub leftovers: Vec<String>,
    /// Whether the package repository and the registries could be reached; by URL or name, with
    /// what was seen instead. Only looked at where something must be installed.
    #[serde(skip)]
    pub unreachable_sources: BTreeMap<String, String>,
    /// The address at which the channel of the engine would be, if the repository has no such channel
    /// for this host. Looked at as [`newest_engine`](Self::newest_engine) is.
    #[serde(skip)]
    pub missing_channel: Option<String>,
    /// The newest engine that the channel has for this host. Only looked at where an engine may be installed or
    /// upgraded, and for plans.
    #[serde(skip)]
    pub newest_engine: Option<String>,
    /// The images of the engine with their ids, by name. Only looked at where the host needs images.
    #[serde(skip)]
    pub images: BTreeMap<String, String>,
    /// The archives of images that the host may get from this machine. Looked at as `images` are.
    #[serde(skip)]
    pub image_files: Arc<Vec<ImageFile>>,
    /// Whether dnf has no repository that it may use. Known only of a host that has something to install.
    #[serde(skip)]
    pub lacks_repositories: bool,
    /// When a step last caused these facts to be read again, in seconds since the epoch.
    #[serde(skip)]
    pub refreshed_at: Option<f64>,
    /// Host names and texts that a plan must not show.
    #[serde(skip)]
    pub texts: Texts,
}

/// What this run has done to one host, and later steps have to know.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Notes {
    /// Whether the images of MKE were pulled.
    pub images_pulled: bool,
    /// Whether the images of MSR were pulled.
    pub msr_images_pulled: bool,
    /// Whether images were loaded from this machine.
    pub images_loaded: bool,
    /// Whether there is a login to the registries, which has to go at the end.
    pub logged_in: bool,
    /// The images of MKE, as the installer has listed them on this host.
    #[serde(skip)]
    pub images: Vec<String>,
    /// Those for workers with Windows.
    #[serde(skip)]
    pub windows_images: Vec<String>,
    /// Whether something was changed that the health of MKE may depend on.
    #[serde(skip)]
    pub mke_disturbed: bool,
    /// Whether the upgrade of MKE on the managers will leave the workers for later.
    #[serde(skip)]
    pub holds_workers: bool,
    /// What the settings of the engine were before this run has changed them, if it ran with them.
    #[serde(skip)]
    pub former_settings: Option<FormerSettings>,
    /// How far the install of MKE is.
    #[serde(skip)]
    pub mke_install: Attempt,
    /// How far the install or the join of an MSR replica is.
    #[serde(skip)]
    pub msr_install: Attempt,
    /// Whether an engine was removed without its data, and without it ever having said what runs on it.
    #[serde(skip)]
    pub unseen_data: bool,
    /// What others keep beside the data of the engine, where that was removed.
    #[serde(skip)]
    pub foreign_data: Vec<String>,
    /// Nodes of the swarm that this run has dissolved, and that no host of the configuration is.
    #[serde(skip)]
    pub lost_nodes: Vec<String>,
}

/// How far a step with a vendor's installer is. Only a started one has anything to clean up.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Attempt {
    /// The installer was not started.
    #[default]
    NotStarted,
    /// The installer was started on a host with these objects.
    Started(Inventory),
    /// The installer has succeeded.
    Succeeded,
}

/// Objects of an engine.
pub type Inventory = BTreeSet<Object>;

/// A container, volume, service, config or secret.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    /// Its kind, as the docker command names it.
    pub kind: &'static str,
    /// Its name.
    pub name: String,
}

/// The settings of an engine as they were.
#[derive(Debug, Clone)]
pub struct FormerSettings {
    /// The text of `daemon.json`, if there was one.
    pub text: Option<SecretString>,
    /// What was ours on the host.
    pub owned: configurer::Owned,
}

/// The operating system of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Os {
    /// `ID` of os-release.
    pub id: String,
    /// `VERSION_ID`.
    pub version: String,
    /// `PRETTY_NAME`.
    pub name: String,
}

/// Hardware of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Machine {
    /// Number of processors.
    pub processors: u64,
    /// Main memory in bytes.
    pub memory_bytes: u64,
    /// Free bytes where the engine keeps its data.
    pub free_disk_bytes: u64,
}

/// An address of global scope.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct InterfaceAddress {
    /// Name of the interface.
    pub interface: String,
    /// The address, without its prefix length.
    pub address: std::net::IpAddr,
}

/// Files that launchpad may write, as hashes or small harmless values.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Files {
    /// SHA-256 of daemon.json.
    pub daemon_json: Option<String>,
    /// SHA-256 of /etc/environment.
    pub environment: Option<String>,
    /// SHA-256 of the proxy drop-in of the engine's unit.
    pub proxy_drop_in: Option<String>,
    /// SHA-256 of the package repository's file.
    pub repository: Option<String>,
}

/// Texts of files that may hold secrets (proxy passwords); never printed.
#[derive(Clone, Default)]
pub struct Texts {
    /// daemon.json.
    pub daemon_json: Option<String>,
    /// /etc/environment.
    pub environment: Option<String>,
    /// The proxy drop-in of the engine's unit.
    pub proxy_drop_in: Option<String>,
    /// The package repository's file.
    pub repository: Option<String>,
    /// os-release.
    pub os_release: String,
}

impl std::fmt::Debug for Texts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Texts(..)")
    }
}

/// The container engine of a host.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Engine {
    /// Whether it is there, and answers.
    pub state: EngineState,
    /// Whether the query timed out, instead of being refused.
    #[serde(skip)]
    pub has_timed_out: bool,
    /// Version of the engine, where it answers.
    pub version: Option<Known<String>>,
    /// Directory of its data.
    pub root_dir: Option<String>,
    /// How it keeps images and containers (`overlay2`).
    #[serde(skip)]
    pub storage_driver: Option<String>,
    /// Whether it remaps users (`userns-remap`).
    #[serde(skip)]
    pub remaps_users: bool,
    /// Whether it uses the containerd image store.
    #[serde(skip)]
    pub has_containerd_store: bool,
    /// Whether daemon.json was edited by hand since it was started.
    #[serde(skip)]
    pub has_edited_settings: bool,
    /// The flags of its service, and its possible data directories. Only read if a restart may change where
    /// it finds its data.
    #[serde(skip)]
    pub layout: Option<configurer::storage::Layout>,
    /// Whether its files have changed since it was started.
    pub needs_restart: bool,
    /// When it was started; changes with every restart. Microseconds since boot, with OpenRC since
    /// 1970.
    pub started: Option<Known<u64>>,
    /// For how many seconds it has been running.
    #[serde(skip)]
    pub age_seconds: Option<f64>,
}

/// Whether the engine of a host is there, and answers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum EngineState {
    /// There is no engine.
    #[default]
    Absent,
    /// There is an engine, and it does not answer; what it said.
    Silent(String),
    /// It answers.
    Running,
}

/// The node's membership in a swarm.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Swarm {
    /// State of the local node as the engine names it (`inactive`, `active`, `pending`, `error`,
    /// `locked`); empty where no engine answers.
    pub state: String,
    /// Id of the node.
    pub node_id: Option<Known<String>>,
    /// Id of the swarm; only managers know it.
    pub cluster_id: Option<Known<String>>,
    /// Whether the node is a manager.
    pub is_manager: bool,
    /// Whether the node leads the raft, as the node itself sees it.
    pub is_leader: bool,
    /// What the engine says is wrong.
    pub error: Option<String>,
    /// Pools of addresses for its networks; only managers know them.
    #[serde(skip)]
    pub address_pools: Vec<String>,
    /// Whether managers are locked after their engine restarts; only managers know it.
    #[serde(skip)]
    pub has_autolock: bool,
}

impl Swarm {
    /// Returns whether the node is a member of a swarm.
    pub fn is_member(&self) -> bool {
        self.state == "active" || self.state == "pending"
    }
}

/// A node of the swarm as a manager sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Node {
    /// Host name.
    pub hostname: String,
    /// `ready`, `down`, `unknown`, `disconnected`.
    pub state: String,
    /// Address.
    pub address: String,
    /// `manager` or `worker`.
    pub role: String,
    /// `active`, `pause` or `drain`.
    pub availability: String,
    /// Labels.
    pub labels: BTreeMap<String, String>,
    /// Whether it leads the raft.
    pub leader: bool,
    /// `reachable` or `unreachable`; managers only.
    pub reachability: Option<String>,
}

impl Node {
    /// Returns whether the managers do not reach the node.
    pub fn is_down(&self) -> bool {
        self.state == "down" || self.reachability.as_deref() == Some("unreachable")
    }
}

/// MKE on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MkeOnHost {
    /// Version of the running proxy container: the tag of its image.
    pub proxy_version: Option<String>,
    /// The release that the swarm service of the managers' agents deploys; managers only.
    #[serde(skip)]
    pub deployed_version: Option<String>,
    /// How many agents of MKE run: two while one release takes over from another.
    #[serde(skip)]
    pub agents: usize,
    /// Names of the containers of MKE, and of one that Kubernetes runs, if there is any.
    pub containers: Vec<String>,
    /// Names of the swarm services that begin with `ucp-`; managers only.
    pub services: Vec<String>,
    /// HTTP status of `/_ping` on this host, where a manager answered at all.
    pub ping: Option<u16>,
}

/// MSR on one host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct MsrOnHost {
    /// Id of its replica.
    pub replica: Option<Known<String>>,
    /// Version of its replica.
    pub version: Option<String>,
    /// How many containers of MSR there are.
    #[serde(skip)]
    pub containers: usize,
    /// HTTP status of `/_ping`, where a replica answered at all.
    #[serde(skip)]
    pub ping: Option<u16>,
    /// The port of the host by which it is reached, while it runs.
    #[serde(skip)]
    pub port: Option<u16>,
}

/// Why a replica of MSR does not tell how the others are.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MsrTrouble {
    /// It answers that it cannot serve, as one does that half of the others have left.
    #[error("{0}")]
    CannotServe(String),
    /// It does not let the administrator in.
    #[error("it does not accept the name and the password of MKE's administrator")]
    Login,
    /// It does not answer, or not as MSR does.
    #[error("{0}")]
    Silent(String),
}

impl MsrOnHost {
    #[expect(clippy::ref_option, reason = "serde hands over the field")]
    fn is_nothing(found: &Option<Self>) -> bool {
        found.as_ref().is_none_or(|found| *found == Self::default())
    }
}

/// The container of a vendor's installer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct InstallerContainer {
    /// Id of the container.
    pub id: String,
    /// Whether it is still running.
    pub running: bool,
    /// Its exit status, once it has ended.
    pub exit_code: i64,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
}

impl InstallerContainer {
    /// Returns a label; `unknown` where it has none of that name: somebody else has started it.
    pub fn label(&self, name: &str) -> &str {
        self.labels.get(name).map_or("unknown", String::as_str)
    }
}

/// The run lock as discovery saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockSeen {
    /// Seconds since the holder's last heartbeat, by the clock of this host.
    pub age_seconds: u64,
    /// The record.
    pub record: phase::lock::LockRecord,
}

fn installer_of_mke<S: Serializer>(
    installers: &BTreeMap<&'static str, InstallerContainer>,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    installers.get(MKE.container).serialize(serializer)
}

impl Facts {
    /// Records that the host is in no swarm.
    pub fn forget_swarm(&mut self) {
        self.nodes.clear();
        self.swarm = Swarm {
            state: "inactive".to_owned(),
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
        configurer::platform(System {
            os_release: &self.texts.os_release,
            architecture: &self.architecture,
            is_container: self.is_container,
        })
        .map_err(|error| Failure::new(error.to_string()).hint(error.hint()))
    }

    /// Returns where the engine keeps its data: as it says, or else as its settings do.
    pub fn engine_data(&self) -> String {
        let settings = self.texts.daemon_json.as_deref();
        let configured = || settings.and_then(daemon_json::data_root);
        let known = self.engine.root_dir.clone().or_else(configured);
        known.unwrap_or_else(|| self.paths().data_root.to_owned())
    }

    /// Returns what launchpad can do on the platform of the host.
    pub fn capabilities(&self) -> &'static configurer::Capabilities {
        configurer::capabilities(&self.os.id)
    }

    /// Returns whether the host has Windows, for which MKE has its own images and requirements. For all other
    /// differences, use [`Facts::platform`] or [`Facts::capabilities`].
    pub fn is_windows(&self) -> bool {
        self.os.id == configurer::windows::ID
    }

    /// Returns where files are on the host.
    pub fn paths(&self) -> &'static Paths {
        self.capabilities().paths
    }

    /// Returns whether commands can become root.
    pub fn has_root(&self) -> bool {
        self.privilege != "none"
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
        match self.init.as_str() {
            "openrc" => format!("rc-service docker {verb}"),
            "windows" => format!("{verb}-Service docker"),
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
        self.swarm.state == "pending" && self.node_id().is_some()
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
        self.swarm.error.as_deref() == Some(engine::SWARM_NOT_LISTED)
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
        facts.texts.daemon_json = Some("{\"data-root\": \"/data/docker\"}".to_owned());
        assert_eq!(facts.engine_data(), "/data/docker");
        facts.engine.root_dir = Some("/mnt/docker".to_owned());
        assert_eq!(facts.engine_data(), "/mnt/docker");
    }
}
