//! Starts and stops swarm tasks on their nodes.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;
use rand::RngExt as _;

use crate::daemon::{container, lifecycle, process, pull, shutdown, swarm};
use crate::engine::container::{Mount, MountKind, Restart, Spec};
use crate::engine::image::Reference;
use crate::engine::queue::Event;
use crate::engine::swarm::node::Availability;
use crate::engine::swarm::service::{SLOT, Service, Task, TaskState};
use crate::ids::HostId;
use crate::process::Signal;
use crate::world::World;

fn change(world: &mut World, swarm: usize, id: &str, state: TaskState, now: Duration) {
    if let Some(task) = world.swarm_mut(swarm).tasks.get_mut(id) {
        task.state = state;
        task.since = now;
    }
}

/// Returns the host of a task, if its engine is running and reachable in the swarm.
fn host_of(world: &World, swarm: usize, task: &Task) -> Option<HostId> {
    let node = world.swarm(swarm).nodes.get(task.node.as_ref()?)?;
    let is_member =
        world.engine(node.host).membership.is_some() && world.engine(node.host).is_running;
    (is_member && node.silent_since.is_none()).then_some(node.host)
}

/// Advances a task by one step: pull the image, create the container, or start it.
pub(crate) fn go_on(world: &mut World, swarm: usize, id: &str, now: Duration) {
    let state = world.swarm(swarm);
    let Some(task) = state.tasks.get(id).cloned() else {
        return;
    };
    if task.state.is_over() || task.state == TaskState::Running {
        return;
    }
    if !state.services.contains_key(&task.service) {
        change(world, swarm, id, TaskState::Shutdown, now);
        return;
    }
    let Some(host) = host_of(world, swarm, &task) else {
        // The node is unreachable. Retry until it recovers.
        later(world, swarm, id, now + Duration::from_secs(2));
        return;
    };
    match task.state {
        TaskState::Assigned => prepare(world, swarm, host, &task, now),
        TaskState::Preparing => make(world, swarm, host, &task, now),
        TaskState::Starting => start(world, swarm, host, &task, now),
        _ => {}
    }
}

/// Starts the container of a task. With a health check, the task stays `starting`.
fn start(world: &mut World, swarm: usize, host: HostId, task: &Task, now: Duration) {
    let id = task.container.as_deref().unwrap_or_default();
    // The task fails if its container has been removed in the meantime.
    if let Err(mut refusal) = lifecycle::start(world, host, id, now) {
        refusal.message.insert_str(0, "starting container failed: ");
        return fail(world, swarm, &task.id, TaskState::Failed, &refusal, now);
    }
    world.swarm_mut(swarm).note_start(task, host, now);
    let container = world.engine(host).containers.get(id);
    if container.is_some_and(|one| one.state.health.is_none()) {
        passed_check(world, host, &task.id, now);
    }
}

/// Moves a task from `starting` to `running`.
pub(crate) fn passed_check(world: &mut World, host: HostId, id: &str, now: Duration) {
    let Some(swarm) = world.engine(host).membership.as_ref().map(|one| one.swarm) else {
        return;
    };
    let state = world.swarm_mut(swarm);
    let task = state
        .tasks
        .get(id)
        .filter(|one| one.state == TaskState::Starting);
    let Some(service) = task.and_then(|one| state.services.get_mut(&one.service)) else {
        return;
    };
    if let Some(update) = service.update.as_mut().filter(|one| one.is_active()) {
        if let Some(runs_since) = update.monitored.get_mut(id) {
            *runs_since = Some(now);
        }
        swarm::soon(world, swarm, now);
    }
    change(world, swarm, id, TaskState::Running, now);
}

/// Stops the container of a task that has become unhealthy. Its exit status decides the state of the
/// task, so a server that handles SIGTERM ends as `complete`, without an error.
pub(crate) fn stop_unhealthy(world: &mut World, host: HostId, id: &str, run: u32, now: Duration) {
    let (wait, status) = if process::is_program(world, host, id) {
        process::signal(world, host, id, Signal::TERM.0);
        (lifecycle::GRACE, 137)
    } else {
        (lifecycle::time_to_end(world, host, id, lifecycle::GRACE), 0)
    };
    let container = id.to_owned();
    let event = Event::Ended {
        host,
        container,
        run,
        status,
    };
    world.engines.queue.put(now + wait, event);
    world.engines.alarms.push(now + wait);
}

pub(super) fn later(world: &mut World, swarm: usize, id: &str, at: Duration) {
    let task = id.to_owned();
    world.engines.queue.put(at, Event::Task { swarm, task });
    if let Some(service) = world
        .swarm(swarm)
        .tasks
        .get(id)
        .map(|task| task.service.clone())
    {
        wake_at(world, swarm, &service, at);
    }
}

/// Has the events up to `at` processed on time, if the tasks of a service run a program of the user.
pub(super) fn wake_at(world: &mut World, swarm: usize, service: &str, at: Duration) {
    if world
        .swarm(swarm)
        .services
        .get(service)
        .is_some_and(runs_program)
    {
        world.engines.alarms.push(at);
    }
}

/// Like [`wake_at`], for an event that can create tasks of any service. Otherwise, such a task would be
/// `running` from that time on, but its program would start only with the next command.
pub(super) fn wake_all_at(world: &mut World, swarm: usize, at: Duration) {
    if world.swarm(swarm).services.values().any(runs_program) {
        world.engines.alarms.push(at);
    }
}

fn runs_program(service: &Service) -> bool {
    let spec = &service.spec;
    (!spec.arguments.is_empty() || spec.health.can_fail()) && !spec.image.contains("/ucp")
}

/// Moves a task to `preparing` for the duration of the pull. A local image is not pulled again.
fn prepare(world: &mut World, swarm: usize, host: HostId, task: &Task, now: Duration) {
    let has_image = world.engine(host).images.find(&task.image).is_some();
    let quick = Duration::from_millis(200);
    let wait = if has_image {
        quick
    } else {
        match Reference::parse(&task.image) {
            Ok(reference) => pull::plan(world, host, &reference, None).took(),
            Err(_) => quick,
        }
    };
    change(world, swarm, &task.id, TaskState::Preparing, now);
    later(world, swarm, &task.id, now + wait);
}

/// Creates the container of a task.
fn make(world: &mut World, swarm: usize, host: HostId, task: &Task, now: Duration) {
    if world.engine(host).images.find(&task.image).is_none()
        && let Ok(reference) = Reference::parse(&task.image)
    {
        // If the pull fails, creating the container fails too, and the task reports that error.
        let _ = pull::at_once(world, host, &reference, None, now);
    }
    let name = task.name(&task.spec.name);
    let spec = container_spec(world, swarm, task);
    let made = check_networks(world, host, task)
        .and_then(|()| check_bind_sources(world, host, &spec))
        .and_then(|()| lifecycle::create(world, host, Some(&name), spec, now));
    match made {
        Ok(container) => {
            container::change(world, host, &container, |one| {
                one.task = Some(task.id.clone())
            });
            if let Some(task) = world.swarm_mut(swarm).tasks.get_mut(&task.id) {
                task.container = Some(container);
            }
            change(world, swarm, &task.id, TaskState::Starting, now);
            let wait = Duration::from_millis(world.rng.random_range(400..1_200));
            later(world, swarm, &task.id, now + wait);
        }
        Err(refusal) => {
            fail(world, swarm, &task.id, TaskState::Rejected, &refusal, now);
        }
    }
}

fn check_networks(world: &World, host: HostId, task: &Task) -> Result<(), EngineError> {
    let mut membership = world.engine(host).membership.iter();
    if task.spec.networks.is_empty() || !membership.any(|own| own.has_lost_network) {
        return Ok(());
    }
    let message = "cannot create a swarm scoped network when swarm is not active";
    Err(EngineError::new(500, message))
}

/// Fails if the source of a bind mount is missing. Unlike `docker run --volume`, a task does not create it.
fn check_bind_sources(world: &World, host: HostId, spec: &Spec) -> Result<(), EngineError> {
    let machine = &world.hosts[host.0];
    // A running engine has its socket, even on the minimal hosts of tests.
    let is_missing = |mount: &&Mount| {
        mount.kind == MountKind::Bind
            && mount.source != "/var/run/docker.sock"
            && !machine.files.exists(&mount.source)
    };
    match spec.mounts.iter().find(is_missing) {
        Some(Mount { source, .. }) if machine.windows.is_none() => Err(EngineError::new(
            400,
            format!(
                "invalid mount config for type \"bind\": bind source path does not exist: {source}"
            ),
        )),
        _ => Ok(()),
    }
}

fn fail(
    world: &mut World,
    swarm: usize,
    id: &str,
    state: TaskState,
    refusal: &EngineError,
    now: Duration,
) {
    change(world, swarm, id, state, now);
    if let Some(task) = world.swarm_mut(swarm).tasks.get_mut(id) {
        task.error.clone_from(&refusal.message);
    }
    swarm::schedule::note_failure(world.swarm_mut(swarm), id, now);
    swarm::soon(world, swarm, now);
}

fn container_spec(world: &World, swarm: usize, task: &Task) -> Spec {
    let spec = &task.spec;
    let state = world.swarm(swarm);
    let node = task.node.as_ref().and_then(|id| state.nodes.get(id));
    let mut labels = spec.container_labels.clone();
    labels.extend(BTreeMap::from([
        (
            "com.docker.swarm.node.id".to_owned(),
            task.node.clone().unwrap_or_default(),
        ),
        (
            "com.docker.swarm.service.id".to_owned(),
            task.service.clone(),
        ),
        (
            "com.docker.swarm.service.name".to_owned(),
            spec.name.clone(),
        ),
        ("com.docker.swarm.task".to_owned(), String::new()),
        ("com.docker.swarm.task.id".to_owned(), task.id.clone()),
        (
            "com.docker.swarm.task.name".to_owned(),
            task.name(&spec.name),
        ),
    ]));
    let filled = |text: &String| {
        let host_name = node.map_or("", |node| node.host_name.as_str());
        text.replace("{{.Node.Hostname}}", host_name)
            .replace("{{.Node.ID}}", task.node.as_deref().unwrap_or_default())
            .replace("{{.Service.Name}}", &spec.name)
            .replace(SLOT, &task.slot.unwrap_or_default().to_string())
    };
    let mounts = spec.mounts.iter().map(|mount| Mount {
        source: filled(&mount.source),
        ..mount.clone()
    });
    Spec {
        image: task.image.clone(),
        entrypoint: (!spec.command.is_empty()).then(|| spec.command.clone()),
        command: spec.arguments.clone(),
        environment: spec.environment.iter().map(filled).collect(),
        labels,
        mounts: mounts.collect(),
        network: spec
            .networks
            .first()
            .cloned()
            .unwrap_or_else(|| "default".to_owned()),
        restart: Restart::No,
        health: spec.health.clone(),
        ..Spec::default()
    }
}

/// Ends a task that should not run any more.
pub(crate) fn stop(world: &mut World, swarm: usize, id: &str, now: Duration) {
    note_drain(world, swarm, id, now);
    let Some(task) = world.swarm_mut(swarm).tasks.get_mut(id) else {
        return;
    };
    task.should_run = false;
    let task = task.clone();
    let node = task
        .node
        .as_ref()
        .and_then(|id| world.swarm(swarm).nodes.get(id));
    let is_known = node.is_some();
    let host = host_of(world, swarm, &task);
    if let (Some(host), Some(container)) = (host, task.container.as_deref()) {
        if let Some(ends_at) = shutdown::begin(world, host, container, task.grace, now) {
            // The exit of the container ends the task.
            if let Some(task) = world.swarm_mut(swarm).tasks.get_mut(id) {
                task.ends_at = Some(ends_at);
            }
            let container = container.to_owned();
            let event = Event::Gone { host, container };
            world.engines.queue.put(ends_at, event);
            return;
        }
        let is_gone = !world.engine(host).containers.contains_key(container);
        let outlives = !is_gone && process::is_program(world, host, container);
        if outlives {
            end_in_time(world, host, container, task.grace, now);
        }
        if !is_gone && !outlives {
            let status = lifecycle::exit_by_term(world, host, container);
            // This fails only if the container is already gone.
            let _ = lifecycle::end(world, host, container, status, now);
            let how = lifecycle::Removal {
                is_forced: true,
                with_volumes: true,
            };
            let _ = lifecycle::remove(world, host, container, how, now);
        }
    }
    if host.is_some() || !is_known || task.container.is_none() {
        change(world, swarm, id, TaskState::Shutdown, now);
        swarm::soon(world, swarm, now);
    }
}

/// Records an interruption if the task is about to stop because its node is drained.
fn note_drain(world: &mut World, swarm: usize, id: &str, now: Duration) {
    let state = world.swarm(swarm);
    if let Some(task) = state.tasks.get(id)
        && task.unreported.is_none()
        && host_of(world, swarm, task).is_some()
        && let Some(node) = task.node.as_ref().and_then(|id| state.nodes.get(id))
        && node.availability == Availability::Drain
    {
        world.swarm_mut(swarm).note_interruption(id, now);
    }
}

/// Sends SIGTERM to a container, and schedules its removal within the grace period.
fn end_in_time(world: &mut World, host: HostId, id: &str, grace: Duration, now: Duration) {
    container::change(world, host, id, |one| one.state.was_stopped = true);
    let wait = lifecycle::time_to_end(world, host, id, grace);
    process::signal(world, host, id, Signal::TERM.0);
    let event = Event::Gone {
        host,
        container: id.to_owned(),
    };
    world.engines.queue.put(now + wait, event);
}

/// Ends all tasks of a host that leaves, and removes their containers.
pub(crate) fn clear_host(world: &mut World, host: HostId, swarm: usize, now: Duration) {
    let containers = world.engine(host).containers.values();
    let of_tasks = containers.filter_map(|one| Some((one.id.clone(), one.task.clone()?)));
    for (container, task) in of_tasks.collect::<Vec<_>>() {
        change(world, swarm, &task, TaskState::Shutdown, now);
        let how = lifecycle::Removal {
            is_forced: true,
            with_volumes: true,
        };
        // A forced removal of a container that was just listed cannot fail.
        let _ = lifecycle::remove(world, host, &container, how, now);
    }
}
