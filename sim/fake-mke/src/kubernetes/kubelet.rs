//! Kubelets and their leases.

use std::time::Duration;

use serde_json::{Value, json};

use super::node::Node;
use super::{Kubernetes, key};
use crate::log::timestamp;

/// The interval at which a kubelet renews its lease, in seconds.
const RENEWAL: u64 = 10;

/// The state of the kubelet of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kubelet {
    /// The name of the node.
    pub node: String,
    /// The address of the node.
    pub address: String,
    /// Whether the node is a manager.
    pub is_manager: bool,
    /// Whether the kubelet runs.
    pub is_running: bool,
    /// The `Ready` condition, which stays true for some time after the kubelet has stopped.
    pub is_ready: bool,
    /// The `renewTime` of the lease.
    pub renewed: String,
    /// The Unix time of [`Kubernetes::break_node`].
    pub broken_since: Option<Duration>,
}

impl Kubernetes {
    /// Stops the kubelet of a node, regardless of the state of its engine.
    pub fn stop_kubelet(&mut self, node: &str) {
        self.stopped.insert(node.to_owned(), self.now);
    }

    /// Starts a kubelet that was stopped. It registers its node again, if that was deleted.
    pub fn start_kubelet(&mut self, node: &str) {
        self.stopped.remove(node);
        self.deleted.remove(node);
    }

    /// Makes the pods that start on a node from now on fail, as their workload says. Running pods stay ready.
    pub fn break_node(&mut self, node: &str) {
        self.broken.entry(node.to_owned()).or_insert(self.now);
    }

    /// Undoes [`Kubernetes::break_node`]. The pods recover at once.
    pub fn repair_node(&mut self, node: &str) {
        self.broken.remove(node);
    }

    /// Says whether the dependency of a workload is available. Without it, new containers exit with 1.
    pub fn set_dependency(&mut self, namespace: &str, name: &str, is_available: bool) {
        let Some(workload) = self.workloads.get_mut(&key(namespace, name)) else {
            return;
        };
        let periods = &mut workload.lacks_dependency;
        match periods.last_mut().filter(|last| last.end == Duration::MAX) {
            Some(current) if is_available => current.end = self.now,
            None if !is_available => periods.push(self.now..Duration::MAX),
            _ => {}
        }
    }

    /// Returns the kubelets of all nodes.
    pub fn kubelets(&self) -> Vec<Kubelet> {
        let kubelet = |node: &Node| Kubelet {
            node: node.name.clone(),
            address: node.address.clone(),
            is_manager: node.is_manager,
            is_running: node.silent_since.is_none(),
            is_ready: node.is_ready,
            renewed: node.renewed(self.now),
            broken_since: self.broken.get(&node.name).copied(),
        };
        self.nodes.values().map(kubelet).collect()
    }
}

impl Node {
    pub(super) fn lease(&self, now: Duration) -> Value {
        json!({
            "kind": "Lease", "apiVersion": "coordination.k8s.io/v1",
            "metadata": { "name": self.name, "namespace": "kube-node-lease" },
            "spec": {
                "holderIdentity": self.name, "leaseDurationSeconds": 40,
                "renewTime": self.renewed(now),
            },
        })
    }

    fn renewed(&self, now: Duration) -> String {
        // Counted from the creation of the node, so that a run does not depend on the time of day.
        let alive = self.silent_since.unwrap_or(now);
        let age = alive.saturating_sub(self.created).as_secs();
        timestamp(self.created.as_secs() + age - age % RENEWAL).replace('Z', ".000000Z")
    }
}
