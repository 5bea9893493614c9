//! Prepares the rehearsal of `restore` or `recover`: backs the simulated cluster up, and loses managers.

use std::time::Duration;

use config::{Config, Role};
use fleet::Fleet;
use tempfile::TempDir;

use crate::arguments::{RehearseArguments, RehearsedCommand};
use crate::error::CliError;
use crate::simulate::{self, Setting};

/// Time for the survivors to notice that they have no leader.
const NOTICE: Duration = Duration::from_secs(60);

pub(super) struct Drill {
    /// Holds the backups of the simulated cluster, apart from those of the real one.
    backups: TempDir,
    /// The name and the address of each manager to lose. Empty for `restore`.
    lost: Vec<(String, String)>,
}

impl Drill {
    /// Returns `None` if the command needs no preparation.
    pub(super) fn of(
        arguments: &RehearseArguments,
        config: &Config,
    ) -> Result<Option<Self>, CliError> {
        let lost = match arguments.command {
            RehearsedCommand::Recover => lost_managers(&arguments.lost, config)?,
            _ if !arguments.lost.is_empty() => {
                let text = "`--lost` needs `--command recover`";
                return Err(CliError::Usage(text.to_owned()));
            }
            RehearsedCommand::Restore => Vec::new(),
            RehearsedCommand::Apply | RehearsedCommand::Roll | RehearsedCommand::Reset => {
                return Ok(None);
            }
        };
        let backups = tempfile::tempdir().map_err(local)?;
        Ok(Some(Self { backups, lost }))
    }

    /// Prepares the hosts, and returns the arguments to add to the command line `words`.
    pub(super) async fn prepare(
        &self,
        fleet: &Fleet,
        setting: Setting,
        words: &[String],
    ) -> Result<Vec<String>, CliError> {
        let directory = format!("--backup-dir={}", self.backups.path().display());
        let config = words.iter().skip_while(|word| *word != "--config").take(2);
        let mut backup = vec!["launchpad", "backup", &directory];
        backup.extend(config.map(String::as_str));
        let made = simulate::install(fleet, setting, &backup).await;
        made.map_err(|why| {
            CliError::Usage(format!("the simulated cluster cannot be backed up: {why}"))
        })?;
        let subject = match self.lost.is_empty() {
            true => self.backup_file()?,
            false => self.lose_managers(fleet).await,
        };
        Ok(vec![subject, directory, "--yes".to_owned()])
    }

    /// Returns the MKE part of the only backup: the file with the shortest name that is encrypted.
    fn backup_file(&self) -> Result<String, CliError> {
        let entries = std::fs::read_dir(self.backups.path()).map_err(local)?;
        let paths = entries.flatten().map(|entry| entry.path());
        let encrypted = paths.filter(|path| path.extension().is_some_and(|end| end == "gpg"));
        let names = encrypted.map(|path| path.display().to_string());
        let file = names.min_by_key(String::len);
        file.ok_or_else(|| local(std::io::ErrorKind::NotFound.into()))
    }

    /// Switches the managers off, and returns the `--lost` flag.
    async fn lose_managers(&self, fleet: &Fleet) -> String {
        for (_, address) in &self.lost {
            if let Some(host) = fleet.world(|world| world.host_at(address)) {
                fleet.power_off(host);
            }
        }
        tokio::time::sleep(NOTICE).await;
        let names: Vec<&str> = self.lost.iter().map(|(name, _)| name.as_str()).collect();
        format!("--lost={}", names.join(","))
    }
}

fn local(source: std::io::Error) -> CliError {
    let what = "cannot keep the backup of the simulated cluster".to_owned();
    CliError::Local { what, source }
}

fn lost_managers(named: &[String], config: &Config) -> Result<Vec<(String, String)>, CliError> {
    let hosts = config.host_names().into_iter().zip(&config.hosts);
    let managers = hosts.filter(|(_, host)| host.role == Role::Manager);
    let managers: Vec<_> = managers
        .map(|(name, host)| (name, host.address().to_owned()))
        .collect();
    if managers.len() < 2 {
        return Err(
            CliError::Usage("a cluster with one manager has no survivor".to_owned())
                .hint("rehearse `--command restore`"),
        );
    }
    if named.is_empty() {
        return Ok(managers[1..].to_vec());
    }
    let find = |wanted: &String| {
        let mut all = managers.iter();
        let found = all.find(|(name, address)| name == wanted || address == wanted);
        let unknown = || format!("`{wanted}` in `--lost` is not a manager of the configuration");
        found.cloned().ok_or_else(|| CliError::Usage(unknown()))
    };
    named.iter().map(find).collect()
}
