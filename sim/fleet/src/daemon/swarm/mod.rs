//! What swarms do.
//!
//! | module | holds |
//! |---|---|
//! | [`raft`] | who takes part, who leads |
//! | [`node`], [`objects`], [`service`] | changing nodes, configs and secrets, services |
//! | `tasks` | how a task comes to run, and how it ends |
//! | `schedule` | replacing tasks, and choosing their nodes |
//! | `reconcile` | which tasks there should be |
//! | [`membership`] | joining and leaving |
//! | [`recovery`] | forcing a new cluster |
//! | [`autolock`] | the unlock key, and unlocking managers |

pub mod autolock;
pub mod membership;
pub mod node;
pub mod objects;
pub mod raft;
pub(crate) mod reconcile;
pub mod recovery;
mod schedule;
pub mod service;
pub(crate) mod tasks;

use std::time::Duration;

use crate::engine::queue::Event;
use crate::world::World;

/// How long a swarm takes to see that something has changed.
const SOON: Duration = Duration::from_millis(150);

/// Has a swarm look at what should run, soon.
pub(crate) fn soon(world: &mut World, swarm: usize, now: Duration) {
    let state = world.swarm_mut(swarm);
    if !std::mem::replace(&mut state.is_reconciling, true) {
        at(world, swarm, now + SOON);
    }
}

/// Has a swarm look at what should run at a time.
pub(crate) fn at(world: &mut World, swarm: usize, at: Duration) {
    world.engines.queue.put(at, Event::Reconcile { swarm });
}
