//! Finds the backups of a cluster in a directory.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use product::backup::store::{ExistingBackup, MSR_VERSION, Part};

use crate::manifest::{Manifest, Origin};
use crate::verification::check_files;

/// Maximum age of a backup that counts as fresh, in seconds.
const MAX_FRESH_AGE: i64 = 3600;

/// A backup as its name and its manifest describe it. The content is not verified.
#[derive(Debug, Clone)]
pub struct Listed {
    /// The file of MKE.
    pub path: PathBuf,
    /// The swarm id.
    pub cluster: String,
    /// The MKE release.
    pub version: String,
    /// Unix seconds.
    pub created: i64,
    pub parts: BTreeSet<Part>,
}

/// Lists the backups with the name of this cluster, newest first. A directory that cannot be read
/// has none.
pub fn list(directory: &Path, name: &str) -> Vec<Listed> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    let found = entries.filter_map(|entry| {
        let path = entry.path();
        let origin = Origin::of_file(&path).filter(|origin| origin.name == name)?;
        let parts = match Manifest::read(&path) {
            Ok(Some(manifest)) => manifest.parts.into_keys().collect(),
            // The verification reports a damaged manifest.
            Ok(None) | Err(_) => [Part::Mke].into(),
        };
        Some(Listed {
            path,
            cluster: origin.cluster,
            version: origin.version,
            created: origin.created,
            parts,
        })
    });
    let mut found: Vec<Listed> = found.collect();
    found.sort_by_key(|one| (Reverse(one.created), one.path.clone()));
    found
}

/// Finds the fresh backups of a cluster, newest first, and checks them without a passphrase.
pub(crate) fn fresh(directory: &Path, name: &str, now: Timestamp) -> Vec<ExistingBackup> {
    let now = now.as_second();
    let all = list(directory, name).into_iter();
    let fresh = all.filter(|one| one.created >= now - MAX_FRESH_AGE);
    let checked = fresh.map(|one| ExistingBackup {
        problem: match one.created > now {
            true => Some("the time in its name is in the future".to_owned()),
            false => check_files(&one.path)
                .err()
                .map(|(_, error)| error.to_string()),
        },
        msr_version: msr_version(&one.path),
        cluster: one.cluster,
        version: one.version,
        file: one.path.display().to_string(),
    });
    checked.collect()
}

fn msr_version(backup: &Path) -> Option<String> {
    let mut entry = Manifest::read(backup).ok()??.parts.remove(&Part::Msr)?;
    entry.details.remove(MSR_VERSION)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_only_recent_backups_of_this_cluster() {
        let names = [
            "prod-mke-3.8.8-20261221T201500Z-ab1.tar.gpg",
            "prod-mke-3.8.8-20261221T201500Z-ab1.tar.gpg.key",
            "prod-mke-3.9.0-rc1-20261221T201600Z-cd2.tar.gpg",
            "prod-mke-3.7.1-20261221T180000Z-ab1.tar.gpg",
            "prod-east-mke-3.8.12-20261221T201500Z-ab1.tar.gpg",
            "notes.txt",
        ];

        let directory = tempfile::tempdir().unwrap();
        let backup = "-----BEGIN PGP MESSAGE-----\n\nAAAA\n-----END PGP MESSAGE-----\n";
        for name in names {
            std::fs::write(directory.path().join(name), backup).unwrap();
        }
        let now = "2026-12-21T20:30:00Z".parse().unwrap();

        let found = fresh(directory.path(), "prod", now);

        let found: Vec<_> = found
            .iter()
            .map(|one| (&*one.cluster, &*one.version, one.problem.as_deref()))
            .collect();
        assert_eq!(found, [("cd2", "3.9.0-rc1", None), ("ab1", "3.8.8", None)]);
    }
}
