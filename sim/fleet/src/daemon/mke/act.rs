//! Executes the actions of MKE processes on the engine and on the files of their containers.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::{Action, ContainerSpec, EngineError, Payload, Reply, Restart, ServiceSpec};

use super::view::{self, ON_WINDOWS};
use crate::daemon::disk::disk;
use crate::daemon::lifecycle::{self, Removal};
use crate::daemon::swarm::node::{self, Update};
use crate::daemon::swarm::raft::managed;
use crate::daemon::swarm::{objects, service};
use crate::daemon::{pull, volume};
use crate::engine::Volume;
use crate::engine::certificate;
use crate::engine::container::{self, Mount, MountKind};
use crate::engine::image::Reference;
use crate::engine::names;
use crate::engine::network::Network;
use crate::engine::registry::Login;
use crate::engine::swarm::objects::Kind;
use crate::engine::swarm::service::{FailureAction, Spec, UpdateConfig};
use crate::ids::HostId;
use crate::world::World;

/// The engine's socket, on the host and in containers.
const SOCKET: &str = "/var/run/docker.sock";

/// Executes an action for the process in the container `own`.
///
/// # Errors
///
/// Fails if the engine rejects the action. Removing a missing object succeeds.
pub(crate) fn carry_out(
    world: &mut World,
    host: HostId,
    own: &str,
    action: Action,
    now: Duration,
) -> Result<Reply, EngineError> {
    match action {
        Action::MakeAuthority => {
            return certificate::authority(&mut world.rng, certificate::AUTHORITY)
                .map(Reply::Identity);
        }
        Action::Issue {
            authority,
            common_name,
            names,
        } => {
            return certificate::issue(
                &mut world.rng,
                &authority,
                certificate::AUTHORITY,
                &common_name,
                &names,
            )
            .map(Reply::Identity);
        }
        Action::ReadFile(path) => {
            return read(world, host, own, &path, now).map(Reply::File);
        }
        Action::WriteFile { path, content } => {
            let path = on_host(world, host, own, &path)?;
            let written = disk(world, host, now).write(&path, &content.0);
            written
                .map_err(|errno| EngineError::new(500, format!("cannot write {path}: {errno}")))?;
            return Ok(Reply::Done);
        }
        _ => {}
    }
    if !world.engine(host).is_answering() {
        return Err(view::silent());
    }
    match action {
        Action::ReadContainerFile { container, path } => {
            return read(world, host, &container, &path, now).map(Reply::File);
        }
        Action::RunContainer(spec) => run_container(world, host, spec, now)?,
        Action::RemoveContainer(name) => {
            super::kubelet::stop(world, host, &name, now);
            let how = Removal {
                is_forced: true,
                with_volumes: true,
            };
            gone(lifecycle::remove(world, host, &name, how, now))?;
        }
        Action::RestartContainer(name) => {
            lifecycle::end(world, host, &name, 0, now)?;
            lifecycle::start(world, host, &name, now)?;
        }
        Action::CreateVolume { name, options } => {
            let new = Volume {
                name,
                labels: BTreeMap::new(),
                created: now,
                is_anonymous: false,
                options,
            };
            volume::create(world, host, new, now)?;
        }
        Action::RemoveVolume(name) => volume::remove(world, host, &name, true, now)?,
        Action::PullImage { image, login } => {
            let login = login.map(|login| Login {
                username: login.username,
                password: login.password,
            });
            let reference = Reference::parse(&image).map_err(|text| EngineError::new(400, text))?;
            pull::at_once(world, host, &reference, login.as_ref(), now)?;
        }
        action => in_swarm(world, host, action, now)?,
    }
    Ok(Reply::Done)
}

fn in_swarm(
    world: &mut World,
    host: HostId,
    action: Action,
    now: Duration,
) -> Result<(), EngineError> {
    let swarm = managed(world, host)?;
    match action {
        Action::SetLabel { node, name, value } => {
            let node = node.unwrap_or_else(|| view::swarm(world, host).node_id);
            let update = Update {
                labels_to_add: vec![(name, value)],
                ..Update::default()
            };
            node::update(world, swarm, &node, &update, now)?;
        }
        Action::CreateConfig { name, data } => {
            let labels = BTreeMap::new();
            objects::create(world, swarm, Kind::Config, &name, data.0, labels, now)?;
        }
        Action::RemoveConfig(name) => {
            gone(objects::remove(world, swarm, Kind::Config, &name, now))?;
        }
        Action::CreateService(spec) => {
            for spec in for_each_platform(world, &spec) {
                let spec = service_spec(world, swarm, &spec);
                service::create(world, swarm, spec, now)?;
            }
        }
        Action::UpdateService(spec) => {
            for spec in for_each_platform(world, &spec) {
                let new = service_spec(world, swarm, &spec);
                // The bootstrapper waits for the status of its update, which a repetition would reset.
                let old = &world.swarm(swarm).find_service(&spec.name)?.spec;
                if !old.runs_same_tasks(&new) || old.constraints != new.constraints {
                    service::update(world, swarm, &spec.name, |old| *old = new, now)?;
                }
            }
        }
        Action::RemoveService(name) => {
            gone(service::remove(
                world,
                swarm,
                &format!("{name}{ON_WINDOWS}"),
                now,
            ))?;
            gone(service::remove(world, swarm, &name, now))?;
        }
        Action::CreateNetwork(name) => create_network(world, swarm, &name, now)?,
        other => return Err(EngineError::new(500, format!("not for a swarm: {other:?}"))),
    }
    Ok(())
}

fn gone(result: Result<(), EngineError>) -> Result<(), EngineError> {
    match result {
        Err(refusal) if refusal.is_missing() => Ok(()),
        result => result,
    }
}

fn pairs(environment: &[(String, String)]) -> Vec<String> {
    let pairs = environment.iter();
    pairs
        .map(|(name, value)| format!("{name}={value}"))
        .collect()
}

fn socket() -> Mount {
    Mount {
        kind: MountKind::Bind,
        source: SOCKET.to_owned(),
        target: SOCKET.to_owned(),
        is_read_only: false,
    }
}

fn run_container(
    world: &mut World,
    host: HostId,
    spec: ContainerSpec,
    now: Duration,
) -> Result<(), EngineError> {
    let volumes = spec.volumes.into_iter().map(|(source, target)| Mount {
        kind: match source.starts_with('/') {
            true => MountKind::Bind,
            false => MountKind::Volume,
        },
        source,
        target,
        is_read_only: false,
    });
    let wanted = container::Spec {
        image: spec.image,
        command: spec.arguments,
        environment: pairs(&spec.environment),
        labels: spec.labels,
        mounts: std::iter::once(socket()).chain(volumes).collect(),
        network: match (&spec.network, spec.uses_host_network) {
            (_, true) => "host".to_owned(),
            (Some(name), false) => name.clone(),
            (None, false) => "default".to_owned(),
        },
        ports: spec
            .ports
            .iter()
            .map(|(outer, inner)| (outer.to_string(), inner.to_string()))
            .collect(),
        restart: match spec.removes_itself {
            true => container::Restart::No,
            false => container::Restart::UnlessStopped,
        },
        removes_itself: spec.removes_itself,
        ..container::Spec::default()
    };
    if let Some(name) = &spec.network {
        attach(world, host, name);
    }
    let id = lifecycle::create(world, host, Some(&spec.name), wanted, now)?;
    lifecycle::start(world, host, &id, now)
}

/// Copies an overlay network to a node that starts a container on it. Only managers know all overlay networks.
fn attach(world: &mut World, host: HostId, name: &str) {
    let membership = world.engine(host).membership.as_ref();
    let Some(swarm) = membership.map(|one| one.swarm) else {
        return;
    };
    let managers: Vec<HostId> = world.swarm(swarm).managers().map(|one| one.host).collect();
    let mut known = managers
        .iter()
        .filter_map(|manager| world.engine(*manager).networks.get(name));
    if let Some(network) = known.next().cloned() {
        let networks = &mut world.engine_mut(host).networks;
        networks.entry(name.to_owned()).or_insert(network);
    }
}

/// Creates an attachable overlay network.
fn create_network(
    world: &mut World,
    swarm: usize,
    name: &str,
    now: Duration,
) -> Result<(), EngineError> {
    let managers: Vec<HostId> = world.swarm(swarm).managers().map(|one| one.host).collect();
    let mut engines = managers.iter().map(|manager| world.engine(*manager));
    if engines.any(|engine| engine.networks.contains_key(name)) {
        let text = format!("network with name {name} already exists");
        return Err(EngineError::new(409, text));
    }
    let mut network = Network::local(&mut world.rng, name, "overlay", Some("10.1.0.0/24"), now);
    "swarm".clone_into(&mut network.scope);
    network.is_attachable = true;
    network.id = names::swarm_id(&mut world.rng);
    for manager in managers {
        let networks = &mut world.engine_mut(manager).networks;
        networks.insert(name.to_owned(), network.clone());
    }
    Ok(())
}

/// Returns an MKE service, and its Windows variant if the fleet has Windows hosts.
fn for_each_platform(world: &World, spec: &ServiceSpec) -> Vec<ServiceSpec> {
    let mut all = vec![spec.clone()];
    if world.hosts.iter().any(|host| host.windows.is_some()) {
        let image = spec.image.replace("/ucp-agent:", "/ucp-agent-win:");
        all.push(ServiceSpec {
            name: format!("{}{ON_WINDOWS}", spec.name),
            environment: vec![("UCP_IMAGE".to_owned(), image.clone())],
            image,
            ..spec.clone()
        });
    }
    all
}

/// Converts an MKE service to a swarm spec. A tenth of the nodes are updated at once, but at least two.
fn service_spec(world: &World, swarm: usize, spec: &ServiceSpec) -> Spec {
    let (restart, delay) = match spec.restart {
        Restart::Always => (crate::engine::swarm::service::Restart::Any, 2),
        Restart::OnFailure => (crate::engine::swarm::service::Restart::OnFailure, 1),
    };
    let is_for_windows = spec.name.ends_with(ON_WINDOWS);
    let platform = if is_for_windows { "windows" } else { "linux" };
    let mut constraints = vec![format!("node.platform.os=={platform}")];
    constraints.extend(spec.constraints.iter().cloned());
    Spec {
        name: spec.name.clone(),
        image: spec.image.clone(),
        arguments: spec.arguments.clone(),
        environment: pairs(&spec.environment),
        // Windows uses a named pipe instead of the socket.
        mounts: if is_for_windows {
            Vec::new()
        } else {
            vec![socket()]
        },
        replicas: None,
        constraints,
        restart,
        restart_delay: Duration::from_secs(delay),
        update: UpdateConfig {
            parallelism: (world.swarm(swarm).nodes.len() / 10).max(2),
            delay: Duration::from_secs(15),
            monitor: Duration::from_secs(1),
            starts_first: false,
            on_failure: FailureAction::Continue,
        },
        ..Spec::default()
    }
}

/// Translates a path in a container's mount to the path on the host.
fn on_host(
    world: &World,
    host: HostId,
    container: &str,
    path: &str,
) -> Result<String, EngineError> {
    let missing = || {
        EngineError::new(
            404,
            format!("cannot read {path}: No such file or directory"),
        )
    };
    let container = world.engine(host).find(container).ok_or_else(missing)?;
    for mount in &container.spec.mounts {
        let inside = path.strip_prefix(&mount.target);
        let inside = inside.and_then(|rest| rest.strip_prefix('/'));
        if let Some(inside) = inside {
            let source = match mount.kind {
                MountKind::Volume => volume::mount_point(world, host, &mount.source),
                MountKind::Bind => mount.source.clone(),
                MountKind::Tmpfs => continue,
            };
            return Ok(format!("{source}/{inside}"));
        }
    }
    Err(missing())
}

fn read(
    world: &mut World,
    host: HostId,
    container: &str,
    path: &str,
    now: Duration,
) -> Result<Payload, EngineError> {
    let found = world.engine(host).containers.get(container);
    if let Some(found) = found.filter(|_| path == "/dev/stdin") {
        return Ok(Payload(found.spec.input.clone()));
    }
    let path = on_host(world, host, container, path)?;
    let content = disk(world, host, now).read(&path);
    content
        .map(Payload)
        .map_err(|errno| EngineError::new(404, format!("cannot read {path}: {errno}")))
}
