//! Restricts a run to its plan. Each planned step permits exactly one execution.
//!
//! A step matches a planned one with the same phase, target and digest of `Phase::values`, and must
//! not disrupt or destroy more. An unplanned change stops the run; unplanned steps that are
//! incidental or have no disruption are skipped. `apply --plan` compares a saved plan in the same way.

use std::collections::{BTreeMap, BTreeSet};

use crate::plan::{PlanReport, PlannedStep};
use crate::step::{Disruption, Loss};

/// The planned steps that have not run yet, keyed by phase and target.
pub struct Permissions<'a>(BTreeMap<(String, String), Vec<&'a PlannedStep>>);

impl<'a> Permissions<'a> {
    pub fn of(plan: &'a PlanReport) -> Self {
        let mut unused: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for step in &plan.steps {
            let key = (step.phase.clone(), step.target.clone());
            unused.entry(key).or_default().push(step);
        }
        Self(unused)
    }

    /// Returns whether a remaining planned step has the same phase and target as `step`.
    pub(crate) fn expects(&self, step: &PlannedStep) -> bool {
        let unused = self.0.get(&(step.phase.clone(), step.target.clone()));
        unused.is_some_and(|unused| !unused.is_empty())
    }

    /// Consumes the planned step with the same phase, target and digest. Returns false if there is
    /// no such step, or if `step` is more disruptive or destructive than announced.
    pub fn take(&mut self, step: &PlannedStep) -> bool {
        let allows = |planned: &&PlannedStep| {
            let is_announced = |loss: &Loss| planned.losses.iter().any(|it| it.kind == loss.kind);
            planned.digest == step.digest
                && step.disruption <= planned.disruption
                && step.losses.iter().all(is_announced)
        };
        let Some(unused) = self.0.get_mut(&(step.phase.clone(), step.target.clone())) else {
            return false;
        };
        let found = unused.iter().position(allows);
        found.map(|index| unused.remove(index)).is_some()
    }
}

/// Returns the first step of `plan` that goes beyond the plan `confirmed`, which was made with
/// predicted facts. A step that affects no workload may differ in its values, for example in the
/// images that a host still lacks. A step that changes nothing needs no confirmation.
pub(crate) fn unannounced<'p>(
    confirmed: &PlanReport,
    plan: &'p PlanReport,
) -> Option<&'p PlannedStep> {
    let mut permissions = Permissions::of(confirmed);
    let outages = confirmed.outages();
    plan.steps.iter().find(|step| {
        let is_allowed = match step.disruption {
            Disruption::None if step.losses.is_empty() => true,
            Disruption::Live if step.losses.is_empty() => permissions.expects(step),
            _ => permissions.take(step),
        };
        let outage = step.outage.as_deref();
        !is_allowed || outage.is_some_and(|outage| !outages.contains(outage))
    })
}

/// Returns whether `plan` has the steps of `approved`, and announces nothing new.
pub(crate) fn is_unchanged(approved: &PlanReport, plan: &PlanReport) -> bool {
    let mut permissions = Permissions::of(approved);
    let warnings = BTreeSet::from_iter(&approved.warnings);
    plan.steps.len() == approved.steps.len()
        && plan.steps.iter().all(|step| permissions.take(step))
        && plan.losses().is_subset(&approved.losses())
        && plan.outages().is_subset(&approved.outages())
        && plan.notices().is_subset(&approved.notices())
        && plan.risks.iter().all(|risk| approved.risks.contains(risk))
        && plan
            .warnings
            .iter()
            .all(|warning| warnings.contains(warning))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_approval_covers_no_other_step_value_or_outage() {
        let approved = PlanReport {
            steps: vec![PlannedStep::default(); 2],
            ..PlanReport::default()
        };
        let changes: [fn(&mut PlanReport); 5] = [
            |plan| plan.steps.truncate(1),
            |plan| plan.steps[0].target = "host:w2".to_owned(),
            |plan| plan.steps[0].digest = [1; 32],
            |plan| plan.steps[0].outage = Some("the API stops".to_owned()),
            |plan| plan.general_notices.push("Outage: web".to_owned()),
        ];

        assert!(is_unchanged(&approved, &approved));
        for change in changes {
            let mut plan = approved.clone();
            change(&mut plan);
            assert!(!is_unchanged(&approved, &plan), "{plan:?}");
        }
    }
}
