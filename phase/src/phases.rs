//! The traits of phases: what observes, checks, changes and closes.

use std::fmt;

use async_trait::async_trait;
use serde::Serialize;

use crate::context::Context;
use crate::domain::Domain;
use crate::failure::Failure;
use crate::hosts::{HostState, Hosts};
use crate::limits::ConcurrencyClass;
use crate::plan::{Plan, Prediction};
use crate::rollout::{Rollout, Scope};
use crate::roster::HostId;
use crate::step::Step;

/// Looks at a host and writes what it sees into its facts; changes nothing on it.
#[async_trait]
pub trait Observe<D: Domain>: Send + Sync + 'static {
    /// Id of the phase (`gather-facts`).
    fn id(&self) -> &'static str;

    /// Title of the phase ("Gather facts").
    fn title(&self) -> &'static str;

    /// Returns whether this host has to be looked at, given what is known of it so far.
    fn is_needed(&self, _shared: &D::Shared, _host: HostId, _facts: &D::Facts) -> bool {
        true
    }

    /// The kind of work that it is.
    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Own
    }

    /// Looks at one host.
    ///
    /// # Errors
    ///
    /// Fails where the host cannot be reached or its answer cannot be read.
    async fn observe(
        &self,
        cx: &Context<D>,
        host: HostId,
        facts: &mut D::Facts,
    ) -> Result<(), Failure>;
}

/// How bad a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// The run stops before any change.
    Error,
    /// The run goes on.
    Warning,
}

/// One problem that a check found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The host it is about; `None` for the cluster.
    pub host: Option<HostId>,
    /// What is wrong, as a phrase.
    pub message: String,
    /// One step that mends it.
    pub hint: Option<String>,
    /// How bad it is.
    pub severity: Severity,
}

impl Finding {
    /// Makes an error with its fix.
    pub fn error(
        host: impl Into<Option<HostId>>,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Self {
        Self {
            host: host.into(),
            message: message.into(),
            hint: Some(hint.into()),
            severity: Severity::Error,
        }
    }

    /// Makes a warning with its fix.
    pub fn warning(
        host: impl Into<Option<HostId>>,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Self {
        Self {
            severity: Severity::Warning,
            ..Self::error(host, message, hint)
        }
    }
}

/// Judges what was observed; pure. All findings of all checks are reported at once.
pub trait Check<D: Domain>: Send + Sync + 'static {
    /// Id of the phase (`validate-facts`).
    fn id(&self) -> &'static str;

    /// Title of the phase ("Validate facts").
    fn title(&self) -> &'static str;

    /// Returns every problem.
    fn check(&self, hosts: &Hosts<D>) -> Vec<Finding>;
}

/// Changes hosts: `plan` decides, `predict` says what a step leads to, `run` does it.
#[async_trait]
pub trait Phase<D: Domain>: Send + Sync + 'static {
    /// What a step does; its `Display` is an imperative phrase, and neither form holds a secret.
    type Change: fmt::Display + Serialize + Send + Sync + 'static;

    /// Id of the phase (`install-mcr`).
    fn id(&self) -> &'static str;

    /// Title of the phase.
    fn title(&self) -> &'static str;

    /// Returns who takes part: as few hosts as the truth allows. Pure.
    fn scope(&self, _shared: &D::Shared, _cluster: &D::Cluster) -> Scope {
        Scope::EachHost(Rollout::default())
    }

    /// Decides what to do with the hosts that take part; pure. [`Scope`] says whether these are all
    /// of them or one at a time.
    fn plan(&self, hosts: &Hosts<D>) -> Plan<Self::Change>;

    /// Writes the facts that a step will lead to, and the notes of this run; pure.
    ///
    /// The manager takes the notes over when the step begins, and compares the facts with what it
    /// reads after the step.
    fn predict(&self, step: &Step<&Self::Change>, hosts: &mut Hosts<D>);

    /// Returns every value that a step writes or runs, secrets included; only their digest is kept. The step runs only
    /// if they are the same as in the plan, so leave out what earlier steps can change. By default, the change itself.
    fn values(&self, step: &Step<&Self::Change>, _hosts: &Hosts<D>) -> serde_json::Value {
        serde_json::json!(step.change)
    }

    /// Returns what a change leads to beside the facts of its host, for the plan that is shown: values
    /// that other hosts know. None by default.
    fn shows(&self, _change: &Self::Change) -> Vec<Prediction> {
        Vec::new()
    }

    /// Which of the facts a step changes. The manager reads them again, on each host for which
    /// `predict` has written something. None by default: the step changes no fact, or `run` writes
    /// what it has read itself.
    fn changes(&self) -> Option<D::Aspect> {
        None
    }

    /// Returns whether a step may be carried out again where the connection was lost over it. True
    /// by default: `run` does no harm if it runs twice. False for commands of the user.
    fn is_repeatable(&self) -> bool {
        true
    }

    /// Returns whether its steps serve other hosts than the one that they are carried out on. False by default:
    /// such a step is left out where the run may not change its host ([`Domain::may_be_changed`]).
    fn serves_others(&self) -> bool {
        false
    }

    /// Carries one step out.
    ///
    /// If the connection is lost, the manager connects again, reads the facts that the step changes,
    /// and calls this a second time.
    ///
    /// # Errors
    ///
    /// Fails if a host does not do what it should; a broken prediction is found by the manager.
    async fn run(
        &self,
        cx: &Context<D>,
        step: &Step<&Self::Change>,
        hosts: &mut Hosts<D>,
    ) -> Result<(), Failure>;

    /// Carries out the [`Step::cleanup`] of a failed step. Returns whether there was anything to do.
    ///
    /// # Errors
    ///
    /// A failure here is reported beside the one that led to it.
    async fn clean_up(
        &self,
        _cx: &Context<D>,
        _step: &Step<&Self::Change>,
        _hosts: &mut Hosts<D>,
    ) -> Result<bool, Failure> {
        Ok(false)
    }
}

/// Tidies a host at the end of a run, whatever its end; must be quick and may be run twice.
#[async_trait]
pub trait Closing<D: Domain>: Send + Sync + 'static {
    /// Id of the phase (`close-connection`).
    fn id(&self) -> &'static str;

    /// Tidies one host.
    ///
    /// # Errors
    ///
    /// A failure is reported as a warning.
    async fn close(
        &self,
        cx: &Context<D>,
        host: HostId,
        state: &HostState<D>,
    ) -> Result<(), Failure>;
}
