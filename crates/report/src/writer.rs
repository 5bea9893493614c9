//! Writes to a slow or blocked stream without blocking other tasks.

use std::io::{self, Write};

use tokio::sync::{mpsc, oneshot};

/// Selects where writes to a stream are performed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Writing {
    /// On a dedicated thread, for streams that may block (a terminal, a pipe, a file).
    Thread,
    /// On the display task, for in-memory streams.
    Inline,
}

/// Writes chunks of text in order.
pub(crate) enum Writer {
    /// Writes on the caller's task. The stream must never block.
    Inline(Inline),
    /// Writes on a dedicated thread.
    Thread {
        pieces: mpsc::Sender<Piece>,
        ended: oneshot::Receiver<Option<io::Error>>,
    },
}

/// A chunk of text, with a channel that signals when it has been written.
pub(crate) struct Piece {
    text: String,
    written: oneshot::Sender<()>,
}

/// A writer that records its first error and discards all later writes.
pub(crate) struct Inline {
    writer: Box<dyn Write + Send>,
    error: Option<io::Error>,
}

impl Writer {
    pub(crate) fn new(writer: Box<dyn Write + Send>, writing: Writing) -> Self {
        let inline = Inline {
            writer,
            error: None,
        };
        match writing {
            Writing::Inline => Self::Inline(inline),
            Writing::Thread => Self::on_thread(inline),
        }
    }

    fn on_thread(mut inline: Inline) -> Self {
        // Buffer at most one chunk while another is being written. Skipped frames are harmless.
        let (pieces, mut incoming) = mpsc::channel::<Piece>(1);
        let (tell, ended) = oneshot::channel();
        std::thread::spawn(move || {
            while let Some(piece) = incoming.blocking_recv() {
                inline.write(&piece.text);
                // The receiver may already have been dropped.
                let _ = piece.written.send(());
            }
            let _ = tell.send(inline.error);
        });
        Self::Thread { pieces, ended }
    }

    /// Returns whether the writer can accept a chunk without waiting.
    pub(crate) fn is_free(&self) -> bool {
        match self {
            Self::Inline(_) => true,
            Self::Thread { pieces, .. } => pieces.capacity() > 0,
        }
    }

    /// Waits until the writer can accept a chunk. Cancel safe.
    pub(crate) async fn ready(&mut self) {
        match self {
            Self::Inline(_) => {}
            // An error means that the thread has ended, so further chunks are discarded.
            Self::Thread { pieces, .. } => drop(pieces.reserve().await),
        }
    }

    /// Submits a chunk. Call this only if the writer is free. The returned receiver resolves once
    /// the chunk has been written.
    pub(crate) fn put(&mut self, text: String) -> oneshot::Receiver<()> {
        let (written, done) = oneshot::channel();
        match self {
            Self::Inline(inline) => {
                inline.write(&text);
                // Cannot fail, because `done` is still in scope.
                let _ = written.send(());
            }
            Self::Thread { pieces, .. } => drop(pieces.try_send(Piece { text, written })),
        }
        done
    }

    /// Waits until everything is written, and returns the first error.
    pub(crate) async fn close(self) -> Option<io::Error> {
        match self {
            Self::Inline(inline) => inline.error,
            Self::Thread { pieces, ended } => {
                drop(pieces);
                ended.await.unwrap_or_default()
            }
        }
    }
}

impl Inline {
    fn write(&mut self, text: &str) {
        if self.error.is_some() || text.is_empty() {
            return;
        }
        let result = self.writer.write_all(text.as_bytes());
        self.error = result.and_then(|()| self.writer.flush()).err();
    }
}
