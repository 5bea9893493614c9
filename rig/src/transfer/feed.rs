//! Streams a local file to the standard input of a command, without storing it on the host or
//! loading it into memory.

use std::io;
use std::path::PathBuf;

use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _, AsyncWriteExt as _};

use super::{CHUNK_SIZE, TransferError, read_text};
use crate::attached::Attached;
use crate::command::Command;
use crate::error::CommandError;
use crate::host::Host;

/// A byte range of a local file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Part {
    pub path: PathBuf,
    /// Offset of the first byte.
    pub start: u64,
    /// Length in bytes.
    pub size: u64,
}

impl Host {
    /// Runs a command with part of a file as its input, and returns the command's output.
    ///
    /// `sent` is called with the number of bytes sent so far. `title` identifies the command in
    /// messages. The transfer counts against the upload limit shared by all hosts.
    pub async fn feed(
        &self,
        command: Command,
        title: &str,
        part: &Part,
        sent: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<String, TransferError> {
        let name = part.path.display().to_string();
        let failed = |source| TransferError::Command {
            path: name.clone(),
            source,
        };
        let local = |source| TransferError::Local {
            path: name.clone(),
            source,
        };
        // The semaphore is never closed.
        let _upload = self.shared_limits().uploads.acquire().await.ok();
        let mut file = tokio::fs::File::open(&part.path).await.map_err(local)?;
        let start = std::io::SeekFrom::Start(part.start);
        file.seek(start).await.map_err(local)?;
        let mut file = file.take(part.size);
        let attached = self
            .attach(command.title(title), true)
            .await
            .map_err(failed)?;
        let Attached {
            mut stdin,
            stdout,
            stderr,
            mut ending,
        } = attached;
        let send = async {
            let mut piece = vec![0; CHUNK_SIZE];
            let mut total = 0;
            loop {
                let length = file.read(&mut piece).await?;
                // Ignore write errors: if the command has exited, its status shows why.
                if length == 0 || stdin.write_all(&piece[..length]).await.is_err() {
                    break;
                }
                total += length as u64;
                sent(total);
            }
            let _ = stdin.shutdown().await;
            io::Result::Ok(())
        };
        let (was_sent, printed, errors) = tokio::join!(send, read_text(stdout), read_text(stderr));
        if let Err(error) = was_sent {
            ending.end().await;
            return Err(local(error));
        }
        let status = ending.wait().await.map_err(failed)?;
        match status.success() {
            true => Ok(printed),
            false => Err(failed(CommandError::Exited {
                command: title.to_owned(),
                status,
                stderr: errors,
            })),
        }
    }
}
