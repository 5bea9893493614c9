//! Promotes the workers that are configured as managers, one at a time (`--change-roles`).

use std::fmt;

use async_trait::async_trait;
use config::Stack;
use phase::{Context, Disruption, Effect, Failure, Phase, Plan, Scope, Step};
use serde::Serialize;

use crate::drain::Node;
use crate::facts::{NodeRole, Reachability};
use crate::mke::readiness;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::health;
use crate::swarm::node_changes::Change;

/// The phase `promote-nodes`.
pub struct PromoteNodes;

/// Makes a worker a manager.
#[derive(Debug, Serialize)]
pub struct Promote {
    /// The swarm node id.
    node: String,
}

impl fmt::Display for Promote {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("promote the node to a manager")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for PromoteNodes {
    type Change = Promote;

    fn id(&self) -> &'static str {
        "promote-nodes"
    }

    fn title(&self) -> &'static str {
        "Promote nodes"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(match run.apply_options().changes_roles {
            true => run.managers(),
            false => Vec::new(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Promote> {
        Plan::for_each(hosts, "no node needs to be promoted", |id, host| {
            let node = host.facts.node_id()?.to_owned();
            hosts.run.changes_role(id, &host.facts).then(|| {
                let why = "the host is configured as a manager";
                // MKE recreates its containers on the node.
                let restarts = hosts.run.has(Stack::Mke).then_some(Effect::RestartsMke);
                Step::new(id, Promote { node }, why, Disruption::Restart)
                    .doing([Effect::Promotes])
                    .doing(restarts)
            })
        })
    }

    fn predict(&self, step: &Step<&Promote>, hosts: &mut Hosts) {
        for id in Vec::from_iter(hosts.ids()) {
            if let Some(node) = hosts[id].facts.nodes.get_mut(&step.change.node) {
                node.role = NodeRole::Manager;
                node.reachability = Some(Reachability::Reachable);
            }
        }
        let swarm_id = hosts.cluster.swarm_id.clone();
        let ping = hosts.cluster.mke_version().map(|_| 200);
        let host = &mut hosts[step.host];
        host.notes.mke_disturbed = true;
        host.facts.swarm.is_manager = true;
        host.facts.swarm.cluster_id = swarm_id;
        host.facts.mke.ping = ping;
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Promote>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let id = step.host;
        Node::of(id, hosts)?
            .change(cx, id, &Change::Promote)
            .await?;
        health::gate(cx, id, hosts).await.map_err(|failure| {
            failure.or_hint(
                "check that the managers and this host can reach each other on the manager ports, \
                 and check `docker ps -a` on it; then run the same command again",
            )
        })?;
        readiness::wait_for_node(cx, id, hosts).await
    }
}
