//! Follows a service that has left a changed node after inconclusive failures, until it is *proven*.
//!
//! The swarm avoids a node after five failures, so waiting does not show whether the service works there.
//! A replica that stays ready on any node with the same change does.

use std::collections::BTreeSet;
use std::time::Duration;

use super::disruption::Interruption;
use super::ledger::{Ledger, NodeEntry};
use super::node_status::NodeDown;
use super::record::Entry;
use super::shortfall::{Doubt, Shortfall};
use super::verdict::{SETTLE_TIME, has_lasted};
use crate::run::Run;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::{Exit, Presence, Slot, Workload, Workloads};

/// How long a replica must at least stay ready to be a proof. The failed ones have exited at once for their
/// dependency, so their lifetime does not show when the change would have made them crash.
pub(super) const MIN_PROOF: Duration = Duration::from_secs(60);

/// After so many failures of a service on a node, the swarm prefers other nodes (swarmkit's `maxFailures`).
const AVOIDED_AFTER: usize = 5;

pub(crate) const FAILED_TWICE: &str = "replicas have failed during the maintenance of two hosts";

/// The entries of one workload that need a proof, each with its node.
pub(super) type Doubts<'a> = Vec<(&'a NodeEntry, &'a Entry)>;

/// What inconclusive failures leave open about a service. Admission, drains, the exit status and `status` all read this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trust {
    /// It has had no such failures, or it is proven.
    Trusted,
    /// It has failed in one downtime. The next host may test the change.
    DoubtedOnce,
    /// It has failed in several. If each node has a single replica of something, a bad change would
    /// fail inconclusively on all of them, so the run fails without a proof.
    DoubtedTwice,
}

impl Trust {
    fn of(doubts: &Doubts<'_>) -> Self {
        match downtimes(doubts).len() {
            0 => Self::Trusted,
            1 => Self::DoubtedOnce,
            _ => Self::DoubtedTwice,
        }
    }
}

impl Ledger {
    pub(super) fn trust(&self, now: &Workload) -> Trust {
        Trust::of(&self.doubts(now))
    }

    /// Returns whether the records alone show a service that is doubted twice. It may have a proof by now.
    pub(crate) fn has_repeated_doubts(&self) -> bool {
        self.ever_inconclusive.iter().any(|key| {
            let stored = self
                .nodes
                .values()
                .filter_map(|one| Some((one, one.record.inconclusive.get(key)?)));
            Trust::of(&stored.collect()) == Trust::DoubtedTwice
        })
    }

    /// Returns the inconclusive entries of a workload for which `now` shows no proof.
    pub(super) fn doubts(&self, now: &Workload) -> Doubts<'_> {
        let key = now.key();
        let mut doubts = Vec::new();
        if !self.ever_inconclusive.contains(&key) {
            return doubts;
        }
        // Failures on a node that has yet to change say nothing about the change.
        for node_entry in self.nodes.values().filter(|one| {
            one.has_change || !self.disruption.is_upcoming(one.id(), Interruption::Drain)
        }) {
            // While the node has a replica, the ordinary verdict on that one decides.
            let open = node_entry
                .record
                .workloads
                .get(&key)
                .filter(|entry| entry.is_in_doubt() && now.ready_on(&node_entry.node_ref) == 0);
            if let Some(entry) = open.or(node_entry.record.inconclusive.get(&key))
                && self.proof(node_entry, entry, now).is_none()
            {
                doubts.push((node_entry, entry));
            }
        }
        doubts
    }

    /// Returns how long a replica must stay ready, if one is about to become a proof.
    pub(crate) fn pending_proof(&self, now: &Workload) -> Option<Duration> {
        let pending = self.doubts(now).into_iter().filter(|(node_entry, _)| {
            now.slots
                .values()
                .any(|slot| self.tests(slot, node_entry, now))
        });
        pending.map(|(_, entry)| proof_time(entry)).max()
    }

    /// Clears the inconclusive entries of a workload for which `now` shows a proof.
    pub(super) fn clear_proven(&mut self, now: &Workload) {
        let key = now.key();
        if !self.ever_inconclusive.contains(&key) {
            return;
        }
        let proofs = self.nodes.values().filter_map(|node_entry| {
            let entry = node_entry.record.inconclusive.get(&key)?;
            Some((
                node_entry.id().clone(),
                self.proof(node_entry, entry, now)?.clone(),
            ))
        });
        for (node, attempt) in Vec::from_iter(proofs) {
            if let Some(node_entry) = self.nodes.get_mut(&node)
                && let Some(entry) = node_entry.record.inconclusive.remove(&key)
            {
                node_entry.proven.insert(key.clone(), (entry, attempt));
            }
        }
    }

    /// Restores the entries whose proof was the replica that has now failed.
    pub(super) fn withdraw_proof(&mut self, key: &WorkloadKey, exit: &Exit) {
        for node_entry in self.nodes.values_mut() {
            if let Some((entry, attempt)) = node_entry.proven.get(key)
                && *attempt == exit.attempt
            {
                node_entry
                    .record
                    .inconclusive
                    .insert(key.clone(), entry.clone());
            }
        }
    }

    /// Adds a downtime to the doubts that a working replica on `node` would have cleared, because one has failed
    /// there instead. Once the swarm has seen five failures on a node, it may try that node only once more.
    pub(super) fn repeat_doubts(&mut self, node: &NodeId, key: &WorkloadKey, downtime: &NodeId) {
        let own = &self.nodes[node];
        let tested = self
            .nodes
            .values()
            .filter(|doubted| doubted.id() == node || own.has_change_of(doubted));
        let tested = BTreeSet::from_iter(tested.map(|doubted| doubted.id().clone()));
        for (_, NodeEntry { record, .. }) in
            self.nodes.iter_mut().filter(|(id, _)| tested.contains(id))
        {
            for entries in [&mut record.workloads, &mut record.inconclusive] {
                if let Some(entry) = entries.get_mut(key)
                    && entry.is_in_doubt()
                    && let Some(relapse) = &mut entry.relapse
                {
                    relapse.downtimes.insert(downtime.clone());
                }
            }
        }
    }

    /// Forgets the inconclusive entries that no longer matter. If a constraint now excludes the node, no test
    /// could place a replica there.
    pub(crate) fn drop_needless_doubts(&mut self, services: &Workloads, run: &Run) {
        for (node, node_entry) in &mut self.nodes {
            let listed = self.listed.get(node.as_ref());
            let needs_node = |service: &Workload| {
                let both = service.spec.as_ref().zip(listed);
                let is_excluded =
                    both.is_some_and(|(spec, listed)| spec.excludes(node.as_ref(), listed));
                service.desired > 0 && !service.is_ignored(run) && !is_excluded
            };
            node_entry
                .record
                .inconclusive
                .retain(|key, _| services.get(key).is_some_and(needs_node));
        }
    }

    /// Returns whether a workload can still run somewhere if the change breaks it on the node of `down`.
    pub(super) fn has_safe_place(
        &self,
        down: &NodeDown,
        now: &Workload,
        presence: &dyn Fn(&NodeId) -> Presence,
    ) -> bool {
        let key = now.key();
        let is_other = |node: &NodeId| node != down.id() && self.statuses.is_in_service(node);
        let is_stable = |slot: &Slot| {
            let node = NodeId::new(&slot.node);
            slot.ready.is_some()
                && is_other(&node)
                && has_lasted(now, slot, SETTLE_TIME)
                && self
                    .entry(&node, &key)
                    .is_none_or(|entry| entry.failures() == 0)
        };
        // An empty node outside the run does not count, because an earlier run may have changed it.
        let is_unchanged = |node: &NodeId| {
            is_other(node)
                && presence(node) == Presence::InService
                && self.disruption.is_upcoming(node, down.interruption)
                && self
                    .nodes
                    .get(node)
                    .is_none_or(|one| !self.repeats_change(one))
        };
        now.is_service() && now.slots.values().any(is_stable)
            || self
                .disruption
                .fallbacks
                .get(&key)
                .is_some_and(|nodes| nodes.iter().any(is_unchanged))
    }

    /// Returns whether an earlier run has already made the change that this one plans for a node.
    pub(super) fn repeats_change(&self, node_entry: &NodeEntry) -> bool {
        node_entry.has_change
            && node_entry.old_attempts.is_none()
            && node_entry.record.change.as_ref()
                == self.disruption.changes.get(self.name(node_entry.id()))
    }

    /// Returns the worker that should go next, because its downtime tests an unproven service. In the usual
    /// order, any number of workers without a replica could get a bad change first.
    pub(crate) fn next_test(&self, services: &Workloads) -> Option<&NodeId> {
        self.unproven(services).find_map(|(now, doubts)| {
            let missed = missed(&doubts);
            let drawbacks = |node: &&NodeId| {
                // The replicas would leave a node that the swarm avoids, and gather on an unchanged one.
                let exits = self.inconclusive_exits.get(&((*node).clone(), now.key()));
                // A second outage would make this test inconclusive, too.
                let mut stopped = services.values().filter(|one| {
                    !one.is_vendor && one.id != now.id && one.ready.keys().eq([node.as_ref()])
                });
                (
                    stopped
                        .clone()
                        .any(|one| missed.contains(one.name.as_str())),
                    exits.is_some_and(|count| *count >= AVOIDED_AFTER),
                    stopped.next().is_some(),
                )
            };
            let is_worker = |node: &NodeId| {
                self.listed
                    .get(node.as_ref())
                    .is_some_and(|one| !one.is_manager())
            };
            let upcoming = self.disruption.upcoming.iter().filter(|(node, how)| {
                *how != Interruption::Eviction
                    && is_worker(node)
                    && now.ready.contains_key(node.as_ref())
            });
            upcoming.map(|(node, _)| node).min_by_key(drawbacks)
        })
    }

    /// Returns the services that need a proof.
    pub(super) fn unproven<'s>(
        &self,
        services: &'s Workloads,
    ) -> impl Iterator<Item = (&'s Workload, Doubts<'_>)> {
        let all = self
            .ever_inconclusive
            .iter()
            .filter(|key| !self.accepted_down.contains_key(*key))
            .filter_map(|key| services.get(key));
        all.map(|now| (now, self.doubts(now)))
            .filter(|(_, doubts)| !doubts.is_empty())
    }

    /// Describes these services.
    pub(crate) fn describe_unproven(&self, services: &Workloads) -> Vec<(Trust, Shortfall)> {
        self.unproven(services)
            .map(|(now, doubts)| (Trust::of(&doubts), self.describe_doubts(&doubts).about(now)))
            .collect()
    }

    pub(crate) fn has_doubts(&self) -> bool {
        self.nodes
            .values()
            .any(|one| !one.record.inconclusive.is_empty())
    }

    pub(super) fn describe_doubts<'a>(&'a self, doubts: &Doubts<'a>) -> Doubt<'a> {
        let node_entries = Vec::from_iter(doubts.iter().map(|(node_entry, _)| *node_entry));
        Doubt {
            failed_on: node_entries
                .iter()
                .map(|one| self.name(one.id()).to_owned())
                .collect(),
            missed: missed(doubts),
            changed: self.changed_hosts(&node_entries),
        }
    }

    /// Returns the attempt that proves an inconclusive entry.
    fn proof<'w>(
        &self,
        doubted: &NodeEntry,
        entry: &Entry,
        now: &'w Workload,
    ) -> Option<&'w String> {
        let is_proof = |slot: &&Slot| {
            self.tests(slot, doubted, now) && has_lasted(now, slot, proof_time(entry))
        };
        now.slots.values().find(is_proof)?.attempt.as_ref()
    }

    /// Returns whether a replica is ready, and has started after its node got the change of `doubted`.
    pub(super) fn tests(&self, slot: &Slot, doubted: &NodeEntry, now: &Workload) -> bool {
        let Some((task, own)) = slot
            .ready
            .as_ref()
            .zip(self.nodes.get(&NodeId::new(&slot.node)))
        else {
            return false;
        };
        // A task can survive a command of `roll`. A node with an inconclusive entry had none left.
        let is_new = own.record.inconclusive.contains_key(&now.key())
            || own
                .old_attempts
                .as_ref()
                .is_some_and(|old| !old.contains(task));
        !self.statuses.is_away(own.id())
            && (own.id() == doubted.id() || own.has_change_of(doubted) && is_new)
    }
}

impl NodeEntry {
    /// Returns whether this node has the change of `doubted`. If that one is not known, any change counts.
    fn has_change_of(&self, doubted: &Self) -> bool {
        self.has_change && (self.record.change == doubted.record.change || !doubted.has_change)
    }
}

/// Returns the nodes during whose downtimes the inconclusive failures have occurred.
pub(super) fn downtimes<'a>(doubts: &Doubts<'a>) -> BTreeSet<&'a NodeId> {
    let relapses = doubts.iter().flat_map(|(_, entry)| &entry.relapse);
    relapses.flat_map(|one| &one.downtimes).collect()
}

fn missed<'a>(doubts: &Doubts<'a>) -> BTreeSet<&'a str> {
    let relapses = doubts.iter().flat_map(|(_, entry)| &entry.relapse);
    relapses
        .flat_map(|one| &one.missed)
        .map(String::as_str)
        .collect()
}

fn proof_time(entry: &Entry) -> Duration {
    entry.probation().max(MIN_PROOF)
}
