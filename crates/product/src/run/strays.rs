//! Finds the configured managers that are in another swarm than the cluster.
//!
//! A leader proves nothing: after `docker swarm init`, a host leads a swarm of its own, while the
//! cluster may have lost its quorum.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use phase::HostId;

use crate::facts::Facts;
use crate::run::Run;

/// Of several swarms, the cluster is the one with MKE, and then the one with more configured hosts.
pub(super) fn find(run: &Run, hosts: &BTreeMap<HostId, &Facts>) -> BTreeSet<HostId> {
    let all = || hosts.iter().map(|(id, facts)| (*id, *facts));
    let managers =
        Vec::from_iter(all().filter(|(id, facts)| run.is_manager(*id) && facts.swarm.is_manager));
    let mut silent = run.managers();
    silent.retain(|id| hosts.get(id).is_none_or(|facts| facts.is_unresponsive()));
    let silent_managers_of = |facts: &Facts| {
        let addresses = silent.iter().map(|id| match hosts.get(id) {
            Some(own) => run.advertise_address(*id, own),
            None => {
                let host = run.host_config(*id);
                host.swarm_address
                    .clone()
                    .unwrap_or_else(|| host.address().to_owned())
            }
        });
        addresses
            .filter(|address| facts.swarm.managers.values().any(|known| known == address))
            .count()
    };
    // If none of its managers answers, only a worker shows the cluster.
    let worker = all().find(|(_, facts)| !facts.swarm.is_manager && silent_managers_of(facts) > 0);
    let apart_from = |facts: &Facts| {
        let others = managers.iter().filter(|(_, other)| are_apart(facts, other));
        BTreeSet::from_iter(others.map(|(id, _)| *id))
    };
    let candidates = managers.iter().copied().chain(worker);
    if candidates
        .clone()
        .all(|(_, facts)| apart_from(facts).is_empty())
    {
        return BTreeSet::new();
    }
    let best = candidates.max_by_key(|(id, facts)| {
        let members =
            all().filter(|(_, other)| other.swarm.is_member() && !are_apart(facts, other));
        let size = members.count() + silent_managers_of(facts);
        (
            swarm_has_mke(facts),
            size,
            facts.swarm.is_leader,
            Reverse(*id),
        )
    });
    best.map(|(_, facts)| apart_from(facts)).unwrap_or_default()
}

/// Returns whether two nodes are known to be in different swarms. Only a manager with a leader
/// reports the id of its swarm, but every node remembers its managers.
fn are_apart(one: &Facts, other: &Facts) -> bool {
    if let (Some(one), Some(other)) = (one.cluster_id(), other.cluster_id()) {
        return one != other;
    }
    let is_unknown_to = |one: &Facts, other: &Facts| {
        let is_unknown =
            |id: &str| !other.nodes.contains_key(id) && !other.swarm.managers.contains_key(id);
        let managers = &one.swarm.managers;
        !managers.is_empty()
            && managers.keys().all(|id| is_unknown(id))
            && one.node_id().is_some_and(is_unknown)
    };
    is_unknown_to(one, other) && is_unknown_to(other, one)
}

/// The containers of MKE outlive `docker swarm leave`, so they count only if the services are unknown.
pub(crate) fn swarm_has_mke(facts: &Facts) -> bool {
    match facts.nodes.is_empty() {
        true => facts.has_mke(),
        false => !facts.mke.services.is_empty(),
    }
}
