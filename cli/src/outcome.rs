//! The result of a run as JSON, for `--output json`.

use phase::Mode;
use serde_json::json;

use crate::arguments::{OutputFormat, PlanPrinting};
use crate::error::CliError;
use crate::output;
use crate::session::{self, Finished};
use crate::world::World;

/// Prints the result of a run if JSON is requested, and returns its exit status.
pub(crate) fn conclude(
    world: &mut World,
    finished: &Finished,
    printing: &PlanPrinting,
) -> Result<u8, CliError> {
    let status = session::status(&finished.report);
    print(world, finished, printing, status)?;
    Ok(status)
}

/// Prints the result of a run if JSON is requested. A dry run prints its plan instead.
pub(crate) fn print(
    world: &mut World,
    finished: &Finished,
    printing: &PlanPrinting,
    status: u8,
) -> Result<(), CliError> {
    if printing.output != OutputFormat::Json || finished.mode != Mode::Run {
        return Ok(());
    }
    // The events are redacted; the failures in `finished.report` are not.
    let fold = &finished.summary.fold;
    let (run, ended) = (fold.run.as_ref(), fold.ended.as_ref());
    let excluded = fold.excluded.iter();
    let excluded = excluded.map(|(host, failure)| json!({"host": host, "failure": failure}));
    let directory = finished.summary.directory.as_ref();
    let plan = (fold.counts.plans > 0)
        .then(|| report::plan::to_json(&finished.report.plan, &finished.titles));
    world.print(&output::pretty(&json!({
        "command": run.map(|run| &run.command),
        "cluster": finished.run.config.name,
        "run_id": run.map(|run| &run.id),
        "result": ended.map_or(finished.report.ending, |ended| ended.ending),
        "status": status,
        "duration_ms": ended.map_or(fold.at_ms, |ended| ended.duration_ms),
        "steps_done": fold.counts.steps_done,
        "failures": fold.failures,
        "excluded": excluded.collect::<Vec<_>>(),
        "backups": finished.backups,
        "directory": directory.map(|path| path.display().to_string()),
        "plan": plan,
    })))
}
