//! `launchpad apply`: brings the cluster in line with the configuration.

use config::{Reads, Suggest};
use phase::{Ending, Mode};
use product::commands::apply::{apply, apply_in_hops, installs_mke};
use product::commands::supported::Purpose;
use product::run::RunInputs;

use crate::arguments::{ApplyArguments, on};
use crate::backups::{Prompt, prepare};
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
    let backups = match arguments.no_backup {
        true => None,
        false => Some(prepare(world, &config, &arguments.backup, Prompt::Never).await?),
    };
    let reviewed = match arguments.plan.as_deref() {
        Some(path) => Some(Reviewed::read(world, path, &config, &arguments.plan_words()).await?),
        None => None,
    };
    let bundle = bundle::open(world, &config, arguments.bundle.as_deref()).await?;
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
        reviewed,
        notify: arguments.notify.notify.as_deref(),
        backups: backups.as_ref(),
        inputs: RunInputs {
            only: selection::chosen(&config, &arguments.only)?,
            forces_upgrade: on(arguments.force_upgrade),
            repairs_msr: arguments.repair_msr,
            renames: arguments.rename,
            is_multi_hop: arguments.multi_hop,
            bundle,
            ..RunInputs::default()
        },
        ..Request::observing("apply", &arguments.common, &arguments.cluster)
    };
    let phases = |connecting| match arguments.multi_hop {
        true => apply_in_hops(connecting, backups.clone()),
        false => apply(connecting, backups.clone()),
    };
    let finished = session::run(world, &request, config, phases).await?;
    match finished.report.ending {
        Ending::Planned => output::print_plan(world, &finished, &arguments.print)?,
        Ending::Done | Ending::Partial => {
            let reviewed = request.reviewed.as_ref();
            if let Some(warning) = reviewed.and_then(|saved| saved.omitted(&finished.report.plan)) {
                world.say(&warning);
            }
            let config = &finished.run.config;
            world.inform(&format!("  MKE: {}", config.mke_url()));
            if let Some(url) = config.msr_url() {
                world.inform(&format!("  MSR: {url}"));
            }
            // Only a new installation needs the hint about client access.
            if installs_mke(&finished.report.plan) && !world.is_rehearsal {
                let next = config.command_line(Suggest::MergeClientConfig);
                world.inform(&format!("  next: {next}"));
            }
        }
        Ending::Failed | Ending::Interrupted | Ending::Panicked => {}
    }
    outcome::conclude(world, &finished, &arguments.print)
}
