//! Identifies a node in the swarm and in Kubernetes.

use phase::{Context, Failure, HostId};

use crate::facts;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;
use crate::swarm::unlisted_nodes::{is_slow, node_of};

pub(crate) struct Node {
    /// The manager that runs the commands for this node.
    pub(crate) leader: HostId,
    /// The swarm node id.
    pub(crate) id: String,
    pub(crate) hostname: String,
    /// The addresses that identify the node in Kubernetes.
    pub(crate) addresses: Vec<String>,
    /// Whether it is no fault if Kubernetes does not list the node.
    pub(crate) may_lack_kubelet: bool,
}

impl Node {
    /// Returns the node of a host. Fails if there is no swarm, or the host is not a member.
    pub(crate) fn of(host: HostId, hosts: &Hosts) -> Result<Self, Failure> {
        let facts = &hosts[host].facts;
        let leader = hosts.cluster.leader;
        let leader = leader.ok_or_else(|| Failure::new("there is no swarm"))?;
        let name = hosts.run.name(host);
        let id = facts.node_id();
        let id = id.ok_or_else(|| Failure::new(format!("{name} is not a node of the swarm")))?;
        let mut node = Self::listed(leader, id, &facts.system.hostname, hosts);
        node.addresses.push(facts.network.internal_address.clone());
        Ok(node)
    }

    /// Returns the node of a host whose engine hangs, while its containers may still serve.
    pub(crate) fn of_slow_host(host: HostId, hosts: &Hosts) -> Option<Self> {
        if hosts.cluster.leader == Some(host) || !is_slow(hosts, host) {
            return None;
        }
        let (id, listed) = hosts.cluster.nodes.get_key_value(node_of(hosts, host)?)?;
        Some(Self::listed(
            hosts.cluster.leader?,
            id,
            &listed.hostname,
            hosts,
        ))
    }

    /// Returns a node that the managers list. Its host need not be in the configuration.
    pub(crate) fn listed(leader: HostId, id: &str, hostname: &str, hosts: &Hosts) -> Self {
        let listed = hosts.cluster.nodes.get(id);
        Self {
            leader,
            id: id.to_owned(),
            hostname: hostname.to_owned(),
            addresses: listed.iter().map(|node| node.address.clone()).collect(),
            may_lack_kubelet: listed.is_some_and(facts::Node::may_lack_kubelet),
        }
    }

    /// Updates the swarm node. Events are attributed to `host`.
    pub(crate) async fn change(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        change: &Change,
    ) -> Result<(), Failure> {
        nodes::change(cx, host, &self.id, &cx.run.manager(self.leader)?, change).await
    }
}
