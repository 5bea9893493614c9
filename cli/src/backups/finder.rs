//! Finds and verifies the backup that `recover` restores, while its run holds the lock.

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;

use async_trait::async_trait;
use backups::{Checked, MAX_PASSPHRASE_LEN, key_file, passphrase_in};
use config::Config;
use phase::Context;
use phase::failure::chain;
use product::backup::store::VerifiedBackup;
use product::commands::recover::BackupFinder;
use product::run::MkeDomain;
use report::PauseHandle;
use secrecy::SecretString;
use tokio::task::spawn_blocking;

use crate::arguments::BackupOptions;
use crate::error::CliError;
use crate::world::{Ask, World};

struct Finder {
    directory: PathBuf,
    passphrase: Option<SecretString>,
    ask: Arc<dyn Ask>,
    display: PauseHandle,
}

/// Returns a function that creates the finder once the display of the run exists.
pub(crate) async fn finder(
    world: &mut World,
    config: &Config,
    options: &BackupOptions,
) -> Result<impl FnOnce(PauseHandle) -> Arc<dyn BackupFinder> + use<>, CliError> {
    let directory = super::directory(world, config, options);
    let passphrase = super::passphrase::given(world, options).await?;
    let ask = Arc::clone(&world.ask);
    Ok(|display| {
        Arc::new(Finder {
            directory,
            passphrase,
            ask,
            display,
        }) as _
    })
}

#[async_trait]
impl BackupFinder for Finder {
    async fn find(
        &self,
        cx: &Context<MkeDomain>,
        swarm: &str,
        preferred: Option<&str>,
    ) -> Option<VerifiedBackup> {
        let config = &cx.run.config;
        let mut all = backups::list(&self.directory, &config.name);
        all.retain(|one| one.cluster == swarm && one.version == config.mke.version.as_str());
        all.sort_by_key(|one| !preferred.is_some_and(|file| one.path.ends_with(file)));
        for listed in all {
            match self.verify(listed.path.clone()).await {
                Ok(backup) => return Some(backup),
                Err(error) => {
                    let (file, cause) = (listed.path.display(), chain(&*error));
                    cx.warn(None, format!("skipping the backup `{file}`: {cause}"), None);
                }
            }
        }
        None
    }
}

impl Finder {
    async fn verify(&self, path: PathBuf) -> Result<VerifiedBackup, Box<dyn Error + Send + Sync>> {
        let key = key_file(&path);
        let checked = spawn_blocking(|| Checked::of(path)).await??;
        let passphrase = if self.passphrase.is_some() {
            self.passphrase.clone()
        } else if key.is_file() {
            passphrase_in(&textfile::read(&key, MAX_PASSPHRASE_LEN)?).map(SecretString::from)
        } else {
            let (ask, _paused) = (Arc::clone(&self.ask), self.display.hold().await);
            spawn_blocking(move || ask.secret("Passphrase of the backup: ")).await??
        };
        let passphrase = passphrase.ok_or("it needs its passphrase; pass `--passphrase-file`")?;
        let verified = spawn_blocking(|| checked.verify(passphrase)).await??;
        Ok(verified.ok_or("the passphrase does not open it")?)
    }
}
