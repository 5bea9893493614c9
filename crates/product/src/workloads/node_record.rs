//! Stores with a node what its turn has to give back, so that a run on any machine can do so.

use std::collections::BTreeMap;
use std::sync::Mutex;

use phase::{Context, Failure, HostId};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::run::{ClusterDomain, Hosts, lock};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;
use crate::workloads::ids::NodeId;
use crate::workloads::read::observer;

/// The content of a node label. Its format is stored data.
pub(crate) trait NodeRecord: Default + Serialize + DeserializeOwned + Sync {
    const LABEL: &'static str;

    /// An empty record has no label.
    fn is_empty(&self) -> bool;
}

/// The labels that this run has written or removed. The facts may predate that.
#[derive(Default)]
struct Written(Mutex<BTreeMap<(&'static str, NodeId), Option<String>>>);

fn label<R: NodeRecord>(hosts: &Hosts, node: &NodeId) -> Option<String> {
    let written = hosts.run.cache::<Written>();
    let written = observer::lock(&written.0);
    match written.get(&(R::LABEL, node.clone())) {
        Some(text) => text.clone(),
        None => {
            let listed = hosts.cluster.nodes.get(node.as_ref())?;
            listed.labels.get(R::LABEL).cloned()
        }
    }
}

/// Returns the record of a node.
///
/// # Errors
///
/// Fails if the label was edited, because the work that it lists would be forgotten.
pub(crate) fn load<R: NodeRecord>(hosts: &Hosts, node: &NodeId) -> Result<R, Failure> {
    let Some(text) = label::<R>(hosts, node) else {
        return Ok(R::default());
    };
    serde_json::from_str(&text).map_err(|error| {
        let remove = [
            "docker",
            "node",
            "update",
            "--label-rm",
            R::LABEL,
            node.as_ref(),
        ];
        Failure::new(format!("cannot read the node label `{}`", R::LABEL))
            .caused_by(&error)
            .hint(format!(
                "check the workloads of the node, then run `{}` on a manager",
                rig::shell::show(remove)
            ))
    })
}

/// Replaces the record of a node. Without a swarm, it lasts only for this run. Events are attributed
/// to `host`.
pub(crate) async fn save<R: NodeRecord>(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &NodeId,
    record: &R,
) -> Result<(), Failure> {
    let text = (!record.is_empty()).then(|| serde_json::json!(record).to_string());
    if text == label::<R>(hosts, node) {
        return Ok(());
    }
    if let Some(leader) = hosts.cluster.leader
        && hosts.cluster.nodes.contains_key(node.as_ref())
    {
        let change = Change::Label([(R::LABEL.to_owned(), text.clone())].into());
        nodes::change(cx, host, node.as_ref(), &cx.run.manager(leader)?, &change).await?;
    }
    let written = cx.run.cache::<Written>();
    observer::lock(&written.0).insert((R::LABEL, node.clone()), text);
    Ok(())
}

/// Returns the selected nodes that have the record of an earlier run, which no turn has taken over.
pub(crate) fn inherited<R: NodeRecord>(hosts: &Hosts) -> Vec<NodeId> {
    let completes_turns = hosts.run.protects_workloads() || hosts.run.repairs_disaster();
    // A run without changes takes no lock, so the records may be those of a run in progress.
    if !completes_turns || !hosts.cluster.is_marked(R::LABEL) || lock::holder(hosts).is_some() {
        return Vec::new();
    }
    let written = hosts.run.cache::<Written>();
    let written = observer::lock(&written.0);
    let marked = hosts.cluster.marked(R::LABEL);
    marked
        .filter(|(node, _)| hosts.cluster.is_selected(node))
        .map(|(node, _)| NodeId::new(node))
        .filter(|node| !written.contains_key(&(R::LABEL, node.clone())))
        .collect()
}

/// Returns the nodes on which this run has left a record.
pub(crate) fn written<R: NodeRecord>(hosts: &Hosts) -> Vec<NodeId> {
    let written = hosts.run.cache::<Written>();
    let written = observer::lock(&written.0);
    let own = written
        .iter()
        .filter(|((label, _), text)| *label == R::LABEL && text.is_some());
    own.map(|((_, node), _)| node.clone()).collect()
}
