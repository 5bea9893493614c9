//! The interface between a product and the manager: fact types, observation and safety rules.

use std::collections::BTreeMap;
use std::sync::Arc;

use async_trait::async_trait;
use serde::Serialize;

use crate::context::Context;
use crate::erased::AnyStep;
use crate::failure::Failure;
use crate::hosts::{Hosts, States};
use crate::phases::{Finding, Observe};
use crate::plan::PlanReport;
use crate::roster::HostId;
use crate::safety::{Hazard, Verdict};

/// One part of a run that cannot reach its configuration with a single plan.
pub struct Hop<D: Domain> {
    /// What the hop changes, as a phrase.
    pub title: String,
    /// The configuration that the hop leads to.
    pub run: Arc<D::Run>,
}

impl<D: Domain> Clone for Hop<D> {
    fn clone(&self) -> Self {
        Self {
            title: self.title.clone(),
            run: Arc::clone(&self.run),
        }
    }
}

/// The permission for the consecutive steps of one host. It is dropped when the last step ends, or a
/// step fails.
#[async_trait]
pub trait Admission<D: Domain>: Send + Sync {
    /// Records what `step` is about to disrupt. An error fails `step` before it runs.
    async fn before(
        &mut self,
        _cx: &Context<D>,
        _step: &AnyStep,
        _hosts: &Hosts<D>,
    ) -> Result<(), Failure> {
        Ok(())
    }

    /// Watches the cluster while `step` runs. It is cancelled when the step ends.
    async fn during(&self, _cx: &Context<D>, _step: &AnyStep) {}

    /// Enforces the postconditions of the effects of the steps so far. An error fails `step`, but
    /// does not run its cleanup, because its own work is complete.
    async fn after(
        &mut self,
        _cx: &Context<D>,
        _step: &AnyStep,
        _hosts: &Hosts<D>,
    ) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns a host that must be the next in its rollout, because of what the steps have shown.
    fn successor(&self) -> Option<HostId> {
        None
    }
}

impl<D: Domain> Admission<D> for () {}

/// The id of the failure of a step after which the host is in service, but its workloads are not.
pub const WORKLOAD_DOWN: &str = "workload-down";

/// The start of a plan's notice about a configured change that the run leaves to a later one.
pub const POSTPONED: &str = "Postponed: ";

/// The product-specific types and rules that the manager is generic over.
#[async_trait]
pub trait Domain: Send + Sync + Sized + 'static {
    /// Configuration and host handles. Immutable during a run.
    type Run: Send + Sync;
    /// The observed state of one host. Must not contain secrets, because plans and events print it.
    type Facts: Clone + Default + PartialEq + Serialize + Send + Sync;
    /// This run's changes to one host, recorded for later steps that cannot observe them.
    type Notes: Clone + Default + Serialize + Send + Sync;
    /// Cluster-wide facts.
    type Cluster: Clone + Default + Serialize + Send + Sync;
    /// A subset of the facts that a step can change.
    type Aspect: Copy + Send + Sync;

    /// The subset of the facts that [`Domain::hazard`] reads.
    const HEALTH: Self::Aspect;

    /// The id of the check for a host that a run leaves out.
    const HOST_LOST: &'static str = "host-lost";

    /// The default of [`Manager::veto`](crate::Manager::veto), so that a command has to opt out. Pure.
    fn veto(_hosts: &Hosts<Self>) -> Option<Finding> {
        None
    }

    /// Returns the warnings that put all other findings into context, and so come first. Pure.
    fn cautions(_run: &Self::Run, _facts: &BTreeMap<HostId, Self::Facts>) -> Vec<Finding> {
        Vec::new()
    }

    /// Completes a discovery with the tests that need several hosts, before the checks and the plan.
    /// Must not change hosts.
    async fn examine(_cx: &Context<Self>, _hosts: &Hosts<Self>) {}

    /// Returns the command line that shows a new plan, for hints.
    fn plan_command(run: &Self::Run) -> String;

    /// Returns whether the user of this command can skip a check.
    fn is_skippable(_run: &Self::Run, _check: &str) -> bool {
        false
    }

    /// Returns the ids of the checks that the user has skipped.
    fn skipped_checks(_run: &Self::Run) -> Vec<String> {
        Vec::new()
    }

    /// Returns the ids of the warnings that `--fail-on-warning` accepts although the user has not skipped them.
    fn accepted_warnings(_run: &Self::Run) -> Vec<&'static str> {
        Vec::new()
    }

    /// Derives the cluster facts from the host states. Pure. Cluster facts have no other source.
    fn summarise(run: &Self::Run, hosts: &States<Self>) -> Self::Cluster;

    /// Returns whether the run may continue without this host, as it can for a worker. The
    /// exclusion budget still applies.
    fn may_be_excluded(run: &Self::Run, host: HostId) -> bool;

    /// Returns whether the run is complete without this host. If the host cannot be observed, it is
    /// left out with a warning, and does not count against the exclusion budget.
    fn is_optional(_run: &Self::Run, _host: HostId) -> bool {
        false
    }

    /// Returns whether this run may change a host. All hosts are observed and checked regardless.
    fn may_be_changed(_shared: &Self::Run, _host: HostId) -> bool {
        true
    }

    /// Returns whether one of `hosts` is currently out of service.
    fn is_down(hosts: &Hosts<Self>, host: HostId) -> bool;

    /// Returns whether the other hosts of a rollout wait until this one has completed the phase.
    /// This is asked before the first phase, and again whenever such a host completes a rollout.
    fn goes_first(_hosts: &Hosts<Self>, _host: HostId) -> bool {
        false
    }

    /// Returns the hint for hosts that are `down`, if the product knows how to bring them back.
    fn way_back(_hosts: &Hosts<Self>, _down: &[HostId]) -> Option<String> {
        None
    }

    /// Returns the step's witnesses: the hosts whose facts determine whether it is safe. The list
    /// is empty if the step cannot endanger a quorum. Steps with witnesses run one at a time, and
    /// the witnesses' facts are refreshed before each step.
    fn witnesses(step: &AnyStep, hosts: &Hosts<Self>) -> Vec<HostId>;

    /// Checks whether a step is safe to run now, and returns the hazard if it is not. Pure.
    ///
    /// `start` contains the facts that the plan was based on. `witnesses` contains the current
    /// facts of all reachable witnesses.
    fn hazard(step: &AnyStep, start: &Hosts<Self>, witnesses: &Hosts<Self>) -> Verdict;

    /// Checks the preconditions that the effects of a step have on its host. Pure. Called during
    /// planning, and again before the step runs. `after` contains the predicted facts of the host.
    fn check_host(
        _step: &AnyStep,
        _before: &Hosts<Self>,
        _after: &Self::Facts,
    ) -> Result<(), Hazard> {
        Ok(())
    }

    /// Returns the unmet preconditions that concern a whole plan, as errors. Pure.
    fn check_plan(_start: &Hosts<Self>, _plan: &PlanReport) -> Vec<Finding> {
        Vec::new()
    }

    /// Returns the phases that gather the facts which the preconditions of a plan require. `end`
    /// contains the facts that the plan predicts.
    fn probes(
        _start: &Hosts<Self>,
        _plan: &PlanReport,
        _end: &Hosts<Self>,
    ) -> Vec<Box<dyn Observe<Self>>> {
        Vec::new()
    }

    /// Finds hosts for which the steps of a safe plan would be harmful, although no facts show that.
    /// Returns whether there are any. [`Domain::may_be_changed`] then excludes them from a second
    /// plan. Must not change hosts.
    async fn withhold(
        _cx: &Context<Self>,
        _start: &Hosts<Self>,
        _plan: &PlanReport,
    ) -> Result<bool, Failure> {
        Ok(false)
    }

    /// Tests the [needs](crate::Need) of a safe plan before it is shown, and adds the notices that
    /// require this access. Must not change hosts.
    async fn check_needs(
        _cx: &Context<Self>,
        _start: &Hosts<Self>,
        _plan: &mut PlanReport,
    ) -> Result<(), Failure> {
        Ok(())
    }

    /// Waits until the consecutive steps of one host in a phase may begin. May change only the product's
    /// own records, and start what an earlier downtime has stopped on the hosts that the run may change.
    async fn admit(
        _cx: &Context<Self>,
        _steps: &[AnyStep],
        _hosts: &Hosts<Self>,
    ) -> Result<Box<dyn Admission<Self>>, Failure> {
        Ok(Box::new(()))
    }

    /// Completes what earlier runs were waiting for, after all plans have succeeded, even empty ones.
    /// May change only the product's own records, and give back what earlier turns have taken.
    async fn finish(_cx: &Context<Self>, _hosts: &Hosts<Self>) -> Result<(), Failure> {
        Ok(())
    }

    /// Reports what the steps of a run have left down, however the run has ended. An error fails the
    /// run. May change only what [`Domain::finish`] may.
    async fn conclude(_cx: &Context<Self>, _hosts: &Hosts<Self>) -> Result<(), Failure> {
        Ok(())
    }

    /// Returns whether no other step may run at the same time as this one.
    fn runs_alone(_step: &AnyStep, _start: &Hosts<Self>) -> bool {
        false
    }

    /// Compares the facts of a host before and after `step`, and fails on any loss that the step
    /// does not declare. Pure.
    ///
    /// Called first with the predicted facts, then with the observed ones. `step` is `None` for the
    /// check between the two plans of a run.
    fn check_transition(
        step: Option<&AnyStep>,
        start: &Hosts<Self>,
        before: &Self::Facts,
        after: &Self::Facts,
    ) -> Result<(), Hazard>;

    /// Returns the name and size of each group that requires a quorum, such as the managers.
    fn sizes(hosts: &Hosts<Self>) -> Vec<(&'static str, usize)>;

    /// Adds the notices: effects that users of the cluster will notice, and what is not known.
    /// `start` contains the facts that the plan was based on.
    fn announce(_start: &Hosts<Self>, _plan: &mut PlanReport) {}

    /// Returns whether the run may be split into hops; see [`Domain::route`].
    fn has_route(_run: &Self::Run) -> bool {
        false
    }

    /// Returns the hops that lead from these facts to the configuration, or none if the run needs
    /// only one plan. Pure. The facts do not include [lookups](crate::Observe::is_lookup).
    fn route(_hosts: &Hosts<Self>) -> Result<Vec<Hop<Self>>, Vec<Finding>> {
        Ok(Vec::new())
    }

    /// Returns the facts of a host that the next hop is planned with, given those that a hop predicts
    /// for all hosts and for this one.
    fn after_hop(_hosts: &Hosts<Self>, predicted: &Self::Facts) -> Self::Facts {
        predicted.clone()
    }

    /// Refreshes one aspect of a host's facts after a step that may have changed it.
    async fn observe(
        cx: &Context<Self>,
        host: HostId,
        aspect: Self::Aspect,
        facts: &mut Self::Facts,
    ) -> Result<(), Failure>;
}
