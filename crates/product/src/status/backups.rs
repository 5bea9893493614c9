//! Reports a missing, old, incomplete or expired backup.

use config::{Stack, Suggest};
use serde::Serialize;

use super::DAY_SECONDS;
use super::problem::Problems;
use crate::archive::stored_backup::{Part, StoredBackup};
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::diagnosis::hint::run_hint;
use crate::run::Hosts;

const MAX_AGE_DAYS: i64 = 7;

#[derive(Debug, Clone, Serialize)]
pub struct Backup {
    pub file: String,
    /// In seconds since the Unix epoch.
    pub created: i64,
}

/// Returns the newest backup of the current installation.
pub(super) fn check(hosts: &Hosts, now: i64, problems: &mut Problems<'_>) -> Option<Backup> {
    let catalogue = Catalogue::of(hosts);
    let last = catalogue.usable().next();
    // Without a working cluster, the next step would fail.
    let is_plain_swarm = !hosts.run.has(Stack::Mke) && !hosts.cluster.nodes.is_empty();
    if is_plain_swarm || hosts.cluster.mke_version().is_some() {
        problems.extend(catalogue.earlier_backups());
        let newest = catalogue.current().next();
        if let Some(message) = newest.and_then(flaw).or_else(|| age(&catalogue, last, now)) {
            problems.push(CheckId::BackupAge.warning(
                None,
                &message,
                catalogue.with_search(&run_hint(&hosts.run, Suggest::Backup)),
            ));
        }
        let has_msr = hosts.run.msr().is_some() && !catalogue.has_lost_msr();
        if has_msr && last.is_some_and(|last| !catalogue.has_current_msr(last)) {
            problems.push(CheckId::BackupContents.warning(
                None,
                "the last backup does not include the cluster's MSR",
                run_hint(&hosts.run, Suggest::Backup),
            ));
        }
        let swarm = catalogue.usable().find(|backup| backup.has(Part::Swarm));
        if let Some(message) = swarm.and_then(|backup| expiry(backup, now)) {
            problems.push(CheckId::BackupExpiry.warning(
                None,
                &message,
                run_hint(&hosts.run, Suggest::Backup),
            ));
        }
    }
    last.map(|backup| Backup {
        file: backup.file.clone(),
        created: backup.origin.created,
    })
}

fn flaw(backup: &StoredBackup) -> Option<String> {
    let unproved = || {
        let (part, reason) = backup.unproved()?;
        Some(format!("is unproved ({part}: {reason})"))
    };
    let damaged = backup.damage.as_ref();
    let flaw = damaged.map(|damage| format!("is damaged ({damage})"));
    Some(format!("the newest backup {}", flaw.or_else(unproved)?))
}

fn age(catalogue: &Catalogue<'_>, last: Option<&StoredBackup>, now: i64) -> Option<String> {
    match last {
        None if catalogue.has_own() => {
            Some("there is no usable backup of the current installation".to_owned())
        }
        None => Some("there is no backup of this cluster".to_owned()),
        Some(last) => (now - last.origin.created > MAX_AGE_DAYS * DAY_SECONDS)
            .then(|| format!("the last backup is older than {MAX_AGE_DAYS} days")),
    }
}

fn expiry(backup: &StoredBackup, now: i64) -> Option<String> {
    let left = backup.swarm_expires()? - now;
    let state = match left {
        ..=0 => "has expired".to_owned(),
        _ if left < MAX_AGE_DAYS * DAY_SECONDS => format!("expires within {MAX_AGE_DAYS} days"),
        _ => return None,
    };
    Some(format!(
        "the certificate in the last backup of the swarm {state}, and a restore needs a valid one"
    ))
}
