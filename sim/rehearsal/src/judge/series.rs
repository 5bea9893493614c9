//! Judges what a run and its repetitions do to the workloads that serve clients.
//!
//! 1. While a workload fails on a changed host, or lacks replicas that an earlier run has stopped, no
//!    other host with a stable replica goes down.
//! 2. The last of several replicas stop only if the plan has announced the outage.
//! 3. A run does not succeed while one of its hosts is the cause of such a failure or shortage.
//!
//! A fixture can declare that a workload exits without its dependency. Its failures then no longer count once
//! it is complete again. The trial `loops/dependencies.rs` knows their true cause, and limits how far a run may go.
//!
//! The manual lists two limits, which these rules permit: a replica that is ready again after one late crash counts as
//! back, and the first failure on a host that a run has left empty is an old fault to the next run.
//!
//! Only an override excuses a loss. No history, record or warning of launchpad does.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet::world::World;
use phase::{Effect, Ending, Event, PlannedStep};

use super::serving::{self, Declared, InDrain, Serving};
use super::{Invariant, State};

/// The time that a run has to notice a failure.
const NOTICE: Duration = Duration::from_secs(10);

/// So many failures on a host are no accident, even if the workload is complete elsewhere.
const REPEATEDLY: usize = 3;

#[derive(Default)]
pub(super) struct Series {
    /// `None` before the first downtime.
    workloads: Option<BTreeMap<String, Harm>>,
    /// The hosts that the current run has taken down.
    visited: BTreeSet<String>,
}

/// What the runs have done to one workload.
#[derive(Default)]
struct Harm {
    /// The number of its stable replicas before the first downtime, and of their hosts.
    replicas: usize,
    hosts: usize,
    /// The hosts that were changed before the workload had ever failed there.
    changed: BTreeSet<String>,
    /// Where the current run has stopped replicas.
    current: BTreeSet<String>,
    /// The same for earlier runs, until the workload is complete.
    earlier: BTreeSet<String>,
    /// The changed hosts that the previous run has left without a replica or a failure, until the next one begins.
    untested: BTreeSet<String>,
    /// When the workload was last seen complete.
    complete_at: Duration,
}

impl Series {
    pub(super) fn receive(
        &mut self,
        event: &Event,
        run: &mut State,
        world: &mut World,
        now: Duration,
    ) {
        // Most clusters declare nothing, and some have a thousand hosts.
        if self.workloads.as_ref().is_some_and(BTreeMap::is_empty) {
            return;
        }
        let broken = match event {
            Event::StepStarted { step } => {
                let Some(host) = run.layout.interrupted_by(step, world) else {
                    return;
                };
                let all = self.observe(world, now);
                self.interrupt(&host, step, run, &all)
            }
            Event::RunFinished { ending, .. } if self.workloads.is_some() => {
                let selected = run.layout.selected.iter();
                let selected = selected
                    .map(|id| world.hosts[id.0].name.to_lowercase())
                    .collect();
                let all = self.observe(world, now);
                self.finish(*ending, &selected, run, &all)
            }
            _ => return,
        };
        for what in broken {
            run.violations.add(Invariant::Workloads, what);
        }
    }

    /// Returns the workloads, without the failures that no longer count.
    fn observe(&mut self, world: &mut World, now: Duration) -> Declared {
        let mut all = serving::observe(world, now);
        for (name, harm) in self.workloads.iter_mut().flatten() {
            let Some(serving) = all.get_mut(name) else {
                continue;
            };
            for host in std::mem::take(&mut harm.untested) {
                if serving.failures.contains_key(&host) {
                    harm.changed.remove(&host);
                }
            }
            if harm.is_complete(serving) {
                harm.complete_at = now;
            }
            if !serving.has_dependency {
                continue;
            }
            serving.failures.retain(|_, ages| {
                ages.retain(|age| now.saturating_sub(*age) > harm.complete_at);
                !ages.is_empty()
            });
        }
        all
    }

    fn interrupt(
        &mut self,
        host: &str,
        step: &PlannedStep,
        run: &State,
        all: &Declared,
    ) -> Vec<String> {
        let workloads = self.workloads.get_or_insert_with(|| {
            all.iter()
                .map(|(name, one)| (name.clone(), Harm::new(one)))
                .collect()
        });
        // A downtime that has begun may be completed.
        let begins = self.visited.insert(host.to_owned());
        let mut broken = Vec::new();
        for (name, harm) in workloads {
            let Some(now) = all.get(name) else {
                continue;
            };
            harm.update(now);
            if !now.failures.contains_key(host) {
                harm.changed.insert(host.to_owned());
            }
            if run.workloads.is_overridden(name) || now.stable().iter().all(|one| *one != host) {
                continue;
            }
            if begins && let Some(other) = harm.failing(now).next() {
                broken.push(format!(
                    "`{name}` loses its replica on {host}, although it fails on {other}"
                ));
            } else if begins && !harm.earlier.is_empty() && !harm.earlier.contains(host) {
                broken.push(format!("`{name}` loses its replica on {host} before it has recovered from an earlier run"));
            }
            let is_last = harm.hosts > 1 && now.ready.iter().all(|one| one == host);
            let is_announced = run.workloads.allows_outage(name)
                || now.has_dependency && run.workloads.may_gather(name);
            if is_last && stops_all(step, now.in_drain) && !is_announced {
                broken.push(format!(
                    "`{name}` loses its last replica on {host}, and no plan said so"
                ));
            }
            // No later run can wait for a node that is removed.
            if step.changes_host() {
                harm.current.insert(host.to_owned());
            }
        }
        broken
    }

    fn finish(
        &mut self,
        ending: Ending,
        selected: &BTreeSet<String>,
        run: &State,
        all: &Declared,
    ) -> Vec<String> {
        self.visited.clear();
        let mut broken = Vec::new();
        for (name, harm) in self.workloads.iter_mut().flatten() {
            let Some(now) = all.get(name) else {
                continue;
            };
            harm.earlier.append(&mut harm.current);
            harm.update(now);
            if harm.is_complete(now) {
                harm.untested.clone_from(&harm.changed);
                harm.untested
                    .retain(|host| !now.ready.contains(host) && !now.failures.contains_key(host));
            }
            if ending != Ending::Done || run.workloads.is_overridden(name) {
                continue;
            }
            if let Some(host) = harm.failing(now).find(|host| selected.contains(*host)) {
                broken.push(format!(
                    "the run has succeeded, but `{name}` fails on {host}"
                ));
            } else if let Some(host) = harm.earlier.intersection(selected).next() {
                broken.push(format!("the run has succeeded, but `{name}` has not recovered from the downtime of {host}"));
            }
        }
        broken
    }
}

impl Harm {
    fn new(before: &Serving) -> Self {
        Self {
            replicas: before.stable().len(),
            hosts: BTreeSet::from_iter(before.stable()).len(),
            ..Self::default()
        }
    }

    /// Forgets the stops of earlier runs if the workload is complete.
    fn update(&mut self, now: &Serving) {
        if self.is_complete(now) {
            self.earlier.clear();
        }
    }

    fn is_complete(&self, now: &Serving) -> bool {
        now.ready.len() >= self.replicas.min(now.wanted)
    }

    /// Returns the changed hosts on which a run can have seen the workload fail.
    fn failing<'h>(&'h self, now: &'h Serving) -> impl Iterator<Item = &'h String> {
        let stable = now.stable();
        let is_complete = stable.len() >= self.replicas.min(now.wanted);
        self.changed.iter().filter(move |host| {
            // Such a replica starts with its host, so it can crash before the run looks at it.
            let is_back = now.in_drain == InDrain::Stay && now.ready.contains(host);
            let needed = if is_complete {
                REPEATEDLY
            } else {
                1 + usize::from(is_back)
            };
            let ages = now.failures.get(*host).into_iter().flatten();
            ages.filter(|age| **age >= NOTICE).count() >= needed && !stable.contains(host)
        })
    }
}

/// Returns whether a step stops all replicas of a workload on its host at once.
fn stops_all(step: &PlannedStep, in_drain: InDrain) -> bool {
    // An upgrade of MKE only evicts pods.
    let drains = step.has(Effect::Drains) && !step.has(Effect::RestartsMke);
    match in_drain {
        InDrain::Stay => step.has(Effect::StopsEngine),
        InDrain::Stop => drains || step.has(Effect::StopsEngine),
        InDrain::LeaveOneByOne => !drains && step.has(Effect::StopsEngine),
    }
}
