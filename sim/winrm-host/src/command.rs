//! A running command. Input arrives in chunks, and output is buffered until the client requests it.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::sync::{Mutex, mpsc};
use tokio::time::timeout;

use crate::fault::{self, Fault};
use crate::machine::{Running, Signal};

/// The maximum size of an output chunk.
const PIECE: usize = 32 << 10;

/// How long to wait for more output after a chunk. In recorded Windows responses, the output of a short command
/// arrives together with its exit code.
const MORE: Duration = Duration::from_millis(5);

/// The number of buffered chunks at which the command blocks.
const WAITING: usize = 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stream {
    Stdout,
    Stderr,
}

/// The output of a command since the last `Receive` request.
#[derive(Debug, Default)]
pub(crate) struct ReceivedOutput {
    pub(crate) pieces: Vec<(Stream, Vec<u8>)>,
    /// The exit code, if this is the final output.
    pub(crate) status: Option<u32>,
}

type Piece = (Stream, Vec<u8>);

/// A running or finished command.
pub(crate) struct Command {
    pub(crate) line: String,
    /// `None` after EOF.
    stdin: Mutex<Option<Box<dyn AsyncWrite + Send + Unpin>>>,
    /// Whether stdin is in console mode, which ignores EOF.
    has_console: bool,
    output: Mutex<Output>,
    status: Arc<OnceLock<Option<u32>>>,
    stop: Box<dyn Fn(Signal) + Send + Sync>,
}

struct Output {
    pieces: mpsc::Receiver<Piece>,
    /// A chunk that did not fit into the last response.
    left: Option<Piece>,
}

impl Command {
    /// Spawns a task that collects a command's output and exit code.
    pub(crate) fn attend(line: String, running: Running, has_console: bool) -> Arc<Self> {
        let (sender, pieces) = mpsc::channel(WAITING);
        let status = Arc::new(OnceLock::new());
        let known = Arc::clone(&status);
        let (stdout, stderr, exit) = (running.stdout, running.stderr, running.exit);
        tokio::spawn(async move {
            let (code, (), ()) = tokio::join!(
                exit,
                pass_on(Stream::Stdout, stdout, &sender),
                pass_on(Stream::Stderr, stderr, &sender)
            );
            // Set the status first, because dropping the sender signals completion.
            let _ = known.set(code);
            drop(sender);
        });
        Arc::new(Self {
            line,
            stdin: Mutex::new(Some(running.stdin)),
            has_console,
            output: Mutex::new(Output { pieces, left: None }),
            status,
            stop: running.stop,
        })
    }

    /// Writes to the command's stdin.
    pub(crate) async fn send(
        &self,
        data: &[u8],
        is_end: bool,
        limit: Duration,
    ) -> Result<(), Fault> {
        let mut stdin = self.stdin.lock().await;
        let Some(pipe) = stdin.as_mut().filter(|_| !self.has_ended()) else {
            return Err(fault::pipe());
        };
        let written = timeout(limit, pipe.write_all(data)).await;
        written
            .map_err(|_elapsed| fault::timed_out())?
            .map_err(|_closed| fault::pipe())?;
        if is_end && !self.has_console {
            *stdin = None;
        }
        Ok(())
    }

    /// Waits up to `limit` for output or the exit code, and returns it.
    pub(crate) async fn receive(
        &self,
        most: usize,
        limit: Duration,
    ) -> Result<ReceivedOutput, Fault> {
        let mut output = self.output.lock().await;
        let first = match output.left.take() {
            Some(piece) => Some(piece),
            None => {
                let waiting = timeout(limit, output.pieces.recv()).await;
                waiting.map_err(|_elapsed| fault::timed_out())?
            }
        };
        let mut said = ReceivedOutput::default();
        let mut next = first;
        let mut size = 0;
        while let Some(piece) = next {
            size += piece.1.len();
            if size > most && !said.pieces.is_empty() {
                output.left = Some(piece);
                return Ok(said);
            }
            said.pieces.push(piece);
            next = match timeout(MORE, output.pieces.recv()).await {
                Ok(piece) => piece,
                Err(_elapsed) => return Ok(said),
            };
        }
        match self.status.get() {
            Some(None) => Err(fault::gone()),
            status => {
                said.status = status.copied().flatten();
                Ok(said)
            }
        }
    }

    pub(crate) fn has_ended(&self) -> bool {
        self.status.get().is_some()
    }

    /// Signals the command, if it is still running.
    pub(crate) fn stop(&self, signal: Signal) {
        if !self.has_ended() {
            (self.stop)(signal);
        }
    }
}

/// Forwards output until it ends, or the command was removed.
async fn pass_on(
    stream: Stream,
    mut from: Box<dyn AsyncRead + Send + Unpin>,
    to: &mpsc::Sender<Piece>,
) {
    loop {
        let mut piece = vec![0; PIECE];
        // Treat a read error as EOF.
        let length = from.read(&mut piece).await.unwrap_or_default();
        piece.truncate(length);
        if length == 0 || to.send((stream, piece)).await.is_err() {
            return;
        }
    }
}
