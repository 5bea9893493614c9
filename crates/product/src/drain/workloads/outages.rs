//! Names in the plan the workloads that cannot stay up during its drains.

use std::collections::{BTreeMap, BTreeSet};

use phase::{Context, Effect, Failure, HostId, LossKind, PlanReport, PlannedStep};

use super::census::{Kind, Workload};
use super::services::{self, Rules};
use super::{Workloads, pods};
use crate::drain::Node;
use crate::drain::kubernetes::{Kubernetes, KubernetesError};
use crate::drain::objects::KubeNode;
use crate::facts::{self, NodeRole};
use crate::run::{Hosts, MkeDomain};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    OneReplica,
    Pinned,
    Gathered,
    TwoNodes,
    NoRestart,
    Role,
    Incomplete,
}

/// The nodes of the swarm, by their ids.
type Nodes = BTreeMap<String, facts::Node>;

/// The workloads that will be down, by their ids.
type Outages = BTreeMap<String, (Cause, String)>;

/// Adds the notices to the first drain or role change of `plan`, and records that these workloads
/// never block.
pub(crate) async fn announce(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    plan: &mut PlanReport,
    kubernetes: Option<&Kubernetes>,
) {
    let moves_workloads = |step: &PlannedStep| {
        let changes_role = step.has(Effect::Promotes) || step.has(Effect::Demotes);
        step.changes_host() && step.has(Effect::Drains)
            || changes_role && hosts.run.apply_options().changes_roles
    };
    let (Some(leader), Some(first)) = (
        hosts.cluster.leader,
        plan.steps.iter().position(moves_workloads),
    ) else {
        return;
    };
    let drained = drained_nodes(hosts, plan);
    let (mut outages, mut problems) = (Outages::new(), Vec::new());
    if let Err(failure) = add_services(cx, (leader, hosts), plan, &drained, &mut outages).await {
        problems.push(failure);
    }
    if let Some(kubernetes) = kubernetes
        && let Err(error) = add_pods(kubernetes, &drained, &mut outages).await
    {
        problems.push(super::unreadable(&error));
    }
    let mut names: BTreeMap<Cause, BTreeSet<&str>> = BTreeMap::new();
    for (cause, name) in outages.values() {
        names.entry(*cause).or_default().insert(name);
    }
    let notices = &mut plan.steps[first].notices;
    notices.extend(names.into_iter().map(|(cause, names)| cause.notice(names)));
    let unknown = |problem| format!("Outages of workloads are unknown: {problem}.");
    notices.extend(problems.into_iter().map(unknown));
    let workloads = cx.run.cache::<Workloads>();
    let mut ledger = workloads.ledger();
    let is_incomplete = |id: &String| outages[id].0 == Cause::Incomplete;
    (ledger.incomplete, ledger.announced) = outages.keys().cloned().partition(is_incomplete);
}

/// Returns the nodes that the plan drains, and whether it drains them in the swarm, too.
fn drained_nodes(hosts: &Hosts, plan: &PlanReport) -> Vec<(Node, bool)> {
    let mut phases: BTreeMap<(&str, &str), Vec<Effect>> = BTreeMap::new();
    for step in plan.steps.iter().filter(|step| step.changes_host()) {
        let effects = phases.entry((&step.host, &step.phase)).or_default();
        effects.extend(&step.effects);
    }
    let mut drained: BTreeMap<&str, bool> = BTreeMap::new();
    for ((host, _), effects) in phases {
        if effects.contains(&Effect::Drains) {
            *drained.entry(host).or_default() |= super::moves_tasks(&effects);
        }
    }
    let node = |id| Some((*drained.get(hosts.run.name(id))?, Node::of(id, hosts).ok()?));
    let nodes = hosts.ids().filter_map(node);
    nodes
        .map(|(moves_tasks, node)| (node, moves_tasks))
        .collect()
}

async fn add_services(
    cx: &Context<MkeDomain>,
    (leader, hosts): (HostId, &Hosts),
    plan: &PlanReport,
    drained: &[(Node, bool)],
    outages: &mut Outages,
) -> Result<(), Failure> {
    let drained = drained.iter().filter(|(_, moves_tasks)| *moves_tasks);
    let drained = BTreeSet::from_iter(drained.map(|(node, _)| &node.id));
    if drained.is_empty() && !hosts.run.apply_options().changes_roles {
        return Ok(());
    }
    let nodes = planned_nodes(hosts, plan);
    let services = services::read(cx, leader, true).await?;
    for (id, rules) in &services.rules {
        if let Some(service) = services.census.get(id)
            && let Some(cause) =
                of_service(service, rules, [&hosts.cluster.nodes, &nodes], &drained)
        {
            outages.insert(id.clone(), (cause, service.name.clone()));
        }
    }
    cx.run.cache::<Workloads>().ledger().rules = services.rules;
    Ok(())
}

/// Returns the nodes of the swarm after the removals and role changes of a plan.
fn planned_nodes(hosts: &Hosts, plan: &PlanReport) -> Nodes {
    let mut nodes = hosts.cluster.nodes.clone();
    let removals = plan.steps.iter().filter(|step| {
        let mut kinds = step.losses.iter().map(|loss| loss.kind);
        kinds.any(|kind| matches!(kind, LossKind::Manager | LossKind::Worker))
    });
    for node in removals.filter_map(PlannedStep::node) {
        nodes.remove(node);
    }
    for (id, facts) in hosts.facts() {
        if hosts.run.changes_role(id, facts)
            && let Some(node) = facts.node_id().and_then(|node| nodes.get_mut(node))
        {
            node.role = match hosts.run.is_manager(id) {
                true => NodeRole::Manager,
                false => NodeRole::Worker,
            };
        }
    }
    nodes
}

fn of_service(
    service: &Workload,
    rules: &Rules,
    [present, planned]: [&Nodes; 2],
    drained: &BTreeSet<&String>,
) -> Option<Cause> {
    let eligible = BTreeSet::from_iter(rules.eligible(planned));
    let is_displaced = |node: &String| {
        let is_manager = |nodes: &Nodes| nodes.get(node).map(facts::Node::is_manager);
        planned.contains_key(node)
            && is_manager(present) != is_manager(planned)
            && !eligible.contains(node)
    };
    if !service.ready.is_empty() && service.ready.keys().all(is_displaced) {
        return Some(Cause::Role);
    }
    // Missing replicas, and those of a removed or displaced node, can start on any eligible one.
    let stays = |node: &&String| planned.contains_key(*node) && !is_displaced(node);
    let mut holders = BTreeSet::from_iter(service.ready.keys().filter(stays));
    if holders.len() < service.ready.len() || service.total() < service.desired {
        holders.extend(&eligible);
    }
    if holders.is_disjoint(drained) {
        return None;
    }
    let is_all_drained = eligible.is_subset(drained) && holders.is_subset(drained);
    let can_gather = service.kind == Kind::Service { can_gather: true };
    let causes = [
        (!rules.replaces_tasks(), Cause::NoRestart),
        (
            service.desired == 1 && service.total() > 0,
            Cause::OneReplica,
        ),
        (eligible.len() < 2 && is_all_drained, Cause::Pinned),
        (
            service.ready.len() == 1 && service.total() >= service.desired,
            Cause::Gathered,
        ),
        (
            eligible.len() == 2 && eligible.is_subset(drained) && can_gather,
            Cause::TwoNodes,
        ),
        (service.total() < service.desired, Cause::Incomplete),
    ];
    let mut causes = causes.into_iter();
    causes.find_map(|(applies, cause)| applies.then_some(cause))
}

async fn add_pods(
    kubernetes: &Kubernetes,
    drained: &[(Node, bool)],
    outages: &mut Outages,
) -> Result<(), KubernetesError> {
    let (nodes, all) = (kubernetes.nodes().await?, kubernetes.pods_with("").await?);
    let position = |node: &Node| KubeNode::position(&nodes, &node.hostname, &node.addresses);
    let drained = drained.iter().filter_map(|(node, _)| position(node));
    let drained = BTreeSet::from_iter(drained.map(|index| nodes[index].metadata.name.as_str()));
    let census = pods::group(&all);
    let lasting = nodes.iter().filter(|node| node.is_ready());
    let mut lasting = BTreeSet::from_iter(lasting.map(|node| node.metadata.name.as_str()));
    lasting.retain(|name| !drained.contains(name));
    for pod in all
        .iter()
        .filter(|pod| !drained.is_empty() && !pod.is_terminating())
    {
        let Some((owner, workload)) = pod
            .replicator()
            .and_then(|owner| Some((owner, census.get(&owner.uid)?)))
        else {
            continue;
        };
        // Any other pod is on a drained node, or can become ready on one.
        let own = pod.serves_on();
        if own.is_some_and(|own| lasting.contains(own)) {
            continue;
        }
        let is_alternative = |node: &KubeNode| {
            !workload.ready.contains_key(&node.metadata.name) && node.accepts(pod)
        };
        let cause = if workload.desired == 1 && own.is_some() {
            Cause::OneReplica
        } else if workload.ready.len() == 1 && own.is_some() && !nodes.iter().any(is_alternative) {
            Cause::Pinned
        } else if workload.total() < workload.desired {
            Cause::Incomplete
        } else {
            continue;
        };
        let known = outages
            .entry(owner.uid.clone())
            .or_insert((cause, workload.name.clone()));
        known.0 = known.0.min(cause);
    }
    Ok(())
}

impl Cause {
    fn notice(self, names: BTreeSet<&str>) -> String {
        let subject = match self {
            Self::OneReplica => "workloads with one replica are down while that replica moves",
            Self::Pinned => "workloads that can run on only one node are down while it is drained",
            Self::Gathered => {
                "services whose replicas are all on one node are down while they move"
            }
            Self::TwoNodes => {
                "services that can run on only two nodes end up on one of them, and are down when \
                 that node is drained"
            }
            Self::NoRestart => "services with the restart condition `none` lose their tasks",
            Self::Role => {
                "services whose constraints exclude the new role of all their nodes stop there"
            }
            Self::Incomplete => {
                "workloads that already lack replicas are down if no other replica becomes ready"
            }
        };
        format!("Outage: {subject}: {}.", Vec::from_iter(names).join(", "))
    }
}
