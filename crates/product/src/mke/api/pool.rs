//! Reuses connections for repeated reads, which saves an SSH channel and a TLS handshake each.
//!
//! Only requests that are safe to repeat belong here. A GET may not be: downloading a client bundle
//! creates a key. Probes of health and certificates must see what a new client would see.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use rig::Host;
use tokio::time::Instant;

use super::connection::Connection;
use super::{Answer, Api, ApiError, get_request, within};

/// Longer than the interval of any poll, but short: `rig` aborts a stalled download if its SSH
/// connection has another open channel.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

/// The idle connections of a run, newest last. There are at most as many as concurrent reads.
#[derive(Default)]
pub(crate) struct Pool(Mutex<Vec<Idle>>);

struct Idle {
    key: Key,
    connection: Connection,
    expires: Instant,
}

#[derive(PartialEq, Eq)]
struct Key {
    host: String,
    port: u16,
    /// A run has at most one client certificate.
    has_certificate: bool,
}

impl Pool {
    /// Like [`Api::get`], on an idle connection if there is one. If that connection fails or stays
    /// silent for `limit`, the request is repeated on a new one.
    pub(crate) async fn read(
        self: &Arc<Self>,
        api: &Api,
        host: &Host,
        path: &str,
        token: Option<&str>,
        limit: Duration,
    ) -> Result<Answer, ApiError> {
        let key = Key {
            host: host.name().to_owned(),
            port: api.port,
            has_certificate: api.tls.client_auth_cert_resolver.has_certs(),
        };
        let request = api.finish(get_request(path, token), Bytes::new())?;
        let (answer, connection) = if let Some(idle) = self.take(&key)
            && let Ok(answered) = within(limit, idle.send(request.clone())).await
        {
            answered
        } else {
            let exchange = async { Connection::open(api, host).await?.send(request).await };
            within(limit, exchange).await?
        };
        // A server that is shutting down may answer with errors while its successor already listens.
        if let Some(connection) = connection
            && !connection.is_relayed
            && !answer.status.is_server_error()
        {
            self.put(key, connection);
        }
        Ok(answer)
    }

    fn take(&self, key: &Key) -> Option<Connection> {
        let mut idle = self.idle();
        let newest = idle.iter().rposition(|one| one.key == *key)?;
        Some(idle.remove(newest).connection)
    }

    fn put(self: &Arc<Self>, key: Key, connection: Connection) {
        let expires = Instant::now() + IDLE_TIMEOUT;
        self.idle().push(Idle {
            key,
            connection,
            expires,
        });
        let pool = Arc::downgrade(self);
        tokio::spawn(async move {
            tokio::time::sleep_until(expires).await;
            if let Some(pool) = pool.upgrade() {
                pool.idle().retain(|one| one.expires > expires);
            }
        });
    }

    fn idle(&self) -> MutexGuard<'_, Vec<Idle>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
