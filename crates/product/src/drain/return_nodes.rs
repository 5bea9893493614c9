//! Restores nodes that an interrupted run left drained. This happens before any other node is
//! drained, so that evicted workloads can be rescheduled. A node that `--only` excludes stays
//! drained, because the work on it may have failed halfway. So does one that is known to be half changed.

use std::collections::BTreeSet;
use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, Need, Phase, Plan, Scope, Step, StepKind};
use serde::Serialize;
use serde_json::Value;

use crate::baseline;
use crate::drain;
use crate::facts::{LABEL_DRAINED, NodeState};
use crate::msr;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run, lock};
use crate::swarm::node_changes::predict_return;
use crate::swarm::unlisted_nodes::{both_names, host_of};
use crate::workloads::wait::start_containers;

#[derive(Default)]
pub struct ReturnNodes {
    /// The ids of the nodes that a later phase returns, after it has completed the work on them.
    pub except: BTreeSet<String>,
}

#[derive(Debug, Serialize)]
pub struct ReturnToService {
    /// The id and host name of each node.
    nodes: Vec<(String, String)>,
    /// Their names for the operator.
    #[serde(skip)]
    names: Vec<String>,
}

impl fmt::Display for ReturnToService {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "return nodes to service: {}", self.names.join(", "))
    }
}

#[async_trait]
impl Phase<ClusterDomain> for ReturnNodes {
    type Change = ReturnToService;

    fn id(&self) -> &'static str {
        "return-nodes"
    }

    fn title(&self) -> &'static str {
        "Return nodes"
    }

    fn scope(&self, _: &Run, cluster: &Cluster) -> Scope {
        let mut participants = cluster.drained.clone();
        participants.extend(cluster.leader);
        Scope::Together(participants.into_iter().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<ReturnToService> {
        let broken = baseline::broken_nodes(&hosts.run);
        // A node that is down is returned to service when its engine is upgraded or restarted.
        let marked = hosts.cluster.nodes.iter().filter(|(id, node)| {
            node.labels.contains_key(LABEL_DRAINED)
                && node.state == NodeState::Ready
                && hosts.cluster.is_selected(id)
                && !self.except.contains(*id)
                && !broken.contains(*id)
        });
        let mut nodes: Vec<(String, String)> = marked
            .map(|(id, node)| (id.clone(), node.hostname.clone()))
            .collect();
        nodes.sort_by(|one, other| phase::natural_order(&one.1, &other.1));
        let leader = hosts.cluster.leader.filter(|_| !nodes.is_empty());
        let Some(leader) = leader else {
            return Plan::skip(match hosts.cluster.is_marked(LABEL_DRAINED) {
                true if !self.except.is_empty() => "the drained nodes return after their turn",
                true => "the drained nodes are not ready, or not selected",
                false => "no run has left a node out of service",
            });
        };
        let why = match lock::holder(hosts) {
            Some(_) => "only if the run that holds the lock leaves them drained",
            None => "an earlier run has not finished",
        };
        let names = nodes.iter().map(|(id, name)| both_names(hosts, id, name));
        let names = names.collect();
        let returned = nodes.iter().filter_map(|(id, _)| host_of(hosts, id));
        let returned: Vec<_> = returned.collect();
        let step = Step::new(
            leader,
            ReturnToService { nodes, names },
            why,
            Disruption::Live,
        )
        .updating(returned)
        .needing([Need::Kubernetes]);
        step.for_cluster().of_kind(StepKind::Recovery).into()
    }

    /// The node list is omitted, because more nodes may have become ready since the plan was made.
    fn values(&self, _: &Step<&ReturnToService>, _: &Hosts) -> Value {
        Value::Null
    }

    fn predict(&self, step: &Step<&ReturnToService>, hosts: &mut Hosts) {
        let nodes = &mut hosts[step.host].facts.nodes;
        for (id, _) in &step.change.nodes {
            if let Some(node) = nodes.get_mut(id) {
                predict_return(node);
            }
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    fn serves_others(&self) -> bool {
        true
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&ReturnToService>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        for (id, hostname) in &step.change.nodes {
            let node = drain::Node::listed(step.host, id, hostname, hosts);
            node.return_to_service(cx, step.host, hosts).await?;
            let own = hosts.facts().find(|(_, facts)| facts.node_id() == Some(id));
            if let Some((host, _)) = own {
                start_containers::start_all(cx, host).await;
                msr::gate_after_restart(cx, host, hosts).await?;
            }
        }
        Ok(())
    }
}
