//! The latest verdict on an entry, and the observations that it rests on.

use std::time::Duration;

use tokio::time::Instant;

use super::record::Entry;
use super::shortfall::Shortfall;
use super::verdict::{SETTLE_TIME, Seen, Verdict};
use crate::workloads::ids::{EntryId, NodeId};
use crate::workloads::model::{Presence, Workload};

pub(crate) type Findings = Vec<(EntryId, Finding)>;

#[derive(Debug, Clone)]
pub(crate) struct Finding {
    pub(crate) verdict: Verdict,
    /// Since when it has had this verdict.
    pub(super) since: Instant,
    /// How long a replica must stay ready, because others have failed.
    pub(super) probation: Duration,
    /// Set once a scale-up has put pods on the node. They get time to start, even late in a wait.
    pub(super) extended_until: Option<Instant>,
    pub(crate) shortfall: Shortfall,
    /// Whether the replicas are missing or have failed, as far as a single observation can tell.
    pub(crate) is_bad: bool,
    /// Whether the missing replicas are on their way, and nothing shows that they will fail.
    pub(super) is_starting: bool,
    /// Whether this run has waited for it in vain.
    pub(super) is_down: bool,
}

/// The observations and the overrides for verdicts.
pub(crate) trait Evidence {
    fn seen(&self, id: &EntryId, entry: &Entry) -> Seen<'_>;
    /// Returns what the swarm says about a node.
    fn presence(&self, node: &NodeId) -> Presence;
    fn is_ignored(&self, workload: &Workload) -> bool;
}

impl Finding {
    /// A slot also has no task for a moment after each failure.
    pub(crate) fn is_hopeless(&self, time: Instant) -> bool {
        self.verdict.is_final() && time >= self.settles_at()
    }

    /// Returns when its verdict will have lasted for the settle time.
    pub(crate) fn settles_at(&self) -> Instant {
        self.since + SETTLE_TIME
    }

    /// `overtime` is the time since the timeout, if that has expired.
    pub(crate) fn is_overdue(&self, overtime: Option<Duration>, time: Instant) -> bool {
        let overtime = self.extended_until.map_or(overtime, |end| {
            overtime.min(time.checked_duration_since(end))
        });
        match self.verdict {
            verdict if verdict.is_closed() => false,
            _ if self.is_hopeless(time) => true,
            // Replicas that were ready in time may still show that they stay so.
            Verdict::Unstable => overtime >= Some(self.probation + SETTLE_TIME * 2),
            _ => overtime.is_some(),
        }
    }
}
