//! Waits for the workers of a forced swarm to find its manager.
//!
//! A worker picks one of the managers that it knows at random for each attempt, including the lost
//! ones. On real engines with two of three managers lost, ten workers needed between 2 and 61 s.
//! Until then its tasks are not managed, and MKE's uninstaller cannot reach it.

use std::fmt;

use async_trait::async_trait;
use config::Suggest;
use phase::{Context, Disruption, Failure, HostId, Phase, Plan, Scope, Step, StepKind};
use serde::Serialize;

use crate::discovery::gather;
use crate::facts::{Facts, NodeState, SwarmState};
use crate::recovery::wait::wait_at_most;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};

pub(crate) struct WaitForWorkers;

#[derive(Debug, Serialize)]
pub(crate) struct Wait;

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("wait up to 5 minutes for the workers to reconnect")
    }
}

/// Returns the running workers of the swarm that still know a removed manager, with their node ids.
fn searching(hosts: &Hosts) -> Vec<(HostId, &str)> {
    let removed = &hosts.cluster.old_managers().removed;
    let workers = hosts.facts().filter(|(_, facts)| {
        let (swarm, mut known) = (&facts.swarm, facts.swarm.managers.keys());
        let is_worker = swarm.state == SwarmState::Active && !swarm.is_manager;
        is_worker && known.any(|node| removed.contains(node.as_str()))
    });
    let nodes = workers.filter_map(|(id, facts)| Some((id, facts.node_id()?)));
    nodes.collect()
}

/// Returns the names of the `workers` that the leader lists, but not as ready.
fn missing<'r>(run: &'r Run, workers: &[(HostId, &str)], leader: &Facts) -> Vec<&'r str> {
    let missing = workers.iter().filter(|(_, node)| {
        let state = leader.nodes.get(*node).map(|node| &node.state);
        leader.nodes.is_empty() || state.is_some_and(|state| *state != NodeState::Ready)
    });
    missing.map(|(id, _)| run.name(*id)).collect()
}

#[async_trait]
impl Phase<ClusterDomain> for WaitForWorkers {
    type Change = Wait;

    fn id(&self) -> &'static str {
        "wait-for-workers"
    }

    fn title(&self) -> &'static str {
        "Wait for workers"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Wait> {
        let is_due = !searching(hosts).is_empty();
        let Some(leader) = hosts.cluster.leader.filter(|_| is_due) else {
            return Plan::skip("no worker refers to a removed manager");
        };
        let why = "workers may still be trying to reach the removed managers";
        let step = Step::new(leader, Wait, why, Disruption::Live);
        step.for_cluster().of_kind(StepKind::Recovery).into()
    }

    fn predict(&self, _: &Step<&Wait>, _: &mut Hosts) {}

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Wait>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let workers = searching(hosts);
        let problem = |leader: &Facts| {
            let names = missing(&cx.run, &workers, leader);
            (!names.is_empty()).then(|| phase::fold::some(&names))
        };
        let status = |leader: &Facts| problem(leader).map(|names| format!("{names} not ready"));
        wait_at_most(cx, step.host, "the workers", status).await?;
        // One worker that is cut off must not keep the cluster from being recovered.
        if let Some(names) = problem(&gather(&cx.run, step.host).await?) {
            let message = format!("workers have not reconnected: {names}");
            let check = cx.run.config.command_line(Suggest::CheckPorts);
            let hint = format!("they keep trying; `{check}` tests whether they reach the managers");
            cx.warn(None, message, Some(&hint));
        }
        Ok(())
    }
}
