//! Kubernetes, as far as draining a node needs it: nodes, pods, evictions, disruption budgets.
//!
//! [`Kubernetes`] holds the objects in a cluster's key-value store, and runs the controllers. All
//! managers share one instance. The adapter reports the swarm's members ([`Kubernetes::observe`]) and
//! forwards requests ([`Kubernetes::answer`]). Time passes between calls: kubelets time out, and pods
//! start, terminate and are replaced.
//!
//! | module | holds |
//! |---|---|
//! | `api` | paths and methods |
//! | `budget` | disruption budgets |
//! | `controllers` | the control loops |
//! | `crash` | pods that fail |
//! | `eviction` | evicting and deleting pods |
//! | `kubelet` | kubelets and their leases |
//! | `list` | selectors and pagination |
//! | `node` | nodes |
//! | `operator` | custom resources that own pods |
//! | `patch` | patches of nodes |
//! | `pod` | pods |
//! | `status` | `Status` responses |
//! | `store` | persistence in swarm configs |
//! | `upstream` | forwarding to a real API server |
//! | `version` | the Kubernetes version of each MKE release |
//! | `volume` | local persistent volumes |
//! | `workload` | workloads and their pod templates |
//!
//! # Sources
//!
//! Responses follow the API server's source code if its documentation is less exact:
//!
//! - An eviction that a budget forbids has no `Retry-After`. Only a budget that was just created or
//!   changed has one, of 10 s.
//! - A pod with several budgets is refused with the HTTP status 500 (seen with 1.20 and 1.34).
//!
//! According to MKE's API reference, the address of the web UI also serves the Kubernetes
//! resources. `ucp-controller` publishes both ports, 443 and 6443 (seen with UCP 3.2.0).
//! Assumed, because no public source shows it:
//!
//! - The paths are the standard Kubernetes paths, and accept the token from `/auth/login`.
//! - An installation with `--swarm-only` answers 404. It has none of the images of Kubernetes.
//! - A node that leaves the swarm is `NotReady` until it is removed from the swarm.
//! - MKE then deletes the node, unless it is cordoned. This is the worst case for a client: a new
//!   host of the same name starts cordoned.
//!
//! Not simulated: users other than the administrator, watches, and the labels that choose
//! the orchestrator of a node.

mod api;
mod budget;
mod controllers;
mod crash;
mod eviction;
mod kubelet;
mod list;
mod node;
mod operator;
mod patch;
mod pod;
mod status;
pub(crate) mod store;
mod upstream;
mod version;
mod volume;
mod workload;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use api::{Call, is_path};
pub use budget::{Budget, Limit};
pub use crash::{Breakage, Crashes, Cycle};
pub use kubelet::Kubelet;
pub use node::Member;
pub use operator::Operator;
pub use store::{Exchange, exchange};
pub use workload::{Kind, Place, Workload};

use budget::StoredBudget;
use node::Node;
use pod::Pod;
use upstream::Upstream;

/// The Kubernetes state of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Kubernetes {
    /// The Unix time up to which all events are processed.
    now: Duration,
    /// The number of the last change: `resourceVersion`.
    revision: u64,
    /// The revision at which the controllers last had nothing to do.
    #[serde(default)]
    reconciled: u64,
    /// The nodes, by name.
    nodes: BTreeMap<String, Node>,
    /// The pods, by namespace and name.
    pods: BTreeMap<String, Pod>,
    /// The workloads, by namespace and name.
    workloads: BTreeMap<String, Workload>,
    /// Disruption budgets, by namespace and name.
    budgets: BTreeMap<String, StoredBudget>,
    /// Namespaces that are being deleted.
    ending: BTreeSet<String>,
    /// The nodes whose kubelets a test has stopped, and when.
    stopped: BTreeMap<String, Duration>,
    /// The nodes that a test has broken, and when.
    #[serde(default)]
    broken: BTreeMap<String, Duration>,
    /// The swarm ids of deleted nodes, by name. A kubelet registers only when it starts.
    deleted: BTreeMap<String, String>,
    #[serde(skip)]
    upstream: Option<Upstream>,
}

/// What a pod really does, regardless of what the API server knows.
#[derive(Debug)]
pub struct Replica {
    /// The name of its node.
    pub node: String,
    /// Whether it serves clients.
    pub is_ready: bool,
    /// The Unix times at which it has failed, unless it has recovered.
    pub failures: Vec<Duration>,
}

impl Kubernetes {
    /// Creates the state of a new cluster at the given Unix time.
    pub fn new(now: Duration) -> Self {
        let system = workload::of_mke().into_iter();
        Self {
            now,
            revision: 1,
            reconciled: 0,
            nodes: BTreeMap::new(),
            pods: BTreeMap::new(),
            workloads: system.map(|one| (one.key(), one)).collect(),
            budgets: BTreeMap::new(),
            ending: BTreeSet::new(),
            stopped: BTreeMap::new(),
            broken: BTreeMap::new(),
            deleted: BTreeMap::new(),
            upstream: None,
        }
    }

    /// Advances the clock, then updates the nodes from the swarm's members.
    pub fn observe(&mut self, now: Duration, members: &[Member]) {
        self.advance(now);
        let before = self.nodes.clone();
        self.join(members);
        if self.nodes != before || self.revision != self.reconciled {
            self.reconcile();
        }
    }

    /// Creates a workload and its pods.
    pub fn run(&mut self, workload: Workload) {
        let key = workload.key();
        self.start(&workload);
        self.workloads.insert(key, workload);
        self.reconcile();
    }

    /// Deletes a workload and its pods, without a grace period.
    pub fn remove(&mut self, namespace: &str, name: &str) {
        let key = key(namespace, name);
        self.workloads.remove(&key);
        self.pods.retain(|_, pod| pod.workload != key);
        self.next_revision();
    }

    /// Returns the workloads.
    pub fn workloads(&self) -> impl Iterator<Item = &Workload> {
        self.workloads.values()
    }

    /// Returns the pods of a workload that have a node, and are not terminating.
    pub fn pods_of(&self, workload: &Workload) -> Vec<Replica> {
        let key = workload.key();
        let replica = |pod: &Pod| {
            Some(Replica {
                node: pod.node.clone()?,
                is_ready: self.is_ready(pod) && self.is_cared_for(pod),
                failures: self
                    .cycle(pod)
                    .filter(|one| !one.has_recovered())
                    .map(|one| one.failures())
                    .unwrap_or_default(),
            })
        };
        let own = self
            .pods
            .values()
            .filter(|pod| pod.workload == key && pod.end.is_none());
        own.filter_map(replica).collect()
    }

    /// Changes the number of replicas of a workload. The newest pods end first, or the last of a StatefulSet.
    pub fn resize(&mut self, namespace: &str, name: &str, replicas: usize) {
        let key = key(namespace, name);
        if let Some(workload) = self.workloads.get_mut(&key) {
            workload.replicas = replicas;
        }
        let pods = self.pods.values();
        let mut own = Vec::from_iter(pods.filter(|pod| pod.workload == key && pod.end.is_none()));
        if self
            .workloads
            .get(&key)
            .is_some_and(|one| one.kind == Kind::StatefulSet)
        {
            own.sort_by_key(|pod| (pod.name.len(), pod.name.clone()));
        } else {
            own.sort_by_key(|pod| pod.created);
        }
        for pod in Vec::from_iter(own.into_iter().skip(replicas).map(pod::Pod::key)) {
            self.end(&pod, None);
        }
        self.reconcile();
    }

    /// Returns the workload of a pod, if that pod is the only ready one of a ReplicaSet or StatefulSet.
    pub fn served_only_by(&self, namespace: &str, name: &str) -> Option<String> {
        let pod = self.pods.get(&key(namespace, name))?;
        let kind = self.workloads.get(&pod.workload)?.kind;
        let serves =
            |one: &&Pod| one.workload == pod.workload && one.end.is_none() && self.is_ready(one);
        let is_last = self.pods.values().filter(serves).eq([pod]);
        (is_last && matches!(kind, Kind::ReplicaSet | Kind::StatefulSet))
            .then(|| pod.workload.clone())
    }

    /// Returns the nodes of the ready pods, and the desired number of pods, of each workload that keeps its
    /// pods running, by `NAMESPACE/NAME`. A pod that is going to crash is not ready.
    pub fn replicas(&self) -> BTreeMap<String, (Vec<String>, usize)> {
        let size = |(key, one): (&String, &Workload)| {
            let desired = match one.kind {
                _ if self.upstream.is_some() => return None,
                Kind::ReplicaSet | Kind::StatefulSet => one.replicas,
                Kind::DaemonSet => self
                    .nodes
                    .values()
                    .filter(|node| node.fits(one.place))
                    .count(),
                Kind::Job | Kind::RunningJob | Kind::Nothing | Kind::File => return None,
            };
            Some((key.clone(), (Vec::new(), desired)))
        };
        let mut all = BTreeMap::from_iter(self.workloads.iter().filter_map(size));
        for pod in self
            .pods
            .values()
            .filter(|pod| pod.end.is_none() && self.is_ready(pod))
        {
            if let Some((ready, _)) = all.get_mut(&pod.workload)
                && self.cycle(pod).is_none_or(|one| one.has_recovered())
            {
                ready.extend(pod.node.clone());
            }
        }
        all
    }

    /// Creates or replaces a disruption budget.
    pub fn protect(&mut self, budget: Budget) {
        let revision = self.next_revision();
        let kept = StoredBudget::new(budget, self.now, revision);
        self.budgets.insert(kept.budget.key(), kept);
    }

    /// Deletes a disruption budget.
    pub fn unprotect(&mut self, namespace: &str, name: &str) {
        self.budgets.remove(&key(namespace, name));
    }

    /// Deletes a namespace. It remains until all of its pods have terminated.
    pub fn end_namespace(&mut self, namespace: &str) {
        self.ending.insert(namespace.to_owned());
        let own = self.pods.values().filter(|pod| pod.namespace == namespace);
        for pod in own.map(Pod::key).collect::<Vec<_>>() {
            self.end(&pod, None);
        }
        self.reconcile();
    }

    /// Marks a namespace as terminating, as if its controller were stuck: its pods keep running, and
    /// their evictions are refused.
    pub fn stall_namespace(&mut self, namespace: &str) {
        self.ending.insert(namespace.to_owned());
    }

    /// Returns whether a host is registered as a node.
    pub fn knows(&self, host_name: &str) -> bool {
        self.nodes.contains_key(&host_name.to_lowercase())
    }

    /// Returns the names of the cordoned nodes.
    pub fn cordoned(&self) -> impl Iterator<Item = &str> {
        let nodes = self.nodes.values().filter(|node| node.is_unschedulable);
        nodes.map(|node| node.name.as_str())
    }

    /// Returns the pods of a node as `namespace/name`, except those in `kube-system`.
    pub fn pods_on(&self, node: &str) -> Vec<String> {
        let node = node.to_lowercase();
        let pods = self.pods.values();
        let own = pods.filter(|pod| pod.node.as_ref() == Some(&node) && pod.namespace != SYSTEM);
        own.map(Pod::key).collect()
    }

    /// Returns all workloads and disruption budgets, as `KIND NAMESPACE/NAME`.
    pub fn objects(&self) -> Vec<String> {
        let workloads = self.workloads.keys().map(|key| format!("workload {key}"));
        let budgets = self.budgets.keys().map(|key| format!("budget {key}"));
        workloads.chain(budgets).collect()
    }

    fn next_revision(&mut self) -> u64 {
        self.revision += 1;
        self.revision
    }
}

/// The namespace of MKE's own workloads.
const SYSTEM: &str = "kube-system";

/// Returns the key that identifies an object within its kind.
fn key(namespace: &str, name: &str) -> String {
    format!("{namespace}/{name}")
}
