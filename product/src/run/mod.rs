//! What every phase of a run shares: the configuration, the host handles, what the user asked for.

pub mod close_connection;
pub mod cluster;
pub mod connect;
pub mod connect_hosts;
pub(crate) mod domain;
pub mod failure;
pub mod linux_host;
pub mod lock;
pub(crate) mod receive;
pub(crate) mod retry;
pub(crate) mod upload;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use config::{Compatibility, Config, DrainPolicy, Engines, Flags, Role, Share, Version};
use configurer::channel::Offer;
pub use configurer::docker::RegistryLogin;
use configurer::repository::{EngineSource, Installer};
use phase::{Bound, Failure, HostId};
use rig::Host;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::OnceCell;

pub use self::cluster::Cluster;
pub use self::domain::{Aspect, Hosts, MkeDomain};
use crate::archive::images::ImageFiles;
use crate::archive::offline_bundle::{Draft, OfflineBundle};
use crate::backup::store::Backups;
use crate::client_bundle::{ClientBundle, Fetched};
use crate::engine::offers::{Interest, Offers};
use crate::facts::Facts;
use crate::images::sharing::Sharing;
use crate::installer::operation::LABEL_OPERATION;
use crate::run::linux_host::LinuxHost;
use crate::support_bundle::SupportBundle;
use crate::swarm::node_changes::NodeQueue;
use crate::tool::{MKE, MSR};

/// The port of the swarm's control plane.
pub const SWARM_PORT: u16 = 2377;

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
    /// Backups of MKE; none if the user wants none (`--no-backup`).
    pub backups: Option<Backups>,
    /// `--bundle`: where packages and images come from.
    pub bundle: Option<Arc<OfflineBundle>>,
    /// The bundle that this run makes.
    pub draft: Option<Arc<tokio::sync::Mutex<Draft>>>,
    /// The support bundle that this run makes.
    pub support: Option<Arc<SupportBundle>>,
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
            backups: None,
            bundle: None,
            draft: None,
            support: None,
        }
    }
}

/// How a run treats workers that it changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conduct {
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

impl Conduct {
    /// Returns what the configuration and the command line say.
    pub fn of(shared: &Shared) -> Self {
        let policy = match shared.drain_policy() {
            DrainPolicy::Stop => "stop",
            DrainPolicy::Skip => "skip",
            DrainPolicy::Force => "force",
        };
        Self {
            max_unavailable: shared.window().of(shared.plain_workers().len()).max(1),
            drain_seconds: shared.drain_timeout().as_secs(),
            drain_policy: policy.to_owned(),
            only: shared
                .inputs
                .only
                .iter()
                .flatten()
                .map(|id| shared.name(*id).to_owned())
                .collect(),
        }
    }
}

impl fmt::Display for Conduct {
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

/// What every phase of a run shares.
pub struct Shared {
    /// The configuration.
    pub config: Config,
    /// Name of this run, unique.
    pub run_id: String,
    /// What the user asked for.
    pub inputs: RunInputs,
    /// The wall clock of this machine.
    pub clock: Clock,
    names: Vec<String>,
    /// The hosts, in configuration order; filled when they are connected.
    hosts: Vec<OnceCell<Host>>,
    /// What discovery saw of the run lock, which the lock itself has to know.
    pub(crate) lock_seen: Mutex<BTreeMap<HostId, LockFacts>>,
    /// Whether discovery saw the vendor's tool restart the replicas of MSR.
    is_msr_changing: AtomicBool,
    /// The join tokens, read once from the leader when the first host needs one.
    pub(crate) tokens: OnceCell<JoinTokens>,
    /// The administrator's password that the installer has made up, where none was configured.
    generated_password: OnceCell<SecretString>,
    /// The cluster CA, read once from the leader.
    pub(crate) cluster_ca: OnceCell<String>,
    /// What came of the request for a client bundle.
    pub(crate) client_bundle: OnceCell<Fetched>,
    /// Held while MKE makes a new certificate for a manager.
    pub(crate) certificate_turn: tokio::sync::Mutex<()>,
    /// Nodes that are to be changed.
    pub(crate) nodes: NodeQueue,
    /// The archives of images in directories of this machine, as far as they were opened.
    pub(crate) image_files: Mutex<BTreeMap<PathBuf, ImageFiles>>,
    /// Which hosts have the images of those archives, and give them to others.
    pub(crate) image_sharing: Sharing,
    /// What channels have, as far as this run has asked.
    offers: Offers,
    /// The vendor's installer for Windows hosts, without its content.
    installer: Installer,
}

/// What the lock has to know of a manager.
#[derive(Debug, Clone, Default)]
pub(crate) struct LockFacts {
    /// The run that gave the lock back last.
    pub(crate) last_run: Option<String>,
    /// Whether the host is a manager of a swarm.
    pub(crate) is_in_swarm: bool,
    /// Whether a run held the lock on it, a dead one included.
    pub(crate) is_locked: bool,
}

/// The secrets by which nodes join.
#[derive(Debug, Clone)]
pub struct JoinTokens {
    /// For managers.
    pub manager: SecretString,
    /// For workers.
    pub worker: SecretString,
}

impl Shared {
    /// Makes the shared state of a run; no host is connected yet.
    pub fn new(config: Config, run_id: String, inputs: RunInputs, clock: Clock) -> Self {
        let hosts = config.hosts.iter().map(|_| OnceCell::new()).collect();
        let names = config.host_names();
        let url = Some(config.mcr.install_url_windows.clone());
        let installer = Installer {
            url: url.filter(|url| url.contains("://")),
            sha256: config.mcr.installer_sha256.clone(),
            ..Installer::default()
        };
        Self {
            installer,
            config,
            run_id,
            inputs,
            clock,
            names,
            hosts,
            lock_seen: Mutex::default(),
            is_msr_changing: AtomicBool::default(),
            tokens: OnceCell::new(),
            generated_password: OnceCell::new(),
            cluster_ca: OnceCell::new(),
            client_bundle: OnceCell::new(),
            certificate_turn: tokio::sync::Mutex::default(),
            nodes: NodeQueue::default(),
            offers: Offers::default(),
            image_files: Mutex::default(),
            image_sharing: Sharing::default(),
        }
    }

    /// Returns the name of a host, unique in the configuration.
    pub fn name(&self, id: HostId) -> &str {
        self.names.get(id.0).map_or("?", String::as_str)
    }

    /// Returns whether this run may change a host.
    pub fn may_change(&self, id: HostId) -> bool {
        let only = self.inputs.only.as_ref();
        only.is_none_or(|only| only.contains(&id))
    }

    /// Returns whether nodes are removed that are not in the configuration. Where only some hosts may be changed,
    /// others do not go either.
    pub fn prunes(&self) -> bool {
        self.config.cluster.prune && self.inputs.only.is_none()
    }

    /// Returns the names of all hosts in configuration order.
    pub fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns the names by which the cluster is reached: those of `--san`, else the addresses of
    /// the managers.
    pub fn sans(&self) -> Vec<String> {
        let given: Vec<String> = self
            .config
            .mke
            .install_flags
            .values("--san")
            .into_iter()
            .flat_map(|value| value.split(','))
            .map(|value| value.trim().to_owned())
            .filter(|value| !value.is_empty())
            .collect();
        if !given.is_empty() {
            return given;
        }
        self.managers()
            .into_iter()
            .map(|id| self.host_config(id).address().to_owned())
            .collect()
    }

    /// Returns the flags of the installer, with the cloud and the default names of the cluster where
    /// none are given.
    pub fn install_flags(&self) -> Flags {
        let mut flags = self.given_install_flags();
        if !flags.has("--san") {
            flags.add_first("--san", &self.sans());
        }
        flags
    }

    fn given_install_flags(&self) -> Flags {
        let mke = &self.config.mke;
        let mut flags = mke.install_flags.clone();
        if let Some(cloud) = mke
            .cloud
            .as_ref()
            .filter(|_| !flags.has("--cloud-provider"))
        {
            flags.add_first("--cloud-provider", std::slice::from_ref(&cloud.provider));
        }
        flags
    }

    /// Returns the image of the installer of the version of MKE that is wanted.
    pub fn mke_installer(&self) -> String {
        MKE.image(&self.config.mke.image_repo, &self.config.mke.version)
    }

    /// Returns whether launchpad pulls the images of MKE to a host.
    ///
    /// With the vendor's repositories MKE itself pulls on workers that join; from a custom repository the
    /// images have to be there under the names that MKE knows them by. For an upgrade they have to be there
    /// in any case: MKE would pull them when the worker is empty already.
    pub fn gets_images(&self, id: HostId, facts: &Facts) -> bool {
        match self.role(id) {
            Role::Manager => true,
            // Those for Windows are large, and a kubelet there waits for them in vain.
            Role::Worker | Role::Msr => {
                facts.is_windows()
                    || self.config.mke.has_custom_repo()
                    || self.has_other_release(facts)
            }
        }
    }

    /// Returns whether a host runs another release of MKE than the one that is wanted.
    pub fn has_other_release(&self, facts: &Facts) -> bool {
        let installed = facts.mke.proxy_version.as_deref();
        let installed = installed.and_then(|version| Version::parse(version).ok());
        installed.is_some_and(|version| version != self.config.mke.version)
    }

    /// Returns a hash of the flags that only an install reads; names of the cluster are left out,
    /// as they can be changed later.
    pub fn install_flags_digest(&self) -> String {
        self.install_flags_digest_without(&[])
    }

    /// Returns that hash as it was before these flags were added.
    pub fn install_flags_digest_without(&self, names: &[&str]) -> String {
        let text: Vec<String> = self
            .given_install_flags()
            .without(names)
            .shell_words()
            .into_iter()
            .filter(|flag| !flag.starts_with("--san"))
            .collect();
        configurer::owned::hash(&text.join("\n"))
    }

    /// Returns what the engine's configuration file shall say on a host.
    pub fn daemon_json(&self, id: HostId, facts: &Facts) -> serde_json::Map<String, Value> {
        let mut wanted: serde_json::Map<String, Value> = self
            .host_config(id)
            .mcr_config
            .iter()
            .map(|(key, value)| (key.clone(), value.clone()))
            .collect();
        if facts.selinux_enforcing {
            wanted.entry("selinux-enabled").or_insert(Value::Bool(true));
        }
        wanted
    }

    /// Returns the environment of a host.
    pub fn environment(&self, id: HostId) -> BTreeMap<String, String> {
        self.host_config(id)
            .environment
            .iter()
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }

    /// Returns where engines come from.
    pub fn engine_source(&self) -> EngineSource<'_> {
        let mcr = &self.config.mcr;
        EngineSource {
            url: &mcr.repo_url,
            channel: &mcr.channel,
            keys: &mcr.repo_keys,
            installer: &self.installer,
        }
    }

    /// Returns what the channel has for a host. Hosts with the same list of packages share one answer.
    pub(crate) async fn offer(
        &self,
        id: HostId,
        facts: &Facts,
        interest: Interest,
    ) -> Result<Offer, Failure> {
        let (platform, host) = (facts.platform()?, self.host(id)?);
        let (source, environment) = (self.engine_source(), self.environment(id));
        self.offers
            .of(host, &*platform, &source, &environment, interest)
            .await
    }

    /// Returns the installer for Windows hosts, with its content if this machine has it.
    ///
    /// # Errors
    ///
    /// Fails if the file cannot be read.
    pub async fn installer(&self) -> Result<Installer, Failure> {
        let mut installer = self.installer.clone();
        if installer.url.is_none() {
            let path = &self.config.mcr.install_url_windows;
            let content = tokio::fs::read(path).await.map_err(|error| {
                Failure::new(format!(
                    "cannot read the installer for Windows hosts, `{path}`"
                ))
                .caused_by(&error)
                .hint("set `spec.mcr.installURLWindows` to a URL, or to a file that is there")
            })?;
            installer.content = content.into();
        }
        Ok(installer)
    }

    /// Returns where the engine of a host keeps its data, as far as the configuration says it.
    pub fn data_root(&self, id: HostId) -> &str {
        let configured = self.host_config(id).mcr_config.get("data-root");
        let configured = configured.and_then(serde_json::Value::as_str);
        configured
            .filter(|path| path.starts_with('/') || path.get(1..2) == Some(":"))
            .unwrap_or(configurer::paths::LINUX.data_root)
    }

    /// Returns the configuration of a host.
    pub fn host_config(&self, id: HostId) -> &config::Host {
        &self.config.hosts[id.0]
    }

    /// Returns the role of a host.
    pub fn role(&self, id: HostId) -> Role {
        self.host_config(id).role
    }

    /// Returns all hosts in configuration order.
    pub fn ids(&self) -> impl Iterator<Item = HostId> + use<> {
        (0..self.config.hosts.len()).map(HostId)
    }

    /// Returns the managers in configuration order.
    pub fn managers(&self) -> Vec<HostId> {
        self.ids()
            .filter(|id| self.role(*id) == Role::Manager)
            .collect()
    }

    /// Returns the workers of the swarm: those of MSR, too.
    pub fn workers(&self) -> BTreeSet<HostId> {
        let is_worker = |id: &HostId| match self.role(*id) {
            Role::Manager => false,
            Role::Worker | Role::Msr => true,
        };
        self.ids().filter(is_worker).collect()
    }

    /// Returns the workers that are not for MSR.
    pub fn plain_workers(&self) -> BTreeSet<HostId> {
        self.ids()
            .filter(|id| self.role(*id) == Role::Worker)
            .collect()
    }

    /// Returns how many workers may be unavailable at the same time: a tenth of them unless told, but not more
    /// than five, which is what a cluster should be able to lose.
    pub fn window(&self) -> Bound {
        let configured = self.config.update.max_unavailable;
        let configured = configured.map(|share| match share {
            Share::Hosts(hosts) => Bound::Hosts(hosts as usize),
            Share::Percent(percent) => Bound::Percent(percent),
        });
        let tenth = self.plain_workers().len() / 10;
        let careful = Bound::Hosts(tenth.clamp(1, 5));
        let wanted = self.inputs.max_unavailable.or(configured);
        wanted.unwrap_or(careful)
    }

    /// Returns how long a worker may take to be empty.
    pub fn drain_timeout(&self) -> Duration {
        let configured = self.config.update.drain_timeout;
        self.inputs.drain_timeout.unwrap_or(configured)
    }

    /// Returns what happens to a worker that is not empty by then.
    pub fn drain_policy(&self) -> DrainPolicy {
        match self.inputs.forces_drain {
            true => DrainPolicy::Force,
            false => self.config.update.drain_policy,
        }
    }

    /// Returns whether every engine is upgraded to the newest of its channel.
    pub fn wants_newest_engines(&self) -> bool {
        self.inputs.forces_upgrade || self.config.update.mcr == Engines::Newest
    }

    /// Returns the hosts of MSR in configuration order.
    pub fn registries(&self) -> Vec<HostId> {
        self.ids()
            .filter(|id| self.role(*id) == Role::Msr)
            .collect()
    }

    /// Returns the port by which a replica of MSR is reached on its host.
    pub fn replica_port(&self) -> u16 {
        let msr = self.config.msr.as_ref();
        msr.map_or(443, config::Msr::https_port)
    }

    /// Returns whether a host is a manager.
    pub fn is_manager(&self, id: HostId) -> bool {
        self.role(id) == Role::Manager
    }

    /// Puts a connected host in its place; a second connection of the same host is dropped.
    pub fn connected(&self, id: HostId, host: Host) {
        // A place is filled once: phases run after it was.
        drop(self.hosts[id.0].set(host));
    }

    /// Returns the handle of a connected host.
    ///
    /// # Errors
    ///
    /// Fails for a host that was never connected.
    pub fn host(&self, id: HostId) -> Result<&Host, Failure> {
        self.hosts[id.0]
            .get()
            .ok_or_else(|| Failure::new("the host is not connected").unreachable())
    }

    /// Returns the handle of a connected manager.
    ///
    /// # Errors
    ///
    /// Fails for a host that was never connected, or that the configuration has as something else.
    pub fn manager(&self, id: HostId) -> Result<LinuxHost, Failure> {
        let host = LinuxHost::of(self.host(id)?, self.role(id));
        host.filter(|_| self.is_manager(id))
            .ok_or_else(|| Failure::new("the host is not a manager"))
    }

    /// Returns the handle of a connected host of MSR, which runs on Linux only.
    ///
    /// # Errors
    ///
    /// Fails for a host that was never connected, or that the configuration has as something else.
    pub fn registry(&self, id: HostId) -> Result<LinuxHost, Failure> {
        let host = LinuxHost::of(self.host(id)?, self.role(id));
        host.filter(|_| self.role(id) == Role::Msr)
            .ok_or_else(|| Failure::new("the host is not a host of MSR"))
    }

    /// Keeps the password that the installer has made up. It says so once.
    pub fn keep_generated_password(&self, password: SecretString) {
        drop(self.generated_password.set(password));
    }

    /// Returns the password that the installer has made up in this run.
    pub fn generated_password(&self) -> Option<&SecretString> {
        self.generated_password.get()
    }

    /// Returns the client bundle that this run has fetched.
    pub fn client_bundle(&self) -> Option<&ClientBundle> {
        self.client_bundle.get()?.as_ref().ok()
    }

    /// Takes note of what the run lock has to know of a host.
    pub fn note_lock(&self, id: HostId, facts: &Facts) {
        let seen = LockFacts {
            last_run: facts.last_run.clone(),
            is_in_swarm: facts.swarm.is_manager,
            is_locked: facts.lock.is_some(),
        };
        self.lock_seen
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .insert(id, seen);
    }

    /// Takes note of an operation that restarts the replicas of MSR. Only one host has its container.
    pub fn note_installer(&self, facts: &Facts) {
        let installer = facts.installers.get(MSR.container);
        let restarts = |operation| ["upgrade", "reconfigure"].contains(&operation);
        if installer.is_some_and(|one| one.running && restarts(one.label(LABEL_OPERATION))) {
            self.is_msr_changing.store(true, Ordering::Relaxed);
        }
    }

    /// Returns whether the vendor's tool was restarting the replicas of MSR during discovery.
    pub fn is_msr_changing(&self) -> bool {
        self.is_msr_changing.load(Ordering::Relaxed)
    }

    /// Returns all connected hosts.
    pub fn connected_hosts(&self) -> BTreeMap<HostId, &Host> {
        self.ids()
            .filter_map(|id| self.hosts[id.0].get().map(|host| (id, host)))
            .collect()
    }

    /// Returns the address by which other nodes reach the swarm's control plane on this host.
    pub fn swarm_address(&self, id: HostId, facts: &Facts) -> String {
        let address = self.advertise_address(id, facts);
        match address.parse::<IpAddr>() {
            Ok(IpAddr::V6(address)) => format!("[{address}]:{SWARM_PORT}"),
            Ok(IpAddr::V4(_)) | Err(_) => format!("{address}:{SWARM_PORT}"),
        }
    }

    /// Returns the address by which this host is known in the swarm.
    pub fn advertise_address(&self, id: HostId, facts: &Facts) -> String {
        self.host_config(id)
            .swarm_address
            .clone()
            .unwrap_or_else(|| facts.internal_address.clone())
    }
}
