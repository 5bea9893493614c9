//! Collects problems, and folds equal ones of different hosts.

use config::Suggest;
use phase::phases::Severity;
use phase::{Finding, HostId};
use serde::Serialize;

use crate::run::Run;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// The cluster is not healthy.
    Error,
    Warning,
}

#[derive(Debug, Serialize)]
pub struct Problem {
    pub level: Level,
    /// The hosts or nodes that have the problem. Empty for a problem of the cluster.
    pub hosts: Vec<String>,
    pub message: String,
    /// The next step. A command in it names only the first host.
    pub hint: String,
}

pub(super) struct Problems<'r> {
    run: &'r Run,
    all: Vec<Problem>,
}

impl<'r> Problems<'r> {
    pub(super) fn new(run: &'r Run) -> Self {
        let all = Vec::new();
        Self { run, all }
    }

    pub(super) fn error(&mut self, host: impl Into<Option<HostId>>, message: &str, hint: &str) {
        self.extend([Finding::error(host, message, hint)]);
    }

    pub(super) fn warning(&mut self, host: impl Into<Option<HostId>>, message: &str, hint: &str) {
        self.extend([Finding::warning(host, message, hint)]);
    }

    pub(super) fn extend(&mut self, findings: impl IntoIterator<Item = Finding>) {
        let run = self.run;
        for finding in findings {
            let level = match finding.severity {
                Severity::Error => Level::Error,
                Severity::Warning => Level::Warning,
            };
            let name = finding.host.map(|id| run.name(id));
            self.add(
                level,
                name,
                &finding.message,
                &finding.hint.unwrap_or_default(),
            );
        }
    }

    /// Adds a problem of the cluster, or of the host or node with this name.
    pub(super) fn add(&mut self, level: Level, name: Option<&str>, message: &str, hint: &str) {
        let name = name.map(str::to_owned);
        let is_equal = |one: &&mut Problem| one.level == level && one.message == message;
        match self.all.iter_mut().find(is_equal) {
            Some(equal) => equal.hosts.extend(name),
            None => self.all.push(Problem {
                level,
                hosts: name.into_iter().collect(),
                message: message.to_owned(),
                hint: hint.to_owned(),
            }),
        }
    }

    /// Returns whether there is no error so far.
    pub(super) fn is_healthy(&self) -> bool {
        self.all.iter().all(|one| one.level == Level::Warning)
    }

    /// Returns the problems in the order in which they were found, but errors first.
    pub(super) fn sorted(mut self) -> Vec<Problem> {
        self.all.sort_by_key(|problem| problem.level);
        self.all
    }
}

/// Returns the hint to run a command of launchpad on this cluster.
pub(super) fn run_hint(run: &Run, command: Suggest<'_>) -> String {
    format!("run `{}`", run.config.command_line(command))
}

/// Returns the hint to run a read-only command as root on a host.
pub(super) fn exec_hint(run: &Run, id: HostId, command: &str) -> String {
    let (host, command) = (run.name(id), &Vec::from_iter(command.split(' ')));
    let exec = run.config.command_line(Suggest::Exec { host, command });
    format!("see `{exec}`")
}
