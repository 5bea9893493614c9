//! Connection pools for bastions (jump hosts).
//!
//! All targets with the same route share a pool of connections to the last bastion on that route.
//! Each connection carries many streams. When all connections are full, new ones are opened one at
//! a time; if that fails, the existing connections are oversubscribed. Concurrent callers share a
//! single connection attempt.
//!
//! A new connection to a bastion needs a handshake permit, like any other. No caller may therefore
//! hold a permit while it waits for a slot.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Shared};

use super::channel::NESTED_BUFFER;
use super::connection::{DialFault, SshConnection};
use super::hop::Hop;
use crate::connection::{ByteStream, ConnectError};
use crate::protocol::held::Held;

/// Maximum number of streams on a connection before another is opened. A stock sshd encrypts all
/// streams of a connection in a single process.
const STREAMS_PER_CONNECTION: usize = 64;

/// The bastion connection pools, keyed by route.
#[derive(Default)]
pub(super) struct Bastions {
    known: Mutex<HashMap<Hop, Arc<Bastion>>>,
}

impl Bastions {
    /// Returns the bastion at the end of a route.
    pub(super) fn bastion(&self, route: &Hop) -> Arc<Bastion> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(known.entry(route.clone()).or_default())
    }
}

/// Opens a new connection to a bastion.
pub(super) type Connect = Box<dyn FnOnce() -> BoxFuture<'static, Opened> + Send>;
/// The result of a connection attempt.
type Opened = Result<SshConnection, ConnectError>;
/// A connection attempt in progress, shared by all waiters.
type Opening = Shared<BoxFuture<'static, Result<(), Arc<ConnectError>>>>;

/// The connection pool for one bastion.
#[derive(Default)]
pub(super) struct Bastion {
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    connections: Vec<Arc<PooledConnection>>,
    opening: Option<Opening>,
}

/// One connection to a bastion.
pub(super) struct PooledConnection {
    connection: SshConnection,
    /// Number of open streams.
    streams: AtomicUsize,
    /// Maximum number of streams. Lowered if the bastion reports a resource shortage.
    capacity: AtomicUsize,
}

/// A stream's slot on a connection, released on drop.
pub(super) struct Slot {
    pooled: Arc<PooledConnection>,
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.pooled.streams.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The outcome of requesting a slot.
enum Next {
    Go(Slot),
    Wait(Opening),
}

impl Bastion {
    /// Opens a stream from the bastion to an address, and returns it with the result of `permit`.
    ///
    /// Calls `connect` if a new connection to the bastion is needed. `permit` is awaited only once
    /// the stream has a slot. `limit` covers only the bastion's answer.
    pub(super) async fn dial<P: Future>(
        self: &Arc<Self>,
        (host, port): (&str, u16),
        limit: Duration,
        connect: impl Fn() -> Connect,
        permit: impl Fn() -> P,
    ) -> Result<(Box<dyn ByteStream>, P::Output), BastionError> {
        loop {
            let slot = self
                .slot(&connect)
                .await
                .map_err(BastionError::Unreachable)?;
            let permit = permit().await;
            let opening = slot.pooled.connection.dial_from(host, port, NESTED_BUFFER);
            let fault = match tokio::time::timeout(limit, opening).await {
                Ok(Ok(stream)) => return Ok((Box::new(Held::new(stream, slot)), permit)),
                Ok(Err(DialFault::Full)) if self.mark_full(&slot) => continue,
                Ok(Err(fault)) => fault,
                Err(_elapsed) => DialFault::Failed(format!("no answer for {} s", limit.as_secs())),
            };
            return Err(BastionError::Fault(fault));
        }
    }

    /// Acquires a slot on one of the connections.
    async fn slot(
        self: &Arc<Self>,
        connect: &impl Fn() -> Connect,
    ) -> Result<Slot, Arc<ConnectError>> {
        loop {
            let opening = match self.next(connect) {
                Next::Go(slot) => return Ok(slot),
                Next::Wait(opening) => opening,
            };
            if let Err(error) = opening.await {
                // No new connection could be opened, so fall back to an existing one.
                return self.state().least_loaded().ok_or(error);
            }
        }
    }

    fn next(self: &Arc<Self>, connect: &impl Fn() -> Connect) -> Next {
        let mut state = self.state();
        state
            .connections
            .retain(|pooled| pooled.connection.is_alive());
        let has_room = |pooled: &&Arc<PooledConnection>| {
            pooled.streams.load(Ordering::Relaxed) < pooled.capacity.load(Ordering::Relaxed)
        };
        if let Some(pooled) = state.connections.iter().find(has_room) {
            return Next::Go(PooledConnection::take(pooled));
        }
        // Discard an aborted attempt, because its result is stale.
        state.opening.take_if(|opening| opening.peek().is_some());
        let opening = state.opening.get_or_insert_with(|| {
            let (bastion, connecting) = (Arc::clone(self), connect()());
            // Spawn a task so that the attempt continues if the first caller is cancelled.
            let task = tokio::spawn(async move { bastion.open(connecting).await });
            let ended = async move {
                task.await.unwrap_or_else(|error| {
                    let reason = error.to_string();
                    let target = "the bastion".to_owned();
                    Err(Arc::new(ConnectError::Protocol { target, reason }))
                })
            };
            ended.boxed().shared()
        });
        Next::Wait(opening.clone())
    }

    async fn open(
        self: Arc<Self>,
        connecting: BoxFuture<'static, Opened>,
    ) -> Result<(), Arc<ConnectError>> {
        let opened = connecting.await;
        let mut state = self.state();
        state.opening = None;
        let connection = opened.map_err(Arc::new)?;
        state.connections.push(Arc::new(PooledConnection {
            connection,
            streams: AtomicUsize::new(0),
            capacity: AtomicUsize::new(STREAMS_PER_CONNECTION),
        }));
        Ok(())
    }

    /// Marks a connection as full. Returns whether another connection might have capacity.
    fn mark_full(&self, slot: &Slot) -> bool {
        let others = slot
            .pooled
            .streams
            .load(Ordering::Relaxed)
            .saturating_sub(1);
        slot.pooled.capacity.store(others, Ordering::Relaxed);
        // If the bastion refused the connection's only stream, a new connection will not help.
        others > 0
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn least_loaded(&self) -> Option<Slot> {
        let open = self
            .connections
            .iter()
            .filter(|pooled| pooled.connection.is_alive());
        let least = open.min_by_key(|pooled| pooled.streams.load(Ordering::Relaxed));
        least.map(PooledConnection::take)
    }
}

impl PooledConnection {
    /// Takes a slot. The caller must hold the state lock.
    fn take(pooled: &Arc<Self>) -> Slot {
        pooled.streams.fetch_add(1, Ordering::Relaxed);
        Slot {
            pooled: Arc::clone(pooled),
        }
    }
}

/// The reason why a stream through a bastion failed to open.
pub(super) enum BastionError {
    /// The connection to the bastion failed.
    Unreachable(Arc<ConnectError>),
    /// The bastion did not open the stream.
    Fault(DialFault),
}

#[cfg(test)]
mod tests {
    use futures_util::poll;
    use tokio::sync::Notify;

    use super::*;

    #[tokio::test]
    async fn waiters_share_one_attempt_to_an_unreachable_bastion() {
        let bastion = Arc::new(Bastion::default());
        let (tries, shut) = (Arc::new(AtomicUsize::new(0)), Arc::new(Notify::new()));
        let connect = || -> Connect {
            let (tries, shut) = (Arc::clone(&tries), Arc::clone(&shut));
            Box::new(move || {
                tries.fetch_add(1, Ordering::SeqCst);
                async move {
                    shut.notified().await;
                    let target = "bastion:22".to_owned();
                    Err(ConnectError::Refused { target })
                }
                .boxed()
            })
        };
        let mut all: Vec<_> = (0..20).map(|_| Box::pin(bastion.slot(&connect))).collect();
        for waiting in &mut all {
            assert!(poll!(waiting).is_pending());
        }

        shut.notify_one();

        for waiting in all {
            let error = waiting.await.err().unwrap();
            assert!(matches!(*error, ConnectError::Refused { .. }));
        }
        assert_eq!(tries.load(Ordering::SeqCst), 1);
        let mut later = Box::pin(bastion.slot(&connect));
        assert!(poll!(&mut later).is_pending());
        assert_eq!(tries.load(Ordering::SeqCst), 2);
    }
}
