//! The replicas of workloads, in the same form for both orchestrators.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::run::Run;

/// Workloads by the id of their service, controller or container.
pub(super) type Census = BTreeMap<String, Workload>;

/// A service, the pods of one controller, or a container with a restart policy.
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
    /// By the name of the task, the uid of the pod, or the id of the container.
    pub(super) slots: BTreeMap<String, Slot>,
    /// Whether a replica has a node, is not ready yet, and is not known to fail.
    pub(super) is_starting: bool,
    /// The orchestrator's reason why a replica is not ready.
    pub(super) problem: Option<String>,
}

/// The place of one replica, which outlasts its restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Slot {
    /// The node, by the name that its orchestrator uses.
    pub(super) node: String,
    /// The id of the task or container, if it is ready.
    pub(super) ready: Option<String>,
    /// How often the pod or container was restarted. Tasks are replaced instead.
    pub(super) restarts: usize,
    /// Whether the latest attempt to run it has failed. A later one may be ready.
    pub(super) has_failed: bool,
    /// Whether a container of the pod has exited with 0 after a short run, and is started again.
    pub(super) recycles: bool,
    /// The longest time for which that attempt can have run, if it has crashed, and none has outlived it.
    pub(super) crashed_after: Option<Duration>,
    /// The id of the latest ended task, if it has exited with 0.
    pub(super) completed: Option<String>,
    pub(super) task: NextTask,
}

/// The task of a slot that has not ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum NextTask {
    #[default]
    None,
    /// It waits for its restart delay, and its predecessor has not crashed.
    Delayed,
    Scheduled,
}

impl Slot {
    /// Returns whether the replica of `before` has been ready ever since.
    pub(super) fn continues(&self, before: &Self) -> bool {
        (&self.ready, self.restarts) == (&before.ready, before.restarts)
    }
}

/// The slots that were in a crash loop before the run, by the id of their workload.
pub(super) type CrashLoops = BTreeMap<String, BTreeSet<String>>;

pub(super) fn all_pods_crash(workload: &Workload, looping: &BTreeSet<String>) -> bool {
    matches!(workload.kind, Kind::Pods(_)) && looping.len() >= workload.desired
}

/// Counts the replicas in a crash loop as not ready, although they run at times.
pub(super) fn discount(census: &mut Census, loops: &CrashLoops) {
    for (id, looping) in loops {
        let Some(workload) = census.get_mut(id) else {
            continue;
        };
        // An evicted pod is replaced in a new slot.
        let all_crash = all_pods_crash(workload, looping);
        for (_, slot) in workload
            .slots
            .iter_mut()
            .filter(|(key, _)| all_crash || looping.contains(*key))
        {
            if let Some((replica, ready)) =
                slot.ready.take().zip(workload.ready.get_mut(&slot.node))
                && let Some(index) = ready.iter().position(|one| *one == replica)
            {
                ready.remove(index);
            }
        }
        workload.ready.retain(|_, replicas| !replicas.is_empty());
    }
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
    /// One whose health check was failing before the downtime only has to run again.
    Container {
        was_healthy: bool,
    },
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
            slots: BTreeMap::new(),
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

    pub(super) fn has_pods(&self) -> bool {
        matches!(self.kind, Kind::DaemonSet | Kind::Pods(_))
    }

    pub(super) fn is_container(&self) -> bool {
        matches!(self.kind, Kind::Container { .. })
    }

    /// Returns the slots that have no ready replica because of a failure.
    pub(super) fn failing(&self) -> impl Iterator<Item = &Slot> {
        self.slots
            .values()
            .filter(|slot| slot.has_failed && slot.ready.is_none())
    }

    /// Returns the name of a node in [`Self::ready`] and [`Self::slots`]. That of a container is empty.
    pub(super) fn node_name<'p>(&self, place: &'p Place) -> Option<&'p str> {
        match self.kind {
            Kind::Container { .. } => Some(""),
            Kind::DaemonSet | Kind::Pods(_) => place.kubernetes_name.as_deref(),
            Kind::Replicated | Kind::Global | Kind::Job => Some(&place.swarm_id),
        }
    }

    /// Returns whether each replica belongs to its node, and can return only there.
    pub(super) fn is_per_node(&self) -> bool {
        matches!(
            self.kind,
            Kind::Global | Kind::DaemonSet | Kind::Container { .. }
        )
    }

    /// Returns whether it can stay up while a replica moves.
    pub(super) fn is_redundant(&self) -> bool {
        matches!(self.kind, Kind::Replicated | Kind::Pods(_)) && self.desired > 1
    }

    pub(super) fn total(&self) -> usize {
        self.ready.values().map(Vec::len).sum()
    }

    pub(super) fn replicas_on(&self, place: &Place) -> &[String] {
        self.node_name(place)
            .and_then(|node| self.ready.get(node))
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
        let noun = match self.kind {
            Kind::Container { .. } => "container",
            Kind::DaemonSet | Kind::Pods(_) => "workload",
            Kind::Replicated | Kind::Global | Kind::Job => "service",
        };
        write!(f, "the {noun} `{}`", self.name)
    }
}
