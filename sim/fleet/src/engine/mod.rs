//! The data model of container engines and swarms. Their behaviour is in [`daemon`](crate::daemon).
//!
//! | module | holds |
//! |---|---|
//! | [`build`] | versions and build information |
//! | [`certificate`] | CAs and certificates |
//! | [`container`] | containers, their states and logs |
//! | [`health`] | health checks and their results |
//! | [`image`] | images and their names |
//! | `json` | Go's JSON error messages |
//! | [`mke`] | the processes of MKE, and the Kubernetes of each cluster |
//! | `mount_info` | the file systems that containers see |
//! | [`names`] | ids, names, times and sizes as docker shows them |
//! | [`network`] | networks |
//! | [`process`] | container processes that are waiting to be spawned |
//! | `queue` | scheduled events |
//! | [`registry`] | registries |
//! | [`root`] | the file systems of images |
//! | [`settings`] | `daemon.json` |
//! | [`swarm`] | swarms: nodes, services, tasks |
//! | [`template`] | the templates of `--format` |
//! | [`value`] | values as docker shows them |

pub mod build;
pub mod certificate;
pub mod container;
pub mod health;
pub mod image;
pub(crate) mod json;
pub mod mke;
pub(crate) mod mount_info;
pub mod names;
pub mod network;
pub mod process;
pub(crate) mod queue;
pub mod registry;
pub mod root;
pub mod settings;
pub mod swarm;
pub mod template;
pub mod value;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::ids::HostId;
use build::Build;
use container::Container;
use image::Images;
use network::Network;
use registry::certificates;
use settings::Settings;

/// The state that all engines share.
#[derive(Debug, Default)]
pub struct Engines {
    /// The start time of the fleet, since the Unix epoch.
    pub epoch: Duration,
    /// All registries.
    pub registries: registry::Registries,
    /// The TLS certificates that registries present to real clients.
    pub(crate) certificates: certificates::RegistryTls,
    /// The images that `docker save` has written, by id.
    pub(crate) saved: BTreeMap<String, std::sync::Arc<image::Image>>,
    /// All swarms that were ever created.
    pub swarms: Vec<swarm::Swarm>,
    /// The scheduled events.
    pub queue: queue::Queue,
    /// Builds that replace the usual ones, by version.
    pub(crate) builds: BTreeMap<String, Build>,
    /// The processes of MKE.
    pub(crate) actors: mke::Actors,
    /// The Kubernetes state of each MKE cluster.
    pub(crate) clusters: mke::Clusters,
    /// Environment variables that inject faults into the next MKE bootstrapper.
    pub faults: BTreeMap<String, String>,
    /// How MKE and MSR deviate from their default behaviour.
    pub(crate) quirks: BTreeSet<fake_mke::quirk::Quirk>,
    /// The hosts whose nodes MKE reports as down, each with the message.
    pub(crate) down_in_mke: BTreeMap<HostId, String>,
    /// Cached root file systems, by base system or image id.
    pub(crate) trees: BTreeMap<String, crate::files::Files>,
    /// Container processes that are waiting to be spawned.
    pub(crate) pending_processes: Vec<process::PendingProcess>,
    /// The times at which events must be processed even if no command arrives, because they start a process.
    pub(crate) alarms: Vec<Duration>,
    /// The client streams to attach to a container's next process.
    pub attached: BTreeMap<(HostId, String), process::Attached>,
    /// Wakes tasks that wait for a container to change.
    pub changes: std::sync::Arc<tokio::sync::Notify>,
    /// The hosts whose agents must be woken. The value is whether the host's own engine has changed.
    pub(crate) touched: BTreeMap<HostId, bool>,
}

/// The engine of a host.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Engine {
    /// Its version, like `25.0.9`.
    pub version: String,
    /// Who has built it.
    pub maker: build::Maker,
    /// Whether it runs.
    pub is_running: bool,
    /// Whether it accepts requests but never responds.
    pub hangs: bool,
    /// The variables that its unit has set at its start, in the order of their assignments.
    pub environment: Vec<(String, String)>,
    /// When it was started.
    pub(crate) started: Duration,
    /// The settings that it was started with.
    pub(crate) settings: Settings,
    pub(crate) id: String,
    /// Its containers, by their ids.
    pub containers: BTreeMap<String, Container>,
    /// Its images.
    pub images: Images,
    /// Its volumes, by their names.
    pub volumes: BTreeMap<String, Volume>,
    /// Its networks, by their names.
    pub networks: BTreeMap<String, Network>,
    /// The swarm that it is in.
    pub membership: Option<Membership>,
    /// A swarm join that continues in the background.
    pub(crate) attempt: Option<swarm::JoinAttempt>,
    /// For assertions: when containers have exited by themselves or become unhealthy, by
    /// [`Container::workload`]. Unlike the history of tasks, this is never pruned.
    pub failures: BTreeMap<String, Vec<Duration>>,
    /// For assertions: how slow containers have ended, by [`Container::workload`].
    pub(crate) shutdowns: BTreeMap<String, Vec<container::Shutdown>>,
    /// Whether it has ever started with runc installed. Minimal hosts of tests run containers without it.
    pub(crate) needs_runc: bool,
}

/// The swarm membership of an engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Membership {
    /// The index in [`Engines::swarms`].
    pub swarm: usize,
    /// The id of the node.
    pub node: String,
    /// When the engine becomes active in the swarm after a start.
    pub(crate) from: Duration,
    /// The unlock key, while the manager is locked.
    pub(crate) locked_with: Option<String>,
    /// Whether a forced engine has lost its gossip and its overlay networks, until it restarts.
    pub(crate) has_lost_network: bool,
}

/// A volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The creation time.
    pub created: Duration,
    /// Whether it is an anonymous volume.
    pub is_anonymous: bool,
    /// The options of its driver. Their only effect is that a bind of a missing `device` fails.
    pub options: BTreeMap<String, String>,
}

impl Engine {
    /// Returns whether the engine responds to requests.
    pub(crate) fn is_answering(&self) -> bool {
        self.is_running && !self.hangs
    }

    /// Returns the name servers that the engine was started with.
    pub fn name_servers(&self) -> &[String] {
        &self.settings.name_servers
    }

    pub(crate) fn note_failure(&mut self, id: &str, now: Duration) {
        if let Some(container) = self.containers.get(id) {
            let name = container.workload().to_owned();
            self.failures.entry(name).or_default().push(now);
        }
    }

    /// Finds a container by name, id or id prefix.
    pub fn find(&self, text: &str) -> Option<&Container> {
        let name = text.strip_prefix('/').unwrap_or(text);
        if let Some(found) = self.containers.get(text) {
            return Some(found);
        }
        let mut named = self.containers.values();
        if let Some(found) = named.find(|one| one.name == name) {
            return Some(found);
        }
        let mut alike = self
            .containers
            .values()
            .filter(|one| one.id.starts_with(text));
        let first = alike.next().filter(|_| !text.is_empty());
        first.filter(|_| alike.next().is_none())
    }
}
