//! Tasks that wait for a state to change.

use std::task::{Context, Waker};

/// The tasks that wait for a state to change; kept beside it, behind the same lock.
#[derive(Debug, Clone, Default)]
pub(crate) struct Wakers(Vec<Waker>);

impl Wakers {
    /// Has the current task woken by the next change.
    pub(crate) fn wait(&mut self, context: &Context<'_>) {
        if !self.0.iter().any(|known| known.will_wake(context.waker())) {
            self.0.push(context.waker().clone());
        }
    }

    /// Wakes all that wait.
    pub(crate) fn wake(&mut self) {
        for waker in self.0.drain(..) {
            waker.wake();
        }
    }
}
