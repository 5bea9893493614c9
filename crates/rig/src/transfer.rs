//! Streams files of any size to and from a host. A file is moved into place only after its checksum
//! is verified.

mod feed;
mod source;

use std::io;

use sha2::{Digest, Sha256};
use tokio::io::{
    AsyncBufRead, AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWrite,
    AsyncWriteExt as _, BufReader,
};

pub use self::feed::Part;
pub use self::source::LocalFile;

use crate::attached::Attached;
use crate::command::{Command, Effect};
use crate::error::CommandError;
use crate::files::{Files, Written};
use crate::windows;

/// Chunk size for reading files.
const CHUNK_SIZE: usize = 1 << 20;
/// Maximum amount of script output to keep, excluding file content.
const MAX_OUTPUT: u64 = 64 << 10;
/// Exit status of [`UPLOAD`] on a checksum mismatch.
const CHECKSUM_MISMATCH: u32 = 45;

/// Defines two shell functions: `choose SIZE` selects the hashing program for an input of about
/// `SIZE` bytes, and `sum` uses that program to print the SHA-256 of standard input.
///
/// GNU `sha256sum` is usually built without hardware acceleration: it takes 6.4 s for 1 GiB, while
/// `openssl` takes 1.0 s (coreutils 9.1, OpenSSL 3.0, AMD EPYC). `openssl` is used only for 16 MiB
/// or more, to offset its startup cost, and only if it hashes empty input correctly.
const SHA256: &str = include_str!("scripts/sum_file.sh");

/// Receives an upload. Arguments: $1 path, $2 file name if the path is a directory, $3 mode, $4
/// size.
///
/// The script first prints `there SUM` with the SHA-256 if a file of that size exists, and `new`
/// otherwise. The sender replies `keep` or `send`. After `send` come the content and a 65-byte line
/// with its SHA-256, which goes last because it is computed during the transfer. Finally, the
/// script prints `same` or `written`, and the path.
///
/// The temporary file is removed on every exit path. A full disk is reported by `cat`.
const UPLOAD: &str = include_str!("scripts/receive_file.sh");

/// Prints a line with the SHA-256 and mode of the file at $1, followed by its content.
const DOWNLOAD: &str = include_str!("scripts/send_file.sh");

/// An error in transferring a file.
#[derive(Debug, thiserror::Error)]
pub enum TransferError {
    /// The remote command failed.
    #[error("cannot transfer `{path}`")]
    Command {
        /// The remote path, or the local path if the file is the input of a command.
        path: String,
        #[source]
        source: CommandError,
    },
    /// Reading or writing the local file failed.
    #[error("cannot read or write the local file for `{path}`")]
    Local {
        /// The remote path, or the local path if the file is the input of a command.
        path: String,
        #[source]
        source: io::Error,
    },
    /// The checksum of the received data does not match.
    #[error("`{path}` is incomplete at the destination: sent {sent}, arrived {arrived}")]
    Checksum {
        /// The remote path.
        path: String,
        /// SHA-256 of the sent data.
        sent: String,
        /// SHA-256 of the received data.
        arrived: String,
    },
}

impl TransferError {
    /// Returns a suggested fix.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Command { source, .. } => source.hint(),
            Self::Local { .. } => None,
            Self::Checksum { .. } => {
                Some("the file changed during the transfer: try again".to_owned())
            }
        }
    }
}

/// The checksum and size of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fingerprint {
    /// SHA-256, in hexadecimal.
    pub sha256: String,
    /// Size, in bytes.
    pub size: u64,
}

impl Fingerprint {
    /// Computes the fingerprint by reading `source` to EOF.
    pub async fn of(source: &mut (dyn AsyncRead + Send + Unpin)) -> io::Result<Self> {
        copy(source, &mut tokio::io::sink()).await
    }
}

/// The destination of an upload.
#[derive(Debug, Clone, Copy)]
pub struct UploadTarget<'a> {
    /// Path on the host. `~/` is the remote user's home directory. If the path ends with `/` or is
    /// a directory, `name` is appended.
    pub path: &'a str,
    /// File name to use if `path` is a directory.
    pub name: &'a str,
    /// Mode, octal (`0644`).
    pub mode: &'a str,
    /// Whether to write the file as root.
    pub elevated: bool,
}

/// The result of an upload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Uploaded {
    /// Whether the file was written or already up to date.
    pub written: Written,
    /// The resolved path on the host.
    pub path: String,
}

/// The result of a download.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Downloaded {
    pub fingerprint: Fingerprint,
    /// The file's mode on the host.
    pub mode: u32,
}

impl Files<'_> {
    /// Uploads a file, unless the host already has an identical copy.
    ///
    /// The host verifies the checksum before moving the file into place. If the upload fails, no
    /// partial file remains on the host.
    pub async fn upload(
        &self,
        file: &LocalFile,
        target: &UploadTarget<'_>,
    ) -> Result<Uploaded, TransferError> {
        let path = target.path;
        let failed = |source| TransferError::Command {
            path: path.to_owned(),
            source,
        };
        let local = |source| TransferError::Local {
            path: path.to_owned(),
            source,
        };
        // The semaphore is never closed.
        let _upload = self.host.shared_limits().uploads.acquire().await.ok();
        let shown = format!("upload {path}");
        let command = Command::script(format!("{SHA256}{UPLOAD}"), Effect::Change)
            .on_windows(&windows::RECEIVE_FILE)
            .args([path, target.name, target.mode])
            .arg(file.size().to_string())
            .title(shown.as_str());
        let command = elevate(command, target.elevated);
        let attached = self.host.attach(command, true).await.map_err(failed)?;
        let Attached {
            stdin,
            stdout,
            stderr,
            mut ending,
        } = attached;
        let upload = run_upload(stdin, BufReader::new(stdout), file);
        let errors = async { Ok(read_text(stderr).await) };
        let (answer, errors) = match tokio::try_join!(upload, errors) {
            Ok(ended) => ended,
            Err(error) => {
                ending.end().await;
                return Err(local(error));
            }
        };
        let status = ending.wait().await.map_err(failed)?;
        let answer = answer.trim_end_matches('\n');
        match (status.code(), answer.split_once(' ')) {
            (Some(0), Some((word, path))) => Ok(Uploaded {
                written: match word {
                    "same" => Written::Unchanged,
                    _ => Written::Changed,
                },
                path: path.to_owned(),
            }),
            (Some(CHECKSUM_MISMATCH), _) => Err(TransferError::Checksum {
                path: path.to_owned(),
                sent: file.sha256().await.map_err(local)?,
                arrived: answer.to_owned(),
            }),
            _ => Err(failed(CommandError::Exited {
                command: shown,
                status,
                stderr: errors,
            })),
        }
    }

    /// Downloads a file, as root if `elevated` is set. `~/` is the remote user's home directory.
    ///
    /// Fails if the received data does not match the checksum that the host computed beforehand.
    pub async fn download(
        &self,
        path: &str,
        target: &mut (dyn AsyncWrite + Send + Unpin),
        elevated: bool,
    ) -> Result<Downloaded, TransferError> {
        let failed = |source| TransferError::Command {
            path: path.to_owned(),
            source,
        };
        let local = |source| TransferError::Local {
            path: path.to_owned(),
            source,
        };
        let shown = format!("download {path}");
        let command = Command::script(format!("{SHA256}{DOWNLOAD}"), Effect::Read)
            .on_windows(&windows::SEND_FILE)
            .arg(path)
            .title(shown.as_str());
        let command = elevate(command, elevated);
        let attached = self.host.attach(command, false).await.map_err(failed)?;
        let Attached {
            stdout,
            stderr,
            mut ending,
            ..
        } = attached;
        let mut stdout = BufReader::with_capacity(CHUNK_SIZE, stdout);
        let read = async {
            let mut head = String::new();
            (&mut stdout).take(MAX_OUTPUT).read_line(&mut head).await?;
            let fingerprint = copy(&mut stdout, target).await?;
            Ok((head, fingerprint))
        };
        let (read, errors) = tokio::join!(read, read_text(stderr));
        let (head, fingerprint) = match read {
            Ok(read) => read,
            Err(error) => {
                ending.end().await;
                return Err(local(error));
            }
        };
        let status = ending.wait().await.map_err(failed)?;
        let announced = head.trim_end().split_once(' ');
        let announced = announced.filter(|_| status.success());
        let Some((sent, mode)) = announced else {
            return Err(failed(CommandError::Exited {
                command: shown,
                status,
                stderr: errors,
            }));
        };
        if sent != fingerprint.sha256 {
            return Err(TransferError::Checksum {
                path: path.to_owned(),
                sent: sent.to_owned(),
                arrived: fingerprint.sha256,
            });
        }
        Ok(Downloaded {
            fingerprint,
            mode: u32::from_str_radix(mode, 8).unwrap_or(0o600),
        })
    }
}

fn elevate(command: Command, elevated: bool) -> Command {
    if elevated {
        command.elevated()
    } else {
        command
    }
}

/// Runs the sender's side of the [`UPLOAD`] protocol, and returns the script's final output.
///
/// If the script fails, sending stops and the script's exit status indicates the error.
async fn run_upload(
    mut stdin: impl AsyncWrite + Unpin,
    mut stdout: impl AsyncBufRead + Unpin,
    file: &LocalFile,
) -> io::Result<String> {
    let mut first = String::new();
    // Invalid UTF-8 is treated like any other unexpected reply.
    let _ = (&mut stdout).take(MAX_OUTPUT).read_line(&mut first).await;
    let first = first.trim_end();
    let is_there = match first.strip_prefix("there ") {
        Some(sum) => sum == file.sha256().await?,
        None if first == "new" => false,
        None => return Ok(String::new()),
    };
    let write = async {
        if is_there {
            let _ = stdin.write_all(b"keep\n").await;
        } else {
            send(&mut stdin, file).await?;
        }
        let _ = stdin.shutdown().await;
        Ok::<_, io::Error>(())
    };
    let read = async {
        let mut last = String::new();
        let _ = stdout.take(MAX_OUTPUT).read_to_string(&mut last).await;
        last
    };
    let mut read = std::pin::pin!(read);
    // Stop writing when the output ends, because a blocked writer could otherwise wait forever.
    tokio::select! {
        written = write => written?,
        ended = &mut read => return Ok(ended),
    }
    Ok(read.await)
}

/// Sends the content, followed by its checksum.
async fn send(stdin: &mut (impl AsyncWrite + Unpin), file: &LocalFile) -> io::Result<()> {
    let content = async {
        let mut content = file.open().await?.take(file.size());
        let mut buffer = vec![0; CHUNK_SIZE];
        // Windows hosts rely on flushes to separate the parts.
        let mut taken = stdin.write_all(b"send\n").await;
        taken = taken.and(stdin.flush().await);
        // The host may stop reading, for example if its disk is full.
        while taken.is_ok() && content.limit() > 0 {
            match content.read(&mut buffer).await? {
                0 => return Err(source::changed()),
                length => {
                    taken = stdin.write_all(&buffer[..length]).await;
                    file.count(length);
                }
            }
        }
        Ok(())
    };
    let ((), sum) = tokio::try_join!(content, file.sha256())?;
    let _ = stdin.flush().await;
    let _ = stdin.write_all(format!("{sum}\n").as_bytes()).await;
    Ok(())
}

/// Copies `source` to `target`, and returns the fingerprint of the data.
async fn copy(
    source: &mut (dyn AsyncRead + Send + Unpin),
    target: &mut (dyn AsyncWrite + Send + Unpin),
) -> io::Result<Fingerprint> {
    let mut sum = Sha256::new();
    let mut size = 0;
    let mut buffer = vec![0; CHUNK_SIZE];
    loop {
        let read = source.read(&mut buffer).await?;
        if read == 0 {
            break;
        }
        sum.update(&buffer[..read]);
        target.write_all(&buffer[..read]).await?;
        size += read as u64;
    }
    target.flush().await?;
    Ok(Fingerprint {
        sha256: hex::encode(sum.finalize()),
        size,
    })
}

/// Reads a stream to EOF, and returns the first [`MAX_OUTPUT`] bytes as text.
pub(crate) async fn read_text(mut stderr: impl AsyncRead + Unpin) -> String {
    let mut kept = Vec::new();
    let _ = (&mut stderr).take(MAX_OUTPUT).read_to_end(&mut kept).await;
    let _ = tokio::io::copy(&mut stderr, &mut tokio::io::sink()).await;
    String::from_utf8_lossy(&kept).into_owned()
}
