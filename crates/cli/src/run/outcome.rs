//! The result of a command, for `--output json` and `--notify`.

use std::borrow::Cow;
use std::collections::BTreeMap;

use phase::event::NextCommand;
use phase::{Domain as _, Ending, Failure};
use product::maintenance::patch::overview;
use product::maintenance::patch::results::{self, Patched};
use product::run::ClusterDomain;
use serde::Serialize;
use serde_json::{Value, json};

use crate::error::{CliError, DONE, FAILED};
use crate::options::{OutputFormat, PlanPrinting};
use crate::output;
use crate::run::finished::{Finished, exit_status};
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
    /// What `patch` has done, by host.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    patched: BTreeMap<String, Patched>,
    /// The packages whose update `patch` has left on purpose, by host.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    held: BTreeMap<String, Vec<String>>,
    pub(crate) directory: Option<String>,
    plan: Option<Value>,
    earlier_plans: Vec<Value>,
    /// The first line of `status`, which has no run.
    #[serde(skip)]
    pub(crate) verdict: Option<String>,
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
            status: exit_status(&finished.report),
            duration_ms: ended.map_or(fold.at_ms, |ended| ended.duration_ms),
            steps_done: fold.counts.steps_done,
            failures: fold.failures.clone(),
            excluded: excluded.collect(),
            drained: fold.drained().into_iter().map(str::to_owned).collect(),
            skipped_checks: ClusterDomain::skipped_checks(&finished.run),
            next: fold.next().to_vec(),
            backups: ended.map(|ended| ended.backups.clone()).unwrap_or_default(),
            patched: results::by_host(&finished.run),
            held: overview::held(&finished.run),
            directory: directory.map(|path| path.display().to_string()),
            plan: None,
            earlier_plans: Vec::new(),
            verdict: None,
        }
    }

    pub(crate) fn of_error(world: &World, command: &str, error: &CliError) -> Self {
        Self {
            result: match error {
                CliError::Interrupted(_) => Ending::Interrupted,
                _ => Ending::Failed,
            },
            status: error.status(),
            ..Self::without_run(world, command, error.failures())
        }
    }

    /// Returns the result of a command that has no run. It has succeeded if there are no failures.
    pub(crate) fn without_run(world: &World, command: &str, failures: Vec<Failure>) -> Self {
        let (result, status) = if failures.is_empty() {
            (Ending::Done, DONE)
        } else {
            (Ending::Failed, FAILED)
        };
        Self {
            command: command.to_owned(),
            cluster: world.invocation.cluster.clone(),
            run_id: None,
            operator: world.owner.clone(),
            started_at: None,
            result,
            status,
            duration_ms: 0,
            steps_done: 0,
            failures,
            excluded: Vec::new(),
            drained: Vec::new(),
            skipped_checks: Vec::new(),
            next: Vec::new(),
            backups: Vec::new(),
            patched: BTreeMap::new(),
            held: BTreeMap::new(),
            directory: None,
            plan: None,
            earlier_plans: Vec::new(),
            verdict: None,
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
    Ok(exit_status(report))
}

/// Prints the plan of a run, and warns if it omits hosts.
pub(crate) fn print_plan(
    world: &mut World,
    finished: &Finished,
    print: &PlanPrinting,
) -> Result<(), CliError> {
    let mut plan = Cow::Borrowed(&finished.report.plan);
    // The terminal already shows the name of the cluster, and the warnings with their hints.
    if print.output == OutputFormat::Table
        && world.stdout.is_terminal
        && world.stderr.is_terminal
        && !world.is_quiet
    {
        plan.to_mut().cluster.clear();
        plan.to_mut().warnings.clear();
    }
    output::print_steps(world, &plan, finished.titles(), print)?;
    explain_plan(world, finished);
    Ok(())
}

/// Says what the printed plan does not show.
pub(crate) fn explain_plan(world: &mut World, finished: &Finished) {
    // A plan with steps has this among its notices.
    if finished.report.plan.steps.is_empty()
        && let Some(notice) = product::workloads::unfinished_notice(&finished.report.hosts)
    {
        world.inform(&notice);
    }
    let missing = finished.report.excluded.len();
    if missing > 0 {
        let hosts = match missing {
            1 => "1 host is".to_owned(),
            more => format!("{more} hosts are"),
        };
        let consequence = match missing > finished.allowed_unreachable {
            true => format!(
                ". A real run would stop before any change, unless you pass `--allow-unreachable {missing}`"
            ),
            false => String::new(),
        };
        world.say(&format!(
            "warning: this plan is partial: {hosts} missing{consequence}"
        ));
    }
}
