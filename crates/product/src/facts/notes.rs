//! State of the current run that cannot be observed on the hosts.

use std::collections::BTreeSet;
use std::sync::Arc;

use secrecy::SecretString;
use serde::Serialize;

/// Records the actions of this run on one host, for later steps.
#[derive(Debug, Clone, Default, Serialize)]
pub struct Notes {
    /// Whether the MKE images were pulled.
    pub images_pulled: bool,
    pub msr_images_pulled: bool,
    /// Whether images were loaded from local archives.
    pub images_loaded: bool,
    /// Whether the host has a registry login that must be removed when the run ends.
    pub logged_in: bool,
    /// The MKE images, as listed by the installer on this host.
    #[serde(skip)]
    pub images: Vec<String>,
    #[serde(skip)]
    pub windows_images: Vec<String>,
    /// Whether this run made a change that may affect the health of MKE.
    #[serde(skip)]
    pub mke_disturbed: bool,
    /// Whether the hooks that an earlier run left pending have run.
    #[serde(skip)]
    pub has_completed_hooks: bool,
    /// What the installer of MKE got from this run.
    #[serde(skip)]
    pub mke_inputs: Option<super::MkeInputs>,
    /// Whether the host has joined the swarm.
    #[serde(skip)]
    pub has_joined: bool,
    /// Whether the server certificate of MKE was written before the host had a controller.
    #[serde(skip)]
    pub has_unverified_certificate: bool,
    /// Whether the MKE upgrade covers only the managers, deferring the workers.
    #[serde(skip)]
    pub holds_workers: bool,
    /// The previous engine settings, if this run changed them and it is safe to go back.
    #[serde(skip)]
    pub former_settings: Option<FormerSettings>,
    /// Whether the host has a directory with the packages of its upgrade, which the run must remove.
    #[serde(skip)]
    pub has_download: bool,
    /// The facts from before each attempt of an engine upgrade that is under way.
    #[serde(skip)]
    pub before_upgrade: Vec<Arc<super::Facts>>,
    #[serde(skip)]
    pub settings_turn: SettingsTurn,
    /// Whether this run has changed the proxies of the engine, and has not begun to restart it.
    #[serde(skip)]
    pub has_pending_proxies: bool,
    #[serde(skip)]
    pub mke_install: Attempt,
    /// The state of the installation or join of an MSR replica.
    #[serde(skip)]
    pub msr_install: Attempt,
    /// Whether containers and volumes were left behind because an unresponsive engine was
    /// uninstalled without pruning.
    #[serde(skip)]
    pub has_leftover_objects: bool,
    /// Paths that were kept when the engine's data was removed, because other software owns them.
    #[serde(skip)]
    pub foreign_data: Vec<String>,
    /// Nodes that belonged to the swarm dissolved by this run, but match no configured host.
    #[serde(skip)]
    pub lost_nodes: Vec<String>,
    /// The node ids of the managers that this host removes when it recovers the swarm.
    #[serde(skip)]
    pub removed_managers: BTreeSet<String>,
    /// Whether the host has discarded the state of a removed manager, and is to join again.
    #[serde(skip)]
    pub has_left_old_swarm: bool,
    /// The id of the node that it had there.
    #[serde(skip)]
    pub former_node: Option<String>,
}

/// The state of an edit of `daemon.json` that waits for the restart of the engine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum SettingsTurn {
    #[default]
    NotNeeded,
    /// The edit is validated, but not written.
    Awaited,
    /// The step that writes it has begun.
    Begun,
}

/// The state of an installer step. Only `Started` needs cleanup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Attempt {
    #[default]
    NotStarted,
    /// Contains the objects that existed before the installer started.
    Started(Inventory),
    Succeeded,
}

pub type Inventory = BTreeSet<Object>;

/// A container, volume, service, config or secret.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Object {
    /// The name of the docker subcommand, such as `volume`.
    pub kind: &'static str,
    pub name: String,
}

#[derive(Debug, Clone)]
pub struct FormerSettings {
    /// The contents of `daemon.json`, if the file existed.
    pub text: Option<SecretString>,
    pub owned: configurer::Owned,
}
