//! Judges a run and its repetitions together, against the state before the first one.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet::HostId;
use fleet::world::World;
use phase::{Effect, Ending, Event};
use product::check_id::CheckId;

use super::replicas::{Replicas, shortages};
use super::{Invariant, State};

/// The hosts on which replicas were stopped, by the name of the workload.
type Stops = BTreeMap<String, BTreeSet<String>>;

#[derive(Default)]
pub(super) struct Series {
    /// The replicas before the first downtime.
    before: Replicas,
    /// The workloads of which some run has stopped a working replica.
    harmed: BTreeSet<String>,
    /// What the current run, and what earlier ones have stopped, of workloads that have not recovered.
    current: Stops,
    earlier: Stops,
}

impl Series {
    pub(super) fn receive(
        &mut self,
        event: &Event,
        run: &mut State,
        world: &mut World,
        now: Duration,
    ) {
        let name = |world: &World, id: &HostId| world.hosts[id.0].name.to_lowercase();
        let interrupts = [Effect::Drains, Effect::StopsEngine, Effect::RunsCommand];
        let mut broken = Vec::new();
        match event {
            Event::StepStarted { step }
                if interrupts.into_iter().any(|effect| step.has(effect)) =>
            {
                let own = run
                    .layout
                    .hosts
                    .get(&step.host)
                    .filter(|_| step.changes_host());
                let host = own.map_or_else(|| step.subject().to_lowercase(), |id| name(world, id));
                for (workload, _) in self
                    .update(run, world, now)
                    .into_iter()
                    .filter(|(_, (ready, _))| ready.contains(&host))
                {
                    if self
                        .earlier
                        .get(&workload)
                        .is_some_and(|hosts| !hosts.contains(&host))
                    {
                        broken.push(format!("`{workload}` loses its replica on {host} before it has recovered from an earlier run"));
                    }
                    self.harmed.insert(workload.clone());
                    self.current
                        .entry(workload)
                        .or_default()
                        .extend(own.map(|_| host.clone()));
                }
            }
            Event::Failed { failure }
                if failure.id.as_deref() == Some(CheckId::WorkloadDown.as_str()) =>
            {
                let all = self.update(run, world, now).into_keys();
                let blamed = all.filter(|one| {
                    !self.harmed.contains(one) && failure.message.contains(&format!("`{one}`"))
                });
                broken.extend(
                    blamed.map(|one| format!("the run fails for `{one}`, which no run has harmed")),
                );
            }
            Event::RunFinished { ending, .. } => {
                self.update(run, world, now);
                let selected =
                    BTreeSet::from_iter(run.layout.selected.iter().map(|id| name(world, id)));
                let ignored = self
                    .earlier
                    .iter()
                    .filter(|(_, hosts)| *ending == Ending::Done && !hosts.is_disjoint(&selected));
                broken.extend(ignored.map(|(one, _)| {
                    format!(
                        "the run has succeeded, but `{one}` has not recovered from an earlier run"
                    )
                }));
                for (workload, hosts) in std::mem::take(&mut self.current) {
                    self.earlier.entry(workload).or_default().extend(hosts);
                }
            }
            _ => {}
        }
        for what in broken {
            run.violations.add(Invariant::Workloads, what);
        }
    }

    /// Returns the replicas, and forgets the stops of workloads that have recovered or need not.
    fn update(&mut self, run: &State, world: &mut World, now: Duration) -> Replicas {
        let replicas = run.workloads.replicas(world, now);
        if self.harmed.is_empty() {
            self.before.clone_from(&replicas);
        }
        let lacking = BTreeSet::from_iter(
            shortages(&self.before, &replicas)
                .into_iter()
                .map(|(name, ..)| name),
        );
        for stops in [&mut self.current, &mut self.earlier] {
            stops.retain(|name, hosts| {
                !hosts.is_empty() && lacking.contains(name) && run.workloads.must_return(name)
            });
        }
        replicas
    }
}
