//! The event history of a swarm, for assertions.

use std::time::Duration;

use super::node::Availability;
use crate::ids::HostId;

/// An entry in the history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The time of the event.
    pub at: Duration,
    /// The id of the node; empty for the swarm as a whole.
    pub node: String,
    /// The event.
    pub what: SwarmEvent,
    /// The keys of the node's labels, if the event has set its availability.
    pub labels: Vec<String>,
}

/// An event in a swarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SwarmEvent {
    /// A host has joined, as a manager (`true`) or as a worker.
    Joined(HostId, bool),
    /// A node has left with `docker swarm leave`.
    Left,
    /// A node was removed.
    Removed,
    /// A node has become a manager.
    Promoted,
    /// A node has become a worker.
    Demoted,
    /// A manager has stopped responding.
    ManagerDown,
    /// A manager responds again.
    ManagerUp,
    /// A worker has stopped responding.
    WorkerDown,
    /// A worker responds again.
    WorkerUp,
    /// A command has stopped the engine of a node. Faults never do that: they kill it, or cut it off.
    Stopped,
    /// The availability of a node was set.
    AvailabilitySet(Availability),
    /// A node was cordoned in Kubernetes (`true`), or uncordoned.
    Cordoned(bool),
    /// The managers have lost quorum.
    QuorumLost,
}

/// The end of a running task that a command has caused: a drain, `docker stop`, or an orderly stop of its engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interruption {
    /// The time of the command.
    pub at: Duration,
    /// The id of the task's node.
    pub node: String,
    /// The host of that node.
    pub host: HostId,
}

/// The start of a container of a replicated service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Start {
    /// The time of the start.
    pub at: Duration,
    /// The id of the service.
    pub service: String,
    /// The slot.
    pub slot: u64,
    /// The host.
    pub host: HostId,
    /// Whether another task of the slot runs on that host, and has not been told to stop.
    pub overlaps: bool,
    /// Whether the specification of the task was written through the API.
    pub follows_api_write: bool,
}

/// A slot whose next container after an [`Interruption`] has started on another host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// The id of the service.
    pub service: String,
    /// The slot.
    pub slot: u64,
    /// The end of its previous task.
    pub from: Interruption,
    /// The host of its new task.
    pub to: HostId,
}
