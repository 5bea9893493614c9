//! `launchpad patch`: installs the updates of the operating system, a few hosts at a time.

use clap::Args;
use config::Reads;
use jiff::Timestamp;
use phase::Ending;
use product::commands::patch::patch;
use product::maintenance::patch::{overview, results, verdict};
use product::run::{Job, PatchJob};
use report::Table;
use serde_json::json;

use super::rollout::RolloutOptions;
use crate::error::{self, CliError};
use crate::input::configuration;
use crate::options::OutputFormat;
use crate::output;
use crate::run::{outcome, session};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct PatchArguments {
    /// Also install a new major version of an engine that does not come from a channel
    #[arg(long)]
    pub(crate) upgrade_engine: bool,
    #[command(flatten)]
    pub(crate) options: RolloutOptions,
}

pub(crate) async fn run(world: &mut World, arguments: &PatchArguments) -> Result<u8, CliError> {
    let options = &arguments.options;
    let config = configuration::load(world, &options.cluster, Reads::WithoutFiles).await?;
    if arguments.upgrade_engine && config.mcr.channel().is_some() {
        let message = "`--upgrade-engine` does not apply to engines from a channel";
        let hint = "to upgrade them, change `spec.mcr.channel`, and apply the configuration";
        return Err(CliError::Usage(message.to_owned()).hint(hint));
    }
    let job = Job::Patch(PatchJob::new(
        arguments.upgrade_engine,
        world.owner.clone(),
        world.boot_id.clone(),
    ));
    let request = options.request(world, &config, "patch", "patch may reboot hosts", job)?;
    let stack = config.stack();
    let phases = |connecting| patch(stack, connecting);
    let finished = session::run(world, &request, config, phases).await?;
    if finished.report.ending == Ending::Planned {
        let rows = overview::rows(&finished.run);
        if options.print.output == OutputFormat::Json {
            let mut plan = report::plan::to_json(&finished.report.plan, finished.titles());
            plan["updates"] = json!(rows);
            world.print(&output::pretty(&plan))?;
            outcome::explain_plan(world, &finished);
        } else {
            if !rows.is_empty() {
                world.print(&format!("{}\n", table(&rows).to_text()))?;
            }
            outcome::print_plan(world, &finished, &options.print)?;
        }
    }
    for line in results::summary(&finished.run) {
        world.inform(&line);
    }
    let status = outcome::conclude(world, &finished, &options.print)?;
    // The plan has no steps for such a host, but it is not up to date. A real run fails.
    if status == error::DONE && !verdict::unpatched(&finished.report.hosts).is_empty() {
        return Ok(error::PENDING);
    }
    Ok(status)
}

fn table(rows: &[overview::Row]) -> Table {
    let mut table = Table::new([
        "HOST",
        "KERNEL",
        "LAST_PATCH",
        "PENDING",
        "HELD",
        "INACTIVE",
    ]);
    for row in rows {
        let last = row
            .last_patch
            .and_then(|it| Timestamp::from_second(it).ok());
        table.row([
            Some(row.host.clone()),
            Some(row.kernel.clone()),
            Some(last.map_or("never".to_owned(), |time| {
                time.strftime("%Y-%m-%d").to_string()
            })),
            Some(match row.kept_back.len() {
                0 => row.pending.to_string(),
                more => format!("{}, and {more} kept back", row.pending),
            }),
            Some(row.held.len().to_string()),
            Some(match &row.inactive[..] {
                [] => "none".to_owned(),
                reasons => reasons.join("; "),
            }),
        ]);
    }
    table
}
