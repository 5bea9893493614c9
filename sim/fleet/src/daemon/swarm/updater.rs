//! Replaces the dirty tasks of a service after an edit, as swarmkit's updater does.
//!
//! It only ends tasks, and names the places that need new ones. `schedule` creates those.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{at, schedule, soon, tasks};
use crate::engine::swarm::Swarm;
use crate::engine::swarm::service::{
    FailureAction, Place, Service, Task, TaskState, Update, UpdateConfig,
};
use crate::world::World;

/// Resets the status after a write, which also ends a pause. Only a dirty place sets it again.
pub(super) fn begin(state: &mut Swarm, id: &str, now: Duration) {
    let Some(service) = state.services.get(id) else {
        return;
    };
    let update = plan(state, service, now);
    let is_crowded = updatable(state, service, now)
        .values()
        .any(|tasks| tasks.len() > 1);
    let has_work = is_crowded || !update.dirty.is_empty();
    if let Some(service) = state.services.get_mut(id) {
        service.update = has_work.then_some(update);
    }
}

/// Restores the previous specification. `failed_task` is `None` if a client has asked for that.
pub(super) fn roll_back(state: &mut Swarm, id: &str, failed_task: Option<String>, now: Duration) {
    let version = state.bump(now);
    let Some(service) = state.services.get_mut(id) else {
        return;
    };
    let Some((spec, spec_version)) = service.previous.take() else {
        return;
    };
    let abandoned = (
        Box::new(std::mem::replace(&mut service.spec, *spec)),
        std::mem::replace(&mut service.spec_version, spec_version),
    );
    // An automatic rollback leaves no `PreviousSpec`.
    service.previous = failed_task.is_none().then_some(abandoned);
    service.version = version;
    service.deployed_version = version;
    service.updated = now;
    service.failures.clear();
    // A rollback revives each dead place, even if its last task is clean.
    let places = updatable(state, &state.services[id], now).into_values();
    let dead = places.flatten().filter(|task| !task.is_live());
    for dead in dead.map(|task| task.id.clone()).collect::<Vec<_>>() {
        schedule::mark_replaced(state, &dead);
    }
    let update = Update {
        is_rollback: true,
        failed_task,
        ..plan(state, &state.services[id], now)
    };
    store(state, id, update, now);
}

fn plan(state: &Swarm, service: &Service, now: Duration) -> Update {
    let tasks = updatable(state, service, now).into_values().flatten();
    let dirty = tasks.filter(|task| {
        let node = task.node.as_ref().and_then(|id| state.nodes.get(id));
        service.is_dirty(task, node, now)
    });
    Update {
        started: now,
        completed: None,
        next: now,
        is_paused: false,
        is_rollback: false,
        failed_task: None,
        dirty: dirty.map(|task| task.id.clone()).collect(),
        awaited: BTreeSet::new(),
        monitored: BTreeMap::new(),
    }
}

/// Returns the live tasks of each place, or else its last one if that is not restarted
/// (swarmkit's `UpdatableTasksInSlot`).
fn updatable<'s>(
    state: &'s Swarm,
    service: &Service,
    now: Duration,
) -> BTreeMap<Place, Vec<&'s Task>> {
    let own = state
        .tasks
        .values()
        .filter(|task| task.service == service.id);
    let mut places = schedule::by_place(own.filter(|task| !task.is_replaced));
    places.retain(|place, tasks| {
        if tasks.iter().any(|task| task.is_live()) {
            tasks.retain(|task| task.is_live());
        } else {
            let last = tasks.iter().copied().max_by_key(|task| task.created);
            *tasks = last
                .into_iter()
                .filter(|last| !schedule::is_restarted(last))
                .collect();
        }
        let is_wanted = match place {
            Place::Slot(slot) => Some(*slot) <= service.spec.replicas,
            Place::Node(id) => {
                let is_allowed = state
                    .nodes
                    .get(id)
                    .is_some_and(|node| service.wants(node, now));
                is_allowed || tasks.iter().any(|task| task.is_live())
            }
        };
        is_wanted && !tasks.is_empty()
    });
    places
}

/// Advances the update of a service, if one is active.
pub(super) fn advance(world: &mut World, swarm: usize, id: &str, now: Duration) {
    let state = world.swarm(swarm);
    let Some(service) = state.services.get(id).cloned() else {
        return;
    };
    let Some(mut update) = service.update.clone().filter(Update::is_active) else {
        return;
    };
    // `RollbackConfig` is not simulated, and has the same defaults.
    let config = if update.is_rollback {
        UpdateConfig::default()
    } else {
        service.spec.update
    };
    let failed = failed_task(state, &update, config).filter(|_| !service.spec.is_job);
    match (failed, config.on_failure) {
        (Some(task), FailureAction::Pause) => {
            update.is_paused = true;
            update.failed_task = Some(task);
        }
        (Some(task), FailureAction::Rollback) => {
            roll_back(world.swarm_mut(swarm), id, Some(task), now);
            return soon(world, swarm, now);
        }
        (None, _) | (Some(_), FailureAction::Continue) => {
            let step = next_step(state, &service, &mut update, config, now);
            for task in &step.retired {
                update.monitored.remove(task);
                retire(world, swarm, task, now);
            }
            if let Some(due) = step.continues_at {
                at(world, swarm, due);
            }
        }
    }
    store(world.swarm_mut(swarm), id, update, now);
}

/// Returns the id of a new task that has ended too early. The cause does not matter, so a drain counts.
fn failed_task(state: &Swarm, update: &Update, config: UpdateConfig) -> Option<String> {
    update.monitored.iter().find_map(|(id, runs_since)| {
        let task = state.tasks.get(id).filter(|task| task.state.is_over())?;
        let is_early = runs_since.is_none_or(|since| task.since <= since + config.monitor);
        is_early.then(|| id.clone())
    })
}

/// What an update does now.
#[derive(Default)]
struct Step {
    /// The ids of the tasks to end.
    retired: Vec<String>,
    /// When to continue, unless the update waits for a task.
    continues_at: Option<Duration>,
}

fn next_step(
    state: &Swarm,
    service: &Service,
    update: &mut Update,
    config: UpdateConfig,
    now: Duration,
) -> Step {
    let is_reachable = |task: &Task| {
        let node = task.node.as_ref().and_then(|id| state.nodes.get(id));
        task.node.is_none() || node.is_some_and(|node| node.is_ready(now))
    };
    let wanted = schedule::places(state, service, now);
    update.awaited.retain(|place| wanted.contains(place));
    let monitored = update.monitored.keys().filter_map(|id| state.tasks.get(id));
    let starting = monitored.filter(|task| task.state < TaskState::Running && is_reachable(task));
    let mut busy: BTreeSet<Place> = starting.map(Task::place).collect();
    busy.extend(update.awaited.iter().cloned());

    let mut step = Step::default();
    let mut is_finished = busy.is_empty();
    let is_delayed = now < update.next;
    for (place, tasks) in updatable(state, service, now) {
        if busy.contains(&place)
            || !tasks
                .iter()
                .any(|task| is_reachable(task) || !task.is_live())
        {
            continue;
        }
        let ids = tasks.iter().map(|task| &task.id);
        let clean = ids.clone().filter(|id| !update.dirty.contains(*id));
        // With `start-first`, this ends the old task once the new one runs.
        if let Some(kept) = clean.min_by_key(|id| !update.monitored.contains_key(*id)) {
            step.retired.extend(ids.filter(|id| *id != kept).cloned());
            continue;
        }
        is_finished = false;
        if is_delayed {
            step.continues_at = Some(update.next);
        } else if config.parallelism == 0 || busy.len() < config.parallelism {
            if !config.starts_first || !tasks.iter().any(|task| task.is_live()) {
                step.retired.extend(ids.cloned());
            }
            update.next = now + config.delay;
            update.awaited.insert(place.clone());
            busy.insert(place);
        }
    }
    let last_start = update.monitored.values().flatten().max();
    let ends_at = last_start.map_or(now, |start| *start + config.monitor);
    if is_finished && now < ends_at {
        step.continues_at = Some(ends_at);
    } else if is_finished {
        update.completed = Some(now);
    }
    step
}

/// Ends a task without a restart.
fn retire(world: &mut World, swarm: usize, id: &str, now: Duration) {
    schedule::mark_replaced(world.swarm_mut(swarm), id);
    if world.swarm(swarm).tasks.get(id).is_some_and(Task::is_live) {
        tasks::stop(world, swarm, id, now);
    }
}

/// Stores an update. Its state is part of the service, so a new one makes the versions of clients stale.
fn store(state: &mut Swarm, id: &str, update: Update, now: Duration) {
    let stored = state.services.get(id).and_then(|one| one.update.as_ref());
    let is_new_state = stored.map(Update::state) != Some(update.state());
    let version = is_new_state.then(|| state.bump(now));
    if let Some(service) = state.services.get_mut(id) {
        service.version = version.unwrap_or(service.version);
        service.update = Some(update);
    }
}
