//! The observed state of a Docker engine, and the actions that an operation can request.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

/// The label of workers that keep the old release in a phased upgrade.
pub const HOLD_LABEL: &str = "com.docker.ucp.upgrade-hold";

/// A section of the view. The adapter reads only the requested sections.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ViewSection {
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

/// A snapshot of an engine's state. Only the requested sections are filled in.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// The name of the host.
    pub host_name: String,
    /// The version of the engine.
    pub engine_version: String,
    /// The node's swarm membership.
    pub swarm: Swarm,
    /// All nodes.
    pub nodes: Vec<Node>,
    /// The services whose name starts with `ucp`.
    pub services: Vec<Service>,
    /// The tasks of the requested service; empty if the service does not exist.
    pub tasks: Vec<Task>,
    /// The node's containers whose name contains `ucp` or `k8s_`, including stopped ones.
    pub containers: Vec<Container>,
    /// The labels of the node itself.
    pub labels: BTreeMap<String, String>,
    /// All configs of the swarm.
    pub configs: Vec<Config>,
    /// The names of the node's volumes.
    pub volumes: Vec<String>,
    /// The names of the node's images.
    pub images: Vec<String>,
    /// The current Unix time.
    pub time: Duration,
}

impl View {
    /// Finds a container by name.
    pub fn container(&self, name: &str) -> Option<&Container> {
        self.containers.iter().find(|one| one.name == name)
    }

    /// Finds a config by name.
    pub fn config(&self, name: &str) -> Option<&Config> {
        self.configs.iter().find(|one| one.name == name)
    }

    /// Finds a service by name.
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

/// A node's swarm membership, as its own engine reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Swarm {
    /// The id of the node; empty outside a swarm.
    pub node_id: String,
    /// The address of the node.
    pub node_address: String,
    /// Whether the node is an active manager.
    pub is_manager: bool,
    /// The id of the swarm; empty if the managers have no quorum.
    pub cluster_id: String,
    /// The error that the engine reports, such as a lost quorum.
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
    /// The exit status of its container.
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
    /// Returns whether the container is running, paused or restarting.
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

/// Bytes that `Debug` redacts, because they may contain keys and hashes.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Payload(pub Vec<u8>);

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Payload({} bytes)", self.0.len())
    }
}

/// An action for the engine, or for the adapter itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Connects to a cluster through the MKE API. All later reads and actions go to the manager that responded.
    Connect(Connect),
    /// Creates an overlay network for the containers of all nodes.
    CreateNetwork(String),
    /// Creates a CA: [`Reply::Identity`].
    MakeAuthority,
    /// Issues a certificate: [`Reply::Identity`].
    Issue {
        /// The signing CA.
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
    /// Removes a config, if it exists.
    RemoveConfig(String),
    /// Creates a global service.
    CreateService(ServiceSpec),
    /// Replaces the specification of a service.
    UpdateService(ServiceSpec),
    /// Removes a service, if it exists.
    RemoveService(String),
    /// Sets a node label; managers only.
    SetLabel {
        /// The node id, or `None` for the local node.
        node: Option<String>,
        /// The name of the label.
        name: String,
        /// The value of the label.
        value: String,
    },
    /// Creates and starts a container.
    RunContainer(ContainerSpec),
    /// Stops and removes a container, if it exists.
    RemoveContainer(String),
    /// Restarts a container.
    RestartContainer(String),
    /// Creates a volume of the local driver, unless it exists.
    CreateVolume {
        /// Its name.
        name: String,
        /// The options of the driver.
        options: BTreeMap<String, String>,
    },
    /// Removes a volume, if it exists.
    RemoveVolume(String),
    /// Pulls an image.
    PullImage {
        /// Its name.
        image: String,
        /// The registry credentials.
        login: Option<Login>,
    },
    /// Reads a file out of a container of the node: [`Reply::File`].
    ReadContainerFile {
        /// The name of the container.
        container: String,
        /// The path inside the container.
        path: String,
    },
    /// Reads a file of the process's own container: [`Reply::File`].
    ReadFile(String),
    /// Writes a file of the process's own container.
    WriteFile {
        /// The path inside the container.
        path: String,
        /// The content to write.
        content: Payload,
    },
}

/// The result of a successful [`Action`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The action has no result value.
    Done,
    /// A certificate and its key.
    Identity(Identity),
    /// The content of a file.
    File(Payload),
    /// The environment variables that a product's containers need to connect to the cluster.
    Access(Vec<(String, String)>),
}

/// The error of a failed action or read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EngineError {
    /// The HTTP status, or `None` if the engine did not respond.
    pub status: Option<u16>,
    /// The error message.
    pub message: String,
}

impl EngineError {
    /// Creates an error for a request that got no response.
    pub fn unanswered(message: impl Into<String>) -> Self {
        Self {
            status: None,
            message: message.into(),
        }
    }

    /// Creates an error from the engine's response.
    pub fn new(status: u16, message: impl Into<String>) -> Self {
        Self {
            status: Some(status),
            message: message.into(),
        }
    }

    /// Returns whether the status is 404.
    pub fn is_missing(&self) -> bool {
        self.status == Some(404)
    }
}

impl fmt::Display for EngineError {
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
    /// The certificate chain.
    pub certificate: String,
    /// The private key.
    pub key: String,
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Identity(..)")
    }
}

/// Connection settings for a process that has no access to a local engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Connect {
    /// The address of a controller, with or without `https://`.
    pub url: String,
    /// The administrator's credentials.
    pub login: Login,
    /// The CA certificates for verifying the controller.
    pub authority: Option<String>,
    /// Whether to skip certificate verification.
    pub is_insecure: bool,
    /// The Docker API version to use; the newest by default.
    pub api: Option<&'static str>,
}

/// Credentials for a registry or a controller. `Debug` redacts them.
#[derive(Clone, PartialEq, Eq)]
pub struct Login {
    /// The user name.
    pub username: String,
    /// The password.
    pub password: String,
}

impl fmt::Debug for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Login(..)")
    }
}

/// A global service for Linux nodes. Each task has access to its node's engine.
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
    /// The restart policy.
    pub restart: Restart,
    /// The placement constraints, in addition to the one for Linux.
    pub constraints: Vec<String>,
}

/// The restart policy of a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Restart {
    /// Restart a task whenever it exits.
    Always,
    /// Restart a task only if it fails.
    OnFailure,
}

/// The specification of a container that has access to its node's engine.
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
    /// The mounts: a volume name or host directory, and its mount point.
    pub volumes: Vec<(String, String)>,
    /// The network to connect to, or `None` for the default network.
    pub network: Option<String>,
    /// The published ports, as pairs of host port and container port.
    pub ports: Vec<(u16, u16)>,
    /// Whether the container uses the host's network.
    pub uses_host_network: bool,
    /// Whether the container is removed on exit. Otherwise it restarts after an exit or an engine restart.
    pub removes_itself: bool,
}
