//! The records of all nodes, whether this run or an earlier one has opened them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::baseline::Baseline;
use super::record::{Entry, Record};
use super::shortfall::Shortfall;
use super::sightings::{PROVEN, Sightings};
use super::terms::{Interruption, Terms};
use super::verdict::{Case, SETTLE_TIME, Seen, Verdict};
use crate::facts::{LABEL_DRAINED, NodeState};
use crate::workloads::census::{Census, Place, Presence, Source, Workload};
use crate::workloads::rules::Nodes;

/// With the engine's default settings, a failing health check takes 90 seconds to show.
const UNPROVEN: Duration = Duration::from_mins(2);

/// The id of a node, and the key of a workload.
pub(crate) type EntryId = (String, String);

#[derive(Default)]
pub(crate) struct Ledger {
    /// The nodes that this run has changed, or that have a record, by their ids.
    pub(crate) nodes: BTreeMap<String, Account>,
    /// The nodes between their admission and the end of their last step.
    pub(crate) down: BTreeMap<String, NodeDown>,
    /// The host names of the nodes, by their ids and by the keys of `planned`.
    pub(crate) names: BTreeMap<String, String>,
    /// The ids of the nodes that the plan takes down, by their names in Kubernetes.
    pub(super) planned: BTreeMap<String, String>,
    /// The nodes as the managers have listed them for the plan.
    listed: Nodes,
    pub(crate) terms: Terms,
    pub(crate) timeout: Duration,
    /// The tasks that downtimes have stopped, or that their changes have broken.
    pub(crate) stopped: BTreeSet<String>,
    /// The first entry of each workload that the plan or an override has closed, with its node. The
    /// end of the run names those that are still down.
    pub(crate) waived: BTreeMap<String, (String, Entry)>,
    /// The exits that this run has dealt with, by the name that the orchestrator uses for their node.
    pub(super) counted: BTreeMap<String, BTreeSet<String>>,
    /// See [`Record::crashing`].
    pub(super) crashing: BTreeSet<String>,
    /// These two are indexed by [`scope`]. `None` stands for a baseline without history.
    pub(super) baselines: BTreeMap<EntryId, Option<Baseline>>,
    pub(super) sightings: BTreeMap<EntryId, Sightings>,
}

/// The record of one node, and what this run has seen there.
#[derive(Default)]
pub(crate) struct Account {
    pub(crate) place: Place,
    pub(crate) record: Record,
    /// Whether the node is down, or drained by launchpad.
    pub(crate) is_away: bool,
    /// The latest verdict on each open entry.
    pub(crate) findings: BTreeMap<String, Finding>,
    /// The entries that have closed recently, each with that time. A relapse reopens them.
    pub(crate) closed: BTreeMap<String, (Entry, Instant)>,
    /// The workloads whose failures here do not count: they precede the change, or have an override.
    pub(super) exempt: BTreeSet<String>,
}

#[derive(Debug, Clone)]
pub(crate) struct Finding {
    pub(crate) verdict: Verdict,
    /// Since when it has had this verdict.
    pub(crate) since: Instant,
    pub(crate) shortfall: Shortfall,
    /// Whether the replicas are missing or have failed, as far as a single observation can tell.
    pub(crate) is_bad: bool,
    /// Whether this run has waited for it in vain.
    pub(crate) is_down: bool,
}

/// A node that goes down, with its workloads as they were before.
pub(crate) struct NodeDown {
    pub(crate) place: Place,
    pub(crate) interruption: Interruption,
    /// A digest of its change.
    pub(crate) change: Option<String>,
    /// The workloads that have or had a replica on the node.
    pub(crate) workloads: Census,
    /// Whether one of them had not returned from another downtime, so that this one may be the cure.
    pub(crate) may_cure: bool,
    /// Whether the node is in service again, and has reported which replicas it has lost.
    pub(crate) is_back: bool,
}

/// The observations and the overrides for verdicts.
pub(crate) trait Evidence {
    fn seen(&self, id: &EntryId, entry: &Entry) -> Seen<'_>;
    /// Returns what the swarm says about a node.
    fn presence(&self, node: &str) -> Presence;
    fn is_ignored(&self, workload: &Workload) -> bool;
}

/// Identifies a workload as it is read: for all nodes, or for this one.
pub(super) fn scope(workload: &Workload, node: &str) -> EntryId {
    let node = if workload.kind.is_local() { node } else { "" };
    (node.to_owned(), workload.key())
}

impl Ledger {
    /// Replaces the open records with those in fresh facts.
    pub(crate) fn load(&mut self, nodes: &Nodes) {
        self.listed.clone_from(nodes);
        for account in self.nodes.values_mut() {
            account.record.workloads.clear();
            account.record.is_partial = false;
            account.return_to_service();
            account.findings.clear();
        }
        for (id, node) in nodes {
            self.names.insert(id.clone(), node.hostname.clone());
            if let Some(record) = Record::of(node) {
                self.adopt(id, record).is_away =
                    node.state == NodeState::Down || node.labels.contains_key(LABEL_DRAINED);
            }
        }
    }

    /// Continues from a stored record.
    pub(crate) fn adopt(&mut self, node: &str, record: Record) -> &mut Account {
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
        for entry in record.workloads.values() {
            self.stopped.extend(entry.replicas.iter().cloned());
            if entry.kind.source() == Source::Swarm
                && let Some(relapse) = &entry.relapse
            {
                self.stopped.extend(relapse.attempts.iter().cloned());
            }
            self.baselines
                .insert(scope(&entry.workload(), node), entry.baseline.clone());
        }
        let account = self.nodes.entry(node.to_owned()).or_default();
        account.place = Place {
            swarm_id: node.to_owned(),
            kubernetes_name: record.kubernetes_name.clone(),
        };
        self.counted
            .retain(|name, _| name != node && Some(name) != record.kubernetes_name.as_ref());
        account.record = record;
        account
    }

    /// Returns the baseline of a workload. Until its first downtime, that follows its history.
    pub(crate) fn baseline(&self, now: &Workload, node: &str) -> Baseline {
        match self.baselines.get(&scope(now, node)) {
            Some(Some(baseline)) => baseline.clone(),
            Some(None) => Baseline::without_history(now, self.timeout),
            None => Baseline::of(now, self.timeout, self.crashing.contains(&now.id)),
        }
    }

    /// Notes that the plan takes down a node, which can have any name in Kubernetes.
    pub(crate) fn note_planned(&mut self, node: &str, kubernetes_name: &str) {
        self.planned
            .insert(kubernetes_name.to_owned(), node.to_owned());
        self.names
            .insert(kubernetes_name.to_owned(), self.name(node).to_owned());
    }

    pub(crate) fn name<'a>(&'a self, node: &'a str) -> &'a str {
        self.names.get(node).map_or(node, String::as_str)
    }

    /// Returns all open entries, each with the account of its node.
    pub(crate) fn open(&self) -> impl Iterator<Item = (&Account, &String, &Entry)> {
        self.nodes.values().flat_map(|account| {
            let entries = account.record.workloads.iter();
            entries.map(move |(key, entry)| (account, key, entry))
        })
    }

    pub(crate) fn select(
        &self,
        wanted: impl Fn(&Account, &String, &Entry) -> bool,
    ) -> Vec<EntryId> {
        let selected = self
            .open()
            .filter(|(account, key, entry)| wanted(account, key, entry));
        selected
            .map(|(account, key, _)| (account.place.swarm_id.clone(), key.clone()))
            .collect()
    }

    pub(crate) fn entry(&self, (node, key): &EntryId) -> Option<&Entry> {
        self.nodes.get(node)?.record.workloads.get(key)
    }

    pub(crate) fn findings(&self) -> impl Iterator<Item = &Finding> {
        self.nodes.values().flat_map(|one| one.findings.values())
    }

    /// Returns whether a replica that a downtime has stopped waits for a long restart delay.
    pub(crate) fn is_delayed(&self, key: &str) -> bool {
        self.nodes
            .values()
            .any(|one| one.has_verdict(key, Verdict::Delayed))
    }

    /// Returns whether workloads fail on a node. If none is known to fail anywhere, any record suffices.
    pub(crate) fn needs_cure(&self, node: &str) -> bool {
        let record = self.nodes.get(node).map(|one| &one.record);
        let mut suspects = self
            .findings()
            .filter(|one| one.is_bad)
            .flat_map(|one| &one.shortfall.suspects)
            .peekable();
        if record.is_some_and(|one| one.has_unfinished_command) {
            return true;
        }
        if suspects.peek().is_none() {
            return record.is_some_and(|one| !one.workloads.is_empty());
        }
        suspects.any(|name| name.eq_ignore_ascii_case(self.name(node)))
    }

    /// Judges open entries, closes those that are done, and returns the findings on the others.
    pub(crate) fn judge(
        &mut self,
        ids: &[EntryId],
        evidence: &dyn Evidence,
        time: Instant,
    ) -> Vec<(EntryId, Finding)> {
        let with_entries = self
            .nodes
            .iter()
            .filter(|(_, one)| !one.record.workloads.is_empty());
        let others = Vec::from_iter(with_entries.map(|(node, _)| node.clone()));
        let mut open = Vec::new();
        for id @ (node, key) in ids {
            let finding = self
                .entry(id)
                .map(|entry| self.find(id, entry, &others, evidence, time));
            let Some((finding, account)) = finding.zip(self.nodes.get_mut(node)) else {
                continue;
            };
            // A workload also seems removed while its orchestrator is about to create a replica.
            let has_settled =
                finding.verdict == Verdict::Back || time >= finding.since + SETTLE_TIME;
            if !(finding.verdict.is_closed() && has_settled) {
                account.findings.insert(key.clone(), finding.clone());
                open.push((id.clone(), finding));
            } else if let Some(mut entry) = account.close(key)
                && finding.verdict == Verdict::Back
            {
                // Failures count until a replica stays ready on the node.
                if matches!(evidence.seen(id, &entry), Ok(Some(now)) if now.ready_on(&account.place) > 0)
                {
                    entry.relapse = None;
                }
                account.closed.insert(key.clone(), (entry, time));
            }
        }
        open
    }

    /// Returns the finding on an entry. `others` are the nodes whose records may share its replicas.
    pub(crate) fn find(
        &self,
        id: &EntryId,
        entry: &Entry,
        others: &[String],
        evidence: &dyn Evidence,
        time: Instant,
    ) -> Finding {
        let (node, key) = id;
        let account = &self.nodes[node];
        let seen = evidence.seen(id, entry);
        let baseline = seen.ok().flatten().map(|now| self.baseline(now, node));
        let others = others
            .iter()
            .filter(|other| *other != node)
            .map(|other| &self.nodes[other]);
        let rules = seen.ok().flatten().and_then(|now| now.rules.as_ref());
        let is_excluded = rules
            .zip(self.listed.get(node))
            .is_some_and(|(rules, listed)| rules.excludes(node, listed));
        let case = Case {
            entry,
            place: &account.place,
            baseline: &baseline.unwrap_or_default(),
            others: others
                .filter_map(|one| Some((one.record.workloads.get(key)?, &one.place, one.is_away)))
                .collect(),
            stopped: &self.stopped,
            seen,
            presence: if is_excluded {
                Presence::Inactive
            } else if account.is_away && !self.down.contains_key(node) {
                Presence::Away
            } else {
                evidence.presence(node)
            },
            is_ignored: evidence.is_ignored(&entry.workload()),
        };
        let verdict = case.verdict();
        let previous = account.findings.get(key);
        Finding {
            verdict,
            since: previous
                .filter(|one| one.verdict == verdict)
                .map_or(time, |one| one.since),
            shortfall: Shortfall::of(&case, verdict, &self.names),
            is_bad: !verdict.is_closed()
                && (verdict != Verdict::Unstable || case.is_on_probation()),
            is_down: previous.is_some_and(|one| one.is_down),
        }
    }

    /// Closes an entry for an override.
    pub(crate) fn waive(&mut self, (node, key): &EntryId) {
        if let Some(account) = self.nodes.get_mut(node)
            && let Some(entry) = account.close(key)
        {
            account.exempt.insert(key.clone());
            self.waived
                .entry(key.clone())
                .or_insert((node.clone(), entry));
        }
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
    }
}

impl Account {
    pub(crate) fn is_down(&self, key: &str) -> bool {
        self.findings.get(key).is_some_and(|one| one.is_down)
    }

    pub(crate) fn lacks(&self, key: &str) -> bool {
        self.findings.get(key).is_some_and(|one| one.is_bad)
    }

    /// Returns whether a replica is missing that no run waits for.
    pub(crate) fn is_stranded(&self, key: &str) -> bool {
        self.is_away && self.has_verdict(key, Verdict::Away)
            || self.has_verdict(key, Verdict::Delayed)
    }

    pub(crate) fn has_verdict(&self, key: &str, verdict: Verdict) -> bool {
        self.findings
            .get(key)
            .is_some_and(|one| one.verdict == verdict)
    }

    pub(crate) fn return_to_service(&mut self) {
        self.is_away = false;
        self.record.has_unfinished_command = false;
    }

    /// Stops watching the workloads that have been back for long enough.
    pub(crate) fn forget_proven(&mut self, time: Instant) {
        self.closed.retain(|_, (_, since)| time < *since + PROVEN);
    }

    /// Leaves the replicas that have only just returned to the next run, which would otherwise take
    /// their failure for an old one. An entry for replicas that can move would excuse other nodes.
    pub(crate) fn reopen_unproven(&mut self, time: Instant) {
        for (key, (entry, since)) in std::mem::take(&mut self.closed) {
            if entry.kind.is_per_node() && time < since + UNPROVEN && !self.exempt.contains(&key) {
                self.record.workloads.entry(key).or_insert(entry);
            }
        }
    }

    /// Forgets the workloads of a node that leaves the cluster.
    pub(crate) fn clear(&mut self) {
        *self = Self {
            place: self.place.clone(),
            ..Self::default()
        };
    }

    fn close(&mut self, key: &str) -> Option<Entry> {
        self.findings.remove(key);
        self.record.workloads.remove(key)
    }
}
