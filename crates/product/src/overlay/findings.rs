//! Describes faults, each with its likely cause and a next step.

use std::collections::BTreeSet;

use phase::Finding;

use super::judge::{Fault, Link};
use crate::check_id::CheckId;
use crate::facts::DATA_PATH_PORT;
use crate::run::{Hosts, Run};
use crate::workloads::text::list;

/// Returns the UDP port of overlay networks. Only managers report it.
pub(crate) fn data_path_port(hosts: &Hosts) -> u16 {
    let mut all = hosts.facts();
    all.find_map(|(_, facts)| facts.swarm.data_path_port)
        .unwrap_or(DATA_PATH_PORT)
}

impl Fault {
    /// Returns the fault as an error. The message of a single node does not name it.
    pub(crate) fn finding(&self, run: &Run, port: u16) -> Finding {
        let firewall = || {
            format!(
                "a firewall is the likely cause: allow {port}/udp, 7946/tcp and 7946/udp between \
                 the nodes. If they are open, check that each node advertises an address that the \
                 others reach. After a restart of the only manager, the network needs a minute"
            )
        };
        let module = |name: &str| {
            format!(
                "the kernel may lack a module: run `sudo modprobe {name}` on the host, and restart \
                 its engine. `sudo journalctl -u docker` shows other causes"
            )
        };
        let check = CheckId::OverlayNetwork;
        match self {
            Self::NoIngress(host) => check.error(
                *host,
                "the node has no address in the ingress network",
                module("vxlan"),
            ),
            Self::Isolated(host) => check.error(
                *host,
                "the node does not reach other nodes through the overlay network",
                firewall(),
            ),
            Self::Severed(links) => check.error(
                None,
                format!(
                    "the overlay network passes no traffic {}",
                    pairs(run, links)
                ),
                firewall(),
            ),
            Self::LosesLargePackets(links) => CheckId::LargePackets.error(
                None,
                format!(
                    "the overlay network loses large packets {}",
                    pairs(run, links)
                ),
                "the path between the hosts may carry less than 1500 bytes: find its MTU, and add it \
                 to `mcrConfig` on all hosts, as in `default-network-opts: {overlay: \
                 {com.docker.network.driver.mtu: \"1400\"}}`",
            ),
            Self::NoBalancer(host) => check.error(
                *host,
                "the node does not serve published ports, because its load balancer is empty",
                module("ip_vs"),
            ),
            Self::NoForwarding(host) => check.error(
                *host,
                "the node does not serve published ports, because its load balancer has IP \
                 forwarding off",
                "this is common in LXC containers: after each start of the engine, run `sudo \
                 nsenter --net=/run/docker/netns/ingress_sbox sysctl -w net.ipv4.ip_forward=1` on \
                 the host",
            ),
        }
    }
}

fn pairs(run: &Run, links: &BTreeSet<Link>) -> String {
    let pair = |(one, other): &Link| format!("between {} and {}", run.name(*one), run.name(*other));
    list(links.iter().map(pair), ", ")
}
