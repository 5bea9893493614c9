//! Stores the cluster name in a manager label, to detect a configuration meant for another cluster.

use std::collections::BTreeSet;

use config::Suggest;
use phase::Finding;

use crate::check_id::CheckId;
use crate::facts::LABEL_CLUSTER;
use crate::run::{Cluster, Hosts};

/// Returns the recorded names. There are two after an interrupted rename.
pub(crate) fn recorded(cluster: &Cluster) -> BTreeSet<&str> {
    let managers = cluster.nodes.values().filter(|node| node.is_manager());
    let names = managers.filter_map(|node| node.labels.get(LABEL_CLUSTER));
    names.map(String::as_str).collect()
}

/// Returns the recorded name if it differs from the configured one.
fn other(hosts: &Hosts) -> Option<&str> {
    let recorded = recorded(&hosts.cluster);
    let is_ours = recorded.contains(hosts.run.config.name.as_str());
    recorded.first().copied().filter(|_| !is_ours)
}

/// Returns the name to record. A different recorded name is kept, unless `--rename` is given.
pub(crate) fn wanted(hosts: &Hosts) -> &str {
    let kept = other(hosts).filter(|_| !hosts.run.apply_options().renames);
    kept.unwrap_or(&hosts.run.config.name)
}

/// Returns a message and a hint if the recorded and configured names differ.
pub(crate) fn mismatch(hosts: &Hosts) -> Option<(String, String)> {
    let (recorded, name) = (other(hosts)?, &hosts.run.config.name);
    Some((
        format!(
            "these hosts belong to the cluster `{recorded}`, but the configuration is for `{name}`"
        ),
        format!(
            "check the addresses in `spec.hosts`. If they are correct, set `metadata.name` to `{recorded}`, or \
             rename the cluster with `{}` in a run that removes nothing",
            hosts.run.config.command_line(Suggest::Rename)
        ),
    ))
}

/// Warns about a name mismatch, unless the run renames the cluster.
pub(crate) fn finding(hosts: &Hosts) -> Option<Finding> {
    let (message, hint) = mismatch(hosts).filter(|_| !hosts.run.apply_options().renames)?;
    Some(CheckId::ClusterName.warning(None, message, hint))
}
