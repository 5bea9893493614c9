//! The sources of the passphrase of a backup.

use std::path::Path;
use std::sync::Arc;

use backups::{MAX_PASSPHRASE_LEN, passphrase_in};
use phase::failure::chain;
use product::check_id::CheckId;
use secrecy::{ExposeSecret as _, SecretString};

use crate::error::CliError;
use crate::input::reading;
use crate::options::BackupOptions;
use crate::signals::interruptible;
use crate::state;
use crate::world::World;

/// Environment variable for the backup passphrase.
const VARIABLE: &str = "MKE_BACKUP_PASSPHRASE";

/// Returns the passphrase from `--passphrase-file`, from `spec.backup.passphraseFile` or from the
/// environment, if any. The inner error says why the configured file cannot be used, which matters
/// only if the command needs a passphrase.
pub(super) async fn given(
    world: &mut World,
    settings: &config::Backup,
    options: &BackupOptions,
) -> Result<Result<Option<SecretString>, String>, CliError> {
    if let Some(known) = options.passphrase.get() {
        return Ok(known.clone());
    }
    let given = match (
        &options.passphrase_file,
        configured(world, settings, options),
    ) {
        (Some(path), _) => Ok(Some(read(world, path).await?)),
        (None, Some(path)) => match read(world, path).await {
            Ok(passphrase) => Ok(Some(passphrase)),
            Err(error @ CliError::Interrupted(_)) => return Err(error),
            Err(error) => Err(format!("`spec.backup.passphraseFile`: {}", chain(&error))),
        },
        // A rehearsal stores no key, and its hosts have no secrets.
        (None, None) if !world.policy.stores_results => Ok(Some("rehearsed".into())),
        (None, None) => Ok(variable(world)),
    };
    Ok(options.passphrase.get_or_init(|| given).clone())
}

/// Like [`given`], to open a backup. A wrong passphrase does no harm there, so the variable may
/// replace a configured file that is missing. Also returns a phrase that says where it was found.
pub(super) async fn known(
    world: &mut World,
    settings: &config::Backup,
    options: &BackupOptions,
) -> Result<Result<Option<(SecretString, String)>, String>, CliError> {
    let file = options.passphrase_file.as_deref();
    let file = file.or(configured(world, settings, options));
    let place = within(file.unwrap_or(Path::new(VARIABLE)));
    Ok(match given(world, settings, options).await? {
        Ok(given) => Ok(given.map(|given| (given, place))),
        Err(why) => variable(world)
            .map(|given| Some((given, within(Path::new(VARIABLE)))))
            .ok_or(why),
    })
}

/// Returns the configured file, unless the flag overrides it. A rehearsal does not use it.
fn configured<'s>(
    world: &World,
    settings: &'s config::Backup,
    options: &BackupOptions,
) -> Option<&'s Path> {
    let is_used = options.passphrase_file.is_none() && world.policy.stores_results;
    settings.passphrase_file.as_deref().filter(|_| is_used)
}

fn within(path: &Path) -> String {
    format!("in `{}`", path.display())
}

/// Returns the variable with its line end, which backups of earlier versions may need.
fn variable(world: &mut World) -> Option<SecretString> {
    let text = SecretString::from(world.var(VARIABLE)?);
    if text.expose_secret().trim_matches(['\r', '\n']).is_empty() {
        world.warn(
            CheckId::BackupPassphrase,
            format!("`{VARIABLE}` is empty, and is ignored"),
            Some("set it: without a passphrase, a new backup gets a generated key"),
        );
        return None;
    }
    Some(text)
}

async fn read(world: &mut World, path: &Path) -> Result<SecretString, CliError> {
    let shown = path.display();
    let text = reading::text(world, "the passphrase in", path, MAX_PASSPHRASE_LEN).await?;
    let Some(line) = passphrase_in(&text) else {
        return Err(CliError::Usage(format!(
            "`{shown}` must contain only the passphrase, on one line"
        )));
    };
    if line.trim() != line {
        let message = format!(
            "the passphrase in `{shown}` begins or ends with a space, which counts as part of it"
        );
        world.warn(CheckId::BackupPassphrase, message, None);
    }
    Ok(SecretString::from(line))
}

/// Asks twice for the passphrase of a new backup, because a typo would lock it for good.
pub(super) async fn ask_for_new(world: &mut World) -> Result<Option<SecretString>, CliError> {
    let question = "Passphrase for the backup (empty: use a generated key): ";
    let Some(first) = ask(world, question).await? else {
        return Ok(None);
    };
    match ask(world, "Repeat the passphrase: ").await? {
        Some(second) if second.expose_secret() == first.expose_secret() => Ok(Some(first)),
        _ => Err(CliError::Prepare(
            "the two passphrases differ, so no backup was made".to_owned(),
        )),
    }
}

/// Asks on the terminal. Returns `None` if there is none, or if the answer is empty.
async fn ask(world: &mut World, question: &'static str) -> Result<Option<SecretString>, CliError> {
    let ask = Arc::clone(&world.ask);
    let answer = interruptible(world, move || ask.secret(question)).await?;
    let answer = answer.map_err(|source| CliError::Local {
        what: "cannot ask for the passphrase".to_owned(),
        source,
    })?;
    Ok(answer.filter(|text| !text.expose_secret().is_empty()))
}

/// Returns the passphrase, and a phrase that says where it was found.
pub(super) async fn find(
    world: &mut World,
    backup: &Path,
    settings: &config::Backup,
    options: &BackupOptions,
) -> Result<(SecretString, String), CliError> {
    let known = known(world, settings, options).await?;
    // A given passphrase does not apply to a backup that was made with a generated key.
    let is_other = |(given, _): &(SecretString, String)| {
        options.passphrase_file.is_none() && !backups::is_unlocked(backup, given)
    };
    if known.iter().flatten().all(is_other)
        && let Some((key, file)) =
            backups::find_key(backup, &state::backup_keys(world.home.as_deref()))
    {
        return Ok((key, within(&file)));
    }
    let why = match known {
        Ok(Some(found)) => return Ok(found),
        Ok(None) => String::new(),
        Err(why) => format!(" ({why})"),
    };
    // Its error says more than a prompt.
    let beside = backups::key_file(backup);
    if beside.exists() {
        return Ok((read(world, &beside).await?, within(&beside)));
    }
    match ask(world, "Passphrase of the backup: ").await? {
        Some(answer) => Ok((answer, "that you entered".to_owned())),
        None => Err(CliError::Usage(format!(
            "the backup `{}` needs its passphrase or its key{why}: pass `--passphrase-file`, or set `{}`",
            backup.display(),
            VARIABLE
        ))),
    }
}
