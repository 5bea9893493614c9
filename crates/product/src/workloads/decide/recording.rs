//! Follows the downtime of a node, and adds what it stops to the record.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::disruption::Interruption;
use super::ledger::{Ledger, NodeEntry, scope};
use super::node_status::NodeDown;
use super::record::{Entry, REPEATED};
use crate::workloads::ids::NodeId;
use crate::workloads::model::{Exit, Kind, NodeRef, Slot, Source, Workload, Workloads};

/// Maximum number of other nodes that a record names.
const MAX_PREDECESSORS: usize = 8;

impl Ledger {
    /// Records what an admitted node is about to stop.
    pub(crate) fn open_record(&mut self, node: &NodeId) {
        let Some(down) = self.statuses.downtime(node).cloned() else {
            return;
        };
        self.statuses.take_down(node);
        if let Some(index) = self
            .disruption
            .upcoming
            .iter()
            .position(|(one, _)| one == node)
        {
            self.disruption.upcoming.remove(index);
        }
        let is_removal = down.interruption == Interruption::Removal;
        let early_pods = self.early_pods(node);
        let node_entry = self.watch(&down.node_ref, &down.workloads);
        if is_removal {
            node_entry.clear();
        }
        node_entry.findings.clear();
        node_entry.begin_downtime(&down);
        if !down.canaries.is_empty() || !early_pods.is_empty() {
            let mut others: BTreeSet<_> = down.workloads.keys().cloned().collect();
            others.retain(|key| {
                !down.canaries.contains(key)
                    && !early_pods.contains_key(key)
                    && !node_entry.record.workloads.contains_key(key)
            });
            node_entry.undrained = Some(others);
        }
        for now in down.workloads.values() {
            if !(is_removal && now.kind.is_per_node()) {
                self.record(&down.node_ref, now);
            }
        }
        // These always keep a ready pod, so they explain no failure of another workload.
        for (key, entry) in &mut self.nodes.entry(node.clone()).or_default().record.workloads {
            entry.is_last &= !early_pods.contains_key(key);
        }
        self.note_predecessors(&down);
    }

    /// Lets a later run continue to watch the nodes that have returned last.
    fn note_predecessors(&mut self, down: &NodeDown) {
        // A later run would not know that a workload had failed on a node before its change.
        let mut others = Vec::from_iter(self.nodes.values().filter(|one| {
            !self.statuses.is_away(one.id())
                && one.has_change
                && one.uncounted.iter().all(|key| !down.stops(key))
                && one.record.change == down.change
        }));
        others.sort_by_cached_key(|one| one.closed.values().map(|(_, time)| *time).max());
        let places = Vec::from_iter(
            others
                .iter()
                .rev()
                .take(MAX_PREDECESSORS)
                .map(|one| one.node_ref.clone()),
        );
        let record = &mut self
            .nodes
            .entry(down.node_ref.swarm_id.clone())
            .or_default()
            .record;
        for node_ref in &places {
            let exits = down
                .workloads
                .values()
                .flat_map(|now| now.exits_on(node_ref));
            record
                .earlier
                .get_or_insert_default()
                .extend(exits.map(|exit| exit.attempt.clone()));
        }
        record.predecessors = places
            .into_iter()
            .map(|one| (one.swarm_id, one.kubernetes_name))
            .collect();
    }

    /// Begins to count the failures on a node. Those in `workloads` precede its change.
    pub(super) fn watch(&mut self, node_ref: &NodeRef, workloads: &Workloads) -> &mut NodeEntry {
        let is_new = !self.nodes.contains_key(&node_ref.swarm_id);
        let node_entry = self.nodes.entry(node_ref.swarm_id.clone()).or_default();
        if node_ref.kubernetes_name.is_some() || is_new {
            node_entry.node_ref.clone_from(node_ref);
            node_entry
                .record
                .kubernetes_name
                .clone_from(&node_ref.kubernetes_name);
        }
        let mut earlier = node_entry.record.earlier.take().unwrap_or_default();
        // The engine counts the restarts of a container from zero after its own restart.
        for (key, now) in workloads
            .iter()
            .filter(|(_, one)| one.kind.source() != Source::Engine)
        {
            earlier.extend(now.exits_on(node_ref).map(|exit| exit.attempt.clone()));
            let current = now.slots_on(node_ref).filter(|slot| slot.ready.is_none());
            earlier.extend(current.filter_map(|slot| slot.attempt.clone()));
            // An exit with 0 may come from a restart of the engine, unless its successor is not ready either.
            let is_pending = now.slots_on(node_ref).any(Slot::is_pending);
            // Replicas that have only missed a dependency must not hide what the change does here.
            let is_own_fault =
                |exit: &Exit| exit.is_rejected || !self.ever_inconclusive.contains(key);
            let failures = now.exits_on(node_ref).filter(|exit| {
                is_own_fault(exit)
                    && (is_pending || exit.error.is_some())
                    && !self.stopped.contains(&exit.attempt)
            });
            if now.ready_on(node_ref) > 0 || node_entry.record.workloads.contains_key(key) {
                node_entry.uncounted.remove(key);
            } else if failures.count() >= REPEATED {
                node_entry.uncounted.insert(key.clone());
            }
        }
        node_entry.record.earlier = Some(earlier);
        node_entry
    }

    /// Fixes the baseline of a workload, and adds it to the record of a node if it has a ready replica there.
    fn record(&mut self, node_ref: &NodeRef, now: &Workload) {
        let node = &node_ref.swarm_id;
        if now.slots_on(node_ref).next().is_none() {
            return;
        }
        let mut baseline = self.baseline(now, Some(node));
        // A health check in the image shows only on a node with a running replica.
        baseline.has_health_check |= now.has_health_check;
        baseline.may_finish &= !now.has_health_check;
        if baseline.all_crash(now) && now.kind != Kind::DaemonSet {
            self.crashing.insert(now.id.clone());
        }
        let entry = Entry::before_downtime(now, node_ref, &baseline)
            .and_then(|entry| self.adjust(node, entry));
        self.baselines
            .insert(scope(now, Some(node)), Some(baseline));
        let record = &mut self.nodes.entry(node.clone()).or_default().record;
        record.crashing.clone_from(&self.crashing);
        if let Some(entry) = entry {
            record.add(entry);
        }
    }

    /// Adds the replicas that other downtimes have stopped, and omits those that cannot return.
    fn adjust(&mut self, node: &NodeId, mut entry: Entry) -> Option<Entry> {
        let key = entry.workload().key();
        self.stopped.extend(entry.replicas.iter().cloned());
        if entry.kind.source() == Source::Engine {
            self.note_container(node, key.clone());
            entry.is_last &= !self.is_agent(&key);
        }
        if let Some(down) = self.statuses.downtime(node) {
            entry.is_last &= !down.canaries.contains(&key) || entry.replicas.len() == 1;
        }
        let others = self
            .nodes
            .values()
            .filter_map(|one| one.record.workloads.get(&key));
        entry.ready = others.map(|one| one.ready).fold(entry.ready, usize::max);
        if let Some(limit) = self.disruption.limits.get(&key) {
            self.accepted_down
                .entry(key)
                .or_insert_with(|| (node.clone(), entry.clone()));
            entry.ready = entry.ready.min(*limit);
        }
        (entry.ready > 0).then_some(entry)
    }

    /// Notes that a downtime has not stopped the tasks of its node after all.
    pub(crate) fn spare_tasks(&mut self, node: &NodeId, tasks: &BTreeSet<String>) {
        self.stopped.retain(|task| !tasks.contains(task));
        let Some(NodeEntry { record, .. }) = self.nodes.get_mut(node) else {
            return;
        };
        for entry in record.workloads.values_mut() {
            let spared = entry
                .replicas
                .iter_mut()
                .filter(|task| tasks.contains(*task));
            let spared = Vec::from_iter(spared.map(std::mem::take));
            // They are no replacements, so they may finish at any time.
            if entry.baseline.as_ref().is_some_and(|one| one.must_last) {
                record.earlier.get_or_insert_default().extend(spared);
            }
        }
    }

    /// Notes that all tasks of a node have kept running through its change.
    pub(crate) fn note_survivors(
        &mut self,
        node: &NodeId,
        tasks: &BTreeSet<String>,
        change_ended: Instant,
    ) {
        self.survivors.add(node, tasks, change_ended);
    }

    /// Notes since when some new tasks have been ready, so that their settle time includes the waits of
    /// their node for managers and kubelets.
    pub(crate) fn note_starts(&mut self, starts: BTreeMap<String, Instant>) {
        self.starts.extend(starts);
    }

    /// Returns the node whose tasks have survived a change last, and when they will have settled.
    pub(crate) fn latest_survivors(&self) -> Option<(NodeId, Instant)> {
        self.survivors.latest()
    }

    /// Records the containers that have appeared on a node since its admission.
    pub(crate) fn record_new(&mut self, node: &NodeId, mut containers: Workloads, time: Instant) {
        let Some(down) = self.statuses.downtime(node).cloned() else {
            return;
        };
        containers.retain(|key, _| !down.workloads.contains_key(key));
        self.observe(&mut containers, Some(node), time);
        containers
            .values()
            .for_each(|one| self.record(&down.node_ref, one));
    }

    /// Notes that a step begins to change the host of an admitted node.
    pub(crate) fn begin_change(&mut self, node: &NodeId) {
        self.survivors.forget(node);
        if let Some((down, node_entry)) = self.statuses.downtime(node).zip(self.nodes.get_mut(node))
        {
            node_entry.record.begin_change(down.change.clone());
        }
    }

    /// Notes that a node has its change, or a part of it.
    pub(crate) fn mark_changed(&mut self, node: &NodeId) {
        if let Some(node_entry) = self.nodes.get_mut(node) {
            node_entry.has_change = true;
        }
    }

    /// See [`Record::has_unfinished_command`](super::record::Record::has_unfinished_command).
    pub(crate) fn set_unfinished_command(&mut self, node: &NodeId, is_unfinished: bool) {
        if let Some(node_entry) = self.nodes.get_mut(node) {
            node_entry.record.has_unfinished_command = is_unfinished;
        }
    }

    /// Notes that a node can run workloads again. Returns whether that is new.
    pub(crate) fn bring_back(&mut self, node: &NodeId) -> bool {
        let was_away = self.statuses.is_away(node);
        self.statuses.bring_back(node);
        self.set_unfinished_command(node, false);
        was_away
    }

    /// Brings back a node that an earlier run has drained. A downtime waits for the report of its node instead.
    pub(crate) fn note_return(&mut self, node: &NodeId) {
        if !self.is_in_downtime(node) {
            self.bring_back(node);
        }
    }

    /// Ends the downtime of a node.
    pub(crate) fn release(&mut self, node: &NodeId) {
        self.statuses.release(node);
        if let Some(node_entry) = self.nodes.get_mut(node) {
            for key in node_entry.undrained.take().unwrap_or_default() {
                if let Some(entry) = node_entry.close(&key) {
                    self.stopped.retain(|task| !entry.replicas.contains(task));
                }
            }
        }
    }

    /// Returns whether a node is down or drained, by this run or an earlier one.
    pub(crate) fn is_away(&self, node: &NodeId) -> bool {
        self.statuses.is_away(node)
    }

    pub(crate) fn is_in_downtime(&self, node: &NodeId) -> bool {
        self.statuses.downtime(node).is_some()
    }

    /// Returns the tasks that were ready on a node at its admission.
    pub(crate) fn admitted_tasks(&self, node: &NodeId) -> Vec<String> {
        let Some(down) = self.statuses.downtime(node) else {
            return Vec::new();
        };
        let services = down.workloads.values().filter(|one| one.is_service());
        services
            .flat_map(|one| one.replicas_on(&down.node_ref))
            .cloned()
            .collect()
    }
}

impl NodeEntry {
    fn begin_downtime(&mut self, down: &NodeDown) {
        let slots = down
            .workloads
            .values()
            .flat_map(|one| one.slots_on(&down.node_ref));
        self.tested.clear();
        self.old_attempts = Some(slots.filter_map(|slot| slot.attempt.clone()).collect());
        // Inconclusive failures before a change say nothing about it.
        for (entry, _) in self.closed.values_mut() {
            entry.relapse.take_if(|one| one.is_inconclusive());
        }
        if !self.has_change {
            self.record.inconclusive.clear();
            self.proven.clear();
        }
        // With failures, the digest changes only with the change itself, which a failed drain prevents.
        let mut entries = self
            .record
            .workloads
            .values()
            .chain(self.record.inconclusive.values());
        if entries.all(|one| one.failures() == 0) {
            self.has_change &= self.record.change == down.change;
            self.record.change.clone_from(&down.change);
        }
    }
}
