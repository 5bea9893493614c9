//! Reconciles the tasks of a swarm with the desired state of its services.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt as _;

use super::{at, schedule, service, tasks, updater};
use crate::daemon::lifecycle;
use crate::engine::swarm::Swarm;
use crate::engine::swarm::node::Availability;
use crate::engine::swarm::service::{Task, TaskState, Update};
use crate::ids::HostId;
use crate::world::World;

/// Stops unwanted tasks, advances rolling updates, creates missing tasks and prunes old ones.
pub(crate) fn run(world: &mut World, swarm: usize, now: Duration) {
    let state = world.swarm_mut(swarm);
    state.is_reconciling = false;
    if state.leader.is_none() {
        // The next leader reconciles after its election.
        return;
    }
    receive_reports(world, swarm, now);
    stop_unwanted(world, swarm, now);
    let services = world.swarm(swarm).services.values();
    let updating = services.filter(|one| one.update.as_ref().is_some_and(Update::is_active));
    for id in updating.map(|one| one.id.clone()).collect::<Vec<_>>() {
        updater::advance(world, swarm, &id, now);
    }
    schedule::fill(world, swarm, now);
    for (host, container) in forget_old(world, swarm) {
        let how = lifecycle::Removal {
            is_forced: true,
            with_volumes: true,
        };
        // The container may already have been removed.
        let _ = lifecycle::remove(world, host, &container, how, now);
    }
}

/// Ends the tasks that stopped with their engine, once its node reports again.
fn receive_reports(world: &mut World, swarm: usize, now: Duration) {
    let state = world.swarm(swarm);
    let report = |task: &Task| {
        let status = task.unreported?;
        let node = state.nodes.get(task.node.as_ref()?)?;
        let due = node.ready_at.max(node.reports_at);
        node.silent_since
            .is_none()
            .then(|| (task.id.clone(), node.host, status, due))
    };
    for (id, host, status, due) in Vec::from_iter(state.tasks.values().filter_map(report)) {
        match now < due {
            true => at(world, swarm, due),
            false => service::container_ended(world, host, &id, status, now),
        }
    }
}

/// Ends the tasks that should not run.
fn stop_unwanted(world: &mut World, swarm: usize, now: Duration) {
    let state = world.swarm(swarm);
    let tasks = state.tasks.values();
    let unwanted: Vec<(String, End)> = tasks
        .filter_map(|task| Some((task.id.clone(), end(state, task, now)?)))
        .collect();
    for (id, end) in unwanted {
        match end {
            End::AtOnce => {
                note_outage(world.swarm_mut(swarm), &id);
                tasks::stop(world, swarm, &id, now);
            }
            End::Soon => {
                let until = now + Duration::from_millis(world.rng.random_range(2_500..3_500));
                if let Some(task) = world.swarm_mut(swarm).tasks.get_mut(&id) {
                    task.should_run = false;
                    task.stops_at = Some(until);
                }
                at(world, swarm, until);
            }
        }
    }
}

/// Records an outage if a drain is about to stop the last running task of a replicated service.
fn note_outage(state: &mut Swarm, id: &str) {
    let runs = |task: &&Task| task.should_run && task.state == TaskState::Running;
    let Some(task) = state.tasks.get(id).filter(runs) else {
        return;
    };
    let node = task.node.as_ref().and_then(|id| state.nodes.get(id));
    let is_drained = node.is_some_and(|node| node.availability == Availability::Drain);
    let is_sibling = |other: &Task| other.service == task.service && other.id != task.id;
    if is_drained
        && task.slot.is_some()
        && !state.tasks.values().filter(runs).any(is_sibling)
        && let Some(service) = state.services.get(&task.service)
    {
        state.outages.push(service.spec.name.clone());
    }
}

/// When to stop an unwanted task.
enum End {
    AtOnce,
    /// Shortly after the replacing task of another service has started (seen with Docker 20.10).
    Soon,
}

/// Decides whether and when to stop a task, for example because its service is gone or its node no longer qualifies.
fn end(state: &Swarm, task: &Task, now: Duration) -> Option<End> {
    let until = task.stops_at.max(task.ends_at);
    if task.state.is_over() || until.is_some_and(|until| now < until) {
        return None;
    }
    if !task.should_run {
        return Some(End::AtOnce);
    }
    let count = state
        .services
        .get(&task.service)
        .and_then(|one| one.spec.replicas);
    if task.slot > count {
        return Some(End::AtOnce);
    }
    let node = task.node.as_ref().and_then(|id| state.nodes.get(id));
    match (state.services.get(&task.service), node) {
        (Some(_), None) if task.node.is_none() => None,
        (_, Some(node))
            if task.unreported.is_some()
                && node.silent_since.is_some()
                && node.state(now) == "down" =>
        {
            Some(End::AtOnce)
        }
        // The orchestrator of jobs ignores changes of nodes.
        (Some(service), Some(_)) if service.spec.is_job => None,
        (Some(service), Some(node)) => match node.availability {
            Availability::Pause => None,
            _ if service.fits(node) => None,
            // Only a change of the node enforces constraints. New ones are left to the update.
            Availability::Active
                if task.slot.is_some()
                    && service.update.as_ref().is_some_and(|update| {
                        update.dirty.contains(&task.id) && node.updated < update.started
                    }) =>
            {
                None
            }
            Availability::Active => Some(End::Soon),
            Availability::Drain => Some(End::AtOnce),
        },
        _ => Some(End::AtOnce),
    }
}

/// Prunes finished tasks beyond the history limit of each slot, which counts its current task. Returns their containers.
fn forget_old(world: &mut World, swarm: usize) -> Vec<(HostId, String)> {
    let mut containers = Vec::new();
    let state = world.swarm_mut(swarm);
    let limit = usize::try_from(state.settings.history_limit).unwrap_or(usize::MAX);
    let mut slots: BTreeMap<_, Vec<&Task>> = BTreeMap::new();
    for task in state.tasks.values() {
        let node = task.node.as_ref().filter(|_| task.slot.is_none());
        slots
            .entry((&task.service, node, task.slot))
            .or_default()
            .push(task);
    }
    let mut pruned = Vec::new();
    for ((service, ..), mut tasks) in slots {
        // The last task of a slot shows that it must not be replaced.
        let keeps = if state.services.contains_key(service) {
            limit.max(1)
        } else {
            0
        };
        let surplus = tasks.len().saturating_sub(keeps);
        tasks.retain(|task| task.state.is_over());
        tasks.sort_by_key(|task| task.created);
        pruned.extend(tasks.iter().take(surplus).map(|task| task.id.clone()));
    }
    for id in pruned {
        let task = state.tasks.remove(&id);
        let node = task
            .as_ref()
            .and_then(|task| state.nodes.get(task.node.as_ref()?));
        let container = task.as_ref().and_then(|task| task.container.clone());
        containers.extend(node.map(|node| node.host).zip(container));
    }
    containers
}
