//! Chooses one network for the new nodes of a plain swarm. A node keeps its address for good, and a
//! host that guesses alone takes its default route, which is often public.
//!
//! The choice rests on the first facts of each host in a run, so it stays as the plan shows it.
//! Clusters with MKE keep the choice of the Go Launchpad.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

use config::{Network, Stack};
use phase::HostId;

use crate::facts::parse::network::is_container_interface;
use crate::facts::{Facts, InterfaceAddress};
use crate::run::Run;

/// The prefixes of the interfaces of WireGuard, OpenVPN, Tailscale, ZeroTier, Nebula and NetBird.
const TUNNELS: [&str; 7] = ["wg", "tun", "tap", "tailscale", "zt", "nebula", "wt"];

/// The shared address space of RFC 6598, from which Tailscale gives each host a /32.
const SHARED_SPACE: &str = "100.64.0.0/10";

/// What one host contributes to the choice.
struct Attachments {
    /// The address of its node, or the one that the configuration selects.
    fixed: Option<IpAddr>,
    /// The address that it would choose alone.
    detected: Option<IpAddr>,
    ssh: Option<IpAddr>,
    /// Primary addresses come before the secondary ones, which may move between hosts.
    all: Vec<Attachment>,
}

struct Attachment {
    address: IpAddr,
    network: Network,
    /// False for a second address on a public interface, which other hosts often cannot reach.
    is_private: bool,
    is_tunnel: bool,
}

/// The address of each host in one network.
type Addresses = BTreeMap<HostId, IpAddr>;

#[derive(Debug, PartialEq, Eq)]
enum Choice {
    /// The hosts that are not listed keep their detected address.
    Made(Addresses),
    /// Several networks are possible, so all hosts keep their detected address.
    Ambiguous,
}

#[derive(Default)]
struct State {
    hosts: BTreeMap<HostId, Attachments>,
    choice: Option<Choice>,
}

/// Notes the networks of a host. If it is a node, its internal address is that of the node.
pub(crate) fn record(run: &Run, id: HostId, facts: &mut Facts) {
    if run.has(Stack::Mke) {
        return;
    }
    let config = run.host_config(id);
    let joined = joined(facts).cloned();
    if let Some(joined) = joined.as_ref().filter(|_| is_detected(run, id)) {
        facts.network.internal_address = joined.address.to_string();
        facts.network.private_interface = Some(joined.interface.clone());
    }
    let detected = facts.network.internal_address.parse().ok();
    let configured = match (&config.swarm_address, &config.private_interface) {
        (Some(address), _) => address.parse().ok(),
        (None, Some(_)) => detected,
        (None, None) => None,
    };
    let attachments = Attachments {
        fixed: joined.map(|joined| joined.address).or(configured),
        detected,
        ssh: config.address().parse().ok(),
        all: attachments(&facts.network.addresses),
    };
    let state = run.cache::<Mutex<State>>();
    let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
    if !state.hosts.contains_key(&id) {
        state.choice = None;
    }
    state.hosts.entry(id).or_insert(attachments);
}

/// Returns the address with which a host joins, unless its internal address applies.
pub(crate) fn chosen_address(run: &Run, id: HostId, facts: &Facts) -> Option<IpAddr> {
    if !is_detected(run, id) || joined(facts).is_some() {
        return None;
    }
    with_choice(run, |choice| match choice {
        Choice::Made(addresses) => addresses.get(&id).copied(),
        Choice::Ambiguous => None,
    })
}

/// Returns whether the hosts share several networks, none of which is preferable.
pub(crate) fn is_ambiguous(run: &Run) -> bool {
    with_choice(run, |choice| *choice == Choice::Ambiguous)
}

/// Returns whether the configuration leaves the address of a host to launchpad.
pub(crate) fn is_detected(run: &Run, id: HostId) -> bool {
    let config = run.host_config(id);
    config.swarm_address.is_none() && config.private_interface.is_none()
}

/// Returns whether an address may be reachable from the internet.
pub(crate) fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(v4) => {
            let is_local = v4.is_private() || v4.is_loopback() || v4.is_link_local();
            !is_local && shared_space(address).is_none()
        }
        IpAddr::V6(v6) => !v6.is_unique_local() && !v6.is_loopback(),
    }
}

fn shared_space(address: IpAddr) -> Option<Network> {
    Network::parse(SHARED_SPACE).filter(|network| network.contains(address))
}

/// Returns the address of the host's node, if the host still has it.
fn joined(facts: &Facts) -> Option<&InterfaceAddress> {
    let address = facts.swarm.address?;
    let mut own = facts.network.addresses.iter();
    own.find(|own| own.address == address)
}

fn with_choice<T>(run: &Run, read: impl FnOnce(&Choice) -> T) -> T {
    let state = run.cache::<Mutex<State>>();
    let mut state = state.lock().unwrap_or_else(PoisonError::into_inner);
    let State { hosts, choice } = &mut *state;
    read(choice.get_or_insert_with(|| choose(hosts)))
}

fn attachments(addresses: &[InterfaceAddress]) -> Vec<Attachment> {
    let usable = addresses
        .iter()
        .filter(|own| own.address.is_ipv4() && !is_container_interface(&own.interface));
    let attachment = |own: &InterfaceAddress| {
        let is_tunnel = TUNNELS.iter().any(|name| own.interface.starts_with(name));
        let shared = shared_space(own.address).filter(|_| is_tunnel);
        let mut siblings = usable
            .clone()
            .filter(|other| other.interface == own.interface);
        Some(Attachment {
            address: own.address,
            network: shared.or(own.network)?,
            is_private: !siblings.any(|other| is_public(other.address)),
            is_tunnel,
        })
    };
    usable.clone().filter_map(attachment).collect()
}

fn choose(hosts: &BTreeMap<HostId, Attachments>) -> Choice {
    let fixed: Vec<IpAddr> = hosts.values().filter_map(|host| host.fixed).collect();
    if !fixed.is_empty() {
        return Choice::Made(beside(&fixed, hosts));
    }
    // Hosts in different subnets, or with /32 addresses, reach each other through a router.
    let is_routed = is_distinct(hosts.values().map(|host| host.detected))
        && hosts.values().all(Attachments::detects_private_link);
    let (tunnels, links): (Vec<_>, Vec<_>) = shared_networks(hosts)
        .into_iter()
        .partition(|(is_tunnel, _)| *is_tunnel);
    let uses_ssh_addresses = hosts.values().all(|host| host.ssh == host.detected);
    if is_routed && (links.is_empty() || uses_ssh_addresses) {
        return Choice::Made(Addresses::new());
    }
    let mut candidates = if links.is_empty() { tunnels } else { links };
    let has_ssh = |(_, addresses): &(bool, Addresses)| {
        let mut addresses = addresses.iter();
        addresses.any(|(id, address)| hosts[id].ssh == Some(*address))
    };
    if candidates.iter().any(has_ssh) {
        candidates.retain(has_ssh);
    }
    match candidates.pop() {
        Some(_) if !candidates.is_empty() => Choice::Ambiguous,
        only => Choice::Made(only.map(|(_, addresses)| addresses).unwrap_or_default()),
    }
}

/// Returns the address of each host that is in a network with one of the `fixed` addresses.
fn beside(fixed: &[IpAddr], hosts: &BTreeMap<HostId, Attachments>) -> Addresses {
    let is_shared = |own: &&Attachment| fixed.iter().any(|other| own.network.contains(*other));
    let address = |(id, host): (&HostId, &Attachments)| {
        let shared = host.all.iter().filter(is_shared);
        let best = shared.min_by_key(|own| Some(own.address) != host.detected)?;
        Some((*id, best.address))
    };
    hosts.iter().filter_map(address).collect()
}

/// Returns the private networks to which all hosts are attached, each with whether it is a tunnel.
fn shared_networks(hosts: &BTreeMap<HostId, Attachments>) -> Vec<(bool, Addresses)> {
    let mut found: Vec<(bool, Addresses)> = Vec::new();
    for first in hosts.values().take(1).flat_map(Attachments::private) {
        let address = |(id, host): (&HostId, &Attachments)| {
            let own = host
                .private()
                .find(|own| first.network.contains(own.address))?;
            Some((*id, own.address))
        };
        let Some(addresses) = hosts.iter().map(address).collect::<Option<Addresses>>() else {
            continue;
        };
        // Behind the NAT of VirtualBox or QEMU, every host has the same address.
        if is_distinct(addresses.values()) && found.iter().all(|(_, known)| *known != addresses) {
            found.push((first.is_tunnel, addresses));
        }
    }
    found
}

fn is_distinct<T: Ord>(mut items: impl Iterator<Item = T>) -> bool {
    let mut seen = BTreeSet::new();
    items.all(|item| seen.insert(item))
}

impl Attachments {
    /// Returns the private networks that can have other hosts.
    fn private(&self) -> impl Iterator<Item = &Attachment> {
        let all = self.all.iter();
        all.filter(|own| own.is_private && own.network.prefix_length() < 32)
    }

    fn detects_private_link(&self) -> bool {
        let mut all = self.all.iter();
        all.any(|own| Some(own.address) == self.detected && own.is_private && !own.is_tunnel)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Chooses for the hosts 1 and 2, and returns the address of host 2. `#` is a host's number.
    fn chosen(interfaces: &str, detected: &str, ssh: &str, first_node: Option<&str>) -> String {
        let host = |number: usize| {
            let own = |text: &str| text.replace('#', &number.to_string());
            let lines: Vec<String> = own(interfaces)
                .split(", ")
                .map(|text| format!("2: {}", text.replace(' ', " inet ")))
                .collect();
            let fixed = first_node.filter(|_| number == 1);
            let attachments = Attachments {
                fixed: fixed.and_then(|address| address.parse().ok()),
                detected: own(detected).parse().ok(),
                ssh: own(ssh).parse().ok(),
                all: attachments(&crate::facts::parse::network::addresses(&lines)),
            };
            (HostId(number), attachments)
        };
        match choose(&BTreeMap::from([host(1), host(2)])) {
            Choice::Ambiguous => "ambiguous".to_owned(),
            Choice::Made(addresses) => addresses
                .get(&HostId(2))
                .map_or_else(|| detected.replace('#', "2"), ToString::to_string),
        }
    }

    #[test]
    fn a_new_swarm_takes_the_private_network_of_all_hosts() {
        const PUBLIC: &str = "203.0.113.#";
        for (case, interfaces, detected, ssh, expected) in [
            ("public only", "", PUBLIC, PUBLIC, "203.0.113.2"),
            ("attached", ", eth1 10.1.0.#/24", PUBLIC, PUBLIC, "10.1.0.2"),
            (
                "not shared",
                ", eth1 10.#.0.5/24",
                PUBLIC,
                PUBLIC,
                "203.0.113.2",
            ),
            (
                "bridge",
                ", docker0 172.17.0.#/16",
                PUBLIC,
                PUBLIC,
                "203.0.113.2",
            ),
            (
                "anchor",
                ", eth0 10.19.0.#/16, eth1 10.1.0.#/20",
                "10.19.0.#",
                PUBLIC,
                "10.1.0.2",
            ),
            (
                "floating",
                ", eth1 10.1.0.#/24, eth1 10.1.0.10#/24",
                PUBLIC,
                PUBLIC,
                "10.1.0.2",
            ),
            (
                "only a tunnel",
                ", wg0 10.8.0.#/24",
                PUBLIC,
                PUBLIC,
                "10.8.0.2",
            ),
            (
                "tailscale",
                ", tailscale0 100.7#.0.5/32",
                PUBLIC,
                PUBLIC,
                "100.72.0.5",
            ),
            (
                "link first",
                ", wg0 10.8.0.#/24, eth1 10.1.0.#/24",
                PUBLIC,
                "10.8.0.#",
                "10.1.0.2",
            ),
            (
                "routed first",
                ", wg0 10.8.0.#/24, eth1 10.0.0.#/32",
                "10.0.0.#",
                PUBLIC,
                "10.0.0.2",
            ),
            (
                "ssh",
                ", eth1 10.1.0.#/24, eth2 10.2.0.#/24",
                PUBLIC,
                "10.2.0.#",
                "10.2.0.2",
            ),
            (
                "zones",
                ", eth1 10.#.0.5/24, eth2 10.9.0.#/24",
                "10.#.0.5",
                "10.#.0.5",
                "10.2.0.5",
            ),
            (
                "nat",
                ", eth1 10.0.2.15/24, eth2 10.2.0.#/24",
                "10.0.2.15",
                "",
                "10.2.0.2",
            ),
            (
                "two",
                ", eth1 10.1.0.#/24, eth2 10.2.0.#/24",
                PUBLIC,
                PUBLIC,
                "ambiguous",
            ),
        ] {
            let interfaces = format!("eth0 {PUBLIC}/24{interfaces}");

            assert_eq!(chosen(&interfaces, detected, ssh, None), expected, "{case}");
        }
    }

    #[test]
    fn a_new_node_joins_the_network_of_the_existing_nodes() {
        let interfaces = "eth0 203.0.113.#/24, eth1 10.1.0.#/24, eth2 10.2.0.#/24";
        for (node, expected) in [
            ("203.0.113.1", "203.0.113.2"),
            ("10.2.0.1", "10.2.0.2"),
            // A node in another network is reached through a router.
            ("198.51.100.1", "203.0.113.2"),
        ] {
            let address = chosen(interfaces, "203.0.113.#", "203.0.113.#", Some(node));

            assert_eq!(address, expected);
        }
    }
}
