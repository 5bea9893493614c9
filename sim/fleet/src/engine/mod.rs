//! What a container engine and a swarm consist of, as data. [`daemon`](crate::daemon) has what engines
//! do with it.
//!
//! | module | holds |
//! |---|---|
//! | [`build`] | versions, and what engines say of themselves |
//! | [`certificate`] | authorities and certificates |
//! | [`container`] | containers, their states and logs |
//! | [`image`] | images and their names |
//! | `json` | what Go says about JSON |
//! | [`mke`] | the processes of MKE, and the Kubernetes of each cluster |
//! | [`names`] | ids, names, times and sizes as docker shows them |
//! | [`network`] | networks |
//! | [`process`] | processes of containers that are to start |
//! | `queue` | what is due when |
//! | [`registry`] | registries |
//! | [`root`] | the file systems of images |
//! | [`settings`] | `daemon.json` |
//! | [`swarm`] | swarms: nodes, services, tasks |
//! | [`template`] | the templates of `--format` |
//! | [`value`] | values as docker shows them |

pub mod build;
pub mod certificate;
pub mod container;
pub mod image;
pub(crate) mod json;
pub mod mke;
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
use registry::fronts;
use settings::Settings;

/// What all engines share.
#[derive(Debug, Default)]
pub struct Engines {
    /// The time since 1970 at which the fleet was started.
    pub(crate) epoch: Duration,
    /// All registries.
    pub registries: registry::Registries,
    /// What registries show to clients that are no engines of the fleet.
    pub(crate) fronts: fronts::Fronts,
    /// The images that were put into archives, by their ids.
    pub(crate) saved: BTreeMap<String, std::sync::Arc<image::Image>>,
    /// All swarms that were ever made.
    pub swarms: Vec<swarm::Swarm>,
    /// What is due when.
    pub queue: queue::Queue,
    /// Builds that are not those of Mirantis, by version.
    pub(crate) builds: BTreeMap<String, Build>,
    /// The processes of MKE.
    pub(crate) actors: mke::Actors,
    /// What clusters of MKE keep of Kubernetes.
    pub(crate) clusters: mke::Clusters,
    /// Faults of MKE for the next bootstrapper: variables of its environment.
    pub faults: BTreeMap<String, String>,
    /// How MKE and MSR deviate from their default behaviour.
    pub(crate) quirks: BTreeSet<fake_mke::quirk::Quirk>,
    /// The hosts whose nodes MKE reports as down, each with the message.
    pub(crate) down_in_mke: BTreeMap<HostId, String>,
    /// The file trees of images, by what is in them.
    pub(crate) trees: BTreeMap<String, crate::files::Files>,
    /// Processes of containers that are to start.
    pub(crate) births: Vec<process::Birth>,
    /// Who is attached to the next process of a container.
    pub attached: BTreeMap<(HostId, String), process::Attached>,
    /// Wakes those who wait for a container.
    pub changes: std::sync::Arc<tokio::sync::Notify>,
    /// The hosts whose agents must be woken. The value is whether the host's own engine has changed.
    pub(crate) touched: BTreeMap<HostId, bool>,
}

/// The engine of a host.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Engine {
    /// Its version, like `25.0.9`.
    pub version: String,
    /// Whether it runs.
    pub is_running: bool,
    /// Whether it takes requests and answers none.
    pub hangs: bool,
    /// When it was started.
    pub(crate) started: Duration,
    /// What it was started with.
    pub(crate) settings: Settings,
    /// Its id.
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
    /// The join that goes on in the background.
    pub(crate) attempt: Option<swarm::Attempt>,
}

/// Which node of which swarm an engine is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Membership {
    /// The swarm, by its place in [`Engines::swarms`].
    pub swarm: usize,
    /// The id of the node.
    pub node: String,
    /// When the engine takes part in it, after it was started.
    pub(crate) from: Duration,
    /// The key that a locked manager needs before it takes part.
    pub(crate) locked_with: Option<String>,
}

/// A volume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Volume {
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// When it was made.
    pub created: Duration,
    /// Whether it was made for a container that named none.
    pub is_anonymous: bool,
}

impl Engine {
    /// Returns whether it answers.
    pub(crate) fn is_answering(&self) -> bool {
        self.is_running && !self.hangs
    }

    /// Finds a container by name, id or the beginning of an id.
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
