//! What runs pods, and what its pods are like.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{SYSTEM, key};

/// What a pod belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// A ReplicaSet: a pod that ends is replaced at once, on any node.
    ReplicaSet,
    /// A StatefulSet: a pod that has ended is replaced under the same name.
    StatefulSet,
    /// A DaemonSet: a pod on every node, on cordoned ones as well.
    DaemonSet,
    /// A Job whose pods are completed.
    Job,
    /// A Job without retries whose pods are still running.
    RunningJob,
    /// Nothing: a pod that ends is gone.
    Nothing,
    /// A file of the kubelet. The API shows a mirror of the pod.
    File,
}

/// Something that runs pods.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// Its namespace.
    pub namespace: String,
    /// Its name; those of its pods begin with it.
    pub name: String,
    /// What it is.
    pub kind: Kind,
    /// How many pods there are; a DaemonSet has one per node.
    pub replicas: usize,
    /// The labels of its pods.
    pub labels: BTreeMap<String, String>,
    /// The nodes of the first pods, in turn; none where the scheduler chooses. Files need one.
    pub nodes: Vec<String>,
    /// Whether a pod loses data of an `emptyDir` with its node.
    pub has_empty_dir: bool,
    /// Whether its pods share a `ReadWriteOnce` volume, which only one node can attach at a time.
    #[serde(default)]
    pub shares_volume: bool,
    /// Whether a pod that has ended stays until somebody removes its finalizer. Nobody does.
    pub has_finalizer: bool,
    /// Whether its pods require the first of `nodes`, and tolerate that it is cordoned.
    pub is_pinned: bool,
    /// How long a pod may take to end (`terminationGracePeriodSeconds`).
    pub grace: Duration,
    /// How long it takes to end, if it may.
    pub ends_in: Duration,
    /// How long it takes from its node to being ready.
    pub starts_in: Duration,
    /// Which nodes its pods may run on.
    pub place: Place,
}

/// Which nodes pods may run on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Place {
    /// Workers: MKE keeps pods of users off its managers, unless an administrator allows it.
    Workers,
    /// Managers.
    Managers,
    /// All nodes.
    All,
}

impl Workload {
    /// Describes a workload of one pod in the namespace `default`, whose label `app` is its name.
    pub fn new(kind: Kind, name: &str) -> Self {
        Self {
            namespace: "default".to_owned(),
            name: name.to_owned(),
            kind,
            replicas: 1,
            labels: BTreeMap::from([("app".to_owned(), name.to_owned())]),
            nodes: Vec::new(),
            has_empty_dir: false,
            shares_volume: false,
            has_finalizer: false,
            is_pinned: false,
            grace: Duration::from_secs(30),
            ends_in: Duration::from_secs(2),
            starts_in: Duration::from_secs(3),
            place: Place::Workers,
        }
    }

    pub(super) fn key(&self) -> String {
        key(&self.namespace, &self.name)
    }
}

/// Returns what MKE runs in Kubernetes (`kubectl get pods -A` of UCP 3.2, and the components of
/// manager and worker nodes in the documentation of MKE 3.8). Its other parts are plain containers, so
/// there are no mirror pods of it.
pub(super) fn of_mke() -> Vec<Workload> {
    let all = [
        (Kind::DaemonSet, "calico-node", 0, Place::All),
        (
            Kind::ReplicaSet,
            "calico-kube-controllers-784d968c7f",
            1,
            Place::Managers,
        ),
        (Kind::ReplicaSet, "coredns-665c6f959f", 2, Place::Managers),
    ];
    let workloads = all.map(|(kind, name, replicas, place)| Workload {
        namespace: SYSTEM.to_owned(),
        replicas,
        place,
        ..Workload::new(kind, name)
    });
    workloads.into()
}
