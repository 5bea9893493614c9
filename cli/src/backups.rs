//! Connects the crate `backups` with flags, prompts and messages.

mod finder;
mod passphrase;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use backups::{Checked, Fate, Listed, Unusable};
use config::Config;
use product::backup::store::{Backups, SavedBackup, VerifiedBackup};
use product::commands::backup::need_for_old_backups;
use product::run::Hosts;

pub(crate) use self::finder::finder;
use crate::arguments::BackupOptions;
use crate::error::CliError;
use crate::signals::interruptible;
use crate::world::World;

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
    if !world.policy.stores_results && options.backup_dir.is_none() {
        return Ok(Backups {
            store: Arc::new(backups::NullStore),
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
    let now = Arc::clone(&world.now);
    Ok(backups::open(directory, &config.name, given, now))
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

/// Lists the backups with the name of this cluster, newest first.
pub(crate) fn list(world: &World, config: &Config, options: &BackupOptions) -> Vec<Listed> {
    backups::list(&directory(world, config, options), &config.name)
}

/// Checks and decrypts a backup. `path` is the file of MKE or the manifest.
pub(crate) async fn verify(
    world: &mut World,
    path: &Path,
    options: &BackupOptions,
) -> Result<VerifiedBackup, CliError> {
    let local = |Unusable { what, source }| CliError::Local { what, source };
    let path = world.current_dir.join(path);
    let checked = interruptible(world, move || Checked::of(path).map_err(local)).await??;
    let (passphrase, place) = passphrase::find(world, &checked.backup, options).await?;
    let file = checked.backup.display();
    let wrong = format!("the passphrase {place} does not open the backup `{file}`");
    let hint = "pass the passphrase or the key of this backup with `--passphrase-file`";
    let opened = interruptible(world, move || checked.verify(passphrase).map_err(local)).await??;
    opened.ok_or_else(|| CliError::Prepare(wrong).hint(hint))
}

/// Removes the backups of a swarm that are older than the `count` newest. Failures are warnings,
/// because the new backup is complete.
pub(crate) fn prune(world: &mut World, hosts: &Hosts, new: &SavedBackup, count: usize) {
    for old in removable(world, hosts, backups::after_backup(hosts, new, count)) {
        let shown = old.display();
        match backups::remove(&old) {
            Ok(()) => world.inform(&format!("Removed the backup `{shown}`")),
            Err(error) => world.say(&format!(
                "warning: cannot remove the backup `{shown}`: {error}"
            )),
        }
    }
}

/// Names the backups that [`prune`] would remove after a complete backup.
pub(crate) fn preview_prune(
    world: &mut World,
    hosts: &Hosts,
    options: &BackupOptions,
    with_swarm: bool,
    count: usize,
) {
    let all = list(world, &hosts.run.config, options);
    let older = backups::before_backup(hosts, &all, (world.now)().as_second(), with_swarm, count);
    for old in removable(world, hosts, older) {
        world.inform(&format!("Would remove the backup `{}`", old.display()));
    }
}

/// Returns the backups to remove, and says why the others are kept.
fn removable(world: &mut World, hosts: &Hosts, older: Vec<(PathBuf, Fate)>) -> Vec<PathBuf> {
    if let Some(reason) = need_for_old_backups(hosts) {
        world.say(&format!("warning: `--keep` removes nothing: {reason}"));
        return Vec::new();
    }
    let removable = older.into_iter().filter_map(|(path, fate)| {
        let reason = match fate {
            Fate::Remove => return Some(path),
            Fate::KeepForMsr => "because the new backup lacks MSR",
            Fate::KeepForSwarm => "the newest backup that includes the swarm",
        };
        world.inform(&format!("Kept `{}`, {reason}", path.display()));
        None
    });
    removable.collect()
}
