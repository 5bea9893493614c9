//! `launchpad runs`: lists earlier runs, and removes old ones on request.

use std::sync::Arc;
use std::time::Duration;

use bytesize::ByteSize;
use clap::Args;
use config::Reads;
use jiff::SignedDuration;
use jiff::{Span, SpanRelativeTo};
use phase::Ending;
use report::Table;
use report::elapsed::Elapsed;
use report::phrases::count;
use report::printable::fit;
use report::runs::{Category, Retention, RunSummary, StoredRun, old};
use rig::redact::Redactor;
use serde_json::json;

use crate::error::{self, CliError};
use crate::input::command_secrets::StoredSecrets;
use crate::input::reading;
use crate::options::{Common, OutputFormat};
use crate::output;
use crate::signals::interruptible;
use crate::state::owns_run;
use crate::world::World;

/// Default retention period for runs.
const DEFAULT_RETENTION: &str = "30d";

const MIN_SUMMARY_WIDTH: usize = 20;

#[derive(Debug, Clone, Args)]
pub(crate) struct RunsArguments {
    /// Include `exec`, `upload` and read-only runs, such as plans and rehearsals
    #[arg(long)]
    pub(crate) all: bool,
    /// Show only runs of this cluster
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Show only runs of the cluster in this configuration file; `-` reads standard input
    #[arg(long, short = 'c', value_name = "PATH", conflicts_with = "cluster")]
    pub(crate) config: Option<String>,
    /// Delete old run directories after confirmation
    #[arg(long, conflicts_with = "json")]
    pub(crate) prune: bool,
    /// Prune runs older than this (`30d`, `12h`) [default: 30d, or any age with --keep]
    #[arg(long, value_name = "TIME", value_parser = age, requires = "prune")]
    pub(crate) older_than: Option<Duration>,
    /// When pruning, keep the newest N runs of each cluster; read-only runs, and `exec` with `upload`, each have their own count
    #[arg(long, value_name = "N", requires = "prune")]
    pub(crate) keep: Option<usize>,
    /// Prune without confirmation
    #[arg(long, short = 'y', requires = "prune")]
    pub(crate) yes: bool,
    /// Output format
    #[arg(
        long,
        value_enum,
        default_value = "table",
        value_name = "FORMAT",
        conflicts_with = "prune"
    )]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) common: Common,
}

impl RunsArguments {
    /// Returns the minimum age of the runs to prune.
    pub(crate) fn min_age(&self) -> Duration {
        match (self.older_than, self.keep) {
            (Some(age), _) => age,
            (None, Some(_)) => Duration::ZERO,
            (None, None) => age(DEFAULT_RETENTION).unwrap_or(Duration::MAX),
        }
    }
}

pub(crate) async fn run(world: &mut World, arguments: &RunsArguments) -> Result<u8, CliError> {
    let mut runs = all(world)?;
    if let Some(path) = &arguments.config {
        let (source, _) = reading::read(world, Some(path)).await?;
        let loaded = config::load_for(source, world, Reads::Hosts).map_err(CliError::Config)?;
        runs.retain(|run| owns_run(&loaded.config, run));
    } else if let Some(cluster) = &arguments.cluster {
        runs.retain(|run| run.cluster == *cluster);
    }
    if arguments.prune {
        return prune(world, &runs, arguments).await;
    }
    let is_shown = |run: &StoredRun| arguments.all || run.category() == Category::Change;
    let (runs, hidden): (Vec<_>, Vec<_>) = runs.into_iter().partition(is_shown);
    if arguments.output == OutputFormat::Json {
        let rows: serde_json::Value = runs.iter().map(data).collect();
        world.print(&output::pretty(&rows))?;
        return Ok(error::DONE);
    }
    if !runs.is_empty() {
        let runs: Vec<&StoredRun> = runs.iter().collect();
        world.print(&table(world, &runs))?;
    } else if hidden.is_empty() {
        world.inform("There are no runs yet.");
    }
    let hidden = |category| {
        hidden
            .iter()
            .filter(|run| run.category() == category)
            .count()
    };
    if let records @ 1.. = hidden(Category::Direct) {
        let records = count(records, "record");
        world.inform(&format!(
            "`--all` also shows {records} of `exec` and `upload`."
        ));
    }
    if let hidden @ 1.. = hidden(Category::ReadOnly) {
        world.inform(&format!(
            "{hidden} more changed no hosts; `--all` shows them."
        ));
    }
    Ok(error::DONE)
}

/// Returns all runs of this user, newest first.
pub(super) fn all(world: &World) -> Result<Vec<StoredRun>, CliError> {
    match &world.home {
        Some(home) => Ok(crate::state::runs(home)),
        None => Err(CliError::Prepare(
            "cannot find the home directory, which holds the run history".to_owned(),
        )
        .hint("set `HOME`")),
    }
}

/// Reads the summary of a run, unless its events are unreadable.
fn glance(run: &StoredRun) -> Option<RunSummary> {
    let mut secrets = StoredSecrets::new(Redactor::new());
    run.glance(|envelope| secrets.redact(envelope)).ok()
}

/// Returns a short label for the state of a run.
fn state(run: &StoredRun, glance: Option<&RunSummary>) -> &'static str {
    match glance.map(|glance| glance.ending) {
        Some(Some(Ending::Done)) => "done",
        Some(Some(Ending::Planned)) => "planned",
        Some(Some(Ending::Partial)) => "partial",
        Some(Some(Ending::Failed)) => "failed",
        Some(Some(Ending::Interrupted)) => "interrupted",
        Some(Some(Ending::Panicked)) => "panicked",
        Some(None) if run.is_in_progress() => "running",
        Some(None) => "cut off",
        None => "unreadable",
    }
}

fn table(world: &World, runs: &[&StoredRun]) -> String {
    let columns = world.columns(&world.stdout);
    // A summary may be a whole script. `--json` and the report have all of it.
    let room = columns.saturating_sub(2).max(MIN_SUMMARY_WIDTH);
    let mut table = Table::new([
        "STARTED_UTC",
        "COMMAND",
        "CLUSTER",
        "RESULT",
        "TIME",
        "HOSTS",
        "ID",
        "OPERATOR",
        "SUMMARY",
    ]);
    for run in runs {
        let glance = glance(run);
        let time = glance
            .as_ref()
            .map(|glance| Elapsed(glance.duration_ms).to_string());
        table.row([
            Some(run.started_at.strftime("%Y-%m-%d %H:%M").to_string()),
            Some(run.kind.clone()),
            Some(run.cluster.clone()),
            Some(state(run, glance.as_ref()).to_owned()),
            time,
            glance
                .as_ref()
                .map(|glance| glance.changed.len().to_string()),
            Some(run.id.clone()),
            glance.as_ref().and_then(|glance| glance.operator.clone()),
            glance.map(|glance| fit(&glance.summary, room).into_owned()),
        ]);
    }
    table.to_wrapped_text(columns)
}

fn data(run: &StoredRun) -> serde_json::Value {
    let glance = glance(run);
    let installs = glance.iter().flat_map(|glance| &glance.installs);
    let packages: Vec<_> = installs.flat_map(|install| install.packages()).collect();
    json!({
        "id": run.id,
        "started_at": run.started_at.to_string(),
        "command": run.kind,
        "cluster": run.cluster,
        "state": state(run, glance.as_ref()).replace(' ', "-"),
        "duration_ms": glance.as_ref().map(|glance| glance.duration_ms),
        "hosts_changed": glance.as_ref().map(|glance| glance.changed.len()),
        "hosts": glance.as_ref().map(|glance| &glance.changed),
        "operator": glance.as_ref().map(|glance| &glance.operator),
        "summary": glance.as_ref().map(|glance| &glance.summary),
        "packages": packages,
        "reads_only": run.reads_only(),
        "directory": run.directory,
    })
}

/// Lists old runs and removes them after confirmation.
async fn prune(
    world: &mut World,
    runs: &[StoredRun],
    arguments: &RunsArguments,
) -> Result<u8, CliError> {
    let retention = Retention {
        older_than: SignedDuration::try_from(arguments.min_age()).unwrap_or(SignedDuration::MAX),
        keep: arguments.keep.unwrap_or(0),
    };
    let mut old = old(runs, retention, (world.now)());
    old.retain(|run| !run.is_in_progress());
    if old.is_empty() {
        world.inform("No run is old enough to be removed.");
        return Ok(error::DONE);
    }
    world.print(&table(world, &old))?;
    if !arguments.yes {
        confirm(world, old.len(), old.iter().map(|run| run.size()).sum()).await?;
    }
    let (mut removed, mut freed, mut status) = (0, 0, error::DONE);
    for run in old {
        // The run may have become active while the prompt was open.
        if run.is_in_progress() {
            continue;
        }
        let size = run.size();
        match std::fs::remove_dir_all(&run.directory) {
            Ok(()) => {
                removed += 1;
                freed += size;
            }
            Err(source) => {
                let path = run.directory.display();
                world.say(&format!("warning: cannot remove `{path}`: {source}"));
                status = error::FAILED;
            }
        }
    }
    world.inform(&format!(
        "Removed {}, freed {}.",
        count(removed, "run"),
        room(freed)
    ));
    Ok(status)
}

async fn confirm(world: &mut World, runs: usize, size: u64) -> Result<(), CliError> {
    let question = format!("Remove {} ({})? [y/N] ", count(runs, "run"), room(size));
    let ask = Arc::clone(&world.ask);
    let answer = interruptible(world, move || ask.line(&question)).await?;
    let answer = answer.map_err(|source| CliError::Local {
        what: "cannot ask for confirmation".to_owned(),
        source,
    })?;
    match answer.as_deref().map(str::trim) {
        None => Err(CliError::Usage(
            "stdin is not a terminal; pass `--yes` to remove these runs".to_owned(),
        )),
        Some("y" | "Y" | "yes" | "Yes" | "YES") => Ok(()),
        Some(_) => Err(CliError::NotConfirmed),
    }
}

fn room(bytes: u64) -> String {
    ByteSize(bytes).display().si().to_string()
}

/// Parses a duration, also accepting days (`30d`).
fn age(text: &str) -> Result<Duration, String> {
    let with_days = || {
        let span: Span = text.parse().ok()?;
        let time = span.to_duration(SpanRelativeTo::days_are_24_hours());
        time.ok()?.try_into().ok()
    };
    let time = config::duration(text).or_else(with_days);
    time.ok_or_else(|| format!("invalid time `{text}`; use for example `30d` or `12h`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn age_accepts_days() {
        assert_eq!(age("30d"), Ok(Duration::from_secs(30 * 86_400)));
        assert_eq!(age("12h"), Ok(Duration::from_secs(12 * 3600)));
        for wrong in ["", "d", "-1d", "1.5d", "99999999999999999999d", "soon"] {
            assert!(age(wrong).is_err(), "{wrong}");
        }
    }
}
