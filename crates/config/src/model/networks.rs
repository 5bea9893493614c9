//! The pod, service and swarm networks, as set by flags and by MKE's settings.

use std::fmt;
use std::net::IpAddr;

use crate::model::address::Network;
use crate::model::config::Config;
use crate::model::mke::Mke;
use crate::model::mke_settings::{POD_SETTING, SERVICE_SETTING};
use crate::parsing::flags::Flags;

/// The MKE installer flag that sets the pod network.
pub(crate) const POD_FLAG: &str = "--pod-cidr";
/// The `docker swarm init` flag that sets the address pools.
pub(crate) const POOL_FLAG: &str = "--default-addr-pool";
/// The flag that sets the prefix length of the swarm's networks, and its default.
const SIZE_FLAG: &str = "--default-addr-pool-mask-length";
const DEFAULT_SIZE: u32 = 24;
const INSTALL_FLAGS: &str = "spec.mke.installFlags";
const PODS: Purpose = Purpose {
    whose: "pods",
    flag: POD_FLAG,
    setting: POD_SETTING,
    default: "192.168.0.0/16",
};
const SERVICES: Purpose = Purpose {
    whose: "services",
    flag: "--service-cluster-ip-range",
    setting: SERVICE_SETTING,
    default: "10.96.0.0/16",
};
/// The default address pool of a swarm.
const SWARM_POOL: &str = "10.0.0.0/8";

/// What Kubernetes uses a network for, and the ways to choose that network.
struct Purpose {
    whose: &'static str,
    flag: &'static str,
    setting: &'static str,
    default: &'static str,
}

impl Purpose {
    /// Returns the networks of the flag and of the setting, because it is not documented which wins.
    fn configured(&self, mke: &Mke) -> Vec<KubernetesNetwork> {
        let listed = listed_networks(&mke.install_flags, self.flag);
        let mut found = Vec::from_iter(listed.into_iter().map(|one| self.of_flag(one)));
        // Invalid TOML has its own check.
        if let Ok(settings) = mke.settings()
            && let Some(value) = settings.network(self.setting)
        {
            let networks = networks_of(value).filter(|one| !one.is_empty());
            found.extend(networks.map(|one| KubernetesNetwork {
                name: self.setting,
                key: mke.settings_key(),
                ..self.of_flag(one)
            }));
        }
        found
    }

    fn of_flag(&self, network: &str) -> KubernetesNetwork {
        KubernetesNetwork {
            whose: self.whose,
            name: self.flag,
            key: INSTALL_FLAGS,
            network: network.to_owned(),
        }
    }
}

/// Returns the networks listed in all occurrences of `flag`.
fn listed_networks<'f>(flags: &'f Flags, flag: &str) -> Vec<&'f str> {
    let lists = flags.values(flag).into_iter();
    lists.flat_map(networks_of).collect()
}

/// Splits a comma-separated list of networks.
pub(crate) fn networks_of(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim)
}

/// Returns the configured Kubernetes networks, falling back to the defaults.
fn kubernetes(mke: &Mke) -> impl Iterator<Item = KubernetesNetwork> {
    [PODS, SERVICES].into_iter().flat_map(move |purpose| {
        let mut networks = purpose.configured(mke);
        if networks.is_empty() {
            networks.push(purpose.of_flag(purpose.default));
        }
        networks
    })
}

/// Returns the address pools for a new swarm.
pub(crate) fn new_pools(swarm_flags: &Flags) -> Vec<&str> {
    match swarm_flags.has(POOL_FLAG) {
        true => listed_networks(swarm_flags, POOL_FLAG),
        false => vec![SWARM_POOL],
    }
}

/// Returns each pod network that overlaps a pool, paired with the first overlapping pool.
pub(crate) fn overlaps<'p>(mke: &Mke, pools: &[&'p str]) -> Vec<(KubernetesNetwork, &'p str)> {
    let pods = PODS.configured(mke).into_iter();
    let found = pods.filter_map(|pods| {
        let network = Network::parse(&pods.network)?;
        let overlaps = |pool: &&&str| Network::parse(pool).is_some_and(|it| it.overlaps(network));
        Some((pods, *pools.iter().find(overlaps)?))
    });
    found.collect()
}

/// Maximum prefix length of an automatically chosen pool. A /16 has room for 256 swarm networks of
/// the default size.
const MAX_POOL_PREFIX: u32 = 16;

/// Returns the largest subnet of the default pool that overlaps neither the Kubernetes networks nor
/// `hosts`.
pub(crate) fn free_pool(mke: &Mke, hosts: &[IpAddr]) -> Option<String> {
    let of_kubernetes = kubernetes(mke).filter_map(|one| Network::parse(&one.network));
    let hosts = hosts.iter().copied().map(Network::host);
    let taken: Vec<Network> = of_kubernetes.chain(hosts).collect();
    largest_subnet_without(&taken)
}

fn largest_subnet_without(taken: &[Network]) -> Option<String> {
    let mut parts = (9..=MAX_POOL_PREFIX).flat_map(|prefix| {
        let parts = 0..1u32 << (prefix - 8);
        parts.map(move |part| Network::v4((10 << 24) | (part << (32 - prefix)), prefix))
    });
    let part = parts.find(|part| !taken.iter().any(|one| one.overlaps(*part)))?;
    Some(part.to_string())
}

/// A Kubernetes network that the MKE installer configures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KubernetesNetwork {
    /// The purpose of the network: `pods` or `services`.
    pub whose: &'static str,
    /// The installer flag or the setting that sets the network.
    pub name: &'static str,
    /// The key of the configuration that has this flag or setting.
    pub key: &'static str,
    /// The network in CIDR notation (`192.168.0.0/16`).
    pub network: String,
}

impl fmt::Display for KubernetesNetwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}={}", self.name, self.network)
    }
}

impl Config {
    /// Returns the pod or service network that would contain `address` after MKE is installed.
    pub fn kubernetes_network_of(&self, address: &str) -> Option<KubernetesNetwork> {
        let host = Network::host(address.parse().ok()?);
        let has_it = |one: &KubernetesNetwork| {
            Network::parse(&one.network).is_some_and(|network| network.overlaps(host))
        };
        kubernetes(self.mke.as_ref()?).find(has_it)
    }

    /// Returns whether the flags set the address pool of a new swarm.
    pub fn has_address_pool(&self) -> bool {
        self.mcr.swarm_install_flags.has(POOL_FLAG)
    }

    /// Returns, for each pool of a new swarm, the range of its first `count` networks. A `chosen` pool
    /// replaces the default one.
    pub fn first_swarm_networks(&self, chosen: Option<&str>, count: u32) -> Vec<Network> {
        let flags = &self.mcr.swarm_install_flags;
        let size = flags.value(SIZE_FLAG).and_then(|size| size.parse().ok());
        let pools = chosen.map_or_else(|| new_pools(flags), |pool| vec![pool]);
        let pools = pools.into_iter().filter_map(Network::parse);
        pools
            .map(|pool| pool.first_subnets(size.unwrap_or(DEFAULT_SIZE), count))
            .collect()
    }

    /// Returns the largest subnet of the default pool that overlaps neither `taken` nor a Kubernetes network.
    pub fn free_pool(&self, taken: &[Network]) -> Option<String> {
        let others = self.mke.iter().flat_map(kubernetes);
        let others = others.filter_map(|one| Network::parse(&one.network));
        let taken: Vec<Network> = others.chain(taken.iter().copied()).collect();
        largest_subnet_without(&taken)
    }

    /// Returns an address pool for a new swarm if the default pool overlaps the pod network.
    ///
    /// Returns `None` if the flags set a pool, or if no subnet of the default pool is free.
    pub fn non_overlapping_pool(&self, hosts: &[IpAddr]) -> Option<String> {
        let mke = self.mke.as_ref()?;
        let is_free = self.has_address_pool() || overlaps(mke, &[SWARM_POOL]).is_empty();
        let pool = (!is_free).then(|| free_pool(mke, hosts));
        pool.flatten()
    }

    /// Returns an overlapping pair of a pod network and a swarm address pool, if any.
    ///
    /// `live` holds the pools of the existing swarm. If it is `None`, the pools for a new swarm are
    /// checked.
    pub fn overlapping_networks(
        &self,
        live: Option<&[String]>,
    ) -> Option<(KubernetesNetwork, String)> {
        let pools = match live {
            Some(pools) => pools.iter().map(String::as_str).collect(),
            None => new_pools(&self.mcr.swarm_install_flags),
        };
        let found = overlaps(self.mke.as_ref()?, &pools);
        let (pods, pool) = found.first()?;
        Some((pods.clone(), (*pool).to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_pool_is_the_largest_unused_subnet() {
        for (words, pool) in [
            ("10.244.0.0/16 10.96.0.0/16", "10.0.0.0/10"),
            ("10.0.0.0/16 10.96.0.0/16", "10.128.0.0/9"),
            ("10.0.0.0/16 10.96.0.0/16 10.200.0.1/32", "10.128.0.0/10"),
            ("10.0.0.0/16 172.30.0.0/16 10.200.0.1/32", "10.64.0.0/10"),
            ("10.0.0.0/8", "none"),
        ] {
            let taken = Vec::from_iter(words.split(' ').map(|word| Network::parse(word).unwrap()));

            let found = largest_subnet_without(&taken);

            assert_eq!(found.as_deref().unwrap_or("none"), pool, "{words}");
        }
    }
}
