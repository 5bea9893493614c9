//! The loop of a run: discover, check, plan, approve, execute.
//!
//! All passes share one lock, deadline and event stream. Another pass follows if another run ended
//! before the lock was acquired, after a preliminary plan, for the next hop, and for the next
//! [`Stage`] of the command.
//!
//! `Manager::veto` precedes the checks: on hosts that run MKE 4, they would give wrong advice.
//! `Manager::repair` selects a preliminary plan, such as starting stopped engines, and orders
//! replacements before restarts. All hops (`Domain::route`) are planned in advance, and must stay
//! within that plan. A next stage, as in `recover`, has its own hosts, phases and approval.

use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;

use super::{Manager, Mode, Options, Outcome};
use crate::context::Context;
use crate::course::Course;
use crate::domain::Domain;
use crate::event::Event;
use crate::failure::Failure;
use crate::hosts::Hosts;
use crate::lock::{LockRecord, RunLock};
use crate::permission::is_unchanged;
use crate::plan::PlanReport;
use crate::roster::Roster;
use crate::walk::{Rules, walk};
use crate::warning::{Warning, refusal};

/// Maximum number of preliminary plans in one stage.
const MAX_FIRST_PLANS: usize = 3;

/// A later part of a command, with its own configuration, phases and plan.
pub struct Stage<D: Domain> {
    pub run: Arc<D::Run>,
    pub roster: Roster,
    pub manager: Manager<D>,
}

/// Decides how a command continues.
#[async_trait]
pub trait NextStage<D: Domain>: Send + Sync {
    /// Returns the stage that follows a successful one, if any. Must not change hosts.
    async fn next(&self, cx: &Context<D>, hosts: &Hosts<D>) -> Result<Option<Stage<D>>, Failure>;
}

/// What the earlier passes of a stage have done.
struct Progress<D: Domain> {
    /// The number of completed hops.
    hops: usize,
    first_plans: Vec<PlanReport>,
    /// The facts at the end of the last executed plan.
    hosts: Option<Hosts<D>>,
}

impl<D: Domain> Progress<D> {
    const NONE: Self = Self {
        hops: 0,
        first_plans: Vec::new(),
        hosts: None,
    };
}

enum Next<D: Domain> {
    Pass,
    Stage(Stage<D>),
}

impl<D: Domain> Manager<D> {
    pub(super) async fn run_stages(
        &self,
        mut cx: Context<D>,
        options: &Options,
        lock: &RunLock<'_>,
        outcome: &mut Outcome<D>,
    ) {
        let (mut later, mut progress) = (None, Progress::NONE);
        loop {
            let manager = later.as_ref().unwrap_or(self);
            let Some(next) = manager
                .pass(&cx, options, lock, &mut progress, outcome)
                .await
            else {
                break;
            };
            // Notes, such as those of logins, do not survive the next discovery.
            self.close(&cx, outcome).await;
            if let Next::Stage(stage) = next {
                let phases = stage.manager.phases(&stage.run);
                cx.emit(Event::StageStarted { phases });
                outcome.left_out.clear();
                outcome.is_later_stage = true;
                outcome.roster = stage.roster.clone();
                (cx.run, cx.roster) = (stage.run, stage.roster);
                (later, progress) = (Some(stage.manager), Progress::NONE);
            }
        }
        if options.mode == Mode::Run && outcome.may_continue(&cx) {
            let (cx, hosts) = (outcome.context(&cx), outcome.report.hosts.clone());
            self.attempt(&cx, D::finish(&cx, &hosts), outcome).await;
        }
    }

    /// Makes and executes one plan. Returns `None` if the run ends.
    async fn pass(
        &self,
        cx: &Context<D>,
        options: &Options,
        lock: &RunLock<'_>,
        progress: &mut Progress<D>,
        outcome: &mut Outcome<D>,
    ) -> Option<Next<D>> {
        // The warnings of executed steps, and of waiting for the lock, do not belong to the next plan.
        cx.emitter.take_warnings();
        self.discover(cx, options, progress.hops, outcome).await;
        if options.mode == Mode::Observe || !outcome.may_continue(cx) {
            return None;
        }
        let hosts = &outcome.report.hosts;
        let cx = &cx.with_run(&hosts.run);
        let course = self.course(hosts).after(&progress.first_plans, &cx.roster);
        let damage = progress
            .hosts
            .as_ref()
            .and_then(|before| damage(cx, before, hosts));
        if let Some(failure) = damage.or_else(|| stalled(cx, &course, &progress.first_plans)) {
            self.refuse(cx, outcome, failure);
            return None;
        }
        let plan = match progress.hops {
            0 => self.approve(cx, options, &course, outcome).await?,
            hop => self.approve_hop(cx, options, &course, hop, outcome).await?,
        };
        if outcome.report.plan.has_changes() {
            let waiting = |by: &LockRecord| {
                let message = format!(
                    "`{}` has been running `launchpad {}` on this cluster since {}: waiting for \
                     its next heartbeat",
                    by.owner, by.command, by.started_at
                );
                cx.warn(None, message, None);
            };
            let taken = lock.take(options.break_lock, &cx.stop, waiting).await;
            if !taken
                .map_err(|failure| self.refuse(cx, outcome, failure))
                .ok()?
            {
                // Another run has finished since discovery.
                outcome.report.excluded.clear();
                return Some(Next::Pass);
            }
        }
        let hops = &outcome.report.plan.hops;
        if let Some(title) = hops
            .get(progress.hops)
            .filter(|_| !outcome.report.plan.steps.is_empty())
        {
            progress.hops += 1;
            cx.emit(Event::HopStarted {
                hop: progress.hops,
                hops: hops.len(),
                title: title.clone(),
                plan: plan.clone(),
            });
        }
        if !plan.steps.is_empty() {
            execute(cx, options, &course, &plan, outcome).await;
        }
        self.next(cx, plan, progress, outcome).await
    }

    /// Returns what follows an executed plan.
    async fn next(
        &self,
        cx: &Context<D>,
        plan: PlanReport,
        progress: &mut Progress<D>,
        outcome: &mut Outcome<D>,
    ) -> Option<Next<D>> {
        if !outcome.may_continue(cx) {
            return None;
        }
        let hosts = progress.hosts.insert(outcome.report.hosts.clone());
        if plan.plan_again.is_some() {
            progress.first_plans.push(plan);
            return Some(Next::Pass);
        }
        if (1..outcome.report.plan.hops.len()).contains(&progress.hops) {
            return self.has_all_hosts(cx, outcome).then_some(Next::Pass);
        }
        let next = self
            .next
            .as_ref()
            .filter(|_| outcome.report.excluded.is_empty())?;
        let stage = self.attempt(cx, next.next(cx, hosts), outcome).await?;
        stage.map(Next::Stage)
    }

    /// Computes and emits a plan. If it is safe, feasible and confirmed, returns its first hop.
    async fn approve(
        &self,
        cx: &Context<D>,
        options: &Options,
        course: &Course<'_, D>,
        outcome: &mut Outcome<D>,
    ) -> Option<PlanReport> {
        let folded = self.plan_route(cx, options, course, outcome).await?;
        let (mut plan, hosts) = (folded.plan, outcome.report.hosts.clone());
        plan.cluster.clone_from(&options.cluster);
        plan.skipped_checks = D::skipped_checks(&cx.run);
        let mut blocked = folded.blocked;
        if blocked.is_empty() && outcome.may_continue(cx) && !plan.steps.is_empty() {
            blocked.extend(self.check_needs(cx, &hosts, &mut plan).await.err());
        }
        plan.warnings = warnings(cx, options, outcome);
        // A later stage completes what the first has begun, such as a recovery.
        let is_strict = options.fail_on_warning && !outcome.is_later_stage;
        if is_strict && blocked.is_empty() && outcome.may_continue(cx) {
            blocked.extend(refusal(&plan, &D::accepted_warnings(&cx.run)));
        }
        cx.emit(Event::Planned { plan: plan.clone() });
        let previous = std::mem::replace(&mut outcome.report.plan, plan.clone());
        // A previous plan that was not executed was approved, and then had to wait for the lock.
        let is_approved = !outcome.is_executed && is_unchanged(&previous, &plan);
        if std::mem::take(&mut outcome.is_executed) {
            outcome.report.earlier_plans.push(previous);
        }
        for failure in blocked {
            self.refuse(cx, outcome, failure);
        }
        if let Some(consent) = &options.consent
            && options.mode == Mode::Run
            && outcome.may_continue(cx)
            && !plan.steps.is_empty()
            && !is_approved
        {
            let phases = self.phases(&cx.run);
            self.attempt(cx, consent.ask(&plan, &phases), outcome)
                .await?;
        }
        (options.mode == Mode::Run && outcome.may_continue(cx)).then(|| {
            match plan.hops.is_empty() {
                true => plan,
                false => plan.of_hop(1),
            }
        })
    }

    /// Calls [`Domain::check_needs`], unless the run stops first.
    async fn check_needs(
        &self,
        cx: &Context<D>,
        hosts: &Hosts<D>,
        plan: &mut PlanReport,
    ) -> Result<(), Failure> {
        let cx = self.checking(cx);
        tokio::select! {
            biased;
            () = cx.stop.stopping() => Ok(()),
            checked = D::check_needs(&cx, hosts, plan) => checked.map_err(|failure| failure.in_phase(cx.phase)),
        }
    }

    /// Returns the context in which a plan is checked.
    pub(super) fn checking(&self, cx: &Context<D>) -> Context<D> {
        Context {
            phase: self.checks.first().map_or("", |check| check.id()),
            ..cx.clone()
        }
    }

    /// Awaits work that may be cancelled. Returns `None` if it fails, or as soon as the run is asked to stop.
    pub(super) async fn attempt<T>(
        &self,
        cx: &Context<D>,
        work: impl Future<Output = Result<T, Failure>>,
        outcome: &mut Outcome<D>,
    ) -> Option<T> {
        tokio::select! {
            biased;
            () = cx.stop.stopping() => None,
            result = work => result.map_err(|failure| self.refuse(cx, outcome, failure)).ok(),
        }
    }
}

/// Returns the distinct warnings of the next plan. Those of the previous plan still hold, unless
/// they come from a check, which has run again.
fn warnings<D: Domain>(cx: &Context<D>, options: &Options, outcome: &Outcome<D>) -> Vec<Warning> {
    let report = &outcome.report;
    let excluded = report.excluded.iter().map(|(host, failure)| Warning {
        host: Some(cx.roster.name(*host).to_owned()),
        message: format!("the plan omits this host: {}", failure.message),
        hint: failure.hint.clone(),
        id: Some(D::HOST_LOST.to_owned()),
    });
    let previous = report.plan.warnings.iter();
    let previous = previous.filter(|warning| !outcome.warned.contains(&warning.key()));
    let earlier = options.warnings.iter().chain(previous);
    let all = earlier.cloned().chain(excluded);
    let mut seen = BTreeSet::new();
    all.chain(cx.emitter.take_warnings())
        .filter(|warning| seen.insert(warning.clone()))
        .collect()
}

async fn execute<D: Domain>(
    cx: &Context<D>,
    options: &Options,
    course: &Course<'_, D>,
    shown: &PlanReport,
    outcome: &mut Outcome<D>,
) {
    outcome.is_executed = true;
    let report = &mut outcome.report;
    let rules = Rules {
        shown,
        budget: options
            .allow_unreachable
            .saturating_sub(report.excluded.len()),
        clean_up: options.clean_up,
    };
    let walked = walk(cx, course, &rules, report.hosts.clone()).await;
    report.hosts = walked.hosts;
    report.failures.extend(walked.failures);
    report.excluded.extend(walked.excluded);
}

/// Returns a failure if `course` is a preliminary plan, and the `earlier` ones have not helped.
fn stalled<D: Domain>(
    cx: &Context<D>,
    course: &Course<'_, D>,
    earlier: &[PlanReport],
) -> Option<Failure> {
    let reason = &course.first()?.reason;
    let is_repeated = earlier
        .iter()
        .any(|plan| plan.plan_again.as_ref() == Some(reason));
    (is_repeated || earlier.len() == MAX_FIRST_PLANS).then(|| {
        Failure::new(format!("cannot make the second plan: {reason}")).hint(format!(
            "run `{}` to see what is left",
            D::plan_command(&cx.run)
        ))
    })
}

/// Returns a failure if a host has lost something between two discoveries.
fn damage<D: Domain>(cx: &Context<D>, before: &Hosts<D>, now: &Hosts<D>) -> Option<Failure> {
    now.facts().find_map(|(id, facts)| {
        let checked = D::check_transition(None, before, before.facts_of(id)?, facts);
        Some(checked.err()?.damage(cx.roster.name(id)))
    })
}
