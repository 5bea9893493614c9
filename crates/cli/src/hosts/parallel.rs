//! Runs an operation on many hosts, sequentially or concurrently. The first signal cancels running
//! operations, including remote commands. The second exits immediately.

use std::io;

use futures_util::StreamExt as _;
use phase::Stop;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::time::Instant;

use super::live::{INITIAL_DELAY, Live, REFRESH};
use super::results::{Ended, Outcome};
use super::selection::SelectedHost;
use super::writer::Writer;
use crate::error::{self, CliError};

/// Exit status for a broken pipe on stdout (SIGPIPE).
const BROKEN_PIPE: u8 = 128 + 13;

/// How hosts are scheduled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// One host at a time, stopping at the first failure.
    Sequential,
    /// Up to this many hosts at a time, continuing after failures.
    Concurrent(usize),
}

impl Pace {
    /// Converts the value of `--parallel`.
    pub(crate) fn of(parallel: Option<u16>) -> Self {
        match parallel {
            None => Self::Sequential,
            Some(count) => Self::Concurrent(usize::from(count)),
        }
    }
}

pub(crate) struct HostOutcomes {
    /// One outcome per host, in selection order.
    pub(crate) outcomes: Vec<Outcome>,
    /// The exit status after a signal or a broken pipe. Takes precedence over the host outcomes.
    pub(crate) status: Option<u8>,
}

/// Runs `work` on each host. `work` must return promptly once a stop is requested. On a terminal,
/// a progress line shows the pending hosts and the `amount` sent.
///
/// # Errors
///
/// Fails if stdout is not writable or a second signal arrives.
pub(crate) async fn each<F: Future<Output = Outcome>>(
    signals: &mut UnboundedReceiver<i32>,
    writer: &Writer,
    chosen: &[SelectedHost],
    pace: Pace,
    amount: impl Fn() -> Option<String>,
    work: impl Fn(usize, Stop) -> F,
) -> Result<HostOutcomes, CliError> {
    let stop = Stop::new();
    let live = Live::new(chosen);
    let mut refresh = tokio::time::interval_at(Instant::now() + INITIAL_DELAY, REFRESH);
    let all = in_order(chosen, pace, &stop, |number, stop| {
        live.follow(number, work(number, stop))
    });
    let mut all = std::pin::pin!(all);
    let (mut signal, mut broken) = (None, None);
    let outcomes = loop {
        tokio::select! {
            biased;
            outcomes = &mut all => break outcomes,
            Some(number) = signals.recv() => {
                if signal.is_some() {
                    return Err(CliError::Interrupted(number));
                }
                signal = Some(number);
                stop.signal(number);
                writer.say("stopping the commands on the hosts; press Ctrl-C again to quit now");
            }
            error = writer.broken(), if broken.is_none() => {
                stop.gracefully(phase::StopReason::Failed);
                broken = Some(error);
            }
            _ = refresh.tick(), if writer.is_live() => writer.show(&live.line(amount())),
        }
    };
    let status = match (signal, broken) {
        (Some(number), _) => Some(error::signalled(number)),
        (None, Some(error)) if error.kind() == io::ErrorKind::BrokenPipe => Some(BROKEN_PIPE),
        (None, Some(error)) => {
            return Err(CliError::Local {
                what: "cannot write to standard output".to_owned(),
                source: io::Error::new(error.kind(), error.to_string()),
            });
        }
        (None, None) => None,
    };
    Ok(HostOutcomes { outcomes, status })
}

async fn in_order<F: Future<Output = Outcome>>(
    chosen: &[SelectedHost],
    pace: Pace,
    stop: &Stop,
    work: impl Fn(usize, Stop) -> F,
) -> Vec<Outcome> {
    match pace {
        Pace::Sequential => {
            let mut outcomes: Vec<Outcome> = Vec::new();
            for (number, one) in chosen.iter().enumerate() {
                let outcome = if stop.is_stopping() {
                    Outcome::not_started(&one.name, Ended::Interrupted)
                } else if outcomes.iter().all(Outcome::is_success) {
                    work(number, stop.clone()).await
                } else {
                    Outcome::not_started(&one.name, Ended::NotStarted)
                };
                outcomes.push(outcome);
            }
            outcomes
        }
        Pace::Concurrent(count) => {
            let all = (0..chosen.len()).map(|number| {
                let done = work(number, stop.clone());
                async move { (number, done.await) }
            });
            let all = futures_util::stream::iter(all).buffer_unordered(count);
            let mut outcomes: Vec<(usize, Outcome)> = all.collect().await;
            outcomes.sort_by_key(|(number, _)| *number);
            outcomes.into_iter().map(|(_, outcome)| outcome).collect()
        }
    }
}
