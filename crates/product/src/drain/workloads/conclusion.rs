//! Ends a run with the workloads that are still down.

use std::sync::Mutex;

use phase::{Context, Failure};

use super::census::Census;
use super::observer::Sources;
use super::shortfall::{self, Shortfall};
use super::{DIAGNOSE, READ_TIMEOUT, Workloads, list, lock, relapses};
use crate::check_id::CheckId;
use crate::run::{Hosts, MkeDomain};

/// The latest failure that the drain policy `skip` has put off until the end of the run.
#[derive(Default)]
pub(super) struct Deferred(pub(super) Mutex<Option<Failure>>);

/// Names the workloads that the run has not waited for, if they are still down.
///
/// # Errors
///
/// Fails if neither the plan nor an override excuses one of them.
pub(crate) async fn conclude(cx: &Context<MkeDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let workloads = cx.run.cache::<Workloads>();
    // Only a failed run has replicas left to check, and it has reported its failure.
    let check = relapses::check(cx, hosts, Sources::default(), usize::MAX);
    let _ = tokio::time::timeout(READ_TIMEOUT, check).await;
    let before = workloads.tracker().reported_at_end.clone();
    let found = tokio::time::timeout(READ_TIMEOUT, still_down(cx, hosts, &before)).await;
    let tracker = workloads.tracker();
    let (failure, ids) = match found.unwrap_or_else(|elapsed| Err(Failure::of(&elapsed))) {
        Ok(down) => (
            shortfall::failure("still down after the run", &down),
            Vec::from_iter(down.into_iter().map(|one| one.id)),
        ),
        Err(cause) => {
            let message = format!("{} may still be down: {cause}", list(before.values(), ", "));
            (
                CheckId::WorkloadDown.failure(Failure::new(message).hint(DIAGNOSE)),
                before.into_keys().collect(),
            )
        }
    };
    if ids.iter().any(|id| tracker.failed.contains(id)) {
        return Err(failure);
    }
    if !ids.is_empty() {
        let check = match ids.iter().all(|id| tracker.limits.contains_key(id)) {
            true => CheckId::WillNotReturn,
            false => CheckId::WorkloadDown,
        };
        cx.warn_of(
            check.as_str(),
            None,
            failure.message,
            failure.hint.as_deref(),
        );
    }
    lock(&cx.run.cache::<Deferred>().0)
        .take()
        .map_or(Ok(()), Err)
}

async fn still_down(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    before: &Census,
) -> Result<Vec<Shortfall>, Failure> {
    let Some(leader) = hosts.cluster.leader.filter(|_| !before.is_empty()) else {
        return Ok(Vec::new());
    };
    let mut sources = Sources {
        swarm: Some(leader),
        ..Sources::default()
    };
    sources.connect(cx, hosts, before).await?;
    let workloads = cx.run.cache::<Workloads>();
    let watch = workloads.observer.watch(&sources.of(before), before);
    let survey = watch.next(cx).await?;
    let tracker = workloads.tracker();
    let shortfall = |(id, before): (&String, _)| {
        let now = survey.get(id)?;
        Shortfall::of_total(&tracker, id, now, tracker.recovered_at(id, before, now))
    };
    Ok(before.iter().filter_map(shortfall).collect())
}
