//! The cluster state, stored in one swarm config that every manager can read.

use serde::{Deserialize, Serialize};

use crate::engine::{Config, Identity, Payload, View};
use crate::password::PasswordHash;

/// The config that holds the state.
pub const STATE: &str = "ucp-cluster-state";

/// The config that `install --existing-config` reads.
pub const USER_CONFIG: &str = "com.docker.ucp.config";

/// The service that runs an agent on every node.
pub const AGENT_SERVICE: &str = "ucp-agent";

/// The name prefix of the worker agent services of a phased upgrade. If more than one exists, the
/// upgrade is unfinished.
pub const WORKER_AGENTS: &str = "ucp-worker-agent";

/// The service that removes MKE from every node.
pub const UNINSTALL_SERVICE: &str = "ucp-uninstall-agent";

/// The node label that lists the SANs of a manager's certificate.
pub const NAMES_LABEL: &str = "com.docker.ucp.SANs";

/// The name prefix of the containers that Kubernetes runs.
pub const POD: &str = "k8s_";

/// The container of the kubelet.
pub const KUBELET: &str = "ucp-kubelet";

/// The container of etcd, and the volume with its data.
pub const ETCD: &str = "ucp-kv";

/// The volumes of a manager that the uninstaller removes, apart from [`NODE_CERTS`].
pub const MANAGER_VOLUMES: [&str; 13] = [
    "ucp-auth-api-certs",
    "ucp-auth-store-certs",
    "ucp-auth-store-data",
    "ucp-auth-worker-certs",
    "ucp-auth-worker-data",
    "ucp-client-root-ca",
    "ucp-cluster-root-ca",
    "ucp-controller-client-certs",
    "ucp-etcd-root-ca",
    ETCD,
    "ucp-kv-certs",
    "ucp-metrics-data",
    "ucp-metrics-inventory",
];

/// The volumes of a manager whose contents no backup has.
pub const UNSAVED_VOLUMES: [&str; 2] = ["ucp-backup", "ucp-kube-apiserver-audit"];

/// The name prefix of the configs with the license. A number follows, and the highest one counts.
pub const LICENSES: &str = "com.docker.license-";

/// Like [`LICENSES`], for the settings.
pub const SETTINGS: &str = "com.docker.ucp.config-";

/// The volume with the user-supplied server certificate.
pub const SERVER_CERTS: &str = "ucp-controller-server-certs";

/// The volume with the certificates of the node.
pub const NODE_CERTS: &str = "ucp-node-certs";

/// Where [`SERVER_CERTS`] is mounted in a controller.
pub const SERVER_CERTS_PATH: &str = "/certs";

/// Where [`NODE_CERTS`] is mounted in a controller.
pub const NODE_CERTS_PATH: &str = "/node";

/// Returns the config with the highest number after `prefix`, and that number.
pub fn newest<'v>(view: &'v View, prefix: &str) -> Option<(u32, &'v Config)> {
    let numbered = view
        .configs
        .iter()
        .filter_map(|one| Some((one.name.strip_prefix(prefix)?.parse().ok()?, one)));
    numbered.max_by_key(|(number, _)| *number)
}

/// The state of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterState {
    /// The CA that signs the certificates of nodes and users.
    pub authority: Identity,
    /// Additional SANs for the controllers' certificates.
    pub sans: Vec<String>,
    /// The name of the administrator.
    pub username: String,
    /// The hash of the administrator's password.
    pub password: PasswordHash,
    /// The port of the controllers.
    pub port: u16,
    /// Whether MKE was installed with `--external-server-cert`.
    pub uses_external_cert: bool,
    /// Whether a license was given.
    pub has_license: bool,
    /// Whether the configuration switches MetalLB on.
    #[serde(default)]
    pub uses_metallb: bool,
    /// Whether it was installed without Kubernetes.
    #[serde(default)]
    pub is_swarm_only: bool,
    /// The value of `--cloud-provider`.
    #[serde(default)]
    pub cloud_provider: Option<String>,
}

impl ClusterState {
    /// Reads the state from the swarm's configs, and returns it with the id of its config.
    pub fn of(view: &View) -> Option<(String, Self)> {
        let config = view.config(STATE)?;
        Some((config.id.clone(), Self::read(config)?))
    }

    /// Returns the path of the cloud provider's configuration file, which the kubelet requires on every host.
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
        // Serializing strings, numbers and booleans cannot fail.
        Payload(serde_json::to_vec(self).unwrap_or_default())
    }
}
