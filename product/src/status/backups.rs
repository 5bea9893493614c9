//! Reports a missing or old backup.

use config::Suggest;
use serde::Serialize;

use super::DAY_SECONDS;
use super::problem::{Problems, run_hint};
use crate::run::Hosts;

const MAX_AGE_DAYS: i64 = 7;

#[derive(Debug, Clone, Serialize)]
pub struct Backup {
    pub file: String,
    /// In seconds since the Unix epoch.
    pub created: i64,
    #[serde(skip)]
    pub swarm_id: String,
}

/// Returns the newest backup. Those of an earlier swarm with the same name do not count.
pub(super) fn check(
    hosts: &Hosts,
    backups: &[Backup],
    now: i64,
    problems: &mut Problems<'_>,
) -> Option<Backup> {
    let swarm_id = hosts.cluster.swarm_id.as_ref().and_then(|id| id.get());
    let counts =
        |one: &&Backup| one.created <= now && swarm_id.is_none_or(|id| *id == one.swarm_id);
    let own = backups.iter().filter(counts);
    let last = own.max_by_key(|one| one.created);
    let message = match last {
        None => Some("there is no backup of this cluster".to_owned()),
        Some(last) => (now - last.created > MAX_AGE_DAYS * DAY_SECONDS)
            .then(|| format!("the last backup is older than {MAX_AGE_DAYS} days")),
    };
    // Without a working MKE, the next step would fail.
    if let Some(message) = message.filter(|_| hosts.cluster.mke_version().is_some()) {
        problems.warning(None, &message, &run_hint(&hosts.run, Suggest::Backup));
    }
    last.cloned()
}
