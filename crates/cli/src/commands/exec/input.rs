//! Standard input for remote commands: streamed to a single host, buffered for several.

use std::io::Read;

use bytes::Bytes;
use tokio::io::{AsyncWrite, AsyncWriteExt as _};
use tokio::sync::Mutex;

use crate::error::CliError;
use crate::signals::interruptible;
use crate::world::World;

/// Maximum size of buffered input, in bytes.
const MAX_BUFFERED: usize = 64 << 20;
/// Size of the read buffer, in bytes.
const CHUNK_SIZE: usize = 64 << 10;

/// The standard input of a remote command.
pub(crate) enum Input {
    None,
    /// Streamed to a single host.
    Stream(Mutex<Option<Box<dyn Read + Send>>>),
    /// Buffered, so that each host receives a full copy.
    Buffered(Bytes),
}

impl Input {
    pub(crate) fn none() -> Self {
        Self::None
    }

    /// Takes ownership of standard input. Streams it to a single host, or buffers it for several.
    pub(crate) async fn open(world: &mut World, hosts: usize) -> Result<Self, CliError> {
        let stdin = std::mem::replace(&mut world.stdin, Box::new(std::io::empty()));
        if hosts == 1 {
            return Ok(Self::Stream(Mutex::new(Some(stdin))));
        }
        // Read one extra byte to detect input that exceeds the limit.
        let mut limited = stdin.take(MAX_BUFFERED as u64 + 1);
        let read = interruptible(world, move || {
            let mut all = Vec::new();
            limited.read_to_end(&mut all).map(|_| all)
        });
        let all = read.await?.map_err(|source| CliError::Local {
            what: "cannot read standard input".to_owned(),
            source,
        })?;
        if all.len() > MAX_BUFFERED {
            return Err(CliError::Usage(format!(
                "standard input has more than {} MiB, the limit for several hosts: copy it with \
                 the `upload` command",
                MAX_BUFFERED >> 20
            )));
        }
        Ok(Self::Buffered(all.into()))
    }

    pub(crate) fn is_present(&self) -> bool {
        !matches!(self, Self::None)
    }

    /// Writes the input to a process until EOF or until the process stops reading.
    pub(crate) async fn feed(&self, stdin: &mut (dyn AsyncWrite + Send + Unpin)) {
        match self {
            Self::None => {}
            Self::Buffered(bytes) => {
                // The process may exit without reading all of its input.
                let _ = stdin.write_all(bytes).await;
            }
            Self::Stream(reader) => {
                let mut reader = reader.lock().await.take();
                while let Some(source) = reader.take() {
                    let Ok((source, piece)) = read_chunk(source).await else {
                        break;
                    };
                    if piece.is_empty() || stdin.write_all(&piece).await.is_err() {
                        break;
                    }
                    let _ = stdin.flush().await;
                    reader = Some(source);
                }
            }
        }
        let _ = stdin.shutdown().await;
    }
}

type Source = Box<dyn Read + Send>;

/// Reads the next chunk, which is empty at EOF. Reading from a pipe may block indefinitely.
async fn read_chunk(mut source: Source) -> std::io::Result<(Source, Vec<u8>)> {
    let read = tokio::task::spawn_blocking(move || {
        let mut piece = vec![0; CHUNK_SIZE];
        loop {
            match source.read(&mut piece) {
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
                Ok(length) => {
                    piece.truncate(length);
                    return Ok((source, piece));
                }
            }
        }
    });
    read.await.map_err(std::io::Error::from)?
}
