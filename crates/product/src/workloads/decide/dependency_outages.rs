//! Decides whether a failure is *inconclusive*, because another workload was down at that time.
//!
//! Neither orchestrator has a start order, so a client exits until its database is back. launchpad does
//! not know which workload needs which, and takes any outage for a possible cause.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

use super::ledger::{Ledger, NodeEntry};
use super::record::{DependencyOutage, Entry};
use super::verdict::Verdict;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::Exit;
use crate::workloads::text::MAX_NAMED;

/// How long a workload without a health check may need to start, although it already counts as ready.
const STARTUP: Duration = Duration::from_mins(2);

impl Ledger {
    /// Notes that a node runs a standalone container.
    pub(crate) fn note_container(&mut self, node: &NodeId, key: WorkloadKey) {
        self.containers.entry(key).or_default().insert(node.clone());
    }

    /// Returns whether a container runs on several nodes. Such an agent stops in every downtime, so it would
    /// explain every failure.
    pub(super) fn is_agent(&self, key: &WorkloadKey) -> bool {
        self.containers
            .get(key)
            .is_some_and(|nodes| nodes.len() > 1)
    }

    /// Returns the outage that may explain a new failure of a workload, and stores it in the open
    /// entries. It then explains further failures, too, until the workload is back.
    pub(super) fn attribute_to_outage(
        &mut self,
        key: &WorkloadKey,
        exit: &Exit,
        time: Instant,
    ) -> Option<DependencyOutage> {
        // No dependency explains a missing mount.
        if exit.is_rejected {
            return None;
        }
        // Downtimes that overlap count as the first of them.
        let ongoing = self
            .nodes
            .keys()
            .find_map(|node| self.entry(node, key)?.dependency_outage.clone());
        let outage = ongoing.or_else(|| self.outage_besides(key, time))?;
        self.ever_inconclusive.insert(key.clone());
        let node = NodeId::new(&exit.node);
        *self
            .inconclusive_exits
            .entry((node.clone(), key.clone()))
            .or_default() += 1;
        for (id, NodeEntry { record, .. }) in &mut self.nodes {
            if let Some(entry) = record.workloads.get_mut(key) {
                entry.dependency_outage = Some(outage.clone());
            }
            // A later run would count the exit again, and would no longer see the outage.
            if (*id == node || record.predecessors.contains_key(&node))
                && let Some(earlier) = &mut record.earlier
            {
                earlier.insert(exit.attempt.clone());
            }
        }
        Some(outage)
    }

    /// Lets further failures be inconclusive only if another workload is still down.
    pub(super) fn end_attribution(&mut self, key: &WorkloadKey) {
        for entry in self
            .nodes
            .values_mut()
            .filter_map(|one| one.record.workloads.get_mut(key))
        {
            entry.dependency_outage = None;
        }
    }

    /// Returns the outage of the workloads other than `key` whose last replicas a downtime has stopped.
    fn outage_besides(&self, key: &WorkloadKey, time: Instant) -> Option<DependencyOutage> {
        let last_return = self
            .nodes
            .values()
            .filter_map(|one| Some(one.closed.get(key)?.1))
            .max();
        // If a new replica has worked since, it has found all that it needs.
        let may_be_starting = |entry: &Entry, since: Instant| {
            let is_checked = entry
                .baseline
                .as_ref()
                .is_some_and(|one| one.has_health_check);
            !is_checked && time < since + STARTUP && last_return < Some(since)
        };
        let mut down = Vec::new();
        for (node, node_entry) in &self.nodes {
            let still_runs = |key| {
                node_entry
                    .undrained
                    .as_ref()
                    .is_some_and(|all| all.contains(key))
            };
            let is_in_downtime = self.statuses.downtime(node).is_some();
            let closed = node_entry
                .closed
                .iter()
                .filter(|(_, (entry, since))| is_in_downtime || may_be_starting(entry, *since));
            let entries = closed
                .map(|(key, (entry, _))| (key, entry))
                .chain(&node_entry.record.workloads);
            let others = entries
                .filter(|(other, entry)| entry.is_last && *other != key && !still_runs(*other));
            down.extend(others.map(|(_, entry)| (node, entry)));
        }
        let (downtime, _) = *down.first()?;
        Some(DependencyOutage {
            downtime: downtime.clone(),
            down: names(down.into_iter().map(|(_, entry)| entry)),
        })
    }
}

impl NodeEntry {
    /// Returns the names of the agents that are still starting on the node. They explain nothing,
    /// because almost every downtime stops one, but a stop names them.
    pub(super) fn starting_agents(&self) -> BTreeSet<String> {
        let agents = self.record.workloads.iter().filter(|(key, entry)| {
            entry.kind.is_per_node()
                && entry.failures() == 0
                && self.has_verdict(key, Verdict::Lacking)
        });
        names(agents.map(|(_, entry)| entry))
    }
}

fn names<'e>(entries: impl Iterator<Item = &'e Entry>) -> BTreeSet<String> {
    entries
        .take(MAX_NAMED)
        .map(|entry| entry.workload().stable_name().to_owned())
        .collect()
}
