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

/// A member of the swarm, as far as Kubernetes depends on it.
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
    /// Since when its engine has not been heard of, as a time since 1970.
    pub silent_since: Option<Duration>,
}

impl Member {
    /// Returns a node as a manager's engine shows it now. The engine does not say since when a node is
    /// down: it is long enough for Kubernetes to know, too.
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

/// A node.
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
    /// Labels that somebody has added.
    pub(super) labels: BTreeMap<String, String>,
    /// Since when its kubelet has been silent.
    pub(super) silent_since: Option<Duration>,
    pub(super) is_ready: bool,
    /// When it became ready, or not ready.
    pub(super) changed: Duration,
    /// When its kubelet has written its status.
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

    /// Returns whether pods that may run there get started there.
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

    /// Returns all labels: those of the kubelet, those of MKE, and others.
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

    /// Returns it as the API shows it.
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
    /// Takes note of who is a member of the swarm now. A host that has joined again is still one node,
    /// although the swarm lists its old membership, too.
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

    /// Takes note of how a member is.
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
