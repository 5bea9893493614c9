//! `launchpad status`: shows whether the cluster is healthy. It is not a run: it has no phases and
//! writes no log, so a monitor can call it every minute.

mod alert;
mod screen;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use config::Reads;
use product::run::{Clock, Run, RunInputs};
use product::status::{Status, survey};
use report::Style;
use tokio::time::Instant;

use crate::error::CliError;
use crate::hosts::reach::Hosts;
use crate::hosts::writer::Writer;
use crate::input::configuration;
use crate::options::{
    BackupOptions, ClusterOptions, Common, NotifyOptions, OutputFormat, check_id, nonzero_duration,
    validate_skips,
};
use crate::run::session;
use crate::signals::next_signal;
use crate::world::World;
use crate::{backups, output};

#[derive(Debug, Clone, Args)]
pub(crate) struct StatusArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Show all problems, even if they do not fit on one screen
    #[arg(long)]
    pub(crate) all: bool,
    /// Show all problems, and why something is unknown
    #[arg(long, short = 'v')]
    pub(crate) verbose: bool,
    /// Directory of the backups
    /// [default: `spec.backup.directory`, or ~/.mirantis-launchpad/cluster/NAME/backups]
    #[arg(long, value_name = "DIR")]
    pub(crate) backup_dir: Option<PathBuf>,
    /// Time limit for the whole command [default: 15s, and up to 100s more to repeat a failed test of the network]
    #[arg(long, value_name = "TIME", value_parser = nonzero_duration)]
    pub(crate) timeout: Option<Duration>,
    /// Exit with 1 on a warning, too, such as a service that lacks some replicas
    #[arg(long)]
    pub(crate) fail_on_warning: bool,
    /// Turn the errors of this check into warnings, and exempt it from `--fail-on-warning`
    /// (repeatable or comma-separated)
    #[arg(long, value_name = "ID", value_delimiter = ',', value_parser = check_id)]
    pub(crate) skip_check: Vec<String>,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &StatusArguments) -> Result<u8, CliError> {
    let started = Instant::now();
    validate_skips(&arguments.skip_check, arguments.fail_on_warning)?;
    let (common, cluster) = (&arguments.common, &arguments.cluster);
    let config = configuration::load(world, cluster, Reads::Cluster).await?;
    let writer = Writer::new(world);
    let hosts = Hosts::prepare_all(world, common, cluster, &config, &writer).await?;
    let connecting = match session::is_debug(world, common) {
        true => hosts.read_only(),
        false => hosts.silent().read_only(),
    };
    let redactor = connecting.redactor.clone();
    let options = BackupOptions {
        backup_dir: arguments.backup_dir.clone(),
        ..BackupOptions::default()
    };
    let inputs = RunInputs {
        stored_backups: backups::list(world, &config, &options).into(),
        searched: Some(backups::searched(world, &config, &options)),
        skipped_checks: Some(arguments.skip_check.iter().cloned().collect()),
        ..RunInputs::default()
    };
    let now = Arc::clone(&world.now);
    let clock = Clock(Arc::new(move || now().as_duration().as_secs_f64()));
    let run = Run::new(config, (world.run_id)(), inputs, clock);
    let survey = tokio::select! {
        survey = survey(Arc::new(run), connecting, arguments.timeout) => survey,
        Some(signal) = next_signal(&mut world.signals) => return Err(CliError::Interrupted(signal)),
    };
    writer.flush().await;
    let now = (world.now)().as_second();
    let mut status = Status::of(&survey, now);
    for problem in &mut status.problems {
        problem.message = redactor.apply(&problem.message).into_owned();
    }
    for unknown in &mut status.unknown {
        unknown.cause = redactor.apply(&unknown.cause).into_owned();
    }
    // `status` has no log file that could hold the causes.
    let is_verbose = arguments.verbose || session::is_debug(world, common);
    let style = world.style(&world.stdout);
    let services_down = survey.services_down();
    let verdict = screen::verdict(&status, services_down, style);
    let is_silent = world.is_quiet && alert::failing(&status, arguments).is_empty();
    world.print(&match arguments.output {
        OutputFormat::Table if is_silent => String::new(),
        OutputFormat::Table if is_verbose => screen::verbose(&status, verdict, now, style),
        // A mail has no next screen.
        OutputFormat::Table if arguments.all || world.is_quiet => {
            screen::text(&status, verdict, now, usize::MAX, style)
        }
        OutputFormat::Table => screen::text(&status, verdict, now, screen::ROWS, style),
        // The status contains only strings and numbers, so serialization cannot fail.
        OutputFormat::Json => output::pretty(&serde_json::to_value(&status).unwrap_or_default()),
    })?;
    let verdict = screen::verdict(&status, services_down, Style::Plain);
    Ok(alert::conclude(world, &status, verdict, arguments, started.elapsed()).await)
}
