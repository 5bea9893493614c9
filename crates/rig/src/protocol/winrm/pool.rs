//! The pool of HTTP connections to one host, with one connection per concurrent request.
//!
//! Authentication is per connection, so each connection must log in before sending requests.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use endpoint::WinRmEndpoint;
use secrecy::SecretString;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::http::{HttpConnection, RequestError};
use super::ntlm::{Account, Binding, Nonces};
use super::soap::{Envelopes, Request};
use super::tls::{self, Expected};
use super::{Shared, WinRmError};
use crate::connection::{ByteStream, ConnectError};
use crate::protocol::target;

/// Idle timeout for pooled connections. Hosts close idle connections after two minutes.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// The authentication method for a host.
#[derive(Clone)]
pub(super) enum Login {
    Basic(SecretString),
    Ntlm(SecretString),
    Certificate,
}

/// The pool of HTTP connections to one host.
pub(super) struct Pool {
    shared: Arc<Shared>,
    pub(super) endpoint: WinRmEndpoint,
    login: Login,
    pub(super) target: String,
    envelopes: Envelopes,
    idle: Mutex<Vec<(HttpConnection, Instant)>>,
    /// Set when a request gets no response. The caller must then reconnect.
    is_broken: AtomicBool,
}

impl Pool {
    pub(super) fn new(shared: Arc<Shared>, endpoint: &WinRmEndpoint, login: Login) -> Self {
        let target = target(&endpoint.address, endpoint.port);
        let scheme = if endpoint.use_https { "https" } else { "http" };
        Self {
            shared,
            endpoint: endpoint.clone(),
            login,
            envelopes: Envelopes::new(format!("{scheme}://{target}/wsman")),
            target,
            idle: Mutex::default(),
            is_broken: AtomicBool::new(false),
        }
    }

    /// Returns whether all requests so far have received a response.
    pub(super) fn is_healthy(&self) -> bool {
        !self.is_broken.load(Ordering::Relaxed)
    }

    /// Returns the grace period for an interrupted command to exit.
    pub(super) fn interrupt_grace(&self) -> Duration {
        self.shared.timeouts.interrupt_grace
    }

    /// Closes the idle connections.
    pub(super) fn close(&self) {
        self.is_broken.store(true, Ordering::Relaxed);
        self.kept().clear();
    }

    fn kept(&self) -> std::sync::MutexGuard<'_, Vec<(HttpConnection, Instant)>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a connection to the pool.
    pub(super) fn keep(&self, connection: HttpConnection) {
        self.kept().push((connection, Instant::now()));
    }

    fn take(&self) -> Option<HttpConnection> {
        let mut idle = self.kept();
        idle.retain(|(_, since)| since.elapsed() < IDLE_TIMEOUT);
        idle.pop().map(|(connection, _)| connection)
    }

    /// Sends a request over an idle connection, or opens a new connection if none is idle.
    pub(super) async fn send(&self, request: Request<'_>) -> Result<String, RequestError> {
        let times = &self.shared.timeouts;
        let limit = match request {
            Request::Receive { .. } => times.output,
            Request::Signal { .. } | Request::Delete { .. } => times.cleanup,
            Request::Create | Request::Command { .. } | Request::Send { .. } => times.request,
        };
        let message = Zeroizing::new(self.envelopes.write(request, limit));
        loop {
            let kept = self.take();
            let is_new = kept.is_none();
            let mut connection = match kept {
                Some(connection) => connection,
                None => match self.open().await {
                    Ok(connection) => connection,
                    Err(error) => {
                        self.is_broken.store(true, Ordering::Relaxed);
                        return Err(RequestError::Lost(error.to_string()));
                    }
                },
            };
            // The host responds within the operation timeout, even if there is no output.
            let limit = limit + times.slack;
            let result = tokio::time::timeout(limit, connection.send(&message)).await;
            let result = result.unwrap_or_else(|_elapsed| {
                Err(RequestError::Lost(format!(
                    "no answer for {} s",
                    limit.as_secs()
                )))
            });
            match result {
                Ok(_) | Err(RequestError::Fault(_)) => self.keep(connection),
                // The host closed the idle connection, so try another.
                Err(RequestError::NotSent(_)) if !is_new => continue,
                Err(_) => self.is_broken.store(true, Ordering::Relaxed),
            }
            return result;
        }
    }

    fn late(&self, stage: &'static str) -> WinRmError {
        WinRmError::NoAnswer {
            target: self.target.clone(),
            stage,
            limit: self.shared.timeouts.login,
        }
    }

    /// Opens a connection without a login. Also returns the channel binding for NTLM.
    async fn dial(&self) -> Result<(HttpConnection, Option<[u8; 16]>), ConnectError> {
        let stream = self.shared.dialer.dial(&self.endpoint).await?;
        let securing = tokio::time::timeout(self.shared.timeouts.login, self.secure(stream)).await;
        Ok(securing.map_err(|_elapsed| self.late("the TLS handshake"))??)
    }

    /// Fails unless the host offers basic authentication. A host may close the connection after this answer.
    pub(super) async fn require_basic(&self) -> Result<(), ConnectError> {
        let _handshake = self.shared.handshakes.anywhere().await;
        let (mut connection, _) = self.dial().await?;
        let asked =
            tokio::time::timeout(self.shared.timeouts.login, connection.require_basic()).await;
        let offered = asked.map_err(|_elapsed| self.late("the login"))?;
        Ok(offered.map_err(|failure| self.explain(failure))?)
    }

    /// Opens and authenticates a new connection.
    pub(super) async fn open(&self) -> Result<HttpConnection, ConnectError> {
        let _handshake = self.shared.handshakes.anywhere().await;
        let (mut connection, channel) = self.dial().await?;
        let user = &self.endpoint.user;
        let password = match &self.login {
            Login::Ntlm(password) => password,
            Login::Basic(password) => {
                connection.use_basic(user, password);
                return Ok(connection);
            }
            Login::Certificate => {
                connection.use_certificate();
                return Ok(connection);
            }
        };
        let permit = self
            .shared
            .accounts
            .permit(user, password, &self.target)
            .await?;
        let account = Account::parse(user, password.clone());
        let service = format!("HTTP/{}", self.endpoint.address);
        let binding = Binding {
            service: &service,
            channel,
        };
        let nonces = self.nonces();
        let login = connection.log_in(&account, binding, &nonces);
        match tokio::time::timeout(self.shared.timeouts.login, login).await {
            Ok(Ok(())) => permit.accepted(),
            Ok(Err(RequestError::Password)) => return Err(permit.refused().await.into()),
            Ok(Err(failure)) => return Err(self.explain(failure).into()),
            Err(_elapsed) => return Err(self.late("the login").into()),
        }
        Ok(connection)
    }

    /// Starts HTTP on a stream, over TLS if configured. Also returns the channel binding for NTLM.
    async fn secure(
        &self,
        stream: Box<dyn ByteStream>,
    ) -> Result<(HttpConnection, Option<[u8; 16]>), WinRmError> {
        let broken = |failure: RequestError| self.explain(failure);
        if !self.endpoint.use_https {
            let connection = HttpConnection::open(stream, &self.target, true).await;
            return Ok((connection.map_err(broken)?, None));
        }
        let tls = &self.endpoint.tls;
        let expected = Expected {
            target: &self.target,
            address: &self.endpoint.address,
            port: self.endpoint.port,
            tls,
        };
        let settings = self.shared.trust.settings(tls)?;
        let stream = tls::encrypt(stream, &settings, &expected).await?;
        let certificates = stream.get_ref().1.peer_certificates();
        let channel = certificates.and_then(<[_]>::first).map(tls::binding);
        let connection = HttpConnection::open(Box::new(stream), &self.target, false).await;
        Ok((connection.map_err(broken)?, channel))
    }

    fn nonces(&self) -> Nonces {
        // Windows time counts 100 ns intervals since 1601.
        const EPOCH: u128 = 116_444_736_000_000_000;
        let now = (self.shared.clock)()
            .duration_since(UNIX_EPOCH)
            .unwrap_or_default();
        Nonces {
            client_challenge: rand::random(),
            session_key: Zeroizing::new(rand::random()),
            time: u64::try_from(EPOCH + now.as_nanos() / 100).unwrap_or_default(),
        }
    }

    /// Lists the schemes in `offers` that launchpad supports as alternatives to the rejected one.
    fn usable(&self, mut offers: Vec<String>) -> String {
        let other = if matches!(self.login, Login::Ntlm(_)) {
            "Basic"
        } else {
            "Negotiate"
        };
        offers.retain(|kind| kind.eq_ignore_ascii_case(other));
        match offers.as_slice() {
            [] => "nothing else that launchpad supports".to_owned(),
            offers => offers.join(", "),
        }
    }

    /// Converts a failed request into a connection error.
    pub(super) fn explain(&self, failure: RequestError) -> WinRmError {
        let (target, user) = (self.target.clone(), self.endpoint.user.clone());
        match failure {
            RequestError::NotSent(reason) | RequestError::Lost(reason) => {
                WinRmError::Closed { target, reason }
            }
            RequestError::Login(offers) => WinRmError::LoginKind {
                target,
                kind: if matches!(self.login, Login::Ntlm(_)) {
                    "NTLM"
                } else {
                    "basic"
                },
                offers: self.usable(offers),
            },
            RequestError::Password => WinRmError::Login { target, user },
            RequestError::Certificate(reason) => {
                WinRmError::ClientCertificateRejected { target, reason }
            }
            RequestError::Forbidden => WinRmError::AccessDenied {
                target,
                user,
                reason: "it answers 403 Forbidden".to_owned(),
            },
            RequestError::Unencrypted => WinRmError::Unencrypted { target },
            RequestError::Challenge(source) => WinRmError::Challenge { target, source },
            RequestError::NotWinRm(said) => WinRmError::NotWinRm { target, said },
            RequestError::Fault(fault) => {
                let reason = fault.to_string();
                if fault.is_quota() {
                    WinRmError::Quota {
                        target,
                        user,
                        reason,
                    }
                } else if fault.is_access_denied() {
                    WinRmError::AccessDenied {
                        target,
                        user,
                        reason,
                    }
                } else {
                    WinRmError::Refused { target, reason }
                }
            }
        }
    }
}
