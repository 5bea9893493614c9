//! Local storage for backups. A backup is a file of MKE, and other files whose names extend its name.
//!
//! | module | contains |
//! |---|---|
//! | `manifest` | the names of the files, and what the manifest records |
//! | `store` | writes backups |
//! | `discard` | the store of rehearsals |
//! | `listing` | finds the backups of a cluster |
//! | `retention` | removes old backups |
//! | `verification` | checks and opens a backup |
//! | `passphrase` | the sources of the passphrase |
//! | `openpgp` | encrypts and decrypts streams |

mod discard;
mod listing;
mod manifest;
mod openpgp;
mod passphrase;
mod retention;
mod store;
mod verification;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::Config;
use product::backup::store::Backups;
use rustix::fs::{Access, access, statvfs};

pub(crate) use self::listing::{Listed, list};
pub(crate) use self::retention::{preview_prune, prune};
pub(crate) use self::verification::verify;
use crate::arguments::BackupOptions;
use crate::error::CliError;
use crate::world::World;

/// Minimum free disk space for a backup, in bytes.
const MIN_FREE_SPACE: u64 = 1 << 30;

/// Whether to prompt for a missing passphrase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Prompt {
    /// Prompt if there is a terminal.
    Allowed,
    /// Do not prompt, because the run may not need a backup.
    Never,
}

/// Checks the backup directory and obtains the passphrase, before connecting to any host.
pub(crate) async fn prepare(
    world: &mut World,
    config: &Config,
    options: &BackupOptions,
    prompt: Prompt,
) -> Result<Backups, CliError> {
    // A drill names a temporary directory.
    if world.is_rehearsal && options.backup_dir.is_none() {
        return Ok(Backups {
            store: Arc::new(discard::NullStore),
            fresh: Vec::new(),
            obstacle: None,
        });
    }
    let directory = directory(world, config, options);
    let mut given = passphrase::given(world, options).await?;
    if given.is_none() && prompt == Prompt::Allowed {
        let question = "Passphrase for the backup (empty: generate a key): ";
        given = passphrase::ask(world, question).await?;
    }
    Ok(Backups {
        fresh: listing::fresh(&directory, &config.name, (world.now)()),
        obstacle: match directory.as_os_str().is_empty() {
            true => Some("no home directory, where backups of MKE are stored".to_owned()),
            false => obstacle(&directory),
        },
        store: Arc::new(store::DirectoryStore {
            has_own_key: given.is_none(),
            passphrase: given.unwrap_or_else(passphrase::generate),
            directory,
            name: config.name.clone(),
            now: Arc::clone(&world.now),
            kept: Arc::default(),
        }),
    })
}

/// Returns the backup directory. The path is empty if neither `--backup-dir` nor a home is set.
pub(crate) fn directory(world: &World, config: &Config, options: &BackupOptions) -> PathBuf {
    let of_home =
        |home: &PathBuf| report::directory::cluster_directory(home, &config.name).join("backups");
    match &options.backup_dir {
        Some(path) => world.current_dir.join(path),
        None => world.home.as_ref().map(of_home).unwrap_or_default(),
    }
}

/// Returns whether `file` is only a name, and the current directory has no such file.
pub(crate) fn is_bare_name(world: &World, file: &Path) -> bool {
    file.file_name() == Some(file.as_os_str()) && !world.current_dir.join(file).exists()
}

/// Returns the path of a backup. A bare name, as `backup list` shows it, is in the backup directory.
pub(crate) fn locate(
    world: &World,
    config: &Config,
    options: &BackupOptions,
    file: &Path,
) -> PathBuf {
    match is_bare_name(world, file) {
        true => directory(world, config, options).join(file),
        false => file.to_owned(),
    }
}

/// Returns an error message if the directory cannot store a backup.
fn obstacle(directory: &Path) -> Option<String> {
    // Missing directories are created later, so check the nearest existing ancestor.
    let above = directory
        .ancestors()
        .find(|path| path.exists() || path.is_symlink())?;
    let shown = above.display();
    if !above.is_dir() {
        return Some(format!(
            "`{shown}` is not a directory: no backup can be kept there"
        ));
    }
    if let Err(error) = access(above, Access::WRITE_OK) {
        return Some(format!("no backup can be written to `{shown}`: {error}"));
    }
    // Skip the check if the file system does not report its free space.
    let free = statvfs(above)
        .ok()
        .map(|found| found.f_bavail.saturating_mul(found.f_frsize))?;
    (free < MIN_FREE_SPACE).then(|| {
        let (free, least) = (free >> 20, MIN_FREE_SPACE >> 20);
        format!("`{shown}` has {free} MB of free space, and a backup needs {least} MB")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_an_unusable_backup_directory() {
        let home = tempfile::tempdir().unwrap();
        let file = home.path().join("file");
        std::fs::write(&file, "").unwrap();

        let message = obstacle(&file.join("backups")).unwrap();

        assert!(message.contains("file` is not a directory"), "{message}");
    }
}
