//! Checks that a backup belongs to this cluster, and fits the configuration.

use config::Suggest;
use phase::{Finding, Known};

use crate::archive::stored_backup::Part;
use crate::backup::store::VerifiedBackup;
use crate::catalogue::Catalogue;
use crate::catalogue::advice::ALLOW_FOREIGN;
use crate::check_id::CheckId;
use crate::run::Hosts;
use crate::run::cluster::Mke;
use crate::swarm::cluster_name;

/// Returns the command of this run with these `more` flags, and without the flags in `except`.
pub(super) fn repeated(
    hosts: &Hosts,
    backup: &VerifiedBackup,
    more: &[&str],
    except: &[&str],
) -> String {
    let mut options = hosts.run.restore_options().flags();
    if let Some(version) = backup.version.as_deref()
        && backup.origin.is_none()
    {
        options.extend(["--mke-version", version]);
    }
    options.extend((!backup.unproved.is_empty()).then_some("--allow-unproved"));
    options.extend(more);
    options.retain(|flag| !except.contains(flag));
    let mut stored = hosts.run.inputs.stored_backups.iter();
    let backup = match stored.any(|one| one.file == backup.file) {
        true => backup.file_name(),
        false => &backup.file,
    };
    let options = &options;
    let config = &hosts.run.config;
    config.command_line(Suggest::Restore { backup, options })
}

/// Requires the configuration to name the release that runs afterwards.
pub(super) fn release(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let wanted = hosts.run.config.mke.as_ref()?.version.as_str();
    let (subject, version) = match hosts.run.replaces_mke() {
        true => ("the backup is of", backup.version.as_deref()),
        false => ("the cluster runs", Some(hosts.cluster.mke_version()?)),
    };
    let Some(version) = version else {
        let restore = repeated(hosts, backup, &["--mke-version", wanted], &[]);
        return Some(CheckId::OtherMkeRelease.error(
            None,
            "the MKE release of the backup is unknown, and only the same release can restore it",
            format!(
                "specify it with `--mke-version`. If the backup is of MKE {wanted}, run `{restore}`"
            ),
        ));
    };
    (version != wanted).then(|| {
        CheckId::OtherMkeRelease.error(
            None,
            format!("{subject} MKE {version}, but `spec.mke.version` is {wanted}"),
            format!("set `spec.mke.version` to {version}, then run the same command again"),
        )
    })
}

/// Rejects the backup of another cluster. Hosts without a cluster accept one with the configured name.
pub(super) fn origin(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
    let (config, cluster) = (&hosts.run.config, &hosts.cluster);
    if let Some((message, hint)) = cluster_name::mismatch(hosts) {
        return Some(CheckId::ClusterName.error(None, message, hint));
    }
    let Some(origin) = &backup.origin else {
        let message =
            "launchpad did not create this backup, so it cannot tell which cluster it belongs to";
        let hint = "check that it is an MKE backup of this cluster";
        return Some(CheckId::ForeignBackup.warning(None, message, hint));
    };
    let here = cluster.swarm_id.as_ref().and_then(Known::get);
    let is_empty = cluster.mke == Mke::Absent && cluster_name::recorded(cluster).is_empty();
    let message = match here.filter(|_| !is_empty) {
        _ if Catalogue::of(hosts).is_own(origin) => return None,
        _ if origin.current_name() != config.name => format!(
            "the backup belongs to the cluster `{}`, but the configuration is for `{}`",
            origin.current_name(),
            config.name
        ),
        Some(here) => format!(
            "the backup belongs to the swarm {}, but the hosts are in the swarm {here}",
            origin.cluster
        ),
        None => return None,
    };
    if hosts.run.restore_options().allows_foreign {
        let hint = "its content replaces that of this cluster";
        return Some(CheckId::ForeignBackup.warning(None, message, hint));
    }
    let mut hint = "check the name of the backup, and the addresses in `spec.hosts`".to_owned();
    // An existing swarm is never replaced, so only MKE could be restored into it.
    if config.mke.is_some() || !cluster.has_swarm() {
        let impossible = cluster.has_swarm().then_some("--swarm");
        let restore = repeated(hosts, backup, &[ALLOW_FOREIGN], impossible.as_slice());
        hint += &format!(". To restore it here anyway, run `{restore}`");
    }
    Some(CheckId::ForeignBackup.error(None, message, hint))
}

/// Reports that the backup lacks a part only because its manifest is missing.
pub(super) fn unlisted_part(backup: &VerifiedBackup, part: Part) -> Option<Finding> {
    backup.unlisted_parts.contains(&part).then(|| {
        CheckId::BackupContents.error(
            None,
            format!("the part {part} of the backup cannot be restored without the manifest"),
            format!("copy `{}.json` beside the backup", backup.file_name()),
        )
    })
}
