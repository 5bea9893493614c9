//! Derives the nodes of each Kubernetes cluster from its swarm.

use std::time::Duration;

use fake_mke::kubernetes::{Kubernetes, Member};
use fake_mke::state::POD;

use crate::engine::swarm::node::Node;
use crate::ids::HostId;
use crate::world::World;

/// Passes the current nodes of a swarm to its Kubernetes. Must be called as soon as a node becomes
/// unreachable or recovers, because the consequences depend on the elapsed time.
pub(crate) fn members_changed(world: &mut World, swarm: usize, now: Duration) {
    let Some(cluster) = world.engines.clusters.all.get(&swarm) else {
        return;
    };
    let members = members(world, swarm, &cluster.kubernetes, cluster.cloud_config);
    let time = world.engines.epoch + now;
    if let Some(cluster) = world.engines.clusters.all.get_mut(&swarm) {
        cluster.kubernetes.observe(time, &members);
    }
}

/// Returns the members of a swarm that have, or once had, a kubelet: MKE starts it some time after a
/// node has joined. The kubelet needs the file `cloud_config`, if the cloud provider has one.
pub(crate) fn members(
    world: &World,
    swarm: usize,
    kubernetes: &Kubernetes,
    cloud_config: Option<&str>,
) -> Vec<Member> {
    let has_kubelet = |host: HostId| {
        let files = &world.hosts[host.0].files;
        let mut containers = world.engine(host).containers.values();
        cloud_config.is_none_or(|path| files.exists(path))
            && containers.any(|one| one.name.starts_with(POD))
    };
    let nodes = world.swarm(swarm).nodes.values();
    let nodes = nodes.filter(|node| kubernetes.knows(&node.host_name) || has_kubelet(node.host));
    let member = |node: &Node| {
        let left = node.has_left.then_some(node.updated);
        let silent_since = node.silent_since.or(left);
        Member {
            id: node.id.clone(),
            host_name: node.host_name.clone(),
            address: node.address.clone(),
            is_manager: node.is_manager,
            silent_since: silent_since.map(|since| world.engines.epoch + since),
        }
    };
    nodes.map(member).collect()
}

/// Returns whether the Kubernetes node of a host is cordoned.
pub(crate) fn is_cordoned(world: &World, host: HostId) -> bool {
    let Some(own) = &world.engine(host).membership else {
        return false;
    };
    let node = world.swarm(own.swarm).nodes.get(&own.node);
    let name = node.map(|node| node.host_name.to_lowercase());
    let cluster = world.engines.clusters.all.get(&own.swarm);
    cluster.is_some_and(|cluster| {
        let mut cordoned = cluster.kubernetes.cordoned();
        cordoned.any(|one| Some(one) == name.as_deref())
    })
}
