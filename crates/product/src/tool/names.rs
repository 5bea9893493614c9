//! The names of the containers, services, volumes, images and labels of MKE and MSR.
//!
//! Scripts for hosts cannot use these constants. If you change a name, a test in `tidy.rs` lists the
//! scripts that still have the old one.

use super::{MKE, MSR};

/// The prefix of MKE's containers, services, volumes and images. Users can choose such names, too.
pub(crate) const MKE_PREFIX: &str = "ucp-";

/// The prefix of MKE's swarm configs and secrets.
pub(crate) const MKE_CONFIG_PREFIX: &str = "com.docker.ucp";

/// The swarm config from which the installer reads the settings.
pub(crate) const MKE_INSTALLER_CONFIG: &str = "com.docker.ucp.config";

/// The prefix of the labels that MKE sets.
pub(crate) const MKE_LABEL_PREFIX: &str = "com.docker.ucp.";

/// The label from which MKE reads the names (SANs) for a manager's certificate.
pub(crate) const LABEL_SANS: &str = "com.docker.ucp.SANs";

/// The label of workers that keep their MKE release while the managers are upgraded.
pub(crate) const LABEL_HELD: &str = "com.docker.ucp.upgrade-hold";

/// The bridges of every Linux node, each with a subnet of its own.
pub(crate) const BRIDGES: [&str; 3] = ["docker0", "docker_gwbridge", "ucp-bridge"];

/// The prefix of the containers of pods.
pub(crate) const POD_PREFIX: &str = "k8s_";

/// The namespaces of MKE's pods. Users also install software in `kube-system`.
pub(crate) const MKE_POD_NAMESPACES: &[&str] = &["kube-system", "node-feature-discovery"];

/// The prefixes of MKE's pods in those namespaces that are recognised without their image.
pub(crate) const MKE_POD_PREFIXES: &[&str] = &[
    "calico-",
    "coredns",
    "kube-dns",
    "ucp-metrics",
    "ucp-node-feature-discovery",
];

/// The prefix of the services of Interlock, MKE's layer 7 routing.
pub(crate) const MKE_INTERLOCK: &str = "ucp-interlock";

/// The organisations that publish MKE's images.
pub(crate) const MKE_IMAGE_OWNERS: &[&str] = &["mirantis", "docker"];

/// The start of the tags of MKE's images.
pub(crate) const MKE_TAG_PREFIX: &str = "3.";

/// The image that every Linux node needs.
pub(crate) const MKE_AGENT_IMAGE: &str = "ucp-agent";

/// The image that every Windows node needs.
pub(crate) const MKE_WINDOWS_AGENT_IMAGE: &str = "ucp-agent-win";

/// The service that deploys MKE on managers, in older and newer releases.
pub(crate) const MKE_MANAGER_AGENTS: &[&str] = &["ucp-agent", "ucp-manager-agent"];

/// The prefix of the services that deploy MKE on workers, in older and newer releases.
pub(crate) const MKE_WORKER_AGENTS: &[&str] = &["ucp-agent", "ucp-worker-agent"];

/// The container that serves the API on managers.
pub(crate) const MKE_CONTROLLER: &str = "ucp-controller";

/// The container whose image tag is the MKE release of a Linux node.
pub(crate) const MKE_PROXY: &str = "ucp-proxy";

/// The container of the kubelet on Linux nodes.
pub(crate) const MKE_KUBELET: &str = "ucp-kubelet";

/// The containerd namespace of the kubelet, which [`MKE_KUBELET`] only wraps.
pub(crate) const MKE_NAMESPACE: &str = "com.docker.ucp";

/// The volume with the server certificate, which the user may have supplied.
pub(crate) const MKE_SERVER_CERTIFICATES: &str = "ucp-controller-server-certs";

/// The volume with the certificate of a node, and the CA of the cluster.
pub(crate) const MKE_NODE_CERTIFICATES: &str = "ucp-node-certs";

/// The container of etcd, and the volume with its data.
pub(crate) const MKE_ETCD: &str = "ucp-kv";

/// The volume with the database of users and teams.
pub(crate) const MKE_AUTH_STORE: &str = "ucp-auth-store-data";

/// The volume with the root CA of etcd.
pub(crate) const MKE_ETCD_CA: &str = "ucp-etcd-root-ca";

/// The volume with the root CA of client bundles.
pub(crate) const MKE_CLIENT_CA: &str = "ucp-client-root-ca";

/// The volumes of MKE that a restore recreates, from the vendor's reference architecture and its guide to
/// the root CAs. `ucp-backup` and the volumes with logs are not among them.
pub(crate) const MKE_VOLUMES: [&str; 15] = [
    "ucp-auth-api-certs",
    "ucp-auth-store-certs",
    MKE_AUTH_STORE,
    "ucp-auth-worker-certs",
    "ucp-auth-worker-data",
    MKE_CLIENT_CA,
    "ucp-cluster-root-ca",
    "ucp-controller-client-certs",
    MKE_SERVER_CERTIFICATES,
    MKE_ETCD_CA,
    MKE_ETCD,
    "ucp-kv-certs",
    "ucp-metrics-data",
    "ucp-metrics-inventory",
    MKE_NODE_CERTIFICATES,
];

/// Services and containers that belong to MKE if their image is unknown.
const MKE_PARTS: [&str; 21] = [
    "ucp-agent",
    "ucp-agent-s390x",
    "ucp-agent-win",
    "ucp-auth-api",
    "ucp-auth-store",
    "ucp-auth-worker",
    "ucp-client-root-ca",
    "ucp-cluster-agent",
    "ucp-cluster-root-ca",
    MKE_CONTROLLER,
    "ucp-hardware-info",
    "ucp-kube-apiserver",
    "ucp-kube-controller-manager",
    "ucp-kube-proxy",
    "ucp-kube-scheduler",
    MKE_KUBELET,
    MKE_ETCD,
    "ucp-manager-agent",
    MKE_PROXY,
    "ucp-swarm-manager",
    "ucp-uninstall-agent",
];

/// The prefix of MSR's containers, volumes and images. Users can choose such names, too.
pub(crate) const MSR_PREFIX: &str = "dtr-";

/// The prefix of the labels that MSR sets.
pub(crate) const MSR_LABEL_PREFIX: &str = "com.docker.dtr.";

/// The container label with the id of the replica.
pub(crate) const MSR_REPLICA_LABEL: &str = "com.docker.dtr.replica";

/// The container label with the release of the replica.
pub(crate) const MSR_VERSION_LABEL: &str = "com.docker.dtr.version";

/// The image of the database.
pub(crate) const MSR_DATABASE_IMAGE: &str = "dtr-rethink";

/// The container of the database. The replica id follows this and the next names.
pub(crate) const MSR_DATABASE: &str = "dtr-rethinkdb-";

/// The container that publishes the ports of a replica.
pub(crate) const MSR_NGINX: &str = "dtr-nginx-";

/// The container of the registry, and the default volume with its images.
pub(crate) const MSR_REGISTRY: &str = "dtr-registry-";

/// The volume with the images on NFS. The vendor's manual has both names.
pub(crate) const MSR_NFS_VOLUMES: &[&str] = &["dtr-registry-nfs-", "dtr-nfs-registry-"];

/// The volume of the database.
pub(crate) const MSR_DATABASE_VOLUME: &str = "dtr-rethink-";

/// The volumes of a replica that a restore recreates.
pub(crate) const MSR_METADATA_VOLUMES: &[&str] = &[
    "dtr-ca-",
    "dtr-notary-",
    "dtr-postgres-",
    MSR_DATABASE_VOLUME,
];

/// Returns the name of the image that every node with this operating system needs.
pub(crate) fn agent_image(is_windows: bool) -> &'static str {
    if is_windows {
        MKE_WINDOWS_AGENT_IMAGE
    } else {
        MKE_AGENT_IMAGE
    }
}

/// Returns whether an interface belongs to a bridge network of the engine, such as `ucp-bridge`.
/// Bridges that administrators create, such as `br-lan`, do not match.
pub(crate) fn is_network_bridge(interface: &str) -> bool {
    let is_id = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    interface.strip_prefix("br-").is_some_and(is_id)
}

/// Returns whether MKE could have created a Docker object with this name.
pub(crate) fn is_mke_name(name: &str) -> bool {
    let prefixes = [MKE_PREFIX, POD_PREFIX, MKE_CONFIG_PREFIX];
    name == MKE.container || prefixes.iter().any(|prefix| name.starts_with(prefix))
}

/// Returns whether MSR could have created a Docker object with this name.
pub(crate) fn is_msr_name(name: &str) -> bool {
    name == MSR.container || name.starts_with(MSR_PREFIX)
}

/// Returns whether a service or container is a part of MKE that a restore recreates. `image` may be
/// an id, or empty. Interlock is excluded, because backups do not contain its configuration.
pub(crate) fn is_mke_part(name: &str, image: &str) -> bool {
    if !name.starts_with(MKE_PREFIX) || name.starts_with(MKE_INTERLOCK) {
        return false;
    }
    if let Some(image) = image_name(image) {
        return image == MKE.image_name || image.starts_with(MKE_PREFIX);
    }
    // The container of a task is named `SERVICE.NODE.TASK`.
    let name = name.split('.').next().unwrap_or(name);
    MKE_PARTS.contains(&name) || name.starts_with("ucp-worker-agent")
}

/// Returns `name` of `registry:5000/path/name:tag@digest`, or `None` for an id or an empty string.
pub(super) fn image_name(image: &str) -> Option<&str> {
    let id = image.strip_prefix("sha256:").unwrap_or(image);
    if matches!(id.len(), 0 | 12 | 64) && id.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return None;
    }
    image.rsplit('/').next()?.split([':', '@']).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_of_mke_are_identified_by_image_and_otherwise_by_name() {
        for (name, image, expected) in [
            ("ucp-kv", "hub:5000/mke/ucp-etcd:3.8.8@sha256:ab", true),
            ("ucp-phase2", "mirantis/ucp:3.8.8", true),
            ("ucp-proxy", "059996616c0b", true),
            ("ucp-worker-agent-x.node.task", "", true),
            ("ucp-interlock", "mirantis/ucp-interlock:3.8.8", false),
            ("ucp-exporter", "ucp-tools/exporter:1", false),
            ("ucp-backup-agent", "sha256:059996616c0b", false),
            ("debug", "mirantis/ucp-dsinfo:3.8.8", false),
        ] {
            assert_eq!(is_mke_part(name, image), expected, "{name}");
        }
    }
}
