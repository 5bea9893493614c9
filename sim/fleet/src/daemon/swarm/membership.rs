//! `docker swarm init`, `join` and `leave`.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::EngineError;
use rand::RngExt as _;

use super::{at, autolock, raft, soon, tasks};
use crate::daemon::disk::{cannot, disk};
use crate::daemon::host_info::{self, is_connected, own_address};
use crate::engine::build::major;
use crate::engine::network::{self, Network};
use crate::engine::queue::Event;
use crate::engine::swarm::history::SwarmEvent;
use crate::engine::swarm::node::{Availability, Node};
use crate::engine::swarm::objects::{self, Admission, Tokens};
use crate::engine::swarm::{self, JoinAttempt, Request, Settings, Swarm};
use crate::engine::{Membership, names};
use crate::ids::HostId;
use crate::world::World;

/// The error of an engine that is already in a swarm.
const ALREADY: &str = "This node is already part of a swarm. Use \"docker swarm leave\" to leave \
    this swarm and join another one.";

/// The error for a join that times out.
const TOO_LATE: &str = "Timeout was reached before node joined. The attempt to join the swarm will \
    continue in the background. Use the \"docker info\" command to see the current swarm state of \
    your node.";

/// The timeout of a join request (`daemon/cluster`, `swarmConnectTimeout`).
const JOIN_TIMEOUT: Duration = Duration::from_secs(20);

/// The delay between background join attempts.
const PAUSE: Duration = Duration::from_secs(5);

/// The maximum number of background attempts in the simulation. The node then stays `pending`.
const TRIES: u32 = 120;

/// The number of concurrent joins at which further joins may time out.
const MANY_JOINS: usize = 4;

/// The default manager port.
const PORT: u16 = 2377;

/// Creates a swarm with one manager. Returns the node id and the duration of the operation.
pub fn init(
    world: &mut World,
    host: HostId,
    request: &Request,
    settings: Settings,
    now: Duration,
) -> Result<(String, Duration), EngineError> {
    if is_busy(world, host) {
        return Err(EngineError::new(503, ALREADY));
    }
    let (address, port) = advertised(world, host, request)?;
    let created = network::Network {
        scope: "swarm".to_owned(),
        ..Network::local(
            &mut world.rng,
            "ingress",
            "overlay",
            Some(&ingress_subnet(&settings)),
            now,
        )
    };
    let swarm = world.engines.swarms.len();
    let id = names::swarm_id(&mut world.rng);
    let tokens = Tokens::new(&mut world.rng);
    let node = new_node(world, host, (address, port), true, request, now);
    let node_id = node.id.clone();
    enter(world, swarm, &node, request, &created, now)?;
    let mut state = Swarm {
        id,
        created: now,
        updated: now,
        nodes: BTreeMap::new(),
        leader: Some(node_id.clone()),
        election: None,
        had_quorum: true,
        forced: None,
        erased_nodes: BTreeMap::new(),
        tokens,
        services: BTreeMap::new(),
        tasks: BTreeMap::new(),
        configs: BTreeMap::new(),
        secrets: BTreeMap::new(),
        ingress: created,
        settings,
        version: 10,
        is_reconciling: false,
        history: Vec::new(),
        outages: Vec::new(),
        interrupted: BTreeMap::new(),
        moves: Vec::new(),
        starts: Vec::new(),
    };
    swarm::add(&mut state, node, now);
    world.engines.swarms.push(state);
    world.touch(host);
    Ok((node_id, Duration::from_millis(700)))
}

/// Returns the first subnet of the address pool.
fn ingress_subnet(settings: &Settings) -> String {
    let pool = settings
        .address_pools
        .first()
        .map_or("10.0.0.0", String::as_str);
    let start = pool.split('/').next().unwrap_or(pool);
    format!("{start}/{}", settings.subnet_size)
}

fn new_node(
    world: &mut World,
    host: HostId,
    (address, port): (String, u16),
    is_manager: bool,
    request: &Request,
    now: Duration,
) -> Node {
    Node {
        id: names::swarm_id(&mut world.rng),
        host,
        host_name: world.hosts[host.0].name.clone(),
        is_manager,
        is_expelled: false,
        last_index: None,
        availability: request.availability.unwrap_or(Availability::Active),
        labels: BTreeMap::new(),
        address,
        port,
        engine_labels: world.engine(host).settings.label_map(),
        engine_version: world.build_on(host).version,
        joined: now,
        updated: now,
        version: 0,
        silent_since: None,
        ready_at: now,
        reports_at: Duration::ZERO,
        attaches_at: Duration::ZERO,
        search: None,
        has_left: false,
        is_windows: world.hosts[host.0].windows.is_some(),
    }
}

/// Stores an engine's swarm membership, and adds the swarm networks.
fn enter(
    world: &mut World,
    swarm: usize,
    node: &Node,
    request: &Request,
    ingress: &Network,
    now: Duration,
) -> Result<(), EngineError> {
    let host = node.host;
    let fits = world.engine(host).settings.fit_swarm();
    fits.map_err(|said| EngineError::new(500, said))?;
    let kept = disk(world, host, now).keep_membership(node, request);
    kept.map_err(|errno| {
        let root = &world.engine(host).settings.data_root;
        EngineError::new(500, cannot(&format!("mkdir {root}/swarm"), errno))
    })?;
    let engine = &mut world.hosts[host.0].engine;
    engine.membership = Some(Membership {
        swarm,
        node: node.id.clone(),
        from: now,
        locked_with: None,
        has_lost_network: false,
    });
    network::add_swarm(&mut engine.networks, &mut world.rng, ingress, now);
    world.touch(host);
    Ok(())
}

/// Splits an address from its port. IPv6 addresses with a port are in brackets.
fn split_port(text: &str) -> (&str, Option<&str>) {
    if text.parse::<std::net::IpAddr>().is_ok() {
        return (text, None);
    }
    match text.rsplit_once(':') {
        Some((name, port)) => (name.trim_matches(['[', ']']), Some(port)),
        None => (text, None),
    }
}

/// Returns the address and the port that a node advertises.
fn advertised(
    world: &World,
    host: HostId,
    request: &Request,
) -> Result<(String, u16), EngineError> {
    let text = request.advertise.as_str();
    if text.is_empty() {
        let own = host_info::address(world, host);
        return Ok((own, PORT));
    }
    let (name, port) = match split_port(text) {
        (name, Some(port)) => {
            let bad = || EngineError::new(400, format!("invalid port {port:?} in address {text}"));
            (name, port.parse::<u16>().ok().ok_or_else(bad)?)
        }
        (name, None) => (name, PORT),
    };
    if let Some(own) = own_address(world, host, name) {
        return Ok((own, port));
    }
    let is_address = name.parse::<std::net::IpAddr>().is_ok();
    // For a non-local advertise address, the engine listens on the host's address if there is exactly one.
    let has_one = world.hosts[host.0].addresses().count() == 1;
    if is_address && (!request.listen.is_empty() || has_one) {
        return Ok((name.to_owned(), port));
    }
    Err(EngineError::new(
        400,
        if is_address {
            "must specify a listening address because the address to advertise is not recognized \
             as a system address, and a system's IP address to use could not be uniquely identified"
        } else {
            "advertise address must be a non-zero IP address or network interface (with optional \
             port number)"
        },
    ))
}

/// Returns whether an engine is in a swarm or is joining one.
fn is_busy(world: &World, host: HostId) -> bool {
    let engine = world.engine(host);
    engine.membership.is_some() || engine.attempt.is_some()
}

/// Joins a swarm. Returns the duration and the result. A join that times out continues in the background.
pub fn join(
    world: &mut World,
    host: HostId,
    request: &Request,
    now: Duration,
) -> (Duration, Result<(), EngineError>) {
    let quick = Duration::from_millis(50);
    if is_busy(world, host) {
        return (quick, Err(EngineError::new(503, ALREADY)));
    }
    if let Err(refusal) = advertised(world, host, request) {
        return (quick, Err(refusal));
    }
    match find(world, host, request) {
        Ok(found) if has_many_joins(world, found.0, now) && world.rng.random_bool(0.15) => {
            let more = Duration::from_millis(world.rng.random_range(1_000..30_000));
            go_on_later(world, host, request, TRIES, now + JOIN_TIMEOUT + more);
        }
        Ok(found) => return admit(world, host, request, found, now),
        Err((_, refusal)) if refusal.message == TOO_LATE => {
            go_on_later(world, host, request, TRIES, now + JOIN_TIMEOUT + PAUSE);
        }
        Err((took, refusal)) => return (took, Err(refusal)),
    }
    (JOIN_TIMEOUT, Err(EngineError::new(503, TOO_LATE)))
}

/// Returns whether enough nodes are joining at once to delay further joins.
fn has_many_joins(world: &World, swarm: usize, now: Duration) -> bool {
    let nodes = world.swarm(swarm).nodes.values();
    nodes.filter(|node| now < node.ready_at).count() >= MANY_JOINS
}

fn go_on_later(world: &mut World, host: HostId, request: &Request, tries: u32, at: Duration) {
    world.engine_mut(host).attempt = Some(JoinAttempt {
        request: request.clone(),
        tries,
    });
    world.engines.queue.put(at, Event::Join { host });
}

/// Retries a join in the background.
pub(crate) fn go_on(world: &mut World, host: HostId, now: Duration) {
    let Some(JoinAttempt { request, tries }) = world.engine(host).attempt.clone() else {
        return;
    };
    if !world.engine(host).is_running {
        return;
    }
    match find(world, host, &request) {
        Ok(found) => {
            world.engine_mut(host).attempt = None;
            // No client is waiting for the result.
            let _ = admit(world, host, &request, found, now);
        }
        Err(_) if tries > 1 => go_on_later(world, host, &request, tries - 1, now + PAUSE),
        Err(_) => {}
    }
}

/// Adds an engine to a swarm as a new node.
fn admit(
    world: &mut World,
    host: HostId,
    request: &Request,
    (swarm, is_manager): (usize, bool),
    now: Duration,
) -> (Duration, Result<(), EngineError>) {
    let quick = Duration::from_millis(50);
    let address = match advertised(world, host, request) {
        Ok(address) => address,
        Err(refusal) => return (quick, Err(refusal)),
    };
    let node = new_node(world, host, address, is_manager, request, now);
    let ingress = world.swarm(swarm).ingress.clone();
    if let Err(refusal) = enter(world, swarm, &node, request, &ingress, now) {
        return (quick, Err(refusal));
    }
    let milliseconds = if is_manager { 2_000..4_500 } else { 700..1_800 };
    let took = Duration::from_millis(world.rng.random_range(milliseconds));
    let state = world.swarm_mut(swarm);
    let version = state.bump(now);
    let node = Node {
        version,
        ready_at: now + took,
        ..node
    };
    swarm::add(state, node, now);
    if is_manager && state.settings.unlock_key.is_some() {
        autolock::store_node_keys(world, swarm, now);
    }
    world.touch_swarm(swarm);
    at(world, swarm, now + took);
    (took, Ok(()))
}

/// Contacts the manager and checks the token. Returns the swarm, and whether the token is a manager token.
fn find(
    world: &World,
    host: HostId,
    request: &Request,
) -> Result<(usize, bool), (Duration, EngineError)> {
    let quick = Duration::from_millis(300);
    let fails = |took: Duration, status: u16, message: String| {
        Err((took, EngineError::new(status, message)))
    };
    let remote = request
        .remotes
        .first()
        .map(String::as_str)
        .unwrap_or_default();
    let (name, port) = split_port(remote);
    let port = port.unwrap_or("2377");
    let Some(authority) = objects::authority_of(&request.token) else {
        return fails(quick, 500, "invalid join token".to_owned());
    };
    let manager = host_info::host_with(world, host, name);
    let reachable = manager.filter(|&manager| {
        let firewall = &world.hosts[manager.0].ports.firewall;
        let blocks = host != manager && port.parse().is_ok_and(|port| firewall.blocks(port));
        !blocks && is_connected(world, host, manager)
    });
    let Some(manager) = reachable else {
        return fails(JOIN_TIMEOUT, 503, TOO_LATE.to_owned());
    };
    let engine = world.engine(manager);
    let membership = engine.membership.as_ref().filter(|one| {
        let node = world.swarm(one.swarm).nodes.get(&one.node);
        let listens = |node: &Node| node.is_manager && node.port.to_string() == port;
        engine.is_running && one.locked_with.is_none() && node.is_some_and(listens)
    });
    let Some(membership) = membership else {
        let is_old = major(&world.engine(host).version) < 23;
        let dialing = if is_old { "dialing" } else { "dialing:" };
        return fails(
            Duration::from_secs(10),
            503,
            format!(
                "rpc error: code = Unavailable desc = connection error: desc = \"transport: Error \
                 while {dialing} dial tcp {name}:{port}: connect: connection refused\""
            ),
        );
    };
    let swarm = membership.swarm;
    let invalid = "rpc error: code = InvalidArgument desc = A valid join token is necessary to \
                   join this cluster";
    let state = world.swarm(swarm);
    let is_manager = match state.tokens.judge(&request.token) {
        Admission::Manager => true,
        Admission::Worker => false,
        Admission::WrongSecret => return fails(quick, 400, invalid.to_owned()),
        Admission::OtherAuthority => {
            let text = format!("remote CA does not match fingerprint. Expected: {authority}");
            return fails(Duration::from_secs(10), 500, text);
        }
    };
    if !raft::sees_leader(world, swarm, manager) {
        return fails(JOIN_TIMEOUT, 503, TOO_LATE.to_owned());
    }
    Ok((swarm, is_manager))
}

/// Leaves a swarm; returns how long that took.
pub fn leave(
    world: &mut World,
    host: HostId,
    is_forced: bool,
    now: Duration,
) -> Result<Duration, EngineError> {
    let gave_up = world.engine_mut(host).attempt.take().is_some();
    let Some(membership) = world.engine(host).membership.clone() else {
        return match gave_up {
            true => Ok(Duration::from_millis(300)),
            false => Err(EngineError::new(503, "This node is not part of a swarm")),
        };
    };
    let Membership { swarm, node, .. } = membership;
    let state = world.swarm(swarm);
    let is_manager = state.nodes.get(&node).is_some_and(|node| node.is_manager);
    if raft::is_locked(world, host) && !is_forced {
        let text = "Swarm is encrypted and locked. Please unlock it first or use `--force` to \
                    ignore this message.";
        return Err(EngineError::new(503, text));
    }
    if is_manager && !is_forced {
        return Err(EngineError::new(503, warning(world, swarm)));
    }
    let engine = world.engine_mut(host);
    engine.membership = None;
    engine.networks.remove("ingress");
    disk(world, host, now).forget_membership();
    tasks::clear_host(world, host, swarm, now);
    let state = world.swarm_mut(swarm);
    state.bump(now);
    state.note(now, &node, SwarmEvent::Left);
    if let Some(node) = state.nodes.get_mut(&node) {
        node.has_left = true;
        node.updated = now;
    }
    let was_last = state.managers().all(|manager| manager.has_left);
    if was_last {
        state.erased_nodes = std::mem::take(&mut state.nodes);
        state.leader = None;
    }
    world.touch(host);
    world.touch_swarm(swarm);
    raft::look_at(world, swarm, now);
    soon(world, swarm, now);
    Ok(Duration::from_millis(if is_manager { 1_800 } else { 900 }))
}

/// Returns the error for a manager that leaves without `--force` (dockerd 25.0, `daemon/cluster/cluster.go`).
fn warning(world: &World, swarm: usize) -> String {
    let managers = world.swarm(swarm).managers();
    let (reachable, unreachable): (Vec<_>, Vec<_>) =
        managers.partition(|manager| manager.silent_since.is_none() && !manager.has_left);
    let (reachable, unreachable) = (reachable.len(), unreachable.len());
    let mut text = "You are attempting to leave the swarm on a node that is participating as a \
                    manager. "
        .to_owned();
    if reachable <= unreachable + 2 {
        if reachable == 1 && unreachable == 0 {
            text.push_str(
                "Removing the last manager erases all current state of the swarm. Use `--force` \
                 to ignore this message. ",
            );
            return text;
        }
        text.push_str(&format!(
            "Removing this node leaves {} managers out of {}. Without a Raft quorum your swarm \
             will be inaccessible. ",
            reachable.saturating_sub(1),
            reachable + unreachable
        ));
    }
    text.push_str(
        "The only way to restore a swarm that has lost consensus is to reinitialize it with \
         `--force-new-cluster`. Use `--force` to suppress this message.",
    );
    text
}
