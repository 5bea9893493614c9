//! The steps of `patch`: installs the updates of the operating system, and reboots the hosts that
//! need it.
//!
//! The hosts show what is left to do, so a run needs no record of its progress. It shares only the
//! mark of a failed host, and the order that follows from it, with `roll`: see [`super::agenda`].
//!
//! | module | contents |
//! |---|---|
//! | `look` | asks each host for its updates |
//! | `work` | decides what a host gets |
//! | `findings` | refusals, and warnings about the updates |
//! | `signs` | the findings about a host that `status` has, too |
//! | [`overview`] | the row of each host in a dry run |
//! | [`verdict`] | the hosts that the run leaves unpatched; records the time on the others |
//! | `download` | gives all hosts their packages before the first one goes down |
//! | `install` | installs the packages and reboots one host, and checks the result |
//! | [`results`] | what the run has done on each host |

pub(crate) mod download;
pub(crate) mod findings;
mod install;
pub(crate) mod look;
pub mod overview;
pub mod results;
pub(crate) mod signs;
pub mod verdict;
mod work;

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use config::Role;
use futures_util::future::join;
use phase::plan::Prediction;
use phase::{Context, Disruption, Effect, Failure, HostId, Plan, Scope, Step, StepKind};
use serde::Serialize;
use serde_json::{Value, json};

use self::work::Work;
use super::agenda::Need;
use super::agenda::progress::{self, Milestone};
use super::roll::{self, Disturbance, Roll};
use super::rolling_upgrade::{NodeStep, Upgrade};
use crate::baseline;
use crate::drain::DrainScope;
use crate::facts::Node;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::workloads::has_open_record;

/// Takes the hosts in the order of a `roll`.
pub struct Patch(pub Roll);

#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// Without updates, this only checks a host whose turn an earlier run has not finished.
    Install(#[serde(serialize_with = "Work::serialize_summary")] Arc<Work>),
    Reboot,
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Install(work) => work.fmt(f),
            Self::Reboot => f.write_str("reboot the host"),
        }
    }
}

#[async_trait]
impl Upgrade for Patch {
    type Change = Task;

    const SCOPE: DrainScope = DrainScope::Everything;

    fn names(&self, role: Role) -> (&'static str, &'static str) {
        match (role, self.0.is_first) {
            (Role::Manager, true) => ("patch-first-managers", "Patch unfinished managers"),
            (Role::Worker, true) => ("patch-first-workers", "Patch unfinished workers"),
            (Role::Msr, true) => ("patch-first-msr", "Patch unfinished MSR hosts"),
            (Role::Manager, false) => ("patch-managers", "Patch managers"),
            (Role::Worker, false) => ("patch-workers", "Patch workers"),
            (Role::Msr, false) => ("patch-msr", "Patch MSR hosts"),
        }
    }

    fn scope(&self, run: &Run, cluster: &Cluster, role: Role) -> Scope {
        self.0.scope(run, cluster, role)
    }

    fn plan(&self, hosts: &Hosts) -> Plan<NodeStep<Task>> {
        let mut steps = Vec::new();
        for (id, turn) in self.0.turns(hosts) {
            let Some(work) = look::work(&hosts.run, id) else {
                continue;
            };
            let why = work.why(turn.interruption);
            let mut changes = changes(id, &work, &why);
            // The workloads of the host are then down for the reboot, and not for the whole install.
            if work.installs_in_service() && !turn.is_drained {
                steps.push(changes.remove(0));
            }
            steps.extend(turn.around(hosts, id, changes, work.reboots(), &why));
        }
        Plan::steps_or_skip(steps, "no such host needs an update or a reboot")
    }

    fn values(task: &Task, _: &Hosts) -> Value {
        json!([json!(task), json!(Self::shows(task))])
    }

    fn shows(task: &Task) -> Vec<Prediction> {
        match task {
            Task::Install(work) => work.versions(),
            Task::Reboot => Vec::new(),
        }
    }

    fn predict(id: HostId, task: &Task, hosts: &mut Hosts) {
        roll::predict_step(id, matches!(task, Task::Reboot), hosts);
    }

    async fn upgrade(
        cx: &Context<ClusterDomain>,
        id: HostId,
        task: &Task,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        // The mark stays until the host is back in service.
        if progress::milestone(&cx.run, id).is_none() {
            progress::reach(cx, id, Milestone::CommandStarted, hosts).await;
        }
        let facts = &hosts[id].facts;
        let result = match task {
            Task::Install(work) => Box::pin(install::install(cx, id, facts, work)).await,
            Task::Reboot => Box::pin(install::reboot(cx, id, facts)).await,
        };
        result.map_err(Failure::stopping_run)
    }

    async fn wait(
        cx: &Context<ClusterDomain>,
        id: HostId,
        task: &Task,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let ready = match task {
            // The host may need its reboot to work again.
            Task::Install(work) if work.reboots() => Ok(()),
            Task::Install(work) => Box::pin(wait_after_install(cx, id, work, hosts)).await,
            Task::Reboot => Box::pin(wait_after_reboot(cx, id, hosts)).await,
        };
        ready.map_err(Failure::stopping_run)
    }
}

async fn wait_after_install(
    cx: &Context<ClusterDomain>,
    id: HostId,
    work: &Work,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let ready = async {
        let disturbance = install::disturbance(cx, id, &hosts[id].facts, work).await?;
        if let Some(disturbance) = disturbance {
            roll::wait_until_ready(cx, id, disturbance, hosts).await?;
        }
        Ok::<_, Failure>(disturbance)
    };
    // Most updates leave the engine alone, so the test need not wait for that answer.
    let (disturbance, test) = join(ready, baseline::test_early(&cx.run, id)).await;
    if disturbance? == Some(Disturbance::None) {
        test.accept(&cx.run);
    }
    Ok(())
}

async fn wait_after_reboot(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    roll::wait_until_ready(cx, id, Disturbance::Reboot, hosts).await?;
    install::check_reboot(cx, id, &hosts[id].facts).await
}

fn changes(id: HostId, work: &Arc<Work>, why: &str) -> Vec<Step<NodeStep<Task>>> {
    let step = |task, disruption| Step::new(id, NodeStep::Change(task), why, disruption);
    let mut steps = Vec::new();
    if work.installs() || !work.reboots() {
        // Like a command of `roll`, the scripts of any package may restart the engine.
        let install = step(Task::Install(Arc::clone(work)), Disruption::Restart)
            .of_kind(StepKind::Upgrade)
            .doing([Effect::RunsCommand])
            .doing(work.new_engine().map(|_| Effect::StopsEngine));
        steps.push(install);
    }
    if work.reboots() {
        steps.push(step(Task::Reboot, Disruption::Reboot).doing([Effect::StartsEngine]));
    }
    steps
}

pub(super) fn need(hosts: &Hosts, id: HostId, node: Option<&Node>) -> Need {
    let Some(work) = look::work(&hosts.run, id).filter(|work| !work.is_left_out()) else {
        return Need::Exempt;
    };
    if !work.installs() && !work.reboots() && !hosts.cluster.pending_hooks.contains(&id) {
        return Need::Nothing;
    }
    // An update may be the cure for a package or a workload that has failed here.
    if !work.before.unfinished.is_empty() || node.is_some_and(has_open_record) {
        return Need::FirstTurn;
    }
    Need::Turn
}
