//! The behaviour of swarms.
//!
//! | module | holds |
//! |---|---|
//! | [`raft`] | quorum, leader election and heartbeats |
//! | `raft_log` | the log file of each manager |
//! | [`node`], [`objects`], [`service`] | changing nodes, configs and secrets, services |
//! | `tasks` | starting and stopping tasks |
//! | `schedule` | replacing tasks, and choosing their nodes |
//! | `updater` | rolling updates and rollbacks |
//! | `reconcile` | reconciling tasks with services |
//! | [`membership`] | joining and leaving |
//! | [`recovery`] | forcing a new cluster |
//! | [`autolock`] | the unlock key, and unlocking managers |

pub mod autolock;
pub mod membership;
pub mod node;
pub mod objects;
pub mod raft;
mod raft_log;
pub(crate) mod reconcile;
pub mod recovery;
mod schedule;
pub mod service;
pub(crate) mod tasks;
mod updater;

use std::time::Duration;

use crate::engine::queue::Event;
use crate::world::World;

/// The delay between a change and the reconciliation that it triggers.
const SOON: Duration = Duration::from_millis(150);

/// Schedules a reconciliation after a short delay, unless one is pending.
pub(crate) fn soon(world: &mut World, swarm: usize, now: Duration) {
    let state = world.swarm_mut(swarm);
    if !std::mem::replace(&mut state.is_reconciling, true) {
        at(world, swarm, now + SOON);
    }
}

/// Schedules a reconciliation for the time `at`.
pub(crate) fn at(world: &mut World, swarm: usize, at: Duration) {
    world.engines.queue.put(at, Event::Reconcile { swarm });
    tasks::wake_all_at(world, swarm, at);
}
