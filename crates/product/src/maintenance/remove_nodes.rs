//! Removes nodes that are no longer in the configuration, as `spec.cluster.remove` and
//! `spec.cluster.prune` select them.

use std::fmt;

use async_trait::async_trait;
use futures_util::future::try_join_all;
use phase::{
    Context, Disruption, Effect, Failure, HostId, LossKind, Need, Phase, Plan, Scope, Step,
};
use serde::Serialize;
use serde_json::{Value, json};

use crate::data::{pins, upkeep};
use crate::drain::{self, DrainScope};
use crate::kubernetes::Kubernetes;
use crate::maintenance::demotion::demote;
use crate::run::marker::Marker;
use crate::run::situation::{Data, Swarm};
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::node_changes::Change;
use crate::swarm::prune::{is_gone, is_lost, wanted, wiped_host};
use crate::swarm::{health, nodes};

pub enum RemoveNodes {
    /// Only managers that are down, because they count against the quorum, and the old nodes of
    /// wiped hosts, because the new nodes reuse their names.
    Lost,
    /// Every node that is due for removal.
    All,
}

#[derive(Debug, Serialize)]
pub struct RemoveNode {
    /// The swarm node id.
    pub node: String,
    pub hostname: String,
    pub address: String,
    /// A manager must be demoted first.
    pub is_manager: bool,
    /// A node that is down cannot be drained.
    pub is_down: bool,
}

impl RemoveNode {
    fn loss(&self) -> LossKind {
        if self.is_manager {
            LossKind::Manager
        } else {
            LossKind::Worker
        }
    }

    fn seen_by(&self, leader: HostId, hosts: &Hosts) -> drain::Node {
        drain::Node::listed(leader, &self.node, &self.hostname, hosts)
    }
}

impl fmt::Display for RemoveNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let how = match (self.is_manager, self.is_down) {
            (true, false) => "demote, drain and remove",
            (true, true) => "demote and remove",
            (false, false) => "drain and remove",
            (false, true) => "remove",
        };
        write!(f, "{how} the node `{}` ({})", self.hostname, self.address)
    }
}

/// Records a node on the managers that stay, as proof for a run that adds its host again. A wiped
/// host needs none.
async fn record(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    node: &str,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let listed = &hosts.cluster.nodes;
    if listed
        .get(node)
        .is_some_and(|node| wiped_host(hosts, node).is_some())
    {
        return Ok(());
    }
    let situation = &hosts.cluster.situation;
    let change = match situation.old_managers.listed.contains(node) {
        // Its host may return as a manager of the old swarm.
        true => {
            let ids = situation.old_managers.ids().join(",");
            // Without these nodes, nothing else shows that `recover` has work left. A restore
            // does that work itself.
            let is_unfinished = matches!(situation.swarm, Swarm::Forced(_))
                && situation.mke == Data::Down
                && !cx.run.replaces_mke();
            let marker = is_unfinished.then_some(Marker::Recovering.with("true"));
            Change::set_labels(
                marker
                    .into_iter()
                    .chain([Marker::RemovedManagers.with(&ids)]),
            )
        }
        false => Change::RecordPruned(node.to_owned()),
    };
    let manager = cx.run.manager(leader)?;
    let staying = hosts.facts().filter(|(id, _)| cx.run.is_manager(*id));
    let staying =
        staying.filter_map(|(_, facts)| facts.node_id().filter(|_| facts.swarm.is_manager));
    let updates =
        Vec::from_iter(staying.map(|own| nodes::change(cx, leader, own, &manager, &change)));
    try_join_all(updates).await.map(drop)
}

#[async_trait]
impl Phase<ClusterDomain> for RemoveNodes {
    type Change = RemoveNode;

    fn id(&self) -> &'static str {
        "remove-nodes"
    }

    fn title(&self) -> &'static str {
        "Remove nodes"
    }

    /// Finding unlisted nodes requires the facts of all hosts.
    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(match run.removes_nodes() {
            true => run.ids().collect(),
            false => Vec::new(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<RemoveNode> {
        let Some(leader) = hosts.cluster.leader else {
            return Plan::skip("there is no manager");
        };
        let mut nodes = wanted(hosts);
        nodes.retain(|(_, node)| matches!(self, Self::All) || is_lost(hosts, node));
        let steps = nodes.into_iter().map(|(id, node)| {
            let change = RemoveNode {
                node: id.to_owned(),
                hostname: node.hostname.clone(),
                address: node.address.clone(),
                is_manager: node.is_manager() && !node.is_expelled(),
                is_down: is_gone(hosts, node),
            };
            let kind = change.loss();
            let loss = format!(
                "the {} node `{}` ({})",
                node.role, node.hostname, node.address
            );
            let why = match wiped_host(hosts, node) {
                Some(_) => "its host has lost its swarm state",
                None => "it is not in the configuration",
            };
            let step = Step::new(leader, change, why, Disruption::Destroy);
            let step = step.for_node(id, &node.hostname).losing(kind, loss);
            match step.change.is_down {
                true => step,
                false => step
                    .doing([Effect::Drains])
                    .needing([Need::Kubernetes])
                    .on_failure(drain::RETURN),
            }
        });
        Plan::steps_or_skip(steps.collect(), "no node needs to be removed")
    }

    fn values(&self, step: &Step<&RemoveNode>, _: &Hosts) -> Value {
        json!(step.change.is_manager)
    }

    fn predict(&self, step: &Step<&RemoveNode>, hosts: &mut Hosts) {
        // Update all managers, because any of them may be the leader for the next steps.
        for id in hosts.run.managers() {
            if hosts
                .facts_of(id)
                .is_some_and(|facts| facts.nodes.contains_key(&step.change.node))
            {
                hosts[id].facts.nodes.remove(&step.change.node);
            }
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&RemoveNode>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (leader, node) = (step.host, step.change.node.as_str());
        record(cx, leader, node, hosts).await?;
        // The node takes its labels with it.
        upkeep::record(cx, hosts, leader).await;
        Box::pin(pins::abandon(cx, hosts, leader, node)).await?;
        if step.change.is_manager {
            demote(cx, leader, node, hosts).await?;
        }
        if step.change.is_down {
            nodes::remove(cx, leader, node).await?;
            cx.destroyed(leader, step.change.loss());
        } else {
            let node = step.change.seen_by(leader, hosts);
            let kubernetes = Kubernetes::connect(cx, leader, hosts).await?;
            node.drain(cx, leader, DrainScope::Removal, kubernetes.as_ref())
                .await?;
            nodes::remove(cx, leader, &node.id).await?;
            cx.destroyed(leader, step.change.loss());
            if let Some(kubernetes) = &kubernetes {
                node.forget(cx, kubernetes, hosts).await;
            }
            let message = format!(
                "the node `{}` was removed from the cluster; the engine on its host still has the \
                 swarm's state",
                step.change.hostname
            );
            let hint = "run `docker swarm leave --force` on it";
            cx.warn(None, message, Some(hint));
        }
        match step.change.is_manager {
            true => health::gate(cx, leader, hosts).await,
            false => Ok(()),
        }
    }

    /// Returns the node to service if the drain failed.
    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&RemoveNode>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        let node = step.change.seen_by(step.host, hosts);
        node.undo_drain(cx, step.host, hosts).await.map(|()| true)
    }
}
