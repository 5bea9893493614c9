//! Finds what `status` reports about workloads, with one query.

use std::collections::{BTreeMap, BTreeSet};

use phase::Failure;
use rig::Host;

use super::census::{Kind, NextTask, Slot, Workload};
use super::record::DowntimeRecord;
use super::rules::{Nodes, Rules};
use super::services::{self, Detail};
use crate::facts::Availability;

pub(crate) struct Shortages {
    /// The services that run fewer tasks than they should, as `web (1/2)`.
    pub(crate) lacking: Vec<String>,
    /// The name of each node with an unfinished downtime, and its workloads that may still be down.
    pub(crate) unfinished: Vec<(String, Vec<String>)>,
}

/// The running and the wanted number of tasks, by the id of the service.
type Counts<'s> = BTreeMap<&'s String, (usize, usize)>;

pub(crate) async fn read(manager: &Host, nodes: &Nodes) -> Result<Shortages, Failure> {
    let found = services::query(manager, Detail::Incomplete).await?;
    let records = Vec::from_iter(
        nodes
            .values()
            .filter_map(|node| Some((node, DowntimeRecord::of(node)?))),
    );
    let entries = records
        .iter()
        .flat_map(|(_, record)| record.workloads.values());
    let stopped = BTreeSet::from_iter(entries.flat_map(|entry| &entry.replicas));
    let (mut counts, mut lacking) = (Counts::new(), Vec::new());
    for (id, service) in &found.census {
        let (running, wanted) = (
            found.running[id],
            wanted(service, found.rules.get(id), nodes, &stopped),
        );
        lacking
            .extend((running < wanted).then(|| format!("{} ({running}/{wanted})", service.name)));
        counts.insert(id, (running, wanted));
    }
    lacking.sort();
    let unfinished = records
        .iter()
        .map(|(node, record)| (node.hostname.clone(), still_open(record, &counts)));
    Ok(Shortages {
        lacking,
        unfinished: unfinished.filter(|(_, names)| !names.is_empty()).collect(),
    })
}

/// Returns how many tasks of a service should run. `stopped` are the tasks that a downtime has ended.
fn wanted(
    service: &Workload,
    rules: Option<&Rules>,
    nodes: &Nodes,
    stopped: &BTreeSet<&String>,
) -> usize {
    // A server also exits with 0 when its engine stops.
    let is_server = rules.is_some_and(Rules::publishes_ports);
    let is_finished = |slot: &&Slot| {
        !is_server
            && slot.ready.is_none()
            && slot
                .completed
                .as_ref()
                .is_some_and(|task| !stopped.contains(task))
    };
    let (finished, others): (Vec<&Slot>, Vec<&Slot>) =
        service.slots.values().partition(is_finished);
    match service.kind {
        Kind::Job => 0,
        // The swarm does not count the tasks of a global service that it does not replace.
        Kind::Global => {
            let limited = rules.filter(|one| one.restart_limits().is_some());
            let eligible =
                BTreeSet::from_iter(limited.into_iter().flat_map(|one| one.eligible(nodes)));
            let is_due = |slot: &&Slot| {
                slot.task != NextTask::None
                    || eligible.contains(&slot.node)
                        && nodes[&slot.node].availability == Availability::Active
            };
            others.into_iter().filter(is_due).count()
        }
        _ => service.desired.saturating_sub(finished.len()),
    }
}

/// Returns the workloads in a record, without the services that are back. Pods and containers are not read.
fn still_open(record: &DowntimeRecord, counts: &Counts<'_>) -> Vec<String> {
    let open = record
        .workloads
        .iter()
        .filter(|(id, entry)| match counts.get(id) {
            Some(&(running, wanted)) => {
                entry.relapse.is_some() || running < wanted.min(entry.ready.into())
            }
            None => !entry.workload().is_service(),
        });
    let mut names = Vec::from_iter(open.map(|(_, entry)| entry.name.clone()));
    names.sort();
    names.extend(
        record
            .is_partial
            .then(|| "any that lack replicas".to_owned()),
    );
    names
}
