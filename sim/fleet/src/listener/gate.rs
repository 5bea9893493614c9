//! Stalls the connections of a host while it is unresponsive.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Context;

use crate::wakers::Wakers;

/// Passes or stalls traffic. Shared by all connections of a host.
#[derive(Debug, Clone, Default)]
pub(super) struct Gate(Arc<State>);

#[derive(Debug, Default)]
struct State {
    is_shut: AtomicBool,
    wakers: Mutex<Wakers>,
}

impl Gate {
    pub(super) fn set(&self, is_open: bool) {
        self.0.is_shut.store(!is_open, Ordering::Release);
        if is_open {
            let mut wakers = self.0.wakers.lock().unwrap_or_else(PoisonError::into_inner);
            wakers.wake();
        }
    }

    /// Returns whether the gate is open. If not, the task is woken when it opens.
    pub(super) fn poll_open(&self, context: &Context<'_>) -> bool {
        if !self.0.is_shut.load(Ordering::Acquire) {
            return true;
        }
        let mut wakers = self.0.wakers.lock().unwrap_or_else(PoisonError::into_inner);
        wakers.wait(context);
        // The gate may have opened before the waker was registered.
        !self.0.is_shut.load(Ordering::Acquire)
    }
}
