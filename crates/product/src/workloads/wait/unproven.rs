//! Reports the services that are still in doubt after the last step. Their records stay on the nodes.

use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::state::{READ_TIMEOUT, State, warn_unknown};
use super::{poller, recovery};
use crate::check_id::CheckId;
use crate::run::ClusterDomain;
use crate::workloads::decide::proof::{FAILED_TWICE, Trust};
use crate::workloads::decide::shortfall::{self, Shortfall};
use crate::workloads::decide::sightings::PROVEN;
use crate::workloads::model::{Source, Workloads};
use crate::workloads::read::observer::Sources;

/// Warns of the services that are doubted once.
///
/// # Errors
///
/// Fails if one is doubted twice, and has failed on a selected host. So does a repetition without steps.
pub(super) async fn check(
    cx: &Context<ClusterDomain>,
    state: &State,
    leader: HostId,
) -> Result<(), Failure> {
    let has_changed = !state.session().changed.is_empty();
    let may_fail = state.ledger().has_repeated_doubts() && !recovery::is_overridden(&cx.run);
    if !(may_fail || has_changed && state.ledger().has_doubts()) {
        return Ok(());
    }
    let unproven = match read(cx, state, leader).await {
        Ok(unproven) => unproven,
        Err(failure) if may_fail => return Err(CheckId::WorkloadDown.failure(failure)),
        Err(failure) => {
            warn_unknown(cx, None, Source::Swarm.noun(), &failure);
            return Ok(());
        }
    };
    state.save_all(cx, leader, Some(leader), None).await;

    let mut failed = Vec::new();
    let mut untested = Vec::new();
    for (trust, service) in unproven {
        let mut selected = cx.run.ids().filter(|id| cx.run.may_change(*id));
        let is_selected = selected.any(|id| service.suspects.contains(cx.run.name(id)));
        if may_fail && trust == Trust::DoubtedTwice && is_selected {
            failed.push(service);
        } else {
            untested.push(service);
        }
    }
    if !untested.is_empty() {
        let Failure { message, hint, .. } = shortfall::untested(&untested);
        cx.warn_of(
            CheckId::WorkloadUnproven.as_str(),
            None,
            message,
            hint.as_deref(),
        );
    }
    if failed.is_empty() {
        return Ok(());
    }
    let names = failed.iter().map(|one| one.name.as_str());
    Err(shortfall::offer_override(
        shortfall::failure(FAILED_TWICE, &failed),
        names,
    ))
}

/// Returns the services in doubt. Waits for a replica that is about to become a proof, because the operator may
/// just have run the suggested test.
async fn read(
    cx: &Context<ClusterDomain>,
    state: &State,
    leader: HostId,
) -> Result<Vec<(Trust, Shortfall)>, Failure> {
    let sources = Sources {
        swarm: Some(leader),
        kubernetes: None,
    };
    let watch = state.observer.watch(sources, Workloads::new());
    let start = Instant::now();
    let poll = || async {
        let snapshot = poller::snapshot(cx, state, &watch).await;
        if let Some(failure) = snapshot.failures.get(&Source::Swarm) {
            return Err(failure.clone());
        }
        let services = &snapshot.services.workloads;
        let mut ledger = state.ledger();
        ledger.drop_needless_doubts(services, &cx.run);
        let pending = services
            .values()
            .find(|now| ledger.pending_proof(now).is_some());
        Ok(match pending {
            Some(now) if start.elapsed() < PROVEN && !cx.stop.is_stopping() => {
                Polled::NotYet(format!("{now} has only just started a replica"))
            }
            _ => Polled::Done(ledger.describe_unproven(services)),
        })
    };
    let polling = Polling::until(PROVEN + READ_TIMEOUT);
    cx.wait_until(
        leader,
        "replicas to stay ready on changed hosts",
        polling,
        poll,
    )
    .await
}
