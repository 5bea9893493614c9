//! A wait whose timeout is not a failure.

use std::future::ready;
use std::time::Duration;

use phase::{Context, Failure, HostId, Polled};

use crate::discovery::poll_facts;
use crate::facts::Facts;
use crate::run::ClusterDomain;

/// The plan states this limit.
pub(super) const TIMEOUT: Duration = Duration::from_secs(300);

/// Polls the facts of a host for up to 5 minutes, until `problem` returns `None`. The caller decides
/// with fresh facts what a timeout means.
///
/// # Errors
///
/// Fails if the run is interrupted, or the queries fail permanently.
pub(super) async fn wait_at_most(
    cx: &Context<ClusterDomain>,
    id: HostId,
    what: &str,
    problem: impl Fn(&Facts) -> Option<String>,
) -> Result<(), Failure> {
    let wait = poll_facts(cx, id, what, TIMEOUT, |facts| {
        ready(Ok(problem(&facts).map_or(Polled::Done(()), Polled::NotYet)))
    });
    at_most(cx, what, wait).await
}

/// Awaits `wait`, and ignores its timeout.
pub(super) async fn at_most(
    cx: &Context<ClusterDomain>,
    what: &str,
    wait: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    tokio::select! {
        // A failed query says nothing about the condition, so it must not pass for a timeout.
        waited = wait => waited.err().filter(Failure::is_permanent).map_or(Ok(()), Err),
        () = cx.stop.interrupted() => {
            let failure = Failure::new(format!("the wait for {what} was interrupted"));
            Err(failure.hint("run the same command again to finish the recovery"))
        }
    }
}
