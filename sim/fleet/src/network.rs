//! The data model of the network: interfaces, links and sites (servers outside the fleet).

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use crate::ids::HostId;

/// An interface of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interface {
    /// Its name (`eth0`).
    pub name: String,
    /// Its index.
    pub index: u32,
    /// The MAC address.
    pub mac: String,
    /// The addresses, each with its prefix length.
    pub addresses: Vec<(IpAddr, u8)>,
    /// The MTU in bytes.
    pub mtu: u32,
    /// Whether it is up.
    pub is_up: bool,
    /// The index of the peer, if this is one end of a veth pair.
    pub peer: Option<u32>,
    /// Whether the interface is virtual, such as a Docker bridge or a veth attached to one.
    pub is_virtual: bool,
}

/// The network link of a host, or of the machine that launchpad runs on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Link {
    /// The one-way latency.
    pub latency: Duration,
    /// The maximum additional latency. Only applies to real sockets.
    pub jitter: Duration,
    /// Bytes per second.
    pub bandwidth: u64,
}

impl Default for Link {
    fn default() -> Self {
        Self {
            latency: Duration::from_micros(250),
            jitter: Duration::ZERO,
            bandwidth: 110 << 20,
        }
    }
}

impl Link {
    /// Combines two links in series.
    pub fn then(self, next: Self) -> Self {
        Self {
            latency: self.latency + next.latency,
            jitter: self.jitter + next.jitter,
            bandwidth: self.bandwidth.min(next.bandwidth),
        }
    }
}

/// The availability of a site, such as a package repository or a registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// The site responds normally.
    Up,
    /// Connections are refused.
    Down,
    /// Packets are dropped.
    Silent,
    /// Every request gets this HTTP status.
    Status(u16),
}

/// A server outside of the fleet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Site {
    /// Its address.
    pub address: IpAddr,
    /// Its availability.
    pub condition: Condition,
    /// Bytes per second that it sends to one client.
    pub bandwidth: u64,
    /// Whether its certificate is signed by a CA that hosts trust.
    pub is_trusted: bool,
    /// The response bodies, by path.
    pub pages: BTreeMap<String, String>,
}

/// The network that connects hosts and sites.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Network {
    /// Sites by name.
    pub sites: BTreeMap<String, Site>,
    /// Partitioned pairs of hosts, with the lower ID first.
    pub cut: BTreeSet<(HostId, HostId)>,
    /// Hosts without internet access. The only sites that they can reach are proxies.
    pub without_outside: BTreeSet<HostId>,
    /// Whether DNS is available.
    pub has_dns: bool,
    /// The sites that are HTTP proxies.
    pub proxies: BTreeSet<String>,
    /// Load balancer names. Each resolves to the first of its hosts that is up.
    pub balanced: BTreeMap<String, Vec<HostId>>,
}

/// The destination of a name or an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Destination {
    /// The host itself.
    Here,
    /// Another host.
    Host(HostId),
    /// A site, by its name.
    Site(String),
}

/// Why a destination is unreachable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Unreachable {
    /// The name does not resolve.
    NoName,
    /// There is no route to the address.
    NoRoute,
    /// Packets are dropped, so connecting times out.
    Silent,
    /// The connection is refused.
    Refused,
}

impl Network {
    /// Returns `true` unless a partition separates the two hosts.
    pub fn connects(&self, one: HostId, other: HostId) -> bool {
        one == other || !self.cut.contains(&(one.min(other), one.max(other)))
    }

    /// Creates or heals a partition between two hosts.
    pub fn set_cut(&mut self, one: HostId, other: HostId, is_cut: bool) {
        let pair = (one.min(other), one.max(other));
        if is_cut {
            self.cut.insert(pair);
        } else {
            self.cut.remove(&pair);
        }
    }
}

/// Returns whether a network (`base/length`) contains an address.
pub fn contains(base: &str, length: &str, address: IpAddr) -> bool {
    let (Ok(base), Ok(length)) = (base.parse::<IpAddr>(), length.parse::<u32>()) else {
        return false;
    };
    match (address, base) {
        (IpAddr::V4(one), IpAddr::V4(other)) => {
            let differing = u32::from(one) ^ u32::from(other);
            differing.leading_zeros() >= length.min(32)
        }
        (IpAddr::V6(one), IpAddr::V6(other)) => {
            let differing = u128::from(one) ^ u128::from(other);
            differing.leading_zeros() >= length.min(128)
        }
        _ => false,
    }
}
