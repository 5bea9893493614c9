//! A serialisable error that can be sent as an event and grouped across hosts.

use std::error::Error;
use std::fmt;

use serde::{Deserialize, Serialize};

/// Why a step, a check or a run failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The error message, in lower case and without the host name.
    pub message: String,
    /// The causes, outermost first.
    pub causes: Vec<String>,
    /// Name of the host, if the failure is specific to one host.
    pub host: Option<String>,
    /// The address of the host, if it differs from the name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// Id of the phase, filled in by the manager.
    pub phase: Option<String>,
    /// The remote command that failed.
    pub command: Option<Box<FailedCommand>>,
    /// A suggested next step for the user.
    pub hint: Option<String>,
    /// The id of the check that failed, if the failure comes from a check.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Whether the host was unreachable.
    pub unreachable: bool,
    /// Whether to exclude this host and continue, regardless of the exclusion budget.
    #[serde(skip)]
    pub excludes_host: bool,
    /// Whether the run stops even if the host could be excluded.
    #[serde(skip)]
    pub stops_run: bool,
    /// Whether waiting or retrying can help.
    #[serde(skip)]
    pub persistence: Persistence,
}

/// How long the cause of a failure lasts. Waits and retries decide by it when to give up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Persistence {
    /// The cause may end at any time, like a host that is down.
    #[default]
    Temporary,
    /// The cause is permanent unless it ends soon, like a login that a booting host refuses.
    Persistent,
    /// The cause lasts until the user corrects it.
    Permanent,
}

/// A remote command that failed, redacted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedCommand {
    /// The command as text, redacted.
    pub command: String,
    /// The exit status as text, for example `exit status 3` or `signal KILL`.
    pub status: String,
    /// The last lines of its standard error.
    pub stderr_tail: Vec<String>,
    /// The last lines of its standard output, if it is a command of the operator. The output of
    /// launchpad's own commands is data, and may contain secrets.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stdout_tail: Vec<String>,
}

impl Failure {
    pub fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            causes: Vec::new(),
            host: None,
            address: None,
            phase: None,
            command: None,
            hint: None,
            id: None,
            unreachable: false,
            excludes_host: false,
            stops_run: false,
            persistence: Persistence::Temporary,
        }
    }

    /// Returns a failure with the message of an error, and its sources as causes.
    pub fn of(error: &(dyn Error + '_)) -> Self {
        Self {
            causes: error.source().map(texts).unwrap_or_default(),
            ..Self::new(error.to_string())
        }
    }

    /// Adds an error and its sources as causes.
    #[must_use]
    pub fn caused_by(mut self, error: &(dyn Error + '_)) -> Self {
        self.causes.extend(texts(error));
        self
    }

    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Sets the hint, unless the failure has its own.
    #[must_use]
    pub fn or_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint.get_or_insert_with(|| hint.into());
        self
    }

    /// Names the check that has failed.
    #[must_use]
    pub fn with_id(mut self, id: &str) -> Self {
        self.id = Some(id.to_owned());
        self
    }

    /// Records how long the cause lasts.
    #[must_use]
    pub fn lasting(mut self, persistence: Persistence) -> Self {
        self.persistence = persistence;
        self
    }

    /// Returns whether neither a wait nor a retry can help.
    pub fn is_permanent(&self) -> bool {
        self.persistence == Persistence::Permanent
    }

    #[must_use]
    pub fn command(mut self, command: FailedCommand) -> Self {
        self.command = Some(Box::new(command));
        self
    }

    /// Sets the host, unless it is already set.
    #[must_use]
    pub fn on_host(mut self, host: &str) -> Self {
        self.host.get_or_insert_with(|| host.to_owned());
        self
    }

    /// Records the address of the host if it differs from the name.
    #[must_use]
    pub fn reached_at(mut self, name: &str, address: &str) -> Self {
        self.address = (name != address).then(|| address.to_owned());
        self
    }

    /// Sets the phase, unless it is already set.
    #[must_use]
    pub fn in_phase(mut self, phase: &str) -> Self {
        self.phase.get_or_insert_with(|| phase.to_owned());
        self
    }

    /// Lets the other hosts continue without this host.
    #[must_use]
    pub fn excluding_host(mut self) -> Self {
        self.excludes_host = true;
        self
    }

    /// Stops the run even if the host could be excluded.
    #[must_use]
    pub fn stopping_run(mut self) -> Self {
        self.stops_run = true;
        self
    }

    /// Marks the host as unreachable.
    #[must_use]
    pub fn unreachable(mut self) -> Self {
        self.unreachable = true;
        self
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(host) = &self.host {
            write!(f, "{host}: ")?;
        }
        f.write_str(&self.message)?;
        for cause in &self.causes {
            write!(f, ": {cause}")?;
        }
        Ok(())
    }
}

impl Error for Failure {}

/// Formats an error and its sources as one line.
pub fn chain(error: &dyn Error) -> String {
    texts(error).join(": ")
}

/// Returns the messages of an error and its sources, outermost first.
fn texts(error: &dyn Error) -> Vec<String> {
    let mut texts = vec![error.to_string()];
    let mut source = error.source();
    while let Some(cause) = source {
        texts.push(cause.to_string());
        source = cause.source();
    }
    texts
}
