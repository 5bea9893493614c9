//! Pods: their lifecycle and their API objects.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::workload::{Kind, Workload};
use super::{Operator, key};
use crate::command::Seed;
use crate::log::timestamp;
use crate::{backup, password};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Pod {
    pub(super) namespace: String,
    pub(super) name: String,
    /// The workload that it belongs to, by namespace and name.
    pub(super) workload: String,
    pub(super) created: Duration,
    pub(super) node: Option<String>,
    pub(super) phase: Phase,
    /// The time at which its containers become ready.
    pub(super) ready_at: Option<Duration>,
    /// How often its containers have restarted with the engine.
    #[serde(default)]
    pub(super) restarts: usize,
    pub(super) end: Option<Termination>,
    pub(super) revision: u64,
}

/// The `status.phase` of a pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Phase {
    Pending,
    Running,
    Succeeded,
    Failed,
}

impl Phase {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Pending => "Pending",
            Self::Running => "Running",
            Self::Succeeded => "Succeeded",
            Self::Failed => "Failed",
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Termination {
    /// The end of the grace period (`deletionTimestamp`).
    pub(super) deadline: Duration,
    /// The length of the grace period.
    pub(super) grace: Duration,
    /// The time at which the containers exit.
    pub(super) over: Duration,
}

impl Pod {
    pub(super) fn key(&self) -> String {
        key(&self.namespace, &self.name)
    }

    pub(super) fn uid(&self) -> String {
        uid("pod", &self.key(), self.created)
    }

    /// Returns the labels of its template, and those that its controller adds.
    pub(super) fn labels(&self, workload: &Workload) -> BTreeMap<String, String> {
        let mut labels = workload.labels.clone();
        if workload.kind == Kind::StatefulSet && workload.operator.is_none() {
            let label = "statefulset.kubernetes.io/pod-name";
            labels.insert(label.to_owned(), self.name.clone());
        }
        labels
    }

    /// Returns the pod's API object.
    pub(super) fn document(&self, workload: &Workload, is_ready: bool) -> Value {
        let mut metadata = json!({
            "name": self.name, "namespace": self.namespace,
            "uid": self.uid(),
            "resourceVersion": self.revision.to_string(),
            "creationTimestamp": timestamp(self.created.as_secs()),
            "labels": self.labels(workload),
        });
        if let Some(end) = &self.end {
            metadata["deletionTimestamp"] = json!(timestamp(end.deadline.as_secs()));
            metadata["deletionGracePeriodSeconds"] = json!(end.grace.as_secs());
        }
        if workload.has_finalizer {
            metadata["finalizers"] = json!(["example.com/cleanup"]);
        }
        if let Some(owner) = self.owner(workload) {
            metadata["ownerReferences"] = json!([owner]);
        }
        if workload.kind == Kind::File {
            metadata["annotations"] = json!({
                "kubernetes.io/config.mirror": uid("file", &workload.key(), Duration::ZERO),
                "kubernetes.io/config.source": "file",
            });
        }
        let mut volumes = vec![json!({ "name": "kube-api-access", "projected": {} })];
        if workload.has_empty_dir {
            volumes.push(json!({ "name": "scratch", "emptyDir": {} }));
        }
        if workload.shares_volume || workload.has_local_volume {
            let claim = json!({ "claimName": workload.name });
            volumes.push(json!({ "name": "data", "persistentVolumeClaim": claim }));
        }
        let mut spec = json!({
            "containers": [{ "name": workload.name, "image": format!("{}:latest", workload.name) }],
            "terminationGracePeriodSeconds": workload.grace.as_secs(),
            "volumes": volumes,
        });
        if let Some(node) = &self.node {
            spec["nodeName"] = json!(node);
        }
        if workload.never_restarts {
            spec["restartPolicy"] = json!("Never");
        }
        if workload.is_pinned {
            spec["nodeSelector"] = json!({ "kubernetes.io/hostname": workload.nodes.first() });
            spec["tolerations"] = json!([{ "operator": "Exists" }]);
        }
        json!({
            "kind": "Pod", "apiVersion": "v1", "metadata": metadata, "spec": spec,
            "status": { "phase": self.phase.name(), "conditions": self.conditions(workload, is_ready) },
        })
    }

    fn conditions(&self, workload: &Workload, is_ready: bool) -> Value {
        let word = |is_so: bool| if is_so { "True" } else { "False" };
        let mut scheduled = json!({ "type": "PodScheduled", "status": word(self.node.is_some()) });
        if self.node.is_none() {
            scheduled["reason"] = json!("Unschedulable");
            scheduled["message"] = if workload.has_local_volume {
                json!("no node is available: 1 node(s) were unschedulable")
            } else {
                json!("no node is available")
            };
        }
        json!([{ "type": "Ready", "status": word(is_ready) }, scheduled])
    }

    fn owner(&self, workload: &Workload) -> Option<Value> {
        let (version, kind) = match workload.kind {
            Kind::ReplicaSet => ("apps/v1", "ReplicaSet"),
            Kind::StatefulSet => match workload.operator {
                Some(operator) => (Operator::API_VERSION, operator.kind()),
                None => ("apps/v1", "StatefulSet"),
            },
            Kind::DaemonSet => ("apps/v1", "DaemonSet"),
            Kind::Job | Kind::RunningJob => ("batch/v1", "Job"),
            Kind::File => ("v1", "Node"),
            Kind::Nothing => return None,
        };
        let name = match workload.kind {
            Kind::File => self.node.as_deref().unwrap_or_default(),
            _ => &workload.name,
        };
        Some(json!({
            "apiVersion": version, "kind": kind, "name": name, "controller": true,
            "uid": uid(kind, name, workload.created),
        }))
    }
}

/// Derives a deterministic UID for an object.
pub(super) fn uid(kind: &str, name: &str, created: Duration) -> String {
    backup::id(Seed([0; 32]), &format!("{kind} {name} {created:?}"))
}

/// Returns the five-character suffix that makes a pod name unique.
pub(super) fn suffix(workload: &str, revision: u64) -> String {
    const LETTERS: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";
    let bytes = password::derive(Seed([0; 32]), &format!("{workload} {revision}"));
    let letters = bytes.iter().take(5);
    letters
        .map(|byte| char::from(LETTERS[usize::from(*byte) % LETTERS.len()]))
        .collect()
}
