//! Starting and stopping engines.

use std::time::Duration;

use super::disk::{cannot, disk};
use super::mke::actors;
use super::swarm::{raft, service};
use super::{container, lifecycle, links, process, runtime, shutdown};
use crate::daemon::mke::kubelet;
use crate::engine::container::{Restart, Status};
use crate::engine::settings::{Flags, Settings};
use crate::engine::swarm::history::SwarmEvent;
use crate::engine::{Volume, names, network};
use crate::files::Credentials;
use crate::ids::HostId;
use crate::windows;
use crate::world::World;

/// The way in which an engine stops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StopMode {
    /// A graceful stop.
    Asked,
    /// The daemon is killed, and its containers keep running.
    Killed,
    /// The host shuts down, and stops the containers gracefully.
    Shutdown,
    /// The host loses power.
    PowerCut,
}

/// Starts the engine of a host, given its installed version and the flags of its service unit.
///
/// # Errors
///
/// Returns dockerd's error message if it fails to start.
pub fn start(
    world: &mut World,
    host: HostId,
    version: &str,
    flags: &[String],
    now: Duration,
) -> Result<(), String> {
    if world.engine(host).is_running {
        return Ok(());
    }
    let flags = Flags::parse(flags, version)?;
    let files = &world.hosts[host.0].files;
    let is_windows = world.hosts[host.0].windows.is_some();
    let file = match is_windows {
        true => windows::place_of(files, windows::DAEMON_JSON),
        false => flags.file().to_owned(),
    };
    let mut settings = Settings::read(files.read(&file, &Credentials::root()), &flags)?;
    if let Some(error) = settings.start_error {
        return Err(error);
    }
    if is_windows {
        settings.move_to_windows(files);
    } else {
        settings.default_store(version, files);
    }
    let root = settings.data_root.clone();
    let fits_swarm = settings.fit_swarm();
    let maker = crate::engine::build::Maker::of(&world.hosts[host.0].packages);
    let has_runc = runtime::has_runc(files);
    let engine = world.engine_mut(host);
    engine.needs_runc |= has_runc;
    let has_new_store = engine.settings.storage_driver != settings.storage_driver;
    engine.images.is_containerd_store = settings.uses_snapshotter;
    engine.settings = settings;
    version.clone_into(&mut engine.version);
    engine.maker = maker;
    forget_what_is_gone(world, host, has_new_store, now);
    if world.engine(host).membership.is_none() {
        super::swarm::recovery::adopt(world, host, now);
    }
    if world.engine(host).membership.is_some() {
        fits_swarm.map_err(|said| format!("failed to start cluster component: {said}"))?;
    }
    let is_old = crate::engine::build::major(version) < 24;
    let laid_out = disk(world, host, now).lay_out(is_old);
    laid_out.map_err(|errno| cannot(&format!("failed to start daemon: mkdir {root}"), errno))?;
    if world.engine(host).id.is_empty() {
        let id = names::engine_id(&mut world.rng);
        world.engine_mut(host).id = id;
    }
    if world.engine(host).networks.is_empty() {
        let networks = network::predefined(&mut world.rng, now);
        world.engine_mut(host).networks = networks;
    }
    let engine = world.engine_mut(host);
    engine.is_running = true;
    // docker.socket still accepts connections, which such an engine never answers.
    engine.hangs = !engine.settings.has_local_socket;
    // A pending join does not survive a restart: without a certificate, the node has no state on disk.
    engine.attempt = None;
    engine.started = now;
    bring_back(world, host, now);
    if let Some(membership) = &mut world.engine_mut(host).membership {
        let later = now + raft::JOINING;
        membership.from = later;
        membership.has_lost_network = false;
        let membership = membership.clone();
        let told = world.build_on(host).version;
        let labels = world.engine(host).settings.label_map();
        let swarm = world.swarm_mut(membership.swarm);
        if let Some(node) = swarm.nodes.get_mut(&membership.node) {
            told.clone_into(&mut node.engine_version);
            node.engine_labels = labels;
        }
        let is_manager = swarm.managers().any(|node| node.id == membership.node);
        let key = swarm.settings.unlock_key.clone().filter(|_| is_manager);
        if let Some(membership) = &mut world.engine_mut(host).membership {
            membership.locked_with = key;
        }
        raft::look_at(world, membership.swarm, now);
        raft::soon(world, membership.swarm, later);
    }
    world.touch(host);
    Ok(())
}

/// Discards state whose files are missing. Images and containers belong to the storage driver that created them.
fn forget_what_is_gone(world: &mut World, host: HostId, has_new_store: bool, now: Duration) {
    let found = disk(world, host, now);
    let has = |part: &str| found.has(part);
    let (has_images, has_swarm) = (found.has_images(), has("swarm/docker-state.json"));
    let (has_networks, volumes) = (has("network/files"), found.volumes());
    let containers = &world.engine(host).containers;
    let gone: Vec<String> = {
        let ids: Vec<String> = containers.keys().cloned().collect();
        let found = disk(world, host, now);
        let is_gone = |id: &String| has_new_store || !found.has(&format!("containers/{id}"));
        ids.into_iter().filter(is_gone).collect()
    };
    for id in gone {
        actors::drop_actor(world, host, &id);
        process::kill_all(world, host, &id);
        let gone = world.engine_mut(host).containers.remove(&id);
        if let Some(inside) = gone.and_then(|one| one.inside) {
            world.nested_hosts.remove(inside);
        }
    }
    let engine = world.engine_mut(host);
    if has_new_store || !has_images {
        engine.images.clear();
    }
    if !has_networks {
        engine.networks.clear();
    }
    engine.volumes.retain(|name, _| volumes.contains(name));
    for name in volumes {
        engine.volumes.entry(name.clone()).or_insert(Volume {
            name,
            labels: std::collections::BTreeMap::new(),
            created: now,
            is_anonymous: false,
            options: Default::default(),
        });
    }
    if !has_swarm && let Some(membership) = engine.membership.take() {
        raft::look_at(world, membership.swarm, now);
    }
}

/// Restarts containers according to their restart policies. With live restore, running containers are left alone.
fn bring_back(world: &mut World, host: HostId, now: Duration) {
    let containers = world.engine(host).containers.values();
    let found: Vec<(String, bool, bool)> = containers
        .map(|one| {
            let was_stopped = one.state.was_stopped;
            let comes_back = match one.spec.restart {
                Restart::Always => true,
                Restart::UnlessStopped => !was_stopped,
                Restart::OnFailure(_) => !was_stopped && one.state.exit_code != 0,
                Restart::No => false,
            };
            let was_started = one.state.started.is_some();
            (
                one.id.clone(),
                one.state.status.is_alive(),
                comes_back && was_started,
            )
        })
        .collect();
    let keeps = world.engine(host).settings.live_restore;
    for (id, is_alive, comes_back) in found {
        if is_alive && keeps {
            continue;
        }
        if is_alive {
            halt_container(world, host, &id, 137, now);
        }
        if comes_back {
            // The container stays stopped if it cannot start, for example because its image is gone.
            let _ = lifecycle::start(world, host, &id, now);
        }
    }
}

/// Terminates a container without applying its restart policy.
fn halt_container(world: &mut World, host: HostId, id: &str, status: u8, now: Duration) {
    actors::drop_actor(world, host, id);
    process::kill_all(world, host, id);
    shutdown::note(world, host, id, status, now);
    let task = container::change(world, host, id, |one| {
        if !one.state.status.is_alive() {
            return None;
        }
        one.state.status = Status::Exited;
        one.state.finished = Some(now);
        one.state.exit_code = status;
        one.state.run += 1;
        one.task.clone()
    });
    if let Some(Some(task)) = task {
        service::engine_stopped(world, host, &task, status, now);
    }
}

/// Returns how long an engine takes to stop, including its containers.
pub(crate) fn time_to_stop(world: &World, host: HostId) -> Duration {
    let engine = world.engine(host);
    if !engine.is_running || engine.settings.live_restore {
        return Duration::from_millis(200);
    }
    let ends = engine.containers.keys();
    let ends = ends.map(|id| lifecycle::time_to_end(world, host, id, lifecycle::GRACE));
    Duration::from_millis(300) + ends.max().unwrap_or_default()
}

/// Stops the engine of a host.
///
/// Takes effect immediately. For a graceful stop, the caller first waits for `time_to_stop`.
pub fn stop(world: &mut World, host: HostId, how: StopMode, now: Duration) {
    let engine = world.engine_mut(host);
    let ends_host = matches!(how, StopMode::Shutdown | StopMode::PowerCut);
    if !engine.is_running && !ends_host {
        return;
    }
    engine.is_running = false;
    engine.hangs = false;
    let live_restore = engine.settings.live_restore;
    let ends = match how {
        StopMode::Asked => !live_restore,
        StopMode::Killed => false,
        StopMode::Shutdown | StopMode::PowerCut => true,
    };
    if ends {
        let ids: Vec<String> = world.engine(host).containers.keys().cloned().collect();
        for id in ids {
            let status = match how {
                StopMode::PowerCut => 255,
                _ => lifecycle::exit_by_term(world, host, &id),
            };
            if how != StopMode::PowerCut {
                service::note_interruption(world, host, &id, now);
            }
            kubelet::stop(world, host, &id, now);
            halt_container(world, host, &id, status, now);
        }
    }
    if ends_host {
        links::forget(world, host);
    }
    if let Some(membership) = world.engine(host).membership.clone() {
        if how == StopMode::Asked {
            let swarm = world.swarm_mut(membership.swarm);
            swarm.note(now, &membership.node, SwarmEvent::Stopped);
        }
        raft::look_at(world, membership.swarm, now);
    }
    world.touch(host);
}

/// Re-evaluates all swarms after a change in network connectivity.
pub fn network_changed(world: &mut World, now: Duration) {
    raft::look(world, now);
}

/// Makes an engine hang, or answer again.
pub fn hang(world: &mut World, host: HostId, hangs: bool) {
    world.engine_mut(host).hangs = hangs;
}
