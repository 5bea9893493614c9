//! `launchpad apply`: brings the cluster in line with the configuration.

use std::path::PathBuf;

use clap::Args;
use config::Stack;
use config::{Config, Reads, Suggest};
use phase::{Effect, Ending, Mode};
use product::commands::apply::apply;
use product::commands::supported::Purpose;
use product::run::{ApplyJob, Job, RunInputs};

use crate::backups::{Prompt, prepare, record_rename, unlocked};
use crate::commands::bundle;
use crate::commands::client_config::missing_login;
use crate::error::CliError;
use crate::hosts::selection;
use crate::input::configuration;
use crate::options::{
    BackupOptions, ChangeOptions, ClusterOptions, Common, NotifyOptions, PlanPrinting,
    ReleaseOptions, RunOptions, on,
};
use crate::run::consent::ConfirmPolicy;
use crate::run::outcome;
use crate::run::reviewed::Reviewed;
use crate::run::session::{self, Request};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct ApplyArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Skip confirmation for restarts, upgrades and removals
    #[arg(long, short = 'y')]
    pub(crate) yes: bool,
    /// Show the plan without applying it; exit with 3 if changes are pending
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Apply a plan saved by `plan --out`; fail if other steps would run
    #[arg(long, value_name = "FILE", conflicts_with = "dry_run")]
    pub(crate) plan: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) releases: ReleaseOptions,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) notify: NotifyOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
    /// Accepted for older scripts; has no effect
    #[arg(long, short = 'f', hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) force: Option<bool>,
    /// Keep the resources created by a failed phase
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_cleanup: Option<bool>,
    /// Accepted for older scripts; there is no logo
    #[arg(long, hide = true, num_args = 0..=1, require_equals = true,
        default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    pub(crate) disable_logo: Option<bool>,
}

pub(crate) async fn run(world: &mut World, arguments: &ApplyArguments) -> Result<u8, CliError> {
    configuration::read_compatibility(world, &arguments.releases).await?;
    let config = configuration::load(world, &arguments.cluster, Reads::Everything).await?;
    let backups = match arguments.change.no_backup {
        true => None,
        false => Some(prepare(world, &config, &arguments.backup, Prompt::Never).await?),
    };
    let options = (&arguments.change, &arguments.run);
    let (reviewed, change) = match arguments.plan.as_deref() {
        Some(path) => Some(Reviewed::read_for(world, path, &config, options).await?),
        None => None,
    }
    .unzip();
    let inputs = inputs(world, &config, change.as_ref().unwrap_or(&arguments.change)).await?;
    let unlocked_backups = unlocked(world, (&config, &arguments.backup), backups.as_ref()).await?;
    let request = Request {
        run: Some(&arguments.run),
        mode: if arguments.dry_run {
            Mode::Plan
        } else {
            Mode::Run
        },
        clean_up: !on(arguments.disable_cleanup),
        purpose: Some(Purpose::Install),
        confirm_policy: (!arguments.yes).then_some(ConfirmPolicy::Apply),
        inputs: RunInputs {
            unlocked_backups,
            ..inputs
        },
        reviewed,
        notify: arguments.notify.notify.as_deref(),
        backups: backups.as_ref(),
        ..Request::observing("apply", &arguments.common, &arguments.cluster)
    };
    let stack = config.stack();
    let phases = |connecting| apply(stack, connecting, backups.clone());
    let finished = session::run(world, &request, config, phases).await?;
    match finished.report.ending {
        Ending::Planned => outcome::print_plan(world, &finished, &arguments.print)?,
        Ending::Done | Ending::Partial => {
            let reviewed = request.reviewed.as_ref();
            if let Some(warning) = reviewed.and_then(|saved| saved.omitted(&finished.report.plan)) {
                let hint = "check that the configuration and the flags match the plan";
                world.say_with_hint(&warning, hint);
            }
            if finished.run.apply_options().renames && world.policy.stores_results {
                record_rename(world, &finished.report.hosts, &arguments.backup);
            }
            let config = &finished.run.config;
            if let Some(url) = config.mke_url() {
                world.inform(&format!("  MKE: {url}"));
            }
            if let Some(url) = config.msr_url() {
                world.inform(&format!("  MSR: {url}"));
            }
            // Only a new installation needs the hint about client access.
            if finished.report.plan.has(Effect::InstallsMke) && world.policy.suggests_commands {
                let next = config.command_line(Suggest::MergeClientConfig);
                match missing_login(config) {
                    Some(first) => world.inform(&format!("  next: {first}\n  then: {next}")),
                    None => world.inform(&format!("  next: {next}")),
                }
                if let Some(hint) = finished.tunnel_hint().await {
                    world.inform(&format!("  {hint}"));
                }
            }
        }
        Ending::Failed | Ending::Interrupted | Ending::Panicked => {}
    }
    outcome::conclude(world, &finished, &arguments.print)
}

pub(super) async fn inputs(
    world: &mut World,
    config: &Config,
    options: &ChangeOptions,
) -> Result<RunInputs, CliError> {
    let upgrades = "`patch` upgrades engines with the operating system (see docs/patching.md)";
    let flags = [
        (
            on(options.force_upgrade),
            Stack::Mcr,
            "--force-upgrade",
            upgrades,
        ),
        (
            options.multi_hop,
            Stack::Mke,
            "--multi-hop",
            "omit it: engines need no intermediate upgrades",
        ),
        (options.repair_msr, Stack::Mke, "--repair-msr", "omit it"),
    ];
    for (is_given, needs, flag, instead) in flags {
        if is_given {
            configuration::require(config, needs, flag, instead)?;
        }
    }
    Ok(RunInputs {
        bundle: bundle::open(world, config, options.bundle.as_deref()).await?,
        only: selection::chosen(config, &options.only)?,
        job: Job::Apply(ApplyJob {
            forces_upgrade: on(options.force_upgrade),
            repairs_msr: options.repair_msr,
            changes_roles: options.change_roles,
            renames: options.rename,
            is_multi_hop: options.multi_hop,
            requires_health: false,
        }),
        ..RunInputs::default()
    })
}
