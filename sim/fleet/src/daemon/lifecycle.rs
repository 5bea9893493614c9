//! The container lifecycle: create, start, stop, kill, pause and remove.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;

use super::container::{change, find};
use super::disk::{cannot, disk};
use super::mke::{actors, serve};
use super::swarm::service;
use super::{health, process, runtime, shutdown, volume};
use crate::daemon::mke::{etcd, kubelet};
use crate::engine::container::{Container, MountKind, Restart, Spec, State, Status, Stream};
use crate::engine::image::{Behaviour, Reference};
use crate::engine::queue::Event;
use crate::engine::swarm::node::Availability;
use crate::engine::{Volume, build, mount_info, names};
use crate::ids::HostId;
use crate::process::Signal;
use crate::world::World;

/// The default grace period between SIGTERM and SIGKILL.
pub const GRACE: Duration = Duration::from_secs(10);

/// How long a process that handles SIGTERM takes to exit.
const ENDING: Duration = Duration::from_millis(300);

/// Creates a container, and returns its id.
pub fn create(
    world: &mut World,
    host: HostId,
    name: Option<&str>,
    spec: Spec,
    now: Duration,
) -> Result<String, EngineError> {
    let engine = world.engine(host);
    let Some(local) = engine.images.find(&spec.image) else {
        let shown = Reference::parse(&spec.image);
        let shown = shown.map_or_else(|_| spec.image.clone(), |name| name.to_string());
        return Err(EngineError::new(404, format!("No such image: {shown}")));
    };
    let image_id = local.image.id.clone();
    let mut labels = local.image.labels.clone();
    labels.extend(spec.labels);
    let health = spec.health.or(&local.image.health);
    let mut spec = Spec {
        labels,
        health,
        ..spec
    };
    let id = match name {
        // Such a container only tests the runtime, which must not shift the random choices of a seed.
        Some(name) if local.image.is_empty() => {
            names::sha256(format!("{name} {} {now:?}", host.0).as_bytes())
        }
        _ => names::hex(&mut world.rng, 32),
    };
    let name = match name {
        Some(name) => check_name(world, host, name)?,
        None => free_name(world, host),
    };
    for mount in &mut spec.mounts {
        if mount.kind == MountKind::Volume {
            if mount.source.is_empty() {
                mount.source = names::hex(&mut world.rng, 32);
            }
            let volume = Volume {
                name: mount.source.clone(),
                labels: BTreeMap::new(),
                created: now,
                is_anonymous: mount.source.len() == 64,
                options: Default::default(),
            };
            volume::create(world, host, volume, now)?;
        }
    }
    let kept = disk(world, host, now).keep_container(&id);
    kept.map_err(|errno| {
        let root = &world.engine(host).settings.data_root;
        let path = format!("mkdir {root}/overlay2/{id}");
        EngineError::new(500, cannot(&path, errno))
    })?;
    let container = Container {
        id: id.clone(),
        name,
        image_id,
        spec,
        created: now,
        state: State::default(),
        log: Vec::new(),
        task: None,
        inside: None,
    };
    world
        .engine_mut(host)
        .containers
        .insert(id.clone(), container);
    world.touch(host);
    Ok(id)
}

fn check_name(world: &World, host: HostId, name: &str) -> Result<String, EngineError> {
    let name = name.strip_prefix('/').unwrap_or(name);
    let is_good = |one: char| one.is_ascii_alphanumeric() || "_.-".contains(one);
    if name.len() < 2 || !name.chars().all(is_good) || name.starts_with(['.', '-', '_']) {
        return Err(EngineError::new(
            400,
            format!("Invalid container name ({name}), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed"),
        ));
    }
    let containers = world.engine(host).containers.values();
    let holder = containers.into_iter().find(|one| one.name == name);
    match holder {
        None => Ok(name.to_owned()),
        Some(holder) => Err(EngineError::new(
            409,
            format!(
                "Conflict. The container name \"/{name}\" is already in use by container \"{}\". \
                 You have to remove (or rename) that container to be able to reuse that name.",
                holder.id
            ),
        )),
    }
}

fn free_name(world: &mut World, host: HostId) -> String {
    loop {
        let name = names::container_name(&mut world.rng);
        if check_name(world, host, &name).is_ok() {
            return name;
        }
    }
}

/// Renames a container.
pub fn rename(world: &mut World, host: HostId, text: &str, name: &str) -> Result<(), EngineError> {
    let found = find(world, host, text)?;
    let id = found.id.clone();
    let name = check_name(world, host, name)?;
    change(world, host, &id, |container| container.name = name);
    Ok(())
}

/// Starts a container. Does nothing if it is already running.
pub fn start(
    world: &mut World,
    host: HostId,
    text: &str,
    now: Duration,
) -> Result<(), EngineError> {
    let container = find(world, host, text)?;
    let id = container.id.clone();
    match container.state.status {
        Status::Running => return Ok(()),
        Status::Paused => {
            return Err(EngineError::new(
                409,
                "cannot start a paused container, try unpause instead",
            ));
        }
        Status::Created | Status::Restarting | Status::Exited => {}
    }
    let image = container.image_id.clone();
    let planned = attach(world, host, container, now)
        .and_then(|()| volume::check_devices(world, host, container))
        .and_then(|()| free_ports(world, host, &id, now));
    process::renew_names(world, host, &id, now);
    let planned = planned
        .and_then(|()| runtime::check(world, host, &id))
        .and_then(|()| process::plan(world, host, &id, now));
    let program = planned.inspect_err(|refusal| {
        change(world, host, &id, |container| {
            container.state.exit_code = refusal_status(&refusal.message);
            refusal.message.clone_into(&mut container.state.error);
        });
    })?;
    disk(world, host, now).keep_host_name(&id);
    let spec = &find(world, host, &id)?.spec;
    let mounts = mount_info::of_new_container(&world.hosts[host.0].files, spec);
    change(world, host, &id, |container| {
        let state = &mut container.state;
        state.mount_info = mounts;
        state.status = Status::Running;
        state.started = Some(now);
        state.was_stopped = false;
        state.exits_at = None;
        state.exit_code = 0;
        state.error.clear();
        state.run += 1;
    });
    let behaviour = world
        .engine(host)
        .images
        .find(&image)
        .map_or(Behaviour::LongRunning, |local| local.image.behaviour);
    match program {
        Some(program) => process::launch(world, host, &id, program),
        None => run(world, host, &id, behaviour, now),
    }
    health::start(world, host, &id, now);
    Ok(())
}

/// Returns the exit status for a start error. As in a shell, it is 127 if the program is missing, and 126
/// if it is not executable (`docker run`, "Exit status").
pub fn refusal_status(message: &str) -> u8 {
    let has = |text: &str| message.contains(text);
    match has("executable file not found") || has("no such file or directory") {
        true => 127,
        false if has("permission denied") || has("is a directory") => 126,
        false => 128,
    }
}

/// Fails for a container on an overlay network of a drained node: the attachment is a task, which
/// such a node does not get. It also fails shortly after the drain (both seen with Docker 26.1).
fn attach(
    world: &World,
    host: HostId,
    container: &Container,
    now: Duration,
) -> Result<(), EngineError> {
    let Some(own) = &world.engine(host).membership else {
        return Ok(());
    };
    let swarm = world.swarm(own.swarm);
    let node = swarm.nodes.get(&own.node);
    let mut networks = swarm
        .managers()
        .filter_map(|one| world.engine(one.host).networks.get(&container.spec.network));
    let Some(node) = node.filter(|_| networks.any(|network| network.driver == "overlay")) else {
        return Ok(());
    };
    if node.availability == Availability::Drain {
        let text = "attaching to network failed, make sure your network options are correct and \
                    check manager logs: context deadline exceeded";
        return Err(EngineError::new(500, text));
    }
    if now < node.attaches_at {
        return Err(EngineError::new(
            404,
            format!("network {} not found", container.spec.network),
        ));
    }
    Ok(())
}

/// Fails if another container or an MKE controller already uses a port that the container publishes.
fn free_ports(world: &mut World, host: HostId, id: &str, now: Duration) -> Result<(), EngineError> {
    let container = find(world, host, id)?;
    let name = container.name.clone();
    let others = world.engine(host).containers.values();
    let others = others.filter(|one| one.id != id && one.state.status.is_alive());
    let taken: Vec<&String> = others
        .flat_map(|one| one.spec.ports.iter().map(|(outer, _)| outer))
        .collect();
    let wanted = || container.spec.ports.iter().map(|(outer, _)| outer);
    let of_controllers = serve::ports(world, host, now);
    let mut of_controllers = of_controllers.iter().map(u16::to_string);
    let why = if let Some(port) = wanted().find(|port| taken.contains(port)) {
        format!("Bind for 0.0.0.0:{port} failed: port is already allocated")
    } else if let Some(port) = of_controllers.find(|port| wanted().any(|one| one == port)) {
        format!(
            "Error starting userland proxy: listen tcp4 0.0.0.0:{port}: bind: address already in use"
        )
    } else {
        return Ok(());
    };
    let endpoint = names::hex(&mut world.rng, 32);
    Err(EngineError::new(
        500,
        format!(
            "driver failed programming external connectivity on endpoint {name} ({endpoint}): {why}"
        ),
    ))
}

/// Starts the built-in behaviour of a container's image.
fn run(world: &mut World, host: HostId, id: &str, behaviour: Behaviour, now: Duration) {
    match behaviour {
        Behaviour::Mke => {
            kubelet::start(world, host, id, now);
            etcd::store_authorities(world, host, id, now);
            actors::launch(world, host, id, false, now);
        }
        Behaviour::Msr => actors::launch(world, host, id, true, now),
        Behaviour::LongRunning => {}
        Behaviour::Greets => {
            print(world, host, id, now, Stream::Out, GREETING);
            end_after(world, host, id, Duration::from_millis(50), 0, now);
        }
        // These images always run a program, which `process::launch` starts.
        Behaviour::Shell => {}
    }
}

/// The first lines that the real `hello-world` image prints.
const GREETING: &str = "\nHello from Docker!\nThis message shows that your installation appears to \
                        be working correctly.\n";

fn print(world: &mut World, host: HostId, id: &str, now: Duration, stream: Stream, text: &str) {
    change(world, host, id, |container| {
        for line in text.trim_end_matches('\n').split('\n') {
            container.print(now, stream, line);
        }
    });
}

fn end_after(
    world: &mut World,
    host: HostId,
    id: &str,
    after: Duration,
    status: u8,
    now: Duration,
) {
    let Some(container) = world.engine(host).containers.get(id) else {
        return;
    };
    let event = Event::Ended {
        host,
        container: id.to_owned(),
        run: container.state.run,
        status,
    };
    world.engines.queue.put(now + after, event);
}

/// Records that the process of a container has exited, and applies the restart policy.
pub(crate) fn ended(
    world: &mut World,
    host: HostId,
    id: &str,
    run: u32,
    status: u8,
    now: Duration,
) {
    let Some(container) = world.engine(host).containers.get(id) else {
        return;
    };
    if container.state.run != run || !container.state.status.is_alive() {
        return;
    }
    if container.state.status == Status::Paused {
        // Defer the exit until the container is unpaused.
        let event = Event::Ended {
            host,
            container: id.to_owned(),
            run,
            status,
        };
        world.engines.queue.put(now + Duration::from_secs(1), event);
        return;
    }
    if container.state.was_stopped {
        service::note_interruption(world, host, id, now);
    } else {
        world.engine_mut(host).note_failure(id, now);
    }
    shutdown::note(world, host, id, status, now);
    process::kill_all(world, host, id);
    if status == 0 {
        kubelet::stop(world, host, id, now);
    }
    actors::drop_actor(world, host, id);
    let task = container_task(world, host, id);
    let again = change(world, host, id, |container| {
        let state = &mut container.state;
        state.status = Status::Exited;
        state.finished = Some(now);
        state.exit_code = status;
        let again = match container.spec.restart {
            _ if state.was_stopped => false,
            Restart::No => false,
            Restart::Always | Restart::UnlessStopped => true,
            Restart::OnFailure(times) => status != 0 && (times == 0 || state.restarts < times),
        };
        if again {
            state.status = Status::Restarting;
            state.restarts += 1;
        }
        let wait = Duration::from_millis(100) * 2_u32.pow(state.restarts.min(9));
        again.then(|| wait.min(Duration::from_secs(60)))
    });
    if let Some(Some(wait)) = again {
        let event = Event::Restart {
            host,
            container: id.to_owned(),
            run,
        };
        world.engines.queue.put(now + wait, event);
        return;
    }
    if let Some(task) = task {
        service::container_ended(world, host, &task, status, now);
    }
    let removes_itself = world.engine(host).containers.get(id);
    if removes_itself.is_some_and(|one| one.spec.removes_itself) {
        forget(world, host, id, true, now);
    }
}

fn container_task(world: &World, host: HostId, id: &str) -> Option<String> {
    world.engine(host).containers.get(id)?.task.clone()
}

/// Returns how long a container takes to exit after SIGTERM, at most `grace`.
pub fn time_to_end(world: &World, host: HostId, id: &str, grace: Duration) -> Duration {
    let Some(container) = world.engine(host).containers.get(id) else {
        return Duration::ZERO;
    };
    match (container.state.status, shutdown::time_needed(container)) {
        (Status::Created | Status::Exited | Status::Restarting, _) => Duration::ZERO,
        (_, Some(needed)) => needed.min(grace),
        // PID 1 ignores SIGTERM unless it installs a handler.
        _ if process::is_program(world, host, id)
            && !process::catches(world, host, id, Signal::TERM) =>
        {
            grace
        }
        _ => ENDING.min(grace),
    }
}

/// Terminates a container with the given exit status.
///
/// Takes effect immediately. For a graceful stop, the caller first waits for [`time_to_end`].
pub fn end(
    world: &mut World,
    host: HostId,
    text: &str,
    status: u8,
    now: Duration,
) -> Result<(), EngineError> {
    let container = find(world, host, text)?;
    let (id, run) = (container.id.clone(), container.state.run);
    let is_alive = container.state.status.is_alive();
    change(world, host, &id, |container| {
        container.state.was_stopped = true;
        if container.state.status.is_alive() {
            container.state.status = Status::Running;
        }
    });
    if is_alive {
        ended(world, host, &id, run, status, now);
    }
    Ok(())
}

/// Sends a signal to a container, as `docker kill` does.
pub fn kill(
    world: &mut World,
    host: HostId,
    text: &str,
    signal: u8,
    now: Duration,
) -> Result<(), EngineError> {
    let missing = |found: EngineError| {
        let message = format!("Cannot kill container: {text}: {}", found.message);
        EngineError::new(404, message)
    };
    let container = find(world, host, text).map_err(missing)?;
    if !container.state.status.is_alive() {
        let message = format!(
            "cannot kill container: {text}: container {} is not running",
            container.id
        );
        return Err(EngineError::new(409, message));
    }
    let id = container.id.clone();
    if signal != 9 && process::is_program(world, host, &id) {
        process::signal(world, host, &id, signal);
        return Ok(());
    }
    match signal {
        // Built-in services survive the reload signals SIGHUP, SIGUSR1 and SIGUSR2.
        1 | 10 | 12 => Ok(()),
        9 => end(world, host, &id, 137, now),
        15 => end(world, host, &id, exit_by_term(world, host, &id), now),
        other => end(world, host, &id, 128_u8.saturating_add(other), now),
    }
}

/// Returns the exit status after a graceful stop: 137 for a program that ignores SIGTERM and must be
/// killed, or that needs more than [`GRACE`], and otherwise 0, as for MKE.
pub fn exit_by_term(world: &World, host: HostId, id: &str) -> u8 {
    if let Some(container) = world.engine(host).containers.get(id)
        && let Some(needed) = shutdown::time_needed(container)
    {
        return if needed <= GRACE { 0 } else { 137 };
    }
    let listens =
        !process::is_program(world, host, id) || process::catches(world, host, id, Signal::TERM);
    if listens { 0 } else { 137 }
}

/// Pauses a container if `holds` is set, and otherwise unpauses it.
pub fn pause(
    world: &mut World,
    host: HostId,
    text: &str,
    holds: bool,
    now: Duration,
) -> Result<(), EngineError> {
    let container = find(world, host, text)?;
    let id = container.id.clone();
    match (container.state.status, holds) {
        (Status::Running, true) => {
            change(world, host, &id, |one| one.state.status = Status::Paused);
            process::signal_all(world, host, &id, Signal::STOP);
            Ok(())
        }
        (Status::Paused, false) => {
            change(world, host, &id, |one| one.state.status = Status::Running);
            process::signal_all(world, host, &id, Signal::CONT);
            actors::resume(world, host, &id, now);
            Ok(())
        }
        (Status::Paused, true) => Err(EngineError::new(
            409,
            format!("Container {id} is already paused"),
        )),
        (_, true) => Err(EngineError::new(
            409,
            format!("Container {id} is not running"),
        )),
        (_, false) => Err(EngineError::new(
            500,
            format!("Container {id} is not paused"),
        )),
    }
}

/// Removes a container.
pub fn remove(
    world: &mut World,
    host: HostId,
    text: &str,
    how: Removal,
    now: Duration,
) -> Result<(), EngineError> {
    let container = find(world, host, text)?;
    let (id, status) = (container.id.clone(), container.state.status);
    if status.is_alive() {
        if !how.is_forced {
            let (state, advice) = match status {
                Status::Paused => ("paused", "Unpause and then stop the container"),
                _ => ("running", "Stop the container"),
            };
            if build::major(&world.engine(host).version) < 25 {
                let advice = match status {
                    Status::Paused => "Unpause and then stop",
                    _ => "Stop",
                };
                return Err(EngineError::new(
                    409,
                    format!(
                        "You cannot remove a {state} container {id}. {advice} the container before \
                         attempting removal or force remove"
                    ),
                ));
            }
            return Err(EngineError::new(
                409,
                format!(
                    "cannot remove container \"/{}\": container is {state}: {} before \
                     removing or force remove",
                    container.name,
                    advice.to_lowercase()
                ),
            ));
        }
        end(world, host, &id, 137, now)?;
    }
    forget(world, host, &id, how.with_volumes, now);
    Ok(())
}

/// The options for removing a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Removal {
    /// Whether to kill the container if it is running.
    pub is_forced: bool,
    /// Whether to remove its anonymous volumes.
    pub with_volumes: bool,
}

fn forget(world: &mut World, host: HostId, id: &str, with_volumes: bool, now: Duration) {
    actors::drop_actor(world, host, id);
    process::kill_all(world, host, id);
    let Some(container) = world.engine_mut(host).containers.remove(id) else {
        return;
    };
    if let Some(inside) = container.inside {
        world.nested_hosts.remove(inside);
    }
    disk(world, host, now).forget_container(id);
    world.touch(host);
    if with_volumes {
        for mount in container.spec.mounts {
            let volumes = &world.engine(host).volumes;
            if volumes
                .get(&mount.source)
                .is_some_and(|one| one.is_anonymous)
            {
                // The volume stays if another container uses it.
                let _ = volume::remove(world, host, &mount.source, true, now);
            }
        }
    }
}
