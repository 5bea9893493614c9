//! Judges the history of a workload, once, before its first downtime.

use std::collections::BTreeSet;
use std::ops::Not;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::workloads::model::{Kind, Pattern, Slot, Workload};
use crate::workloads::service_spec::{Condition, ServiceSpec};

/// A replica that has run for so long has left an earlier crash loop.
const OUTLIVED: Duration = Duration::from_mins(5);

/// A service with a longer restart delay may be a job on a schedule.
const SCHEDULE: Duration = Duration::from_mins(2);

/// What a workload does by itself. Records store this.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Baseline {
    /// The slots in a crash loop. They were already down, although they run at times.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) looping: BTreeSet<String>,
    /// Whether an exit with 0 can be the end of its work.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) may_finish: bool,
    /// Whether a replacement must stay ready before it may finish. Several running replicas suggest a
    /// worker, which the swarm does not restart if a change makes it exit with 0.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) must_last: bool,
    /// Whether its restart delay exceeds the timeout. The plan says that it is not awaited.
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) is_slow: bool,
    #[serde(skip_serializing_if = "Not::not")]
    pub(crate) has_health_check: bool,
    /// The number of its pods, if all were ready. Otherwise, further pods may be unready by design.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) size: Option<usize>,
}

impl Baseline {
    /// `was_crashing` is whether an open record says that all its replicas were in a crash loop.
    pub(crate) fn of(now: &Workload, timeout: Duration, was_crashing: bool) -> Self {
        let mut baseline = Self::without_history(now, timeout);
        baseline.must_last =
            baseline.may_finish && !baseline.is_slow && !now.is_periodic && now.total() > 1;
        baseline.may_finish |= now.is_periodic && !is_server(now);
        if matches!(now.kind, Kind::Pods(_)) && now.total() == now.desired {
            baseline.size = Some(now.desired);
        }
        let is_looping = |slot: &Slot| match slot.pattern {
            Pattern::CrashLoop => true,
            // The run could not wait for the next attempt.
            Pattern::Crash | Pattern::EarlyCrash if baseline.is_slow => true,
            _ => {
                was_crashing
                    && (slot.ready.is_none() || slot.age.is_some_and(|age| age <= OUTLIVED))
            }
        };
        let looping = now.slots.iter().filter(|(_, slot)| is_looping(slot));
        baseline.looping = looping.map(|(name, _)| name.clone()).collect();
        baseline
    }

    /// Returns the baseline of a workload whose history a run may already have caused.
    pub(crate) fn without_history(now: &Workload, timeout: Duration) -> Self {
        let spec = now.spec.as_deref();
        let is_slow = spec.is_some_and(|one| one.restart_delay() > timeout);
        let runs_once = spec.is_some_and(|one| one.restart_policy().condition != Condition::Any);
        Self {
            looping: BTreeSet::new(),
            may_finish: (is_slow || runs_once) && !is_server(now),
            must_last: false,
            is_slow,
            has_health_check: now.has_health_check,
            size: None,
        }
    }

    /// Returns whether a workload has gained pods, so that the number of ready ones can hide a broken node.
    pub(crate) fn has_grown(&self, now: &Workload) -> bool {
        self.size.is_some_and(|size| now.desired > size)
    }

    pub(crate) fn all_crash(&self, now: &Workload) -> bool {
        self.looping.len() >= now.desired.max(1)
    }

    /// Counts the replicas that were already down as not ready. Their siblings still count.
    pub(crate) fn mark_already_down(&self, now: &mut Workload) {
        if self.looping.is_empty() {
            return;
        }
        // An evicted pod is replaced in a new slot.
        let is_total = matches!(now.kind, Kind::Pods(_)) && self.all_crash(now);
        for (name, slot) in &mut now.slots {
            if is_total || self.looping.contains(name) {
                slot.was_already_down = true;
                slot.ready = None;
            }
        }
        now.count_ready();
    }

    /// Returns whether the latest task of a slot has done its work. Those that a downtime has `stopped`
    /// have not, even if they have exited with 0.
    pub(crate) fn has_finished(&self, slot: &Slot, stopped: &BTreeSet<String>) -> bool {
        self.may_finish
            && slot
                .completed
                .as_ref()
                .is_some_and(|task| !stopped.contains(task))
    }

    /// Returns whether a slot is not expected to run now.
    pub(crate) fn is_idle(&self, slot: &Slot, stopped: &BTreeSet<String>) -> bool {
        slot.ready.is_none()
            && (self.has_finished(slot, stopped) || self.is_slow && slot.is_delayed)
    }
}

/// Returns whether a slot may belong to a job that waits for its next run. The history cannot always
/// prove that, because the swarm forgets the tasks of a removed node.
pub(crate) fn may_be_between_runs(now: &Workload, slot: &Slot) -> bool {
    let baseline = Baseline::without_history(now, SCHEDULE);
    let was_interrupted = slot.has_failed || slot.was_cut_off;
    baseline.is_slow && baseline.may_finish && slot.is_delayed && !was_interrupted
}

/// A server exits with 0 when the swarm stops it for a failing health check.
pub(crate) fn is_server(now: &Workload) -> bool {
    now.has_health_check
        || now
            .spec
            .as_deref()
            .is_some_and(ServiceSpec::publishes_ports)
}
