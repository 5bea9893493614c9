//! Decides from a series of polls when the wait for workloads is over.
//!
//! For example, a task that crashes is seen as `Waiting` at 0 s, `Returned` at 3 s, `Waiting` at 6 s
//! and `Returned` at 9 s. It is stable at 14 s. A timeout at 10 s does not accept it, because it has
//! relapsed; a timeout at 4 s does.

use std::time::Duration;

/// How long a result must hold. A task that crashes runs for a moment, and the swarm takes a moment
/// to create one. The swarm's own updates monitor a task for as long.
const SETTLE_TIME: Duration = Duration::from_secs(5);

/// The result of one poll.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Progress {
    /// The workloads cannot be read.
    #[default]
    Unknown,
    Waiting,
    Returned,
    /// The swarm does not replace a task.
    GivenUp,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Stability {
    latest: Progress,
    since: Duration,
    is_stable: bool,
    has_returned_once: bool,
    has_relapsed: bool,
}

impl Stability {
    /// Adds a poll at `time` since the start of the wait. Returns whether its result is final.
    pub(super) fn observe(&mut self, time: Duration, progress: Progress) -> bool {
        use Progress::{GivenUp, Returned, Waiting};
        if progress != self.latest {
            (self.latest, self.since) = (progress, time);
        }
        self.has_relapsed |= self.has_returned_once && matches!(progress, Waiting | GivenUp);
        self.has_returned_once |= progress == Returned;
        self.is_stable = matches!(progress, Returned | GivenUp) && time >= self.since + SETTLE_TIME;
        self.is_stable
    }

    /// Returns whether the workloads count as back if the wait ends now.
    pub(super) fn has_returned(&self) -> bool {
        self.latest == Progress::Returned && (self.is_stable || !self.has_relapsed)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Progress::{GivenUp, Returned, Unknown, Waiting};
    use super::*;

    /// Returns the verdict after one poll in each second.
    fn has_returned(polls: impl IntoIterator<Item = Progress>) -> bool {
        let mut stability = Stability::default();
        for (second, progress) in (0..).zip(polls) {
            stability.observe(Duration::from_secs(second), progress);
        }
        stability.has_returned()
    }

    proptest! {
        #[test]
        fn a_crash_loop_is_never_accepted_after_its_first_crash(up in 1..=5_usize, down in 1..9_usize, more in 1..99_usize) {
            let cycle = [vec![Returned; up], vec![Waiting; down]].concat();

            prop_assert!(!has_returned(cycle.into_iter().cycle().take(up + more)));
        }

        #[test]
        fn a_lasting_return_is_accepted_after_any_history(
            history in prop::collection::vec(prop::sample::select(&[Unknown, Waiting, Returned, GivenUp][..]), 0..30),
        ) {
            prop_assert!(has_returned(history.into_iter().chain([Returned; 6])));
        }
    }

    #[test]
    fn a_first_return_just_before_the_timeout_is_accepted() {
        assert!(has_returned([Waiting, Returned, Unknown, Returned]));
    }
}
