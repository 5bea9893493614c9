//! Decides which nodes of the swarm become hosts of the configuration.

use std::collections::BTreeMap;
use std::net::IpAddr;

use config::SshEndpoint;
use phase::Failure;

use crate::adoption::{Manager, Reading};
use crate::facts::{EngineState, Facts, Node, SwarmState};

/// A node, with the host that runs it.
pub(super) struct Member<'a> {
    pub(super) id: &'a str,
    pub(super) node: &'a Node,
    pub(super) ssh: &'a SshEndpoint,
    pub(super) facts: Result<&'a Facts, &'a Failure>,
}

/// Returns the swarm address of a node. The status of a manager often has `0.0.0.0` or `127.0.0.1`,
/// so its raft address comes first.
pub(super) fn address<'a>(manager: &'a Facts, id: &str, node: &'a Node) -> Option<&'a str> {
    let is_usable = |text: &&String| {
        let address = text.parse::<IpAddr>();
        address.is_ok_and(|address| !address.is_unspecified() && !address.is_loopback())
    };
    let mut candidates = manager
        .swarm
        .managers
        .get(id)
        .into_iter()
        .chain([&node.address]);
    candidates.find(is_usable).map(String::as_str)
}

/// Returns the members: the first manager, then the others by address.
///
/// A node is left out if its address now belongs to another node, or to a host outside the swarm.
/// `apply` would otherwise join that host.
pub(super) fn list<'a>(
    manager: &'a Manager,
    readings: &'a BTreeMap<String, Reading>,
    notes: &mut Vec<String>,
) -> Vec<Member<'a>> {
    let mut nodes = Vec::from_iter(&manager.facts.nodes);
    // A host that has joined again leaves a node with the same address, which is down.
    nodes.sort_by_key(|(_, node)| node.is_down());
    let mut members = BTreeMap::new();
    for (id, node) in nodes {
        let address = address(&manager.facts, id, node);
        let is_first = manager.facts.node_id() == Some(id);
        let host = match address.and_then(|address| readings.get(address)) {
            _ if is_first => Some((&manager.ssh, Ok(&manager.facts))),
            Some(reading) => Some((&reading.ssh, reading.facts.as_ref())),
            None => None,
        };
        let order = (
            !is_first,
            address.and_then(|text| text.parse::<IpAddr>().ok()),
        );
        let host = host.filter(|(_, facts)| !facts.is_ok_and(|facts| is_other(facts, id)));
        match host.filter(|_| !members.contains_key(&order)) {
            Some((ssh, facts)) => drop(members.insert(
                order,
                Member {
                    id,
                    node,
                    ssh,
                    facts,
                },
            )),
            None => notes.push(unlisted(id, node, address)),
        }
    }
    members.into_values().collect()
}

/// Returns whether a host is known not to run the node `id`.
fn is_other(facts: &Facts, id: &str) -> bool {
    facts.engine.state == EngineState::Absent
        || facts.swarm.state == SwarmState::Inactive && !facts.swarm.has_unloaded_state
        || facts.node_id().is_some_and(|own| own != id)
}

fn unlisted(id: &str, node: &Node, address: Option<&str>) -> String {
    let why = address.map_or_else(
        || "the swarm has no address for it".to_owned(),
        |address| format!("the host at {address} is not this node"),
    );
    format!(
        "the node {} ({id}, {}) is not listed: {why}",
        node.hostname, node.state
    )
}
