//! `launchpad reset`: dissolves the cluster, and removes MKE and MCR from all configured hosts.

use clap::Args;
use config::Reads;
use phase::{Ending, Mode};
use product::commands::reset::{kept, reset};
use product::commands::supported::Purpose;

use crate::error::CliError;
use crate::input::configuration;
use crate::options::{
    ClusterOptions, Common, NotifyOptions, PlanPrinting, RunLimits, RunOptions, on,
};
use crate::run::consent::ConfirmPolicy;
use crate::run::finished::Finished;
use crate::run::outcome;
use crate::run::session::{self, Request};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct ResetArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Skip confirmation
    #[arg(long, short = 'f', visible_alias = "yes", visible_short_alias = 'y', num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force: Option<bool>,
    /// Show the plan without removing anything; exit with 3 if removals are pending
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) limits: RunLimits,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &ResetArguments) -> Result<u8, CliError> {
    let config = configuration::load(world, &arguments.cluster, Reads::Removal).await?;
    configuration::refuse_unsupported(&config, Purpose::Removal)?;
    let asks = !arguments.dry_run && !on(arguments.force);
    if asks && !world.ask.is_possible() {
        return Err(CliError::Usage(
            "reset destroys the cluster, and stdin is not a terminal: pass `--force` to confirm"
                .to_owned(),
        ));
    }
    let options = RunOptions::from(arguments.limits.clone());
    let request = Request {
        run: Some(&options),
        mode: if arguments.dry_run {
            Mode::Plan
        } else {
            Mode::Run
        },
        clean_up: true,
        purpose: Some(Purpose::Removal),
        confirm_policy: asks.then_some(ConfirmPolicy::Reset),
        notify: arguments.notify.notify.as_deref(),
        ..Request::observing("reset", &arguments.common, &arguments.cluster)
    };
    let stack = config.stack();
    let phases = |connecting| reset(stack, connecting);
    let finished = session::run(world, &request, config, phases).await?;
    match finished.report.ending {
        Ending::Planned => outcome::print_plan(world, &finished, &arguments.print)?,
        Ending::Done | Ending::Partial => print_leftovers(world, &finished),
        Ending::Failed | Ending::Interrupted | Ending::Panicked => {}
    }
    outcome::conclude(world, &finished, &arguments.print)
}

/// Prints the hosts that were not reset, and the items that a reset intentionally keeps.
fn print_leftovers(world: &mut World, finished: &Finished) {
    let report = &finished.report;
    let excluded: Vec<&str> = report
        .excluded
        .iter()
        .map(|(host, _)| finished.run.name(*host))
        .collect();
    if !excluded.is_empty() {
        world.say(&format!(
            "Not reset: {}. Run the same command again when every host can be reached",
            report::phrases::name_hosts(&excluded)
        ));
    }
    if let Some(kept) = kept(&report.hosts) {
        world.inform(&format!("Not removed: {kept}"));
    }
}
