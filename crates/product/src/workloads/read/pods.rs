//! Counts the ready pods of controllers, with a few lists for any number of them.

use std::collections::{BTreeMap, BTreeSet};

use phase::Failure;

use crate::kubernetes::objects::{Owner, Pod};
use crate::kubernetes::owners::OwnerType;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::Run;
use crate::run::failure::Classify as _;
use crate::swarm::node::Node;
use crate::tool::origin::Origin;
use crate::workloads::ids::{KubeName, NodeId, WorkloadKey};
use crate::workloads::model::{
    Controller, Exit, Kind, Label, NodeRef, Pattern, Slot, Workload, Workloads,
};

/// The label that a Deployment gives to the pods of each of its ReplicaSets.
const TEMPLATE_HASH: &str = "pod-template-hash";

/// The same for the revisions of a StatefulSet.
const REVISION_HASH: &str = "controller-revision-hash";

/// The label that all pods of all StatefulSets have.
const STATEFUL_POD: &str = "statefulset.kubernetes.io/pod-name";

/// Maximum number of hashes in a selector, which keeps its URL below 16 kB.
const MAX_HASHES: usize = 1000;

/// Returns the workload of a pod, without its replicas.
pub(crate) fn workload(pod: &Pod) -> Option<Workload> {
    let owner = pod.replicator()?;
    Some(Workload {
        id: owner.uid.clone(),
        is_add_on: pod.origin() == Origin::AddOn,
        has_claim: pod.has_claim(),
        is_vendor: pod.is_vendor(),
        ..Workload::new(name(pod, owner), kind(pod, owner))
    })
}

/// Groups pods by their workload. The desired number is that of the pods that are not ending.
pub(crate) fn group(run: &Run, pods: &[Pod]) -> Workloads {
    let now = run.clock.now() as u64;
    let mut workloads = Workloads::new();
    for (pod, mut new) in pods.iter().filter_map(|pod| Some((pod, workload(pod)?))) {
        let revision = new.revisions.pop_first();
        let workload = workloads.entry(new.key()).or_insert_with(|| new.clone());
        // The plan should name the ReplicaSet that serves, and not that of a stuck rollout.
        if pod.serves_on().is_some() && workload.slots.values().all(|slot| slot.ready.is_none()) {
            workload.name = new.name;
            workload.kind = new.kind;
        }
        workload.revisions.extend(revision);
        workload.is_starting |= pod.is_starting();
        workload.is_periodic |= pod.containers().any(|one| one.recycles(now));
        workload.desired += usize::from(!pod.is_terminating());
        workload
            .slots
            .extend(slot(pod, now).map(|slot| (pod.metadata.uid.clone(), slot)));
        if pod.serves_on().is_none() && workload.problem.is_none() {
            workload.problem = pod.problem();
        }
    }
    for workload in workloads.values_mut() {
        workload.count_ready();
        workload.note_revisions();
    }
    workloads
}

/// `now` is in Unix seconds.
fn slot(pod: &Pod, now: u64) -> Option<Slot> {
    let node = pod.node()?;
    let restarts: usize = pod.containers().map(|one| one.restart_count).sum();
    let attempt = |number| format!("{}#{number}", pod.metadata.uid);
    let crash = pod.containers().find_map(|one| {
        Some(Exit {
            lifetime: Some(one.crashed_after(now)?),
            // The count grows when the container runs again.
            attempt: attempt(restarts.saturating_sub(one.age(now).is_some().into())),
            node: node.to_owned(),
            error: Some(format!("exit status {}", one.last_status()?)),
            ..Exit::default()
        })
    });
    let pattern = match crash {
        _ if pod.containers().any(|one| one.is_crash_loop(now)) => Pattern::CrashLoop,
        Some(_) => Pattern::EarlyCrash,
        None => Pattern::Quiet,
    };
    Some(Slot {
        node: node.to_owned(),
        pod: pod.metadata.name.clone(),
        revision: [TEMPLATE_HASH, REVISION_HASH]
            .iter()
            .find_map(|label| pod.metadata.labels.get(*label).cloned()),
        attempt: Some(attempt(restarts)),
        ready: pod.serves_on().map(|_| pod.container().to_owned()),
        age: pod.containers().filter_map(|one| one.age(now)).min(),
        has_failed: pod
            .containers()
            .any(|one| !one.recycles(now) && (one.restart_count > 0 || one.is_backing_off())),
        pattern,
        exits: Vec::from_iter(crash),
        ..Slot::default()
    })
}

/// Returns the workloads of a node, with only the pods that are on it.
pub(crate) async fn on_node(
    run: &Run,
    kubernetes: Option<&Kubernetes>,
    node_ref: &NodeRef,
) -> Result<Workloads, Failure> {
    let Some((kubernetes, name)) = kubernetes.zip(node_ref.kubernetes_name.as_ref()) else {
        return Ok(Workloads::new());
    };
    let mut pods = kubernetes
        .pods_on(name.as_ref())
        .await
        .map_err(unreadable)?;
    // A reboot can leave the pod of a DaemonSet failed until it is replaced.
    pods.retain(|pod| !pod.is_ignored() || pod.controller() == Some("DaemonSet"));
    Ok(group(run, &pods))
}

/// Like [`on_node`], and finds the names of the node first.
pub(crate) async fn of_node(
    run: &Run,
    kubernetes: Option<&Kubernetes>,
    node: &Node,
) -> Result<(NodeRef, Workloads), Failure> {
    let mut node_ref = NodeRef::in_swarm(NodeId::new(&node.id));
    if let Some(kubernetes) = kubernetes {
        match kubernetes.find(&node.hostname, &node.addresses).await {
            // A drain reports this.
            Err(KubernetesError::UnknownNode(_)) => {}
            found => {
                node_ref.kubernetes_name =
                    Some(KubeName::new(found.map_err(unreadable)?.metadata.name))
            }
        }
    }
    let own = on_node(run, kubernetes, &node_ref).await?;
    Ok((node_ref, own))
}

/// Adds workloads whose pods can move to the argument of [`refresh`].
pub(crate) fn merge<'w>(known: &mut Workloads, more: impl Iterator<Item = &'w Workload>) {
    for one in more.filter(|one| matches!(one.kind, Kind::Pods(_))) {
        let empty = || Workload {
            is_vendor: one.is_vendor,
            ..Workload::new(one.name.clone(), one.kind.clone())
        };
        let merged = known.entry(one.key()).or_insert_with(empty);
        merged.desired = merged.desired.max(one.desired);
        merged.revisions.extend(one.revisions.iter().cloned());
    }
}

pub(crate) fn name(pod: &Pod, owner: &Owner) -> String {
    format!("{}/{}", pod.metadata.namespace, owner.name)
}

fn kind(pod: &Pod, owner: &Owner) -> Kind {
    if owner.kind == "DaemonSet" {
        return Kind::DaemonSet;
    }
    let labels = &pod.metadata.labels;
    let has_size = matches!(owner.kind.as_str(), "ReplicaSet" | "StatefulSet");
    Kind::Pods(Controller {
        namespace: pod.metadata.namespace.clone(),
        label: match labels.get(TEMPLATE_HASH) {
            Some(hash) => Label::TemplateHash(hash.clone()),
            None if labels.contains_key(STATEFUL_POD) => Label::StatefulPod,
            None => Label::Neither,
        },
        has_size,
        owner: (!has_size).then(|| Box::new(OwnerType::of(owner))),
        other_hashes: BTreeSet::new(),
    })
}

/// Returns the current state of the workloads in `known` whose pods can move.
pub(crate) async fn refresh(
    run: &Run,
    kubernetes: &Kubernetes,
    known: &Workloads,
) -> Result<Workloads, KubernetesError> {
    let mut workloads = list(run, kubernetes, known).await?;
    let mut sizes = BTreeMap::new();
    let mut updated = Workloads::new();
    // Pods can be missing because their controller was scaled down or updated, or cannot create them.
    for (key, now) in workloads
        .iter_mut()
        .filter(|(key, now)| may_lack_pods(now, known[*key].desired))
    {
        let resource = match &now.kind {
            Kind::Pods(Controller {
                has_size: false,
                owner,
                ..
            }) => {
                let size = match owner {
                    Some(owner) => kubernetes.owner_size(owner, &now.name).await?,
                    None => None,
                };
                // An owner can have more pods than its scale counts.
                now.desired = size.unwrap_or(known[key].desired).max(now.desired);
                continue;
            }
            Kind::Pods(Controller {
                label: Label::StatefulPod,
                ..
            }) => "statefulsets",
            _ => "replicasets",
        };
        if !sizes.contains_key(resource) {
            let read = kubernetes.controller_sizes(resource).await?;
            sizes.extend([(resource, read)]);
        }
        resize(now, &sizes[resource]);
        if !now.revisions.is_subset(&known[key].revisions) {
            updated.insert(key.clone(), now.clone());
        }
    }
    for (key, mut now) in list(run, kubernetes, &updated).await? {
        now.desired = updated[&key].desired;
        workloads.insert(key, now);
    }
    Ok(workloads)
}

/// Returns whether the controllers must be read. Their list is large, so pods that are merely starting
/// are no reason. The failing pods of one ReplicaSet can make up the number while another one serves.
fn may_lack_pods(now: &Workload, expected: usize) -> bool {
    if now.revisions.is_empty() {
        // Unlike a Deployment, a StatefulSet replaces a terminating pod only after it has ended.
        return now.desired < expected.max(now.slots.len());
    }
    now.desired < expected || now.total() < expected && now.failing().next().is_some()
}

/// Takes the desired number from the controllers, and adds the other ReplicaSets of a Deployment.
fn resize(now: &mut Workload, sizes: &BTreeMap<String, usize>) {
    let deployment = now.stable_name().to_owned();
    if deployment == now.name {
        now.desired = sizes.get(&now.name).copied().unwrap_or(0);
        return;
    }
    now.desired = 0;
    for (name, size) in sizes.iter().filter(|(_, size)| **size > 0) {
        if let Some((_, hash)) = name
            .rsplit_once('-')
            .filter(|(owner, _)| *owner == deployment)
        {
            now.desired += size;
            now.revisions.insert(hash.to_owned());
        }
    }
}

async fn list(
    run: &Run,
    kubernetes: &Kubernetes,
    known: &Workloads,
) -> Result<Workloads, KubernetesError> {
    let mut pods = Vec::new();
    for (selector, namespace) in lists(known.values()) {
        pods.extend(kubernetes.pods_with(namespace, &selector).await?);
    }
    let mut seen = group(run, &pods);
    let current = |(key, before): (&WorkloadKey, &Workload)| {
        let empty = || Workload {
            is_vendor: before.is_vendor,
            ..Workload::new(before.name.clone(), before.kind.clone())
        };
        (key.clone(), seen.remove(key).unwrap_or_else(empty))
    };
    Ok(known.iter().map(current).collect())
}

/// Returns disjoint label selectors that match all pods of the controllers, each with its namespace
/// if it has only one. Before Kubernetes 1.31, a list reads all pods in its scope from etcd.
fn lists<'c>(workloads: impl Iterator<Item = &'c Workload>) -> BTreeMap<String, Option<&'c str>> {
    let (mut lists, mut hashes) = (BTreeMap::new(), BTreeSet::new());
    for workload in workloads {
        let Kind::Pods(controller) = &workload.kind else {
            continue;
        };
        let selector = match &controller.label {
            Label::TemplateHash(_) => {
                hashes.extend(workload.revisions.iter().map(String::as_str));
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

pub(crate) fn unreadable(error: KubernetesError) -> Failure {
    error.classify(Failure::new("cannot read the pods").caused_by(&error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stateful_set_is_asked_for_its_size_while_a_pod_terminates() {
        let kind = Kind::Pods(Controller {
            namespace: "default".to_owned(),
            label: Label::StatefulPod,
            has_size: true,
            owner: None,
            other_hashes: BTreeSet::new(),
        });
        let mut db = Workload::new("default/db".to_owned(), kind);
        db.desired = 1;
        db.slots.insert("serving".to_owned(), Slot::default());
        assert!(!may_lack_pods(&db, 1));

        db.slots.insert("terminating".to_owned(), Slot::default());
        assert!(may_lack_pods(&db, 1));
    }

    #[test]
    fn the_pod_of_an_operator_does_not_make_the_lists_match_all_pods() {
        let hash = |hash: &str| Label::TemplateHash(hash.to_owned());
        let controllers = [("a", hash("1")), ("b", hash("2")), ("db", Label::Neither)];
        let controllers = controllers.map(|(namespace, label)| Controller {
            namespace: namespace.to_owned(),
            label,
            has_size: true,
            owner: None,
            other_hashes: BTreeSet::new(),
        });
        let controllers = controllers.map(|one| Workload::new(String::new(), Kind::Pods(one)));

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
