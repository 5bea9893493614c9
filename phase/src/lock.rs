//! The run lock: what changes a cluster holds it, so that two runs cannot hurt each other.
//!
//! Where the lock lives is the product's business ([`LockStore`]): it must take it atomically and
//! judge its age by the clock of the host that holds it. A holder renews it every 10 s; without a
//! heartbeat for 60 s it is stale and may be taken over.

use std::time::Duration;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::failure::Failure;
use crate::stop::{Stop, StopReason};

/// How often a holder renews the lock.
pub const HEARTBEAT: Duration = Duration::from_secs(10);

/// After what time without a heartbeat a lock is stale.
pub const STALE_AFTER: Duration = Duration::from_secs(60);

/// After what time without a renewed lock a holder stops: before anybody may take it over.
const GIVE_UP_AFTER: Duration = Duration::from_secs(45);

/// Who holds the lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockRecord {
    /// Id of the run.
    pub run_id: String,
    /// `user@machine` of the holder.
    pub owner: String,
    /// The command (`apply`).
    pub command: String,
    /// RFC 3339 time of the start.
    pub started_at: String,
}

/// What came of an attempt to take the lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Acquired {
    /// The lock is ours. `undisturbed` says that no other run has ended on the cluster since the
    /// facts were gathered: without it they have to be gathered again.
    Ours {
        /// Whether the facts that were gathered are still those of the cluster.
        undisturbed: bool,
    },
    /// Somebody else holds it.
    Held {
        /// Who.
        by: LockRecord,
        /// Since their last heartbeat.
        age: Duration,
    },
}

/// What came of a heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Renewed {
    /// The lock is still ours.
    Kept,
    /// It is not.
    Gone {
        /// The host where it was.
        host: String,
    },
}

/// Where the lock lives.
#[async_trait]
pub trait LockStore: Send + Sync {
    /// Takes the lock if it is free, stale, or to be broken (`--break-lock`).
    ///
    /// # Errors
    ///
    /// Fails where the place of the lock cannot be reached or written.
    async fn acquire(&self, record: &LockRecord, break_lock: bool) -> Result<Acquired, Failure>;

    /// Sends a heartbeat.
    ///
    /// # Errors
    ///
    /// Fails where the place of the lock cannot be reached.
    async fn renew(&self, record: &LockRecord) -> Result<Renewed, Failure>;

    /// Gives the lock back, if it is ours.
    ///
    /// # Errors
    ///
    /// Fails where the place of the lock cannot be reached.
    async fn release(&self, record: &LockRecord) -> Result<(), Failure>;
}

/// Returns the failure that names the holder of a lock.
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

/// How often a held lock is looked at again.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// Takes the lock; returns whether the facts are still those of the cluster.
///
/// A held lock is watched until its holder is known to live, by one more heartbeat (10 s at the
/// most), or to be dead: then it is taken over, as after a run that was killed. `waiting` is told
/// once that there is somebody to wait for.
///
/// # Errors
///
/// Fails where a living holder has the lock, where the run stops meanwhile, and where the place of
/// the lock cannot be reached.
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
        let lives = match &known {
            None => {
                waiting(&by);
                false
            }
            Some((run_id, last)) => *run_id != by.run_id || age < *last,
        };
        if lives || Instant::now() >= give_up {
            return Err(held_failure(&by, age));
        }
        known = Some((by.run_id.clone(), age));
        tokio::select! {
            () = tokio::time::sleep(LOOK_AGAIN) => {}
            () = stop.stopping() => return Err(held_failure(&by, age)),
        }
    }
}

/// Renews the lock until it is dropped, or lost: then the run stops.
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

/// Sends a heartbeat; tries again until `give_up`.
async fn renew(
    store: &dyn LockStore,
    record: &LockRecord,
    give_up: Instant,
) -> Result<(), Failure> {
    let mut trouble = None;
    loop {
        let next_try = Instant::now() + Duration::from_secs(2);
        match tokio::time::timeout_at(give_up, store.renew(record)).await {
            Ok(Ok(Renewed::Kept)) => return Ok(()),
            Ok(Ok(Renewed::Gone { host })) => {
                let message = "the run lock is gone: another run has taken it over, or the host was \
                               rebooted";
                let hint =
                    "wait until the host is up and no other run is under way, then run again";
                return Err(Failure::new(message).on_host(&host).hint(hint));
            }
            Ok(Err(failure)) if Instant::now() < give_up => {
                trouble = Some(failure);
                tokio::time::sleep_until(next_try).await;
            }
            Ok(Err(failure)) => return Err(not_renewed(Some(failure))),
            Err(_elapsed) => return Err(not_renewed(trouble)),
        }
    }
}

/// Explains why a lock was given up, from the last trouble with it.
fn not_renewed(trouble: Option<Failure>) -> Failure {
    let seconds = GIVE_UP_AFTER.as_secs();
    let mut failure = Failure::new(format!("the run lock could not be renewed for {seconds} s"));
    if let Some(trouble) = trouble {
        failure.causes.push(trouble.to_string());
    }
    failure.hint("check that the managers can be reached, then run again")
}
