//! A client for the control socket protocol: OpenSSH's `PROTOCOL.mux` version 4, supported since
//! OpenSSH 5.9.
//!
//! Using `ssh` as the client would cost one process per command. `ssh` would also open a direct
//! connection if the master refused a session, report a lost connection as exit status 255, and mix
//! its diagnostics with the output of the remote command.

use std::io::{self};
use std::path::Path;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, Interest};

use crate::connection::Terminal;
use crate::retry::Backoff;
use crate::sys::pty::{self, Pty, Resize};
use crate::sys::{self, AsFd as _, BorrowedFd, OwnedFd, UnixStream, pipe};

const VERSION: u32 = 4;
/// Disables the escape character, so that all bytes pass through unchanged.
const NO_ESCAPE: u32 = u32::MAX;
/// Maximum length of a valid packet from a master.
const MAX_PACKET_LEN: u32 = 256 << 10;
/// Timeout for a busy master to accept a client.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for requests that the master answers without contacting the host.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for opening a session on the host. `ssh` keep-alives usually detect a dead host sooner.
const OPEN_TIMEOUT: Duration = Duration::from_secs(90);

const HELLO: u32 = 0x0000_0001;
const NEW_SESSION: u32 = 0x1000_0002;
const ALIVE_CHECK: u32 = 0x1000_0004;
const TERMINATE: u32 = 0x1000_0005;
const NEW_STDIO_FORWARD: u32 = 0x1000_0008;

#[derive(Debug, thiserror::Error)]
pub(super) enum MuxError {
    /// The master is not running, or exited during the request.
    #[error("the `ssh` master process has exited")]
    Gone(#[source] io::Error),
    /// The master or the host refused the request.
    #[error("{0}")]
    Refused(String),
    /// The master uses a different protocol version.
    #[error("the `ssh` master process uses protocol version {0}")]
    Version(u32),
    /// The pipes for a process could not be created.
    #[error("cannot create pipes")]
    Pipes(#[source] io::Error),
}

/// A message from a master.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Reply {
    Hello(u32),
    Ok,
    Refused(String),
    Exited(u32),
    /// The reply to an alive check, with the master's process ID.
    Alive(u32),
    Opened,
    /// A message type that is ignored.
    Other,
}

/// Builds an encoded message.
struct Packet(Vec<u8>);

impl Packet {
    fn new(kind: u32) -> Self {
        Self(vec![0; 4]).number(kind)
    }

    fn number(mut self, number: u32) -> Self {
        self.0.extend_from_slice(&number.to_be_bytes());
        self
    }

    fn text(self, text: &str) -> Self {
        let length = u32::try_from(text.len()).unwrap_or(u32::MAX);
        let mut packet = self.number(length);
        packet.0.extend_from_slice(text.as_bytes());
        packet
    }

    fn finish(mut self) -> Vec<u8> {
        let length = u32::try_from(self.0.len() - 4).unwrap_or(u32::MAX);
        self.0[..4].copy_from_slice(&length.to_be_bytes());
        self.0
    }
}

/// Parses a message without its length prefix.
fn parse(bytes: &[u8]) -> Option<Reply> {
    let mut rest = bytes;
    let mut number = || -> Option<u32> {
        let (first, after) = rest.split_first_chunk::<4>()?;
        rest = after;
        Some(u32::from_be_bytes(*first))
    };
    Some(match number()? {
        HELLO => Reply::Hello(number()?),
        0x8000_0001 => Reply::Ok,
        0x8000_0002 | 0x8000_0003 => {
            let (_request, length) = (number()?, number()?);
            let text = rest.get(..usize::try_from(length).ok()?)?;
            Reply::Refused(String::from_utf8_lossy(text).trim().to_owned())
        }
        0x8000_0004 => {
            let (_session, status) = (number()?, number()?);
            Reply::Exited(status)
        }
        0x8000_0005 => {
            let (_request, process) = (number()?, number()?);
            Reply::Alive(process)
        }
        0x8000_0006 => Reply::Opened,
        _ => Reply::Other,
    })
}

/// A control connection to a master. Closing it ends the associated session or stream.
pub(super) struct ControlConnection {
    stream: UnixStream,
}

impl ControlConnection {
    async fn begin(socket: &Path) -> Result<Self, MuxError> {
        let mut control_connection = Self {
            stream: connect(socket).await.map_err(MuxError::Gone)?,
        };
        let greeting = Packet::new(HELLO).number(VERSION).finish();
        let greet = async {
            control_connection.send(&greeting).await?;
            control_connection.answer().await
        };
        match bounded(REPLY_TIMEOUT, greet).await? {
            Reply::Hello(VERSION) => Ok(control_connection),
            Reply::Hello(other) => Err(MuxError::Version(other)),
            _ => Err(MuxError::Gone(io::Error::other("it sends no greeting"))),
        }
    }

    async fn send(&mut self, packet: &[u8]) -> Result<(), MuxError> {
        self.stream.write_all(packet).await.map_err(MuxError::Gone)
    }

    /// Sends a file descriptor, with the one data byte that must accompany it.
    async fn send_fd(&self, file: BorrowedFd<'_>) -> Result<(), MuxError> {
        let send = || sys::send_fd(&self.stream, file);
        self.stream
            .async_io(Interest::WRITABLE, send)
            .await
            .map_err(MuxError::Gone)
    }

    async fn answer(&mut self) -> Result<Reply, MuxError> {
        let length = self.stream.read_u32().await.map_err(MuxError::Gone)?;
        if length > MAX_PACKET_LEN {
            return Err(MuxError::Gone(io::Error::other("its answer is too long")));
        }
        let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
        let read = self.stream.read_exact(&mut bytes).await;
        read.map_err(MuxError::Gone)?;
        parse(&bytes).ok_or_else(|| MuxError::Gone(io::Error::other("its response is truncated")))
    }

    /// Waits for the reply to a request to open a session or stream.
    async fn opened(&mut self) -> Result<(), MuxError> {
        loop {
            match self.answer().await? {
                Reply::Opened => return Ok(()),
                Reply::Refused(reason) => return Err(MuxError::Refused(reason)),
                _ => {}
            }
        }
    }

    /// Waits until the session has ended and its outputs are closed. Returns the exit status if the
    /// host sent one.
    pub(super) async fn ended(&mut self) -> Option<u32> {
        let mut status = None;
        loop {
            match self.answer().await {
                Ok(Reply::Exited(code)) => status = Some(code),
                Ok(_) => {}
                // The master closes the control connection when the session ends.
                Err(_) => return status,
            }
        }
    }
}

/// A remote process and the local ends of its pipes.
pub(super) struct Session {
    pub(super) control_connection: ControlConnection,
    pub(super) stdin: pipe::Sender,
    pub(super) stdout: pipe::Receiver,
    pub(super) stderr: pipe::Receiver,
}

/// Starts a process by passing `line` to the login shell on the host.
pub(super) async fn start_session(
    socket: &Path,
    line: &str,
    environment: &[String],
) -> Result<Session, MuxError> {
    let mut control_connection = ControlConnection::begin(socket).await?;
    let (stdin, their_stdin) = input()?;
    let (their_stdout, stdout) = output()?;
    let (their_stderr, stderr) = output()?;
    let request = new_session(line, environment, None);
    let open = async {
        control_connection.send(&request).await?;
        for file in [&their_stdin, &their_stdout, &their_stderr] {
            control_connection.send_fd(file.as_fd()).await?;
        }
        control_connection.opened().await
    };
    bounded(OPEN_TIMEOUT, open).await?;
    Ok(Session {
        control_connection,
        stdin,
        stdout,
        stderr,
    })
}

/// A remote process with a terminal, and the local end of that terminal.
pub(super) struct TerminalSession {
    pub(super) control_connection: ControlConnection,
    pub(super) stdin: pipe::Sender,
    pub(super) stdout: pty::Output,
    pub(super) resize: Resize,
}

/// Starts a process in a terminal. If `line` is `None`, starts the login shell.
pub(super) async fn start_in_terminal(
    socket: &Path,
    line: Option<&str>,
    environment: &[String],
    terminal: &Terminal,
) -> Result<TerminalSession, MuxError> {
    let mut control_connection = ControlConnection::begin(socket).await?;
    let size = *terminal.size.borrow();
    let pty = Pty::open(size).map_err(MuxError::Pipes)?;
    let request = new_session(line.unwrap_or_default(), environment, Some(&terminal.kind));
    let open = async {
        control_connection.send(&request).await?;
        for _stream in 0..3 {
            control_connection.send_fd(pty.theirs().as_fd()).await?;
        }
        control_connection.opened().await
    };
    bounded(OPEN_TIMEOUT, open).await?;
    let (stdin, stdout, resize) = pty.into_streams().map_err(MuxError::Pipes)?;
    Ok(TerminalSession {
        control_connection,
        stdin,
        stdout,
        resize,
    })
}

fn new_session(line: &str, environment: &[String], terminal: Option<&str>) -> Vec<u8> {
    let mut packet = Packet::new(NEW_SESSION)
        .number(1)
        .text("")
        .number(u32::from(terminal.is_some()))
        // Disable X11 forwarding, agent forwarding and subsystem mode.
        .number(0)
        .number(0)
        .number(0)
        .number(NO_ESCAPE)
        .text(terminal.unwrap_or_default())
        .text(line);
    for variable in environment {
        packet = packet.text(variable);
    }
    packet.finish()
}

/// A forwarded stream and the local ends of its pipes.
pub(super) struct Forward {
    pub(super) control_connection: ControlConnection,
    pub(super) input: pipe::Sender,
    pub(super) output: pipe::Receiver,
}

/// Opens a stream from the remote host to `host:port`.
pub(super) async fn start_forward(
    socket: &Path,
    host: &str,
    port: u16,
) -> Result<Forward, MuxError> {
    let mut control_connection = ControlConnection::begin(socket).await?;
    let (input, their_input) = input()?;
    let (their_output, output) = output()?;
    let request = Packet::new(NEW_STDIO_FORWARD)
        .number(1)
        .text("")
        .text(host)
        .number(u32::from(port))
        .finish();
    let open = async {
        control_connection.send(&request).await?;
        for file in [&their_input, &their_output] {
            control_connection.send_fd(file.as_fd()).await?;
        }
        control_connection.opened().await
    };
    bounded(OPEN_TIMEOUT, open).await?;
    Ok(Forward {
        control_connection,
        input,
        output,
    })
}

/// Returns the master's process ID, or `None` if it does not respond.
pub(super) async fn process_of(socket: &Path) -> Option<u32> {
    let request = Packet::new(ALIVE_CHECK).number(1).finish();
    let ask = async {
        let mut control_connection = ControlConnection::begin(socket).await?;
        control_connection.send(&request).await?;
        control_connection.answer().await
    };
    match bounded(REPLY_TIMEOUT, ask).await {
        Ok(Reply::Alive(process)) => Some(process),
        Ok(_) | Err(_) => None,
    }
}

/// Sends a terminate request to a master.
pub(super) async fn terminate(socket: &Path) -> Result<(), MuxError> {
    let request = Packet::new(TERMINATE).number(1).finish();
    let ask = async {
        let mut control_connection = ControlConnection::begin(socket).await?;
        control_connection.send(&request).await?;
        control_connection.answer().await
    };
    bounded(REPLY_TIMEOUT, ask).await.map(drop)
}

async fn bounded<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, MuxError>>,
) -> Result<T, MuxError> {
    match tokio::time::timeout(limit, work).await {
        Ok(result) => result,
        Err(elapsed) => Err(MuxError::Gone(io::Error::new(
            io::ErrorKind::TimedOut,
            elapsed,
        ))),
    }
}

/// Connects to a control socket, retrying while its listen backlog is full.
async fn connect(socket: &Path) -> io::Result<UnixStream> {
    let tries = Backoff {
        first: Duration::from_millis(2),
        longest: Duration::from_millis(100),
        deadline: ACCEPT_TIMEOUT,
        ..Backoff::default()
    };
    let is_full = |error: &io::Error| error.kind() == io::ErrorKind::WouldBlock;
    let connect = || UnixStream::connect(socket);
    tries.retry(connect, is_full, |_, _, _| {}).await
}

/// Creates a pipe from this process to the master.
fn input() -> Result<(pipe::Sender, OwnedFd), MuxError> {
    let (ours, theirs) = pipe::pipe().map_err(MuxError::Pipes)?;
    let theirs = theirs.into_blocking_fd().map_err(MuxError::Pipes)?;
    Ok((ours, theirs))
}

/// Creates a pipe from the master to this process.
fn output() -> Result<(OwnedFd, pipe::Receiver), MuxError> {
    let (theirs, ours) = pipe::pipe().map_err(MuxError::Pipes)?;
    let theirs = theirs.into_blocking_fd().map_err(MuxError::Pipes)?;
    Ok((theirs, ours))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encodes_a_session_request() {
        let packet = new_session("true", &["A=b".to_owned()], None);

        let mut expected = vec![0, 0, 0, 51];
        expected.extend([0x10, 0, 0, 2]);
        expected.extend([0, 0, 0, 1, 0, 0, 0, 0]);
        expected.extend([0; 16]);
        expected.extend([0xff; 4]);
        expected.extend([0, 0, 0, 0]);
        expected.extend(b"\0\0\0\x04true\0\0\0\x03A=b");
        assert_eq!(packet, expected);
    }

    #[test]
    fn parses_replies_and_rejects_truncated_ones() {
        let refused = Packet::new(0x8000_0003).number(1).text("no more").finish();
        let cases = [
            (Packet::new(HELLO).number(4).finish(), Some(Reply::Hello(4))),
            (refused.clone(), Some(Reply::Refused("no more".into()))),
            (
                Packet::new(0x8000_0004).number(7).number(255).finish(),
                Some(Reply::Exited(255)),
            ),
            (
                Packet::new(0x8000_0008).number(7).finish(),
                Some(Reply::Other),
            ),
            (refused[..refused.len() - 1].to_vec(), None),
            (Packet::new(0x8000_0004).number(7).finish(), None),
            (
                Packet::new(0x8000_0005).number(7).number(4321).finish(),
                Some(Reply::Alive(4321)),
            ),
        ];

        for (packet, answer) in cases {
            assert_eq!(parse(&packet[4..]), answer);
        }
        assert_eq!(parse(&[]), None);
    }
}
