//! Exposes an SSH channel as streams with bounded buffers.
//!
//! russh dispatches the messages of all channels from one loop, so an unread channel blocks the
//! others. Each channel therefore has a task that drains its messages into a bounded buffer.

use std::convert::Infallible;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;
use russh::client::Msg;
use russh::{Channel, ChannelMsg, ChannelReadHalf, ChannelWriteHalf, Sig};
use tokio::io::{
    AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, DuplexStream, ReadBuf,
};
use tokio::sync::{mpsc, oneshot, watch};

use super::wire::CloseGuard;
use crate::connection::{ByteStream, ConnectionError, ExitStatus, Process, TerminalSize};
use crate::protocol::held::Held;

/// Buffer size for unread data on each output stream.
pub(super) const OUTPUT_BUFFER: usize = 256 << 10;
/// Limit for unread data of an SSH connection inside a channel. russh does not read while it writes,
/// so a full buffer would block the window adjustment that the write waits for. The buffer grows on
/// demand, and the inner connection's flow control limits it to 2 MiB for each busy channel.
pub(super) const NESTED_BUFFER: usize = 64 << 20;
/// Buffer size for input. Writes block once the server's window and this buffer are full.
const INPUT_BUFFER: usize = 64 << 10;
/// The extended data type code for stderr.
const STDERR: u32 = 1;

/// Connection state shared by all channels.
#[derive(Default)]
pub(super) struct Shared {
    pub(super) closed: AtomicBool,
    channels: AtomicUsize,
    reason: Mutex<Option<String>>,
    login_message: Mutex<Option<String>>,
    /// What the server has sent since it last answered an authentication request.
    pub(super) pending_message: watch::Sender<Option<String>>,
}

impl Shared {
    /// Records a message that the server has sent during the login. Only the last one is kept.
    pub(super) fn set_login_message(&self, message: String) {
        *self
            .login_message
            .lock()
            .unwrap_or_else(PoisonError::into_inner) = Some(message);
    }

    pub(super) fn login_message(&self) -> Option<String> {
        self.login_message
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Records why the connection ended. Only the first reason is kept.
    pub(super) fn ended(&self, reason: String) {
        self.closed.store(true, Ordering::Release);
        let mut kept = self.reason.lock().unwrap_or_else(PoisonError::into_inner);
        kept.get_or_insert(reason);
    }

    /// Returns why the connection ended, if it is known.
    pub(super) fn reason(&self) -> Option<String> {
        let kept = self.reason.lock().unwrap_or_else(PoisonError::into_inner);
        kept.clone()
    }

    pub(super) fn lost(&self) -> ConnectionError {
        ConnectionError::Lost {
            reason: self
                .reason()
                .unwrap_or_else(|| "the connection ended".to_owned()),
        }
    }
}

/// A guard that includes a channel in the channel count while it is open or opening.
pub(super) struct ChannelGuard(Arc<Shared>);

impl ChannelGuard {
    pub(super) fn new(shared: Arc<Shared>) -> Self {
        shared.channels.fetch_add(1, Ordering::AcqRel);
        Self(shared)
    }
}

impl Drop for ChannelGuard {
    fn drop(&mut self) {
        self.0.channels.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Resources that a channel holds while it is open.
pub(super) struct ChannelResources {
    pub(super) counted: ChannelGuard,
    pub(super) cut: Arc<CloseGuard>,
    /// Maximum time that a slow reader may block the other channels of the connection.
    pub(super) stall_timeout: Duration,
}

/// How a channel ended.
enum End {
    /// The process exited with this status.
    Exited(ExitStatus),
    /// The server closed the channel without an exit status.
    Closed,
    /// The server refused to start the process.
    Refused,
    /// The connection was lost.
    Lost,
    /// The reader blocked other channels for too long.
    Stalled,
}

/// Wraps a session channel as a process. If `sizes` is set, forwards terminal size changes.
pub(super) fn process(
    channel: Channel<Msg>,
    resources: ChannelResources,
    sizes: Option<watch::Receiver<TerminalSize>>,
) -> Process {
    let (stdin, stdin_far) = tokio::io::duplex(INPUT_BUFFER);
    let (stdout, stdout_far) = tokio::io::duplex(OUTPUT_BUFFER);
    let (stderr, stderr_far) = tokio::io::duplex(OUTPUT_BUFFER);
    let (hold, released) = mpsc::channel(1);
    let (exited, exit) = oneshot::channel();
    let shared = Arc::clone(&resources.counted.0);
    tokio::spawn(async move {
        let mut outputs = Outputs {
            stdout: Some(stdout_far),
            stderr: Some(stderr_far),
        };
        let input = Input {
            stdin: stdin_far,
            sizes,
        };
        let end = carry(channel, input, &mut outputs, released, &resources).await;
        drop(outputs);
        let shared = &resources.counted.0;
        let result = match end {
            None => return,
            Some(End::Exited(status)) => Ok(status),
            Some(End::Closed) => Err(ConnectionError::Lost {
                reason: "the host closed the channel without reporting an exit status".to_owned(),
            }),
            Some(End::Refused) => Err(ConnectionError::ChannelRefused {
                reason: "it does not start commands".to_owned(),
            }),
            Some(End::Lost) => Err(shared.lost()),
            Some(End::Stalled) => Err(stalled()),
        };
        // The receiver is dropped if the caller does not need the exit status.
        let _ = exited.send(result);
    });
    let exit_hold = hold.clone();
    let exit = async move {
        let _hold = exit_hold;
        exit.await.unwrap_or_else(|_gone| Err(shared.lost()))
    };
    Process {
        stdin: Box::new(Held::new(stdin, hold.clone())),
        stdout: Box::new(Held::new(stdout, hold.clone())),
        stderr: Box::new(Held::new(stderr, hold)),
        exit: exit.boxed(),
    }
}

/// Wraps a `direct-tcpip` channel as a byte stream that holds up to `buffer` unread bytes.
pub(super) fn stream(
    channel: Channel<Msg>,
    resources: ChannelResources,
    buffer: usize,
) -> Box<dyn ByteStream> {
    let (input, input_far) = tokio::io::duplex(INPUT_BUFFER);
    let (output, output_far) = tokio::io::duplex(buffer);
    let (hold, released) = mpsc::channel(1);
    let broken = Arc::new(OnceLock::new());
    let told = Arc::clone(&broken);
    tokio::spawn(async move {
        let mut outputs = Outputs {
            stdout: Some(output_far),
            stderr: None,
        };
        let input = Input {
            stdin: input_far,
            sizes: None,
        };
        let end = carry(channel, input, &mut outputs, released, &resources).await;
        let error = match end {
            Some(End::Lost) => Some(resources.counted.0.lost()),
            Some(End::Stalled) => Some(stalled()),
            Some(End::Exited(_) | End::Closed | End::Refused) | None => None,
        };
        if let Some(error) = error {
            // Cannot fail: the value is only set here.
            let _ = told.set(error.to_string());
        }
        drop(outputs);
    });
    // The channel is closed once all its parts are dropped.
    let both = tokio::io::join(Output { output, broken }, Draining(input));
    Box::new(Held::new(both, hold))
}

fn stalled() -> ConnectionError {
    ConnectionError::Lost {
        reason: "unread output of one SSH channel blocked all the others".to_owned(),
    }
}

struct Outputs {
    stdout: Option<DuplexStream>,
    stderr: Option<DuplexStream>,
}

/// Transfers a channel's data until it ends. Returns `None` if the caller dropped the channel.
async fn carry(
    channel: Channel<Msg>,
    input: Input,
    outputs: &mut Outputs,
    mut released: mpsc::Receiver<Infallible>,
    resources: &ChannelResources,
) -> Option<End> {
    let (mut read, write) = channel.split();
    let _cut = &resources.cut;
    // A writer that is waiting for window space is never woken when the server closes the channel,
    // so cancel it when the reader ends.
    let end = tokio::select! {
        end = receive(&mut read, outputs, resources) => Some(end),
        () = feed(input, &write) => None,
        _ = released.recv() => None,
    };
    if !matches!(end, Some(End::Exited(_) | End::Closed | End::Lost)) {
        // Best effort: the connection may be gone too.
        let _ = write.close().await;
    }
    end
}

/// The data and terminal size changes to send on a channel.
struct Input {
    stdin: DuplexStream,
    sizes: Option<watch::Receiver<TerminalSize>>,
}

async fn feed(input: Input, write: &ChannelWriteHalf<Msg>) {
    tokio::join!(feed_bytes(input.stdin, write), async {
        if let Some(sizes) = input.sizes {
            feed_sizes(sizes, write).await;
        }
    });
}

async fn feed_sizes(mut sizes: watch::Receiver<TerminalSize>, write: &ChannelWriteHalf<Msg>) {
    while sizes.changed().await.is_ok() {
        let TerminalSize { columns, rows } = *sizes.borrow_and_update();
        let told = write.window_change(u32::from(columns), u32::from(rows), 0, 0);
        if told.await.is_err() {
            return;
        }
    }
}

async fn feed_bytes(mut stdin: DuplexStream, write: &ChannelWriteHalf<Msg>) {
    let mut buffer = BytesMut::new();
    loop {
        buffer.reserve(32 << 10);
        match stdin.read_buf(&mut buffer).await {
            Ok(0) | Err(_) => break,
            Ok(_) => {}
        }
        if write.data_bytes(buffer.split().freeze()).await.is_err() {
            break;
        }
    }
    // Free the buffer now: the command may run for a long time, on a thousand hosts at once.
    drop(buffer);
    // Ignore errors: the read half detects a broken channel.
    let _ = write.eof().await;
    // `Draining` waits for this.
    let _ = stdin.shutdown().await;
    std::future::pending::<()>().await;
}

async fn receive(
    read: &mut ChannelReadHalf,
    outputs: &mut Outputs,
    resources: &ChannelResources,
) -> End {
    let mut status = None;
    loop {
        let delivered = match read.wait().await {
            Some(ChannelMsg::Data { data }) => deliver(&mut outputs.stdout, data, resources).await,
            Some(ChannelMsg::ExtendedData { data, ext: STDERR }) => {
                deliver(&mut outputs.stderr, data, resources).await
            }
            Some(ChannelMsg::Eof) => {
                outputs.stdout = None;
                outputs.stderr = None;
                true
            }
            Some(ChannelMsg::ExitStatus { exit_status }) => {
                status = Some(ExitStatus::Code(exit_status));
                true
            }
            Some(ChannelMsg::ExitSignal { signal_name, .. }) => {
                status = Some(ExitStatus::Signal(name(signal_name)));
                true
            }
            Some(ChannelMsg::Failure) => return End::Refused,
            Some(ChannelMsg::Close) => return status.map_or(End::Closed, End::Exited),
            // If the exit status has arrived, the command finished and only the close is missing.
            None => return status.map_or(End::Lost, End::Exited),
            Some(_) => true,
        };
        if !delivered {
            return End::Stalled;
        }
    }
}

/// Writes data to an output. Returns `false` if the write blocked other channels for too long.
async fn deliver(
    output: &mut Option<DuplexStream>,
    mut data: Bytes,
    resources: &ChannelResources,
) -> bool {
    let channels = &resources.counted.0.channels;
    while !data.is_empty() {
        let Some(stream) = output.as_mut() else {
            return true;
        };
        match tokio::time::timeout(resources.stall_timeout, stream.write(&data)).await {
            Ok(Ok(length)) => drop(data.split_to(length)),
            // The reader was dropped, so discard the remaining data.
            Ok(Err(_)) => *output = None,
            Err(_elapsed) if channels.load(Ordering::Acquire) > 1 => return false,
            Err(_elapsed) => {}
        }
    }
    true
}

fn name(signal: Sig) -> String {
    match signal {
        Sig::Custom(name) => name,
        known => format!("{known:?}"),
    }
}

/// The write half of a forwarded stream. Its shutdown waits until the buffer is empty, because
/// dropping the stream discards the buffer.
struct Draining(DuplexStream);

impl AsyncWrite for Draining {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(Pin::new(&mut self.0).poll_shutdown(context))?;
        Pin::new(&mut self.0).poll_read(context, &mut ReadBuf::new(&mut [0]))
    }
}

/// The read half of a forwarded stream.
struct Output {
    output: DuplexStream,
    broken: Arc<OnceLock<String>>,
}

impl AsyncRead for Output {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let before = buffer.filled().len();
        ready!(Pin::new(&mut this.output).poll_read(context, buffer))?;
        let at_end = buffer.filled().len() == before && buffer.remaining() > 0;
        match this.broken.get() {
            Some(reason) if at_end => Poll::Ready(Err(io::Error::new(
                io::ErrorKind::ConnectionReset,
                reason.clone(),
            ))),
            _ => Poll::Ready(Ok(())),
        }
    }
}
