//! Finds nodes that are in the cluster but not in the configuration.

use std::collections::BTreeSet;

use config::Version;
use phase::{Finding, HostId, Known};

use crate::check_id::CheckId;
use crate::facts::{Facts, Node, SwarmState};
use crate::run::Hosts;

/// Returns the nodes that match no configured host. The list is empty if any host is unreachable,
/// because an unmatched node could belong to that host.
pub fn unlisted_nodes(hosts: &Hosts) -> Vec<&Node> {
    unlisted(hosts).into_iter().map(|(_, node)| node).collect()
}

/// Like [`unlisted_nodes`], but includes the node ids.
pub(crate) fn unlisted(hosts: &Hosts) -> Vec<(&str, &Node)> {
    if hosts.run.ids().any(|id| hosts.facts_of(id).is_none()) {
        return Vec::new();
    }
    let nodes = hosts.cluster.nodes.iter();
    nodes
        .filter(|(id, node)| !hosts.facts().any(|(_, facts)| belongs_to(facts, id, node)))
        .map(|(id, node)| (id.as_str(), node))
        .collect()
}

/// Returns whether a node belongs to a host. If the host reports no node id, for example because
/// its engine is down, matches by hostname or address.
pub(crate) fn belongs_to(facts: &Facts, id: &str, node: &Node) -> bool {
    match facts.node_id() {
        Some(own) => own == id,
        None => {
            facts.system.hostname == node.hostname || facts.network.internal_address == node.address
        }
    }
}

/// Returns the node that a host is expected to rejoin as once its engine loads the swarm state.
pub(crate) fn presumed_node<'h>(hosts: &'h Hosts, facts: &Facts) -> Option<&'h Node> {
    let has_data = facts.has_engine_data == Known::Is(true);
    let may_return = match facts.swarm.state {
        SwarmState::Unknown => facts.is_unresponsive() || has_data,
        SwarmState::Locked | SwarmState::Error => true,
        _ => false,
    };
    if !may_return {
        return None;
    }
    let mut nodes = hosts.cluster.nodes.iter();
    nodes
        .find(|(id, node)| belongs_to(facts, id, node))
        .map(|(_, node)| node)
}

/// Returns whether the engine of a host hangs, but its containers may still serve. Only the managers
/// can tell that its node is down.
pub(crate) fn is_slow(hosts: &Hosts, id: HostId) -> bool {
    let node = || hosts.cluster.nodes.get(node_of(hosts, id)?);
    hosts[id].facts.is_hanging() && !node().is_some_and(Node::is_down)
}

/// Returns the nodes that no configured host currently runs or can rejoin as. Unlike [`unlisted`],
/// this includes the old node of a wiped host.
pub(crate) fn orphans(hosts: &Hosts) -> Vec<(&str, &Node)> {
    if hosts.run.ids().any(|id| hosts.facts_of(id).is_none()) {
        return Vec::new();
    }
    let listed: BTreeSet<&str> = hosts
        .facts()
        .filter_map(|(_, facts)| facts.node_id())
        .collect();
    let presumed = hosts
        .facts()
        .filter_map(|(_, facts)| presumed_node(hosts, facts));
    let presumed: Vec<&Node> = presumed.collect();
    let nodes = hosts.cluster.nodes.iter();
    nodes
        .map(|(id, node)| (id.as_str(), node))
        .filter(|(id, node)| !listed.contains(id) && !presumed.contains(node))
        .collect()
}

/// Returns a warning for each unlisted node. `fate` describes what happens to the node.
pub(crate) fn warnings(hosts: &Hosts, fate: &str, hint: &str) -> Vec<Finding> {
    let warning =
        |node| CheckId::UnlistedNode.warning(None, format!("{}: {fate}", about(node)), hint);
    unlisted_nodes(hosts).into_iter().map(warning).collect()
}

/// Describes an unlisted node, for use in messages.
pub fn about(node: &Node) -> String {
    format!(
        "the node `{}` ({}) is in the cluster but not in the configuration",
        node.hostname, node.address
    )
}

/// Returns the edit that removes a node, as an imperative phrase with the entry to paste.
pub(crate) fn removal(id: &str, node: &Node) -> String {
    format!("add `- {id} # {}` to `spec.cluster.remove`", node.hostname)
}

/// Like [`removal`], for a node that may be unknown.
pub(crate) fn removal_of(node: Option<(&String, &Node)>) -> String {
    match node {
        Some((id, node)) => removal(id, node),
        None => "add its node id to `spec.cluster.remove`".to_owned(),
    }
}

/// Returns the id of a host's node. A host that did not answer is matched by its address or name.
pub(crate) fn node_of(hosts: &Hosts, id: HostId) -> Option<&str> {
    let facts = hosts.facts_of(id);
    if let Some(own) = facts.and_then(Facts::node_id) {
        return Some(own);
    }
    let (name, address) = (hosts.run.name(id), hosts.run.host_config(id).address());
    let is_own = |(key, node): &(&String, &Node)| match facts {
        Some(facts) => belongs_to(facts, key, node),
        None => node.address == address || [name, address].contains(&node.hostname.as_str()),
    };
    let found = hosts.cluster.nodes.iter().find(is_own);
    found.map(|(key, _)| key.as_str())
}

/// Returns the configured host of a node.
pub(crate) fn host_of(hosts: &Hosts, node: &str) -> Option<HostId> {
    hosts.run.ids().find(|id| node_of(hosts, *id) == Some(node))
}

/// Returns ` (host NAME)` to follow the name of a node, or nothing if its host has the same name.
/// `docker` accepts only the name of the node, and `--only` only that of the host.
pub(crate) fn host_suffix(hosts: &Hosts, node: &str, hostname: &str) -> String {
    match host_of(hosts, node).map(|id| hosts.run.name(id)) {
        Some(name) if name != hostname => format!(" (host {name})"),
        _ => String::new(),
    }
}

/// Returns the name of a node, followed by that of its host if they differ.
pub(crate) fn both_names(hosts: &Hosts, node: &str, hostname: &str) -> String {
    format!("{hostname}{}", host_suffix(hosts, node, hostname))
}

/// Returns the unlisted nodes with their ids and the versions of their engines. MKE runs on them, too.
pub(crate) fn engines(hosts: &Hosts) -> impl Iterator<Item = (&str, &Node, Version)> {
    let nodes = unlisted(hosts).into_iter();
    nodes.filter_map(|(id, node)| Some((id, node, Version::parse(&node.engine_version).ok()?)))
}

/// Reports an unlisted node whose engine does not fit a release of MKE. One that is down only warns.
pub(crate) fn unfit_engine(id: &str, node: &Node, problem: &str) -> Finding {
    let message = format!("{}, and {problem}", about(node));
    let hint = format!(
        "change its engine, or add its host to `spec.hosts`. To remove the node in an earlier run, {}",
        removal(id, node)
    );
    match node.is_down() {
        true => CheckId::MkeEngineVersion.warning(None, message, hint),
        false => CheckId::MkeEngineVersion.error(None, message, hint),
    }
}

/// Warns that a command reaches only the configured hosts.
pub(crate) fn left_out(hosts: &Hosts) -> Option<Finding> {
    let nodes = unlisted(hosts);
    let (id, first) = *nodes.first()?;
    let names = Vec::from_iter(nodes.iter().map(|(_, node)| node.hostname.as_str()));
    hosts.run.inputs.only.is_none().then(|| {
        let message = format!(
            "nodes that are not in the configuration are left out: {}",
            phase::fold::some(&names)
        );
        let hint = format!(
            "add their hosts to `spec.hosts`, or maintain them in another way. To remove `{}` with the next `apply`, {}",
            first.hostname,
            removal(id, first)
        );
        CheckId::UnlistedNode.warning(None, message, hint)
    })
}
