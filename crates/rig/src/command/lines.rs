//! Encodes the input of a command as base64 lines, because PowerShell can only read lines.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::AsyncWrite;

use super::power_shell::{CHUNK_SIZE, push_line};

/// A writer that encodes bytes as base64 lines. Each flush ends a line.
pub(crate) struct Lines<W> {
    to: W,
    /// Buffered bytes that are not encoded yet.
    rest: Vec<u8>,
    /// The current encoded line, of which `written` bytes have been sent.
    line: String,
    written: usize,
}

impl<W: AsyncWrite + Unpin> Lines<W> {
    pub(crate) fn new(to: W) -> Self {
        Self {
            to,
            rest: Vec::new(),
            line: String::new(),
            written: 0,
        }
    }

    /// Finishes writing the current line.
    fn poll_line(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        while let Some(left @ [_, ..]) = self.line.as_bytes().get(self.written..) {
            let length = ready!(Pin::new(&mut self.to).poll_write(context, left))?;
            if length == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.written += length;
        }
        self.line.clear();
        self.written = 0;
        Poll::Ready(Ok(()))
    }

    /// Encodes the buffered bytes and writes them as a line.
    fn poll_rest(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_line(context))?;
        if !self.rest.is_empty() {
            push_line(&mut self.line, &self.rest);
            self.rest.clear();
        }
        self.poll_line(context)
    }
}

impl<W: AsyncWrite + Unpin> AsyncWrite for Lines<W> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.rest.len() >= CHUNK_SIZE {
            ready!(self.poll_rest(context))?;
        }
        let room = CHUNK_SIZE - self.rest.len();
        let taken = &bytes[..bytes.len().min(room)];
        self.rest.extend_from_slice(taken);
        Poll::Ready(Ok(taken.len()))
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_rest(context))?;
        Pin::new(&mut self.to).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_rest(context))?;
        Pin::new(&mut self.to).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test]
    async fn encodes_all_bytes_and_ends_a_line_on_flush() {
        // A tiny pipe buffer forces partial writes.
        let (near, mut far) = tokio::io::duplex(7);
        let mut lines = Lines::new(near);
        let content: Vec<u8> = (0..CHUNK_SIZE + 10).map(|at| at as u8).collect();
        let sent = content.clone();
        let write = async {
            lines.write_all(b"send\n").await.unwrap();
            lines.flush().await.unwrap();
            lines.write_all(&sent).await.unwrap();
            lines.shutdown().await.unwrap();
        };
        let mut text = String::new();

        let ((), read) = tokio::join!(write, far.read_to_string(&mut text));

        read.unwrap();
        let lines: Vec<Vec<u8>> = text
            .lines()
            .map(|line| STANDARD.decode(line).unwrap())
            .collect();
        assert_eq!(lines.len(), 3);
        assert_eq!(lines[0], b"send\n");
        assert_eq!(lines[1..].concat(), content);
    }
}
