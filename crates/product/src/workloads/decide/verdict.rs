//! Compares an entry of a record with an observation.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::Failure;

use super::baseline::Baseline;
use super::record::{Entry, REPEATED};
use crate::workloads::model::{Kind, NodeRef, Presence, Slot, Workload};

/// How long a result must hold. A task that crashes runs for a moment, and the swarm takes a moment
/// to create one. The swarm's own updates monitor a task for as long.
pub(crate) const SETTLE_TIME: Duration = Duration::from_secs(5);

/// How long a replica must run at least after it has had to be restarted or replaced.
pub(super) const RESTART_PROBATION: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Closed: the operator accepts its outage.
    Ignored,
    /// Closed: its owner has removed or stopped it.
    Removed,
    /// Closed: the expected replicas stay ready, or have finished.
    Back,
    /// Open, but not awaited: the replica cannot return before its node does.
    Away,
    /// Open, but not awaited: the restart delay of a stopped replica exceeds the timeout.
    Delayed,
    /// Awaited: it cannot be read.
    Unknown,
    /// Awaited: the replicas are ready, but not yet for long enough.
    Unstable,
    /// Awaited: replicas are missing.
    Lacking,
    /// Awaited: it fails on the node, perhaps only until another workload is back.
    Failing,
    /// Down: it has failed on the node, and its orchestrator no longer tries there.
    Avoided,
    /// Down: the swarm does not replace a task.
    Abandoned,
}

/// A workload, `None` if it does not exist, or the reason why it cannot be read.
pub(crate) type Seen<'a> = Result<Option<&'a Workload>, &'a Failure>;

/// Everything that a verdict depends on.
pub(crate) struct Case<'a> {
    pub(crate) entry: &'a Entry,
    pub(crate) node_ref: &'a NodeRef,
    pub(crate) baseline: &'a Baseline,
    /// The entries of the workload in the other records, and whether their nodes are away.
    pub(crate) others: Vec<(&'a Entry, &'a NodeRef, bool)>,
    /// The nodes with the same change that have new replicas. The swarm tries them after five failures.
    pub(crate) successors: BTreeSet<&'a str>,
    /// The tasks that downtimes have stopped.
    pub(crate) stopped: &'a BTreeSet<String>,
    pub(crate) seen: Seen<'a>,
    pub(crate) presence: Presence,
    pub(crate) is_ignored: bool,
    /// How long a replica that tests the change must stay ready, if it has not done so yet.
    pub(crate) pending_proof: Option<Duration>,
}

impl Verdict {
    pub(crate) fn is_closed(self) -> bool {
        matches!(self, Self::Ignored | Self::Removed | Self::Back)
    }

    /// Returns whether the entry stays open, although no run waits for it.
    pub(crate) fn is_deferred(self) -> bool {
        matches!(self, Self::Away | Self::Delayed)
    }

    /// Returns whether waiting does not help.
    pub(crate) fn is_final(self) -> bool {
        matches!(self, Self::Avoided | Self::Abandoned)
    }
}

impl Case<'_> {
    pub(crate) fn verdict(&self) -> Verdict {
        let is_stranded = self.presence == Presence::Away && self.entry.kind.is_per_node();
        match self.seen {
            _ if self.is_ignored => Verdict::Ignored,
            Err(_) if is_stranded && self.entry.kind.is_local() => Verdict::Away,
            Err(_) => Verdict::Unknown,
            Ok(None) => Verdict::Removed,
            Ok(Some(now)) if self.is_unwanted(now) => Verdict::Removed,
            // This precedes the counts, because the swarm soon moves the replica to an unchanged node.
            Ok(Some(now)) if self.fails_here(now) && self.may_be_tried_here(now) => {
                Verdict::Failing
            }
            Ok(Some(now)) if self.fails_here(now) && !self.entry.is_in_doubt() => Verdict::Avoided,
            Ok(Some(now)) if self.lags_here(now) => Verdict::Lacking,
            Ok(Some(now)) if self.stays_ready(now) && self.is_delayed(now) => Verdict::Delayed,
            Ok(Some(now)) if self.stays_ready(now) => Verdict::Back,
            Ok(Some(now)) if self.has_enough(now, |slot| slot.ready.is_some()) => Verdict::Unstable,
            Ok(Some(_)) if is_stranded => Verdict::Away,
            Ok(Some(now)) if self.is_abandoned(now) => Verdict::Abandoned,
            Ok(Some(_)) => Verdict::Lacking,
        }
    }

    /// Returns the number of ready replicas with which the workload is as available as before.
    pub(crate) fn expected(&self, now: &Workload) -> usize {
        let idle = self.count(now, |slot| self.baseline.is_idle(slot, self.stopped));
        if now.kind.is_per_node() {
            return usize::from(idle == 0);
        }
        let wanted = now
            .desired
            .saturating_sub(idle + self.baseline.looping.len());
        self.entry.ready.min(wanted)
    }

    /// Returns how many of the expected replicas other records answer for. Without this, nodes could
    /// neither be down together, nor be repaired one after the other.
    fn owed_by_others(&self, now: &Workload) -> usize {
        if now.kind.is_per_node() {
            return 0;
        }
        let owed = |&(entry, node_ref, is_away): &(&Entry, &NodeRef, bool)| {
            // Inconclusive failures are tolerated only once the workload works elsewhere.
            if !is_away && (self.is_tried_here(now) || self.entry.is_in_doubt()) {
                return 0;
            }
            let placed = now
                .slots_on(node_ref)
                .filter(|slot| slot.ready.is_some() || slot.is_pending());
            let stable = now
                .slots_on(node_ref)
                .filter(|slot| self.is_stable(now, slot));
            entry.replicas.len().max(placed.count()) - stable.count()
        };
        self.others.iter().map(owed).sum()
    }

    fn has_enough(&self, now: &Workload, counts: impl Fn(&Slot) -> bool) -> bool {
        self.count(now, counts) + self.owed_by_others(now) >= self.expected(now)
    }

    fn count(&self, now: &Workload, counts: impl Fn(&Slot) -> bool) -> usize {
        let matters = |slot: &Slot| !now.kind.is_per_node() || self.is_here(now, slot);
        now.slots
            .values()
            .filter(|slot| matters(slot) && counts(slot))
            .count()
    }

    fn stays_ready(&self, now: &Workload) -> bool {
        let is_stable = |slot: &Slot| self.is_stable(now, slot);
        let is_proven =
            now.ready_on(self.node_ref) == 0 || now.slots_on(self.node_ref).any(is_stable);
        is_proven && self.pending_proof.is_none() && self.has_enough(now, is_stable)
    }

    /// If the entry closed now, the next run would take the missing replica for an old fault, and stop
    /// the last one.
    fn is_delayed(&self, now: &Workload) -> bool {
        let waits = |slot: &Slot| {
            self.baseline.is_idle(slot, self.stopped)
                && !self.baseline.has_finished(slot, self.stopped)
        };
        now.is_redundant() && now.slots.values().any(waits)
    }

    fn is_stable(&self, now: &Workload, slot: &Slot) -> bool {
        let has_lasted = slot.uptime >= SETTLE_TIME
            && slot.age.is_none_or(|age| age >= self.restart_probation())
            && !self.is_distrusted(now, slot);
        slot.ready.is_some() && (has_lasted || self.baseline.has_finished(slot, self.stopped))
    }

    pub(crate) fn is_starting(&self, verdict: Verdict) -> bool {
        let Ok(Some(now)) = self.seen else {
            return false;
        };
        let has_failed = self.entry.failures() > 0 && !self.entry.has_inconclusive_failures();
        // A pending task without a node and with an error has found no node that can take it.
        let has_room =
            |slot: &Slot| !slot.is_pending() || !slot.node.is_empty() || now.problem.is_none();
        let is_on_its_way = verdict == Verdict::Lacking
            && now.slots.values().all(has_room)
            && self.has_enough(now, |slot| slot.attempt.is_some())
            && (now.is_service() || now.is_starting);
        !has_failed && (verdict == Verdict::Unstable || is_on_its_way)
    }

    /// Returns how long a replica must stay ready, because others have failed.
    pub(crate) fn probation(&self) -> Duration {
        self.entry
            .probation()
            .max(self.pending_proof.unwrap_or_default())
            .max(self.restart_probation())
    }

    /// A container starts with its host, so it can crash before the run looks at it. The engine keeps no history
    /// of that, only a count. If it crashes again during this time, the run sees an ordinary failure.
    fn restart_probation(&self) -> Duration {
        match self.seen {
            Ok(Some(now)) if now.has_restarted && !self.baseline.may_finish => RESTART_PROBATION,
            _ => Duration::ZERO,
        }
    }

    /// Returns whether a ready replica has yet to outlive those that have failed.
    pub(crate) fn is_on_probation(&self) -> bool {
        let mut seen = self.seen.iter().flatten();
        self.pending_proof.is_some()
            || seen.any(|now| {
                self.count(now, |slot| {
                    slot.ready.is_some() && self.is_distrusted(now, slot)
                }) > 0
            })
    }

    fn is_distrusted(&self, now: &Workload, slot: &Slot) -> bool {
        let mut relapse = self.entry.relapse.iter();
        let is_suspect = self.is_here(now, slot)
            || self.successors.contains(&*slot.node)
            || relapse.any(|one| one.nodes.contains(&slot.node));
        is_suspect && !has_outlived(now, slot, self.entry)
    }

    fn is_here(&self, now: &Workload, slot: &Slot) -> bool {
        now.node_name(self.node_ref) == Some(&slot.node)
    }

    fn is_tried_here(&self, now: &Workload) -> bool {
        now.slots_on(self.node_ref).any(Slot::is_pending)
    }

    /// A task has no node during a part of its restart delay.
    fn may_be_tried_here(&self, now: &Workload) -> bool {
        let is_unplaced = |slot: &Slot| slot.is_pending() && slot.node.is_empty();
        self.is_tried_here(now) || now.slots.values().any(is_unplaced)
    }

    fn fails_here(&self, now: &Workload) -> bool {
        let works =
            |slot: &Slot| slot.ready.is_some() || self.baseline.has_finished(slot, self.stopped);
        self.entry.failures() >= REPEATED && !now.slots_on(self.node_ref).any(works)
    }

    /// Returns whether a scale-up has put pods on the node, and none of them is ready.
    pub(super) fn lags_here(&self, now: &Workload) -> bool {
        self.presence != Presence::Away
            && self.baseline.has_grown(now)
            && now.lagging_pods().any(|slot| self.is_here(now, slot))
    }

    fn is_unwanted(&self, now: &Workload) -> bool {
        if !now.kind.is_per_node() {
            return now.kind == Kind::Job || now.desired == 0;
        }
        // Unless its restart policy explains a missing task, a global service excludes the node.
        let may_give_up = now
            .spec
            .as_ref()
            .is_none_or(|one| one.restart_limits().is_some());
        let is_excluded = self.presence == Presence::Inactive
            || self.presence == Presence::InService && !may_give_up;
        now.is_service() && is_excluded && self.count(now, |slot| slot.attempt.is_some()) == 0
    }

    fn is_abandoned(&self, now: &Workload) -> bool {
        now.is_service()
            && self.presence != Presence::Unready
            && !self.has_enough(now, |slot| slot.attempt.is_some())
    }
}

/// Returns whether a ready replica has outlived those that have failed on the node of `entry`.
pub(crate) fn has_outlived(now: &Workload, slot: &Slot, entry: &Entry) -> bool {
    has_lasted(now, slot, entry.probation())
}

pub(super) fn has_lasted(now: &Workload, slot: &Slot, duration: Duration) -> bool {
    // The age of a pod depends on the clock of this machine, so only the swarm's is trusted.
    let is_old = now.is_service() && slot.age.is_none_or(|age| age >= duration);
    is_old || slot.uptime >= duration
}
