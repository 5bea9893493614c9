//! Removes nodes from the cluster that are no longer in the configuration, where `spec.cluster.prune` asks for
//! it: only those that launchpad has added.

use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, Finding, HostId, Phase, Plan, Scope, Step};
use serde::Serialize;

use crate::mke::cluster::Cluster;
use crate::mke::domain::{Aspect, Hosts, MkeDomain};
use crate::mke::drain::{self, Reach};
use crate::mke::facts::Node;
use crate::mke::health;
use crate::mke::msr;
use crate::mke::node_changes::Change;
use crate::mke::nodes;
use crate::mke::shared::Shared;
use crate::mke::strangers::{about, unlisted};
use crate::mke::swarm::{LABEL_MANAGED, LABEL_MSR};

/// Removes nodes.
pub struct RemoveNodes;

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

/// Returns the nodes to remove, in their order: workers, managers that are down, other managers.
fn wanted(hosts: &Hosts) -> Vec<(&str, &Node)> {
    if !hosts.shared.config.cluster.prune {
        return Vec::new();
    }
    let mut found: Vec<(&str, &Node)> = unlisted(hosts);
    found.retain(|(_, node)| is_ours(node));
    found.sort_by_key(|(_, node)| (node.role == "manager", !is_down(node)));
    found
}

fn is_down(node: &Node) -> bool {
    node.state == "down" || node.reachability.as_deref() == Some("unreachable")
}

/// Says what becomes of nodes that are not in the configuration, and stops where removing one would cost the
/// cluster its quorum or a replica of MSR.
pub(super) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let wanted = wanted(hosts);
    let mut found: Vec<Finding> = unlisted(hosts)
        .into_iter()
        .filter(|(id, _)| !wanted.iter().any(|(other, _)| other == id))
        .map(|(_, node)| stays(hosts, node))
        .collect();
    let nodes = hosts.cluster.nodes.values();
    let mut managers: Vec<&Node> = nodes.filter(|node| node.role == "manager").collect();
    for (_, node) in wanted {
        // With a replica that is left, those of other hosts are removed before their nodes.
        let is_last = node.labels.contains_key(LABEL_MSR) && msr::existing(hosts).is_none();
        if is_last && hosts.shared.registries().is_empty() {
            found.push(Finding::error(
                None,
                format!("{}, and has a replica of MSR", about(node)),
                "add the host to the configuration with the role `msr`, or remove MSR first, as docs/msr.md says",
            ));
        }
        if node.role != "manager" {
            continue;
        }
        managers.retain(|manager| !std::ptr::eq(*manager, node));
        let well = managers.iter().filter(|manager| !is_down(manager)).count();
        if well <= managers.len() / 2 {
            found.push(Finding::error(
                None,
                format!(
                    "{}, and cannot be removed: {well} of the other {} managers answer, and more than \
                     half have to",
                    about(node),
                    managers.len()
                ),
                "repair the other managers first, or add a manager",
            ));
        }
    }
    found
}

fn stays(hosts: &Hosts, node: &Node) -> Finding {
    let is_ours = is_ours(node);
    let fate = match hosts.shared.config.cluster.prune && !is_ours {
        true => "launchpad did not add it, and leaves it unchanged",
        false => "launchpad leaves it as it is",
    };
    let hint = match is_ours {
        true => {
            "add the host to the configuration, or set `spec.cluster.prune: true` to have the node removed"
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

    /// Who is missing can be told only when all hosts are there.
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
        let steps = wanted(hosts).into_iter().map(|(id, node)| {
            let change = RemoveNode {
                node: id.to_owned(),
                hostname: node.hostname.clone(),
                address: node.address.clone(),
                is_manager: node.role == "manager",
                is_down: is_down(node),
            };
            Step::new(
                leader,
                change,
                "it is not in the configuration",
                Disruption::Destroy,
            )
        });
        Plan::steps_or_skip(steps.collect(), "no node is to be removed")
    }

    fn predict(&self, step: &Step<&RemoveNode>, hosts: &mut Hosts) {
        hosts[step.host].facts.nodes.remove(&step.change.node);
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
        if step.change.is_down {
            return Ok(false);
        }
        let node = step.change.seen_by(step.host);
        node.bring_back(cx, step.host, hosts).await.map(|()| true)
    }
}
