//! `launchpad restore`: replaces MKE with a backup, in the same swarm or on new hosts.

use config::{Config, Reads, Suggest};
use phase::{Ending, Known};
use product::backup::store::{Backups, VerifiedBackup};
use product::commands::restore::{RestoreScope, restore};
use product::commands::supported::Purpose;

use crate::arguments::{RecoveryOptions, RestoreArguments};
use crate::backups::{self, Prompt};
use crate::commands::{bundle, recover};
use crate::configuration;
use crate::error::CliError;
use crate::outcome;
use crate::output;
use crate::session::{self, Finished, Request};
use crate::world::World;

pub(crate) async fn run(world: &mut World, arguments: &RestoreArguments) -> Result<u8, CliError> {
    let options = &arguments.options;
    let config = configuration::load(world, &options.cluster, Reads::Everything).await?;
    let mut request = recover::request(world, "restore", options)?;
    request.inputs.restores_swarm = arguments.swarm;
    request.inputs.restores_msr = arguments.msr;
    let file = backups::locate(world, &config, &options.backup, &arguments.file);
    let backup = backups::verify(world, &file, &options.backup).await?;
    let current = backups::prepare(world, &config, &options.backup, Prompt::Never).await?;
    let finished = run_verified(world, request, options, config, backup, Some(&current)).await?;
    outcome::conclude(world, &finished, &options.print)
}

/// Restores a backup. If `current` is given, first tries to back up the current MKE there.
pub(super) async fn run_verified<'a>(
    world: &mut World,
    mut request: Request<'a>,
    options: &RecoveryOptions,
    config: Config,
    backup: VerifiedBackup,
    current: Option<&'a Backups>,
) -> Result<Finished, CliError> {
    request.purpose = Some(Purpose::Install);
    request.backups = current;
    request.inputs.restores = true;
    request.inputs.bundle = bundle::open(world, &config, options.bundle.as_deref()).await?;
    let scope = match request.inputs.restores_msr {
        true => RestoreScope::WithMsr,
        false => RestoreScope::WithoutMsr,
    };
    let phases = |connecting| restore(connecting, backup.clone(), current.cloned(), scope);
    let finished = session::run(world, &request, config, phases).await?;
    match finished.report.ending {
        Ending::Planned => output::print_plan(world, &finished, &options.print)?,
        Ending::Done | Ending::Partial => print_client_bundles(world, &finished, &backup),
        Ending::Failed | Ending::Interrupted | Ending::Panicked => {}
    }
    Ok(finished)
}

/// Says which client bundles have become invalid. In another swarm, MKE gets a new cluster CA.
fn print_client_bundles(world: &mut World, finished: &Finished, backup: &VerifiedBackup) {
    let config = &finished.run.config;
    let swarm = finished.report.hosts.cluster.swarm_id.as_ref();
    let invalid = match swarm.and_then(Known::get) == backup.cluster.as_ref() {
        true => "Client bundles that were made after the backup are invalid",
        false => {
            "This is a new swarm: all client bundles of administrators are invalid, and those of other \
             users if they were made after the backup"
        }
    };
    world.inform(&format!(
        "{invalid}. `{}` downloads a new one\n  MKE: {}",
        config.command_line(Suggest::MergeClientConfig),
        config.mke_url()
    ));
}
