//! The files of a backup, and the manifest that describes them.
//!
//! The file of MKE is named `<cluster name>-mke-<release>-<time>-<swarm id>.tar.gpg`. The names of
//! the other files are derived from it, so a manifest contains no paths.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;
use localfile::private::{persist, temp_file_beside};
use product::backup::store::{Details, Part};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

pub(crate) const FORMAT: u32 = 1;
const MAX_MANIFEST_SIZE: usize = 1 << 20;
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

/// What was backed up, and when.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// The `metadata.name` of the cluster.
    pub(crate) name: String,
    /// The swarm id.
    pub(crate) cluster: String,
    /// The MKE release.
    pub(crate) version: String,
    /// Unix seconds.
    pub(crate) created: i64,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Entry {
    /// The checksum of the encrypted file.
    pub(crate) sha256: String,
    pub(crate) details: Details,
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
        let manifest: Self =
            localfile::versioned(&text, "format", FORMAT).map_err(io::Error::other)?;
        match manifest.parts.contains_key(&Part::Mke) {
            true => Ok(Some(manifest)),
            false => Err(io::Error::other("it does not list the part `mke`")),
        }
    }

    pub(crate) fn write(&self, backup: &Path) -> io::Result<()> {
        let path = manifest_file(backup);
        let mut temporary = temp_file_beside(&path)?;
        writeln!(temporary, "{}", serde_json::to_string_pretty(self)?)?;
        persist(temporary, &path)
    }
}

impl Origin {
    /// Parses the name of the file of MKE.
    pub(crate) fn of_file(backup: &Path) -> Option<Self> {
        let stem = backup.file_name()?.to_str()?.strip_suffix(EXTENSION)?;
        let (rest, cluster) = stem.rsplit_once('-')?;
        let (rest, time) = rest.rsplit_once('-')?;
        let (name, version) = rest.rsplit_once("-mke-")?;
        let time = DateTime::strptime(TIME, time).ok()?;
        Some(Self {
            name: name.to_owned(),
            cluster: cluster.to_owned(),
            version: version.to_owned(),
            created: Offset::UTC.to_timestamp(time).ok()?.as_second(),
        })
    }

    pub(crate) fn file_name(&self) -> String {
        let Self {
            name,
            cluster,
            version,
            created,
        } = self;
        let time = Timestamp::from_second(*created)
            .unwrap_or_default()
            .strftime(TIME);
        format!("{name}-mke-{version}-{time}-{cluster}{EXTENSION}")
    }
}

pub(crate) fn part_file(backup: &Path, part: Part) -> PathBuf {
    match part {
        Part::Mke => backup.to_owned(),
        Part::Msr => backup.with_added_extension("msr.gpg"),
        Part::Swarm => backup.with_added_extension("swarm.gpg"),
    }
}

pub(crate) fn manifest_file(backup: &Path) -> PathBuf {
    backup.with_added_extension("json")
}

/// Returns the path of the generated passphrase of a backup.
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

pub(crate) fn checksum(path: &Path) -> io::Result<String> {
    let mut file = BufReader::new(File::open(path)?);
    let mut hash = Sha256::new();
    while let piece @ [_, ..] = file.fill_buf()? {
        hash.update(piece);
        let length = piece.len();
        file.consume(length);
    }
    Ok(hex::encode(hash.finalize()))
}
