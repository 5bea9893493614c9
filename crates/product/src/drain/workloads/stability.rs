//! Decides from a series of polls when the wait for workloads is over.
//!
//! For example, a task that crashes is seen as `Waiting` at 0 s, `Returned` at 3 s, `Waiting` at 6 s
//! and `Returned` at 9 s. With a timeout of 10 s, the wait continues: it succeeds at 14 s if the task
//! still runs, and fails at once if the task crashes again.

use std::time::Duration;

/// How long a result must hold. A task that crashes runs for a moment, and the swarm takes a moment
/// to create one. The swarm's own updates monitor a task for as long.
pub(super) const SETTLE_TIME: Duration = Duration::from_secs(5);

/// The result of one poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Progress {
    /// Replicas are missing, or cannot be read.
    Waiting,
    Returned,
    /// The swarm does not replace a task.
    GivenUp,
}

#[derive(Debug)]
pub(super) struct Stability {
    timeout: Duration,
    latest: Progress,
    since: Duration,
}

impl Stability {
    pub(super) fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            latest: Progress::Waiting,
            since: Duration::ZERO,
        }
    }

    /// Adds a poll at `time` since the start of the wait. Returns whether its result is final.
    pub(super) fn observe(&mut self, time: Duration, progress: Progress) -> bool {
        if progress != self.latest {
            (self.latest, self.since) = (progress, time);
        }
        match progress {
            Progress::Waiting => time >= self.timeout,
            Progress::Returned | Progress::GivenUp => time >= self.since + SETTLE_TIME,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::iter::{repeat, repeat_n};

    use proptest::prelude::*;

    use super::Progress::{Returned, Waiting};
    use super::*;

    /// Returns the second and the result with which a wait ends, given one poll in each second.
    fn ending(timeout: usize, polls: impl Iterator<Item = Progress>) -> (usize, Progress) {
        let seconds = |count| Duration::from_secs(count as u64);
        let mut stability = Stability::new(seconds(timeout));
        let mut polls = polls.enumerate().take(1000);
        polls
            .find(|(second, progress)| stability.observe(seconds(*second), *progress))
            .unwrap()
    }

    proptest! {
        #[test]
        fn a_crash_loop_fails_whenever_the_timeout_expires(up in 1..=5_usize, down in 1..9_usize, timeout in 1..99_usize) {
            let cycle = repeat_n(Returned, up).chain(repeat_n(Waiting, down)).cycle();

            let (second, result) = ending(timeout, cycle);

            prop_assert_eq!(result, Waiting);
            prop_assert!((timeout..=timeout + up).contains(&second));
        }

        #[test]
        fn a_lasting_return_before_the_timeout_succeeds(start in 0..99_usize, spare in 0..9_usize) {
            let polls = repeat_n(Waiting, start).chain(repeat(Returned));

            prop_assert_eq!(ending(start + spare, polls), (start + 5, Returned));
        }
    }
}
