//! Creates, updates and removes swarm services, and records the exits of their tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;

use crate::daemon::swarm;
use crate::engine::image::{Behaviour, Reference};
use crate::engine::names;
use crate::engine::swarm::service::{Service, Spec, TaskState, Update};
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
    let state = world.swarm_mut(swarm);
    let version = state.bump(now);
    if let Some(service) = state.services.get_mut(&id) {
        let only_count = Spec {
            replicas: spec.replicas,
            ..service.spec.clone()
        };
        let replaces = only_count != spec;
        let only_placement = Spec {
            constraints: spec.constraints.clone(),
            ..only_count
        };
        let keeps_fitting_tasks = replaces && only_placement == spec;
        let previous = std::mem::replace(&mut service.spec, spec);
        service.previous = Some(Box::new(previous));
        service.version = version;
        service.updated = now;
        service.failures.clear();
        if replaces {
            service.generation += 1;
            service.update = Some(Update {
                started: now,
                completed: None,
                next: now,
                is_paused: false,
            });
        }
        if keeps_fitting_tasks {
            for task in state.tasks.values_mut().filter(|task| task.service == id) {
                let node = task.node.as_ref().and_then(|id| state.nodes.get(id));
                let is_current = task.generation + 1 == service.generation && !task.state.is_over();
                if is_current && node.is_some_and(|node| service.fits(node)) {
                    task.generation = service.generation;
                }
            }
        }
    }
    // A reconciliation that is already pending may have no alarm.
    swarm::tasks::wake_at(world, swarm, &id, now + swarm::SOON);
    swarm::soon(world, swarm, now);
    Ok(id)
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
