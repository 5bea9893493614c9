//! Creates the tasks that services lack, and assigns them to nodes, as swarmkit's restart
//! supervisor and scheduler do.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;

use super::{at, tasks};
use crate::daemon::lifecycle::GRACE;
use crate::engine::names;
use crate::engine::swarm::Swarm;
use crate::engine::swarm::node::{Availability, Node};
use crate::engine::swarm::service::{Place, Restart, Service, Spec, Task, TaskState};
use crate::world::World;

/// The scheduler prefers other nodes to one on which so many tasks of a service have recently failed.
const MAX_FAILURES: usize = 5;

/// How long a failure counts (swarmkit's `monitorFailures`).
const RECENT: Duration = Duration::from_secs(300);

/// How long a new task waits for the old task of its slot to stop (swarmkit's `defaultOldTaskTimeout`).
const OLD_TASK_TIMEOUT: Duration = Duration::from_secs(60);

/// Counts a failed or rejected task against its node. A task that exits with 0 never counts.
pub(super) fn note_failure(state: &mut Swarm, id: &str, now: Duration) {
    if let Some(task) = state.tasks.get(id)
        && let Some(node) = &task.node
        && let Some(service) = state.services.get_mut(&task.service)
        && service.spec_version == task.spec_version
    {
        let failures = service.failures.entry(node.clone()).or_default();
        failures.retain(|at| now < *at + RECENT);
        failures.push(now);
    }
}

/// Gives each slot of each service a task, unless its restart policy forbids that.
pub(super) fn fill(world: &mut World, swarm: usize, now: Duration) {
    let state = world.swarm(swarm);
    let tasks = state.tasks_by_service();
    let of_service = |service: &Service| {
        let own = tasks
            .get(service.id.as_str())
            .map_or(&[][..], Vec::as_slice);
        missing(state, service, own, now)
    };
    let pending = state
        .tasks
        .values()
        .filter(|task| task.state == TaskState::Pending);
    let pending: Vec<Task> = pending.cloned().collect();
    let new: Vec<NewTask> = state.services.values().flat_map(of_service).collect();
    for task in pending {
        assign(world, swarm, task, now);
    }
    for NewTask { mut task, restarts } in new {
        task.id = names::swarm_id(&mut world.rng);
        let state = world.swarm_mut(swarm);
        if let Some(old) = restarts {
            mark_replaced(state, &old);
        } else if let Some(service) = state.services.get_mut(&task.service)
            && let Some(update) = &mut service.update
            && update.awaited.remove(&task.place())
        {
            update.monitored.insert(task.id.clone(), None);
        }
        assign(world, swarm, task, now);
    }
}

/// Records that the end of a task needs no restart.
pub(super) fn mark_replaced(state: &mut Swarm, id: &str) {
    if let Some(task) = state.tasks.get_mut(id) {
        task.is_replaced = true;
    }
}

/// Groups the tasks of a service by their places.
pub(super) fn by_place<'t>(
    tasks: impl Iterator<Item = &'t Task>,
) -> BTreeMap<Place, Vec<&'t Task>> {
    let mut places = BTreeMap::<_, Vec<_>>::new();
    for task in tasks {
        places.entry(task.place()).or_default().push(task);
    }
    places
}

/// Returns the places of a service that can get a new task.
pub(super) fn places(state: &Swarm, service: &Service, now: Duration) -> Vec<Place> {
    match service.spec.replicas {
        Some(count) => (1..=count).map(Place::Slot).collect(),
        None => candidates(state, &service.spec, now)
            .map(|node| Place::Node(node.id.clone()))
            .collect(),
    }
}

/// A task that has no id yet.
struct NewTask {
    task: Task,
    /// The id of the task that it restarts, if any.
    restarts: Option<String>,
}

/// Returns the new tasks of a service.
fn missing(state: &Swarm, service: &Service, tasks: &[&Task], now: Duration) -> Vec<NewTask> {
    let is_lost = |task: &Task| {
        let mut nodes = task.node.iter().map(|id| state.nodes.get(id));
        nodes.any(|node| node.is_none_or(|node| node.state(now) == "down"))
    };
    let is_drained = |task: &Task| {
        let mut nodes = task.node.iter().filter_map(|id| state.nodes.get(id));
        nodes.any(|node| node.availability == Availability::Drain)
    };
    let mut by_place = by_place(tasks.iter().copied());
    let mut new = Vec::new();
    for place in places(state, service, now) {
        let mut tasks = by_place.remove(&place).unwrap_or_default();
        let stopping = || {
            tasks
                .iter()
                .filter(|old| !old.should_run && !old.state.is_over())
        };
        if matches!(place, Place::Node(_)) && stopping().next().is_some() {
            continue;
        }
        let free_at = stopping().filter_map(|old| old.ends_at).max();
        let free_at = free_at.map_or(now, |at| at.min(now + OLD_TASK_TIMEOUT));
        tasks.retain(|task| !task.is_replaced);
        let update = service.update.as_ref();
        if tasks.is_empty() || update.is_some_and(|update| update.awaited.contains(&place)) {
            new.push(NewTask {
                task: create(service, &place, free_at, now),
                restarts: None,
            });
        }
        // A place has several tasks during an update with `start-first`, and each is restarted.
        for last in tasks {
            let is_kept = last.is_live() && (last.slot.is_none() || !is_lost(last));
            if is_kept || !is_restarted(last) {
                continue;
            }
            // A drain counts as a restart, but has no delay.
            let has_delay = last.should_run || is_lost(last) && !is_drained(last);
            let delay = last.spec.restart_delay * u32::from(has_delay);
            let mut task = create(service, &place, free_at.max(last.since + delay), now);
            task.restarts = u64::from(last.should_run || last.slot.is_some());
            if last.spec_version == service.spec_version {
                task.restarts += last.restarts;
            }
            let restarts = Some(last.id.clone());
            new.push(NewTask { task, restarts });
        }
    }
    new
}

fn create(service: &Service, place: &Place, starts_at: Duration, now: Duration) -> Task {
    let (slot, node) = match place {
        Place::Slot(slot) => (Some(*slot), None),
        Place::Node(id) => (None, Some(id.clone())),
    };
    Task {
        id: String::new(),
        service: service.id.clone(),
        node,
        slot,
        spec: Arc::new(service.spec.clone()),
        spec_version: service.spec_version,
        follows_api_write: service.spec_version > service.deployed_version,
        is_replaced: false,
        image: service.spec.image.clone(),
        should_run: true,
        stops_at: None,
        grace: service.spec.stop_grace_period.unwrap_or(GRACE),
        ends_at: None,
        state: TaskState::Pending,
        since: now,
        created: now,
        error: String::new(),
        container: None,
        exit_code: 0,
        unreported: None,
        ended_with_engine: false,
        restarts: 0,
        starts_at,
    }
}

/// Returns whether the restart policy of a task, not that of its service, replaces it after its end.
pub(super) fn is_restarted(last: &Task) -> bool {
    let spec = &last.spec;
    let is_wanted = match spec.restart {
        Restart::Any if !spec.is_job => true,
        Restart::Any | Restart::OnFailure => last.state != TaskState::Complete,
        Restart::None => false,
    };
    is_wanted && (spec.max_attempts == 0 || last.restarts < spec.max_attempts)
}

fn candidates<'s>(state: &'s Swarm, spec: &Spec, now: Duration) -> impl Iterator<Item = &'s Node> {
    state.nodes.values().filter(move |node| {
        node.availability == Availability::Active && node.is_ready(now) && spec.allows(node)
    })
}

/// Stores a pending task, and starts it if a node can take it.
fn assign(world: &mut World, swarm: usize, mut task: Task, now: Duration) {
    if task.node.is_none() {
        // The scheduler skips nodes that have not reported to a new leader (seen with Docker 20.10).
        let nodes = ranked(world.swarm(swarm), &task, now);
        task.node = nodes
            .iter()
            .find(|node| now >= node.reports_at)
            .map(|node| node.id.clone());
        let report = nodes.iter().map(|node| node.reports_at).min();
        if let Some(report) = report.filter(|_| task.node.is_none()) {
            at(world, swarm, report);
        }
    }
    if task.node.is_some() {
        (task.state, task.since) = (TaskState::Assigned, now);
        task.error.clear();
        let delay = Duration::from_millis(world.rng.random_range(100..900));
        let (id, due) = (task.id.clone(), now.max(task.starts_at) + delay);
        world.swarm_mut(swarm).tasks.insert(id.clone(), task);
        tasks::later(world, swarm, &id, due);
    } else {
        "no suitable node".clone_into(&mut task.error);
        world.swarm_mut(swarm).tasks.insert(task.id.clone(), task);
    }
}

/// Returns the nodes that have room for a task: first those with the fewest tasks of its service,
/// and among these, those with the fewest tasks. Nodes on which the service keeps failing come last.
fn ranked<'s>(state: &'s Swarm, task: &Task, now: Duration) -> Vec<&'s Node> {
    let Some(service) = state.services.get(&task.service) else {
        return Vec::new();
    };
    let spec = &*task.spec;
    let shares_port = |other: &Task| {
        let taken = || {
            state
                .services
                .get(&other.service)
                .into_iter()
                .flat_map(|one| &one.spec.host_ports)
        };
        spec.host_ports
            .iter()
            .any(|port| taken().any(|one| one.0 == port.0))
    };
    let mut load: BTreeMap<&str, (u64, u64, bool)> = BTreeMap::new();
    for other in state.tasks.values().filter(|one| !one.state.is_over()) {
        let node = other.node.as_deref().unwrap_or_default();
        let (own, all, is_port_taken) = load.entry(node).or_default();
        *own += u64::from(other.service == service.id && other.should_run);
        *all += 1;
        *is_port_taken |= shares_port(other);
    }
    let load_of = |node: &&Node| load.get(node.id.as_str()).copied().unwrap_or_default();
    let has_room = |node: &&Node| {
        let (own, _, is_port_taken) = load_of(node);
        !is_port_taken && (spec.max_per_node == 0 || own < spec.max_per_node)
    };
    let mut nodes = Vec::from_iter(candidates(state, spec, now).filter(has_room));
    nodes.sort_by_cached_key(|node| {
        let failures = service.failures.get(&node.id).into_iter().flatten();
        let recent = failures.filter(|at| now < **at + RECENT).count();
        (recent.checked_sub(MAX_FAILURES), load_of(node))
    });
    nodes
}
