//! The phase manager: plans changes and executes them on the hosts.
//!
//! This crate has no connections and no rules about MKE, although [`effect`] names what steps do to
//! it. The product supplies a [`Domain`] (its configuration, host facts and cluster facts) and
//! lists of phases. Decisions (`plan`, `predict`, `check`) are pure, side effects are confined to
//! short async functions, and dry runs share their decision code with real runs.
//!
//! | module | contents |
//! |---|---|
//! | [`domain`] | the interface to a product: facts, notes, observation |
//! | [`roster`] | host ids and names |
//! | [`hosts`] | the hosts that take part in a phase, with their state |
//! | [`phases`] | traits for phases that gather facts, validate, make changes and clean up |
//! | `enforcement` | decides whether a failed check stops the run |
//! | [`rollout`] | the scope of a phase, and the limit on unavailable hosts |
//! | [`step`] | steps: target, disruption, losses, cleanup |
//! | [`effect`] | what a step does and needs |
//! | [`plan`] | plans, and facts known only after apply |
//! | [`warning`] | the warnings of a plan, and `--fail-on-warning` |
//! | [`course`] | selects the phases to plan: normal or repair |
//! | [`safety`] | the safety check, during planning and before each step |
//! | [`permission`] | restricts a run to the planned steps |
//! | [`fold`] | computes the complete plan from predicted facts |
//! | [`consent`] | user confirmation of a plan |
//! | [`manager`] | the run lifecycle: gather facts, validate, plan, lock, execute, close |
//! | [`walk`] | concurrent execution: per-host phases, joint phases, host exclusion |
//! | [`context`] | the context of a running phase: events, stop signal, limits |
//! | [`limits`] | concurrency limits by kind of work |
//! | [`stop`] | graceful and immediate stop |
//! | [`lock`] | the run lock |
//! | [`event`] | the typed, serialisable event stream |
//! | [`failure`] | serialisable errors: message, causes, command, hint |
//! | [`wait`] | polling for a condition, with a deadline |

pub mod consent;
pub mod context;
pub mod course;
pub mod domain;
pub mod effect;
mod enforcement;
pub mod erased;
pub mod event;
pub mod failure;
pub mod fold;
pub mod hosts;
pub mod limits;
pub mod lock;
pub mod manager;
mod output_limit;
pub mod permission;
pub mod phases;
pub mod plan;
mod redaction;
mod repeated_reads;
pub mod rollout;
pub mod roster;
pub mod safety;
pub mod step;
pub mod stop;
pub mod wait;
pub mod walk;
pub mod warning;

pub use consent::Consent;
pub use context::Context;
pub use course::{Course, FirstPlan, Repair};
pub use domain::{Admission, Domain, Hop};
pub use effect::{Effect, Need};
pub use erased::{AnyPhase, AnyStep};
pub use event::{Emitter, Ending, Envelope, Event, Sink};
pub use failure::{Failure, Persistence};
pub use hosts::{HostState, Hosts, States};
pub use limits::{ConcurrencyClass, Limits};
pub use manager::{Environment, Manager, Mode, NextStage, Options, RunReport, Stage};
pub use phases::{Check, Closing, Finding, Observe, Phase};
pub use plan::{Known, Plan, PlanReport, PlannedStep};
pub use redaction::Redaction;
pub use rollout::{Bound, Rollout, Scope};
pub use roster::{HostId, Roster, natural_order};
pub use safety::{Hazard, Verdict};
pub use step::{Cleanup, Disruption, Loss, LossKind, Resource, Step, StepKind, Target};
pub use stop::{Stop, StopReason};
pub use wait::{Polled, Polling, wait_until};
pub use warning::Warning;
