//! Checks the identity, the addresses and the settings of the swarm.

use std::collections::BTreeMap;
use std::net::IpAddr;

use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::run::standing::stale_address;
use crate::swarm;

/// Returns the node ids that several hosts have, each with those hosts by their addresses.
fn shared_nodes(hosts: &Hosts) -> BTreeMap<&str, BTreeMap<&str, HostId>> {
    let mut nodes: BTreeMap<&str, BTreeMap<&str, HostId>> = BTreeMap::new();
    for (id, facts) in hosts.facts() {
        // A machine that is listed twice has one address, and is not a clone.
        if let Some(node) = facts.node_id() {
            nodes
                .entry(node)
                .or_default()
                .insert(&facts.network.internal_address, id);
        }
    }
    nodes.retain(|_, sharing| sharing.len() > 1);
    nodes
}

/// Reports hosts that share a node id. A drain or removal of one would hit the other.
pub(crate) fn clones(hosts: &Hosts) -> Vec<Finding> {
    let mut found = Vec::new();
    for (node, sharing) in shared_nodes(hosts) {
        let names: Vec<&str> = sharing.values().map(|id| hosts.run.name(*id)).collect();
        let message = format!(
            "the hosts {} have the same node id {node}: one has a copy of another's swarm state",
            phase::fold::some(&names)
        );
        let hint = "find out which host is the copy. On that host only, run `docker swarm leave --force`; \
                    `apply` then joins it as a new node";
        found.extend(
            sharing
                .values()
                .map(|id| CheckId::ClonedNode.error(*id, &message, hint)),
        );
    }
    found
}

/// Reports a host that has the state of a manager, although its engine reports no swarm.
pub(crate) fn unloaded_state(id: HostId, facts: &Facts) -> Option<Finding> {
    // The state that a restore has unpacked has a finding of its own.
    (facts.swarm.has_unloaded_state && !facts.swarm.is_being_restored).then(|| {
        CheckId::NodeState.error(
            id,
            "the host has the state of a swarm manager, but its engine has not loaded it",
            format!(
                "run `{}` on the host to load it. Only if that state is no longer needed, stop the engine and \
                 remove `{}/swarm`: on the last manager, this deletes all services, configs and secrets",
                facts.engine_command("restart"),
                facts.engine_data()
            ),
        )
    })
}

pub(crate) fn is_unresponsive(facts: Option<&Facts>) -> bool {
    facts.is_none_or(Facts::is_unresponsive)
}

/// Warns that `recover` could not help a swarm with several managers.
pub(crate) fn autolock(hosts: &Hosts) -> Option<Finding> {
    let managers = hosts
        .cluster
        .nodes
        .values()
        .filter(|node| node.is_manager());
    (managers.count() > 1 && hosts.facts().any(|(_, facts)| facts.swarm.has_autolock)).then(|| {
        CheckId::Autolock.warning(
            None,
            "the swarm has autolock enabled, so it cannot be recovered if it loses most of its managers",
            "keep the unlock key and a recent backup, or run `docker swarm update --autolock=false` on a manager",
        )
    })
}

/// Reports a pod network that overlaps with the swarm's address pools, which are fixed at creation.
pub(crate) fn pod_network(hosts: &Hosts) -> Option<Finding> {
    let (config, cluster) = (&hosts.run.config, &hosts.cluster);
    if !cluster.has_swarm() {
        if swarm::address_pool::chosen(hosts).is_some() {
            return None;
        }
        let (pods, pool) = config.overlapping_networks(None)?;
        return Some(CheckId::PodNetwork.error(
            None,
            format!("`{pods}` overlaps with the address pool `{pool}` that the swarm would get"),
            "set another `--default-addr-pool` in `spec.mcr.swarmInstallFlags`",
        ));
    }
    // Once MKE is installed, neither network can be changed.
    if cluster.mke != Mke::Absent {
        return None;
    }
    let mut pools = hosts.facts().map(|(_, facts)| &facts.swarm.address_pools);
    let live = pools.find(|pools| !pools.is_empty())?;
    let (pods, pool) = config.overlapping_networks(Some(live))?;
    Some(CheckId::PodNetwork.warning(
        None,
        format!("`{pods}` overlaps with the address pool `{pool}` of the swarm"),
        format!(
            "set another `{}` in `{}`: the pool of a swarm cannot be changed",
            pods.name, pods.key
        ),
    ))
}

/// Warns about nodes whose configured address is not the one that they have joined with.
pub(crate) fn changed_addresses(hosts: &Hosts) -> Vec<Finding> {
    let warning = |(id, facts): (HostId, &Facts)| {
        let host = hosts.run.host_config(id);
        let key = match (&host.swarm_address, &host.private_interface) {
            (Some(_), _) => "swarmAddress",
            (None, Some(_)) => "privateInterface",
            (None, None) => return None,
        };
        let wanted: IpAddr = hosts.run.advertise_address(id, facts).parse().ok()?;
        // Another check reports an address that the host no longer has.
        let is_other =
            |joined: &IpAddr| *joined != wanted && stale_address(&hosts.run, id, facts).is_none();
        let joined = facts.swarm.address.filter(is_other)?;
        Some(CheckId::NodeAddress.warning(
            id,
            format!(
                "`{key}` selects the address {wanted}, but the node joined the swarm with \
                 {joined}, which cannot be changed"
            ),
            format!(
                "set `swarmAddress: {joined}` for this host. To move a node to another address, remove its host \
                 with `spec.cluster.remove`, then add it again"
            ),
        ))
    };
    hosts.facts().filter_map(warning).collect()
}
