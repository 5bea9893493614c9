//! Runs the processes of MKE's containers on a simulated engine.
//!
//! Each process is a state [`Machine`](fake_mke::Machine) of `fake-mke`. Its requests become events, delayed by the
//! durations in `times`. An agent whose view of the engine is unchanged stays dormant until something
//! changes, so idle nodes cost nothing.
//!
//! | module | holds |
//! |---|---|
//! | [`actors`] | starting, waking and removing processes |
//! | [`members`] | the members of each Kubernetes |
//! | `nodes` | the state of nodes in MKE |
//! | [`etcd`], [`kubelet`], `license` | the answers of `etcdctl`; the containerd task; `ProductLicense` |
//! | `times` | the durations of operations |
//! | `view` | the engine state that processes read |
//! | `act` | the actions that processes perform |
//! | [`kubernetes`] | the Kubernetes of each cluster |
//! | [`serve`] | request handling in controllers |
//! | [`https`] | client connections to controllers |

mod act;
pub mod actors;
pub mod etcd;
pub mod https;
pub mod kubelet;
pub mod kubernetes;
pub(crate) mod license;
pub mod members;
mod nodes;
pub mod serve;
mod times;
pub(crate) mod view;

pub use fake_mke::state::MANAGER_VOLUMES;

use std::time::Duration;

use fake_mke::command::Operation;
use fake_mke::engine::{Action, Reply, View, ViewSection};
use fake_mke::log::{Format, Line};
use fake_mke::msr::task::Task;
use fake_mke::state::WORKER_AGENTS;
use fake_mke::{Input, Next};

use super::lifecycle;
use crate::daemon::swarm::raft::managed;
use crate::engine::container::{Status, Stream};
use crate::engine::mke::{self, Actor, Pending};
use crate::ids::HostId;
use crate::selinux::is_enforcing;
use crate::world::World;
use actors::due;

/// Advances a process by one step.
pub(crate) fn step(world: &mut World, host: HostId, id: &str, run: u32, now: Duration) {
    let key = (host, id.to_owned());
    let container = world.engine(host).containers.get(id);
    let status = container.map(|one| one.state.status);
    let awaits_input = container.is_some_and(|one| one.spec.awaits_input);
    let Some(mut actor) = world.engines.actors.all.remove(&key) else {
        return;
    };
    if actor.run != run || status == Some(Status::Paused) {
        // Either the container is paused and waits for `resume`, or the event is from an earlier run.
        actor.is_dormant = true;
        world.engines.actors.all.insert(key, actor);
        return;
    }
    let reads_input =
        matches!(&actor.pending, Pending::Do(Action::ReadFile(path)) if path == "/dev/stdin");
    if reads_input && awaits_input || is_idle(world, host, &mut actor, now) {
        actor.is_dormant = true;
        world.engines.actors.all.insert(key, actor);
        return;
    }
    let engine = actor.through.unwrap_or(host);
    let is_barred = is_barred(world, host, id, actor.operation);
    let input = match std::mem::replace(&mut actor.pending, Pending::Nothing) {
        Pending::Start => Input::Start,
        Pending::Look(parts) if is_barred && !parts.is_empty() => Input::Refused(view::barred()),
        Pending::Look(parts) => match view::look(world, engine, &parts, now) {
            Ok(mut view) => {
                if let Operation::Msr(Task::Install | Task::Join | Task::Restore) = actor.operation
                {
                    nodes::hide_unready(world, engine, &mut view, now);
                }
                Input::Seen(Box::new(view))
            }
            Err(refusal) => Input::Refused(refusal),
        },
        Pending::Do(Action::Connect(to)) => match serve::connect(world, host, &to, now) {
            Ok(manager) => {
                actor.through = Some(manager);
                Input::Done(Reply::Done)
            }
            Err(refusal) => Input::Refused(refusal),
        },
        Pending::Do(action) => match act::carry_out(world, engine, id, action, now) {
            Ok(reply) => Input::Done(reply),
            Err(refusal) => Input::Refused(refusal),
        },
        Pending::Nothing => {
            world.engines.actors.all.insert(key, actor);
            return;
        }
    };
    let step = actor.machine.step(now.saturating_sub(actor.started), input);
    print(world, host, id, actor.machine.format(), &step.lines, now);
    go_on(world, key, actor, step.next, now);
}

/// Returns whether SELinux denies a process access to the engine's socket. MKE starts its own containers with
/// the required option, but the caller must pass `--security-opt label=disable` for a bootstrapper.
fn is_barred(world: &World, host: HostId, id: &str, operation: Operation) -> bool {
    let is_role = matches!(
        operation,
        Operation::Agent
            | Operation::UninstallAgent
            | Operation::Controller
            | Operation::Proxy
            // The MSR bootstrapper does not use the local socket.
            | Operation::Msr(_)
    );
    let engine = world.engine(host);
    let container = engine.containers.get(id);
    let is_free = container.is_none_or(|one| {
        let mut options = one.spec.security.iter();
        one.spec.is_privileged
            || options.any(|one| matches!(one.as_str(), "label=disable" | "label:disable"))
    });
    let confines = engine.settings.selinux && is_enforcing(&world.hosts[host.0]) == Some(true);
    !is_role && !is_free && confines
}

/// Returns whether an agent has nothing to do, because its view is unchanged and it has not acted since.
fn is_idle(world: &World, host: HostId, actor: &mut Actor, now: Duration) -> bool {
    let Pending::Look(parts) = &actor.pending else {
        return false;
    };
    if actor.operation != Operation::Agent || !parts.contains(&ViewSection::Containers) {
        return false;
    }
    let Ok(mut view) = view::look(world, host, parts, now) else {
        return false;
    };
    if view.swarm.is_manager {
        let mut parts = vec![
            ViewSection::Configs,
            ViewSection::Labels,
            ViewSection::Services,
        ];
        if is_upgraded_in_phases(world, host) {
            parts.push(ViewSection::Nodes);
        }
        match view::look(world, host, &parts, now) {
            Ok(more) => {
                view.configs = more.configs;
                view.labels = more.labels;
                view.services = more.services;
                view.nodes = more.nodes;
            }
            // The swarm has no leader. The next election wakes the agent.
            Err(_) => view.swarm.error = Some("no leader".to_owned()),
        }
    }
    let is_idle = !actor.has_acted && actor.seen.as_ref() == Some(&view);
    actor.seen = Some(view);
    actor.has_acted = false;
    is_idle
}

/// Returns whether MKE upgrades in phases, in which case manager agents watch the labels of all nodes.
fn is_upgraded_in_phases(world: &World, host: HostId) -> bool {
    let swarm = managed(world, host).map(|swarm| world.swarm(swarm));
    swarm.is_ok_and(|swarm| {
        let mut services = swarm.services.values();
        services.any(|one| one.spec.name.starts_with(WORKER_AGENTS))
    })
}

fn go_on(
    world: &mut World,
    key: (HostId, String),
    mut actor: Box<Actor>,
    next: Next,
    now: Duration,
) {
    let (host, id) = key.clone();
    let run = actor.run;
    let operation = actor.operation;
    match next {
        Next::Look { after, parts } => {
            let is_first = matches!(actor.pending, Pending::Nothing) && actor.seen.is_none();
            let more = times::look(&mut world.rng, operation, is_first && !parts.is_empty());
            if is_first && operation != Operation::Agent {
                actor.seen = Some(View::default());
            }
            actor.pending = Pending::Look(parts);
            world.engines.actors.all.insert(key, actor);
            due(world, host, &id, run, now + after + more);
        }
        Next::Do(action) => {
            let took = times::action(world, host, operation, &action);
            let is_look = matches!(
                action,
                Action::ReadFile(_) | Action::ReadContainerFile { .. }
            );
            actor.has_acted |= !is_look;
            actor.pending = Pending::Do(action);
            world.engines.actors.all.insert(key, actor);
            due(world, host, &id, run, now + took);
        }
        Next::Serve(site) => {
            let seed = actor.seed;
            let ready = now + times::LISTENING;
            actor.serving = Some(mke::ApiServer::new(*site, seed, ready));
            world.engines.actors.all.insert(key, actor);
        }
        Next::Answer | Next::Idle => {
            world.engines.actors.all.insert(key, actor);
        }
        Next::Exit(status) => {
            world.engines.actors.all.insert(key, actor);
            lifecycle::ended(world, host, &id, run, status, now);
        }
    }
}

fn print(world: &mut World, host: HostId, id: &str, format: Format, lines: &[Line], now: Duration) {
    if lines.is_empty() {
        return;
    }
    let wall = world.wall(host, now).as_secs();
    if let Some(container) = world.engine_mut(host).containers.get_mut(id) {
        for line in lines {
            let stream = match line {
                Line::Log { .. } => Stream::Error,
                Line::Plain(_) => Stream::Out,
                Line::Raw(text) => {
                    for text in text.split_inclusive('\n') {
                        container.print_part(now, Stream::Out, text);
                    }
                    continue;
                }
            };
            let text = line.render(format, wall);
            for text in text.split('\n') {
                container.print(now, stream, text);
            }
        }
    }
}
