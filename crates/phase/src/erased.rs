//! Type erasure for phases, so that phases with different change types fit in one list.

use std::any::Any;

use async_trait::async_trait;
use sha2::{Digest, Sha256};

use crate::context::Context;
use crate::domain::Domain;
use crate::failure::Failure;
use crate::hosts::Hosts;
use crate::phases::Phase;
use crate::plan::{Edit, Plan, Prediction, RecordedEdit};
use crate::rollout::Scope;
use crate::step::Step;

/// A type-erased change.
pub struct AnyChange {
    pub(crate) what: String,
    pub(crate) value: serde_json::Value,
    pub(crate) shows: Vec<Prediction>,
    pub(crate) edits: Vec<Edit>,
    pub(crate) digest: [u8; 32],
    records_values: bool,
    inner: Box<dyn Any + Send + Sync>,
}

impl AnyChange {
    pub(crate) fn recorded_edits(&self) -> Vec<RecordedEdit> {
        let record = |edit: &Edit| match edit.recorded() {
            RecordedEdit::Set { name, .. } if !self.records_values => {
                RecordedEdit::Set { name, to: None }
            }
            recorded => recorded,
        };
        self.edits.iter().map(record).collect()
    }
}

/// A step with a type-erased change.
pub type AnyStep = Step<AnyChange>;

/// A type-erased [`Phase`]. Implemented for every phase by a blanket impl; do not implement it
/// manually.
#[async_trait]
pub trait AnyPhase<D: Domain>: Send + Sync {
    /// See [`Phase::id`].
    fn id(&self) -> &'static str;
    /// See [`Phase::title`].
    fn title(&self) -> &'static str;
    /// See [`Phase::scope`].
    fn scope(&self, run: &D::Run, cluster: &D::Cluster) -> Scope;
    /// See [`Phase::plan`].
    fn plan(&self, hosts: &Hosts<D>) -> Plan<AnyChange>;
    /// See [`Phase::predict`].
    fn predict(&self, step: &AnyStep, hosts: &mut Hosts<D>);
    /// See [`Phase::changes`].
    fn changes(&self) -> Option<D::Aspect>;
    /// See [`Phase::is_repeatable`].
    fn is_repeatable(&self) -> bool;
    /// See [`Phase::run`].
    async fn run(
        &self,
        cx: &Context<D>,
        step: &AnyStep,
        hosts: &mut Hosts<D>,
    ) -> Result<(), Failure>;
    /// See [`Phase::clean_up`].
    async fn clean_up(
        &self,
        cx: &Context<D>,
        step: &AnyStep,
        hosts: &mut Hosts<D>,
    ) -> Result<bool, Failure>;
}

/// Erases the type of a step's change.
fn erased<D: Domain, P: Phase<D>>(phase: &P, step: Step<P::Change>, hosts: &Hosts<D>) -> AnyStep {
    let values = phase.values(&step.with_change(&step.change), hosts);
    let bare = step.with_change(()).with_implied_effects();
    bare.with_change(AnyChange {
        what: step.change.to_string(),
        value: serde_json::to_value(&step.change).unwrap_or_default(),
        shows: phase.shows(&step.change),
        edits: phase.edits(&step.with_change(&step.change), hosts),
        digest: Sha256::digest(values.to_string()).into(),
        records_values: phase.records_values(),
        inner: Box::new(step.change),
    })
}

/// Downcasts the change of a step to its concrete type.
fn typed<C: 'static>(step: &AnyStep) -> Result<Step<&C>, Failure> {
    let change = step.change.inner.downcast_ref();
    let foreign = || Failure::new("a step was handed to a phase that did not plan it");
    Ok(step.with_change(change.ok_or_else(foreign)?))
}

#[async_trait]
impl<D: Domain, P: Phase<D>> AnyPhase<D> for P {
    fn id(&self) -> &'static str {
        Phase::id(self)
    }

    fn title(&self) -> &'static str {
        Phase::title(self)
    }

    fn scope(&self, run: &D::Run, cluster: &D::Cluster) -> Scope {
        Phase::scope(self, run, cluster)
    }

    fn plan(&self, hosts: &Hosts<D>) -> Plan<AnyChange> {
        match Phase::plan(self, hosts) {
            Plan::Skip(reason) => Plan::Skip(reason),
            Plan::Steps(steps) => {
                let is_allowed = |step: &Step<P::Change>| {
                    let mut disturbed = step.also.iter().chain([&step.host]);
                    self.serves_others()
                        || disturbed.all(|host| D::may_be_changed(&hosts.run, *host))
                };
                let had_steps = !steps.is_empty();
                let steps: Vec<_> = steps.into_iter().filter(is_allowed).collect();
                if had_steps && steps.is_empty() {
                    return Plan::skip("it only affects hosts that are excluded from this run");
                }
                let erase = |step| erased(self, step, hosts);
                Plan::Steps(steps.into_iter().map(erase).collect())
            }
        }
    }

    fn predict(&self, step: &AnyStep, hosts: &mut Hosts<D>) {
        if let Ok(step) = typed(step) {
            Phase::predict(self, &step, hosts);
        }
    }

    fn changes(&self) -> Option<D::Aspect> {
        Phase::changes(self)
    }

    fn is_repeatable(&self) -> bool {
        Phase::is_repeatable(self)
    }

    async fn run(
        &self,
        cx: &Context<D>,
        step: &AnyStep,
        hosts: &mut Hosts<D>,
    ) -> Result<(), Failure> {
        Phase::run(self, cx, &typed(step)?, hosts).await
    }

    async fn clean_up(
        &self,
        cx: &Context<D>,
        step: &AnyStep,
        hosts: &mut Hosts<D>,
    ) -> Result<bool, Failure> {
        Phase::clean_up(self, cx, &typed(step)?, hosts).await
    }
}
