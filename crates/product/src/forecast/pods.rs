//! Predicts what a plan does to the workloads of Kubernetes.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::cause::Cause;
use super::{Forecast, Interruptions};
use crate::kubernetes::objects::{Budget, KubeNode, Pod};
use crate::kubernetes::volumes::Volumes;
use crate::kubernetes::{Kubernetes, KubernetesError};
use crate::run::Run;
use crate::workloads::decide::disruption::Interruption;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::{Workload, Workloads};
use crate::workloads::read::pods;
use crate::workloads::text::list;
use crate::workloads::wait::state::State;

/// The nodes of Kubernetes, and the names of those that a plan takes down.
#[derive(Default)]
struct Cluster<'a> {
    /// The nodes that are neither removed nor left drained.
    remaining: Vec<&'a KubeNode>,
    evicted: BTreeSet<&'a str>,
    restarted: BTreeSet<&'a str>,
    /// The nodes on which a command of the operator may restart the engine.
    commanded: BTreeSet<&'a str>,
    /// The nodes that are drained for work on their host, and then return.
    drained: BTreeSet<&'a str>,
    budgets: Vec<Budget>,
    volumes: Volumes,
    /// Whether the plan adds nodes, whose labels and taints are not known yet.
    gains_nodes: bool,
}

/// Returns the workloads that it has read.
pub(super) async fn add(
    forecast: &mut Forecast,
    run: &Run,
    kubernetes: &Kubernetes,
    interruptions: &Interruptions,
    gains_nodes: bool,
) -> Result<Workloads, KubernetesError> {
    let (nodes, all) = (
        kubernetes.nodes().await?,
        kubernetes.pods_with(None, "").await?,
    );
    let mut cluster = Cluster {
        remaining: nodes.iter().collect(),
        gains_nodes,
        ..Cluster::default()
    };
    // The id in the swarm of each node that is or goes down.
    let mut ids = BTreeMap::new();
    for node in &forecast.left_drained {
        if let Some(index) = KubeNode::position(&nodes, &node.hostname, &node.addresses) {
            ids.insert(nodes[index].metadata.name.as_str(), node.id.clone());
        }
    }
    cluster
        .remaining
        .retain(|one| !ids.contains_key(one.metadata.name.as_str()));
    let mut planned = BTreeMap::new();
    for (node, interruption) in interruptions {
        let Some(index) = KubeNode::position(&nodes, &node.hostname, &node.addresses) else {
            continue;
        };
        let name = nodes[index].metadata.name.as_str();
        ids.insert(name, node.id.clone());
        planned.insert(NodeId::new(&node.id), &nodes[index]);
        cluster
            .commanded
            .extend((*interruption == Interruption::Command).then_some(name));
        cluster
            .evicted
            .extend(interruption.evicts_pods().then_some(name));
        cluster
            .restarted
            .extend((*interruption == Interruption::Restart).then_some(name));
        if *interruption == Interruption::Drain {
            cluster.drained.insert(name);
        }
        if *interruption == Interruption::Removal {
            cluster.remaining.retain(|one| one.metadata.name != name);
        }
    }
    if !cluster.evicted.is_empty() {
        cluster.budgets = kubernetes.budgets().await?;
    }
    cluster.read_volumes(forecast, kubernetes, &all).await;
    cluster.add_unowned(forecast, &all);
    let state = run.cache::<State>();
    let mut ledger = state.ledger();
    let mut workloads = pods::group(run, &all);
    ledger.observe(&mut workloads, None, Instant::now());
    forecast.note_incomplete(&workloads);
    let mut controllers: BTreeMap<_, (_, Vec<&Pod>)> = BTreeMap::new();
    for (pod, owner) in all.iter().filter_map(|pod| Some((pod, pod.owner()?))) {
        let id = pods::workload(pod).map_or_else(|| WorkloadKey::new(&owner.uid), |one| one.key());
        controllers
            .entry(id)
            .or_insert_with(|| (pods::name(pod, owner), Vec::new()))
            .1
            .push(pod);
    }
    for (id, (name, own)) in &controllers {
        cluster.add_risks(forecast, name, own);
        if let Some(workload) = workloads.get(id) {
            let accepting = nodes
                .iter()
                .filter(|node| node.accepts(own[0]))
                .map(|node| &node.metadata.name);
            forecast.note_placement(
                run,
                workload,
                accepting.map(|name| NodeId::new(ids.get(name.as_str()).unwrap_or(name))),
            );
            forecast.note_fallbacks(workload, |node| {
                planned.get(node).is_some_and(|one| one.accepts(own[0]))
            });
            cluster.add_outage(forecast, id, workload, own);
            let goes_down = |node: &String| {
                cluster.evicted.contains(node.as_str()) || cluster.restarted.contains(node.as_str())
            };
            forecast.add_last_replica(&ledger, id, workload, goes_down);
        }
    }
    Ok(workloads)
}

impl Cluster<'_> {
    /// Reads the volumes if the plan evicts a pod that has one. The rest of the forecast works without them.
    async fn read_volumes(
        &mut self,
        forecast: &mut Forecast,
        kubernetes: &Kubernetes,
        all: &[Pod],
    ) {
        let evicted = all.iter().filter(|pod| {
            pod.has_claim() && pod.node().is_some_and(|node| self.evicted.contains(node))
        });
        let names =
            Vec::from_iter(evicted.filter_map(|pod| Some(pods::name(pod, pod.replicator()?))));
        if names.is_empty() {
            return;
        }
        match kubernetes.volumes().await {
            Ok(volumes) => self.volumes = volumes,
            Err(error) => {
                for name in names {
                    forecast.add(
                        Cause::UnknownRule,
                        &name,
                        Some(format!("node affinity of its volume: {error}")),
                    );
                }
            }
        }
    }

    /// Adds the one-time pods without a controller, such as those of CI runners. A drain leaves them running.
    fn add_unowned(&self, forecast: &mut Forecast, all: &[Pod]) {
        let goes_down = |node| self.drained.contains(node) || self.restarted.contains(node);
        for pod in all
            .iter()
            .filter(|pod| pod.owner().is_none() && pod.runs_to_completion())
        {
            if pod.node().is_some_and(goes_down) && !pod.is_vendor() {
                forecast.add(Cause::UnownedPod, &pod.to_string(), None);
            }
        }
    }

    /// Returns whether the volume of a pod rules out all nodes that would otherwise take it.
    fn is_stranded(&self, pod: &Pod) -> bool {
        let mut accepting = self
            .remaining
            .iter()
            .filter(|node| node.accepts(pod))
            .peekable();
        pod.has_claim()
            && accepting.peek().is_some()
            && !accepting.any(|node| self.volumes.allow(pod, node))
    }

    /// Adds the risks of the pods of one controller, which are alike.
    fn add_risks(&self, forecast: &mut Forecast, name: &str, own: &[&Pod]) {
        let on = |nodes: &BTreeSet<&str>| {
            own.iter()
                .find(|pod| pod.node().is_some_and(|node| nodes.contains(node)))
        };
        let is_job = |pod: &&Pod| pod.replicator().is_none() && !pod.is_vendor();
        if on(&self.evicted)
            .or(on(&self.restarted))
            .is_some_and(is_job)
        {
            forecast.add(Cause::InterruptedJob, name, None);
        }
        let Some(pod) = on(&self.evicted) else { return };
        // Kubernetes refuses to evict a pod that has several budgets.
        let budgets = Vec::from_iter(self.budgets.iter().filter(|one| one.covers(pod)));
        if budgets.len() > 1 || budgets.iter().any(|one| !one.allows_eviction()) {
            let names = Vec::from_iter(budgets.iter().map(|one| one.metadata.name.as_str()));
            forecast.add(
                Cause::Budget,
                name,
                Some(format!("budget {}", names.join(", "))),
            );
        }
        if pod.has_empty_dir() && !pod.is_vendor() {
            forecast.add(Cause::EmptyDir, name, None);
        }
        if let Some(rule) = pod.unknown_rule().filter(|_| !pod.is_vendor()) {
            forecast.add(Cause::UnknownRule, name, Some(rule.to_owned()));
        }
    }

    fn add_outage(
        &self,
        forecast: &mut Forecast,
        id: &WorkloadKey,
        workload: &Workload,
        own: &[&Pod],
    ) {
        let evicted = Vec::from_iter(own.iter().filter(|pod| {
            workload.slots.get(&pod.metadata.uid).is_some_and(|slot| {
                slot.ready.is_some() && self.evicted.contains(slot.node.as_str())
            })
        }));
        let accepting = self
            .remaining
            .iter()
            .filter(|node| evicted.first().is_some_and(|pod| node.accepts(pod)));
        let moves = !evicted.is_empty();
        if moves && !self.gains_nodes && accepting.clone().next().is_none() {
            let room = workload.total() - evicted.len();
            if !workload.is_vendor {
                return forecast.limit(id, &workload.name, Cause::NoNode, room);
            }
            forecast.disruption.limits.insert(id.clone(), room);
        }
        let stranded = BTreeSet::from_iter(
            evicted
                .iter()
                .filter(|pod| self.is_stranded(pod))
                .filter_map(|pod| pod.node()),
        );
        if !stranded.is_empty() {
            // The run still waits for these pods: the next drain could cost a database its quorum.
            forecast.add(
                Cause::StrandedVolume,
                &workload.name,
                Some(list(stranded.iter(), ", ")),
            );
            if workload.desired == 1 {
                forecast.stops_workload = true;
                return;
            }
        }
        // With several pods, the volume of one says nothing about the places of the others.
        let mut accepting =
            accepting.filter(|node| workload.desired > 1 || self.volumes.allow(evicted[0], node));
        let is_gathered = workload.ready.len() == 1;
        let is_restarted = !workload.is_vendor
            && workload.ready.keys().any(|node| {
                self.restarted.contains(node.as_str())
                    || workload.is_redundant() && self.commanded.contains(node.as_str())
            });
        let fails_there = !workload.is_vendor
            && workload
                .failing()
                .any(|slot| self.restarted.contains(slot.node.as_str()));
        let outages = [
            (
                moves
                    && is_gathered
                    && accepting.all(|node| workload.ready.contains_key(&node.metadata.name)),
                Cause::Pinned,
            ),
            (moves && workload.desired == 1, Cause::OneReplica),
            // A replacement may be unable to attach the volume while another pod holds it.
            (
                is_gathered && evicted.len() > 1 && evicted[0].has_claim(),
                Cause::SharedVolume,
            ),
            // A missing pod can become ready on any node that is drained later.
            (
                (is_restarted || fails_there || !self.evicted.is_empty())
                    && workload.total() < workload.desired,
                Cause::Incomplete,
            ),
            (is_restarted && is_gathered, Cause::Undrained),
        ];
        forecast.add_outage(id, workload, &outages);
    }
}
