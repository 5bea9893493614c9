//! Names the managers that are drained or paused when MKE is installed or upgraded. The installer
//! reaches each manager through a swarm task, which cannot start there.

use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::{Availability, Facts, Node};
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::swarm;
use crate::swarm::node_changes::chosen_availability;

/// Warns before the installer runs. This is no error, because only the simulated installer is known to fail.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let action = if hosts.cluster.mke == Mke::Absent {
        "installed"
    } else if hosts.cluster.outdated_mke(&hosts.run).is_some() {
        "upgraded"
    } else {
        return Vec::new();
    };
    let warning = |(id, node): (&String, &Node)| {
        let is_host = |(_, facts): &(HostId, &Facts)| facts.node_id() == Some(id.as_str());
        let (name, availability) = (&node.hostname, chosen_availability(node));
        CheckId::ManagerInactive.warning(
            hosts.facts().find(is_host).map(|(host, _)| host),
            format!(
                "MKE cannot be {action} on the manager `{name}` while its availability is \
                 `{availability}`, so the installer is likely to fail"
            ),
            format!("{} first", activation(&[name.as_str()])),
        )
    };
    nodes(hosts).map(warning).collect()
}

/// Returns the hint for a failed installer, if inactive managers are the probable cause.
pub(super) fn hint(hosts: &Hosts) -> Option<String> {
    let names: Vec<&str> = nodes(hosts).map(|(_, node)| &*node.hostname).collect();
    (!names.is_empty()).then(|| {
        format!(
            "MKE cannot start on drained or paused managers: {}, then run the same command again",
            activation(&names)
        )
    })
}

fn nodes(hosts: &Hosts) -> impl Iterator<Item = (&String, &Node)> {
    let nodes = hosts.cluster.nodes.iter();
    nodes.filter(|(_, node)| {
        node.is_manager() && !node.is_down() && chosen_availability(node) != Availability::Active
    })
}

fn activation(names: &[&str]) -> String {
    let command = |name: &&str| swarm::nodes::activation(name);
    let commands: Vec<String> = names.iter().map(command).collect();
    format!("run `{}` on a manager", commands.join(" && "))
}
