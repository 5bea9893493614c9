//! Lets a drain move the last replicas of a workload before their node changes.

use std::collections::BTreeSet;
use std::sync::Mutex;

use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::poller::{Poller, Wanted};
use super::recovery;
use super::state::{READ_TIMEOUT, State};
use crate::kubernetes::objects::Pod;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::{ClusterDomain, Run};
use crate::swarm::node::Node;
use crate::workloads::decide::findings::Evidence;
use crate::workloads::decide::ledger::Ledger;
use crate::workloads::decide::moves::{Moves, Progress};
use crate::workloads::decide::shortfall;
use crate::workloads::decide::sightings::PROVEN;
use crate::workloads::ids::{EntryId, NodeId, WorkloadKey};
use crate::workloads::model::Workloads;
use crate::workloads::read::observer::lock;
use crate::workloads::read::pods;

const UNMOVED: &str = "the replicas that the drain has moved do not work on other nodes";

/// Paces the evictions of workloads whose ready pods are all on one node.
pub(crate) struct Pace {
    workloads: Workloads,
    /// Whether the pods of all other workloads stay for now.
    is_early: bool,
}

impl Pace {
    pub(crate) fn of(cx: &Context<ClusterDomain>, node: &Node) -> Self {
        let state = cx.run.cache::<State>();
        Self {
            workloads: state.ledger().paced(&NodeId::new(&node.id)),
            is_early: false,
        }
    }

    /// Returns the pace for the pods that leave before everything else, if there are any.
    pub(crate) fn early(cx: &Context<ClusterDomain>, node: &Node) -> Option<Self> {
        let state = cx.run.cache::<State>();
        let workloads = state.ledger().early_pods(&NodeId::new(&node.id));
        (!workloads.is_empty()).then_some(Self {
            workloads,
            is_early: true,
        })
    }

    /// Returns whether a pod leaves in this part of the drain.
    pub(crate) fn includes(&self, pod: &Pod) -> bool {
        if !self.is_early {
            return true;
        }
        // Pod affinity or a shared volume could tie its replacement to a pod that has not moved yet.
        let may_be_tied = pod.unknown_rule().is_some() || pod.has_claim();
        !may_be_tied
            && pods::workload(pod).is_some_and(|one| self.workloads.contains_key(&one.key()))
    }

    /// Returns the workload of a pod whose eviction is paced.
    pub(crate) fn key(&self, pod: &Pod) -> Option<WorkloadKey> {
        let key = pods::workload(pod)?.key();
        (pod.serves_on().is_some() && self.workloads.contains_key(&key)).then_some(key)
    }

    /// Returns the workloads of which one pod may be evicted now, because the last one was replaced.
    pub(crate) async fn recovered(
        &self,
        run: &Run,
        kubernetes: &Kubernetes,
    ) -> Result<BTreeSet<WorkloadKey>, KubernetesError> {
        let mut workloads = pods::refresh(run, kubernetes, &self.workloads).await?;
        let state = run.cache::<State>();
        let mut ledger = state.ledger();
        ledger.observe(&mut workloads, None, Instant::now());
        workloads.retain(|key, now| ledger.may_evict(&self.workloads[key], now));
        Ok(workloads.into_keys().collect())
    }
}

/// Explains a drain that has timed out, if its paced pods have failed during another outage, or are not
/// ready on a changed node.
pub(crate) async fn explain_stall(
    cx: &Context<ClusterDomain>,
    node: &Node,
    kubernetes: Option<&Kubernetes>,
) -> Option<Failure> {
    let paced = pods::refresh(&cx.run, kubernetes?, &Pace::of(cx, node).workloads)
        .await
        .ok()?;
    let state = cx.run.cache::<State>();
    let node = NodeId::new(&node.id);
    let stalled = Vec::from_iter(paced.values().filter_map(|now| {
        let ledger = state.ledger();
        ledger
            .describe_inconclusive(&node, now)
            .or_else(|| ledger.describe_lag(now))
    }));
    let names = stalled.iter().map(|one| one.name.as_str());
    (!stalled.is_empty()).then(|| Failure {
        // No `--skip-check` ends the pacing.
        id: None,
        ..shortfall::offer_override(shortfall::failure(UNMOVED, &stalled), names)
    })
}

/// Returns whether one of these tasks, named `SERVICE.SLOT`, belongs to a job.
pub(crate) fn has_job(cx: &Context<ClusterDomain>, tasks: &[String]) -> bool {
    let names = BTreeSet::from_iter(
        tasks
            .iter()
            .filter_map(|task| Some(task.rsplit_once('.')?.0)),
    );
    cx.run.cache::<State>().ledger().has_job(&names)
}

/// Notes that a node which an earlier run has drained can run workloads again.
pub(crate) fn note_return(run: &Run, node: &Node) {
    run.cache::<State>()
        .ledger()
        .note_return(&NodeId::new(&node.id));
}

/// Waits until each workload whose ready replicas were all on a drained node works on another one. So must
/// the replicas of an unproven service.
///
/// # Errors
///
/// Fails if one does not, so that the drain is reverted while the node is still unchanged.
pub(crate) async fn wait_for_last_replicas(
    cx: &Context<ClusterDomain>,
    host: HostId,
    node: &Node,
) -> Result<(), Failure> {
    let state = &*cx.run.cache::<State>();
    let node = NodeId::new(&node.id);
    let Some(mut moves) = Moves::begin(&state.ledger(), &node, Instant::now()) else {
        return Ok(());
    };
    let wait = MoveWait {
        host,
        node: &node,
        entries: moves.entries().to_vec(),
        what: "the last replicas to move",
        title: UNMOVED,
    };
    wait.run(cx, &mut |ledger, evidence, services, time| {
        moves.judge(ledger, evidence, services, time)
    })
    .await
    .map(drop)
}

/// A wait for replicas that have left a node which is still unchanged.
pub(super) struct MoveWait<'a> {
    pub(super) host: HostId,
    pub(super) node: &'a NodeId,
    pub(super) entries: Vec<EntryId>,
    pub(super) what: &'static str,
    /// The start of the failure.
    pub(super) title: &'static str,
}

type Judge<'a> =
    &'a mut (dyn FnMut(&mut Ledger, &dyn Evidence, &Workloads, Instant) -> Progress + Send);

impl MoveWait<'_> {
    /// Returns whether all replicas have moved. If not, an override lets the run continue without some.
    pub(super) async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        judge: Judge<'_>,
    ) -> Result<bool, Failure> {
        let state = &*cx.run.cache::<State>();
        let sources = state
            .session()
            .sources
            .get(self.node)
            .cloned()
            .unwrap_or_default();
        let poller = Poller::new(cx, state, sources, Wanted::of(state, &self.entries));
        let judge = Mutex::new(judge);
        let poll = || async {
            let view = poller.poll().await;
            let services = &view.snapshot.services.workloads;
            match lock(&judge)(&mut state.ledger(), &view, services, Instant::now()) {
                Progress::Done => Ok(Polled::Done(Vec::new())),
                Progress::Failed(late) => Ok(Polled::Done(late)),
                Progress::Waiting(_) if cx.stop.is_stopping() => {
                    Err(Failure::new("not drained: the run is stopping").excluding_host())
                }
                Progress::Waiting(late) => Ok(Polled::NotYet(recovery::describe(&late))),
            }
        };
        // `judge` applies the timeout. This deadline only ends a query that hangs.
        let polling = Polling::until(cx.run.drain_timeout().saturating_add(PROVEN + READ_TIMEOUT));
        let late = cx.wait_until(self.host, self.what, polling, poll).await?;
        if late.is_empty() {
            return Ok(true);
        }
        recovery::give_up(cx, self.host, self.title, &late)?;
        if recovery::is_overridden(&cx.run) {
            return Ok(false);
        }
        Err(recovery::failure(&cx.run, self.title, &late).excluding_host())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(owner: &str, spec: &Value) -> Pod {
        let owner = json!({ "kind": "StatefulSet", "name": owner, "controller": true });
        let metadata = json!({ "name": "p", "uid": "1", "ownerReferences": [owner] });
        serde_json::from_value(json!({ "metadata": metadata, "spec": spec })).unwrap()
    }

    #[test]
    fn a_pod_that_may_be_tied_to_another_does_not_leave_early() {
        let web = pods::workload(&pod("web", &json!({}))).unwrap();
        let pace = Pace {
            workloads: [(web.key(), web)].into(),
            is_early: true,
        };
        let required = json!({ "requiredDuringSchedulingIgnoredDuringExecution": [] });
        let affinity = json!({ "affinity": { "podAffinity": required } });
        let claim = json!({ "volumes": [{ "persistentVolumeClaim": { "claimName": "data" } }] });

        for (owner, spec, leaves) in [
            ("web", json!({}), true),
            ("db", json!({}), false),
            ("web", affinity, false),
            ("web", claim, false),
        ] {
            assert_eq!(pace.includes(&pod(owner, &spec)), leaves, "{owner} {spec}");
        }
    }
}
