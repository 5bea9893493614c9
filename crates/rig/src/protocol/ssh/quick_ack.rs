//! A TCP stream that avoids delayed ACKs.
//!
//! sshd sets `TCP_NODELAY` only for terminal sessions (`packet.c` in OpenSSH 9.2), so the second of
//! two small messages waits until the first is acknowledged. Linux delays an ACK by 40 ms if it has
//! no data to send. Together, these add 40 ms to each login and to each command that prints output
//! before it exits.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;

use crate::sys::acknowledge;

/// A TCP stream that acknowledges received data immediately.
pub(super) struct QuickAck(pub(super) TcpStream);

impl AsyncRead for QuickAck {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let stream = &mut self.get_mut().0;
        ready!(Pin::new(&mut *stream).poll_read(context, buffer))?;
        // If the buffer is full, more data is queued in the kernel and the peer is not waiting.
        if buffer.remaining() > 0 {
            acknowledge(stream);
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for QuickAck {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().0).poll_write(context, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().0).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().0).poll_shutdown(context)
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;

    use super::*;

    /// Returns whether each of 100 responses was acknowledged immediately.
    async fn acknowledges<S>(wrap: fn(TcpStream) -> S, bare: fn(&S) -> &TcpStream) -> bool
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let (here, there) = tokio::join!(TcpStream::connect(address), listener.accept());
        let (mut here, (mut there, _)) = (wrap(here.unwrap()), there.unwrap());
        let mut all = true;
        let mut buffer = [0; 64];
        for _ in 0..100 {
            here.write_all(b"question").await.unwrap();
            there.read_exact(&mut buffer[..8]).await.unwrap();
            there.write_all(b"answer").await.unwrap();
            assert_eq!(here.read(&mut buffer).await.unwrap(), 6);
            all &= bare(&here).quickack().unwrap();
        }
        all
    }

    #[tokio::test]
    async fn acknowledges_responses_immediately() {
        assert!(acknowledges(QuickAck, |prompt| &prompt.0).await);
        // Without the wrapper, ACKs are delayed.
        assert!(!acknowledges(|stream| stream, |stream| stream).await);
    }
}
