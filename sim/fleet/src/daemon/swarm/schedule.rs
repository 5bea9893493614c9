//! Creates the tasks that services lack, and assigns them to nodes, as swarmkit's restart
//! supervisor and scheduler do.

use std::collections::BTreeMap;
use std::time::Duration;

use rand::RngExt as _;

use super::{at, tasks};
use crate::daemon::lifecycle::GRACE;
use crate::engine::names;
use crate::engine::swarm::Swarm;
use crate::engine::swarm::node::{Availability, Node};
use crate::engine::swarm::service::{Restart, Service, Task, TaskState};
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
    let due = Vec::from_iter(
        pending
            .cloned()
            .chain(state.services.values().flat_map(of_service)),
    );
    for mut task in due {
        if task.id.is_empty() {
            task.id = names::swarm_id(&mut world.rng);
        }
        assign(world, swarm, task, now);
    }
}

/// Returns the newest task in each slot of a service. A slot of a global service is a node.
pub(super) fn newest<'t>(
    tasks: &[&'t Task],
) -> BTreeMap<(Option<u64>, Option<&'t String>), &'t Task> {
    let mut newest = BTreeMap::new();
    for &task in tasks {
        let place = (
            task.slot,
            task.node.as_ref().filter(|_| task.slot.is_none()),
        );
        let known = newest.entry(place).or_insert(task);
        if (task.created, !task.state.is_over()) >= (known.created, !known.state.is_over()) {
            *known = task;
        }
    }
    newest
}

/// Returns the new tasks of a service, without ids.
fn missing(state: &Swarm, service: &Service, tasks: &[&Task], now: Duration) -> Vec<Task> {
    let newest = newest(tasks);
    let places = match service.spec.replicas {
        Some(count) => Vec::from_iter((1..=count).map(|slot| (Some(slot), None))),
        None => Vec::from_iter(candidates(state, service, now).map(|node| (None, Some(&node.id)))),
    };
    let is_lost = |task: &Task| {
        let mut nodes = task.node.iter().map(|id| state.nodes.get(id));
        nodes.any(|node| node.is_none_or(|node| node.state(now) == "down"))
    };
    let is_drained = |task: &Task| {
        let mut nodes = task.node.iter().filter_map(|id| state.nodes.get(id));
        nodes.any(|node| node.availability == Availability::Drain)
    };
    let fills_slot = |task: &&Task| {
        let is_kept = || task.should_run && !is_lost(task);
        !task.state.is_over() && (task.slot.is_none() || is_kept())
    };
    let create = |(slot, node): (Option<u64>, Option<&String>)| {
        let (restarts, starts_at) = match newest.get(&(slot, node)) {
            Some(last) if fills_slot(last) => return None,
            Some(last) if last.generation == service.generation => {
                // A drain counts as a restart, but has no delay.
                let has_delay = last.should_run || is_lost(last) && !is_drained(last);
                let delay = service.spec.restart_delay * u32::from(has_delay);
                (restarts(service, last)?, last.since + delay)
            }
            _ => (0, now),
        };
        let stopping = tasks.iter().filter(|old| !old.state.is_over());
        let ends = stopping.filter_map(|old| old.ends_at.filter(|_| old.slot == slot));
        let free_at = ends.max().filter(|_| slot.is_some()).unwrap_or_default();
        Some(Task {
            id: String::new(),
            service: service.id.clone(),
            node: node.cloned(),
            slot,
            generation: service.generation,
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
            restarts,
            starts_at: starts_at.max(free_at.min(now + OLD_TASK_TIMEOUT)),
        })
    };
    places.into_iter().filter_map(create).collect()
}

/// Returns the restart count of the task that replaces `last`, if one does.
fn restarts(service: &Service, last: &Task) -> Option<u64> {
    let spec = &service.spec;
    let is_wanted = match spec.restart {
        Restart::Any if !spec.is_job => true,
        Restart::Any | Restart::OnFailure => last.state != TaskState::Complete,
        Restart::None => false,
    };
    let has_attempts = spec.max_attempts == 0 || last.restarts < spec.max_attempts;
    let counts = last.should_run || last.slot.is_some();
    (is_wanted && has_attempts).then(|| last.restarts + u64::from(counts))
}

fn candidates<'s>(
    state: &'s Swarm,
    service: &'s Service,
    now: Duration,
) -> impl Iterator<Item = &'s Node> {
    let nodes = state.nodes.values();
    nodes.filter(move |node| node.availability == Availability::Active && service.wants(node, now))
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
    let spec = &service.spec;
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
        *own += u64::from(other.service == service.id);
        *all += 1;
        *is_port_taken |= shares_port(other);
    }
    let load_of = |node: &&Node| load.get(node.id.as_str()).copied().unwrap_or_default();
    let has_room = |node: &&Node| {
        let (own, _, is_port_taken) = load_of(node);
        !is_port_taken && (spec.max_per_node == 0 || own < spec.max_per_node)
    };
    let mut nodes = Vec::from_iter(candidates(state, service, now).filter(has_room));
    nodes.sort_by_cached_key(|node| {
        let failures = service.failures.get(&node.id).into_iter().flatten();
        let recent = failures.filter(|at| now < **at + RECENT).count();
        (recent.checked_sub(MAX_FAILURES), load_of(node))
    });
    nodes
}
