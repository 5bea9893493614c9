//! Polls for a condition, with backoff and a deadline.

use std::cmp::Reverse;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::context::Context;
use crate::domain::Domain;
use crate::failure::{Failure, Persistence};
use crate::roster::HostId;

/// Delay before the first progress report of a wait.
const PROGRESS_DELAY: Duration = Duration::from_secs(2);

/// Minimum interval between progress reports.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// How long a persistent failure may last. A booting host can refuse logins until its network is
/// online, for which systemd waits up to two minutes.
const GRACE_PERIOD: Duration = Duration::from_secs(180);

/// Polling intervals and timeout.
#[derive(Debug, Clone, Copy)]
pub struct Polling {
    /// The initial interval.
    pub first: Duration,
    /// The factor by which the interval grows after each poll.
    pub growth: f32,
    /// The maximum interval.
    pub longest: Duration,
    /// Timeout, measured from the start of the wait.
    pub deadline: Duration,
}

impl Polling {
    /// Polls at intervals that grow from 0.2 s to 3 s, until `deadline` has passed. They grow so
    /// slowly that a wait lasts at most an eighth longer than its condition needs.
    pub const fn until(deadline: Duration) -> Self {
        Self {
            first: Duration::from_millis(200),
            growth: 1.125,
            longest: Duration::from_secs(3),
            deadline,
        }
    }

    /// Polls at a fixed interval, until `deadline` has passed.
    pub const fn every(interval: Duration, deadline: Duration) -> Self {
        Self {
            first: interval,
            growth: 1.0,
            longest: interval,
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
    /// The condition is met, but must last a while longer.
    Confirming {
        /// The whole progress message.
        message: String,
        /// When it will have lasted long enough. The wait polls at that time.
        until: Instant,
    },
    /// The poll has failed. The [`Persistence`] of the failure decides whether the wait continues.
    Failed(Box<Failure>),
}

impl<T> Polled<T> {
    /// Returns [`Self::Failed`].
    pub fn failed(failure: Failure) -> Self {
        Self::Failed(Box::new(failure))
    }
}

impl Polled<()> {
    /// Combines polls that must all succeed. Returns the first of the most persistent problems.
    pub fn all(polls: impl IntoIterator<Item = Self>) -> Self {
        let rank = |polled: &Self| match polled {
            Self::Done(()) => None,
            Self::NotYet(_) | Self::Confirming { .. } => Some(Persistence::Temporary),
            Self::Failed(failure) => Some(failure.persistence),
        };
        let worst = polls.into_iter().min_by_key(|polled| Reverse(rank(polled)));
        worst.unwrap_or(Self::Done(()))
    }
}

/// Polls until the condition is met or the deadline has passed.
///
/// # Errors
///
/// An error from `look` ends the wait and is returned. The timeout error includes `what` and the
/// last status. A poll that is still in progress at the deadline is cancelled.
///
/// A permanent [`Polled::Failed`] ends the wait at once, and a persistent one after a grace period.
/// The error then has the hint of that failure, so add your own with [`Failure::or_hint`].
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
    let mut last = Failure::new("no answer yet");
    let mut persistent_since = None;
    while let Ok(polled) = tokio::time::timeout_at(end, look()).await {
        let now = Instant::now();
        let mut next = now + pause;
        last = match polled? {
            Polled::Done(value) => return Ok(value),
            Polled::NotYet(status) => Failure::new(status),
            Polled::Confirming { message, until } => {
                if until > now {
                    next = next.min(until);
                }
                Failure::new(message)
            }
            Polled::Failed(failure) => *failure,
        };
        match last.persistence {
            Persistence::Temporary => persistent_since = None,
            Persistence::Persistent
                if persistent_since.get_or_insert_with(Instant::now).elapsed() < GRACE_PERIOD => {}
            Persistence::Persistent | Persistence::Permanent => return Err(given_up(what, last)),
        }
        if next >= end {
            break;
        }
        tokio::time::sleep_until(next).await;
        pause = pause.mul_f32(polling.growth).min(polling.longest);
    }
    Err(timeout_failure(what, polling.deadline, last))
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
        let waiting = |status: &str| format!("waiting for {what}; last seen: {status}");
        let report = |message: &str| {
            let mut reported = reported.lock().unwrap_or_else(PoisonError::into_inner);
            if Instant::now() >= reported.0 && reported.1 != message {
                *reported = (Instant::now() + PROGRESS_INTERVAL, message.to_owned());
                self.progress(host, message);
            }
        };
        wait_until(what, polling, || {
            let seen = look();
            async {
                let seen = seen.await;
                match &seen {
                    Ok(Polled::NotYet(status)) => report(&waiting(status)),
                    Ok(Polled::Confirming { message, .. }) => report(message),
                    Ok(Polled::Failed(failure)) => report(&waiting(&failure.to_string())),
                    Ok(Polled::Done(_)) | Err(_) => {}
                }
                seen
            }
        })
        .await
        .inspect_err(|_| self.emitter.release_reads())
    }
}

fn given_up(what: &str, mut failure: Failure) -> Failure {
    let cause = std::mem::replace(&mut failure.message, format!("stopped waiting for {what}"));
    failure.causes.insert(0, cause);
    failure.lasting(Persistence::Permanent)
}

fn timeout_failure(what: &str, deadline: Duration, last: Failure) -> Failure {
    let seconds = deadline.as_secs();
    let mut failure = Failure::new(format!("waited {seconds} s for {what}; last seen: {last}"));
    if last.persistence != Persistence::Temporary {
        failure.hint = last.hint;
    }
    failure
}

#[cfg(test)]
mod tests {
    use super::*;
    use Persistence::{Permanent, Persistent, Temporary};

    fn failed(persistence: Persistence) -> Polled<()> {
        Polled::failed(Failure::new("no").hint("own").lasting(persistence))
    }

    /// Waits with polls whose result depends on the second. Returns the minutes taken and the hint.
    async fn wait(minutes: u64, poll: impl Fn(u64) -> Polled<()>) -> (u64, Option<String>) {
        let started = Instant::now();
        let look = || async { Ok(poll(started.elapsed().as_secs())) };
        let waited = wait_until("it", Polling::until(Duration::from_mins(minutes)), look).await;
        let seconds = started.elapsed().as_secs();
        ((seconds + 30) / 60, waited.unwrap_err().hint)
    }

    #[tokio::test(start_paused = true)]
    async fn persistence_decides_how_long_a_failing_wait_lasts() {
        let own = || Some("own".to_owned());

        assert_eq!(wait(30, |_| failed(Temporary)).await, (30, None));
        assert_eq!(wait(30, |_| failed(Persistent)).await, (3, own()));
        assert_eq!(wait(1, |_| failed(Persistent)).await, (1, own()));
        assert_eq!(wait(30, |_| failed(Permanent)).await, (0, own()));
    }

    /// Returns how long a wait lasts if its condition holds from `needed` on.
    async fn duration_of(needed: Duration, pending: impl Fn(Instant) -> Polled<()>) -> Duration {
        let started = Instant::now();
        let look = || async {
            Ok(match started.elapsed() < needed {
                true => pending(started + needed),
                false => Polled::Done(()),
            })
        };
        let polling = Polling::until(Duration::from_mins(10));
        wait_until("it", polling, look).await.unwrap();
        started.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn a_wait_ends_soon_after_its_condition_holds() {
        for needed in (1..40).map(Duration::from_secs) {
            let lasted = duration_of(needed, |_| Polled::NotYet(String::new())).await;

            assert!(
                lasted < needed + needed / 7 + Duration::from_millis(210),
                "{lasted:?}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_confirmation_ends_at_its_known_time() {
        let confirming = |until| Polled::Confirming {
            message: String::new(),
            until,
        };
        for needed in (1..40).map(Duration::from_secs) {
            assert_eq!(duration_of(needed, confirming).await, needed);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn another_result_restarts_the_grace_period() {
        let poll = |second| match second {
            100..120 => failed(Temporary),
            _ => failed(Persistent),
        };

        assert_eq!(wait(30, poll).await.0, 5);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_host_does_not_hide_the_permanent_failure_of_another() {
        let slow = || Polled::NotYet("slow".to_owned());
        let poll = |_| Polled::all([Polled::Done(()), slow(), failed(Permanent), slow()]);

        assert_eq!(wait(30, poll).await.0, 0);
    }
}
