//! Removes nodes from the cluster that are no longer in the configuration, where `spec.cluster.prune` asks for
//! it: only those that launchpad has added.

use std::fmt;

use async_trait::async_trait;
use config::Role;
use phase::{Context, Disruption, Failure, Finding, HostId, LossKind, Phase, Plan, Scope, Step};
use serde::Serialize;
use serde_json::{Value, json};

use crate::drain::{self, Reach};
use crate::facts::Node;
use crate::msr;
use crate::run::{Aspect, Cluster, Hosts, MkeDomain, Shared};
use crate::swarm::node_changes::Change;
use crate::swarm::unlisted_nodes::{about, orphans};
use crate::swarm::{LABEL_MANAGED, LABEL_MSR, health, nodes};

/// Removes nodes.
pub enum RemoveNodes {
    /// Only managers that are down, which count against the majority, and the old nodes of wiped hosts, whose names
    /// the new nodes get.
    Lost,
    /// All nodes that are to be removed.
    All,
}

/// Remove a node from the cluster.
#[derive(Debug, Serialize)]
pub struct RemoveNode {
    /// Its id.
    pub node: String,
    /// Its host name.
    pub hostname: String,
    /// Its address.
    pub address: String,
    /// Whether it is a manager, and has to be demoted before.
    pub is_manager: bool,
    /// Whether it is down: then nothing can be moved away from it.
    pub is_down: bool,
}

impl RemoveNode {
    fn seen_by(&self, leader: HostId) -> drain::Node {
        drain::Node {
            leader,
            id: self.node.clone(),
            hostname: self.hostname.clone(),
        }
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

/// Returns whether launchpad has added a node, and may remove it.
fn is_ours(node: &Node) -> bool {
    node.labels
        .get(LABEL_MANAGED)
        .is_some_and(|value| value == "true")
}

/// Returns the nodes to remove, in their order: workers, managers that are down, other managers, the leader.
fn wanted(hosts: &Hosts) -> Vec<(&str, &Node)> {
    if !hosts.shared.prunes() {
        return Vec::new();
    }
    let mut found = orphans(hosts);
    found.retain(|(_, node)| is_ours(node));
    found.sort_by_key(|(_, node)| (node.role == "manager", !is_gone(hosts, node), node.leader));
    found
}

/// Returns the ids of the nodes that the run removes. `hosts` must be all hosts.
pub(crate) fn removed(hosts: &Hosts) -> Vec<String> {
    let nodes = wanted(hosts).into_iter();
    nodes.map(|(id, _)| id.to_owned()).collect()
}

/// Returns the host that has the address of a node which it no longer is: the host was wiped, or has left the swarm.
fn wiped_host(hosts: &Hosts, node: &Node) -> Option<HostId> {
    let mut all = hosts.facts();
    let found = all.find(|(id, facts)| hosts.shared.advertise_address(*id, facts) == node.address);
    found.map(|(id, _)| id)
}

fn is_in_another_swarm(hosts: &Hosts, host: HostId) -> bool {
    let facts = &hosts[host].facts;
    let node = facts.node_id().filter(|_| facts.swarm.is_member());
    node.is_some_and(|node| !hosts.cluster.nodes.contains_key(node))
}

/// Returns whether a node is down, even if the managers have not noticed it yet.
fn is_gone(hosts: &Hosts, node: &Node) -> bool {
    node.is_down() || wiped_host(hosts, node).is_some()
}

fn is_lost(hosts: &Hosts, node: &Node) -> bool {
    (node.role == "manager" && node.is_down()) || wiped_host(hosts, node).is_some()
}

/// Returns whether the run has a node for [`RemoveNodes::Lost`].
pub(crate) fn removes_lost_node(hosts: &Hosts) -> bool {
    wanted(hosts).iter().any(|(_, node)| is_lost(hosts, node))
}

/// Reports what happens to nodes that are not in the configuration.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let prunes = hosts.shared.config.cluster.prune;
    // With a replica that is left, those of other hosts are removed before their nodes.
    let has_no_replica = msr::existing(hosts).is_none() && hosts.shared.registries().is_empty();
    let finding = |(_, node): (&str, &Node)| {
        let is_removed = prunes && is_ours(node);
        match wiped_host(hosts, node) {
            // A node of another swarm is reported as such.
            Some(host) if is_in_another_swarm(hosts, host) => None,
            // `--only` suspends the removal, but not the join.
            Some(host) if !is_removed || !hosts.shared.prunes() => Some(old_node(hosts, host, node)),
            None if !is_removed => Some(stays(hosts, node)),
            _ => (has_no_replica && node.labels.contains_key(LABEL_MSR)).then(|| {
                Finding::error(
                    None,
                    format!("{}, and has a replica of MSR", about(node)),
                    "add the host to the configuration with the role `msr`, or remove MSR first, as docs/msr.md says",
                )
            }),
        }
    };
    orphans(hosts).into_iter().filter_map(finding).collect()
}

/// Reports the old node of a wiped host. A manager must not join beside it: both would count against the majority.
/// Nor must a replica: the vendor's tool chooses its node by name.
fn old_node(hosts: &Hosts, host: HostId, node: &Node) -> Finding {
    let facts = &hosts[host].facts;
    let is_member = facts.swarm.is_member();
    let state = match is_member {
        true => "has joined as a new node",
        false => "has lost its swarm state",
    };
    let (role, name) = (&node.role, &node.hostname);
    let message =
        format!("the host {state}, and its old {role} node `{name}` is still in the swarm");
    let hint = match (is_ours(node), hosts.shared.config.cluster.prune) {
        (false, _) => {
            "check the address of the host. If it was reinstalled, find the id of the old node with `docker node ls`, \
             and remove it with `docker node demote` and `docker node rm`: launchpad did not add it"
        }
        (true, true) => "run without `--only`: that removes the old node first",
        (true, false) => {
            "check the address of the host. If it was reinstalled, set `spec.cluster.prune: true`, which removes \
             the old node, and other nodes that launchpad added and the configuration omits"
        }
    };
    let joins_as_manager = node.role == "manager" && !is_member;
    let gets_replica = hosts.shared.role(host) == Role::Msr && !facts.has_replica();
    let is_in_the_way = joins_as_manager || (gets_replica && facts.hostname == node.hostname);
    match is_in_the_way && hosts.shared.may_change(host) {
        true => Finding::error(host, message, hint),
        false => Finding::warning(host, message, hint),
    }
}

fn stays(hosts: &Hosts, node: &Node) -> Finding {
    let is_ours = is_ours(node);
    let fate = match hosts.shared.config.cluster.prune && !is_ours {
        true => "launchpad did not add it, and leaves it unchanged",
        false => "launchpad leaves it as it is",
    };
    let hint = match is_ours {
        true => {
            "add the host to the configuration. To remove the node from the cluster and stop its workloads, set \
             `spec.cluster.prune: true`"
        }
        false => {
            "add the host to the configuration, or take the node out of the cluster by hand: drain it, let \
             it leave the swarm, and remove it with `docker node rm`"
        }
    };
    Finding::warning(None, format!("{}: {fate}", about(node)), hint)
}

#[async_trait]
impl Phase<MkeDomain> for RemoveNodes {
    type Change = RemoveNode;

    fn id(&self) -> &'static str {
        "remove-nodes"
    }

    fn title(&self) -> &'static str {
        "Remove nodes"
    }

    /// Finding unlisted nodes requires the facts of all hosts.
    fn scope(&self, shared: &Shared, _: &Cluster) -> Scope {
        Scope::Together(match shared.prunes() {
            true => shared.ids().collect(),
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
                is_manager: node.role == "manager",
                is_down: is_gone(hosts, node),
            };
            let kind = match change.is_manager {
                true => LossKind::Manager,
                false => LossKind::Worker,
            };
            let loss = format!(
                "the {} node `{}` ({})",
                node.role, node.hostname, node.address
            );
            let why = match wiped_host(hosts, node) {
                Some(_) => "its host has lost its swarm state",
                None => "it is not in the configuration",
            };
            let cleanup = (!change.is_down).then_some(drain::RETURN);
            let step = Step::new(leader, change, why, Disruption::Destroy);
            Step {
                cleanup,
                ..step.for_node(id).losing(kind, loss)
            }
        });
        Plan::steps_or_skip(steps.collect(), "no node is to be removed")
    }

    fn values(&self, step: &Step<&RemoveNode>, _: &Hosts) -> Value {
        json!(step.change.is_manager)
    }

    fn predict(&self, step: &Step<&RemoveNode>, hosts: &mut Hosts) {
        // Any manager may lead the next steps.
        for id in hosts.shared.managers() {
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
        cx: &Context<MkeDomain>,
        step: &Step<&RemoveNode>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (leader, node) = (step.host, step.change.node.as_str());
        let manager = cx.shared.manager(leader)?;
        if step.change.is_manager {
            nodes::change(cx, leader, node, &manager, &Change::Demote).await?;
            nodes::wait_for_demotion(cx, leader, node).await?;
        }
        if !step.change.is_down {
            let node = step.change.seen_by(leader);
            node.drain(cx, leader, Reach::Everything, hosts).await?;
        }
        nodes::remove(cx, leader, node).await?;
        if !step.change.is_down {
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

    /// A node that could not be drained serves on.
    async fn clean_up(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&RemoveNode>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        let node = step.change.seen_by(step.host);
        node.bring_back(cx, step.host, hosts).await.map(|()| true)
    }
}
