//! Observes the workloads that a fixture has declared to serve clients.
//!
//! Only the containers on the hosts count. Nothing here asks why a replica has ended: an exit with 0
//! loses a replica like any other.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet::daemon::clock::enter;
use fleet::daemon::mke::kubernetes::{self, Kind, Kubernetes, Workload};
use fleet::engine::container::{self, Container, Status};
use fleet::engine::swarm::Swarm;
use fleet::engine::swarm::node::{Availability, Node};
use fleet::engine::swarm::service::{Service, Task};
use fleet::world::World;
use fleet::{Fleet, HostId};

/// The label that declares a service, a plain container or the pods of a controller.
pub const SERVES: &str = "fleet.serves";

/// The label that declares the workload without which a service or a pod exits.
pub const NEEDS: &str = "fleet.needs";

/// A replica proves nothing until its workload has not failed on its host for so long.
const PROOF: Duration = Duration::from_secs(60);

/// The declared workloads by name. Plain containers of one name are one workload.
pub(super) type Declared = BTreeMap<String, Serving>;

/// One workload at one moment. Hosts have lower-case names.
#[derive(Default, Clone)]
pub(super) struct Serving {
    /// The host of each ready replica.
    pub(super) ready: Vec<String>,
    /// The number of replicas that its owner wants, and for which the nodes in service have room.
    pub(super) wanted: usize,
    /// How long ago replicas have failed, by host.
    pub(super) failures: BTreeMap<String, Vec<Duration>>,
    pub(super) in_drain: InDrain,
    pub(super) has_dependency: bool,
}

/// What a drain does to the replicas on a node.
#[derive(Default, Clone, Copy, PartialEq, Eq)]
pub(super) enum InDrain {
    #[default]
    Stay,
    Stop,
    /// They can, so the simulation itself records a drain that stops the last one.
    LeaveOneByOne,
}

impl Serving {
    /// Returns the host of each ready replica, except those that may be between two failures.
    pub(super) fn stable(&self) -> Vec<&String> {
        let is_stable = |host: &&String| {
            let mut ages = self.failures.get(*host).into_iter().flatten();
            ages.all(|age| *age >= PROOF)
        };
        self.ready.iter().filter(is_stable).collect()
    }
}

/// Counts the replicas of each declared workload that are ready, and have not failed in the last minute.
pub fn stable_replicas(fleet: &Fleet) -> BTreeMap<String, usize> {
    let all = enter(fleet, observe).into_iter();
    all.map(|(name, one)| (name, one.stable().len())).collect()
}

pub(super) fn observe(world: &mut World, now: Duration) -> Declared {
    let mut all = Declared::new();
    let unix_time = world.engines.epoch + now;
    for index in 0..world.engines.swarms.len() {
        if let Some(kubernetes) = kubernetes::of_swarm(world, index, now) {
            let declared = kubernetes
                .workloads()
                .filter(|one| one.labels.contains_key(SERVES));
            all.extend(declared.map(|one| (name(one), of_pods(kubernetes, one, unix_time))));
        }
        let swarm = world.swarm(index);
        for service in swarm.services.values() {
            if service.spec.labels.contains_key(SERVES) {
                let serving = Serving {
                    wanted: wanted(swarm, service, now),
                    in_drain: match service.spec.replicas {
                        Some(_) => InDrain::LeaveOneByOne,
                        None => InDrain::Stop,
                    },
                    has_dependency: service.spec.labels.contains_key(NEEDS),
                    ..Serving::default()
                };
                all.insert(service.spec.name.clone(), serving);
            }
        }
    }
    for (index, host) in world.hosts.iter().enumerate() {
        let engine = world.engine(HostId(index));
        for container in engine.containers.values() {
            if container.spec.labels.contains_key(SERVES) {
                all.entry(container.name.clone()).or_default().wanted += 1;
            }
            if let Some(serving) = all.get_mut(container.workload())
                && is_ready(container, now)
            {
                serving.ready.push(host.name.to_lowercase());
            }
        }
        for (name, times) in &engine.failures {
            if let Some(serving) = all.get_mut(name) {
                let ages = times.iter().map(|at| now.saturating_sub(*at));
                serving
                    .failures
                    .insert(host.name.to_lowercase(), ages.collect());
            }
        }
    }
    all
}

fn is_ready(container: &Container, now: Duration) -> bool {
    container.state.status == Status::Running
        && !container.state.was_stopped
        && matches!(container::health(container, now), "none" | "healthy")
}

fn wanted(swarm: &Swarm, service: &Service, now: Duration) -> usize {
    let desired = swarm.replicas(service, now).1;
    let per_node = match (service.spec.replicas, service.spec.max_per_node) {
        (None, _) => 1,
        (Some(_), 0) => desired,
        (Some(_), most) => most as usize,
    };
    let room = |node: &Node| {
        if node.availability == Availability::Active {
            return per_node;
        }
        // A paused node keeps its tasks, but gets no new ones.
        let is_here =
            |task: &&Task| task.service == service.id && task.node.as_ref() == Some(&node.id);
        let tasks = swarm.tasks.values().filter(is_here);
        tasks
            .filter(|task| swarm.is_running(task, now) && task.unreported.is_none())
            .count()
    };
    let nodes = swarm.nodes.values().filter(|node| service.fits(node));
    desired.min(nodes.map(room).sum())
}

/// A Deployment keeps its name across its ReplicaSets.
fn name(workload: &Workload) -> String {
    let hash = workload.labels.get("pod-template-hash");
    let deployment = hash.and_then(|hash| workload.name.strip_suffix(&format!("-{hash}")));
    format!(
        "{}/{}",
        workload.namespace,
        deployment.unwrap_or(&workload.name)
    )
}

fn of_pods(kubernetes: &Kubernetes, workload: &Workload, now: Duration) -> Serving {
    let pods = kubernetes.pods_of(workload);
    let mut serving = Serving {
        has_dependency: workload.labels.contains_key(NEEDS),
        ..Serving::default()
    };
    if workload.kind == Kind::DaemonSet {
        serving.wanted = BTreeSet::from_iter(pods.iter().map(|pod| &pod.node)).len();
    } else {
        let has_worker = kubernetes.kubelets().iter().any(|one| !one.is_manager);
        serving.wanted = if has_worker { workload.replicas } else { 0 };
        serving.in_drain = InDrain::LeaveOneByOne;
    }
    for pod in pods {
        // The kubelet's back-off can exceed `PROOF`, and a pod that has failed never recovers by itself.
        if !pod.failures.is_empty() {
            let ages = serving.failures.entry(pod.node.clone()).or_default();
            ages.extend(pod.failures.iter().map(|at| now.saturating_sub(*at)));
            ages.push(Duration::ZERO);
        }
        if pod.is_ready {
            serving.ready.push(pod.node);
        }
    }
    serving
}
