//! The standing of each host in the swarm, derived once from its own facts and from the list of nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use phase::HostId;
use rig::Origin;
use serde::{Deserialize, Serialize};

use crate::facts::{Facts, Node, SwarmState};
use crate::run::Run;
use crate::run::marker::Marker;
use crate::run::situation::{Situation, Swarm};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    NotRead(Unread),
    /// The engine is missing or does not answer.
    NoEngine,
    /// The engine runs, and is in no swarm.
    Outside,
    /// The engine has the raft files of a manager, but has not loaded them.
    Unloaded,
    Locked,
    /// The node has stopped with an error.
    Failed,
    /// The manager reports no error, but does not list the nodes.
    Mute,
    /// The node is connecting, or runs with an error.
    Unsettled,
    /// The host is a node, but no manager can confirm that it is one of this swarm.
    Unconfirmed,
    Member,
    /// The other managers have a leader, with which this one has no contact.
    CutOff,
    /// The node advertises an address that its host no longer has.
    StaleAddress,
    /// The host still has the state of a node that was removed from this swarm. Only the operator may
    /// discard it.
    Removed,
    /// The host still has the state of a worker that was pruned, and `apply` may discard it.
    Pruned,
    /// The host still has the state of a manager that a recovery has removed.
    Former,
    /// The host is a node of a swarm that the managers are not in.
    Foreign,
}

/// Why a host was not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Unread {
    ThisMachine,
    Bastion,
    Login,
    Sudo,
    /// The host does not answer. Only this is evidence about the cluster.
    Host,
}

impl From<Origin> for Unread {
    fn from(origin: Origin) -> Self {
        match origin {
            Origin::ThisMachine => Self::ThisMachine,
            Origin::Bastion => Self::Bastion,
            Origin::Login => Self::Login,
            Origin::Host => Self::Host,
        }
    }
}

impl Unread {
    /// Returns `None` for a host that was read.
    pub(super) fn of(run: &Run, id: HostId, facts: Option<&Facts>) -> Option<Self> {
        match facts {
            Some(facts) => (!facts.has_root() && !facts.engine_runs()).then_some(Self::Sudo),
            None => Some(run.unread(id).map_or(Self::Host, |(cause, _)| *cause)),
        }
    }
}

impl Standing {
    /// Returns whether the host was not read for a cause that says nothing about it.
    pub(crate) fn is_unknown(self) -> bool {
        matches!(self, Self::NotRead(cause) if cause != Unread::Host)
    }
}

/// What the standing of a host is compared with.
pub(crate) struct Membership<'c> {
    run: &'c Run,
    situation: &'c Situation,
    nodes: &'c BTreeMap<String, Node>,
    pruned: BTreeSet<&'c str>,
}

impl<'c> Membership<'c> {
    pub(crate) fn new(
        run: &'c Run,
        situation: &'c Situation,
        nodes: &'c BTreeMap<String, Node>,
    ) -> Self {
        let pruned = Marker::Pruned.ids(nodes.values()).collect();
        Self {
            run,
            situation,
            nodes,
            pruned,
        }
    }

    pub(crate) fn standing(&self, id: HostId, facts: &Facts) -> Standing {
        let (swarm, node) = (
            &facts.swarm,
            facts.node_id().filter(|_| facts.swarm.is_member()),
        );
        // Managers without a quorum cannot list their nodes, and a silent manager may be in the swarm
        // of this host. In both cases, no host must be advised to leave.
        let is_known = !self.nodes.is_empty() || self.situation.swarm == Swarm::Absent;
        match (&swarm.state, node) {
            _ if self.situation.old_managers.returned.contains(&id) => Standing::Former,
            _ if self.situation.strays.contains(&id) => Standing::Foreign,
            _ if !facts.engine_runs() => Standing::NoEngine,
            _ if swarm.has_unloaded_state => Standing::Unloaded,
            (SwarmState::Inactive, _) => Standing::Outside,
            (SwarmState::Locked, _) => Standing::Locked,
            (SwarmState::Error, _) => Standing::Failed,
            (_, Some(node)) if is_known && !self.nodes.contains_key(node) => {
                self.outsider(node, facts)
            }
            _ if facts.reports_no_leader() && !self.nodes.is_empty() => Standing::CutOff,
            _ if stale_address(self.run, id, facts).is_some() => Standing::StaleAddress,
            _ if facts.reports_no_leader() => Standing::Unconfirmed,
            _ if facts.cannot_list_swarm() => Standing::Mute,
            (state, _) if *state != SwarmState::Active || swarm.error.is_some() => {
                Standing::Unsettled
            }
            _ if self.nodes.is_empty() => Standing::Unconfirmed,
            _ => Standing::Member,
        }
    }

    /// Interprets a node that the managers do not list.
    fn outsider(&self, node: &str, facts: &Facts) -> Standing {
        // A manager may have become another cluster since, and a replica may have the last copy of a registry.
        let is_plain = facts.swarm.state == SwarmState::Active
            && !facts.swarm.is_manager
            && !facts.has_replica();
        let is_running = |id: &String| self.nodes.get(id).is_some_and(|node| !node.is_down());
        let has_no_swarm_of_its_own = !facts.swarm.is_manager || facts.reports_no_leader();
        if self.pruned.contains(node) && is_plain {
            Standing::Pruned
        } else if has_no_swarm_of_its_own && facts.swarm.managers.keys().any(is_running) {
            Standing::Removed
        } else {
            Standing::Foreign
        }
    }
}

/// Returns the address that a node advertises, if its host does not have it. `swarmAddress` declares
/// one that belongs to a router.
pub(crate) fn stale_address(run: &Run, id: HostId, facts: &Facts) -> Option<IpAddr> {
    let (joined, own) = (facts.swarm.address?, &facts.network.addresses);
    let declared = run.host_config(id).swarm_address.as_ref();
    let is_declared = declared.is_some_and(|text| {
        text.parse()
            .ok()
            .is_none_or(|address: IpAddr| address == joined)
    });
    let is_own =
        own.is_empty() || joined.is_loopback() || own.iter().any(|one| one.address == joined);
    (!is_declared && !is_own).then_some(joined)
}
