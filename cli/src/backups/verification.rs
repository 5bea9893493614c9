//! Verifies a stored backup, and opens its parts.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use product::backup::check::BackupCheck;
use product::backup::store::{BackupSource, Details, Part, VerifiedBackup};
use secrecy::{ExposeSecret as _, SecretString};

use super::manifest::{
    Manifest, Origin, checksum, key_file, manifest_file, part_file, require_regular,
};
use super::{openpgp, passphrase};
use crate::arguments::BackupOptions;
use crate::error::CliError;
use crate::signals::interruptible;
use crate::world::World;

/// Checks the checksums of a backup, and decrypts every part to its end. `path` is the file of MKE
/// or the manifest.
pub(crate) async fn verify(
    world: &mut World,
    path: &Path,
    options: &BackupOptions,
) -> Result<VerifiedBackup, CliError> {
    let mut backup = world.current_dir.join(path);
    if backup.extension().is_some_and(|end| end == "json") {
        backup.set_extension("");
    }
    let checked = backup.clone();
    let manifest = interruptible(world, move || check_files(&checked)).await?;
    let manifest = manifest.map_err(|(file, source)| unusable(&file, source))?;
    let (passphrase, place) = find_passphrase(world, &backup, options).await?;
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
    let source = interruptible(world, move || unlock(&backup, &names, candidates)).await??;
    let source = source.ok_or_else(|| {
        CliError::Prepare(format!(
            "the passphrase {place} does not open the backup `{file}`"
        ))
        .hint("pass the passphrase or the key of this backup with `--passphrase-file`")
    })?;
    Ok(VerifiedBackup {
        file,
        name: origin.as_ref().map(|origin| origin.name.clone()),
        cluster: origin.as_ref().map(|origin| origin.cluster.clone()),
        version: origin.as_ref().map(|origin| origin.version.clone()),
        created: origin.map(|origin| origin.created),
        parts,
        source: Arc::new(source),
    })
}

/// Makes the checks that need no passphrase, and returns the manifest. An error names the file.
pub(super) fn check_files(backup: &Path) -> Result<Option<Manifest>, (PathBuf, io::Error)> {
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

fn unusable(file: &Path, source: io::Error) -> CliError {
    let what = match source.kind() {
        io::ErrorKind::InvalidData => format!("the backup file `{}` is damaged", file.display()),
        _ => format!("cannot read the backup file `{}`", file.display()),
    };
    CliError::Local { what, source }
}

/// Returns the passphrase, and a phrase that says where it was found.
async fn find_passphrase(
    world: &mut World,
    backup: &Path,
    options: &BackupOptions,
) -> Result<(SecretString, String), CliError> {
    let within = |path: &Path| format!("in `{}`", path.display());
    if let Some(given) = passphrase::given(world, options).await? {
        let file = options.passphrase_file.as_deref();
        return Ok((
            given,
            file.map_or_else(|| format!("in `{}`", passphrase::VARIABLE), within),
        ));
    }
    let key = key_file(backup);
    if key.exists() {
        return Ok((passphrase::read(world, &key).await?, within(&key)));
    }
    match passphrase::ask(world, "Passphrase of the backup: ").await? {
        Some(answer) => Ok((answer, "that you entered".to_owned())),
        None => Err(CliError::Usage(format!(
            "the backup `{}` needs its passphrase: pass `--passphrase-file`, or set `{}`",
            backup.display(),
            passphrase::VARIABLE
        ))),
    }
}

/// Decrypts all parts with the first passphrase that opens them. Returns `None` if none does.
fn unlock(
    backup: &Path,
    parts: &[Part],
    candidates: Vec<SecretString>,
) -> Result<Option<Files>, CliError> {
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
