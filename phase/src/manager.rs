//! The lifecycle of a run: gather facts, validate, plan, lock, execute, close.

mod discover;
mod route;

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
use crate::lock::{self, LockRecord, LockStore};
use crate::phases::{Check, Closing, Observe};
use crate::plan::PlanReport;
use crate::roster::{HostId, Roster};
use crate::stop::{Stop, StopReason};
use crate::walk::{Rules, walk};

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
    /// The phases that make changes, in execution order.
    pub list: Vec<Box<dyn AnyPhase<D>>>,
    /// Returns the phases that replace `list` if the cluster is damaged. Pure.
    pub repair: Box<RepairFn<D>>,
    /// The cleanup phases, which run after both success and failure.
    pub closing: Vec<Box<dyn Closing<D>>>,
}

/// The environment of a run.
pub struct Stage<'a, D: Domain> {
    /// Configuration and host handles.
    pub run: Arc<D::Run>,
    pub roster: Roster,
    /// The event emitter, shared with the observers of the host handles.
    pub emitter: Emitter,
    /// Storage for the run lock, or `None` for read-only commands.
    pub store: Option<&'a dyn LockStore>,
    pub stop: Stop,
}

/// Selects which stages of a run are executed.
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
    /// Approves a plan before it is executed. If `None`, every plan is approved.
    pub consent: Option<Arc<dyn Consent>>,
}

/// The result and final state of a run.
pub struct RunReport<D: Domain> {
    pub ending: Ending,
    /// The plan that was shown.
    pub plan: PlanReport,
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
    lock: Option<LockRecord>,
    /// Optional hosts that could not be observed.
    left_out: BTreeSet<HostId>,
    /// Validation warnings that have already been reported.
    warned: BTreeSet<(Option<HostId>, String)>,
    /// The hops, if the run has any. `report.hosts` has the configuration of the current one.
    route: Vec<Hop<D>>,
}

impl<D: Domain> Outcome<D> {
    fn new(run: Arc<D::Run>) -> Self {
        Self {
            report: RunReport {
                ending: Ending::Done,
                plan: PlanReport::default(),
                hosts: Hosts::new(run, BTreeMap::new()),
                failures: Vec::new(),
                excluded: Vec::new(),
                stopped: None,
            },
            lock: None,
            left_out: BTreeSet::new(),
            warned: BTreeSet::new(),
            route: Vec::new(),
        }
    }

    fn may_continue(&self, cx: &Context<D>) -> bool {
        self.report.failures.is_empty() && !cx.stop.is_stopping()
    }
}

impl<D: Domain> Manager<D> {
    /// Runs the phases. Failures are returned in the report.
    pub async fn run(&self, stage: Stage<'_, D>, options: &Options) -> RunReport<D> {
        let Stage {
            run,
            roster,
            emitter,
            store,
            stop,
        } = stage;
        emitter.emit(self.started(options, &roster, &run));
        let cx = Context {
            run,
            stop: stop.clone(),
            limits: options.limits.clone(),
            roster,
            phase: "",
            emitter,
        };
        let mut outcome = Outcome::new(Arc::clone(&cx.run));
        let panicked = {
            let body =
                AssertUnwindSafe(self.body(&cx, options, store, &mut outcome)).catch_unwind();
            tokio::select! {
                biased;
                () = stop.immediate() => false,
                () = expire(options.timeout, &cx) => false,
                result = body => result.is_err(),
            }
        };
        if let (Some(store), Some(record)) = (store, outcome.lock.take()) {
            // After an immediate stop or a panic, release the lock so that the next run does not
            // have to wait 60 s for it to go stale.
            let _ = tokio::time::timeout(RELEASE_TIMEOUT, store.release(&record)).await;
        }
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
        store: Option<&dyn LockStore>,
        outcome: &mut Outcome<D>,
    ) {
        self.discover(cx, options, outcome).await;
        if options.mode != Mode::Observe && outcome.may_continue(cx) {
            let course = self.course(&outcome.report.hosts);
            if self.is_approved(cx, options, &course, outcome).await {
                match store.filter(|_| outcome.report.plan.has_changes()) {
                    None => self.walk(cx, options, &course, outcome).await,
                    Some(store) => self.locked_walk(cx, options, store, course, outcome).await,
                }
            }
        }
        self.close(cx, outcome).await;
    }

    /// Computes and emits a plan. Returns whether it is non-empty, safe, feasible and confirmed.
    async fn is_approved(
        &self,
        cx: &Context<D>,
        options: &Options,
        course: &Course<'_, D>,
        outcome: &mut Outcome<D>,
    ) -> bool {
        let Some(folded) = self.plan_route(cx, options, course, outcome).await else {
            return false;
        };
        cx.emit(Event::Planned {
            plan: folded.plan.clone(),
        });
        let may_begin = folded.blocked.is_empty() && !folded.plan.steps.is_empty();
        outcome.report.plan = folded.plan;
        for failure in folded.blocked {
            self.refuse(cx, outcome, failure);
        }
        may_begin
            && self.is_feasible(cx, outcome).await
            && options.mode == Mode::Run
            && self.has_consent(cx, options, outcome).await
    }

    /// Tests what the steps of the plan need. Returns false as soon as the run is asked to stop.
    async fn is_feasible(&self, cx: &Context<D>, outcome: &mut Outcome<D>) -> bool {
        let report = &outcome.report;
        let cx = Context {
            phase: self.checks.first().map_or("", |check| check.id()),
            ..cx.with_run(&report.hosts.run)
        };
        let checked = tokio::select! {
            biased;
            () = cx.stop.stopping() => return false,
            checked = D::check_needs(&cx, &report.hosts, &report.plan) => checked,
        };
        checked
            .map_err(|failure| self.refuse(&cx, outcome, failure.in_phase(cx.phase)))
            .is_ok()
    }

    /// Requests confirmation of the plan. Returns false as soon as the run is asked to stop.
    async fn has_consent(
        &self,
        cx: &Context<D>,
        options: &Options,
        outcome: &mut Outcome<D>,
    ) -> bool {
        let Some(consent) = &options.consent else {
            return true;
        };
        let asked = tokio::select! {
            biased;
            () = cx.stop.stopping() => return false,
            asked = consent.ask(&outcome.report.plan) => asked,
        };
        match asked {
            Ok(()) => true,
            Err(failure) => {
                self.refuse(cx, outcome, failure);
                false
            }
        }
    }

    async fn locked_walk<'a>(
        &'a self,
        cx: &Context<D>,
        options: &Options,
        store: &dyn LockStore,
        mut course: Course<'a, D>,
        outcome: &mut Outcome<D>,
    ) {
        let record = LockRecord {
            run_id: options.run_id.clone(),
            owner: options.owner.clone(),
            command: options.command.clone(),
            started_at: options.started_at.clone(),
        };
        let waiting = |by: &LockRecord| {
            let message = format!(
                "`{}` runs `launchpad {}` on this cluster since {}: waiting for its next heartbeat",
                by.owner, by.command, by.started_at
            );
            cx.warn(None, message, None);
        };
        let taken = lock::take(store, &record, options.break_lock, &cx.stop, waiting).await;
        let undisturbed = match taken {
            Ok(undisturbed) => {
                outcome.lock = Some(record.clone());
                undisturbed
            }
            Err(failure) => return self.refuse(cx, outcome, failure),
        };
        let walked = async {
            if !undisturbed {
                // Another run has finished since discovery. Refresh the facts and replan.
                outcome.report.excluded.clear();
                self.discover(cx, options, outcome).await;
                if !outcome.may_continue(cx) {
                    return;
                }
                course = self.course(&outcome.report.hosts);
                if !self.is_approved(cx, options, &course, outcome).await {
                    return;
                }
            }
            self.walk(cx, options, &course, outcome).await;
        };
        let lost = {
            let mut walked = std::pin::pin!(walked);
            let keeping = lock::keep(store, &record, &cx.stop);
            tokio::select! {
                () = &mut walked => None,
                failure = keeping => {
                    // Let running steps finish. No new steps start.
                    walked.await;
                    Some(failure)
                }
            }
        };
        if let Some(failure) = lost {
            self.refuse(cx, outcome, failure);
        }
        outcome.lock = None;
        if let Err(failure) = store.release(&record).await {
            cx.warn(
                None,
                format!("cannot release the run lock: {failure}"),
                None,
            );
        }
    }

    fn refuse(&self, cx: &Context<D>, outcome: &mut Outcome<D>, failure: Failure) {
        cx.emit(Event::Failed {
            failure: failure.clone(),
        });
        outcome.report.failures.push(failure);
    }

    /// Executes the plan. If it is a preliminary plan, also computes and executes the main plan.
    async fn walk(
        &self,
        cx: &Context<D>,
        options: &Options,
        course: &Course<'_, D>,
        outcome: &mut Outcome<D>,
    ) {
        self.walk_route(cx, options, course, outcome).await;
        if course.first().is_none() || !outcome.may_continue(cx) {
            return;
        }
        let before = outcome.report.hosts.clone();
        self.discover(cx, options, outcome).await;
        if !outcome.may_continue(cx) {
            return;
        }
        let hosts = &outcome.report.hosts;
        let second = self.course(hosts).after(&outcome.report.plan, &cx.roster);
        let damage = damage(cx, &before, hosts);
        let unknown = second.first().map(|first| {
            Failure::new(format!("cannot make the second plan: {}", first.reason)).hint(format!(
                "run `{}` to see what is left",
                D::plan_command(&cx.run)
            ))
        });
        if let Some(failure) = damage.or(unknown) {
            self.refuse(cx, outcome, failure);
        } else if self.is_approved(cx, options, &second, outcome).await {
            self.walk_route(cx, options, &second, outcome).await;
        }
    }

    async fn walk_once(
        &self,
        cx: &Context<D>,
        options: &Options,
        course: &Course<'_, D>,
        shown: &PlanReport,
        outcome: &mut Outcome<D>,
    ) {
        let report = &mut outcome.report;
        let cx = &cx.with_run(&report.hosts.run);
        let used = report.excluded.len();
        let rules = Rules {
            shown,
            budget: options.allow_unreachable.saturating_sub(used),
            clean_up: options.clean_up,
        };
        let walked = walk(cx, course, &rules, report.hosts.clone()).await;
        report.hosts = walked.hosts;
        report.failures.extend(walked.failures);
        report.excluded.extend(walked.excluded);
    }

    async fn close(&self, cx: &Context<D>, outcome: &Outcome<D>) {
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
        redaction.plan(&mut report.plan);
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
                .map(|(host, _)| cx.roster.name(*host).to_owned())
                .collect(),
            duration_ms: cx.emitter.elapsed_ms(),
        });
        report
    }
}

/// Returns a failure if a host has lost something between two discoveries.
fn damage<D: Domain>(cx: &Context<D>, before: &Hosts<D>, now: &Hosts<D>) -> Option<Failure> {
    now.facts().find_map(|(id, facts)| {
        let checked = D::check_transition(None, before, before.facts_of(id)?, facts);
        Some(checked.err()?.damage(cx.roster.name(id)))
    })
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
