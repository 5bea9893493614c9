//! Runs a command on a single host.

use std::time::Duration;

use phase::Stop;
use product::run::failure::explain_briefly;
use rig::CommandError;
use rig::attached::Attached;
use rig::command::{Command, Effect};
use rig::observer::OutputStream;
use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::time::Instant;

use super::input::Input;
use super::show::{Output, Show};
use crate::hosts::reach::Hosts;
use crate::hosts::results::{Ended, Outcome};
use crate::hosts::selection::SelectedHost;
use crate::hosts::writer::Writer;

/// Size of the output read buffer, in bytes.
const CHUNK_SIZE: usize = 32 << 10;

/// Command parameters shared by all hosts.
pub(super) struct Job<'a> {
    pub(super) hosts: &'a Hosts,
    /// The command and its arguments.
    pub(super) command: &'a [String],
    /// The same words, for display.
    pub(super) masked_command: &'a [String],
    pub(super) elevated: bool,
    /// Per-host timeout.
    pub(super) limit: Option<Duration>,
    pub(super) input: &'a Input,
    pub(super) show: &'a Show,
    pub(super) writer: &'a Writer,
}

/// The reason a command was cancelled.
enum Cancelled {
    TimedOut(Duration),
    Interrupted,
}

impl Job<'_> {
    /// Runs the command on a host.
    pub(super) async fn run(&self, number: usize, chosen: &SelectedHost, stop: Stop) -> Outcome {
        let started = Instant::now();
        let deadline = self.limit.map(|limit| started + limit);
        let outputs = [OutputStream::Stdout, OutputStream::Stderr];
        let mut outputs = outputs.map(|to| self.show.of(number, &chosen.name, to));
        let cancel = async {
            let stopping = stop.stopping();
            match (deadline, self.limit) {
                (Some(deadline), Some(limit)) => {
                    let in_time = tokio::time::timeout_at(deadline, stopping).await;
                    in_time.map_or(Cancelled::TimedOut(limit), |()| Cancelled::Interrupted)
                }
                _ => {
                    stopping.await;
                    Cancelled::Interrupted
                }
            }
        };
        let mut cancel = std::pin::pin!(cancel);
        let ended = self.ended(number, chosen, &mut outputs, &mut cancel).await;
        let mut outcome = Outcome::of(&chosen.name, ended);
        outcome.duration = started.elapsed();
        self.show.finish(&mut outcome, outputs, self.writer).await;
        outcome
    }

    async fn ended(
        &self,
        number: usize,
        chosen: &SelectedHost,
        outputs: &mut [Output<'_>; 2],
        cancel: &mut (impl Future<Output = Cancelled> + Unpin),
    ) -> Ended {
        let opened = tokio::select! {
            opened = self.hosts.open(number, chosen) => opened,
            reason = &mut *cancel => return reason.into(),
        };
        let host = match opened {
            Ok(host) => host,
            Err(failure) => return Ended::Failed(Box::new(failure)),
        };
        let title = rig::shell::show(self.masked_command.iter().map(String::as_str));
        let command = Command::words(self.command.iter().cloned(), Effect::Change).title(title);
        let command = if self.elevated {
            command.elevated()
        } else {
            command
        };
        let attached = tokio::select! {
            attached = host.attach(command, self.input.is_present()) => attached,
            reason = &mut *cancel => return reason.into(),
        };
        let ended = match attached {
            Err(error) => Err(error),
            Ok(attached) => self.forward_streams(attached, outputs, cancel).await,
        };
        host.close().await;
        match ended {
            Ok(ended) => ended,
            Err(error) => {
                let failure = explain_briefly("cannot run the command", &error);
                Ended::Failed(Box::new(failure.on_host(&chosen.name)))
            }
        }
    }

    /// Forwards the streams of a command until it exits or is cancelled.
    async fn forward_streams(
        &self,
        attached: Attached,
        outputs: &mut [Output<'_>; 2],
        cancel: &mut (impl Future<Output = Cancelled> + Unpin),
    ) -> Result<Ended, CommandError> {
        let Attached {
            mut stdin,
            stdout,
            stderr,
            mut ending,
        } = attached;
        let [out, err] = outputs;
        let carried = async {
            let feed = async {
                self.input.feed(&mut *stdin).await;
                std::future::pending::<()>().await;
            };
            let read = async {
                tokio::join!(
                    self.forward_output(stdout, out),
                    self.forward_output(stderr, err)
                );
            };
            tokio::select! {
                () = read => {}
                () = feed => {}
            }
            ending.wait().await
        };
        let reason = tokio::select! {
            ended = carried => return ended.map(Ended::Status),
            reason = cancel => reason,
        };
        ending.end().await;
        Ok(reason.into())
    }

    /// Forwards an output stream until EOF. Stream errors surface in the result of the command.
    async fn forward_output(
        &self,
        mut from: Box<dyn AsyncRead + Send + Unpin>,
        to: &mut Output<'_>,
    ) {
        let mut piece = vec![0; CHUNK_SIZE];
        while let Ok(length @ 1..) = from.read(&mut piece).await {
            to.take(&piece[..length], self.writer).await;
        }
        to.end(self.writer).await;
    }
}

impl From<Cancelled> for Ended {
    fn from(reason: Cancelled) -> Self {
        match reason {
            Cancelled::TimedOut(limit) => Self::TimedOut(limit),
            Cancelled::Interrupted => Self::Interrupted,
        }
    }
}
