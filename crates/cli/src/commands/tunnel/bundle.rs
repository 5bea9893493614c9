//! Reuses the bundle that `client-config` has stored, and replaces it only if it cannot work.
//!
//! Other programs use that bundle, so it must not change its cluster. If it belongs to another
//! cluster with the same name, the tunnel keeps a separate one.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use config::{Config, Suggest};
use product::client_bundle::Download;
use product::client_bundle::origin::Origin;
use product::tunnel::{Managers, Ports, StoredBundle, Verdict};
use report::directory::bundle_directory;
use report::errors;
use report::fold::Titles;

use crate::commands::client_config;
use crate::error::{self, CliError};
use crate::options::{ClusterOptions, Common};
use crate::run::finished::exit_status;
use crate::signals::next_signal;
use crate::world::World;

/// The place of the bundle, and the settings for downloading it.
pub(super) struct Source<'a> {
    flags: (&'a Common, &'a ClusterOptions),
    config: &'a Config,
    user: String,
    directory: PathBuf,
}

/// A bundle that has been tested against the cluster.
pub(super) struct Tested {
    pub(super) bundle: StoredBundle,
    pub(super) verdict: Verdict,
    pub(super) directory: PathBuf,
}

impl<'a> Source<'a> {
    pub(super) fn new(
        world: &World,
        flags: (&'a Common, &'a ClusterOptions),
        config: &'a Config,
    ) -> Result<Self, CliError> {
        let user = client_config::credentials(config)?;
        let directory = bundle_directory(&client_config::state(world, config)?.claim()?, &user);
        Ok(Self {
            flags,
            config,
            user,
            directory,
        })
    }

    /// Returns the bundle, or the exit status of a download that has reported its failure.
    pub(super) async fn obtain(
        &self,
        world: &mut World,
        managers: &Managers,
    ) -> Result<Result<Tested, u8>, CliError> {
        let mut found = self.reuse(world, &self.directory, managers).await?;
        let separate = self.separate_directory();
        if found.is_err()
            && self.is_occupied_for(&client_config::stored_origin(&separate, &self.config.name))
        {
            found = self.reuse(world, &separate, managers).await?;
        }
        let obtained = match found {
            Ok(tested) => Ok(tested),
            Err(defect) => {
                world.inform(&format!(
                    "The client bundle {defect}. Downloading a new one."
                ));
                self.download(world, managers).await?
            }
        };
        if let Ok(tested) = &obtained {
            self.warn(world, tested);
        }
        Ok(obtained)
    }

    /// Returns a stored bundle, or its defect.
    async fn reuse(
        &self,
        world: &mut World,
        directory: &Path,
        managers: &Managers,
    ) -> Result<Result<Tested, &'static str>, CliError> {
        let now = (world.now)().as_duration().unsigned_abs();
        Ok(match self.read(directory) {
            None if directory.exists() => Err("is damaged"),
            None => Err("is missing"),
            Some(bundle) if bundle.expires <= now => Err("has expired"),
            Some(bundle) => {
                let verdict = self.test(world, &bundle, managers).await?;
                match verdict.defect {
                    Some(defect) => Err(defect),
                    None => Ok(Tested {
                        bundle,
                        verdict,
                        directory: directory.to_owned(),
                    }),
                }
            }
        })
    }

    async fn download(
        &self,
        world: &mut World,
        managers: &Managers,
    ) -> Result<Result<Tested, u8>, CliError> {
        let mut directory = self.directory.clone();
        // Report local problems before MKE creates a key.
        let mut staging = client_config::stage(world, &directory)?;
        let download = Arc::new(Download::default());
        let finished =
            client_config::fetch(world, self.flags, self.config.clone(), &download).await?;
        let status = exit_status(&finished.report);
        let (Some(new), error::DONE) = (download.bundle(), status) else {
            return Ok(Err(status));
        };
        if self.is_occupied_for(&Origin::of(new, &self.config.name)) {
            directory = self.separate_directory();
            staging = client_config::stage(world, &directory)?;
        }
        client_config::store(staging, new)?;
        let bundle = self.read(&directory).ok_or_else(|| {
            let directory = directory.display();
            CliError::Prepare(format!(
                "the new client bundle in `{directory}` is unusable"
            ))
            .hint("check that it has `ca.pem`, `cert.pem` and `key.pem`")
        })?;
        let verdict = self.test(world, &bundle, managers).await?;
        Ok(Ok(Tested {
            bundle,
            verdict,
            directory,
        }))
    }

    /// Returns whether the usual directory has the bundle of a cluster other than `origin`.
    fn is_occupied_for(&self, origin: &Origin) -> bool {
        client_config::stored_origin(&self.directory, &self.config.name).differs_from(origin)
    }

    /// No user has this directory, because `~` is encoded in their names.
    fn separate_directory(&self) -> PathBuf {
        let mut path = self.directory.clone().into_os_string();
        path.push("~tunnel");
        path.into()
    }

    fn read(&self, directory: &Path) -> Option<StoredBundle> {
        let read = |name: &str| client_config::stored_file(directory, name);
        StoredBundle::read(read, &self.config.name, &self.user)
    }

    async fn test(
        &self,
        world: &mut World,
        bundle: &StoredBundle,
        managers: &Managers,
    ) -> Result<Verdict, CliError> {
        let verdict = tokio::select! {
            verdict = bundle.test(managers, Ports::of(self.config.expect_mke())) => verdict,
            Some(signal) = next_signal(&mut world.signals) => return Err(CliError::Interrupted(signal)),
        };
        verdict.map_err(|failures| {
            world.say(errors::text(&failures, &Titles::default()).trim_end());
            CliError::Prepare("cannot reach MKE on any manager".to_owned()).hint(self.see_status())
        })
    }

    /// Warns of the problems that remain. The web interface works in spite of them.
    fn warn(&self, world: &mut World, tested: &Tested) {
        let verdict = &tested.verdict;
        if tested.directory != self.directory {
            let path = self.directory.display();
            let replace = self.config.command_line(Suggest::ClientConfig);
            world.say_with_hint(
                &format!("warning: `{path}` belongs to another cluster with the same name; using a separate client bundle"),
                &format!("give each cluster its own `metadata.name`. If the other one is gone, run `{replace}`"),
            );
        }
        if let Some(defect) = verdict.defect {
            world.say_with_hint(
                &format!("warning: the new client bundle {defect}"),
                &self.see_status(),
            );
        }
    }

    /// Warns if docker cannot use the tunnel.
    pub(super) fn warn_of_docker(&self, world: &mut World, verdict: &Verdict) {
        let Some(problem) = &verdict.docker_problem else {
            return;
        };
        // Public CAs issue no certificates for loopback, so do not ask for one.
        let hint = if verdict.mke_name.is_some() {
            let exec = self.config.command_line(Suggest::Exec {
                host: &verdict.manager,
                command: &["docker", "node", "ls"],
            });
            format!("run docker on a manager, as in `{exec}`; kubectl and helm are not affected")
        } else {
            problem.hint.clone().unwrap_or_else(|| self.see_status())
        };
        let cause = errors::one_line(problem);
        world.say_with_hint(
            &format!(
                "warning: docker will fail, because it cannot verify MKE's certificate: {cause}"
            ),
            &hint,
        );
    }

    fn see_status(&self) -> String {
        format!("see `{}`", self.config.command_line(Suggest::Status))
    }
}
