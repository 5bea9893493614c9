//! Flow control for PowerShell's standard input. PowerShell reads lines as fast as they arrive and
//! buffers them in memory.
//!
//! `start.ps1` writes an acknowledgement to standard error after every [`BATCH`] lines that a
//! script consumes. The sender stays at most [`WINDOW`] lines ahead.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};

use futures_util::task::AtomicWaker;
use tokio::io::AsyncWrite;

/// Lines per acknowledgement. Must match the number in `start.ps1`.
const BATCH: usize = 16;
/// Maximum number of unacknowledged lines (6 MiB of input).
const WINDOW: usize = 128;

/// Creates the sender and the acknowledgement reader for one command.
pub(super) fn open<W>(to: W, mark: &str) -> (Sender<W>, AckReader) {
    let limit = Arc::new(Limit {
        lines: AtomicUsize::new(WINDOW),
        sender: AtomicWaker::new(),
    });
    let acks = AckReader {
        prefix: format!("\u{6}{mark}").into_bytes(),
        held: Vec::new(),
        limit: Arc::clone(&limit),
    };
    (Sender { to, sent: 0, limit }, acks)
}

/// The total number of lines that the sender is allowed to send.
struct Limit {
    lines: AtomicUsize,
    sender: AtomicWaker,
}

impl Limit {
    fn raise(&self, by: usize) {
        // The update need not be atomic, because there is only one writer.
        let lines = self.lines.load(Ordering::Acquire).saturating_add(by);
        self.lines.store(lines, Ordering::Release);
        self.sender.wake();
    }
}

/// A writer for standard input that blocks while the window is full.
pub(super) struct Sender<W> {
    to: W,
    sent: usize,
    limit: Arc<Limit>,
}

impl<W: AsyncWrite + Unpin> AsyncWrite for Sender<W> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.limit.sender.register(context.waker());
        let room = self.limit.lines.load(Ordering::Acquire) - self.sent;
        if room == 0 {
            return Poll::Pending;
        }
        let end = memchr::memchr_iter(b'\n', bytes).nth(room - 1);
        let bytes = end.map_or(bytes, |end| &bytes[..=end]);
        let written = ready!(Pin::new(&mut self.to).poll_write(context, bytes))?;
        self.sent += memchr::memchr_iter(b'\n', &bytes[..written]).count();
        Poll::Ready(Ok(written))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.to).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.to).poll_shutdown(context)
    }
}

/// Extracts acknowledgements from standard error. Dropping the reader disables flow control.
///
/// An acknowledgement consists of the ACK character, the marker and `+`. A `.` instead of the `+`
/// means that the script has exited.
pub(super) struct AckReader {
    prefix: Vec<u8>,
    /// Trailing bytes of the previous chunk that may be a partial acknowledgement.
    held: Vec<u8>,
    limit: Arc<Limit>,
}

impl AckReader {
    /// Processes the acknowledgements in a chunk of standard error, and returns the other bytes.
    pub(super) fn take(&mut self, piece: &[u8]) -> Vec<u8> {
        let mut all = self.finish();
        all.extend_from_slice(piece);
        let (mut text, mut rest) = (Vec::new(), all.as_slice());
        while let Some(at) = memchr::memchr(self.prefix[0], rest) {
            text.extend_from_slice(&rest[..at]);
            rest = &rest[at..];
            if self.prefix.starts_with(rest) {
                self.held = rest.to_vec();
                return text;
            }
            if let Some([kind, after @ ..]) = rest.strip_prefix(self.prefix.as_slice()) {
                let lines = if *kind == b'+' { BATCH } else { usize::MAX };
                self.limit.raise(lines);
                rest = after;
            } else {
                text.push(rest[0]);
                rest = &rest[1..];
            }
        }
        text.extend_from_slice(rest);
        text
    }

    /// Returns the buffered bytes.
    pub(super) fn finish(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.held)
    }
}

impl Drop for AckReader {
    fn drop(&mut self) {
        self.limit.raise(usize::MAX);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    /// Tries to write 1000 lines, and returns the total number sent so far.
    fn offer(sender: &mut Sender<Vec<u8>>) -> usize {
        let _blocked = sender.write_all(&b"x\n".repeat(1000)).now_or_never();
        sender.to.len() / 2
    }

    #[test]
    fn sender_stays_at_most_one_window_ahead() {
        let (mut sender, mut acks) = open(Vec::new(), "M");
        assert_eq!(offer(&mut sender), WINDOW);
        assert_eq!(offer(&mut sender), WINDOW);

        acks.take(b"\x06M+\x06M+");

        assert_eq!(offer(&mut sender), WINDOW + 2 * BATCH);
    }

    #[test]
    fn script_exit_or_stderr_eof_disables_flow_control() {
        let (mut sender, mut acks) = open(Vec::new(), "M");
        acks.take(b"\x06M.");
        assert_eq!(offer(&mut sender), 1000);

        let (mut sender, acks) = open(Vec::new(), "M");
        drop(acks);
        assert_eq!(offer(&mut sender), 1000);
    }

    #[test]
    fn removes_acknowledgements_across_chunk_boundaries() {
        let said = b"one\x06MARK+ \x06MA\x06MARK+two\x06";
        for at in 0..=said.len() {
            let (mut sender, mut acks) = open(Vec::new(), "MARK");
            let (first, second) = said.split_at(at);

            let text = [acks.take(first), acks.take(second), acks.finish()];

            assert_eq!(text.concat(), b"one \x06MAtwo\x06", "cut at {at}");
            assert_eq!(offer(&mut sender), WINDOW + 2 * BATCH);
        }
    }
}
