//! A file of this machine as the input of a command: nothing of it stays on the host, and little of it is in memory
//! at a time.

use std::io;
use std::path::PathBuf;

use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _, AsyncWriteExt as _};

use super::{PIECE, TransferError, words};
use crate::attached::Attached;
use crate::command::Command;
use crate::error::CommandError;
use crate::host::Host;

/// A part of a file of this machine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Part {
    /// The file.
    pub path: PathBuf,
    /// Where it begins.
    pub start: u64,
    /// How many bytes it has.
    pub size: u64,
}

impl Host {
    /// Runs a command with a part of a file as its input, and tells how many bytes were sent so far; returns what it prints.
    /// Messages name the command by its title.
    ///
    /// Waits for its turn: uploads to all hosts share a budget.
    ///
    /// # Errors
    ///
    /// Fails where the file cannot be read, and where the command fails.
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
            let mut piece = vec![0; PIECE];
            let mut total = 0;
            loop {
                let length = file.read(&mut piece).await?;
                // A command that has ended tells by its status why it takes no more.
                if length == 0 || stdin.write_all(&piece[..length]).await.is_err() {
                    break;
                }
                total += length as u64;
                sent(total);
            }
            let _ = stdin.shutdown().await;
            io::Result::Ok(())
        };
        let (was_sent, printed, errors) = tokio::join!(send, words(stdout), words(stderr));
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
