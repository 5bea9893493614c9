//! Describes the cluster for the manifest of a new backup.

use config::Stack;
use phase::Known;

use crate::archive::stored_backup::{Condition, Origin, Part, Reason};
use crate::backup::image::healthy_managers;
use crate::catalogue::{Catalogue, lineage};
use crate::mke::upgrade_mke;
use crate::run::Hosts;
use crate::swarm::cluster_name;

/// Returns the origin of a backup that is made now, of this `version` of its main part.
pub fn origin(hosts: &Hosts, version: &str, reason: Reason) -> Origin {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let managers = cluster.nodes.iter().filter(|(_, node)| node.is_manager());
    let managers = managers.map(|(node_id, node)| {
        let mut all = hosts.facts();
        let host = all.find(|(_, facts)| facts.node_id() == Some(node_id));
        let address = host.map_or(&*node.address, |(id, _)| run.host_config(id).address());
        (node_id.clone(), address.to_owned())
    });
    let swarm = cluster.swarm_id.as_ref().and_then(Known::get);
    // With the configuration of another cluster, this must not become one of its backups.
    let name = cluster_name::wanted(hosts);
    Origin {
        name: name.to_owned(),
        cluster: swarm.map_or("unknown", String::as_str).to_owned(),
        main: Part::main_of(run.config.stack()),
        version: version.to_owned(),
        created: run.clock.now() as i64,
        renamed_to: None,
        configured_name: (run.config.name != name).then(|| run.config.name.clone()),
        simulated: Some(run.config.is_simulated()),
        reason,
        condition: condition(hosts),
        managers: managers.collect(),
        agent: lineage::agent(hosts).map(str::to_owned),
        lineage: Catalogue::of(hosts).lineage().clone(),
    }
}

fn condition(hosts: &Hosts) -> Condition {
    let is_down = hosts.run.has(Stack::Mke) && healthy_managers(hosts).is_empty();
    if is_down || hosts.cluster.situation.has_unfinished_restore() {
        Condition::Unhealthy
    } else if hosts.cluster.is_mixed || !upgrade_mke::held(hosts).is_empty() {
        Condition::Upgrading
    } else {
        Condition::Healthy
    }
}
