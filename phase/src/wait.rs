//! Polls for a condition, with backoff and a deadline.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::context::Context;
use crate::domain::Domain;
use crate::failure::Failure;
use crate::roster::HostId;

/// Delay before the first progress report of a wait.
const PROGRESS_DELAY: Duration = Duration::from_secs(2);

/// Minimum interval between progress reports.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// Polling intervals and timeout.
#[derive(Debug, Clone, Copy)]
pub struct Polling {
    /// The initial interval.
    pub first: Duration,
    /// The maximum interval. The interval grows by a factor of 1.5 after each poll.
    pub longest: Duration,
    /// Timeout, measured from the start of the wait.
    pub deadline: Duration,
}

impl Polling {
    /// Polls at intervals that grow from 0.25 s to 3 s, until `deadline` has passed.
    pub fn until(deadline: Duration) -> Self {
        Self {
            first: Duration::from_millis(250),
            longest: Duration::from_secs(3),
            deadline,
        }
    }
}

/// The result of one poll.
#[derive(Debug)]
pub enum Polled<T> {
    /// The condition is met.
    Done(T),
    /// The condition is not met yet. Contains the current status as a phrase.
    NotYet(String),
}

/// Polls until the condition is met or the deadline has passed.
///
/// # Errors
///
/// An error from `look` ends the wait and is returned. The timeout error includes `what` and the
/// last status. A poll that is still in progress at the deadline is cancelled.
pub async fn wait_until<T, F>(
    what: &str,
    polling: Polling,
    mut look: impl FnMut() -> F,
) -> Result<T, Failure>
where
    F: Future<Output = Result<Polled<T>, Failure>>,
{
    let end = Instant::now() + polling.deadline;
    let mut pause = polling.first;
    let mut last = "no answer yet".to_owned();
    loop {
        match tokio::time::timeout_at(end, look()).await {
            Ok(Ok(Polled::Done(value))) => return Ok(value),
            Ok(Ok(Polled::NotYet(status))) => last = status,
            Ok(Err(failure)) => return Err(failure),
            Err(_elapsed) => return Err(timeout_failure(what, polling.deadline, &last)),
        }
        if Instant::now() + pause >= end {
            return Err(timeout_failure(what, polling.deadline, &last));
        }
        tokio::time::sleep(pause).await;
        pause = (pause + pause / 2).min(polling.longest);
    }
}

impl<D: Domain> Context<D> {
    /// Like [`wait_until`], but also emits progress events for `host`. The status is first reported
    /// after two seconds, then whenever it changes, at most once every ten seconds.
    pub async fn wait_until<T, F>(
        &self,
        host: HostId,
        what: &str,
        polling: Polling,
        mut look: impl FnMut() -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<Polled<T>, Failure>>,
    {
        let reported = Mutex::new((Instant::now() + PROGRESS_DELAY, String::new()));
        let report = |status: &str| {
            let mut reported = reported.lock().unwrap_or_else(PoisonError::into_inner);
            if Instant::now() >= reported.0 && reported.1 != status {
                *reported = (Instant::now() + PROGRESS_INTERVAL, status.to_owned());
                self.progress(host, format!("waiting for {what}; last seen: {status}"));
            }
        };
        wait_until(what, polling, || {
            let seen = look();
            async {
                let seen = seen.await;
                if let Ok(Polled::NotYet(status)) = &seen {
                    report(status);
                }
                seen
            }
        })
        .await
    }
}

fn timeout_failure(what: &str, deadline: Duration, last: &str) -> Failure {
    Failure::new(format!(
        "waited {} s for {what}; last seen: {last}",
        deadline.as_secs()
    ))
}
