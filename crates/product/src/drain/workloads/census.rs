//! The replicas of workloads, in the same form for both orchestrators.

use std::collections::BTreeMap;
use std::fmt;

/// Workloads by the id of their service or controller.
pub(super) type Census = BTreeMap<String, Workload>;

/// A replicated service, or the pods of one controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Workload {
    pub(super) name: String,
    pub(super) kind: Kind,
    pub(super) desired: usize,
    /// The number of ready replicas on each node, by the name that its orchestrator uses.
    pub(super) ready: BTreeMap<String, usize>,
    /// Whether a replica has a node, is not ready yet, and is not known to fail.
    pub(super) is_starting: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Kind {
    Service {
        /// Whether the swarm may place all replicas on one node.
        can_gather: bool,
    },
    Pods(Controller),
}

/// The kind of a controller, which determines how its pods are found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Controller {
    /// Contains the template hash, if the ReplicaSet belongs to a Deployment.
    ReplicaSet(Option<String>),
    StatefulSet,
    Other,
}

/// A node in both orchestrators.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) swarm_id: String,
    pub(super) kubernetes_name: Option<String>,
}

impl Workload {
    pub(super) fn is_service(&self) -> bool {
        matches!(self.kind, Kind::Service { .. })
    }

    pub(super) fn total(&self) -> usize {
        self.ready.values().sum()
    }

    pub(super) fn ready_on(&self, place: &Place) -> usize {
        let node = match self.is_service() {
            true => Some(&place.swarm_id),
            false => place.kubernetes_name.as_ref(),
        };
        let count = node.and_then(|node| self.ready.get(node));
        count.copied().unwrap_or(0)
    }

    /// Describes the shortage if fewer than `wanted` replicas are ready.
    pub(super) fn shortage(&self, wanted: usize) -> Option<String> {
        let ready = self.total();
        (ready < wanted).then(|| format!("{self} has {ready} of {wanted} replicas ready"))
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.is_service() {
            true => write!(f, "the service `{}`", self.name),
            false => write!(f, "the workload `{}`", self.name),
        }
    }
}
