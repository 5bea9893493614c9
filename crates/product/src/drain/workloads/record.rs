//! The node label that lists what must return after a downtime, so that a later run can wait for it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::census::{Kind, Place, Workload};
use super::probation::Relapse;
use crate::facts::{LABEL_DOWNTIME, Node};

/// Maximum size of the label in bytes. Every discovery reads it.
const MAX_SIZE: usize = 32 << 10;

/// Maximum number of ids in [`DowntimeRecord::crashing`].
pub(super) const MAX_CRASHING: usize = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct DowntimeRecord {
    pub(super) kubernetes_name: Option<String>,
    /// By the id of the service, controller or container.
    pub(super) workloads: BTreeMap<String, Entry>,
    /// Whether entries are missing. Every incomplete workload may then be one of them.
    pub(super) is_partial: bool,
    /// The controllers whose pods were all in a crash loop. An eviction erases that history.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) crashing: BTreeSet<String>,
}

/// A workload as it was before the downtime.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Entry {
    pub(super) name: String,
    pub(super) kind: Kind,
    /// The number of ready replicas on all nodes.
    pub(super) ready: u16,
    /// The ids of those on this node. They are empty unless they are tasks.
    pub(super) replicas: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) relapse: Option<Relapse>,
    /// Whether an earlier downtime has left the entry, and this run has yet to wait for it.
    #[serde(skip)]
    pub(super) is_inherited: bool,
}

impl DowntimeRecord {
    pub(super) fn of(node: &Node) -> Option<Self> {
        node.labels
            .get(LABEL_DOWNTIME)
            .map(|text| Self::parse(text))
    }

    fn parse(text: &str) -> Self {
        serde_json::from_str(text).unwrap_or(Self {
            is_partial: true,
            ..Self::default()
        })
    }

    /// Returns the value of the label, or `None` if the record is closed.
    pub(super) fn label(&self) -> Option<String> {
        let mut record = self.clone();
        while record.is_partial || !record.workloads.is_empty() {
            let text = serde_json::json!(record).to_string();
            if text.len() <= MAX_SIZE || record.workloads.pop_last().is_none() {
                return Some(text);
            }
            record.is_partial = true;
        }
        None
    }

    /// Adds a workload. An earlier entry keeps the numbers from before the first downtime.
    pub(super) fn add(&mut self, id: &str, new: Entry) {
        let Some(entry) = self.workloads.get_mut(id) else {
            self.workloads.insert(id.to_owned(), new);
            return;
        };
        let lost = entry.replicas.len().saturating_sub(new.replicas.len());
        entry.replicas.truncate(lost);
        entry.replicas.extend(new.replicas);
        entry.ready = entry.ready.max(new.ready);
        entry.relapse = new.relapse.or(entry.relapse.take());
        entry.is_inherited = true;
    }

    pub(super) fn inherited(&self) -> impl Iterator<Item = (&String, &Entry)> {
        self.workloads.iter().filter(|(_, one)| one.is_inherited)
    }

    pub(super) fn place(&self, node: &str) -> Place {
        Place {
            swarm_id: node.to_owned(),
            kubernetes_name: self.kubernetes_name.clone(),
        }
    }
}

impl Entry {
    pub(super) fn new(workload: &Workload, place: &Place, ready: usize) -> Self {
        let mut replicas = workload.replicas_on(place).to_vec();
        if !workload.is_service() {
            replicas.fill(String::new());
        }
        Self {
            name: workload.name.clone(),
            kind: workload.kind.clone(),
            ready: ready.try_into().unwrap_or(u16::MAX),
            replicas,
            relapse: None,
            is_inherited: false,
        }
    }

    /// Returns the workload with its earlier number of replicas, whose ids and nodes are unknown.
    pub(super) fn workload(&self) -> Workload {
        let ready = usize::from(self.ready);
        Workload {
            desired: ready,
            ready: [(String::new(), vec![String::new(); ready])].into(),
            ..Workload::new(self.name.clone(), self.kind.clone(), false)
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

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

    #[test]
    fn a_stored_record_opens_whole() {
        let label = DowntimeRecord::parse(STORED).label().unwrap();

        assert_eq!(
            label.parse::<Value>().unwrap(),
            STORED.parse::<Value>().unwrap()
        );
    }

    #[test]
    fn a_damaged_record_stays_open() {
        for text in ["", "true", "{}", &STORED[..99]] {
            let record = DowntimeRecord::parse(text);

            assert!(record.is_partial && record.label().is_some(), "{text}");
        }
    }

    #[test]
    fn a_large_record_is_truncated_and_says_so() {
        let mut record = DowntimeRecord::parse(STORED);
        for id in 0..250 {
            record.add(&id.to_string(), record.workloads["d"].clone());
        }

        let label = record.label().unwrap();

        let read = DowntimeRecord::parse(&label);
        assert!(label.len() <= MAX_SIZE && read.is_partial && read.workloads.len() > 110);
    }

    #[test]
    fn a_second_downtime_does_not_lower_what_must_return() {
        let mut record = DowntimeRecord::parse(STORED);

        record.add(
            "a",
            Entry {
                ready: 2,
                ..record.workloads["a"].clone()
            },
        );

        assert_eq!(record.workloads["a"].ready, 3);
    }
}
