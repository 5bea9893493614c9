//! The situation of the cluster: the state of its swarm, and of the data of MKE and MSR.
//!
//! It is derived once from the facts and the markers. Commands and phases read only the result.

use std::collections::{BTreeMap, BTreeSet};

use phase::{Domain, HostId, HostState, States};

use crate::facts::{Facts, LABEL_CLUSTER, Node, Notes};
use crate::run::Run;
use crate::run::marker::{Mark, Marker};
use crate::run::standing::Unread;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Situation {
    pub swarm: Swarm,
    pub mke: Data,
    pub msr: Data,
    pub(crate) old_managers: OldManagers,
    /// The configured managers that are managers of another swarm.
    pub(crate) strays: BTreeSet<HostId>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Swarm {
    /// All managers answer, and none has a swarm.
    #[default]
    Absent,
    /// No manager lists the nodes, but one that was not read, or is locked, may be in a working swarm.
    Unknown,
    /// Managers do not answer, although another host does, and the other managers have no swarm.
    Lost,
    /// The managers have no leader, or their engines are stopped.
    Leaderless,
    /// A new raft group was forced, and `recover` has work left.
    Forced(ForcedBy),
    Whole,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ForcedBy {
    /// This run has forced the swarm, or an earlier one has recorded it. Only this permits `recover`
    /// to restore MKE.
    Launchpad,
    /// Nothing records it, but managers have lost their votes.
    Hand,
}

/// The state of the data of MKE or MSR.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Data {
    #[default]
    Absent,
    Unknown,
    Serving,
    /// Hosts have it, and it serves on none of them.
    Down,
    /// A restore of both MKE and MSR has not finished. `has_begun` is whether it has reached MSR.
    RestorePending {
        mark: Mark,
        has_begun: bool,
    },
    Restoring(Mark),
}

/// The managers that have lost their vote when a swarm was forced.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct OldManagers {
    /// The ids of those that the swarm still lists. This includes nodes whose promotion has failed.
    pub(crate) listed: BTreeSet<String>,
    /// The ids of those that a recovery has removed, including that of this run.
    pub(crate) removed: BTreeSet<String>,
    /// The hosts that still have the state of a removed one. They may have elected a leader of their
    /// own, in a swarm with the same id.
    pub(crate) returned: BTreeSet<HostId>,
    /// The hosts that a swarm was recovered from.
    pub(crate) survivors: BTreeSet<HostId>,
}

impl Situation {
    /// `nodes` are those of the current leader.
    pub(super) fn of<D>(
        run: &Run,
        hosts: &States<D>,
        nodes: &BTreeMap<String, Node>,
        old_managers: OldManagers,
        strays: BTreeSet<HostId>,
    ) -> Self
    where
        D: Domain<Facts = Facts, Notes = Notes>,
    {
        let old_managers = old_managers.with_listed(nodes);
        let facts_of = |id: HostId| hosts.get(&id).map(|host| &host.facts);
        let is_recorded = Marker::Recovering.find(nodes).is_some()
            || hosts
                .values()
                .any(|host| !host.notes.removed_managers.is_empty());
        let swarm = match nodes.is_empty() {
            _ if is_recorded => Swarm::Forced(ForcedBy::Launchpad),
            true if hosts.is_empty() => Swarm::Unknown,
            true => {
                let managers = run.managers().into_iter().filter(|id| !strays.contains(id));
                let is_unknown = |id| {
                    Unread::of(run, id, facts_of(id)).is_some_and(|cause| cause != Unread::Host)
                };
                without_nodes(
                    &Vec::from_iter(managers.clone().map(facts_of)),
                    managers.filter(|id| is_unknown(*id)).count(),
                )
            }
            false if old_managers.prove_force(nodes) => Swarm::Forced(ForcedBy::Hand),
            false => Swarm::Whole,
        };
        let current = hosts
            .iter()
            .filter(|(id, _)| !old_managers.returned.contains(id) && !strays.contains(id));
        let managers = current
            .map(|(_, host)| &host.facts)
            .filter(|facts| facts.swarm.is_manager);
        let mke = match Marker::RestoringMke.find(nodes) {
            Some(mark) => Data::Restoring(mark),
            None => Data::of(managers.map(Some), Facts::has_mke, |facts| {
                facts.mke_health().is_healthy()
            }),
        };
        let replicas = run.msr_hosts().into_iter().map(facts_of);
        let msr = match (
            Marker::PendingMsr.find(nodes),
            Marker::RestoringMsr.find(nodes),
        ) {
            (Some(mark), Some(_)) => Data::RestorePending {
                mark,
                has_begun: true,
            },
            (Some(mark), None) => Data::RestorePending {
                mark,
                has_begun: false,
            },
            (None, Some(mark)) => Data::Restoring(mark),
            (None, None) => Data::of(replicas, Facts::has_replica, |facts| {
                facts.msr_health().is_healthy()
            }),
        };
        Self {
            swarm,
            mke,
            msr,
            old_managers,
            strays,
        }
    }

    /// Returns whether MKE must be restored after the swarm was recovered.
    pub fn needs_restore(&self) -> bool {
        let has_failed = self.swarm == Swarm::Forced(ForcedBy::Launchpad) && self.mke == Data::Down;
        has_failed || self.mke.restoring().is_some()
    }

    pub(crate) fn has_unfinished_restore(&self) -> bool {
        let is_unfinished =
            |data: &Data| matches!(data, Data::RestorePending { .. } | Data::Restoring(_));
        is_unfinished(&self.mke) || is_unfinished(&self.msr)
    }
}

/// Interprets the configured managers if none of them lists the nodes. `unknown` of them were not
/// read for a cause that says nothing about them.
fn without_nodes(managers: &[Option<&Facts>], unknown: usize) -> Swarm {
    let any = |test: fn(&Facts) -> bool| managers.iter().flatten().any(|facts| test(facts));
    // Without root, the engine was not queried.
    let are_stopped =
        !any(Facts::engine_runs) && any(|facts| facts.is_unresponsive() && facts.has_root());
    if unknown > managers.len() / 2 {
        // They may have a leader among themselves.
        Swarm::Unknown
    } else if any(Facts::is_without_leader) || are_stopped {
        Swarm::Leaderless
    } else if any(|facts| facts.swarm.is_manager) {
        // This run creates the swarm.
        Swarm::Whole
    } else if unknown > 0 || any(Facts::may_have_swarm) {
        Swarm::Unknown
    } else if managers.iter().all(Option::is_some) {
        Swarm::Absent
    } else {
        Swarm::Lost
    }
}

impl Data {
    /// Interprets the hosts that may have a product. `None` is a host that was not read.
    fn of<'f>(
        hosts: impl Iterator<Item = Option<&'f Facts>> + Clone,
        has: fn(&Facts) -> bool,
        serves: fn(&Facts) -> bool,
    ) -> Self {
        if hosts.clone().flatten().any(serves) {
            Self::Serving
        } else if hosts.clone().flatten().any(has) {
            Self::Down
        } else if hosts
            .into_iter()
            .any(|facts| facts.is_none_or(Facts::is_unresponsive))
        {
            Self::Unknown
        } else {
            Self::Absent
        }
    }

    /// Returns the file name of the backup whose restore has begun to replace the data.
    pub(crate) fn restoring(&self) -> Option<&str> {
        match self {
            Self::Restoring(mark)
            | Self::RestorePending {
                mark,
                has_begun: true,
            } => Some(&mark.backup),
            _ => None,
        }
    }
}

impl OldManagers {
    /// Derives all but `listed`. Besides the situation, only code that has newer facts calls this.
    pub(crate) fn of<'h, D>(hosts: impl Iterator<Item = (HostId, &'h HostState<D>)>) -> Self
    where
        D: Domain<Facts = Facts, Notes = Notes>,
    {
        let (hosts, mut old) = (Vec::from_iter(hosts), Self::default());
        for (id, HostState { facts, notes }) in &hosts {
            let others = hosts.iter().take_while(|_| facts.swarm.is_leader);
            let expelled = others.filter_map(|(_, other)| expelled_by(facts, &other.facts));
            let managers = facts.nodes.values().filter(|node| node.is_manager());
            let ids = expelled.chain(Marker::RemovedManagers.ids(managers));
            old.removed
                .extend(ids.map(str::to_owned).chain(notes.removed_managers.clone()));
            let own = facts.node_id().and_then(|own| facts.nodes.get(own));
            old.survivors.extend(
                own.and_then(|node| Marker::RemovedManagers.on(node))
                    .map(|_| *id),
            );
        }
        let is_removed = |facts: &Facts| facts.node_id().is_some_and(|id| old.removed.contains(id));
        let returned = hosts.iter().filter(|(_, host)| is_removed(&host.facts));
        old.returned = returned.map(|(id, _)| *id).collect();
        // The label of an earlier recovery is still in the stale copy of a removed manager.
        old.survivors.retain(|id| !old.returned.contains(id));
        old
    }

    /// Adds the managers without a vote in a list of nodes.
    pub(crate) fn with_listed(self, nodes: &BTreeMap<String, Node>) -> Self {
        let listed = nodes.iter().filter(|(_, node)| node.is_expelled());
        Self {
            listed: listed.map(|(id, _)| id.clone()).collect(),
            ..self
        }
    }

    /// Returns whether the managers without a vote have had one. A failed join or promotion leaves
    /// such a node, too, but it runs no old swarm, and has not been labelled as a manager.
    fn prove_force(&self, nodes: &BTreeMap<String, Node>) -> bool {
        let voters = nodes
            .values()
            .filter(|node| node.is_manager() && !node.is_expelled());
        let was_manager = |id: &String| nodes[id].labels.contains_key(LABEL_CLUSTER);
        !self.listed.is_disjoint(&self.removed)
            || voters.count() == 1 && self.listed.iter().any(was_manager)
    }

    /// Returns the node ids of all, whether or not they are removed yet.
    pub(crate) fn ids(&self) -> Vec<&str> {
        self.removed
            .union(&self.listed)
            .map(String::as_str)
            .collect()
    }
}

/// Returns the node id of `other` if it still runs as a manager of the old swarm, after a new one was
/// forced on `leader`. If that was done by hand, no label records it. A joining manager has no vote
/// either, but it reaches the leader.
fn expelled_by<'f>(leader: &Facts, other: &'f Facts) -> Option<&'f str> {
    let id = other.node_id().filter(|_| other.swarm.is_manager)?;
    let is_expelled = leader.nodes.get(id)?.is_expelled();
    let seen = other.nodes.get(leader.node_id()?);
    let is_apart = other.reports_no_leader() || seen.is_some_and(Node::is_down);
    (is_expelled && is_apart).then_some(id)
}
