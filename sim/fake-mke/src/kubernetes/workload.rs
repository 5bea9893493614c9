//! Workloads and their pod templates.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Breakage, Crashes, Operator, SYSTEM, key};

/// The kind of a pod's owner.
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
    /// A bare pod, which is never replaced.
    Nothing,
    /// A static pod from a manifest file of the kubelet. The API shows its mirror pod.
    File,
}

/// A set of identical pods and their owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workload {
    /// Its namespace.
    pub namespace: String,
    /// Its name, which is also the prefix of the pod names.
    pub name: String,
    /// The kind of the owner.
    pub kind: Kind,
    /// How many pods there are; a DaemonSet has one per node.
    pub replicas: usize,
    /// The labels of its pods.
    pub labels: BTreeMap<String, String>,
    /// The nodes of the initial pods, used round-robin. If empty, the scheduler chooses. Required for static pods.
    pub nodes: Vec<String>,
    /// Whether its pods have an `emptyDir` volume, whose data an eviction destroys.
    pub has_empty_dir: bool,
    /// Whether its pods share a `ReadWriteOnce` volume, which only one node can attach at a time.
    #[serde(default)]
    pub shares_volume: bool,
    /// Whether its pods have a persistent volume that only the first of `nodes` can reach.
    #[serde(default)]
    pub has_local_volume: bool,
    /// Whether its pods have the restart policy `Never`, so that they fail when their engine stops.
    #[serde(default)]
    pub never_restarts: bool,
    /// Whether its image does not exist, so that no pod ever starts.
    #[serde(default)]
    pub lacks_image: bool,
    /// Set if a custom resource takes the place of the StatefulSet.
    #[serde(default)]
    pub operator: Option<Operator>,
    /// Whether its pods have a finalizer. It is never removed, so terminated pods remain listed.
    pub has_finalizer: bool,
    /// Whether its pods require the first of `nodes`, and tolerate that it is cordoned.
    pub is_pinned: bool,
    /// The grace period (`terminationGracePeriodSeconds`).
    pub grace: Duration,
    /// How long a pod takes to exit, unless the grace period expires first.
    pub ends_in: Duration,
    /// How long a pod takes to become ready after it is scheduled.
    pub starts_in: Duration,
    /// Set if its containers crash.
    #[serde(default)]
    pub crashes: Option<Crashes>,
    /// Set if its pods fail after [`Kubernetes::break_node`](super::Kubernetes::break_node).
    #[serde(default)]
    pub on_broken_node: Option<Breakage>,
    /// The periods in which its containers exit at their start, because a dependency is missing.
    #[serde(default)]
    pub lacks_dependency: Vec<Range<Duration>>,
    /// The Unix time of its creation. It gives a new uid to a workload that is deployed again.
    #[serde(default)]
    pub created: Duration,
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
            has_local_volume: false,
            never_restarts: false,
            lacks_image: false,
            operator: None,
            has_finalizer: false,
            is_pinned: false,
            grace: Duration::from_secs(30),
            ends_in: Duration::from_secs(2),
            starts_in: Duration::from_secs(3),
            crashes: None,
            on_broken_node: None,
            lacks_dependency: Vec::new(),
            created: Duration::ZERO,
            place: Place::Workers,
        }
    }

    pub(super) fn key(&self) -> String {
        key(&self.namespace, &self.name)
    }
}

/// Returns MKE's own workloads (from `kubectl get pods -A` of UCP 3.2, and the components of manager and
/// worker nodes in the documentation of MKE 3.8). Its other components are plain containers, so MKE
/// has no mirror pods.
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
