//! What a plan does to nodes, and what it has said about their workloads.

use std::collections::{BTreeMap, BTreeSet};

use phase::Effect;

use crate::workloads::ids::{NodeId, WorkloadKey};

#[derive(Default)]
pub(crate) struct PlannedDisruption {
    /// The announced outages, by the key of the workload. They permit a stop, but no loss.
    pub(crate) outages: BTreeMap<WorkloadKey, Outage>,
    /// The number of replicas that can return, if the plan has said that the others will not.
    pub(crate) limits: BTreeMap<WorkloadKey, usize>,
    /// The ids of the nodes that can run a workload, by its name, if there are few of them.
    pub(crate) placements: BTreeMap<String, BTreeSet<NodeId>>,
    /// The services that may have an outage if their replicas gather while another workload is down.
    pub(crate) may_gather: BTreeSet<WorkloadKey>,
    /// The downtimes that have not begun, in the order of the plan, without removals.
    pub(crate) upcoming: Vec<(NodeId, Interruption)>,
    /// The last few of these nodes that can run each workload.
    pub(crate) fallbacks: BTreeMap<WorkloadKey, Vec<NodeId>>,
    /// A digest of the steps of each host, by its name.
    pub(crate) changes: BTreeMap<String, String>,
    /// Whether the plan could read the pods. If not, it has warned of that.
    pub(crate) knows_pods: bool,
}

/// When a workload may lose its last ready replica for a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outage {
    /// It lacked replicas in the plan. One that is starting is awaited first.
    IfIncomplete,
    /// That wait is over. Pods are still evicted one at a time, because their replacements may hang, too.
    AfterWait,
    WithoutDrain,
    Always,
}

impl PlannedDisruption {
    /// Returns whether a node has yet to get a change that interrupts it like this. Engines are changed
    /// before MKE, so a node that only awaits its eviction for MKE already has the new engine.
    pub(super) fn is_upcoming(&self, node: &NodeId, change: Interruption) -> bool {
        let is_eviction = change == Interruption::Eviction;
        self.upcoming
            .iter()
            .any(|(one, how)| one == node && (is_eviction || *how != Interruption::Eviction))
    }

    /// Returns the workloads for which the `drained` nodes leave only one node, each with that node.
    pub(crate) fn last_nodes<'a>(
        &'a self,
        drained: &'a BTreeSet<NodeId>,
    ) -> impl Iterator<Item = (&'a String, &'a NodeId)> {
        self.placements.iter().filter_map(|(name, nodes)| {
            match Vec::from_iter(nodes.difference(drained))[..] {
                [last] if nodes.len() > 1 => Some((name, last)),
                _ => None,
            }
        })
    }
}

/// What consecutive steps do to the workloads of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Interruption {
    /// A command of the operator runs without a drain. It may restart the engine.
    Command,
    /// The engine stops without a drain.
    Restart,
    /// Pods move or restart, and swarm tasks stay, as in an upgrade of MKE.
    Eviction,
    Drain,
    Removal,
}

impl Interruption {
    /// `is_host` is whether the target of the steps is the host that executes them.
    pub(crate) fn of(effects: &[Effect], is_host: bool) -> Option<Self> {
        let has = |effect| effects.contains(&effect);
        match (has(Effect::Drains), is_host) {
            (true, false) => Some(Self::Removal),
            (true, true) if has(Effect::RestartsMke) => Some(Self::Eviction),
            (true, true) => Some(Self::Drain),
            (false, true) if has(Effect::StopsEngine) => Some(Self::Restart),
            (false, true) if has(Effect::RunsCommand) => Some(Self::Command),
            (false, _) => None,
        }
    }

    pub(crate) fn evicts_pods(self) -> bool {
        matches!(self, Self::Eviction | Self::Drain | Self::Removal)
    }
}
