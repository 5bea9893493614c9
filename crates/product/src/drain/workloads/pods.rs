//! Counts the ready pods of controllers, with at most five lists for any number of them.

use std::collections::{BTreeMap, BTreeSet};

use phase::Failure;

use super::census::{Census, Controller, CrashLoops, Kind, Label, Place, Slot, Workload};
use crate::drain::Node;
use crate::kubernetes::objects::{Owner, Pod};
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::failure::Classify as _;

/// The label that a Deployment gives to the pods of each of its ReplicaSets.
const TEMPLATE_HASH: &str = "pod-template-hash";

/// The label that all pods of all StatefulSets have.
const STATEFUL_POD: &str = "statefulset.kubernetes.io/pod-name";

/// Maximum number of hashes in a selector, which keeps its URL below 16 kB.
const MAX_HASHES: usize = 1000;

/// Groups pods by their controller. The desired number is that of the pods that are not ending.
pub(super) fn group(pods: &[Pod]) -> Census {
    let mut census = Census::new();
    for (pod, owner) in pods.iter().filter_map(|pod| Some((pod, pod.replicator()?))) {
        let new = || Workload::new(name(pod, owner), kind(pod, owner), pod.is_vendor());
        let workload = census.entry(owner.uid.clone()).or_insert_with(new);
        workload.is_starting |= pod.is_starting();
        workload.desired += usize::from(!pod.is_terminating());
        workload
            .slots
            .extend(slot(pod).map(|slot| (pod.metadata.uid.clone(), slot)));
        if let Some(node) = pod.serves_on() {
            workload
                .ready
                .entry(node.to_owned())
                .or_default()
                .push(pod.container().to_owned());
        } else if workload.problem.is_none() {
            workload.problem = pod.problem();
        }
    }
    census
}

fn slot(pod: &Pod) -> Option<Slot> {
    let mut containers = pod.containers().iter();
    Some(Slot {
        node: pod.node()?.to_owned(),
        ready: pod.serves_on().map(|_| pod.container().to_owned()),
        restarts: containers.clone().map(|one| one.restart_count).sum(),
        recycles: containers.clone().any(|one| one.recycles()),
        has_failed: containers
            .any(|one| !one.recycles() && (one.restart_count > 0 || one.is_backing_off())),
        ..Slot::default()
    })
}

/// Like [`group`], with what the restarts show at `now`, in Unix seconds.
///
/// The pods of the controllers in `crashing` continue an earlier loop until they have outlived it.
pub(super) fn group_with_history(
    pods: &[Pod],
    now: u64,
    crashing: &BTreeSet<&String>,
) -> (Census, CrashLoops) {
    let (mut census, mut loops) = (group(pods), CrashLoops::new());
    for (pod, owner) in pods.iter().filter_map(|pod| Some((pod, pod.replicator()?))) {
        let (uid, mut containers) = (&pod.metadata.uid, pod.containers().iter());
        let Some(slot) = census
            .get_mut(&owner.uid)
            .and_then(|one| one.slots.get_mut(uid))
        else {
            continue;
        };
        slot.crashed_after = containers
            .clone()
            .filter_map(|one| one.crashed_after(now))
            .max();
        let is_stable =
            pod.serves_on().is_some() && !containers.clone().any(|one| one.is_recent(now));
        if containers.any(|one| one.is_crash_loop(now))
            || crashing.contains(&owner.uid) && !is_stable
        {
            loops
                .entry(owner.uid.clone())
                .or_default()
                .insert(uid.clone());
        }
    }
    (census, loops)
}

/// Returns the workloads of a node, with only the pods that are on it.
pub(super) async fn on_node(kubernetes: &Kubernetes, name: &str) -> Result<Census, Failure> {
    let mut pods = kubernetes.pods_on(name).await.map_err(unreadable)?;
    // A reboot can leave the pod of a DaemonSet failed until it is replaced.
    pods.retain(|pod| !pod.is_ignored() || pod.controller() == Some("DaemonSet"));
    Ok(group(&pods))
}

/// Returns the names of a node, and the Kubernetes workloads with only the pods that are on it.
pub(super) async fn of_node(
    node: &Node,
    kubernetes: Option<&Kubernetes>,
) -> Result<(Place, Census), Failure> {
    let mut place = Place {
        swarm_id: node.id.clone(),
        kubernetes_name: None,
    };
    let Some(kubernetes) = kubernetes else {
        return Ok((place, Census::new()));
    };
    let name = match node.find(kubernetes).await {
        // A drain reports this.
        Err(KubernetesError::UnknownNode(_)) => return Ok((place, Census::new())),
        found => found.map_err(unreadable)?.metadata.name,
    };
    let own = on_node(kubernetes, &name).await?;
    place.kubernetes_name = Some(name);
    Ok((place, own))
}

pub(super) fn name(pod: &Pod, owner: &Owner) -> String {
    format!("{}/{}", pod.metadata.namespace, owner.name)
}

fn kind(pod: &Pod, owner: &Owner) -> Kind {
    if owner.kind == "DaemonSet" {
        return Kind::DaemonSet;
    }
    let labels = &pod.metadata.labels;
    Kind::Pods(Controller {
        namespace: pod.metadata.namespace.clone(),
        label: match labels.get(TEMPLATE_HASH) {
            Some(hash) => Label::TemplateHash(hash.clone()),
            None if labels.contains_key(STATEFUL_POD) => Label::StatefulPod,
            None => Label::Neither,
        },
        has_size: matches!(owner.kind.as_str(), "ReplicaSet" | "StatefulSet"),
    })
}

/// Returns the current state of the controllers in `known` whose pods can move.
pub(super) async fn refresh(
    kubernetes: &Kubernetes,
    known: &Census,
) -> Result<Census, KubernetesError> {
    let known = Vec::from_iter(known.iter().filter_map(|(id, one)| match &one.kind {
        Kind::Pods(controller) => Some((id, one, controller)),
        _ => None,
    }));
    let mut pods = Vec::new();
    for (selector, namespace) in lists(known.iter().map(|(.., controller)| *controller)) {
        pods.extend(kubernetes.pods_with(namespace, &selector).await?);
    }
    let mut seen = group(&pods);
    let mut census = Census::new();
    // Pods can be missing because their controller was scaled down, or cannot create them.
    let mut sizes = None;
    for (id, before, controller) in known {
        let empty = || Workload::new(before.name.clone(), before.kind.clone(), before.is_vendor);
        let mut now = seen.remove(id).unwrap_or_else(empty);
        if now.desired < before.desired && !controller.has_size {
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

/// Returns disjoint label selectors that match all pods of the controllers, each with its namespace
/// if it has only one. Before Kubernetes 1.31, a list reads all pods in its scope from etcd.
fn lists<'c>(
    controllers: impl Iterator<Item = &'c Controller>,
) -> BTreeMap<String, Option<&'c str>> {
    let (mut lists, mut hashes) = (BTreeMap::new(), BTreeSet::new());
    for controller in controllers {
        let selector = match &controller.label {
            Label::TemplateHash(hash) => {
                hashes.insert(hash.as_str());
                TEMPLATE_HASH.to_owned()
            }
            Label::StatefulPod => format!("!{TEMPLATE_HASH},{STATEFUL_POD}"),
            Label::Neither => format!("!{TEMPLATE_HASH},!{STATEFUL_POD}"),
        };
        let own = controller.namespace.as_str();
        lists
            .entry(selector)
            .or_insert(Some(own))
            .take_if(|first| *first != own);
    }
    if hashes.len() <= MAX_HASHES
        && let Some(namespace) = lists.remove(TEMPLATE_HASH)
    {
        let hashes = Vec::from_iter(hashes).join(",");
        lists.insert(format!("{TEMPLATE_HASH}%20in%20({hashes})"), namespace);
    }
    lists
}

pub(super) fn unreadable(error: KubernetesError) -> Failure {
    error.classify(Failure::new("cannot read the pods").caused_by(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pod_of_an_operator_does_not_make_the_lists_match_all_pods() {
        let hash = |hash: &str| Label::TemplateHash(hash.to_owned());
        let controllers = [("a", hash("1")), ("b", hash("2")), ("db", Label::Neither)];
        let controllers = controllers.map(|(namespace, label)| Controller {
            namespace: namespace.to_owned(),
            label,
            has_size: true,
        });

        let expected = [
            (
                "!pod-template-hash,!statefulset.kubernetes.io/pod-name".to_owned(),
                Some("db"),
            ),
            ("pod-template-hash%20in%20(1,2)".to_owned(), None),
        ];
        assert_eq!(lists(controllers.iter()), expected.into());
    }
}
