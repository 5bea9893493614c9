//! `launchpad support-bundle`: collects logs and host state for troubleshooting.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use config::{Config, Reads};
use phase::Ending;
use product::commands::support_bundle::support;
use product::discovery::snapshot::Snapshot;
use product::support_bundle::{SupportBundle, directory_of};
use report::errors::one_line;
use report::fold::Fold;
use report::jsonl::log_text;
use report::page::events;
use report::runs::{Category, StoredRun};
use rig::redact::Redactor;

use super::{report as reports, runs};
use crate::error::{self, CliError};
use crate::input::command_names::Commands;
use crate::input::command_secrets::StoredSecrets;
use crate::input::configuration;
use crate::options::{ClusterOptions, Common};
use crate::output::destination::Destination;
use crate::run::connecting::redactor;
use crate::run::finished::{Finished, exit_status};
use crate::run::session::{self, Request};
use crate::signals::interruptible;
use crate::state::owns_run;
use crate::world::World;
use crate::{COMMIT, VERSION, output};

/// Number of recent runs to include. Only those of [`Category::Change`] count.
const RUNS: usize = 5;
/// Maximum size of a file included from a run directory, in bytes.
const MAX_FILE_SIZE: usize = 100 << 20;

#[derive(Debug, Clone, Args)]
pub(crate) struct SupportBundleArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Output file [default: `launchpad-support-NAME-TIME.tar.gz` in the current directory]
    #[arg(long = "out", visible_alias = "output", value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Number of lines to collect from each log
    #[arg(long, value_name = "N", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    pub(crate) lines: u32,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(
    world: &mut World,
    arguments: &SupportBundleArguments,
) -> Result<u8, CliError> {
    let config = configuration::load(world, &arguments.cluster, Reads::Support).await?;
    let now = (world.now)();
    let name = format!(
        "launchpad-support-{}-{}",
        config.name,
        now.strftime("%Y%m%dT%H%M%SZ")
    );
    let place = arguments.output.clone();
    let place = place.unwrap_or_else(|| PathBuf::from(format!("{name}.tar.gz")));
    let output = Destination::open(world, &place)?;
    let file = output.file()?;
    let made = u64::try_from(now.as_second()).unwrap_or(0);
    let bundle = Arc::new(SupportBundle::new(file, &name, arguments.lines, made));

    let redactor = redactor(&arguments.cluster, &config, &[]);
    add_configuration(&bundle, &config);
    match runs::all(world) {
        Ok(mut all) => {
            all.retain(|run| owns_run(&config, run) && run.category() == Category::Change);
            let bundle = Arc::clone(&bundle);
            interruptible(world, move || add_runs(&bundle, &all, &redactor)).await?;
        }
        Err(_) => bundle.record_missing("runs", "there is no home directory"),
    }
    let request = Request::observing("support-bundle", &arguments.common, &arguments.cluster);
    let phases = |connecting| support(connecting, Arc::clone(&bundle));
    let finished = session::run(world, &request, config, phases).await?;
    if finished.report.ending == Ending::Interrupted {
        return Ok(exit_status(&finished.report));
    }
    add_hosts(&bundle, &finished);
    let (count, missing) = bundle.finish().map_err(|error| output.error(error))?;
    for (name, reason) in &missing {
        world.say(&format!("warning: {name} is not complete: {reason}"));
    }
    world.inform(&format!(
        "{count} files, listed in `contents.txt`. Known secrets are redacted; names and addresses are not."
    ));
    output.commit_and_print(world).await?;
    Ok(error::DONE)
}

fn add_configuration(bundle: &SupportBundle, config: &Config) {
    let version = format!("version: {VERSION}\ncommit: {COMMIT}\n");
    bundle.add("launchpad.txt", version.as_bytes());
    bundle.add("launchpad.yaml", config.to_shared_yaml().as_bytes());
}

/// Adds the most recent runs of the cluster, each with its report.
fn add_runs(bundle: &SupportBundle, all: &[StoredRun], redactor: &Redactor) {
    for run in all.iter().take(RUNS) {
        let name = run
            .directory
            .file_name()
            .unwrap_or_default()
            .to_string_lossy();
        let member = |file: &str| format!("runs/{name}/{file}");
        let stored = textfile::read_bytes(&run.events(), MAX_FILE_SIZE);
        let shared = match stored.and_then(|stored| SharedRun::of(&stored, redactor)) {
            Ok(shared) => shared,
            Err(error) => {
                bundle.record_missing(&member("events.jsonl"), &error.to_string());
                continue;
            }
        };
        if shared.unread > 0 {
            let reason = format!("unreadable lines: {}", shared.unread);
            bundle.record_missing(&member("events.jsonl"), &reason);
        }
        // The run may have missed some secrets, or used `--disable-redact`.
        let add = |file, text: &str| bundle.add(&member(file), redactor.apply(text).as_bytes());
        add("launchpad.log", &shared.log);
        add("events.jsonl", &shared.events);
        if let Ok((page, _)) =
            reports::page_of(shared.events.as_bytes(), &run.events(), redactor, None)
        {
            add("report.html", &page);
        }
    }
}

/// The files of a run, without the arguments and the output of the operator's commands.
#[derive(Default)]
struct SharedRun {
    events: String,
    /// Rendered again from `events`, because the stored log does not mark where a command ends.
    log: String,
    /// The number of lines that are omitted because this release cannot check them.
    unread: u64,
}

impl SharedRun {
    fn of(stored: &[u8], redactor: &Redactor) -> io::Result<Self> {
        let (mut secrets, mut commands) =
            (StoredSecrets::new(redactor.clone()), Commands::default());
        events(stored, |envelope| {
            commands.learn(&envelope.event);
            // This finds the secrets in the run's command, which other messages may repeat.
            secrets.redact(envelope);
        })?;
        let mut filter = commands.into_filter();
        let (mut shared, mut fold) = (Self::default(), Fold::default());
        let counts = events(stored, |envelope| {
            if filter.keep(envelope) {
                fold.apply(envelope);
                shared.log += &log_text(&fold, envelope);
                // The event was read from JSON, so serialization cannot fail.
                shared.events += &(serde_json::to_string(envelope).unwrap_or_default() + "\n");
            }
        })?;
        shared.unread = counts.others;
        Ok(shared)
    }
}

/// Adds the facts of the hosts, and records which hosts failed.
fn add_hosts(bundle: &SupportBundle, finished: &Finished) {
    let report = &finished.report;
    for failure in &report.failures {
        let name = failure.host.as_deref().map(directory_of);
        bundle.record_missing(name.as_deref().unwrap_or("hosts"), &one_line(failure));
    }
    // Facts contain only strings and numbers, so serialization cannot fail.
    let facts = serde_json::to_value(Snapshot::of(&report.hosts)).unwrap_or_default();
    bundle.add("facts.json", output::pretty(&facts).as_bytes());
}
