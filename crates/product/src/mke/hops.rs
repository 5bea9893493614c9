//! Computes the upgrade path to an MKE release, and the engines that are too old for each hop.

use config::{Fit, Suggest, Version};
use phase::{Finding, HostId};
use serde::Serialize;

use crate::check_id::CheckId;
use crate::facts::{Availability, Node};
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::swarm::node_changes::chosen_availability;
use crate::swarm::unlisted_nodes;
use crate::tool::names::MKE_PROXY;

/// One upgrade in the path.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct HopRow {
    /// The target release.
    pub version: String,
    /// The minimum engine version for this release, if known.
    pub engine: Option<String>,
    /// The hosts that currently have an older engine.
    pub outdated_hosts: Vec<String>,
}

/// Returns the upgrade path from the installed release to `to`.
///
/// # Errors
///
/// Fails if MKE is not installed, or no such path exists.
pub fn hops(hosts: &Hosts, to: &Version) -> Result<Vec<HopRow>, Finding> {
    let Mke::Installed(installed) = &hosts.cluster.mke else {
        let message = "there is nothing to upgrade: MKE is not installed, or no manager answers";
        let look = hosts.run.config.command_line(Suggest::DescribeMke);
        let hint = format!("see `{look}`");
        return Err(CheckId::MkeState.error(None, message, hint));
    };
    let from = Version::parse(installed).map_err(|error| {
        let hint = format!("see the image of the container `{MKE_PROXY}` on the managers");
        CheckId::MkeVersion.error(hosts.cluster.leader, error.to_string(), hint)
    })?;
    let compatibility = &hosts.run.inputs.compatibility;
    let hops = compatibility.path(&from, to);
    let hops =
        hops.map_err(|error| CheckId::MkeVersion.error(None, error.to_string(), error.hint()))?;
    let row = |hop: config::Hop| HopRow {
        outdated_hosts: outdated(hosts, &hop.version)
            .map(|(id, _, _)| hosts.run.name(id).to_owned())
            .chain(outdated_nodes(hosts, &hop.version).map(|(_, node, _)| node.hostname.clone()))
            .collect(),
        version: hop.version.to_string(),
        engine: hop.engine.map(|engine| engine.to_string()),
    };
    Ok(hops.into_iter().map(row).collect())
}

/// Refuses the next hop, because the workers with these host names lack the installed release.
pub(crate) fn unfinished(hosts: &Hosts, workers: &[&str]) -> Finding {
    let installed = hosts.cluster.mke_version().unwrap_or_default();
    let message = format!(
        "the upgrade to MKE {installed} is not finished: {} still to be upgraded",
        workers.join(", ")
    );
    // No `apply` upgrades a paused or drained worker.
    let nodes = hosts.cluster.nodes.values();
    let commands: Vec<String> = nodes
        .filter(|node| workers.contains(&node.hostname.as_str()))
        .filter(|node| chosen_availability(node) != Availability::Active)
        .map(|node| {
            format!(
                "`docker node update --availability active {}`",
                node.hostname
            )
        })
        .collect();
    // Here, `installed` may only be predicted. A route also finishes an earlier upgrade by itself.
    if hosts.run.apply_options().is_multi_hop && !commands.is_empty() {
        let message = format!(
            "paused or drained workers would miss MKE {installed}, which the next upgrade requires: {}",
            workers.join(", ")
        );
        let hint = format!(
            "run {} on a manager, then run the same command again",
            commands.join(" and ")
        );
        return CheckId::MkeWorkers.error(None, message, hint);
    }
    let mut hint = format!("set `spec.mke.version: {installed}`, and apply that first");
    if !commands.is_empty() {
        hint = format!("run {} on a manager, {hint}", commands.join(" and "));
    }
    CheckId::MkeWorkers.error(None, message, hint)
}

/// Returns the hosts whose engines are too old for an MKE release, each with its engine version and
/// the minimum version.
pub(crate) fn outdated<'h>(
    hosts: &'h Hosts,
    mke: &'h Version,
) -> impl Iterator<Item = (HostId, Version, Version)> + 'h {
    let compatibility = &hosts.run.inputs.compatibility;
    hosts.facts().filter_map(move |(id, facts)| {
        let engine = Version::parse(facts.engine_version()?).ok()?;
        match compatibility.fits(mke, &engine) {
            Fit::Refused { least } => Some((id, engine, least)),
            Fit::Untested { .. } | Fit::Yes => None,
        }
    })
}

/// Like [`outdated`], for the nodes that are not in the configuration.
pub(crate) fn outdated_nodes<'h>(
    hosts: &'h Hosts,
    mke: &'h Version,
) -> impl Iterator<Item = (&'h str, &'h Node, Version)> {
    let compatibility = &hosts.run.inputs.compatibility;
    unlisted_nodes::engines(hosts)
        .filter(|(.., engine)| matches!(compatibility.fits(mke, engine), Fit::Refused { .. }))
}
