//! The progress of each node through its downtime. The front page of `decide` shows the transitions.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::disruption::Interruption;
use super::verdict::SETTLE_TIME;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::{Kind, NodeRef, Slot, Workload, Workloads};

#[derive(Default)]
pub(super) enum NodeStatus {
    #[default]
    InService,
    /// A failed step or an earlier run has left it down or drained.
    LeftOut,
    /// It may go down, but its workloads still run.
    Admitted(Arc<NodeDown>),
    Down(Arc<NodeDown>),
    /// It is in service again, and has reported which replicas it has lost.
    Returned(Arc<NodeDown>),
}

/// The nodes that are not simply in service.
#[derive(Default)]
pub(super) struct NodeStatuses(BTreeMap<NodeId, NodeStatus>);

/// A node that goes down, with its workloads as they were before.
pub(super) struct NodeDown {
    pub(super) node_ref: NodeRef,
    pub(super) interruption: Interruption,
    /// A digest of its change.
    pub(super) change: Option<String>,
    /// The workloads that have or had a replica on the node.
    pub(super) workloads: Workloads,
    /// Whether one of them had not returned from another downtime, so that this one may be the repair.
    pub(super) may_repair: bool,
    /// The services that move one replica before the drain.
    pub(super) canaries: BTreeSet<WorkloadKey>,
}

impl NodeStatus {
    fn downtime(&self) -> Option<&Arc<NodeDown>> {
        match self {
            Self::Admitted(down) | Self::Down(down) | Self::Returned(down) => Some(down),
            Self::InService | Self::LeftOut => None,
        }
    }
}

impl NodeStatuses {
    /// Returns the downtime of a node between its admission and the end of its last step.
    pub(super) fn downtime(&self, node: &NodeId) -> Option<&Arc<NodeDown>> {
        self.0.get(node)?.downtime()
    }

    pub(super) fn downtimes(&self) -> impl Iterator<Item = &NodeDown> {
        self.0
            .values()
            .filter_map(NodeStatus::downtime)
            .map(Arc::as_ref)
    }

    pub(super) fn has_downtimes(&self) -> bool {
        self.downtimes().next().is_some()
    }

    /// Returns whether a node is in service, and in no downtime.
    pub(super) fn is_in_service(&self, node: &NodeId) -> bool {
        !self.0.contains_key(node)
    }

    /// Returns whether a node is down, or drained by launchpad.
    pub(super) fn is_away(&self, node: &NodeId) -> bool {
        matches!(
            self.0.get(node),
            Some(NodeStatus::LeftOut | NodeStatus::Down(_))
        )
    }

    pub(super) fn is_left_out(&self, node: &NodeId) -> bool {
        matches!(self.0.get(node), Some(NodeStatus::LeftOut))
    }

    pub(super) fn has_returned(&self, node: &NodeId) -> bool {
        matches!(self.0.get(node), Some(NodeStatus::Returned(_)))
    }

    pub(super) fn admit(&mut self, down: NodeDown) {
        let node = down.id().clone();
        self.update(&node, |status| match status {
            NodeStatus::LeftOut | NodeStatus::Down(_) => NodeStatus::Down(down.into()),
            _ => NodeStatus::Admitted(down.into()),
        });
    }

    pub(super) fn take_down(&mut self, node: &NodeId) {
        self.update(node, |status| {
            status
                .downtime()
                .cloned()
                .map_or(NodeStatus::LeftOut, NodeStatus::Down)
        });
    }

    pub(super) fn bring_back(&mut self, node: &NodeId) {
        self.update(node, |status| {
            status
                .downtime()
                .cloned()
                .map_or(NodeStatus::InService, NodeStatus::Returned)
        });
    }

    pub(super) fn release(&mut self, node: &NodeId) {
        self.update(node, |status| match status {
            NodeStatus::LeftOut | NodeStatus::Down(_) => NodeStatus::LeftOut,
            _ => NodeStatus::InService,
        });
    }

    fn update(&mut self, node: &NodeId, next: impl FnOnce(NodeStatus) -> NodeStatus) {
        let status = next(self.0.remove(node).unwrap_or_default());
        if !matches!(status, NodeStatus::InService) {
            self.0.insert(node.clone(), status);
        }
    }
}

impl NodeDown {
    pub(super) fn id(&self) -> &NodeId {
        &self.node_ref.swarm_id
    }

    /// Returns the workloads of which it stops a ready replica.
    pub(super) fn stopped(&self) -> impl Iterator<Item = (&WorkloadKey, &Workload)> {
        self.workloads.iter().filter(|(key, _)| self.stops(key))
    }

    pub(super) fn stops(&self, key: &WorkloadKey) -> bool {
        self.workloads
            .get(key)
            .is_some_and(|one| one.kind != Kind::Job && one.ready_on(&self.node_ref) > 0)
    }

    /// Returns the workloads that can move, and whose ready replicas are all on the node.
    pub(super) fn gathered(&self) -> impl Iterator<Item = (&WorkloadKey, &Workload)> {
        self.stopped()
            .filter(|(_, one)| !one.kind.is_per_node() && one.ready.len() == 1)
    }

    /// Returns a workload with a replica that has only just started. It may be in a crash loop of
    /// which no history is left.
    pub(super) fn unsettled(&self) -> Option<&Workload> {
        let is_new = |slot: &Slot| {
            slot.ready.is_some()
                && slot
                    .age
                    .is_some_and(|age| age.max(slot.uptime) < SETTLE_TIME)
        };
        let mut all = self.stopped().map(|(_, one)| one);
        all.find(|one| !one.is_vendor && !one.is_periodic && one.slots.values().any(is_new))
    }
}
