//! The steps of `roll`: runs a command on hosts and reboots them, a few at a time.
//!
//! The command and the reboot are separate steps, so that the safety check runs again after a long
//! command. The facts show no trace of either, so the [agenda](super::agenda) records the progress.
//!
//! | module | contents |
//! |---|---|
//! | `findings` | what `status` and plans say about unfinished rolls |

pub(crate) mod findings;

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use config::{Role, Suggest};
use configurer::Boot;
use futures_util::future::join;
use phase::failure::FailedCommand;
use phase::step::REQUESTED;
use phase::{
    Context, Disruption, Domain as _, Failure, HostId, Known, Need, Plan, Scope, Step, StepKind,
};
use rig::{Command, Effect};
use serde::Serialize;
use serde_json::{Value, json};

use super::agenda::progress::{self, Milestone};
use super::agenda::{Agenda, Interruption, Turn, Work};
use crate::baseline;
use crate::drain::{DrainScope, Node, is_drainable};
use crate::engine::restart;
use crate::facts::{EngineState, Health, SwarmState, UnitState};
use crate::host::reboot::{Request, reboot};
use crate::maintenance::roll_aftermath::{self, Shutdowns};
use crate::maintenance::rolling_upgrade::{
    NodeStep, REPORT, Upgrade, wait_for_managers, wait_for_replica,
};
use crate::mke::readiness;
use crate::msr;
use crate::run::failure::{StdoutTail, explain_briefly, last_lines};
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::{health, nodes};
use crate::workloads::wait::{conclusion, downtime, start_containers};

/// The turns of the hosts that go first, or those of the others.
pub struct Roll {
    pub agenda: Arc<Agenda>,
    pub is_first: bool,
}

impl Roll {
    /// Returns the turns of this phase, in their order.
    pub(super) fn turns(&self, hosts: &Hosts) -> impl Iterator<Item = (HostId, &Turn)> {
        let mut turns: Vec<(HostId, &Turn)> = hosts
            .facts()
            .filter_map(|(id, _)| Some((id, self.agenda.turn(id)?)))
            .filter(|(_, turn)| turn.is_first == self.is_first)
            .collect();
        turns.sort_by_key(|(id, _)| hosts[*id].facts.restart_order());
        turns.into_iter()
    }
}

/// What a step may have done to the engine of its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Disturbance {
    /// The engine has not restarted, and no restart is queued.
    None,
    /// A restart may have begun, and not taken effect yet.
    Command,
    Reboot,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    Run {
        command: String,
        is_elevated: bool,
    },
    Reboot,
    /// Completes a turn whose command and reboot have succeeded in an earlier run.
    Finish {
        is_drained: bool,
    },
}

impl fmt::Display for Task {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Run {
                command,
                is_elevated: true,
            } => write!(f, "run `{command}` as root"),
            Self::Run { command, .. } => write!(f, "run `{command}`"),
            Self::Reboot => f.write_str("reboot the host"),
            Self::Finish { is_drained: true } => {
                f.write_str("check the node, and return it to service")
            }
            Self::Finish { .. } => f.write_str("check that the node is back in service"),
        }
    }
}

#[async_trait]
impl Upgrade for Roll {
    type Change = Task;

    const SCOPE: DrainScope = DrainScope::Everything;

    fn names(&self, role: Role) -> (&'static str, &'static str) {
        match (role, self.is_first) {
            (Role::Manager, true) => ("roll-first-managers", "Roll unfinished managers"),
            (Role::Worker, true) => ("roll-first-workers", "Roll unfinished workers"),
            (Role::Msr, true) => ("roll-first-msr", "Roll unfinished MSR hosts"),
            (Role::Manager, false) => ("roll-managers", "Roll managers"),
            (Role::Worker, false) => ("roll-workers", "Roll workers"),
            (Role::Msr, false) => ("roll-msr", "Roll MSR hosts"),
        }
    }

    /// The hosts that go first also take part in the phase of the other managers, for which all
    /// hosts wait. Nothing else would make the managers wait for a worker.
    fn scope(&self, run: &Run, cluster: &Cluster, role: Role) -> Scope {
        let mut scope = restart::scope(run, cluster, role);
        if let (Role::Manager, false, Scope::Together(hosts)) = (role, self.is_first, &mut scope) {
            let first = self.agenda.turns().filter(|(_, turn)| turn.is_first);
            hosts.extend(first.map(|(id, _)| id).filter(|id| !run.is_manager(*id)));
        }
        scope
    }

    fn plan(&self, hosts: &Hosts) -> Plan<NodeStep<Task>> {
        let turns = self.turns(hosts);
        let steps = turns.flat_map(|(id, turn)| self::steps(hosts, id, turn));
        let reason = if self.is_first {
            "no earlier run has stopped at such a host"
        } else {
            "no such host is selected"
        };
        Plan::steps_or_skip(steps.collect(), reason)
    }

    /// A corrected secret makes another change, so the command is not masked here.
    fn values(task: &Task, hosts: &Hosts) -> Value {
        let Task::Run { is_elevated, .. } = *task else {
            return json!(task);
        };
        let words = hosts.run.roll().command.iter().map(String::as_str);
        json!(Task::Run {
            command: rig::shell::show(words),
            is_elevated,
        })
    }

    fn predict(id: HostId, task: &Task, hosts: &mut Hosts) {
        predict_step(id, matches!(task, Task::Reboot), hosts);
    }

    /// If the manager retries a step, the last milestone prevents a second command or reboot.
    async fn upgrade(
        cx: &Context<ClusterDomain>,
        id: HostId,
        task: &Task,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let milestone = progress::milestone(&cx.run, id);
        let result = match (task, milestone) {
            (Task::Run { is_elevated, .. }, None) => {
                let user = if *is_elevated {
                    User::Root
                } else {
                    User::Login
                };
                run_and_check(cx, id, user, hosts).await
            }
            (Task::Reboot, None | Some(Milestone::Changed)) => reboot_host(cx, id, hosts).await,
            _ => Ok(()),
        };
        result.map_err(Failure::stopping_run)
    }

    async fn wait(
        cx: &Context<ClusterDomain>,
        id: HostId,
        task: &Task,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        // A patched host may need its reboot to work again.
        if matches!(task, Task::Run { .. }) && cx.run.roll().reboots {
            return Ok(());
        }
        let disturbance = match task {
            Task::Run { .. } => Disturbance::Command,
            Task::Reboot | Task::Finish { .. } => Disturbance::Reboot,
        };
        let ready = wait_until_ready(cx, id, disturbance, hosts).await;
        ready.map_err(Failure::stopping_run)?;
        if let Task::Finish { is_drained } = *task {
            // If the node was not drained, this step has no effect that a guard could see.
            baseline::confirm(cx, id, hosts).await?;
            Box::pin(finish(cx, id, is_drained, hosts)).await?;
        }
        Ok(())
    }
}

pub(super) fn predict_step(id: HostId, is_reboot: bool, hosts: &mut Hosts) {
    let host = &mut hosts[id];
    host.notes.mke_disturbed = true;
    if is_reboot && host.facts.engine.state != EngineState::Absent {
        host.facts.engine.started = Some(Known::AfterApply);
    }
}

fn steps(hosts: &Hosts, id: HostId, turn: &Turn) -> Vec<Step<NodeStep<Task>>> {
    let run = &hosts.run;
    let job = run.roll();
    let why = match turn.interruption {
        None => REQUESTED,
        Some(Interruption::DuringCommand) => "the command of an earlier run has not succeeded here",
        Some(Interruption::AfterCommand) => "an earlier run has not finished here",
    };
    let step = |task, disruption| Step::new(id, NodeStep::Change(task), why, disruption);
    if turn.work == Work::Finish {
        let is_drained = turn.is_drained;
        let finish = step(Task::Finish { is_drained }, Disruption::Live)
            .of_kind(StepKind::Recovery)
            .doing(is_drained.then_some(phase::Effect::ReturnsToService))
            .needing(is_drained.then_some(Need::Kubernetes));
        return vec![finish];
    }
    let mut steps = Vec::new();
    if turn.work == Work::All && !job.command.is_empty() {
        let task = Task::Run {
            command: shown_command(run),
            is_elevated: turn.is_elevated,
        };
        // Any command may restart the engine, for example by upgrading a package.
        steps.push(step(task, Disruption::Restart).doing([phase::Effect::RunsCommand]));
    }
    if job.reboots {
        steps.push(step(Task::Reboot, Disruption::Reboot).doing([phase::Effect::StartsEngine]));
    }
    // On a small site, the managers run the database, which a command alone must not move or stop.
    turn.around(hosts, id, steps, job.reboots || !run.is_manager(id), why)
}

impl Turn {
    /// Adds the drain and the return to the steps of a host, if it `needs_drain` or is still
    /// drained.
    pub(super) fn around<C>(
        &self,
        hosts: &Hosts,
        id: HostId,
        mut steps: Vec<Step<NodeStep<C>>>,
        needs_drain: bool,
        why: &str,
    ) -> Vec<Step<NodeStep<C>>> {
        if is_drainable(hosts, id) && (needs_drain || self.is_drained) {
            steps = NodeStep::around_all(id, steps, why);
            if self.is_drained {
                steps[0].cleanup = Some(REPORT);
            }
        } else if self.is_drained {
            steps.push(NodeStep::returning(id, why));
        }
        steps
    }
}

/// Formats the operator's command, masked like a hook.
fn shown_command(run: &Run) -> String {
    let words = run.config.masked_command(&run.roll().command);
    rig::shell::show(words.iter().map(String::as_str))
}

/// Who runs the command on a host.
#[derive(Clone, Copy)]
enum User {
    Login,
    Root,
}

async fn run_and_check(
    cx: &Context<ClusterDomain>,
    id: HostId,
    user: User,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let facts = &hosts[id].facts;
    let before = Shutdowns::read(cx, id, facts).await?;
    progress::reach(cx, id, Milestone::CommandStarted, hosts).await;
    run_command(cx, id, user).await?;
    progress::reach(cx, id, Milestone::Changed, hosts).await;
    roll_aftermath::warn_of_new_major(cx, id, hosts).await;
    check_engine(cx, id, hosts).await?;
    let checked = Shutdowns::read(cx, id, facts).await?.check(cx, id, &before);
    if checked.is_err() {
        progress::reach(cx, id, Milestone::ShutdownScheduled, hosts).await;
    }
    checked
}

async fn check_engine(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let before = &hosts[id].facts;
    let Some(version) = roll_aftermath::engine_outside_channel(cx, id, before).await? else {
        return Ok(());
    };
    let checked = cx.enforce(id, roll_aftermath::left_channel(cx, &version));
    if checked.is_err() {
        progress::reach(cx, id, Milestone::LeftChannel, hosts).await;
    }
    checked
}

async fn run_command(cx: &Context<ClusterDomain>, id: HostId, user: User) -> Result<(), Failure> {
    let (host, job) = (cx.run.host(id)?, cx.run.roll());
    let command = Command::words(job.command.iter().cloned(), Effect::Change)
        .title(shown_command(&cx.run))
        .timeout(job.timeout)
        .env(super::earlier_work::VARIABLE, cx.run.run_id.clone());
    // Pass the variables explicitly: the session may predate changes to /etc/environment.
    let environment = cx.run.environment(id).into_iter();
    let command = environment.fold(command, |command, (name, value)| command.env(name, value));
    let command = match user {
        User::Root => command.elevated(),
        User::Login => command,
    };
    let mut stdout = StdoutTail::default();
    let mut show = |line: &str| {
        stdout.push(line);
        cx.progress(id, line);
    };
    let ended = host.stream(command, &mut show).await;
    let ended = ended.map_err(|error| {
        let mut failure = explain_briefly("the result of the command is unknown", &error);
        // The manager would retry the step.
        failure.unreachable = false;
        failure.hint("check on the host whether the command still runs, and what it has changed")
    })?;
    if !ended.status.success() {
        let failure = Failure::new("the command failed").command(FailedCommand {
            command: shown_command(&cx.run),
            status: ended.status.to_string(),
            stderr_tail: last_lines(&ended.stderr),
            stdout_tail: stdout.into_lines(),
        });
        return Err(failure.hint(match user {
            User::Root => "check on the host what the command has changed",
            User::Login => {
                "check on the host what the command has changed; `--sudo` runs it as root"
            }
        }));
    }
    Ok(())
}

async fn reboot_host(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let booted = Boot::parse(&hosts[id].facts.system.boot_id);
    let booted = booted.ok_or_else(|| Failure::new("the host reports no boot id"))?;
    if progress::milestone(&cx.run, id).is_none() {
        progress::reach(cx, id, Milestone::Changed, hosts).await;
    }
    reboot(cx, id, &booted, Request::NotSent).await?;
    progress::reach(cx, id, Milestone::Rebooted, hosts).await;
    roll_aftermath::warn_of_new_major(cx, id, hosts).await;
    match cx.run.roll().command.is_empty() {
        true => Ok(()),
        // The command may have prepared an upgrade that the boot installs.
        false => check_engine(cx, id, hosts).await,
    }
}

/// Returns a ready node to service, and waits for the workloads that the earlier run has stopped.
async fn finish(
    cx: &Context<ClusterDomain>,
    id: HostId,
    is_drained: bool,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    // The engine may still have been starting when the run read the host.
    if hosts[id].facts.node_id().is_none() {
        ClusterDomain::observe(cx, id, Aspect::Everything, &mut hosts[id].facts).await?;
    }
    if is_drained {
        Node::of(id, hosts)?
            .return_to_service(cx, id, hosts)
            .await?;
        readiness::wait_after_maintenance(cx, id, hosts, None).await?;
    }
    start_containers::start_all(cx, id).await;
    conclusion::finish_host(cx, id, hosts).await
}

/// Waits until the host's node is ready, and its manager or MSR replica is healthy.
pub(super) async fn wait_until_ready(
    cx: &Context<ClusterDomain>,
    id: HostId,
    disturbance: Disturbance,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    downtime::note_end_of_change(&cx.run, id);
    let facts = &hosts[id].facts;
    if facts.engine.state == EngineState::Absent {
        return Ok(());
    }
    if disturbance == Disturbance::Reboot && facts.engine.unit == UnitState::Disabled {
        restart::start(cx, id, facts).await?;
    }
    let swarm =
        restart::wait_until_ready(cx, id, &*facts.platform()?, restart::Quorum::Expected).await?;
    if matches!(swarm.state, SwarmState::Locked | SwarmState::Error) {
        let failure = Failure::new(format!(
            "the swarm of the node is in the state `{}`",
            swarm.state
        ));
        return Err(failure.hint("see `docker info` on the host; `docker swarm unlock` unlocks it"));
    }
    if swarm.is_manager {
        return match disturbance {
            // The command may still restart the engine, so this host is tested after the gate.
            Disturbance::Command => {
                let gate = health::gate_with_delay(cx, id, hosts);
                join(gate, baseline::test_next(&cx.run)).await.0
            }
            Disturbance::Reboot => wait_for_managers(cx, id, hosts).await,
            Disturbance::None => health::gate_once(cx, id, hosts).await,
        };
    }
    let node = swarm.node_id.as_ref().and_then(Known::get);
    if let Some((node, leader)) = node.zip(hosts.cluster.leader) {
        nodes::wait_until_ready(cx, id, node, leader).await?;
    }
    // Without its majority, a replica may serve only after the others were rolled or repaired.
    let had_no_majority = facts.msr_health() == Health::Unhealthy
        && msr::can_ask(&cx.run, id, facts)
        && msr::members(hosts).is_empty();
    match wait_for_replica(cx, id, hosts).await {
        Err(failure) if had_no_majority && !failure.unreachable => {
            let hint = format!("see `{}`", cx.run.config.command_line(Suggest::Status));
            cx.warn(
                Some(id),
                format!("the MSR replica still does not serve: {failure}"),
                Some(&hint),
            );
            Ok(())
        }
        result => result,
    }
}
