//! Waits until the whole cluster is healthy, before a hop of a multi-hop upgrade changes it.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use config::Suggest;
use phase::{
    ConcurrencyClass, Context, Disruption, Failure, HostId, Phase, Plan, Polled, Polling, Scope,
    Step, StepKind,
};
use serde::Serialize;

use crate::discovery::gather;
use crate::facts::{Availability, Facts, NodeState};
use crate::msr;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

/// Timeout for the cluster to recover from the previous hop.
const TIMEOUT: Duration = Duration::from_secs(600);

pub struct ValidateClusterHealth;

#[derive(Debug, Serialize)]
pub struct WaitForCluster {}

impl fmt::Display for WaitForCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("wait until the cluster is healthy")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for ValidateClusterHealth {
    type Change = WaitForCluster;

    fn id(&self) -> &'static str {
        "validate-cluster-health"
    }

    fn title(&self) -> &'static str {
        "Check cluster health"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        let is_due = run.apply_options().requires_health;
        Scope::Together(run.ids().filter(|_| is_due).collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WaitForCluster> {
        let leader = hosts.cluster.leader;
        let Some(leader) = leader.filter(|_| hosts.run.apply_options().requires_health) else {
            return Plan::skip("no intermediate upgrade begins");
        };
        let why = "each intermediate upgrade requires a healthy cluster";
        let step = Step::new(leader, WaitForCluster {}, why, Disruption::None);
        step.for_cluster().of_kind(StepKind::Recovery).into()
    }

    fn predict(&self, _: &Step<&WaitForCluster>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&WaitForCluster>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let known = &*hosts;
        let polling = Polling::until(TIMEOUT);
        let healthy = cx.wait_until(step.host, "a healthy cluster", polling, || async {
            let look = |id| async move {
                let name = cx.run.name(id);
                match gather(&cx.run, id)
                    .await
                    .map(|facts| problem(known, id, &facts))
                {
                    Ok(None) => Polled::Done(()),
                    Ok(Some(problem)) => Polled::NotYet(format!("{name}: {problem}")),
                    Err(failure) => Polled::failed(failure.on_host(name)),
                }
            };
            let seen = cx.on_each_host(known.ids(), ConcurrencyClass::Gather, look);
            // Hosts are skipped only if the run is stopping.
            Ok(Polled::all(seen.await.into_iter().flatten()))
        });
        healthy.await.map_err(|failure| {
            let status = cx.run.config.command_line(Suggest::Status);
            failure.or_hint(format!(
                "see `{status}`, correct the cause, then run the same command again"
            ))
        })?;
        match msr::existing(hosts).map(|(id, _)| id) {
            Some(id) => msr::gate_after_restart(cx, id, hosts).await,
            None => Ok(()),
        }
    }
}

/// Describes what is wrong with a host, or with the nodes that it lists.
fn problem(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<String> {
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    // The agent of MKE is a swarm task, which does not run on a drained node.
    let has_agent = node.is_none_or(|node| node.availability == Availability::Active);
    let mut nodes = facts.nodes.values();
    if !facts.engine_runs() {
        Some("the engine does not answer".to_owned())
    } else if has_agent && facts.mke.proxy_version.is_none() {
        Some("MKE does not run".to_owned())
    } else if hosts.run.is_manager(id) && !facts.mke_health().is_healthy() {
        Some("MKE does not answer".to_owned())
    } else {
        let node = nodes.find(|node| node.state != NodeState::Ready)?;
        Some(format!("the node `{}` is not ready", node.hostname))
    }
}
