//! Selects the phases to plan: the command's normal phases, or repair phases for a damaged cluster.

use std::collections::BTreeSet;

use crate::domain::Domain;
use crate::erased::{AnyChange, AnyPhase, AnyStep};
use crate::hosts::Hosts;
use crate::plan::{Plan, PlanReport};
use crate::roster::{HostId, Roster};

/// The phases that run instead of the normal ones if the cluster is damaged.
pub struct Repair<D: Domain> {
    /// The phases, in execution order.
    pub list: Vec<Box<dyn AnyPhase<D>>>,
    /// Set if the rest of the run can be planned only after the repair.
    pub first: Option<FirstPlan>,
}

/// A preliminary plan that changes only hosts with incomplete facts. The main plan follows it.
pub struct FirstPlan {
    /// The hosts with incomplete facts.
    pub hosts: BTreeSet<HostId>,
    /// Why the rest of the run cannot be planned yet, as a phrase.
    pub reason: String,
}

/// The phases of one plan, with the rules that filter their steps.
pub struct Course<'a, D: Domain> {
    usual: &'a [Box<dyn AnyPhase<D>>],
    repair: Option<Repair<D>>,
    /// The steps already executed by this run's preliminary plan, keyed by phase and host.
    executed: BTreeSet<(String, HostId)>,
}

impl<'a, D: Domain> Course<'a, D> {
    /// Uses the phases of `repair` if there is one, and the `usual` phases otherwise.
    pub fn new(usual: &'a [Box<dyn AnyPhase<D>>], repair: Option<Repair<D>>) -> Self {
        Self {
            usual,
            repair,
            executed: BTreeSet::new(),
        }
    }

    /// Excludes the non-repeatable steps that the `first` plans have already executed.
    pub(crate) fn after(mut self, first: &[PlanReport], roster: &Roster) -> Self {
        let executed = first
            .iter()
            .flat_map(|plan| &plan.steps)
            .filter_map(|step| {
                let host = roster.ids().find(|id| roster.name(*id) == step.host)?;
                Some((step.phase.clone(), host))
            });
        self.executed = executed.collect();
        self
    }

    /// Returns the phases in execution order.
    pub(crate) fn list(&self) -> &[Box<dyn AnyPhase<D>>] {
        let repair = self.repair.as_ref();
        repair.map_or(self.usual, |repair| &repair.list)
    }

    /// Returns the restrictions on a preliminary plan, or `None` if this is the final plan.
    pub(crate) fn first(&self) -> Option<&FirstPlan> {
        self.repair.as_ref()?.first.as_ref()
    }

    /// Plans one phase.
    pub(crate) fn plan(&self, phase: &dyn AnyPhase<D>, hosts: &Hosts<D>) -> Plan<AnyChange> {
        let mut steps = match phase.plan(hosts) {
            Plan::Steps(steps) => steps,
            skip @ Plan::Skip(_) => return skip,
        };
        if let Some(first) = self.first() {
            steps.retain(|step| first.hosts.contains(&step.host));
            return Plan::steps_or_skip(steps, "deferred to the second plan");
        }
        if !phase.is_repeatable() {
            let has_run = |step: &AnyStep| self.executed.contains(&(phase.id().into(), step.host));
            steps.retain(|step| !has_run(step));
        }
        Plan::steps_or_skip(steps, "done by the first plan")
    }
}
