//! Warns about drains that are incomplete or cannot evict pods.

use phase::{Finding, HostId};

use crate::drain::RETURN_HINT;
use crate::engine::versions::outdated;
use crate::facts::{Facts, NodeState};
use crate::mke::api::login::Credentials;
use crate::mke::upgrade_mke;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::swarm::node_changes::LABEL_DRAINED;

/// Warns if workers will be upgraded without admin credentials, which are needed to evict pods.
pub(crate) fn pods(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    if run.config.mcr.keeps_engine {
        return None;
    }
    let is_drained =
        |(id, facts): (HostId, &Facts)| !run.is_manager(id) && outdated(run, id, facts).is_some();
    let is_new = hosts.cluster.outdated_mke(run).is_some()
        && upgrade_mke::releases_workers(run)
        && !run.workers().is_empty();
    let is_needed =
        matches!(hosts.cluster.mke, Mke::Installed(_)) && (is_new || hosts.facts().any(is_drained));
    (is_needed && Credentials::of(&run.config.mke).is_err()).then(|| {
        Finding::warning(
            None,
            "workers are upgraded without moving their pods, which are restarted there: moving \
             them needs a login to MKE",
            "set `spec.mke.adminUsername` and `spec.mke.adminPassword`",
        )
    })
}

/// Warns about nodes that an earlier run drained and that cannot return to service yet.
pub(crate) fn left_drained(hosts: &Hosts) -> Vec<Finding> {
    let nodes = hosts.cluster.nodes.values();
    let drained = nodes.filter(|node| node.labels.contains_key(LABEL_DRAINED));
    drained
        .filter(|node| node.state != NodeState::Ready)
        .map(|node| {
            let message = format!(
                "the node `{}` stays drained from an earlier run while it is {}",
                node.hostname, node.state
            );
            Finding::warning(None, message, RETURN_HINT)
        })
        .collect()
}
