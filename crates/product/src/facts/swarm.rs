//! Facts about the swarm: the local node's membership, and the node list from the managers.

use std::collections::BTreeMap;
use std::net::IpAddr;

use phase::Known;
use serde::{Deserialize, Serialize};

use crate::facts::string_enum::string_enum;

/// The default UDP port of overlay networks.
pub(crate) const DATA_PATH_PORT: u16 = 4789;

/// The swarm membership of the local node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Swarm {
    pub state: SwarmState,
    pub node_id: Option<Known<String>>,
    /// Only set on managers.
    pub cluster_id: Option<Known<String>>,
    pub is_manager: bool,
    /// Whether the node reports itself as the raft leader.
    pub is_leader: bool,
    /// The swarm error that the engine reports.
    pub error: Option<String>,
    /// Whether the query for the nodes and services has timed out. Only set on managers.
    #[serde(skip)]
    pub has_timed_out: bool,
    /// The address that the node advertises.
    #[serde(skip)]
    pub address: Option<IpAddr>,
    /// The default address pools for swarm networks. Only set on managers.
    #[serde(skip)]
    pub address_pools: Vec<String>,
    /// The prefix length of the networks from those pools.
    #[serde(skip)]
    pub subnet_size: Option<u64>,
    /// The UDP port of overlay networks. Only set on managers.
    #[serde(skip)]
    pub data_path_port: Option<u16>,
    /// Whether managers are locked after an engine restart. Only set on managers.
    #[serde(skip)]
    pub has_autolock: bool,
    /// The address of each manager that the node knows, by node id. Also known without a leader.
    #[serde(skip)]
    pub managers: BTreeMap<String, String>,
    /// The swarm port of each of these managers, by node id.
    #[serde(skip)]
    pub manager_ports: BTreeMap<String, u16>,
    /// Whether the engine reports no swarm although it has the raft files of a manager. A failed
    /// `--force-new-cluster` leaves this state, and a restart of the engine loads the files.
    #[serde(skip)]
    pub has_unloaded_state: bool,
    /// Whether the restore of a plain swarm has begun on this host, and has not finished.
    #[serde(skip)]
    pub is_being_restored: bool,
    /// The node's certificate in PEM format. Only read by `status`.
    #[serde(skip)]
    pub certificate: Option<String>,
    /// The certificate of the swarm's CA in PEM format. Only read by `status`.
    #[serde(skip)]
    pub authority: Option<String>,
}

impl Swarm {
    pub fn is_member(&self) -> bool {
        matches!(self.state, SwarmState::Active | SwarmState::Pending)
    }
}

/// A swarm node as listed by a manager.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Node {
    pub hostname: String,
    pub state: NodeState,
    pub address: String,
    pub role: NodeRole,
    pub availability: Availability,
    pub labels: BTreeMap<String, String>,
    /// Whether the node is the raft leader.
    pub leader: bool,
    /// Only set for managers.
    pub reachability: Option<Reachability>,
    #[serde(skip)]
    pub platform: NodePlatform,
    /// Empty if the node has never reported.
    #[serde(skip)]
    pub engine_version: String,
    #[serde(skip)]
    pub engine_labels: BTreeMap<String, String>,
    /// When the node has joined, by the clock of the leader.
    #[serde(skip)]
    pub created_at: Option<jiff::Timestamp>,
}

/// The platform of a node or an image. A field is empty if it is unknown, or if any value matches.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct NodePlatform {
    #[serde(rename = "OS")]
    pub os: String,
    #[serde(rename = "Architecture")]
    pub architecture: String,
}

impl Node {
    pub fn is_manager(&self) -> bool {
        self.role == NodeRole::Manager
    }

    /// Returns whether the node has the role of a manager, but is not in the raft group and does not
    /// report. `--force-new-cluster` leaves all other managers in this state, and a failed promotion
    /// leaves its node in it.
    pub fn is_expelled(&self) -> bool {
        self.is_manager() && self.reachability.is_none() && self.state != NodeState::Ready
    }

    /// Returns whether Kubernetes need not list the node. MKE removes Kubernetes from Windows nodes
    /// whose orchestrator is the swarm.
    pub(crate) fn may_lack_kubelet(&self) -> bool {
        self.platform.os == "windows"
    }

    pub fn is_down(&self) -> bool {
        self.state == NodeState::Down || self.reachability == Some(Reachability::Unreachable)
    }
}

string_enum! {
    /// The state of the local node. `Unknown` if the engine did not respond.
    SwarmState { Unknown = "", Inactive = "inactive", Pending = "pending", Active = "active", Locked = "locked", Error = "error" }
}

string_enum! {
    /// The state of a node as reported by the managers.
    NodeState { Unknown = "unknown", Ready = "ready", Down = "down" }
}

string_enum! {
    NodeRole { Worker = "worker", Manager = "manager" }
}

string_enum! {
    Availability { Active = "active", Pause = "pause", Drain = "drain" }
}

string_enum! {
    /// Whether a manager is reachable from the other managers.
    Reachability { Unknown = "unknown", Reachable = "reachable", Unreachable = "unreachable" }
}

/// The error recorded for a manager that fails to list nodes or services.
pub(crate) const SWARM_NOT_LISTED: &str = "cannot list the nodes and services of the swarm";

/// Label of a node that launchpad has drained and will return to service. The value is the previous
/// availability: `pause`, `drain`, or `true` for an active node.
pub(crate) const LABEL_DRAINED: &str = "com.mirantis.launchpad.drained";

/// Label of an active node that launchpad has paused before its drain. The node also has [`LABEL_DRAINED`].
pub(crate) const LABEL_PAUSED: &str = "com.mirantis.launchpad.paused";

/// Label of an active node that launchpad has paused while tasks return to another one. The value is
/// the id of that node.
pub(crate) const LABEL_PAUSED_FOR: &str = "com.mirantis.launchpad.paused-for";

/// Label of managers with the name of the cluster.
pub(crate) const LABEL_CLUSTER: &str = "com.mirantis.launchpad.cluster";

/// Records `kind: swarm` on the managers. Clusters with MKE do not have this label.
pub(crate) const LABEL_KIND: &str = "com.mirantis.launchpad.kind";

/// Label of a node whose maintenance has begun, until its hooks of `maintenance.after` have succeeded.
pub(crate) const LABEL_PENDING_HOOKS: &str = "com.mirantis.launchpad.pending-hooks";

/// Label of a node whose workloads have not been seen to return since its last downtime. It lists them.
pub(crate) const LABEL_DOWNTIME: &str = "com.mirantis.launchpad.downtime";

/// Label of a node with the mount points that have not been seen since its reboot, as a JSON array.
pub(crate) const LABEL_MOUNTS: &str = "com.mirantis.launchpad.mounts";

/// Label that lists the labels that launchpad has set from the configuration, as a JSON object.
pub(crate) const LABEL_CONFIGURED: &str = "com.mirantis.launchpad.labels";
