//! The connection interface, implemented for SSH, WinRM, the local machine and simulated hosts.
//!
//! A connection runs command lines, transfers bytes and reports exit statuses. Quoting, privileges
//! and files are handled by higher layers. A lost connection is never reported as an exit status.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
pub use endpoint::{Endpoint, OpenSshEndpoint, SshEndpoint};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;

pub use crate::connect_error::ConnectError;

/// Shows what a server says while a login is pending, such as the URL for approving it. The default
/// discards the messages. Cheap to clone.
#[derive(Clone, Default)]
pub struct LoginNotices(Option<Arc<dyn Fn(String) + Send + Sync>>);

impl LoginNotices {
    /// A message is shown if the server then stays silent for this long. A legal notice is followed
    /// by an answer at once.
    pub(crate) const DELAY: Duration = Duration::from_secs(2);

    pub fn new(show: impl Fn(String) + Send + Sync + 'static) -> Self {
        Self(Some(Arc::new(show)))
    }

    pub(crate) fn show(&self, target: &str, message: &str) {
        if let Some(show) = &self.0 {
            show(format!("the login to `{target}` is waiting: {message}"));
        }
    }
}

/// A bidirectional byte stream.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// The exit status of a remote process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExitStatus {
    /// The process exited with this code.
    Code(u32),
    /// The process was killed by this signal, named without the `SIG` prefix.
    Signal(String),
}

impl ExitStatus {
    /// Returns whether the process exited with status 0.
    pub fn success(&self) -> bool {
        *self == Self::Code(0)
    }

    /// Returns the exit code, or `None` if the process was killed by a signal.
    pub fn code(&self) -> Option<u32> {
        match self {
            Self::Code(code) => Some(*code),
            Self::Signal(_) => None,
        }
    }
}

impl fmt::Display for ExitStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Code(code) => write!(f, "exit status {code}"),
            Self::Signal(name) => write!(f, "signal {name}"),
        }
    }
}

/// A running remote process.
///
/// Dropping the handle closes the streams and the channel. Depending on the protocol, this may also
/// terminate the process.
pub struct Process {
    /// Standard input. Shut it down to send EOF.
    pub stdin: Box<dyn AsyncWrite + Send + Unpin>,
    pub stdout: Box<dyn AsyncRead + Send + Unpin>,
    pub stderr: Box<dyn AsyncRead + Send + Unpin>,
    /// Resolves to the exit status after both output streams have closed.
    pub exit: futures_util::future::BoxFuture<'static, Result<ExitStatus, ConnectionError>>,
}

/// The size of a terminal, in characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TerminalSize {
    pub columns: u16,
    pub rows: u16,
}

/// The properties of the user's terminal that are forwarded to the host.
#[derive(Debug, Clone)]
pub struct Terminal {
    /// The terminal type (`TERM`).
    pub kind: String,
    /// The current size, updated on each resize.
    pub size: watch::Receiver<TerminalSize>,
}

/// An interactive process.
pub enum Interactive {
    /// The host allocated a terminal. Input and output must be passed through unchanged.
    Streams(Process),
    /// A local program that must inherit the user's terminal.
    Program(std::process::Command),
}

/// An error on an established connection.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ConnectionError {
    /// The connection broke, or closed without an exit status.
    #[error("the connection was lost: {reason}")]
    Lost { reason: String },
    /// The connection had ended, and a new one cannot be opened.
    #[error("cannot connect to the host")]
    Connect(#[source] Arc<ConnectError>),
    /// The host refused to open another session or channel.
    #[error("the host refused to open a channel: {reason}")]
    ChannelRefused { reason: String },
    /// The host could not connect to the requested address.
    #[error("the host cannot connect to `{target}`: {reason}")]
    DialRefused {
        /// The requested address, as `host:port`.
        target: String,
        reason: String,
    },
    /// The server forbids port forwarding.
    #[error("the server does not forward connections to `{target}`: {reason}")]
    DialForbidden {
        /// The requested address, as `host:port`.
        target: String,
        reason: String,
    },
    /// The local machine could not start the process.
    #[error("cannot start a process")]
    Spawn(#[source] Arc<std::io::Error>),
    /// Reading or writing failed.
    #[error("cannot exchange data with the host")]
    Io(#[source] Arc<std::io::Error>),
    /// The user has reached the host's limit on concurrent commands.
    #[error("the host does not allow more concurrent commands: {reason}")]
    Quota { reason: String },
    /// The command line exceeds the host's length limit.
    #[error("the command line has {length} characters, but Windows allows only {most}")]
    LineTooLong {
        length: usize,
        /// The maximum length.
        most: usize,
    },
    /// The protocol does not support the operation.
    #[error("a connection of this kind cannot {what}")]
    Unsupported {
        /// The requested operation.
        what: &'static str,
    },
}

impl ConnectionError {
    /// Returns whether the connection was lost.
    pub fn is_lost(&self) -> bool {
        matches!(self, Self::Lost { .. } | Self::Connect(_) | Self::Io(_))
    }

    /// Returns a suggested fix.
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Connect(error) => return error.hint(),
            Self::ChannelRefused { .. } => {
                "raise `MaxSessions` in sshd_config of the host, and look \
                 for `no-pty` or `restrict` in its authorized_keys"
                    .into()
            }
            Self::DialForbidden { .. } => {
                "install `socat` on the host, or allow it in its sshd_config: `AllowTcpForwarding` and \
                 `PermitOpen`"
                    .into()
            }
            Self::Lost { .. } | Self::Io(_) => {
                "check that the host is up and reachable, then run again; if it fails at the same \
                 point, check the sshd or WinRM log on the host"
                    .into()
            }
            Self::Quota { .. } => {
                "end commands and shells that were left behind with `Restart-Service WinRM` on the host"
                    .into()
            }
            Self::LineTooLong { .. } => "put the text into a file, upload it, and run that".into(),
            Self::DialRefused { .. } | Self::Spawn(_) | Self::Unsupported { .. } => return None,
        })
    }
}

/// Information about an established connection. The available fields depend on the protocol.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConnectionDetails {
    /// The server's identification (`SSH-2.0-OpenSSH_for_Windows_9.5`).
    pub server: Option<String>,
    /// `address:port` of the host, after name resolution.
    pub target: Option<String>,
    /// The IP address of the host, if the connection is direct.
    pub peer: Option<std::net::IpAddr>,
    /// The authenticated user.
    pub user: Option<String>,
    /// The jump hosts, in connection order.
    pub through: Vec<String>,
    /// The accepted credential, such as a password or a key with its source.
    pub credential: Option<String>,
    /// The SHA-256 fingerprint of that key, unless a certificate vouched for it.
    pub login_key: Option<String>,
    /// Type and fingerprint of the host key.
    pub host_key: Option<String>,
    /// File and line of the matching known_hosts entry.
    pub known_by: Option<String>,
}

/// A connection to one host.
#[async_trait]
pub trait Connection: Send + Sync {
    /// Starts a process by passing `line` to the host's login shell.
    ///
    /// Fails if no channel can be opened. A failure of the process itself is reported in its exit
    /// status.
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError>;

    /// Starts a command line, or the login shell, in a terminal.
    ///
    /// Fails if the protocol does not support terminals, or the host refuses to allocate one.
    async fn interact(
        &self,
        line: Option<&str>,
        terminal: &Terminal,
    ) -> Result<Interactive, ConnectionError> {
        let _ = (line, terminal);
        Err(ConnectionError::Unsupported {
            what: "open a terminal",
        })
    }

    /// Opens a TCP connection from the remote host to `host:port`.
    async fn dial(&self, host: &str, port: u16) -> Result<Box<dyn ByteStream>, ConnectionError>;

    /// Returns whether the connection appears usable. Does not contact the host.
    fn is_open(&self) -> bool;

    /// Returns information about the connection.
    fn details(&self) -> ConnectionDetails {
        ConnectionDetails::default()
    }

    /// Closes the connection and terminates its processes.
    async fn close(&self);
}

/// An error found while preparing the connections to a list of hosts.
#[derive(Debug)]
pub struct Unprepared {
    /// Index of the affected host in the list.
    pub index: usize,
    pub error: ConnectError,
}

/// Opens connections to hosts.
#[async_trait]
pub trait Connector: Send + Sync {
    /// Makes one connection attempt. The caller is responsible for retries.
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError>;

    /// Like [`Connector::connect`], but reports what a server says while the login waits for it.
    async fn connect_with_notices(
        &self,
        endpoint: &Endpoint,
        _notices: LoginNotices,
    ) -> Result<Arc<dyn Connection>, ConnectError> {
        self.connect(endpoint).await
    }

    /// Returns whether an attempt to open a TCP connection gets no answer within `limit`. Unlike a
    /// timeout for the whole login, this does not mistake a slow host for a dead one.
    async fn stays_silent(&self, _endpoint: &Endpoint, _limit: Duration) -> bool {
        false
    }

    /// Returns what a connection would go through, as far as this machine knows without connecting.
    async fn intermediaries(&self, endpoint: &Endpoint) -> Vec<Intermediary> {
        Intermediary::configured(endpoint)
    }
}

/// Something between this machine and a host.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Intermediary {
    /// The address of a configured bastion, or the name of a jump host in ssh_config.
    Bastion(String),
    ProxyCommand,
}

impl Intermediary {
    pub(crate) fn configured(endpoint: &Endpoint) -> Vec<Self> {
        let addresses = endpoint.bastions().map(|one| one.address.clone());
        addresses.map(Self::Bastion).collect()
    }

    pub fn name(&self) -> &str {
        match self {
            Self::Bastion(name) => name,
            Self::ProxyCommand => "a ProxyCommand",
        }
    }
}
