//! Discovery: gathers and validates the facts of all hosts.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::Instant;

use super::{Manager, Mode, Options, Outcome, route};
use crate::context::Context;
use crate::course::Course;
use crate::domain::Domain;
use crate::enforcement::{ChangedHosts, Verdict, verdict};
use crate::event::{Event, millis};
use crate::failure::Failure;
use crate::fold::{Folded, fold_to_end};
use crate::hosts::Hosts;
use crate::phases::{Blocks, Observe, Severity};
use crate::plan::PlanReport;
use crate::roster::HostId;
use crate::warning::Warning;

/// Selects the phases that gather facts.
pub(super) enum Source<'a, D: Domain> {
    All,
    /// All phases except the lookups.
    Hosts,
    /// The lookups, which complete these facts.
    Lookups(&'a Hosts<D>),
    /// The probes of a plan, which complete these facts.
    Probes(&'a Hosts<D>, &'a [Box<dyn Observe<D>>]),
}

impl<D: Domain> Manager<D> {
    /// Gathers and validates the facts of all hosts that have not been excluded. If the run has
    /// hops, `hop` is the index of the next one.
    pub(super) async fn discover(
        &self,
        cx: &Context<D>,
        options: &Options,
        hop: usize,
        outcome: &mut Outcome<D>,
    ) {
        let (run, source) = match hop {
            0 if D::has_route(&cx.run) => (&cx.run, Source::Hosts),
            0 => (&cx.run, Source::All),
            _ => (&outcome.route[hop].run, Source::All),
        };
        let cx = &cx.with_run(run);
        let facts = self.observe_all(cx, options, &source, outcome).await;
        outcome.report.hosts = Hosts::new(Arc::clone(&cx.run), facts);
        if let Some(finding) = (self.veto)(&outcome.report.hosts) {
            let failure = finding.into_failure(&cx.roster);
            if options.mode == Mode::Observe {
                warn_once(cx, outcome, failure);
            } else {
                self.enforce(cx, outcome, failure);
            }
        }
        if matches!(source, Source::Hosts) && outcome.may_continue(cx) {
            self.enter_route(cx, options, outcome).await;
        }
        let has_hops = outcome.route.len() > 1;
        if options.mode == Mode::Observe
            || !outcome.may_continue(cx)
            || has_hops && !self.has_all_hosts(cx, outcome)
        {
            return;
        }
        let hosts = outcome.report.hosts.clone();
        D::examine(cx, &hosts).await;
        let hop = has_hops.then(|| route::name(&outcome.route, hop));
        self.check(cx, &hosts, hop.as_deref(), outcome);
    }

    /// Computes the hops, and completes the facts with the lookups of the first one.
    async fn enter_route(&self, cx: &Context<D>, options: &Options, outcome: &mut Outcome<D>) {
        outcome.route = D::route(&outcome.report.hosts).unwrap_or_else(|findings| {
            for finding in findings {
                self.refuse(cx, outcome, finding.into_failure(&cx.roster));
            }
            Vec::new()
        });
        if !outcome.may_continue(cx) {
            return;
        }
        let cx = cx.with_run(outcome.route.first().map_or(&cx.run, |hop| &hop.run));
        let known = outcome.report.hosts.clone();
        let source = Source::Lookups(&known);
        let facts = self.observe_all(&cx, options, &source, outcome).await;
        outcome.report.hosts = Hosts::new(cx.run, facts);
    }

    /// Plans `course`, and returns the plan with the facts that it predicts. If its preconditions
    /// require more facts, adds them to `hosts` and plans again. Returns `None` if that fails.
    pub(super) async fn plan(
        &self,
        cx: &Context<D>,
        options: &Options,
        course: &Course<'_, D>,
        hosts: &mut Hosts<D>,
        outcome: &mut Outcome<D>,
    ) -> Option<(Folded, Hosts<D>)> {
        let (mut folded, mut end) = fold_to_end(course, &cx.roster, hosts);
        let failures = outcome.report.failures.len();
        self.enforce_pending(cx, &folded.plan, outcome);
        if outcome.report.failures.len() > failures {
            return None;
        }
        let mut probes = D::probes(hosts, &folded.plan, &end);
        probes.retain(|probe| {
            hosts
                .facts()
                .any(|(id, facts)| probe.is_needed(&hosts.run, id, facts))
        });
        if !probes.is_empty() {
            let (cx, source) = (cx.with_run(&hosts.run), Source::Probes(hosts, &probes));
            let facts = self.observe_all(&cx, options, &source, outcome).await;
            *hosts = Hosts::new(Arc::clone(&cx.run), facts);
            if !outcome.may_continue(&cx) {
                return None;
            }
            (folded, end) = fold_to_end(course, &cx.roster, hosts);
        }
        for failure in std::mem::take(&mut folded.waived) {
            warn_once(cx, outcome, failure);
        }
        Some((folded, end))
    }

    /// Runs all checks. `hop` names the hop that they are for, if there are several.
    pub(super) fn check(
        &self,
        cx: &Context<D>,
        hosts: &Hosts<D>,
        hop: Option<&str>,
        outcome: &mut Outcome<D>,
    ) {
        for check in &self.checks {
            let started = Instant::now();
            cx.emit(Event::PhaseStarted {
                phase: check.id().to_owned(),
            });
            let mut ok = true;
            for finding in check.check(hosts) {
                let (severity, blocks) = (finding.severity, finding.blocks);
                let mut failure = finding.into_failure(&cx.roster).in_phase(check.id());
                if severity == Severity::Warning {
                    warn_once(cx, outcome, failure);
                    continue;
                }
                if let Some(hop) = hop {
                    failure.message = format!("{hop}: {}", failure.message);
                }
                match blocks {
                    Blocks::Run => ok &= self.enforce(cx, outcome, failure),
                    Blocks::Changes | Blocks::HostChanges => {
                        outcome.pending.push((blocks, failure))
                    }
                }
            }
            let duration_ms = millis(started.elapsed());
            cx.emit(Event::PhaseFinished {
                phase: check.id().to_owned(),
                ok,
                duration_ms,
            });
        }
        // No plan follows, so report everything that may block the next attempt.
        if !outcome.report.failures.is_empty() {
            for (_, failure) in std::mem::take(&mut outcome.pending) {
                self.enforce(cx, outcome, failure);
            }
        }
    }

    /// Refuses a plan that depends on a failed check, and warns about the other failed checks.
    fn enforce_pending(&self, cx: &Context<D>, plan: &PlanReport, outcome: &mut Outcome<D>) {
        if outcome.pending.is_empty() {
            return;
        }
        let changed = ChangedHosts::of(plan);
        for (blocks, failure) in std::mem::take(&mut outcome.pending) {
            if changed.depend_on(blocks, failure.host.as_deref()) {
                self.enforce(cx, outcome, failure);
            } else {
                warn_once(cx, outcome, failure);
            }
        }
    }

    /// Refuses the run, unless the user has skipped the check. Returns whether it is skipped.
    fn enforce(&self, cx: &Context<D>, outcome: &mut Outcome<D>, failure: Failure) -> bool {
        match verdict::<D>(&cx.run, failure) {
            Verdict::Stop(failure) => {
                self.refuse(cx, outcome, failure);
                false
            }
            Verdict::Warn(failure) => {
                warn_once(cx, outcome, failure);
                true
            }
        }
    }

    pub(super) async fn observe_all(
        &self,
        cx: &Context<D>,
        options: &Options,
        source: &Source<'_, D>,
        outcome: &mut Outcome<D>,
    ) -> BTreeMap<HostId, D::Facts> {
        let started = Instant::now();
        let own = self.observe.iter().map(|phase| &**phase);
        let phases: Vec<_> = match source {
            Source::All => own.collect(),
            Source::Hosts => own.filter(|phase| !phase.is_lookup()).collect(),
            Source::Lookups(_) => own.filter(|phase| phase.is_lookup()).collect(),
            Source::Probes(_, probes) => probes.iter().map(|phase| &**phase).collect(),
        };
        for phase in &phases {
            cx.emit(Event::PhaseStarted {
                phase: phase.id().to_owned(),
            });
        }
        let known = |host| match source {
            Source::All | Source::Hosts => Some(D::Facts::default()),
            Source::Lookups(known) | Source::Probes(known, _) => known.facts_of(host).cloned(),
        };
        let excluded = &outcome.report.excluded;
        let mut running: FuturesUnordered<_> = cx
            .roster
            .ids()
            .filter(|host| excluded.iter().all(|(other, _)| other != host))
            .filter(|host| !outcome.left_out.contains(host))
            .filter_map(|host| Some(observe_one(cx, &phases, host, known(host)?)))
            .collect();
        let mut failed: BTreeMap<HostId, Failure> = BTreeMap::new();
        let mut facts = BTreeMap::new();
        while let Some((host, seen)) = running.next().await {
            match seen {
                Ok(Some(seen)) => drop(facts.insert(host, seen)),
                Ok(None) => {}
                Err(failure) => drop(failed.insert(host, failure)),
            }
        }
        let already_excluded = excluded.len();
        drop(running);
        for finding in D::cautions(&cx.run, &facts) {
            warn_once(cx, outcome, finding.into_failure(&cx.roster));
        }
        let mut budget = match options.mode {
            // A plan for the remaining hosts is still useful.
            Mode::Plan => usize::MAX,
            Mode::Observe | Mode::Run => options.allow_unreachable.saturating_sub(already_excluded),
        };
        let required = || {
            failed
                .iter()
                .filter(|(it, _)| !D::is_optional(&cx.run, **it))
        };
        let needed = already_excluded + required().count();
        let has_way_around = options.mode == Mode::Run
            && required().all(|(it, why)| why.unreachable && D::may_be_excluded(&cx.run, *it));
        for (host, mut failure) in failed {
            let name = cx.roster.name(host);
            if D::is_optional(&cx.run, host) {
                let cause = failure.causes.last().unwrap_or(&failure.message);
                let message = format!("the host is skipped: {cause}");
                cx.warn_of(D::HOST_LOST, Some(host), message, None);
                outcome.left_out.insert(host);
            } else if budget > 0 && D::may_be_excluded(&cx.run, host) {
                budget -= 1;
                cx.emit(Event::Excluded {
                    host: name.to_owned(),
                    failure: failure.clone(),
                });
                outcome.report.excluded.push((host, failure));
            } else {
                if has_way_around {
                    let way = format!(
                        "continue without it, pass `--allow-unreachable {needed}`; a rollout then needs \
                         a `--concurrency` of at least {}",
                        needed + 1
                    );
                    failure.hint = Some(match failure.hint {
                        Some(hint) => format!("{hint}. To {way}"),
                        None => format!("to {way}"),
                    });
                }
                cx.emit(Event::Failed {
                    failure: failure.clone(),
                });
                outcome.report.failures.push(failure);
            }
        }
        let ok = outcome.may_continue(cx);
        let duration_ms = millis(started.elapsed());
        for phase in &phases {
            cx.emit(Event::PhaseFinished {
                phase: phase.id().to_owned(),
                ok,
                duration_ms,
            });
        }
        facts
    }
}

/// Checks run again in each pass of a run. Each plan lists their warnings, but the log only once.
fn warn_once<D: Domain>(cx: &Context<D>, outcome: &mut Outcome<D>, failure: Failure) {
    let warning = Warning::from(failure);
    match outcome.warned.insert(warning.key()) {
        true => cx.emit(warning.into()),
        false => cx.emitter.repeat_warning(warning),
    }
}

async fn observe_one<D: Domain>(
    cx: &Context<D>,
    phases: &[&dyn Observe<D>],
    host: HostId,
    mut facts: D::Facts,
) -> (HostId, Result<Option<D::Facts>, Failure>) {
    for phase in phases {
        if !phase.is_needed(&cx.run, host, &facts) {
            continue;
        }
        let Some(_permits) = cx.limits.enter(phase.class(), &cx.stop).await else {
            return (host, Ok(None));
        };
        let cx = Context {
            phase: phase.id(),
            ..cx.clone()
        };
        // Observation is read-only, so it is safe to cancel at any point.
        let seen = tokio::select! {
            biased;
            () = cx.stop.interrupted() => return (host, Ok(None)),
            seen = phase.observe(&cx, host, &mut facts) => seen,
        };
        if let Err(failure) = seen {
            let failure = failure.on_host(cx.roster.name(host)).in_phase(phase.id());
            return (host, Err(failure));
        }
    }
    (host, Ok(Some(facts)))
}
