//! Reads, atomically writes and removes small files on a host. For files of any size, see
//! [`transfer`](crate::transfer).

use std::time::Duration;

use futures_util::future::BoxFuture;
use secrecy::{ExposeSecret, SecretString};
use tokio::io::AsyncWriteExt as _;
use tokio::time::Instant;

use crate::attached::Attached;
use crate::command::{Command, Effect};
use crate::error::CommandError;
use crate::hash::sha256;
use crate::host::Host;
use crate::transfer::read_text;
use crate::windows;

/// Timeout for an operation on a small file.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The slowest transfer that does not time out. Up to 32 uploads share the link of this machine.
const MIN_BYTES_PER_SECOND: u64 = 8 << 10;

/// Reads the file at $1. Exits with status 44 if it does not exist.
const READ: &str = include_str!("scripts/read_file.sh");

/// Atomically writes standard input to a file, unless the file is up to date. Arguments: $1 path,
/// $2 mode, $3 owner, $4 SHA-256. Prints `same` or `written`.
///
/// Bind-mounted files are written in place, because renaming over them fails with EBUSY.
const WRITE: &str = include_str!("scripts/write_file.sh");

/// The outcome of a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Written {
    /// Content, mode and owner already matched.
    Unchanged,
    /// The file was written.
    Changed,
}

/// Path and attributes of a file to write.
#[derive(Debug, Clone)]
pub struct FileSpec<'a> {
    /// Absolute path.
    pub path: &'a str,
    /// Mode, octal (`0644`).
    pub mode: &'a str,
    /// Owner and group (`root:root`).
    pub owner: &'a str,
}

impl<'a> FileSpec<'a> {
    /// Describes a file owned by root.
    pub fn root(path: &'a str, mode: &'a str) -> Self {
        Self {
            path,
            mode,
            owner: "root:root",
        }
    }
}

/// File operations on a host.
#[derive(Debug, Clone, Copy)]
pub struct Files<'a> {
    pub(crate) host: &'a Host,
}

impl Host {
    /// Returns a handle for file operations on the host.
    pub fn files(&self) -> Files<'_> {
        Files { host: self }
    }
}

impl Files<'_> {
    /// Reads a small file as root. Returns `None` if it does not exist.
    pub async fn read(&self, path: &str) -> Result<Option<Vec<u8>>, CommandError> {
        let command = Command::script(READ, Effect::Read)
            .on_windows(&windows::READ_FILE)
            .arg(path)
            .title(format!("read {path}"))
            .timeout(TIMEOUT)
            .sensitive_output()
            .elevated();
        let output = self.host.run_unchecked(command).await?;
        match output.status.code() {
            Some(0) => Ok(Some(output.stdout)),
            Some(44) => Ok(None),
            _ => Err(CommandError::Exited {
                command: format!("read {path}"),
                status: output.status,
                stderr: output.stderr,
            }),
        }
    }

    /// Writes a small text file as root, unless its content, mode and owner already match.
    ///
    /// The content is written to a temporary file beside it, verified, and renamed. On
    /// failure, the original file is unchanged and the temporary file is removed.
    pub async fn write(
        &self,
        spec: &FileSpec<'_>,
        content: &SecretString,
    ) -> Result<Written, CommandError> {
        let command = write_command(spec, &sha256(content.expose_secret())).timeout(TIMEOUT);
        let command = if content.expose_secret().len() < 4096 && looks_secret(spec) {
            command.secret_stdin(content.clone())
        } else {
            command.stdin(content.expose_secret().to_owned())
        };
        let output = self.host.run(command).await?;
        Ok(match output.stdout_text().trim() {
            "same" => Written::Unchanged,
            _ => Written::Changed,
        })
    }

    /// Like [`write`](Self::write), for binary content of up to some MiB with the SHA-256 `sum`. The
    /// content is streamed, and counts against the upload limit shared by all hosts.
    pub fn write_bytes<'c>(
        &'c self,
        spec: &'c FileSpec<'_>,
        content: &'c [u8],
        sum: &'c str,
    ) -> BoxFuture<'c, Result<(), CommandError>> {
        Box::pin(async move {
            // The semaphore is never closed.
            let _upload = self.host.shared_limits().uploads.acquire().await.ok();
            let command = write_command(spec, sum);
            let shown = self.host.shown(&command);
            let limit = TIMEOUT + Duration::from_secs(content.len() as u64 / MIN_BYTES_PER_SECOND);
            let send = async {
                let Attached {
                    mut stdin,
                    stdout,
                    stderr,
                    mut ending,
                } = self.host.attach(command, true).await?;
                let write = async {
                    // Ignore write errors: if the command has exited, its status shows why.
                    let _ = stdin.write_all(content).await;
                    let _ = stdin.shutdown().await;
                };
                let ((), _, stderr) = tokio::join!(write, read_text(stdout), read_text(stderr));
                Ok((ending.wait().await?, stderr))
            };
            let (id, started) = (
                self.host.report_start(&shown, Effect::Change),
                Instant::now(),
            );
            let ended = tokio::time::timeout(limit, send).await;
            let ended = ended.unwrap_or_else(|_elapsed| {
                Err(CommandError::TimedOut {
                    command: shown.clone(),
                    limit,
                })
            });
            self.host
                .report_end(id, started, ended.as_ref().map(|(status, _)| status));
            match ended? {
                (status, _) if status.success() => Ok(()),
                (status, stderr) => Err(CommandError::Exited {
                    command: shown,
                    status,
                    stderr,
                }),
            }
        })
    }

    /// Removes the temporary files that killed writes of these paths have left.
    pub async fn remove_partial_copies(&self, paths: &[&str]) -> Result<(), CommandError> {
        let script =
            r#"for path; do rm -rf -- "${path%/*}/.${path##*/}".launchpad-[0-9]* || exit; done"#;
        let command = Command::script(script, Effect::Change)
            .on_windows(&windows::REMOVE_PARTIAL_COPIES)
            .args(paths.iter().copied())
            .title(format!("remove partial copies of {}", paths.join(" ")))
            .timeout(TIMEOUT)
            .elevated();
        self.host.run(command).await.map(drop)
    }

    /// Removes files as root. Missing files are ignored.
    pub async fn remove(&self, paths: &[&str]) -> Result<(), CommandError> {
        let command = Command::script("rm -f -- \"$@\"", Effect::Change)
            .on_windows(&windows::REMOVE_PATHS)
            .args(paths.iter().copied())
            .title(format!("remove {}", paths.join(" ")))
            .timeout(TIMEOUT)
            .elevated();
        self.host.run(command).await.map(drop)
    }
}

fn write_command(spec: &FileSpec<'_>, sum: &str) -> Command {
    Command::script(WRITE, Effect::Change)
        .on_windows(&windows::WRITE_FILE)
        .args([spec.path, spec.mode, spec.owner, sum])
        .title(format!("write {}", spec.path))
        .elevated()
}

/// Returns whether only the owner can access the file. The content of such files is redacted.
fn looks_secret(spec: &FileSpec<'_>) -> bool {
    spec.mode.ends_with("00")
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use std::os::unix::fs::MetadataExt as _;

    use super::WRITE;

    #[test]
    fn syncs_the_content_before_the_rename_and_the_directory_after_it() {
        let directory = tempfile::tempdir().unwrap();
        let (path, own) = (
            directory.path().join("file"),
            directory.path().metadata().unwrap(),
        );
        let trace = r#"
            sync() { echo "sync $(stat -c %F "$2")"; command sync "$@"; }
            mv() { echo mv; command mv "$@"; }
        "#;

        let output = std::process::Command::new("sh")
            .args(["-c", &format!("{trace}\necho new | {{\n{WRITE}}}"), "sh"])
            .arg(&path)
            .args(["0600", &format!("{}:{}", own.uid(), own.gid())])
            .arg(crate::hash::sha256("new\n"))
            .output()
            .unwrap();

        let calls = String::from_utf8(output.stdout).unwrap();
        assert_eq!(calls, "sync regular file\nmv\nsync directory\nwritten\n");
    }
}
