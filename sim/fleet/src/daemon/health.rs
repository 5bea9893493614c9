//! Runs the health checks of containers. Probes have no timeout, and their output is discarded.

use std::time::Duration;

use super::process::{self, ExecOptions};
use super::swarm::tasks;
use crate::engine::container::{Container, Status};
use crate::engine::health::Health;
use crate::engine::process::PendingProcess;
use crate::engine::queue::Event;
use crate::ids::HostId;
use crate::world::World;

const DEFAULT_INTERVAL: Duration = Duration::from_secs(30);

/// Begins to check a container that has just started, if it has a health check.
pub(super) fn start(world: &mut World, host: HostId, id: &str, now: Duration) {
    if let Some(container) = world.engine_mut(host).containers.get_mut(id)
        && container.spec.health.command().is_some()
    {
        container.state.health = Some(Health::default());
        schedule(world, host, id, now);
    }
}

/// Starts a probe that is due.
pub(super) fn probe(world: &mut World, host: HostId, id: &str, run: u32, now: Duration) {
    let Some(container) = in_run(world, host, id, run) else {
        return;
    };
    let check = &container.spec.health;
    if !check.can_fail() {
        return probed(world, host, id, run, 0, now);
    }
    let words = ["/bin/sh", "-c", check.command().unwrap_or_default()];
    let asked = ExecOptions {
        words: words.map(str::to_owned).into(),
        ..ExecOptions::default()
    };
    let Ok(Ok(program)) = process::program(world, host, id, asked, now) else {
        // The image has no shell.
        return probed(world, host, id, run, 1, now);
    };
    world.engines.pending_processes.push(PendingProcess {
        host,
        container: id.to_owned(),
        run,
        program,
        attached: None,
        is_open: false,
        is_probe: true,
    });
}

/// Records the exit status of a probe. Only the swarm acts on it: a plain container keeps running.
pub(super) fn probed(
    world: &mut World,
    host: HostId,
    id: &str,
    run: u32,
    status: u8,
    now: Duration,
) {
    let Some(container) = in_run(world, host, id, run) else {
        return;
    };
    let started = container.state.started.unwrap_or_default();
    let health = container.state.health.get_or_insert_default();
    let was_unhealthy = health.is_unhealthy;
    health.add(&container.spec.health, status, started, now);
    let has_failed = health.is_unhealthy && !was_unhealthy;
    let task = container.task.clone();
    if container.spec.health.can_fail() {
        schedule(world, host, id, now);
    }
    match task {
        Some(task) if status == 0 => tasks::passed_check(world, host, &task, now),
        Some(_) if has_failed => tasks::stop_unhealthy(world, host, id, run, now),
        None if has_failed => world.engine_mut(host).note_failure(id, now),
        _ => {}
    }
}

fn schedule(world: &mut World, host: HostId, id: &str, now: Duration) {
    let Some(container) = world.engine(host).containers.get(id) else {
        return;
    };
    let at = now + container.spec.health.interval.unwrap_or(DEFAULT_INTERVAL);
    let event = Event::Probe {
        host,
        container: id.to_owned(),
        run: container.state.run,
    };
    if container.spec.health.can_fail() {
        world.engines.alarms.push(at);
    }
    world.engines.queue.put(at, event);
}

/// Returns a container, unless this run of it has ended.
fn in_run<'w>(world: &'w mut World, host: HostId, id: &str, run: u32) -> Option<&'w mut Container> {
    let container = world.engine_mut(host).containers.get_mut(id)?;
    let has_process = matches!(container.state.status, Status::Running | Status::Paused);
    (has_process && container.state.run == run).then_some(container)
}
