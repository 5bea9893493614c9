//! The phases that one plan is made of: the usual list of the command, or a repair of a damaged cluster.

use std::collections::BTreeSet;

use crate::domain::Domain;
use crate::erased::{AnyChange, AnyPhase, AnyStep};
use crate::hosts::Hosts;
use crate::plan::{Plan, PlanReport};
use crate::roster::{HostId, Roster};

/// The phases for a damaged cluster, in place of the usual list.
pub struct Repair<D: Domain> {
    /// The phases, in their order.
    pub list: Vec<Box<dyn AnyPhase<D>>>,
    /// Set if the rest of the run can be planned only after the repair.
    pub first: Option<FirstPlan>,
}

/// A plan that changes only the hosts whose facts are incomplete. A second plan follows it.
pub struct FirstPlan {
    /// These hosts.
    pub hosts: BTreeSet<HostId>,
    /// Why the rest is unknown, as a phrase.
    pub reason: String,
}

/// The phases of one plan, and which of their steps belong to it.
pub struct Course<'a, D: Domain> {
    usual: &'a [Box<dyn AnyPhase<D>>],
    repair: Option<Repair<D>>,
    /// The steps of the first plan of this run, by phase and host.
    executed: BTreeSet<(String, HostId)>,
}

impl<'a, D: Domain> Course<'a, D> {
    /// Returns the course of `repair`, or else of the `usual` phases.
    pub fn new(usual: &'a [Box<dyn AnyPhase<D>>], repair: Option<Repair<D>>) -> Self {
        Self {
            usual,
            repair,
            executed: BTreeSet::new(),
        }
    }

    /// Leaves out the steps of `first` that must not run twice.
    pub(crate) fn after(mut self, first: &PlanReport, roster: &Roster) -> Self {
        let executed = first.steps.iter().filter_map(|step| {
            let host = roster.ids().find(|id| roster.name(*id) == step.host)?;
            Some((step.phase.clone(), host))
        });
        self.executed = executed.collect();
        self
    }

    /// Returns the phases in their order.
    pub(crate) fn list(&self) -> &[Box<dyn AnyPhase<D>>] {
        let repair = self.repair.as_ref();
        repair.map_or(self.usual, |repair| &repair.list)
    }

    /// Returns the limits of this plan, if a second one follows it.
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
            return Plan::steps_or_skip(steps, "left to the second plan");
        }
        if !phase.is_repeatable() {
            let has_run = |step: &AnyStep| self.executed.contains(&(phase.id().into(), step.host));
            steps.retain(|step| !has_run(step));
        }
        Plan::steps_or_skip(steps, "done by the first plan")
    }
}
