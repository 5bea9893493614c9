//! Gives MKE time to become healthy on the recovered swarm. Its own stores also need a majority, so
//! it may not. That is no failure of this phase: the command then restores MKE.

use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, Phase, Plan, Scope, Step, StepKind};
use serde::Serialize;

use crate::discovery::gather;
use crate::facts::Facts;
use crate::recovery::mke_store;
use crate::recovery::wait::wait_at_most;
use crate::run::marker::Marker;
use crate::run::situation::{ForcedBy, Swarm};
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::majority::{current_managers, has_mke};
use crate::swarm::markers::clear;

pub(crate) struct WaitForMke;

#[derive(Debug, Serialize)]
pub(crate) struct Wait;

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("wait up to 5 minutes for MKE; if it stays unhealthy, plan its restore")
    }
}

/// Returns whether MKE has survived an earlier recovery, and responds on the leader.
pub(super) fn has_healthy_mke(hosts: &Hosts) -> bool {
    let leader = hosts.cluster.leader.and_then(|id| hosts.facts_of(id));
    !is_recovering(hosts) && leader.is_some_and(|facts| facts.mke_health().is_healthy())
}

/// Returns whether the swarm was forced, and MKE has not been seen healthy since.
fn is_recovering(hosts: &Hosts) -> bool {
    hosts.cluster.situation.swarm == Swarm::Forced(ForcedBy::Launchpad)
}

#[async_trait]
impl Phase<ClusterDomain> for WaitForMke {
    type Change = Wait;

    fn id(&self) -> &'static str {
        "wait-for-mke"
    }

    fn title(&self) -> &'static str {
        "Check whether MKE returns"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Wait> {
        let is_due = has_mke(hosts) && is_recovering(hosts);
        let Some(leader) = hosts.cluster.leader.filter(|_| is_due) else {
            return Plan::skip("MKE has been healthy since the recovery, or is not installed");
        };
        let why = "MKE may have lost its quorum, too";
        let step = Step::new(leader, Wait, why, Disruption::Live);
        step.for_cluster().of_kind(StepKind::Recovery).into()
    }

    fn predict(&self, _: &Step<&Wait>, _: &mut Hosts) {}

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Wait>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let problem = |facts: &Facts| match facts.mke.ping {
            _ if facts.mke_health().is_healthy() => None,
            Some(status) => Some(format!("status {status}")),
            None => Some("no answer".to_owned()),
        };
        wait_at_most(cx, step.host, "MKE", problem).await?;
        for id in Vec::from_iter(hosts.ids()) {
            hosts[id].facts.update(gather(&cx.run, id).await?);
        }
        if current_managers(hosts).any(|facts| facts.mke_health().is_healthy()) {
            // Without the label, no later `recover` restores MKE.
            mke_store::confirm(cx, step.host, hosts).await?;
            clear(
                cx,
                step.host,
                &hosts[step.host].facts,
                &[Marker::Recovering],
            )
            .await?;
        } else {
            cx.warn(
                None,
                "MKE has not become healthy, so its restore is planned next",
                None,
            );
        }
        Ok(())
    }
}
