//! `launchpad check cluster`: tests the assumptions about the vendor's software on a cluster.

use std::path::PathBuf;

use clap::Args;
use config::Stack;
use config::{Reads, Suggest};
use phase::Ending;
use product::assumptions::record_answers::RecordAnswers;
use product::assumptions::{ASSUMPTIONS, Assessment, Assumption, Support, Task, Verdict};
use product::commands::check_cluster::check_cluster;
use report::Table;
use report::phrases::count;
use report::printable::printable;
use serde_json::{Value, json};

use crate::error::{self, CliError};
use crate::input::configuration;
use crate::options::{ClusterOptions, Common, OutputFormat};
use crate::output;
use crate::output::destination::{self, Destination};
use crate::run::connecting;
use crate::run::finished::exit_status;
use crate::run::session::{self, Request};
use crate::world::World;

const SCOPE: &str =
    "This tests launchpad's assumptions, not the health of the cluster or the configuration.";

#[derive(Debug, Clone, Args)]
pub(crate) struct CheckClusterArguments {
    /// Configuration file (same as `--config`)
    #[arg(value_name = "PATH", conflicts_with = "config")]
    pub(crate) path: Option<String>,
    /// Save the cluster's responses, with secrets redacted
    #[arg(long, value_name = "FILE")]
    pub(crate) out: Option<PathBuf>,
    /// Also list the assumptions that hold, and those that only a real restore can test
    #[arg(long, short = 'v')]
    pub(crate) verbose: bool,
    /// Output format
    #[arg(long, value_enum, default_value = "table", value_name = "FORMAT")]
    pub(crate) output: OutputFormat,
    #[command(flatten)]
    pub(crate) cluster: ClusterOptions,
    #[command(flatten)]
    pub(crate) common: Common,
}

pub(crate) async fn run(
    world: &mut World,
    arguments: &CheckClusterArguments,
) -> Result<u8, CliError> {
    let config = configuration::load(world, &arguments.cluster, Reads::Cluster).await?;
    let status = format!(
        "run `{}` to check the swarm",
        config.command_line(Suggest::Status)
    );
    configuration::require(&config, Stack::Mke, "check cluster", &status)?;
    let out = arguments.out.as_deref();
    let out = out.map(|path| Destination::open(world, path)).transpose()?;
    // The file is meant to be shared, so `--disable-redact` does not apply.
    let mut options = arguments.cluster.clone();
    options.disable_redact = None;
    let redactor = connecting::redactor(&options, &config, &[]);
    let redact = |text: &str| redactor.apply(text).into_owned();

    let answers = RecordAnswers::default();
    let request = Request::observing("check", &arguments.common, &arguments.cluster);
    let phases = |connecting| check_cluster(connecting, answers.clone());
    let finished = session::run(world, &request, config, phases).await?;
    let status = exit_status(&finished.report);
    if finished.report.ending == Ending::Interrupted || finished.report.hosts.is_empty() {
        return Ok(status);
    }
    let recording = answers.take(&finished.run);
    let mut assessment = Assessment::of(&recording);
    for (_, verdict) in &mut assessment.0 {
        if let Verdict::Fails(reason) | Verdict::Untested(reason) = verdict {
            *reason = redact(reason);
        }
    }
    let report = &finished.report;
    let missing = finished.run.names().len() - report.hosts.ids().count();
    if !out.as_ref().is_some_and(Destination::is_stdout) {
        let text = match arguments.output {
            OutputFormat::Table => {
                let details = if arguments.verbose {
                    all_assumptions(&assessment)
                } else {
                    open_assumptions(&assessment)
                };
                format!(
                    "{}\n{details}\n{SCOPE}\n",
                    commands(&assessment, missing).to_wrapped_text(world.columns(&world.stdout))
                )
            }
            OutputFormat::Json => output::pretty(&to_json(&assessment, missing)),
        };
        world.print(&text)?;
    }
    if let Some(out) = out {
        let text = serde_json::to_vec_pretty(&recording.redacted(&redact));
        let text = text.map_err(|error| out.error(error.into()))?;
        destination::commit_all(world, vec![out.stage(&text)?]).await?;
        world.inform("Saved the responses. Secrets are redacted; names and addresses are not.");
    }
    let status_command = finished.run.config.command_line(Suggest::Status);
    world.inform(&format!("next: {status_command}"));
    let fails = assessment
        .0
        .iter()
        .any(|(_, one)| matches!(one, Verdict::Fails(_)));
    Ok(if fails { error::FAILED } else { status })
}

/// Returns the name of a verdict, and its reason.
fn describe(verdict: &Verdict) -> (&'static str, Option<&str>) {
    match verdict {
        Verdict::Holds => ("holds", None),
        Verdict::Fails(reason) => ("fails", Some(reason)),
        Verdict::Untested(reason) => ("untested", Some(reason)),
        Verdict::Irrelevant(reason) => ("irrelevant", Some(reason)),
    }
}

/// Returns how far a task is known to work, and the reason.
fn result(support: &Support, missing: usize) -> (&'static str, String) {
    if !support.failing.is_empty() {
        ("at-risk", format!("fails: {}", support.failing.join(", ")))
    } else if missing > 0 {
        (
            "unknown",
            format!("{} did not answer", count(missing, "host")),
        )
    } else if !support.untested.is_empty() {
        (
            "unknown",
            format!("untested: {}", support.untested.join(", ")),
        )
    } else if support.unreadable.is_empty() {
        (
            "works",
            format!("all {} assumptions hold", support.holding.len()),
        )
    } else {
        let (holding, others) = (support.holding.len(), support.unreadable.len());
        (
            "likely",
            format!("{holding} hold; {others} more can only be tested by changing the cluster"),
        )
    }
}

fn commands(assessment: &Assessment, missing: usize) -> Table {
    let mut table = Table::new(["COMMAND", "RESULT", "REASON"]);
    for task in Task::ALL {
        let (result, reason) = result(&assessment.support(task), missing);
        table.row([task.names().1.to_owned(), result.to_owned(), reason].map(Some));
    }
    table
}

/// Lists the assumptions whose verdict `is_shown`.
fn list(assessment: &Assessment, is_shown: fn(&Verdict) -> bool) -> String {
    let mut text = String::new();
    for (assumption, verdict) in assessment.0.iter().filter(|(_, one)| is_shown(one)) {
        let (name, reason) = describe(verdict);
        let reason = reason.map(|reason| format!(": {}", printable(reason)));
        text += &format!(
            "{name:<10}  {}{}\n",
            assumption.id,
            reason.unwrap_or_default()
        );
        if matches!(verdict, Verdict::Fails(_)) {
            text += &format!("{:<10}  expected: {}\n", "", assumption.statement);
        }
    }
    text
}

/// Lists the assumptions that fail, then the untested ones, and counts those that hold.
fn open_assumptions(assessment: &Assessment) -> String {
    let failing = list(assessment, |one| matches!(one, Verdict::Fails(_)));
    let untested = list(assessment, |one| matches!(one, Verdict::Untested(_)));
    let holding = assessment
        .0
        .iter()
        .filter(|(_, one)| *one == Verdict::Holds);
    format!(
        "{failing}{untested}{:<10}  {}; `--verbose` lists all, and `{} ID` describes one\n",
        "holds",
        count(holding.count(), "assumption"),
        Suggest::Explain { code: None }
    )
}

fn all_assumptions(assessment: &Assessment) -> String {
    let tested = list(assessment, |_| true);
    let is_way_back = |task: &Task| matches!(task, Task::Backup | Task::Restore | Task::Recover);
    let untestable = ASSUMPTIONS
        .iter()
        .filter(|one| !one.is_readable() && one.tasks.iter().any(is_way_back));
    let untestable: String = untestable
        .map(|one| format!("  {}: {}\n", one.id, one.statement))
        .collect();
    format!(
        "{tested}\nOnly a real backup, restore or recovery can test the following. Try them on spare hosts.\n{untestable}"
    )
}

fn to_json(assessment: &Assessment, missing: usize) -> Value {
    let assumption = |(assumption, verdict): &(&Assumption, Verdict)| {
        let (result, reason) = describe(verdict);
        json!({
            "id": assumption.id,
            "statement": assumption.statement,
            "check": assumption.check.map(|check| check.as_str()),
            "result": result,
            "reason": reason,
        })
    };
    let command = |task: Task| {
        let support = assessment.support(task);
        json!({
            "id": task.names().0,
            "result": result(&support, missing).0,
            "holding": support.holding,
            "failing": support.failing,
            "untested": support.untested,
            "unreadable": support.unreadable,
        })
    };
    json!({
        "assumptions": Vec::from_iter(assessment.0.iter().map(assumption)),
        "commands": Task::ALL.map(command),
    })
}
