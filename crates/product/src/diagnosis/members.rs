//! The finding and the next command for each standing of a host.

use std::collections::BTreeSet;

use config::Suggest;
use phase::{Finding, HostId};

use super::hint::{contact_hint, exec_hint, run_hint, slow_hint};
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::Hosts;
use crate::run::standing::{Standing, stale_address};
use crate::run::strays::swarm_has_mke;
use crate::swarm::checks::unloaded_state;
use crate::swarm::roles;
use crate::swarm::unlisted_nodes::removal;

pub(super) fn former_managers(hosts: &Hosts) -> Vec<Finding> {
    findings(hosts, &[Standing::Former])
}

/// Reports the hosts that are nodes, but not those of this swarm.
pub(super) fn outsiders(hosts: &Hosts) -> Vec<Finding> {
    let foreign = hosts.cluster.with_standing(Standing::Foreign);
    let orphans = Vec::from_iter(foreign.filter(|id| is_orphan(hosts, &hosts[*id].facts)));
    let mut found = findings(
        hosts,
        &[Standing::Pruned, Standing::Removed, Standing::Foreign],
    );
    found.retain(|one| {
        one.host
            .is_none_or(|id| orphans.binary_search(&id).is_err())
    });
    found.extend(orphaned_workers(hosts, &orphans));
    found
}

/// Reports the nodes that need the operator before any run.
pub(super) fn broken(hosts: &Hosts) -> Vec<Finding> {
    findings(
        hosts,
        &[Standing::Unloaded, Standing::Locked, Standing::Failed],
    )
}

pub(super) fn mute(hosts: &Hosts) -> Vec<Finding> {
    findings(hosts, &[Standing::Mute])
}

/// Reports the hosts that a run joins, or that may recover by themselves.
pub(super) fn unsettled(hosts: &Hosts) -> Vec<Finding> {
    findings(hosts, &[Standing::Outside, Standing::Unsettled])
}

/// Reports the managers that count as down, although they answer.
pub(super) fn cut_off(hosts: &Hosts) -> Vec<Finding> {
    findings(hosts, &[Standing::CutOff])
}

pub(super) fn stale_addresses(hosts: &Hosts) -> Vec<Finding> {
    findings(hosts, &[Standing::StaleAddress])
}

/// Reports nodes with the wrong role. The role in another swarm is irrelevant.
pub(super) fn wrong_roles(hosts: &Hosts) -> Vec<Finding> {
    let is_own = |id| {
        !matches!(
            hosts.cluster.standing(id),
            Standing::Former | Standing::Pruned | Standing::Removed | Standing::Foreign
        )
    };
    let own = hosts.facts().filter(|(id, _)| is_own(*id));
    own.filter_map(|(id, facts)| roles::finding(hosts, id, facts))
        .collect()
}

fn findings(hosts: &Hosts, wanted: &[Standing]) -> Vec<Finding> {
    let selected = hosts
        .facts()
        .filter(|(id, _)| wanted.contains(&hosts.cluster.standing(*id)));
    selected
        .filter_map(|(id, facts)| finding(hosts, id, facts))
        .collect()
}

fn finding(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<Finding> {
    use CheckId::{FormerManager, NodeState, OtherSwarm};
    let (run, swarm) = (&hosts.run, &facts.swarm);
    let error = swarm.error.as_deref().unwrap_or("no reason given");
    let node = facts.node_id().unwrap_or_default();
    Some(match hosts.cluster.standing(id) {
        Standing::NotRead(_) | Standing::NoEngine | Standing::Unconfirmed | Standing::Member => return None,
        Standing::Outside => NodeState.error(id, "the host is not in the swarm", run_hint(run, Suggest::Plan)),
        Standing::Unloaded => unloaded_state(id, facts)?,
        Standing::Locked => NodeState.error(id, "the swarm of this node is locked", "run `docker swarm unlock` on the host"),
        Standing::Failed => NodeState.error(
            id,
            format!("the swarm of this node has an error: {error}"),
            "see `docker info` on the host, check its clock and disk, and restart its engine. Only if the error \
             persists, run `docker swarm leave --force` on it: this deletes the node's state, and on the last \
             manager the whole swarm",
        ),
        Standing::Mute => {
            let hint = "check that `docker node ls` and `docker service ls` work on the host, then run again";
            match swarm.has_timed_out {
                true => NodeState.error(id, "the manager does not list the nodes in time", slow_hint(hint)),
                false => NodeState.error(id, error, hint),
            }
        }
        Standing::Unsettled => {
            let state = || format!("the swarm state of the host is `{}`", swarm.state);
            let message = swarm.error.as_ref().map_or_else(state, |error| format!("the node has an error: {error}"));
            NodeState.error(id, message, exec_hint(run, id, "docker info"))
        }
        Standing::CutOff | Standing::StaleAddress => detached(hosts, id, facts),
        Standing::Removed => OtherSwarm.error(
            id,
            "the node of the host was removed from this swarm, and the host still has its old state",
            format!(
                "remove the host from `spec.hosts`. To join it again instead, {}, which stops its tasks, and {}",
                run_hint(run, Suggest::Exec { host: run.name(id), command: &LEAVE }),
                run_hint(run, Suggest::Apply)
            ),
        ),
        Standing::Pruned if run.configures(id) => return None,
        Standing::Pruned => OtherSwarm.error(
            id,
            "the host was pruned from this swarm, and still has its old state",
            format!(
                "remove it from `spec.hosts`, or {}, which discards that state and joins it again",
                run_hint(run, Suggest::Apply)
            ),
        ),
        Standing::Former => {
            let lost = Vec::from_iter(hosts.cluster.with_standing(Standing::Former).map(|id| run.name(id)));
            FormerManager.error(
                id,
                "the host has the old state of a manager that was removed when the swarm was recovered",
                format!("{}: it discards that state, and joins the host again", run_hint(run, Suggest::Recover { lost: &lost })),
            )
        }
        Standing::Foreign => {
            let message = match hosts.cluster.has_swarm() {
                true => format!("the host (node {node}) is in a different swarm than the managers"),
                false => format!("the host is node {node} of a swarm that no manager belongs to"),
            };
            OtherSwarm.error(id, message, if swarm.is_manager { FOREIGN_MANAGER } else { FOREIGN_WORKER })
        }
    })
}

const LEAVE: [&str; 4] = ["docker", "swarm", "leave", "--force"];

/// Reports a member that is cut off, or at a stale address.
fn detached(hosts: &Hosts, id: HostId, facts: &Facts) -> Finding {
    const NO_CONTACT: &str = "the manager has no contact with the leader";
    let (run, rejoin) = (&hosts.run, rejoin(hosts, id, facts));
    let Some(old) = stale_address(run, id, facts) else {
        return CheckId::NodeState.error(id, NO_CONTACT, contact_hint(run) + &rejoin);
    };
    let message = format!("the node advertises the address {old}, which its host no longer has");
    let hint = format!("give the host that address again{rejoin}");
    match hosts.cluster.standing(id) {
        Standing::CutOff => CheckId::NodeState.error(id, format!("{NO_CONTACT}: {message}"), hint),
        _ => CheckId::NodeAddress.warning(id, message, hint),
    }
}

/// Returns the sentence on how a member becomes a new node, or why it must not.
fn rejoin(hosts: &Hosts, id: HostId, facts: &Facts) -> String {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let (own, leader) = (
        facts.node_id().unwrap_or_default(),
        cluster.leader.unwrap_or(id),
    );
    let exec = |host, command: &[&str]| {
        run.config.command_line(Suggest::Exec {
            host: run.name(host),
            command,
        })
    };
    let (leave, apply) = (exec(id, &LEAVE), run.config.command_line(Suggest::Apply));
    let voters = cluster
        .nodes
        .iter()
        .filter(|(_, node)| node.is_manager() && !node.is_expelled());
    // Managers at a stale address may still be listed as reachable.
    let is_sound = |(host, other): (HostId, &Facts)| {
        let is_voter = voters
            .clone()
            .any(|(id, node)| other.node_id() == Some(id) && !node.is_down());
        host != id && is_voter && cluster.standing(host) == Standing::Member
    };
    let is_needed =
        hosts.facts().filter(|one| is_sound(*one)).count() <= voters.clone().count() / 2;
    match cluster.nodes.get(own) {
        _ if facts.swarm.is_manager && is_needed => {
            ". The quorum needs this manager: do not take it out of the swarm".to_owned()
        }
        Some(node) if facts.swarm.is_manager || facts.has_replica() => {
            let remove = format!(
                "take it out of `spec.hosts`, {}, and run `{apply}`",
                removal(own, node)
            );
            format!(
                ". Otherwise, {remove}; then run `docker swarm leave --force` on the host, and add it again"
            )
        }
        Some(_) => {
            let remove = exec(leader, &["docker", "node", "rm", "--force", own]);
            format!(
                ". Otherwise, join it as a new node, which stops its tasks: run `{leave}`, `{remove}`, and `{apply}`"
            )
        }
        None => String::new(),
    }
}

const FOREIGN_MANAGER: &str = "check the address of this host in the configuration: it is a manager of another cluster. Only \
    if it has to move, run `docker swarm leave --force` on it: that cluster may lose its quorum, and with its last \
    manager it loses all services, configs and secrets";

const FOREIGN_WORKER: &str = "check the addresses of this host and of the managers in the configuration: it is a worker of \
    another cluster, or its node was removed from this one. Only if it has to move, run `docker swarm leave` on it: \
    this stops the tasks that it runs for that cluster";

/// Reports managers that are in different swarms.
pub(crate) fn split_managers(hosts: &Hosts) -> Option<Finding> {
    let cluster = &hosts.cluster;
    let swarm_of = |id| {
        let facts = hosts.facts_of(id).filter(|facts| facts.swarm.is_manager)?;
        let is_stray = cluster.situation.strays.contains(&id);
        // A manager without a leader reports no id.
        let leaderless =
            (is_stray || cluster.nodes.is_empty()).then_some("a swarm without a leader");
        Some((id, (facts.cluster_id().or(leaderless)?, is_stray)))
    };
    cluster.situation.strays.first()?;
    let members = Vec::from_iter(hosts.run.managers().into_iter().filter_map(swarm_of));
    let count = BTreeSet::from_iter(members.iter().map(|(_, swarm)| swarm)).len();
    let any_has_mke = members
        .iter()
        .any(|(id, _)| swarm_has_mke(&hosts[*id].facts));
    let parts = Vec::from_iter(members.iter().map(|(id, (swarm, _))| {
        let mke = if swarm_has_mke(&hosts[*id].facts) || !any_has_mke {
            ""
        } else {
            " (without MKE)"
        };
        format!("{} in {swarm}{mke}", hosts.run.name(*id))
    }));
    (count > 1).then(|| {
        CheckId::OtherSwarm.error(
            None,
            format!("the managers belong to {count} different swarms: {}", parts.join(", ")),
            "check the addresses of the managers in the configuration: some of them belong to another cluster. \
             Only if that cluster is no longer needed, run `docker swarm leave --force` on its managers: this \
             destroys its swarm, with all services, configs and secrets",
        )
    })
}

/// Returns whether a host is a worker of this cluster, whose managers have all lost their state.
fn is_orphan(hosts: &Hosts, facts: &Facts) -> bool {
    let run = &hosts.run;
    let is_listed = |address: &String| {
        let mut all = hosts.facts();
        all.any(|(id, other)| run.is_manager(id) && run.advertise_address(id, other) == *address)
    };
    !hosts.cluster.has_swarm()
        && !facts.swarm.is_manager
        && (facts.swarm.managers.values().any(is_listed) || Catalogue::of(hosts).is_identified())
}

fn orphaned_workers(hosts: &Hosts, orphans: &[HostId]) -> Option<Finding> {
    let (run, catalogue) = (&hosts.run, Catalogue::of(hosts));
    let known = hosts[*orphans.first()?].facts.swarm.managers.values();
    let names: Vec<&str> = orphans.iter().map(|id| run.name(*id)).collect();
    let message = format!(
        "no manager in `spec.hosts` belongs to the swarm of {}, whose managers were at {}",
        phase::fold::some(&names),
        Vec::from_iter(known.map(String::as_str)).join(", ")
    );
    let leave = run.config.command_line(Suggest::Exec {
        host: &names.join(","),
        command: &["docker", "swarm", "leave"],
    });
    let leave = format!("run `{leave}`, which stops their tasks");
    let remedy = match catalogue.best() {
        Some(backup) if catalogue.can_restore_swarm(backup) && !run.replaces_mke() => {
            catalogue.way_back()
        }
        _ if run.replaces_mke() => format!("{leave}, and then restore again"),
        _ => format!("{leave}, and then {}", catalogue.way_back()),
    };
    let hint = format!(
        "if one of those managers is still running, add it to `spec.hosts`. Only if all \
             are lost for good, {remedy}"
    );
    Some(CheckId::NoSwarm.error(None, message, hint))
}
