//! Reports nodes that are down, drained or not in the configuration.

use std::collections::BTreeMap;

use config::{Stack, Suggest};
use phase::{Finding, HostId};
use serde::Serialize;

use super::Survey;
use super::problem::Problems;
use crate::check_id::CheckId;
use crate::diagnosis::hint::{contact_hint, exec_hint, lost_hint, run_hint};
use crate::drain::STAYS_DRAINED;
use crate::facts::{Availability, LABEL_DRAINED, Node, NodeState, Reachability};
use crate::maintenance::agenda::half_changed;
use crate::mke::api::nodes::Readiness;
use crate::run::Hosts;
use crate::run::standing::Standing;
use crate::swarm::nodes::activation;
use crate::swarm::prune;
use crate::swarm::unlisted_nodes::{node_of, removal};
use crate::tool::names::MKE_PREFIX;

/// The numbers of the swarm's nodes.
#[derive(Debug, Serialize)]
pub struct Nodes {
    pub ready: usize,
    pub total: usize,
}

/// Compares the hosts with the nodes. Returns `None` if no manager lists the nodes.
pub(super) fn check(survey: &Survey, problems: &mut Problems<'_>) -> Option<Nodes> {
    let hosts = &survey.hosts;
    let (run, nodes) = (&hosts.run, &hosts.cluster.nodes);
    if nodes.is_empty() {
        if problems.is_healthy() {
            problems.push(CheckId::NoLeader.error(
                None,
                "no manager lists the nodes",
                run_hint(run, Suggest::Plan),
            ));
        }
        return None;
    }
    let found = run.ids().filter_map(|id| Some((node_of(hosts, id)?, id)));
    let owners: BTreeMap<&str, HostId> = found.collect();
    // A node without an owner may belong to a silent host that is configured by another address.
    let mut silent = run.ids().filter(|id| hosts.facts_of(*id).is_none());
    let is_complete = silent.all(|id| node_of(hosts, id).is_some());
    let mut ordered: Vec<_> = nodes
        .iter()
        .map(|(id, node)| (owners.get(id.as_str()).copied(), id, node))
        .collect();
    ordered.sort_by_key(|(owner, _, node)| (owner.is_none(), *owner, &node.hostname));
    let mut ready = 0;
    for (owner, id, node) in ordered {
        let name = owner.map_or(node.hostname.as_str(), |id| run.name(id));
        if owner.is_none()
            && let Some(finding) = replaced(hosts, id, node)
        {
            problems.push(finding);
            continue;
        }
        state(survey, owner, name, (id, node), problems);
        let in_mke = survey.mke_nodes().map(|listed| listed.readiness(id));
        match in_mke.filter(|in_mke| !in_mke.health.is_healthy()) {
            _ if !is_ready(node) => {}
            Some(in_mke) => not_ready_in_mke(hosts, owner, name, &in_mke, problems),
            None => ready += 1,
        }
        if owner.is_none() && is_complete {
            let hint = if prune::is_selected(run, id, node) {
                "its removal is pending: the next `apply` that reaches all hosts removes it"
                    .to_owned()
            } else {
                prune::unlisted_hint(id, node)
            };
            let message = format!("the node is not in the configuration (node id {id})");
            problems.add(
                Some(name),
                CheckId::UnlistedNode.warning(None, &message, hint),
            );
        }
    }
    Some(Nodes {
        ready,
        total: nodes.len(),
    })
}

/// Reports a node that is down because its host has joined again. That host is not lost.
fn replaced(hosts: &Hosts, id: &str, node: &Node) -> Option<Finding> {
    if !node.is_down() {
        return None;
    }
    let host = prune::wiped_host(hosts, node)?;
    let own = hosts[host].facts.node_id()?;
    let is_clone = hosts
        .facts()
        .any(|(other, facts)| other != host && facts.node_id() == Some(own));
    if is_clone || !hosts.cluster.nodes.contains_key(own) {
        return None;
    }
    let message =
        format!("the host has joined as a new node, and its old node {id} is still in the swarm");
    let plan = run_hint(&hosts.run, Suggest::Plan);
    let hint = if prune::is_selected(&hosts.run, id, node) {
        format!("its removal is pending: {plan}")
    } else {
        format!("{}, then {plan}", removal(id, node))
    };
    Some(CheckId::OldNode.error(host, message, hint))
}

/// Reports a node that is ready only in the swarm.
fn not_ready_in_mke(
    hosts: &Hosts,
    owner: Option<HostId>,
    name: &str,
    in_mke: &Readiness,
    problems: &mut Problems<'_>,
) {
    let hint = match owner {
        Some(id) => exec_hint(
            &hosts.run,
            id,
            &format!("docker ps -a -f name={MKE_PREFIX}"),
        ),
        None => "see the node in the MKE web interface".to_owned(),
    };
    problems.add(
        Some(name),
        CheckId::MkeNodeReady.error(None, &in_mke.report, &hint),
    );
}

fn is_ready(node: &Node) -> bool {
    let is_reachable = node.reachability == Some(Reachability::Reachable);
    node.state == NodeState::Ready && (is_reachable || !node.is_manager())
}

/// Reports what the managers say about a node.
fn state(
    survey: &Survey,
    owner: Option<HostId>,
    name: &str,
    (id, node): (&str, &Node),
    problems: &mut Problems<'_>,
) {
    let hosts = &survey.hosts;
    let run = &hosts.run;
    let standing = owner.map(|id| hosts.cluster.standing(id));
    if standing == Some(Standing::CutOff) {
        // The diagnosis has reported the cause.
    } else if node.is_down()
        && matches!(
            standing,
            Some(Standing::Member | Standing::Unsettled | Standing::StaleAddress)
        )
    {
        let message = "the node is down, although its engine runs";
        problems.add(
            Some(name),
            CheckId::HostLost.error(None, message, contact_hint(run)),
        );
    } else if node.is_down() {
        let message = "the node is down";
        let hint = lost_hint(hosts, "start its host and engine", Some(id));
        problems.add(Some(name), CheckId::HostLost.error(None, message, hint));
    } else if !is_ready(node) {
        let hint = "check again in a minute: nodes report late after an election";
        problems.add(
            Some(name),
            CheckId::NodeState.error(None, "the node is not ready", hint),
        );
    }
    if node.availability == Availability::Active {
        return;
    }
    let (message, hint) = if node.labels.contains_key(LABEL_DRAINED) {
        let message = match node.availability {
            Availability::Pause => "an unfinished run has paused the node",
            _ => "an unfinished run has drained the node",
        };
        let is_own = |found: &Finding| {
            found.id == CheckId::OverlayNetwork.as_str() && owner.is_some() && found.host == owner
        };
        let hint = if survey.overlay.iter().any(is_own) {
            STAYS_DRAINED.to_owned()
        } else if owner.is_some_and(|id| half_changed::all(hosts).contains_key(&id)) {
            "it returns to service once the unfinished `roll` or `patch` is completed".to_owned()
        } else {
            run_hint(run, Suggest::Plan)
        };
        (message, hint)
    } else if node.is_manager() && node.availability == Availability::Drain && !run.has(Stack::Mke)
    {
        // Docker recommends draining the managers, to keep tasks off them.
        return;
    } else {
        let update = activation(&node.hostname);
        let message = match node.availability {
            Availability::Drain => "the node is drained",
            _ => "the node is paused",
        };
        (message, format!("to use it, run `{update}` on a manager"))
    };
    problems.add(
        Some(name),
        CheckId::NodeInactive.warning(None, message, &hint),
    );
}
