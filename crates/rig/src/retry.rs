//! Retries transient errors with exponential backoff until a deadline.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use tokio::time::Instant;

/// An exponential backoff policy.
#[derive(Debug, Clone, Copy)]
pub struct Backoff {
    /// The initial delay.
    pub first: Duration,
    /// The maximum delay.
    pub longest: Duration,
    /// Total time limit, measured from the first attempt.
    pub deadline: Duration,
    /// Seed for the jitter. The same seed gives the same delays.
    pub seed: Option<u64>,
}

impl Default for Backoff {
    /// Starts at 0.5 s, doubles up to 5 s, and gives up after one minute.
    fn default() -> Self {
        Self {
            first: Duration::from_millis(500),
            longest: Duration::from_secs(5),
            deadline: Duration::from_secs(60),
            seed: None,
        }
    }
}

impl Backoff {
    /// Returns the delay after a failed attempt, without jitter. Attempts are numbered from 1.
    pub fn pause(&self, attempt: u32) -> Duration {
        let doublings = attempt.saturating_sub(1).min(16);
        self.first.saturating_mul(1 << doublings).min(self.longest)
    }

    /// Calls `attempt` until it succeeds. Stops and returns the error if the error is permanent or
    /// the deadline is reached.
    ///
    /// `on_retry` is called before each retry. Half of each delay is random, so that hosts that
    /// failed together do not retry together.
    pub async fn retry<T, E, F>(
        &self,
        mut attempt: impl FnMut() -> F,
        is_transient: impl Fn(&E) -> bool,
        mut on_retry: impl FnMut(u32, Duration, &E),
    ) -> Result<T, E>
    where
        F: Future<Output = Result<T, E>>,
    {
        let end = Instant::now() + self.deadline;
        let mut jitter = match self.seed {
            Some(seed) => SmallRng::seed_from_u64(seed),
            None => SmallRng::from_rng(&mut rand::rng()),
        };
        let mut number = 1;
        loop {
            let error = match attempt().await {
                Ok(value) => return Ok(value),
                Err(error) => error,
            };
            let pause = self.pause(number);
            let pause = pause / 2 + pause.mul_f64(jitter.random_range(0.0..0.5));
            if !is_transient(&error) || Instant::now() + pause >= end {
                return Err(error);
            }
            on_retry(number, pause, &error);
            tokio::time::sleep(pause).await;
            number += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn gives_up_at_the_deadline() {
        let started = Instant::now();
        let tries = Cell::new(0);

        let result: Result<(), &str> = Backoff::default()
            .retry(
                || async {
                    tries.set(tries.get() + 1);
                    Err("refused")
                },
                |_| true,
                |_, _, _| {},
            )
            .await;

        assert_eq!(result, Err("refused"));
        assert!(started.elapsed() <= Duration::from_secs(60));
        assert!((12..40).contains(&tries.get()), "{} tries", tries.get());
    }

    #[tokio::test(start_paused = true)]
    async fn does_not_retry_permanent_errors() {
        let tries = Cell::new(0);

        let result: Result<(), &str> = Backoff::default()
            .retry(
                || async {
                    tries.set(tries.get() + 1);
                    Err("wrong key")
                },
                |_| false,
                |_, _, _| {},
            )
            .await;

        assert_eq!((result, tries.get()), (Err("wrong key"), 1));
    }
}
