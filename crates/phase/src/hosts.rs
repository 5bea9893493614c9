//! The hosts that take part in a phase, with their state and the cluster facts.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use serde::Serialize;

use crate::domain::Domain;
use crate::plan::Plan;
use crate::roster::HostId;
use crate::step::Step;

/// The facts and notes of one host.
#[derive(Serialize)]
#[serde(bound = "")]
pub struct HostState<D: Domain> {
    /// The observed state.
    #[serde(flatten)]
    pub facts: D::Facts,
    /// Records of the changes made by this run.
    #[serde(flatten)]
    pub notes: D::Notes,
}

impl<D: Domain> HostState<D> {
    /// Creates a state from freshly observed facts, with empty notes.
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

/// Host states in configuration order. Each state is copy-on-write.
pub type States<D> = BTreeMap<HostId, Arc<HostState<D>>>;

/// A set of hosts with their state and the cluster facts.
///
/// `hosts[id]` panics if the host is not in the set. The manager rejects steps for such hosts.
pub struct Hosts<D: Domain> {
    /// Configuration and host handles.
    pub run: Arc<D::Run>,
    /// Cluster facts, derived by [`Domain::summarise`]. Phases never write them.
    pub cluster: Arc<D::Cluster>,
    pub(crate) states: States<D>,
}

impl<D: Domain> Clone for Hosts<D> {
    fn clone(&self) -> Self {
        self.with_states(self.states.clone())
    }
}

impl<D: Domain> Hosts<D> {
    /// Creates the set from observed facts and derives the cluster facts.
    pub fn new(run: Arc<D::Run>, facts: BTreeMap<HostId, D::Facts>) -> Self {
        let states = facts
            .into_iter()
            .map(|(host, facts)| (host, Arc::new(HostState::observed(facts))))
            .collect();
        let cluster = Arc::new(D::summarise(&run, &states));
        Self {
            run,
            cluster,
            states,
        }
    }

    /// Returns the subset listed in `wanted`, with the same cluster facts. Unknown ids are ignored.
    pub(crate) fn only(&self, wanted: &[HostId]) -> Self {
        let state = |host: &HostId| Some((*host, Arc::clone(self.states.get(host)?)));
        self.with_states(wanted.iter().filter_map(state).collect())
    }

    /// Returns a set with the given states and the same cluster facts.
    pub(crate) fn with_states(&self, states: States<D>) -> Self {
        Self {
            run: Arc::clone(&self.run),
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

    pub fn get(&self, host: HostId) -> Option<&HostState<D>> {
        self.states.get(&host).map(|state| &**state)
    }

    /// Returns the facts of all hosts in configuration order.
    pub fn facts(&self) -> impl Iterator<Item = (HostId, &D::Facts)> + Clone {
        self.states
            .iter()
            .map(|(host, state)| (*host, &state.facts))
    }

    pub fn facts_of(&self, host: HostId) -> Option<&D::Facts> {
        self.get(host).map(|state| &state.facts)
    }

    pub fn is_empty(&self) -> bool {
        self.states.is_empty()
    }

    /// Returns whether `state` is still the current state of a host, by pointer equality.
    pub(crate) fn is_at(&self, host: HostId, state: &Arc<HostState<D>>) -> bool {
        let own = self.states.get(&host);
        own.is_some_and(|own| Arc::ptr_eq(own, state))
    }

    /// Returns the hosts whose state has been modified between `self` and `later`.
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
    /// Calls `decide` for each host to plan at most one step. If no host has a step, the phase is
    /// skipped with `reason`.
    pub fn for_each<D: Domain>(
        hosts: &Hosts<D>,
        reason: &str,
        decide: impl Fn(HostId, &HostState<D>) -> Option<Step<C>>,
    ) -> Self {
        let steps = hosts.iter().filter_map(|(host, state)| decide(host, state));
        Self::steps_or_skip(steps.collect(), reason)
    }
}
