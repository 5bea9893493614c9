//! Checks that a run causes only the outages that its plan names, and that a successful one leaves
//! every workload as available as it found it.
//!
//! These checks cover all workloads, also those that a user's hooks create in a rehearsal, so they have to
//! guess which ones may end. `series` has the rules without guesses, for declared workloads.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet::world::World;
use phase::{Effect, Event};
use product::check_id::CheckId;
use product::run::{Job, Run};

use super::replicas::{self, Replicas};
use super::{Invariant, Violations};

#[derive(Default)]
pub(super) struct Workloads {
    /// The number of outages in each swarm before the run.
    earlier: Vec<usize>,
    before: Replicas,
    /// The workloads that the plans name with an outage, or as not returning.
    announced: BTreeSet<String>,
    not_returning: BTreeSet<String>,
    /// The services that the plans name with an outage only if their replicas fail first.
    may_gather: BTreeSet<String>,
    /// Whether the run removes a node or forces its drains.
    allows_outages: bool,
    /// Whether replicas may stay down: the run is forced, or is not an apply or roll job.
    allows_losses: bool,
    /// The workloads that the operator has said to ignore.
    ignored: Vec<String>,
    /// Whether the run has warned that it cannot read some workloads.
    is_blind: bool,
    /// Whether a step of the run has drained a node, or stopped an engine.
    has_interrupted: bool,
    /// Whether the run executes commands of the operator, which may stop containers on purpose.
    runs_commands: bool,
}

impl Workloads {
    pub(super) fn of(world: &World, run: &Run) -> Self {
        let swarms = world.engines.swarms.iter();
        let mut skipped = run.inputs.skipped_checks.iter().flatten();
        let is_forced = run.drain_policy() == config::DrainPolicy::Force
            || skipped.any(|id| id == CheckId::WorkloadDown.as_str());
        Self {
            earlier: swarms.map(|swarm| swarm.outages.len()).collect(),
            allows_outages: is_forced,
            allows_losses: is_forced
                || !matches!(run.inputs.job, Job::Apply(_) | Job::Roll(_) | Job::Patch(_)),
            ignored: [
                &run.inputs.ignored_workloads[..],
                &run.config.update.ignore_workloads,
            ]
            .concat(),
            ..Self::default()
        }
    }

    /// Counts the replicas before the first step.
    pub(super) fn start(&mut self, world: &mut World, now: Duration) {
        self.before = self.replicas(world, now);
    }

    pub(super) fn receive(&mut self, event: &Event) {
        match event {
            Event::Planned { plan } => {
                let named = |id| {
                    plan.risks
                        .iter()
                        .filter(move |risk| risk.id == id)
                        .map(|risk| risk.workload.clone())
                };
                self.not_returning
                    .extend(named(CheckId::WillNotReturn.as_str()));
                let unawaited = plan
                    .risks
                    .iter()
                    .filter(|risk| matches!(risk.cause.as_str(), "ignored" | "restart-delay"));
                self.not_returning
                    .extend(unawaited.map(|risk| risk.workload.clone()));
                self.announced
                    .extend(named("outage").chain(self.not_returning.clone()));
                let gathering = plan.risks.iter().filter(|risk| risk.cause == "may-gather");
                self.may_gather
                    .extend(gathering.map(|risk| risk.workload.clone()));
                let mut drains = plan.steps.iter().filter(|step| step.has(Effect::Drains));
                self.allows_outages |= drains.any(|step| !step.changes_host());
                // The tasks of a restored swarm were lost with its hosts.
                self.allows_outages |= plan.steps.iter().any(|step| step.phase == "restore-swarm");
                self.runs_commands |= plan.has(Effect::RunsCommand) || plan.has(Effect::RunsHooks);
            }
            Event::StepStarted { step } => {
                self.has_interrupted |= step.has(Effect::Drains) || step.has(Effect::StopsEngine);
            }
            Event::Warning { id: Some(id), .. } => {
                self.is_blind |= id == CheckId::WorkloadsUnknown.as_str();
            }
            _ => {}
        }
    }

    /// Returns whether a plan has said that a restart may stop all replicas. That never permits a drain to do so.
    pub(super) fn may_gather(&self, name: &str) -> bool {
        self.may_gather.contains(name)
    }

    pub(super) fn check_outages(&self, world: &World, violations: &mut Violations) {
        let swarms = world.engines.swarms.iter().zip(&self.earlier);
        let outages = swarms.flat_map(|(swarm, earlier)| swarm.outages.iter().skip(*earlier));
        // A periodic job that was between two of its runs had no replica to lose.
        let was_idle = |name: &String| {
            self.before
                .get(name)
                .is_some_and(|(_, desired)| *desired == 0)
        };
        for name in outages.filter(|name| !self.allows_outage(name) && !was_idle(name)) {
            let what =
                format!("a drain left `{name}` without a ready replica, and no plan said so");
            violations.add(Invariant::Workloads, what);
        }
    }

    /// Compares all workloads with their state before a run that has succeeded.
    pub(super) fn check_returned(
        &self,
        world: &mut World,
        now: Duration,
        violations: &mut Violations,
    ) {
        if self.allows_losses || self.is_blind || !self.has_interrupted {
            return;
        }
        for (name, ready, wanted) in replicas::shortages(&self.before, &self.replicas(world, now)) {
            if !self.not_returning.contains(name) {
                let what =
                    format!("the run has succeeded, but `{name}` has {ready} of {wanted} replicas");
                violations.add(Invariant::Workloads, what);
            }
        }
    }

    /// Returns whether the operator has accepted that a workload loses replicas.
    pub(super) fn is_overridden(&self, name: &str) -> bool {
        self.allows_losses || self.ignored.iter().any(|one| one == name)
    }

    /// Returns whether a workload may be without a ready replica for a time.
    pub(super) fn allows_outage(&self, name: &str) -> bool {
        self.allows_outages || self.announced.contains(name)
    }

    pub(super) fn replicas(&self, world: &mut World, now: Duration) -> Replicas {
        replicas::count(world, now, self.runs_commands)
    }
}
