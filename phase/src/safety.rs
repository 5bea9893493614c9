//! The safety check. The manager applies it to every step, in the plan and again in the run; phases cannot skip it.
//!
//! The [`Domain`] supplies the rules. They judge a step by its target, its disruption, its losses and its prediction,
//! never by its phase.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream;

use crate::context::Context;
use crate::domain::Domain;
use crate::erased::AnyStep;
use crate::failure::Failure;
use crate::hosts::{HostState, Hosts, States};
use crate::limits::Limits;
use crate::roster::{HostId, Roster};
use crate::step::{Disruption, Target};
use crate::wait::{Look, Polling};

/// How long a hazard may last before the step is refused: after an election, members are reported as down for a while.
const SETTLE: Duration = Duration::from_secs(90);

/// A witness that does not answer within this time counts as down.
const ANSWER: Duration = Duration::from_secs(30);

/// Why a step must not run, or a run must not continue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hazard {
    /// The reason, as a phrase.
    pub reason: String,
    /// A next step that is safe.
    pub hint: String,
}

impl Hazard {
    /// Returns a hazard.
    pub fn new(reason: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            hint: hint.into(),
        }
    }

    /// Returns the failure of a step that has not started.
    pub(crate) fn refusal(self, step: &AnyStep, roster: &Roster) -> Failure {
        let message = format!("refusing to {}: {}", step.change.what, self.reason);
        let failure = Failure::new(message).hint(self.hint).stopping_run();
        match step.target {
            Target::Host => failure.on_host(roster.name(step.host)),
            Target::Node(_) | Target::Cluster => failure,
        }
    }

    /// Returns the failure for damage that was found on a host.
    pub(crate) fn damage(self, host: &str) -> Failure {
        let failure = Failure::new(self.reason).hint(self.hint);
        failure.on_host(host).stopping_run()
    }
}

/// The result of the check: the outage that a permitted step causes, if any, or why the step must not run.
pub type Verdict = Result<Option<String>, Hazard>;

/// Judges a step, given the facts at the `start` of the run and those of its `witnesses`. Pure.
pub(crate) fn judge<D: Domain>(step: &AnyStep, start: &Hosts<D>, witnesses: &Hosts<D>) -> Verdict {
    if step.disruption == Disruption::Destroy && step.losses.is_empty() {
        return Err(Hazard::new(
            "the step does not declare what it destroys",
            "this is a bug in launchpad; please report it",
        ));
    }
    D::hazard(step, start, witnesses)
}

/// Judges what a step is predicted to do to the hosts that it changes. Pure.
pub(crate) fn judge_prediction<D: Domain>(
    step: &AnyStep,
    start: &Hosts<D>,
    before: &Hosts<D>,
    predicted: &Hosts<D>,
) -> Result<(), Hazard> {
    before.changed_in(predicted).into_iter().try_for_each(|id| {
        let (before, after) = (&before[id].facts, &predicted[id].facts);
        D::check_transition(Some(step), start, before, after)
    })
}

/// Returns the witnesses of a step with their facts: from `hosts`, or else from `others`.
pub(crate) fn witnesses<D: Domain>(
    step: &AnyStep,
    hosts: &Hosts<D>,
    others: &States<D>,
) -> Hosts<D> {
    let state = |id| {
        let state = hosts.states.get(&id).or_else(|| others.get(&id))?;
        Some((id, Arc::clone(state)))
    };
    let ids = D::witnesses(step, hosts);
    hosts.with_states(ids.into_iter().filter_map(state).collect())
}

/// Judges a step with fresh facts of its witnesses, and waits for a hazard to pass.
pub(crate) async fn confirm<D: Domain>(
    cx: &Context<D>,
    step: &AnyStep,
    start: &Hosts<D>,
    witnesses: &Hosts<D>,
) -> Result<(), Failure> {
    let refuse = |hazard: Hazard| hazard.refusal(step, &cx.roster);
    if witnesses.is_empty() {
        return judge(step, start, witnesses).map(drop).map_err(refuse);
    }
    let last = Mutex::new(None);
    let what = "the cluster to tolerate the step";
    let waited = cx.wait_until(step.host, what, Polling::until(SETTLE), || async {
        let fresh = refresh(cx, witnesses).await;
        if fresh.is_empty() {
            return Ok(Look::NotYet("no host reports its health".to_owned()));
        }
        let Err(hazard) = judge(step, start, &fresh) else {
            return Ok(Look::Done(()));
        };
        let reason = hazard.reason.clone();
        *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(hazard);
        Ok(Look::NotYet(reason))
    });
    let waited = waited.await;
    let last = last.into_inner().unwrap_or_else(PoisonError::into_inner);
    waited.map_err(|timeout| last.map_or(timeout, refuse))
}

/// Reads the facts of the witnesses again, and leaves out those that do not answer.
async fn refresh<D: Domain>(cx: &Context<D>, witnesses: &Hosts<D>) -> Hosts<D> {
    let read = |id: HostId| async move {
        let mut facts = witnesses[id].facts.clone();
        let observed = D::observe(cx, id, D::HEALTH, &mut facts);
        let answered = matches!(tokio::time::timeout(ANSWER, observed).await, Ok(Ok(())));
        answered.then(|| (id, Arc::new(HostState::observed(facts))))
    };
    let reads: Vec<_> = witnesses.ids().map(read).collect();
    let answers: Vec<_> = stream::iter(reads).buffered(Limits::LOOK).collect().await;
    witnesses.with_states(answers.into_iter().flatten().collect())
}
