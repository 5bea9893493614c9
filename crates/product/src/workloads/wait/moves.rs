//! Lets a drain move the last replicas of a workload before their node changes.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::lookout::{Lookout, Wanted};
use super::recovery;
use super::state::{READ_TIMEOUT, State};
use crate::kubernetes::objects::Pod;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::{MkeDomain, Run};
use crate::swarm::node::Node;
use crate::workloads::census::Census;
use crate::workloads::decide::findings::Findings;
use crate::workloads::decide::verdict::{REPEATED, SETTLE_TIME};
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::read::pods;

/// How long replacements may keep failing. Their workloads are down meanwhile, but they may only need
/// another one that is moving, too.
const GRACE: Duration = Duration::from_secs(60);

/// Paces the evictions of workloads whose ready pods are all on one node.
pub(crate) struct Pace(Census);

impl Pace {
    pub(crate) fn of(cx: &Context<MkeDomain>, node: &Node) -> Self {
        Self(
            cx.run
                .cache::<State>()
                .ledger()
                .paced(&NodeId::new(&node.id)),
        )
    }

    /// Returns the workload of a pod whose eviction is paced.
    pub(crate) fn key(&self, pod: &Pod) -> Option<WorkloadKey> {
        let key = pods::workload(pod)?.key();
        (pod.serves_on().is_some() && self.0.contains_key(&key)).then_some(key)
    }

    /// Returns the workloads of which one pod may be evicted now, because the last one was replaced.
    pub(crate) async fn recovered(
        &self,
        run: &Run,
        kubernetes: &Kubernetes,
    ) -> Result<BTreeSet<WorkloadKey>, KubernetesError> {
        let mut census = pods::refresh(run, kubernetes, &self.0).await?;
        let state = run.cache::<State>();
        let mut ledger = state.ledger();
        ledger.observe(&mut census, None, Instant::now());
        census.retain(|key, now| ledger.may_evict(&self.0[key], now));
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
    cx.run.cache::<State>().ledger().has_job(&names)
}

/// Notes that a node which an earlier run has drained can run workloads again.
pub(crate) fn note_return(run: &Run, node: &Node) {
    run.cache::<State>()
        .ledger()
        .note_return(&NodeId::new(&node.id));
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
    let node = NodeId::new(&node.id);
    let ids = state.ledger().last_replicas(&node);
    if ids.is_empty() {
        return Ok(());
    }
    let sources = state
        .session()
        .sources
        .get(&node)
        .cloned()
        .unwrap_or_default();
    let lookout = Lookout::new(cx, state, sources, Wanted::of(state, &ids));
    let start = Instant::now();
    let timeout = cx.run.drain_timeout().saturating_add(SETTLE_TIME * 2);
    let poll = || async {
        let view = lookout.look().await;
        let mut ledger = state.ledger();
        let late = Findings::from_iter(ids.iter().flat_map(|id| {
            ledger.unmoved(
                id,
                &view,
                &view.survey.services.census,
                start,
                Instant::now(),
            )
        }));
        let all_fail = late.iter().all(|((node, key), _)| {
            ledger
                .entry(node, key)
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
