//! Accompanies the vendor's plain upgrade, in which one step restarts the kubelets of all workers.
//!
//! The plan has announced that outage, so no worker waits for another. Their pods are still recorded,
//! so that no later step or run continues without them.

use std::sync::Arc;

use async_trait::async_trait;
use phase::{Admission, AnyStep, ConcurrencyClass, Context, Effect, Failure, HostId, StepKind};

use super::downtime::Downtime;
use super::poller::{Poller, Wanted};
use super::recovery::{self, Wait};
use super::state::{State, warn_unknown};
use crate::kubernetes::Kubernetes;
use crate::run::{ClusterDomain, Hosts};
use crate::workloads::ids::EntryId;
use crate::workloads::model::Source;
use crate::workloads::read::observer::Sources;

struct AllWorkers {
    sources: Sources,
    downtimes: Vec<Downtime>,
}

/// Returns whether a step begins such an upgrade. A run that joins one finds its records on the nodes.
pub(crate) fn applies_to(step: &AnyStep, hosts: &Hosts) -> bool {
    step.has(Effect::UpgradesMke)
        && step.kind != StepKind::Recovery
        && Kubernetes::is_installed(hosts)
        && !workers(step, hosts).is_empty()
}

/// Waits for the pods of earlier downtimes, because the step stops all their siblings.
pub(crate) async fn admit(
    cx: &Context<ClusterDomain>,
    step: &AnyStep,
    hosts: &Hosts,
) -> Result<Box<dyn Admission<ClusterDomain>>, Failure> {
    let mut sources = Sources::default();
    // Operators choose this upgrade if our beliefs fail, so it must not depend on Kubernetes.
    match Kubernetes::connect_to_observe(cx, hosts).await {
        Ok(kubernetes) => sources.kubernetes = Some(Arc::new(kubernetes)),
        Err(failure) => {
            warn_unknown(cx, None, Source::Kubernetes.noun(), &failure);
            return Ok(Box::new(()));
        }
    }
    let state = cx.run.cache::<State>();
    recovery::resume(cx, step.host, hosts, open_pods(&state), Some(&sources)).await?;
    // The drain policy `skip` continues without them, but this step cannot leave out a node.
    if open_pods(&state)
        .iter()
        .any(|(node, key)| state.ledger().is_marked_down(node, key))
    {
        return Err(
            Failure::new("MKE is not upgraded, because pods have not returned")
                .hint("repair them, or pass `--ignore-workload NAME`"),
        );
    }
    Ok(Box::new(AllWorkers {
        sources,
        downtimes: Vec::new(),
    }))
}

#[async_trait]
impl Admission<ClusterDomain> for AllWorkers {
    async fn before(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let begin = |host| {
            Box::pin(Downtime::begin_for_pods(
                cx,
                host,
                hosts,
                self.sources.clone(),
            ))
        };
        let begun = cx
            .on_each_host(workers(step, hosts), ConcurrencyClass::Swarm, begin)
            .await;
        for downtime in begun {
            let stopping = || Failure::new("MKE is not upgraded: the run is stopping");
            self.downtimes.push(downtime.ok_or_else(stopping)??);
        }
        Ok(())
    }

    async fn after(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        _: &Hosts,
    ) -> Result<(), Failure> {
        // This marks the nodes as back.
        self.downtimes.clear();
        let state = &*cx.run.cache::<State>();
        let ids = open_pods(state);
        let wait = Wait {
            host: step.host,
            poller: Poller::new(cx, state, self.sources.clone(), Wanted::of(state, &ids)),
            subject: "pods of the workers".to_owned(),
            holds_node_back: false,
        };
        let ending = wait.run(&|_| Some(ids.clone())).await;
        state.save_all(cx, step.host, Some(step.host), None).await;
        ending?.into_result()
    }
}

fn workers(step: &AnyStep, hosts: &Hosts) -> Vec<HostId> {
    let others = step.also.iter().copied();
    others
        .filter(|id| !hosts[*id].facts.swarm.is_manager)
        .collect()
}

fn open_pods(state: &State) -> Vec<EntryId> {
    state
        .ledger()
        .select(|_, _, entry| entry.kind.source() == Source::Kubernetes)
}
