//! Creates, updates and removes swarm services, and records the exits of their tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;

use crate::daemon::clock::enter;
use crate::daemon::swarm;
use crate::engine::image::{Behaviour, Reference};
use crate::engine::names;
use crate::engine::swarm::Swarm;
use crate::engine::swarm::service::{Service, Spec, Task, TaskState, Update};
use crate::handle::Fleet;
use crate::ids::HostId;
use crate::world::World;

/// Records that the container of a task has ended with its engine. The managers list the task as
/// running until its node reports again, or is down.
pub(crate) fn engine_stopped(world: &mut World, host: HostId, id: &str, status: u8, now: Duration) {
    let engine = world.engine(host);
    let Some(swarm) = engine.membership.as_ref().map(|one| one.swarm) else {
        return;
    };
    let task = world.swarm(swarm).tasks.get(id);
    let image = task.and_then(|task| engine.images.find(&task.image));
    if image.is_some_and(|local| local.image.behaviour == Behaviour::Mke) {
        // The fake MKE derives the progress of its agents from their tasks.
        container_ended(world, host, id, status.max(1), now);
    } else if let Some(task) = world.swarm_mut(swarm).tasks.get_mut(id) {
        task.unreported = Some(status);
        task.ended_with_engine = true;
        swarm::soon(world, swarm, now);
    }
}

/// Records that a command stops a container, if that runs a task.
pub(crate) fn note_interruption(world: &mut World, host: HostId, container: &str, now: Duration) {
    let engine = world.engine(host);
    if let Some(swarm) = engine.membership.as_ref().map(|one| one.swarm)
        && let Some(container) = engine.containers.get(container)
        && container.state.status.is_alive()
        && let Some(task) = container.task.clone()
    {
        world.swarm_mut(swarm).note_interruption(&task, now);
    }
}

/// Records that the container of a task has exited.
pub(crate) fn container_ended(
    world: &mut World,
    host: HostId,
    id: &str,
    status: u8,
    now: Duration,
) {
    let Some(swarm) = world.engine(host).membership.as_ref().map(|one| one.swarm) else {
        return;
    };
    let mut containers = world.engine(host).containers.values();
    let container = containers.find(|one| one.task.as_deref() == Some(id));
    let health = container.and_then(|one| one.state.health.as_ref());
    let is_unhealthy = health.is_some_and(|one| one.is_unhealthy);
    let Some(task) = world.swarm_mut(swarm).tasks.get_mut(id) else {
        return;
    };
    task.unreported = None;
    if task.state.is_over() {
        return;
    }
    task.exit_code = status;
    task.since = now;
    task.state = match (task.should_run, status) {
        (false, _) => TaskState::Shutdown,
        (true, 0) => TaskState::Complete,
        (true, _) => TaskState::Failed,
    };
    if task.state == TaskState::Failed {
        task.error = format!("task: non-zero exit ({status})");
        if is_unhealthy {
            task.error += ": dockerexec: unhealthy container";
        }
        swarm::schedule::note_failure(world.swarm_mut(swarm), id, now);
    }
    swarm::soon(world, swarm, now);
}

/// Creates a service, and returns its id.
pub fn create(
    world: &mut World,
    swarm: usize,
    mut spec: Spec,
    now: Duration,
) -> Result<String, EngineError> {
    spec.image = named(&spec.image)?;
    let services = &world.swarm(swarm).services;
    if services.values().any(|one| one.spec.name == spec.name) {
        return Err(EngineError::new(
            409,
            format!(
                "rpc error: code = AlreadyExists desc = name conflicts with an existing object: \
                 service {} already exists",
                spec.name
            ),
        ));
    }
    let id = names::swarm_id(&mut world.rng);
    let state = world.swarm_mut(swarm);
    let version = state.bump(now);
    let service = Service {
        id: id.clone(),
        spec,
        previous: None,
        generation: 1,
        created: now,
        updated: now,
        version,
        update: None,
        failures: BTreeMap::new(),
    };
    state.services.insert(id.clone(), service);
    // A reconciliation that is already pending may have no alarm.
    swarm::tasks::wake_at(world, swarm, &id, now + swarm::SOON);
    swarm::soon(world, swarm, now);
    Ok(id)
}

/// Normalises an image reference to the form that swarm stores, without the default registry.
fn named(image: &str) -> Result<String, EngineError> {
    let reference = Reference::parse(image).map_err(|message| EngineError::new(400, message))?;
    Ok(reference.to_string())
}

/// Updates the specification of a service, and returns its id.
pub fn update(
    world: &mut World,
    swarm: usize,
    text: &str,
    change: impl FnOnce(&mut Spec),
    now: Duration,
) -> Result<String, EngineError> {
    let service = world.swarm(swarm).find_service(text)?;
    let id = service.id.clone();
    let mut spec = service.spec.clone();
    change(&mut spec);
    spec.image = named(&spec.image)?;
    spec.lacks_placement &= spec.constraints.is_empty();
    let runs_same_tasks = service.spec.runs_same_tasks(&spec);
    let has_new_constraints = service.spec.constraints != spec.constraints;
    let state = world.swarm_mut(swarm);
    let version = state.bump(now);
    if let Some(service) = state.services.get_mut(&id) {
        let previous = std::mem::replace(&mut service.spec, spec);
        service.previous = Some(Box::new(previous));
        service.version = version;
        service.updated = now;
        service.failures.clear();
        service.generation += u64::from(!runs_same_tasks || has_new_constraints);
    }
    if runs_same_tasks && has_new_constraints {
        keep_fitting_tasks(state, &id);
    }
    // Each update resets the status, so a paused update continues. Only a replaced task sets it again.
    let service = state.services.get(&id);
    let replaces = service.is_some_and(|service| has_outdated_slot(state, service));
    if let Some(service) = state.services.get_mut(&id) {
        service.update = replaces.then_some(Update {
            started: now,
            completed: None,
            next: now,
            is_paused: false,
        });
    }
    // A reconciliation that is already pending may have no alarm.
    swarm::tasks::wake_at(world, swarm, &id, now + swarm::SOON);
    swarm::soon(world, swarm, now);
    Ok(id)
}

/// Keeps the current tasks of a service whose constraints have changed, if their nodes still satisfy them.
fn keep_fitting_tasks(state: &mut Swarm, id: &str) {
    let Some(service) = state.services.get(id) else {
        return;
    };
    for task in state.tasks.values_mut().filter(|task| task.service == id) {
        let node = task.node.as_ref().and_then(|id| state.nodes.get(id));
        if task.generation + 1 == service.generation
            && node.is_some_and(|node| service.allows(node))
        {
            task.generation = service.generation;
        }
    }
}

/// Returns whether the newest task of some slot is from an older specification.
fn has_outdated_slot(state: &Swarm, service: &Service) -> bool {
    let tasks = state.tasks.values();
    let tasks: Vec<&Task> = tasks.filter(|task| task.service == service.id).collect();
    let mut newest = swarm::schedule::newest(&tasks).into_values();
    newest.any(|task| task.should_run && task.generation < service.generation)
}

impl Fleet {
    /// Makes a service look as if a client of the API had created it without `Placement`.
    ///
    /// Returns whether there is such a service. Its constraints are dropped.
    pub fn remove_placement(&self, service: &str) -> bool {
        enter(self, |world, _| {
            let swarms = world.engines.swarms.iter_mut();
            let mut services = swarms.flat_map(|swarm| swarm.services.values_mut());
            let Some(found) = services.find(|one| one.spec.name == service) else {
                return false;
            };
            found.spec.lacks_placement = true;
            found.spec.constraints.clear();
            true
        })
    }
}

/// Removes a service and its tasks.
pub fn remove(
    world: &mut World,
    swarm: usize,
    text: &str,
    now: Duration,
) -> Result<(), EngineError> {
    let id = world.swarm(swarm).find_service(text)?.id.clone();
    let state = world.swarm_mut(swarm);
    state.bump(now);
    state.services.remove(&id);
    for task in state.tasks.values_mut() {
        if task.service == id {
            task.should_run = false;
        }
    }
    swarm::soon(world, swarm, now);
    Ok(())
}
