//! The nodes, pods and disruption budgets of the Kubernetes API, as far as a drain reads them.

use std::collections::BTreeMap;
use std::fmt;

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::kubernetes::container_status::ContainerStatus;
use crate::kubernetes::placement::{LabelSelector, Placement, Taint};
use crate::tool::origin::Origin;

/// The annotation on nodes that launchpad has cordoned, and must uncordon later.
pub(crate) const CORDONED: &str = "com.mirantis.launchpad.cordoned";

#[derive(Debug, Deserialize)]
pub(crate) struct KubeNode {
    pub(crate) metadata: Metadata,
    #[serde(default)]
    spec: NodeSpec,
    #[serde(default)]
    status: Status,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Pod {
    pub(crate) metadata: Metadata,
    #[serde(default)]
    spec: PodSpec,
    #[serde(default)]
    status: Status,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Budget {
    pub(crate) metadata: Metadata,
    spec: BudgetSpec,
    #[serde(default)]
    status: Status,
}

#[derive(Debug, Deserialize)]
struct BudgetSpec {
    selector: Option<LabelSelector>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Metadata {
    pub(crate) name: String,
    pub(crate) uid: String,
    #[serde(default)]
    pub(crate) namespace: String,
    #[serde(default)]
    pub(crate) labels: BTreeMap<String, String>,
    #[serde(default)]
    annotations: BTreeMap<String, IgnoredAny>,
    #[serde(default)]
    owner_references: Vec<Owner>,
    deletion_timestamp: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Owner {
    #[serde(default, rename = "apiVersion")]
    pub(crate) api_version: String,
    pub(crate) kind: String,
    #[serde(default)]
    pub(crate) name: String,
    #[serde(default)]
    pub(crate) uid: String,
    controller: Option<bool>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct NodeSpec {
    unschedulable: bool,
    taints: Vec<Taint>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct PodSpec {
    node_name: Option<String>,
    restart_policy: Option<String>,
    #[serde(flatten)]
    placement: Placement,
    volumes: Vec<PodVolume>,
    containers: Vec<ContainerSpec>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct PodVolume {
    empty_dir: Option<IgnoredAny>,
    persistent_volume_claim: Option<Claim>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Claim {
    claim_name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct ContainerSpec {
    image: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Status {
    phase: String,
    addresses: Vec<Address>,
    conditions: Vec<Condition>,
    init_container_statuses: Vec<ContainerStatus>,
    container_statuses: Vec<ContainerStatus>,
    disruptions_allowed: usize,
}

#[derive(Debug, Deserialize)]
struct Address {
    address: String,
}

#[derive(Debug, Deserialize)]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    status: String,
    message: Option<String>,
}

impl Status {
    fn is_ready(&self) -> bool {
        let mut conditions = self.conditions.iter();
        conditions.any(|one| one.kind == "Ready" && one.status == "True")
    }
}

impl KubeNode {
    /// Returns the position of a host's node in `all`, or `None` if no single node fits best.
    ///
    /// Addresses count most, because a cloud provider can name nodes, and hosts can be renamed. A
    /// renamed host leaves its old node behind, so a ready node is preferred.
    pub(crate) fn position(all: &[Self], hostname: &str, addresses: &[String]) -> Option<usize> {
        let rank = |node: &Self| {
            let (has_address, has_name) = (node.has_address(addresses), node.has_name(hostname));
            (has_address || has_name).then_some((has_address, node.is_ready(), has_name))
        };
        let best = all.iter().filter_map(rank).max()?;
        let mut found = (0..all.len()).filter(|index| rank(&all[*index]) == Some(best));
        found.next().filter(|_| found.next().is_none())
    }

    pub(crate) fn has_name(&self, hostname: &str) -> bool {
        self.metadata.name.eq_ignore_ascii_case(hostname)
    }

    pub(crate) fn has_address(&self, addresses: &[String]) -> bool {
        let mut own = self.status.addresses.iter();
        own.any(|one| addresses.contains(&one.address))
    }

    /// Returns the `Ready` condition. It stays true for up to 50 s after the kubelet has died.
    pub(crate) fn is_ready(&self) -> bool {
        self.status.is_ready()
    }

    /// Returns whether the scheduler may place a pod here, given enough resources.
    pub(crate) fn accepts(&self, pod: &Pod) -> bool {
        let (name, labels) = (&self.metadata.name, &self.metadata.labels);
        // An earlier run has left this node cordoned, and this one returns it to service.
        let is_open = !self.is_cordoned() || self.is_cordoned_by_launchpad();
        is_open && self.is_ready() && pod.spec.placement.allows(name, labels, &self.spec.taints)
    }

    pub(crate) fn is_cordoned(&self) -> bool {
        self.spec.unschedulable
    }

    pub(crate) fn is_cordoned_by_launchpad(&self) -> bool {
        self.metadata.annotations.contains_key(CORDONED)
    }
}

impl Budget {
    pub(crate) fn covers(&self, pod: &Pod) -> bool {
        let selector = self.spec.selector.as_ref();
        self.metadata.namespace == pod.metadata.namespace
            && selector.is_some_and(|one| one.matches(&pod.metadata.labels))
    }

    pub(crate) fn allows_eviction(&self) -> bool {
        self.status.disruptions_allowed > 0
    }
}

impl Pod {
    /// Returns whether a drain ignores the pod: it has finished, or belongs to its node.
    pub(crate) fn is_ignored(&self) -> bool {
        let annotations = &self.metadata.annotations;
        matches!(self.status.phase.as_str(), "Succeeded" | "Failed")
            || annotations.contains_key("kubernetes.io/config.mirror")
            || self.controller() == Some("DaemonSet")
    }

    /// Returns the kind of the controller. A pod without one is not recreated after an eviction.
    pub(crate) fn controller(&self) -> Option<&str> {
        self.owner().map(|owner| owner.kind.as_str())
    }

    /// Returns the controller, unless the pod runs to completion, as that of a Job does, or is static.
    pub(crate) fn replicator(&self) -> Option<&Owner> {
        self.owner().filter(|owner| {
            !self.runs_to_completion() && !matches!(owner.kind.as_str(), "Job" | "Node")
        })
    }

    pub(crate) fn runs_to_completion(&self) -> bool {
        self.spec
            .restart_policy
            .as_deref()
            .is_some_and(|policy| policy != "Always")
    }

    pub(crate) fn owner(&self) -> Option<&Owner> {
        let mut owners = self.metadata.owner_references.iter();
        owners.find(|owner| owner.controller == Some(true))
    }

    /// Returns the node of the pod, if the pod is ready and not ending.
    pub(crate) fn serves_on(&self) -> Option<&str> {
        let node = self.spec.node_name.as_deref();
        node.filter(|_| self.status.is_ready() && !self.is_terminating())
    }

    /// Returns whether the pod has a node and is not ready, unless a container crashes or has no image.
    pub(crate) fn is_starting(&self) -> bool {
        let is_failing = self.containers().any(ContainerStatus::is_backing_off);
        let is_waiting = self.spec.node_name.is_some() && !self.status.is_ready();
        is_waiting && !is_failing && !self.is_terminating()
    }

    pub(crate) fn is_terminating(&self) -> bool {
        self.metadata.deletion_timestamp.is_some()
    }

    pub(crate) fn origin(&self) -> Origin {
        let Metadata {
            name, namespace, ..
        } = &self.metadata;
        let image = self.spec.containers.first().map_or("", |one| &one.image);
        Origin::of(&format!("{namespace}/{name}"), image)
    }

    pub(crate) fn is_vendor(&self) -> bool {
        self.origin().is_vendor()
    }

    /// Returns the node of the pod, unless the pod is ending.
    pub(crate) fn node(&self) -> Option<&str> {
        self.spec
            .node_name
            .as_deref()
            .filter(|_| !self.is_terminating())
    }

    /// Returns the containers, including sidecars, and init containers that have not succeeded.
    pub(crate) fn containers(&self) -> impl Iterator<Item = &ContainerStatus> {
        let init = self.status.init_container_statuses.iter();
        init.filter(|one| !one.has_succeeded())
            .chain(&self.status.container_statuses)
    }

    /// Returns the id of its first container, or an empty string.
    pub(crate) fn container(&self) -> &str {
        let first = self.status.container_statuses.first();
        first
            .and_then(|one| one.container_id.rsplit('/').next())
            .unwrap_or_default()
    }

    /// Returns why the pod has no node, or why one of its containers does not run.
    pub(crate) fn problem(&self) -> Option<String> {
        let mut conditions = self.status.conditions.iter();
        let unscheduled =
            conditions.find(|one| one.kind == "PodScheduled" && one.status == "False");
        let failure = || self.containers().find_map(ContainerStatus::problem);
        unscheduled
            .and_then(|one| one.message.clone())
            .or_else(failure)
    }

    pub(crate) fn unknown_rule(&self) -> Option<&'static str> {
        self.spec.placement.unknown_rule()
    }

    pub(crate) fn has_empty_dir(&self) -> bool {
        self.spec.volumes.iter().any(|one| one.empty_dir.is_some())
    }

    pub(crate) fn has_claim(&self) -> bool {
        self.claims().next().is_some()
    }

    pub(super) fn claims(&self) -> impl Iterator<Item = &String> {
        self.spec
            .volumes
            .iter()
            .filter_map(|one| Some(&one.persistent_volume_claim.as_ref()?.claim_name))
    }
}

impl fmt::Display for Pod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.metadata.namespace, self.metadata.name)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ignores_finished_pods_and_those_of_the_node() {
        for (kind, annotation, phase, is_ignored) in [
            ("ReplicaSet", "a", "Running", false),
            ("StatefulSet", "a", "Pending", false),
            ("Job", "a", "Succeeded", true),
            ("DaemonSet", "a", "Running", true),
            ("Node", "kubernetes.io/config.mirror", "Running", true),
        ] {
            let metadata = json!({
                "name": "p", "uid": "1", "annotations": { annotation: "x" },
                "ownerReferences": [{ "kind": kind, "controller": true }],
            });
            let pod = json!({ "metadata": metadata, "status": { "phase": phase } });

            let pod: Pod = serde_json::from_value(pod).unwrap();

            assert_eq!(pod.is_ignored(), is_ignored, "{kind}");
        }
    }

    #[test]
    fn a_pod_that_crashes_or_has_no_node_is_not_starting() {
        for (node, reason, is_starting) in [
            (Some("w1"), "ContainerCreating", true),
            (Some("w1"), "CrashLoopBackOff", false),
            (None, "", false),
        ] {
            let pod = json!({
                "metadata": { "name": "p", "uid": "1" }, "spec": { "nodeName": node },
                "status": { "containerStatuses": [{ "state": { "waiting": { "reason": reason } } }] },
            });

            let pod: Pod = serde_json::from_value(pod).unwrap();

            assert_eq!(pod.is_starting(), is_starting, "{reason}");
        }
    }

    #[test]
    fn a_crashing_init_container_is_the_problem_of_its_pod() {
        let waiting = |reason| json!({ "state": { "waiting": { "reason": reason } } });
        let done = json!({ "state": { "terminated": { "reason": "Completed" } } });
        let pod = json!({
            "metadata": { "name": "p", "uid": "1" }, "spec": { "nodeName": "w1" },
            "status": {
                "initContainerStatuses": [done, waiting("CrashLoopBackOff")],
                "containerStatuses": [waiting("PodInitializing")],
            },
        });

        let pod: Pod = serde_json::from_value(pod).unwrap();

        assert!(!pod.is_starting());
        assert_eq!(pod.problem().unwrap(), "CrashLoopBackOff");
    }

    #[test]
    fn finds_a_node_by_address_before_name() {
        let node = |(name, address, ready): &(&str, &str, &str)| {
            let status = json!({
                "addresses": [{ "address": address }],
                "conditions": [{ "type": "Ready", "status": ready }],
            });
            let node = json!({ "metadata": { "name": name, "uid": "1" }, "status": status });
            serde_json::from_value::<KubeNode>(node).unwrap()
        };
        for (nodes, expected) in [
            ([("w1", "other", "True"), ("ip-1", "own", "True")], Some(1)),
            ([("w1", "own", "Unknown"), ("new", "own", "True")], Some(1)),
            ([("w1", "other", "True"), ("w2", "other", "True")], Some(0)),
            ([("a", "own", "True"), ("b", "own", "True")], None),
            ([("a", "other", "True"), ("b", "other", "True")], None),
        ] {
            let all: Vec<KubeNode> = nodes.iter().map(node).collect();

            let found = KubeNode::position(&all, "W1", &["own".to_owned()]);

            assert_eq!(found, expected, "{nodes:?}");
        }
    }
}
