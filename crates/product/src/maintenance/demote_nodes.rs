//! Demotes the managers that are configured as workers, one at a time and the leader last
//! (`--change-roles`).

use std::fmt;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Effect, Failure, HostId, LossKind, Phase, Plan, Polled, Scope, Step,
};
use serde::Serialize;

use crate::discovery::poll_facts;
use crate::facts::{Facts, NodeRole};
use crate::maintenance::demotion::{TIMEOUT, demote};
use crate::mke::readiness;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::health;

/// The phase `demote-nodes`.
pub struct DemoteNodes;

/// Makes a manager a worker.
#[derive(Debug, Serialize)]
pub struct Demote {
    /// The swarm node id.
    node: String,
    /// The name of the host.
    name: String,
    #[serde(skip)]
    host: HostId,
}

impl fmt::Display for Demote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "demote `{}` to a worker", self.name)
    }
}

#[async_trait]
impl Phase<ClusterDomain> for DemoteNodes {
    type Change = Demote;

    fn id(&self) -> &'static str {
        "demote-nodes"
    }

    fn title(&self) -> &'static str {
        "Demote nodes"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        let is_due = run.apply_options().changes_roles;
        Scope::Together(run.ids().filter(|_| is_due).collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Demote> {
        let run = &hosts.run;
        let is_due =
            |(id, facts): &(HostId, &Facts)| !run.is_manager(*id) && run.changes_role(*id, facts);
        let mut due = Vec::from_iter(hosts.facts().filter(is_due));
        due.sort_by_key(|(_, facts)| facts.restart_order());
        let steps = due.into_iter().filter_map(|(host, facts)| {
            let (node, name) = (facts.node_id()?, run.name(host));
            let change = Demote {
                node: node.to_owned(),
                name: name.to_owned(),
                host,
            };
            let why = "the host is not configured as a manager";
            let loss = format!("the manager role of `{name}`, and its copy of the cluster's state");
            let step = Step::new(hosts.cluster.leader?, change, why, Disruption::Destroy);
            let step = step.for_node(node, name).doing([Effect::Demotes]);
            Some(step.losing(LossKind::ManagerRole, loss))
        });
        Plan::steps_or_skip(steps.collect(), "no node needs to be demoted")
    }

    fn predict(&self, step: &Step<&Demote>, hosts: &mut Hosts) {
        for id in hosts.run.managers() {
            if hosts.get(id).is_some()
                && let Some(node) = hosts[id].facts.nodes.get_mut(&step.change.node)
            {
                node.role = NodeRole::Worker;
                node.reachability = None;
                node.leader = false;
            }
        }
        let facts = &mut hosts[step.change.host].facts;
        facts.nodes.clear();
        facts.swarm.is_manager = false;
        facts.swarm.is_leader = false;
        facts.swarm.cluster_id = None;
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Demote>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (leader, Demote { node, host, .. }) = (step.host, step.change);
        demote(cx, leader, node, hosts).await?;
        wait_for_worker(cx, *host).await?;
        health::gate(cx, leader, hosts).await?;
        readiness::wait_for_node(cx, *host, hosts).await
    }
}

/// Waits until the engine of a demoted host runs as a worker.
async fn wait_for_worker(cx: &Context<ClusterDomain>, id: HostId) -> Result<(), Failure> {
    let what = "the host to become a worker";
    let demoted = poll_facts(cx, id, what, TIMEOUT, |seen| async move {
        let problem = if !seen.is_running_node() || seen.is_rejoining() {
            "its engine is not active in the swarm"
        } else if seen.swarm.is_manager {
            "its engine is still a manager"
        } else {
            return Ok(Polled::Done(()));
        };
        Ok(Polled::NotYet(problem.to_owned()))
    });
    let hint = "see `docker info` and `docker ps -a` on the host before you demote another manager";
    demoted
        .await
        .map_err(|failure| failure.or_hint(hint).on_host(cx.run.name(id)))
}
