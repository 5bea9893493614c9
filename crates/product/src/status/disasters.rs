//! Reports the states that only a restore ends, each with the command for it.

use config::Suggest;
use phase::Finding;

use crate::archive::stored_backup::{Part, SWARM_ADDRESS};
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::facts::{Facts, Health};
use crate::mke::restore_marker;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::swarm::majority::former_managers;
use crate::tool::{LABEL_OPERATION, MKE, UPGRADE_OPERATION};

pub(super) fn finding(hosts: &Hosts) -> Option<Finding> {
    let catalogue = Catalogue::of(hosts);
    if !hosts.cluster.has_swarm() {
        return lost_managers(hosts, &catalogue);
    }
    if hosts.cluster.nodes.is_empty() || !former_managers(hosts).is_empty() {
        return None;
    }
    restore_marker::finding(hosts)
        .or_else(|| failed_upgrade(hosts, &catalogue))
        .or_else(|| broken_mke(hosts))
        .or_else(|| lost_msr(hosts, &catalogue))
}

/// Reports a cluster that has existed, and of which no manager is left.
fn lost_managers(hosts: &Hosts, catalogue: &Catalogue<'_>) -> Option<Finding> {
    let managers = hosts.run.managers();
    let answering = || managers.iter().filter_map(|id| hosts.facts_of(*id));
    let best = catalogue.best();
    let has_existed = best.is_some() || hosts.facts().any(|(_, facts)| facts.swarm.is_member());
    if !has_existed || answering().any(Facts::may_have_swarm) {
        return None;
    }
    let way_back = catalogue.way_back();
    if answering().count() == managers.len() {
        let plan = hosts.run.config.command_line(Suggest::Plan);
        return Some(CheckId::NoSwarm.error(
            None,
            "no manager has the state of the swarm",
            format!(
                "to get the cluster back, {way_back}. To install an empty one instead, see \
                 `{plan}`"
            ),
        ));
    }
    let address = best
        .filter(|backup| catalogue.can_restore_swarm(backup))
        .and_then(|backup| backup.detail(Part::Swarm, SWARM_ADDRESS))
        .map(|address| format!(", give one of them the swarm address {address}"));
    let hint = format!(
        "start the managers. Only if all are lost for good, replace them in `spec.hosts`{}, and {way_back}",
        address.unwrap_or_default()
    );
    Some(CheckId::ManagersLost.error(None, "no manager of the swarm answers", hint))
}

/// Reports an upgrade whose installer has ended without success.
fn failed_upgrade(hosts: &Hosts, catalogue: &Catalogue<'_>) -> Option<Finding> {
    let (id, _) = hosts.facts().find(|(_, facts)| {
        facts.installers.get(MKE.container).is_some_and(|found| {
            found.label(LABEL_OPERATION) == UPGRADE_OPERATION
                && !found.running
                && found.exit_code != 0
        })
    })?;
    let apply = hosts.run.config.command_line(Suggest::Apply);
    let undo = catalogue.undo_upgrade();
    let undo = undo.map(|restore| format!(". To go back if that fails, {restore}"));
    let hint = format!("run `{apply}` to finish it{}", undo.unwrap_or_default());
    Some(CheckId::FailedUpgrade.warning(id, "an upgrade of MKE has failed", hint))
}

/// Reports an MKE that serves on no manager, although all of them run.
fn broken_mke(hosts: &Hosts) -> Option<Finding> {
    let managers = hosts.facts().filter(|(_, facts)| facts.swarm.is_manager);
    let mut managers = managers.map(|(_, facts)| facts);
    let is_broken = matches!(hosts.cluster.mke, Mke::Installed(_) | Mke::Partial)
        && !hosts.cluster.has_upgrade_under_way
        && hosts.cluster.install_under_way.is_none()
        && managers.all(|facts| facts.mke_health() != Health::Healthy);
    if !is_broken {
        return None;
    }
    let cause = match restore_marker::is_forced(&hosts.cluster) {
        true => "MKE has not come back since the swarm was recovered",
        false => "MKE is not serving on any manager",
    };
    let hint = format!(
        "MKE may be starting: check again in a few minutes. If it stays down, {}",
        restore_marker::way_back(hosts)
    );
    Some(CheckId::MkeHealth.error(None, cause, hint))
}

/// Reports a registry that has a backup, but no replica.
fn lost_msr(hosts: &Hosts, catalogue: &Catalogue<'_>) -> Option<Finding> {
    let (run, restore) = (&hosts.run, catalogue.msr_way_back()?);
    hosts.cluster.mke_version()?;
    if catalogue.has_lost_msr() {
        let hint = format!("{restore}; `apply` would install an empty registry");
        return Some(CheckId::MsrLost.error(None, "MSR has no replica", hint));
    }
    let is_gone = |id| {
        let facts = hosts.facts_of(id);
        facts.is_none_or(|facts| !facts.is_unresponsive() && !facts.has_replica())
    };
    (run.msr().is_some() && run.msr_hosts().into_iter().all(is_gone)).then(|| {
        let hint = format!(
            "start the hosts of MSR. Only if all are lost for good, replace them in `spec.hosts`, and \
             {restore}"
        );
        CheckId::ReplicasLost.error(None, "no replica of MSR answers", hint)
    })
}
