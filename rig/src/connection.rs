//! A connection to one host, whatever its kind: the seam behind which SSH, the local machine and
//! simulated hosts are the same.
//!
//! A connection knows nothing of quoting, privilege or files: it runs one command line, moves
//! bytes, and says honestly how it ended. A lost connection is never an exit status.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
pub use endpoint::{Endpoint, OpenSshEndpoint, SshEndpoint};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::sync::watch;

pub use crate::connect_error::ConnectError;

/// A stream of bytes in both directions.
pub trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// How a remote process ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExitStatus {
    /// It ended by itself, with this status.
    Code(u32),
    /// A signal ended it; its name without `SIG`.
    Signal(String),
}

impl ExitStatus {
    /// Returns whether the process ended with status 0.
    pub fn success(&self) -> bool {
        *self == Self::Code(0)
    }

    /// Returns the status, where it ended by itself.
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
/// Dropping it ends the remote process as far as the protocol can: the streams are closed and the
/// channel with them.
pub struct Process {
    /// Its standard input; shut it down to let the process see the end.
    pub stdin: Box<dyn AsyncWrite + Send + Unpin>,
    /// Its standard output.
    pub stdout: Box<dyn AsyncRead + Send + Unpin>,
    /// Its standard error.
    pub stderr: Box<dyn AsyncRead + Send + Unpin>,
    /// How it ends; resolved once, after both outputs have ended.
    pub exit: futures_util::future::BoxFuture<'static, Result<ExitStatus, ConnectionError>>,
}

/// The size of a terminal, in characters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TerminalSize {
    /// How many there are in a line.
    pub columns: u16,
    /// How many lines there are.
    pub rows: u16,
}

/// The terminal of the user, as a host has to know it.
#[derive(Debug, Clone)]
pub struct Terminal {
    /// What it calls itself (`TERM`).
    pub kind: String,
    /// Its size, and every one after.
    pub size: watch::Receiver<TerminalSize>,
}

/// A process in a terminal.
pub enum Interactive {
    /// The host has made a terminal: what is typed goes in as it is, what comes out is shown as it
    /// is.
    Streams(Process),
    /// A program of this machine that has to be given the terminal of the user itself.
    Program(std::process::Command),
}

/// Why an open connection did not do what it was asked to.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ConnectionError {
    /// The connection broke, or ended without saying how the process did.
    #[error("the connection was lost: {reason}")]
    Lost {
        /// What the protocol said.
        reason: String,
    },
    /// The host refuses to open one more session or channel.
    #[error("the host refused to open a channel: {reason}")]
    ChannelRefused {
        /// What the host said.
        reason: String,
    },
    /// The host could not connect to the wanted address.
    #[error("the host cannot connect to `{target}`: {reason}")]
    DialRefused {
        /// `host:port` of the wanted address.
        target: String,
        /// What the host said.
        reason: String,
    },
    /// The server forwards no connections.
    #[error("the server forwards no connection to `{target}`: {reason}")]
    DialForbidden {
        /// `host:port` of the wanted address.
        target: String,
        /// What the server said.
        reason: String,
    },
    /// The local machine could not start the process.
    #[error("cannot start a process")]
    Spawn(#[source] Arc<std::io::Error>),
    /// Reading or writing failed.
    #[error("cannot exchange data with the host")]
    Io(#[source] Arc<std::io::Error>),
    /// The host lets the user run no more commands.
    #[error("the host does not allow more concurrent commands: {reason}")]
    Quota {
        /// What the host said.
        reason: String,
    },
    /// The command line is longer than the host takes.
    #[error("the command line has {length} characters, and Windows takes {most}")]
    LineTooLong {
        /// How many it has.
        length: usize,
        /// How many there may be.
        most: usize,
    },
    /// The protocol cannot do that.
    #[error("a connection of this kind cannot {what}")]
    Unsupported {
        /// What was wanted.
        what: &'static str,
    },
}

impl ConnectionError {
    /// Returns whether the connection is gone.
    pub fn is_lost(&self) -> bool {
        matches!(self, Self::Lost { .. } | Self::Io(_))
    }

    /// Returns one step that the user can take.
    pub fn hint(&self) -> Option<String> {
        Some(match self {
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
                "see whether the host is up and the network reaches it, then run again; if it breaks at \
                 the same place, look into the log of sshd or WinRM on the host"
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

/// How a connection was made, as far as its kind knows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ConnectionDetails {
    /// What the server calls itself (`SSH-2.0-OpenSSH_for_Windows_9.5`).
    pub server: Option<String>,
    /// `address:port` of the host, once names are resolved.
    pub target: Option<String>,
    /// The user that has logged in.
    pub user: Option<String>,
    /// The hosts on the way there, the first of them first.
    pub through: Vec<String>,
    /// What the server has accepted: a key with its origin, a password.
    pub credential: Option<String>,
    /// The key of the host: kind and fingerprint.
    pub host_key: Option<String>,
    /// Where that key is known from: file and line of known_hosts.
    pub known_by: Option<String>,
}

/// A connection to one host.
#[async_trait]
pub trait Connection: Send + Sync {
    /// Starts a process: `line` is given to the login shell of the host.
    ///
    /// # Errors
    ///
    /// Fails where no channel can be opened; what the process does is told by its exit.
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError>;

    /// Starts a command line, or the login shell, in a terminal.
    ///
    /// # Errors
    ///
    /// Fails where a connection of this kind has no terminals, or the host opens none.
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

    /// Opens a stream to `host:port` as the host itself would.
    ///
    /// # Errors
    ///
    /// Fails where the host cannot reach the address.
    async fn dial(&self, host: &str, port: u16) -> Result<Box<dyn ByteStream>, ConnectionError>;

    /// Returns whether the connection can be used, as far as it is known without a round trip.
    fn is_open(&self) -> bool;

    /// Returns how the connection was made, as far as a connection of this kind knows.
    fn details(&self) -> ConnectionDetails {
        ConnectionDetails::default()
    }

    /// Closes the connection; what runs on it is ended.
    async fn close(&self);
}

/// Why one of the hosts to prepare cannot be connected to.
#[derive(Debug)]
pub struct Unprepared {
    /// Which of the hosts, counted from 0.
    pub index: usize,
    /// Why.
    pub error: ConnectError,
}

/// Makes connections.
#[async_trait]
pub trait Connector: Send + Sync {
    /// Connects once; retrying is the caller's business.
    ///
    /// # Errors
    ///
    /// Fails with a classified error.
    async fn connect(&self, endpoint: &Endpoint) -> Result<Arc<dyn Connection>, ConnectError>;
}
