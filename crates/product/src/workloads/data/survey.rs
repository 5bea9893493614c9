//! Judges each service once, as the run finds it. The run's own drains gather replicas and leave
//! volumes on further nodes, which must not change the verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use phase::{Context, Failure, HostId};

use super::tie::{Candidate, Obstacle, Protection, Tie};
use super::{inventory, shared_volumes};
use crate::facts::Availability;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::node_changes::{chosen_availability, takes_tasks};
use crate::workloads::edit::{self, Refusal};
use crate::workloads::ids::NodeId;
use crate::workloads::model::{Kind, Workload, Workloads};
use crate::workloads::read::observer::lock;
use crate::workloads::read::services::{self, Detail, Services};
use crate::workloads::service_spec::{Nodes, ServiceSpec};
use crate::workloads::wait::state::State;

#[derive(Default)]
struct Survey {
    /// The verdict on each service, by its id.
    ties: BTreeMap<String, Option<Tie>>,
    /// The digests of the specifications that were judged. A deployment needs a new verdict.
    digests: BTreeMap<String, u64>,
    /// The nodes after the joins, role changes and removals of the plan.
    planned: Nodes,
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
    let mut members = hosts.cluster.nodes.clone();
    members.retain(|_, node| !node.is_expelled());
    shared_volumes::mark(cx, &members, &mut found).await;
    state.observer.specify(&mut found);
    update(cx, hosts, &found.workloads).await;
    // This adds the nodes on which pins will hold them.
    state.observer.specify(&mut found);
    Ok(found)
}

/// Returns what ties a service to its nodes. Jobs, vendor services and ignored ones have no tie.
pub(crate) fn tie(run: &Run, service: &Workload) -> Option<Tie> {
    if !is_relevant(service) {
        return None;
    }
    with_survey(run, |survey| survey.ties.get(&service.id)?.clone())
}

/// Returns whether a service could have a tie.
pub(super) fn is_relevant(service: &Workload) -> bool {
    service.kind == Kind::Replicated
        && service.desired > 0
        && !service.is_vendor
        && service.spec.as_ref().is_some_and(|spec| spec.has_mounts())
}

/// Returns the ids of the nodes that have a task of a service, or for which it waits.
pub(crate) fn homes(service: &Workload) -> BTreeSet<&str> {
    let slots = service.slots.values();
    let placed = slots.filter(|slot| slot.attempt.is_some() && !slot.node.is_empty());
    let mut homes: BTreeSet<&str> = placed.map(|slot| slot.node.as_str()).collect();
    if homes.is_empty() {
        homes.extend(service.spec.as_ref().and_then(|spec| spec.pin()));
    }
    homes
}

/// Judges the services that are new or were deployed again, and notes in the specifications on which
/// node each pin will hold its service. All other rules then treat it like the operator's constraint.
pub(crate) async fn update(cx: &Context<ClusterDomain>, hosts: &Hosts, services: &Workloads) {
    judge(cx, hosts, services).await;
    let observer = &cx.run.cache::<State>().observer;
    for service in services.values() {
        let is_pinned = tie(&cx.run, service).is_some_and(|it| it.protection == Protection::Pin);
        let home = homes(service).first().copied();
        // The service of a node that leaves has to move. The plan declares that as a loss.
        let stays = |node: &&str| service.spec.iter().any(|spec| permits(&cx.run, spec, node));
        observer.hold(&service.id, home.filter(|node| is_pinned && stays(node)));
    }
}

/// Returns whether a service may run on a node after the plan.
pub(super) fn permits(run: &Run, spec: &ServiceSpec, node: &str) -> bool {
    with_survey(run, |survey| {
        let planned = survey.planned.get(node);
        planned.is_some_and(|planned| spec.permits(node, planned))
    })
}

async fn judge(cx: &Context<ClusterDomain>, hosts: &Hosts, services: &Workloads) {
    let is_new = |service: &&Workload| {
        is_relevant(service)
            && !service.is_ignored(&cx.run)
            && with_survey(&cx.run, |survey| survey.digests.get(&service.id).copied())
                != service.spec.as_ref().map(|spec| spec.digest)
    };
    let new: Vec<&Workload> = services.values().filter(is_new).collect();
    if new.is_empty() {
        return;
    }
    let present = &hosts.cluster.nodes;
    let planned = with_survey(&cx.run, |survey| survey.planned.clone());
    let candidates = new.into_iter();
    let candidates =
        candidates.filter_map(|service| candidate(&cx.run, service, present, &planned));
    let candidates: Vec<_> = candidates.collect();
    let inventory = inventory::take(cx, &candidates).await;

    let mut ties = BTreeMap::new();
    for candidate in &candidates {
        let is_worker = |node: &&&str| present.get(**node).is_some_and(|it| !it.is_manager());
        let workers = candidate.homes.iter().filter(is_worker).count();
        let concurrency = cx.run.max_unavailable_workers().min(workers).max(1);
        let mut tie = candidate.tie(&inventory, concurrency);
        if let Some(tie) = tie.as_mut().filter(|it| it.protection == Protection::Pin) {
            let home = present.get(candidate.homes[0]);
            if home.is_some_and(|node| chosen_availability(node) == Availability::Pause) {
                tie.protection = Protection::Impossible(Obstacle::PausedNode);
            }
        }
        ties.insert(candidate.service.id.clone(), tie);
    }
    find_refusals(cx, hosts, &mut ties).await;
    let digests = candidates
        .iter()
        .map(|it| (it.service.id.clone(), it.spec.digest));
    with_survey(&cx.run, |survey| {
        survey.ties.extend(ties);
        survey.digests.extend(digests);
    });
}

fn candidate<'a>(
    run: &Run,
    service: &'a Workload,
    present: &'a Nodes,
    planned: &'a Nodes,
) -> Option<Candidate<'a>> {
    let spec = service.spec.as_deref()?;
    let homes = homes(service);
    let others = present.iter().chain(planned);
    let others = others.filter(|(id, node)| !homes.contains(id.as_str()) && spec.permits(id, node));
    let permitted: BTreeSet<&str> = others.map(|(id, _)| id.as_str()).collect();
    // A lost manager has not been marked as down yet, but will neither answer nor get a task.
    let is_read = |id: &str| run.cache::<State>().host_of(&NodeId::new(id)).is_some();
    let is_open = |id: &&str| {
        let node = present.get(*id);
        node.is_some_and(|node| takes_tasks(node) && (!node.is_expelled() || is_read(id)))
    };
    (!homes.is_empty()).then(|| Candidate {
        service,
        spec,
        others: permitted.iter().copied().filter(is_open).collect(),
        permitted: permitted.into_iter().collect(),
        homes: homes.into_iter().collect(),
    })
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
    let ids = ties.iter().filter(|(_, tie)| needs_pin(tie));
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
