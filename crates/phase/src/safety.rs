//! The safety check. The manager applies it to every step, during planning and again before
//! execution. Phases cannot bypass it.
//!
//! The [`Domain`] supplies the rules. They consider only a step's target, effects, disruption, losses
//! and prediction, not the phase that it belongs to.
//!
//! Before a step runs, `Domain::hazard` gets fresh facts of its witnesses. Steps with witnesses run
//! one at a time. `Domain::check_transition` compares a host's facts before a step with the
//! predicted facts, and then with the observed ones.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream;

use crate::context::Context;
use crate::domain::Domain;
use crate::erased::{AnyPhase, AnyStep};
use crate::failure::Failure;
use crate::hosts::{HostState, Hosts, States};
use crate::limits::Limits;
use crate::roster::{HostId, Roster};
use crate::step::{Disruption, Target};
use crate::wait::{Polled, Polling};

/// Time to wait for a hazard to clear before the step is refused. After a leader election, members
/// are briefly reported as down.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(90);

/// Timeout for a witness to respond, after which it counts as down.
const WITNESS_TIMEOUT: Duration = Duration::from_secs(30);

/// The id of a refusal that has no check of its own.
pub(crate) const SAFETY_RULE: &str = "safety-rule";

/// Why a step must not run, or a run must not continue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hazard {
    /// The reason, as a phrase.
    pub reason: String,
    /// A safe next step for the user.
    pub hint: String,
    /// The id of the check, for programs. A hazard is never skipped.
    pub id: &'static str,
}

impl Hazard {
    pub fn new(reason: impl Into<String>, hint: impl Into<String>) -> Self {
        Self {
            reason: reason.into(),
            hint: hint.into(),
            id: SAFETY_RULE,
        }
    }

    #[must_use]
    pub fn with_id(self, id: &'static str) -> Self {
        Self { id, ..self }
    }

    fn failure(self, message: String) -> Failure {
        Failure::new(message)
            .with_id(self.id)
            .hint(self.hint)
            .stopping_run()
    }

    /// Converts the hazard into the failure of a step that was refused before it started.
    pub(crate) fn refusal(self, step: &AnyStep, roster: &Roster) -> Failure {
        let message = format!("refusing to {}: {}", step.change.what, self.reason);
        let failure = self.failure(message);
        match step.target {
            Target::Host => failure.on_host(roster.name(step.host)),
            Target::Node(_) | Target::Cluster => failure,
        }
    }

    /// Converts the hazard into a failure that reports the state of a host.
    pub(crate) fn damage(self, host: &str) -> Failure {
        let message = self.reason.clone();
        self.failure(message).on_host(host)
    }
}

/// The result of the safety check. `Ok` permits the step and contains the outage that it causes, if
/// any. `Err` contains the hazard that blocks it.
pub type Verdict = Result<Option<String>, Hazard>;

/// Checks a step against the initial facts (`start`) and the facts of its `witnesses`. Pure.
pub(crate) fn judge<D: Domain>(step: &AnyStep, start: &Hosts<D>, witnesses: &Hosts<D>) -> Verdict {
    if step.disruption == Disruption::Destroy && step.losses.is_empty() {
        return Err(Hazard::new(
            "the step does not declare what it destroys",
            "this is a bug in launchpad; please report it",
        ));
    }
    D::hazard(step, start, witnesses)
}

/// Checks the preconditions of a step on its host. Pure.
pub(crate) fn check_host<D: Domain>(
    step: &AnyStep,
    before: &Hosts<D>,
    predicted: &Hosts<D>,
) -> Result<(), Hazard> {
    let after = predicted.facts_of(step.host);
    after.map_or(Ok(()), |after| D::check_host(step, before, after))
}

/// Checks the predicted effect of a step on every host that it changes. Pure.
pub(crate) fn judge_prediction<D: Domain>(
    phase: &dyn AnyPhase<D>,
    step: &AnyStep,
    start: &Hosts<D>,
    before: &Hosts<D>,
    predicted: &Hosts<D>,
) -> Result<(), Hazard> {
    before.changed_in(predicted).into_iter().try_for_each(|id| {
        let (before, after) = (&before[id].facts, &predicted[id].facts);
        if phase.changes().is_none() && before != after {
            return Err(Hazard::new(
                "the step changes facts, and its phase does not declare which",
                "this is a bug in launchpad; please report it",
            ));
        }
        D::check_transition(Some(step), start, before, after)
    })
}

/// Returns the witnesses of a step, taking their facts from `hosts` and falling back to `others`.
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

/// Checks a step against fresh facts of its witnesses, waiting for transient hazards to clear.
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
    let waited = cx.wait_until(step.host, what, Polling::until(SETTLE_TIMEOUT), || async {
        let fresh = refresh(cx, witnesses).await;
        if fresh.is_empty() {
            return Ok(Polled::NotYet("no host reports its health".to_owned()));
        }
        let Err(hazard) = judge(step, start, &fresh) else {
            return Ok(Polled::Done(()));
        };
        let reason = hazard.reason.clone();
        *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(hazard);
        Ok(Polled::NotYet(reason))
    });
    let waited = waited.await;
    let last = last.into_inner().unwrap_or_else(PoisonError::into_inner);
    waited.map_err(|timeout| {
        let hint = "check the connections to the hosts, then run again";
        refuse(last.unwrap_or_else(|| Hazard::new(timeout.message, hint)))
    })
}

/// Refreshes the facts of the witnesses, omitting those that do not respond.
async fn refresh<D: Domain>(cx: &Context<D>, witnesses: &Hosts<D>) -> Hosts<D> {
    let read = |id: HostId| async move {
        let mut facts = witnesses[id].facts.clone();
        let observed = D::observe(cx, id, D::HEALTH, &mut facts);
        let answered = matches!(
            tokio::time::timeout(WITNESS_TIMEOUT, observed).await,
            Ok(Ok(()))
        );
        answered.then(|| (id, Arc::new(HostState::observed(facts))))
    };
    let reads: Vec<_> = witnesses.ids().map(read).collect();
    let answers: Vec<_> = stream::iter(reads).buffered(Limits::GATHER).collect().await;
    witnesses.with_states(answers.into_iter().flatten().collect())
}
