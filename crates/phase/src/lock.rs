//! The run lock, which prevents concurrent runs from changing the same cluster.
//!
//! The product provides the storage ([`LockStore`]). The store must acquire the lock atomically and
//! measure its age with the clock of the host that stores it. The holder renews the lock every
//! 10 s. After 60 s without a heartbeat, the lock is stale and may be taken over.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::failure::Failure;
use crate::stop::{Stop, StopReason};

/// Interval between lock renewals.
pub const HEARTBEAT: Duration = Duration::from_secs(10);

/// Time without a heartbeat after which a lock is stale.
pub const STALE_AFTER: Duration = Duration::from_secs(60);

/// Time without a successful renewal after which the holder stops its run. Shorter than
/// [`STALE_AFTER`], so that the run stops before another run can take over the lock.
const GIVE_UP_AFTER: Duration = Duration::from_secs(45);

/// Identifies the holder of the lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockRecord {
    pub run_id: String,
    /// `user@machine` of the holder.
    pub owner: String,
    /// The launchpad command, for example `apply`.
    pub command: String,
    /// Start time of the run in RFC 3339 format.
    pub started_at: String,
}

/// The result of an attempt to acquire the lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Acquired {
    /// This run acquired the lock.
    Ours {
        /// Whether the gathered facts are still current. False if another run has finished on the
        /// cluster in the meantime, in which case they must be gathered again.
        undisturbed: bool,
    },
    /// Another run holds the lock.
    Held {
        by: LockRecord,
        /// Time since the holder's last heartbeat.
        age: Duration,
    },
}

/// The result of a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Renewed {
    /// This run still holds the lock.
    Kept,
    /// This run has lost the lock.
    Gone {
        /// The host that stored the lock.
        host: String,
        /// Whether the host has rebooted since the run began.
        has_rebooted: bool,
    },
}

/// Storage for the run lock. Its methods fail if the storage is unreachable or not writable.
#[async_trait]
pub trait LockStore: Send + Sync {
    /// Acquires the lock if it is free or stale, or if `break_lock` (`--break-lock`) is set.
    async fn acquire(&self, record: &LockRecord, break_lock: bool) -> Result<Acquired, Failure>;

    /// Sends a heartbeat.
    async fn renew(&self, record: &LockRecord) -> Result<Renewed, Failure>;

    /// Releases the lock if this run holds it.
    async fn release(&self, record: &LockRecord) -> Result<(), Failure>;
}

/// Builds the failure for a lock held by another run, identifying the holder.
pub fn held_failure(by: &LockRecord, age: Duration) -> Failure {
    Failure::new(format!(
        "`{}` ({}) is already running `launchpad {}` on this cluster since {}; last heartbeat {} s \
         ago",
        by.owner,
        by.run_id,
        by.command,
        by.started_at,
        age.as_secs()
    ))
    .hint(
        "wait for that run to end. If it is dead, its lock expires 60 s after its last heartbeat; \
         `--break-lock` takes it over at once, and aborts that run if it is still alive",
    )
}

/// Polling interval while another run holds the lock.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The lock of one run. It is acquired before the first change, and held until the run ends.
pub(crate) struct RunLock<'a> {
    /// `None` for read-only commands.
    store: Option<&'a dyn LockStore>,
    record: LockRecord,
    is_held: AtomicBool,
    acquired: Notify,
}

impl<'a> RunLock<'a> {
    pub(crate) fn new(store: Option<&'a dyn LockStore>, record: LockRecord) -> Self {
        Self {
            store,
            record,
            is_held: AtomicBool::new(false),
            acquired: Notify::new(),
        }
    }

    /// Like [`take`]. Does nothing if the run already holds the lock.
    pub(crate) async fn take(
        &self,
        break_lock: bool,
        stop: &Stop,
        waiting: impl Fn(&LockRecord),
    ) -> Result<bool, Failure> {
        let Some(store) = self.store.filter(|_| !self.is_held.load(Ordering::Relaxed)) else {
            return Ok(true);
        };
        let undisturbed = take(store, &self.record, break_lock, stop, waiting).await?;
        self.is_held.store(true, Ordering::Relaxed);
        self.acquired.notify_one();
        Ok(undisturbed)
    }

    /// Awaits `work`, and sends heartbeats once it has acquired the lock. Fails if the lock is lost.
    pub(crate) async fn keep_during(
        &self,
        mut work: impl Future<Output = ()> + Unpin,
        stop: &Stop,
    ) -> Result<(), Failure> {
        let keeping = async {
            self.acquired.notified().await;
            Some(keep(self.store?, &self.record, stop).await)
        };
        tokio::select! {
            biased;
            () = &mut work => Ok(()),
            Some(failure) = keeping => {
                // Let running steps finish. No new steps start.
                work.await;
                Err(failure)
            }
        }
    }

    pub(crate) async fn release(&self) -> Result<(), Failure> {
        match self
            .store
            .filter(|_| self.is_held.swap(false, Ordering::Relaxed))
        {
            Some(store) => store.release(&self.record).await,
            None => Ok(()),
        }
    }
}

/// Acquires the lock and returns whether the gathered facts are still current.
///
/// If another run holds the lock, this calls `waiting` once and polls. A new heartbeat (within
/// 10 s) proves that the holder is alive. If the lock goes stale instead, for example because the
/// holder was killed, it is taken over.
///
/// # Errors
///
/// Fails if the holder is alive, if this run stops while waiting, or if the store is unreachable.
pub async fn take(
    store: &dyn LockStore,
    record: &LockRecord,
    break_lock: bool,
    stop: &Stop,
    waiting: impl Fn(&LockRecord),
) -> Result<bool, Failure> {
    let give_up = Instant::now() + STALE_AFTER + HEARTBEAT;
    let mut known: Option<(String, Duration)> = None;
    loop {
        let (by, age) = match store.acquire(record, break_lock).await? {
            Acquired::Ours { undisturbed } => return Ok(undisturbed),
            Acquired::Held { by, age } => (by, age),
        };
        let is_alive = match &known {
            None => {
                waiting(&by);
                false
            }
            Some((run_id, last)) => *run_id != by.run_id || age < *last,
        };
        if is_alive || Instant::now() >= give_up {
            return Err(held_failure(&by, age));
        }
        known = Some((by.run_id.clone(), age));
        tokio::select! {
            () = tokio::time::sleep(POLL_INTERVAL) => {}
            () = stop.stopping() => return Err(held_failure(&by, age)),
        }
    }
}

/// Renews the lock until this future is dropped. If the lock is lost, stops the run and returns the
/// reason.
pub async fn keep(store: &dyn LockStore, record: &LockRecord, stop: &Stop) -> Failure {
    let mut last = Instant::now();
    loop {
        tokio::time::sleep_until(last + HEARTBEAT).await;
        if let Err(failure) = renew(store, record, last + GIVE_UP_AFTER).await {
            stop.gracefully(StopReason::LockLost);
            return failure;
        }
        last = Instant::now();
    }
}

/// Sends a heartbeat, retrying until `give_up`.
async fn renew(
    store: &dyn LockStore,
    record: &LockRecord,
    give_up: Instant,
) -> Result<(), Failure> {
    let mut last_error = None;
    loop {
        let next_try = Instant::now() + Duration::from_secs(2);
        match tokio::time::timeout_at(give_up, store.renew(record)).await {
            Ok(Ok(Renewed::Kept)) => return Ok(()),
            Ok(Ok(Renewed::Gone { host, has_rebooted })) => {
                let (message, hint) = match has_rebooted {
                    true => (
                        "the host has rebooted, which ended its steps and removed the run lock",
                        "find out why it has rebooted, then continue the run",
                    ),
                    false => (
                        "the run lock was lost: another run took it over",
                        "wait until no other run is in progress, then run again",
                    ),
                };
                return Err(Failure::new(message).on_host(&host).hint(hint));
            }
            Ok(Err(failure)) if Instant::now() < give_up => {
                last_error = Some(failure);
                tokio::time::sleep_until(next_try).await;
            }
            Ok(Err(failure)) => return Err(not_renewed(Some(failure))),
            Err(_elapsed) => return Err(not_renewed(last_error)),
        }
    }
}

/// Builds the failure for a renewal that timed out, with the last error as its cause.
fn not_renewed(last_error: Option<Failure>) -> Failure {
    let seconds = GIVE_UP_AFTER.as_secs();
    let mut failure = Failure::new(format!("the run lock could not be renewed for {seconds} s"));
    if let Some(last_error) = last_error {
        failure.causes.push(last_error.to_string());
    }
    failure.hint("check that the managers can be reached, then run again")
}
