//! Ends a run: waits for the records that are still open, and names what stays down.

use std::collections::BTreeSet;

use phase::{Context, Failure, HostId, StopReason};
use tokio::time::{Instant, sleep_until, timeout};

use super::poller::{Poller, Wanted};
use super::state::{READ_TIMEOUT, State, warn_unknown};
use super::{recovery, unproven};
use crate::check_id::CheckId;
use crate::run::{ClusterDomain, Hosts, lock};
use crate::swarm::unlisted_nodes::both_names;
use crate::workloads::decide::findings::Findings;
use crate::workloads::decide::record::Record;
use crate::workloads::ids::NodeId;
use crate::workloads::read::observer::Sources;
use crate::workloads::text::list;

/// Waits for the workloads that an earlier run has stopped on a host, before its hooks.
pub(crate) async fn finish_host(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let Some(node) = hosts[host].facts.node_id().map(NodeId::new) else {
        return Ok(());
    };
    let state = cx.run.cache::<State>();
    let ids = state.ledger().select(|one, _, _| *one == node);
    recovery::resume(cx, host, hosts, ids, None).await?;
    recovery::allow_hooks(&state, &node)
}

/// Waits until the tasks that have survived the last change have run for the settle time, which their
/// turn may not have waited for. Returns the host of that change, if there was time left.
pub(crate) async fn settle(cx: &Context<ClusterDomain>) -> Option<HostId> {
    let state = cx.run.cache::<State>();
    let (node, end) = state.ledger().latest_survivors()?;
    let host = state.host_of(&node).filter(|_| Instant::now() < end)?;
    cx.progress(host, "confirming that the workloads stay up");
    sleep_until(end).await;
    Some(host)
}

/// Waits for the records of all selected nodes that are still open, or that a relapse reopens.
pub(crate) async fn finish_all(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let (Some(leader), true) = (hosts.cluster.leader, cx.run.protects_workloads()) else {
        return Ok(());
    };
    let state = &*cx.run.cache::<State>();
    if state.is_outdated(hosts) {
        state.load(cx, hosts).await;
        // A run without changes takes no lock, so the records may be those of a run in progress.
        state.session().is_read_only = lock::holder(hosts).is_some();
    }
    state.forget_removed(hosts);
    let recent = Wanted::default().with_recent(state, usize::MAX);
    Poller::connect(cx, state, hosts, Sources::default(), recent)
        .await
        .check_relapses()
        .await;
    let mut ids = state
        .ledger()
        .select(|node, _, _| hosts.cluster.is_selected(node.as_ref()));
    ids.retain(|(node, key)| !state.ledger().is_marked_down(node, key));
    let host = ids
        .iter()
        .find_map(|(node, _)| state.session().hosts.get(node).copied());
    Box::pin(recovery::resume(
        cx,
        host.unwrap_or(leader),
        hosts,
        ids,
        None,
    ))
    .await?;
    Box::pin(unproven::check(cx, state, leader)).await?;
    state.ledger().forget_closed();
    Ok(())
}

/// Stores the latest failures, and names the workloads that the run has not waited for, if they are
/// still down.
///
/// # Errors
///
/// Fails if the drain policy `skip` has continued without a workload.
pub(crate) async fn conclude(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let state = &*cx.run.cache::<State>();
    let deferred = state.session().deferred.take();
    let has_accepted = !state.ledger().accepted_down().is_empty();
    if state.session().changed.is_empty() && !has_accepted {
        return deferred.map_or(Ok(()), Err);
    }
    let mut down = timeout(READ_TIMEOUT, Box::pin(still_down(cx, state, hosts)))
        .await
        .unwrap_or_else(|elapsed| {
            warn_unknown(cx, None, "workloads", &Failure::of(&elapsed));
            Vec::new()
        });
    let title = "still down after the run";
    let failed = BTreeSet::from_iter(state.ledger().marked_down().into_iter().map(|(_, key)| key));
    if deferred.is_some() && down.iter().any(|((_, key), _)| failed.contains(key)) {
        return Err(recovery::failure(&cx.run, title, &down));
    }
    // The failure of the run has named these.
    down.retain(|((_, key), _)| !failed.contains(key));
    if !down.is_empty() {
        let is_planned = down
            .iter()
            .all(|((_, key), _)| state.ledger().disruption().limits.contains_key(key));
        let check = if is_planned {
            CheckId::WillNotReturn
        } else {
            CheckId::WorkloadDown
        };
        let failure = recovery::failure(&cx.run, title, &down);
        cx.warn_of(
            check.as_str(),
            None,
            failure.message,
            failure.hint.as_deref(),
        );
    }
    deferred.map_or(Ok(()), Err)
}

async fn still_down(cx: &Context<ClusterDomain>, state: &State, hosts: &Hosts) -> Findings {
    let changed = state.session().changed.clone();
    let open = || state.ledger().select(|node, _, _| changed.contains(node));
    let mut wanted = Wanted::of(state, &open());
    if cx.run.protects_workloads() {
        wanted = wanted.with_recent(state, usize::MAX);
    }
    let accepted_down = state.ledger().accepted_down();
    for (node, entry) in &accepted_down {
        wanted.add(&state.ledger().node_ref(node), entry);
    }
    let poller = Poller::connect(cx, state, hosts, Sources::default(), wanted).await;
    let view = poller.poll().await;
    let ids = open();
    let down = state.ledger().judge_at_end(&ids, &view, Instant::now());
    drop(view);
    if matches!(
        cx.stop.reason(),
        Some(StopReason::Signal(_) | StopReason::Timeout)
    ) {
        state.ledger().reopen_unproven(Instant::now());
    }
    if let Some(leader) = hosts.cluster.leader {
        state.save_all(cx, leader, Some(leader), None).await;
    }
    down
}

/// Says what a run without steps waits for, if anything.
pub fn unfinished_notice(hosts: &Hosts) -> Option<String> {
    let is_open = |record: Record| record.is_partial || !record.workloads.is_empty();
    let nodes = hosts.cluster.nodes.iter();
    let open = nodes.filter(|(id, node)| {
        Record::of(node).is_some_and(is_open) && hosts.cluster.is_selected(id)
    });
    let names = open.map(|(id, node)| both_names(hosts, id, &node.hostname));
    let names = list(names.collect::<Vec<_>>().iter(), ", ");
    if names.is_empty() || !hosts.run.protects_workloads() || lock::holder(hosts).is_some() {
        return None;
    }
    Some(format!(
        "An earlier run has not seen the workloads of {names} return, so the next one checks them."
    ))
}
