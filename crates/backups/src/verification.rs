//! Verifies a stored backup, and holds its parts open.

use std::collections::BTreeMap;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use product::archive::stored_backup::{Details, Part, UNPROVED};
use product::backup::check::BackupCheck;
use product::backup::store::{BackupSource, VerifiedBackup};
use secrecy::SecretString;

use crate::held::Held;
use crate::manifest::{Manifest, checksum, main_file, manifest_file, origin_of_file, part_file};
use crate::proof::{self, Flaw, Stream};
use crate::{openpgp, passphrase};

/// A file of a backup is damaged, or cannot be read.
#[derive(Debug, thiserror::Error)]
#[error("{what}")]
pub struct Unusable {
    pub what: String,
    pub source: io::Error,
}

/// A backup that has passed the checks that need no passphrase.
pub struct Checked {
    /// The file of the main part.
    pub backup: PathBuf,
    main: Part,
    manifest: Option<Manifest>,
    files: BTreeMap<Part, File>,
}

struct File {
    held: Held,
    is_encrypted: bool,
}

impl Checked {
    /// Opens the files, and checks the checksums. `path` is any file of the backup.
    pub fn of(path: &Path) -> Result<Self, Unusable> {
        let backup = main_file(path);
        let first = File::open(&backup)?;
        let manifest = Manifest::read(&backup);
        let manifest = manifest.map_err(|error| unusable(&manifest_file(&backup), error))?;
        let listed = manifest.as_ref().map(|manifest| manifest.origin.main);
        let main = listed
            .or_else(|| Some(origin_of_file(&backup)?.main))
            .unwrap_or(Part::Mke);
        let mut files = BTreeMap::from([(main, first)]);
        for (part, entry) in manifest.iter().flat_map(|manifest| &manifest.parts) {
            let path = part_file(&backup, main, *part);
            if *part != main {
                files.insert(*part, File::open(&path)?);
            }
            let found = checksum(files[part].held.clone());
            if found.map_err(|error| unusable(&path, error))? != entry.sha256 {
                return Err(damaged(&path, "its checksum differs from the manifest"));
            }
        }
        Ok(Self {
            backup,
            main,
            manifest,
            files,
        })
    }

    pub fn needs_passphrase(&self) -> bool {
        self.files.values().any(|file| file.is_encrypted)
    }

    /// Reads every part to its end. Returns `None` if the passphrase is wrong or missing.
    pub fn verify(self, given: Option<&SecretString>) -> Result<Option<VerifiedBackup>, Unusable> {
        let spellings = given.map(passphrase::spellings).unwrap_or_default();
        let encrypted = self.files.values().find(|file| file.is_encrypted);
        let passphrase = encrypted.and_then(|file| {
            let fits = |one: &SecretString| !openpgp::is_wrong_passphrase(file.held.clone(), one);
            spellings.into_iter().find(fits)
        });
        if encrypted.is_some() && passphrase.is_none() {
            return Ok(None);
        }
        let Self {
            backup,
            main,
            manifest,
            files,
        } = self;
        let described = manifest.map(|manifest| manifest.describe(&backup));
        let (origin, mut parts) = match described {
            Some(described) => (Some(described.origin), described.parts),
            None => (origin_of_file(&backup), [(main, Details::new())].into()),
        };
        let (mut unproved, mut is_opaque) = (BTreeMap::new(), false);
        for (part, details) in &mut parts {
            let (file, path) = (&files[part], part_file(&backup, main, *part));
            // The checksum shows that such a file is what the vendor's tool has written.
            let is_known = details.contains_key(UNPROVED);
            let passphrase = passphrase.as_ref().filter(|_| file.is_encrypted);
            match proof::prove(&file.held, passphrase, details) {
                Ok(shown) => details.extend(shown),
                Err(flaw @ (Flaw::Damaged(_) | Flaw::WrongPassphrase)) if !is_known => {
                    return Err(damaged(&path, &flaw.to_string()));
                }
                Err(flaw) if !is_known && !file.is_encrypted => {
                    let what = format!("`{}` is not a backup", path.display());
                    let source = io::Error::other(format!("it is not encrypted, and {flaw}"));
                    return Err(Unusable { what, source });
                }
                Err(flaw) => {
                    is_opaque |= *part == Part::Mke && !matches!(flaw, Flaw::NoArchive(_));
                    unproved.insert(*part, flaw.to_string());
                }
            }
        }
        let is_unlisted =
            |part: &Part| !parts.contains_key(part) && part_file(&backup, main, *part).exists();
        Ok(Some(VerifiedBackup {
            file: backup.display().to_string(),
            version: origin
                .as_ref()
                .and_then(|origin| origin.mke_version().cloned()),
            origin,
            unlisted_parts: [Part::Msr, Part::Swarm]
                .into_iter()
                .filter(is_unlisted)
                .collect(),
            parts,
            unproved,
            source: Arc::new(Files {
                files,
                passphrase,
                is_opaque,
            }),
        }))
    }
}

/// Makes the checks that need no passphrase, and returns what is wrong.
pub fn damage(backup: &str) -> Option<String> {
    let Unusable { source, .. } = Checked::of(Path::new(backup)).err()?;
    Some(source.to_string())
}

/// Returns whether a passphrase may be that of a backup. Reads only its start.
pub fn is_unlocked(backup: &Path, given: &SecretString) -> bool {
    let passphrase = passphrase::normalised(given);
    Held::open(backup).is_ok_and(|file| !openpgp::is_wrong_passphrase(file, &passphrase))
}

impl File {
    /// Opens a file. If it is encrypted, makes the same checks that apply to an incoming backup.
    fn open(path: &Path) -> Result<Self, Unusable> {
        let cannot_read = |error| unusable(path, error);
        let held = Held::open(path).map_err(cannot_read)?;
        let is_encrypted = proof::is_encrypted(&held).map_err(cannot_read)?;
        let mut check = BackupCheck::default();
        let mut checked = held.clone().take(if is_encrypted { u64::MAX } else { 1 });
        io::copy(&mut checked, &mut check).map_err(cannot_read)?;
        match check.problem() {
            Some(problem) => Err(damaged(path, problem)),
            None => Ok(Self { held, is_encrypted }),
        }
    }
}

fn damaged(file: &Path, problem: &str) -> Unusable {
    unusable(file, io::Error::new(io::ErrorKind::InvalidData, problem))
}

fn unusable(file: &Path, source: io::Error) -> Unusable {
    let what = match source.kind() {
        io::ErrorKind::InvalidData => format!("the backup file `{}` is damaged", file.display()),
        _ => format!("cannot read the backup file `{}`", file.display()),
    };
    Unusable { what, source }
}

/// The open files of a backup, with their passphrase.
struct Files {
    files: BTreeMap<Part, File>,
    passphrase: Option<SecretString>,
    /// Whether our reader cannot decrypt the part `Mke`.
    is_opaque: bool,
}

impl BackupSource for Files {
    fn read(&self, part: Part) -> io::Result<Stream> {
        let file = self.files.get(&part).ok_or(io::ErrorKind::NotFound)?;
        let held = file.held.clone();
        match self.passphrase.as_ref().filter(|_| file.is_encrypted) {
            Some(_) if part == Part::Mke && self.is_opaque => Ok(Box::new(held)),
            Some(passphrase) => openpgp::decrypt(held, passphrase),
            // An operator may have compressed the vendor's archive.
            None => proof::unzip(held),
        }
    }

    fn vendor_passphrase(&self) -> Option<SecretString> {
        self.passphrase.clone().filter(|_| self.is_opaque)
    }
}
