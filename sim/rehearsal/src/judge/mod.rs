//! Invariants that every run must preserve, checked against the state of the simulated hosts.
//!
//! Convergence alone proves little, because a new empty cluster also converges. A [`Judge`]
//! observes one command. It takes the announced plan and the step start times from events, and
//! everything else from the state of the hosts. Only a declared loss exempts a run from a rule.

mod availability;
mod blame;
mod convergence;
mod inventory;
mod layout;
mod leftovers;
mod replicas;
mod restart;
mod series;
mod serving;
mod steps;
mod storage;
mod turns;
mod workloads;

use std::collections::BTreeSet;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use fleet::Fleet;
use fleet::daemon::clock::enter;
use phase::{Ending, Envelope, Event, Sink};
use product::run::{Job, Run};

use self::availability::Availability;
use self::blame::Blame;
use self::convergence::NextPlan;
use self::inventory::Inventory;
use self::layout::Layout;
use self::leftovers::Leftovers;
use self::series::Series;
pub use self::serving::{NEEDS, SERVES, stable_replicas};
use self::steps::Steps;
use self::storage::Storage;
use self::turns::Turns;
use self::workloads::Workloads;

/// A property that every run must preserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// The swarm, its nodes and MKE keep their ids, and the swarm keeps its settings.
    Identity,
    /// Workloads and data survive, unless the plan declares their loss. Without a channel, engines and their
    /// volumes always survive.
    Data,
    /// The run never breaks a majority, unless the plan announces the outage.
    Majority,
    /// Unavailable workers stay within the limit and return to their initial availability.
    Availability,
    /// A drain stops a workload's last ready replica only if the plan announces it. After a successful
    /// run, every workload has recovered, unless the plan says that it will not.
    Workloads,
    /// No service starts away from its local data, and a successful run leaves nothing of its pins.
    Storage,
    /// An engine that could restart before the run can restart after it, and gets new settings only in its turn.
    Restart,
    /// Every executed step was in a displayed plan.
    Plan,
    /// After a successful `apply`, or a `restore` on new hosts, the next plan contains only hooks.
    Convergence,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Violation {
    pub invariant: Invariant,
    /// Description of the violation, as a phrase.
    pub what: String,
}

/// Checks the invariants for one command on a fleet.
#[derive(Clone)]
pub struct Judge {
    fleet: Fleet,
    /// `None` until the command starts a run.
    state: Arc<Mutex<Option<State>>>,
    series: Arc<Mutex<Series>>,
    /// Only a judge that has seen all runs knows what none of them has harmed.
    blame: Option<Arc<Mutex<Blame>>>,
}

struct State {
    layout: Layout,
    next_plan: Option<NextPlan>,
    job: Job,
    turns: Turns,
    steps: Steps,
    workloads: Workloads,
    storage: Storage,
    leftovers: Leftovers,
    /// Captured at the first step, so that a run without steps has no overhead.
    cluster: Option<(Inventory, Availability)>,
    ending: Option<Ending>,
    violations: Violations,
}

#[derive(Default)]
struct Violations(BTreeSet<Violation>);

impl Judge {
    pub fn new(fleet: &Fleet) -> Self {
        Self {
            fleet: fleet.clone(),
            state: Arc::default(),
            series: Arc::default(),
            blame: None,
        }
    }

    /// Returns a judge whose clones observe a run and then its repetitions, and also judge them together.
    pub fn of_series(fleet: &Fleet) -> Self {
        Self {
            blame: Some(Arc::default()),
            ..Self::new(fleet)
        }
    }

    /// Returns the sink for the events of a run that is about to start.
    pub fn observe(&self, run: &Run) -> Arc<dyn Sink> {
        self.state().get_or_insert_with(|| State {
            layout: Layout::of(&self.fleet, run),
            next_plan: NextPlan::after(run),
            job: run.inputs.job.clone(),
            turns: Turns::default(),
            steps: Steps::default(),
            workloads: self.fleet.world(|world| Workloads::of(world, run)),
            storage: Storage::of(run),
            leftovers: Leftovers::of(run),
            cluster: None,
            ending: None,
            violations: Violations::default(),
        });
        Arc::new(self.clone())
    }

    /// Returns the violations and removes the canaries. Call this after the command has finished.
    pub async fn verdict(self) -> Vec<Violation> {
        let Some(mut state) = self.state().take() else {
            return Vec::new();
        };
        let Some((inventory, mut availability)) = state.cluster else {
            return state.violations.0.into_iter().collect();
        };
        let (layout, steps, violations) = (&state.layout, &state.steps, &mut state.violations);
        let is_done = state.ending == Some(Ending::Done);
        enter(&self.fleet, |world, now| {
            availability.follow(world, layout, steps, violations);
            availability.check_returned(world, is_done, violations);
            state.workloads.check_outages(world, violations);
            state.storage.check(world, layout, steps, violations);
            if is_done && !state.storage.is_recovery {
                state.leftovers.check(world, layout, now, violations);
            }
            if is_done {
                state.workloads.check_returned(world, now, violations);
            }
            inventory.check(world, steps, violations);
            state.turns.check(world, violations);
            inventory.remove_canaries(world, now);
        });
        let converges = match state.job {
            Job::Apply(_) => true,
            // A restore does not reconfigure running engines.
            Job::Restore(_) => inventory.is_empty(),
            _ => false,
        };
        if let Some(next_plan) = state.next_plan.filter(|_| is_done && converges) {
            // This future holds a whole run. Unboxed, it overflows the stack of a test with many commands.
            Box::pin(next_plan.check(&self.fleet, layout, violations)).await;
        }
        state.violations.0.into_iter().collect()
    }

    fn state(&self) -> MutexGuard<'_, Option<State>> {
        lock(&self.state)
    }
}

impl State {
    /// Checks recent changes on the hosts against the steps that were running at the time.
    fn follow(&mut self, fleet: &Fleet) {
        enter(fleet, |world, now| {
            let (_, availability) = self.cluster.get_or_insert_with(|| {
                self.workloads.start(world, now);
                self.storage.start(world);
                self.leftovers.start(world);
                let inventory = Inventory::take(world, &self.layout, &self.storage, now);
                let availability = Availability::of(world, &self.layout, &inventory, &self.job);
                (inventory, availability)
            });
            availability.follow(world, &self.layout, &self.steps, &mut self.violations);
        });
    }
}

impl Sink for Judge {
    fn receive(&self, envelope: &Envelope) {
        let Some(state) = &mut *self.state() else {
            return;
        };
        state.workloads.receive(&envelope.event);
        state.storage.receive(&envelope.event);
        if let event @ (Event::StepStarted { .. }
        | Event::Failed { .. }
        | Event::RunFinished { .. }) = &envelope.event
        {
            enter(&self.fleet, |world, now| {
                lock(&self.series).receive(event, state, world, now);
                if let Some(blame) = &self.blame {
                    lock(blame).receive(event, state, world, now);
                }
            });
        }
        match &envelope.event {
            Event::Planned { plan } => {
                if plan
                    .steps
                    .iter()
                    .any(|step| state.layout.disrupts_manager(step))
                {
                    state.steps.probe_mke(&self.fleet, &state.layout);
                }
                state.steps.show(plan);
            }
            Event::StepStarted { step } => {
                state.follow(&self.fleet);
                if state.layout.disrupts_manager(step) {
                    state.steps.probe_mke(&self.fleet, &state.layout);
                }
                enter(&self.fleet, |world, now| {
                    state.turns.start(step, world, &state.layout);
                    let violations = &mut state.violations;
                    state
                        .steps
                        .start(step, world, &state.layout, now, violations);
                });
            }
            Event::StepFinished { phase, host, .. } => {
                state.follow(&self.fleet);
                state.steps.finish(phase, host, &state.layout);
                self.fleet
                    .world(|world| state.turns.finish(host, world, &state.layout));
            }
            Event::RunFinished { ending, .. } => state.ending = Some(*ending),
            _ => {}
        }
    }
}

impl Violations {
    fn add(&mut self, invariant: Invariant, what: String) {
        self.0.insert(Violation { invariant, what });
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match self.invariant {
            Invariant::Identity => "identity",
            Invariant::Data => "data",
            Invariant::Majority => "majority",
            Invariant::Availability => "availability",
            Invariant::Workloads => "workloads",
            Invariant::Storage => "storage",
            Invariant::Restart => "restart",
            Invariant::Plan => "plan",
            Invariant::Convergence => "convergence",
        };
        write!(f, "{name}: {}", self.what)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
