//! Reads which nodes can reach each persistent volume.

use std::collections::BTreeMap;

use serde::Deserialize;

use super::objects::{KubeNode, Pod};
use super::placement::Selector;
use super::{Kubernetes, KubernetesError};

/// The node affinity of the bound volumes that have one, by their claim.
#[derive(Default)]
pub(crate) struct Volumes(BTreeMap<ClaimRef, Selector>);

#[derive(Deserialize)]
struct Volume {
    spec: Spec,
    #[serde(default)]
    status: Status,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    claim_ref: Option<ClaimRef>,
    node_affinity: Option<Affinity>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Status {
    phase: String,
}

#[derive(Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(default)]
struct ClaimRef {
    namespace: String,
    name: String,
}

#[derive(Deserialize)]
struct Affinity {
    required: Selector,
}

impl Kubernetes {
    pub(crate) async fn volumes(&self) -> Result<Volumes, KubernetesError> {
        let mut all: Vec<Volume> = self.list("/api/v1/persistentvolumes", "").await?;
        // Such a volume still names its deleted claim, whose name may be in use again.
        all.retain(|one| !matches!(one.status.phase.as_str(), "Released" | "Failed"));
        let affinity = |Volume { spec, .. }| Some((spec.claim_ref?, spec.node_affinity?.required));
        Ok(Volumes(all.into_iter().filter_map(affinity).collect()))
    }
}

impl Volumes {
    /// Returns whether a node can reach all persistent volumes of a pod.
    pub(crate) fn allow(&self, pod: &Pod, node: &KubeNode) -> bool {
        pod.claims().all(|name| {
            let claim = ClaimRef {
                namespace: pod.metadata.namespace.clone(),
                name: name.clone(),
            };
            self.0
                .get(&claim)
                .is_none_or(|one| one.allows(&node.metadata.name, &node.metadata.labels))
        })
    }
}
