//! `launchpad reset`: removes MKE and MCR from all hosts of the configuration.

use std::sync::Arc;

use config::{Config, Reads};
use phase::{Ending, Mode};
use product::mke::reset::{kept, reset};
use product::mke::supported::Purpose;

use crate::arguments::{ResetArguments, on};
use crate::configuration;
use crate::error::CliError;
use crate::output;
use crate::session::{self, Finished, Request};
use crate::signals::interruptible;
use crate::world::World;

pub(crate) async fn run(world: &mut World, arguments: &ResetArguments) -> Result<u8, CliError> {
    let config = configuration::load(world, &arguments.cluster, Reads::Removal).await?;
    configuration::refuse_unsupported(&config, Purpose::Removal)?;
    if !arguments.dry_run && !on(arguments.force) {
        confirm(world, &config).await?;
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
        notify: arguments.notify.notify.as_deref(),
        ..Request::observing("reset", &arguments.common, &arguments.cluster)
    };
    let finished = session::run(world, &request, config, reset).await?;
    match finished.report.ending {
        Ending::Planned => output::print_plan(world, &finished, &arguments.print)?,
        Ending::Done | Ending::Partial => tell_rest(world, &finished),
        Ending::Failed | Ending::Interrupted | Ending::Panicked => {}
    }
    Ok(session::status(&finished.report))
}

/// Says what is on hosts still: where the reset did not come to, and what it leaves on purpose.
fn tell_rest(world: &mut World, finished: &Finished) {
    let report = &finished.report;
    let excluded: Vec<&str> = report
        .excluded
        .iter()
        .map(|(host, _)| finished.shared.name(*host))
        .collect();
    if !excluded.is_empty() {
        world.say(&format!(
            "Not reset: {}. Run the same command again when every host can be reached",
            report::phrases::name_hosts(&excluded)
        ));
    }
    if let Some(kept) = kept(&report.hosts) {
        world.say(&format!("Not removed: {kept}"));
    }
}

/// Asks whether the cluster may be destroyed; without anybody to ask, `--force` is needed.
async fn confirm(world: &mut World, config: &Config) -> Result<(), CliError> {
    let data = if config.mcr.prune {
        "the engine's data included"
    } else {
        "except the engine's data"
    };
    let question = format!(
        "reset removes MKE and the container engine, {data}, from all {} hosts of cluster `{}`.\n\
         Destroy the cluster? [y/N] ",
        config.hosts.len(),
        config.name
    );
    let ask = Arc::clone(&world.ask);
    let answer = interruptible(world, move || ask.line(&question))
        .await?
        .map_err(|source| CliError::Local {
            what: "cannot ask for confirmation".to_owned(),
            source,
        })?;
    match answer.as_deref().map(str::trim) {
        None => Err(CliError::Usage(
            "reset destroys the cluster, and stdin is not a terminal: pass `--force` to confirm"
                .to_owned(),
        )),
        Some("y" | "Y" | "yes" | "Yes" | "YES") => Ok(()),
        Some(_) => Err(CliError::NotConfirmed),
    }
}
