//! Access to engine state: processes due events before each operation, and spawns new processes after it.

use std::sync::MutexGuard;
use std::time::Duration;

use super::mke::{self, actors};
use super::swarm::{membership, raft, reconcile, tasks};
use super::{health, lifecycle, links};
use crate::engine::container::{Status, Stream};
use crate::engine::process::{Attached, PendingProcess};
use crate::engine::queue::Event;
use crate::handle::Fleet;
use crate::ids::HostId;
use crate::process::Pid;
use crate::stream::{Reader, Writer, pipe, take_lines};
use crate::world::World;

/// The chunk size for reading the output of a process.
const PIECE: usize = 64 << 10;

/// Locks the world, processes all due events, and then runs `work`.
pub fn enter<T>(fleet: &Fleet, work: impl FnOnce(&mut World, Duration) -> T) -> T {
    let (mut world, now) = open(fleet);
    let result = work(&mut world, now);
    close(fleet, world, now);
    result
}

fn open(fleet: &Fleet) -> (MutexGuard<'_, World>, Duration) {
    let now = fleet.elapsed();
    let mut world = fleet.lock();
    world.engines.epoch = fleet.epoch();
    catch_up(&mut world, now);
    (world, now)
}

fn close(fleet: &Fleet, mut world: MutexGuard<'_, World>, now: Duration) {
    settle(&mut world, now);
    debug_assert!(
        raft::is_settled(&world, now),
        "a change was not told to the swarms"
    );
    let pending_processes = std::mem::take(&mut world.engines.pending_processes);
    let alarms = std::mem::take(&mut world.engines.alarms);
    drop(world);
    for at in alarms.into_iter().filter(|at| *at > now) {
        let fleet = fleet.clone();
        tokio::spawn(async move {
            tokio::time::sleep(at - now).await;
            enter(&fleet, |_, _| ());
        });
    }
    for birth in pending_processes {
        if birth.is_probe {
            begin_probe(fleet, birth);
        } else {
            begin(fleet, birth);
        }
    }
}

/// Processes all due events, in order.
pub(crate) fn catch_up(world: &mut World, now: Duration) {
    while let Some((at, event)) = world.engines.queue.take(now) {
        happen(world, event, at);
        settle(world, at);
    }
}

/// Wakes the MKE agents of hosts that a change affects, and updates the interfaces of changed engines.
pub(crate) fn settle(world: &mut World, now: Duration) {
    for (host, has_changed) in std::mem::take(&mut world.engines.touched) {
        actors::wake(world, host, now);
        if has_changed {
            links::look(world, host, now);
        }
    }
}

fn happen(world: &mut World, event: Event, now: Duration) {
    match event {
        Event::Step {
            host,
            container,
            run,
        } => mke::step(world, host, &container, run, now),
        Event::Ended {
            host,
            container,
            run,
            status,
        } => lifecycle::ended(world, host, &container, run, status, now),
        Event::Restart {
            host,
            container,
            run,
        } => restart(world, host, &container, run, now),
        Event::Probe {
            host,
            container,
            run,
        } => health::probe(world, host, &container, run, now),
        Event::Gone { host, container } => {
            let how = lifecycle::Removal {
                is_forced: true,
                with_volumes: true,
            };
            // The container may already have been removed.
            let _ = lifecycle::remove(world, host, &container, how, now);
        }
        Event::Join { host } => membership::go_on(world, host, now),
        Event::Task { swarm, task } => tasks::go_on(world, swarm, &task, now),
        Event::Reconcile { swarm } => reconcile::run(world, swarm, now),
        Event::Members { swarm } => raft::look_at(world, swarm, now),
    }
}

fn restart(world: &mut World, host: HostId, id: &str, run: u32, now: Duration) {
    let engine = world.engine(host);
    let is_due = engine.containers.get(id).is_some_and(|one| {
        one.state.run == run && one.state.status == crate::engine::container::Status::Restarting
    });
    if engine.is_running && is_due {
        // There is no client to report a failed restart to.
        let _ = lifecycle::start(world, host, id, now);
    }
}

/// Spawns a probe of a health check. The world must not be locked.
fn begin_probe(fleet: &Fleet, probe: PendingProcess) {
    let streams = Attached {
        stdin: Reader::null(),
        stdout: Writer::null(),
        stderr: Writer::null(),
    };
    let launch = probe.program.launch(fleet, Pid(0), streams);
    let fleet = fleet.clone();
    tokio::spawn(async move {
        let status = launch.finish().await.status();
        enter(&fleet, |world, now| {
            health::probed(world, probe.host, &probe.container, probe.run, status, now);
        });
    });
}

/// Spawns the main process of a container. The world must not be locked.
pub(crate) fn begin(fleet: &Fleet, birth: PendingProcess) {
    let (stdout, out) = pipe();
    let (stderr, error) = pipe();
    let attached = birth.attached;
    let (held, open) = pipe();
    let stdin = match &attached {
        Some(one) => one.stdin.clone(),
        None if birth.is_open => open,
        None => Reader::null(),
    };
    let streams = Attached {
        stdin,
        stdout,
        stderr,
    };
    let whose = ContainerHandle {
        fleet: fleet.clone(),
        host: birth.host,
        container: birth.container,
    };
    let (to_out, to_error) = match attached {
        Some(one) => (Some(one.stdout), Some(one.stderr)),
        None => (None, None),
    };
    let inside = birth.program.inside;
    let child = birth.program.launch(fleet, Pid(0), streams).start();
    let run = birth.run;
    tokio::spawn(async move {
        let watch = async {
            let (ended, owed) = child.wait().await;
            drop(held);
            tokio::time::sleep(owed).await;
            // When PID 1 exits, all other processes of the container are killed.
            whose
                .fleet
                .host(inside, |machine| machine.processes.kill_all());
            ended.status()
        };
        let (status, (), ()) = tokio::join!(
            watch,
            whose.keep(out, Stream::Out, to_out),
            whose.keep(error, Stream::Error, to_error),
        );
        enter(&whose.fleet, |world, now| {
            lifecycle::ended(world, whose.host, &whose.container, run, status, now);
        });
        whose.restart_in_time().await;
    });
}

struct ContainerHandle {
    fleet: Fleet,
    host: HostId,
    container: String,
}

impl ContainerHandle {
    /// Copies an output stream to the container's log and to the attached client.
    async fn keep(&self, from: Reader, stream: Stream, to: Option<Writer>) {
        let mut to = to;
        let mut rest: Vec<u8> = Vec::new();
        loop {
            let piece = from.read(PIECE).await.unwrap_or_default();
            if let Some(writer) = &to
                && writer.write(&piece).await.is_err()
            {
                // The client has detached.
                to = None;
            }
            self.log(stream, &take_lines(&mut rest, &piece));
            if piece.is_empty() {
                return;
            }
        }
    }

    fn log(&self, stream: Stream, text: &str) {
        let now = self.fleet.elapsed();
        self.fleet.world(|world| {
            let containers = &mut world.engine_mut(self.host).containers;
            if let Some(container) = containers.get_mut(&self.container) {
                for line in text.split_inclusive('\n') {
                    container.print_part(now, stream, line);
                }
            }
            world.engines.changes.notify_waiters();
        });
    }

    /// If the container is about to restart, waits for the next event and processes it. Events run lazily,
    /// and no other caller may come along to trigger them.
    async fn restart_in_time(&self) {
        let wait = self.fleet.world(|world| {
            let container = world.engine(self.host).containers.get(&self.container);
            let waits = container.is_some_and(|one| one.state.status == Status::Restarting);
            world.engines.changes.notify_waiters();
            waits.then(|| world.engines.queue.next())?
        });
        if let Some(at) = wait {
            tokio::time::sleep(at.saturating_sub(self.fleet.elapsed())).await;
            enter(&self.fleet, |_, _| ());
        }
    }
}
