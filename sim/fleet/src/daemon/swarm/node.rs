//! Changing the nodes of a swarm.

use std::time::Duration;

use fake_mke::engine::EngineError;
use rand::RngExt as _;

use super::{raft, raft_log};
use crate::daemon::swarm;
use crate::engine::swarm::history::SwarmEvent;
use crate::engine::swarm::node::Availability;
use crate::world::World;

/// How long managers keep updating the role, certificate and status of a node that has just joined or
/// recovered. Updates from clients may conflict with theirs during this time.
const CONFLICT_WINDOW: Duration = Duration::from_secs(10);

/// The error if an object has changed between a client's read and its update.
pub(crate) const OUT_OF_SEQUENCE: &str = "rpc error: code = Unknown desc = update out of sequence";

/// The changes to apply to a node.
#[derive(Debug, Clone, Default)]
pub struct Update {
    /// The labels to add.
    pub labels_to_add: Vec<(String, String)>,
    /// The keys of the labels to remove.
    pub labels_to_remove: Vec<String>,
    /// The new availability.
    pub availability: Option<Availability>,
    /// Whether it becomes a manager or a worker.
    pub is_manager: Option<bool>,
}

/// Updates a node as the Docker CLI does, with a read-modify-write that can hit a version conflict.
pub fn read_and_update(
    world: &mut World,
    swarm: usize,
    text: &str,
    change: &Update,
    now: Duration,
) -> Result<(), EngineError> {
    let version = world.swarm(swarm).find_node(text)?.version;
    update_version(world, swarm, text, version, change, now)
}

/// Updates a node, unless it has changed since the client read `version`.
pub(crate) fn update_version(
    world: &mut World,
    swarm: usize,
    text: &str,
    version: u64,
    change: &Update,
    now: Duration,
) -> Result<(), EngineError> {
    let node = world.swarm(swarm).find_node(text)?;
    let is_restless = now < node.ready_at + CONFLICT_WINDOW;
    if node.version != version || is_restless && world.rng.random_bool(0.25) {
        return Err(EngineError::new(500, OUT_OF_SEQUENCE));
    }
    update(world, swarm, text, change, now)
}

/// Updates a node without a version check.
pub fn update(
    world: &mut World,
    swarm: usize,
    text: &str,
    update: &Update,
    now: Duration,
) -> Result<(), EngineError> {
    let id = world.swarm(swarm).find_node(text)?.id.clone();
    let node = &world.swarm(swarm).nodes[&id];
    for label in &update.labels_to_remove {
        if !node.labels.contains_key(label) {
            // In real Docker, the CLI reports this error, and changes nothing.
            return Err(EngineError::new(
                400,
                format!("key {label} doesn't exist in node's labels"),
            ));
        }
    }
    if let Some(is_manager) = update.is_manager {
        check_role(world, swarm, &id, is_manager)?;
        let delay = Duration::from_millis(world.rng.random_range(400..1500));
        change_role(world, swarm, &id, is_manager, now, delay);
    }
    let state = world.swarm_mut(swarm);
    let version = state.bump(now);
    if let Some(node) = state.nodes.get_mut(&id) {
        node.labels.extend(update.labels_to_add.iter().cloned());
        for label in &update.labels_to_remove {
            node.labels.remove(label);
        }
        if let Some(availability) = update.availability {
            if node.availability == Availability::Drain {
                node.attaches_at = now + Duration::from_secs(15);
            }
            node.availability = availability;
        }
        node.version = version;
        node.updated = now;
        let host = node.host;
        if let Some(availability) = update.availability {
            state.note(now, &id, SwarmEvent::AvailabilitySet(availability));
        }
        world.touch(host);
    }
    raft_log::flush(world, swarm, now);
    if !update.labels_to_remove.is_empty() {
        // MKE agents on managers may be waiting for the removal of a label.
        let managers = world.swarm(swarm).managers().map(|one| one.host);
        for host in managers.collect::<Vec<_>>() {
            world.touch(host);
        }
    }
    swarm::soon(world, swarm, now);
    Ok(())
}

fn check_role(world: &World, swarm: usize, id: &str, is_manager: bool) -> Result<(), EngineError> {
    let state = world.swarm(swarm);
    let node = &state.nodes[id];
    if is_manager || !node.is_manager {
        return Ok(());
    }
    let precondition = |what: &str| {
        EngineError::new(
            412,
            format!("rpc error: code = FailedPrecondition desc = {what}"),
        )
    };
    if node.is_expelled {
        let text = "rpc error: code = NotFound desc = can't find manager in raft memberlist";
        return Err(EngineError::new(404, text));
    }
    if state.managers().count() == 1 {
        return Err(precondition(
            "attempting to demote the last manager of the swarm",
        ));
    }
    if raft::loses_quorum_without(world, swarm, id) {
        return Err(precondition(
            "can't remove member from the raft: this would result in a loss of quorum",
        ));
    }
    Ok(())
}

fn change_role(
    world: &mut World,
    swarm: usize,
    id: &str,
    is_manager: bool,
    now: Duration,
    delay: Duration,
) {
    let is_closed = world.swarm(swarm).nodes.get(id).is_some_and(|node| {
        let firewall = &world.hosts[node.host.0].ports.firewall;
        node.port
            .to_string()
            .parse()
            .is_ok_and(|port| firewall.blocks(port))
    });
    let state = world.swarm_mut(swarm);
    let Some(node) = state.nodes.get_mut(id) else {
        return;
    };
    if node.is_manager == is_manager {
        return;
    }
    node.is_manager = is_manager;
    // The leader dials a new manager before it admits it. If that fails, the whole node stops.
    if is_manager && is_closed {
        (node.is_expelled, node.has_left) = (true, true);
    }
    let host = node.host;
    let what = if is_manager {
        SwarmEvent::Promoted
    } else {
        SwarmEvent::Demoted
    };
    state.note(now, id, what);
    if state.leader.as_deref() == Some(id) {
        state.leader = None;
    }
    raft::soon(world, swarm, now + delay);
    raft::look_at(world, swarm, now);
    world.touch(host);
}

/// Removes a node.
pub fn remove(
    world: &mut World,
    swarm: usize,
    text: &str,
    is_forced: bool,
    now: Duration,
) -> Result<String, EngineError> {
    let state = world.swarm(swarm);
    let node = state.find_node(text)?;
    let id = node.id.clone();
    let precondition = |what: String| {
        EngineError::new(
            400,
            format!("rpc error: code = FailedPrecondition desc = {what}"),
        )
    };
    if node.is_manager && !node.is_expelled {
        return Err(precondition(format!(
            "node {id} is a cluster manager and is a member of the raft cluster. It must be demoted \
             to worker before removal"
        )));
    }
    if !is_forced && node.state(now) == "ready" {
        return Err(precondition(format!(
            "node {id} is not down and can't be removed"
        )));
    }
    let state = world.swarm_mut(swarm);
    state.nodes.remove(&id);
    state
        .tasks
        .retain(|_, task| task.node.as_deref() != Some(&id));
    state.bump(now);
    state.note(now, &id, SwarmEvent::Removed);
    swarm::soon(world, swarm, now);
    Ok(id)
}
