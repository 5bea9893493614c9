//! Waiting for a condition: fast first, then slower, with a deadline and the last status seen.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::context::Context;
use crate::domain::Domain;
use crate::failure::Failure;
use crate::roster::HostId;

/// How long a wait goes on before it says what it waits for.
const QUIET: Duration = Duration::from_secs(2);

/// How often a wait says at most what it has seen.
const PAUSE: Duration = Duration::from_secs(10);

/// How often to check a condition, and for how long.
#[derive(Debug, Clone, Copy)]
pub struct Polling {
    /// The pause after the first look.
    pub first: Duration,
    /// The longest pause between two looks; each is half as long again as the one before it.
    pub longest: Duration,
    /// When to give up, from the start of the wait.
    pub deadline: Duration,
}

impl Polling {
    /// Looks after 0.25 s first and every 3 s at last, until `deadline` has passed.
    pub fn until(deadline: Duration) -> Self {
        Self {
            first: Duration::from_millis(250),
            longest: Duration::from_secs(3),
            deadline,
        }
    }
}

/// What one look saw.
#[derive(Debug)]
pub enum Look<T> {
    /// It is so; the wait is over.
    Done(T),
    /// Not yet; a phrase that says what was seen instead.
    NotYet(String),
}

/// Looks until it is so, or the deadline has passed.
///
/// # Errors
///
/// A look that fails ends the wait with its error. A passed deadline is an error that names
/// `what` and the last status seen. A look that is still under way at the deadline is dropped.
pub async fn wait_until<T, F>(
    what: &str,
    polling: Polling,
    mut look: impl FnMut() -> F,
) -> Result<T, Failure>
where
    F: Future<Output = Result<Look<T>, Failure>>,
{
    let end = Instant::now() + polling.deadline;
    let mut pause = polling.first;
    let mut last = "no answer yet".to_owned();
    loop {
        match tokio::time::timeout_at(end, look()).await {
            Ok(Ok(Look::Done(value))) => return Ok(value),
            Ok(Ok(Look::NotYet(status))) => last = status,
            Ok(Err(failure)) => return Err(failure),
            Err(_elapsed) => return Err(gave_up(what, polling.deadline, &last)),
        }
        if Instant::now() + pause >= end {
            return Err(gave_up(what, polling.deadline, &last));
        }
        tokio::time::sleep(pause).await;
        pause = (pause + pause / 2).min(polling.longest);
    }
}

impl<D: Domain> Context<D> {
    /// Does what [`wait_until`] does for a step of `host`, and says what was seen last: two seconds
    /// after the start, and then each time that it has changed.
    ///
    /// # Errors
    ///
    /// As [`wait_until`].
    pub async fn wait_until<T, F>(
        &self,
        host: HostId,
        what: &str,
        polling: Polling,
        mut look: impl FnMut() -> F,
    ) -> Result<T, Failure>
    where
        F: Future<Output = Result<Look<T>, Failure>>,
    {
        let said = Mutex::new((Instant::now() + QUIET, String::new()));
        let tell = |status: &str| {
            let mut said = said.lock().unwrap_or_else(PoisonError::into_inner);
            if Instant::now() >= said.0 && said.1 != status {
                *said = (Instant::now() + PAUSE, status.to_owned());
                self.progress(host, format!("waiting: {status}"));
            }
        };
        wait_until(what, polling, || {
            let seen = look();
            async {
                let seen = seen.await;
                if let Ok(Look::NotYet(status)) = &seen {
                    tell(status);
                }
                seen
            }
        })
        .await
    }
}

fn gave_up(what: &str, deadline: Duration, last: &str) -> Failure {
    Failure::new(format!(
        "waited {} s for {what}; last seen: {last}",
        deadline.as_secs()
    ))
}
