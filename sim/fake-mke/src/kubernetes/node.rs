//! Nodes: members of the swarm whose kubelets report to the API server.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::Kubernetes;
use super::status::{Failure, success};
use super::workload::Place;
use crate::engine;
use crate::http::Answer;
use crate::log::timestamp;

/// How long a kubelet may be silent before its node is not ready (`--node-monitor-grace-period`).
pub(super) const SILENCE: Duration = Duration::from_secs(40);

/// How often a kubelet writes the status of its node when nothing has changed
/// (`nodeStatusReportFrequency`).
const REPORT: Duration = Duration::from_secs(300);

/// The properties of a swarm node that matter to Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// Its id in the swarm.
    pub id: String,
    /// The name of its host.
    pub host_name: String,
    /// Its address.
    pub address: String,
    /// Whether it is a manager.
    pub is_manager: bool,
    /// The Unix time at which its engine became unreachable.
    pub silent_since: Option<Duration>,
}

impl Member {
    /// Converts a node that a manager's engine reports. The engine does not report when a node went down,
    /// so this assumes that the node monitor's grace period has already elapsed.
    pub fn seen(node: &engine::Node, now: Duration) -> Self {
        let is_up = node.state == "ready";
        Self {
            id: node.id.clone(),
            host_name: node.host_name.clone(),
            address: node.address.clone(),
            is_manager: node.is_manager,
            silent_since: (!is_up).then(|| now.saturating_sub(SILENCE)),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Node {
    pub(super) name: String,
    /// The id of the swarm member whose kubelet reports for it.
    member: String,
    pub(super) address: String,
    pub(super) is_manager: bool,
    pub(super) created: Duration,
    pub(super) is_unschedulable: bool,
    pub(super) annotations: BTreeMap<String, String>,
    /// Labels added through the API.
    pub(super) labels: BTreeMap<String, String>,
    /// The time at which its kubelet stopped reporting.
    pub(super) silent_since: Option<Duration>,
    pub(super) is_ready: bool,
    /// The time of the last change of `is_ready`.
    pub(super) changed: Duration,
    /// The time of the kubelet's last status update.
    reported: Duration,
    pub(super) revision: u64,
}

impl Node {
    fn new(member: &Member, now: Duration, revision: u64) -> Self {
        let name = member.host_name.to_lowercase();
        Self {
            annotations: BTreeMap::from([(
                "volumes.kubernetes.io/controller-managed-attach-detach".to_owned(),
                "true".to_owned(),
            )]),
            name,
            member: member.id.clone(),
            address: member.address.clone(),
            is_manager: member.is_manager,
            created: now,
            is_unschedulable: false,
            labels: BTreeMap::new(),
            silent_since: member.silent_since,
            is_ready: true,
            changed: now,
            reported: now,
            revision,
        }
    }

    /// Returns whether new pods with this placement can be scheduled on the node.
    pub(super) fn takes(&self, place: Place) -> bool {
        self.is_ready && !self.is_unschedulable && self.fits(place)
    }

    pub(super) fn fits(&self, place: Place) -> bool {
        match place {
            Place::All => true,
            Place::Managers => self.is_manager,
            Place::Workers => !self.is_manager,
        }
    }

    /// Returns the labels set by the kubelet, by MKE and through the API.
    pub(super) fn all_labels(&self) -> BTreeMap<String, String> {
        let collection = if self.is_manager { "system" } else { "shared" };
        let mut labels: BTreeMap<String, String> = [
            ("com.docker.ucp.collection", collection),
            ("kubernetes.io/arch", "amd64"),
            ("kubernetes.io/hostname", &self.name),
            ("kubernetes.io/os", "linux"),
        ]
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .into();
        if self.is_manager {
            labels.insert("node-role.kubernetes.io/master".to_owned(), String::new());
        }
        labels.extend(self.labels.clone());
        labels
    }

    fn taints(&self) -> Vec<Value> {
        let taint = |key: &str, effect: &str| json!({ "key": key, "effect": effect });
        let mut taints = Vec::new();
        if self.is_manager {
            taints.push(taint("com.docker.ucp.manager", "NoSchedule"));
        }
        if self.is_unschedulable {
            taints.push(taint("node.kubernetes.io/unschedulable", "NoSchedule"));
        }
        if !self.is_ready {
            for effect in ["NoSchedule", "NoExecute"] {
                taints.push(taint("node.kubernetes.io/unreachable", effect));
            }
        }
        taints
    }

    fn conditions(&self) -> Vec<Value> {
        let kinds = [
            (
                "MemoryPressure",
                "False",
                "KubeletHasSufficientMemory",
                "kubelet has sufficient memory available",
            ),
            (
                "DiskPressure",
                "False",
                "KubeletHasNoDiskPressure",
                "kubelet has no disk pressure",
            ),
            (
                "PIDPressure",
                "False",
                "KubeletHasSufficientPID",
                "kubelet has sufficient PID available",
            ),
            (
                "Ready",
                "True",
                "KubeletReady",
                "kubelet is posting ready status",
            ),
        ];
        let lost = (
            "Unknown",
            "NodeStatusUnknown",
            "Kubelet stopped posting node status.",
        );
        let conditions = kinds.map(|(kind, status, reason, message)| {
            let known = (status, reason, message);
            let (status, reason, message) = if self.is_ready { known } else { lost };
            json!({
                "type": kind, "status": status, "reason": reason, "message": message,
                "lastHeartbeatTime": timestamp(self.reported.as_secs()),
                "lastTransitionTime": timestamp(self.changed.as_secs()),
            })
        });
        conditions.into()
    }

    /// Returns the node's API object.
    pub(super) fn document(&self, minor: u32) -> Value {
        let mut spec = json!({});
        if self.is_unschedulable {
            spec["unschedulable"] = json!(true);
        }
        let taints = self.taints();
        if !taints.is_empty() {
            spec["taints"] = json!(taints);
        }
        json!({
            "kind": "Node", "apiVersion": "v1",
            "metadata": {
                "name": self.name,
                "uid": super::pod::uid("node", &self.name, self.created),
                "resourceVersion": self.revision.to_string(),
                "creationTimestamp": timestamp(self.created.as_secs()),
                "labels": self.all_labels(),
                "annotations": self.annotations,
            },
            "spec": spec,
            "status": {
                "conditions": self.conditions(),
                "addresses": [
                    { "type": "InternalIP", "address": self.address },
                    { "type": "Hostname", "address": self.name },
                ],
                "nodeInfo": { "kubeletVersion": format!("v1.{minor}.0"), "operatingSystem": "linux" },
            },
        })
    }
}

impl Kubernetes {
    /// Updates the nodes from the swarm's current members. A host that has rejoined remains one node,
    /// although the swarm also lists its old membership.
    pub(super) fn join(&mut self, members: &[Member]) {
        let mut hosts: BTreeMap<String, &Member> = BTreeMap::new();
        for member in members {
            let host = hosts
                .entry(member.host_name.to_lowercase())
                .or_insert(member);
            if host.silent_since.is_some() {
                *host = member;
            }
        }
        self.deleted
            .retain(|name, id| hosts.get(name).is_some_and(|member| member.id == *id));
        self.nodes.retain(|name, node| {
            let is_member = hosts.contains_key(name);
            if !is_member {
                node.silent_since.get_or_insert(self.now);
            }
            is_member || node.is_unschedulable
        });
        hosts.retain(|name, _| !self.deleted.contains_key(name));
        for (name, member) in hosts {
            let stopped = self.stopped.get(&name).copied();
            let member = Member {
                silent_since: stopped.or(member.silent_since),
                ..member.clone()
            };
            self.report(name, &member);
        }
    }

    pub(super) fn delete_node(&mut self, name: &str) -> Result<Answer, Failure> {
        let node = self.nodes.remove(name);
        let node = node.ok_or_else(|| Failure::not_found("nodes", name))?;
        self.deleted.insert(name.to_owned(), node.member);
        self.next_revision();
        self.reconcile();
        Ok(success(200))
    }

    /// Creates or updates the node of a swarm member.
    fn report(&mut self, name: String, member: &Member) {
        let Some(known) = self.nodes.get(&name).cloned() else {
            let revision = self.next_revision();
            let node = Node::new(member, self.now, revision);
            self.nodes.insert(name, node);
            return;
        };
        let mut node = Node {
            member: member.id.clone(),
            address: member.address.clone(),
            is_manager: member.is_manager,
            silent_since: member
                .silent_since
                .and(known.silent_since.or(member.silent_since)),
            ..known.clone()
        };
        if node.silent_since.is_none() {
            let was_silent = known.silent_since.is_some();
            if was_silent {
                self.restart_pods(&name);
            }
            if !node.is_ready {
                node.is_ready = true;
                node.changed = self.now;
            }
            if was_silent || self.now >= node.reported + REPORT {
                node.reported = self.now;
            }
        }
        if node != known {
            node.revision = self.next_revision();
            self.nodes.insert(name, node);
        }
    }
}
