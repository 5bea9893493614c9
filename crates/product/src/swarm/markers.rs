//! Writes the [markers](Marker) of recoveries and restores.

use phase::{Context, Failure, HostId};

use crate::facts::{Facts, LABEL_DOWNTIME};
use crate::run::marker::Marker;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;

/// Sets labels on the node of the host that has these facts.
pub(crate) async fn mark(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    facts: &Facts,
    labels: &[(&str, &str)],
) -> Result<(), Failure> {
    let node = facts.node_id();
    let node = node.ok_or_else(|| Failure::new("the host reports no node id"))?;
    set(cx, manager, node, labels.to_vec()).await
}

/// Clears markers on all nodes that the facts of a manager list. These must be fresh: the labels
/// may have been set by this run, or on a node that is no longer in the configuration.
pub(crate) async fn clear(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    facts: &Facts,
    markers: &[Marker],
) -> Result<(), Failure> {
    if facts.nodes.is_empty() {
        let failure = Failure::new("the manager cannot list the nodes");
        return Err(failure.hint("run the same command again"));
    }
    for (id, node) in &facts.nodes {
        let cleared = markers.iter().filter(|marker| marker.on(node).is_some());
        let cleared = Vec::from_iter(cleared.map(|marker| marker.with("")));
        if !cleared.is_empty() {
            set(cx, manager, id, cleared).await?;
        }
    }
    Ok(())
}

/// Removes the label of a marker from all nodes that have it.
pub(crate) async fn remove(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    hosts: &Hosts,
    marker: Marker,
) -> Result<(), Failure> {
    let change = Change::Label([(marker.label().to_owned(), None)].into());
    for (node, _) in hosts.cluster.marked(marker.label()) {
        nodes::change(cx, manager, node, &cx.run.manager(manager)?, &change).await?;
    }
    Ok(())
}

/// Closes the records of all downtimes, whose workloads a restore has replaced.
pub(crate) async fn close_downtimes(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let change = Change::Label([(LABEL_DOWNTIME.to_owned(), None)].into());
    for (id, node) in &facts.nodes {
        if node.labels.contains_key(LABEL_DOWNTIME) {
            nodes::change(cx, manager, id, &cx.run.manager(manager)?, &change).await?;
        }
    }
    Ok(())
}

pub(super) async fn set(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    node: &str,
    labels: Vec<(&str, &str)>,
) -> Result<(), Failure> {
    let change = Change::set_labels(labels);
    nodes::change(cx, manager, node, &cx.run.manager(manager)?, &change).await
}
