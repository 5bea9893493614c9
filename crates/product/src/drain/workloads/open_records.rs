//! Opens, closes and reopens the records of downtimes, and decides which nodes they hold back.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::Interruption;
use super::census::{Census, Place, Workload};
use super::probation::Relapse;
use super::record::{DowntimeRecord, Entry, MAX_CRASHING};
use super::rules::Nodes;
use super::tracker::{EntryOutcome, NodeDown, Obstacle, Tracker};

impl Tracker {
    pub(super) fn inherit(
        &mut self,
        records: BTreeMap<String, DowntimeRecord>,
        labels: BTreeMap<String, String>,
    ) {
        let entries = records.values().flat_map(|one| one.workloads.values());
        self.stopped_tasks
            .extend(entries.flat_map(|one| one.replicas.clone()));
        (self.records, self.labels, self.has_records_loaded) = (records, labels, true);
    }

    /// Returns the workloads in the record of a node that this run has yet to wait for.
    pub(super) fn inherited(&self, node: &str) -> Census {
        let entries = self
            .records
            .get(node)
            .into_iter()
            .flat_map(DowntimeRecord::inherited);
        entries
            .map(|(id, one)| (id.clone(), one.workload()))
            .collect()
    }

    pub(super) fn has_inherited(&self) -> bool {
        self.records
            .values()
            .any(|one| one.inherited().next().is_some())
    }

    pub(super) fn is_recorded(&self, id: &str) -> bool {
        self.records
            .values()
            .any(|one| one.workloads.contains_key(id))
    }

    /// Objects if another node's record lists a workload that `down` would stop, or if that node takes the
    /// last of the `slots` for managers or workers. Nothing holds back the cure of a node's own record.
    pub(super) fn unfinished(
        &self,
        down: &NodeDown,
        slots: usize,
        nodes: &Nodes,
    ) -> Option<Obstacle> {
        let node = &down.place.swarm_id;
        let own = self.inherited(node);
        let role = |id: &String| nodes.get(id).map(|one| one.is_manager());
        let is_peer = |id: &&String| *id != node && role(id) == role(node);
        let open = self
            .records
            .iter()
            .filter(|(id, one)| *id != node && one.inherited().next().is_some());
        let busy = open.clone().map(|(id, _)| id).chain(self.nodes_down.keys());
        // After a drain, the cause can be on the node to which a replica has moved.
        let needs_slot = own.is_empty()
            && !down.failing.iter().any(|id| self.is_recorded(id))
            && down.interruption != Interruption::Removal
            && BTreeSet::from_iter(busy.filter(is_peer)).len() >= slots;
        open.into_iter().find_map(|(other, record)| {
            let mut ids = BTreeSet::from_iter(record.inherited().map(|(id, _)| id.clone()));
            if !(needs_slot && is_peer(&other)) {
                // A node whose replicas are back needs no cure, unless it is a part of the other node's.
                let may_cure = |id: &String| {
                    own.contains_key(id)
                        && (self.planned.contains(other) || !self.is_intact(down, id))
                };
                ids.retain(|id| down.stopped.contains_key(id) && !may_cure(id));
            }
            (!ids.is_empty()).then(|| match self.nodes_down.get(other) {
                Some(other) => Obstacle::Queued(format!("{} is changed first", other.name)),
                None => Obstacle::Unfinished(other.clone(), ids),
            })
        })
    }

    /// Adds what an admitted node is about to stop to its record. A removal closes the record.
    pub(super) fn open_record(&mut self, node: &str) {
        let Some(down) = self.nodes_down.get(node) else {
            return;
        };
        let mut record = self.records.remove(node).unwrap_or_default();
        if down.interruption == Interruption::Removal {
            return;
        }
        for (id, before) in self.awaited_by(node) {
            let now = &down.stopped[&id];
            if let ready @ 1.. = self.target(&id, &before, now) {
                record.add(&id, Entry::new(now, &down.place, ready));
            }
        }
        record.crashing = self.crashing.iter().take(MAX_CRASHING).cloned().collect();
        record.kubernetes_name = down
            .place
            .kubernetes_name
            .clone()
            .or(record.kubernetes_name);
        self.records.insert(node.to_owned(), record);
    }

    /// Adds containers to the open record of a node.
    pub(super) fn record_containers(&mut self, node: &str, containers: Census) {
        let Some(record) = self.records.get_mut(node) else {
            return;
        };
        for (id, one) in containers {
            record
                .workloads
                .entry(id)
                .or_insert_with(|| Entry::new(&one, &Place::default(), 1));
        }
    }

    /// Watches the replicas with which a recorded workload has returned: those on the node, and those that
    /// are new since `before`.
    pub(super) fn watch_returned(
        &mut self,
        place: &Place,
        id: &str,
        before: &Workload,
        now: &Workload,
        since: Instant,
    ) {
        // Upgrades of MKE restart its pods, and the successor of a crashing pod cannot be told from the others.
        let is_erratic = self.periodic.contains(id)
            || now.has_pods() && (now.is_vendor || self.crash_loops.contains_key(id));
        let Some(entry) = self
            .entry(&place.swarm_id, id)
            .filter(|_| !is_erratic)
            .cloned()
        else {
            return;
        };
        let others = self
            .nodes_down
            .values()
            .filter(|down| down.place.swarm_id != place.swarm_id);
        let away = BTreeSet::from_iter(others.filter_map(|down| now.node_name(&down.place)));
        let mut slots = now.slots.clone();
        slots.retain(|key, slot| {
            let has_moved = !now.is_per_node()
                && !before.slots.is_empty()
                && !before.slots.get(key).is_some_and(|old| slot.continues(old));
            let node = slot.node.as_str();
            slot.ready.is_some()
                && (Some(node) == now.node_name(place) || has_moved && !away.contains(node))
        });
        self.probation.watch(place, id, entry, slots, since);
    }

    pub(super) fn reopen(&mut self, place: &Place, id: &str, entry: Entry) {
        let record = self.records.entry(place.swarm_id.clone()).or_default();
        record.kubernetes_name.clone_from(&place.kubernetes_name);
        record.add(id, entry);
    }

    pub(super) fn relapse(&self, node: &str, id: &str) -> Option<&Relapse> {
        self.entry(node, id)?.relapse.as_ref()
    }

    /// Returns whether the drain policy `skip` has continued without a workload of this node.
    pub(super) fn has_failed_entry(&self, node: &str) -> bool {
        self.failed.iter().any(|id| self.entry(node, id).is_some())
    }

    /// Returns whether a node runs as many replicas of a recorded workload as before, without a relapse.
    fn is_intact(&self, down: &NodeDown, id: &str) -> bool {
        let both = self
            .entry(&down.place.swarm_id, id)
            .zip(down.stopped.get(id));
        both.is_some_and(|(entry, now)| {
            entry.relapse.is_none() && now.ready_on(&down.place) >= entry.replicas.len()
        })
    }

    /// Returns the names of the containers that the drain policy `skip` has continued without.
    pub(super) fn failed_containers(&self) -> BTreeSet<String> {
        let failed = self
            .failed
            .iter()
            .filter_map(|id| self.reported_at_end.get(id));
        failed
            .filter(|one| one.is_container())
            .map(|one| one.name.clone())
            .collect()
    }

    fn entry(&self, node: &str, id: &str) -> Option<&Entry> {
        self.records.get(node)?.workloads.get(id)
    }

    /// Ends this run's wait for an entry of a record. Unless it is closed, the next run waits again.
    pub(super) fn end_entry(&mut self, node: &str, id: &str, outcome: EntryOutcome) {
        let Some(record) = self.records.get_mut(node) else {
            return;
        };
        match (outcome, record.workloads.get_mut(id)) {
            (EntryOutcome::Kept, Some(entry)) => entry.is_inherited = false,
            _ => drop(record.workloads.remove(id)),
        }
    }

    /// Returns how many replicas must be ready to close an inherited entry of `node`. Those that other
    /// records still miss do not count, so that the nodes can be cured one after the other.
    pub(super) fn required_by_record(
        &self,
        node: &str,
        id: &str,
        before: &Workload,
        now: &Workload,
    ) -> usize {
        let others = self.records.iter().filter(|(other, _)| *other != node);
        let missing = others.filter_map(|(other, record)| {
            let stopped = record.workloads.get(id)?.replicas.len();
            Some(stopped.saturating_sub(now.ready_on(&record.place(other))))
        });
        self.recovered_at(id, before, now)
            .saturating_sub(missing.sum())
    }
}
