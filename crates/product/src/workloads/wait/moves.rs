//! Lets a drain move the last replicas of a workload before their node changes.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::lookout::{Lookout, View, Wanted};
use super::recovery::{self, Findings};
use super::state::{READ_TIMEOUT, State};
use crate::kubernetes::objects::Pod;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::{MkeDomain, Run};
use crate::swarm::node::Node;
use crate::workloads::census::{Census, Kind, Place, Workload};
use crate::workloads::decide::ledger::{EntryId, Evidence as _, Ledger};
use crate::workloads::decide::terms::{Interruption, Outage};
use crate::workloads::decide::verdict::{REPEATED, SETTLE_TIME, has_outlived};
use crate::workloads::read::pods;

/// How long replacements may keep failing. Their workloads are down meanwhile, but they may only need
/// another one that is moving, too.
const GRACE: Duration = Duration::from_secs(60);

/// Paces the evictions of workloads whose ready pods are all on one node.
pub(crate) struct Pace(Census);

impl Pace {
    pub(crate) fn of(cx: &Context<MkeDomain>, node: &Node) -> Self {
        let state = cx.run.cache::<State>();
        let ledger = state.ledger();
        let down = ledger
            .down
            .get(&node.id)
            .filter(|one| one.interruption != Interruption::Removal);
        let paced = down
            .into_iter()
            .flat_map(|one| one.gathered())
            .filter(|(key, one)| {
                let may_stop = ledger.terms.outages.get(*key) == Some(&Outage::Always)
                    || ledger.waived.contains_key(*key);
                one.total() > 1 && !one.is_service() && !may_stop
            });
        Self(paced.map(|(key, one)| (key.clone(), one.clone())).collect())
    }

    /// Returns the workload of a pod whose eviction is paced.
    pub(crate) fn key(&self, pod: &Pod) -> Option<String> {
        let key = pods::workload(pod)?.key();
        (pod.serves_on().is_some() && self.0.contains_key(&key)).then_some(key)
    }

    /// Returns the workloads of which one pod may be evicted now, because the last one was replaced.
    pub(crate) async fn recovered(
        &self,
        run: &Run,
        kubernetes: &Kubernetes,
    ) -> Result<BTreeSet<String>, KubernetesError> {
        let mut census = pods::refresh(run, kubernetes, &self.0).await?;
        let state = run.cache::<State>();
        let mut ledger = state.ledger();
        ledger.observe(&mut census, "", Instant::now());
        census.retain(|key, now| {
            let before = &self.0[key];
            let old = now
                .slots
                .iter()
                .filter(|(name, slot)| slot.ready.is_some() && before.slots.contains_key(*name));
            old.count() + working_replacements(&ledger, before, now)
                >= before.total().min(now.desired)
        });
        Ok(census.into_keys().collect())
    }
}

/// Returns whether one of these tasks, named `SERVICE.SLOT`, belongs to a job.
pub(crate) fn has_job(cx: &Context<MkeDomain>, tasks: &[String]) -> bool {
    let names = BTreeSet::from_iter(
        tasks
            .iter()
            .filter_map(|task| Some(task.rsplit_once('.')?.0)),
    );
    let state = cx.run.cache::<State>();
    let ledger = state.ledger();
    let mut all = ledger.down.values().flat_map(|one| one.workloads.values());
    all.any(|one| one.kind == Kind::Job && names.contains(one.name.as_str()))
}

/// Notes that a node which an earlier run has drained can run workloads again.
pub(crate) fn note_return(run: &Run, node: &Node) {
    let state = run.cache::<State>();
    let mut ledger = state.ledger();
    if !ledger.down.contains_key(&node.id)
        && let Some(account) = ledger.nodes.get_mut(&node.id)
    {
        account.return_to_service();
    }
}

/// Waits until each workload whose ready replicas were all on a drained node works on another one.
///
/// # Errors
///
/// Fails if one does not, so that the drain is reverted while the node is still unchanged.
pub(crate) async fn wait_for_last_replicas(
    cx: &Context<MkeDomain>,
    host: HostId,
    node: &Node,
) -> Result<(), Failure> {
    let state = &*cx.run.cache::<State>();
    let ids = last_replicas(&state.ledger(), &node.id);
    if ids.is_empty() {
        return Ok(());
    }
    let sources = state
        .session()
        .sources
        .get(&node.id)
        .cloned()
        .unwrap_or_default();
    let lookout = Lookout::new(cx, state, sources, Wanted::of(state, &ids));
    let start = Instant::now();
    let timeout = cx.run.drain_timeout().saturating_add(SETTLE_TIME * 2);
    let poll = || async {
        let view = lookout.look().await;
        let mut ledger = state.ledger();
        let late = Findings::from_iter(
            ids.iter()
                .flat_map(|id| unmoved(&mut ledger, id, &view, start)),
        );
        let all_fail = late.iter().all(|(id, _)| {
            ledger
                .entry(id)
                .is_some_and(|one| one.failures() >= REPEATED)
        });
        if late.is_empty() || start.elapsed() >= timeout || all_fail && start.elapsed() >= GRACE {
            return Ok(Polled::Done(late));
        }
        if cx.stop.is_stopping() {
            return Err(Failure::new("not drained: the run is stopping").excluding_host());
        }
        Ok(Polled::NotYet(recovery::describe(&late)))
    };
    let polling = Polling::until(timeout.saturating_add(READ_TIMEOUT));
    let late = cx
        .wait_until(host, "the last replicas to move", polling, poll)
        .await?;
    if late.is_empty() {
        return Ok(());
    }
    let title = "the last replicas of workloads do not work on other nodes";
    recovery::give_up(cx, host, title, &late)?;
    if recovery::is_overridden(&cx.run) {
        return Ok(());
    }
    Err(recovery::failure(&cx.run, title, &late).excluding_host())
}

fn last_replicas(ledger: &Ledger, node: &str) -> Vec<EntryId> {
    let Some(down) = ledger.down.get(node) else {
        return Vec::new();
    };
    let working = down
        .gathered()
        .filter(|(key, _)| ledger.has_stable_replica(down, key));
    let ids = working.map(|(key, _)| (node.to_owned(), key.clone()));
    ids.filter(|id| ledger.entry(id).is_some()).collect()
}

/// Returns the findings on a workload that has yet to move: those of the nodes on which it fails, if any.
fn unmoved(ledger: &mut Ledger, id: &EntryId, view: &View<'_>, start: Instant) -> Findings {
    let (node, key) = id;
    let Some(entry) = ledger.entry(id).cloned() else {
        return Vec::new();
    };
    let seen = view.seen(id, &entry);
    if let Ok(Some(now)) = seen {
        let before = &ledger.down[node].workloads[key];
        let baseline = ledger.baseline(now, node);
        let has_finished = now.slots.iter().any(|(name, slot)| {
            let was_ready = before
                .slots
                .get(name)
                .is_some_and(|one| one.ready.is_some());
            was_ready
                && (baseline.has_finished(slot, &ledger.stopped)
                    || baseline.is_idle(slot, &ledger.stopped))
        });
        let placed = now
            .slots
            .values()
            .filter(|slot| slot.is_pending() || slot.ready.is_some());
        let targets = Vec::from_iter(
            placed
                .map(|slot| &slot.node)
                .filter(|one| !one.is_empty() && !before.ready.contains_key(*one)),
        );
        // If no other node takes a replica, the announced outage applies.
        let has_no_room =
            targets.is_empty() && start.elapsed() >= SETTLE_TIME && failing(ledger, id).is_empty();
        if has_finished || has_no_room || working_replacements(ledger, before, now) > 0 {
            return Vec::new();
        }
        // An earlier run may have changed these nodes. Their records keep a repetition from trying again.
        for target in targets {
            if now.is_service() && !ledger.nodes.contains_key(target) {
                ledger.watch(
                    &Place {
                        swarm_id: target.clone(),
                        kubernetes_name: None,
                    },
                    &view.survey.services.census,
                );
            }
        }
    } else if seen.is_ok() {
        return Vec::new();
    }
    let mut findings = ledger.judge(&failing(ledger, id), view, Instant::now());
    if findings.is_empty() {
        findings.push((
            id.clone(),
            ledger.find(id, &entry, &[], view, Instant::now()),
        ));
    }
    findings
}

/// Returns the entries of the other nodes on which a workload has failed repeatedly.
fn failing(ledger: &Ledger, (node, key): &EntryId) -> Vec<EntryId> {
    ledger.select(|account, other, entry| {
        other == key && account.place.swarm_id != *node && entry.failures() >= REPEATED
    })
}

/// Counts the replicas that are new since `before`, and that stay ready.
fn working_replacements(ledger: &Ledger, before: &Workload, now: &Workload) -> usize {
    let key = now.key();
    let entries = Vec::from_iter(
        ledger
            .nodes
            .values()
            .filter_map(|one| one.record.workloads.get(&key)),
    );
    let is_new = |name: &String, attempt| {
        before
            .slots
            .get(name)
            .is_none_or(|old| now.is_service() && &old.attempt != attempt)
    };
    let new = now
        .slots
        .iter()
        .filter(|(name, slot)| slot.ready.is_some() && is_new(name, &slot.attempt));
    new.filter(|(_, slot)| {
        slot.uptime >= SETTLE_TIME && entries.iter().all(|entry| has_outlived(now, slot, entry))
    })
    .count()
}
