//! `launchpad reset`: removes MKE and MCR from all configured hosts.

use config::Reads;
use phase::{Ending, Mode};
use product::commands::reset::{kept, reset};
use product::commands::supported::Purpose;

use crate::arguments::{ResetArguments, on};
use crate::configuration;
use crate::consent::ConfirmPolicy;
use crate::error::CliError;
use crate::outcome;
use crate::output;
use crate::session::{self, Finished, Request};
use crate::world::World;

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
    let request = Request {
        run: Some(&arguments.run),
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
    let finished = session::run(world, &request, config, reset).await?;
    match finished.report.ending {
        Ending::Planned => output::print_plan(world, &finished, &arguments.print)?,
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
