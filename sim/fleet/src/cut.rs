//! What breaks a connection.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use crate::wakers::Wakers;

/// A connection that can be cut; shared by all that hangs on it.
#[derive(Debug, Clone, Default)]
pub struct Cut(Arc<CutState>);

#[derive(Debug, Default)]
struct CutState {
    is_cut: AtomicBool,
    wakers: Mutex<Wakers>,
}

impl Cut {
    fn wakers(&self) -> MutexGuard<'_, Wakers> {
        self.0.wakers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether both are the same.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Cuts it.
    pub fn cut(&self) {
        self.0.is_cut.store(true, Ordering::Relaxed);
        let mut wakers = std::mem::take(&mut *self.wakers());
        wakers.wake();
    }

    /// Returns whether it is cut.
    pub fn is_cut(&self) -> bool {
        self.0.is_cut.load(Ordering::Relaxed)
    }

    /// Returns whether it is cut; wakes the task when it will be.
    pub fn poll(&self, context: &Context<'_>) -> bool {
        if self.is_cut() {
            return true;
        }
        self.wakers().wait(context);
        false
    }

    /// Waits until it is cut.
    pub async fn happens(&self) {
        std::future::poll_fn(|context| {
            if self.poll(context) {
                Poll::Ready(())
            } else {
                Poll::Pending
            }
        })
        .await;
    }
}
