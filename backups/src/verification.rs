//! Verifies a stored backup, and opens its parts.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use product::backup::check::BackupCheck;
use product::backup::store::{BackupSource, Details, Part, VerifiedBackup};
use secrecy::{ExposeSecret as _, SecretString};

use crate::manifest::{Manifest, Origin, checksum, manifest_file, part_file, require_regular};
use crate::openpgp;

/// A file of a backup is damaged, or cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{what}")]
pub struct Unusable {
    pub what: String,
    pub source: io::Error,
}

/// A backup that has passed the checks that need no passphrase.
pub struct Checked {
    /// The file of MKE.
    pub backup: PathBuf,
    manifest: Option<Manifest>,
}

impl Checked {
    /// Checks the checksums. `backup` is the file of MKE or the manifest.
    pub fn of(mut backup: PathBuf) -> Result<Self, Unusable> {
        if backup.extension().is_some_and(|end| end == "json") {
            backup.set_extension("");
        }
        let manifest = check_files(&backup).map_err(|(file, source)| unusable(&file, source))?;
        Ok(Self { backup, manifest })
    }

    /// Decrypts every part to its end. Returns `None` if the passphrase is wrong.
    pub fn verify(self, passphrase: SecretString) -> Result<Option<VerifiedBackup>, Unusable> {
        let Self { backup, manifest } = self;
        let mut candidates = vec![passphrase];
        let (origin, parts): (_, BTreeMap<Part, Details>) = if let Some(manifest) = manifest {
            let parts = manifest.parts.into_iter();
            let parts = parts.map(|(part, entry)| (part, entry.details));
            (Some(manifest.origin), parts.collect())
        } else {
            // Versions without manifests took the byte order mark of a file as part of the passphrase.
            candidates.push(format!("\u{feff}{}", candidates[0].expose_secret()).into());
            (
                Origin::of_file(&backup),
                [(Part::Mke, Details::new())].into(),
            )
        };
        let file = backup.display().to_string();
        let names: Vec<Part> = parts.keys().copied().collect();
        let source = unlock(&backup, &names, candidates)?;
        Ok(source.map(|source| VerifiedBackup {
            file,
            name: origin.as_ref().map(|origin| origin.name.clone()),
            cluster: origin.as_ref().map(|origin| origin.cluster.clone()),
            version: origin.as_ref().map(|origin| origin.version.clone()),
            created: origin.map(|origin| origin.created),
            parts,
            source: Arc::new(source),
        }))
    }
}

/// Makes the checks that need no passphrase, and returns the manifest. An error names the file.
pub(crate) fn check_files(backup: &Path) -> Result<Option<Manifest>, (PathBuf, io::Error)> {
    check_message(backup).map_err(|error| (backup.to_owned(), error))?;
    let manifest = Manifest::read(backup).map_err(|error| (manifest_file(backup), error))?;
    for (part, entry) in manifest.iter().flat_map(|manifest| &manifest.parts) {
        let file = part_file(backup, *part);
        match require_regular(&file).and_then(|()| checksum(&file)) {
            Ok(found) if found == entry.sha256 => {}
            Ok(_) => return Err((file, damaged("its checksum differs from the manifest"))),
            Err(error) => return Err((file, error)),
        }
    }
    Ok(manifest)
}

/// Makes the same checks that apply to an incoming backup.
fn check_message(path: &Path) -> io::Result<()> {
    require_regular(path)?;
    let mut check = BackupCheck::default();
    io::copy(&mut File::open(path)?, &mut check)?;
    check
        .problem()
        .map_or(Ok(()), |problem| Err(damaged(problem)))
}

fn damaged(problem: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, problem)
}

fn unusable(file: &Path, source: io::Error) -> Unusable {
    let what = match source.kind() {
        io::ErrorKind::InvalidData => format!("the backup file `{}` is damaged", file.display()),
        _ => format!("cannot read the backup file `{}`", file.display()),
    };
    Unusable { what, source }
}

/// Decrypts all parts with the first passphrase that opens them. Returns `None` if none does.
fn unlock(
    backup: &Path,
    parts: &[Part],
    candidates: Vec<SecretString>,
) -> Result<Option<Files>, Unusable> {
    let mut result = Ok(None);
    for passphrase in candidates {
        let files = Files {
            backup: backup.to_owned(),
            passphrase,
        };
        // The file has passed its checks, so only the passphrase can keep it from opening.
        if files.read(Part::Mke).is_err() {
            continue;
        }
        let decrypt = |part: &Part| {
            let read = files
                .read(*part)
                .and_then(|mut plain| io::copy(&mut plain, &mut io::sink()));
            read.map(drop)
                .map_err(|error| unusable(&part_file(backup, *part), damaged(&error.to_string())))
        };
        match parts.iter().try_for_each(decrypt) {
            Ok(()) => return Ok(Some(files)),
            Err(error) => result = Err(error),
        }
    }
    result
}

/// The files of a backup, with their passphrase.
struct Files {
    backup: PathBuf,
    passphrase: SecretString,
}

impl BackupSource for Files {
    fn read(&self, part: Part) -> io::Result<Box<dyn Read + Send>> {
        let file = File::open(part_file(&self.backup, part))?;
        openpgp::decrypt(file, &self.passphrase)
    }
}
