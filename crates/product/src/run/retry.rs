//! Retries swarm operations after temporary failures.

use std::time::Duration;

use phase::{Context, Domain, Event, Failure, HostId};
use rig::retry::Backoff;
use rig::{Command, Output};

use crate::run::ClusterDomain;
use crate::run::failure::explain;
use crate::tool::messages::{TEMPORARY_ERRORS, contains_any};

/// Retries an idempotent operation for up to a minute if managers are busy, an engine restarts, or
/// the connection is lost. Retry events are attributed to `host`. Fails with the last error.
pub(crate) async fn retry<T, F>(
    cx: &Context<impl Domain>,
    host: HostId,
    what: &str,
    attempt: impl FnMut() -> F,
) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    retry_within(cx, host, what, Duration::from_secs(60), attempt).await
}

/// Like [`retry`], with another deadline.
pub(crate) async fn retry_within<T, F>(
    cx: &Context<impl Domain>,
    host: HostId,
    what: &str,
    deadline: Duration,
    attempt: impl FnMut() -> F,
) -> Result<T, Failure>
where
    F: Future<Output = Result<T, Failure>>,
{
    let backoff = Backoff {
        first: Duration::from_millis(100),
        longest: Duration::from_secs(3),
        deadline,
        // A fixed seed keeps rehearsals deterministic.
        seed: Some(host.0 as u64),
    };
    let is_temporary = |line: &String| contains_any(line, TEMPORARY_ERRORS);
    let is_retryable = |failure: &Failure| {
        !failure.is_permanent() && (failure.unreachable || error_lines(failure).any(is_temporary))
    };
    let note = |attempt, delay: Duration, failure: &Failure| {
        cx.emit(Event::Retrying {
            host: cx.roster.name(host).to_owned(),
            what: what.to_owned(),
            attempt,
            delay_ms: u64::try_from(delay.as_millis()).unwrap_or(u64::MAX),
            error: error_lines(failure)
                .next_back()
                .unwrap_or(&failure.message)
                .clone(),
        });
    };
    backoff.retry(attempt, is_retryable, note).await
}

/// Returns the causes of a failure, followed by the last lines of standard error.
fn error_lines(failure: &Failure) -> impl DoubleEndedIterator<Item = &String> {
    let stderr = failure.command.iter().flat_map(|one| &one.stderr_tail);
    failure.causes.iter().chain(stderr)
}

/// Runs an idempotent docker command, and retries temporary failures. `failed` is the failure
/// message.
pub async fn run_with_retry(
    cx: &Context<ClusterDomain>,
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
