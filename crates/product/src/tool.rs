//! The supported vendor installers, and the objects that belong to MKE. To add an installer, define
//! another [`Tool`] here.

use std::fmt;

/// A vendor installer: an image that runs on a host.
#[derive(Debug)]
pub struct Tool {
    /// The product name, for messages.
    pub product: &'static str,
    /// The image name without repository or tag.
    pub image_name: &'static str,
    /// The container name. Discovery finds containers whose names start with it.
    pub container: &'static str,
    /// Values for `docker run --volume`.
    pub volumes: &'static [&'static str],
    /// The text that precedes a generated administrator password in the log.
    pub before_password: Option<&'static str>,
}

/// Discovery queries each host for the containers of these installers.
pub const TOOLS: &[&Tool] = &[&MKE, &MSR];

/// The MKE installer requires this exact container name.
pub const MKE: Tool = Tool {
    product: "MKE",
    image_name: "ucp",
    container: "ucp",
    volumes: &["/var/run/docker.sock:/var/run/docker.sock"],
    // The Go Launchpad matches the same text.
    before_password: Some("Generated random admin password: "),
};

/// The MSR installer accesses the cluster through the MKE API, not through the local engine.
pub const MSR: Tool = Tool {
    product: "MSR",
    image_name: "dtr",
    container: "dtr",
    volumes: &[],
    before_password: None,
};

impl fmt::Display for Tool {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the {} installer", self.product)
    }
}

impl Tool {
    pub fn image(&self, repository: &str, version: impl fmt::Display) -> String {
        format!("{repository}/{}:{version}", self.image_name)
    }

    /// Returns the key of the product in the configuration, such as `spec.mke`.
    pub(crate) fn block(&self) -> String {
        format!("spec.{}", self.product.to_lowercase())
    }

    /// Returns the `docker run` options that all operations share.
    pub(crate) fn options(&self, selinux_enforcing: bool) -> Vec<String> {
        let mut options: Vec<String> = self
            .volumes
            .iter()
            .map(|volume| format!("--volume={volume}"))
            .collect();
        if selinux_enforcing {
            options.push("--security-opt=label=disable".to_owned());
        }
        options
    }
}

pub const LABEL_OPERATION: &str = "com.mirantis.launchpad.operation";

pub const LABEL_VERSION: &str = "com.mirantis.launchpad.version";

/// The label that holds a hash of the request, excluding secrets.
pub const LABEL_REQUEST: &str = "com.mirantis.launchpad.request";

pub const UPGRADE_OPERATION: &str = "upgrade";

/// The container of the kubelet on Linux nodes.
pub(crate) const MKE_KUBELET: &str = "ucp-kubelet";

/// The containerd namespace of the kubelet, which [`MKE_KUBELET`] only wraps.
pub(crate) const MKE_NAMESPACE: &str = "com.docker.ucp";

/// The dry run of an upgrade. Its container counts as ended, so the next operation removes it.
pub(crate) const CHECKS_OPERATION: &str = "upgrade-checks";

/// The volume with the server certificate, which the user may have supplied.
pub(crate) const MKE_SERVER_CERTIFICATES: &str = "ucp-controller-server-certs";

/// The volume with the certificate of a node, and the CA of the cluster.
pub(crate) const MKE_NODE_CERTIFICATES: &str = "ucp-node-certs";

/// The container of etcd, and the volume with its data.
pub(crate) const MKE_ETCD: &str = "ucp-kv";

/// The volumes of MKE that a restore recreates, from the vendor's reference architecture and its guide to
/// the root CAs. `ucp-backup` and the volumes with logs are not among them.
pub(crate) const MKE_VOLUMES: [&str; 15] = [
    "ucp-auth-api-certs",
    "ucp-auth-store-certs",
    "ucp-auth-store-data",
    "ucp-auth-worker-certs",
    "ucp-auth-worker-data",
    "ucp-client-root-ca",
    "ucp-cluster-root-ca",
    "ucp-controller-client-certs",
    MKE_SERVER_CERTIFICATES,
    "ucp-etcd-root-ca",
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
    "ucp-controller",
    "ucp-hardware-info",
    "ucp-kube-apiserver",
    "ucp-kube-controller-manager",
    "ucp-kube-proxy",
    "ucp-kube-scheduler",
    MKE_KUBELET,
    MKE_ETCD,
    "ucp-manager-agent",
    "ucp-proxy",
    "ucp-swarm-manager",
    "ucp-uninstall-agent",
];

/// Returns whether a service or container is a part of MKE that a restore recreates. `image` may be
/// an id, or empty. Interlock is excluded, because backups do not contain its configuration.
pub(crate) fn is_mke_part(name: &str, image: &str) -> bool {
    if !name.starts_with("ucp-") || name.starts_with("ucp-interlock") {
        return false;
    }
    if let Some(image) = image_name(image) {
        return image == MKE.image_name || image.starts_with("ucp-");
    }
    // The container of a task is named `SERVICE.NODE.TASK`.
    let name = name.split('.').next().unwrap_or(name);
    MKE_PARTS.contains(&name) || name.starts_with("ucp-worker-agent")
}

/// Returns `name` of `registry:5000/path/name:tag@digest`, or `None` for an id or an empty string.
fn image_name(image: &str) -> Option<&str> {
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
