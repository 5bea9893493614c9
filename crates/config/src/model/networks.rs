//! The pod, service and swarm networks, as set by MKE installer and `docker swarm init` flags.

use std::net::IpAddr;

use crate::model::address::Network;
use crate::model::config::Config;
use crate::parsing::flags::Flags;

/// The MKE installer flag that sets the pod network.
pub(crate) const POD_FLAG: &str = "--pod-cidr";
/// The `docker swarm init` flag that sets the address pools.
pub(crate) const POOL_FLAG: &str = "--default-addr-pool";
/// The purpose, MKE installer flag and default value of each Kubernetes network.
const KUBERNETES: [(&str, &str, &str); 2] = [
    ("pods", POD_FLAG, "192.168.0.0/16"),
    ("services", "--service-cluster-ip-range", "10.96.0.0/16"),
];
/// The default address pool of a swarm.
const SWARM_POOL: &str = "10.0.0.0/8";

/// Returns the networks listed in all occurrences of `flag`.
fn listed_networks<'f>(flags: &'f Flags, flag: &str) -> Vec<&'f str> {
    let lists = flags.values(flag).into_iter();
    lists.flat_map(networks_of).collect()
}

/// Splits a comma-separated list of networks.
pub(crate) fn networks_of(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim)
}

/// Returns the Kubernetes networks that the installer flags set, falling back to the defaults.
fn kubernetes(install_flags: &Flags) -> impl Iterator<Item = KubernetesNetwork> {
    KUBERNETES.into_iter().flat_map(|(whose, flag, default)| {
        let mut networks = listed_networks(install_flags, flag);
        if networks.is_empty() {
            networks.push(default);
        }
        let networks = networks.into_iter();
        networks.map(move |network| KubernetesNetwork {
            whose,
            flag,
            network: network.to_owned(),
        })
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
pub(crate) fn overlaps<'f>(install_flags: &'f Flags, pools: &[&'f str]) -> Vec<(&'f str, &'f str)> {
    let pods = listed_networks(install_flags, POD_FLAG).into_iter();
    let found = pods.filter_map(|pods| {
        let network = Network::parse(pods)?;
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
pub(crate) fn free_pool(install_flags: &Flags, hosts: &[IpAddr]) -> Option<String> {
    let of_kubernetes = kubernetes(install_flags).filter_map(|one| Network::parse(&one.network));
    let hosts = hosts.iter().copied().map(Network::host);
    let taken: Vec<Network> = of_kubernetes.chain(hosts).collect();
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
    /// The installer flag that sets the network.
    pub flag: &'static str,
    /// The network in CIDR notation (`192.168.0.0/16`).
    pub network: String,
}

impl Config {
    /// Returns the pod or service network that would contain `address` after MKE is installed.
    pub fn kubernetes_network_of(&self, address: &str) -> Option<KubernetesNetwork> {
        let host = Network::host(address.parse().ok()?);
        let has_it = |one: &KubernetesNetwork| {
            Network::parse(&one.network).is_some_and(|network| network.overlaps(host))
        };
        kubernetes(&self.mke.install_flags).find(has_it)
    }

    /// Returns an address pool for a new swarm if the default pool overlaps the pod network.
    ///
    /// Returns `None` if the flags set a pool, or if no subnet of the default pool is free.
    pub fn non_overlapping_pool(&self, hosts: &[IpAddr]) -> Option<String> {
        let is_free = self.mcr.swarm_install_flags.has(POOL_FLAG)
            || overlaps(&self.mke.install_flags, &[SWARM_POOL]).is_empty();
        let pool = (!is_free).then(|| free_pool(&self.mke.install_flags, hosts));
        pool.flatten()
    }

    /// Returns an overlapping pair of a pod network and a swarm address pool, if any.
    ///
    /// `live` holds the pools of the existing swarm. If it is `None`, the pools for a new swarm are
    /// checked.
    pub fn overlapping_networks(&self, live: Option<&[String]>) -> Option<(String, String)> {
        let pools = match live {
            Some(pools) => pools.iter().map(String::as_str).collect(),
            None => new_pools(&self.mcr.swarm_install_flags),
        };
        let found = overlaps(&self.mke.install_flags, &pools);
        let (pods, pool) = found.first()?;
        Some(((*pods).to_owned(), (*pool).to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn free_pool_is_the_largest_unused_subnet() {
        for (words, hosts, pool) in [
            ("--pod-cidr=10.244.0.0/16", "", "10.0.0.0/10"),
            ("--pod-cidr=10.0.0.0/16", "", "10.128.0.0/9"),
            ("--pod-cidr=10.0.0.0/16", "10.200.0.1", "10.128.0.0/10"),
            (
                "--pod-cidr=10.0.0.0/16 --service-cluster-ip-range=172.30.0.0/16",
                "10.200.0.1",
                "10.64.0.0/10",
            ),
            ("--pod-cidr=10.0.0.0/8", "", "none"),
        ] {
            let mut flags = Flags::default();
            words.split(' ').for_each(|word| flags.push(word).unwrap());
            let hosts: Vec<IpAddr> = hosts.parse().into_iter().collect();

            let found = free_pool(&flags, &hosts);

            assert_eq!(found.as_deref().unwrap_or("none"), pool, "{words}");
        }
    }
}
