//! What the hosts of a run share, and the node labels in which its records outlive it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use config::Suggest;
use phase::{Context, Failure, HostId};
use tokio::time::Instant;

use crate::check_id::CheckId;
use crate::facts::LABEL_DOWNTIME;
use crate::kubernetes::Kubernetes;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node::Node;
use crate::swarm::records::NodeRecords;
use crate::swarm::unlisted_nodes::node_of;
use crate::workloads::decide::ledger::Ledger;
use crate::workloads::decide::record::{Entry, Record};
use crate::workloads::ids::NodeId;
use crate::workloads::read::observer::{Observer, Sources, lock};
use crate::workloads::read::pods;
use crate::workloads::read::services::{self, Detail};

/// Timeout for reading workloads if the run can continue without them.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct State {
    ledger: Mutex<Ledger>,
    /// Never lock the ledger while this is locked.
    session: Mutex<Session>,
    pub(crate) observer: Observer,
    pub(super) agent_survey: tokio::sync::OnceCell<()>,
}

/// What a run needs for its I/O.
#[derive(Default)]
pub(crate) struct Session {
    /// The host of each node whose engine has answered.
    pub(crate) hosts: BTreeMap<NodeId, HostId>,
    /// The nodes that store their record in a label.
    pub(super) stored: BTreeSet<NodeId>,
    /// The connections of the nodes that are down.
    pub(crate) sources: BTreeMap<NodeId, Sources>,
    /// The nodes that this run has taken down.
    pub(crate) changed: BTreeSet<NodeId>,
    /// When the command or install has ended on each host whose turn has yet to wait for its workloads.
    pub(super) changes_ended: BTreeMap<HostId, Instant>,
    /// The labels from which the records were loaded.
    loaded: Option<Vec<(String, String)>>,
    /// Whether the cluster must stay as it is, because another run holds the lock.
    pub(super) is_read_only: bool,
    /// The latest failure that the drain policy `skip` has put off until the end of the run.
    pub(super) deferred: Option<Failure>,
}

impl State {
    pub(crate) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        lock(&self.ledger)
    }

    pub(crate) fn session(&self) -> MutexGuard<'_, Session> {
        lock(&self.session)
    }

    /// Returns whether the facts have records that the ledger does not know. A plan without steps loads none,
    /// even if another run has written some since the previous plan.
    pub(super) fn is_outdated(&self, hosts: &Hosts) -> bool {
        let session = self.session();
        session
            .loaded
            .as_ref()
            .is_none_or(|loaded| session.changed.is_empty() && *loaded != stored_labels(hosts))
    }

    /// Returns the host of a node, if its engine has answered.
    pub(crate) fn host_of(&self, node: &NodeId) -> Option<HostId> {
        self.session().hosts.get(node).copied()
    }

    pub(crate) fn note_hosts(&self, hosts: &Hosts) {
        let running = hosts.facts().filter(|(_, facts)| facts.engine_runs());
        self.session().hosts = running
            .filter_map(|(host, facts)| Some((NodeId::new(facts.node_id()?), host)))
            .collect();
    }

    /// Reads the records from fresh facts. Sends no query unless one is damaged.
    pub(crate) async fn load(&self, cx: &Context<ClusterDomain>, hosts: &Hosts) {
        self.note_hosts(hosts);
        self.ledger().set_timeout(cx.run.drain_timeout());
        let (Some(leader), true) = (hosts.cluster.leader, cx.run.protects_workloads()) else {
            return;
        };
        self.ledger().load(&hosts.cluster.nodes);
        name_hosts(&mut self.ledger(), hosts);
        self.session().loaded = Some(stored_labels(hosts));
        for (id, node) in &hosts.cluster.nodes {
            NodeRecords::of(&cx.run, id).adopt(LABEL_DOWNTIME, node);
            self.session().stored.insert(NodeId::new(id));
            if let Some(record) = Record::of(node).filter(|one| one.is_partial) {
                match complete(
                    cx,
                    hosts,
                    &Node::listed(leader, id, &node.hostname, hosts),
                    record,
                )
                .await
                {
                    Ok(record) => self.ledger().adopt(&NodeId::new(id), record),
                    Err(failure) => warn_unknown(cx, None, "workloads", &failure),
                }
            }
        }
    }

    /// Returns the host whose downtime would test an unproven service.
    pub(super) async fn next_test(&self) -> Option<HostId> {
        if !self.ledger().has_doubts() {
            return None;
        }
        let snapshot = self.observer.latest().await;
        let node = self
            .ledger()
            .next_test(&snapshot.services.workloads)?
            .clone();
        self.session().hosts.get(&node).copied()
    }

    /// Closes the records of the nodes that have left the swarm.
    pub(super) fn forget_removed(&self, hosts: &Hosts) {
        let listed = &hosts.cluster.nodes;
        let mut ledger = self.ledger();
        for id in ledger.watched() {
            if !listed.is_empty()
                && !listed.contains_key(id.as_ref())
                && self.session().stored.remove(&id)
            {
                ledger.forget(&id);
            }
        }
    }

    /// Writes the record of a node to its label, or removes the label, if the record has changed.
    pub(super) async fn save(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        manager: HostId,
        node: &NodeId,
    ) -> Result<(), Failure> {
        let is_stored = self.session().stored.contains(node);
        if !is_stored || self.session().is_read_only {
            return Ok(());
        }
        let wanted = || [(LABEL_DOWNTIME, self.ledger().label(node))].into();
        let records = NodeRecords::of(&cx.run, node.as_ref());
        records.store(cx, host, Some(manager), wanted).await
    }

    /// Saves the records of `own`, and of all nodes that are not down. A record that stays as it was only
    /// makes the next run look again, so a failure is a warning.
    pub(super) async fn save_all(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        manager: Option<HostId>,
        own: Option<&NodeId>,
    ) {
        let Some(manager) = manager else { return };
        let mut nodes = self.ledger().watched();
        nodes.retain(|node| Some(node) == own || !self.ledger().is_in_downtime(node));
        for node in nodes {
            if let Err(failure) = self.save(cx, host, manager, &node).await {
                let message = format!(
                    "cannot update the label `{LABEL_DOWNTIME}` of {}: {failure}",
                    self.ledger().name(&node)
                );
                cx.warn(
                    Some(host),
                    message,
                    Some("the next `apply` or `roll` updates it"),
                );
            }
        }
    }
}

/// Gives the nodes the names that `--only` accepts.
pub(crate) fn name_hosts(ledger: &mut Ledger, hosts: &Hosts) {
    for host in hosts.run.ids() {
        if let Some(node) = node_of(hosts, host) {
            ledger.set_name(&NodeId::new(node), hosts.run.name(host));
        }
    }
}

fn stored_labels(hosts: &Hosts) -> Vec<(String, String)> {
    let labels = hosts.cluster.marked(LABEL_DOWNTIME);
    labels
        .map(|(node, text)| (node.to_owned(), text.to_owned()))
        .collect()
}

/// Completes a truncated or damaged record with all workloads that lack replicas.
async fn complete(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    node: &Node,
    mut record: Record,
) -> Result<Record, Failure> {
    let mut workloads = services::read(cx, node.leader, Detail::Tasks)
        .await?
        .workloads;
    if Kubernetes::is_used(hosts) {
        let kubernetes = Kubernetes::connect_to_observe(cx, hosts).await?;
        let (node_ref, own) = pods::of_node(&cx.run, Some(&kubernetes), node).await?;
        let all = kubernetes
            .pods_with(None, "")
            .await
            .map_err(pods::unreadable)?;
        workloads.extend(own.into_iter().chain(pods::group(&cx.run, &all)));
        record.kubernetes_name = node_ref.kubernetes_name;
    }
    workloads.retain(|_, one| one.total() < one.desired && one.is_awaitable());
    for (key, one) in workloads {
        let entry = Entry {
            name: one.name,
            kind: one.kind,
            ready: one.desired,
            ..Entry::default()
        };
        record.workloads.entry(key).or_insert(entry);
    }
    record.is_partial = false;
    Ok(record)
}

/// Warns that the run continues without knowing some workloads. `what` is their plural noun.
pub(crate) fn warn_unknown(
    cx: &Context<ClusterDomain>,
    host: Option<HostId>,
    what: &str,
    failure: &Failure,
) {
    let message = format!("cannot check whether {what} return: {failure}");
    let status = cx.run.config.command_line(Suggest::Status);
    let default = format!("see `{status}`, and check them after the run");
    let hint = failure.hint.as_ref().unwrap_or(&default);
    cx.warn_of(
        CheckId::WorkloadsUnknown.as_str(),
        host,
        message,
        Some(hint),
    );
}
