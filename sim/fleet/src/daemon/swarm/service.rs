//! Creates, updates and removes swarm services, and records the exits of their tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;

use crate::daemon::clock::enter;
use crate::daemon::swarm;
use crate::engine::image::{Behaviour, Reference};
use crate::engine::names;
use crate::engine::swarm::service::{Service, Spec, TaskState};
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
        spec_version: version,
        deployed_version: version,
        previous: None,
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
    let state = world.swarm_mut(swarm);
    let version = state.bump(now);
    // A slot that is scaled away and back begins anew.
    for task in state.tasks.values_mut().filter(|task| task.service == id) {
        task.is_replaced |= task.slot > spec.replicas;
    }
    if let Some(service) = state.services.get_mut(&id) {
        service.previous = Some((
            Box::new(std::mem::replace(&mut service.spec, spec)),
            std::mem::replace(&mut service.spec_version, version),
        ));
        service.version = version;
        service.deployed_version = version;
        service.updated = now;
        service.failures.clear();
    }
    swarm::updater::begin(state, &id, now);
    // A reconciliation that is already pending may have no alarm.
    swarm::tasks::wake_at(world, swarm, &id, now + swarm::SOON);
    swarm::soon(world, swarm, now);
    Ok(id)
}

/// Swaps the specification of a service with its previous one, and returns its id.
pub fn roll_back(
    world: &mut World,
    swarm: usize,
    text: &str,
    now: Duration,
) -> Result<String, EngineError> {
    let service = world.swarm(swarm).find_service(text)?;
    let id = service.id.clone();
    if service.previous.is_none() {
        let text = format!(
            "rpc error: code = FailedPrecondition desc = service {id} does not have a previous spec"
        );
        return Err(EngineError::new(400, text));
    }
    swarm::updater::roll_back(world.swarm_mut(swarm), &id, None, now);
    swarm::at(world, swarm, now + swarm::SOON);
    Ok(id)
}

/// Returns a registry token that no earlier write has stored.
pub fn new_token(world: &World, swarm: usize) -> u64 {
    world.swarm(swarm).version + 1
}

/// Returns the swarm that has a leader and this service.
fn swarm_of(world: &World, service: &str) -> Option<usize> {
    let mut swarms = world.engines.swarms.iter();
    swarms.rposition(|swarm| swarm.leader.is_some() && swarm.find_service(service).is_ok())
}

fn deploy(
    world: &mut World,
    service: &str,
    spec: &Spec,
    token: Token,
    now: Duration,
) -> Option<String> {
    let swarm = swarm_of(world, service)?;
    let new_token = new_token(world, swarm);
    let change = |stored: &mut Spec| {
        *stored = Spec {
            force: stored.force,
            token: match token {
                Token::Kept => stored.token,
                Token::New => new_token,
            },
            ..spec.clone()
        };
    };
    update(world, swarm, service, change, now).ok()
}

/// The registry token of a deployment.
#[derive(Clone, Copy)]
enum Token {
    Kept,
    New,
}

impl Fleet {
    /// Returns the specification of a service, if its swarm has a leader.
    pub fn service_spec(&self, service: &str) -> Option<Spec> {
        enter(self, |world, _| {
            let found = world.swarm(swarm_of(world, service)?).find_service(service);
            Some(found.ok()?.spec.clone())
        })
    }

    /// Replaces the whole specification of a service, as `docker stack deploy` does. Only
    /// `ForceUpdate` and the registry token stay.
    ///
    /// Returns whether it has succeeded, which requires the service and a leader.
    pub fn deploy(&self, service: &str, spec: &Spec) -> bool {
        enter(self, |world, now| {
            deploy(world, service, spec, Token::Kept, now)
        })
        .is_some()
    }

    /// Like [`Fleet::deploy`], but stores a new token, as `--with-registry-auth` does in many CI jobs.
    pub fn deploy_with_token(&self, service: &str, spec: &Spec) -> bool {
        enter(self, |world, now| {
            deploy(world, service, spec, Token::New, now)
        })
        .is_some()
    }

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
