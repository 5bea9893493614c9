//! The node label that lists what must return after a downtime, so that a later run can wait for it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use crate::facts::{LABEL_DOWNTIME, Node};
use crate::workloads::ids::{KubeName, NodeId, WorkloadKey};
use crate::workloads::model::{Kind, NodeRef, Workload};

/// How many failures on a node are not an accident.
pub(super) const REPEATED: usize = 2;

/// Maximum size of the label in bytes. Every discovery reads it.
const MAX_SIZE: usize = 32 << 10;

/// Maximum numbers of ids in [`Record::crashing`] and [`Record::earlier`] in a label.
const MAX_CRASHING: usize = 100;
const MAX_EARLIER: usize = 300;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Record {
    pub(crate) kubernetes_name: Option<KubeName>,
    /// By the key of the workload. Release 0.4.0 has stored ids instead.
    pub(crate) workloads: BTreeMap<WorkloadKey, Entry>,
    /// Whether entries are missing. Every incomplete workload may then be one of them.
    pub(crate) is_partial: bool,
    /// The ids of the workloads whose replicas were all in a crash loop. A downtime erases that history.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) crashing: BTreeSet<String>,
    /// The attempts on the node that had ended or were starting before the downtime. Unlike times, ids
    /// do not depend on clocks. `None` if they are not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) earlier: Option<BTreeSet<String>>,
    /// Some nodes that got the same change just before, each with its name in Kubernetes. Their records
    /// have closed, but the replicas of this node may move there. `earlier` covers them, too.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) predecessors: BTreeMap<NodeId, Option<KubeName>>,
    /// A digest of the change that the node gets.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) change: Option<String>,
    /// Whether the node was drained for a command of `roll` that has not succeeded yet.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_unfinished_command: bool,
    /// Whether the node has not got `change`, because its drain is still running or was undone.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_unchanged: bool,
    /// The closed entries of services that have left the node after inconclusive failures, and are not
    /// proven. They are only a notice: no run waits for them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) inconclusive: BTreeMap<WorkloadKey, Entry>,
}

/// A workload as it was before the downtime, and its failures on the node since.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// The number of ready replicas on all nodes.
    pub(crate) ready: usize,
    /// One item for each replica on this node: the id of a task that the downtime has stopped, or else empty.
    pub(crate) replicas: Vec<String>,
    /// `None` in a record of release 0.4.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) baseline: Option<Baseline>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) relapse: Option<Relapse>,
    /// Whether the downtime stops all its ready replicas, so that its clients may fail.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_last: bool,
    /// Set from its first inconclusive failure on any node until the entry closes.
    #[serde(default, rename = "excuse", skip_serializing_if = "Option::is_none")]
    pub(crate) dependency_outage: Option<DependencyOutage>,
}

/// An outage of other workloads, which may explain why replicas fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DependencyOutage {
    /// The node whose downtime has caused it.
    pub(crate) downtime: NodeId,
    /// The names of those workloads.
    pub(crate) down: BTreeSet<String>,
}

/// The failures of new replicas, and what their successors must show.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Relapse {
    /// The nodes of the failed replicas. Only release 0.4.0 has listed others than that of the record.
    pub(crate) nodes: BTreeSet<String>,
    /// How long the replicas there must stay ready.
    pub(crate) seconds: u16,
    /// The first attempts that have failed with the current change.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) attempts: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<String>,
    /// The nodes whose downtimes may explain failures, and those during whose downtimes a later test has failed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) downtimes: BTreeSet<NodeId>,
    /// The first attempts that those downtimes do not explain. Unused if there are no such downtimes.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) unexplained: BTreeSet<String>,
    /// The names of the workloads that the replicas may have missed.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) missed: BTreeSet<String>,
}

/// Returns whether a node has a record that is more than a notice.
pub(crate) fn has_open_record(node: &Node) -> bool {
    Record::of(node).is_some_and(|record| record.is_open())
}

/// Returns whether a node was drained for a command of `roll` that was not seen to succeed.
pub(crate) fn has_unfinished_command(node: &Node) -> bool {
    Record::of(node).is_some_and(|record| record.has_unfinished_command)
}

impl Record {
    pub(crate) fn of(node: &Node) -> Option<Self> {
        node.labels
            .get(LABEL_DOWNTIME)
            .map(|text| Self::parse(text))
    }

    pub(super) fn parse(text: &str) -> Self {
        let damaged = Self {
            is_partial: true,
            ..Self::default()
        };
        let mut record = serde_json::from_str(text).unwrap_or(damaged);
        for entry in std::mem::take(&mut record.workloads).into_values() {
            record.add(entry);
        }
        record
    }

    fn is_open(&self) -> bool {
        !self.workloads.is_empty() || self.is_partial || self.has_unfinished_command
    }

    /// Returns whether the node had got the change when the record was stored.
    pub(super) fn has_change(&self) -> bool {
        self.change.is_some() && !self.is_unchanged
    }

    /// Returns the value of the label, or `None` if there is nothing to store.
    pub(super) fn label(&self, has_change: bool) -> Option<String> {
        if !self.is_open() && self.inconclusive.is_empty() {
            return None;
        }
        let mut record = self.clone();
        record.is_unchanged = self.change.is_some() && !has_change;
        record.crashing = self.crashing.iter().take(MAX_CRASHING).cloned().collect();
        if record
            .earlier
            .take_if(|all| all.len() > MAX_EARLIER)
            .is_some()
        {
            record.predecessors.clear();
        }
        loop {
            let text = serde_json::json!(record).to_string();
            if text.len() <= MAX_SIZE {
                return Some(text);
            }
            // A later run can find missing entries again, but not their past failures.
            if record.workloads.pop_last().is_some() {
                record.is_partial = true;
            } else if record.inconclusive.pop_last().is_none() {
                return Some(text);
            }
        }
    }

    /// Adds a workload. An earlier entry keeps the numbers from before the first downtime.
    pub(crate) fn add(&mut self, new: Entry) {
        let key = new.workload().key();
        let entry = self.workloads.entry(key).or_insert_with(|| new.clone());
        let lost = entry.replicas.len().saturating_sub(new.replicas.len());
        entry.replicas.truncate(lost);
        entry.replicas.extend(new.replicas);
        entry.ready = entry.ready.max(new.ready);
        entry.is_last |= new.is_last;
        entry.relapse = entry.relapse.take().or(new.relapse);
    }

    /// Notes that the node gets a change. Another one than before may repair its failures.
    pub(crate) fn begin_change(&mut self, digest: Option<String>) {
        if self.change != digest {
            let relapses = self
                .workloads
                .values_mut()
                .filter_map(|one| one.relapse.as_mut());
            relapses.for_each(Relapse::clear);
            self.inconclusive.clear();
        }
        self.change = digest;
    }
}

impl Entry {
    /// Returns what must return after a downtime of `node_ref`, from a fresh observation. `baseline` has
    /// already marked the replicas of `now` that were down.
    pub(crate) fn before_downtime(
        now: &Workload,
        node_ref: &NodeRef,
        baseline: &Baseline,
    ) -> Option<Self> {
        let mut replicas = now.replicas_on(node_ref).to_vec();
        if replicas.is_empty() || !now.is_awaitable() {
            return None;
        }
        if !now.is_service() {
            replicas.fill(String::new());
        }
        Some(Self {
            name: now.name.clone(),
            kind: now.kind.clone(),
            ready: now.total(),
            // The pods of a DaemonSet are read for one node, so each would seem to be the last.
            is_last: replicas.len() == now.total()
                && now.kind != Kind::DaemonSet
                && !now.is_vendor
                && !now.is_periodic,
            dependency_outage: None,
            replicas,
            baseline: Some(baseline.clone()),
            relapse: None,
        })
    }

    /// Returns the workload without its replicas.
    pub(crate) fn workload(&self) -> Workload {
        Workload {
            desired: self.ready,
            ..Workload::new(self.name.clone(), self.kind.clone())
        }
    }

    pub(crate) fn failures(&self) -> usize {
        self.relapse.as_ref().map_or(0, |one| one.attempts.len())
    }

    pub(super) fn has_inconclusive_failures(&self) -> bool {
        self.relapse.as_ref().is_some_and(Relapse::is_inconclusive)
    }

    /// Returns whether the swarm may avoid the node, although the change is harmless. Other replicas stay
    /// on their node, so waiting shows whether they work.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.kind == Kind::Replicated
            && self.failures() >= REPEATED
            && self.has_inconclusive_failures()
    }

    /// Returns how long a replica on the node must stay ready, because others have failed there.
    pub(crate) fn probation(&self) -> Duration {
        Duration::from_secs(self.relapse.as_ref().map_or(0, |one| one.seconds.into()))
    }
}

impl Relapse {
    pub(super) fn count(&mut self, attempt: &str, outage: Option<&DependencyOutage>) {
        if let Some(outage) = outage {
            if self.downtimes.is_empty() {
                self.unexplained.clone_from(&self.attempts);
            }
            self.downtimes.insert(outage.downtime.clone());
            self.missed.extend(outage.down.iter().cloned());
        } else if self.is_inconclusive() {
            self.unexplained.insert(attempt.to_owned());
        }
        if self.attempts.len() < REPEATED {
            self.attempts.insert(attempt.to_owned());
        }
    }

    pub(super) fn is_inconclusive(&self) -> bool {
        !self.downtimes.is_empty() && self.unexplained.len() < REPEATED
    }

    /// Forgets the failures. New replicas must still outlive them.
    fn clear(&mut self) {
        self.attempts.clear();
        self.downtimes.clear();
        self.unexplained.clear();
        self.missed.clear();
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    /// As release 0.4.0 has written it.
    const STORED: &str = r#"{"kubernetes_name":"w1","is_partial":false,"workloads":{
        "a":{"name":"web","kind":"replicated","ready":3,"replicas":["t1"]},
        "b":{"name":"proxy","kind":"global","ready":2,"replicas":["t2"]},
        "c":{"name":"shop/logs","kind":"daemon_set","ready":1,"replicas":[""]},
        "d":{"name":"shop/app-5d","ready":2,"replicas":[""],
             "kind":{"pods":{"namespace":"shop","label":{"template_hash":"5d"},"has_size":true}}},
        "e":{"name":"shop/db","ready":3,"replicas":[""],
             "kind":{"pods":{"namespace":"shop","label":"stateful_pod","has_size":true}}},
        "f":{"name":"shop/queue","ready":3,"replicas":[""],
             "kind":{"pods":{"namespace":"shop","label":"neither","has_size":false}}},
        "g":{"name":"cache","kind":{"container":{"was_healthy":true}},"ready":1,"replicas":[""],
             "relapse":{"nodes":[""],"seconds":40}}}}"#;

    /// The keys of release 0.5.0 that its recorded sample lacks.
    const RARE_KEYS: &str = r#"{"kubernetes_name":null,"is_partial":false,"crashing":["b"],
        "has_unfinished_command":true,"workloads":{
        "service/web":{"name":"web","kind":"replicated","ready":3,"replicas":["t1"],"baseline":
            {"looping":["2"],"may_finish":true,"must_last":true,"is_slow":true,"has_health_check":true}}}}"#;

    /// The keys that release 0.6.0 has added, for workloads that depend on each other.
    const DEPENDENCY_KEYS: &str = r#"{"kubernetes_name":"w1","is_partial":false,"change":"5d","is_unchanged":true,"workloads":{
        "service/db":{"name":"db","kind":"replicated","ready":1,"replicas":["t1"],"is_last":true},
        "service/web":{"name":"web","kind":"replicated","ready":2,"replicas":["t2"],
            "excuse":{"downtime":"n1","down":["db"]}}},
        "inconclusive":{"service/api":{"name":"api","kind":"replicated","ready":3,"replicas":["t3"],"relapse":
            {"nodes":["n1"],"seconds":10,"attempts":["t4","t5"],"downtimes":["n1"],"unexplained":["t5"],"missed":["db"]}}}}"#;

    /// The keys that release 0.7.0 has added, for unfinished rollouts and the pods of operators.
    const POD_KEYS: &str = r#"{"kubernetes_name":"w1","is_partial":false,"workloads":{
        "a":{"name":"shop/app-5d","ready":2,"replicas":[""],"baseline":{"size":2},"kind":
            {"pods":{"namespace":"shop","label":{"template_hash":"5d"},"has_size":true,"other_hashes":["6e"]}}},
        "b":{"name":"shop/db","ready":3,"replicas":[""],"kind":{"pods":{"namespace":"shop","label":"neither",
            "has_size":false,"owner":{"api_version":"example.com/v1","kind":"Database"}}}}}}"#;

    #[test]
    fn stored_records_open_whole() {
        let samples = concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../cli/tests/commands/data/released-state"
        );
        let mut labels =
            Vec::from([STORED, RARE_KEYS, DEPENDENCY_KEYS, POD_KEYS].map(str::to_owned));
        for release in ["0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0", "0.9.0"] {
            labels.push(
                std::fs::read_to_string(format!("{samples}/{release}/downtime.json")).unwrap(),
            );
        }

        // Entries now have the key of their workload instead of its id.
        let content = |text: &str| {
            let mut record: Value = text.parse().unwrap();
            let entries = record["workloads"].take();
            let mut entries = Vec::from_iter(entries.as_object().unwrap().values().cloned());
            entries.sort_by_key(|entry| entry["name"].to_string());
            (record, entries)
        };
        for stored in labels {
            let record = Record::parse(&stored);
            let label = record.label(record.has_change()).unwrap();

            assert_eq!(content(&label), content(&stored));
        }
    }

    #[test]
    fn a_damaged_record_stays_open() {
        for text in ["", "true", "{}", &STORED[..99]] {
            let record = Record::parse(text);

            assert!(record.is_partial && record.label(true).is_some(), "{text}");
        }
    }

    #[test]
    fn a_large_record_is_truncated_and_says_so() {
        let mut record = Record::parse(STORED);
        for id in 0..250 {
            record.add(Entry {
                name: format!("shop/app{id}-5d"),
                ..record.workloads[&WorkloadKey::new("deployment/shop/app")].clone()
            });
        }

        let label = record.label(true).unwrap();

        let read = Record::parse(&label);
        assert!(label.len() <= MAX_SIZE && read.is_partial && read.workloads.len() > 110);
    }

    #[test]
    fn a_second_downtime_does_not_lower_what_must_return() {
        let mut record = Record::parse(STORED);

        record.add(Entry {
            ready: 2,
            ..record.workloads[&WorkloadKey::new("service/web")].clone()
        });

        assert_eq!(record.workloads[&WorkloadKey::new("service/web")].ready, 3);
    }
}
