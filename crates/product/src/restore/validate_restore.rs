//! Checks that the hosts are ready for the restore of a backup.

use config::{Fit, Flags, Suggest, Version};
use phase::phases::Severity;
use phase::{Check, Finding};

use crate::archive::stored_backup::Part;
use crate::backup::store::VerifiedBackup;
use crate::check_id::CheckId;
use crate::diagnosis::{self, Reader};
use crate::engine;
use crate::facts::Node;
use crate::mke::hops;
use crate::restore::inspect_restore::other_backup;
use crate::restore::restore_mke::is_under_way;
use crate::restore::restore_swarm::{self, RestoreSwarm};
use crate::restore::validate_backup::{origin, release, repeated};
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::prune;
use crate::swarm::unlisted_nodes::{orphans, removal, unfit_engine};
use crate::tool::{LABEL_OPERATION, MKE, Tool};

pub(super) const OTHER_ENGINE_HINT: &str = "`restore` keeps installed engines: restore the backup of another release, or restore on new hosts";

pub(crate) struct ValidateRestore(pub(crate) RestoreSwarm);

impl Check<ClusterDomain> for ValidateRestore {
    fn id(&self) -> &'static str {
        "validate-restore"
    }

    fn title(&self) -> &'static str {
        "Validate the restore"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let RestoreSwarm { backup, procedure } = &self.0;
        let mut found = Vec::from_iter(release(hosts, backup));
        found.extend(origin(hosts, backup));
        if hosts.run.replaces_mke() {
            found.extend(absent_managers(hosts));
        } else if hosts.run.replaces_msr() {
            found.extend(working_mke(hosts, backup));
        }
        if restores_swarm(hosts) {
            found.extend(match procedure.target(hosts, backup) {
                Ok(target) => restore_swarm::other_address(hosts, target, backup),
                Err(finding) => Some(finding),
            });
            found.extend(diagnosis::findings(Reader::RestoreSwarm, hosts));
        } else {
            found.extend(diagnosis::findings(Reader::Restore, hosts));
            found.extend(unused_swarm(hosts, backup));
        }
        found.extend(other_backup(hosts, backup).or_else(|| procedure.finding(hosts, backup)));
        found.extend(silent_engines(hosts));
        found.extend(deferred_settings(hosts));
        found.extend(running_installer(hosts, &MKE).filter(|_| !is_under_way(hosts, backup)));
        found.extend(installed_engine(hosts).filter(|_| hosts.run.replaces_mke()));
        found
    }
}

/// Returns whether the run begins by restoring the swarm.
pub(crate) fn restores_swarm(hosts: &Hosts) -> bool {
    hosts.run.restores_swarm() && !hosts.cluster.has_swarm()
}

/// Reports an installed engine that does not fit the release of the backup. A restore neither upgrades
/// nor downgrades engines, and the vendor's tool would fail only after the removal of MKE.
fn installed_engine(hosts: &Hosts) -> Option<Finding> {
    let (mke, inputs) = (hosts.run.config.mke.as_ref()?, &hosts.run.inputs);
    let wanted = &mke.version;
    let installed = hosts.cluster.mke_version();
    let replaces_other_release = installed.is_some_and(|it| it != wanted.as_str());
    let is_forced = mke.install_flags.is_on(Flags::FORCE_MINIMUMS);
    let unfit = hosts.facts().filter_map(|(id, facts)| {
        let engine = Version::parse(facts.engine_version()?).ok()?;
        let (problem, is_refused) = match inputs.compatibility.fits(wanted, &engine) {
            Fit::Yes => return None,
            Fit::Untested { .. } => ("is not known to run", replaces_other_release),
            Fit::Refused { .. } => ("does not run", true),
        };
        let message = format!("MKE {wanted} {problem} on the engine {engine} of this host");
        if is_forced || !is_refused {
            return Some(CheckId::MkeEngineVersion.warning(id, message, OTHER_ENGINE_HINT));
        }
        let hint = format!(
            "{OTHER_ENGINE_HINT}. To try it anyway, add `--force-minimums` to `spec.mke.installFlags`"
        );
        Some(CheckId::MkeEngineVersion.error(id, message, hint))
    });
    let mut findings = Vec::from_iter(unfit);
    if !is_forced {
        for (id, node, engine) in hops::outdated_nodes(hosts, wanted) {
            let problem = format!("MKE {wanted} does not run on its engine {engine}");
            findings.push(unfit_engine(id, node, &problem));
        }
    }
    findings
        .into_iter()
        .min_by_key(|finding| finding.severity != Severity::Error)
}

/// Requires a working MKE for a restore of MSR alone.
fn working_mke(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let is_working = hosts.cluster.mke_version().is_some()
        && hosts.cluster.situation.mke.restoring().is_none()
        && hosts
            .facts()
            .any(|(_, facts)| facts.mke_health().is_healthy());
    // The first plan starts stopped engines.
    let is_known = !hosts.facts().any(|(_, facts)| facts.is_unresponsive());
    (!is_working && is_known).then(|| {
        let both = repeated(hosts, backup, &["--msr"], &["--only-msr"]);
        let hint = format!("repair MKE first. To restore both, run `{both}`");
        CheckId::MkeHealth.error(None, "`--only-msr` needs a healthy MKE", hint)
    })
}

/// Rejects managers that are down and not listed. They keep their copy of MKE's data.
fn absent_managers(hosts: &Hosts) -> Vec<Finding> {
    let removed = prune::removed(hosts);
    let absent = orphans(hosts).into_iter().filter(|(id, node)| {
        node.is_down()
            && node.is_manager()
            && !node.is_expelled()
            && prune::wiped_host(hosts, node).is_none()
            && !removed.iter().any(|one| one == id)
    });
    let finding = |(id, node): (&str, &Node)| {
        let remove = removal(id, node);
        CheckId::OldNode.error(
            None,
            format!(
                "the manager `{}` is down, and would return with the replaced MKE",
                node.hostname
            ),
            format!("start its host and add it to `spec.hosts`. If it is lost, {remove}"),
        )
    };
    absent.map(finding).collect()
}

/// Warns if a new swarm is created although the backup has the old one.
fn unused_swarm(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let is_unused = !hosts.cluster.has_swarm()
        && restore_swarm::expiry(hosts, backup).is_none()
        && backup.parts.contains_key(&Part::Swarm);
    // A stopped engine may be in a swarm.
    (is_unused && !hosts.facts().any(|(_, facts)| facts.is_unresponsive())).then(|| {
        let message = "MKE is restored in a new swarm, without services, configs and secrets";
        CheckId::BackupContents.warning(None, message, "the backup includes them: pass `--swarm`")
    })
}

fn deferred_settings(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let deferred = hosts
        .facts()
        .filter(|(id, facts)| engine::configure_mcr::is_deferred(run, *id, facts));
    let names: Vec<&str> = deferred.map(|(id, _)| run.name(id)).collect();
    let message = format!(
        "`mcrConfig` differs on {}, and a restore does not reconfigure running nodes",
        phase::fold::some(&names)
    );
    let hint = format!(
        "after the restore, run `{}`",
        run.config.command_line(Suggest::Plan)
    );
    (!names.is_empty()).then(|| CheckId::EngineSettings.warning(None, message, hint))
}

/// Reports engines that do not respond, and are not started. Their part of MKE could not be removed.
fn silent_engines(hosts: &Hosts) -> Vec<Finding> {
    // The stopped engine of a manager may have a swarm, which `--swarm` must not replace.
    let may_have_swarm = |id| hosts.run.restores_swarm() && hosts.run.is_manager(id);
    let stopped = hosts
        .facts()
        .filter(|(id, facts)| facts.is_hanging() || facts.is_unresponsive() && may_have_swarm(*id));
    let findings = stopped.map(|(id, facts)| {
        let hint = format!("run `{}` on the host", facts.engine_command("restart"));
        CheckId::EngineDown.error(id, "the engine does not answer", hint)
    });
    findings.collect()
}

/// Reports an installer that is still running. An uninstall of MKE is joined instead.
pub(super) fn running_installer(hosts: &Hosts, tool: &Tool) -> Option<Finding> {
    let name = tool.container;
    let (id, operation) = hosts.facts().find_map(|(id, facts)| {
        let found = facts.installers.get(name)?;
        let operation = found.label(LABEL_OPERATION);
        (found.running && operation != "uninstall-ucp").then_some((id, operation))
    })?;
    Some(CheckId::RunningInstaller.error(
        id,
        format!("{tool} is still running: {operation}"),
        format!("wait until it has ended (`docker logs -f {name}` on this host), then run again"),
    ))
}
