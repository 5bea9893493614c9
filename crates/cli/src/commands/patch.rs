//! `launchpad patch`: installs the updates of the operating system, a few hosts at a time.

use clap::Args;
use config::Reads;
use phase::{Ending, HostId, Mode};
use product::commands::patch::patch;
use product::maintenance::patch::{findings, results};
use product::run::{Job, PatchJob, RunInputs};

use crate::error::{self, CliError};
use crate::hosts::selection;
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, NotifyOptions, PlanPrinting, RunOptions};
use crate::run::session::{self, Request};
use crate::run::{consent, outcome};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct PatchArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Select hosts by name, address, role, pattern or label (`w1`, `worker`, `w*`, `zone=a`); `!`
    /// excludes [default: all]
    #[arg(
        long,
        short = 't',
        visible_alias = "target",
        value_name = "HOSTS",
        value_delimiter = ','
    )]
    pub(crate) only: Vec<String>,
    /// Also install a new major version of an engine that does not come from a channel
    #[arg(long)]
    pub(crate) upgrade_engine: bool,
    /// Skip confirmation; required without a terminal
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show the plan without changing anything; exit with 3 if there is something to do
    #[arg(long)]
    pub(crate) dry_run: bool,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &PatchArguments) -> Result<u8, CliError> {
    let config = configuration::load(world, &arguments.cluster, Reads::WithoutFiles).await?;
    if arguments.upgrade_engine && config.mcr.channel().is_some() {
        let message = "`--upgrade-engine` does not apply to engines from a channel";
        let hint = "to upgrade them, change `spec.mcr.channel`, and apply the configuration";
        return Err(CliError::Usage(message.to_owned()).hint(hint));
    }
    let only = selection::chosen(&config, &arguments.only)?;
    let asks = !arguments.dry_run && !arguments.yes;
    // A host that is not selected need not answer. It then counts as down.
    let all = (0..config.hosts.len()).map(HostId);
    let optional = all.filter(|id| only.as_ref().is_some_and(|only| !only.contains(id)));
    let job = PatchJob::new(
        arguments.upgrade_engine,
        world.owner.clone(),
        world.boot_id.clone(),
    );
    let request = Request {
        run: Some(&arguments.run),
        mode: if arguments.dry_run {
            Mode::Plan
        } else {
            Mode::Run
        },
        clean_up: true,
        confirm_policy: consent::required(world, asks, "patch may reboot hosts")?,
        notify: arguments.notify.notify.as_deref(),
        inputs: RunInputs {
            optional: optional.collect(),
            only: only.clone(),
            job: Job::Patch(job),
            ..RunInputs::default()
        },
        ..Request::observing("patch", &arguments.common, &arguments.cluster)
    };
    let stack = config.stack();
    let phases = |connecting| patch(stack, connecting);
    let finished = session::run(world, &request, config, phases).await?;
    if finished.report.ending == Ending::Planned {
        outcome::print_plan(world, &finished, &arguments.print)?;
    }
    for line in results::summary(&finished.run) {
        world.inform(&line);
    }
    let status = outcome::conclude(world, &finished, &arguments.print)?;
    // The plan has no steps for that host, but it is not up to date. A real run fails.
    if status == error::DONE && findings::left_out(&finished.run).is_some() {
        return Ok(error::PENDING);
    }
    Ok(status)
}
