//! Keeps the networks of a new swarm away from the hosts and their bridges. A container cannot reach a
//! machine whose address is inside one of its networks, and the pool cannot be changed later.

use config::{Config, Network, Stack};
use phase::Finding;
use serde::Serialize;

use crate::check_id::CheckId;
use crate::engine::networks::{self, UsedNetwork};
use crate::run::situation::Swarm;
use crate::run::{Hosts, Run};

/// The default pool is kept if this many of its networks are free.
const FREE_NETWORKS: u32 = 256;

/// A warning covers only this many networks. Many sites have hosts somewhere in 10.0.0.0/8, which few
/// swarms ever fill.
const FIRST_NETWORKS: u32 = 16;

/// How the pool of a new swarm is chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Policy {
    /// The flags name the pool.
    Configured,
    /// With MKE, the swarm is created while other hosts still install, so only their addresses count.
    AvoidPodsAndAddresses,
    /// This needs the facts of all hosts.
    AvoidHosts,
}

impl Policy {
    pub(super) fn of(run: &Run) -> Self {
        if run.config.has_address_pool() {
            Self::Configured
        } else if run.has(Stack::Mke) {
            Self::AvoidPodsAndAddresses
        } else {
            Self::AvoidHosts
        }
    }
}

/// A pool that replaces the engine's default.
#[derive(Debug, Serialize)]
#[serde(transparent)]
pub(super) struct Pool {
    pub(super) network: String,
    /// What the default would overlap.
    #[serde(skip)]
    pub(super) avoided: &'static str,
}

/// Returns the pool for a new swarm, unless the flags or the engine's default apply.
pub(super) fn chosen(hosts: &Hosts) -> Option<Pool> {
    let config = &hosts.run.config;
    match Policy::of(&hosts.run) {
        Policy::Configured => None,
        Policy::AvoidPodsAndAddresses => {
            let addresses = &hosts.cluster.addresses;
            let beside_pods = config.non_overlapping_pool(addresses).map(|network| Pool {
                network,
                avoided: "the network of pods",
            });
            let taken = addresses.iter().copied().map(Network::host).collect();
            beside_pods.or_else(|| beside_hosts(config, [taken]))
        }
        Policy::AvoidHosts => beside_hosts(config, candidates_to_avoid(&networks::used(hosts))),
    }
}

/// Returns a pool that avoids the first of the `candidates` for which there is one.
fn beside_hosts(
    config: &Config,
    candidates: impl IntoIterator<Item = Vec<Network>>,
) -> Option<Pool> {
    let default = config.first_swarm_networks(None, FREE_NETWORKS);
    for taken in candidates {
        let is_taken = |own: &Network| taken.iter().any(|one| one.overlaps(*own));
        if !default.iter().any(is_taken) {
            return None;
        }
        if let Some(network) = config.free_pool(&taken) {
            return Some(Pool {
                network,
                avoided: "the networks of the hosts",
            });
        }
    }
    None
}

/// Warns if the first networks of a new swarm would overlap a host or a bridge.
pub(crate) fn finding(hosts: &Hosts) -> Option<Finding> {
    if hosts.cluster.has_swarm() || hosts.cluster.situation.swarm == Swarm::Unknown {
        return None;
    }
    let config = &hosts.run.config;
    let used = networks::used(hosts);
    let pool = chosen(hosts).map(|pool| pool.network);
    let first = config.first_swarm_networks(pool.as_deref(), FIRST_NETWORKS);
    let (first, covered) = first.into_iter().find_map(|first| {
        let covered = used.iter().find(|one| one.occupied.overlaps(first))?;
        Some((first, covered))
    })?;
    let mut candidates = candidates_to_avoid(&used).into_iter();
    let example = candidates.find_map(|taken| config.free_pool(&taken));
    let example = example.map_or_else(String::new, |pool| format!(", for example {pool}"));
    Some(CheckId::AddressPool.warning(
        None,
        format!(
            "the swarm would take `ingress` and its next networks from {first}, which overlaps {} \
             of {}",
            covered.description,
            hosts.run.name(covered.host)
        ),
        format!(
            "set `--default-addr-pool` in `spec.mcr.swarmInstallFlags` to a network that your site \
             does not use{example}. The pool cannot be changed later"
        ),
    ))
}

/// Returns the networks to avoid, and then those that suffice if the former leave no room.
fn candidates_to_avoid(used: &[UsedNetwork]) -> [Vec<Network>; 2] {
    [
        used.iter().map(|one| one.reserved).collect(),
        used.iter().map(|one| one.occupied).collect(),
    ]
}
