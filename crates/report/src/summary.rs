//! The summary at the end of a run: result, failures, excluded hosts and slowest steps.

use phase::consent::PLAN_CHANGED;
use phase::{Ending, Failure, LossKind};

use crate::elapsed::Elapsed;
use crate::errors::{block, group};
use crate::fold::{Ended, Fold};
use crate::line::{Level, Line};
use crate::phrases::{count, counted_hosts};
use crate::printable::printable;

/// Minimum duration of a run for the slowest steps to be reported.
const SLOWEST_THRESHOLD_MS: u64 = 10_000;

/// Returns the summary lines, or no lines if the run has not ended.
pub fn lines(fold: &Fold) -> Vec<Line> {
    let Some(ended) = &fold.ended else {
        return Vec::new();
    };
    let mut lines = Vec::new();
    // Failures in an interrupted run are only warnings, because the user requested the stop.
    let level = match ended.ending {
        Ending::Interrupted => Level::Warn,
        _ => Level::Error,
    };
    // If a run fails before its plan, a cause that has also excluded workers is shown only once.
    let mut failures = fold.failures.clone();
    let mut others = Vec::new();
    for (host, failure) in &fold.excluded {
        let failure = failure.clone().on_host(host);
        let is_same = |known: &Failure| group([known, &failure]).len() == 1;
        if fold.counts.plans == 0 && fold.failures.iter().any(is_same) {
            failures.push(failure);
        } else {
            let message = format!("excluded: {}", failure.message);
            let host = Some(host.clone());
            others.push(Failure {
                message,
                host,
                ..failure
            });
        }
    }
    for (level, failures) in [(level, failures), (Level::Warn, others)] {
        for group in group(&failures) {
            lines.extend(Line::message(level, block(&group, &fold.titles)));
        }
    }
    lines.extend(left_running(fold, ended));
    lines.extend(fold.destroyed.iter().map(destroyed));
    if matches!(ended.ending, Ending::Done | Ending::Partial) {
        lines.extend(
            fold.postponed
                .iter()
                .map(|text| Line::info(printable(text))),
        );
    }
    lines.extend(slowest(fold, ended));
    lines.push(last_line(fold, ended));
    lines
}

/// Returns the follow-up lines: the command to repeat the run, the report command and the log path.
///
/// `report` is the command that generates a report of the run.
pub fn pointers(
    fold: &Fold,
    repeat_with: Option<&str>,
    report: Option<&str>,
    log: Option<&str>,
) -> Vec<Line> {
    let Some(ended) = &fold.ended else {
        return Vec::new();
    };
    let (level, again) = match ended.ending {
        Ending::Done | Ending::Planned => (Level::Info, false),
        Ending::Interrupted => (Level::Info, true),
        Ending::Partial => (Level::Warn, true),
        Ending::Failed | Ending::Panicked => (Level::Error, true),
    };
    let mut ids = fold.failures.iter().map(|failure| failure.id.as_deref());
    let repeat_with = repeat_with.filter(|_| !ids.any(|id| id == Some(PLAN_CHANGED)));
    let has_worked = fold.counts.steps_done + fold.counts.steps_failed > 0;
    let mut lines = Vec::new();
    let mut point = |level, what: &str, to: Option<&str>| {
        lines.extend(to.map(|to| Line {
            level,
            leads: false,
            text: format!("  {what}: {to}"),
        }));
    };
    point(level, "repeat with", repeat_with.filter(|_| again));
    point(level, "report", report.filter(|_| has_worked));
    // After a successful run, the log path is only shown at debug level.
    let weight = if again { level } else { Level::Debug };
    point(weight, "log", log);
    lines
}

/// Lists the steps that a forced stop interrupted. They may still be running on the hosts.
fn left_running(fold: &Fold, ended: &Ended) -> Vec<Line> {
    let line = |running: &crate::fold::RunningStep| {
        let elapsed = Elapsed(ended.duration_ms.saturating_sub(running.since_ms));
        let step = &running.step;
        let text = format!(
            "{}: still running after {elapsed}: {}",
            step.host, step.what
        );
        Line::new(Level::Warn, printable(&text))
    };
    fold.steps.values().map(line).collect()
}

/// Names a destructive change that a failed or unfinished step has made.
fn destroyed((subject, kind): (&String, &LossKind)) -> Line {
    let text = if *kind == LossKind::ManagerRole {
        format!("{subject}: was demoted before its step stopped, and is now a worker")
    } else {
        format!("{subject}: was removed before its step stopped")
    };
    Line::new(Level::Warn, printable(&text))
}

fn slowest(fold: &Fold, ended: &Ended) -> Vec<Line> {
    if ended.duration_ms < SLOWEST_THRESHOLD_MS || fold.slowest_steps.is_empty() {
        return Vec::new();
    }
    let steps: Vec<String> = fold
        .slowest_steps
        .iter()
        .map(|step| {
            let title = fold.titles.of(&step.phase);
            let took = Elapsed(step.duration_ms);
            match step.subject.as_str() {
                phase::step::CLUSTER => format!("{title} {took}"),
                host => format!("{title} on {host} {took}"),
            }
        })
        .collect();
    let hosts: Vec<String> = fold
        .slowest_hosts()
        .into_iter()
        .map(|(host, ms)| format!("{host} {}", Elapsed(ms)))
        .collect();
    let texts = [
        format!("Slowest steps: {}", steps.join(", ")),
        format!("Slowest hosts: {}", hosts.join(", ")),
    ];
    // Use debug level, because the HTML report already shows these timings.
    texts
        .map(|text| Line::new(Level::Debug, printable(&text)))
        .to_vec()
}

fn last_line(fold: &Fold, ended: &Ended) -> Line {
    let took = Elapsed(ended.duration_ms);
    let done = usize::try_from(ended.steps_done).unwrap_or(usize::MAX);
    let steps = count(done, "step");
    let so_far = match done {
        0 if fold.counts.changes == 0 => "nothing was changed".to_owned(),
        // Only records have changed, such as labels.
        0 if fold.affected_hosts.is_empty() && fold.steps.is_empty() => {
            "no step was run".to_owned()
        }
        // The first step failed or was interrupted.
        0 => "no step was completed, but hosts may have changed".to_owned(),
        done => format!(
            "{done} of {} done",
            count(fold.steps_planned().max(done), "step")
        ),
    };
    let excluded: Vec<&str> = fold
        .excluded
        .iter()
        .map(|(host, _)| host.as_str())
        .collect();
    let (level, text) = match ended.ending {
        Ending::Done if ended.steps_done == 0 && !fold.only().is_empty() => {
            let hosts = counted_hosts(&fold.only());
            (
                Level::Info,
                format!("Done in {took}: nothing to change on {hosts}"),
            )
        }
        Ending::Done if ended.steps_done == 0 => {
            (Level::Info, format!("Done in {took}: nothing to change"))
        }
        Ending::Done => {
            let hosts = count(fold.affected_hosts.len(), "host");
            (Level::Info, format!("Done in {took}: {steps} on {hosts}"))
        }
        Ending::Planned if !excluded.is_empty() => {
            let excluded = counted_hosts(&excluded);
            let text = format!("Planned in {took} without {excluded}: nothing was changed");
            (Level::Warn, text)
        }
        Ending::Planned => (
            Level::Debug,
            format!("Planned in {took}: nothing was changed"),
        ),
        Ending::Partial => {
            let excluded = counted_hosts(&excluded);
            let text = format!("Ended after {took} without {excluded}: {steps} on the other hosts");
            (Level::Warn, text)
        }
        Ending::Failed => (Level::Error, format!("Failed after {took}: {so_far}")),
        Ending::Interrupted => {
            let why = match fold.stopping.as_deref() {
                Some("signal 2") => "Ctrl-C",
                other => other.unwrap_or("at once"),
            };
            let text = format!("Interrupted after {took} ({why}): {so_far}");
            (Level::Info, text)
        }
        Ending::Panicked => {
            let text =
                format!("internal error after {took}: please report it, with the log of this run");
            (Level::Error, text)
        }
    };
    Line::new(level, printable(&text))
}
