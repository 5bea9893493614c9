//! Relays a byte stream between an external client and a simulated service.

use std::sync::{Mutex, PoisonError};

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::pace::Simulation;

/// How many bytes are read at a time.
const PIECE: usize = 16 << 10;

/// Relays a client's socket to a service, or sends a TCP reset if `far` is `None`.
pub(super) async fn connect(
    simulation: &Simulation,
    near: TcpStream,
    far: Option<impl AsyncRead + AsyncWrite>,
) {
    match far {
        Some(far) => relay(simulation, near, far).await,
        // A socket that is gone already needs no reset.
        None => drop(near.set_zero_linger()),
    }
}

/// Copies in both directions until both reach EOF or one fails. The client counts as waiting for the host
/// only between a request and its response, so an idle stream does not fast-forward the clock.
pub(super) async fn relay(
    simulation: &Simulation,
    near: impl AsyncRead + AsyncWrite,
    far: impl AsyncRead + AsyncWrite,
) {
    let waiting = Mutex::new(None);
    let wait = |is_waiting: bool| {
        let mut waiting = waiting.lock().unwrap_or_else(PoisonError::into_inner);
        match is_waiting {
            true if waiting.is_none() => *waiting = simulation.wait_for_host(),
            true => {}
            false => *waiting = None,
        }
    };
    let (near_reader, near_writer) = tokio::io::split(near);
    let (far_reader, far_writer) = tokio::io::split(far);
    let asked = pump(near_reader, far_writer, || wait(true));
    let answered = pump(far_reader, near_writer, || wait(false));
    // An error ends the relay just as EOF does.
    let _ = tokio::try_join!(asked, answered);
}

/// Copies until EOF, calling `hear` before each chunk is written.
async fn pump(
    reader: impl AsyncRead,
    writer: impl AsyncWrite,
    hear: impl Fn(),
) -> std::io::Result<()> {
    tokio::pin!(reader, writer);
    let mut piece = vec![0; PIECE];
    loop {
        let length = reader.read(&mut piece).await?;
        if length == 0 {
            return writer.shutdown().await;
        }
        hear();
        writer.write_all(&piece[..length]).await?;
        writer.flush().await?;
    }
}
