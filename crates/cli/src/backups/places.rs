//! The directories of backups: where a new one goes, and where commands look for them.

use std::path::{Path, PathBuf};

use config::Config;
use product::archive::stored_backup::{Part, Searched, StoredBackup};

use crate::options::BackupOptions;
use crate::state::{State, owns_backup};
use crate::world::World;

/// Returns the directory for new backups. The path is empty if none is set, and there is no home.
pub(crate) fn directory(world: &World, config: &Config, options: &BackupOptions) -> PathBuf {
    let chosen = chosen(world, config, options);
    chosen
        .or_else(|| default(world, config))
        .unwrap_or_default()
}

/// Returns the directory that the flag or the configuration names.
pub(super) fn chosen(world: &World, config: &Config, options: &BackupOptions) -> Option<PathBuf> {
    let path = options
        .backup_dir
        .as_ref()
        .or(config.backup.directory.as_ref());
    path.map(|path| world.current_dir.join(path))
}

pub(super) fn default(world: &World, config: &Config) -> Option<PathBuf> {
    Some(State::of(world, config)?.backups())
}

/// Returns [`directory`] first. Without `--backup-dir`, the default directories of all names follow,
/// because the cluster may have had one of them.
pub(super) fn directories(world: &World, config: &Config, options: &BackupOptions) -> Vec<PathBuf> {
    let own = directory(world, config, options);
    let mut others = match (State::of(world, config), &options.backup_dir) {
        (Some(state), None) => state.backups_of_all_names(),
        _ => Vec::new(),
    };
    others.retain(|other| !is_same(other, &own));
    [vec![own], others].concat()
}

/// Lists the backups in [`directories`] that can count for a configuration, newest first. Those of the
/// other kind of cluster never do.
pub(super) fn stored(config: &Config, directories: &[PathBuf]) -> Vec<StoredBackup> {
    let own = directories.first().cloned().unwrap_or_default();
    let mut found = backups::list(directories);
    let main = Part::main_of(config.stack());
    found.retain(|backup| backup.origin.main == main && owns_backup(config, &own, backup));
    found
}

/// Returns whether two paths lead to one directory.
pub(super) fn is_same(one: &Path, other: &Path) -> bool {
    let id = |path| localfile::file_id(path).ok();
    one == other || id(one).is_some_and(|one| Some(one) == id(other))
}

/// Describes [`directories`] for hints.
pub(crate) fn searched(world: &World, config: &Config, options: &BackupOptions) -> Searched {
    let chosen = chosen(world, config, options);
    let error = chosen.as_ref().and_then(|path| path.read_dir().err());
    let separate = State::of(world, config).filter(State::is_separate);
    let chosen = chosen.or(separate.map(|state| state.backups()));
    Searched {
        chosen: chosen.map(|path| path.display().to_string()),
        error: error.map(|error| error.to_string()),
        includes_defaults: options.backup_dir.is_none(),
    }
}

/// Returns whether `file` is only a name, and the current directory has no such file.
pub(crate) fn is_bare_name(world: &World, file: &Path) -> bool {
    file.file_name() == Some(file.as_os_str()) && !world.current_dir.join(file).exists()
}

/// Returns the path of a backup. A bare name, as `backup list` shows it, is in a backup directory.
pub(crate) fn locate(
    world: &World,
    config: &Config,
    options: &BackupOptions,
    file: &Path,
) -> PathBuf {
    if !is_bare_name(world, file) {
        return file.to_owned();
    }
    let directories = directories(world, config, options);
    let mut paths = directories.iter().map(|directory| directory.join(file));
    let found = paths.find(|path| path.exists());
    found.unwrap_or_else(|| directory(world, config, options).join(file))
}
