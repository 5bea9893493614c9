//! The hosts that take part in a phase, with what is known of them and of their cluster.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use serde::Serialize;

use crate::domain::Domain;
use crate::plan::Plan;
use crate::roster::HostId;
use crate::step::Step;

/// What is known of one host.
#[derive(Serialize)]
#[serde(bound = "")]
pub struct HostState<D: Domain> {
    /// What was observed.
    #[serde(flatten)]
    pub facts: D::Facts,
    /// What this run has done.
    #[serde(flatten)]
    pub notes: D::Notes,
}

impl<D: Domain> HostState<D> {
    /// Returns the state of a host that was just observed.
    pub fn observed(facts: D::Facts) -> Self {
        let notes = D::Notes::default();
        Self { facts, notes }
    }
}

impl<D: Domain> Clone for HostState<D> {
    fn clone(&self) -> Self {
        Self {
            facts: self.facts.clone(),
            notes: self.notes.clone(),
        }
    }
}

/// What is known of hosts, in configuration order. Shared, and copied only where it changes.
pub type States<D> = BTreeMap<HostId, Arc<HostState<D>>>;

/// Some hosts with what is known of them, and of the cluster.
///
/// `hosts[id]` panics for a host that does not take part; the manager refuses steps for such hosts.
pub struct Hosts<D: Domain> {
    /// Configuration and host handles.
    pub shared: Arc<D::Shared>,
    /// What is known of the cluster; derived by [`Domain::summarise`], never written by phases.
    pub cluster: Arc<D::Cluster>,
    pub(crate) states: States<D>,
}

impl<D: Domain> Clone for Hosts<D> {
    fn clone(&self) -> Self {
        self.with_states(self.states.clone())
    }
}

impl<D: Domain> Hosts<D> {
    /// Returns hosts as they were observed, and their cluster.
    pub fn new(shared: Arc<D::Shared>, facts: BTreeMap<HostId, D::Facts>) -> Self {
        let states = facts
            .into_iter()
            .map(|(host, facts)| (host, Arc::new(HostState::observed(facts))))
            .collect();
        let cluster = Arc::new(D::summarise(&shared, &states));
        Self {
            shared,
            cluster,
            states,
        }
    }

    /// Returns those of `wanted` that are there, with the same cluster.
    pub(crate) fn only(&self, wanted: &[HostId]) -> Self {
        let state = |host: &HostId| Some((*host, Arc::clone(self.states.get(host)?)));
        self.with_states(wanted.iter().filter_map(state).collect())
    }

    /// Returns other hosts with the same cluster.
    pub(crate) fn with_states(&self, states: States<D>) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            cluster: Arc::clone(&self.cluster),
            states,
        }
    }

    /// Returns the ids in configuration order.
    pub fn ids(&self) -> impl Iterator<Item = HostId> {
        self.states.keys().copied()
    }

    /// Returns the hosts in configuration order.
    pub fn iter(&self) -> impl Iterator<Item = (HostId, &HostState<D>)> {
        self.states.iter().map(|(host, state)| (*host, &**state))
    }

    /// Returns what is known of a host.
    pub fn get(&self, host: HostId) -> Option<&HostState<D>> {
        self.states.get(&host).map(|state| &**state)
    }

    /// Returns the facts of all hosts in configuration order.
    pub fn facts(&self) -> impl Iterator<Item = (HostId, &D::Facts)> + Clone {
        self.states
            .iter()
            .map(|(host, state)| (*host, &state.facts))
    }

    /// Returns the facts of a host.
    pub fn facts_of(&self, host: HostId) -> Option<&D::Facts> {
        self.get(host).map(|state| &state.facts)
    }

    /// Returns whether there is no host.
    pub fn is_empty(&self) -> bool {
        self.states.is_empty()
    }

    /// Returns whether `state` is what is known of a host, unchanged.
    pub(crate) fn is_at(&self, host: HostId, state: &Arc<HostState<D>>) -> bool {
        let own = self.states.get(&host);
        own.is_some_and(|own| Arc::ptr_eq(own, state))
    }

    /// Returns the hosts of which `later` knows something else.
    pub(crate) fn changed_in(&self, later: &Self) -> Vec<HostId> {
        let later = later.states.iter();
        let changed = later.filter(|(host, state)| !self.is_at(**host, state));
        changed.map(|(host, _)| *host).collect()
    }
}

impl<D: Domain> Index<HostId> for Hosts<D> {
    type Output = HostState<D>;

    fn index(&self, host: HostId) -> &HostState<D> {
        &self.states[&host]
    }
}

impl<D: Domain> IndexMut<HostId> for Hosts<D> {
    #[expect(
        clippy::expect_used,
        reason = "as with any index; `run` is given all that it planned for"
    )]
    fn index_mut(&mut self, host: HostId) -> &mut HostState<D> {
        let state = self.states.get_mut(&host);
        Arc::make_mut(state.expect("the host takes part in the phase"))
    }
}

impl<C> Plan<C> {
    /// Returns the steps that `decide` finds, at most one for each host, or a plan to skip for
    /// `reason` if there are none.
    pub fn for_each<D: Domain>(
        hosts: &Hosts<D>,
        reason: &str,
        decide: impl Fn(HostId, &HostState<D>) -> Option<Step<C>>,
    ) -> Self {
        let steps = hosts.iter().filter_map(|(host, state)| decide(host, state));
        Self::steps_or_skip(steps.collect(), reason)
    }
}
