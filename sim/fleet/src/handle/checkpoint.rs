//! Saves an idle fleet, so that many tests can start from one install.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use super::{Fleet, Inner};
use crate::engine::Engines;
use crate::engine::mke::{Actor, Actors};
use crate::fault::Faults;
use crate::world::World;

/// The state of an idle fleet at one moment.
#[derive(Debug)]
pub struct Checkpoint {
    saved: Inner,
    elapsed: Duration,
}

impl Fleet {
    /// Prepares for [`Fleet::into_checkpoint`]. The processes of MKE that start from now on keep
    /// their inputs, which costs memory.
    pub fn allow_checkpoints(&self) {
        self.lock().engines.actors.keep_history = true;
    }

    /// Saves the fleet. Returns `None` if it is not idle: a task, which cannot be copied, still holds
    /// a handle of it, or a fault waits for a command.
    pub fn into_checkpoint(self) -> Option<Checkpoint> {
        let elapsed = self.elapsed();
        let world = self.lock();
        let is_idle = world.nested_hosts.is_empty() && world.faults.waiting.is_empty();
        drop(world);
        let saved = Arc::into_inner(self.inner).filter(|_| is_idle)?;
        Some(Checkpoint { saved, elapsed })
    }
}

impl Checkpoint {
    /// Returns an independent fleet that continues from this moment, in the current runtime. Returns
    /// `None` if MKE has started before [`Fleet::allow_checkpoints`].
    pub fn restore(&self) -> Option<Fleet> {
        let saved = self.saved.world.lock();
        let world = copy_world(&saved.unwrap_or_else(PoisonError::into_inner))?;
        let inner = Arc::new(Inner {
            world: Mutex::new(world),
            started: Instant::now(),
            age: self.elapsed,
            ..self.saved
        });
        Some(Fleet { inner })
    }
}

/// Copies the data. Channels are left out, because no task is left at their other end.
fn copy_world(world: &World) -> Option<World> {
    let mut hosts = world.hosts.clone();
    for host in &mut hosts {
        host.processes.unshare();
    }
    Some(World {
        hosts,
        first_owners: world.first_owners.clone(),
        nested_hosts: world.nested_hosts.clone(),
        network: world.network.clone(),
        repositories: world.repositories.clone(),
        assumes: world.assumes,
        faults: copy_faults(&world.faults),
        injected: world.injected.clone(),
        lasting: Vec::new(),
        connections: Vec::new(),
        ways: None,
        traffic: world.traffic.clone(),
        audits: world.audits,
        violations: world.violations.clone(),
        changing: world.changing.clone(),
        engines: copy_engines(&world.engines)?,
        rng: world.rng.clone(),
        not_simulated: world.not_simulated.clone(),
        command_lines: world.command_lines.clone(),
        profiles: world.profiles.clone(),
    })
}

fn copy_faults(faults: &Faults) -> Faults {
    Faults {
        of_commands: faults.of_commands.clone(),
        scheduled: faults.scheduled.clone(),
        waiting: BTreeMap::new(),
        counts: faults.counts.clone(),
        kinds: faults.kinds.clone(),
        sent: faults.sent.clone(),
        positions: faults.positions.clone(),
    }
}

fn copy_engines(engines: &Engines) -> Option<Engines> {
    let actors = engines.actors.all.iter();
    let actors = actors.map(|(key, actor)| Some((key.clone(), Box::new(copy_actor(actor)?))));
    Some(Engines {
        epoch: engines.epoch,
        registries: engines.registries.clone(),
        certificates: engines.certificates.clone(),
        saved: engines.saved.clone(),
        swarms: engines.swarms.clone(),
        queue: engines.queue.clone(),
        builds: engines.builds.clone(),
        actors: Actors {
            all: actors.collect::<Option<_>>()?,
            keep_history: engines.actors.keep_history,
        },
        clusters: engines.clusters.clone(),
        faults: engines.faults.clone(),
        quirks: engines.quirks.clone(),
        down_in_mke: engines.down_in_mke.clone(),
        trees: engines.trees.clone(),
        pending_processes: Vec::new(),
        alarms: Vec::new(),
        attached: BTreeMap::new(),
        changes: Arc::default(),
        touched: engines.touched.clone(),
    })
}

fn copy_actor(actor: &Actor) -> Option<Actor> {
    Some(Actor {
        machine: actor.machine.try_clone()?,
        pending: actor.pending.clone(),
        seen: actor.seen.clone(),
        serving: actor.serving.clone(),
        ..*actor
    })
}
