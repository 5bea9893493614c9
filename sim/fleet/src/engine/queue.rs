//! What is due when. The one queue of everything that happens by itself.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::ids::HostId;

/// Something that is due.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Event {
    /// A process of MKE goes on.
    Step {
        /// Where.
        host: HostId,
        /// Its container.
        container: String,
        /// Which of its processes.
        run: u32,
    },
    /// The process of a container ends.
    Ended {
        /// Where.
        host: HostId,
        /// The container.
        container: String,
        /// Which of its processes.
        run: u32,
        /// The status with which it ends.
        status: u8,
    },
    /// A container that was asked to end has had its time.
    Gone {
        /// Where.
        host: HostId,
        /// The container.
        container: String,
    },
    /// A container is started again.
    Restart {
        /// Where.
        host: HostId,
        /// The container.
        container: String,
        /// Which of its processes has ended.
        run: u32,
    },
    /// An engine goes on with a join that its client waits for no more.
    Join {
        /// Where.
        host: HostId,
    },
    /// A task of a swarm goes on.
    Task {
        /// The swarm.
        swarm: usize,
        /// The task.
        task: String,
    },
    /// A swarm looks at what it should run.
    Reconcile {
        /// The swarm.
        swarm: usize,
    },
    /// A swarm looks at its members.
    Members {
        /// The swarm.
        swarm: usize,
    },
}

/// What is due when.
#[derive(Debug, Clone, Default)]
pub struct Queue {
    due: BTreeMap<(Duration, u64), Event>,
    count: u64,
}

impl Queue {
    /// Puts something in.
    pub(crate) fn put(&mut self, at: Duration, event: Event) {
        self.count += 1;
        self.due.insert((at, self.count), event);
    }

    /// Returns when the next thing is due.
    pub fn next(&self) -> Option<Duration> {
        self.due.keys().next().map(|(at, _)| *at)
    }

    /// Returns how many things are due.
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
