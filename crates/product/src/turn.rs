//! The turn of a host: the guards around its consecutive steps, in their order.
//!
//! | stage | when | guards |
//! |---|---|---|
//! | admit | before the first step | hosts that an earlier run has left broken; workloads; etcd |
//! | record | before a step | mounts and the network; the progress of a roll; etcd; workloads |
//! | *change* | | the steps of the phase: hooks, the drain, the change, the return to service |
//! | confirm | after the last change | mounts and the network |
//! | give back | after a step | the progress of a roll; etcd; workloads |
//!
//! The guards see only the effects of steps, so no phase can omit one. The phase manager checks
//! the quorums before each step, and each phase waits for its own engine and managers.

use async_trait::async_trait;
use phase::{Admission, AnyStep, Context, Effect, Failure, HostId, StepKind, Target};

use crate::baseline::{self, Baselines};
use crate::maintenance::agenda::progress::{self, Recorder};
use crate::run::{ClusterDomain, Hosts};
use crate::safety::etcd;
use crate::workloads::wait::{all_workers, conclusion, downtime};

/// The guards of one turn. Those that do not apply to its steps are `None`.
pub(crate) struct Turn {
    /// The number of steps that have yet to change the host.
    changes_left: usize,
    workloads: Box<dyn Admission<ClusterDomain>>,
    baselines: Baselines,
    etcd: Option<etcd::Guard>,
    progress: Option<Recorder>,
}

impl Turn {
    /// Waits until `steps` may begin.
    pub(crate) async fn admit(
        cx: &Context<ClusterDomain>,
        steps: &[AnyStep],
        hosts: &Hosts,
    ) -> Result<Self, Failure> {
        let changes_left = steps.iter().filter(|step| changes_host(step)).count();
        if changes_left > 0 {
            Box::pin(baseline::admit(cx, steps[0].host, hosts)).await?;
        }
        let workloads = match steps {
            [step] if all_workers::applies_to(step, hosts) => {
                Box::pin(all_workers::admit(cx, step, hosts)).await?
            }
            _ => downtime::admit(cx, steps, hosts).await?,
        };
        Ok(Self {
            changes_left,
            workloads,
            baselines: Box::pin(Baselines::begin(cx, steps, hosts)).await,
            etcd: etcd::Guard::admit(cx, steps, hosts).await?,
            progress: Recorder::of(steps, hosts),
        })
    }
}

#[async_trait]
impl Admission<ClusterDomain> for Turn {
    async fn before(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        if changes_host(step) {
            Box::pin(self.baselines.record(cx, hosts)).await?;
        } else if self.changes_left == 0 && sends_traffic(step) {
            // These steps may complete the turn of an earlier run.
            baseline::confirm(cx, step.host, hosts).await?;
        }
        if let Some(progress) = &mut self.progress {
            progress.before(cx, step, hosts).await;
        }
        if let Some(etcd) = &mut self.etcd {
            etcd.before(cx, step).await?;
        }
        self.workloads.before(cx, step, hosts).await
    }

    async fn after(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        if changes_host(step) {
            self.changes_left -= 1;
            // The wait for workloads follows, and would report only a symptom.
            if self.changes_left == 0 {
                baseline::confirm(cx, step.host, hosts).await?;
            }
        }
        if let Some(progress) = &mut self.progress {
            progress.after(cx, step).await;
        }
        if let Some(etcd) = &mut self.etcd {
            etcd.after(cx, step).await?;
        }
        self.workloads.after(cx, step, hosts).await
    }

    fn successor(&self) -> Option<HostId> {
        self.workloads.successor()
    }
}

/// Completes the turns that earlier runs have left unfinished, after all steps have succeeded.
pub(crate) async fn finish(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    Box::pin(baseline::finish(cx, hosts)).await?;
    conclusion::finish_all(cx, hosts).await
}

/// Stores and reports what the turns of a run have left unfinished, however it has ended.
pub(crate) async fn conclude(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    progress::conclude(cx, hosts).await;
    conclusion::conclude(cx, hosts).await
}

fn changes_host(step: &AnyStep) -> bool {
    let upgrades_mke = step.has(Effect::RestartsMke) && step.kind == StepKind::Upgrade;
    step.target == Target::Host
        && (step.has(Effect::StopsEngine) || step.has(Effect::RunsCommand) || upgrades_mke)
}

fn sends_traffic(step: &AnyStep) -> bool {
    step.has(Effect::ReturnsToService) || step.has(Effect::RunsHooks)
}
