//! `launchpad report`: writes a single-page HTML report of a run.

use std::fs::File;
use std::io::{self, BufReader, Read as _, Seek as _};
use std::path::{Path, PathBuf};

use clap::Args;
use config::Suggest;
use report::page::{History, RunStatus, events, html};
use report::runs::{Category, StoredRun, is_in_progress};
use rig::redact::Redactor;

use super::runs::all;
use crate::error::{self, CliError};
use crate::input::command_names::{Commands, NamesOnly};
use crate::input::command_secrets::StoredSecrets;
use crate::options::Common;
use crate::output::destination::Destination;
use crate::signals::interruptible;
use crate::state::{is_drill_run, is_separate_run};
use crate::world::World;

/// Default name of the report in the run directory.
const NAME: &str = "report.html";

const MAX_EVENTS_SIZE: u64 = 900 << 20;

#[derive(Debug, Clone, Args)]
pub(crate) struct ReportArguments {
    /// Run id or id prefix, run directory, or `events.jsonl` file
    /// [default: the latest run that `runs` lists]
    #[arg(value_name = "RUN")]
    pub(crate) run: Option<String>,
    /// Consider only runs of this cluster
    #[arg(long, value_name = "NAME")]
    pub(crate) cluster: Option<String>,
    /// Output file, or `-` for standard output [default: `report.html` in the run directory]
    #[arg(long = "out", visible_alias = "output", value_name = "FILE")]
    pub(crate) output: Option<PathBuf>,
    /// Show the arguments and the output of hooks, and of the commands of `exec` and `roll`
    #[arg(long)]
    pub(crate) disable_redact: bool,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(world: &mut World, arguments: &ReportArguments) -> Result<u8, CliError> {
    let path = find(world, arguments)?;
    world.files.claim(&path);
    let beside = path.with_file_name(NAME);
    let detail = if arguments.disable_redact {
        Detail::Commands
    } else {
        Detail::Programs
    };
    let (page, unread) = interruptible(world, move || page(&path, detail)).await??;
    if unread > 0 {
        world.say(&format!(
            "warning: the report omits lines that are too long, or are not known events: {unread}"
        ));
    }
    let output = Destination::open(world, arguments.output.as_ref().unwrap_or(&beside))?;
    output
        .stage(page.as_bytes())?
        .commit_and_print(world)
        .await?;
    Ok(error::DONE)
}

/// What a report shows of the operator's commands.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Detail {
    Programs,
    Commands,
}

/// Renders the report from an event file. Also returns the number of lines that it omits.
fn page(path: &Path, detail: Detail) -> Result<(String, u64), CliError> {
    let unreadable = |source| unreadable(path, source);
    let mut file = open(path).map_err(unreadable)?;
    if file.metadata().map_err(unreadable)?.len() > MAX_EVENTS_SIZE {
        return Err(too_large(path));
    }
    let mut commands = Commands::default();
    if detail == Detail::Programs {
        events(BufReader::new(&file), |envelope| {
            commands.learn(&envelope.event)
        })
        .map_err(unreadable)?;
        file.rewind().map_err(unreadable)?;
    }
    let filter = (detail == Detail::Programs).then(|| commands.into_filter());
    page_of(file, path, &Redactor::new(), filter)
}

/// Opens a file so that it can be read twice. Of a pipe or a device, this copies one byte more than the limit.
fn open(path: &Path) -> io::Result<File> {
    let file = File::open(path)?;
    if file.metadata()?.is_file() {
        return Ok(file);
    }
    let mut copy = tempfile::tempfile()?;
    io::copy(&mut file.take(MAX_EVENTS_SIZE + 1), &mut copy)?;
    copy.rewind()?;
    Ok(copy)
}

fn too_large(path: &Path) -> CliError {
    unreadable(
        path,
        io::Error::other("it is larger than the limit of 900 MiB"),
    )
}

fn unreadable(path: &Path, source: io::Error) -> CliError {
    CliError::Local {
        what: format!("cannot read `{}`", path.display()),
        source,
    }
}

/// Like [`page`], with `file` in place of the contents of `path`. Adds the secrets of the run's own
/// command to `redactor`.
pub(crate) fn page_of(
    file: impl io::Read,
    path: &Path,
    redactor: &Redactor,
    mut filter: Option<NamesOnly>,
) -> Result<(String, u64), CliError> {
    let mut history = History::default();
    let mut secrets = StoredSecrets::new(redactor.clone());
    let understood = events(BufReader::new(file), |envelope| {
        if filter.as_mut().is_none_or(|filter| filter.keep(envelope)) {
            secrets.redact(envelope);
            history.apply(envelope);
        }
    });
    let understood = understood.map_err(|source| unreadable(path, source))?;
    if understood.events == 0 {
        return Err(CliError::Usage(format!(
            "`{}` contains no run events",
            path.display()
        )));
    }
    let recorded = history.fold.run.as_ref().and_then(|run| run.is_rehearsal);
    // Earlier releases recorded it only in the name of the directory.
    let stored = path.parent().and_then(Path::file_name);
    let is_named = stored.is_some_and(|name| name.to_string_lossy().contains("Z-rehearse-"));
    let circumstances = RunStatus {
        is_rehearsal: recorded.unwrap_or(is_named) || path.parent().is_some_and(is_drill_run),
        is_running: history.fold.ended.is_none() && is_in_progress(path),
        unread: understood.others,
    };
    Ok((html(&history, circumstances), understood.others))
}

/// Returns the path of the event file of the selected run.
fn find(world: &mut World, arguments: &ReportArguments) -> Result<PathBuf, CliError> {
    if let Some(name) = &arguments.run {
        let path = world.current_dir.join(name);
        if path.is_dir() {
            return Ok(path.join("events.jsonl"));
        }
        if path.is_file() || name.contains('/') {
            return Ok(path);
        }
    }
    let mut runs = all(world)?;
    if let Some(cluster) = &arguments.cluster {
        runs.retain(|run| run.cluster == *cluster);
    }
    let Some(name) = &arguments.run else {
        runs.retain(|run| run.category() == Category::Change);
        // A later drill does not take the place of the real cluster's last run.
        let index = runs
            .iter()
            .position(|run| !is_separate_run(&run.directory))
            .unwrap_or(0);
        if index > 0 {
            world.inform(&format!(
                "A simulated cluster has a newer run. For its report, pass its id: {}",
                runs[0].id
            ));
        }
        return runs.get(index).map(StoredRun::events).ok_or_else(|| {
            CliError::Usage(format!(
                "there are only read-only runs so far, or records of `exec` and `upload`; `{}` lists them",
                Suggest::ListRuns
            ))
        });
    };
    let mut named = runs.iter().filter(|run| run.id.starts_with(name.as_str()));
    // Earlier releases gave rehearsals with one seed the same id, which then means the newest.
    let newest = named.next();
    let other = named.find(|run| newest.is_some_and(|newest| newest.id != run.id));
    match (newest, other) {
        (Some(run), None) => Ok(run.events()),
        (None, _) => Err(CliError::Usage(format!(
            "no run `{name}`; `{}` lists them",
            Suggest::ListRuns
        ))),
        (Some(_), Some(_)) => Err(CliError::Usage(format!(
            "several runs start with `{name}`; type more of the id"
        ))),
    }
}
