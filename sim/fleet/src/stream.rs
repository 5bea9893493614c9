//! Streams of processes: what a descriptor reads from or writes to.
//!
//! Handles are cheap clones of one open end.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};

use bytes::Bytes;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::files::{Content, Errno};
use crate::pipe::{self, Awaited, ReadEnd, Sink, WriteError};
use crate::port::Socket;
use crate::terminal::Terminal;

/// How much is read from a file at a time.
const PIECE: usize = 64 << 10;

/// A byte stream in both directions.
pub(crate) trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for T {}

/// Makes a pipe.
pub fn pipe() -> (Writer, Reader) {
    watched_pipe(None)
}

/// Makes a pipe whose reader is watched.
pub(crate) fn watched_pipe(watch: Option<Arc<dyn Awaited>>) -> (Writer, Reader) {
    let (writer, reader) = pipe::ends(watch);
    (Writer::new(writer), Reader(Source::Pipe(Arc::new(reader))))
}

/// Returns the whole lines of what is left from before and a piece that has come, and leaves the rest
/// for the next one; where the piece is the end, all of it.
pub fn take_lines(left: &mut Vec<u8>, piece: &[u8]) -> String {
    left.extend_from_slice(piece);
    let end = match piece.is_empty() {
        true => left.len(),
        false => left
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |at| at + 1),
    };
    let rest = left.split_off(end);
    String::from_utf8_lossy(&std::mem::replace(left, rest)).into_owned()
}

/// A file that is open for reading; its clones share one position.
#[derive(Debug)]
struct OpenFile {
    content: Content,
    position: Mutex<u64>,
}

#[derive(Debug, Clone)]
enum Source {
    Null,
    Zero,
    Closed,
    Directory,
    Pipe(Arc<ReadEnd>),
    File(Arc<OpenFile>),
    Terminal(Arc<Terminal>),
    Socket(Arc<Socket>),
}

/// Where a process reads from.
#[derive(Debug, Clone)]
pub struct Reader(Source);

impl Reader {
    /// Returns a reader that is at its end.
    pub fn null() -> Self {
        Self(Source::Null)
    }

    /// Returns a reader without an end.
    pub(crate) fn zero() -> Self {
        Self(Source::Zero)
    }

    /// Returns a reader that is closed.
    pub fn closed() -> Self {
        Self(Source::Closed)
    }

    /// Returns a reader of a directory: opening it works, reading does not.
    pub(crate) fn directory() -> Self {
        Self(Source::Directory)
    }

    /// Returns a reader of what a file holds now.
    pub fn content(content: impl Into<Content>) -> Self {
        Self(Source::File(Arc::new(OpenFile {
            content: content.into(),
            position: Mutex::new(0),
        })))
    }

    /// Returns whether this reads a file, or a here-document.
    pub fn is_file(&self) -> bool {
        matches!(self.0, Source::File(_))
    }

    /// Returns a reader of what is typed at a terminal.
    pub(crate) fn terminal(terminal: Arc<Terminal>) -> Self {
        Self(Source::Terminal(terminal))
    }

    /// Returns a reader of the datagrams that a socket gets.
    pub fn socket(socket: Arc<Socket>) -> Self {
        Self(Source::Socket(socket))
    }

    /// Returns the terminal that it reads from.
    pub fn as_terminal(&self) -> Option<&Arc<Terminal>> {
        match &self.0 {
            Source::Terminal(terminal) => Some(terminal),
            _ => None,
        }
    }

    /// Returns whether it is a directory.
    pub fn is_directory(&self) -> bool {
        matches!(self.0, Source::Directory)
    }

    /// Returns the content of the file, where it is one that was not read from yet.
    pub fn whole_content(&self) -> Option<Content> {
        match &self.0 {
            Source::File(file) => {
                let position = file.position.lock().unwrap_or_else(PoisonError::into_inner);
                (*position == 0).then(|| file.content.clone())
            }
            _ => None,
        }
    }

    fn poll_bytes(&self, context: &Context<'_>, most: usize) -> Poll<io::Result<Bytes>> {
        match &self.0 {
            Source::Null => Poll::Ready(Ok(Bytes::new())),
            Source::Zero => Poll::Ready(Ok(Bytes::from(vec![0; most.min(PIECE)]))),
            Source::Closed => Poll::Ready(Err(io::Error::other("Bad file descriptor"))),
            Source::Directory => Poll::Ready(Err(io::Error::other("Is a directory"))),
            Source::File(file) => {
                let mut position = file.position.lock().unwrap_or_else(PoisonError::into_inner);
                let bytes = file.content.slice(*position, most.min(PIECE));
                *position += bytes.len() as u64;
                Poll::Ready(Ok(bytes))
            }
            Source::Terminal(terminal) => terminal.poll_read(context, most),
            Source::Pipe(end) => end.poll_read(context, most).map(Ok),
            Source::Socket(socket) => socket.poll_read(context, most).map(Ok),
        }
    }

    /// Reads what is there, at least one byte and at most `most`; nothing at the end.
    ///
    /// # Errors
    ///
    /// Fails where the descriptor is closed or a directory; the text is that of the C library.
    pub async fn read(&self, most: usize) -> io::Result<Bytes> {
        std::future::poll_fn(|context| self.poll_bytes(context, most)).await
    }

    /// Reads to the end.
    ///
    /// # Errors
    ///
    /// Fails where the descriptor is closed or a directory.
    pub async fn read_to_end(&self) -> io::Result<Vec<u8>> {
        let mut pieces = Vec::new();
        loop {
            let piece = self.read(PIECE).await?;
            if piece.is_empty() {
                return Ok(pieces.concat());
            }
            pieces.push(piece);
        }
    }

    /// Reads a line with its end; nothing at the end. Takes no byte that follows.
    ///
    /// # Errors
    ///
    /// Fails where the descriptor is closed or a directory.
    pub async fn read_line(&self) -> io::Result<Vec<u8>> {
        let mut line = Vec::new();
        loop {
            let taken = match &self.0 {
                Source::Pipe(end) => end.take_line(&mut line),
                _ => None,
            };
            match taken {
                Some(true) => return Ok(line),
                Some(false) => {}
                None => {
                    let byte = self.read(1).await?;
                    line.extend_from_slice(&byte);
                    if byte.is_empty() || byte.ends_with(b"\n") {
                        return Ok(line);
                    }
                }
            }
        }
    }
}

impl AsyncRead for Reader {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let most = buffer.remaining();
        self.poll_bytes(context, most)
            .map_ok(|bytes| buffer.put_slice(&bytes))
    }
}

/// What takes bytes without a process or a file behind it.
#[derive(Debug)]
enum Device {
    Null,
    Full,
    Closed,
}

impl Sink for Device {
    fn poll_write(&self, _: &Context<'_>, bytes: &[u8]) -> Poll<Result<usize, WriteError>> {
        Poll::Ready(match self {
            Self::Null => Ok(bytes.len()),
            Self::Full => Err(WriteError::Errno(Errno::NoSpace)),
            Self::Closed => Err(WriteError::Closed),
        })
    }
}

/// Where a process writes to.
#[derive(Debug, Clone)]
pub struct Writer {
    sink: Arc<dyn Sink>,
    /// The terminal that it writes to.
    terminal: Option<Arc<Terminal>>,
    /// Whether programs write what they write to a terminal.
    is_terminal: bool,
}

impl Writer {
    /// Returns a writer to something that takes bytes.
    pub(crate) fn new(sink: impl Sink + 'static) -> Self {
        Self {
            sink: Arc::new(sink),
            terminal: None,
            is_terminal: false,
        }
    }

    /// Returns a writer that forgets.
    pub fn null() -> Self {
        Self::new(Device::Null)
    }

    /// Returns a writer that is always full.
    pub(crate) fn full() -> Self {
        Self::new(Device::Full)
    }

    /// Returns a writer that is closed.
    pub fn closed() -> Self {
        Self::new(Device::Closed)
    }

    /// Returns a writer to a terminal.
    pub(crate) fn terminal(terminal: Arc<Terminal>) -> Self {
        Self {
            sink: Arc::<Terminal>::clone(&terminal),
            terminal: Some(terminal),
            is_terminal: true,
        }
    }

    /// Returns the terminal that it writes to.
    pub fn as_terminal(&self) -> Option<&Arc<Terminal>> {
        self.terminal.as_ref()
    }

    /// Returns it as the end of a terminal.
    pub fn of_terminal(self) -> Self {
        Self {
            is_terminal: true,
            ..self
        }
    }

    /// Returns whether it is the end of a terminal.
    pub fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Writes a content as a whole: by reference where it is all that is in a file, else its bytes.
    ///
    /// # Errors
    ///
    /// Fails as [`Writer::write`].
    pub async fn write_content(&self, content: &Content) -> Result<(), WriteError> {
        if self.sink.take(content)? {
            return Ok(());
        }
        let mut at = 0;
        while at < content.size() {
            self.write(&content.slice(at, PIECE)).await?;
            at += PIECE as u64;
        }
        Ok(())
    }

    /// Writes everything, waiting for room.
    ///
    /// # Errors
    ///
    /// Fails where nobody reads, the descriptor is closed, or the file system refuses.
    pub async fn write(&self, mut bytes: &[u8]) -> Result<(), WriteError> {
        while !bytes.is_empty() {
            let done = std::future::poll_fn(|context| self.sink.poll_write(context, bytes)).await?;
            bytes = &bytes[done..];
        }
        Ok(())
    }
}

impl AsyncWrite for Writer {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.sink
            .poll_write(context, bytes)
            .map_err(|error| match error {
                WriteError::Broken => io::Error::from(io::ErrorKind::BrokenPipe),
                WriteError::Closed => io::Error::other("Bad file descriptor"),
                WriteError::Errno(errno) => io::Error::other(errno),
            })
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        *self = Self {
            is_terminal: self.is_terminal,
            ..Self::closed()
        };
        Poll::Ready(Ok(()))
    }
}
