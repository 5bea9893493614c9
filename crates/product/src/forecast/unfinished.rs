//! Tells a plan what earlier runs have left behind: open records, and drained nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use config::{DrainPolicy, Suggest};
use phase::{Context, Effect, Failure, PlanReport, PlannedStep};
use rig::hash::sha256;
use tokio::time::Instant;

use super::Interruptions;
use crate::check_id::CheckId;
use crate::engine::download_packages;
use crate::facts::{LABEL_DRAINED, NodeState};
use crate::kubernetes::Kubernetes;
use crate::kubernetes::objects::KubeNode;
use crate::run::{ClusterDomain, Hosts, Job};
use crate::swarm::node::Node;
use crate::workloads::decide::disruption::{Interruption, PlannedDisruption};
use crate::workloads::decide::shortfall::offer_override;
use crate::workloads::ids::{KubeName, NodeId};
use crate::workloads::model::Source;
use crate::workloads::read::observer::Sources;
use crate::workloads::text::list;
use crate::workloads::wait::downtime::goes_first;
use crate::workloads::wait::poller::{Poller, Wanted};
use crate::workloads::wait::state::State;

/// The number of digits of a digest in a label. Steps can contain secrets, so it must be too short to
/// confirm a guess. A collision only costs an override.
const DIGEST_LENGTH: usize = 4;

/// Returns a digest of the steps of each host.
pub(super) fn changes(plan: &PlanReport) -> BTreeMap<String, String> {
    let mut digests: BTreeMap<&String, Vec<u8>> = BTreeMap::new();
    let accompanying = [Effect::RunsHooks, Effect::Drains, Effect::ReturnsToService];
    // A download changes nothing on the host.
    let is_change =
        |step: &&PlannedStep| step.changes_host() && step.phase != download_packages::ID;
    let plan_patches = plan
        .steps
        .iter()
        .any(|step| step.phase.starts_with("patch-"));
    for step in plan.steps.iter().filter(is_change) {
        if !accompanying.into_iter().any(|effect| step.has(effect)) {
            let digest = digests.entry(&step.host).or_default();
            // All runs of `patch` are the same change, so that unrelated updates erase no failure.
            if !plan_patches {
                digest.extend(step.digest);
            }
        }
    }
    let shorten =
        |(host, all): (&String, _)| (host.clone(), sha256(all)[..DIGEST_LENGTH].to_owned());
    digests.into_iter().map(shorten).collect()
}

/// Returns the recorded workloads that are not back, each with its nodes.
pub(super) async fn open(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    mut kubernetes: Option<Arc<Kubernetes>>,
    nodes: &Interruptions,
) -> BTreeMap<String, Option<String>> {
    let state = &*cx.run.cache::<State>();
    let ids = state.ledger().select(|_, _, _| true);
    let wanted = Wanted::of(state, &ids);
    if kubernetes.is_none() && wanted.needs(Source::Kubernetes) {
        // Pods that cannot be read are named as not back.
        kubernetes = Kubernetes::connect_to_observe(cx, hosts)
            .await
            .ok()
            .map(Arc::new);
    }
    // Without this list, a pod stays on the record of the node that it has left.
    if !ids.is_empty()
        && let Some(kubernetes) = &kubernetes
        && let Ok(all) = kubernetes.nodes().await
    {
        for (node, _) in nodes
            .iter()
            .filter(|(_, how)| *how != Interruption::Removal)
        {
            if let Some(index) = KubeNode::position(&all, &node.hostname, &node.addresses) {
                state.ledger().note_planned(
                    NodeId::new(&node.id),
                    KubeName::new(&all[index].metadata.name),
                );
            }
        }
    }
    let poller = Poller::new(
        cx,
        state,
        Sources {
            swarm: hosts.cluster.leader,
            kubernetes,
        },
        wanted,
    );
    let view = poller.poll().await;
    let mut ledger = state.ledger();
    ledger.follow_pods(&view);
    let ids = ledger.select(|_, _, _| true);
    let mut names: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for ((node, _), finding) in ledger.judge(&ids, &view, Instant::now()) {
        if finding.is_bad {
            names
                .entry(finding.shortfall.name)
                .or_default()
                .insert(ledger.name(&node).to_owned());
        }
    }
    names
        .into_iter()
        .map(|(name, nodes)| (name, Some(list(nodes.iter(), ", "))))
        .collect()
}

/// Says how to change a failing host first, if the plan takes other hosts down in an earlier phase.
pub(super) fn repair_first(hosts: &Hosts, plan: &PlanReport) -> Option<String> {
    let mut steps = plan
        .steps
        .iter()
        .filter(|step| step.changes_host())
        .filter(|step| Interruption::of(&step.effects, step.changes_host()).is_some());
    let first = steps.clone().next()?;
    let failing = BTreeSet::from_iter(
        hosts
            .ids()
            .filter(|id| goes_first(hosts, *id))
            .map(|id| hosts.run.name(id)),
    );
    let repair = steps.find(|step| failing.contains(step.host.as_str()))?;
    let host = repair.host.as_str();
    let command = if matches!(hosts.run.inputs.job, Job::Apply(_)) {
        hosts.run.config.command_line(Suggest::ApplyOnly { host })
    } else {
        format!("--only {}", rig::shell::show([host]))
    };
    (repair.phase != first.phase).then(|| format!("Other hosts come before {host}. If its change is the fix, make it first, with `{command}`."))
}

/// Returns the nodes that an earlier run has drained, and that this one does not return to service.
pub(super) fn left_drained(hosts: &Hosts) -> Vec<Node> {
    let cluster = &hosts.cluster;
    let left = cluster.nodes.iter().filter(|(id, node)| {
        node.labels.contains_key(LABEL_DRAINED)
            && node.state == NodeState::Ready
            && !cluster.is_selected(id)
    });
    left.filter_map(|(id, node)| Some(Node::listed(cluster.leader?, id, &node.hostname, hosts)))
        .collect()
}

/// Refuses to take down the only node that the `drained` ones leave for a workload.
pub(super) fn spare_last_nodes(
    cx: &Context<ClusterDomain>,
    disruption: &PlannedDisruption,
    drained: &[Node],
    nodes: &Interruptions,
) -> Result<(), Failure> {
    let ids = drained.iter().map(|node| NodeId::new(&node.id)).collect();
    let state = cx.run.cache::<State>();
    let host_name = |node: &Node| state.ledger().name(&NodeId::new(&node.id)).to_owned();
    let mut last = BTreeSet::new();
    let mut workloads = Vec::new();
    for (name, id) in disruption.last_nodes(&ids) {
        if let Some((node, _)) = nodes
            .iter()
            .find(|(node, how)| node.id == id.as_ref() && *how != Interruption::Eviction)
        {
            last.insert(host_name(node));
            workloads.push(name.as_str());
        }
    }
    if last.is_empty()
        || !cx.run.protects_workloads()
        || cx.run.drain_policy() == DrainPolicy::Force
    {
        return Ok(());
    }
    let drained = list(drained.iter().map(host_name), ", ");
    let message = format!(
        "while {drained} stays out of service, only {} can run these workloads: {}",
        list(last.iter(), ", "),
        list(workloads.iter(), ", ")
    );
    let hint =
        format!("check {drained}, and add it to `--only`, which returns it to service first");
    cx.enforce(
        None,
        offer_override(
            CheckId::WorkloadDown.failure(Failure::new(message).hint(hint)),
            workloads,
        ),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_download_is_no_part_of_the_digest() {
        let digest = |phases: &[&str]| {
            let step = |phase: &&str| PlannedStep {
                phase: (*phase).to_owned(),
                host: "w1".to_owned(),
                target: "host:w1".to_owned(),
                ..PlannedStep::default()
            };
            changes(&PlanReport {
                steps: phases.iter().map(step).collect(),
                ..PlanReport::default()
            })["w1"]
                .clone()
        };

        assert_eq!(
            digest(&[download_packages::ID, "upgrade"]),
            digest(&["upgrade"])
        );
        assert_ne!(digest(&["configure", "upgrade"]), digest(&["upgrade"]));
    }
}
