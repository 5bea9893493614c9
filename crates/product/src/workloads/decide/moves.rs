//! Decides whether a drained node may get its change, or must wait for replicas to work elsewhere.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::disruption::{Interruption, Outage};
use super::findings::{Evidence, Findings};
use super::ledger::Ledger;
use super::node_status::NodeDown;
use super::proof::{Trust, downtimes};
use super::record::REPEATED;
use super::shortfall::Shortfall;
use super::verdict::{SETTLE_TIME, has_outlived};
use crate::workloads::ids::{EntryId, NodeId};
use crate::workloads::model::{Kind, NodeRef, Slot, Workload, Workloads};

/// How long replacements may keep failing. Their workloads lack replicas meanwhile.
pub(super) const GRACE: Duration = Duration::from_secs(60);

/// The same, if they may need another workload that has just started. That one may have no health check,
/// and the kubelet waits 160 seconds after the sixth failure.
pub(super) const DEPENDENCY_GRACE: Duration = Duration::from_mins(3);

/// The wait of one drain for the workloads that had all working replicas on the node, or need a proof.
pub(crate) struct Moves {
    down: Arc<NodeDown>,
    ids: Vec<EntryId>,
    start: Instant,
    /// The smallest number of late workloads so far.
    fewest: usize,
    /// When a workload has last moved, or was last seen on its way.
    progress: Instant,
}

pub(crate) enum Progress {
    Done,
    Waiting(Findings),
    Failed(Findings),
}

impl Moves {
    /// Returns `None` if there is nothing to wait for.
    pub(crate) fn begin(ledger: &Ledger, node: &NodeId, time: Instant) -> Option<Self> {
        let down = ledger.statuses.downtime(node)?;
        let mut keys = BTreeSet::from_iter(down.gathered().map(|(key, _)| key.clone()));
        keys.extend(ledger.unproven(&down.workloads).map(|(now, _)| now.key()));
        keys.retain(|key| {
            ledger.has_stable_replica(down, key) && ledger.entry(node, key).is_some()
        });
        (!keys.is_empty()).then(|| Self {
            down: Arc::clone(down),
            fewest: keys.len(),
            ids: keys.into_iter().map(|key| (node.clone(), key)).collect(),
            start: time,
            progress: time,
        })
    }

    pub(crate) fn entries(&self) -> &[EntryId] {
        &self.ids
    }

    /// Judges an observation, of which `services` is a part.
    pub(crate) fn judge(
        &mut self,
        ledger: &mut Ledger,
        evidence: &dyn Evidence,
        services: &Workloads,
        time: Instant,
    ) -> Progress {
        let mut late = BTreeMap::new();
        for id in &self.ids {
            if !self.track_move(ledger, id, evidence, services, time) {
                late.insert(id.clone(), ledger.judge_move(id, evidence, time));
            }
        }
        let is_over = time - self.start >= ledger.timeout.saturating_add(SETTLE_TIME * 2);
        let kept_down = ledger.select(|node, key, entry| {
            let id = (node.clone(), key.clone());
            node == self.down.id()
                && entry.is_last
                && !late.contains_key(&id)
                && ledger
                    .seen(&id, evidence)
                    .is_some_and(|now| now.total() == 0)
        });
        // Clients of a pinned workload cannot start before the drain ends, so the drain must not wait for them.
        let may_stay_down = |id: &EntryId| {
            !kept_down.is_empty()
                && (ledger.fails_inconclusively(id) || is_over && !ledger.fails_conclusively(id))
                && ledger.seen(id, evidence).is_some_and(|now| {
                    let is_first_doubt = downtimes(&ledger.doubts(now))
                        .iter()
                        .all(|one| *one == self.down.id());
                    // The node of a canary is a safe place, although the canary may have exited with its database.
                    let has_place = ledger.nodes[&id.0].tested.contains(&id.1)
                        || ledger.has_safe_place(&self.down, now, &|node| evidence.presence(node));
                    is_first_doubt && has_place
                })
        };
        if late.keys().all(may_stay_down) {
            return Progress::Done;
        }
        let has_moved_some = self
            .ids
            .iter()
            .any(|id| !late.contains_key(id) && !kept_down.contains(id));
        let grace = if has_moved_some || kept_down.is_empty() {
            DEPENDENCY_GRACE
        } else {
            GRACE
        };
        let has_failed = self.has_stalled(ledger, evidence, &late, grace, time) || is_over;
        for (id, findings) in &mut late {
            // A complete service lacks nothing but its proof.
            let is_complete = findings.iter().all(|(_, one)| one.verdict.is_closed());
            if (has_failed || is_complete)
                && let Some(shortfall) = ledger
                    .seen(id, evidence)
                    .and_then(|now| ledger.describe_inconclusive(&id.0, now))
            {
                findings
                    .iter_mut()
                    .for_each(|(_, one)| one.shortfall = shortfall.clone());
            }
        }
        let findings = late.into_values().flatten().collect();
        if has_failed {
            Progress::Failed(findings)
        } else {
            Progress::Waiting(findings)
        }
    }

    /// Returns whether all late workloads fail, and have had their time. Inconclusive failures get `grace`.
    fn has_stalled(
        &mut self,
        ledger: &Ledger,
        evidence: &dyn Evidence,
        late: &BTreeMap<EntryId, Findings>,
        grace: Duration,
        time: Instant,
    ) -> bool {
        let all_fail = late.keys().all(|id| {
            ledger.fails_inconclusively(id)
                || ledger.fails_conclusively(id)
                || ledger
                    .seen(id, evidence)
                    .is_some_and(|now| ledger.trust(now) == Trust::DoubtedTwice)
        });
        let elsewhere = ledger.select(|node, _, entry| {
            entry.is_last && node != self.down.id() && ledger.is_in_downtime(node)
        });
        if !all_fail || !elsewhere.is_empty() || late.len() < self.fewest {
            self.progress = time;
        }
        self.fewest = self.fewest.min(late.len());
        if late.keys().any(|id| ledger.fails_conclusively(id)) {
            return all_fail && time >= self.start + GRACE;
        }
        time >= self.progress + grace
    }

    /// Returns whether a workload works elsewhere, or never will. Otherwise, the ledger begins to
    /// count failures on the nodes that try to run it.
    fn track_move(
        &self,
        ledger: &mut Ledger,
        id: &EntryId,
        evidence: &dyn Evidence,
        services: &Workloads,
        time: Instant,
    ) -> bool {
        let (node, key) = id;
        let now = match ledger
            .entry(node, key)
            .map(|entry| evidence.seen(id, entry))
        {
            Some(Ok(Some(now))) => now,
            Some(Ok(None)) | None => return true,
            Some(Err(_)) => return false,
        };
        let before = &self.down.workloads[key];
        let baseline = ledger.baseline(now, Some(node));
        let has_finished = now.slots.iter().any(|(name, slot)| {
            let was_ready = before
                .slots
                .get(name)
                .is_some_and(|one| one.ready.is_some());
            was_ready
                && (baseline.has_finished(slot, &ledger.stopped)
                    || baseline.is_idle(slot, &ledger.stopped))
        });
        let is_elsewhere = |slot: &&Slot| {
            !slot.node.is_empty() && now.node_name(&self.down.node_ref) != Some(&slot.node)
        };
        let was_ready =
            |replica: &String| before.ready.values().flatten().any(|one| one == replica);
        let placed = now.slots.values().filter(|slot| {
            slot.is_pending()
                || slot
                    .ready
                    .as_ref()
                    .is_some_and(|one| !now.is_service() || !was_ready(one))
        });
        let targets = Vec::from_iter(placed.filter(is_elsewhere));
        // If no other node takes a replica, the announced outage applies. The successor of a replica
        // that has crashed also lacks a node for a moment.
        let has_no_room = targets.is_empty()
            && (now.finds_no_node() || !self.has_exited_elsewhere(before, now))
            && time >= self.start + SETTLE_TIME
            && ledger.failing(id).is_empty()
            && !ledger.fails_inconclusively(id);
        // This drain may be the only test of an unproven service, so all its replicas must have a result.
        let has_result = match ledger.trust(now) {
            Trust::Trusted => true,
            Trust::DoubtedOnce => {
                targets.iter().all(|slot| slot.uptime >= SETTLE_TIME)
                    && ledger.pending_proof(now).is_none()
                    && !ledger.fails_conclusively(id)
            }
            Trust::DoubtedTwice => false,
        };
        if has_finished || has_no_room || has_result && ledger.working_replacements(before, now) > 0
        {
            return true;
        }
        if now.is_service() {
            ledger.watch_targets(&targets, services);
        }
        false
    }

    /// Returns whether a replica has ended on another node since `before`.
    fn has_exited_elsewhere(&self, before: &Workload, now: &Workload) -> bool {
        let exits = |workload| Workload::exits(workload).map(|exit| (&exit.attempt, &exit.node));
        let earlier = BTreeSet::from_iter(exits(before));
        let own = now.node_name(&self.down.node_ref);
        exits(now).any(|exit| Some(exit.1.as_str()) != own && !earlier.contains(&exit))
    }
}

impl Ledger {
    /// Returns the workloads whose ready pods are all on a node, and are evicted one at a time.
    pub(crate) fn paced(&self, node: &NodeId) -> Workloads {
        let down = self
            .statuses
            .downtime(node)
            .filter(|one| one.interruption != Interruption::Removal);
        let paced = down
            .into_iter()
            .flat_map(|one| one.gathered())
            .filter(|(key, one)| {
                let may_stop = self.disruption.outages.get(*key) == Some(&Outage::Always)
                    || self.accepted_down.contains_key(*key);
                one.total() > 1 && !one.is_service() && !may_stop
            });
        paced.map(|(key, one)| (key.clone(), one.clone())).collect()
    }

    /// Returns the paced workloads that leave before all others, because the drain stops a workload that they may
    /// need. If that one cannot move, their first replacement would never start.
    pub(crate) fn early_pods(&self, node: &NodeId) -> Workloads {
        let mut paced = self.paced(node);
        let has_outage = self.statuses.downtime(node).is_some_and(|down| {
            down.interruption.evicts_pods()
                && down.gathered().any(|(key, one)| {
                    let keeps_serving = paced.contains_key(key) || down.canaries.contains(key);
                    !keeps_serving && !one.is_vendor && !one.is_periodic
                })
        });
        paced.retain(|_, one| has_outage && !one.is_vendor);
        paced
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

    /// Describes a workload that has left `node`, if only inconclusive failures have followed.
    pub(crate) fn describe_inconclusive(&self, node: &NodeId, now: &Workload) -> Option<Shortfall> {
        let outage = self.entry(node, &now.key())?.dependency_outage.as_ref();
        let is_doubted = outage.is_some() || self.trust(now) == Trust::DoubtedTwice;
        if !is_doubted || self.fails_conclusively(&(node.clone(), now.key())) {
            return None;
        }
        let mut doubt = self.describe_doubts(&self.doubts(now));
        let missed = outage.into_iter().flat_map(|one| &one.down);
        doubt.missed.extend(missed.map(String::as_str));
        let exits = now
            .slots
            .values()
            .filter_map(|slot| slot.exits.first())
            .filter(|exit| !exit.is_old);
        doubt
            .failed_on
            .extend(exits.map(|exit| self.names.translate(now, &exit.node)));
        doubt.failed_on.remove(self.name(node));
        (!doubt.failed_on.is_empty()).then(|| doubt.about(now))
    }

    /// Begins to count the failures on the nodes of moved tasks. An earlier run may have changed these nodes, and
    /// their records keep a repetition from trying again.
    pub(super) fn watch_targets(&mut self, targets: &[&Slot], services: &Workloads) {
        for target in targets.iter().map(|slot| NodeId::new(&slot.node)) {
            if !self.nodes.contains_key(&target) {
                self.watch(&NodeRef::in_swarm(target), services);
            }
        }
    }

    /// Judges a workload that has yet to move, on the nodes on which it fails, if any. Like
    /// [`Self::judge`], this may close their entries.
    pub(super) fn judge_move(
        &mut self,
        id: &EntryId,
        evidence: &dyn Evidence,
        time: Instant,
    ) -> Findings {
        let mut findings = self.judge(&self.failing(id), evidence, time);
        if findings.is_empty()
            && let Some(entry) = self.entry(&id.0, &id.1)
        {
            findings.push((id.clone(), self.find(id, entry, &[], evidence, time)));
        }
        findings
    }

    pub(super) fn seen<'e>(
        &self,
        id: &EntryId,
        evidence: &'e dyn Evidence,
    ) -> Option<&'e Workload> {
        evidence.seen(id, self.entry(&id.0, &id.1)?).ok()?
    }

    /// Returns whether a workload has failed, and an outage of another one may explain that.
    fn fails_inconclusively(&self, id: &EntryId) -> bool {
        self.entry(&id.0, &id.1)
            .is_some_and(|one| one.dependency_outage.is_some())
            && !self.fails_conclusively(id)
    }

    pub(super) fn fails_conclusively(&self, id: &EntryId) -> bool {
        let failing = self.failing(id);
        let mut entries = failing
            .iter()
            .filter_map(|(node, key)| self.entry(node, key));
        entries.any(|entry| !entry.has_inconclusive_failures())
    }

    /// Returns the entries of the other nodes on which a workload has failed repeatedly.
    pub(super) fn failing(&self, (node, key): &EntryId) -> Vec<EntryId> {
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
        replacements(before, now)
            .filter(|slot| {
                slot.ready.is_some()
                    && slot.uptime >= SETTLE_TIME
                    && entries.iter().all(|entry| has_outlived(now, slot, entry))
            })
            .count()
    }
}

/// Returns the slots with another replica than `before`.
fn replacements<'w>(before: &Workload, now: &'w Workload) -> impl Iterator<Item = &'w Slot> {
    let is_new = |(name, slot): &(&String, &Slot)| {
        before
            .slots
            .get(*name)
            .is_none_or(|old| now.is_service() && old.attempt != slot.attempt)
    };
    now.slots.iter().filter(is_new).map(|(_, slot)| slot)
}
