//! The records of all nodes, whether this run or an earlier one has opened them.
//!
//! # Order of calls
//!
//! These methods change the ledger. Several of them read what an earlier one has written, so the
//! order matters:
//!
//! 1. **For each plan:** `set_timeout`; `load`, which replaces the open records; `adopt` for a
//!    record that had to be completed. The forecast then calls `observe`, `follow_pods`, `judge`
//!    and `drop_needless_doubts`, and ends with `set_disruption`.
//! 2. **Before a node goes down:** `admit`, until it finds no obstacle; `permit_outage` ends a wait
//!    for one. Then `open_record`, which fixes the baselines, so no step may have stopped anything.
//! 3. **During its drain:** `Canaries::judge`, then `end_canaries`, then `Moves::judge`. Both
//!    judges begin to watch the nodes that replicas move to, and may close their entries.
//! 4. **Before its change:** `begin_change`, which forgets the failures of a different change, then
//!    `mark_changed`. `record_new` adds the containers that have appeared since the admission.
//! 5. **After its change:** `spare_tasks` if some have survived, `note_survivors` if all have,
//!    `note_starts` for new ones, then `bring_back`. Failures on the node count only from the next
//!    `observe`. Each poll then calls `prepare_wait` and `judge`. If the wait times out,
//!    `mark_down` keeps an entry open, and `accept_down` closes it.
//! 6. **After its turn, also a failed one:** `release`.
//! 7. **At the end of the run:** `judge_at_end`, then `reopen_unproven` if it was interrupted.
//!
//! **Every observation goes through `observe` before it is judged**, and only once. `observe` marks
//! the replicas that were already down, measures uptimes and stores new failures; `judge` reads all
//! three. `take_rechecks` chooses the closed entries that the next observation includes.
//!
//! `note_container`, `note_planned`, `set_name`, `note_return`, `set_unfinished_command`, `forget`
//! and `forget_closed` each store one fact, and do not take part in this order.
//!
//! # Why a failure may not stop a run
//!
//! - `Slot::was_already_down`: this replica was in a crash loop before the first downtime.
//! - `NodeEntry::uncounted`: the workload failed on this node before its change, or has an override
//!   there. That lasts until the node is watched again while it has a ready replica or an entry.
//! - `Entry::dependency_outage`: another workload was down, so the failures are inconclusive. That
//!   lasts until the entry closes, or until `end_attribution`.
//! - `Ledger::accepted_down`: the plan or an override accepts that the workload does not return.
//!   That holds on all nodes, until the run ends.
//!
//! `Ledger::ever_inconclusive` permits nothing. It lists the workloads that may need a proof.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::baseline::Baseline;
use super::disruption::PlannedDisruption;
use super::findings::Finding;
use super::names::Names;
use super::node_status::NodeStatuses;
use super::record::{Entry, Record};
use super::sightings::{PROVEN, Sightings};
use super::survivors::Survivors;
use super::verdict::Verdict;
use crate::facts::{LABEL_DRAINED, NodeState};
use crate::workloads::ids::{EntryId, KubeName, NodeId, WorkloadKey};
use crate::workloads::model::{NodeRef, Source, Workload};
use crate::workloads::service_spec::Nodes;

/// With the engine's default settings, a failing health check takes 90 seconds to show.
const UNPROVEN: Duration = Duration::from_mins(2);

#[derive(Default)]
pub(crate) struct Ledger {
    /// The nodes on which failures count: this run has changed them, or they have a record.
    pub(super) nodes: BTreeMap<NodeId, NodeEntry>,
    pub(super) statuses: NodeStatuses,
    pub(super) names: Names,
    /// The nodes as the managers have listed them for the plan.
    pub(super) listed: Nodes,
    pub(super) disruption: PlannedDisruption,
    pub(super) timeout: Duration,
    /// The tasks that downtimes have stopped, or that their changes have broken.
    pub(super) stopped: BTreeSet<String>,
    /// The first entry of each workload that the plan or an override has closed, with its node. The
    /// end of the run names those that are still down.
    pub(super) accepted_down: BTreeMap<WorkloadKey, (NodeId, Entry)>,
    /// The exits that this run has dealt with, by the name that the orchestrator uses for their node.
    pub(super) counted: BTreeMap<String, BTreeSet<String>>,
    /// The workloads that have had inconclusive failures, on any node.
    pub(super) ever_inconclusive: BTreeSet<WorkloadKey>,
    /// How many of those failures this run has seen on each node, changed or not.
    pub(super) inconclusive_exits: BTreeMap<EntryId, usize>,
    /// The nodes on which each standalone container was seen.
    pub(super) containers: BTreeMap<WorkloadKey, BTreeSet<NodeId>>,
    /// See [`Record::crashing`].
    pub(super) crashing: BTreeSet<String>,
    /// `None` stands for a baseline without history.
    pub(super) baselines: BTreeMap<Scope, Option<Baseline>>,
    pub(super) sightings: BTreeMap<Scope, Sightings>,
    pub(super) survivors: Survivors,
    /// When the tasks became ready that have started while their node was away, by their ids.
    pub(super) starts: BTreeMap<String, Instant>,
}

/// The record of one node, and what this run has seen there.
#[derive(Default)]
pub(super) struct NodeEntry {
    pub(super) node_ref: NodeRef,
    pub(super) record: Record,
    /// Whether the node is known to have had the change of its record.
    pub(super) has_change: bool,
    /// The attempts on the node before this run took it down, if it has. They say nothing about its change.
    pub(super) old_attempts: Option<BTreeSet<String>>,
    /// The inconclusive entries that a proof has cleared, each with the attempt that is the proof.
    pub(super) proven: BTreeMap<WorkloadKey, (Entry, String)>,
    /// Set until the canaries and the early pods have moved: the new entries of the other workloads, which still run.
    pub(super) undrained: Option<BTreeSet<WorkloadKey>>,
    /// The services whose canaries have worked on another node, in its latest downtime.
    pub(super) tested: BTreeSet<WorkloadKey>,
    /// The latest verdict on each open entry.
    pub(super) findings: BTreeMap<WorkloadKey, Finding>,
    /// The entries that have closed recently, each with that time. A relapse reopens them.
    pub(super) closed: BTreeMap<WorkloadKey, (Entry, Instant)>,
    /// When they were last checked for relapses.
    checked: Option<Instant>,
    /// The workloads whose failures here do not count: they precede the change, or have an override.
    pub(super) uncounted: BTreeSet<WorkloadKey>,
}

/// Identifies a workload as it is read: for one node, or for all of them.
pub(super) type Scope = (Option<NodeId>, WorkloadKey);

pub(super) fn scope(workload: &Workload, node: Option<&NodeId>) -> Scope {
    let node = if workload.kind.is_local() { node } else { None };
    (node.cloned(), workload.key())
}

impl Ledger {
    /// Replaces the open records with those in fresh facts.
    pub(crate) fn load(&mut self, nodes: &Nodes) {
        self.listed.clone_from(nodes);
        self.statuses = NodeStatuses::default();
        for node_entry in self.nodes.values_mut() {
            node_entry.record.workloads.clear();
            node_entry.record.inconclusive.clear();
            node_entry.record.is_partial = false;
            node_entry.record.has_unfinished_command = false;
            node_entry.findings.clear();
        }
        for (id, node) in nodes {
            let id = NodeId::new(id);
            self.set_name(&id, &node.hostname);
            self.names
                .hostnames
                .insert(KubeName::new(node.hostname.to_lowercase()), id.clone());
            if let Some(record) = Record::of(node) {
                self.adopt(&id, record);
                if node.state == NodeState::Down || node.labels.contains_key(LABEL_DRAINED) {
                    self.statuses.take_down(&id);
                }
            }
        }
    }

    /// Continues from a stored record.
    pub(crate) fn adopt(&mut self, node: &NodeId, record: Record) {
        for (other, name) in &record.predecessors {
            if !self.nodes.contains_key(other) {
                let empty = Record {
                    kubernetes_name: name.clone(),
                    earlier: record.earlier.clone(),
                    change: record.change.clone(),
                    ..Record::default()
                };
                self.adopt(other, empty);
            }
        }
        self.crashing.extend(record.crashing.iter().cloned());
        for (key, entry) in record.inconclusive.iter().chain(&record.workloads) {
            if entry.dependency_outage.is_some() || entry.has_inconclusive_failures() {
                self.ever_inconclusive.insert(key.clone());
            }
            self.stopped.extend(entry.replicas.iter().cloned());
            if entry.kind.source() == Source::Swarm
                && let Some(relapse) = &entry.relapse
            {
                self.stopped.extend(relapse.attempts.iter().cloned());
            }
            self.baselines
                .insert(scope(&entry.workload(), Some(node)), entry.baseline.clone());
        }
        self.counted.remove(node.as_ref());
        if let Some(name) = &record.kubernetes_name {
            self.counted.remove(name.as_ref());
        }
        let node_entry = self.nodes.entry(node.clone()).or_default();
        node_entry.node_ref = NodeRef {
            swarm_id: node.clone(),
            kubernetes_name: record.kubernetes_name.clone(),
        };
        node_entry.has_change = record.has_change();
        node_entry.record = record;
    }

    /// Closes the record of a node that has left the swarm.
    pub(crate) fn forget(&mut self, node: &NodeId) {
        if let Some(node_entry) = self.nodes.get_mut(node) {
            node_entry.clear();
        }
        self.note_return(node);
    }

    pub(crate) fn set_timeout(&mut self, timeout: Duration) {
        self.timeout = timeout;
    }

    pub(crate) fn set_disruption(&mut self, disruption: PlannedDisruption) {
        self.disruption = disruption;
    }

    pub(crate) fn disruption(&self) -> &PlannedDisruption {
        &self.disruption
    }

    /// Notes that the plan takes down a node, which can have any name in Kubernetes.
    pub(crate) fn note_planned(&mut self, node: NodeId, name: KubeName) {
        self.names.planned.insert(name, node);
    }

    pub(crate) fn set_name(&mut self, node: &NodeId, name: &str) {
        self.names.hosts.insert(node.clone(), name.to_owned());
    }

    pub(crate) fn name<'a>(&'a self, node: &'a NodeId) -> &'a str {
        self.names.of(node)
    }

    pub(super) fn has_change(&self, node: &NodeId) -> bool {
        self.nodes.get(node).is_some_and(|one| one.has_change)
    }

    /// Returns the names of the nodes that are known to have had a change: from this run, or the same one
    /// as a node among `like`.
    pub(super) fn changed_hosts(&self, like: &[&NodeEntry]) -> BTreeSet<&str> {
        let is_alike = |one: &NodeEntry| {
            like.iter()
                .any(|other| other.record.change == one.record.change)
        };
        let changed = self
            .nodes
            .values()
            .filter(|one| one.has_change && (one.old_attempts.is_some() || is_alike(one)));
        changed.map(|one| self.name(one.id())).collect()
    }

    /// Returns the baseline of a workload. Until its first downtime, that follows its history.
    pub(crate) fn baseline(&self, now: &Workload, node: Option<&NodeId>) -> Baseline {
        match self.baselines.get(&scope(now, node)) {
            Some(Some(baseline)) => baseline.clone(),
            Some(None) => Baseline::without_history(now, self.timeout),
            None => Baseline::of(now, self.timeout, self.crashing.contains(&now.id)),
        }
    }

    pub(crate) fn stopped_tasks(&self) -> &BTreeSet<String> {
        &self.stopped
    }

    /// Returns the nodes on which failures count.
    pub(crate) fn watched(&self) -> Vec<NodeId> {
        self.nodes.keys().cloned().collect()
    }

    /// Returns a workload as each node that is in its downtime saw it before going down.
    pub(crate) fn before_downtimes(&self, key: &WorkloadKey) -> impl Iterator<Item = &Workload> {
        let downtimes = self.statuses.downtimes();
        downtimes.filter_map(|down| down.workloads.get(key))
    }

    pub(crate) fn record_of(&self, node: &NodeId) -> Option<&Record> {
        Some(&self.nodes.get(node)?.record)
    }

    /// Returns the label from which a later run continues, or `None` if there is nothing to store.
    pub(crate) fn label(&self, node: &NodeId) -> Option<String> {
        let node_entry = self.nodes.get(node)?;
        node_entry.record.label(node_entry.has_change)
    }

    pub(crate) fn node_ref(&self, node: &NodeId) -> NodeRef {
        self.nodes.get(node).map_or_else(
            || NodeRef::in_swarm(node.clone()),
            |one| one.node_ref.clone(),
        )
    }

    /// Returns all open entries, each with its node.
    pub(super) fn open(&self) -> impl Iterator<Item = (&NodeEntry, &WorkloadKey, &Entry)> {
        self.nodes.values().flat_map(|node_entry| {
            let entries = node_entry.record.workloads.iter();
            entries.map(move |(key, entry)| (node_entry, key, entry))
        })
    }

    /// Returns the ids of the open entries that match.
    pub(crate) fn select(
        &self,
        wanted: impl Fn(&NodeId, &WorkloadKey, &Entry) -> bool,
    ) -> Vec<EntryId> {
        let selected = self
            .open()
            .filter(|(node_entry, key, entry)| wanted(node_entry.id(), key, entry));
        selected
            .map(|(node_entry, key, _)| (node_entry.id().clone(), key.clone()))
            .collect()
    }

    pub(crate) fn entry(&self, node: &NodeId, key: &WorkloadKey) -> Option<&Entry> {
        self.record_of(node)?.workloads.get(key)
    }

    /// Returns the entries to check for relapses: those that have closed recently, on the `most` nodes that
    /// were checked longest ago.
    pub(crate) fn take_rechecks(&mut self, most: usize, time: Instant) -> Vec<(&NodeRef, &Entry)> {
        let mut recent =
            Vec::from_iter(self.nodes.values_mut().filter(|one| !one.closed.is_empty()));
        recent.sort_by_key(|one| one.checked);
        let mut entries = Vec::new();
        for node_entry in recent.into_iter().take(most) {
            // An entry is forgotten only after a check at the end of its period.
            if let Some(last) = node_entry.checked.replace(time) {
                node_entry
                    .closed
                    .retain(|_, (_, since)| last < *since + PROVEN);
            }
            let node_ref = &node_entry.node_ref;
            entries.extend(
                node_entry
                    .closed
                    .values()
                    .map(|(entry, _)| (node_ref, entry)),
            );
        }
        entries
    }

    /// Stops checking for relapses.
    pub(crate) fn forget_closed(&mut self) {
        self.nodes.values_mut().for_each(|one| one.closed.clear());
    }

    /// Leaves the replicas that have only just returned to the next run, which would otherwise take
    /// their failure for an old one. An entry for replicas that can move would excuse other nodes.
    pub(crate) fn reopen_unproven(&mut self, time: Instant) {
        for node_entry in self.nodes.values_mut() {
            for (key, (entry, since)) in std::mem::take(&mut node_entry.closed) {
                if entry.kind.is_per_node()
                    && time < since + UNPROVEN
                    && !node_entry.uncounted.contains(&key)
                {
                    node_entry.record.workloads.entry(key).or_insert(entry);
                }
            }
        }
    }
}

impl NodeEntry {
    pub(super) fn id(&self) -> &NodeId {
        &self.node_ref.swarm_id
    }

    pub(super) fn is_down(&self, key: &WorkloadKey) -> bool {
        self.findings.get(key).is_some_and(|one| one.is_down)
    }

    pub(super) fn lacks(&self, key: &WorkloadKey) -> bool {
        self.findings.get(key).is_some_and(|one| one.is_bad)
    }

    pub(super) fn has_verdict(&self, key: &WorkloadKey, verdict: Verdict) -> bool {
        self.findings
            .get(key)
            .is_some_and(|one| one.verdict == verdict)
    }

    /// Forgets the workloads of a node that leaves the cluster.
    pub(super) fn clear(&mut self) {
        *self = Self {
            node_ref: self.node_ref.clone(),
            ..Self::default()
        };
    }

    pub(super) fn close(&mut self, key: &WorkloadKey) -> Option<Entry> {
        self.findings.remove(key);
        self.record.workloads.remove(key)
    }
}
