//! The turn of a host: the guards around its consecutive steps, in their order.
//!
//! | stage | guards |
//! |---|---|
//! | [admit](Turn::admit) | unfinished turns of other hosts; an earlier command or install; the homes; the workloads on other nodes; etcd |
//! | [record](Turn::record) | the mounts, the network and the start of a container; the progress of a roll; the workloads |
//! | [take down](Turn::take_down) | create the blockers, and pin the services with local data; store the containers; stop tasks within their grace periods |
//! | change | the steps of the phase: `before` hooks, an early install, the canary and the drain, the change itself |
//! | [confirm](Turn::confirm) | the mounts, the network and the start of a container |
//! | [give back](Turn::give_back) | after the return to service: start the containers; etcd; the workloads are ready; remove the pins and blockers |
//! | [conclude](Turn::conclude) | after the `after` hooks: what was confirmed still works; no other service has died |
//!
//! The guards see only the effects of steps, so no phase can omit one. The phase manager checks
//! the quorums before each step, and each phase waits for its own engine and managers.

use std::time::Duration;

use async_trait::async_trait;
use phase::{Admission, AnyStep, Context, Effect, Failure, HostId, StepKind, Target};
use tokio::time::Instant;

use crate::baseline::{self, Baselines};
use crate::data::pins::{self, Pins, Stop};
use crate::data::upkeep;
use crate::maintenance::agenda::progress::{self, Recorder};
use crate::maintenance::earlier_work;
use crate::run::{ClusterDomain, Hosts};
use crate::safety::etcd;
use crate::swarm::records::{Claim, NodeRecords};
use crate::workloads::bystanders;
use crate::workloads::stops::{self, Stops};
use crate::workloads::wait::downtime::{self, Subject, interrupts};
use crate::workloads::wait::{all_workers, conclusion};

type Cx = Context<ClusterDomain>;

/// A turn that has waited this long after its change repeats the tests of its host.
const OUTDATED_TEST: Duration = Duration::from_secs(3);

/// The guards of one turn. Those that do not apply to its steps are `None`.
pub(crate) struct Turn {
    left: StepsLeft,
    workloads: Box<dyn Admission<ClusterDomain>>,
    baselines: Baselines,
    etcd: Option<etcd::Guard>,
    progress: Option<Recorder>,
    outage: Option<Outage>,
}

/// The guards of a turn that may stop the tasks and containers of its host.
struct Outage {
    subject: Subject,
    pins: Pins,
    stops: Stops,
    _claim: Claim,
}

struct StepsLeft {
    all: usize,
    /// Those that change the host.
    changes: usize,
    /// Those that stop or return workloads.
    interruptions: usize,
}

impl Turn {
    /// Waits until `steps` may begin.
    pub(crate) async fn admit(cx: &Cx, steps: &[AnyStep], hosts: &Hosts) -> Result<Self, Failure> {
        let left = StepsLeft::of(steps);
        let host = steps[0].host;
        if left.changes > 0 {
            Box::pin(baseline::admit(cx, host, hosts)).await?;
            Box::pin(pins::end_pauses(cx, hosts)).await?;
            // The change of a broken host may be what the containers of the others need.
            if cx.run.protects_workloads() && !baseline::is_broken(&cx.run, host) {
                Box::pin(stops::resume(cx, hosts, |other| other != host)).await?;
            }
            Box::pin(earlier_work::wait(cx, steps, hosts)).await?;
        }
        let mut outage = None;
        if let Some(subject) = Subject::of(steps, hosts) {
            if let Some(leader) = hosts.cluster.leader
                && cx.run.protects_workloads()
            {
                upkeep::record_and_check(cx, hosts, leader).await;
            }
            let records = NodeRecords::of(&cx.run, subject.node.as_ref());
            outage = Some(Outage {
                _claim: records.claim().await,
                pins: Box::pin(Pins::admit(cx, subject.clone(), hosts)).await,
                stops: Stops::new(subject.clone()),
                subject,
            });
        }
        let workloads = match steps {
            [step] if all_workers::applies_to(step, hosts) => {
                Box::pin(all_workers::admit(cx, step, hosts)).await?
            }
            _ => downtime::admit(cx, steps, hosts).await?,
        };
        Ok(Self {
            left,
            workloads,
            baselines: Box::pin(Baselines::begin(cx, steps, hosts)).await,
            etcd: etcd::Guard::admit(cx, steps, hosts).await?,
            progress: Recorder::of(steps, hosts),
            outage,
        })
    }

    async fn record(&mut self, cx: &Cx, step: &AnyStep, hosts: &Hosts) -> Result<(), Failure> {
        if changes_host(step) {
            Box::pin(self.baselines.record(cx, hosts)).await?;
        }
        if let Some(progress) = &mut self.progress {
            progress.before(cx, step, hosts).await;
        }
        if let Some(etcd) = &mut self.etcd {
            etcd.before(cx, step).await?;
        }
        self.workloads.before(cx, step, hosts).await
    }

    async fn take_down(&mut self, cx: &Cx, step: &AnyStep, hosts: &Hosts) -> Result<(), Failure> {
        let Some(Outage { pins, stops, .. }) = &mut self.outage else {
            return Ok(());
        };
        if step.has(Effect::Drains) || changes_host(step) {
            Box::pin(pins.pin(cx, hosts)).await?;
        }
        if changes_host(step) {
            Box::pin(stops.take_down(cx, step, hosts, pins.has_any())).await?;
        }
        Ok(())
    }

    /// This precedes the wait for workloads, which would report only a symptom.
    async fn confirm(&self, cx: &Cx, step: &AnyStep, hosts: &Hosts) -> Result<(), Failure> {
        baseline::confirm(cx, step.host, hosts).await
    }

    /// The guards that count steps themselves see every step.
    async fn give_back(&mut self, cx: &Cx, step: &AnyStep, hosts: &Hosts) -> Result<(), Failure> {
        let is_back = interrupts(step) && self.left.interruptions == 0;
        let mut outage = if is_back { self.outage.as_mut() } else { None };
        if let Some(Outage { subject, stops, .. }) = &mut outage {
            if stops.has_paused(cx) {
                let node = subject.node.as_ref();
                Box::pin(pins::hand_back(
                    cx,
                    subject.host,
                    hosts,
                    node,
                    Stop::Restart,
                ))
                .await?;
            }
            Box::pin(stops.start(cx, hosts)).await?;
            Box::pin(stops.replace_stale_tasks(cx, hosts)).await?;
        }
        let since = Instant::now();
        if let Some(progress) = &mut self.progress {
            progress.after(cx, step).await;
        }
        let waits = async {
            if let Some(etcd) = &mut self.etcd {
                etcd.after(cx, step).await?;
            }
            self.workloads.after(cx, step, hosts).await
        };
        // A replica that fails after its return needs its pin again.
        let watch = async {
            if let Some(Outage { pins, .. }) = &outage {
                Box::pin(pins.watch(cx, None)).await;
            }
            std::future::pending().await
        };
        tokio::select! {
            biased;
            waited = waits => waited?,
            never = watch => never,
        }
        if let Some(Outage { pins, stops, .. }) = outage {
            Box::pin(stops.confirm(cx, hosts)).await?;
            Box::pin(pins.unpin(cx, hosts, since)).await?;
        }
        Ok(())
    }

    /// `since` is the end of the last step.
    async fn conclude(&self, cx: &Cx, since: Instant, hosts: &Hosts) -> Result<(), Failure> {
        let Some(Outage { subject, .. }) = &self.outage else {
            return Ok(());
        };
        // Tasks that have only kept running while they settled say nothing about new containers, or the network.
        if subject.may_keep_tasks() && since.elapsed() >= OUTDATED_TEST {
            Box::pin(baseline::repeat(cx, &[subject.host].into(), hosts)).await?;
        }
        Box::pin(bystanders::check(cx, subject, since)).await
    }
}

#[async_trait]
impl Admission<ClusterDomain> for Turn {
    async fn before(&mut self, cx: &Cx, step: &AnyStep, hosts: &Hosts) -> Result<(), Failure> {
        // These steps may complete the turn of an earlier run.
        if self.left.changes == 0 && sends_traffic(step) {
            self.confirm(cx, step, hosts).await?;
        }
        self.record(cx, step, hosts).await?;
        self.take_down(cx, step, hosts).await
    }

    async fn during(&self, cx: &Cx, step: &AnyStep) {
        if let Some(outage) = &self.outage
            && self.left.interruptions > 0
        {
            outage.pins.watch(cx, Some(step)).await;
        }
    }

    async fn after(&mut self, cx: &Cx, step: &AnyStep, hosts: &Hosts) -> Result<(), Failure> {
        let ended = Instant::now();
        self.left.count(step);
        if changes_host(step) && self.left.changes == 0 {
            self.confirm(cx, step, hosts).await?;
        }
        self.give_back(cx, step, hosts).await?;
        if self.left.all == 0 {
            self.conclude(cx, ended, hosts).await?;
        }
        Ok(())
    }

    fn successor(&self) -> Option<HostId> {
        self.workloads.successor()
    }
}

impl StepsLeft {
    fn of(steps: &[AnyStep]) -> Self {
        Self {
            all: steps.len(),
            changes: steps.iter().filter(|step| changes_host(step)).count(),
            interruptions: steps.iter().filter(|step| interrupts(step)).count(),
        }
    }

    fn count(&mut self, done: &AnyStep) {
        self.all -= 1;
        self.changes -= usize::from(changes_host(done));
        self.interruptions -= usize::from(interrupts(done));
    }
}

/// After all steps have succeeded, checks the workloads and the changed hosts again, and completes
/// the turns that earlier runs have left unfinished.
pub(crate) async fn finish(cx: &Cx, hosts: &Hosts) -> Result<(), Failure> {
    Box::pin(baseline::finish(cx, hosts)).await?;
    let settled = Box::pin(conclusion::settle(cx)).await;
    Box::pin(conclusion::finish_all(cx, hosts)).await?;
    if let Some((host, leader)) = settled.zip(hosts.cluster.leader) {
        Box::pin(bystanders::check_after(cx, host, leader, Instant::now())).await?;
    }
    Box::pin(stops::resume(cx, hosts, |_| true)).await?;
    Box::pin(pins::finish(cx, hosts)).await?;
    Box::pin(baseline::repeat(cx, &hosts.run.ids().collect(), hosts)).await
}

/// Gives back, stores and reports what the turns of a run have left, however it has ended.
pub(crate) async fn conclude(cx: &Cx, hosts: &Hosts) -> Result<(), Failure> {
    let is_sound = |host| !baseline::is_broken(&cx.run, host);
    Box::pin(stops::conclude(cx, hosts, is_sound)).await;
    progress::conclude(cx, hosts).await;
    Box::pin(conclusion::conclude(cx, hosts)).await
}

fn changes_host(step: &AnyStep) -> bool {
    let upgrades_mke = step.has(Effect::RestartsMke) && step.kind == StepKind::Upgrade;
    step.target == Target::Host
        && (step.has(Effect::StopsEngine) || step.has(Effect::RunsCommand) || upgrades_mke)
}

fn sends_traffic(step: &AnyStep) -> bool {
    step.has(Effect::ReturnsToService) || step.has(Effect::RunsHooks)
}
