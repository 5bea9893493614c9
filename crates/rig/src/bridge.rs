//! Opens TCP connections from a host. If the SSH server forbids forwarding, a relay program on the
//! host copies data between its standard streams and a socket.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};

use crate::attached::Attached;
use crate::command::{Command, Effect};
use crate::connection::{ByteStream, ConnectionError};
use crate::error::{CommandError, NOT_FOUND};
use crate::host::Host;

/// The relay script ($1 address, $2 port). Its first line confirms that a relay program exists.
const SCRIPT: &str = include_str!("scripts/bridge.sh");

/// The line that the script prints before it starts relaying.
const READY: &[u8] = b"bridge\n";

/// A TCP connection from a host.
pub struct Dialed {
    pub stream: Box<dyn ByteStream>,
    /// Whether a relay program carries the stream. It occupies one of the host's SSH sessions, so
    /// commands may have to wait until the stream is closed.
    pub is_relayed: bool,
}

impl Host {
    /// Opens a TCP connection from this host to `host:port`.
    ///
    /// Falls back to a relay program on the host if the SSH server forbids forwarding, as hardened
    /// servers do (`AllowTcpForwarding no`).
    pub async fn dial(&self, host: &str, port: u16) -> Result<Dialed, ConnectionError> {
        let connection = self.connection().await.map_err(ConnectionError::Connect)?;
        let (stream, is_relayed) = match connection.dial(host, port).await {
            Err(forbidden @ ConnectionError::DialForbidden { .. }) => {
                (open(self, host, port).await?.ok_or(forbidden)?, true)
            }
            dialed => (dialed?, false),
        };
        Ok(Dialed { stream, is_relayed })
    }
}

/// Connects to an address through a relay program. Returns `None` if the host has no such program.
async fn open(
    host: &Host,
    address: &str,
    port: u16,
) -> Result<Option<Box<dyn ByteStream>>, ConnectionError> {
    let failed = |reason| ConnectionError::DialRefused {
        target: format!("{address}:{port}"),
        reason,
    };
    let convert = |error| match error {
        CommandError::Connect(error) => ConnectionError::Connect(error),
        CommandError::Connection { source, .. } => source,
        error => failed(error.to_string()),
    };
    let command = Command::script(SCRIPT, Effect::Read)
        .args([address, &port.to_string()])
        .title(format!("connect to {address}:{port}"));
    let mut attached = host.attach(command, true).await.map_err(convert)?;
    let mut said = [0; READY.len()];
    match attached.stdout.read_exact(&mut said).await {
        Ok(_) if said == READY => Ok(Some(Box::new(Bridge(attached)))),
        Ok(_) => Err(failed("the relay printed something unexpected".to_owned())),
        // The exit status distinguishes a missing program from a lost connection.
        Err(_) => match attached.ending.wait().await.map_err(convert)? {
            NOT_FOUND => Ok(None),
            status => Err(failed(format!("the relay ended with {status}"))),
        },
    }
}

/// Combines the relay's standard input and output into one stream.
struct Bridge(Attached);

impl AsyncRead for Bridge {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.stdout).poll_read(context, buffer)
    }
}

impl AsyncWrite for Bridge {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0.stdin).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.stdin).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.stdin).poll_shutdown(context)
    }
}
