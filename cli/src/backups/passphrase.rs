//! The sources of the passphrase of a backup.

use std::path::Path;
use std::sync::Arc;

use backups::{MAX_PASSPHRASE_LEN, passphrase_in};
use secrecy::{ExposeSecret as _, SecretString};

use crate::arguments::BackupOptions;
use crate::error::CliError;
use crate::reading;
use crate::signals::interruptible;
use crate::world::World;

/// Environment variable for the backup passphrase.
const VARIABLE: &str = "MKE_BACKUP_PASSPHRASE";

/// Returns the passphrase from `--passphrase-file` or from the environment, if any.
pub(super) async fn given(
    world: &mut World,
    options: &BackupOptions,
) -> Result<Option<SecretString>, CliError> {
    if let Some(known) = options.passphrase.get() {
        return Ok(Some(known.clone()));
    }
    if let Some(path) = &options.passphrase_file {
        let passphrase = read(world, path).await?;
        return Ok(Some(options.passphrase.get_or_init(|| passphrase).clone()));
    }
    let text = world.var(VARIABLE).filter(|text| !text.is_empty());
    Ok(text.map(SecretString::from))
}

async fn read(world: &mut World, path: &Path) -> Result<SecretString, CliError> {
    let shown = path.display();
    let text = reading::text(world, "the passphrase in", path, MAX_PASSPHRASE_LEN).await?;
    let Some(line) = passphrase_in(&text) else {
        return Err(CliError::Usage(format!(
            "`{shown}` has to hold the passphrase and nothing else, in one line"
        )));
    };
    if line.trim() != line {
        world.say(&format!(
            "warning: the passphrase in `{shown}` begins or ends with a space, which is part of it"
        ));
    }
    Ok(SecretString::from(line))
}

/// Asks on the terminal. Returns `None` if there is none, or if the answer is empty.
pub(super) async fn ask(
    world: &mut World,
    question: &'static str,
) -> Result<Option<SecretString>, CliError> {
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
    options: &BackupOptions,
) -> Result<(SecretString, String), CliError> {
    let within = |path: &Path| format!("in `{}`", path.display());
    if let Some(given) = given(world, options).await? {
        let file = options.passphrase_file.as_deref();
        return Ok((
            given,
            file.map_or_else(|| format!("in `{VARIABLE}`"), within),
        ));
    }
    let key = backups::key_file(backup);
    if key.exists() {
        return Ok((read(world, &key).await?, within(&key)));
    }
    match ask(world, "Passphrase of the backup: ").await? {
        Some(answer) => Ok((answer, "that you entered".to_owned())),
        None => Err(CliError::Usage(format!(
            "the backup `{}` needs its passphrase: pass `--passphrase-file`, or set `{}`",
            backup.display(),
            VARIABLE
        ))),
    }
}
