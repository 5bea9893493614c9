//! Converts `rig` errors into failures for the event stream.

use phase::Failure;
use phase::failure::FailedCommand;
use rig::CommandError;

const STDERR_LINES: usize = 20;

/// Converts a command error into a failure with the message `what`.
pub fn explain(what: &str, error: &CommandError) -> Failure {
    let failure = explain_briefly(what, error);
    match error.exited() {
        None => failure,
        Some((command, status, stderr)) => failure.command(FailedCommand {
            command: command.to_owned(),
            status: status.to_string(),
            stderr_tail: last_lines(stderr),
        }),
    }
}

/// Like [`explain`], without the command line and its standard error.
pub fn explain_briefly(what: &str, error: &CommandError) -> Failure {
    let mut failure = Failure::new(what).caused_by(error);
    if let Some(hint) = error.hint() {
        failure = failure.hint(hint);
    }
    if error.is_connection_lost() {
        failure = failure.unreachable();
    }
    failure
}

/// Like [`explain`], with a fallback hint for errors that have none.
pub fn explain_or(what: &str, error: &CommandError, otherwise: impl Into<String>) -> Failure {
    let failure = explain(what, error);
    match failure.hint {
        Some(_) => failure,
        None => failure.hint(otherwise),
    }
}

pub fn last_lines(stderr: &str) -> Vec<String> {
    let mut tail: Vec<String> = stderr
        .lines()
        .rev()
        .take(STDERR_LINES)
        .map(str::to_owned)
        .collect();
    tail.reverse();
    tail
}

pub fn explain_action(error: &configurer::ActionError) -> Failure {
    explain(&error.to_string(), &error.source)
}
