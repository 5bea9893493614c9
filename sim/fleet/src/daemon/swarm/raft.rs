//! Quorum, leader election and node heartbeats.
//!
//! Nothing here sleeps or polls. Code that changes the reachability of a node must re-evaluate its swarm,
//! which schedules an election as an event if one is needed.

use std::collections::BTreeSet;
use std::time::Duration;

use fake_mke::engine::EngineError;
use rand::RngExt as _;

use crate::daemon::host_info::{is_connected, is_up};
use crate::daemon::mke::members;
use crate::daemon::swarm;
use crate::engine::queue::Event;
use crate::engine::swarm::Swarm;
use crate::engine::swarm::history::SwarmEvent;
use crate::engine::swarm::node::SILENCE;
use crate::ids::HostId;
use crate::world::World;

/// How long an engine takes to rejoin its swarm after it starts (seen with 25.0).
pub(crate) const JOINING: Duration = Duration::from_secs(2);

/// The error of a manager without a leader.
pub(crate) const NO_LEADER: &str = "rpc error: code = Unknown desc = The swarm does not have a \
    leader. It's possible that too few managers are online. Make sure more than half of the \
    managers are online.";

/// The error of a locked manager.
pub(crate) const LOCKED: &str = "Swarm is encrypted and needs to be unlocked before it can be used. \
    Please use \"docker swarm unlock\" to unlock it.";

/// The error for a manager command on an engine that is not in a swarm.
const NOT_IN_SWARM: &str = "This node is not a swarm manager. Use \"docker swarm init\" or \
    \"docker swarm join\" to connect this node to swarm and try again.";

/// The error for a manager command on a worker.
const NOT_MANAGER: &str = "This node is not a swarm manager. Worker nodes can't be used to view or \
    modify cluster state. Please run this command on a manager node or promote the current node to \
    a manager.";

/// Re-evaluates all swarms, for example after a change in power, link state or network partitions.
pub(crate) fn look(world: &mut World, now: Duration) {
    for swarm in 0..world.engines.swarms.len() {
        if !world.swarm(swarm).nodes.is_empty() {
            look_at(world, swarm, now);
        }
    }
}

/// Returns whether re-evaluating the swarms would change nothing. If not, some code has changed the
/// reachability of a node without re-evaluating its swarm.
pub(crate) fn is_settled(world: &World, now: Duration) -> bool {
    (0..world.engines.swarms.len()).all(|swarm| {
        let present = present(world, swarm, now);
        let state = world.swarm(swarm);
        let leads = |id: &String| present.with_quorum.contains(id);
        let is_led = state.leader.as_ref().is_some_and(leads);
        let is_decided = match state.election {
            Some(due) => due > now,
            None => present.with_quorum.is_empty() && state.leader.is_none(),
        };
        let is_heard = changes(world, swarm, &present.all, now).is_empty();
        state.nodes.is_empty() || is_heard && (is_led || is_decided)
    })
}

/// Schedules a re-evaluation of a swarm for the time `at`.
pub(crate) fn soon(world: &mut World, swarm: usize, at: Duration) {
    world.engines.queue.put(at, Event::Members { swarm });
    swarm::tasks::wake_all_at(world, swarm, at);
}

fn takes_part(world: &World, swarm: usize, node: &str, host: HostId, now: Duration) -> bool {
    let engine = world.engine(host);
    let is_member = engine
        .membership
        .as_ref()
        .is_some_and(|one| one.swarm == swarm && one.node == node && one.from <= now);
    is_member && engine.is_running && is_up(world, host) && !is_locked(world, host)
}

/// Returns whether an engine is a manager that waits for the unlock key.
pub fn is_locked(world: &World, host: HostId) -> bool {
    let membership = world.engine(host).membership.as_ref();
    membership.is_some_and(|one| one.locked_with.is_some())
}

/// Returns whether an engine is still rejoining its swarm after a start.
pub(crate) fn is_pending(world: &World, host: HostId, now: Duration) -> bool {
    let membership = world.engine(host).membership.as_ref();
    membership.is_some_and(|one| now < one.from)
}

/// Returns whether the engine of a manager has started without a quorum. It stays pending until
/// there is one.
pub(crate) fn awaits_quorum(world: &World, host: HostId) -> bool {
    let engine = world.engine(host);
    engine.membership.as_ref().is_some_and(|own| {
        let swarm = world.swarm(own.swarm);
        let is_lost = !swarm.had_quorum && swarm.election.is_none();
        let node = swarm.nodes.get(&own.node);
        is_lost && node.is_some_and(|node| node.is_manager && node.last_index.is_some())
    })
}

pub(crate) fn sees_leader(world: &World, swarm: usize, host: HostId) -> bool {
    let state = world.swarm(swarm);
    let leader = state.leader.as_ref().and_then(|id| state.nodes.get(id));
    let own = world.engine(host).membership.as_ref();
    let own = own.and_then(|own| state.nodes.get(&own.node));
    leader.is_some_and(|leader| is_connected(world, leader.host, host))
        && own.is_some_and(|own| own.silent_since.is_none() || own.is_manager)
        && !is_locked(world, host)
}

/// The active managers, and those among them that can reach a majority of all managers.
struct Present {
    all: BTreeSet<String>,
    with_quorum: Vec<String>,
}

fn present(world: &World, swarm: usize, now: Duration) -> Present {
    let state = world.swarm(swarm);
    let managers: Vec<(&String, HostId)> =
        state.managers().map(|one| (&one.id, one.host)).collect();
    let alive: Vec<&(&String, HostId)> = managers
        .iter()
        .filter(|(id, host)| takes_part(world, swarm, id, *host, now))
        .collect();
    let sees_enough = |own: HostId| {
        let seen = alive
            .iter()
            .filter(|(_, host)| is_connected(world, own, *host));
        seen.count() * 2 > managers.len()
    };
    let with_quorum = alive.iter().filter(|(_, host)| sees_enough(*host));
    Present {
        all: alive.iter().map(|(id, _)| (*id).clone()).collect(),
        with_quorum: with_quorum.map(|(id, _)| (*id).clone()).collect(),
    }
}

/// Returns whether a swarm would lose its quorum without one of its managers.
pub(crate) fn loses_quorum_without(world: &World, swarm: usize, id: &str) -> bool {
    let state = world.swarm(swarm);
    let left: Vec<_> = state.managers().filter(|node| node.id != id).collect();
    let alive = left
        .iter()
        .filter(|node| node.silent_since.is_none())
        .count();
    alive * 2 <= left.len()
}

/// Re-evaluates the leader of a swarm and the reachability of its nodes.
pub(crate) fn look_at(world: &mut World, swarm: usize, now: Duration) {
    let present = present(world, swarm, now);
    let leads = |id: &String| present.with_quorum.contains(id);
    if !world.swarm(swarm).leader.as_ref().is_some_and(leads) {
        find_leader(world, swarm, &present, now);
    }
    hear(world, swarm, &present.all, now);
    for id in &present.all {
        let Some(node) = world.swarm_mut(swarm).nodes.get_mut(id) else {
            continue;
        };
        if present.with_quorum.contains(id) {
            node.last_index = None;
        } else {
            let host = node.host;
            swarm::recovery::log_vote_request(world, host, id, now);
        }
    }
}

/// Starts or completes a leader election, or records the loss of quorum.
fn find_leader(world: &mut World, swarm: usize, present: &Present, now: Duration) {
    let state = world.swarm(swarm);
    let election = state.election;
    let had_leader = state.leader.is_some();
    if present.with_quorum.is_empty() {
        let state = world.swarm_mut(swarm);
        state.leader = None;
        state.election = None;
        // If the last manager has left, the swarm is dissolved. That is not a loss of quorum.
        let is_there = state
            .nodes
            .values()
            .any(|node| node.is_manager && !node.has_left);
        if std::mem::replace(&mut state.had_quorum, false) && is_there {
            state.note(now, "", SwarmEvent::QuorumLost);
        }
        if had_leader {
            world.touch_swarm(swarm);
        }
        return;
    }
    match election {
        Some(due) if due <= now => elect(world, swarm, &present.with_quorum, now),
        Some(_) => {}
        None => {
            let is_alone = world.swarm(swarm).managers().count() == 1;
            // A follower starts an election after 10 to 20 Raft ticks of one second each.
            let milliseconds = if is_alone {
                1_000..1_500
            } else {
                10_000..20_000
            };
            let due = now + Duration::from_millis(world.rng.random_range(milliseconds));
            let state = world.swarm_mut(swarm);
            state.leader = None;
            state.election = Some(due);
            soon(world, swarm, due);
            world.touch_swarm(swarm);
        }
    }
}

fn elect(world: &mut World, swarm: usize, candidates: &[String], now: Duration) {
    let place = world.rng.random_range(0..candidates.len());
    let World { engines, rng, .. } = world;
    let state = &mut engines.swarms[swarm];
    state.election = None;
    state.leader = candidates.get(place).cloned();
    // A new leader does not know a node's state until the node reports or times out.
    for node in state.nodes.values_mut() {
        let milliseconds = match node.silent_since {
            None => 500..8_000,
            Some(_) => 27_000..33_000,
        };
        node.reports_at = now + Duration::from_millis(rng.random_range(milliseconds));
    }
    state.had_quorum = true;
    world.touch_swarm(swarm);
    swarm::soon(world, swarm, now);
}

/// Records the nodes whose heartbeats have stopped or resumed.
fn hear(world: &mut World, swarm: usize, managers: &BTreeSet<String>, now: Duration) {
    let changes = changes(world, swarm, managers, now);
    if changes.is_empty() {
        return;
    }
    for (id, is_heard) in changes {
        let delay = Duration::from_millis(world.rng.random_range(500..2_500));
        let state = world.swarm_mut(swarm);
        note_change(state, &id, is_heard, now, delay);
        let (soonest, latest) = (now + delay, now + SILENCE);
        soon(world, swarm, if is_heard { soonest } else { latest });
        swarm::at(world, swarm, if is_heard { soonest } else { latest });
    }
    members::members_changed(world, swarm, now);
    world.touch_swarm(swarm);
}

/// Returns the nodes whose heartbeats have stopped (`false`) or resumed (`true`).
fn changes(
    world: &World,
    swarm: usize,
    managers: &BTreeSet<String>,
    now: Duration,
) -> Vec<(String, bool)> {
    let state = world.swarm(swarm);
    let leader = state.leader.as_ref().and_then(|id| state.nodes.get(id));
    let leader = leader.map(|node| node.host);
    let mut changes = Vec::new();
    for node in state.nodes.values() {
        let reaches = leader.is_none_or(|leader| is_connected(world, leader, node.host));
        let is_heard = if node.is_manager {
            managers.contains(&node.id) && reaches
        } else {
            takes_part(world, swarm, &node.id, node.host, now) && reaches
        };
        if is_heard == node.silent_since.is_some() {
            changes.push((node.id.clone(), is_heard));
        }
    }
    changes
}

fn note_change(state: &mut Swarm, id: &str, is_heard: bool, now: Duration, delay: Duration) {
    let Some(node) = state.nodes.get_mut(id) else {
        return;
    };
    let is_manager = node.is_manager;
    if is_heard {
        let silence = node.silent_since.take();
        let was_down = silence.is_some_and(|since| now.saturating_sub(since) >= SILENCE);
        if was_down {
            node.ready_at = now + delay;
        }
    } else {
        node.silent_since = Some(now);
        node.last_index.get_or_insert(state.version);
    }
    node.updated = now;
    let what = match (is_manager, is_heard) {
        (true, true) => SwarmEvent::ManagerUp,
        (true, false) => SwarmEvent::ManagerDown,
        (false, true) => SwarmEvent::WorkerUp,
        (false, false) => SwarmEvent::WorkerDown,
    };
    state.note(now, id, what);
}

/// Returns the index of the swarm that an engine manages.
///
/// # Errors
///
/// Returns the engine's error if it is not a manager, is locked, or cannot reach a leader.
pub fn managed(world: &World, host: HostId) -> Result<usize, EngineError> {
    let Some(membership) = &world.engine(host).membership else {
        return Err(EngineError::new(503, NOT_IN_SWARM));
    };
    if membership.locked_with.is_some() {
        return Err(EngineError::new(503, LOCKED));
    }
    let swarm = &world.engines.swarms[membership.swarm];
    let node = swarm.nodes.get(&membership.node);
    if !node.is_some_and(|node| node.is_manager) {
        return Err(EngineError::new(503, NOT_MANAGER));
    }
    if sees_leader(world, membership.swarm, host) {
        Ok(membership.swarm)
    } else {
        Err(EngineError::new(500, NO_LEADER))
    }
}
