//! Executes one step: the safety check, the step itself, its postconditions, and its cleanup.

use futures_util::StreamExt;
use futures_util::future::Either;
use futures_util::stream;
use tokio::time::Instant;

use super::{EarlyExit, Walker, lock};
use crate::context::Context;
use crate::domain::{Admission, Domain};
use crate::erased::{AnyPhase, AnyStep};
use crate::event::{Event, millis};
use crate::failure::Failure;
use crate::fold::{describe, predictions, value};
use crate::hosts::Hosts;
use crate::limits::Limits;
use crate::plan::unmet_postconditions;
use crate::roster::HostId;
use crate::safety;
use crate::step::Cleanup;

/// Maximum number of attempts for a step that loses its connection.
const ATTEMPTS: u32 = 3;

impl<D: Domain> Walker<'_, D> {
    /// Executes a step if it is safe, and cleans up if it fails. `previous` is the preceding step
    /// on the same host.
    pub(super) async fn execute(
        &self,
        cx: &Context<D>,
        index: usize,
        step: &AnyStep,
        previous: Option<&AnyStep>,
        admission: &mut dyn Admission<D>,
        hosts: &mut Hosts<D>,
    ) -> Result<(), EarlyExit> {
        let phase = &*self.list[index];
        let mut predicted = hosts.clone();
        phase.predict(step, &mut predicted);
        let witnesses = safety::witnesses(step, hosts, &lock(&self.state).known);
        let check = async {
            let predicts = safety::judge_prediction(phase, step, &self.start, hosts, &predicted);
            let is_safe = predicts.and_then(|()| safety::check_host(step, hosts, &predicted));
            is_safe.map_err(|hazard| hazard.refusal(step, &cx.roster))?;
            let running = match D::runs_alone(step, &self.start) {
                true => Either::Left(self.running.write().await),
                false => Either::Right(self.running.read().await),
            };
            let turn = match witnesses.is_empty() {
                true => None,
                false => Some(self.hazardous.lock().await),
            };
            let confirmed = safety::confirm(cx, step, &self.start, &witnesses).await;
            confirmed.map(|()| (running, turn))
        };
        let may_stop = previous.is_none() && !witnesses.is_empty();
        let checked = tokio::select! {
            biased;
            () = cx.stop.stopping(), if may_stop => return Err(EarlyExit::Stopped),
            checked = check => checked,
        };
        let (mut failure, cleaned) = match checked {
            Ok(_turn) => {
                let started = self.step_started(cx, index, step, hosts, &predicted);
                let ran = async {
                    admission.before(cx, step, hosts).await?;
                    let watched = async {
                        admission.during(cx, step).await;
                        std::future::pending().await
                    };
                    tokio::select! {
                        biased;
                        result = self.run_verified(cx, phase, step, &predicted, hosts) => result,
                        never = watched => never,
                    }
                };
                let (result, cleaned) = match ran.await {
                    Ok(()) => (admission.after(cx, step, hosts).await, None),
                    failed => (failed, Some(step)),
                };
                self.step_finished(cx, index, step, started, result.is_ok());
                let Err(failure) = result else { return Ok(()) };
                (failure, cleaned)
            }
            Err(refusal) => (refusal, previous.filter(|step| restores(step))),
        };
        if let Some(step) = cleaned {
            failure = self.clean_up(cx, phase, step, hosts, failure).await;
        }
        let failure = failure.on_host(cx.roster.name(step.host));
        Err(EarlyExit::Failed(Box::new(failure)))
    }

    /// Runs a step, refreshes the facts that it changed, and compares them with the prediction.
    async fn run_verified(
        &self,
        cx: &Context<D>,
        phase: &dyn AnyPhase<D>,
        step: &AnyStep,
        predicted: &Hosts<D>,
        hosts: &mut Hosts<D>,
    ) -> Result<(), Failure> {
        let before = hosts.clone();
        let touched = before.changed_in(predicted);
        for &host in &touched {
            hosts[host].notes = predicted[host].notes.clone();
        }
        let mut result = run_step(cx, phase, step, &touched, hosts).await;
        if let (Ok(()), Some(aspect)) = (&result, phase.changes()) {
            result = refresh_facts(cx, aspect, &touched, hosts).await;
        }
        if result.is_ok() {
            result = touched.iter().try_for_each(|&host| {
                let name = cx.roster.name(host);
                let (before, seen) = (&before[host].facts, &hosts[host].facts);
                D::check_transition(Some(step), &self.start, before, seen)
                    .map_err(|hazard| hazard.damage(name))?;
                check_postconditions::<D>(before, &predicted[host].facts, seen)
                    .map_err(|failure| failure.on_host(name))
            });
        }
        result
    }

    /// Runs the declared cleanup of a step, and returns the original failure.
    async fn clean_up(
        &self,
        cx: &Context<D>,
        phase: &dyn AnyPhase<D>,
        step: &AnyStep,
        hosts: &mut Hosts<D>,
        mut failure: Failure,
    ) -> Failure {
        let is_due = restores(step) || (self.rules.clean_up && step.cleanup.is_some());
        if !is_due {
            return failure;
        }
        let ok = match phase.clean_up(cx, step, hosts).await {
            Ok(false) => return failure,
            Ok(true) => true,
            Err(error) => {
                let message = format!("cannot clean up: {error}");
                cx.warn(Some(step.host), message, None);
                // The host is still out of service, so it keeps its slot in the window.
                failure.excludes_host = false;
                false
            }
        };
        cx.emit(Event::CleanedUp {
            phase: cx.phase.to_owned(),
            host: cx.roster.name(step.host).to_owned(),
            ok,
        });
        failure
    }

    fn step_started(
        &self,
        cx: &Context<D>,
        index: usize,
        step: &AnyStep,
        before: &Hosts<D>,
        predicted: &Hosts<D>,
    ) -> Instant {
        {
            let mut tally = lock(&self.phase_states[index].tally);
            if tally.started.is_none() {
                tally.started = Some(Instant::now());
                cx.emit(Event::PhaseStarted {
                    phase: cx.phase.to_owned(),
                });
            }
        }
        let (before, after) = (value(before, step.host), value(predicted, step.host));
        let mut planned = describe(cx.phase, &cx.roster, step);
        planned.predicts = predictions(step, &before, &after);
        planned.values = step.change.recorded_edits();
        cx.emit(Event::StepStarted { step: planned });
        Instant::now()
    }

    fn step_finished(
        &self,
        cx: &Context<D>,
        index: usize,
        step: &AnyStep,
        started: Instant,
        ok: bool,
    ) {
        if ok
            && let Some(due) = lock(&self.phase_states[index].tally)
                .due
                .get_mut(&step.host)
        {
            *due = due.saturating_sub(1);
        }
        cx.emit(Event::StepFinished {
            phase: cx.phase.to_owned(),
            host: cx.roster.name(step.host).to_owned(),
            ok,
            duration_ms: millis(started.elapsed()),
        });
    }
}

fn restores(step: &AnyStep) -> bool {
    matches!(step.cleanup, Some(Cleanup::Restore(_)))
}

/// Runs a step, and retries it if the connection to a host is lost.
async fn run_step<D: Domain>(
    cx: &Context<D>,
    phase: &dyn AnyPhase<D>,
    step: &AnyStep,
    touched: &[HostId],
    hosts: &mut Hosts<D>,
) -> Result<(), Failure> {
    let mut attempt = 1;
    loop {
        let failure = match phase.run(cx, step, hosts).await {
            Err(failure) if failure.is_permanent() => return Err(failure),
            Err(failure) if failure.unreachable && phase.is_repeatable() => failure,
            result => return result,
        };
        if attempt == ATTEMPTS {
            return Err(failure);
        }
        cx.emit(Event::Retrying {
            host: cx.roster.name(step.host).to_owned(),
            what: step.change.what.clone(),
            attempt,
            delay_ms: 0,
            error: failure.to_string(),
        });
        attempt += 1;
        // Reconnect and refresh the facts, so that the retry sees any partial progress.
        if let Some(aspect) = phase.changes() {
            refresh_facts(cx, aspect, touched, hosts).await?;
        }
    }
}

/// Refreshes one aspect of the facts of the `touched` hosts.
async fn refresh_facts<D: Domain>(
    cx: &Context<D>,
    aspect: D::Aspect,
    touched: &[HostId],
    hosts: &mut Hosts<D>,
) -> Result<(), Failure> {
    let look = |host: HostId, mut facts: D::Facts| async move {
        let seen = D::observe(cx, host, aspect, &mut facts).await;
        (host, seen.map(|()| facts))
    };
    let looks: Vec<_> = touched
        .iter()
        .map(|&host| look(host, hosts[host].facts.clone()))
        .collect();
    let mut running = stream::iter(looks).buffer_unordered(Limits::GATHER);
    while let Some((host, seen)) = running.next().await {
        hosts[host].facts = seen.map_err(|failure| failure.on_host(cx.roster.name(host)))?;
    }
    Ok(())
}

/// Compares the prediction of a step with the facts observed after it.
fn check_postconditions<D: Domain>(
    before: &D::Facts,
    predicted: &D::Facts,
    seen: &D::Facts,
) -> Result<(), Failure> {
    let value = |facts: &D::Facts| serde_json::to_value(facts).unwrap_or_default();
    let unmet = unmet_postconditions(&value(before), &value(predicted), &value(seen));
    if unmet.is_empty() {
        return Ok(());
    }
    let mut failure =
        Failure::new("the step reported no error, but the host is not in the planned state");
    for (fact, expected, found) in unmet {
        failure
            .causes
            .push(format!("`{fact}`: expected {expected}, found {found}"));
    }
    Err(failure)
}
