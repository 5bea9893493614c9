//! The labels in which a node stores what its turn has to give back, so that a run on any machine can do so.
//!
//! [`NodeRecords`] is their only writer, and has the run's only copy of them. A task that works on the
//! records of a node holds its [`Claim`], so that finishing an earlier turn cannot erase a new one.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use phase::{Context, Failure, HostId};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::facts::Node;
use crate::run::{ClusterDomain, Hosts, Run, lock};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;

/// The content of a node label, as JSON. Its format is stored data.
pub(crate) trait Record: Default + Serialize + DeserializeOwned + Sync {
    const LABEL: &'static str;

    /// An empty record has no label.
    fn is_empty(&self) -> bool;
}

/// The values of labels, by their names. `None` stands for an absent label.
pub(crate) type Labels = BTreeMap<&'static str, Option<String>>;

/// The exclusive right to begin or finish the turn of a node.
pub(crate) type Claim = tokio::sync::OwnedMutexGuard<()>;

/// All records of one node.
#[derive(Default)]
pub(crate) struct NodeRecords {
    node: String,
    claim: Arc<tokio::sync::Mutex<()>>,
    /// Orders the updates, so that a retry cannot overwrite a later one.
    writing: tokio::sync::Mutex<()>,
    labels: Mutex<BTreeMap<&'static str, Known>>,
}

struct Known {
    text: Option<String>,
    /// Whether this run has written or removed the label. The facts may predate that.
    is_written: bool,
}

#[derive(Default)]
struct AllRecords(Mutex<BTreeMap<String, Arc<NodeRecords>>>);

impl NodeRecords {
    pub(crate) fn of(run: &Run, node: &str) -> Arc<Self> {
        let all = run.cache::<AllRecords>();
        let mut all = locked(&all.0);
        let records = all.entry(node.to_owned()).or_insert_with(|| {
            Arc::new(Self {
                node: node.to_owned(),
                ..Self::default()
            })
        });
        Arc::clone(records)
    }

    /// Waits until no other task works on the node.
    pub(crate) async fn claim(&self) -> Claim {
        Arc::clone(&self.claim).lock_owned().await
    }

    /// Returns `None` if the node has its turn, which then finishes what earlier runs have left.
    pub(crate) fn try_claim(&self) -> Option<Claim> {
        Arc::clone(&self.claim).try_lock_owned().ok()
    }

    /// Takes a label from fresh facts.
    pub(crate) fn adopt(&self, label: &'static str, listed: &Node) {
        let known = Known {
            text: listed.labels.get(label).cloned(),
            is_written: false,
        };
        locked(&self.labels).insert(label, known);
    }

    /// Returns a label that was adopted or written.
    pub(crate) fn text(&self, label: &str) -> Option<String> {
        locked(&self.labels).get(label)?.text.clone()
    }

    fn is_written(&self, label: &str) -> bool {
        let labels = locked(&self.labels);
        labels.get(label).is_some_and(|known| known.is_written)
    }

    /// Writes those of the `wanted` labels that differ, in one update. Without a manager, they last only
    /// for this run. Events are attributed to `host`.
    pub(crate) async fn store(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        manager: Option<HostId>,
        wanted: impl FnOnce() -> Labels + Send,
    ) -> Result<(), Failure> {
        let _writing = self.writing.lock().await;
        let mut labels = wanted();
        labels.retain(|label, text| *text != self.text(label));
        if let Some(manager) = manager
            && !labels.is_empty()
        {
            let owned = labels
                .iter()
                .map(|(label, text)| ((*label).to_owned(), text.clone()));
            let change = Change::Label(owned.collect());
            nodes::change(cx, host, &self.node, &cx.run.manager(manager)?, &change).await?;
        }
        let is_written = true;
        let written = labels
            .into_iter()
            .map(|(label, text)| (label, Known { text, is_written }));
        locked(&self.labels).extend(written);
        Ok(())
    }

    /// Returns the records of a node, with a label as the facts have it, unless this run has written it.
    fn with_label(hosts: &Hosts, node: &str, label: &'static str) -> Arc<Self> {
        let records = Self::of(&hosts.run, node);
        if let Some(listed) = hosts.cluster.nodes.get(node)
            && !records.is_written(label)
        {
            records.adopt(label, listed);
        }
        records
    }
}

/// Returns a record of a node.
///
/// # Errors
///
/// Fails if the label was edited, because what it lists would be forgotten.
pub(crate) fn load<R: Record>(hosts: &Hosts, node: &str) -> Result<R, Failure> {
    let Some(text) = NodeRecords::with_label(hosts, node, R::LABEL).text(R::LABEL) else {
        return Ok(R::default());
    };
    serde_json::from_str(&text).map_err(|error| {
        let remove = ["docker", "node", "update", "--label-rm", R::LABEL, node];
        Failure::new(format!("cannot read the node label `{}`", R::LABEL))
            .caused_by(&error)
            .hint(format!(
                "check the workloads of the node, then run `{}` on a manager",
                rig::shell::show(remove)
            ))
    })
}

/// Replaces a record of a node. Events are attributed to `host`.
pub(crate) async fn save<R: Record>(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &str,
    record: &R,
) -> Result<(), Failure> {
    let text = (!record.is_empty()).then(|| serde_json::json!(record).to_string());
    let manager = if hosts.cluster.nodes.contains_key(node) {
        hosts.cluster.leader
    } else {
        None
    };
    let records = NodeRecords::with_label(hosts, node, R::LABEL);
    let wanted = || [(R::LABEL, text)].into();
    records.store(cx, host, manager, wanted).await
}

/// Returns the selected nodes that have the record of an earlier run, which no turn has taken over.
pub(crate) fn inherited<R: Record>(hosts: &Hosts) -> Vec<String> {
    let completes_turns = hosts.run.protects_workloads() || hosts.run.repairs_disaster();
    // A run without changes takes no lock, so the records may be those of a run in progress.
    if !completes_turns || !hosts.cluster.is_marked(R::LABEL) || lock::holder(hosts).is_some() {
        return Vec::new();
    }
    let marked = hosts.cluster.marked(R::LABEL).map(|(node, _)| node);
    marked
        .filter(|node| hosts.cluster.is_selected(node))
        .filter(|node| !NodeRecords::of(&hosts.run, node).is_written(R::LABEL))
        .map(str::to_owned)
        .collect()
}

/// Returns the nodes on which this run has left a record.
pub(crate) fn written<R: Record>(hosts: &Hosts) -> Vec<String> {
    let all = hosts.run.cache::<AllRecords>();
    let all = locked(&all.0);
    let own = all
        .values()
        .filter(|records| records.is_written(R::LABEL) && records.text(R::LABEL).is_some());
    own.map(|records| records.node.clone()).collect()
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
