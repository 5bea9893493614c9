//! Converts `rig` errors into failures for the event stream.

use std::collections::VecDeque;
use std::error::Error;

use phase::failure::FailedCommand;
use phase::{Context, Event, Failure, HostId, Persistence, Polled};
use rig::{CommandError, ConnectionError};

use crate::run::ClusterDomain;

const TAIL_LINES: usize = 20;

/// `docker run` has the same exit status if the program is missing in an image.
const MISSING_PROGRAM: &str = "install the missing program on the host, or add its directory to `PATH`, then run again. \
    If a container reports it, check its image";

/// An error that knows whether waiting can help.
pub(crate) trait Classify: Error + Sized {
    /// Adds the persistence and the hint of this error to a failure, unless the error is temporary.
    fn classify(&self, failure: Failure) -> Failure;

    /// Converts the error into a classified failure.
    fn failure(&self) -> Failure {
        self.classify(Failure::of(self))
    }

    /// Converts the error into the result of a poll.
    fn polled<T>(&self) -> Polled<T> {
        Polled::failed(self.failure())
    }
}

impl Classify for CommandError {
    fn classify(&self, failure: Failure) -> Failure {
        if !self.is_persistent() {
            return failure;
        }
        let missing = || {
            self.is_missing_program()
                .then(|| MISSING_PROGRAM.to_owned())
        };
        Failure {
            hint: self.hint().or_else(missing),
            unreachable: self.is_connection_lost(),
            ..failure.lasting(Persistence::Persistent)
        }
    }

    fn failure(&self) -> Failure {
        with_command(self.classify(Failure::of(self)), self)
    }
}

impl Classify for ConnectionError {
    fn classify(&self, failure: Failure) -> Failure {
        let persistence = match self {
            Self::Connect(error) if error.is_persistent() => Persistence::Persistent,
            Self::DialForbidden { .. } | Self::Unsupported { .. } => Persistence::Permanent,
            _ => return failure,
        };
        Failure {
            hint: self.hint(),
            unreachable: self.is_lost(),
            ..failure.lasting(persistence)
        }
    }
}

/// Converts a command error into a failure with the message `what`.
pub fn explain(what: &str, error: &CommandError) -> Failure {
    with_command(explain_briefly(what, error), error)
}

fn with_command(failure: Failure, error: &CommandError) -> Failure {
    match error.exited() {
        None => failure,
        Some((command, status, stderr)) => failure.command(FailedCommand {
            command: command.to_owned(),
            status: status.to_string(),
            stderr_tail: last_lines(stderr),
            stdout_tail: Vec::new(),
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
    error.classify(failure)
}

/// Like [`explain`], with a fallback hint for errors that have none.
pub fn explain_or(what: &str, error: &CommandError, otherwise: impl Into<String>) -> Failure {
    let failure = explain(what, error);
    match error.hint() {
        Some(_) => failure,
        None => failure.hint(otherwise),
    }
}

/// Describes a failure in one line, with the last line that its command has printed as an error.
pub(crate) fn with_stderr(failure: &Failure) -> String {
    match failure
        .command
        .as_ref()
        .and_then(|command| command.stderr_tail.last())
    {
        Some(line) => format!("{failure}: {line}"),
        None => failure.to_string(),
    }
}

/// Fails a step if there are any `failures`. It can return only one, so the others become events.
pub(crate) fn fail_with_all(
    cx: &Context<ClusterDomain>,
    mut failures: Vec<Failure>,
) -> Result<(), Failure> {
    let last = failures.pop();
    for failure in failures {
        let failure = failure.in_phase(cx.phase);
        cx.emit(Event::Failed { failure });
    }
    last.map_or(Ok(()), Err)
}

/// Logs why a run continues without knowing `subject`.
pub(crate) fn log_unknown(cx: &Context<ClusterDomain>, host: HostId, subject: &str, cause: &str) {
    cx.emit(Event::FactGathered {
        host: Some(cx.run.name(host).to_owned()),
        fact: "unknown".to_owned(),
        value: serde_json::json!({ "subject": subject, "cause": cause }),
    });
}

pub fn last_lines(stderr: &str) -> Vec<String> {
    let mut tail: Vec<String> = stderr
        .lines()
        .rev()
        .take(TAIL_LINES)
        .map(str::to_owned)
        .collect();
    tail.reverse();
    tail
}

/// The last lines that a streamed command has printed. Package managers explain their failures on
/// standard output.
#[derive(Default)]
pub(crate) struct StdoutTail(VecDeque<String>);

impl StdoutTail {
    pub(crate) fn push(&mut self, line: &str) {
        if self.0.len() == TAIL_LINES {
            self.0.pop_front();
        }
        self.0.push_back(line.to_owned());
    }

    pub(crate) fn into_lines(self) -> Vec<String> {
        self.0.into()
    }
}

pub fn explain_action(error: &configurer::ActionError) -> Failure {
    explain(&error.to_string(), &error.source)
}
