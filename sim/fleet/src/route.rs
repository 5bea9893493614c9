//! Name resolution and routing from a host to other hosts and external sites.

use std::net::IpAddr;

use crate::host::Host;
use crate::ids::HostId;
use crate::network::{Condition, Destination, Unreachable};
use crate::world::World;

/// The maximum number of hosts listed in an unknown-host error.
const MOST_NAMED: usize = 12;

impl World {
    /// Returns the address of a name, as a host resolves it: `/etc/hosts`, then DNS.
    pub fn resolve(&self, from: HostId, name: &str) -> Option<IpAddr> {
        if let Ok(address) = name.parse() {
            return Some(address);
        }
        let host = self.hosts.get(from.0)?;
        let lines = host.files.text("/etc/hosts").unwrap_or_default();
        for line in lines.lines() {
            let line = line.split('#').next().unwrap_or_default();
            let mut words = line.split_whitespace();
            let address = words.next().and_then(|word| word.parse().ok());
            if let (Some(address), true) = (address, words.any(|word| word == name)) {
                return Some(address);
            }
        }
        if name == "localhost" {
            return Some(IpAddr::from([127, 0, 0, 1]));
        }
        if !self.network.has_dns {
            return None;
        }
        let balanced = self.network.balanced.get(name);
        let mut balanced = balanced.into_iter().flatten().copied();
        let balanced = balanced.find(|host| self.hosts[host.0].is_up());
        let other = balanced.or_else(|| self.host_named(name));
        let other = other.map(|host| &self.hosts[host.0]);
        let site = || self.network.sites.get(name).map(|site| site.address);
        other.and_then(Host::address).or_else(site)
    }

    /// Finds a host by its full name or an alias, falling back to the first label of `name`.
    /// `m1.one.lab` and `m1.two.lab` can therefore be different hosts.
    pub fn host_named(&self, name: &str) -> Option<HostId> {
        let mut hosts = self.hosts.iter();
        let is_whole =
            |host: &Host| host.name == name || host.aliases.iter().any(|one| one == name);
        let whole = hosts.position(is_whole);
        let label = name.split('.').next().unwrap_or_default();
        let found = whole.or_else(|| self.hosts.iter().position(|host| host.name == label));
        found.map(HostId)
    }

    /// Finds a host by address or name, regardless of reachability.
    pub fn host_at(&self, address: &str) -> Option<HostId> {
        match address.parse() {
            Ok(address) => self.owner_of(address),
            Err(_) => self.host_named(address),
        }
    }

    /// Returns the host that has an address. Searches all hosts only if the address has moved or
    /// is unknown, because a search for every packet would take quadratic time.
    fn owner_of(&self, address: IpAddr) -> Option<HostId> {
        let has_it = |host: &HostId| self.hosts[host.0].has_address(address);
        let first = self.first_owners.get(&address).copied();
        let mut sites = self.network.sites.values();
        if first.is_none() && sites.any(|site| site.address == address) {
            return None;
        }
        first
            .into_iter()
            .chain((0..self.hosts.len()).map(HostId))
            .find(has_it)
    }

    /// Lists host names for an unknown-host error, truncating a long list.
    pub fn some_hosts(&self) -> String {
        let names = self.hosts.iter().map(|host| host.name.as_str());
        let named: Vec<&str> = names.take(MOST_NAMED).collect();
        match self.hosts.len() - named.len() {
            0 => named.join(", "),
            more => format!("{} and {more} more", named.join(", ")),
        }
    }

    /// Resolves a name or address on the host `from`, and returns the destination.
    ///
    /// # Errors
    ///
    /// Fails if the name does not resolve or the destination is unreachable.
    pub fn route(&self, from: HostId, name: &str) -> Result<Destination, Unreachable> {
        let address = self.resolve(from, name).ok_or(Unreachable::NoName)?;
        let source = self.hosts.get(from.0).ok_or(Unreachable::NoRoute)?;
        // In a copy of a served fleet, hosts have their listeners' loopback addresses, which all hosts can reach.
        let is_unassigned = || self.owner_of(address).is_none();
        if source.has_address(address) || address.is_loopback() && is_unassigned() {
            return Ok(Destination::Here);
        }
        if !source.is_connected() {
            return Err(Unreachable::NoRoute);
        }
        if let Some(owner) = self.owner_of(address) {
            let other = &self.hosts[owner.0];
            let reaches = self.network.connects(from, owner);
            return match reaches && other.is_connected() && other.is_up() {
                true => Ok(Destination::Host(owner)),
                false => Err(Unreachable::Silent),
            };
        }
        let site = self.network.sites.iter();
        let mut site = site.filter(|(known, site)| site.address == address || *known == name);
        let has_outside = !self.network.without_outside.contains(&from);
        let is_reached = |name: &String| has_outside || self.network.proxies.contains(name);
        match site.next() {
            Some((name, _)) if !is_reached(name) => Err(Unreachable::Silent),
            Some((_, site)) if site.condition == Condition::Silent => Err(Unreachable::Silent),
            Some((_, site)) if site.condition == Condition::Down => Err(Unreachable::Refused),
            Some((name, _)) => Ok(Destination::Site(name.clone())),
            None => Err(Unreachable::Silent),
        }
    }
}
