//! Counts the managers of a swarm that has no leader, without those that a recovery has removed.

use std::collections::BTreeMap;

use config::Suggest;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::Hosts;
use crate::run::situation::OldManagers;
use crate::run::standing::Standing;

/// A swarm without a leader. Its nodes cannot be listed, but each engine remembers the managers.
pub(crate) struct Leaderless<'h> {
    hosts: &'h Hosts,
    /// The address of each manager, by node id.
    pub(crate) managers: &'h BTreeMap<String, String>,
    ports: &'h BTreeMap<String, u16>,
    /// The reachable hosts that still have the state of a manager, by node id.
    pub(crate) survivors: BTreeMap<&'h str, HostId>,
}

impl<'h> Leaderless<'h> {
    /// Returns `None` if the swarm has a leader, or if no manager responds.
    pub(crate) fn of(hosts: &'h Hosts) -> Option<Self> {
        // The safety check calls this with newer facts than those of the situation.
        let former = OldManagers::of(hosts.iter()).returned;
        let current = hosts.facts().filter(|(id, _)| !former.contains(id));
        let managers = current.clone().map(|(_, facts)| facts);
        let managers = managers.filter(|facts| facts.swarm.is_manager);
        if managers.clone().any(|facts| !facts.reports_no_leader()) {
            return None;
        }
        let newest = managers.max_by_key(|facts| facts.probed.raft_position)?;
        let managers = &newest.swarm.managers;
        let has_state = |facts: &Facts| facts.swarm.is_manager || facts.probed.has_raft_state;
        let survivors = current
            .filter(|(_, facts)| has_state(facts))
            .filter_map(|(id, _)| Some((node_of(hosts, managers, id)?, id)))
            .collect();
        (!managers.is_empty()).then_some(Self {
            hosts,
            managers,
            ports: &newest.swarm.manager_ports,
            survivors,
        })
    }

    /// Returns whether the survivors can elect a leader once they run and reach each other.
    pub(crate) fn has_majority(&self) -> bool {
        self.survivors.len() > self.managers.len() / 2
    }

    /// Returns the node ids of the managers that are not among the survivors.
    pub(crate) fn missing(&self) -> impl Iterator<Item = &'h str> {
        let all = self.managers.keys().map(String::as_str);
        all.filter(|node| !self.survivors.contains_key(node))
    }

    /// Returns the id of the manager node that a host has, or had before it was lost.
    pub(crate) fn node_of(&self, host: HostId) -> Option<&'h str> {
        node_of(self.hosts, self.managers, host)
    }

    /// Returns the address and the swarm port of a manager.
    pub(crate) fn endpoint(&self, node: &str) -> Option<(&'h str, u16)> {
        Some((self.managers.get(node)?, *self.ports.get(node)?))
    }

    /// Returns the configured name of a manager, or else its address.
    pub(crate) fn name(&self, node: &str) -> &'h str {
        let run = &self.hosts.run;
        let host = run.ids().find(|id| self.node_of(*id) == Some(node));
        host.map_or(&self.managers[node], |id| run.name(id))
    }

    /// Returns the sorted names of managers.
    pub(crate) fn names<'n>(&self, nodes: impl Iterator<Item = &'n str>) -> Vec<&'h str> {
        let mut names: Vec<&str> = nodes.map(|node| self.name(node)).collect();
        names.sort_unstable();
        names
    }

    /// Returns the next step for a swarm whose survivors are not a majority.
    pub(crate) fn hint(&self) -> String {
        let lost = self.names(self.missing());
        let recover = Suggest::Recover { lost: &lost };
        format!(
            "start the other managers ({}): more than half of all managers have to answer. Only if \
             they are lost for good, run `{}`",
            lost.join(", "),
            self.hosts.run.config.command_line(recover)
        )
    }
}

/// Matches a host with a manager by its node id. Without one, matches by address.
pub(crate) fn node_of<'m>(
    hosts: &Hosts,
    managers: &'m BTreeMap<String, String>,
    host: HostId,
) -> Option<&'m str> {
    let (run, facts) = (&hosts.run, hosts.facts_of(host));
    let config = run.host_config(host);
    let address = match (facts, &config.swarm_address) {
        (Some(facts), _) => run.advertise_address(host, facts),
        (None, Some(address)) => address.clone(),
        (None, None) => config.address().to_owned(),
    };
    let is_match = |(node, at): &(&String, &String)| match facts.and_then(Facts::node_id) {
        Some(own) => own == *node,
        None => **at == address,
    };
    let found = managers.iter().find(is_match);
    found.map(|(node, _)| node.as_str())
}

/// Returns a message and a hint if the reachable managers are not a majority of the swarm.
pub fn loss(hosts: &Hosts) -> Option<(String, String)> {
    let swarm = Leaderless::of(hosts).filter(|swarm| !swarm.has_majority())?;
    // A stopped engine may have the state of a manager, and so may a host that was not asked.
    let may_survive = |id| {
        hosts.facts_of(id).is_some_and(Facts::is_unresponsive)
            || hosts.cluster.standing(id).is_unknown()
    };
    if hosts.run.managers().into_iter().any(may_survive) {
        return None;
    }
    let (count, all) = (swarm.survivors.len(), swarm.managers.len());
    let verb = if count == 1 { "answers" } else { "answer" };
    let message = format!("the swarm has no leader: {count} of {all} managers {verb}");
    Some((message, swarm.hint()))
}

/// Returns the managers without the former ones, which may run an MKE of their own.
pub(crate) fn current_managers(hosts: &Hosts) -> impl Iterator<Item = &Facts> {
    let current = hosts
        .facts()
        .filter(|(id, _)| hosts.cluster.standing(*id) != Standing::Former);
    current
        .map(|(_, facts)| facts)
        .filter(|facts| facts.swarm.is_manager)
}

pub(crate) fn has_mke(hosts: &Hosts) -> bool {
    current_managers(hosts).any(Facts::has_mke)
}

/// Reports a worker that knows none of the running managers. If the manager that recorded a recovery
/// is down, only the workers still show that the others run a stale copy.
pub(crate) fn stale_copy(hosts: &Hosts) -> Option<Finding> {
    let nodes = &hosts.cluster.nodes;
    // Right after a restore, the leader may still have the state `down` from the backup.
    let is_running = |id: &String| {
        nodes
            .get(id)
            .is_some_and(|node| node.leader || !node.is_down())
    };
    let (id, facts) = hosts.facts().find(|(_, facts)| {
        let (swarm, node) = (&facts.swarm, facts.node_id());
        let is_worker = !swarm.is_manager && node.is_some_and(|id| nodes.contains_key(id));
        is_worker && !swarm.managers.is_empty() && !swarm.managers.keys().any(is_running)
    })?;
    let known: Vec<&str> = facts.swarm.managers.values().map(String::as_str).collect();
    Some(CheckId::FormerManager.error(
        id,
        format!(
            "all managers that this worker knows are down ({}): the other managers may have a \
             stale copy of the swarm",
            known.join(", ")
        ),
        "if the swarm was recovered on one of those, start it and list it in `spec.hosts`. Otherwise, run \
         `docker swarm leave` on the worker, so that it can join again",
    ))
}
