//! The progress line for per-host commands. Counts finished hosts and lists pending hosts.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use report::elapsed::Elapsed;
use report::phrases::name_hosts;
use tokio::time::Instant;

use super::selection::SelectedHost;

/// Delay before the progress line first appears.
pub(super) const INITIAL_DELAY: Duration = Duration::from_secs(1);

/// Redraw interval.
pub(super) const REFRESH: Duration = Duration::from_millis(500);

/// Progress of one host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Waiting,
    Busy,
    Done,
}

/// The state behind the progress line.
pub(super) struct Live<'a> {
    chosen: &'a [SelectedHost],
    states: Mutex<Vec<State>>,
    started: Instant,
}

impl<'a> Live<'a> {
    pub(super) fn new(chosen: &'a [SelectedHost]) -> Self {
        Self {
            chosen,
            states: Mutex::new(vec![State::Waiting; chosen.len()]),
            started: Instant::now(),
        }
    }

    fn states(&self) -> MutexGuard<'_, Vec<State>> {
        self.states.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Awaits `work`, marking the host as busy and then as done.
    pub(super) async fn follow<T>(&self, number: usize, work: impl Future<Output = T>) -> T {
        self.states()[number] = State::Busy;
        let done = work.await;
        self.states()[number] = State::Done;
        done
    }

    /// Formats the progress line. `amount` describes the data sent so far.
    pub(super) fn line(&self, amount: Option<String>) -> String {
        let states = self.states();
        let done = states.iter().filter(|state| **state == State::Done).count();
        let busy = states.iter().zip(self.chosen);
        let busy = busy.filter(|(state, _)| **state == State::Busy);
        let busy: Vec<&str> = busy.map(|(_, host)| host.name.as_str()).collect();
        let elapsed = self.started.elapsed();
        let elapsed = Elapsed(u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX));
        let amount = amount.map_or_else(String::new, |amount| format!(", {amount}"));
        format!(
            "{done}/{} hosts done, {elapsed}{amount}; waiting for {}",
            self.chosen.len(),
            name_hosts(&busy)
        )
    }
}
