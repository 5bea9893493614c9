//! `ssh` and `sshd` between simulated hosts: just enough to stream a command's output from one host to another.
//!
//! Keys are real, and are compared as OpenSSH does. The wire protocol is plaintext: one line each for the host key,
//! the client's user and key, and the authentication result, followed by frames of output.

mod client;
mod server;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use super::Program;

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "ssh",
        run: |invocation| Box::pin(client::ssh(invocation)),
    },
    Program {
        name: "sshd",
        run: |invocation| Box::pin(server::sshd(invocation)),
    },
];

/// The maximum payload of a frame, in bytes.
const PIECE: usize = 64 << 10;

/// A frame that the server sends to an authenticated client.
#[derive(Debug, PartialEq, Eq)]
enum Piece {
    Output(Vec<u8>),
    Stderr(Vec<u8>),
    Status(u8),
}

impl Piece {
    async fn write(&self, to: &mut (impl AsyncWrite + Unpin)) -> std::io::Result<()> {
        let status;
        let (kind, bytes) = match self {
            Self::Output(bytes) => (1, bytes.as_slice()),
            Self::Stderr(bytes) => (2, bytes.as_slice()),
            Self::Status(code) => {
                status = [*code];
                (3, status.as_slice())
            }
        };
        to.write_u8(kind).await?;
        to.write_u32(bytes.len() as u32).await?;
        to.write_all(bytes).await
    }

    /// Reads the next frame, or returns `None` if the connection is closed.
    async fn read(from: &mut (impl AsyncRead + Unpin)) -> Option<Self> {
        let kind = from.read_u8().await.ok()?;
        let mut bytes = vec![0; from.read_u32().await.ok()? as usize];
        from.read_exact(&mut bytes).await.ok()?;
        Some(match kind {
            1 => Self::Output(bytes),
            2 => Self::Stderr(bytes),
            _ => Self::Status(bytes.first().copied()?),
        })
    }
}

/// Returns the algorithm and base64 data of a public key, without its comment.
fn plain(key: &str) -> Option<(&str, &str)> {
    let mut words = key.split_whitespace();
    Some((words.next()?, words.next()?))
}
