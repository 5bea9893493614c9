//! The stop signal of a run, with a graceful and an immediate stage.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

/// Why a run stops early.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopReason {
    /// A step failed.
    Failed,
    /// SIGINT, SIGTERM or SIGHUP, with the signal number.
    Signal(i32),
    /// `--timeout` expired.
    Timeout,
    /// The run lock was lost.
    LockLost,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
struct State {
    graceful: Option<StopReason>,
    now: bool,
}

/// A shared stop signal; cheap to clone.
#[derive(Debug, Clone)]
pub struct Stop {
    state: Arc<watch::Sender<State>>,
}

impl Default for Stop {
    fn default() -> Self {
        Self {
            state: Arc::new(watch::Sender::new(State::default())),
        }
    }
}

impl Stop {
    pub fn new() -> Self {
        Self::default()
    }

    /// Requests a graceful stop, after which no new steps start. The first reason is kept.
    pub fn gracefully(&self, reason: StopReason) {
        self.state.send_if_modified(|state| {
            let first = state.graceful.is_none();
            if first {
                state.graceful = Some(reason);
            }
            first
        });
    }

    /// Requests an immediate stop.
    pub fn now(&self, reason: StopReason) {
        self.state.send_modify(|state| {
            state.graceful.get_or_insert(reason);
            state.now = true;
        });
    }

    /// Handles an OS signal. The first one stops the run gracefully, the second one immediately.
    pub fn signal(&self, number: i32) {
        let by_signal = matches!(self.state.borrow().graceful, Some(StopReason::Signal(_)));
        if by_signal {
            self.now(StopReason::Signal(number));
        } else {
            self.state
                .send_modify(|state| state.graceful = Some(StopReason::Signal(number)));
        }
    }

    /// Returns the stop reason, if a stop was requested.
    pub fn reason(&self) -> Option<StopReason> {
        self.state.borrow().graceful
    }

    /// Returns whether a stop was requested.
    pub fn is_stopping(&self) -> bool {
        self.reason().is_some()
    }

    /// Waits until a stop is requested for any reason.
    pub async fn stopping(&self) {
        self.wait(|state| state.graceful.is_some()).await;
    }

    /// Waits until a stop is requested by an OS signal, the timeout or the loss of the lock.
    /// Used by resumable steps, which should keep running if another host fails.
    pub async fn interrupted(&self) {
        self.wait(|state| !matches!(state.graceful, None | Some(StopReason::Failed)))
            .await;
    }

    /// Waits until an immediate stop is requested.
    pub async fn immediate(&self) {
        self.wait(|state| state.now).await;
    }

    async fn wait(&self, predicate: impl FnMut(&State) -> bool) {
        // `self` owns the sender, so the channel cannot close during the wait.
        let _ = self.state.subscribe().wait_for(predicate).await;
    }
}
