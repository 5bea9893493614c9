//! The SSH handshake, up to and including host key verification.

use std::io;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use russh::client::{self, DisconnectReason, Handle, Session};
use russh::keys::{PublicKey, PublicKeyOrCertificate};
use tokio_util::io::InspectReader;

use super::algorithms::Algorithms;
use super::channel::Shared;
use super::host_key::{Accepted, HostKeyCheck};
use super::wire::{CloseGuard, Wire};
use crate::connect_error::{server_message, server_request};
use crate::connection::{ByteStream, ConnectError};
use crate::observer::printable;

/// Maximum number of queued messages per channel. Each message holds at most 32 KiB.
const CHANNEL_MESSAGES: usize = 32;
/// Maximum length of the stored banner.
const MAX_BANNER_LEN: usize = 256;
/// Messages that sshd sends instead of its version string when it throttles new connections.
const BUSY: [&str; 2] = ["Exceeded MaxStartups", "Not allowed at this time"];

#[derive(Debug, thiserror::Error)]
pub(super) enum Failure {
    #[error(transparent)]
    Protocol(#[from] russh::Error),
    #[error(transparent)]
    HostKey(Box<ConnectError>),
}

/// The russh client handler.
pub(super) struct Client {
    check: HostKeyCheck,
    /// The first accepted host key. Later key exchanges must identify the same host.
    accepted: Arc<OnceLock<Accepted>>,
    shared: Arc<Shared>,
    is_proxied: bool,
}

impl client::Handler for Client {
    type Error = Failure;

    async fn check_server_key(
        &mut self,
        key: &PublicKeyOrCertificate,
    ) -> Result<bool, Self::Error> {
        let accepted = self
            .check
            .verify(key)
            .map_err(|error| Failure::HostKey(Box::new(error)))?;
        self.accepted.get_or_init(|| accepted);
        Ok(true)
    }

    /// PAM's reason for denying an account arrives as a banner, and so does a request to approve
    /// the login.
    async fn auth_banner(&mut self, banner: &str, _: &mut Session) -> Result<(), Self::Error> {
        if let Some(message) = server_message(banner) {
            self.shared.set_login_message(message);
            let request = server_request(banner);
            self.shared.pending_message.send_replace(request);
        }
        Ok(())
    }

    /// After login, sshd announces its host keys and sends nothing more until that packet is
    /// acknowledged. A bastion with no data to send delays the TCP ACK by 40 ms (see
    /// [`super::quick_ack`]), so send a keep-alive to trigger the ACK.
    async fn openssh_ext_host_keys_announced(
        &mut self,
        _: Vec<PublicKey>,
        session: &mut Session,
    ) -> Result<(), Self::Error> {
        if self.is_proxied {
            session.send_keepalive(true)?;
        }
        Ok(())
    }

    async fn disconnected(
        &mut self,
        reason: DisconnectReason<Self::Error>,
    ) -> Result<(), Self::Error> {
        let text = match &reason {
            DisconnectReason::ReceivedDisconnect(info) => {
                format!("the host ended it: {}", info.message.trim())
            }
            DisconnectReason::Error(Failure::Protocol(error)) => explain(error),
            DisconnectReason::Error(error @ Failure::HostKey(_)) => error.to_string(),
        };
        self.shared.ended(text);
        Ok(())
    }
}

/// A connection with a verified host key, before user authentication.
pub(super) struct Handshake {
    pub(super) handle: Handle<Client>,
    pub(super) shared: Arc<Shared>,
    pub(super) cut: CloseGuard,
    pub(super) host_key: Option<Accepted>,
    /// The server's version string.
    pub(super) server: Option<String>,
}

/// Options for the handshake.
pub(super) struct HandshakeOptions<'a> {
    pub(super) target: &'a str,
    pub(super) algorithms: &'a Algorithms,
    /// Timeout for the handshake.
    pub(super) limit: Duration,
    /// The keep-alive interval, or `None` to disable keep-alives.
    pub(super) keep_alive: Option<Duration>,
    /// Maximum number of unanswered keep-alives.
    pub(super) missed: u32,
    /// Timeout for a write that makes no progress.
    pub(super) write_timeout: Duration,
    /// Whether the TCP connection to the server is made by a bastion or proxy.
    pub(super) is_proxied: bool,
}

/// Performs the key exchange over `stream` and verifies the host key.
pub(super) async fn greet(
    stream: Box<dyn ByteStream>,
    check: HostKeyCheck,
    options: &HandshakeOptions<'_>,
) -> Result<Handshake, ConnectError> {
    let received = BannerBuffer::default();
    let listening = received.clone();
    let stream = InspectReader::new(stream, move |bytes: &[u8]| listening.add(bytes));
    let (wire, cut) = Wire::new(stream, options.write_timeout);
    let shared = Arc::new(Shared::default());
    let mut config = client::Config::default();
    config.preferred = options.algorithms.preferred(check.kinds());
    config.keepalive_interval = options.keep_alive;
    config.keepalive_max = options.missed as usize;
    config.channel_buffer_size = CHANNEL_MESSAGES;

    let accepted = Arc::new(OnceLock::new());
    let client = Client {
        check,
        accepted: Arc::clone(&accepted),
        shared: Arc::clone(&shared),
        is_proxied: options.is_proxied,
    };
    let speaking = client::connect_stream(Arc::new(config), wire, client);
    let target = options.target.to_owned();
    let limit = options.limit;
    match tokio::time::timeout(limit, speaking).await {
        Ok(Ok(handle)) => Ok(Handshake {
            handle,
            shared,
            cut,
            host_key: accepted.get().cloned(),
            server: received.server(),
        }),
        Ok(Err(Failure::HostKey(error))) => Err(*error),
        Ok(Err(Failure::Protocol(error))) => Err(classify(error, target, &received, &shared)),
        Err(_elapsed) => Err(match received.first() {
            Some(banner) if banner.is_ssh => ConnectError::TimedOut {
                target,
                stage: "the SSH handshake",
                limit,
            },
            Some(banner) => ConnectError::NotSsh {
                target,
                said: banner.text,
            },
            None => ConnectError::NoBanner { target, limit },
        }),
    }
}

fn classify(
    error: russh::Error,
    target: String,
    received: &BannerBuffer,
    shared: &Shared,
) -> ConnectError {
    if let russh::Error::NoCommonAlgo { kind, ours, theirs } = error {
        return ConnectError::NoCommonAlgorithm {
            target,
            what: kind_of(&kind),
            ours,
            theirs,
        };
    }
    let first = received.first().filter(|banner| !banner.is_ssh);
    match first {
        Some(banner) if BUSY.iter().any(|busy| banner.text.starts_with(busy)) => {
            let reason = format!("it says `{}`", banner.text);
            ConnectError::ResetBeforeAuth { target, reason }
        }
        Some(banner) => ConnectError::NotSsh {
            target,
            said: banner.text,
        },
        None if was_closed(&error) => ConnectError::ResetBeforeAuth {
            target,
            reason: shared.reason().unwrap_or_else(|| explain(&error)),
        },
        None => ConnectError::Protocol {
            target,
            reason: explain(&error),
        },
    }
}

fn kind_of(kind: &russh::AlgorithmKind) -> &'static str {
    match kind {
        russh::AlgorithmKind::Kex => "key exchange",
        russh::AlgorithmKind::Key => "host key",
        russh::AlgorithmKind::Cipher => "cipher",
        russh::AlgorithmKind::Mac => "MAC",
        russh::AlgorithmKind::Compression => "compression",
    }
}

/// The first bytes received from the server.
#[derive(Clone, Default)]
struct BannerBuffer(Arc<Mutex<Vec<u8>>>);

/// The server's parsed banner.
struct Banner {
    /// Whether the banner contains an SSH version string.
    is_ssh: bool,
    /// The first non-empty line, sanitized for display.
    text: String,
}

impl BannerBuffer {
    fn add(&self, bytes: &[u8]) {
        let mut received = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let room = MAX_BANNER_LEN.saturating_sub(received.len());
        received.extend_from_slice(&bytes[..bytes.len().min(room)]);
    }

    /// Returns the server's version string.
    fn server(&self) -> Option<String> {
        let received = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let text = String::from_utf8_lossy(&received);
        let line = text.lines().find(|line| line.starts_with("SSH-"));
        line.map(printable)
    }

    fn first(&self) -> Option<Banner> {
        let received = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if received.is_empty() {
            return None;
        }
        let text = String::from_utf8_lossy(&received);
        // Other lines may precede the version string.
        let is_ssh = text.lines().any(|line| line.starts_with("SSH-"));
        let line = text.lines().find(|line| !line.trim().is_empty());
        let shown = printable(line.unwrap_or_default());
        Some(Banner {
            is_ssh,
            text: shown.chars().take(80).collect(),
        })
    }
}

fn was_closed(error: &russh::Error) -> bool {
    match error {
        russh::Error::Disconnect | russh::Error::HUP => true,
        russh::Error::IO(error) => matches!(
            error.kind(),
            io::ErrorKind::ConnectionReset
                | io::ErrorKind::ConnectionAborted
                | io::ErrorKind::BrokenPipe
                | io::ErrorKind::UnexpectedEof
        ),
        _ => false,
    }
}

fn explain(error: &russh::Error) -> String {
    match error {
        russh::Error::Disconnect | russh::Error::HUP => {
            "it closed the connection without a message".to_owned()
        }
        russh::Error::KeepaliveTimeout => "the host stopped responding".to_owned(),
        other => other.to_string(),
    }
}
