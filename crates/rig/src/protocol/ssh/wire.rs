//! The transport under an SSH connection, with forced shutdown and a write timeout.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, BufReader, ReadBuf};
use tokio::sync::oneshot;
use tokio::time::{Instant, Sleep};

/// Size of the read buffer. russh reads a packet's length and body separately, and most packets are
/// small. Larger reads bypass the buffer.
const READ_AHEAD: usize = 4 << 10;

/// Closes the stream when dropped.
pub(super) struct CloseGuard(
    #[expect(dead_code, reason = "its drop is what counts")] oneshot::Sender<()>,
);

/// A stream that closes when its [`CloseGuard`] is dropped.
///
/// SSH keep-alives do not run while a write is blocked, so a write that makes no progress within
/// the timeout fails.
pub(super) struct Wire<S> {
    stream: BufReader<S>,
    cut: oneshot::Receiver<()>,
    is_cut: bool,
    write_timeout: Duration,
    waiting: Option<Pin<Box<Sleep>>>,
}

impl<S: AsyncRead> Wire<S> {
    pub(super) fn new(stream: S, write_timeout: Duration) -> (Self, CloseGuard) {
        let (sender, cut) = oneshot::channel();
        let wire = Self {
            stream: BufReader::with_capacity(READ_AHEAD, stream),
            cut,
            is_cut: false,
            write_timeout,
            waiting: None,
        };
        (wire, CloseGuard(sender))
    }
}

impl<S> Wire<S> {
    fn check(&mut self, context: &mut Context<'_>) -> io::Result<()> {
        if !self.is_cut && Pin::new(&mut self.cut).poll(context).is_ready() {
            self.is_cut = true;
        }
        if self.is_cut {
            return Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "the connection was closed",
            ));
        }
        Ok(())
    }

    /// Polls the timeout of a blocked write.
    fn wait(&mut self, context: &mut Context<'_>) -> Poll<io::Error> {
        let write_timeout = self.write_timeout;
        let waiting = self.waiting.get_or_insert_with(|| {
            Box::pin(tokio::time::sleep_until(Instant::now() + write_timeout))
        });
        ready!(waiting.as_mut().poll(context));
        Poll::Ready(io::Error::new(
            io::ErrorKind::TimedOut,
            format!(
                "the host accepted no data for {} s",
                write_timeout.as_secs()
            ),
        ))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Wire<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        this.check(context)?;
        Pin::new(&mut this.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Wire<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.check(context)?;
        match Pin::new(&mut this.stream).poll_write(context, bytes) {
            Poll::Pending => this.wait(context).map(Err),
            Poll::Ready(written) => {
                this.waiting = None;
                Poll::Ready(written)
            }
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        this.check(context)?;
        Pin::new(&mut this.stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        match Pin::new(&mut this.stream).poll_shutdown(context) {
            // A stream through a bastion sends its remaining data first.
            Poll::Pending => {
                this.check(context)?;
                this.wait(context).map(Err)
            }
            done @ Poll::Ready(_) => done,
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn stalled_write_times_out() {
        let (near, _far) = tokio::io::duplex(16);
        let (mut wire, _cut) = Wire::new(near, Duration::from_secs(60));
        let started = Instant::now();

        let result = wire.write_all(&[0; 64]).await;

        assert_eq!(result.unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(started.elapsed(), Duration::from_secs(60));
    }

    #[tokio::test]
    async fn dropping_the_guard_wakes_a_reader() {
        let (near, _far) = tokio::io::duplex(16);
        let (mut wire, cut) = Wire::new(near, Duration::from_secs(60));
        let reader = tokio::spawn(async move { wire.read_u8().await });
        tokio::task::yield_now().await;

        drop(cut);

        let error = reader.await.unwrap().unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionAborted);
    }
}
