//! The name of the cluster, recorded as a label on its managers. It detects a configuration that is meant for another
//! cluster.

use std::collections::BTreeSet;

use phase::Finding;

use crate::run::{Cluster, Hosts};

/// The label of manager nodes that holds the name.
pub(crate) const LABEL: &str = "com.mirantis.launchpad.cluster";

/// Returns the recorded names. There are two after an interrupted rename.
fn recorded(cluster: &Cluster) -> BTreeSet<&str> {
    let managers = cluster.nodes.values().filter(|node| node.is_manager());
    let names = managers.filter_map(|node| node.labels.get(LABEL));
    names.map(String::as_str).collect()
}

/// Returns the recorded name if it is not the configured one.
fn other(hosts: &Hosts) -> Option<&str> {
    let recorded = recorded(&hosts.cluster);
    let is_ours = recorded.contains(hosts.run.config.name.as_str());
    recorded.first().copied().filter(|_| !is_ours)
}

/// Returns the name to record: the configured one, unless the cluster has another and is not being renamed.
pub(crate) fn wanted(hosts: &Hosts) -> &str {
    let kept = other(hosts).filter(|_| !hosts.run.inputs.renames);
    kept.unwrap_or(&hosts.run.config.name)
}

/// Returns a message and a hint if the cluster has another name than the configuration.
pub(crate) fn mismatch(hosts: &Hosts) -> Option<(String, String)> {
    let (recorded, name) = (other(hosts)?, &hosts.run.config.name);
    Some((
        format!(
            "these hosts belong to the cluster `{recorded}`, but the configuration is for `{name}`"
        ),
        format!(
            "check the addresses in `spec.hosts`. If they are correct, set `metadata.name` to `{recorded}`, or \
             rename the cluster with `launchpad apply --rename` in a run that removes nothing"
        ),
    ))
}

/// Warns if the cluster keeps another name.
pub(crate) fn finding(hosts: &Hosts) -> Option<Finding> {
    let (message, hint) = mismatch(hosts).filter(|_| !hosts.run.inputs.renames)?;
    Some(Finding::warning(None, message, hint))
}
