//! Checks that a backup belongs to this cluster, and that the hosts are ready for its restore.

use config::{Fit, Suggest, Version};
use phase::phases::Severity;
use phase::{Check, Finding, Known};

use crate::backup::store::{Part, VerifiedBackup};
use crate::mke::restore_marker::{RESTORED_FROM, RESTORING, is_marked, marked};
use crate::restore::restore_mke::is_under_way;
use crate::restore::restore_swarm;
use crate::run::cluster::Mke;
use crate::run::{Hosts, MkeDomain};
use crate::swarm::checks::Purpose;
use crate::swarm::{self, cluster_name, prune};
use crate::tool::{LABEL_OPERATION, MKE, Tool};
use crate::{engine, mke};

pub(super) const OTHER_ENGINE_HINT: &str = "`restore` keeps installed engines: restore the backup of another release, or restore on new hosts";

pub(crate) struct ValidateRestore(pub(crate) VerifiedBackup);

impl Check<MkeDomain> for ValidateRestore {
    fn id(&self) -> &'static str {
        "validate-restore"
    }

    fn title(&self) -> &'static str {
        "Validate the restore"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = Vec::from_iter(release(hosts, &self.0));
        found.extend(origin(hosts, &self.0));
        if restores_swarm(hosts) {
            // Workers that have survived are in a swarm without managers until then.
            found.extend(restore_swarm::target(hosts, &self.0).err());
        } else {
            found.extend(swarm::checks::one_swarm(hosts, Purpose::Apply));
            found.extend(unused_swarm(hosts, &self.0));
            found.extend(existing_swarm(hosts, &self.0));
        }
        found.extend(swarm::checks::swarm_state(hosts));
        found.extend(swarm::checks::leader(hosts));
        found.extend(silent_engines(hosts));
        found.extend(deferred_settings(hosts));
        found.extend(running_installer(hosts, &MKE).filter(|_| !is_under_way(hosts, &self.0)));
        found.extend(engine::checks::missing_channel(hosts));
        found.extend(engine::checks::foreign_engine(hosts));
        found.extend(engine::checks::without_repositories(hosts));
        found.extend(engine::checks::conflicting_packages(hosts));
        found.extend(mke::checks::old_engine(hosts));
        found.extend(installed_engine(hosts));
        found.extend(mke::certificate_checks::findings(hosts));
        let old_nodes = prune::findings(hosts).into_iter();
        found.extend(old_nodes.filter(|finding| finding.severity == Severity::Error));
        found
    }
}

/// Returns whether the run begins by restoring the swarm.
pub(crate) fn restores_swarm(hosts: &Hosts) -> bool {
    hosts.run.restores_swarm() && !hosts.cluster.has_swarm()
}

fn release(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let wanted = hosts.run.config.mke.version.as_str();
    let (message, hint) = match backup.version.as_deref() {
        Some(version) if version == wanted => return None,
        Some(version) => (
            format!("the backup is of MKE {version}, and `spec.mke.version` is {wanted}"),
            format!("only the same release can restore it: set `spec.mke.version` to {version}"),
        ),
        None => (
            "the release and the cluster of the backup are unknown".to_owned(),
            "give the file its original name, and keep its manifest beside it".to_owned(),
        ),
    };
    Some(Finding::error(None, message, hint))
}

/// Reports an installed engine that does not fit the release of the backup. A restore neither upgrades
/// nor downgrades engines, and the vendor's tool would fail only after the removal of MKE.
fn installed_engine(hosts: &Hosts) -> Option<Finding> {
    let (mke, inputs) = (&hosts.run.config.mke, &hosts.run.inputs);
    let wanted = &mke.version;
    let installed = hosts.cluster.mke_version();
    let replaces_other_release = installed.is_some_and(|it| it != wanted.as_str());
    hosts.facts().find_map(|(id, facts)| {
        let engine = Version::parse(facts.engine_version()?).ok()?;
        let (problem, is_refused) = match inputs.compatibility.fits(wanted, &engine) {
            Fit::Yes => return None,
            Fit::Untested { .. } => ("is not known to run", replaces_other_release),
            Fit::Refused { .. } => ("does not run", true),
        };
        let message = format!("MKE {wanted} {problem} on the engine {engine} of this host");
        Some(match is_refused && !mke.install_flags.has("--force-minimums") {
            true => {
                let hint = format!(
                    "{OTHER_ENGINE_HINT}. To try it anyway, add `--force-minimums` to `spec.mke.installFlags`"
                );
                Finding::error(id, message, hint)
            }
            false => Finding::warning(id, message, OTHER_ENGINE_HINT),
        })
    })
}

/// Rejects the backup of another cluster. A swarm with another id is accepted only if it is empty, or
/// if this cluster was restored in it before.
fn origin(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let (config, cluster) = (&hosts.run.config, &hosts.cluster);
    let list = config.command_line(Suggest::ListBackups);
    if let Some(name) = backup.name.as_ref().filter(|name| **name != config.name) {
        return Some(Finding::error(
            None,
            format!(
                "the backup is of the cluster `{name}`, and the configuration is for `{}`",
                config.name
            ),
            format!("`{list}` shows the backups of this cluster"),
        ));
    }
    if let Some((message, hint)) = cluster_name::mismatch(hosts) {
        return Some(Finding::error(None, message, hint));
    }
    let here = cluster.swarm_id.as_ref().and_then(Known::get)?;
    let there = backup.cluster.as_ref()?;
    let is_empty = cluster.mke == Mke::Absent && cluster_name::recorded(cluster).is_empty();
    let is_heir = marked(cluster, RESTORED_FROM).any(|(_, swarm)| swarm == there);
    (here != there && !is_empty && !is_heir).then(|| {
        Finding::error(
            None,
            format!("the backup is of the swarm {there}, and the hosts are in the swarm {here}"),
            format!(
                "check the addresses in `spec.hosts`, and the backup (`{list}`). A backup of another swarm can \
                 be restored only on hosts without a cluster"
            ),
        )
    })
}

/// Warns if a new swarm is created although the backup has the old one.
fn unused_swarm(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let is_unused = !hosts.cluster.has_swarm() && backup.parts.contains_key(&Part::Swarm);
    // A stopped engine may be in a swarm.
    (is_unused && !hosts.facts().any(|(_, facts)| facts.is_unresponsive())).then(|| {
        let message = "MKE is restored in a new swarm, without services, configs and secrets";
        Finding::warning(None, message, "the backup includes them: pass `--swarm`")
    })
}

/// Rejects `--swarm` on an existing swarm, unless an interrupted run may have restored that swarm.
fn existing_swarm(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let cluster = &hosts.cluster;
    let here = cluster.swarm_id.as_ref()?.get();
    let is_other = here.is_some() && here != backup.cluster.as_ref();
    if !hosts.run.restores_swarm() || !is_other && is_marked(cluster, RESTORING) {
        return None;
    }
    let is_in_use = hosts
        .facts()
        .any(|(_, facts)| facts.mke_health().is_healthy());
    Some(
        if is_other || is_in_use && !is_marked(cluster, RESTORED_FROM) {
            Finding::error(
                None,
                "the hosts are in a swarm, and `--swarm` never replaces one",
                "leave `--swarm` out to restore only MKE, or restore on hosts without a cluster",
            )
        } else {
            Finding::warning(
                None,
                "the hosts are already in the swarm of the backup, so only MKE is restored",
                "to get back its earlier services, configs and secrets, restore on hosts without a cluster",
            )
        },
    )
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
    (!names.is_empty()).then(|| Finding::warning(None, message, hint))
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
        Finding::error(id, "the engine does not answer", hint)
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
    Some(Finding::error(
        id,
        format!("{tool} is still running: {operation}"),
        format!("wait until it has ended (`docker logs -f {name}` on this host), then run again"),
    ))
}
