//! Checks that the MSR of a backup can be restored on these hosts.

use config::{MsrFit, Role, Suggest, Version};
use phase::{Check, Finding};

use crate::archive::stored_backup::{MSR_HOSTNAME, MSR_REPLICA, MSR_STORAGE, MSR_VERSION, Part};
use crate::backup::store::VerifiedBackup;
use crate::check_id::CheckId;
use crate::facts::{MsrStorage, NodeState};
use crate::msr;
use crate::restore::restore_msr::original_host;
use crate::restore::validate_backup::unlisted_part;
use crate::restore::validate_restore::{OTHER_ENGINE_HINT, running_installer};
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::LABEL_MSR;
use crate::tool::MSR;
use crate::tool::names::MSR_REGISTRY;

pub(crate) struct ValidateMsrRestore(pub(crate) VerifiedBackup);

impl Check<ClusterDomain> for ValidateMsrRestore {
    fn id(&self) -> &'static str {
        "validate-msr-restore"
    }

    fn title(&self) -> &'static str {
        "Validate the MSR restore"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        // The second plan is checked once the engines report their nodes and replicas.
        let has_stopped = hosts.facts().any(|(_, facts)| facts.is_unresponsive());
        if !hosts.run.replaces_msr() {
            return Vec::from_iter(left_out(hosts, &self.0).filter(|_| !has_stopped));
        }
        if let Some(error) = unlisted_part(&self.0, Part::Msr).or_else(|| mismatch(hosts, &self.0))
        {
            return vec![error];
        }
        let absent = absent_hosts(hosts);
        if has_stopped || !absent.is_empty() {
            return absent;
        }
        let mut found = Vec::from_iter(other_replica(hosts));
        found.extend(unfit_engine(hosts));
        found.extend(running_installer(hosts, &MSR));
        found.extend(other_host(hosts, &self.0));
        found.extend(storage(hosts, &self.0));
        // A registry with a bad certificate is better than none.
        if let Some(certificate) = msr::certificate::wanted(&hosts.run) {
            found.extend(certificate.warnings(&hosts.run));
        }
        found
    }
}

/// Warns if the cluster will have no MSR, although the backup has one.
fn left_out(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    backup.detail(Part::Msr, MSR_VERSION).zip(hosts.run.msr())?;
    let message = match hosts.cluster.situation.msr.restoring().is_some() {
        true => "the MSR restore has not finished, and this run will not finish it",
        false => "MSR is not restored, and the next `apply` installs an empty one",
    };
    let warning =
        CheckId::BackupContents.warning(None, message, "the backup includes MSR: pass `--msr`");
    msr::existing(hosts).is_none().then_some(warning)
}

/// Compares the backup with the configuration.
fn mismatch(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let run = &hosts.run;
    let Some((version, _)) = backup
        .detail(Part::Msr, MSR_VERSION)
        .zip(backup.detail(Part::Msr, MSR_REPLICA))
    else {
        let hint = format!(
            "`{}` shows the parts of each backup",
            run.config.command_line(Suggest::ListBackups)
        );
        return Some(CheckId::BackupContents.error(None, "the backup does not include MSR", hint));
    };
    let Some(wanted) = run.msr().map(|msr| msr.version.as_str()) else {
        let hint = "add the MSR hosts to `spec.hosts`, or restore only MKE";
        return Some(CheckId::RestoreTarget.error(None, "no host has the role `msr`", hint));
    };
    if wanted != version {
        return Some(CheckId::MsrVersion.error(
            None,
            format!("the backup is of MSR {version}, but `spec.msr.version` is {wanted}"),
            format!("only the same release can restore it: set `spec.msr.version` to {version}"),
        ));
    }
    let message = "MSR needs the MKE administrator's password";
    let hint = "set `spec.mke.adminPassword` to the password at the time of the backup";
    msr::login(run)
        .is_none()
        .then(|| CheckId::MkeLogin.error(None, message, hint))
}

/// Rejects an engine on which the installer of MSR would fail, after the removal of the replicas.
fn unfit_engine(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let (msr, mke) = (&run.msr()?.version, &run.config.expect_mke().version);
    let mut replicas = hosts.facts().filter(|(id, _)| run.role(*id) == Role::Msr);
    replicas.find_map(|(id, facts)| {
        let coming = facts.probed.newest_engine.as_deref();
        let engine = Version::parse(facts.engine_version().or(coming)?).ok()?;
        match run.inputs.compatibility.fits_msr(msr, Some(&engine), mke) {
            MsrFit::NewEngine(_) | MsrFit::OldEngine(_) => {
                let message = format!("MSR {msr} does not run on the engine {engine} of this host");
                Some(CheckId::MsrCompatibility.error(id, message, OTHER_ENGINE_HINT))
            }
            MsrFit::Yes | MsrFit::OldMke(_) => None,
        }
    })
}

/// Rejects hosts of MSR that are listed, but left out of this run.
fn absent_hosts(hosts: &Hosts) -> Vec<Finding> {
    let all = hosts.run.msr_hosts().into_iter();
    let findings = all.filter(|id| hosts.facts_of(*id).is_none()).map(|id| {
        let name = hosts.run.name(id);
        CheckId::HostLost.error(
            None,
            format!("the MSR replica on `{name}` cannot be removed: the host does not answer"),
            "start its host, or remove the host from `spec.hosts` if it is lost",
        )
    });
    findings.collect()
}

/// Rejects a replica that this run cannot remove. Only the vendor's `destroy` could, with its images.
fn other_replica(hosts: &Hosts) -> Option<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let listed = cluster.workers_with_replica.iter().copied();
    // The facts of a listed host say more than its label.
    let is_listed = |node: &str| {
        hosts.facts().any(|(id, facts)| {
            facts.node_id() == Some(node) && (run.role(id) == Role::Msr || !facts.has_replica())
        })
    };
    let unlisted = cluster.nodes.iter().filter(|(id, node)| {
        node.labels.contains_key(LABEL_MSR) && node.state == NodeState::Ready && !is_listed(id)
    });
    let unlisted = unlisted.map(|(_, node)| node.hostname.as_str());
    let name = listed.map(|id| run.name(id)).chain(unlisted).next()?;
    Some(CheckId::MsrReplicas.error(
        None,
        format!("the MSR replica on `{name}` cannot be removed by this run"),
        "list its host with `role: msr`, or remove the host from `spec.hosts` if it is lost. Do not run the \
         vendor's `destroy`: it deletes the images",
    ))
}

fn recorded_storage(backup: &VerifiedBackup) -> Option<MsrStorage> {
    MsrStorage::parse(backup.detail(Part::Msr, MSR_STORAGE)?)
}

/// Compares the configured storage with that of the backup and of the replicas. With the wrong one,
/// the registry would list all images, and have none of their layers.
fn storage(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let check = CheckId::MsrRestoreStorage;
    let wanted = MsrStorage::configured(&hosts.run.msr()?.install_flags);
    let running = Vec::from_iter(
        hosts
            .facts()
            .filter_map(|(_, facts)| facts.probed.msr_storage.as_ref()),
    );
    let other = running.iter().find(|one| one.differs_from(&wanted));
    let message = |state: String| format!("{state}, but the restore would use {wanted}");
    Some(match (recorded_storage(backup), other) {
        (Some(recorded), _) if recorded.differs_from(&wanted) => check.error(
            None,
            message(format!("MSR was backed up with {recorded}")),
            storage_hint(&recorded),
        ),
        (None, Some(other)) => check.error(
            None,
            message(format!("MSR runs with {other}")),
            storage_hint(other),
        ),
        // The replicas may be those of an empty install.
        (Some(_), Some(other)) => check.warning(
            None,
            message(format!("MSR runs with {other}")),
            format!(
                "if the images were moved since the backup, {}",
                storage_hint(other)
            ),
        ),
        (None, None) if running.is_empty() => check.warning(
            None,
            format!("the MSR storage in the backup is unknown; the restore uses {wanted}"),
            "check `--nfs-storage-url` and `--dtr-storage-volume` in `spec.msr.installFlags`",
        ),
        (_, None) => return None,
    })
}

fn storage_hint(storage: &MsrStorage) -> String {
    let name = match storage {
        MsrStorage::Default => {
            return "remove the storage flag from `spec.msr.installFlags`".to_owned();
        }
        MsrStorage::Nfs(_) => "--nfs-storage-url",
        MsrStorage::Volume(_) => "--dtr-storage-volume",
    };
    let flag = storage.flag().unwrap_or_else(|| name.to_owned());
    format!("set `{flag}` as the storage flag in `spec.msr.installFlags`")
}

/// Warns if the images of the replica that was backed up may be on another host.
fn other_host(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    if let Some(MsrStorage::Nfs(_)) = recorded_storage(backup) {
        return None;
    }
    let (name, replica) = backup
        .detail(Part::Msr, MSR_HOSTNAME)
        .zip(backup.detail(Part::Msr, MSR_REPLICA))?;
    original_host(hosts, backup).is_none().then(|| {
        CheckId::MsrStorage.warning(
            None,
            format!("the backup contains no images, and its source host `{name}` is not an MSR \
                 host"),
            format!("unless MSR uses shared storage, copy the volume `{MSR_REGISTRY}{replica}` to the first MSR host"),
        )
    })
}
