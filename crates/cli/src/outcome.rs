//! The result of a command, for `--output json` and `--notify`.

use phase::event::NextCommand;
use phase::{Domain as _, Ending, Failure};
use product::run::MkeDomain;
use serde::Serialize;
use serde_json::{Value, json};

use crate::arguments::{OutputFormat, PlanPrinting, Recipients};
use crate::error::CliError;
use crate::notify::notify;
use crate::output;
use crate::session::{self, Finished};
use crate::world::World;

/// The result of a command. Its fields are keys of the JSON output, and contain no secrets.
#[derive(Serialize)]
pub(crate) struct Outcome {
    pub(crate) command: String,
    pub(crate) cluster: Option<String>,
    /// `None` if the command has ended before its run.
    pub(crate) run_id: Option<String>,
    operator: String,
    started_at: Option<String>,
    pub(crate) result: Ending,
    pub(crate) status: u8,
    pub(crate) duration_ms: u64,
    pub(crate) steps_done: u64,
    pub(crate) failures: Vec<Failure>,
    excluded: Vec<Value>,
    drained: Vec<String>,
    skipped_checks: Vec<String>,
    next: Vec<NextCommand>,
    backups: Vec<String>,
    pub(crate) directory: Option<String>,
    plan: Option<Value>,
    earlier_plans: Vec<Value>,
    /// Released, and always empty.
    earlier_runs: [(); 0],
}

impl Outcome {
    /// Returns the result of a run, without its plans.
    pub(crate) fn of_run(world: &World, finished: &Finished) -> Self {
        // The events are redacted; the failures in `finished.report` are not.
        let fold = &finished.summary.fold;
        let (run, ended) = (fold.run.as_ref(), fold.ended.as_ref());
        let excluded = fold.excluded.iter();
        let excluded = excluded.map(|(host, failure)| json!({"host": host, "failure": failure}));
        let directory = finished.summary.directory.as_ref();
        Self {
            command: run.map(|run| run.command.clone()).unwrap_or_default(),
            cluster: Some(finished.run.config.name.clone()),
            run_id: run.map(|run| run.id.clone()),
            operator: world.owner.clone(),
            started_at: fold.started_at().map(|time| format!("{time:.3}")),
            result: ended.map_or(finished.report.ending, |ended| ended.ending),
            status: session::status(&finished.report),
            duration_ms: ended.map_or(fold.at_ms, |ended| ended.duration_ms),
            steps_done: fold.counts.steps_done,
            failures: fold.failures.clone(),
            excluded: excluded.collect(),
            drained: fold.drained().into_iter().map(str::to_owned).collect(),
            skipped_checks: MkeDomain::skipped_checks(&finished.run),
            next: fold.next().to_vec(),
            backups: ended.map(|ended| ended.backups.clone()).unwrap_or_default(),
            directory: directory.map(|path| path.display().to_string()),
            plan: None,
            earlier_plans: Vec::new(),
            earlier_runs: [],
        }
    }

    fn of_error(world: &World, command: &str, error: &CliError) -> Self {
        Self {
            command: command.to_owned(),
            cluster: world.invocation.cluster.clone(),
            run_id: None,
            operator: world.owner.clone(),
            started_at: None,
            result: match error {
                CliError::Interrupted(_) => Ending::Interrupted,
                _ => Ending::Failed,
            },
            status: error.status(),
            duration_ms: 0,
            steps_done: 0,
            failures: error.failures(),
            excluded: Vec::new(),
            drained: Vec::new(),
            skipped_checks: Vec::new(),
            next: Vec::new(),
            backups: Vec::new(),
            directory: None,
            plan: None,
            earlier_plans: Vec::new(),
            earlier_runs: [],
        }
    }
}

/// Prints the result of a run if JSON is requested, and returns its exit status.
pub(crate) fn conclude(
    world: &mut World,
    finished: &Finished,
    printing: &PlanPrinting,
) -> Result<u8, CliError> {
    let report = &finished.report;
    // A successful dry run prints its plan instead.
    if printing.output == OutputFormat::Json && report.ending != Ending::Planned {
        let to_json = |plan| report::plan::to_json(plan, finished.titles());
        let has_plan = finished.summary.fold.counts.plans > 0;
        let outcome = Outcome {
            plan: has_plan.then(|| to_json(&report.plan)),
            earlier_plans: report.earlier_plans.iter().map(to_json).collect(),
            ..Outcome::of_run(world, finished)
        };
        world.print(&output::pretty(&json!(outcome)))?;
    }
    Ok(session::status(report))
}

/// Reports an error to the recipients that have received no result yet. Returns the exit status.
pub(crate) async fn report_error(
    world: &mut World,
    recipients: &Recipients,
    error: &CliError,
) -> u8 {
    let outcome = Outcome::of_error(world, &recipients.command, error);
    if recipients.wants_json && !world.stdout.has_output() {
        // One line, because some commands print an object per line. The error is already on stderr.
        let _ = world.print(&format!("{}\n", json!(outcome)));
    }
    if let Some(line) = &recipients.notify
        && !world.invocation.has_notified
    {
        notify(world, line, &outcome).await;
    }
    outcome.status
}
