//! `launchpad apply`: brings the cluster in line with the configuration.

use config::{Config, Reads, Suggest};
use phase::{Effect, Ending, Mode};
use product::commands::apply::apply;
use product::commands::supported::Purpose;
use product::run::{ApplyJob, Job, RunInputs};

use crate::arguments::{ApplyArguments, ChangeOptions, on};
use crate::backups::{Prompt, prepare, record_rename};
use crate::commands::bundle;
use crate::configuration;
use crate::consent::ConfirmPolicy;
use crate::error::CliError;
use crate::hosts::selection;
use crate::outcome;
use crate::output;
use crate::reviewed::Reviewed;
use crate::session::{self, Request};
use crate::world::World;

pub(crate) async fn run(world: &mut World, arguments: &ApplyArguments) -> Result<u8, CliError> {
    configuration::read_compatibility(world, &arguments.releases).await?;
    let config = configuration::load(world, &arguments.cluster, Reads::Everything).await?;
    let backups = match arguments.change.no_backup {
        true => None,
        false => Some(prepare(world, &config, &arguments.backup, Prompt::Never).await?),
    };
    let (reviewed, change) = match arguments.plan.as_deref() {
        Some(path) => Some(Reviewed::read_for(world, path, &config, arguments).await?),
        None => None,
    }
    .unzip();
    let inputs = inputs(world, &config, change.as_ref().unwrap_or(&arguments.change)).await?;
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
            plan_predates_risks: reviewed.as_ref().is_some_and(|saved| !saved.lists_risks),
            ..inputs
        },
        reviewed,
        notify: arguments.notify.notify.as_deref(),
        backups: backups.as_ref(),
        ..Request::observing("apply", &arguments.common, &arguments.cluster)
    };
    let phases = |connecting| apply(connecting, backups.clone());
    let finished = session::run(world, &request, config, phases).await?;
    match finished.report.ending {
        Ending::Planned => output::print_plan(world, &finished, &arguments.print)?,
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
            world.inform(&format!("  MKE: {}", config.mke_url()));
            if let Some(url) = config.msr_url() {
                world.inform(&format!("  MSR: {url}"));
            }
            // Only a new installation needs the hint about client access.
            if finished.report.plan.has(Effect::InstallsMke) && world.policy.suggests_commands {
                let next = config.command_line(Suggest::MergeClientConfig);
                world.inform(&format!("  next: {next}"));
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
