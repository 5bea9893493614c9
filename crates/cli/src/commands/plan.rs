//! `launchpad plan`: shows what `apply` would change, without changing anything.

use std::path::{Path, PathBuf};

use clap::Args;
use config::Stack;
use config::{NoPath, Reads, Version};
use phase::{Ending, Mode};
use product::commands::apply::apply;
use product::commands::describe::describe;
use product::commands::supported::Purpose;
use product::discovery::snapshot::Snapshot;
use product::mke::hops::{HopRow, hops};
use report::Table;
use serde::Serialize;

use crate::backups::{Prompt, prepare, unlocked};
use crate::commands::apply::inputs;
use crate::error::{self, CliError};
use crate::input::configuration;
use crate::options::{
    BackupOptions, ChangeOptions, ClusterOptions, Common, OutputFormat, PlanPrinting,
    ReleaseOptions, RunOptions,
};
use crate::output;
use crate::output::destination::{self, Destination};
use crate::run::finished::exit_status;
use crate::run::outcome;
use crate::run::reviewed::Reviewed;
use crate::run::session::{self, Request};
use crate::world::World;

#[derive(Debug, Clone, Args)]
pub(crate) struct PlanArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Save the plan to a file for `apply --plan`
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Print a plan saved by `--out`, without connecting to any host
    #[arg(long, value_name = "FILE", conflicts_with_all = ["out", "facts", "upgrade_path", "ChangeOptions", "drain_timeout", "force_drain", "ignore_workload", "RunLimits"])]
    pub(crate) show: Option<PathBuf>,
    /// Save host facts, without secrets, for `rehearse --from`
    #[arg(long, value_name = "FILE")]
    pub(crate) facts: Option<PathBuf>,
    /// Show the upgrade path to this MKE version, with the required engine versions
    #[arg(long = "path", value_name = "VERSION", value_parser = release, conflicts_with = "multi_hop")]
    pub(crate) upgrade_path: Option<Version>,
    #[command(flatten)]
    pub(crate) change: ChangeOptions,
    #[command(flatten)]
    pub(crate) print: PlanPrinting,
    #[command(flatten)]
    pub(crate) releases: ReleaseOptions,
    #[command(flatten)]
    pub(crate) backup: BackupOptions,
    #[command(flatten)]
    pub(crate) run: RunOptions,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &PlanArguments) -> Result<u8, CliError> {
    if let Some(file) = &arguments.show {
        return show(world, arguments, file).await;
    }
    configuration::read_compatibility(world, &arguments.releases).await?;
    if let Some(to) = &arguments.upgrade_path {
        return path(world, arguments, to).await;
    }
    let config = configuration::load(world, &arguments.cluster, Reads::Everything).await?;
    let backups = match arguments.change.no_backup {
        true => None,
        false => Some(prepare(world, &config, &arguments.backup, Prompt::Never).await?),
    };
    let mut inputs = inputs(world, &config, &arguments.change).await?;
    inputs.unlocked_backups =
        unlocked(world, (&config, &arguments.backup), backups.as_ref()).await?;
    let [facts, out] = [&arguments.facts, &arguments.out].map(|path| {
        path.as_deref()
            .map(|path| Destination::open(world, path))
            .transpose()
    });
    let (facts, out) = (facts?, out?);
    let request = Request {
        run: Some(&arguments.run),
        mode: Mode::Plan,
        clean_up: true,
        purpose: Some(Purpose::Install),
        backups: backups.as_ref(),
        inputs,
        ..Request::observing("plan", &arguments.common, &arguments.cluster)
    };
    let stack = config.stack();
    let phases = |connecting| apply(stack, connecting, backups.clone());
    let finished = session::run(world, &request, config, phases).await?;
    let status = exit_status(&finished.report);
    if finished.report.ending != Ending::Planned {
        return outcome::conclude(world, &finished, &arguments.print);
    }
    if !facts.iter().chain(&out).any(Destination::is_stdout) {
        outcome::print_plan(world, &finished, &arguments.print)?;
    }
    let mut staged = Vec::new();
    match facts {
        Some(_) if !finished.report.excluded.is_empty() => {
            world.say("warning: the facts are not saved, because hosts are missing");
        }
        Some(facts) => {
            let snapshot = Snapshot::of(&finished.report.hosts).with_plan(&finished.report.plan);
            staged.push(stage(facts, &snapshot)?);
        }
        None => {}
    }
    if let Some(out) = out {
        let (plan, titles) = (finished.report.plan.clone(), finished.titles().clone());
        staged.push(stage(out, &Reviewed::new(&finished.run, plan, titles))?);
    }
    destination::commit_all(world, staged).await?;
    Ok(status)
}

/// Prints a saved plan.
async fn show(world: &mut World, arguments: &PlanArguments, file: &Path) -> Result<u8, CliError> {
    let saved = Reviewed::read(world, file).await?;
    output::print_steps(world, &saved.plan, &saved.titles, &arguments.print)?;
    if !saved.plan.steps.is_empty() {
        world.say(
            "note: a saved plan does not store the values of settings or the commands of hooks",
        );
    }
    Ok(error::DONE)
}

fn stage(to: Destination, value: &impl Serialize) -> Result<Destination, CliError> {
    let text = serde_json::to_vec_pretty(value).map_err(|error| to.error(error.into()))?;
    to.stage(&text)
}

/// Shows the upgrade path from the installed MKE release to `to`.
async fn path(world: &mut World, arguments: &PlanArguments, to: &Version) -> Result<u8, CliError> {
    let config = configuration::load(world, &arguments.cluster, Reads::Cluster).await?;
    configuration::require(
        &config,
        Stack::Mke,
        "--path",
        "omit it: engines need no intermediate upgrades",
    )?;
    let request = Request::observing("plan", &arguments.common, &arguments.cluster);
    let finished = session::run(world, &request, config, describe).await?;
    let hosts = &finished.report.hosts;
    let rows = hops(hosts, to).map_err(|finding| {
        let hint = finding.hint.unwrap_or_default();
        CliError::Prepare(finding.message).hint(hint)
    })?;
    let text = match arguments.print.output {
        OutputFormat::Json => {
            let rows = rows.iter().map(serde_json::to_value);
            // Rows contain only strings, so serialization cannot fail.
            output::pretty(&rows.filter_map(Result::ok).collect())
        }
        OutputFormat::Table if rows.is_empty() => format!("MKE {to} is installed\n"),
        OutputFormat::Table => world.table(&table(&rows)),
    };
    world.print(&text)?;
    Ok(exit_status(&finished.report))
}

fn table(rows: &[HopRow]) -> Table {
    let mut table = Table::new(["UPGRADE_TO", "NEEDS_ENGINE", "HOSTS_WITH_OLDER_ENGINE"]);
    for row in rows {
        let engine = row.engine.as_ref();
        table.row([
            Some(format!("MKE {}", row.version)),
            Some(engine.map_or("-".to_owned(), |engine| format!("{engine} or newer"))),
            Some(match row.outdated_hosts.as_slice() {
                [] => "-".to_owned(),
                names => report::phrases::name_hosts(
                    &names.iter().map(String::as_str).collect::<Vec<_>>(),
                ),
            }),
        ]);
    }
    table
}

/// Parses a version that must identify a single release.
fn release(text: &str) -> Result<Version, String> {
    let version = Version::parse(text).map_err(|error| error.to_string())?;
    match version.is_release() {
        true => Ok(version),
        false if version.major() == 4 => Err(format!(
            "launchpad manages only MKE 3; {}",
            NoPath::MKE4_HINT
        )),
        false => Err("specify a full version of MKE 3, such as `3.9.7`".to_owned()),
    }
}
