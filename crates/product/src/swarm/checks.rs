//! Checks that the hosts belong to one working swarm.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use config::Suggest;
use phase::{Finding, HostId};

use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::facts::{Facts, SwarmState};
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::swarm::majority::{self, Leaderless};
use crate::swarm::{self, roles};

/// The command that the swarm checks run for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Apply,
    /// Tolerates nodes that an earlier reset left without managers.
    Reset,
}

/// Reports managers in different swarms, nodes of another swarm, and nodes with the wrong role.
pub(crate) fn one_swarm(hosts: &Hosts, purpose: Purpose) -> Vec<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let mut found = majority::findings(hosts);
    found.extend(clones(hosts));
    found.extend(roles::no_manager_stays(hosts));
    if !found.is_empty() && purpose == Purpose::Apply {
        return found;
    }
    found.clear();
    let former = majority::former_managers(hosts);
    let managers = run.managers();
    let swarm_of = |id: &HostId| hosts.facts_of(*id).and_then(Facts::cluster_id);
    let swarms: BTreeSet<&str> = managers.iter().filter_map(swarm_of).collect();
    if swarms.len() > 1 {
        let parts: Vec<String> = managers
            .iter()
            .filter_map(|id| Some(format!("{} in {}", run.name(*id), swarm_of(id)?)))
            .collect();
        found.push(CheckId::OtherSwarm.error(
            None,
            format!(
                "the managers belong to {} different swarms: {}",
                swarms.len(),
                parts.join(", ")
            ),
            "check the addresses of the managers in the configuration: some of them belong to another \
             cluster. Only if that cluster is no longer needed, run `docker swarm leave --force` on its \
             managers: this destroys its swarm, with all services, configs and secrets",
        ));
        return found;
    }
    if purpose == Purpose::Reset && !cluster.has_swarm() {
        return found;
    }
    // Managers without a quorum cannot list their nodes, and an unresponsive manager may belong to
    // the same swarm as the other hosts. In both cases, do not advise any node to leave.
    let may_be_member = |id: &HostId| {
        let facts = hosts.facts_of(*id);
        is_unresponsive(facts)
            || facts.is_some_and(|facts| facts.is_rejoining() || facts.has_dormant_manager())
    };
    let is_known = match cluster.has_swarm() {
        true => !cluster.nodes.is_empty(),
        false => !managers.iter().any(may_be_member),
    };
    let (mut foreign, mut orphans) = (BTreeSet::new(), Vec::new());
    for (id, facts) in hosts.facts().filter(|_| is_known) {
        let Some(node) = facts.node_id().filter(|_| facts.swarm.is_member()) else {
            continue;
        };
        if cluster.nodes.contains_key(node) || former.contains(&id) {
            continue;
        }
        foreign.insert(id);
        if cluster.pruned.contains(&id) {
            found.extend((!run.configures(id)).then(|| pruned(hosts, id)));
            continue;
        }
        if is_orphan(hosts, facts) {
            orphans.push(id);
            continue;
        }
        let hint = if facts.swarm.is_manager {
            "check the address of this host in the configuration: it is a manager of another cluster. Only \
             if it has to move, run `docker swarm leave --force` on it: that cluster may lose its quorum, and \
             with its last manager it loses all services, configs and secrets"
        } else {
            "check the addresses of this host and of the managers in the configuration: it is a worker of \
             another cluster. Only if it has to move, run `docker swarm leave` on it: this stops the tasks \
             that it runs for that cluster"
        };
        if cluster.has_swarm() {
            let message =
                format!("the host (node {node}) is in a different swarm than the managers");
            found.push(CheckId::OtherSwarm.error(id, message, hint));
        } else {
            let message = format!("the host is node {node} of a swarm that no manager belongs to");
            found.push(CheckId::OtherSwarm.error(id, message, hint));
        }
    }
    found.extend(orphaned_workers(hosts, &orphans));
    // A node's role in another swarm is irrelevant.
    let own = hosts.facts().filter(|(id, _)| !foreign.contains(id));
    found.extend(own.filter_map(|(id, facts)| roles::finding(hosts, id, facts)));
    found
}

fn pruned(hosts: &Hosts, id: HostId) -> Finding {
    let apply = hosts.run.config.command_line(Suggest::Apply);
    CheckId::OtherSwarm.error(
        id,
        "the host was pruned from this swarm, and still has its old state",
        format!("remove it from `spec.hosts`, or run `{apply}`, which discards that state and joins it again"),
    )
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

/// Reports hosts that share a node id. A drain or removal of one would hit the other.
pub(crate) fn clones(hosts: &Hosts) -> Vec<Finding> {
    let mut nodes: BTreeMap<&str, BTreeMap<&str, HostId>> = BTreeMap::new();
    for (id, facts) in hosts.facts() {
        // A machine that is listed twice has one address, and is not a clone.
        if let Some(node) = facts.node_id() {
            nodes
                .entry(node)
                .or_default()
                .insert(&facts.network.internal_address, id);
        }
    }
    let mut found = Vec::new();
    for (node, sharing) in nodes.iter().filter(|(_, sharing)| sharing.len() > 1) {
        let names: Vec<&str> = sharing.values().map(|id| hosts.run.name(*id)).collect();
        let message = format!(
            "the hosts {} have the same node id {node}: one has a copy of another's swarm state",
            phase::fold::some(&names)
        );
        let hint = "find out which host is the copy. On that host only, run `docker swarm leave --force`; \
                    `apply` then joins it as a new node";
        found.extend(
            sharing
                .values()
                .map(|id| CheckId::ClonedNode.error(*id, &message, hint)),
        );
    }
    found
}

/// Reports nodes whose swarm is locked, is not loaded, has an error, or cannot be listed.
pub(crate) fn swarm_state(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter_map(|(id, facts)| {
            let reason = facts.swarm.error.as_deref().unwrap_or("no reason given");
            let (message, hint) = match facts.swarm.state {
                SwarmState::Locked => (
                    "the swarm of this node is locked".to_owned(),
                    "unlock it with `docker swarm unlock`, then run again",
                ),
                SwarmState::Error => (
                    format!("the swarm of this node has an error: {reason}"),
                    "see `docker info` on the host, check its clock and disk, and restart its \
                     engine. Only if the error persists, run `docker swarm leave --force` on it: \
                     this deletes the node's state, and on the last manager the whole swarm",
                ),
                _ if facts.cannot_list_swarm() => (
                    reason.to_owned(),
                    "check that `docker node ls` and `docker service ls` work on the host, then run again",
                ),
                _ => return unloaded_state(id, facts),
            };
            Some(CheckId::NodeState.error(id, message, hint))
        })
        .collect()
}

/// Reports a host that has the state of a manager, although its engine reports no swarm.
pub(crate) fn unloaded_state(id: HostId, facts: &Facts) -> Option<Finding> {
    facts.swarm.has_unloaded_state.then(|| {
        CheckId::NodeState.error(
            id,
            "the host has the state of a swarm manager, but its engine has not loaded it",
            format!(
                "run `{}` on the host to load it. Only if that state is no longer needed, stop the engine and \
                 remove `{}/swarm`: on the last manager, this deletes all services, configs and secrets",
                facts.engine_command("restart"),
                facts.engine_data()
            ),
        )
    })
}

/// Reports that the swarm has no leader although all managers respond. The managers probably cannot
/// reach each other, which this run cannot fix.
pub(crate) fn leader(hosts: &Hosts) -> Option<Finding> {
    let managers = hosts.run.managers();
    let is_any_silent = managers
        .iter()
        .any(|id| is_unresponsive(hosts.facts_of(*id)));
    let is_named = hosts.facts().any(|(_, facts)| facts.cannot_list_swarm());
    let is_former = !majority::former_managers(hosts).is_empty();
    without_leader(hosts).filter(|_| !is_any_silent && !is_named && !is_former)
}

pub(crate) fn is_unresponsive(facts: Option<&Facts>) -> bool {
    facts.is_none_or(Facts::is_unresponsive)
}

/// Reports a swarm that has no leader, or in which no manager responds.
pub(crate) fn without_leader(hosts: &Hosts) -> Option<Finding> {
    let managers = hosts.run.managers();
    let known = || managers.iter().filter_map(|id| hosts.facts_of(*id));
    let answering = known().filter(|facts| facts.engine_runs()).count();
    let is_electing = known().any(Facts::is_without_leader);
    // Ignore hosts without root access (the engine was not queried) and hosts without an engine.
    let are_silent =
        answering == 0 && known().any(|facts| facts.is_unresponsive() && facts.has_root());
    if !is_electing && !are_silent {
        return None;
    }
    if let Some((message, hint)) = majority::loss(hosts) {
        return Some(CheckId::NoLeader.error(None, message, hint));
    }
    let swarm = Leaderless::of(hosts);
    let all = swarm.map_or(managers.len(), |swarm| swarm.managers.len());
    let hint = match answering > all / 2 {
        true => {
            "run again in a minute: an election may take 20 s; if there is still no leader, check \
             that the managers reach each other on port 2377"
        }
        false => {
            "start the engines of the other managers: more than half of all managers have to answer"
        }
    };
    let verb = if answering == 1 { "answers" } else { "answer" };
    let message = format!("the swarm has no leader: {answering} of {all} managers {verb}");
    Some(CheckId::NoLeader.error(None, message, hint))
}

/// Reports a pod network that overlaps with the swarm's address pools, which are fixed at creation.
pub(crate) fn pod_network(hosts: &Hosts) -> Option<Finding> {
    let (config, cluster) = (&hosts.run.config, &hosts.cluster);
    if !cluster.has_swarm() {
        if swarm::non_overlapping_pool(hosts).is_some() {
            return None;
        }
        let (pods, pool) = config.overlapping_networks(None)?;
        return Some(CheckId::PodNetwork.error(
            None,
            format!(
                "`--pod-cidr={pods}` overlaps with the address pool `{pool}` that the swarm would get"
            ),
            "set another `--default-addr-pool` in `spec.mcr.swarmInstallFlags`",
        ));
    }
    let mut pools = hosts.facts().map(|(_, facts)| &facts.swarm.address_pools);
    let live = pools.find(|pools| !pools.is_empty())?;
    let (pods, pool) = config.overlapping_networks(Some(live))?;
    Some(CheckId::PodNetwork.warning(
        None,
        format!("`--pod-cidr={pods}` overlaps with the address pool `{pool}` of the swarm"),
        if cluster.mke == Mke::Absent {
            "set another `--pod-cidr` in `spec.mke.installFlags`: the pool of a swarm cannot be changed"
        } else {
            "create overlay networks with a `--subnet` outside of the network of pods: neither can be \
             changed on this cluster"
        },
    ))
}

/// Warns about nodes whose configured address is not the one that they have joined with.
pub(crate) fn changed_addresses(hosts: &Hosts) -> Vec<Finding> {
    let warning = |(id, facts): (HostId, &Facts)| {
        let host = hosts.run.host_config(id);
        let key = match (&host.swarm_address, &host.private_interface) {
            (Some(_), _) => "swarmAddress",
            (None, Some(_)) => "privateInterface",
            (None, None) => return None,
        };
        let wanted: IpAddr = hosts.run.advertise_address(id, facts).parse().ok()?;
        let joined = facts.swarm.address.filter(|joined| *joined != wanted)?;
        Some(CheckId::NodeAddress.warning(
            id,
            format!(
                "`{key}` selects the address {wanted}, but the node joined the swarm with \
                 {joined}, which cannot be changed"
            ),
            format!(
                "set `swarmAddress: {joined}` for this host. To move a node to another address, remove its host \
                 with `spec.cluster.prune`, then add it again"
            ),
        ))
    };
    hosts.facts().filter_map(warning).collect()
}
