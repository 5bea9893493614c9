//! Names in the plan the workloads that cannot stay up during its drains.

use std::collections::{BTreeMap, BTreeSet};

use phase::{Context, Effect, Failure, HostId, PlanReport, PlannedStep};

use super::census::{Kind, Workload};
use super::services::{self, Rules};
use super::{Workloads, pods};
use crate::drain::Node;
use crate::drain::kubernetes::{Kubernetes, KubernetesError};
use crate::drain::objects::KubeNode;
use crate::facts;
use crate::run::{Hosts, MkeDomain};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    OneReplica,
    Pinned,
    Gathered,
    TwoNodes,
    NoRestart,
}

/// The workloads that will be down, by their ids.
type Outages = BTreeMap<String, (Cause, String)>;

/// Adds the notices to the first drain of `plan`, and records that these workloads never block.
pub(crate) async fn announce(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    plan: &mut PlanReport,
    kubernetes: Option<&Kubernetes>,
) {
    let is_drain = |step: &PlannedStep| step.has(Effect::Drains) && step.changes_host();
    let (Some(leader), Some(first)) = (hosts.cluster.leader, plan.steps.iter().position(is_drain))
    else {
        return;
    };
    let drained = drained_nodes(hosts, plan);
    let (mut outages, mut problems) = (Outages::new(), Vec::new());
    if let Err(failure) = add_services(cx, (leader, hosts), &drained, &mut outages).await {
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
    workloads.ledger().announced = outages.into_keys().collect();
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
    drained: &[(Node, bool)],
    outages: &mut Outages,
) -> Result<(), Failure> {
    let drained = drained.iter().filter(|(_, moves_tasks)| *moves_tasks);
    let drained = BTreeSet::from_iter(drained.map(|(node, _)| &node.id));
    if drained.is_empty() {
        return Ok(());
    }
    let services = services::read(cx, leader, true).await?;
    for (id, rules) in &services.rules {
        if let Some(service) = services.census.get(id)
            && let Some(cause) = of_service(service, rules, &hosts.cluster.nodes, &drained)
        {
            outages.insert(id.clone(), (cause, service.name.clone()));
        }
    }
    cx.run.cache::<Workloads>().ledger().rules = services.rules;
    Ok(())
}

fn of_service(
    service: &Workload,
    rules: &Rules,
    nodes: &BTreeMap<String, facts::Node>,
    drained: &BTreeSet<&String>,
) -> Option<Cause> {
    if !service.ready.keys().any(|node| drained.contains(node)) {
        return None;
    }
    let eligible = Vec::from_iter(rules.eligible(nodes).take(3));
    let is_swapped = eligible.len() == 2 && eligible.iter().all(|node| drained.contains(node));
    let can_gather = service.kind == Kind::Service { can_gather: true };
    let causes = [
        (!rules.replaces_tasks(), Cause::NoRestart),
        (service.total() == 1, Cause::OneReplica),
        (
            service.ready.len() == 1 && eligible.len() < 2,
            Cause::Pinned,
        ),
        (service.ready.len() == 1, Cause::Gathered),
        (is_swapped && can_gather, Cause::TwoNodes),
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
    for pod in &all {
        let Some((owner, own)) = pod.replicator().zip(pod.serves_on()) else {
            continue;
        };
        let workload = census.get(&owner.uid).filter(|one| one.ready.len() == 1);
        let Some(workload) = workload.filter(|_| drained.contains(own)) else {
            continue;
        };
        let is_alternative = |node: &KubeNode| node.metadata.name != own && node.accepts(pod);
        let cause = match workload.total() {
            1 => Cause::OneReplica,
            _ if nodes.iter().any(is_alternative) => continue,
            _ => Cause::Pinned,
        };
        outages.insert(owner.uid.clone(), (cause, workload.name.clone()));
    }
    Ok(())
}

impl Cause {
    fn notice(self, names: BTreeSet<&str>) -> String {
        let subject = match self {
            Self::OneReplica => "workloads with one ready replica are down while it moves",
            Self::Pinned => "workloads that can run on only one node are down while it is drained",
            Self::Gathered => {
                "services whose replicas are all on one node are down while they move"
            }
            Self::TwoNodes => {
                "services that can run on only two nodes gather on one, and are down when it is drained"
            }
            Self::NoRestart => "services with the restart condition `none` lose their tasks",
        };
        format!("Outage: {subject}: {}.", Vec::from_iter(names).join(", "))
    }
}
