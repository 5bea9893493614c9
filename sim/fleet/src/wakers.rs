//! Tasks that wait for a state to change.

use std::task::{Context, Waker};

/// The tasks that wait for some state to change. Store this under the same lock as that state.
#[derive(Debug, Clone, Default)]
pub(crate) struct Wakers(Vec<Waker>);

impl Wakers {
    /// Registers the current task to be woken by the next change.
    pub(crate) fn wait(&mut self, context: &Context<'_>) {
        if !self.0.iter().any(|known| known.will_wake(context.waker())) {
            self.0.push(context.waker().clone());
        }
    }

    /// Wakes all registered tasks.
    pub(crate) fn wake(&mut self) {
        for waker in self.0.drain(..) {
            waker.wake();
        }
    }
}
