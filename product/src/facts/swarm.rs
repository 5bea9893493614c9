//! The facts of a node, and of the swarm as its managers see it.

use std::collections::BTreeMap;

use phase::Known;
use serde::Serialize;

use crate::facts::string_enum::string_enum;

/// The node's membership in a swarm.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Swarm {
    pub state: SwarmState,
    /// Id of the node.
    pub node_id: Option<Known<String>>,
    /// Id of the swarm; only managers know it.
    pub cluster_id: Option<Known<String>>,
    /// Whether the node is a manager.
    pub is_manager: bool,
    /// Whether the node leads the raft, as the node itself sees it.
    pub is_leader: bool,
    /// What the engine says is wrong.
    pub error: Option<String>,
    /// Pools of addresses for its networks; only managers know them.
    #[serde(skip)]
    pub address_pools: Vec<String>,
    /// Whether managers are locked after their engine restarts; only managers know it.
    #[serde(skip)]
    pub has_autolock: bool,
}

impl Swarm {
    /// Returns whether the node is a member of a swarm.
    pub fn is_member(&self) -> bool {
        matches!(self.state, SwarmState::Active | SwarmState::Pending)
    }
}

/// A node of the swarm as a manager sees it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Node {
    /// Host name.
    pub hostname: String,
    pub state: NodeState,
    /// Address.
    pub address: String,
    pub role: NodeRole,
    pub availability: Availability,
    /// Labels.
    pub labels: BTreeMap<String, String>,
    /// Whether it leads the raft.
    pub leader: bool,
    /// Only set for managers.
    pub reachability: Option<Reachability>,
}

impl Node {
    pub fn is_manager(&self) -> bool {
        self.role == NodeRole::Manager
    }

    /// Returns whether the managers do not reach the node.
    pub fn is_down(&self) -> bool {
        self.state == NodeState::Down || self.reachability == Some(Reachability::Unreachable)
    }
}

string_enum! {
    /// The state of the local node. `Unknown` if no engine has answered.
    SwarmState { Unknown = "", Inactive = "inactive", Pending = "pending", Active = "active", Locked = "locked", Error = "error" }
}

string_enum! {
    /// The state of a node, as the managers see it.
    NodeState { Unknown = "unknown", Ready = "ready", Down = "down" }
}

string_enum! {
    NodeRole { Worker = "worker", Manager = "manager" }
}

string_enum! {
    Availability { Active = "active", Pause = "pause", Drain = "drain" }
}

string_enum! {
    /// Whether the other managers reach a manager.
    Reachability { Unknown = "unknown", Reachable = "reachable", Unreachable = "unreachable" }
}

/// The error of a manager whose queries for nodes or services failed.
pub(crate) const SWARM_NOT_LISTED: &str = "cannot list the nodes and services of the swarm";
