//! The signal that drops a connection.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use crate::wakers::Wakers;

/// A cancellation token for a connection, shared by its sessions and streams.
#[derive(Debug, Clone, Default)]
pub struct DisconnectToken(Arc<State>);

#[derive(Debug, Default)]
struct State {
    is_cut: AtomicBool,
    wakers: Mutex<Wakers>,
}

impl DisconnectToken {
    fn wakers(&self) -> MutexGuard<'_, Wakers> {
        self.0.wakers.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether both tokens belong to the same connection.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }

    /// Drops the connection and wakes all waiting tasks.
    pub fn cut(&self) {
        self.0.is_cut.store(true, Ordering::Relaxed);
        let mut wakers = std::mem::take(&mut *self.wakers());
        wakers.wake();
    }

    /// Returns whether the connection has been dropped.
    pub fn is_cut(&self) -> bool {
        self.0.is_cut.load(Ordering::Relaxed)
    }

    /// Returns whether the connection has been dropped. If not, registers the task to be woken when it is.
    pub fn poll(&self, context: &Context<'_>) -> bool {
        if self.is_cut() {
            return true;
        }
        self.wakers().wait(context);
        false
    }

    /// Waits until the connection is dropped.
    pub async fn wait(&self) {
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
