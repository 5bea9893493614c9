//! Limits the number of concurrent unauthenticated connections, in total and per server.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

/// A concurrency limiter for handshakes.
pub(super) struct Handshakes {
    all: Arc<Semaphore>,
    per_server: usize,
    servers: Mutex<HashMap<String, Arc<Semaphore>>>,
}

/// Permission to perform one handshake. Released on drop.
pub(super) struct HandshakePermit {
    _on_server: Option<OwnedSemaphorePermit>,
    _total: Option<OwnedSemaphorePermit>,
}

impl Handshakes {
    pub(super) fn new(all: usize, per_server: usize) -> Self {
        Self {
            all: Arc::new(Semaphore::new(all.max(1))),
            per_server: per_server.max(1),
            servers: Mutex::default(),
        }
    }

    /// Acquires a permit that counts against both the total limit and the limit for `server`.
    pub(super) async fn with(&self, server: &str) -> HandshakePermit {
        let of_server = {
            let mut servers = self.servers.lock().unwrap_or_else(PoisonError::into_inner);
            let of_server = servers.entry(server.to_owned());
            Arc::clone(of_server.or_insert_with(|| Arc::new(Semaphore::new(self.per_server))))
        };
        // Neither semaphore is ever closed. Acquire the server's permit first, so that waiting for
        // it does not block connections to other servers.
        let on_server = of_server.acquire_owned().await.ok();
        HandshakePermit {
            _on_server: on_server,
            ..self.anywhere().await
        }
    }

    /// Acquires a permit that counts against the total limit only.
    pub(super) async fn anywhere(&self) -> HandshakePermit {
        HandshakePermit {
            _on_server: None,
            _total: Arc::clone(&self.all).acquire_owned().await.ok(),
        }
    }
}
