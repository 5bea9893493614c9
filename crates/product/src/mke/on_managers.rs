//! The state of MKE on the current managers.

use crate::facts::Facts;
use crate::run::Hosts;
use crate::swarm::majority::former_managers;

/// Returns whether the managers have MKE, but it responds on none of them.
pub(crate) fn is_unhealthy(hosts: &Hosts) -> bool {
    has_mke(hosts) && managers(hosts).all(|facts| !facts.mke_health().is_healthy())
}

pub(crate) fn has_mke(hosts: &Hosts) -> bool {
    managers(hosts).any(|facts| !facts.mke.containers.is_empty() || !facts.mke.services.is_empty())
}

/// Returns the managers without the former ones, which may run an MKE of their own.
pub(crate) fn managers(hosts: &Hosts) -> impl Iterator<Item = &Facts> {
    let former = former_managers(hosts);
    let current = hosts.facts().filter(move |(id, _)| !former.contains(id));
    let current = current.map(|(_, facts)| facts);
    current.filter(|facts| facts.swarm.is_manager)
}
