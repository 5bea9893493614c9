//! Changing the nodes of a swarm.

use std::time::Duration;

use fake_mke::engine::Refusal;
use rand::Rng as _;

use super::raft;
use crate::daemon::swarm;
use crate::engine::swarm::history::Happening;
use crate::engine::swarm::node::Availability;
use crate::world::World;

/// For how long managers go on writing to the object of a node that has just come or come back: its
/// role, its certificate, its status.
const RESTLESS: Duration = Duration::from_secs(10);

/// What a manager says where an object was changed between a client's look and its answer.
const OUT_OF_SEQUENCE: &str = "rpc error: code = Unknown desc = update out of sequence";

/// What is changed about a node.
#[derive(Debug, Clone, Default)]
pub struct Update {
    /// Labels that it gets.
    pub labels_to_add: Vec<(String, String)>,
    /// Labels that it loses.
    pub labels_to_remove: Vec<String>,
    /// Whether it gets tasks.
    pub availability: Option<Availability>,
    /// Whether it becomes a manager or a worker.
    pub is_manager: Option<bool>,
}

/// Changes a node as the docker command does: it reads the node, changes what it has read, and
/// sends all of it back.
pub fn read_and_update(
    world: &mut World,
    swarm: usize,
    text: &str,
    change: &Update,
    now: Duration,
) -> Result<(), Refusal> {
    let version = world.swarm(swarm).find_node(text)?.version;
    update_version(world, swarm, text, version, change, now)
}

/// Changes a node as somebody knows it who has read this version.
pub(crate) fn update_version(
    world: &mut World,
    swarm: usize,
    text: &str,
    version: u64,
    change: &Update,
    now: Duration,
) -> Result<(), Refusal> {
    let node = world.swarm(swarm).find_node(text)?;
    let is_restless = now < node.ready_at + RESTLESS;
    if node.version != version || is_restless && world.rng.random_bool(0.25) {
        return Err(Refusal::new(500, OUT_OF_SEQUENCE));
    }
    update(world, swarm, text, change, now)
}

/// Changes a node.
pub fn update(
    world: &mut World,
    swarm: usize,
    text: &str,
    update: &Update,
    now: Duration,
) -> Result<(), Refusal> {
    let id = world.swarm(swarm).find_node(text)?.id.clone();
    let node = &world.swarm(swarm).nodes[&id];
    for label in &update.labels_to_remove {
        if !node.labels.contains_key(label) {
            // A message of the client; it ends without a change.
            return Err(Refusal::new(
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
            node.availability = availability;
        }
        node.version = version;
        node.updated = now;
        let host = node.host;
        if let Some(availability) = update.availability {
            state.note(now, &id, Happening::AvailabilitySet(availability));
        }
        world.touch(host);
    }
    if !update.labels_to_remove.is_empty() {
        // Agents of managers wait for a label to go.
        let managers = world.swarm(swarm).managers().map(|one| one.host);
        for host in managers.collect::<Vec<_>>() {
            world.touch(host);
        }
    }
    swarm::soon(world, swarm, now);
    Ok(())
}

fn check_role(world: &World, swarm: usize, id: &str, is_manager: bool) -> Result<(), Refusal> {
    let state = world.swarm(swarm);
    let node = &state.nodes[id];
    if is_manager || !node.is_manager {
        return Ok(());
    }
    let precondition = |what: &str| {
        Refusal::new(
            412,
            format!("rpc error: code = FailedPrecondition desc = {what}"),
        )
    };
    if node.is_expelled {
        let text = "rpc error: code = NotFound desc = can't find manager in raft memberlist";
        return Err(Refusal::new(404, text));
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
        let wall = &world.hosts[node.host.0].ports.wall;
        node.port
            .to_string()
            .parse()
            .is_ok_and(|port| wall.keeps_out(port))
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
        Happening::Promoted
    } else {
        Happening::Demoted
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
) -> Result<String, Refusal> {
    let state = world.swarm(swarm);
    let node = state.find_node(text)?;
    let id = node.id.clone();
    let precondition = |what: String| {
        Refusal::new(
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
    state.note(now, &id, Happening::Removed);
    swarm::soon(world, swarm, now);
    Ok(id)
}
