//! Checks that a series of runs never stops for a workload that none of them has harmed.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet::world::World;
use phase::Event;
use product::check_id::CheckId;

use super::{Invariant, State, serving};

#[derive(Default)]
pub(super) struct Blame {
    /// The workloads of which some run has stopped a working replica.
    harmed: BTreeSet<String>,
}

impl Blame {
    pub(super) fn receive(
        &mut self,
        event: &Event,
        run: &mut State,
        world: &mut World,
        now: Duration,
    ) {
        match event {
            Event::StepStarted { step } => {
                if let Some(host) = run.layout.interrupted_by(step, world) {
                    let mut all = run.workloads.replicas(world, now);
                    all.retain(|_, (ready, _)| ready.contains(&host));
                    self.harmed.extend(all.into_keys());
                }
            }
            Event::Failed { failure }
                if failure.id.as_deref() == Some(CheckId::WorkloadDown.as_str()) =>
            {
                // A declared workload fails only because of a change, even on a host that had no replica.
                let mut declared = serving::observe(world, now);
                declared.retain(|_, one| !one.failures.is_empty());
                self.harmed.extend(declared.into_keys());
                for name in run.workloads.replicas(world, now).keys() {
                    if !self.harmed.contains(name) && failure.message.contains(&format!("`{name}`"))
                    {
                        let what = format!("the run fails for `{name}`, which no run has harmed");
                        run.violations.add(Invariant::Workloads, what);
                    }
                }
            }
            _ => {}
        }
    }
}
