//! Retries operations of the swarm that fail for a temporary reason.

use std::time::Duration;

use phase::{Context, Domain, Event, Failure, HostId};
use rig::retry::Backoff;
use rig::{Command, Output};

use crate::run::MkeDomain;
use crate::run::failure::explain;

/// Errors of busy managers, and of the docker command while an engine restarts.
///
/// `update out of sequence`: the object has changed since it was read. The docker command does not retry.
const TEMPORARY: &[&str] = &[
    "update out of sequence",
    "does not have a leader",
    "context deadline exceeded",
    "code = Unavailable",
    "code = DeadlineExceeded",
    "Cannot connect to the Docker daemon",
    "error during connect",
];

/// Retries an idempotent operation for up to a minute: while managers are busy, while an engine restarts, and
/// if the connection is lost. The events name `host`.
///
/// # Errors
///
/// The last error.
pub(crate) async fn retry<T, F>(
    cx: &Context<impl Domain>,
    host: HostId,
    what: &str,
    attempt: impl FnMut() -> F,
) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    let backoff = Backoff {
        first: Duration::from_millis(100),
        longest: Duration::from_secs(3),
        deadline: Duration::from_secs(60),
        // Rehearsals are repeatable.
        seed: Some(host.0 as u64),
    };
    let is_temporary = |line: &String| TEMPORARY.iter().any(|words| line.contains(words));
    let will_pass = |failure: &Failure| failure.unreachable || said(failure).any(is_temporary);
    let note = |attempt, delay: Duration, failure: &Failure| {
        cx.emit(Event::Retrying {
            host: cx.roster.name(host).to_owned(),
            what: what.to_owned(),
            attempt,
            delay_ms: u64::try_from(delay.as_millis()).unwrap_or(u64::MAX),
            error: said(failure)
                .next_back()
                .unwrap_or(&failure.message)
                .clone(),
        });
    };
    backoff.retry(attempt, will_pass, note).await
}

/// Returns what led to a failure, line by line, the last words of the command at the end.
fn said(failure: &Failure) -> impl DoubleEndedIterator<Item = &String> {
    let stderr = failure.command.iter().flat_map(|one| &one.stderr_tail);
    failure.causes.iter().chain(stderr)
}

/// Runs an idempotent command of an engine, and retries temporary failures. `failed` says what could not be done.
///
/// # Errors
///
/// The last error.
pub async fn run_with_retry(
    cx: &Context<MkeDomain>,
    host: HostId,
    failed: &str,
    command: Command,
) -> Result<Output, Failure> {
    let handle = cx.run.host(host)?;
    let what = command.to_string();
    let attempt = || async {
        let output = handle.run(command.clone()).await;
        output.map_err(|error| explain(failed, &error))
    };
    retry(cx, host, &what, attempt).await
}
