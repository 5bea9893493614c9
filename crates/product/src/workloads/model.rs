//! The replicas of workloads, in the same form for the swarm, Kubernetes and plain containers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::kubernetes::owners::OwnerType;
use crate::run::Run;
use crate::tool::messages::NO_SUITABLE_NODE;
use crate::workloads::ids::{KubeName, NodeId, WorkloadKey};
use crate::workloads::service_spec::ServiceSpec;

/// Workloads by their [key](Workload::key).
pub(crate) type Workloads = BTreeMap<WorkloadKey, Workload>;

/// A service, the pods of a controller or Deployment, or a container with a restart policy.
#[derive(Debug, Clone, Default)]
pub(crate) struct Workload {
    /// The id of the service, controller or container. Deploying it again changes this.
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) kind: Kind,
    /// Whether it is a part of MKE, so that the user cannot act on advice about it.
    pub(crate) is_vendor: bool,
    /// Whether it is an optional part of MKE, which the waits for MKE do not cover.
    pub(crate) is_add_on: bool,
    pub(crate) desired: usize,
    /// The ids of the ready tasks or containers on each node, by the name that its orchestrator uses.
    pub(crate) ready: BTreeMap<String, Vec<String>>,
    /// By the name of the task, the uid of the pod, or the id of the container.
    pub(crate) slots: BTreeMap<String, Slot>,
    /// Whether a replica has a node, is not ready yet, and is not known to fail.
    pub(crate) is_starting: bool,
    /// Whether its replicas keep exiting with 0, and are started again.
    pub(crate) is_periodic: bool,
    /// Whether it is a container that has exited, and that its engine has started again.
    pub(crate) has_restarted: bool,
    pub(crate) has_health_check: bool,
    /// Whether its pods have a persistent volume.
    pub(crate) has_claim: bool,
    /// The orchestrator's reason why a replica is not ready.
    pub(crate) problem: Option<String>,
    /// The specification of a service.
    pub(crate) spec: Option<Arc<ServiceSpec>>,
    /// The hashes of the known ReplicaSets of a Deployment.
    pub(crate) revisions: BTreeSet<String>,
}

/// The place of one replica, which outlasts its restarts.
#[derive(Debug, Clone, Default)]
pub(crate) struct Slot {
    /// The node, by the name that its orchestrator uses. Empty if it has none yet.
    pub(crate) node: String,
    /// The name of a pod.
    pub(crate) pod: String,
    /// Identifies the template of a pod, if its controller labels it.
    pub(crate) revision: Option<String>,
    /// Identifies the current attempt to run the replica. `None` if the swarm has created none.
    pub(crate) attempt: Option<String>,
    /// The id of the task or container, if it is ready.
    pub(crate) ready: Option<String>,
    /// How long it has been running, according to its orchestrator. `None` if that is long or unknown.
    pub(crate) age: Option<Duration>,
    /// How long this run has seen it ready.
    pub(crate) uptime: Duration,
    /// Whether it waits for its restart delay, and its predecessor has not crashed.
    pub(crate) is_delayed: bool,
    /// Whether the latest attempt that has ended has failed.
    pub(crate) has_failed: bool,
    /// Whether that attempt was still running when its node went down.
    pub(crate) was_cut_off: bool,
    /// The id of that attempt, if it has exited with 0.
    pub(crate) completed: Option<String>,
    pub(crate) pattern: Pattern,
    /// The attempts that have exited or were rejected, as far as the orchestrator keeps them.
    pub(crate) exits: Vec<Exit>,
    /// How long a slot of a service has had no lasting replica. `None` if that is long or unknown.
    pub(crate) outage: Option<Duration>,
    /// The number of ended tasks that the swarm keeps, however they have ended.
    pub(crate) predecessors: usize,
    /// Whether it was already down before the first downtime.
    pub(crate) was_already_down: bool,
}

/// What the recent history of a slot shows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Pattern {
    #[default]
    Quiet,
    /// It has just crashed.
    Crash,
    /// It has crashed soon after a start, and has not outlived that since.
    EarlyCrash,
    CrashLoop,
    /// It keeps exiting with 0, and last did so this long ago.
    Completes(Duration),
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Exit {
    pub(crate) attempt: String,
    pub(crate) node: String,
    /// `None` after an exit with 0.
    pub(crate) error: Option<String>,
    /// The longest time for which it can have run, if that is known.
    pub(crate) lifetime: Option<Duration>,
    /// Whether it was an hour or more ago.
    pub(crate) is_old: bool,
    /// Whether the engine could not start it for a reason on its own host, such as a missing mount.
    pub(crate) is_rejected: bool,
}

/// Records of downtimes store this, so its serialised form must stay readable.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    #[default]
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
pub(crate) struct Controller {
    pub(crate) namespace: String,
    pub(crate) label: Label,
    /// Whether it is a ReplicaSet or a StatefulSet, whose desired size can be read.
    pub(crate) has_size: bool,
    /// The type of any other controller, such as the custom resource of an operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) owner: Option<Box<OwnerType>>,
    /// The hashes of the other ReplicaSets of a Deployment whose rollout is unfinished.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) other_hashes: BTreeSet<String>,
}

/// The label by which the pods of a controller are listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Label {
    TemplateHash(String),
    StatefulPod,
    Neither,
}

/// The system that reports a workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Swarm,
    Kubernetes,
    Engine,
}

/// Whether a node can run replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Presence {
    InService,
    /// It has not reported to the swarm yet.
    Unready,
    /// The operator has drained or paused it, or excluded it with a constraint.
    Inactive,
    /// It is down, or launchpad has drained it.
    Away,
}

/// A node in both orchestrators.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct NodeRef {
    pub(crate) swarm_id: NodeId,
    pub(crate) kubernetes_name: Option<KubeName>,
}

impl NodeRef {
    /// Returns a node whose name in Kubernetes is not known.
    pub(crate) fn in_swarm(swarm_id: NodeId) -> Self {
        Self {
            swarm_id,
            kubernetes_name: None,
        }
    }
}

impl Kind {
    pub(crate) fn source(&self) -> Source {
        match self {
            Self::Replicated | Self::Global | Self::Job => Source::Swarm,
            Self::DaemonSet | Self::Pods(_) => Source::Kubernetes,
            Self::Container { .. } => Source::Engine,
        }
    }

    /// Returns whether each replica belongs to its node, and can return only there.
    pub(crate) fn is_per_node(&self) -> bool {
        self.is_local() || *self == Self::Global
    }

    /// Returns whether it is read for one node at a time, without its other replicas.
    pub(crate) fn is_local(&self) -> bool {
        matches!(self, Self::DaemonSet | Self::Container { .. })
    }
}

impl Source {
    pub(crate) fn noun(self) -> &'static str {
        match self {
            Self::Swarm => "services",
            Self::Kubernetes => "pods",
            Self::Engine => "containers",
        }
    }
}

impl Slot {
    /// Returns whether the orchestrator tries to run a replica that matters, and that is not ready.
    pub(crate) fn is_pending(&self) -> bool {
        self.attempt.is_some() && self.ready.is_none() && !self.was_already_down
    }
}

impl Workload {
    /// Returns whether the swarm has said that no node can take a task.
    pub(crate) fn finds_no_node(&self) -> bool {
        let mut problem = self.problem.iter();
        problem.any(|text| text.starts_with(NO_SUITABLE_NODE))
    }

    pub(crate) fn exits(&self) -> impl Iterator<Item = &Exit> {
        self.slots.values().flat_map(|slot| &slot.exits)
    }

    /// Returns a workload of the operator, without replicas.
    pub(crate) fn new(name: String, kind: Kind) -> Self {
        let mut new = Self {
            name,
            kind,
            ..Self::default()
        };
        new.revisions = new.hash().into_iter().cloned().collect();
        if let Kind::Pods(controller) = &new.kind {
            new.revisions
                .extend(controller.other_hashes.iter().cloned());
        }
        new
    }

    pub(crate) fn key(&self) -> WorkloadKey {
        let kind = match &self.kind {
            Kind::Replicated | Kind::Global | Kind::Job => "service",
            Kind::DaemonSet => "daemonset",
            Kind::Pods(controller) => match controller.label {
                Label::TemplateHash(_) => "deployment",
                Label::StatefulPod => "statefulset",
                Label::Neither => "pods",
            },
            Kind::Container { .. } => "container",
        };
        WorkloadKey::new(format!("{kind}/{}", self.stable_name()))
    }

    /// Returns the name that outlasts updates: for a ReplicaSet, that of its Deployment.
    pub(crate) fn stable_name(&self) -> &str {
        let without = |hash| self.name.strip_suffix(&format!("-{hash}"));
        self.hash().and_then(without).unwrap_or(&self.name)
    }

    /// Stores all revisions in the kind, so that a record finds the pods of each of them again.
    pub(crate) fn note_revisions(&mut self) {
        let others = self
            .revisions
            .iter()
            .filter(|one| Some(*one) != self.hash())
            .cloned()
            .collect();
        if let Kind::Pods(controller) = &mut self.kind {
            controller.other_hashes = others;
        }
    }

    fn hash(&self) -> Option<&String> {
        match &self.kind {
            Kind::Pods(Controller {
                label: Label::TemplateHash(hash),
                ..
            }) => Some(hash),
            _ => None,
        }
    }

    /// Returns whether it is an agent of MKE. The waits for MKE's health cover these.
    pub(crate) fn is_agent(&self) -> bool {
        let serves_users = matches!(self.kind, Kind::Pods(_)) || self.is_add_on;
        self.is_vendor && !serves_users
    }

    pub(crate) fn is_awaitable(&self) -> bool {
        self.kind != Kind::Job && !self.is_agent()
    }

    pub(crate) fn is_ignored(&self, run: &Run) -> bool {
        run.ignores_workload(&self.name) || run.ignores_workload(self.stable_name())
    }

    /// Returns whether it keeps data that a further replica would lack, or would have to share.
    pub(crate) fn has_data(&self) -> bool {
        self.has_claim || self.spec.as_ref().is_some_and(|spec| spec.storage.is_local)
    }

    pub(crate) fn is_service(&self) -> bool {
        self.kind.source() == Source::Swarm
    }

    /// Returns whether it can stay up while a replica moves.
    pub(crate) fn is_redundant(&self) -> bool {
        matches!(self.kind, Kind::Replicated | Kind::Pods(_)) && self.desired > 1
    }

    /// Returns the slots that have no ready replica because of a failure.
    pub(crate) fn failing(&self) -> impl Iterator<Item = &Slot> {
        self.slots
            .values()
            .filter(|slot| slot.has_failed && slot.ready.is_none())
    }

    /// Returns the nodes that try to run a replica, and have no ready one.
    pub(crate) fn unready_nodes(&self) -> impl Iterator<Item = &String> {
        let pending = self.slots.values().filter(|slot| slot.is_pending());
        pending
            .map(|slot| &slot.node)
            .filter(|node| !self.ready.contains_key(*node))
    }

    /// Returns the pods that are not ready, although the same template works, and only on other nodes.
    /// The pods of a failed release are not ready anywhere, which says nothing about their nodes.
    pub(crate) fn lagging_pods(&self) -> impl Iterator<Item = &Slot> {
        let ready = self.slots.values().filter(|slot| slot.ready.is_some());
        let working = BTreeSet::from_iter(ready.map(|slot| &slot.revision));
        self.slots.values().filter(move |slot| {
            slot.is_pending()
                && !self.ready.contains_key(&slot.node)
                && working.contains(&slot.revision)
        })
    }

    /// Returns the name of a node in [`Self::ready`] and [`Self::slots`].
    pub(crate) fn node_name<'p>(&self, node_ref: &'p NodeRef) -> Option<&'p str> {
        match self.kind.source() {
            Source::Kubernetes => node_ref.kubernetes_name.as_ref().map(KubeName::as_ref),
            Source::Swarm | Source::Engine => Some(node_ref.swarm_id.as_ref()),
        }
    }

    pub(crate) fn slots_on(&self, node_ref: &NodeRef) -> impl Iterator<Item = &Slot> {
        let name = self.node_name(node_ref);
        self.slots
            .values()
            .filter(move |slot| Some(slot.node.as_str()) == name)
    }

    pub(crate) fn exits_on(&self, node_ref: &NodeRef) -> impl Iterator<Item = &Exit> {
        let name = self.node_name(node_ref);
        let all = self.slots.values().flat_map(|slot| &slot.exits);
        all.filter(move |exit| Some(exit.node.as_str()) == name)
    }

    pub(crate) fn total(&self) -> usize {
        self.ready.values().map(Vec::len).sum()
    }

    pub(crate) fn replicas_on(&self, node_ref: &NodeRef) -> &[String] {
        self.node_name(node_ref)
            .and_then(|node| self.ready.get(node))
            .map_or(&[], Vec::as_slice)
    }

    pub(crate) fn ready_on(&self, node_ref: &NodeRef) -> usize {
        self.replicas_on(node_ref).len()
    }

    /// Derives [`Self::ready`] from the slots.
    pub(crate) fn count_ready(&mut self) {
        self.ready.clear();
        for slot in self.slots.values() {
            if let Some(replica) = &slot.ready {
                self.ready
                    .entry(slot.node.clone())
                    .or_default()
                    .push(replica.clone());
            }
        }
    }
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let noun = match self.kind.source() {
            Source::Swarm => "service",
            Source::Kubernetes => "workload",
            Source::Engine => "container",
        };
        write!(f, "the {noun} `{}`", self.stable_name())
    }
}
