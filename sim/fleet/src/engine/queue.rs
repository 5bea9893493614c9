//! The queue of scheduled events, which drives all background activity of engines and swarms.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::HostId;

/// A scheduled event. A `run` field identifies one run of a container, so that stale events can be ignored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Event {
    /// An MKE process takes its next step.
    Step {
        host: HostId,
        container: String,
        /// The run of the container.
        run: u32,
    },
    /// The process of a container exits.
    Ended {
        host: HostId,
        container: String,
        /// The run of the container.
        run: u32,
        status: u8,
    },
    /// A probe of a health check is due.
    Probe {
        host: HostId,
        container: String,
        /// The run of the container.
        run: u32,
    },
    /// The grace period of a stopping container expires, and the container is removed.
    Gone { host: HostId, container: String },
    /// The restart policy restarts a container.
    Restart {
        host: HostId,
        container: String,
        /// The run that has ended.
        run: u32,
    },
    /// An engine retries a swarm join in the background.
    Join {
        /// The joining host.
        host: HostId,
    },
    /// A swarm task advances to its next state.
    Task { swarm: usize, task: String },
    /// A swarm reconciles its tasks with its services.
    Reconcile { swarm: usize },
    /// A swarm re-evaluates its leader and the reachability of its nodes.
    Members { swarm: usize },
}

/// Events, ordered by due time and then by insertion.
#[derive(Debug, Clone, Default)]
pub struct Queue {
    due: BTreeMap<(Duration, u64), Event>,
    count: u64,
}

impl Queue {
    /// Schedules an event.
    pub(crate) fn put(&mut self, at: Duration, event: Event) {
        self.count += 1;
        self.due.insert((at, self.count), event);
    }

    /// Returns when the next event is due.
    pub fn next(&self) -> Option<Duration> {
        self.due.keys().next().map(|(at, _)| *at)
    }

    /// Returns the number of queued events.
    pub fn count(&self) -> usize {
        self.due.len()
    }

    pub(crate) fn take(&mut self, now: Duration) -> Option<(Duration, Event)> {
        let first = self.due.first_entry()?;
        if first.key().0 > now {
            return None;
        }
        let ((at, _), event) = first.remove_entry();
        Some((at, event))
    }
}
