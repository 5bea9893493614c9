//! Decides whether a workload belongs to the vendor or to the user.

use super::MSR;
use super::names::{
    MKE_IMAGE_OWNERS, MKE_INTERLOCK, MKE_POD_NAMESPACES, MKE_POD_PREFIXES, MKE_PREFIX,
    MKE_TAG_PREFIX, MSR_PREFIX, image_name, is_mke_part,
};

/// The number of hexadecimal digits in the id of an MSR replica.
const REPLICA_ID_LENGTH: usize = 12;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// A core part of MKE.
    Mke,
    /// A part of an MSR replica.
    Msr,
    /// An optional part of MKE, such as Interlock. MKE's health does not cover it, so it must be
    /// awaited. MKE owns its specification, so the user cannot follow advice about it.
    AddOn,
    User,
}

impl Origin {
    /// Classifies a service, a container, or a pod named `NAMESPACE/NAME`. If `image` is an id or
    /// empty, only the name decides.
    pub(crate) fn of(name: &str, image: &str) -> Self {
        if let Some((namespace, pod)) = name.split_once('/') {
            return Self::of_pod(namespace, pod, image);
        }
        // Names are unique, so a user's workload cannot have one that MKE has taken.
        let has_known_name = is_mke_part(name, "");
        // Interlock can be configured to use other images.
        if name.starts_with(MKE_INTERLOCK) {
            Self::AddOn
        } else if has_known_name || is_mke_part(name, image) && !is_foreign(image) {
            Self::Mke
        } else if is_msr_part(name, image) {
            Self::Msr
        } else {
            Self::User
        }
    }

    fn of_pod(namespace: &str, name: &str, image: &str) -> Self {
        let has_mke_image = image_name(image).is_some_and(|image| image.starts_with(MKE_PREFIX))
            && !is_foreign(image);
        let has_core_name = MKE_POD_PREFIXES
            .iter()
            .any(|prefix| name.starts_with(prefix))
            || has_mke_image && name.starts_with(MKE_PREFIX);
        if has_core_name && MKE_POD_NAMESPACES.contains(&namespace) {
            Self::Mke
        } else if has_mke_image {
            Self::AddOn
        } else {
            Self::User
        }
    }

    pub(crate) fn is_vendor(self) -> bool {
        self != Self::User
    }
}

/// Returns whether an image is known to be no part of an MKE release. Users often give an image the
/// name of its service, so that name proves little. A mirror changes the owner, but keeps the tag.
fn is_foreign(image: &str) -> bool {
    let mut parts = image.rsplit('/');
    let tag = parts.next().and_then(|last| last.split(':').nth(1));
    let has_release_tag = tag.is_some_and(|tag| tag.starts_with(MKE_TAG_PREFIX));
    let has_vendor_owner = parts
        .next()
        .is_some_and(|owner| MKE_IMAGE_OWNERS.contains(&owner));
    image_name(image).is_some() && !has_release_tag && !has_vendor_owner
}

/// A content cache also has an image of the vendor, but it belongs to no replica: the user runs it.
fn is_msr_part(name: &str, image: &str) -> bool {
    let suffix = name.rsplit('-').next().unwrap_or_default();
    let has_replica_id =
        suffix.len() == REPLICA_ID_LENGTH && suffix.bytes().all(|byte| byte.is_ascii_hexdigit());
    name.starts_with(MSR_PREFIX) && (has_replica_id || image_name(image) == Some(MSR.image_name))
}

#[cfg(test)]
mod tests {
    use super::Origin::{self, AddOn, Mke, Msr, User};

    #[test]
    fn workloads_are_classified_by_name_and_image() {
        for (name, image, expected) in [
            ("ucp-kv", "hub:5000/mke/ucp-etcd:3.8.8@sha256:ab", Mke),
            ("ucp-auth-api", "mirantis/ucp-auth@sha256:ab", Mke),
            ("ucp-auth-api", "hub:5000/auth:patched", Mke),
            ("kube-system/ucp-metrics-x", "", Mke),
            ("ucp-proxy", "059996616c0b", Mke),
            ("ucp-interlock-proxy", "nginx:1", AddOn),
            ("ucp-exporter", "busybox", User),
            ("ucp-exporter", "shop/ucp-exporter:1.2", User),
            ("ucp-exporter", "059996616c0b", User),
            ("dtr-api-00000000000a", "mirantis/dtr-api:2.9.28", Msr),
            ("dtr-phase2", "mirantis/dtr:2.9.28", Msr),
            ("dtr-cache", "mirantis/dtr-content-cache:2.9.28", User),
            ("kube-system/calico-node-x", "", Mke),
            (
                "kube-system/ucp-metrics-x",
                "mirantis/ucp-metrics:3.8.8",
                Mke,
            ),
            ("kube-system/ucp-exporter-x", "shop/ucp-exporter:1.2", User),
            ("opa/audit-x", "mirantis/ucp-gatekeeper:3.8.8", AddOn),
            ("opa/audit-x", "openpolicyagent/gatekeeper:3.14", User),
            ("shop/coredns-x", "coredns/coredns:1.11", User),
        ] {
            assert_eq!(Origin::of(name, image), expected, "{name} {image}");
        }
    }
}
