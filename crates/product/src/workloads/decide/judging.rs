//! Judges the open entries, closes those that are done, and decides how long to wait for the others.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use super::findings::{Evidence, Finding, Findings};
use super::ledger::{Ledger, NodeEntry};
use super::record::Entry;
use super::shortfall::{Remedy, Shortfall};
use super::sightings::PROVEN;
use super::verdict::{Case, Verdict};
use crate::run::skips::SKIPPED_TIMEOUT;
use crate::workloads::ids::{EntryId, NodeId, WorkloadKey};
use crate::workloads::model::Presence;
use crate::workloads::text::MAKE_ROOM;

impl Ledger {
    /// Judges open entries, closes those that are done, and returns the findings on the others.
    pub(crate) fn judge(
        &mut self,
        ids: &[EntryId],
        evidence: &dyn Evidence,
        time: Instant,
    ) -> Findings {
        let with_entries = self
            .nodes
            .iter()
            .filter(|(_, one)| !one.record.workloads.is_empty());
        let others = Vec::from_iter(with_entries.map(|(node, _)| node.clone()));
        let mut open = Vec::new();
        for id @ (node, key) in ids {
            let finding = self
                .entry(node, key)
                .map(|entry| self.find(id, entry, &others, evidence, time));
            let Some(finding) = finding else {
                continue;
            };
            // A workload also seems removed while its orchestrator is about to create a replica.
            let has_settled = finding.verdict == Verdict::Back || time >= finding.settles_at();
            if finding.verdict.is_closed() && has_settled {
                self.close(id, finding.verdict, evidence, time);
            } else if let Some(node_entry) = self.nodes.get_mut(node) {
                node_entry.findings.insert(key.clone(), finding.clone());
                open.push((id.clone(), finding));
            }
        }
        open
    }

    fn close(&mut self, id: &EntryId, verdict: Verdict, evidence: &dyn Evidence, time: Instant) {
        let (node, key) = id;
        let Some(node_entry) = self.nodes.get_mut(node) else {
            return;
        };
        let (Some(mut entry), Verdict::Back) = (node_entry.close(key), verdict) else {
            return;
        };
        let Ok(Some(now)) = evidence.seen(id, &entry) else {
            return;
        };
        entry.dependency_outage = None;
        // Failures count until a replica stays ready on the node.
        if now.ready_on(&node_entry.node_ref) > 0 {
            entry.relapse = None;
        } else if entry.is_in_doubt() {
            node_entry
                .record
                .inconclusive
                .insert(key.clone(), entry.clone());
        }
        node_entry.closed.insert(key.clone(), (entry, time));
        self.clear_proven(now);
    }

    /// Returns the finding on an entry. `others` are the nodes whose records may share its replicas.
    pub(super) fn find(
        &self,
        id: &EntryId,
        entry: &Entry,
        others: &[NodeId],
        evidence: &dyn Evidence,
        time: Instant,
    ) -> Finding {
        let (node, key) = id;
        let node_entry = &self.nodes[node];
        let seen = evidence.seen(id, entry);
        let now = seen.ok().flatten();
        let baseline = now.map(|now| self.baseline(now, Some(node)));
        let others = others
            .iter()
            .filter(|other| *other != node)
            .filter_map(|other| {
                Some((
                    self.entry(other, key)?,
                    &self.nodes[other].node_ref,
                    self.statuses.is_away(other),
                ))
            });
        let is_excluded = now
            .and_then(|now| now.spec.as_ref())
            .zip(self.listed.get(node.as_ref()))
            .is_some_and(|(spec, listed)| spec.excludes(node.as_ref(), listed));
        // No replica can ever show that such a failure is over.
        let forgotten = (is_excluded && entry.relapse.is_some()).then(|| Entry {
            relapse: None,
            ..entry.clone()
        });
        let mut successors = BTreeSet::new();
        if let Some(now) = now
            && entry.failures() > 0
            && !entry.has_inconclusive_failures()
        {
            let slots = now.slots.values();
            let with_change = slots.filter(|slot| self.tests(slot, node_entry, now));
            successors.extend(with_change.map(|slot| slot.node.as_str()));
        }
        let case = Case {
            successors,
            entry: forgotten.as_ref().unwrap_or(entry),
            node_ref: &node_entry.node_ref,
            baseline: &baseline.unwrap_or_default(),
            others: others.collect(),
            stopped: &self.stopped,
            seen,
            presence: if is_excluded {
                Presence::Inactive
            } else if self.statuses.is_left_out(node) {
                Presence::Away
            } else {
                evidence.presence(node)
            },
            is_ignored: evidence.is_ignored(&entry.workload()),
            pending_proof: now.and_then(|now| self.pending_proof(now)),
        };
        let verdict = case.verdict();
        let lags = now.is_some_and(|now| case.lags_here(now));
        let extension = lags.then(|| time + self.timeout_for(key).min(PROVEN));
        let previous = node_entry.findings.get(key);
        Finding {
            verdict,
            since: previous
                .filter(|one| one.verdict == verdict)
                .map_or(time, |one| one.since),
            probation: case.probation(),
            extended_until: previous.and_then(|one| one.extended_until).or(extension),
            is_starting: case.is_starting(verdict),
            shortfall: Shortfall::of(&case, verdict, &self.names, &|| {
                self.changed_hosts(&[node_entry])
            }),
            is_bad: !verdict.is_closed()
                && (verdict != Verdict::Unstable || case.is_on_probation()),
            is_down: previous.is_some_and(|one| one.is_down),
        }
    }

    /// Once the run has continued without a workload, the other nodes wait only briefly for it. All other
    /// workloads keep their time, because they may just be slow.
    pub(crate) fn timeout_for(&self, key: &WorkloadKey) -> Duration {
        if self.accepted_down.contains_key(key) && !self.disruption.limits.contains_key(key) {
            return self.timeout.min(SKIPPED_TIMEOUT);
        }
        self.timeout
    }

    /// Closes an entry for an override. Later failures of the workload on its node do not count.
    pub(crate) fn accept_down(&mut self, (node, key): &EntryId) {
        if let Some(node_entry) = self.nodes.get_mut(node)
            && let Some(entry) = node_entry.close(key)
        {
            node_entry.uncounted.insert(key.clone());
            self.accepted_down
                .entry(key.clone())
                .or_insert((node.clone(), entry));
        }
        for node_entry in self.nodes.values_mut() {
            node_entry.record.inconclusive.remove(key);
        }
    }

    pub(crate) fn accepted_down(&self) -> Vec<(NodeId, Entry)> {
        self.accepted_down.values().cloned().collect()
    }

    /// Notes that the wait for an entry has failed. The entry stays open.
    pub(crate) fn mark_down(&mut self, (node, key): &EntryId) {
        if let Some(finding) = self
            .nodes
            .get_mut(node)
            .and_then(|one| one.findings.get_mut(key))
        {
            finding.is_down = true;
        }
        self.end_attribution(key);
    }

    /// Returns the open entries for which this run has waited in vain.
    pub(crate) fn marked_down(&self) -> Vec<EntryId> {
        self.select(|node, key, _| self.is_marked_down(node, key))
    }

    pub(crate) fn is_marked_down(&self, node: &NodeId, key: &WorkloadKey) -> bool {
        self.nodes.get(node).is_some_and(|one| one.is_down(key))
    }

    /// Returns whether a node lacks a replica that no run waits for.
    pub(super) fn is_stranded(&self, node_entry: &NodeEntry, key: &WorkloadKey) -> bool {
        self.statuses.is_away(node_entry.id()) && node_entry.has_verdict(key, Verdict::Away)
            || node_entry.has_verdict(key, Verdict::Delayed)
    }

    /// Returns the entries of such replicas.
    pub(crate) fn stranded(&self) -> impl Iterator<Item = (&WorkloadKey, &Entry)> {
        let stranded = self
            .open()
            .filter(|(node_entry, key, _)| self.is_stranded(node_entry, key));
        stranded.map(|(_, key, entry)| (key, entry))
    }

    /// Returns whether a replica that a downtime has stopped waits for a long restart delay.
    pub(crate) fn is_delayed(&self, key: &WorkloadKey) -> bool {
        self.nodes
            .values()
            .any(|one| one.has_verdict(key, Verdict::Delayed))
    }

    /// Returns whether workloads fail on a node. If none is known to fail anywhere, any record suffices.
    pub(crate) fn needs_repair(&self, node: &NodeId) -> bool {
        let record = self.record_of(node);
        let mut suspects = self
            .findings()
            .filter(|one| one.is_bad)
            .flat_map(|one| &one.shortfall.suspects)
            .peekable();
        let may_be_reverted = |one: &NodeEntry| {
            !one.record.inconclusive.is_empty()
                && one.has_change
                && one.old_attempts.is_none()
                && !self.repeats_change(one)
        };
        if record.is_some_and(|one| one.has_unfinished_command)
            || self.nodes.get(node).is_some_and(may_be_reverted)
        {
            return true;
        }
        if suspects.peek().is_none() {
            return record.is_some_and(|one| !one.workloads.is_empty());
        }
        suspects.any(|name| name == self.name(node))
    }

    /// Judges these entries and the accepted ones for the last time, and returns what is down.
    pub(crate) fn judge_at_end(
        &mut self,
        ids: &[EntryId],
        evidence: &dyn Evidence,
        time: Instant,
    ) -> Findings {
        let mut down = self.judge(ids, evidence, time);
        // The run has reported the hosts that it leaves out of service.
        down.retain(|((node, _), _)| !self.statuses.is_away(node));
        down.retain(|(_, one)| one.is_down || !one.is_starting);
        for (key, (node, entry)) in &self.accepted_down {
            let id = (node.clone(), key.clone());
            let mut finding = self.find(&id, entry, &[], evidence, time);
            if finding.verdict == Verdict::Lacking && self.disruption.limits.contains_key(key) {
                finding.shortfall.remedy = Remedy::Advice(MAKE_ROOM.to_owned());
            }
            down.push((id, finding));
        }
        down.retain(|(_, one)| one.is_bad);
        down
    }

    fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.nodes.values().flat_map(|one| one.findings.values())
    }
}
