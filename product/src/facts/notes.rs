//! Records of the current run that no observation can show.

use std::collections::BTreeSet;

use secrecy::SecretString;
use serde::Serialize;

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
