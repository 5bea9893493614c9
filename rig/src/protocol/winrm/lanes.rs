//! The HTTP connections to one host: as many as there are requests at the same time.
//!
//! A login belongs to its connection, so a request goes only over one that is logged in.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, UNIX_EPOCH};

use endpoint::WinRmEndpoint;
use secrecy::SecretString;
use tokio::time::Instant;
use zeroize::Zeroizing;

use super::lane::{Lane, Refusal};
use super::ntlm::{Account, Binding, Nonces};
use super::soap::{Envelopes, Request};
use super::tls::{self, Expected};
use super::{Shared, WinRmError};
use crate::connection::{ByteStream, ConnectError};
use crate::protocol::target;

/// How long an idle connection is kept. Hosts close idle connections after two minutes.
const KEPT: Duration = Duration::from_secs(60);

/// How the connections to a host log in.
#[derive(Clone)]
pub(super) enum Login {
    Basic(SecretString),
    Ntlm(SecretString),
    Certificate,
}

/// The HTTP connections to one host.
pub(super) struct Lanes {
    shared: Arc<Shared>,
    pub(super) endpoint: WinRmEndpoint,
    login: Login,
    pub(super) target: String,
    envelopes: Envelopes,
    idle: Mutex<Vec<(Lane, Instant)>>,
    /// A request got no answer: the host has to be connected to again.
    is_broken: AtomicBool,
}

impl Lanes {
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

    /// Returns whether every request has got an answer so far.
    pub(super) fn is_whole(&self) -> bool {
        !self.is_broken.load(Ordering::Relaxed)
    }

    /// Returns how long an interrupted command has to end by itself.
    pub(super) fn patience(&self) -> Duration {
        self.shared.timeouts.patience
    }

    /// Closes the idle connections.
    pub(super) fn close(&self) {
        self.is_broken.store(true, Ordering::Relaxed);
        self.kept().clear();
    }

    fn kept(&self) -> std::sync::MutexGuard<'_, Vec<(Lane, Instant)>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Keeps a connection for the next request.
    pub(super) fn keep(&self, lane: Lane) {
        self.kept().push((lane, Instant::now()));
    }

    fn take(&self) -> Option<Lane> {
        let mut idle = self.kept();
        idle.retain(|(_, since)| since.elapsed() < KEPT);
        idle.pop().map(|(lane, _)| lane)
    }

    /// Asks the host, over a connection that is free, or one more.
    pub(super) async fn ask(&self, request: Request<'_>) -> Result<String, Refusal> {
        let times = &self.shared.timeouts;
        let limit = match request {
            Request::Receive { .. } => times.output,
            Request::Signal { .. } | Request::Delete { .. } => times.good_bye,
            Request::Create | Request::Command { .. } | Request::Send { .. } => times.request,
        };
        let message = Zeroizing::new(self.envelopes.write(request, limit));
        loop {
            let kept = self.take();
            let is_new = kept.is_none();
            let mut lane = match kept {
                Some(lane) => lane,
                None => match self.open().await {
                    Ok(lane) => lane,
                    Err(error) => {
                        self.is_broken.store(true, Ordering::Relaxed);
                        return Err(Refusal::Lost(error.to_string()));
                    }
                },
            };
            // If there is no output, the host reports that within the limit.
            let limit = limit + times.slack;
            let asked = tokio::time::timeout(limit, lane.ask(&message)).await;
            let asked = asked.unwrap_or_else(|_elapsed| {
                Err(Refusal::Lost(format!(
                    "no answer for {} s",
                    limit.as_secs()
                )))
            });
            match asked {
                Ok(_) | Err(Refusal::Fault(_)) => self.keep(lane),
                // The host has closed it in the meantime.
                Err(Refusal::NotSent(_)) if !is_new => continue,
                Err(_) => self.is_broken.store(true, Ordering::Relaxed),
            }
            return asked;
        }
    }

    /// Opens one more connection, and logs it in.
    ///
    /// # Errors
    ///
    /// Fails where the host cannot be reached, or refuses the login.
    pub(super) async fn open(&self) -> Result<Lane, ConnectError> {
        let _leave = self.shared.handshakes.anywhere().await;
        let stream = self.shared.dialer.dial(&self.endpoint).await?;
        let limit = self.shared.timeouts.login;
        let late = |stage| WinRmError::NoAnswer {
            target: self.target.clone(),
            stage,
            limit,
        };
        let securing = tokio::time::timeout(limit, self.secure(stream)).await;
        let (mut lane, channel) = securing.map_err(|_elapsed| late("the TLS handshake"))??;
        let user = &self.endpoint.user;
        let password = match &self.login {
            Login::Ntlm(password) => password,
            Login::Basic(password) => {
                lane.use_basic(user, password);
                return Ok(lane);
            }
            Login::Certificate => {
                lane.use_certificate();
                return Ok(lane);
            }
        };
        let turn = self
            .shared
            .accounts
            .turn(user, password, &self.target)
            .await?;
        let account = Account::parse(user, password.clone());
        let service = format!("HTTP/{}", self.endpoint.address);
        let binding = Binding {
            service: &service,
            channel,
        };
        let nonces = self.nonces();
        let login = lane.log_in(&account, binding, &nonces);
        match tokio::time::timeout(limit, login).await {
            Ok(Ok(())) => turn.accepted(),
            Ok(Err(Refusal::Password)) => return Err(turn.refused().await.into()),
            Ok(Err(refusal)) => return Err(self.explain(refusal).into()),
            Err(_elapsed) => return Err(late("the login").into()),
        }
        Ok(lane)
    }

    /// Puts TLS over a stream where it is wanted; returns also what a login is bound to.
    async fn secure(
        &self,
        stream: Box<dyn ByteStream>,
    ) -> Result<(Lane, Option<[u8; 16]>), WinRmError> {
        let broken = |refusal: Refusal| self.explain(refusal);
        if !self.endpoint.use_https {
            let lane = Lane::open(stream, &self.target, true).await;
            return Ok((lane.map_err(broken)?, None));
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
        let lane = Lane::open(Box::new(stream), &self.target, false).await;
        Ok((lane.map_err(broken)?, channel))
    }

    fn nonces(&self) -> Nonces {
        // Windows counts from 1601, in steps of 100 ns.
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

    /// Returns the kinds of logins that launchpad can use in place of the one that was refused.
    fn usable(&self, mut offers: Vec<String>) -> String {
        let other = if self.endpoint.use_ntlm {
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

    /// Converts a refusal to the error of a connection attempt.
    pub(super) fn explain(&self, refusal: Refusal) -> WinRmError {
        let (target, user) = (self.target.clone(), self.endpoint.user.clone());
        match refusal {
            Refusal::NotSent(reason) | Refusal::Lost(reason) => {
                WinRmError::Closed { target, reason }
            }
            Refusal::Login(offers) => WinRmError::LoginKind {
                target,
                kind: if self.endpoint.use_ntlm {
                    "NTLM"
                } else {
                    "basic"
                },
                offers: self.usable(offers),
            },
            Refusal::Password => WinRmError::Login { target, user },
            Refusal::Certificate(reason) => {
                WinRmError::ClientCertificateRejected { target, reason }
            }
            Refusal::Forbidden => WinRmError::AccessDenied {
                target,
                user,
                reason: "it answers 403 Forbidden".to_owned(),
            },
            Refusal::Unencrypted => WinRmError::Unencrypted { target },
            Refusal::Challenge(source) => WinRmError::Challenge { target, source },
            Refusal::Stranger(said) => WinRmError::NotWinRm { target, said },
            Refusal::Fault(fault) => {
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
