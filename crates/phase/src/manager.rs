//! The lifecycle of a run: gather facts, validate, plan, lock, execute, close.

mod discover;
mod route;
mod stages;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

use crate::consent::Consent;
use crate::context::Context;
use crate::course::{Course, Repair};
use crate::domain::{Domain, Hop};
use crate::erased::AnyPhase;
use crate::event::{Emitter, Ending, Event, PhaseName};
use crate::failure::Failure;
use crate::hosts::{HostState, Hosts};
use crate::limits::Limits;
use crate::lock::{LockRecord, LockStore, RunLock};
use crate::phases::{Blocks, Check, Closing, Finding, Observe};
use crate::plan::PlanReport;
use crate::roster::{HostId, Roster};
use crate::stop::{Stop, StopReason};
use crate::warning::Warning;

pub use self::stages::{NextStage, Stage};

/// Timeout for the cleanup at the end of a run.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(30);

/// Timeout for releasing the lock after an immediate stop or a panic.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

type RepairFn<D> = dyn Fn(&Hosts<D>) -> Option<Repair<D>> + Send + Sync;

/// The phases that implement one command, such as `apply`.
pub struct Manager<D: Domain> {
    /// The phases that gather facts, in execution order.
    pub observe: Vec<Box<dyn Observe<D>>>,
    /// The checks of the gathered facts. All findings are reported together.
    pub checks: Vec<Box<dyn Check<D>>>,
    /// Returns why the command must leave these hosts alone. Unless that check is skipped, no other
    /// check runs, because their advice would be wrong. A command that only observes warns instead.
    pub veto: fn(&Hosts<D>) -> Option<Finding>,
    /// The phases that make changes, in execution order.
    pub list: Vec<Box<dyn AnyPhase<D>>>,
    /// Returns the phases that replace `list` if the cluster is damaged. Pure.
    pub repair: Box<RepairFn<D>>,
    /// The cleanup phases, which run after both success and failure.
    pub closing: Vec<Box<dyn Closing<D>>>,
    /// Supplies the stage that follows these phases.
    pub next: Option<Box<dyn NextStage<D>>>,
}

impl<D: Domain> Default for Manager<D> {
    fn default() -> Self {
        Self {
            observe: Vec::new(),
            checks: Vec::new(),
            veto: D::veto,
            list: Vec::new(),
            repair: Box::new(|_| None),
            closing: Vec::new(),
            next: None,
        }
    }
}

/// The environment of a run.
pub struct Environment<'a, D: Domain> {
    /// Configuration and host handles.
    pub run: Arc<D::Run>,
    pub roster: Roster,
    /// The event emitter, shared with the observers of the host handles.
    pub emitter: Emitter,
    /// Storage for the run lock, or `None` for read-only commands.
    pub store: Option<&'a dyn LockStore>,
    pub stop: Stop,
}

/// Selects how far a run goes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Only gather facts (`describe`). Unreachable hosts are reported, but are not fatal.
    Observe,
    /// Gather facts, validate them and compute a plan.
    Plan,
    /// Gather facts, validate them, compute a plan and execute it.
    Run,
}

/// The options of a run.
pub struct Options {
    /// Unique id of the run.
    pub run_id: String,
    /// Version of launchpad.
    pub version: String,
    /// The launchpad command, for example `apply`.
    pub command: String,
    /// Name of the cluster.
    pub cluster: String,
    /// Start time in RFC 3339 format.
    pub started_at: String,
    /// `user@machine`, for the run lock.
    pub owner: String,
    pub mode: Mode,
    pub limits: Limits,
    /// Maximum number of excluded hosts (`--allow-unreachable`).
    pub allow_unreachable: usize,
    /// Whether a failed step removes the resources it created. False with `--disable-cleanup`.
    pub clean_up: bool,
    /// Stop gracefully after this time (`--timeout`).
    pub timeout: Option<Duration>,
    /// Take over the run lock even if another run holds it (`--break-lock`).
    pub break_lock: bool,
    /// The warnings that the caller has reported before the run. They become part of the plan.
    pub warnings: Vec<Warning>,
    /// Refuse a plan with warnings, unless their checks are skipped (`--fail-on-warning`).
    pub fail_on_warning: bool,
    /// Approves a plan before it is executed. If `None`, every plan is approved.
    pub consent: Option<Arc<dyn Consent>>,
}

/// The result and final state of a run.
pub struct RunReport<D: Domain> {
    pub ending: Ending,
    /// The last plan that was shown.
    pub plan: PlanReport,
    /// The plans that were executed before it.
    pub earlier_plans: Vec<PlanReport>,
    /// The hosts that were observed successfully, and the cluster facts.
    pub hosts: Hosts<D>,
    /// All failures, in order of occurrence.
    pub failures: Vec<Failure>,
    pub excluded: Vec<(HostId, Failure)>,
    /// Why the run stopped early, if it did.
    pub stopped: Option<StopReason>,
}

/// The state of a run. Stored outside the run's future, so that it survives an interruption.
struct Outcome<D: Domain> {
    report: RunReport<D>,
    /// The hosts of the current stage.
    roster: Roster,
    /// Whether `report.plan` was executed.
    is_executed: bool,
    /// Whether the first stage of the command has ended.
    is_later_stage: bool,
    /// Optional hosts that could not be observed.
    left_out: BTreeSet<HostId>,
    /// Validation warnings that have already been reported.
    warned: BTreeSet<(Option<String>, String)>,
    /// Failed checks that stop the run only if its plan depends on them.
    pending: Vec<(Blocks, Failure)>,
    /// The hops, if the run has any. `report.hosts` has the configuration of the current one.
    route: Vec<Hop<D>>,
}

impl<D: Domain> Outcome<D> {
    /// Returns `cx` with the hosts and the configuration of the last stage.
    fn context(&self, cx: &Context<D>) -> Context<D> {
        Context {
            roster: self.roster.clone(),
            ..cx.with_run(&self.report.hosts.run)
        }
    }

    fn new(run: Arc<D::Run>, roster: Roster) -> Self {
        Self {
            report: RunReport {
                ending: Ending::Done,
                plan: PlanReport::default(),
                earlier_plans: Vec::new(),
                hosts: Hosts::new(run, BTreeMap::new()),
                failures: Vec::new(),
                excluded: Vec::new(),
                stopped: None,
            },
            roster,
            is_executed: false,
            is_later_stage: false,
            left_out: BTreeSet::new(),
            warned: BTreeSet::new(),
            pending: Vec::new(),
            route: Vec::new(),
        }
    }

    fn may_continue(&self, cx: &Context<D>) -> bool {
        self.report.failures.is_empty() && !cx.stop.is_stopping()
    }
}

impl<D: Domain> Manager<D> {
    /// Runs the phases. Failures are returned in the report.
    pub async fn run(&self, environment: Environment<'_, D>, options: &Options) -> RunReport<D> {
        let Environment {
            run,
            roster,
            emitter,
            store,
            stop,
        } = environment;
        emitter.emit(self.started(options, &roster, &run));
        let cx = Context {
            run,
            stop: stop.clone(),
            limits: options.limits.clone(),
            roster,
            phase: "",
            emitter,
        };
        let mut outcome = Outcome::new(Arc::clone(&cx.run), cx.roster.clone());
        let lock = RunLock::new(
            store,
            LockRecord {
                run_id: options.run_id.clone(),
                owner: options.owner.clone(),
                command: options.command.clone(),
                started_at: options.started_at.clone(),
            },
        );
        let panicked = {
            let body =
                AssertUnwindSafe(self.body(&cx, options, &lock, &mut outcome)).catch_unwind();
            tokio::select! {
                biased;
                () = stop.immediate() => false,
                () = expire(options.timeout, &cx) => false,
                result = body => result.is_err(),
            }
        };
        // After an immediate stop or a panic, release the lock so that the next run does not have
        // to wait 60 s for it to go stale.
        let _ = tokio::time::timeout(RELEASE_TIMEOUT, lock.release()).await;
        self.finish(&cx, outcome, panicked, options.mode)
    }

    /// Returns the names of all phases in execution order.
    pub fn phases(&self, run: &Arc<D::Run>) -> Vec<PhaseName> {
        let none = Hosts::new(Arc::clone(run), BTreeMap::new());
        let probes = match self.list.is_empty() {
            true => Vec::new(),
            false => D::probes(&none, &PlanReport::default(), &none),
        };
        let probed = probes.iter().map(|phase| (phase.id(), phase.title()));
        let observed = self.observe.iter().map(|phase| (phase.id(), phase.title()));
        let checked = self.checks.iter().map(|phase| (phase.id(), phase.title()));
        let listed = self.list.iter().map(|phase| (phase.id(), phase.title()));
        let all = observed.chain(checked).chain(probed).chain(listed);
        let mut seen = BTreeSet::new();
        all.filter(|(id, _)| seen.insert(*id))
            .map(|(id, title)| PhaseName {
                id: id.to_owned(),
                title: title.to_owned(),
            })
            .collect()
    }

    /// Returns the phases for a cluster with these facts.
    pub fn course(&self, hosts: &Hosts<D>) -> Course<'_, D> {
        Course::new(&self.list, (self.repair)(hosts))
    }

    fn started(&self, options: &Options, roster: &Roster, run: &Arc<D::Run>) -> Event {
        Event::RunStarted {
            run_id: options.run_id.clone(),
            version: options.version.clone(),
            command: options.command.clone(),
            cluster: options.cluster.clone(),
            started_at: options.started_at.clone(),
            hosts: roster.names().to_vec(),
            phases: self.phases(run),
        }
    }

    async fn body(
        &self,
        cx: &Context<D>,
        options: &Options,
        lock: &RunLock<'_>,
        outcome: &mut Outcome<D>,
    ) {
        let stages = Box::pin(self.run_stages(cx.clone(), options, lock, outcome));
        if let Err(lost) = lock.keep_during(stages, &cx.stop).await {
            self.refuse(cx, outcome, lost);
        }
        let hosts = outcome.report.hosts.clone();
        if let Err(failure) = D::conclude(&outcome.context(cx), &hosts).await {
            self.refuse(cx, outcome, failure);
        }
        if let Err(failure) = lock.release().await {
            let message = format!("cannot release the run lock: {failure}");
            cx.warn(None, message, None);
        }
        self.close(cx, outcome).await;
    }

    fn refuse(&self, cx: &Context<D>, outcome: &mut Outcome<D>, failure: Failure) {
        cx.emit(Event::Failed {
            failure: failure.clone(),
        });
        outcome.report.failures.push(failure);
    }

    async fn close(&self, cx: &Context<D>, outcome: &Outcome<D>) {
        let cx = &outcome.context(cx);
        let closing = async {
            let hosts = outcome.report.hosts.iter();
            let mut running: FuturesUnordered<_> = hosts
                .map(|(host, state)| self.close_one(cx, host, state))
                .collect();
            while running.next().await.is_some() {}
        };
        if tokio::time::timeout(CLOSE_TIMEOUT, closing).await.is_err() {
            cx.warn(
                None,
                "cleanup did not finish on all hosts within 30 s",
                None,
            );
        }
    }

    async fn close_one(&self, cx: &Context<D>, host: HostId, state: &HostState<D>) {
        for phase in &self.closing {
            let cx = Context {
                phase: phase.id(),
                ..cx.clone()
            };
            if let Err(failure) = phase.close(&cx, host, state).await {
                cx.warn(Some(host), failure.to_string(), None);
            }
        }
    }

    fn finish(
        &self,
        cx: &Context<D>,
        outcome: Outcome<D>,
        panicked: bool,
        mode: Mode,
    ) -> RunReport<D> {
        let mut report = outcome.report;
        let redaction = &cx.emitter.redaction;
        for plan in report.earlier_plans.iter_mut().chain([&mut report.plan]) {
            redaction.plan(plan);
        }
        let excluded = report.excluded.iter_mut().map(|(_, failure)| failure);
        excluded
            .chain(&mut report.failures)
            .for_each(|failure| redaction.failure(failure));
        report.stopped = cx.stop.reason();
        let interrupted = matches!(
            report.stopped,
            Some(StopReason::Signal(_) | StopReason::Timeout)
        );
        report.ending = if panicked {
            Ending::Panicked
        } else if interrupted {
            Ending::Interrupted
        } else if !report.failures.is_empty() || report.stopped.is_some() {
            Ending::Failed
        } else if mode == Mode::Plan {
            Ending::Planned
        } else if !report.excluded.is_empty() {
            Ending::Partial
        } else {
            Ending::Done
        };
        cx.emit(Event::RunFinished {
            ending: report.ending,
            steps_done: cx.emitter.steps_done(),
            excluded: report
                .excluded
                .iter()
                .map(|(host, _)| outcome.roster.name(*host).to_owned())
                .collect(),
            duration_ms: cx.emitter.elapsed_ms(),
        });
        report
    }
}

/// Stops the run gracefully when `timeout` expires, and emits [`Event::Stopping`] when the run
/// begins to stop for any reason. The future resolves only if steps are still running two minutes
/// after the timeout.
async fn expire<D: Domain>(timeout: Option<Duration>, cx: &Context<D>) {
    let announce = async {
        cx.stop.stopping().await;
        if let Some(reason) = cx.stop.reason() {
            let reason = match reason {
                StopReason::Failed => "failed".to_owned(),
                StopReason::Signal(number) => format!("signal {number}"),
                StopReason::Timeout => "timeout".to_owned(),
                StopReason::LockLost => "lock lost".to_owned(),
            };
            cx.emit(Event::Stopping { reason });
        }
        std::future::pending::<()>().await;
    };
    let deadline = async {
        let Some(timeout) = timeout else {
            return std::future::pending().await;
        };
        tokio::time::sleep(timeout).await;
        cx.stop.gracefully(StopReason::Timeout);
        tokio::time::sleep(GRACE).await;
    };
    tokio::select! {
        () = announce => {}
        () = deadline => {}
    }
}

/// Grace period for running steps after `--timeout` has expired.
const GRACE: Duration = Duration::from_secs(120);
