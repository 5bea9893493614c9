//! Streams a local file to the standard input of a command, without storing it on the host or
//! loading it into memory.

use std::fs::File;
use std::io::{self, Read, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use tokio::io::AsyncWriteExt as _;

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
        let open = |mut file: File| {
            file.seek(SeekFrom::Start(part.start))?;
            Ok(file.take(part.size))
        };
        self.feed_through(command, title, &part.path, open, sent)
            .await
    }

    /// Like [`feed`](Self::feed), with the reader that `open` makes of the file, such as a decoder.
    pub async fn feed_through<R: Read + Send + 'static>(
        &self,
        command: Command,
        title: &str,
        path: &Path,
        open: impl FnOnce(File) -> io::Result<R>,
        sent: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<String, TransferError> {
        let name = path.display().to_string();
        let local = |source| TransferError::Local {
            path: name.clone(),
            source,
        };
        // The semaphore is never closed.
        let _upload = self.shared_limits().uploads.acquire().await.ok();
        let file = tokio::fs::File::open(path).await.map_err(local)?;
        let reader = open(file.into_std().await).map_err(local)?;
        self.feed_from(command, title, &name, reader, sent).await
    }

    /// Like [`feed`](Self::feed), with any reader, and without waiting for an upload slot. `name` is
    /// the name of the data in errors.
    pub async fn feed_from<R: Read + Send + 'static>(
        &self,
        command: Command,
        title: &str,
        name: &str,
        mut reader: R,
        sent: &(dyn Fn(u64) + Send + Sync),
    ) -> Result<String, TransferError> {
        let failed = |source| TransferError::Command {
            path: name.to_owned(),
            source,
        };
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
            let (mut total, mut piece) = (0, Vec::with_capacity(CHUNK_SIZE));
            loop {
                (reader, piece) = read_chunk(reader, piece).await?;
                let length = piece.len();
                // Ignore write errors: if the command has exited, its status shows why.
                if length == 0 || stdin.write_all(&piece).await.is_err() {
                    break;
                }
                total += length as u64;
                sent(total);
            }
            let _ = stdin.shutdown().await;
            io::Result::Ok(())
        };
        let receive = async { Ok(tokio::join!(read_text(stdout), read_text(stderr))) };
        let (printed, errors) = match tokio::try_join!(send, receive) {
            Ok(((), output)) => output,
            Err(source) => {
                // The input is still open, so the command cannot take it for complete.
                ending.end().await;
                let path = name.to_owned();
                return Err(TransferError::Local { path, source });
            }
        };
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

/// Reads the next chunk into `piece` on a blocking thread. The chunk is empty at the end.
///
/// The buffer is reused, because the allocator is slow to reclaim large blocks that another thread
/// frees: memory would grow with the size of the file.
async fn read_chunk<R: Read + Send + 'static>(
    mut reader: R,
    mut piece: Vec<u8>,
) -> io::Result<(R, Vec<u8>)> {
    let read = move || {
        piece.clear();
        (&mut reader)
            .take(CHUNK_SIZE as u64)
            .read_to_end(&mut piece)?;
        Ok((reader, piece))
    };
    tokio::task::spawn_blocking(read).await?
}
