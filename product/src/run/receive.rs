//! Takes what a command on a host prints, for as long as it goes on: backups, packages, images.

use std::time::Duration;

use async_trait::async_trait;
use phase::failure::FailedCommand;
use phase::{Context, Failure, HostId};
use rig::attached::Attached;
use rig::{Command, ExitStatus};
use tokio::io::{AsyncRead, AsyncReadExt as _};

use crate::run::domain::MkeDomain;
use crate::run::failure::{explain, last_lines};

/// How much is read at once.
const PIECE: usize = 256 << 10;
/// How much of what the command says beside it is kept.
const WORDS: u64 = 64 << 10;
/// How many bytes pass between two messages about the progress.
const STRIDE: u64 = 100 << 20;

/// Takes what comes.
#[async_trait]
pub(crate) trait ChunkSink: Send {
    /// Takes the next bytes.
    ///
    /// # Errors
    ///
    /// Fails if they cannot be written.
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure>;
}

/// What is received, in the words of messages.
#[derive(Debug)]
pub(crate) struct Transfer<'s> {
    /// What it is (`backup`).
    pub(crate) name: &'static str,
    /// What cannot be done without it (`cannot back up MKE`).
    pub(crate) failed: &'s str,
    /// How long the host may send nothing.
    pub(crate) silence: Duration,
}

/// How a command has ended whose output was received.
#[derive(Debug)]
pub(crate) struct Ended {
    /// Its exit status.
    pub(crate) status: ExitStatus,
    words: String,
}

impl Ended {
    /// Returns the command as a failure shows it.
    pub(crate) fn as_failed(&self, command: String) -> FailedCommand {
        FailedCommand {
            command,
            status: self.status.to_string(),
            stderr_tail: last_lines(&self.words),
        }
    }
}

/// Runs a command and hands over what it prints.
///
/// # Errors
///
/// Fails if the connection is lost, if nothing comes for too long, if the taker fails, and if the run is interrupted. How
/// the command has ended is for the caller to judge.
pub(crate) async fn receive(
    cx: &Context<MkeDomain>,
    id: HostId,
    command: Command,
    transfer: &Transfer<'_>,
    sink: &mut dyn ChunkSink,
) -> Result<Ended, Failure> {
    let attached = cx.run.host(id)?.attach(command, false).await;
    let Attached {
        mut stdout,
        stderr,
        mut ending,
        ..
    } = attached.map_err(|error| explain(transfer.failed, &error))?;
    let copy = copy(cx, id, &mut stdout, transfer, sink);
    // The host is not done before all is read: where nothing more is written here, its words are not waited for.
    let words = match tokio::try_join!(copy, async { Ok(words(stderr).await) }) {
        Ok(((), words)) => words,
        Err(failure) => {
            ending.end().await;
            return Err(failure);
        }
    };
    let status = ending.wait().await;
    let status = status.map_err(|error| explain(transfer.failed, &error))?;
    Ok(Ended { status, words })
}

async fn copy(
    cx: &Context<MkeDomain>,
    id: HostId,
    source: &mut (dyn AsyncRead + Send + Unpin),
    transfer: &Transfer<'_>,
    sink: &mut dyn ChunkSink,
) -> Result<(), Failure> {
    let Transfer { name, silence, .. } = transfer;
    let mut buffer = vec![0; PIECE];
    let (mut total, mut told) = (0, STRIDE);
    loop {
        let read = tokio::select! {
            read = tokio::time::timeout(*silence, source.read(&mut buffer)) => read,
            () = cx.stop.interrupted() => {
                let message = format!("the {name} was interrupted: nothing of it is kept");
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
        if total >= told {
            told += STRIDE;
            cx.progress(id, format!("{} MB of the {name} are here", total >> 20));
        }
    }
}

/// Reads what a command says; what is more than enough is dropped.
async fn words(mut stderr: Box<dyn AsyncRead + Send + Unpin>) -> String {
    let mut kept = Vec::new();
    // A broken stream has nothing more to say; the exit status tells how the command ended.
    let _ = (&mut stderr).take(WORDS).read_to_end(&mut kept).await;
    let _ = tokio::io::copy(&mut stderr, &mut tokio::io::sink()).await;
    String::from_utf8_lossy(&kept).into_owned()
}
