//! The control loops: they mark nodes as not ready, and schedule, start, terminate and replace pods.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::node::SILENCE;
use super::pod::{Phase, Pod, Termination, suffix};
use super::workload::{Kind, Workload};
use super::{Cycle, Kubernetes, key};

/// How long pods tolerate an unreachable node (`DefaultTolerationSeconds`).
const TOLERATION: Duration = Duration::from_secs(300);

impl Kubernetes {
    /// Advances the clock to `now`, and processes all due events in order.
    pub(super) fn advance(&mut self, now: Duration) {
        while let Some(due) = self.next_due().filter(|due| *due <= now) {
            self.now = due;
            self.reconcile();
        }
        self.now = self.now.max(now);
    }

    /// Returns the time of the next event.
    fn next_due(&self) -> Option<Duration> {
        let silent = self.nodes.values().filter_map(|node| node.silent_since);
        let missed = silent.flat_map(|since| [since + SILENCE, since + SILENCE + TOLERATION]);
        let pods = self.pods.values();
        let pods = pods.flat_map(|pod| [pod.ready_at, pod.end.map(|end| end.over)]);
        let all = missed.chain(pods.flatten());
        all.filter(|due| *due > self.now).min()
    }

    /// Runs one pass of the controllers, the scheduler and the kubelets.
    pub(super) fn reconcile(&mut self) {
        self.miss_kubelets();
        self.remove_ended();
        self.replace();
        self.schedule();
        self.start_containers();
        self.reconciled = self.revision;
    }

    fn miss_kubelets(&mut self) {
        let mut lost = Vec::new();
        for name in self.nodes.keys().cloned().collect::<Vec<_>>() {
            let revision = self.revision + 1;
            let Some(node) = self.nodes.get_mut(&name) else {
                continue;
            };
            let Some(since) = node.silent_since else {
                continue;
            };
            if node.is_ready && since + SILENCE <= self.now {
                node.is_ready = false;
                node.changed = self.now;
                node.revision = revision;
                self.revision = revision;
            }
            if since + SILENCE + TOLERATION <= self.now {
                lost.push(name);
            }
        }
        if lost.is_empty() {
            return;
        }
        let pods = self.pods.values();
        let tolerates = |pod: &Pod| {
            let kind = self.workloads.get(&pod.workload).map(|one| one.kind);
            matches!(kind, Some(Kind::DaemonSet | Kind::File))
        };
        let given_up: Vec<String> = pods
            .filter(|pod| pod.end.is_none() && !tolerates(pod))
            .filter(|pod| pod.node.as_ref().is_some_and(|node| lost.contains(node)))
            .map(Pod::key)
            .collect();
        for pod in given_up {
            self.end(&pod, None);
        }
    }

    /// Returns whether a pod's kubelet is running, or the pod is unscheduled.
    pub(super) fn is_cared_for(&self, pod: &Pod) -> bool {
        let node = pod.node.as_ref().map(|name| self.nodes.get(name));
        node.is_none_or(|node| node.is_some_and(|node| node.silent_since.is_none()))
    }

    /// Removes terminated pods, and the pods of deleted nodes.
    fn remove_ended(&mut self) {
        let is_gone = |pod: &Pod| {
            let node = pod.node.as_ref();
            let is_lost = node.is_some_and(|node| !self.nodes.contains_key(node));
            let has_ended = pod.end.is_some_and(|end| end.over <= self.now);
            let is_held = || {
                self.workloads
                    .get(&pod.workload)
                    .is_some_and(|one| one.has_finalizer)
            };
            is_lost || has_ended && !is_held() && self.is_cared_for(pod)
        };
        let gone: Vec<String> = self
            .pods
            .values()
            .filter(|pod| is_gone(pod))
            .map(Pod::key)
            .collect();
        for pod in gone {
            self.pods.remove(&pod);
        }
    }

    /// Creates the missing pods of all workloads.
    fn replace(&mut self) {
        for workload in self.incomplete() {
            let own = workload.key();
            let pods = self.pods.values().filter(|pod| pod.workload == own);
            match workload.kind {
                Kind::ReplicaSet => {
                    let active = pods.filter(|pod| pod.end.is_none()).count();
                    let node = workload.nodes.first().filter(|_| workload.is_pinned);
                    let node = node.filter(|node| self.nodes.contains_key(*node));
                    for _ in active..workload.replicas {
                        self.create(&workload, None, node.cloned());
                    }
                }
                Kind::StatefulSet => {
                    for number in 0..workload.replicas {
                        let name = format!("{}-{number}", workload.name);
                        if !self.pods.contains_key(&key(&workload.namespace, &name)) {
                            self.create(&workload, Some(name), None);
                        }
                    }
                }
                Kind::DaemonSet => {
                    let taken: BTreeSet<&String> =
                        pods.filter_map(|pod| pod.node.as_ref()).collect();
                    let nodes = self.nodes.values();
                    let missing = nodes.filter(|node| node.fits(workload.place));
                    let missing = missing.filter(|node| !taken.contains(&node.name));
                    for node in missing.map(|node| node.name.clone()).collect::<Vec<_>>() {
                        self.create(&workload, None, Some(node));
                    }
                }
                Kind::File => self.mirror(&workload),
                Kind::Job | Kind::RunningJob | Kind::Nothing => {}
            }
        }
    }

    /// Returns the workloads that may lack pods.
    fn incomplete(&self) -> Vec<Workload> {
        let mut active: BTreeMap<&str, usize> = BTreeMap::new();
        let pods = Vec::from_iter(self.pods.values().filter(|pod| pod.end.is_none()));
        for run in pods.chunk_by(|one, next| one.workload == next.workload) {
            *active.entry(&run[0].workload).or_default() += run.len();
        }
        let lacks_pods = |(key, one): &(&String, &Workload)| {
            let is_complete =
                one.kind == Kind::ReplicaSet && active.get(key.as_str()) == Some(&one.replicas);
            !is_complete && !self.ending.contains(&one.namespace)
        };
        self.workloads
            .iter()
            .filter(lacks_pods)
            .map(|(_, one)| one.clone())
            .collect()
    }

    /// Creates the mirror pods of a static pod on the nodes that have its manifest.
    fn mirror(&mut self, workload: &Workload) {
        for node in &workload.nodes {
            let node = node.to_lowercase();
            let name = format!("{}-{node}", workload.name);
            let is_there = self.pods.contains_key(&key(&workload.namespace, &name));
            if self.nodes.contains_key(&node) && !is_there {
                self.create(workload, Some(name), Some(node));
            }
        }
    }

    /// Creates the initial pods of a workload, on the nodes that the workload lists.
    pub(super) fn start(&mut self, workload: &Workload) {
        let count = match workload.kind {
            Kind::DaemonSet | Kind::File => return,
            _ => workload.replicas,
        };
        for number in 0..count {
            let place = number.checked_rem(workload.nodes.len());
            let node = place.map(|place| workload.nodes[place].to_lowercase());
            let node = node.filter(|node| self.nodes.contains_key(node));
            let name = match workload.kind {
                Kind::StatefulSet => Some(format!("{}-{number}", workload.name)),
                Kind::Nothing if count == 1 => Some(workload.name.clone()),
                Kind::Nothing => Some(format!("{}-{number}", workload.name)),
                _ => None,
            };
            self.create(workload, name, node);
        }
    }

    fn create(&mut self, workload: &Workload, name: Option<String>, node: Option<String>) {
        let revision = self.next_revision();
        let suffix = || format!("{}-{}", workload.name, suffix(&workload.name, revision));
        let is_done = workload.kind == Kind::Job;
        let pod = Pod {
            namespace: workload.namespace.clone(),
            name: name.unwrap_or_else(suffix),
            workload: workload.key(),
            created: self.now,
            ready_at: node.as_ref().map(|_| self.now + workload.starts_in),
            node,
            phase: if is_done {
                Phase::Succeeded
            } else {
                Phase::Pending
            },
            restarts: 0,
            end: None,
            revision,
        };
        self.pods.insert(pod.key(), pod);
    }

    /// Assigns each unscheduled pod to the eligible node with the fewest pods.
    fn schedule(&mut self) {
        let waiting = self
            .pods
            .values()
            .filter(|pod| pod.node.is_none() && pod.end.is_none());
        for pod in waiting.map(Pod::key).collect::<Vec<_>>() {
            let Some(workload) = self
                .pods
                .get(&pod)
                .and_then(|pod| self.workloads.get(&pod.workload))
            else {
                continue;
            };
            let starts_in = workload.starts_in;
            let nodes = self
                .nodes
                .values()
                .filter(|node| node.takes(workload.place))
                .filter(|node| {
                    !workload.has_local_volume || workload.nodes.first() == Some(&node.name)
                });
            let mut load: BTreeMap<&String, usize> = BTreeMap::new();
            for node in self.pods.values().filter_map(|pod| pod.node.as_ref()) {
                *load.entry(node).or_default() += 1;
            }
            let Some(node) = nodes.min_by_key(|node| load.get(&node.name)) else {
                continue;
            };
            let node = node.name.clone();
            let ready_at = self.now + starts_in;
            self.change(&pod, |pod| {
                pod.node = Some(node);
                pod.ready_at = Some(ready_at);
            });
        }
    }

    fn start_containers(&mut self) {
        let pods = self.pods.values();
        let started = pods.filter(|pod| {
            let is_due = pod.ready_at.is_some_and(|at| at <= self.now);
            pod.phase == Phase::Pending
                && is_due
                && self.is_cared_for(pod)
                && !self.lacks_volume(pod)
        });
        for pod in started.map(Pod::key).collect::<Vec<_>>() {
            self.change(&pod, |pod| pod.phase = Phase::Running);
        }
    }

    /// Returns whether another node has attached the volume of a pod.
    fn lacks_volume(&self, pod: &Pod) -> bool {
        let holds = |other: &Pod| {
            other.workload == pod.workload
                && other.phase == Phase::Running
                && other.node != pod.node
        };
        let workload = self.workloads.get(&pod.workload);
        workload.is_some_and(|one| one.shares_volume) && self.pods.values().any(holds)
    }

    /// Restarts the pods of a node, whose containers stopped together with its engine.
    pub(super) fn restart_pods(&mut self, node: &str) {
        let own = self
            .pods
            .values()
            .filter(|pod| pod.node.as_deref() == Some(node));
        for pod in own.map(Pod::key).collect::<Vec<_>>() {
            let workload = self
                .pods
                .get(&pod)
                .and_then(|pod| self.workloads.get(&pod.workload));
            if workload.is_some_and(|one| one.never_restarts) {
                self.change(&pod, |pod| pod.phase = Phase::Failed);
                continue;
            }
            let starts_in = workload.map_or(Duration::ZERO, |one| one.starts_in);
            let ready_at = self.now + starts_in;
            self.change(&pod, |pod| {
                pod.ready_at = Some(ready_at);
                pod.restarts += 1;
            });
        }
    }

    /// Starts terminating a pod. `grace` overrides the pod's grace period.
    pub(super) fn end(&mut self, pod: &str, grace: Option<Duration>) {
        let Some(found) = self.pods.get(pod) else {
            return;
        };
        let workload = self.workloads.get(&found.workload);
        let grace = grace.or(workload.map(|one| one.grace)).unwrap_or_default();
        let ends_in = workload.map_or(Duration::ZERO, |one| one.ends_in);
        // Without a running container there is nothing to wait for.
        let ends_in = match found.phase {
            Phase::Running => ends_in.min(grace),
            Phase::Pending | Phase::Succeeded | Phase::Failed => Duration::ZERO,
        };
        let end = Termination {
            deadline: self.now + grace,
            grace,
            over: self.now + ends_in,
        };
        // A second request can only move the deadline earlier.
        let is_sooner = found.end.is_none_or(|old| end.deadline < old.deadline);
        if is_sooner {
            self.change(pod, |pod| {
                let over = pod.end.map_or(end.over, |old| old.over.min(end.over));
                pod.end = Some(Termination { over, ..end });
            });
        }
    }

    fn change(&mut self, pod: &str, change: impl FnOnce(&mut Pod)) {
        let revision = self.next_revision();
        if let Some(pod) = self.pods.get_mut(pod) {
            change(pod);
            pod.revision = revision;
        }
    }

    /// Returns whether a pod is ready, as far as the API server knows.
    pub(super) fn is_ready(&self, pod: &Pod) -> bool {
        let node = pod.node.as_ref().and_then(|name| self.nodes.get(name));
        let has_started = pod.ready_at.is_some_and(|at| at <= self.now);
        pod.phase == Phase::Running
            && has_started
            && node.is_some_and(|node| node.is_ready)
            && self.cycle(pod).is_none_or(|cycle| cycle.is_up())
    }

    pub(super) fn cycle(&self, pod: &Pod) -> Option<Cycle> {
        let broken_since = self.broken.get(pod.node.as_ref()?).copied();
        let workload = self.workloads.get(&pod.workload)?;
        let mut cycle = workload.cycle(pod.ready_at?, broken_since, self.now)?;
        cycle.earlier_restarts = pod.restarts;
        Some(cycle)
    }
}
