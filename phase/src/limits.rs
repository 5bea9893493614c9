//! Bounds on what is done at the same time, by kind of work.

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::stop::Stop;

/// The kind of work that a phase does; each kind has its own bound.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum ConcurrencyClass {
    /// Waits for the host itself (its package manager, its engine): costs us nothing.
    #[default]
    Own,
    /// Asks the host for everything that there is to know of it: answers of many hosts are held at the
    /// same time, and read on this machine.
    Look,
    /// Joins a node to the swarm, or changes its record there: load on the managers.
    Swarm,
    /// Pulls images: load on a registry, which may limit the rate.
    Pull,
}

/// How many may be at work at the same time.
#[derive(Debug, Clone)]
pub struct Limits {
    hosts: Option<Arc<Semaphore>>,
    look: Arc<Semaphore>,
    swarm: Arc<Semaphore>,
    pull: Arc<Semaphore>,
}

/// What a host holds while a phase changes it.
#[derive(Debug)]
pub struct Permits {
    _host: Option<OwnedSemaphorePermit>,
    _kind: Option<OwnedSemaphorePermit>,
}

impl Limits {
    /// How many nodes join the swarm, or have their records changed, at the same time. A join is a
    /// certificate and a few entries in the log of raft, some 10 ms of the leader's time; the
    /// second or so that it takes otherwise is the node's own. With 8, a thousand workers take three
    /// minutes longer.
    const SWARM: usize = 64;

    /// How many hosts are asked for all of their facts at the same time: as many as are connected to
    /// in a second, so that nobody waits for a place but where hosts do not answer.
    pub(crate) const LOOK: usize = 256;

    /// Makes limits from `--parallel-hosts`: hosts that are worked on at the same time, all by
    /// default. Zero counts as one.
    pub fn new(parallel_hosts: Option<usize>) -> Self {
        let semaphore = |count: usize| Arc::new(Semaphore::new(count.clamp(1, 1 << 16)));
        Self {
            hosts: parallel_hosts.map(semaphore),
            look: semaphore(Self::LOOK),
            swarm: semaphore(Self::SWARM),
            pull: semaphore(32),
        }
    }

    /// Waits for a place; `None` when the run is stopping and no new step may start.
    pub async fn enter(&self, class: ConcurrencyClass, stop: &Stop) -> Option<Permits> {
        let kind = match class {
            ConcurrencyClass::Own => None,
            ConcurrencyClass::Look => Some(&self.look),
            ConcurrencyClass::Swarm => Some(&self.swarm),
            ConcurrencyClass::Pull => Some(&self.pull),
        };
        let permits = async {
            // One order everywhere, kind before host, so that two kinds cannot wait in a circle.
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
        // The semaphores are never closed; a closed one would mean that no step may start.
        Some(semaphore) => Arc::clone(semaphore).acquire_owned().await.ok().map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_kind_of_work_has_its_own_bound() {
        let limits = Limits::new(None);
        let stop = Stop::new();
        for (class, most) in [
            (ConcurrencyClass::Look, Limits::LOOK),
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
