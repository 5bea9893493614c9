//! Explains why an engine has not started, from the end of its log.
//!
//! The log also has earlier starts. Quoted whole, it would push the headline of the error off the
//! screen. The log of the run keeps all lines.

use phase::Failure;

use crate::check_id::CheckId;
use crate::tool::messages::{START_ERRORS, contains_any};

const HINT: &str = "read the log of the engine on the host (`journalctl -u docker`), correct the cause, then run again";

const MAX_LINES: usize = 3;

/// Messages of an engine that has run. Earlier lines cannot explain this failure.
const HAS_RUN: [&str; 3] = [
    "Daemon has completed initialization",
    "API listen on",
    "Daemon shutdown complete",
];

/// The first messages of systemd and of the engine in an attempt to start.
const BEGINS: [&str; 2] = ["]: Starting ", "msg=\"Starting up\""];

/// Messages that accompany every stop or failed start.
const ROUTINE: [&str; 13] = [
    "level=info",
    "level=debug",
    "]: Started ",
    "]: Stopping ",
    "]: Stopped ",
    "]: Failed to start ",
    ": Deactivated successfully",
    ": Succeeded",
    ": Consumed ",
    ": Failed with result",
    ": Scheduled restart job",
    ": Start request repeated too quickly",
    "See \"systemctl status",
];

/// Reduces the failure of a command that starts the engine to the attempt that has failed.
pub(crate) fn explain(mut failure: Failure) -> Failure {
    // Without an exit status, the connection has failed or the time is up.
    if let Some(command) = &mut failure.command {
        let mut lines = last_attempt(&command.stderr_tail);
        let reason = lines
            .iter()
            .rposition(|line| contains_any(line, START_ERRORS));
        // The report shows the whole output of a command that has no lines left.
        let reason = reason.map(|at| {
            if lines.len() > 1 {
                lines.remove(at)
            } else {
                lines[at].clone()
            }
        });
        if !lines.is_empty() {
            failure.causes = Vec::from_iter(reason);
            command.stderr_tail = lines.split_off(lines.len().saturating_sub(MAX_LINES));
        }
    }
    if failure.unreachable {
        return failure;
    }
    CheckId::EngineStart.failure(failure.or_hint(HINT))
}

/// Returns the notable messages of the last attempt that has any. systemd may have begun another.
fn last_attempt(log: &[String]) -> Vec<String> {
    let recent = log
        .rsplit(|line| contains_any(line, &HAS_RUN))
        .next()
        .unwrap_or_default();
    let messages = |attempt: &[String]| {
        let notable = attempt.iter().filter(|line| !contains_any(line, &ROUTINE));
        Vec::from_iter(notable.map(|line| without_prefix(line).to_owned()))
    };
    let attempts = recent.rsplit(|line| contains_any(line, &BEGINS));
    attempts
        .map(messages)
        .find(|lines| !lines.is_empty())
        .unwrap_or_default()
}

/// Removes the time, the host and the process from a line of the journal.
fn without_prefix(line: &str) -> &str {
    match line.split_once("]: ") {
        Some((prefix, message)) if !prefix.contains(": ") => message,
        _ => line,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The output of a real systemd and engine.
    const RECORDED: &str = include_str!(
        "../../../../testing/conformance/recorded/changes/039-restart-engine-broken.txt"
    );

    fn quoted(more: &str) -> Vec<String> {
        last_attempt(&Vec::from_iter(
            RECORDED.lines().chain(more.lines()).map(str::to_owned),
        ))
    }

    #[test]
    fn quotes_only_the_last_attempt_that_has_failed() {
        let again = "Nov 25 21:52:41 m1 systemd[1]: Starting docker.service...";
        let other = format!("{again}\nNov 25 21:52:41 m1 dockerd[9]: no space left on device");

        let lines = quoted("");

        assert_eq!(lines.len(), 2, "{lines:?}");
        assert!(lines[0].starts_with("unable to configure"), "{lines:?}");
        assert_eq!(quoted(again), lines);
        assert_eq!(quoted(&other), ["no space left on device"]);
    }
}
