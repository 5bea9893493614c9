//! Streams the output of a command from a host: backups, packages and images.

use std::time::Duration;

use async_trait::async_trait;
use phase::failure::FailedCommand;
use phase::{Context, Failure, HostId, Stop};
use rig::attached::Attached;
use rig::{Command, ExitStatus};
use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::run::domain::ClusterDomain;
use crate::run::failure::{explain, last_lines};

const CHUNK_SIZE: usize = 256 << 10;
/// Maximum number of bytes kept from standard error.
const MAX_STDERR_BYTES: u64 = 64 << 10;
/// Number of bytes between progress messages.
const PROGRESS_BYTES: u64 = 100 << 20;

#[async_trait]
pub(crate) trait ChunkSink: Send {
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure>;
}

#[derive(Debug)]
pub(crate) struct Transfer<'s> {
    /// The name of the data in messages (`backup`).
    pub(crate) name: &'static str,
    /// The failure message (`cannot back up MKE`).
    pub(crate) failed: &'s str,
    /// Idle timeout.
    pub(crate) silence: Duration,
}

/// The exit status and standard error of a finished command.
#[derive(Debug)]
pub(crate) struct FinishedCommand {
    pub(crate) status: ExitStatus,
    pub(crate) stderr: String,
}

impl FinishedCommand {
    pub(crate) fn as_failed(&self, command: String) -> FailedCommand {
        FailedCommand {
            command,
            status: self.status.to_string(),
            stderr_tail: last_lines(&self.stderr),
            stdout_tail: Vec::new(),
        }
    }
}

/// Runs a command, and streams its standard output to `sink`. The caller checks the exit status.
///
/// Fails if the connection is lost, the idle timeout expires, the sink fails, or the run is
/// interrupted.
pub(crate) async fn receive(
    cx: &Context<ClusterDomain>,
    id: HostId,
    command: Command,
    transfer: &Transfer<'_>,
    sink: &mut dyn ChunkSink,
) -> Result<FinishedCommand, Failure> {
    receive_until(&cx.stop, cx, id, command, transfer, sink).await
}

/// Like [`receive`], but continues after the first Ctrl-C. If the run is then forced to quit, a warning says
/// what that `leaves` on the host.
pub(crate) async fn receive_to_end(
    cx: &Context<ClusterDomain>,
    id: HostId,
    command: Command,
    transfer: &Transfer<'_>,
    sink: &mut dyn ChunkSink,
    leaves: &str,
) -> Result<FinishedCommand, Failure> {
    let message = Some(format!(
        "the unfinished {} was discarded: {leaves}",
        transfer.name
    ));
    let mut warning = QuitWarning { cx, id, message };
    let never = Stop::new();
    let received = receive_until(&never, cx, id, command, transfer, sink).await;
    warning.message.take();
    received
}

/// A forced stop drops the running steps, so only a destructor can report on them.
struct QuitWarning<'a> {
    cx: &'a Context<ClusterDomain>,
    id: HostId,
    message: Option<String>,
}

impl Drop for QuitWarning<'_> {
    fn drop(&mut self) {
        if let Some(message) = self.message.take() {
            self.cx.warn(Some(self.id), message, None);
        }
    }
}

async fn receive_until(
    stop: &Stop,
    cx: &Context<ClusterDomain>,
    id: HostId,
    command: Command,
    transfer: &Transfer<'_>,
    sink: &mut dyn ChunkSink,
) -> Result<FinishedCommand, Failure> {
    let attached = cx.run.host(id)?.attach(command, false).await;
    let Attached {
        mut stdout,
        stderr,
        mut ending,
        ..
    } = attached.map_err(|error| explain(transfer.failed, &error))?;
    let copy = copy(stop, cx, id, &mut stdout, transfer, sink);
    // The command cannot exit until its output is read. If the copy fails, do not wait for stderr.
    let stderr = match tokio::try_join!(copy, async { Ok(read_beginning(stderr).await) }) {
        Ok(((), stderr)) => stderr,
        Err(failure) => {
            ending.end().await;
            return Err(failure);
        }
    };
    let status = ending.wait().await;
    let status = status.map_err(|error| explain(transfer.failed, &error))?;
    Ok(FinishedCommand { status, stderr })
}

async fn copy(
    stop: &Stop,
    cx: &Context<ClusterDomain>,
    id: HostId,
    source: &mut (dyn AsyncRead + Send + Unpin),
    transfer: &Transfer<'_>,
    sink: &mut dyn ChunkSink,
) -> Result<(), Failure> {
    let Transfer { name, silence, .. } = transfer;
    let mut buffer = vec![0; CHUNK_SIZE];
    let (mut total, mut next_report) = (0, PROGRESS_BYTES);
    loop {
        let read = tokio::select! {
            read = tokio::time::timeout(*silence, source.read(&mut buffer)) => read,
            () = stop.interrupted() => {
                let message = format!("the {name} was interrupted: the partial data was discarded");
                return Err(Failure::new(message));
            }
        };
        let length = match read {
            Ok(Ok(0)) => return Ok(()),
            Ok(Ok(length)) => length,
            Ok(Err(error)) => {
                let failure = Failure::new(format!("the connection was lost during the {name}"));
                return Err(failure.caused_by(&error).unreachable());
            }
            Err(_elapsed) => {
                let minutes = silence.as_secs() / 60;
                let message = format!("the {name} made no progress for {minutes} minutes");
                return Err(Failure::new(message));
            }
        };
        sink.take(&buffer[..length]).await?;
        total += length as u64;
        if total >= next_report {
            next_report += PROGRESS_BYTES;
            cx.progress(id, format!("{} MB of the {name} received", total >> 20));
        }
    }
}

/// Reads a stream to the end, and keeps only its beginning.
pub(crate) async fn read_beginning(mut stream: Box<dyn AsyncRead + Send + Unpin>) -> String {
    let mut kept = Vec::new();
    // Ignore read errors: the exit status reports the outcome of the command.
    let _ = (&mut stream)
        .take(MAX_STDERR_BYTES)
        .read_to_end(&mut kept)
        .await;
    let _ = tokio::io::copy(&mut stream, &mut tokio::io::sink()).await;
    String::from_utf8_lossy(&kept).into_owned()
}
