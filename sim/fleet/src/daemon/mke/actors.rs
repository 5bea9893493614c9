//! Starts, wakes and removes MKE processes.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::command::{Seed, Usage, asks_for_help};
use fake_mke::msr::PROGRAM;
use fake_mke::quirk::{Quirk, WITH_KUBELET};
use fake_mke::{Command, Environment, Machine};
use rand::RngExt as _;

use super::times;
use crate::daemon::container;
use crate::engine::container::Stream;
use crate::engine::mke::{Actor, Pending};
use crate::engine::queue::Event;
use crate::ids::HostId;
use crate::world::World;

/// Parses the command line of the bootstrapper. The real one has more flags than the simulated one.
/// If `world.assumes` is set, unknown flags are ignored and recorded as not simulated.
fn read(
    world: &mut World,
    host: HostId,
    words: &[String],
    environment: &Environment,
) -> Result<Command, Usage> {
    let mut words = words.to_vec();
    loop {
        let usage = match Command::parse(&words, environment) {
            Err(usage) if world.assumes => usage,
            read => return read,
        };
        let Some(flag) = &usage.unknown_flag else {
            return Err(usage);
        };
        let is_flag = |word: &String| {
            let name = word.trim_start_matches('-');
            word.starts_with('-') && name.split('=').next() == Some(flag)
        };
        let Some(at) = words.iter().position(is_flag) else {
            return Err(usage);
        };
        let has_value = !words[at].contains('=')
            && words.get(at + 1).is_some_and(|next| !next.starts_with('-'));
        words.drain(at..=at + usize::from(has_value));
        let what = format!("the flag `--{flag}`, taken to have no effect");
        world.note_not_simulated(host, "the installer of MKE", &what);
    }
}

/// Starts the process of a container of MKE or MSR.
pub(crate) fn launch(world: &mut World, host: HostId, id: &str, is_msr: bool, now: Duration) {
    let Some(container) = world.engine(host).containers.get(id) else {
        return;
    };
    let run = container.state.run;
    let image = container
        .variable("UCP_IMAGE")
        .unwrap_or(&container.spec.image)
        .to_owned();
    let mut variables: BTreeMap<String, String> = container
        .spec
        .environment
        .iter()
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    let words = container::argv(world, host, container);
    let program = is_msr.then(|| PROGRAM.to_owned()).into_iter();
    let words: Vec<String> = program.chain(words.into_iter().skip(1)).collect();
    let words = words.as_slice();
    if is_bootstrapper(words) {
        variables.extend(std::mem::take(&mut world.engines.faults));
    }
    let quirks = &world.engines.quirks;
    let kubelet = (!quirks.contains(&Quirk::NoKubeletContainer)).then(|| WITH_KUBELET.to_owned());
    let switches = quirks.iter().map(|quirk| quirk.variable()).chain(kubelet);
    variables.extend(switches.map(|name| (name, "1".to_owned())));
    let environment: Environment = variables.into_iter().collect();
    let command = match read(world, host, words, &environment) {
        Ok(command) => command,
        Err(usage) => {
            container::change(world, host, id, |container| {
                for line in usage.text.lines() {
                    container.print(now, Stream::Out, line);
                }
            });
            let event = Event::Ended {
                host,
                container: id.to_owned(),
                run,
                status: usage.status,
            };
            world.engines.queue.put(now + times::START, event);
            return;
        }
    };
    let seed = Seed(world.rng.random());
    let operation = command.operation;
    let around = fake_mke::ProcessContext {
        image,
        environment,
        seed,
    };
    let machine = match world.engines.actors.keep_history {
        true => Machine::with_history(command, around),
        false => Machine::new(command, around),
    };
    let actor = Actor {
        machine,
        operation,
        started: now,
        run,
        seed,
        pending: Pending::Start,
        seen: None,
        has_acted: false,
        is_dormant: false,
        serving: None,
        through: None,
    };
    world
        .engines
        .actors
        .all
        .insert((host, id.to_owned()), Box::new(actor));
    due(world, host, id, run, now + times::START);
}

fn is_bootstrapper(words: &[String]) -> bool {
    let first = words.first().map(String::as_str);
    matches!(
        first,
        Some("install" | "upgrade" | "restore" | "uninstall-ucp")
    ) && !asks_for_help(words)
        && words.get(1).is_none_or(|second| second != "checks")
}

pub(crate) fn due(world: &mut World, host: HostId, id: &str, run: u32, at: Duration) {
    let event = Event::Step {
        host,
        container: id.to_owned(),
        run,
    };
    world.engines.queue.put(at, event);
}

/// Removes the process of a container that has exited.
pub(crate) fn drop_actor(world: &mut World, host: HostId, id: &str) {
    world.engines.actors.all.remove(&(host, id.to_owned()));
}

/// Resumes the process of a paused container.
pub(crate) fn resume(world: &mut World, host: HostId, id: &str, now: Duration) {
    let actor = world.engines.actors.all.get_mut(&(host, id.to_owned()));
    if let Some(actor) = actor {
        actor.is_dormant = false;
        let run = actor.run;
        due(world, host, id, run, now);
    }
}

/// Passes the whole input to a process, which may be waiting for it.
pub fn give_input(world: &mut World, host: HostId, id: &str, input: Vec<u8>, now: Duration) {
    if let Some(container) = world.engine_mut(host).containers.get_mut(id) {
        container.spec.input = input;
        container.spec.awaits_input = false;
    }
    wake(world, host, now);
}

/// Wakes the dormant agents of a host after a change.
pub(crate) fn wake(world: &mut World, host: HostId, now: Duration) {
    let first = (host, String::new());
    let actors = world.engines.actors.all.range_mut(first..);
    let mut woken = Vec::new();
    for ((_, id), actor) in actors.take_while(|((of, _), _)| *of == host) {
        if std::mem::replace(&mut actor.is_dormant, false) {
            woken.push((id.clone(), actor.run));
        }
    }
    for (id, run) in woken {
        due(world, host, &id, run, now + times::AGENT_NOTICES);
    }
}
