//! Concurrency limits by kind of work.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::stop::Stop;

/// The kind of work that a phase does. Each kind has its own concurrency limit.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum ConcurrencyClass {
    /// Host-local work (package manager, engine) that puts no load on shared resources.
    #[default]
    Own,
    /// Gathers all facts of a host. The local machine buffers and parses the responses of many
    /// hosts at once.
    Gather,
    /// Joins a node to the swarm or updates its node record, which loads the managers.
    Swarm,
    /// Pulls images, which loads a registry and may be rate-limited.
    Pull,
}

/// The concurrency limits of a run.
#[derive(Debug, Clone)]
pub struct Limits {
    hosts: Option<Arc<Semaphore>>,
    look: Arc<Semaphore>,
    swarm: Arc<Semaphore>,
    pull: Arc<Semaphore>,
}

/// The concurrency permits held for a host while a phase runs on it.
#[derive(Debug)]
pub struct Permits {
    _host: Option<OwnedSemaphorePermit>,
    _kind: Option<OwnedSemaphorePermit>,
}

impl Limits {
    /// Maximum number of concurrent swarm joins and node updates.
    ///
    /// A join takes about a second on the joining node, but only about 10 ms on the leader, which
    /// issues a certificate and writes a few raft log entries. A limit of 8 would add three minutes
    /// for a thousand workers.
    const SWARM: usize = 64;

    /// Maximum number of hosts to gather facts from concurrently. About this many connections open
    /// in one second, so the limit is reached only if unresponsive hosts hold their slots.
    pub(crate) const GATHER: usize = 256;

    /// Creates the limits. `parallel_hosts` is the value of `--parallel-hosts`: the maximum number
    /// of hosts to process in parallel, unlimited by default. Zero is treated as one.
    pub fn new(parallel_hosts: Option<usize>) -> Self {
        let semaphore = |count: usize| Arc::new(Semaphore::new(count.clamp(1, 1 << 16)));
        Self {
            hosts: parallel_hosts.map(semaphore),
            look: semaphore(Self::GATHER),
            swarm: semaphore(Self::SWARM),
            pull: semaphore(32),
        }
    }

    /// Acquires the permits for `class`. Returns `None` if the run is stopping.
    pub async fn enter(&self, class: ConcurrencyClass, stop: &Stop) -> Option<Permits> {
        let kind = match class {
            ConcurrencyClass::Own => None,
            ConcurrencyClass::Gather => Some(&self.look),
            ConcurrencyClass::Swarm => Some(&self.swarm),
            ConcurrencyClass::Pull => Some(&self.pull),
        };
        let permits = async {
            // Always acquire the class permit before the host permit, to avoid deadlocks.
            let kind = acquire(kind).await?;
            let host = acquire(self.hosts.as_ref()).await?;
            Some(Permits {
                _host: host,
                _kind: kind,
            })
        };
        tokio::select! {
            biased;
            () = stop.stopping() => None,
            permits = permits => permits,
        }
    }
}

impl Default for Limits {
    fn default() -> Self {
        Self::new(None)
    }
}

async fn acquire(semaphore: Option<&Arc<Semaphore>>) -> Option<Option<OwnedSemaphorePermit>> {
    match semaphore {
        None => Some(None),
        // The semaphores are never closed. A closed semaphore would prevent any step from starting.
        Some(semaphore) => Arc::clone(semaphore).acquire_owned().await.ok().map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_concurrency_class_has_its_own_limit() {
        let limits = Limits::new(None);
        let stop = Stop::new();
        for (class, most) in [
            (ConcurrencyClass::Gather, Limits::GATHER),
            (ConcurrencyClass::Swarm, Limits::SWARM),
            (ConcurrencyClass::Pull, 32),
        ] {
            let mut held = Vec::new();
            for _ in 0..most {
                held.push(limits.enter(class, &stop).await);
            }

            let mut next = Box::pin(limits.enter(class, &stop));
            assert!(futures_util::poll!(&mut next).is_pending(), "{class:?}");
            held.pop();
            assert!(next.await.is_some(), "{class:?}");
        }
    }
}
