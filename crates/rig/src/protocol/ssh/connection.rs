//! An open SSH connection that multiplexes many channels.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use async_trait::async_trait;
use russh::client::{Handle, Msg};
use russh::{Channel, ChannelOpenFailure, Disconnect};
use tokio::sync::oneshot;

use super::channel::{self, ChannelGuard, ChannelResources, Shared};
use super::handshake::Client;
use super::wire::CloseGuard;
use crate::connection::{
    ByteStream, Connection, ConnectionDetails, ConnectionError, Interactive, Process, Terminal,
    TerminalSize,
};
use crate::protocol::target;

/// Timeout for sending the disconnect message.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct SshConnection {
    handle: Arc<Handle<Client>>,
    shared: Arc<Shared>,
    cut: Arc<CloseGuard>,
    stall_timeout: Duration,
    details: ConnectionDetails,
}

/// The reason why a forwarded stream failed to open.
#[derive(Debug)]
pub(super) enum DialFault {
    /// The server does not allow forwarding.
    Forbidden(String),
    /// The server has no resources for another channel.
    Full,
    /// The host cannot connect to the address.
    Failed(String),
    /// The connection to the host is lost.
    Lost(String),
}

/// The type of channel to open.
enum Purpose {
    Session,
    Dial(String, u16),
}

impl SshConnection {
    pub(super) fn new(
        handle: Handle<Client>,
        shared: Arc<Shared>,
        cut: CloseGuard,
        stall_timeout: Duration,
        details: ConnectionDetails,
    ) -> Self {
        Self {
            handle: Arc::new(handle),
            shared,
            cut: Arc::new(cut),
            stall_timeout,
            details,
        }
    }

    /// Records the jump hosts that this connection goes through.
    pub(super) fn with_jump_hosts(mut self, through: Vec<String>) -> Self {
        self.details.through = through;
        self
    }

    /// Opens a stream from the remote host to an address. It holds up to `buffer` unread bytes.
    pub(super) async fn dial_from(
        &self,
        host: &str,
        port: u16,
        buffer: usize,
    ) -> Result<Box<dyn ByteStream>, DialFault> {
        let resources = self.resources();
        let failure = match self.open(Purpose::Dial(host.to_owned(), port)).await {
            Ok(channel) => return Ok(channel::stream(channel, resources, buffer)),
            Err(russh::Error::ChannelOpenFailure(failure)) => failure,
            Err(_disconnected) => return Err(DialFault::Lost(self.shared.lost().to_string())),
        };
        let said = describe(&failure);
        Err(match failure {
            ChannelOpenFailure::AdministrativelyProhibited
            | ChannelOpenFailure::UnknownChannelType => DialFault::Forbidden(said),
            ChannelOpenFailure::ResourceShortage => DialFault::Full,
            ChannelOpenFailure::ConnectFailed | ChannelOpenFailure::Other { .. } => {
                DialFault::Failed(said)
            }
        })
    }

    /// Returns whether the connection appears to be open, without a round trip.
    pub(super) fn is_alive(&self) -> bool {
        !self.shared.closed.load(Ordering::Acquire) && !self.handle.is_closed()
    }

    fn resources(&self) -> ChannelResources {
        ChannelResources {
            counted: ChannelGuard::new(Arc::clone(&self.shared)),
            cut: Arc::clone(&self.cut),
            stall_timeout: self.stall_timeout,
        }
    }

    /// Opens a channel for a process.
    async fn session(&self) -> Result<Channel<Msg>, ConnectionError> {
        match self.open(Purpose::Session).await {
            Ok(channel) => Ok(channel),
            Err(russh::Error::ChannelOpenFailure(failure)) => {
                Err(ConnectionError::ChannelRefused {
                    reason: describe(&failure),
                })
            }
            Err(_disconnected) => Err(self.shared.lost()),
        }
    }

    /// Opens a channel. If the caller is cancelled, the channel is closed as soon as it opens,
    /// because a leaked session would count against the server's limit.
    async fn open(&self, purpose: Purpose) -> Result<Channel<Msg>, russh::Error> {
        let handle = Arc::clone(&self.handle);
        let (give, take) = oneshot::channel();
        tokio::spawn(async move {
            let opened = match purpose {
                Purpose::Session => handle.channel_open_session().await,
                Purpose::Dial(host, port) => {
                    handle
                        .channel_open_direct_tcpip(host, u32::from(port), "127.0.0.1", 0)
                        .await
                }
            };
            if let Err(Ok(channel)) = give.send(opened) {
                // Best effort: the connection may be gone.
                let _ = channel.close().await;
            }
        });
        take.await.unwrap_or(Err(russh::Error::Disconnect))
    }
}

#[async_trait]
impl Connection for SshConnection {
    async fn exec(&self, line: &str) -> Result<Process, ConnectionError> {
        let resources = self.resources();
        let channel = self.session().await?;
        // Do not wait for the reply, which would add a round trip to every command.
        if channel.exec(true, line).await.is_err() {
            return Err(self.shared.lost());
        }
        Ok(channel::process(channel, resources, None))
    }

    async fn interact(
        &self,
        line: Option<&str>,
        terminal: &Terminal,
    ) -> Result<Interactive, ConnectionError> {
        let resources = self.resources();
        let channel = self.session().await?;
        let mut sizes = terminal.size.clone();
        let TerminalSize { columns, rows } = *sizes.borrow_and_update();
        let (columns, rows) = (u32::from(columns), u32::from(rows));
        let opened = async {
            channel
                .request_pty(true, &terminal.kind, columns, rows, 0, 0, &[])
                .await?;
            match line {
                Some(line) => channel.exec(true, line).await,
                None => channel.request_shell(true).await,
            }
        };
        if opened.await.is_err() {
            return Err(self.shared.lost());
        }
        let process = channel::process(channel, resources, Some(sizes));
        Ok(Interactive::Streams(process))
    }

    async fn dial(&self, host: &str, port: u16) -> Result<Box<dyn ByteStream>, ConnectionError> {
        let refused = |reason| ConnectionError::DialRefused {
            target: target(host, port),
            reason,
        };
        self.dial_from(host, port, channel::OUTPUT_BUFFER)
            .await
            .map_err(|fault| match fault {
                DialFault::Forbidden(reason) => ConnectionError::DialForbidden {
                    target: target(host, port),
                    reason,
                },
                DialFault::Failed(said) => refused(said),
                DialFault::Full => refused("it is out of resources".to_owned()),
                DialFault::Lost(_) => self.shared.lost(),
            })
    }

    fn is_open(&self) -> bool {
        self.is_alive()
    }

    fn details(&self) -> ConnectionDetails {
        self.details.clone()
    }

    async fn close(&self) {
        self.shared.ended("it was closed locally".to_owned());
        let disconnect = self.handle.disconnect(Disconnect::ByApplication, "", "");
        // Ignore errors: the stream is closed anyway when the last channel is dropped.
        let _ = tokio::time::timeout(DISCONNECT_TIMEOUT, disconnect).await;
    }
}

fn describe(failure: &ChannelOpenFailure) -> String {
    match failure {
        ChannelOpenFailure::AdministrativelyProhibited => "it is not allowed".to_owned(),
        ChannelOpenFailure::ConnectFailed => "connecting failed".to_owned(),
        ChannelOpenFailure::UnknownChannelType => {
            "it does not support this channel type".to_owned()
        }
        ChannelOpenFailure::ResourceShortage => "it is out of resources".to_owned(),
        ChannelOpenFailure::Other { code, reason } => format!("{reason} (code {code})"),
    }
}
