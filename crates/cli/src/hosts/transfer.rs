//! Code shared by `upload` and `download`.

use std::time::Duration;

use config::Config;
use phase::{Failure, Stop};
use rig::observer::OutputStream;
use rig::transfer::TransferError;
use serde_json::Value;
use tokio::time::Instant;

use super::parallel::{self, Pace};
use super::reach::{self, Hosts};
use super::results::{self, Ended, Outcome};
use super::selection::{Cardinality, SelectedHost};
use super::writer::Writer;
use crate::error::CliError;
use crate::options::{ClusterOptions, Common, HostSelection, OutputFormat};
use crate::world::World;

/// Reports transfer results as text or JSON.
pub(crate) struct Progress {
    writer: Writer,
    output: OutputFormat,
}

/// Selects hosts and prepares connections. If no host matches, prints a message and returns `None`.
pub(crate) async fn open(
    world: &mut World,
    config: &Config,
    flags: (&Common, &ClusterOptions),
    hosts: &HostSelection,
    output: OutputFormat,
) -> Result<Option<(Hosts, Vec<SelectedHost>, Progress)>, CliError> {
    let writer = Writer::new(world);
    let (reached, chosen) =
        reach::chosen(world, config, flags, hosts, Cardinality::Many, &writer).await?;
    if chosen.is_empty() {
        writer.say("no hosts found");
        writer.flush().await;
        return Ok(None);
    }
    Ok(Some((reached, chosen, Progress { writer, output })))
}

/// Runs the transfer on all hosts, reports failures and returns the exit status.
pub(crate) async fn run_all<F: Future<Output = Outcome>>(
    world: &mut World,
    progress: &Progress,
    chosen: &[SelectedHost],
    pace: Pace,
    amount: impl Fn() -> Option<String>,
    work: impl Fn(usize, Stop) -> F,
) -> Result<u8, CliError> {
    let writer = &progress.writer;
    let done = parallel::each(&mut world.signals, writer, chosen, pace, amount, work).await?;
    if progress.output == OutputFormat::Json {
        results::write_not_started(&done.outcomes, writer).await;
    } else if let Some(text) = results::summary(&done.outcomes) {
        let text = format!("{text}\n");
        writer.write(OutputStream::Stderr, text.into_bytes()).await;
    }
    writer.flush().await;
    Ok(done
        .status
        .unwrap_or_else(|| results::status(&done.outcomes)))
}

impl Progress {
    /// Runs `work` with a timeout and cancellation. In JSON mode, also prints the outcome.
    pub(crate) async fn of(
        &self,
        chosen: &SelectedHost,
        limit: Option<Duration>,
        stop: Stop,
        work: impl Future<Output = Outcome>,
    ) -> Outcome {
        let started = Instant::now();
        let work = async {
            match limit {
                None => work.await,
                Some(limit) => match tokio::time::timeout(limit, work).await {
                    Ok(outcome) => outcome,
                    Err(_elapsed) => Outcome::of(&chosen.name, Ended::TimedOut(limit)),
                },
            }
        };
        // Dropping the future aborts the copy and leaves no partial file on the host.
        let mut outcome = tokio::select! {
            outcome = work => outcome,
            () = stop.stopping() => Outcome::of(&chosen.name, Ended::Interrupted),
        };
        outcome.duration = started.elapsed();
        if self.output == OutputFormat::Json {
            let line = format!("{}\n", outcome.to_json());
            self.writer
                .write(OutputStream::Stdout, line.into_bytes())
                .await;
        }
        outcome
    }

    /// Prints a line to stdout, except in JSON mode.
    pub(crate) async fn print_line(&self, line: &str) {
        if self.output != OutputFormat::Json {
            let line = format!("{}\n", report::printable::printable(line));
            self.writer
                .write(OutputStream::Stdout, line.into_bytes())
                .await;
        }
    }
}

impl Outcome {
    /// Adds command-specific JSON fields.
    pub(crate) fn add<const N: usize>(&mut self, details: [(&str, Value); N]) {
        let details = details.map(|(name, value)| (name.to_owned(), value));
        self.details.extend(details);
    }
}

/// Converts a transfer error to a host failure.
pub(crate) fn failure(name: &str, error: &TransferError) -> Failure {
    let mut failure = Failure::new("cannot copy the file")
        .caused_by(error)
        .on_host(name);
    if let TransferError::Command { source, .. } = error {
        if let Some((_, _, stderr)) = source.exited() {
            failure.causes = stderr.lines().map(str::to_owned).collect();
        }
        if source.is_connection_lost() {
            failure = failure.unreachable();
        }
    }
    let hint = error.hint();
    hint.into_iter().fold(failure, Failure::hint)
}
