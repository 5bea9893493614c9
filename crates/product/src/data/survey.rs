//! Judges each service once, as the run finds it. The run's own drains gather replicas and leave
//! volumes on further nodes, which must not change the verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use phase::{Context, Failure, HostId};

use super::homes::Homes;
use super::inventory::Inventory;
use super::needs::left_behind;
use super::tie::{Candidate, Obstacle, Protection, Tie};
use super::whereabouts::{self, Report};
use crate::facts::Availability;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::node_changes::chosen_availability;
use crate::workloads::edit::{self, Refusal};
use crate::workloads::model::{Kind, Workload, Workloads};
use crate::workloads::pin::Hold;
use crate::workloads::read::observer::lock;
use crate::workloads::read::services::{self, Detail, Services};
use crate::workloads::service_spec::{Nodes, ServiceSpec, StorageNote};
use crate::workloads::wait::state::State;

#[derive(Default)]
struct Survey {
    /// The verdict on each service, by its id.
    ties: BTreeMap<String, Option<Tie>>,
    /// The digests of the specifications that were judged. A deployment needs a new verdict.
    digests: BTreeMap<String, u64>,
    /// The nodes after the joins, role changes and removals of the plan.
    planned: Nodes,
    /// The ids of the services with a task that has failed on a blocker.
    blocked: BTreeSet<String>,
    /// `None` until the services have been read.
    report: Option<Report>,
}

fn with_survey<T>(run: &Run, access: impl FnOnce(&mut Survey) -> T) -> T {
    access(&mut lock(&run.cache::<Mutex<Survey>>()))
}

/// Reads the services from a manager, and replaces all verdicts. `planned` are the nodes after the plan.
pub(crate) async fn take(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    manager: HostId,
    planned: Nodes,
) -> Result<Services, Failure> {
    let state = cx.run.cache::<State>();
    state.note_hosts(hosts);
    with_survey(&cx.run, |survey| {
        *survey = Survey {
            planned,
            ..Survey::default()
        };
    });
    let mut found = services::read(cx, manager, Detail::Specs).await?;
    state.observer.specify(&mut found);
    let mut inventory = Inventory::new(hosts);
    let report = whereabouts::locate(hosts, &mut inventory, &found, |_, _| true);
    let report = Box::pin(report).await;
    with_survey(&cx.run, |survey| {
        survey.report = Some(report);
        survey.blocked.clone_from(&found.blocked);
    });
    Box::pin(update(cx, hosts, &mut inventory, &found.workloads)).await;
    // This adds the nodes on which pins will hold them.
    state.observer.specify(&mut found);
    Ok(found)
}

/// Returns where the services with data were at the last survey.
pub(crate) fn report(run: &Run) -> Option<Report> {
    with_survey(run, |survey| survey.report.clone())
}

/// Returns what ties a service to its nodes. The vendor's services have no tie.
pub(crate) fn tie(run: &Run, service: &Workload) -> Option<Tie> {
    let mut tie = with_survey(run, |survey| survey.ties.get(&service.id)?.clone())?;
    // A turn never switches the data of a replica, so one that has moved by itself stays where it is.
    let nodes: Vec<&str> = nodes_of(service).into_iter().collect();
    if let ([node], false) = (&nodes[..], tie.hold.is_spread()) {
        tie.hold = Hold::on(node);
        tie.pieces
            .iter_mut()
            .for_each(|piece| piece.node = (*node).to_owned());
    }
    Some(tie)
}

/// Returns the ids of the nodes that have a task of a service, or for which it waits.
pub(crate) fn nodes_of(service: &Workload) -> BTreeSet<&str> {
    let slots = service.slots.values();
    let placed = slots.filter(|slot| slot.attempt.is_some() && !slot.node.is_empty());
    let mut nodes: BTreeSet<&str> = placed.map(|slot| slot.node.as_str()).collect();
    if nodes.is_empty() {
        nodes.extend(service.spec.as_ref().and_then(|spec| spec.pin()));
    }
    nodes
}

/// Judges the services that are new or were deployed again, and notes in the specifications on which
/// nodes each pin will hold its service. All other rules then treat it like the operator's constraint.
pub(super) async fn update(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    inventory: &mut Inventory<'_>,
    services: &Workloads,
) {
    judge(cx, hosts, inventory, services).await;
    let observer = &cx.run.cache::<State>().observer;
    for service in services.values() {
        let tie = tie(&cx.run, service);
        let is_local = tie.is_some();
        let mut hold = tie.filter(Tie::is_held).map(|tie| tie.hold);
        // The service of a node that leaves has to move. The plan declares that as a loss.
        let stays = |node: &String| service.spec.iter().any(|spec| permits(&cx.run, spec, node));
        hold.take_if(|hold| !hold.nodes.iter().all(stays));
        observer.note_storage(&service.id, StorageNote { is_local, hold });
    }
}

/// Returns whether a service may run on a node after the plan.
pub(super) fn permits(run: &Run, spec: &ServiceSpec, node: &str) -> bool {
    with_survey(run, |survey| {
        let planned = survey.planned.get(node);
        planned.is_some_and(|planned| spec.permits(node, planned))
    })
}

async fn judge(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    inventory: &mut Inventory<'_>,
    services: &Workloads,
) {
    let is_new = |service: &&Workload| {
        let judged = with_survey(&cx.run, |survey| survey.digests.get(&service.id).copied());
        let has_left = tie(&cx.run, service).is_some_and(|tie| {
            // Replicas that share nodes have no limit, so the run's own drains gather them.
            (tie.hold.is_one_per_node || !tie.hold.is_spread())
                && !nodes_of(service)
                    .iter()
                    .all(|it| tie.hold.nodes.contains(*it))
        });
        !service.is_vendor && (has_left || judged != service.spec.as_ref().map(|it| it.digest))
    };
    let homes = Homes::of(hosts).ok();
    let locate = |service| {
        let name = |service: &Workload| homes.as_ref().map(|it| it.get(hosts, &service.name));
        (
            service,
            whereabouts::places(service, name(service).as_ref()),
        )
    };
    let new: Vec<_> = services.values().filter(is_new).map(locate).collect();
    if new.is_empty() {
        return;
    }
    inventory.examine(&new).await;
    let planned = with_survey(&cx.run, |survey| survey.planned.clone());
    let nodes = [&hosts.cluster.nodes, &planned];
    let candidates = new.into_iter();
    let candidates = candidates.filter_map(|(it, places)| Candidate::new(it, places, &nodes));
    let candidates: Vec<_> = candidates.collect();
    let pieces = left_behind(hosts, inventory, &candidates).await;

    let mut ties = BTreeMap::new();
    for (candidate, pieces) in candidates.iter().zip(pieces) {
        let mut tie = candidate.tie(pieces);
        if let Some(tie) = &mut tie
            && let Some(obstacle) = obstacle_of(hosts, inventory, candidate.service, tie)
        {
            tie.protection = Protection::Impossible(obstacle);
        }
        ties.insert(candidate.service.id.clone(), tie);
    }
    find_refusals(cx, hosts, &mut ties).await;
    // A service without a task is judged again once it has one.
    let placed = candidates
        .iter()
        .filter(|it| !nodes_of(it.service).is_empty());
    let digests = placed.map(|it| (it.service.id.clone(), it.spec.digest));
    with_survey(&cx.run, |survey| {
        survey.ties.extend(ties);
        survey.digests.extend(digests);
    });
}

fn obstacle_of(
    hosts: &Hosts,
    inventory: &Inventory<'_>,
    service: &Workload,
    tie: &Tie,
) -> Option<Obstacle> {
    if let Some((_, written)) = inventory.unprotectable(service).into_iter().next() {
        return Some(Obstacle::Anonymous(written));
    }
    let mut nodes = tie.hold.nodes.iter();
    let is_paused = nodes.any(|node| {
        let node = hosts.cluster.nodes.get(node);
        node.is_some_and(|node| chosen_availability(node) == Availability::Pause)
    });
    (tie.protection == Protection::Pin && is_paused).then_some(Obstacle::PausedNode)
}

/// Finds the services that must not be edited. If the manager does not answer, the turn finds them.
async fn find_refusals(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    ties: &mut BTreeMap<String, Option<Tie>>,
) {
    let Some(Ok(manager)) = hosts.cluster.leader.map(|id| cx.run.manager(id)) else {
        return;
    };
    let needs_pin = |tie: &Option<Tie>| {
        tie.as_ref()
            .is_some_and(|it| it.protection == Protection::Pin)
    };
    // The turn continues an update that a blocker has paused.
    let blocked = with_survey(&cx.run, |survey| survey.blocked.clone());
    let ids = ties.iter();
    let ids = ids.filter(|(id, tie)| needs_pin(tie) && !blocked.contains(*id));
    let ids: Vec<&String> = ids.map(|(id, _)| id).collect();
    for stored in edit::read(&manager, ids).await.unwrap_or_default() {
        if let Some(obstacle) = stored.refusal().and_then(obstacle)
            && stored.parsed.pin().is_none()
            && let Some(Some(tie)) = ties.get_mut(stored.parsed.short_id())
        {
            tie.protection = Protection::Impossible(obstacle);
        }
    }
}

/// Returns `None` for a refusal that ends by itself.
pub(super) fn obstacle(refusal: Refusal) -> Option<Obstacle> {
    match refusal {
        Refusal::NoPlacement => Some(Obstacle::NoPlacement),
        Refusal::Paused => Some(Obstacle::PausedUpdate),
        Refusal::Updating => None,
    }
}

/// Returns whether the swarm replaces the tasks of a service, so that a pin can matter.
pub(super) fn is_movable(service: &Workload) -> bool {
    service.kind == Kind::Replicated && service.desired > 0 && !service.is_vendor
}
