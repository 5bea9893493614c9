//! Decides whether the last replicas of a workload have moved off a drained node.

use std::collections::BTreeSet;

use tokio::time::Instant;

use super::findings::{Evidence, Findings};
use super::ledger::Ledger;
use super::terms::{Interruption, Outage};
use super::verdict::{REPEATED, SETTLE_TIME, has_outlived};
use crate::workloads::census::{Census, Kind, Place, Workload};
use crate::workloads::ids::{EntryId, NodeId};

impl Ledger {
    /// Returns the workloads whose ready pods are all on a node, and are evicted one at a time.
    pub(crate) fn paced(&self, node: &NodeId) -> Census {
        let down = self
            .statuses
            .downtime(node)
            .filter(|one| one.interruption != Interruption::Removal);
        let paced = down
            .into_iter()
            .flat_map(|one| one.gathered())
            .filter(|(key, one)| {
                let may_stop = self.terms.outages.get(*key) == Some(&Outage::Always)
                    || self.waived.contains_key(*key);
                one.total() > 1 && !one.is_service() && !may_stop
            });
        paced.map(|(key, one)| (key.clone(), one.clone())).collect()
    }

    /// Returns whether all evicted pods of a paced workload have working replacements.
    pub(crate) fn may_evict(&self, before: &Workload, now: &Workload) -> bool {
        let old = now
            .slots
            .iter()
            .filter(|(name, slot)| slot.ready.is_some() && before.slots.contains_key(*name));
        old.count() + self.working_replacements(before, now) >= before.total().min(now.desired)
    }

    /// Returns whether one of these services is a job on a node that goes down.
    pub(crate) fn has_job(&self, names: &BTreeSet<&str>) -> bool {
        let mut all = self
            .statuses
            .downtimes()
            .flat_map(|one| one.workloads.values());
        all.any(|one| one.kind == Kind::Job && names.contains(one.name.as_str()))
    }

    /// Returns the entries of the workloads whose working replicas were all on a node.
    pub(crate) fn last_replicas(&self, node: &NodeId) -> Vec<EntryId> {
        let Some(down) = self.statuses.downtime(node) else {
            return Vec::new();
        };
        let working = down
            .gathered()
            .filter(|(key, _)| self.has_stable_replica(down, key));
        let ids = working.map(|(key, _)| (node.clone(), key.clone()));
        ids.filter(|(node, key)| self.entry(node, key).is_some())
            .collect()
    }

    /// Returns the findings on a workload that has yet to move: those of the nodes on which it fails, if any.
    pub(crate) fn unmoved(
        &mut self,
        id: &EntryId,
        view: &dyn Evidence,
        services: &Census,
        start: Instant,
        time: Instant,
    ) -> Findings {
        let (node, key) = id;
        let Some((entry, down)) = self
            .entry(node, key)
            .cloned()
            .zip(self.statuses.downtime(node).cloned())
        else {
            return Vec::new();
        };
        let seen = view.seen(id, &entry);
        if let Ok(Some(now)) = seen {
            let before = &down.workloads[key];
            let baseline = self.baseline(now, Some(node));
            let has_finished = now.slots.iter().any(|(name, slot)| {
                let was_ready = before
                    .slots
                    .get(name)
                    .is_some_and(|one| one.ready.is_some());
                was_ready
                    && (baseline.has_finished(slot, &self.stopped)
                        || baseline.is_idle(slot, &self.stopped))
            });
            let placed = now
                .slots
                .values()
                .filter(|slot| slot.is_pending() || slot.ready.is_some());
            let targets = Vec::from_iter(
                placed
                    .map(|slot| &slot.node)
                    .filter(|one| !one.is_empty() && !before.ready.contains_key(*one)),
            );
            // If no other node takes a replica, the announced outage applies.
            let has_no_room =
                targets.is_empty() && time - start >= SETTLE_TIME && self.failing(id).is_empty();
            if has_finished || has_no_room || self.working_replacements(before, now) > 0 {
                return Vec::new();
            }
            // An earlier run may have changed these nodes. Their records keep a repetition from trying again.
            for target in targets.into_iter().map(NodeId::new) {
                if now.is_service() && !self.nodes.contains_key(&target) {
                    self.watch(&Place::in_swarm(target), services);
                }
            }
        } else if seen.is_ok() {
            return Vec::new();
        }
        let mut findings = self.judge(&self.failing(id), view, time);
        if findings.is_empty() {
            findings.push((id.clone(), self.find(id, &entry, &[], view, time)));
        }
        findings
    }

    /// Returns the entries of the other nodes on which a workload has failed repeatedly.
    fn failing(&self, (node, key): &EntryId) -> Vec<EntryId> {
        self.select(|target, other, entry| {
            other == key && target != node && entry.failures() >= REPEATED
        })
    }

    /// Counts the replicas that are new since `before`, and that stay ready.
    fn working_replacements(&self, before: &Workload, now: &Workload) -> usize {
        let key = now.key();
        let entries = Vec::from_iter(
            self.nodes
                .values()
                .filter_map(|one| one.record.workloads.get(&key)),
        );
        let is_new = |name: &String, attempt| {
            before
                .slots
                .get(name)
                .is_none_or(|old| now.is_service() && &old.attempt != attempt)
        };
        let new = now
            .slots
            .iter()
            .filter(|(name, slot)| slot.ready.is_some() && is_new(name, &slot.attempt));
        new.filter(|(_, slot)| {
            slot.uptime >= SETTLE_TIME && entries.iter().all(|entry| has_outlived(now, slot, entry))
        })
        .count()
    }
}
