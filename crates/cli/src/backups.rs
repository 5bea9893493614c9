//! Connects the crate `backups` with flags, prompts and messages.

mod finder;
mod keep;
mod passphrase;
mod places;

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use backups::{Checked, Protection, Unusable};
use config::{Config, Suggest};
use product::archive::stored_backup::{MSR_VERSION, Part, StoredBackup};
use product::backup::store::{Backups, VerifiedBackup};
use product::catalogue::Catalogue;
use product::run::Hosts;

pub(crate) use self::finder::finder;
pub(crate) use self::keep::Retention;
use self::places::directories;
pub(crate) use self::places::{directory, is_bare_name, locate, searched};
use crate::error::CliError;
use crate::options::{BackupOptions, SourceOptions};
use crate::signals::interruptible;
use crate::state::{self, State};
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
            stored: Arc::default(),
            fresh_since: 0,
            searched: None,
            obstacle: None,
        });
    }
    let mut given = passphrase::given(world, &config.backup, options).await?;
    if matches!(given, Ok(None)) && prompt == Prompt::Allowed {
        given = Ok(passphrase::ask_for_new(world).await?);
    }
    let protection = match given {
        Ok(Some(passphrase)) => Protection::Passphrase(passphrase),
        Ok(None) => without_passphrase(world, config, options),
        Err(reason) => Protection::Missing {
            reason,
            remedy: "provide that file, or name another with `--passphrase-file`",
        },
    };
    let stored = list(world, config, options);
    Ok(Backups {
        searched: Some(searched(world, config, options)),
        ..backups::open(
            directory(world, config, options),
            stored,
            protection,
            (world.now)(),
        )
    })
}

/// Returns the generated key of the cluster, unless that could be lost, or leave with the backups.
fn without_passphrase(world: &World, config: &Config, options: &BackupOptions) -> Protection {
    let key = State::of(world, config).map(|state| state.backup_key());
    let reason = match (key, places::chosen(world, config, options)) {
        (None, _) => "there is no home directory for a generated key",
        (Some(key), Some(chosen)) if key.starts_with(&chosen) => {
            "a generated key would be in the backup directory"
        }
        (Some(_), Some(_)) if !world.ask.is_possible() => {
            "a generated key would be only in the home directory, which may not outlive this job"
        }
        (Some(key), _) => return Protection::Key(key),
    };
    Protection::Missing {
        reason: format!("the backup needs a passphrase, because {reason}"),
        remedy: "pass `--passphrase-file`, or set `spec.backup.passphraseFile` or \
                 `MKE_BACKUP_PASSPHRASE`",
    }
}

/// Returns the fresh backups that an upgrade may rely on, and whose passphrase this run has.
pub(crate) async fn unlocked(
    world: &mut World,
    (config, options): (&Config, &BackupOptions),
    backups: Option<&Backups>,
) -> Result<BTreeSet<String>, CliError> {
    let backups = backups.filter(|backups| !backups.stored.is_empty());
    let (Some(backups), Some(mke)) = (backups, &config.mke) else {
        return Ok(BTreeSet::new());
    };
    // A passphrase that cannot be read is reported if the run needs it.
    let given = passphrase::given(world, &config.backup, options)
        .await?
        .unwrap_or_default();
    let msr = config.msr.as_ref().map(|msr| msr.version.as_str());
    let is_of_other_release = |one: &StoredBackup| {
        one.origin.version != mke.version.as_str() || one.detail(Part::Msr, MSR_VERSION) != msr
    };
    let keys = state::backup_keys(world.home.as_deref());
    let is_unlocked = |file: &Path| {
        given.iter().any(|it| backups::is_unlocked(file, it))
            || backups::find_key(file, &keys).is_some()
    };
    let found = backups.stored.iter().filter(|one| {
        one.origin.created >= backups.fresh_since
            && is_of_other_release(one)
            && is_unlocked(Path::new(&one.file))
    });
    Ok(found.map(|one| one.file.clone()).collect())
}

/// Lists the backups of all clusters, newest first. Those of drills and of real clusters stay apart.
pub(crate) fn list(world: &World, config: &Config, options: &BackupOptions) -> Vec<StoredBackup> {
    places::stored(config, &directories(world, config, options))
}

/// Checks and reads a backup, and holds it open. `path` is any of its files.
pub(crate) async fn verify(
    world: &mut World,
    path: &Path,
    (settings, options): (&config::Backup, &BackupOptions),
) -> Result<VerifiedBackup, CliError> {
    let local = |Unusable { what, source }| CliError::Local { what, source };
    let path = world.current_dir.join(path);
    let checked = interruptible(world, move || Checked::of(&path).map_err(local)).await??;
    let (passphrase, place) = match checked.needs_passphrase() {
        true => Some(passphrase::find(world, &checked.backup, settings, options).await?),
        false => None,
    }
    .unzip();
    let (file, place) = (checked.backup.display(), place.unwrap_or_default());
    let wrong = format!("the passphrase {place} does not decrypt the backup `{file}`");
    let hint = "pass the passphrase or the key of this backup with `--passphrase-file`";
    let verify = move || checked.verify(passphrase.as_ref()).map_err(local);
    let opened = interruptible(world, verify).await??;
    opened.ok_or_else(|| CliError::Prepare(wrong).hint(hint))
}

/// Returns the error for the first of `parts` that launchpad cannot read as an archive.
pub(crate) fn unproved(backup: &VerifiedBackup, parts: &[Part]) -> Option<CliError> {
    let (part, reason) = parts
        .iter()
        .find_map(|it| backup.unproved.get_key_value(it))?;
    let file = &backup.file;
    let message = format!("the part {part} of the backup `{file}` could not be verified: {reason}");
    Some(CliError::Prepare(message).hint(
        "use another backup. Only if `gpg --decrypt FILE | tar --list` shows its content, restore it with \
         `--allow-unproved`",
    ))
}

/// Returns the error for parts that lie beside a backup without a manifest.
pub(crate) fn unlisted_parts(backup: &VerifiedBackup) -> Option<CliError> {
    let parts = Vec::from_iter(backup.unlisted_parts.iter().map(Part::to_string));
    (!parts.is_empty()).then(|| {
        let (file, parts) = (&backup.file, parts.join(", "));
        CliError::Prepare(format!(
            "the manifest `{file}.json` is missing or incomplete, so only MKE can be restored; \
             unavailable parts: {parts}"
        ))
        .hint("copy the manifest together with the other files of the backup")
    })
}

/// Returns the error for a backup of simulated hosts, if the configuration is for real ones.
pub(crate) fn from_drill(config: &Config, backup: &VerifiedBackup) -> Option<CliError> {
    let is_simulated = backup.origin.as_ref()?.simulated?;
    (is_simulated && !config.is_simulated()).then(|| {
        let file = &backup.file;
        CliError::Prepare(format!(
            "the backup `{file}` is from a simulated cluster"
        ))
        .hint("use a backup of the real cluster, or pass the simulated cluster's configuration with `--config`")
    })
}

/// Returns the error for the backup of a plain swarm if the configuration has MKE, and the reverse.
fn of_other_kind(config: &Config, backup: &VerifiedBackup) -> Option<CliError> {
    (backup.main() != Part::main_of(config.stack())).then(|| {
        let (file, kind) = (&backup.file, &config.kind);
        let list = config.command_line(Suggest::ListBackups);
        CliError::Prepare(format!(
            "the backup `{file}` is not of a cluster with `kind: {kind}`"
        ))
        .hint(format!("use one of this cluster's backups: `{list}`"))
    })
}

/// Opens the backup whose `parts` a run restores.
pub(crate) async fn open_source(
    world: &mut World,
    (config, options): (&Config, &BackupOptions),
    file: &Path,
    (source, parts): (&SourceOptions, &[Part]),
) -> Result<VerifiedBackup, CliError> {
    let file = locate(world, config, options, file);
    let mut backup = verify(world, &file, (&config.backup, options)).await?;
    if let Some(error) = from_drill(config, &backup).or_else(|| of_other_kind(config, &backup)) {
        return Err(error);
    }
    match unproved(&backup, parts) {
        Some(error) if !source.allow_unproved => return Err(error),
        Some(error) => world.say(&format!("warning: {error}")),
        None => {}
    }
    if let Some(error) = unlisted_parts(&backup) {
        world.say(&error.text_as("warning"));
    }
    if let Some(stated) = &source.mke_version {
        let recorded = backup.version.get_or_insert_with(|| stated.to_string());
        if recorded != stated.as_str() {
            return Err(CliError::Usage(format!(
                "the backup is of MKE {recorded}, but `--mke-version` is {stated}"
            )));
        }
    }
    Ok(backup)
}

/// Records the configured name in the cluster's backups, so that they are found without a swarm.
pub(crate) fn record_rename(world: &mut World, hosts: &Hosts, options: &BackupOptions) {
    let config = &hosts.run.config;
    let stored = list(world, config, options);
    let catalogue = Catalogue::new(hosts, &stored);
    for StoredBackup { file, origin, .. } in &stored {
        if catalogue.is_own(origin)
            && origin.current_name() != config.name
            && let Err(error) = backups::record_rename(Path::new(file), &config.name)
        {
            world.say(&format!(
                "warning: cannot record the new name in the manifest of `{file}`: {error}"
            ));
        }
    }
}
