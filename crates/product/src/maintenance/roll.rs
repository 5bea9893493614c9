//! The steps of `roll`: runs a command on hosts and reboots them, a few at a time.
//!
//! The command and the reboot are separate steps, so that the safety check runs again after a long
//! command. Hosts keep no trace of either, so only this run knows which hosts [`remain`](Remaining).

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, PoisonError};

use async_trait::async_trait;
use config::{Role, Suggest};
use configurer::Boot;
use phase::failure::FailedCommand;
use phase::step::REQUESTED;
use phase::{Context, Disruption, Failure, HostId, Known, Plan, Step};
use rig::{Command, Effect};
use serde::Serialize;
use serde_json::{Value, json};

use crate::drain::{DrainScope, is_drainable};
use crate::engine::restart;
use crate::facts::{EngineState, Facts, Health, SwarmState, UnitState};
use crate::host::reboot::reboot;
use crate::maintenance::hooks;
use crate::maintenance::roll_aftermath::{self, Shutdowns};
use crate::maintenance::rolling_upgrade::{NodeStep, Upgrade, wait_for_replica};
use crate::msr;
use crate::run::failure::{explain_briefly, last_lines};
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::{health, nodes};
use crate::workloads::wait::mounts;

pub struct Roll;

#[derive(Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    Run { command: String, is_elevated: bool },
    Reboot,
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
        }
    }
}

#[async_trait]
impl Upgrade for Roll {
    type Change = Task;

    const SCOPE: DrainScope = DrainScope::Everything;

    fn names(role: Role) -> (&'static str, &'static str) {
        match role {
            Role::Manager => ("roll-managers", "Roll managers"),
            Role::Worker => ("roll-workers", "Roll workers"),
            Role::Msr => ("roll-msr", "Roll MSR hosts"),
        }
    }

    fn plan(hosts: &Hosts) -> Plan<NodeStep<Task>> {
        let selected = hosts.facts().filter(|(id, _)| hosts.run.may_change(*id));
        let mut selected: Vec<(HostId, &Facts)> = selected.collect();
        selected.sort_by_key(|(_, facts)| facts.restart_order());
        let steps = selected.into_iter();
        let steps = steps.flat_map(|(id, _)| self::steps(hosts, id));
        Plan::steps_or_skip(steps.collect(), "no such host is selected")
    }

    fn values(task: &Task, _: &Hosts) -> Value {
        json!(task)
    }

    fn predict(id: HostId, task: &Task, hosts: &mut Hosts) {
        let host = &mut hosts[id];
        host.notes.mke_disturbed = true;
        if matches!(task, Task::Reboot) && host.facts.engine.state != EngineState::Absent {
            host.facts.engine.started = Some(Known::AfterApply);
        }
    }

    /// If the manager retries a step, the recorded stage prevents a second command or reboot.
    async fn upgrade(
        cx: &Context<ClusterDomain>,
        id: HostId,
        task: &Task,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        mounts::record(cx, id, hosts).await?;
        let facts = &hosts[id].facts;
        let result = match (task, Progress::of(&cx.run, id)) {
            (Task::Run { .. }, Stage::Untouched) => run_and_check(cx, id, facts).await,
            (Task::Reboot, Stage::Untouched | Stage::CommandDone) => {
                reboot_host(cx, id, facts).await
            }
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
        let ready = wait_until_ready(cx, id, task, hosts).await;
        ready.map_err(Failure::stopping_run)?;
        let mounted = mounts::confirm(cx, id, hosts).await;
        mounted.inspect_err(|_| Progress::set(&cx.run, id, Stage::Unmounted))?;
        Progress::set(&cx.run, id, Stage::Ready);
        Ok(())
    }
}

fn steps(hosts: &Hosts, id: HostId) -> Vec<Step<NodeStep<Task>>> {
    let run = &hosts.run;
    let job = run.roll();
    let why = REQUESTED;
    let step = |task, disruption| Step::new(id, NodeStep::Change(task), why, disruption);
    let mut steps = Vec::new();
    if !job.command.is_empty() {
        let task = Task::Run {
            command: shown_command(run),
            is_elevated: job.is_elevated,
        };
        // Any command may restart the engine, for example by upgrading a package.
        steps.push(step(task, Disruption::Restart).doing([phase::Effect::RunsCommand]));
    }
    if job.reboots {
        steps.push(step(Task::Reboot, Disruption::Reboot).doing([phase::Effect::StartsEngine]));
    }
    // On a small site, the managers run the database, which a command alone must not move or stop.
    if is_drainable(hosts, id) && (job.reboots || !run.is_manager(id)) {
        return NodeStep::around_all(id, steps, why);
    }
    steps
}

/// Formats the operator's command, masked like a hook.
fn shown_command(run: &Run) -> String {
    let words = run.config.masked_command(&run.roll().command);
    rig::shell::show(words.iter().map(String::as_str))
}

async fn run_and_check(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let before = Shutdowns::read(cx, id, facts).await?;
    run_command(cx, id).await?;
    check_engine(cx, id, facts).await?;
    let checked = Shutdowns::read(cx, id, facts).await?.check(cx, id, &before);
    checked.inspect_err(|_| Progress::set(&cx.run, id, Stage::ShutdownScheduled))
}

async fn check_engine(
    cx: &Context<ClusterDomain>,
    id: HostId,
    before: &Facts,
) -> Result<(), Failure> {
    let Some(version) = roll_aftermath::engine_outside_channel(cx, id, before).await? else {
        return Ok(());
    };
    let checked = cx.enforce(id, roll_aftermath::left_channel(cx, &version));
    checked.inspect_err(|_| Progress::set(&cx.run, id, Stage::LeftChannel))
}

async fn run_command(cx: &Context<ClusterDomain>, id: HostId) -> Result<(), Failure> {
    let (host, job) = (cx.run.host(id)?, cx.run.roll());
    let command = Command::words(job.command.iter().cloned(), Effect::Change)
        .title(shown_command(&cx.run))
        .timeout(job.timeout);
    // Pass the variables explicitly: the session may predate changes to /etc/environment.
    let environment = cx.run.environment(id).into_iter();
    let command = environment.fold(command, |command, (name, value)| command.env(name, value));
    let command = match job.is_elevated {
        true => command.elevated(),
        false => command,
    };
    Progress::set(&cx.run, id, Stage::CommandStarted);
    let ended = host
        .stream(command, &mut |line| cx.progress(id, line))
        .await;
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
        });
        return Err(failure.hint(match job.is_elevated {
            true => "check on the host what the command has changed",
            false => "check on the host what the command has changed; `--sudo` runs it as root",
        }));
    }
    Progress::set(&cx.run, id, Stage::CommandDone);
    Ok(())
}

async fn reboot_host(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let booted = Boot::parse(&facts.system.boot_id);
    let booted = booted.ok_or_else(|| Failure::new("the host reports no boot id"))?;
    reboot(cx, id, &booted, false).await?;
    Progress::set(&cx.run, id, Stage::Rebooted);
    match cx.run.roll().command.is_empty() {
        true => Ok(()),
        // The command may have prepared an upgrade that the boot installs.
        false => check_engine(cx, id, facts).await,
    }
}

/// Waits until the host's node is ready, and its manager or MSR replica is healthy.
async fn wait_until_ready(
    cx: &Context<ClusterDomain>,
    id: HostId,
    task: &Task,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let facts = &hosts[id].facts;
    if facts.engine.state == EngineState::Absent {
        return Ok(());
    }
    if matches!(task, Task::Reboot) && facts.engine.unit == UnitState::Disabled {
        restart::start(cx, id, facts).await?;
    }
    let swarm = restart::wait_until_ready(cx, id, &*facts.platform()?, true).await?;
    if matches!(swarm.state, SwarmState::Locked | SwarmState::Error) {
        let failure = Failure::new(format!(
            "the swarm of the node is in the state `{}`",
            swarm.state
        ));
        return Err(failure.hint("see `docker info` on the host; `docker swarm unlock` unlocks it"));
    }
    if swarm.is_manager {
        return match task {
            // The command may have started a restart that has not taken effect yet.
            Task::Run { .. } => health::gate_with_delay(cx, id, hosts).await,
            Task::Reboot => health::gate(cx, id, hosts).await,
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

/// How far the work on one host has come.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    #[default]
    Untouched,
    CommandStarted,
    CommandDone,
    ShutdownScheduled,
    LeftChannel,
    Rebooted,
    Unmounted,
    Ready,
}

#[derive(Default)]
struct Progress(Mutex<BTreeMap<HostId, Stage>>);

impl Progress {
    fn of(run: &Run, id: HostId) -> Stage {
        let progress = run.cache::<Self>();
        let stages = progress.0.lock().unwrap_or_else(PoisonError::into_inner);
        stages.get(&id).copied().unwrap_or_default()
    }

    fn set(run: &Run, id: HostId, stage: Stage) {
        let progress = run.cache::<Self>();
        let mut stages = progress.0.lock().unwrap_or_else(PoisonError::into_inner);
        stages.insert(id, stage);
    }
}

/// The selected hosts on which a run has not finished its work.
#[derive(Debug, Default)]
pub struct Remaining {
    /// The hooks have not returned the host to service, so it counts against the limit. It may be in
    /// another list, too.
    pub out_of_service: Vec<HostId>,
    /// The command has not started. Without a command: the reboot is not confirmed.
    pub untouched: Vec<HostId>,
    /// The command has failed, or its result is unknown.
    pub failed: Vec<HostId>,
    /// The command has succeeded, and the reboot is not confirmed.
    pub unrebooted: Vec<HostId>,
    /// The command and the reboot have succeeded, and the node was not seen ready.
    pub unready: Vec<HostId>,
    /// The host is back, but the file systems of its workloads were not seen.
    pub unmounted: Vec<HostId>,
    /// The command has taken the engine out of its channel.
    pub outside_channel: Vec<HostId>,
    /// Whether the command schedules a shutdown, so that it is safe only with `--reboot`.
    pub needs_reboots: bool,
}

impl Remaining {
    pub fn of(run: &Run) -> Self {
        let mut remaining = Self {
            out_of_service: hooks::unfinished(run),
            ..Self::default()
        };
        for id in run.ids().filter(|id| run.may_change(*id)) {
            match Progress::of(run, id) {
                Stage::Untouched => remaining.untouched.push(id),
                Stage::CommandStarted => remaining.failed.push(id),
                Stage::CommandDone if run.roll().reboots => remaining.unrebooted.push(id),
                Stage::CommandDone | Stage::Rebooted => remaining.unready.push(id),
                Stage::ShutdownScheduled => {
                    remaining.unrebooted.push(id);
                    remaining.needs_reboots = true;
                }
                Stage::LeftChannel => remaining.outside_channel.push(id),
                Stage::Unmounted => remaining.unmounted.push(id),
                Stage::Ready => {}
            }
        }
        remaining
    }
}
