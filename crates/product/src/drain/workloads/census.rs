//! The replicas of workloads, in the same form for both orchestrators.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::run::Run;

/// Workloads by the id of their service or controller.
pub(super) type Census = BTreeMap<String, Workload>;

/// A service, or the pods of one controller.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Workload {
    pub(super) name: String,
    pub(super) kind: Kind,
    /// Whether it is a part of MKE, so that the user cannot act on advice about it.
    pub(super) is_vendor: bool,
    pub(super) desired: usize,
    /// The ids of the ready tasks or containers on each node, by the name that its orchestrator uses.
    pub(super) ready: BTreeMap<String, Vec<String>>,
    /// The node of each task that the swarm wants to run, ready or not. Empty if it has none yet.
    pub(super) scheduled: Vec<String>,
    /// The node of each task that waits for its restart delay, by its slot, unless its predecessor has failed.
    pub(super) delayed: BTreeMap<String, String>,
    /// The node of each task that has exited with 0 and has no successor, by the id of the task.
    pub(super) completed: BTreeMap<String, String>,
    /// Whether a replica has a node, is not ready yet, and is not known to fail.
    pub(super) is_starting: bool,
    /// The orchestrator's reason why a replica is not ready.
    pub(super) problem: Option<String>,
}

/// Records of downtimes store this, so its serialised form must stay readable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Kind {
    Replicated,
    Global,
    Job,
    DaemonSet,
    Pods(Controller),
}

/// A controller whose pods can move.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) struct Controller {
    pub(super) namespace: String,
    pub(super) label: Label,
    /// Whether it is a ReplicaSet or a StatefulSet, whose desired size can be read.
    pub(super) has_size: bool,
}

/// The label by which the pods of a controller are listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Label {
    TemplateHash(String),
    StatefulPod,
    Neither,
}

/// A node in both orchestrators.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) swarm_id: String,
    pub(super) kubernetes_name: Option<String>,
}

impl Workload {
    /// Returns a workload without replicas.
    pub(super) fn new(name: String, kind: Kind, is_vendor: bool) -> Self {
        Self {
            name,
            kind,
            is_vendor,
            desired: 0,
            ready: BTreeMap::new(),
            scheduled: Vec::new(),
            delayed: BTreeMap::new(),
            completed: BTreeMap::new(),
            is_starting: false,
            problem: None,
        }
    }

    /// Returns whether it is an agent of MKE. The waits for MKE's health cover these.
    pub(super) fn is_agent(&self) -> bool {
        let serves_users =
            matches!(self.kind, Kind::Pods(_)) || self.name.starts_with("ucp-interlock");
        self.is_vendor && !serves_users
    }

    pub(super) fn is_awaitable(&self) -> bool {
        self.kind != Kind::Job && !self.is_agent()
    }

    /// Returns the name that outlasts updates: for a ReplicaSet, that of its Deployment.
    pub(super) fn stable_name(&self) -> &str {
        let Kind::Pods(Controller {
            label: Label::TemplateHash(hash),
            ..
        }) = &self.kind
        else {
            return &self.name;
        };
        self.name
            .strip_suffix(&format!("-{hash}"))
            .unwrap_or(&self.name)
    }

    pub(super) fn is_ignored(&self, run: &Run) -> bool {
        run.ignores_workload(&self.name) || run.ignores_workload(self.stable_name())
    }

    pub(super) fn is_service(&self) -> bool {
        matches!(self.kind, Kind::Replicated | Kind::Global | Kind::Job)
    }

    /// Returns whether each replica belongs to its node, and can return only there.
    pub(super) fn is_per_node(&self) -> bool {
        matches!(self.kind, Kind::Global | Kind::DaemonSet)
    }

    /// Returns whether it can stay up while a replica moves.
    pub(super) fn is_redundant(&self) -> bool {
        matches!(self.kind, Kind::Replicated | Kind::Pods(_)) && self.desired > 1
    }

    pub(super) fn total(&self) -> usize {
        self.ready.values().map(Vec::len).sum()
    }

    pub(super) fn replicas_on(&self, place: &Place) -> &[String] {
        let node = match self.is_service() {
            true => Some(&place.swarm_id),
            false => place.kubernetes_name.as_ref(),
        };
        node.and_then(|node| self.ready.get(node))
            .map_or(&[], Vec::as_slice)
    }

    pub(super) fn ready_on(&self, place: &Place) -> usize {
        self.replicas_on(place).len()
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
