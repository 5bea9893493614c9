//! Writes the lineage of the cluster to the managers, so that it outlives any one of them.

use phase::{Context, Failure, HostId};

use crate::archive::stored_backup::Lineage;
use crate::catalogue::Catalogue;
use crate::catalogue::lineage::LABEL;
use crate::facts::Facts;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::Change;
use crate::swarm::{cluster_name, nodes};

/// Labels every manager that the `facts` of `manager` list.
pub(crate) async fn record(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    facts: &Facts,
    lineage: &Lineage,
) -> Result<(), Failure> {
    let change = Change::set_labels([(LABEL, text(lineage).as_str())]);
    for (node, _) in facts.nodes.iter().filter(|(_, node)| node.is_manager()) {
        nodes::change(cx, manager, node, &cx.run.manager(manager)?, &change).await?;
    }
    Ok(())
}

/// Records that an empty product is about to be installed in a cluster with a past, so that its
/// backups are never taken for those of the earlier one. A first install writes nothing.
pub(crate) async fn record_install(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    next: impl FnOnce(&Catalogue<'_>) -> Lineage,
) -> Result<(), Failure> {
    let catalogue = Catalogue::of(hosts);
    let has_past = !cluster_name::recorded(&hosts.cluster).is_empty() || catalogue.has_own();
    match hosts.cluster.leader.filter(|_| has_past) {
        Some(leader) => record(cx, leader, &hosts[leader].facts, &next(&catalogue)).await,
        None => Ok(()),
    }
}

pub(crate) fn text(lineage: &Lineage) -> String {
    serde_json::json!(lineage).to_string()
}
