//! Decides which problems fail `status`, and passes the result to `--notify`.

use std::collections::BTreeSet;
use std::time::Duration;

use phase::Failure;
use product::check_id::CheckId;
use product::status::{Level, Problem, Status};
use report::phrases::{count, name_hosts, with_id};

use super::StatusArguments;
use crate::error::CliError;
use crate::run::notify::notify;
use crate::run::outcome::Outcome;
use crate::world::World;

/// Reports the result of a status that has been printed, and returns the exit status.
pub(super) async fn conclude(
    world: &mut World,
    status: &Status,
    verdict: String,
    arguments: &StatusArguments,
    elapsed: Duration,
) -> u8 {
    let failing = failing(status, arguments);
    // The first line may say "healthy", so the exit status needs an explanation.
    if status.healthy && !failing.is_empty() {
        world.say(&refusal(&failing).text());
    }
    let failures = failing.into_iter().map(failure).collect();
    let mut outcome = Outcome::without_run(world, "status", failures);
    if let Some(command) = &arguments.notify.notify {
        outcome.duration_ms = elapsed.as_millis().try_into().unwrap_or(u64::MAX);
        outcome.verdict = Some(verdict);
        notify(world, command, &outcome).await;
    }
    outcome.status
}

/// Returns the problems that make `status` exit with 1.
pub(super) fn failing<'s>(status: &'s Status, arguments: &StatusArguments) -> Vec<&'s Problem> {
    let fails = |problem: &&Problem| {
        let is_accepted =
            problem.is_passing || arguments.skip_check.iter().any(|id| id == problem.id);
        problem.level == Level::Error || arguments.fail_on_warning && !is_accepted
    };
    status.problems.iter().filter(fails).collect()
}

fn refusal(warnings: &[&Problem]) -> CliError {
    let ids: BTreeSet<&str> = warnings.iter().map(|warning| warning.id).collect();
    let ids: Vec<&str> = ids.into_iter().collect();
    let message = format!(
        "`--fail-on-warning` is set, and does not exempt {}",
        count(warnings.len(), "warning")
    );
    CliError::Prepare(with_id(&message, Some(CheckId::FailOnWarning.as_str()))).hint(format!(
        "fix the cause. To accept it, add `--skip-check {}`",
        ids.join(",")
    ))
}

fn failure(problem: &Problem) -> Failure {
    let hosts: Vec<&str> = problem.hosts.iter().map(String::as_str).collect();
    Failure {
        host: (!hosts.is_empty()).then(|| name_hosts(&hosts)),
        ..Failure::new(&problem.message).with_id(problem.id)
    }
}
