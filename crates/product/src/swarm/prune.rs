//! Selects the nodes that `spec.cluster.remove` and `spec.cluster.prune` remove, and reports the
//! unlisted nodes that stay.

use config::Role;
use phase::domain::POSTPONED;
use phase::phases::Severity;
use phase::{Finding, Hazard, HostId};

use crate::check_id::CheckId;
use crate::facts::{Facts, Node};
use crate::run::{Hosts, Job, Run};
use crate::swarm::unlisted_nodes::{about, orphans, presumed_node, removal};
use crate::swarm::{LABEL_MANAGED, LABEL_MSR};

/// Returns whether launchpad added a node, so that `prune` may remove it.
pub(crate) fn is_ours(node: &Node) -> bool {
    node.labels
        .get(LABEL_MANAGED)
        .is_some_and(|value| value == "true")
}

/// Returns whether `spec.cluster.remove` lists a node id.
pub(crate) fn is_named(run: &Run, id: &str) -> bool {
    run.config.cluster.remove.iter().any(|named| named == id)
}

/// Returns whether the configuration asks for the removal of a node that has no host.
pub(crate) fn is_selected(run: &Run, id: &str, node: &Node) -> bool {
    is_named(run, id) || run.config.cluster.prune && is_ours(node)
}

/// Returns the nodes to remove, in order: workers, managers that are down, other managers, and the
/// leader.
pub(crate) fn wanted(hosts: &Hosts) -> Vec<(&str, &Node)> {
    if !hosts.run.removes_nodes() {
        return Vec::new();
    }
    let mut found = orphans(hosts);
    found.retain(|(id, node)| is_selected(&hosts.run, id, node));
    found.sort_by_key(|(_, node)| (node.is_manager(), !is_gone(hosts, node), node.leader));
    found
}

/// Returns the ids of the nodes that the run removes. `hosts` must include every configured host.
pub(crate) fn removed(hosts: &Hosts) -> Vec<String> {
    let nodes = wanted(hosts).into_iter();
    nodes.map(|(id, _)| id.to_owned()).collect()
}

/// Announces the removals that `apply` leaves to a later run.
pub(crate) fn postponed_notice(hosts: &Hosts) -> Option<String> {
    let run = &hosts.run;
    if !matches!(run.inputs.job, Job::Apply(_)) {
        return None;
    }
    let (due, until): (Vec<&Node>, _) = if run.ids().any(|id| hosts.facts_of(id).is_none()) {
        // Only the nodes in `spec.cluster.remove` are known not to belong to a missing host.
        let named = hosts
            .cluster
            .nodes
            .iter()
            .filter(|(id, _)| is_named(run, id));
        (
            named.map(|(_, node)| node).collect(),
            "that reaches all hosts",
        )
    } else if run.inputs.only.is_some() {
        let selected = orphans(hosts)
            .into_iter()
            .filter(|(id, node)| is_selected(run, id, node));
        (selected.map(|(_, node)| node).collect(), "without `--only`")
    } else {
        return None;
    };
    let names = Vec::from_iter(due.iter().map(|node| node.hostname.as_str()));
    (!names.is_empty()).then(|| {
        format!(
            "{POSTPONED}the removal of {} needs a run {until}.",
            phase::fold::some(&names)
        )
    })
}

/// Returns the host that has an orphaned node's address. Such a host was wiped or left the swarm.
pub(crate) fn wiped_host(hosts: &Hosts, node: &Node) -> Option<HostId> {
    let mut all = hosts.facts();
    let found = all.find(|(id, facts)| hosts.run.advertise_address(*id, facts) == node.address);
    found.map(|(id, _)| id)
}

fn is_in_another_swarm(hosts: &Hosts, host: HostId) -> bool {
    let facts = &hosts[host].facts;
    let node = facts.node_id().filter(|_| facts.swarm.is_member());
    node.is_some_and(|node| !hosts.cluster.nodes.contains_key(node))
}

/// Returns whether a node is down, even if the managers have not detected that yet.
pub(crate) fn is_gone(hosts: &Hosts, node: &Node) -> bool {
    node.is_down() || wiped_host(hosts, node).is_some()
}

pub(crate) fn is_lost(hosts: &Hosts, node: &Node) -> bool {
    (node.is_manager() && node.is_down()) || wiped_host(hosts, node).is_some()
}

/// Returns whether the run removes a lost manager, or the old node of a wiped host.
pub(crate) fn removes_lost_node(hosts: &Hosts) -> bool {
    wanted(hosts).iter().any(|(_, node)| is_lost(hosts, node))
}

/// Reports what happens to nodes that are not in the configuration.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    // The first plan removes the old managers, and this check runs again.
    if hosts.run.restores_swarm() && !hosts.cluster.old_managers().listed.is_empty() {
        return Vec::new();
    }
    // If any MSR host remains, a node's replica is removed before the node is pruned.
    let has_no_replica = hosts.run.msr_hosts().is_empty();
    let finding = |(id, node): (&str, &Node)| {
        let is_removed = is_selected(&hosts.run, id, node);
        match wiped_host(hosts, node) {
            // Another check reports nodes of other swarms.
            Some(host) if is_in_another_swarm(hosts, host) => None,
            // With `--only`, the old node is not removed, but the host would still join.
            Some(host) if !is_removed || !hosts.run.removes_nodes() => {
                Some(old_node(hosts, host, id, node))
            }
            None if !is_removed => Some(kept_node(hosts, id, node)),
            _ if has_no_replica && node.labels.contains_key(LABEL_MSR) && !is_gone(hosts, node) => {
                Some(labelled_replica(id, node))
            }
            _ => None,
        }
    };
    orphans(hosts).into_iter().filter_map(finding).collect()
}

/// Reports the hosts whose current node is in `spec.cluster.remove`. The run would add them again.
pub(crate) fn listed_nodes(hosts: &Hosts) -> Vec<Finding> {
    let finding = |id: &String| {
        let node = hosts.cluster.nodes.get(id)?;
        let has_it = |facts: &Facts| {
            facts.node_id() == Some(id.as_str()) || presumed_node(hosts, facts) == Some(node)
        };
        let (host, _) = hosts.facts().find(|(_, facts)| has_it(facts))?;
        Some(CheckId::ListedNode.error(
            host,
            format!("`spec.cluster.remove` lists {id}, which is the current node of this host"),
            "to remove the node, delete the host from `spec.hosts`. To keep it, delete the id from `spec.cluster.remove`",
        ))
    };
    hosts
        .run
        .config
        .cluster
        .remove
        .iter()
        .filter_map(finding)
        .collect()
}

/// Refuses to remove a node that may run the last replica. Without its host, only the label is known.
fn labelled_replica(id: &str, node: &Node) -> Finding {
    let hint = format!(
        "add the host to the configuration with the role `msr`, or remove MSR first, as docs/msr.md says. \
         If MSR is gone from that host, run `docker node update --label-rm {LABEL_MSR} {id}` on a manager"
    );
    let message = format!("{}, and has an MSR replica", about(node));
    CheckId::MsrReplicas.error(None, message, hint)
}

/// Returns a hazard if a manager or an MSR host would join beside its old node.
pub(crate) fn join_hazard(hosts: &Hosts, host: HostId) -> Option<Hazard> {
    if hosts.run.role(host) == Role::Worker {
        return None;
    }
    let facts = &hosts[host].facts;
    let address = hosts.run.advertise_address(host, facts);
    let is_in_use = |id: &str| hosts.facts().any(|(_, facts)| facts.node_id() == Some(id));
    let mut nodes = hosts.cluster.nodes.iter();
    let (id, node) = nodes
        .find(|(id, node)| node.address == address && !node.is_expelled() && !is_in_use(id))?;
    let finding = old_node(hosts, host, id, node);
    let hint = finding
        .hint
        .filter(|_| finding.severity == Severity::Error)?;
    Some(Hazard::new(finding.message, hint))
}

/// Reports the old node of a wiped host. The old node prevents the host from joining as a manager,
/// because both nodes would count towards the quorum size. It also blocks a new MSR replica,
/// because the MSR installer selects nodes by name.
fn old_node(hosts: &Hosts, host: HostId, id: &str, node: &Node) -> Finding {
    let facts = &hosts[host].facts;
    let is_member = facts.swarm.is_member();
    let state = match is_member {
        true => "has joined as a new node",
        false => "has lost its swarm state",
    };
    let (role, name) = (&node.role, &node.hostname);
    let message =
        format!("the host {state}, and its old {role} node `{name}` is still in the swarm");
    let hint = if is_selected(&hosts.run, id, node) {
        "run without `--only`: that removes the old node first".to_owned()
    } else {
        format!(
            "check the address of the host. If it was reinstalled, {}",
            removal(id, node)
        )
    };
    let joins_as_manager = node.is_manager() && !is_member;
    let gets_replica = hosts.run.role(host) == Role::Msr && !facts.has_replica();
    let is_blocking = joins_as_manager || (gets_replica && facts.system.hostname == node.hostname);
    match is_blocking && hosts.run.may_change(host) {
        true => CheckId::OldNode.error(host, message, hint),
        false => CheckId::OldNode.warning(host, message, hint),
    }
}

fn kept_node(hosts: &Hosts, id: &str, node: &Node) -> Finding {
    let fate = match hosts.run.config.cluster.prune && !is_ours(node) {
        true => "launchpad did not add it, and does not remove it",
        false if node.is_down() => "it is down, and stays a member",
        false => "launchpad does not change its host",
    };
    CheckId::UnlistedNode.warning(
        None,
        format!("{}: {fate}", about(node)),
        unlisted_hint(id, node),
    )
}

/// Returns the hint for a node that is not in the configuration.
pub(crate) fn unlisted_hint(id: &str, node: &Node) -> String {
    let removal = removal(id, node);
    format!(
        "add the host to the configuration. To remove the node from the cluster and stop its workloads, {removal}"
    )
}
