//! Serializes concurrent writes from many hosts to stdout and stderr.
//!
//! A paused terminal or a full pipe blocks writes, so they happen on a dedicated thread. Producers
//! wait asynchronously for queue space, which keeps signal handling responsive.

use std::io::{self, Write};
use std::sync::Arc;

use report::printable::fit;
use rig::observer::OutputStream;
use tokio::sync::{mpsc, watch};

use crate::world::{Stream, World};

/// Capacity of the write queue.
const QUEUE_CAPACITY: usize = 64;

enum Piece {
    Bytes(OutputStream, Vec<u8>),
    /// A progress line that replaces the previous one.
    Live(String),
    /// A flush marker, acknowledged once all earlier data has been written.
    Flush(tokio::sync::oneshot::Sender<()>),
}

/// The write error on stdout, if any.
type Broken = Option<Arc<io::Error>>;

/// Writes chunks in order without interleaving them. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Writer {
    pieces: mpsc::Sender<Piece>,
    broken: watch::Receiver<Broken>,
    /// Terminal width, if stderr supports a progress line.
    columns: Option<usize>,
}

/// The output streams and the state of the current line.
struct Screen {
    streams: [Stream; 2],
    /// Whether a progress line must be cleared before the next write.
    has_live: bool,
    /// Whether the last output did not end with a newline.
    is_within_line: bool,
}

impl Writer {
    pub(crate) fn new(world: &World) -> Self {
        let (pieces, incoming) = mpsc::channel(QUEUE_CAPACITY);
        let (error_sender, broken) = watch::channel(None);
        let streams = [world.stdout.clone(), world.stderr.clone()];
        let is_in_memory = streams.iter().all(|stream| stream.is_in_memory);
        let screen = Screen {
            streams,
            has_live: false,
            is_within_line: false,
        };
        if is_in_memory {
            tokio::spawn(write_in_memory(incoming, screen, error_sender));
        } else {
            std::thread::spawn(move || write_blocking(incoming, screen, &error_sender));
        }
        let is_live =
            world.stderr.is_terminal && !world.is_quiet && world.var("TERM") != Some("dumb");
        Self {
            pieces,
            broken,
            columns: is_live.then(|| (world.terminal_size)().columns),
        }
    }

    /// Returns whether stderr supports a progress line.
    pub(crate) fn is_live(&self) -> bool {
        self.columns.is_some()
    }

    /// Replaces the progress line. The next write clears it.
    pub(crate) fn show(&self, line: &str) {
        if let Some(columns) = self.columns {
            // Some terminals wrap a line that fills the last column.
            let line = fit(line, columns.saturating_sub(1)).into_owned();
            let _ = self.pieces.try_send(Piece::Live(line));
        }
    }

    /// Writes a chunk unchanged, without interleaving it with other writes.
    pub(crate) async fn write(&self, to: OutputStream, bytes: Vec<u8>) {
        if !bytes.is_empty() {
            // Sending fails only if the writer has stopped, so the error cannot be reported.
            let _ = self.pieces.send(Piece::Bytes(to, bytes)).await;
        }
    }

    /// Writes a line to stderr, or drops the line if the queue is full.
    pub(crate) fn say(&self, line: &str) {
        let line = format!("{line}\n").into_bytes();
        let _ = self
            .pieces
            .try_send(Piece::Bytes(OutputStream::Stderr, line));
    }

    /// Waits until all queued output has been written.
    pub(crate) async fn flush(&self) {
        let (written, wait) = tokio::sync::oneshot::channel();
        if self.pieces.send(Piece::Flush(written)).await.is_ok() {
            let _ = wait.await;
        }
    }

    /// Waits until a write to stdout fails, and returns the error.
    pub(crate) async fn broken(&self) -> Arc<io::Error> {
        let mut broken = self.broken.clone();
        if let Ok(error) = broken.wait_for(Option::is_some).await
            && let Some(error) = error.as_ref()
        {
            return Arc::clone(error);
        }
        std::future::pending().await
    }
}

fn write_blocking(
    mut incoming: mpsc::Receiver<Piece>,
    mut screen: Screen,
    error_sender: &watch::Sender<Broken>,
) {
    while let Some(piece) = incoming.blocking_recv() {
        screen.take(piece, error_sender);
    }
}

async fn write_in_memory(
    mut incoming: mpsc::Receiver<Piece>,
    mut screen: Screen,
    error_sender: watch::Sender<Broken>,
) {
    while let Some(piece) = incoming.recv().await {
        screen.take(piece, &error_sender);
    }
}

/// Clears the progress line: carriage return, then erase to end of line.
const CLEAR: &str = "\r\u{1b}[K";

impl Screen {
    fn take(&mut self, piece: Piece, error_sender: &watch::Sender<Broken>) {
        let [stdout, stderr] = &mut self.streams;
        if self.has_live {
            // A write error on stderr cannot be reported.
            let _ = stderr.write_all(CLEAR.as_bytes());
            let _ = stderr.flush();
            self.has_live = false;
        }
        let (to, bytes) = match piece {
            Piece::Bytes(to, bytes) => (to, bytes),
            Piece::Live(line) => {
                if !self.is_within_line {
                    let _ = stderr.write_all(line.as_bytes());
                    let _ = stderr.flush();
                    self.has_live = true;
                }
                return;
            }
            Piece::Flush(written) => {
                // The receiver may have been dropped.
                let _ = written.send(());
                return;
            }
        };
        self.is_within_line = bytes.last().is_some_and(|last| *last != b'\n');
        let stream: &mut dyn Write = match to {
            OutputStream::Stdout => stdout,
            OutputStream::Stderr => stderr,
        };
        let written = stream.write_all(&bytes).and_then(|()| stream.flush());
        if let (Err(error), OutputStream::Stdout) = (written, to) {
            error_sender.send_replace(Some(Arc::new(error)));
        }
    }
}
