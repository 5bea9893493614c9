//! Finds the backups that launchpad has made.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use product::archive::stored_backup::{Details, Origin, Part, StoredBackup};

use crate::manifest::{Manifest, origin_of_file, part_file};

/// Lists the backups of all clusters, newest first. A directory that cannot be read has none. Of the
/// content, only the sizes of the files are checked.
pub fn list(directories: &[PathBuf]) -> Vec<StoredBackup> {
    let entries = directories.iter().flat_map(std::fs::read_dir).flatten();
    let found = entries.flatten().filter_map(|entry| read(&entry.path()));
    let mut found: Vec<StoredBackup> = found.collect();
    found.sort_by_key(|one| (Reverse(one.origin.created), one.file.clone()));
    found
}

fn read(path: &Path) -> Option<StoredBackup> {
    let named = origin_of_file(path)?;
    let mut backup = StoredBackup {
        file: path.display().to_string(),
        origin: named.clone(),
        parts: [(named.main, Details::new())].into(),
        damage: None,
    };
    match Manifest::read(path) {
        Ok(Some(manifest)) => {
            backup = manifest.describe(path);
            backup.origin = Origin {
                name: named.name,
                cluster: named.cluster,
                version: named.version,
                created: named.created,
                ..backup.origin
            };
        }
        Ok(None) => {}
        Err(error) => backup.damage = Some(format!("cannot read its manifest: {error}")),
    }
    let main = backup.origin.main;
    let has_content = |part: &Part| {
        part_file(path, main, *part)
            .metadata()
            .is_ok_and(|it| it.len() > 0)
    };
    if let Some(part) = backup.parts.keys().find(|part| !has_content(part)) {
        backup.damage = Some(format!("the part {part} is missing or empty"));
    }
    Some(backup)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_only_files_with_the_name_of_a_backup() {
        let directory = tempfile::tempdir().unwrap();
        for (name, content) in [
            ("prod-mke-3.8.8-20261221T201500Z-ab1.tar.gpg", "x"),
            ("prod-mke-3.8.8-20261221T201500Z-ab1.tar.gpg.key", "x"),
            ("prod-east-mke-3.9.0-rc1-20261221T201600Z-cd2.tar.gpg", ""),
            ("backup.tar", "x"),
        ] {
            std::fs::write(directory.path().join(name), content).unwrap();
        }

        let found = list(&[directory.path().to_owned()]);

        let found = found.iter().map(|one| {
            let Origin { name, version, .. } = &one.origin;
            (&**name, &**version, one.damage.is_some())
        });
        assert_eq!(
            Vec::from_iter(found),
            [("prod-east", "3.9.0-rc1", true), ("prod", "3.8.8", false)]
        );
    }
}
