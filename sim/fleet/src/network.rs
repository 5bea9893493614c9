//! The network as data: interfaces of hosts, links, sites outside of the fleet.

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
    /// Its hardware address.
    pub mac: String,
    /// Its addresses, with the length of their prefix.
    pub addresses: Vec<(IpAddr, u8)>,
    /// Its greatest packet.
    pub mtu: u32,
    /// Whether it is up.
    pub is_up: bool,
    /// The index of its other end, where it is one end of a pair.
    pub peer: Option<u32>,
    /// Whether software on the host has made it: bridges of engines, and what hangs on them.
    pub is_virtual: bool,
}

/// What a host, or the machine that launchpad runs on, is connected by.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Link {
    /// How long a packet takes, one way.
    pub latency: Duration,
    /// By how much longer it may take. Only real sockets have it.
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
    /// Returns what two links, one behind the other, are together.
    pub fn then(self, next: Self) -> Self {
        Self {
            latency: self.latency + next.latency,
            jitter: self.jitter + next.jitter,
            bandwidth: self.bandwidth.min(next.bandwidth),
        }
    }
}

/// How a site behaves: a package repository, a registry, any server outside of the fleet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// It answers.
    Up,
    /// Nothing listens.
    Down,
    /// Packets vanish.
    Silent,
    /// It answers all requests with this status.
    Status(u16),
}

/// A server outside of the fleet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Site {
    /// Its address.
    pub address: IpAddr,
    /// How it behaves.
    pub condition: Condition,
    /// Bytes per second that it sends to one client.
    pub bandwidth: u64,
    /// Whether its certificate is signed by an authority that hosts know.
    pub is_trusted: bool,
    /// What it serves: text by path.
    pub pages: BTreeMap<String, String>,
}

/// Everything between hosts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Network {
    /// Sites by name.
    pub sites: BTreeMap<String, Site>,
    /// Pairs of hosts that do not reach each other, the lower number first.
    pub cut: BTreeSet<(HostId, HostId)>,
    /// Hosts that reach no site.
    pub without_outside: BTreeSet<HostId>,
    /// Whether names of sites resolve.
    pub has_dns: bool,
    /// Sites that fetch for others.
    pub proxies: BTreeSet<String>,
    /// Names that lead to one of several hosts, the first that is up.
    pub balanced: BTreeMap<String, Vec<HostId>>,
}

/// Where a name or an address leads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// The host itself.
    Here,
    /// Another host.
    Host(HostId),
    /// A site, by its name.
    Site(String),
}

/// Why something cannot be reached.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Barred {
    /// The name does not resolve.
    NoName,
    /// There is no way to the address.
    NoRoute,
    /// Nothing answers.
    Silent,
    /// Nothing listens.
    Refused,
}

impl Network {
    /// Returns whether two hosts reach each other, as far as cables go.
    pub fn connects(&self, one: HostId, other: HostId) -> bool {
        one == other || !self.cut.contains(&(one.min(other), one.max(other)))
    }

    /// Cuts the way between two hosts, or mends it.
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
