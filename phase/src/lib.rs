//! The phase manager: plans what has to change and walks the hosts through it.
//!
//! It knows no product and no host: a product hands in a [`Domain`] (its configuration, the facts
//! of one host, the facts of the cluster) and lists of phases. The one rule: deciding is pure
//! (`plan`, `predict`, `check`), doing is a short async function, and the same deciding code
//! serves a dry run and a real one.
//!
//! | module | holds |
//! |---|---|
//! | [`domain`] | what a product supplies: facts, notes, how hosts are observed |
//! | [`roster`] | the numbers and names of all hosts |
//! | [`hosts`] | the hosts that take part in a phase, with what is known of them |
//! | [`phases`] | the traits of phases: observe, check, change, close |
//! | [`rollout`] | who takes part in a phase, and how many hosts may be unavailable |
//! | [`step`] | steps: target, disruption, losses, cleanup |
//! | [`plan`] | plans, and facts known only after apply |
//! | [`course`] | the phases of one plan: the usual list, or a repair |
//! | [`safety`] | the safety check, in the plan and before each step |
//! | [`permission`] | only planned steps run |
//! | [`fold`] | the whole plan, worked out over predicted facts |
//! | [`consent`] | asks a person before a plan is carried out |
//! | [`manager`] | the run: observe, check, plan, lock, walk, close |
//! | [`walk`] | hosts at their own pace, phases of several hosts, hosts excluded |
//! | [`context`] | what a running phase may use: events, stop signal, limits |
//! | [`limits`] | bounds by kind of work |
//! | [`stop`] | graceful and immediate stop |
//! | [`lock`] | the run lock |
//! | [`event`] | the typed, serialisable stream of events |
//! | [`failure`] | an error as data: message, causes, command, hint |
//! | [`wait`] | waiting for a condition with a deadline and the last status seen |

pub mod consent;
pub mod context;
pub mod course;
pub mod domain;
pub mod erased;
pub mod event;
pub mod failure;
pub mod fold;
pub mod hosts;
pub mod limits;
pub mod lock;
pub mod manager;
pub mod permission;
pub mod phases;
pub mod plan;
pub mod rollout;
pub mod roster;
pub mod safety;
pub mod step;
pub mod stop;
pub mod wait;
pub mod walk;

pub use consent::Consent;
pub use context::Context;
pub use course::{Course, FirstPlan, Repair};
pub use domain::Domain;
pub use erased::{AnyPhase, AnyStep};
pub use event::{Emitter, Ending, Envelope, Event, Sink};
pub use failure::Failure;
pub use hosts::{HostState, Hosts, States};
pub use limits::{ConcurrencyClass, Limits};
pub use manager::{Manager, Mode, Options, RunReport, Stage};
pub use phases::{Check, Closing, Finding, Observe, Phase};
pub use plan::{Known, Plan, PlanReport, PlannedStep};
pub use rollout::{Bound, Rollout, Scope};
pub use roster::{HostId, Roster};
pub use safety::{Hazard, Verdict};
pub use step::{Cleanup, Disruption, Loss, LossKind, Step, Target};
pub use stop::{Stop, StopReason};
pub use wait::{Look, Polling, wait_until};
