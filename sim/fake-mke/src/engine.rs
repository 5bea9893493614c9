//! The view of an engine, and what can be asked of one.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The label of workers that keep the old release in a phased upgrade.
pub const HOLD_LABEL: &str = "com.docker.ucp.upgrade-hold";

/// A part of the view; only what is asked for is looked at.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Part {
    /// [`View::swarm`] and [`View::host_name`].
    Swarm,
    /// [`View::nodes`]; managers only.
    Nodes,
    /// [`View::services`]; managers only.
    Services,
    /// [`View::tasks`] of one service; managers only.
    Tasks(&'static str),
    /// [`View::containers`].
    Containers,
    /// [`View::configs`]; managers only.
    Configs,
    /// [`View::labels`]; managers only.
    Labels,
    /// [`View::volumes`].
    Volumes,
    /// [`View::images`].
    Images,
    /// [`View::time`].
    Time,
}

/// What an engine shows at one moment, as far as it was looked at.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// The name of the host.
    pub host_name: String,
    /// The version of the engine.
    pub engine_version: String,
    /// The node's membership.
    pub swarm: Swarm,
    /// All nodes.
    pub nodes: Vec<Node>,
    /// The services whose name starts with `ucp`.
    pub services: Vec<Service>,
    /// The tasks of the service that was asked for; none where there is no such service.
    pub tasks: Vec<Task>,
    /// The node's containers whose name has `ucp` or `k8s_` in it, stopped ones too.
    pub containers: Vec<Container>,
    /// The labels of the node itself.
    pub labels: BTreeMap<String, String>,
    /// All configs of the swarm.
    pub configs: Vec<Config>,
    /// The names of the node's volumes.
    pub volumes: Vec<String>,
    /// The names of the node's images.
    pub images: Vec<String>,
    /// The time since 1970.
    pub time: Duration,
}

impl View {
    /// Returns the container with a name.
    pub fn container(&self, name: &str) -> Option<&Container> {
        self.containers.iter().find(|one| one.name == name)
    }

    /// Returns the config with a name.
    pub fn config(&self, name: &str) -> Option<&Config> {
        self.configs.iter().find(|one| one.name == name)
    }

    /// Returns the service with a name.
    pub fn service(&self, name: &str) -> Option<&Service> {
        self.services.iter().find(|one| one.name == name)
    }

    /// Returns whether the node has an image.
    pub fn has_image(&self, image: &str) -> bool {
        self.images
            .iter()
            .any(|one| crate::image::is_same(one, image))
    }
}

/// A node's membership, from its own engine.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Swarm {
    /// The id of the node; empty outside a swarm.
    pub node_id: String,
    /// The address of the node.
    pub node_address: String,
    /// Whether the node is an active manager.
    pub is_manager: bool,
    /// The id of the swarm; empty where the managers have no quorum.
    pub cluster_id: String,
    /// What is wrong, like a lost quorum.
    pub error: Option<String>,
}

/// A node, as managers see it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Node {
    /// Its id.
    pub id: String,
    /// The name of its host.
    pub host_name: String,
    /// Its address.
    pub address: String,
    /// Whether it is a manager.
    pub is_manager: bool,
    /// `ready`, `down`, …
    pub state: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
}

impl Node {
    /// Returns whether it keeps the old release in a phased upgrade.
    pub fn is_held(&self) -> bool {
        self.labels.contains_key(HOLD_LABEL)
    }
}

/// A service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Service {
    /// Its name.
    pub name: String,
    /// The image of its tasks.
    pub image: String,
    /// The state of its last update: `updating`, `completed`, `paused`, …
    pub update: Option<String>,
}

/// A task of a service.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Task {
    /// The node it belongs to.
    pub node_id: String,
    /// `running`, `complete`, `failed`, …
    pub state: String,
    /// The status with which its container has ended.
    pub exit_code: i64,
}

/// A container of the node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Container {
    /// Its name, without a slash.
    pub name: String,
    /// The name of its image.
    pub image: String,
    /// `running`, `paused`, `exited`, …
    pub state: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
}

impl Container {
    /// Returns whether its process is there.
    pub fn is_alive(&self) -> bool {
        ["running", "paused", "restarting"].contains(&self.state.as_str())
    }
}

/// A config of the swarm.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Config {
    /// Its id.
    pub id: String,
    /// Its name.
    pub name: String,
    /// Its content.
    pub data: Payload,
}

/// Bytes that are never printed: keys and hashes are in them.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Payload(pub Vec<u8>);

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Payload({} bytes)", self.0.len())
    }
}

/// Something that is asked of the engine, or of the adapter itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Reaches a cluster through the API of its MKE. From then on, looks and actions go to the manager that has
    /// answered.
    Connect(Connect),
    /// Creates an overlay network for the containers of all nodes.
    CreateNetwork(String),
    /// Makes a certificate authority: [`Reply::Identity`].
    MakeAuthority,
    /// Makes a certificate that an authority has signed: [`Reply::Identity`].
    Issue {
        /// The authority.
        authority: Identity,
        /// The common name.
        common_name: String,
        /// Host names and addresses that the certificate is for.
        names: Vec<String>,
    },
    /// Stores a config in the swarm.
    CreateConfig {
        /// Its name.
        name: String,
        /// Its content.
        data: Payload,
    },
    /// Removes a config; one that is not there is no error.
    RemoveConfig(String),
    /// Creates a global service.
    CreateService(ServiceSpec),
    /// Gives a service another specification.
    UpdateService(ServiceSpec),
    /// Removes a service; one that is not there is no error.
    RemoveService(String),
    /// Gives a node a label; managers only.
    SetLabel {
        /// The id of the node, where it is not the node itself.
        node: Option<String>,
        /// Its name.
        name: String,
        /// Its value.
        value: String,
    },
    /// Creates and starts a container.
    RunContainer(ContainerSpec),
    /// Ends and removes a container; one that is not there is no error.
    RemoveContainer(String),
    /// Ends a container and starts it again.
    RestartContainer(String),
    /// Removes a volume; one that is not there is no error.
    RemoveVolume(String),
    /// Pulls an image.
    PullImage {
        /// Its name.
        image: String,
        /// Who asks for it.
        login: Option<Login>,
    },
    /// Reads a file out of a container of the node: [`Reply::File`].
    ReadContainerFile {
        /// The name of the container.
        container: String,
        /// The path in it.
        path: String,
    },
    /// Reads a file of the process's own container: [`Reply::File`].
    ReadFile(String),
    /// Writes a file of the process's own container.
    WriteFile {
        /// Where.
        path: String,
        /// What.
        content: Payload,
    },
}

/// What comes of an [`Action`] that was carried out.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// It is done.
    Done,
    /// A certificate and its key.
    Identity(Identity),
    /// The content of a file.
    File(Payload),
    /// What the containers of a product need to know to reach the cluster themselves: variables of their environment.
    Access(Vec<(String, String)>),
}

/// Why an action or a look came to nothing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The status of the engine's answer; none where there was no answer.
    pub status: Option<u16>,
    /// What it said.
    pub message: String,
}

impl Refusal {
    /// Returns a failure without an answer of the engine.
    pub fn unanswered(message: impl Into<String>) -> Self {
        Self {
            status: None,
            message: message.into(),
        }
    }

    /// Returns an answer of the engine.
    pub fn new(status: u16, message: impl Into<String>) -> Self {
        Self {
            status: Some(status),
            message: message.into(),
        }
    }

    /// Returns whether what was meant is not there.
    pub fn is_missing(&self) -> bool {
        self.status == Some(404)
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.status {
            Some(status) => write!(f, "{} (status {status})", self.message),
            None => f.write_str(&self.message),
        }
    }
}

/// A certificate and its key, as PEM; the key is never printed.
#[derive(Clone, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Identity {
    /// The certificate, and those that lead to its root.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Identity(..)")
    }
}

/// How a process without an engine of its own reaches a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Connect {
    /// The address of a controller, with or without `https://`.
    pub url: String,
    /// The administrator.
    pub login: Login,
    /// The certificates that the controller's is verified with.
    pub authority: Option<String>,
    /// Whether it is not verified.
    pub is_insecure: bool,
    /// The version of the engine's API that is spoken; the newest by default.
    pub api: Option<&'static str>,
}

/// Who asks a registry for an image, or a controller for its cluster; never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// The name.
    pub username: String,
    /// The password.
    pub password: String,
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Login(..)")
    }
}

/// A service with one task on every Linux node that fits, each of which talks to its node's engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceSpec {
    /// Its name.
    pub name: String,
    /// The image.
    pub image: String,
    /// The arguments.
    pub arguments: Vec<String>,
    /// The environment.
    pub environment: Vec<(String, String)>,
    /// When a task that has ended is started again.
    pub restart: Restart,
    /// Which nodes have a task, besides that they run Linux.
    pub constraints: Vec<String>,
}

/// When a task that has ended is started again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restart {
    /// Always.
    Always,
    /// Only when it has failed.
    OnFailure,
}

/// A container that talks to its engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ContainerSpec {
    /// Its name.
    pub name: String,
    /// The image.
    pub image: String,
    /// The arguments.
    pub arguments: Vec<String>,
    /// The environment.
    pub environment: Vec<(String, String)>,
    /// The labels.
    pub labels: BTreeMap<String, String>,
    /// Named volumes, directories of the host, and where they are mounted.
    pub volumes: Vec<(String, String)>,
    /// The network that it is connected to, where that is another than the default one.
    pub network: Option<String>,
    /// Ports of the node, and those of the container that they lead to.
    pub ports: Vec<(u16, u16)>,
    /// Whether it lives in the network of its host.
    pub uses_host_network: bool,
    /// Whether it is removed when it has ended; else it is started again, also with its engine.
    pub removes_itself: bool,
}
