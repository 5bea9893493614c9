//! The names by which messages refer to nodes.

use std::collections::BTreeMap;

use crate::workloads::ids::{KubeName, NodeId};
use crate::workloads::model::{Source, Workload};

#[derive(Default)]
pub(super) struct Names {
    /// The name that `--only` accepts, or the hostname of a node that is not in the configuration.
    pub(super) hosts: BTreeMap<NodeId, String>,
    /// The usual name of each node in Kubernetes.
    pub(super) hostnames: BTreeMap<KubeName, NodeId>,
    /// The actual names of the nodes that the plan takes down.
    pub(super) planned: BTreeMap<KubeName, NodeId>,
}

impl Names {
    pub(super) fn of<'a>(&'a self, node: &'a NodeId) -> &'a str {
        self.hosts.get(node).map_or(node.as_ref(), String::as_str)
    }

    /// Translates the name that the orchestrator of a workload uses for a node.
    pub(super) fn translate(&self, workload: &Workload, name: &str) -> String {
        if workload.kind.source() != Source::Kubernetes {
            return self.of(&NodeId::new(name)).to_owned();
        }
        let key = KubeName::new(name);
        self.planned
            .get(&key)
            .or(self.hostnames.get(&key))
            .map_or(name, |node| self.of(node))
            .to_owned()
    }
}
