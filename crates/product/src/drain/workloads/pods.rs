//! Counts the ready pods of controllers, with at most four lists for any number of them.

use std::collections::{BTreeMap, BTreeSet};

use super::census::{Census, Controller, Kind, Workload};
use crate::drain::kubernetes::{Kubernetes, KubernetesError};
use crate::drain::objects::Pod;

/// The label that a Deployment gives to the pods of each of its ReplicaSets.
const TEMPLATE_HASH: &str = "pod-template-hash";

/// The label that all pods of all StatefulSets have.
const STATEFUL_POD: &str = "statefulset.kubernetes.io/pod-name";

/// Groups pods by their controller. The desired number is that of the pods that are not ending.
pub(super) fn group(pods: &[Pod]) -> Census {
    let mut census = Census::new();
    for (pod, owner) in pods.iter().filter_map(|pod| Some((pod, pod.replicator()?))) {
        let workload = census.entry(owner.uid.clone()).or_insert_with(|| Workload {
            name: format!("{}/{}", pod.metadata.namespace, owner.name),
            kind: Kind::Pods(match owner.kind.as_str() {
                "ReplicaSet" => {
                    Controller::ReplicaSet(pod.metadata.labels.get(TEMPLATE_HASH).cloned())
                }
                "StatefulSet" => Controller::StatefulSet,
                _ => Controller::Other,
            }),
            desired: 0,
            ready: BTreeMap::new(),
            is_starting: false,
        });
        workload.is_starting |= pod.is_starting();
        workload.desired += usize::from(!pod.is_terminating());
        if let Some(node) = pod.serves_on() {
            *workload.ready.entry(node.to_owned()).or_default() += 1;
        }
    }
    census
}

/// Returns the current state of the Kubernetes workloads in `known`.
pub(super) async fn refresh(
    kubernetes: &Kubernetes,
    known: &Census,
) -> Result<Census, KubernetesError> {
    let mut pods = Vec::new();
    for selector in selectors(known) {
        pods.extend(kubernetes.pods_with(&selector).await?);
    }
    let mut seen = group(&pods);
    let mut census = Census::new();
    // Pods can be missing because their controller was scaled down, or cannot create them.
    let mut sizes = None;
    for (id, before) in known.iter().filter(|(_, one)| !one.is_service()) {
        let mut now = seen.remove(id).unwrap_or_else(|| Workload {
            desired: 0,
            ready: BTreeMap::new(),
            is_starting: false,
            ..before.clone()
        });
        if now.desired < before.desired && before.kind == Kind::Pods(Controller::Other) {
            now.desired = before.desired;
        } else if now.desired < before.desired {
            let sizes = match &mut sizes {
                Some(sizes) => sizes,
                None => sizes.insert(kubernetes.controller_sizes().await?),
            };
            now.desired = sizes.get(id).copied().unwrap_or(0);
        }
        census.insert(id.clone(), now);
    }
    Ok(census)
}

/// Returns disjoint label selectors that match all pods of the workloads. An empty one matches
/// every pod.
fn selectors(workloads: &Census) -> Vec<String> {
    let (mut hashes, mut has_stateful_set) = (BTreeSet::new(), false);
    for workload in workloads.values() {
        match &workload.kind {
            Kind::Service { .. } => {}
            Kind::Pods(Controller::ReplicaSet(Some(hash))) => drop(hashes.insert(hash.as_str())),
            Kind::Pods(Controller::StatefulSet) => has_stateful_set = true,
            Kind::Pods(Controller::ReplicaSet(None) | Controller::Other) => {
                return vec![String::new()];
            }
        }
    }
    let hashes = Vec::from_iter(hashes).join(",");
    let deployments = (!hashes.is_empty()).then(|| format!("{TEMPLATE_HASH}%20in%20({hashes})"));
    let stateful_sets = has_stateful_set.then(|| STATEFUL_POD.to_owned());
    deployments.into_iter().chain(stateful_sets).collect()
}
