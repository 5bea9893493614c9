//! `launchpad recover`: recovers a swarm that has lost its manager quorum.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use config::Stack;
use config::{Config, Reads, Suggest};
use phase::{Effect, Ending};
use product::archive::stored_backup::Part;
use product::backup::store::VerifiedBackup;
use product::commands::recover::{Sources, recover};
use product::run::Job;
use product::run::lost::{has_rejoined, optional_hosts};

use crate::backups::{self, Prompt};
use crate::commands::bundle;
use crate::commands::restore::{self, RecoveryOptions};
use crate::error::{self, CliError};
use crate::input::configuration;
use crate::options::SourceOptions;
use crate::run::{outcome, session};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct RecoverArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Managers that are lost for good: node names or addresses, separated by commas
    #[arg(long, required = true, value_delimiter = ',', value_name = "NODES",
        value_parser = clap::builder::NonEmptyStringValueParser::new())]
    pub(crate) lost: Vec<String>,
    /// Backup to restore if MKE stays unhealthy
    /// [default: a new backup of the survivor, or the newest]
    #[arg(long = "backup", value_name = "FILE")]
    pub(crate) file: Option<PathBuf>,
    /// Restore MKE even if its current data cannot be backed up
    #[arg(long)]
    pub(crate) no_backup: bool,
    #[command(flatten)]
    pub(crate) source: SourceOptions,
    #[command(flatten)]
    pub(crate) options: RecoveryOptions,
}

pub(crate) async fn run(world: &mut World, arguments: &RecoverArguments) -> Result<u8, CliError> {
    let options = &arguments.options;
    let config = configuration::load(world, &options.cluster, Reads::WithoutFiles).await?;
    let mut request = restore::request(world, "recover", options)?;
    let lost: BTreeSet<String> = arguments.lost.iter().cloned().collect();
    request.inputs.optional = optional_hosts(&config, &lost);
    request.inputs.job = Job::Recover { lost };
    request.inputs.bundle = bundle::open(world, &config, options.bundle.as_deref()).await?;
    let chosen = chosen_backup(world, &config, arguments).await?;
    let store = backups::prepare(world, &config, &options.backup, Prompt::Never).await?;
    request.backups = Some(&store);
    let finder = backups::finder(world, &config, &options.backup).await?;
    let stack = config.stack();
    let phases = |connecting, display| {
        let sources = Sources {
            chosen,
            allows_foreign: arguments.source.allow_foreign,
            skips_backup: arguments.no_backup,
            finder: finder(display),
        };
        recover(stack, connecting, store.clone(), sources)
    };
    let finished = session::run_with_prompts(world, &request, config, phases).await?;
    let (hosts, config) = (&finished.report.hosts, &finished.run.config);
    match finished.report.ending {
        Ending::Planned => {
            outcome::print_plan(world, &finished, &options.print)?;
            if hosts.cluster.situation.needs_restore() {
                world.say(
                    "The swarm is recovered, but MKE is not. Without `--dry-run`, the MKE \
                     restore is planned next",
                );
                return Ok(error::PENDING);
            }
        }
        Ending::Done => {
            let mut plans = finished
                .report
                .earlier_plans
                .iter()
                .chain([&finished.report.plan]);
            if plans.any(|plan| plan.has(Effect::RestoresMke)) {
                restore::print_client_bundles(world, &hosts.run.config, restore::Swarm::Same);
            } else if arguments.file.is_some() {
                world.inform("MKE needs no restore, so `--backup` was not used");
            }
            let replace = match has_rejoined(hosts, &arguments.lost) {
                true => "",
                false => "replace the lost managers in `spec.hosts`, and ",
            };
            let next = format!(
                "  next: {replace}run `{}`",
                config.command_line(Suggest::Apply)
            );
            world.inform(&next);
        }
        _ => {}
    }
    outcome::conclude(world, &finished, &options.print)
}

/// Opens the file of `--backup`, so that a bad one is refused before any change.
async fn chosen_backup(
    world: &mut World,
    config: &Config,
    arguments: &RecoverArguments,
) -> Result<Option<VerifiedBackup>, CliError> {
    let Some(file) = &arguments.file else {
        return Ok(None);
    };
    configuration::require(
        config,
        Stack::Mke,
        "--backup",
        "omit it: a surviving manager has the whole swarm",
    )?;
    let (place, source) = ((config, &arguments.options.backup), &arguments.source);
    let backup = backups::open_source(world, place, file, (source, &[Part::Mke])).await?;
    if backup.version.is_none() {
        let message = "the MKE release of the backup is unknown".to_owned();
        return Err(CliError::Usage(message).hint("specify it with `--mke-version`"));
    }
    Ok(Some(backup))
}
