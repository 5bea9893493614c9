//! Reports nodes whose role differs from the configuration, unless the run can change it.

use config::Stack;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::{Availability, Facts, NodeState};
use crate::run::Hosts;
use crate::swarm::checks::is_unresponsive;
use crate::swarm::node_changes::chosen_availability;

/// Reports a node of this swarm that has another role than its host, and must keep it.
pub(crate) fn finding(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<Finding> {
    let run = &hosts.run;
    let (is, should) = match (facts.swarm.is_manager, run.is_manager(id)) {
        _ if !facts.swarm.is_member() || facts.is_rejoining() => return None,
        (true, false) => ("manager", "worker"),
        (false, true) => ("worker", "manager"),
        (true, true) | (false, false) => return None,
    };
    if !run.changes_role(id, facts) {
        return Some(CheckId::NodeRole.error(
            id,
            format!("the node is a {is} in the swarm, but a {should} in the configuration"),
            format!(
                "change `role`, or pass `--change-roles` to `apply` to make the node a {should}"
            ),
        ));
    }
    let (reason, hint) = obstacle(hosts, facts)?;
    Some(CheckId::NodeRole.error(
        id,
        format!("cannot make the node a {should} {reason}"),
        hint,
    ))
}

/// Returns why the role of a node cannot be changed, and the next step.
fn obstacle(hosts: &Hosts, facts: &Facts) -> Option<(&'static str, &'static str)> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let node = facts.node_id().and_then(|id| cluster.nodes.get(id));
    // MKE's agent reconfigures the node, and is a swarm task.
    let runs_tasks = node.is_some_and(|node| {
        let is_active = chosen_availability(node) == Availability::Active;
        node.state == NodeState::Ready && (is_active || !run.has(Stack::Mke))
    });
    if facts.has_replica() {
        Some((
            "while it has an MSR replica",
            "first take the host out of `spec.hosts`, and add its node id to `spec.cluster.remove`, which removes its replica; then add it as a manager",
        ))
    } else if cluster.outdated_mke(run).is_some()
        || cluster.has_upgrade_under_way
        || run.has_other_release(facts)
    {
        Some((
            "while MKE is upgraded",
            "finish the upgrade with the current roles, then change them in another run",
        ))
    } else {
        (!runs_tasks).then_some((
            "while it is not ready and active",
            "see `docker node ls` on a manager; `docker node update --availability active` activates a node",
        ))
    }
}

/// Reports a configuration whose managers are all workers of a host that it lists as a worker. Only
/// configured managers run commands for the cluster and hold the run lock, so one has to stay.
pub(crate) fn no_manager_stays(hosts: &Hosts) -> Option<Finding> {
    let managers = hosts.run.managers();
    let may_manage = |id: &HostId| {
        let facts = hosts.facts_of(*id);
        is_unresponsive(facts)
            || facts.is_some_and(|facts| facts.swarm.is_manager || facts.is_rejoining())
    };
    if managers.iter().any(may_manage) {
        return None;
    }
    let nodes = managers
        .iter()
        .filter_map(|id| hosts.facts_of(*id)?.node_id());
    let lists_one = |facts: &Facts| nodes.clone().any(|node| facts.nodes.contains_key(node));
    let (id, _) = hosts.facts().find(|(_, facts)| lists_one(facts))?;
    Some(CheckId::NodeRole.error(
        id,
        "the node is a swarm manager, but none of the configured managers is a manager yet",
        format!(
            "keep `role: manager` for {} while `--change-roles` promotes the others, and demote it in a second run",
            hosts.run.name(id)
        ),
    ))
}
