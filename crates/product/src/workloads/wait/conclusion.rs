//! Ends a run: waits for the records that are still open, and names what stays down.

use std::collections::BTreeSet;

use phase::{Context, Failure, HostId, StopReason};
use tokio::time::{Instant, timeout};

use super::lookout::{Lookout, Wanted};
use super::recovery::{self, Findings};
use super::state::{READ_TIMEOUT, State, warn_unknown};
use crate::check_id::CheckId;
use crate::run::{Hosts, MkeDomain, Run, lock};
use crate::workloads::decide::record::Record;
use crate::workloads::decide::shortfall::Cure;
use crate::workloads::decide::verdict::Verdict;
use crate::workloads::read::observer::Sources;
use crate::workloads::text::{MAKE_ROOM, list};

/// The reason why the next run would not take the remaining hosts down. Each has the names of workloads.
#[derive(Debug)]
pub enum Hold {
    /// They have not returned.
    Down(String),
    /// They need a host that this run has left out of service.
    NeedsHost(String),
}

/// Waits for the workloads that an earlier run has stopped on a host, before its hooks.
pub(crate) async fn finish_host(
    cx: &Context<MkeDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let Some(node) = hosts[host].facts.node_id() else {
        return Ok(());
    };
    let state = cx.run.cache::<State>();
    let ids = state
        .ledger()
        .select(|account, _, _| account.place.swarm_id == node);
    recovery::resume(cx, host, hosts, ids, None).await?;
    recovery::allow_hooks(&state, node)
}

/// Waits for the records of all selected nodes that are still open, or that a relapse reopens.
pub(crate) async fn finish_all(cx: &Context<MkeDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let (Some(leader), true) = (hosts.cluster.leader, cx.run.protects_workloads()) else {
        return Ok(());
    };
    let state = &*cx.run.cache::<State>();
    if !state.session().is_loaded {
        state.load(cx, hosts).await;
        // A run without changes takes no lock, so the records may be those of a run in progress.
        state.session().is_read_only =
            lock::holder(hosts).is_some_and(|by| by.run_id != cx.run.run_id);
    }
    state.forget_removed(hosts);
    let recent = Wanted::default().with_recent(state, usize::MAX);
    Lookout::connect(cx, state, hosts, Sources::default(), recent)
        .await
        .check_relapses()
        .await;
    let ids = state.ledger().select(|account, key, _| {
        hosts.cluster.is_selected(&account.place.swarm_id) && !account.is_down(key)
    });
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
    state
        .ledger()
        .nodes
        .values_mut()
        .for_each(|one| one.closed.clear());
    Ok(())
}

/// Stores the latest failures, and names the workloads that the run has not waited for, if they are
/// still down.
///
/// # Errors
///
/// Fails if the drain policy `skip` has continued without a workload.
pub(crate) async fn conclude(cx: &Context<MkeDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let state = &*cx.run.cache::<State>();
    let deferred = state.session().deferred.take();
    let has_waived = !state.ledger().waived.is_empty();
    if state.session().changed.is_empty() && !has_waived {
        return deferred.map_or(Ok(()), Err);
    }
    let mut down = timeout(READ_TIMEOUT, Box::pin(still_down(cx, state, hosts)))
        .await
        .unwrap_or_else(|elapsed| {
            warn_unknown(cx, None, "workloads", &Failure::of(&elapsed));
            Vec::new()
        });
    let title = "still down after the run";
    let failed = BTreeSet::from_iter(
        state
            .ledger()
            .select(|one, key, _| one.is_down(key))
            .into_iter()
            .map(|(_, key)| key),
    );
    if deferred.is_some() && down.iter().any(|((_, key), _)| failed.contains(key)) {
        return Err(recovery::failure(&cx.run, title, &down));
    }
    // The failure of the run has named these.
    down.retain(|((_, key), _)| !failed.contains(key));
    if !down.is_empty() {
        let is_planned = down
            .iter()
            .all(|((_, key), _)| state.ledger().terms.limits.contains_key(key));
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

async fn still_down(cx: &Context<MkeDomain>, state: &State, hosts: &Hosts) -> Findings {
    let changed = state.session().changed.clone();
    let open = || {
        state
            .ledger()
            .select(|account, _, _| changed.contains(&account.place.swarm_id))
    };
    let mut wanted = Wanted::of(state, &open());
    if cx.run.protects_workloads() {
        wanted = wanted.with_recent(state, usize::MAX);
    }
    let waived = state.ledger().waived.clone();
    for (node, entry) in waived.values() {
        wanted.add(&state.ledger().nodes[node].place, entry);
    }
    let lookout = Lookout::connect(cx, state, hosts, Sources::default(), wanted).await;
    let view = lookout.look().await;
    let ids = open();
    let mut down = state.ledger().judge(&ids, &view, Instant::now());
    // The run has reported the hosts that it leaves out of service.
    down.retain(|((node, _), _)| !state.ledger().nodes[node].is_away);
    for (key, (node, entry)) in waived {
        let ledger = state.ledger();
        let id = (node, key);
        let mut finding = ledger.find(&id, &entry, &[], &view, Instant::now());
        if finding.verdict == Verdict::Lacking && ledger.terms.limits.contains_key(&id.1) {
            finding.shortfall.cure = Cure::Advice(MAKE_ROOM.to_owned());
        }
        down.push((id, finding));
    }
    drop(view);
    if matches!(
        cx.stop.reason(),
        Some(StopReason::Signal(_) | StopReason::Timeout)
    ) {
        for account in state.ledger().nodes.values_mut() {
            account.reopen_unproven(Instant::now());
        }
    }
    if let Some(leader) = hosts.cluster.leader {
        state.save_all(cx, leader, Some(leader), "").await;
    }
    down.retain(|(_, one)| one.is_bad);
    down
}

/// Returns what would hold back the hosts that a run has not reached.
pub fn hold(run: &Run) -> Option<Hold> {
    let state = run.cache::<State>();
    let ledger = state.ledger();
    let down = ledger
        .findings()
        .filter(|one| one.is_down || one.verdict.is_final());
    let down = BTreeSet::from_iter(down.map(|one| &one.shortfall.name));
    if !down.is_empty() {
        return Some(Hold::Down(list(down.iter(), ", ")));
    }
    let away = BTreeSet::from_iter(
        ledger
            .nodes
            .iter()
            .filter(|(_, one)| one.is_away)
            .map(|(id, _)| id.clone()),
    );
    let mut names = BTreeSet::from_iter(ledger.terms.last_nodes(&away).map(|(name, _)| name));
    for (account, key, entry) in ledger.open().filter(|(account, ..)| account.is_away) {
        // With two replicas on other nodes, these can still go down one at a time.
        let has_spares = account.is_stranded(key) && entry.ready > away.len() + 1;
        if !has_spares && account.findings.get(key).is_none_or(|one| one.is_bad) {
            names.insert(&entry.name);
        }
    }
    (!names.is_empty()).then(|| Hold::NeedsHost(list(names.iter(), ", ")))
}

/// Says what a run without steps waits for, if anything.
pub fn unfinished_notice(hosts: &Hosts) -> Option<String> {
    let is_open = |record: Record| record.is_partial || !record.workloads.is_empty();
    let nodes = hosts.cluster.nodes.iter();
    let open = nodes.filter(|(id, node)| {
        Record::of(node).is_some_and(is_open) && hosts.cluster.is_selected(id)
    });
    let names = list(
        Vec::from_iter(open.map(|(_, node)| &node.hostname)).iter(),
        ", ",
    );
    if names.is_empty() || !hosts.run.protects_workloads() {
        return None;
    }
    Some(format!(
        "An earlier run has not seen the workloads of {names} return, so the next one checks them."
    ))
}
