//! Lists and verifies the backups that `recover` may restore, while its run holds the lock.

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use backups::{Checked, find_key, is_unlocked};
use config::Config;
use product::archive::stored_backup::StoredBackup;
use product::backup::store::VerifiedBackup;
use product::commands::recover::BackupFinder;
use report::PauseHandle;
use secrecy::SecretString;
use tokio::task::spawn_blocking;

use crate::error::CliError;
use crate::options::BackupOptions;
use crate::state;
use crate::world::{Ask, World};

struct Finder {
    config: Config,
    directories: Vec<PathBuf>,
    passphrase: Option<SecretString>,
    /// Has the generated keys, of which this run may add one.
    home: Option<PathBuf>,
    ask: Arc<dyn Ask>,
    display: PauseHandle,
}

/// Returns a function that creates the finder once the display of the run exists.
pub(crate) async fn finder(
    world: &mut World,
    config: &Config,
    options: &BackupOptions,
) -> Result<impl FnOnce(PauseHandle) -> Arc<dyn BackupFinder> + use<>, CliError> {
    let directories = super::directories(world, config, options);
    let passphrase = super::passphrase::known(world, &config.backup, options).await?;
    let passphrase = passphrase.ok().flatten().map(|(passphrase, _)| passphrase);
    let ask = Arc::clone(&world.ask);
    let home = world.home.clone();
    let config = config.clone();
    Ok(|display| {
        Arc::new(Finder {
            config,
            directories,
            passphrase,
            home,
            ask,
            display,
        }) as _
    })
}

#[async_trait]
impl BackupFinder for Finder {
    fn list(&self) -> Vec<StoredBackup> {
        super::places::stored(&self.config, &self.directories)
    }

    async fn verify(&self, file: &str) -> Result<VerifiedBackup, Box<dyn Error + Send + Sync>> {
        let path = PathBuf::from(file);
        let fits = self.passphrase.iter().any(|it| is_unlocked(&path, it));
        let key = find_key(&path, &state::backup_keys(self.home.as_deref()));
        let checked = spawn_blocking(move || Checked::of(&path)).await??;
        // A backup with a generated key was not made with the given passphrase.
        let passphrase = if let (Some((key, _)), false) = (key, fits) {
            Some(key)
        } else if self.passphrase.is_some() {
            self.passphrase.clone()
        } else {
            let (ask, _paused) = (Arc::clone(&self.ask), self.display.hold().await);
            spawn_blocking(move || ask.secret("Passphrase of the backup: ")).await??
        };
        let passphrase = passphrase.ok_or("it needs its passphrase; pass `--passphrase-file`")?;
        let verified = spawn_blocking(move || checked.verify(Some(&passphrase))).await??;
        Ok(verified.ok_or("the passphrase does not decrypt it")?)
    }
}
