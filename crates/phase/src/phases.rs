//! Traits for the four kinds of phase: fact gathering, validation, changes and cleanup.
//!
//! A phase that predicts facts must declare them, so that they can be read again. That refresh
//! replaces all facts except the probed ones. Notes record what no observation can show, such as
//! pulled images. The values that a plan shows below a step (`Phase::edits`) are masked. The record of a
//! run keeps the new ones, unless the phase opts out.

use std::fmt;

use async_trait::async_trait;
use serde::Serialize;

use crate::context::Context;
use crate::domain::Domain;
use crate::failure::Failure;
use crate::hosts::{HostState, Hosts};
use crate::limits::ConcurrencyClass;
use crate::plan::{Edit, Plan, Prediction};
use crate::rollout::{Rollout, Scope};
use crate::roster::{HostId, Roster};
use crate::step::Step;

/// A read-only phase that gathers the facts of a host.
#[async_trait]
pub trait Observe<D: Domain>: Send + Sync + 'static {
    /// Id of the phase, for example `gather-facts`.
    fn id(&self) -> &'static str;

    /// Title of the phase, for example "Gather facts".
    fn title(&self) -> &'static str;

    /// Returns whether the phase applies to this host, given the facts gathered so far.
    fn is_needed(&self, _shared: &D::Run, _host: HostId, _facts: &D::Facts) -> bool {
        true
    }

    /// Returns whether the phase looks up what the configuration requires, such as packages. A
    /// lookup also runs with predicted facts, to check the later hops of a run in advance.
    fn is_lookup(&self) -> bool {
        false
    }

    /// Selects the concurrency limit that applies to this phase.
    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Own
    }

    /// Gathers the facts of one host. Fails if the host is unreachable or its response is invalid.
    async fn observe(
        &self,
        cx: &Context<D>,
        host: HostId,
        facts: &mut D::Facts,
    ) -> Result<(), Failure>;
}

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// The run stops before any change; see [`Blocks`].
    Error,
    /// The run continues.
    Warning,
}

/// A problem reported by a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The affected host, or `None` for the cluster.
    pub host: Option<HostId>,
    /// The problem, as a phrase.
    pub message: String,
    /// A suggested fix.
    pub hint: Option<String>,
    pub severity: Severity,
    /// The stable id of the check.
    pub id: &'static str,
    pub blocks: Blocks,
}

/// What an error blocks. If the plan has no such step, the error becomes a warning.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Blocks {
    /// The whole run, before it is planned.
    Run,
    /// A plan that changes anything.
    Changes,
    /// A plan that changes the host of the finding, or runs a change on it.
    HostChanges,
}

impl Finding {
    /// Creates an error that blocks the whole run.
    pub fn error(
        id: &'static str,
        host: impl Into<Option<HostId>>,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) -> Self {
        Self {
            host: host.into(),
            message: message.into(),
            hint: Some(hint.into()),
            severity: Severity::Error,
            id,
            blocks: Blocks::Run,
        }
    }

    pub fn into_failure(self, roster: &Roster) -> Failure {
        Failure {
            host: self.host.map(|host| roster.name(host).to_owned()),
            hint: self.hint,
            id: Some(self.id.to_owned()),
            ..Failure::new(self.message)
        }
    }
}

/// A check of the gathered facts. The findings of all checks are reported together.
pub trait Check<D: Domain>: Send + Sync + 'static {
    /// Id of the phase, for example `validate-facts`.
    fn id(&self) -> &'static str;

    /// Title of the phase, for example "Validate facts".
    fn title(&self) -> &'static str;

    /// Returns all findings. Pure.
    fn check(&self, hosts: &Hosts<D>) -> Vec<Finding>;
}

/// A phase that changes hosts. `plan` selects the steps, `predict` computes the effect of a step,
/// and `run` executes it.
#[async_trait]
pub trait Phase<D: Domain>: Send + Sync + 'static {
    /// The change that a step makes. Its `Display` output is an imperative phrase. Neither that
    /// output nor the serialised form may contain secrets.
    type Change: fmt::Display + Serialize + Send + Sync + 'static;

    /// Id of the phase, for example `install-mcr`.
    fn id(&self) -> &'static str;

    fn title(&self) -> &'static str;

    /// Returns the participating hosts. Include only the hosts that the phase requires. Pure.
    fn scope(&self, _shared: &D::Run, _cluster: &D::Cluster) -> Scope {
        Scope::EachHost(Rollout::default())
    }

    /// Plans the steps for the participating hosts. Pure. Depending on the [`Scope`], `hosts`
    /// contains all participants or one at a time.
    fn plan(&self, hosts: &Hosts<D>) -> Plan<Self::Change>;

    /// Updates `hosts` with the facts and notes that a step is expected to produce. Pure.
    ///
    /// The manager stores the notes when the step starts. After the step, it compares the predicted
    /// facts with the observed ones.
    fn predict(&self, step: &Step<&Self::Change>, hosts: &mut Hosts<D>);

    /// Returns every value that a step writes or executes, including secrets. Only their digest is
    /// stored. Defaults to the change itself.
    ///
    /// The step runs only if the values match the plan, so omit values that earlier steps can
    /// change.
    fn values(&self, step: &Step<&Self::Change>, _hosts: &Hosts<D>) -> serde_json::Value {
        serde_json::json!(step.change)
    }

    /// Returns the values that the plan shows below the step, with secrets masked. Pure.
    fn edits(&self, _step: &Step<&Self::Change>, _hosts: &Hosts<D>) -> Vec<Edit> {
        Vec::new()
    }

    /// Returns whether the record of a run keeps the new values of [`Self::edits`], or only their names.
    fn records_values(&self) -> bool {
        true
    }

    /// Returns extra predictions to record in the plan, for values that are stored on other hosts
    /// and are therefore missing from this host's facts. Empty by default.
    fn shows(&self, _change: &Self::Change) -> Vec<Prediction> {
        Vec::new()
    }

    /// Returns the aspect of the facts that a step changes. The manager refreshes that aspect on
    /// every host that `predict` modified.
    ///
    /// If `None` (the default), the manager rejects any step that predicts changed facts.
    fn changes(&self) -> Option<D::Aspect> {
        None
    }

    /// Returns whether a step may be retried after a lost connection. True by default, which
    /// requires `run` to be idempotent. False for user-defined commands.
    fn is_repeatable(&self) -> bool {
        true
    }

    /// Returns whether the steps do work for hosts other than the one that executes them. If false
    /// (the default), steps are skipped on hosts that the run may not change
    /// ([`Domain::may_be_changed`]).
    fn serves_others(&self) -> bool {
        false
    }

    /// Executes one step.
    ///
    /// If the connection is lost, the manager reconnects, refreshes the facts that the step
    /// changes, and calls this method again. The manager also checks the postconditions, so
    /// implementations do not need to.
    async fn run(
        &self,
        cx: &Context<D>,
        step: &Step<&Self::Change>,
        hosts: &mut Hosts<D>,
    ) -> Result<(), Failure>;

    /// Runs the [`Step::cleanup`] of a failed step. Returns whether there was anything to clean up.
    ///
    /// An error is reported in addition to the original failure.
    async fn clean_up(
        &self,
        _cx: &Context<D>,
        _step: &Step<&Self::Change>,
        _hosts: &mut Hosts<D>,
    ) -> Result<bool, Failure> {
        Ok(false)
    }
}

/// Cleans up a host at the end of a run, after success or failure. Must be fast and idempotent.
#[async_trait]
pub trait Closing<D: Domain>: Send + Sync + 'static {
    /// Id of the phase, for example `close-connection`.
    fn id(&self) -> &'static str;

    /// Cleans up one host. An error is reported as a warning.
    async fn close(
        &self,
        cx: &Context<D>,
        host: HostId,
        state: &HostState<D>,
    ) -> Result<(), Failure>;
}
