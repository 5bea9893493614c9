//! What a product supplies to the manager: what it knows of hosts, and how it learns it.

use async_trait::async_trait;
use serde::Serialize;

use crate::context::Context;
use crate::erased::AnyStep;
use crate::failure::Failure;
use crate::hosts::{Hosts, States};
use crate::roster::HostId;
use crate::safety::{Hazard, Verdict};

/// The types of one product.
#[async_trait]
pub trait Domain: Send + Sync + Sized + 'static {
    /// Configuration and host handles; does not change during a run.
    type Shared: Send + Sync;
    /// What was observed on one host. Holds no secret: plans and events print it.
    type Facts: Clone + Default + Serialize + Send + Sync;
    /// What this run has done to one host and later steps have to know; no observation tells it.
    type Notes: Clone + Default + Serialize + Send + Sync;
    /// What is known about the cluster as a whole.
    type Cluster: Clone + Default + Serialize + Send + Sync;
    /// A part of the facts that a step can change.
    type Aspect: Copy + Send + Sync;

    /// The part of the facts that [`Domain::hazard`] reads.
    const HEALTH: Self::Aspect;

    /// Derives what is known about the cluster from its hosts. Pure; the only source of it.
    fn summarise(shared: &Self::Shared, hosts: &States<Self>) -> Self::Cluster;

    /// Whether the run may go on without this host when the budget allows it (workers).
    fn may_be_excluded(shared: &Self::Shared, host: HostId) -> bool;

    /// Whether this run may change a host. One that it may not is looked at and checked all the same.
    fn may_be_changed(_shared: &Self::Shared, _host: HostId) -> bool {
        true
    }

    /// Whether a host of the cluster does not do its work at the moment.
    fn is_down(cluster: &Self::Cluster, facts: &Self::Facts) -> bool;

    /// Returns the hosts whose facts decide whether a step is safe; none if it cannot endanger a majority. Steps with
    /// witnesses run one at a time, each after the facts of its witnesses were read again.
    fn witnesses(step: &AnyStep, hosts: &Hosts<Self>) -> Vec<HostId>;

    /// Judges whether a step may run now. `start` has the facts that the plan was made from; `witnesses` has the
    /// current facts of the witnesses that answer. Pure.
    ///
    /// # Errors
    ///
    /// Returns why the step must not run.
    fn hazard(step: &AnyStep, start: &Hosts<Self>, witnesses: &Hosts<Self>) -> Verdict;

    /// Compares the facts of a host before and after `step`: first as predicted, then as observed. There is no step
    /// between two plans of a run. Pure.
    ///
    /// # Errors
    ///
    /// Returns what the host loses although the step does not declare it.
    fn check_transition(
        step: Option<&AnyStep>,
        start: &Hosts<Self>,
        before: &Self::Facts,
        after: &Self::Facts,
    ) -> Result<(), Hazard>;

    /// Returns the groups of members that need a majority, with their sizes.
    fn sizes(hosts: &Hosts<Self>) -> Vec<(&'static str, usize)>;

    /// Reads an aspect of a host again, after a step that may have changed it.
    ///
    /// # Errors
    ///
    /// Fails if the host does not answer.
    async fn observe(
        cx: &Context<Self>,
        host: HostId,
        aspect: Self::Aspect,
        facts: &mut Self::Facts,
    ) -> Result<(), Failure>;
}
