//! `docker swarm init --force-new-cluster`, and what managers log without a quorum (seen with 20.10).
//!
//! The other managers keep their copy of the state, so the swarm is forked: they stay in a copy with
//! the same id, in which they elect a leader if they are a majority. Not simulated: a real manager
//! whose node has not been removed discards its copy after about a minute, and rejoins.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use fake_mke::engine::EngineError;
use fake_mke::state::STATE;
use rand::{Rng, RngExt as _};

use super::{at, raft, soon, tasks};
use crate::daemon::disk::{cannot, disk};
use crate::engine::Membership;
use crate::engine::swarm::node::Search;
use crate::engine::swarm::{Request, Swarm};
use crate::ids::HostId;
use crate::systemd::Entry;
use crate::world::World;

const NOT_A_MANAGER: &str = "This node is not a swarm manager. Worker nodes can't be used to view or \
    modify cluster state. Please run this command on a manager node or promote the current node to \
    a manager.";

const OTHER_FLEET: &str = "simulated hosts can restore a swarm only in the `fleet up` process in \
    which it was backed up";

/// How long a new leader waits for a node before it reports the node as down.
const GRACE: Duration = Duration::from_secs(30);

/// The duration of a worker's attempt to connect: a timeout of 5 s, and a random pause of up to 8 s.
const ATTEMPT_MILLISECONDS: Range<u64> = 5_000..13_000;

/// Makes a manager the only member of the raft group; returns its node id and how long that took.
pub fn force_new_cluster(
    world: &mut World,
    host: HostId,
    request: &Request,
    now: Duration,
) -> Result<(String, Duration), EngineError> {
    if raft::is_locked(world, host) {
        return Err(EngineError::new(503, raft::LOCKED));
    }
    let own = world.engine(host).membership.clone();
    let is_manager = |swarm: &Swarm, id: &str| swarm.managers().any(|node| node.id == id);
    let own = own.filter(|own| is_manager(world.swarm(own.swarm), &own.node));
    let own = own.ok_or_else(|| EngineError::new(503, NOT_A_MANAGER))?;
    if world.swarm(own.swarm).settings.unlock_key.is_some() {
        // The engine stops its manager, and cannot start it without the key (moby/moby#36852). It
        // reports `inactive` until a restart loads the files again.
        world.engine_mut(host).membership = None;
        raft::look(world, now);
        world.touch(host);
        return Err(EngineError::new(503, raft::LOCKED));
    }
    // Addresses that the request omits are reset.
    let node = world.swarm(own.swarm).nodes[&own.node].clone();
    let kept = disk(world, host, now).keep_membership(&node, request);
    kept.map_err(|errno| EngineError::new(500, cannot("write docker-state.json", errno)))?;
    let old = Swarm {
        is_reconciling: false,
        history: Vec::new(),
        outages: Vec::new(),
        moves: Vec::new(),
        starts: Vec::new(),
        ..world.swarm(own.swarm).clone()
    };
    let copy = world.engines.swarms.len();
    for node in old.managers().filter(|node| node.id != own.node) {
        let membership = world.engine_mut(node.host).membership.as_mut();
        if let Some(membership) = membership.filter(|one| one.node == node.id) {
            membership.swarm = copy;
        }
    }
    let managers = old.remotes();
    let World { engines, rng, .. } = world;
    engines.swarms.push(old);
    let swarm = &mut engines.swarms[own.swarm];
    if managers.len() > 1 {
        swarm.forced = Some(now);
    }
    let mut changes = BTreeSet::from([now + GRACE]);
    for node in swarm.nodes.values_mut().filter(|node| node.id != own.node) {
        node.is_expelled = node.is_manager;
        node.reports_at = now + GRACE;
        if !node.is_manager {
            let until = now + search_time(rng, managers.len());
            let managers = managers.clone();
            node.search = Some(Search { until, managers });
            node.reports_at = node.reports_at.min(until);
            changes.insert(until);
        }
    }
    (swarm.leader, swarm.election) = (Some(own.node.clone()), None);
    swarm.had_quorum = true;
    // A real engine loses this race about every second time (moby/moby#34864).
    if let Some(membership) = &mut world.engine_mut(host).membership {
        membership.has_lost_network = true;
    }
    raft::look(world, now);
    world.touch_swarm(own.swarm);
    soon(world, own.swarm, now);
    for change in changes {
        at(world, own.swarm, change);
    }
    Ok((own.node, Duration::from_millis(1_250)))
}

/// Returns how long a worker needs to find the one manager that is left. It picks one of the known
/// managers at random for each attempt, so the time has no upper bound.
fn search_time(rng: &mut impl Rng, managers: usize) -> Duration {
    let mut time = Duration::ZERO;
    loop {
        time += Duration::from_millis(rng.random_range(ATTEMPT_MILLISECONDS));
        if rng.random_range(0..managers) == 0 {
            return time;
        }
    }
}

/// Returns whether the key-value store of MKE has lost its majority together with the swarm. Forcing the
/// swarm does not repair it: only a restore does
/// (<https://docs.mirantis.com/mke/current/ops/disaster-recovery/disaster-recovery-mke.html>).
pub(crate) fn has_lost_store(world: &World, host: HostId) -> bool {
    world.engine(host).membership.as_ref().is_some_and(|own| {
        let swarm = world.swarm(own.swarm);
        let state = swarm.configs.values().find(|one| one.name == STATE);
        state
            .zip(swarm.forced)
            .is_some_and(|(state, forced)| state.created < forced)
    })
}

/// Restores a starting engine's membership from its files. The swarm keeps its latest state, because the
/// files of simulated hosts contain only the node id.
pub(crate) fn adopt(world: &mut World, host: HostId, now: Duration) {
    adopt_from(world, host, "swarm/docker-state.json", now);
}

/// Lets an engine that is in no swarm use the files of a manager, as it does if it is forced. That needs no
/// `docker-state.json`.
///
/// # Errors
///
/// Fails if the files belong to no swarm of this fleet. They only refer to its state.
pub fn adopt_unloaded(world: &mut World, host: HostId, now: Duration) -> Result<(), EngineError> {
    if world.engine(host).membership.is_none() && disk(world, host, now).has("swarm/raft") {
        adopt_from(world, host, "swarm/state.json", now);
        if world.engine(host).membership.is_none() {
            return Err(EngineError::new(500, OTHER_FLEET));
        }
    }
    Ok(())
}

fn adopt_from(world: &mut World, host: HostId, file: &str, now: Duration) {
    let found = disk(world, host, now);
    let Ok(state) = found.read(&found.path(file)) else {
        return;
    };
    let state = String::from_utf8_lossy(&state);
    let id = state.split('"').nth(3).unwrap_or_default();
    let mut swarms = world.engines.swarms.iter();
    let Some(swarm) = swarms
        .position(|swarm| swarm.nodes.contains_key(id) || swarm.erased_nodes.contains_key(id))
    else {
        return;
    };
    tasks::clear_host(world, host, swarm, now);
    let version = world.build_on(host).version;
    let restored = world.swarm_mut(swarm);
    restored.nodes.append(&mut restored.erased_nodes);
    if let Some(node) = restored.nodes.get_mut(id) {
        (node.host, node.has_left) = (host, false);
        version.clone_into(&mut node.engine_version);
    }
    world.engine_mut(host).membership = Some(Membership {
        swarm,
        node: id.to_owned(),
        from: now,
        locked_with: None,
        has_lost_network: false,
    });
}

/// Logs the vote request of a manager, which contains the position of its raft log.
pub(super) fn log_vote_request(world: &mut World, host: HostId, node: &str, now: Duration) {
    let Some(own) = &world.engine(host).membership else {
        return;
    };
    let swarm = world.swarm(own.swarm);
    let behind = swarm.nodes.get(node).and_then(|node| node.last_index);
    let index = behind.unwrap_or(swarm.version);
    let entry = Entry {
        at: u64::try_from(world.wall(host, now).as_micros()).unwrap_or(u64::MAX),
        unit: "docker.service".to_owned(),
        identifier: "dockerd".to_owned(),
        pid: 0,
        message: format!(
            "level=info msg=\"15ef87c5f601b6eb [logterm: 2, index: {index}] sent MsgVote request to \
             344277ff51a7d28b at term 8\" module=raft node.id={node}"
        ),
        is_error: false,
    };
    Arc::make_mut(&mut world.hosts[host.0].systemd.journal).add(entry);
}
