//! Opens connections to a healthy manager, or else to a reachable one.
//!
//! The manager of the previous connection is tried first, and the others only if it is unhealthy or
//! slow. Health is probed on demand, so an idle tunnel sends no requests.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use phase::Failure;
use rig::connection::ByteStream;
use rig::{ConnectionError, Dialed, Endpoint, Host};
use tokio::sync::{Mutex, mpsc};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use crate::mke::api::handshake::is_healthy;
use crate::run::connect::unreachable;
use crate::run::failure::Classify as _;

/// How long a preferred manager may delay a connection. kubectl gives up after 10 s.
const HEAD_START: Duration = Duration::from_secs(2);
const PING_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the result of a ping is reused.
const HEALTH_LIFETIME: Duration = Duration::from_secs(2);
/// Timeout for reaching a port, including a new SSH login.
const DIAL_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum number of connections of the built-in SSH client to a manager. It cannot pause a single
/// channel, so on a shared connection, `docker save | docker load` would block itself.
const MAX_LOGINS: usize = 8;

/// The managers of a cluster. Lost SSH connections are opened again when they are needed.
pub struct Managers {
    all: Vec<Arc<Manager>>,
    /// The index of the manager that took the previous connection.
    current: AtomicUsize,
    /// An attempt continues after another has won, so that a slow login is ready the next time.
    attempts: Mutex<JoinSet<()>>,
}

/// An open connection to a port of a manager.
pub struct Route {
    pub stream: Box<dyn ByteStream>,
    /// Counts as a user of its SSH connection, so keep it as long as the stream.
    pub host: Arc<Host>,
    pub is_healthy: bool,
}

struct Manager {
    /// A handle for each SSH connection. They connect on first use.
    handles: Mutex<Vec<Arc<Host>>>,
    mke_port: u16,
    /// The time and the result of the last ping.
    health: Mutex<Option<(Instant, bool)>>,
}

impl Managers {
    /// `handle` returns a new handle for the manager with this index in `endpoints`.
    pub fn new<'e>(
        endpoints: impl Iterator<Item = &'e Endpoint>,
        handle: impl Fn(usize) -> Host,
        mke_port: u16,
    ) -> Self {
        let all = endpoints.enumerate().map(|(index, endpoint)| {
            let logins = match endpoint {
                Endpoint::Ssh(_) => MAX_LOGINS,
                _ => 1,
            };
            let handles = Mutex::new((0..logins).map(|_| Arc::new(handle(index))).collect());
            Arc::new(Manager {
                handles,
                mke_port,
                health: Mutex::default(),
            })
        });
        Self {
            all: all.collect(),
            current: AtomicUsize::new(0),
            attempts: Mutex::default(),
        }
    }

    /// Connects to a port of the best manager, or returns the failure of each.
    pub async fn dial(&self, port: u16) -> Result<Route, Vec<Failure>> {
        let (count, first) = (self.all.len(), self.current.load(Ordering::Relaxed));
        let mut untried = (first..count).chain(0..first);
        let (sender, mut results) = mpsc::unbounded_channel();
        let (mut best, mut failures) = (None, Vec::new());
        let (mut batch, mut answers) = (1, 0);
        while answers < count {
            for index in untried.by_ref().take(batch) {
                let (manager, sender) = (Arc::clone(&self.all[index]), sender.clone());
                // The receiver is gone if another manager was chosen.
                let attempt = async move { drop(sender.send((index, manager.dial(port).await))) };
                self.start(attempt).await;
            }
            batch = count;
            match timeout(HEAD_START, results.recv()).await.ok().flatten() {
                Some((index, Ok(route))) if route.is_healthy => {
                    best = Some((index, route));
                    break;
                }
                Some((index, Ok(route))) => best = best.or(Some((index, route))),
                Some((_, Err(failure))) => failures.push(failure),
                None if best.is_some() => break,
                None => continue,
            }
            answers += 1;
        }
        failures.sort_by(|one, other| one.host.cmp(&other.host));
        let (index, route) = best.ok_or(failures)?;
        self.current.store(index, Ordering::Relaxed);
        Ok(route)
    }

    /// Closes all connections.
    pub async fn close(&self) {
        self.attempts.lock().await.shutdown().await;
        join_all(self.all.iter().map(|manager| manager.close())).await;
    }

    async fn start(&self, attempt: impl Future<Output = ()> + Send + 'static) {
        let mut attempts = self.attempts.lock().await;
        while attempts.try_join_next().is_some() {}
        attempts.spawn(attempt);
    }
}

impl Manager {
    async fn dial(&self, port: u16) -> Result<Route, Failure> {
        let mut host = self.least_used().await;
        let failure = match timeout(DIAL_TIMEOUT, self.open(&mut host, port)).await {
            Ok(Ok(Dialed { stream, .. })) => {
                let is_healthy = self.is_healthy(&host).await;
                return Ok(Route {
                    stream,
                    host,
                    is_healthy,
                });
            }
            Ok(Err(ConnectionError::Connect(error))) => unreachable(&error),
            Ok(Err(error)) => error.failure(),
            Err(_elapsed) => Failure::new(format!("no answer within {} s", DIAL_TIMEOUT.as_secs())),
        };
        Err(failure.on_host(host.name()))
    }

    async fn least_used(&self) -> Arc<Host> {
        let handles = self.handles.lock().await;
        let found = handles.iter().min_by_key(|host| Arc::strong_count(host));
        Arc::clone(found.unwrap_or(&handles[0]))
    }

    /// Shares the first connection if a further login is refused, as with an expired SSH certificate.
    async fn open(&self, host: &mut Arc<Host>, port: u16) -> Result<Dialed, ConnectionError> {
        let dialed = host.dial("127.0.0.1", port).await;
        let is_refused =
            matches!(&dialed, Err(ConnectionError::Connect(error)) if !error.is_transient());
        let mut handles = self.handles.lock().await;
        if !is_refused || Arc::ptr_eq(host, &handles[0]) {
            return dialed;
        }
        // Repeated failures could lock the account.
        handles.truncate(1);
        *host = Arc::clone(&handles[0]);
        drop(handles);
        host.dial("127.0.0.1", port).await
    }

    async fn close(&self) {
        let handles = self.handles.lock().await.clone();
        join_all(handles.iter().map(|host| host.close())).await;
    }

    async fn is_healthy(&self, host: &Host) -> bool {
        let mut health = self.health.lock().await;
        if let Some((_, known)) = health.filter(|(time, _)| time.elapsed() < HEALTH_LIFETIME) {
            return known;
        }
        let found = is_healthy(host, self.mke_port, PING_TIMEOUT).await;
        *health = Some((Instant::now(), found));
        found
    }
}
