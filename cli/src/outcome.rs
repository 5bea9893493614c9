//! The result of a run as JSON, for `--output json`.

use phase::{Domain as _, Mode};
use product::run::MkeDomain;
use serde_json::{Value, json};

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
    // A dry run prints its plan instead.
    if printing.output == OutputFormat::Json && finished.mode == Mode::Run {
        world.print(&output::pretty(&describe(finished)))?;
    }
    Ok(session::status(&finished.report))
}

fn describe(finished: &Finished) -> Value {
    // The events are redacted; the failures in `finished.report` are not.
    let fold = &finished.summary.fold;
    let (run, ended) = (fold.run.as_ref(), fold.ended.as_ref());
    let excluded = fold.excluded.iter();
    let excluded = excluded.map(|(host, failure)| json!({"host": host, "failure": failure}));
    let directory = finished.summary.directory.as_ref();
    let to_json = |plan| report::plan::to_json(plan, finished.titles());
    let plan = (fold.counts.plans > 0).then(|| to_json(&finished.report.plan));
    json!({
        "command": run.map(|run| &run.command),
        "cluster": finished.run.config.name,
        "run_id": run.map(|run| &run.id),
        "result": ended.map_or(finished.report.ending, |ended| ended.ending),
        "status": session::status(&finished.report),
        "duration_ms": duration_ms(finished),
        "steps_done": fold.counts.steps_done,
        "failures": fold.failures,
        "excluded": excluded.collect::<Vec<_>>(),
        "skipped_checks": MkeDomain::skipped_checks(&finished.run),
        "next": fold.next(),
        "backups": finished.backups,
        "directory": directory.map(|path| path.display().to_string()),
        "plan": plan,
        "earlier_plans": Vec::from_iter(finished.report.earlier_plans.iter().map(to_json)),
        "earlier_runs": [],
    })
}

fn duration_ms(finished: &Finished) -> u64 {
    let fold = &finished.summary.fold;
    let ended = fold.ended.as_ref();
    ended.map_or(fold.at_ms, |ended| ended.duration_ms)
}
