//! The files of a backup, and the manifest that describes them.
//!
//! The main file is named `<cluster name>-mke-<release>-<time>-<swarm id>.tar.gpg`, with `-swarm-` in
//! place of `-mke-` for a plain swarm. The names of the other files are derived from it, so a manifest
//! contains no paths.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use localfile::private::{persist, temp_file_beside};
use product::archive::stored_backup::{Details, Origin, Part, StoredBackup};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::held::Held;

/// A manifest lists the storage of services, which takes about 200 bytes for each.
const MAX_MANIFEST_SIZE: usize = 16 << 20;
/// File extension of backups. They are OpenPGP messages that `gpg --decrypt` can read.
const EXTENSION: &str = ".tar.gpg";
const TIME: &str = "%Y%m%dT%H%M%SZ";

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Manifest {
    pub(crate) format: u32,
    #[serde(flatten)]
    pub(crate) origin: Origin,
    pub(crate) parts: BTreeMap<Part, Entry>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The checksum of the encrypted file.
    pub(crate) sha256: String,
    pub(crate) details: Details,
}

/// Returns the format of a manifest. That of a plain swarm is newer, so that the releases before 0.7
/// neither restore nor remove such a backup.
pub(crate) fn format_of(main: Part) -> u32 {
    if main == Part::Mke { 1 } else { 2 }
}

/// Returns the text before the release in the name of the main file.
fn infix(main: Part) -> &'static str {
    if main == Part::Mke {
        "-mke-"
    } else {
        "-swarm-"
    }
}

impl Manifest {
    /// Reads the manifest of a backup. Backups of older versions have none.
    pub(crate) fn read(backup: &Path) -> io::Result<Option<Self>> {
        let path = manifest_file(backup);
        if !path.try_exists()? {
            return Ok(None);
        }
        require_regular(&path)?;
        let text = textfile::read(&path, MAX_MANIFEST_SIZE)?;
        let parse = |main: Part| {
            let mut manifest: Self = localfile::versioned(&text, "format", format_of(main))?;
            manifest.origin.main = main;
            Ok::<_, String>(manifest)
        };
        let manifest = parse(Part::Swarm)
            .or_else(|_| parse(Part::Mke))
            .map_err(io::Error::other)?;
        let main = manifest.origin.main;
        match manifest.parts.contains_key(&main) {
            true => Ok(Some(manifest)),
            false => Err(io::Error::other(format!(
                "it does not list the part {main}"
            ))),
        }
    }

    pub(crate) fn write(&self, backup: &Path) -> io::Result<()> {
        let path = manifest_file(backup);
        let mut temporary = temp_file_beside(&path)?;
        writeln!(temporary, "{}", serde_json::to_string_pretty(self)?)?;
        persist(temporary, &path)
    }

    /// Returns the backup as the catalogue sees it.
    pub(crate) fn describe(self, backup: &Path) -> StoredBackup {
        let parts = self.parts.into_iter();
        StoredBackup {
            file: backup.display().to_string(),
            origin: self.origin,
            parts: parts.map(|(part, entry)| (part, entry.details)).collect(),
            damage: None,
        }
    }
}

/// Records the new name of the cluster in the manifest of a backup, if it has one.
pub fn record_rename(backup: &Path, name: &str) -> io::Result<()> {
    let Some(mut manifest) = Manifest::read(backup)? else {
        return Ok(());
    };
    manifest.origin.renamed_to = Some(name.to_owned());
    manifest.write(backup)
}

/// Parses the name of the main file.
pub(crate) fn origin_of_file(backup: &Path) -> Option<Origin> {
    let stem = backup.file_name()?.to_str()?.strip_suffix(EXTENSION)?;
    let (rest, cluster) = stem.rsplit_once('-')?;
    let (rest, time) = rest.rsplit_once('-')?;
    // The name of the cluster may contain either infix, so the last one counts.
    let split = |main: Part| Some((main, rest.rsplit_once(infix(main))?));
    let splits = [Part::Mke, Part::Swarm].into_iter().filter_map(split);
    let (main, (name, version)) = splits.max_by_key(|(_, (name, _))| name.len())?;
    let time = DateTime::strptime(TIME, time).ok()?;
    Some(Origin {
        name: name.to_owned(),
        cluster: cluster.to_owned(),
        main,
        version: version.to_owned(),
        created: Offset::UTC.to_timestamp(time).ok()?.as_second(),
        ..Origin::default()
    })
}

pub(crate) fn file_name(origin: &Origin) -> String {
    let Origin {
        name,
        cluster,
        version,
        ..
    } = origin;
    let time = Timestamp::from_second(origin.created).unwrap_or_default();
    let time = time.strftime(TIME);
    // Hosts report these fields, and must not choose the directory.
    let infix = infix(origin.main);
    localfile::valid_name(&format!(
        "{name}{infix}{version}-{time}-{cluster}{EXTENSION}"
    ))
}

/// Returns the main file, given any file of a backup. The vendor's files may have any name.
pub(crate) fn main_file(path: &Path) -> PathBuf {
    let ends = [".json", ".key", ".msr.gpg", ".swarm.gpg"];
    let main = ends.iter().find_map(|end| path.to_str()?.strip_suffix(end));
    let main = main.filter(|main| main.ends_with(EXTENSION) || Path::new(main).is_file());
    main.map_or(path, Path::new).to_owned()
}

pub(crate) fn part_file(backup: &Path, main: Part, part: Part) -> PathBuf {
    match part {
        Part::Mke => backup.to_owned(),
        Part::Swarm if main == part => backup.to_owned(),
        Part::Msr => backup.with_added_extension("msr.gpg"),
        Part::Swarm => backup.with_added_extension("swarm.gpg"),
    }
}

pub(crate) fn manifest_file(backup: &Path) -> PathBuf {
    backup.with_added_extension("json")
}

/// Returns the file in which releases before 0.9 have stored the generated key of a backup.
pub fn key_file(backup: &Path) -> PathBuf {
    backup.with_added_extension("key")
}

/// Fails for anything but a regular file. Opening a named pipe would block.
pub(crate) fn require_regular(path: &Path) -> io::Result<()> {
    match path.metadata()?.is_file() {
        true => Ok(()),
        false => Err(io::Error::other("it is not a regular file")),
    }
}

pub(crate) fn checksum(file: Held) -> io::Result<String> {
    let mut file = BufReader::with_capacity(64 << 10, file);
    let mut hash = Sha256::new();
    while let piece @ [_, ..] = file.fill_buf()? {
        hash.update(piece);
        let length = piece.len();
        file.consume(length);
    }
    Ok(hex::encode(hash.finalize()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_is_read_from_any_name() {
        for name in ["shop", "launchpad-mke", "old-swarm", "a-swarm-mke-b"] {
            for main in [Part::Mke, Part::Swarm] {
                let origin = Origin {
                    name: name.to_owned(),
                    cluster: "ab1".to_owned(),
                    main,
                    version: "26.1.5".to_owned(),
                    ..Origin::default()
                };

                assert_eq!(origin_of_file(Path::new(&file_name(&origin))), Some(origin));
            }
        }
    }

    #[test]
    fn a_file_name_has_no_directory() {
        let origin = Origin {
            name: "../a\n".to_owned(),
            version: "3.8.8".to_owned(),
            cluster: "b/c".to_owned(),
            ..Origin::default()
        };

        assert_eq!(
            file_name(&origin),
            ".._a_-mke-3.8.8-19700101T000000Z-b_c.tar.gpg"
        );
    }
}
