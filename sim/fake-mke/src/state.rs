//! What a cluster keeps in its swarm: one config that every manager can read.

use serde::{Deserialize, Serialize};

use crate::engine::{Config, Identity, Payload, View};
use crate::password::PasswordHash;

/// The config that holds the state.
pub const STATE: &str = "ucp-cluster-state";

/// The config by which a configuration reaches `install --existing-config`.
pub const USER_CONFIG: &str = "com.docker.ucp.config";

/// The service whose tasks keep MKE on every node.
pub const AGENT_SERVICE: &str = "ucp-agent";

/// How the names of the services begin that keep MKE on workers while some of them are held back.
/// Where there are several, a phased upgrade is not finished.
pub const WORKER_AGENTS: &str = "ucp-worker-agent";

/// The service that removes MKE from every node.
pub const UNINSTALL_SERVICE: &str = "ucp-uninstall-agent";

/// The label of a manager with the names that its certificate is for.
pub const NAMES_LABEL: &str = "com.docker.ucp.SANs";

/// How the names of the containers begin that Kubernetes runs.
pub const POD: &str = "k8s_";

/// The container of the kubelet.
pub const KUBELET: &str = "ucp-kubelet";

/// The volume with the server certificate of the user.
pub const SERVER_CERTS: &str = "ucp-controller-server-certs";

/// The volume with the certificates of the node.
pub const NODE_CERTS: &str = "ucp-node-certs";

/// Where [`SERVER_CERTS`] is mounted in a controller.
pub const SERVER_CERTS_PATH: &str = "/certs";

/// Where [`NODE_CERTS`] is mounted in a controller.
pub const NODE_CERTS_PATH: &str = "/node";

/// The state of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterState {
    /// The authority that signs the certificates of nodes and users.
    pub authority: Identity,
    /// The names that the controllers' certificates are for, besides their own.
    pub sans: Vec<String>,
    /// The name of the administrator.
    pub username: String,
    /// What is kept of the administrator's password.
    pub password: PasswordHash,
    /// The port of the controllers.
    pub port: u16,
    /// Whether the controllers serve with the certificate of the user.
    pub uses_external_cert: bool,
    /// The license, if one was given.
    pub has_license: bool,
    /// Whether the configuration switches MetalLB on.
    #[serde(default)]
    pub uses_metallb: bool,
    /// Whether it was installed without Kubernetes.
    #[serde(default)]
    pub is_swarm_only: bool,
    /// The cloud that it runs in.
    #[serde(default)]
    pub cloud_provider: Option<String>,
}

impl ClusterState {
    /// Returns the state that an engine shows, with the id of its config.
    pub fn of(view: &View) -> Option<(String, Self)> {
        let config = view.config(STATE)?;
        Some((config.id.clone(), Self::read(config)?))
    }

    /// Returns the file of each host without which no kubelet starts there.
    pub fn cloud_config(&self) -> Option<&'static str> {
        match self
            .cloud_provider
            .as_deref()?
            .to_ascii_lowercase()
            .as_str()
        {
            "azure" => Some("/etc/kubernetes/azure.json"),
            "openstack" => Some("/etc/kubernetes/openstack.conf"),
            _ => None,
        }
    }

    fn read(config: &Config) -> Option<Self> {
        serde_json::from_slice(&config.data.0).ok()
    }

    /// Returns the content of the config.
    pub fn payload(&self) -> Payload {
        // Strings, numbers and truths always have a form in JSON.
        Payload(serde_json::to_vec(self).unwrap_or_default())
    }
}
