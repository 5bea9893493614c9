//! Builds the views of the engine that MKE processes request.

use std::collections::BTreeMap;
use std::time::Duration;

use fake_mke::engine::{
    Config, Container, EngineError, Node, Payload, Service, Swarm, Task, View, ViewSection,
};
use fake_mke::state::POD;

use crate::daemon::swarm::raft::{self, NO_LEADER, managed};
use crate::engine::image;
use crate::ids::HostId;
use crate::world::World;

/// Returns the error for an engine that does not respond.
pub(crate) fn silent() -> EngineError {
    EngineError {
        status: None,
        message:
            "unable to reach the engine at /var/run/docker.sock: Connection refused (os error \
                  111)"
                .to_owned(),
    }
}

/// Returns the error for a socket that SELinux denies access to.
pub(crate) fn barred() -> EngineError {
    EngineError {
        status: None,
        message:
            "unable to reach the engine at /var/run/docker.sock: Permission denied (os error 13)"
                .to_owned(),
    }
}

/// Reads the requested parts of the engine's state.
///
/// # Errors
///
/// Fails if the engine does not respond, or rejects one of the queries.
pub(crate) fn look(
    world: &World,
    host: HostId,
    parts: &[ViewSection],
    now: Duration,
) -> Result<View, EngineError> {
    let engine = world.engine(host);
    if !engine.is_answering() {
        return Err(silent());
    }
    let mut view = View::default();
    for part in parts {
        match part {
            ViewSection::Swarm => {
                view.host_name.clone_from(&world.hosts[host.0].name);
                view.engine_version = world.build_on(host).version;
                view.swarm = swarm(world, host);
            }
            ViewSection::Containers => {
                let containers = engine.containers.values();
                let ours =
                    containers.filter(|one| one.name.contains("ucp") || one.name.contains(POD));
                view.containers = ours
                    .map(|one| Container {
                        name: one.name.clone(),
                        image: one.spec.image.clone(),
                        state: one.state.status.name().to_owned(),
                        labels: one.spec.labels.clone(),
                    })
                    .collect();
            }
            ViewSection::Volumes => view.volumes = engine.volumes.keys().cloned().collect(),
            ViewSection::Images => {
                let tags = engine.images.iter().flat_map(|one| &one.tags);
                view.images = tags.map(|tag| image::familiar(tag).to_owned()).collect();
            }
            ViewSection::Nodes => view.nodes = nodes(world, managed(world, host)?, now),
            ViewSection::Services => view.services = services(world, managed(world, host)?),
            ViewSection::Tasks(service) => {
                view.tasks = tasks(world, managed(world, host)?, service)
            }
            ViewSection::Labels => view.labels = own_labels(world, host)?,
            ViewSection::Configs => view.configs = configs(world, managed(world, host)?),
            ViewSection::Time => view.time = world.wall(host, now),
        }
    }
    Ok(view)
}

/// Returns the swarm membership of a host.
pub(crate) fn swarm(world: &World, host: HostId) -> Swarm {
    let Some(membership) = &world.engine(host).membership else {
        return Swarm::default();
    };
    let state = world.swarm(membership.swarm);
    let Some(node) = state.nodes.get(&membership.node) else {
        return Swarm {
            node_id: membership.node.clone(),
            ..Swarm::default()
        };
    };
    let has_leader = raft::sees_leader(world, membership.swarm, host);
    Swarm {
        node_id: node.id.clone(),
        node_address: node.address.clone(),
        is_manager: node.is_manager,
        cluster_id: if node.is_manager && has_leader {
            state.id.clone()
        } else {
            String::new()
        },
        error: (node.is_manager && !has_leader).then(|| NO_LEADER.to_owned()),
    }
}

/// The name suffix of services for Windows nodes.
pub(super) const ON_WINDOWS: &str = "-win";

fn own_labels(world: &World, host: HostId) -> Result<BTreeMap<String, String>, EngineError> {
    let swarm = world.swarm(managed(world, host)?);
    let own = world.engine(host).membership.as_ref();
    let node = own.and_then(|own| swarm.nodes.get(&own.node));
    Ok(node.map(|node| node.labels.clone()).unwrap_or_default())
}

fn nodes(world: &World, swarm: usize, now: Duration) -> Vec<Node> {
    let nodes = world.swarm(swarm).nodes.values();
    nodes
        .map(|node| Node {
            id: node.id.clone(),
            host_name: node.host_name.clone(),
            address: node.address.clone(),
            is_manager: node.is_manager,
            state: node.state(now).to_owned(),
            labels: node.labels.clone(),
        })
        .collect()
}

fn services(world: &World, swarm: usize) -> Vec<Service> {
    let services = world.swarm(swarm).services.values();
    let ours = services.filter(|service| {
        let name = &service.spec.name;
        // The fake MKE treats a service and its Windows variant as one.
        name.starts_with("ucp") && !name.ends_with(ON_WINDOWS)
    });
    ours.map(|service| Service {
        name: service.spec.name.clone(),
        image: service.spec.image.clone(),
        update: service
            .update
            .as_ref()
            .map(|update| update.state().to_owned()),
    })
    .collect()
}

fn tasks(world: &World, swarm: usize, service: &str) -> Vec<Task> {
    let state = world.swarm(swarm);
    let names = [service.to_owned(), format!("{service}{ON_WINDOWS}")];
    let services = names
        .iter()
        .filter_map(|name| state.find_service(name).ok());
    let ids: Vec<&String> = services.map(|service| &service.id).collect();
    let tasks = state.tasks.values();
    let of_service = tasks.filter(|task| ids.contains(&&task.service));
    of_service
        .map(|task| Task {
            node_id: task.node.clone().unwrap_or_default(),
            state: task.state.name().to_owned(),
            exit_code: task.exit_code.into(),
        })
        .collect()
}

pub(crate) fn configs(world: &World, swarm: usize) -> Vec<Config> {
    let configs = world.swarm(swarm).configs.values();
    configs
        .map(|config| Config {
            id: config.id.clone(),
            name: config.name.clone(),
            data: Payload(config.data.clone()),
        })
        .collect()
}
