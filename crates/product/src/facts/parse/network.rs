//! Parses the addresses of a host, and selects its internal address.

use std::collections::BTreeMap;
use std::net::IpAddr;

use crate::facts::parse::part::ParseContext;
use crate::facts::{Facts, InterfaceAddress};
use crate::tool::names::is_network_bridge;

/// Parses `ip -o addr show`: `2: eth0    inet 10.0.0.1/24 brd ...`.
pub(crate) fn addresses(lines: &[String]) -> Vec<InterfaceAddress> {
    lines
        .iter()
        .filter_map(|line| {
            let mut words = line.split_whitespace().skip(1);
            let interface = words.next()?.split('@').next()?.to_owned();
            let family = words.next()?;
            let text = words.next()?;
            let address = text.split('/').next()?.parse().ok()?;
            let network = config::Network::parse(text);
            family.starts_with("inet").then_some(InterfaceAddress {
                interface,
                address,
                network,
            })
        })
        .collect()
}

/// Parses lines such as `wg0 1420`.
pub(super) fn mtus(lines: &[String]) -> BTreeMap<String, u32> {
    let parse = |line: &String| {
        let (interface, mtu) = line.split_once(' ')?;
        Some((interface.to_owned(), mtu.parse().ok()?))
    };
    lines.iter().filter_map(parse).collect()
}

/// Selects the private interface and the internal address.
///
/// Follows the Go Launchpad's rules, minus its bugs. Uses the configured interface, falling back to
/// the interface of the first private route, then of the default route. Picks the first IPv4
/// address on that interface that differs from the connection address, falling back to the
/// connection address. Floating addresses are a last resort.
pub(super) fn internal(facts: &mut Facts, lines: &[String], question: &ParseContext<'_>) {
    let interface = question
        .private_interface
        .map(str::to_owned)
        .or_else(|| private_route(lines))
        .or_else(|| default_route(lines));
    let mut candidates: Vec<IpAddr> = facts
        .network
        .addresses
        .iter()
        .filter(|one| Some(&one.interface) == interface.as_ref() && one.address.is_ipv4())
        .map(|one| one.address)
        .collect();
    let floating = floating(lines);
    if candidates.iter().any(|address| !floating.contains(address)) {
        candidates.retain(|address| !floating.contains(address));
    }
    let connection: Option<IpAddr> = question.address.parse().ok();
    facts.network.internal_address = candidates
        .iter()
        .find(|address| Some(**address) != connection)
        .or_else(|| candidates.first())
        .map_or_else(|| question.address.to_owned(), ToString::to_string);
    facts.network.private_interface = interface;
}

/// Returns the addresses that tools such as keepalived may move between hosts: secondary and /32
/// addresses. Some clouds assign /32 addresses to all hosts.
fn floating(lines: &[String]) -> Vec<IpAddr> {
    let lines = lines.iter().map(|line| line.split_whitespace());
    lines
        .filter_map(|mut words| {
            let (address, prefix) = words.by_ref().nth(3)?.split_once('/')?;
            let is_floating = prefix == "32" || words.any(|word| word == "secondary");
            address.parse().ok().filter(|_| is_floating)
        })
        .collect()
}

fn device(route: &str) -> Option<String> {
    let mut words = route.split_whitespace();
    words.find(|word| *word == "dev")?;
    words.next().map(str::to_owned)
}

/// Returns whether a container engine or a cluster network created the interface.
pub(crate) fn is_container_interface(interface: &str) -> bool {
    let others = [
        "docker", "veth", "cni", "flannel", "vxlan", "cali", "tunl", "kube", "virbr", "lxc",
    ];
    is_network_bridge(interface) || others.iter().any(|prefix| interface.starts_with(prefix))
}

fn private_route(routes: &[String]) -> Option<String> {
    routes.iter().find_map(|route| {
        let network = route.split_whitespace().next()?.split('/').next()?;
        let network: std::net::Ipv4Addr = network.parse().ok()?;
        let device = device(route)?;
        (network.is_private() && !is_container_interface(&device)).then_some(device)
    })
}

fn default_route(routes: &[String]) -> Option<String> {
    routes
        .iter()
        .find(|route| route.starts_with("default"))
        .and_then(|route| device(route))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interface_detection_skips_only_container_bridges() {
        for (routes, interface) in [
            (
                &[
                    "172.18.0.0/16 dev br-0123456789ab",
                    "10.0.0.0/8 via 10.1.0.1 dev br-lan",
                ][..],
                Some("br-lan"),
            ),
            (
                &["172.17.0.0/16 dev docker0", "10.0.0.0/24 dev eth0"],
                Some("eth0"),
            ),
            (
                &["172.17.0.0/16 dev docker0", "203.0.113.0/24 dev eth0"],
                None,
            ),
        ] {
            let routes: Vec<String> = routes.iter().map(ToString::to_string).collect();

            assert_eq!(private_route(&routes).as_deref(), interface, "{routes:?}");
        }
    }

    #[test]
    fn prefers_a_fixed_address_to_a_floating_one() {
        let route = "10.0.0.0/24 dev eth0 proto kernel scope link src 10.0.0.11";
        for (reached_at, lines, internal) in [
            // keepalived, with and without a prefix length.
            (
                "10.0.0.11",
                &["inet 10.0.0.11/24 brd 10.0.0.255", "inet 10.0.0.100/32"][..],
                "10.0.0.11",
            ),
            (
                "10.0.0.11",
                &[
                    "inet 10.0.0.11/24",
                    "inet 10.0.0.100/24 scope global secondary",
                ],
                "10.0.0.11",
            ),
            (
                "10.0.0.100",
                &["inet 10.0.0.100/32", "inet 10.0.0.11/24"],
                "10.0.0.11",
            ),
            // A second network on the same interface.
            (
                "203.0.113.5",
                &["inet 203.0.113.5/24", "inet 10.0.0.11/24"],
                "10.0.0.11",
            ),
            // A cloud that assigns only /32 addresses.
            ("198.51.100.7", &["inet 10.0.0.11/32"], "10.0.0.11"),
            // No address that MKE can use.
            ("fd00::11", &["inet6 fd00::11/64"], "fd00::11"),
        ] {
            let mut lines: Vec<String> = lines
                .iter()
                .map(|line| format!("2: eth0    {line} scope global eth0"))
                .collect();
            lines.push(route.to_owned());
            let mut facts = Facts::default();
            facts.network.addresses = addresses(&lines);
            let question = ParseContext {
                mark: "",
                private_interface: None,
                variables: &[],
                address: reached_at,
                now: 0.0,
                clock_margin: 0.0,
            };

            crate::facts::parse::network::internal(&mut facts, &lines, &question);

            assert_eq!(facts.network.internal_address, internal, "{lines:?}");
        }
    }
}
