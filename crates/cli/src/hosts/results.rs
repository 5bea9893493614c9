//! Per-host results, formatted as text, JSON or an exit status.

use std::time::Duration;

use phase::Failure;
use report::fold::Titles;
use report::{errors, phrases};
use rig::ExitStatus;
use rig::observer::OutputStream;
use serde_json::{Map, Value, json};

use super::writer::Writer;
use crate::error;

/// Number of trailing output bytes kept for the summary.
const TAIL: usize = 4 << 10;
/// Number of trailing output lines shown in the summary.
const TAIL_LINES: usize = 20;
/// Exit status for a timeout, as in `timeout(1)`.
const TIMED_OUT: u8 = 124;
/// Exit status for an unreachable host, as in `ssh(1)`.
const UNREACHABLE: u8 = 255;

/// How the operation on a host ended.
#[derive(Debug)]
pub(crate) enum Ended {
    /// The remote command exited.
    Status(ExitStatus),
    /// The operation failed without an exit status.
    Failed(Box<Failure>),
    TimedOut(Duration),
    /// Cancelled by a signal, or because stdout was closed.
    Interrupted,
    /// Skipped because another host failed.
    NotStarted,
}

/// The result for one host.
#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) name: String,
    pub(crate) ended: Ended,
    /// The end of the host's output.
    pub(crate) tail: Vec<u8>,
    /// Command-specific JSON fields.
    pub(crate) details: Map<String, Value>,
    pub(crate) duration: Duration,
    /// Whether the operation was started on the host.
    pub(crate) was_started: bool,
}

impl Outcome {
    /// Creates the outcome for a host on which the operation never started.
    pub(crate) fn not_started(name: &str, ended: Ended) -> Self {
        Self {
            was_started: false,
            ..Self::of(name, ended)
        }
    }

    pub(crate) fn of(name: &str, ended: Ended) -> Self {
        Self {
            name: name.to_owned(),
            ended,
            tail: Vec::new(),
            details: Map::new(),
            duration: Duration::ZERO,
            was_started: true,
        }
    }

    /// Returns whether the operation succeeded.
    pub(crate) fn is_success(&self) -> bool {
        matches!(&self.ended, Ended::Status(status) if status.success())
    }

    /// Describes how the operation has ended, without its output.
    pub(crate) fn result(&self) -> String {
        self.failure().map_or_else(
            || ExitStatus::Code(0).to_string(),
            |failure| failure.message,
        )
    }

    /// Converts the outcome to a failure, or returns `None` on success.
    fn failure(&self) -> Option<Failure> {
        let failure = match &self.ended {
            Ended::Status(status) if status.success() => return None,
            Ended::Failed(failure) => (**failure).clone(),
            Ended::Status(status) => {
                let mut failure = Failure::new(status.to_string());
                failure.causes = tail_lines(&self.tail);
                failure
            }
            Ended::TimedOut(limit) => {
                let mut failure =
                    Failure::new(format!("timed out after {}", format_timeout(*limit)));
                failure.causes = tail_lines(&self.tail);
                failure
            }
            Ended::Interrupted => Failure::new("interrupted"),
            Ended::NotStarted => Failure::new("not started because another host failed"),
        };
        Some(failure.on_host(&self.name))
    }

    /// Converts the outcome to JSON: the common fields plus the command-specific details.
    pub(crate) fn to_json(&self) -> Value {
        let (status, signal) = match &self.ended {
            Ended::Status(ExitStatus::Code(code)) => (json!(code), Value::Null),
            Ended::Status(ExitStatus::Signal(name)) => (Value::Null, json!(name)),
            _ => (Value::Null, Value::Null),
        };
        let (state, error) = match &self.ended {
            Ended::Status(status) if status.success() => ("done", Value::Null),
            Ended::Status(_) => ("failed", Value::Null),
            Ended::Failed(failure) => (
                if failure.unreachable {
                    "unreachable"
                } else {
                    "failed"
                },
                json!({
                    "message": failure.message,
                    "causes": failure.causes,
                    "hint": failure.hint,
                }),
            ),
            Ended::TimedOut(_) => ("timed-out", Value::Null),
            Ended::Interrupted => ("interrupted", Value::Null),
            Ended::NotStarted => ("not-begun", Value::Null),
        };
        let mut object = json!({
            "host": self.name,
            "state": state,
            "status": status,
            "signal": signal,
            "error": error,
            "duration_ms": u64::try_from(self.duration.as_millis()).unwrap_or(u64::MAX),
        });
        if let Value::Object(object) = &mut object {
            object.extend(self.details.clone());
        }
        object
    }
}

/// Prints a JSON line for each host that never started. The other hosts were already reported.
pub(crate) async fn write_not_started(outcomes: &[Outcome], writer: &Writer) {
    let mut lines = String::new();
    for outcome in outcomes {
        if !outcome.was_started {
            lines.push_str(&format!("{}\n", outcome.to_json()));
        }
    }
    writer.write(OutputStream::Stdout, lines.into_bytes()).await;
}

/// Appends `bytes` to `tail`, discarding old output to bound its size.
pub(crate) fn keep_tail(tail: &mut Vec<u8>, bytes: &[u8]) {
    tail.extend_from_slice(bytes);
    if tail.len() > 2 * TAIL {
        tail.drain(..tail.len() - TAIL);
    }
}

/// Returns the last lines of the output, without terminal control sequences.
fn tail_lines(tail: &[u8]) -> Vec<String> {
    let text = String::from_utf8_lossy(&tail[tail.len().saturating_sub(TAIL)..]);
    let lines: Vec<String> = text
        .lines()
        .map(|line| rig::observer::printable(line).trim_end().to_owned())
        .filter(|line| !line.is_empty())
        .collect();
    lines[lines.len().saturating_sub(TAIL_LINES)..].to_vec()
}

/// Returns the overall exit status. This is 255 if any host was unreachable. Otherwise, a single
/// host determines the status, and several hosts yield 1 if any of them failed.
pub(crate) fn status(outcomes: &[Outcome]) -> u8 {
    let is_unreached =
        |outcome: &Outcome| matches!(&outcome.ended, Ended::Failed(failure) if failure.unreachable);
    if outcomes.iter().any(is_unreached) {
        return UNREACHABLE;
    }
    match outcomes {
        [one] => match &one.ended {
            Ended::Status(status) => status_of(status),
            Ended::TimedOut(_) => TIMED_OUT,
            Ended::Failed(_) | Ended::Interrupted | Ended::NotStarted => error::FAILED,
        },
        several if several.iter().all(Outcome::is_success) => error::DONE,
        _ => error::FAILED,
    }
}

/// Converts an exit status to the number that a shell would report.
fn status_of(status: &ExitStatus) -> u8 {
    const SIGNALS: &[(&str, u8)] = &[
        ("HUP", 1),
        ("INT", 2),
        ("QUIT", 3),
        ("ILL", 4),
        ("TRAP", 5),
        ("ABRT", 6),
        ("BUS", 7),
        ("FPE", 8),
        ("KILL", 9),
        ("USR1", 10),
        ("SEGV", 11),
        ("USR2", 12),
        ("PIPE", 13),
        ("ALRM", 14),
        ("TERM", 15),
    ];
    match status {
        // Windows exit codes can exceed 255; truncation must not turn a failure into 0.
        ExitStatus::Code(code) => u8::try_from(*code).unwrap_or(error::FAILED),
        ExitStatus::Signal(name) => {
            let by_name = SIGNALS.iter().find(|(known, _)| known == name);
            let number = by_name.map(|(_, number)| *number).or(name.parse().ok());
            number.map_or(error::FAILED, |number| 128_u8.saturating_add(number))
        }
    }
}

/// Summarizes the failures, grouping identical ones. Returns `None` if nothing failed, or if
/// there is a single host and its command exited or was interrupted.
pub(crate) fn summary(outcomes: &[Outcome]) -> Option<String> {
    let failures: Vec<Failure> = outcomes.iter().filter_map(Outcome::failure).collect();
    // A summary would only repeat the host's own output, or the fact that the user pressed Ctrl-C.
    let needs_no_summary =
        |one: &Outcome| matches!(one.ended, Ended::Status(_) | Ended::Interrupted);
    match outcomes {
        [one] if needs_no_summary(one) => return None,
        [_] => {
            return Some(
                errors::text(&failures, &Titles::default())
                    .trim_end()
                    .to_owned(),
            );
        }
        _ if failures.is_empty() => return None,
        _ => {}
    }
    let mut text = format!("error: {}", headline(outcomes));
    for group in errors::group(&failures) {
        let mut lines = if group.failure.unreachable || group.failure.hint.is_some() {
            errors::block(&group, &Titles::default())
        } else {
            with_output(&group)
        }
        .into_iter();
        text.push_str(&format!("\n- {}", lines.next().unwrap_or_default()));
        for line in lines {
            text.push_str(&format!("\n  {line}"));
        }
    }
    Some(text)
}

/// Formats the numbers of failed, interrupted and skipped hosts.
fn headline(outcomes: &[Outcome]) -> String {
    let of = |fits: fn(&Ended) -> bool| outcomes.iter().filter(|one| fits(&one.ended)).count();
    let not_started = of(|ended| matches!(ended, Ended::NotStarted));
    let interrupted = of(|ended| matches!(ended, Ended::Interrupted));
    let bad = outcomes.iter().filter(|one| !one.is_success()).count();
    let parts = [
        (bad - not_started - interrupted, "failed"),
        (interrupted, "interrupted"),
        (not_started, "not started"),
    ];
    let mut text = String::new();
    for (count, what) in parts.into_iter().filter(|(count, _)| *count > 0) {
        if text.is_empty() {
            text = format!("{count} of {} hosts {what}", outcomes.len());
        } else {
            text.push_str(&format!(", {count} {what}"));
        }
    }
    text
}

/// Formats a group of failures whose causes are lines of command output.
fn with_output(group: &errors::Group<'_>) -> Vec<String> {
    let message = &group.failure.message;
    let mut lines = match group.hosts.as_slice() {
        [] => vec![message.clone()],
        [host] => vec![format!("{host}: {message}")],
        hosts => vec![
            format!("{} hosts: {message}", hosts.len()),
            format!("  hosts: {}", phrases::name_hosts(hosts)),
        ],
    };
    lines.extend(
        group
            .failure
            .causes
            .iter()
            .map(|line| format!("  | {line}")),
    );
    lines
}

/// Formats a timeout in minutes or seconds.
fn format_timeout(limit: Duration) -> String {
    match limit.as_secs() {
        seconds if seconds >= 60 && seconds.is_multiple_of(60) => format!("{} min", seconds / 60),
        seconds => format!("{seconds} s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exited(name: &str, code: u32, tail: &str) -> Outcome {
        Outcome {
            tail: tail.as_bytes().to_vec(),
            ..Outcome::of(name, Ended::Status(ExitStatus::Code(code)))
        }
    }

    fn unreachable(name: &str) -> Outcome {
        let failure = Failure::new("cannot connect").on_host(name).unreachable();
        Outcome::of(name, Ended::Failed(Box::new(failure)))
    }

    #[test]
    fn a_single_host_determines_the_exit_status() {
        let status_of_one = |ended| status(&[Outcome::of("a", ended)]);

        assert_eq!(status(&[exited("a", 0, "")]), 0);
        assert_eq!(status(&[exited("a", 37, "")]), 37);
        assert_eq!(status(&[exited("a", 256, "")]), 1);
        let killed = ExitStatus::Signal("KILL".to_owned());
        assert_eq!(status_of_one(Ended::Status(killed)), 137);
        let local = ExitStatus::Signal("15".to_owned());
        assert_eq!(status_of_one(Ended::Status(local)), 143);
        assert_eq!(status_of_one(Ended::TimedOut(Duration::from_secs(1))), 124);
        assert_eq!(status(&[unreachable("a")]), 255);
    }

    #[test]
    fn any_failed_host_makes_the_exit_status_nonzero() {
        assert_eq!(status(&[]), 0);
        assert_eq!(status(&[exited("a", 0, ""), exited("b", 0, "")]), 0);
        assert_eq!(status(&[exited("a", 0, ""), exited("b", 7, "")]), 1);
        assert_eq!(status(&[exited("a", 7, ""), unreachable("b")]), 255);
    }

    #[test]
    fn groups_identical_failures() {
        let mut outcomes: Vec<Outcome> = (1..=7)
            .map(|number| {
                let name = format!("w{number}");
                exited(
                    &name,
                    2,
                    &format!("{name}: no \u{1b}[1msuch\u{1b}[m file\n"),
                )
            })
            .collect();
        outcomes.push(exited("w8", 0, "fine"));
        outcomes.push(exited("w9", 2, "another\n"));
        outcomes.push(unreachable("m1"));

        let expected = "\
error: 9 of 10 hosts failed
- 7 hosts: exit status 2
    hosts: w1, w2, w3, w4, w5 and 2 more
    | w1: no such file
- w9: exit status 2
    | another
- m1: cannot connect";
        assert_eq!(summary(&outcomes).as_deref(), Some(expected));
    }

    #[test]
    fn skipped_hosts_are_not_counted_as_failed() {
        let not_started = |name| Outcome::not_started(name, Ended::NotStarted);
        let outcomes = [exited("a", 1, ""), not_started("b"), not_started("c")];

        let text = summary(&outcomes).unwrap();

        let expected = "\
error: 1 of 3 hosts failed, 2 not started
- a: exit status 1
- 2 hosts: not started because another host failed
    hosts: b, c";
        assert_eq!(text, expected);
        let stopped = [Outcome::of("a", Ended::Interrupted), not_started("b")];
        let text = summary(&stopped).unwrap();
        assert!(
            text.starts_with("error: 1 of 2 hosts interrupted, 1 not started"),
            "{text}"
        );
    }

    #[test]
    fn omits_the_summary_if_the_only_host_exited() {
        assert_eq!(summary(&[exited("a", 2, "no\n")]), None);
        let text = summary(&[unreachable("a")]);
        assert_eq!(text.as_deref(), Some("error: a: cannot connect"));
    }

    #[test]
    fn json_reports_state_status_and_error() {
        let object = exited("a", 3, "").to_json();

        assert_eq!(object["state"], "failed");
        assert_eq!(object["status"], 3);
        assert_eq!(object["error"], Value::Null);
        let object = unreachable("a").to_json();
        assert_eq!(object["state"], "unreachable");
        assert_eq!(object["error"]["message"], "cannot connect");
    }

    #[test]
    fn keeps_only_the_tail_of_long_output() {
        let mut tail = Vec::new();
        for number in 0..10_000 {
            keep_tail(&mut tail, format!("line {number}\n").as_bytes());
        }

        assert!(tail.len() <= 2 * TAIL);
        let lines = tail_lines(&tail);
        assert_eq!(lines.len(), TAIL_LINES);
        assert_eq!(lines.last().map(String::as_str), Some("line 9999"));
    }
}
