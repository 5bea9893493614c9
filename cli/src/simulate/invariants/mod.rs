//! Invariants that every run must preserve, checked against the state of the simulated hosts.
//!
//! Convergence alone proves little, because a new empty cluster also converges. A [`Judge`]
//! observes one command. It takes the announced plan and the step start times from events, and
//! everything else from the state of the hosts.
//!
//! | module | contents |
//! |---|---|
//! | `apply` | the configuration and flags of the `apply` or `roll` under test, and the follow-up plan |
//! | `steps` | planned and started steps, and the losses that they declare |
//! | `inventory` | the ids and data that must survive, and the canaries |
//! | `availability` | majorities and the limit on unavailable workers |

mod apply;
mod availability;
mod inventory;
mod steps;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use fleet::Fleet;
use fleet::daemon::clock::enter;
use phase::{Ending, Envelope, Event, Sink};

use self::apply::{Apply, Layout};
use self::availability::Availability;
use self::inventory::Inventory;
use self::steps::Steps;
use crate::world::World;

/// A property that every run must preserve.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Invariant {
    /// The swarm, its nodes and MKE keep their ids.
    Identity,
    /// Workloads and data survive, unless the plan declares their loss.
    Data,
    /// The run never breaks a majority, unless the plan announces the outage.
    Majority,
    /// Unavailable workers stay within the limit and return to their initial availability.
    Availability,
    /// Every executed step was in a displayed plan.
    Plan,
    /// After a successful `apply`, the next plan contains only hooks.
    Convergence,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Violation {
    pub invariant: Invariant,
    /// Description of the violation, as a phrase.
    pub what: String,
}

/// Checks the invariants for one command on a fleet.
pub struct Judge {
    run: Arc<Run>,
    apply: Option<Apply>,
}

/// Receives the events of the run.
struct Run {
    fleet: Fleet,
    /// Set only for `apply` and `roll`. Other commands either leave the cluster unchanged or destroy it.
    layout: Option<Layout>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    steps: Steps,
    /// Captured at the first step, so that a run without steps has no overhead.
    cluster: Option<(Inventory, Availability)>,
    ending: Option<Ending>,
    violations: Violations,
}

#[derive(Default)]
struct Violations(BTreeSet<Violation>);

impl Judge {
    /// Starts observing the command line that is about to run in `world`.
    pub async fn attach(fleet: &Fleet, world: &mut World, words: &[OsString]) -> Self {
        let apply = Apply::read(fleet, world, words).await;
        let run = Arc::new(Run {
            fleet: fleet.clone(),
            layout: apply.as_ref().map(|apply| apply.layout(fleet)),
            state: Mutex::default(),
        });
        world.listeners.push(run.clone());
        Self { run, apply }
    }

    /// Returns the violations and removes the canaries. Call this after the command has finished.
    pub async fn verdict(self) -> Vec<Violation> {
        let mut state = std::mem::take(&mut *self.run.state());
        let (fleet, violations) = (&self.run.fleet, &mut state.violations);
        let (Some((inventory, mut availability)), Some(layout), Some(apply)) =
            (state.cluster, &self.run.layout, self.apply)
        else {
            return state.violations.0.into_iter().collect();
        };
        let is_done = state.ending == Some(Ending::Done);
        enter(fleet, |world, now| {
            availability.follow(world, layout, &state.steps, violations);
            availability.check_returned(world, is_done, violations);
            inventory.check(world, &state.steps, violations);
            inventory.remove_canaries(world, now);
        });
        if is_done {
            // This future holds a whole run. Unboxed, it overflows the stack of a test with many commands.
            Box::pin(apply.check_next_plan(fleet, layout, violations)).await;
        }
        state.violations.0.into_iter().collect()
    }
}

impl Run {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks recent changes on the hosts against the steps that were running at the time.
    fn follow(&self, state: &mut State) {
        let Some(layout) = &self.layout else { return };
        enter(&self.fleet, |world, now| {
            let (_, availability) = state.cluster.get_or_insert_with(|| {
                let inventory = Inventory::take(world, layout, now);
                let availability = Availability::of(world, layout, &inventory);
                (inventory, availability)
            });
            availability.follow(world, layout, &state.steps, &mut state.violations);
        });
    }
}

impl Sink for Run {
    fn receive(&self, envelope: &Envelope) {
        let state = &mut *self.state();
        match &envelope.event {
            Event::Planned { plan } => state.steps.show(plan),
            Event::StepStarted { step } => {
                self.follow(state);
                let layout = self.layout.as_ref();
                enter(&self.fleet, |world, now| {
                    let violations = &mut state.violations;
                    state.steps.start(step, world, layout, now, violations);
                });
            }
            Event::StepFinished { phase, host, .. } => {
                self.follow(state);
                state.steps.finish(phase, host, self.layout.as_ref());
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
            Invariant::Plan => "plan",
            Invariant::Convergence => "convergence",
        };
        write!(f, "{name}: {}", self.what)
    }
}
