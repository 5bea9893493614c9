//! Collects problems, and folds equal ones of different hosts.

use config::Suggest;
use phase::phases::Severity;
use phase::{Finding, HostId};
use serde::Serialize;

use crate::check_id::CheckId;
use crate::run::Run;

/// The part of a message that names the time limit as the cause.
pub(super) const TOO_LATE: &str = "no answer within the time limit of `status`";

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
    /// The id of the check.
    pub id: &'static str,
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

    pub(super) fn push(&mut self, finding: Finding) {
        let name = finding.host.map(|id| self.run.name(id));
        self.add(name, finding);
    }

    pub(super) fn extend(&mut self, findings: impl IntoIterator<Item = Finding>) {
        for finding in findings {
            self.push(finding);
        }
    }

    /// Adds a problem of the cluster, or of the host or node with this name.
    pub(super) fn add(&mut self, name: Option<&str>, finding: Finding) {
        let level = match finding.severity {
            Severity::Error => Level::Error,
            Severity::Warning => Level::Warning,
        };
        let mut hint = finding.hint.unwrap_or_default();
        if finding.message.contains(TOO_LATE) {
            hint = format!("if the host is only slow, raise `--timeout`. Otherwise, {hint}");
        }
        let is_equal = |one: &Problem| one.level == level && one.message == finding.message;
        let index = self.all.iter().position(is_equal).unwrap_or_else(|| {
            self.all.push(Problem {
                level,
                id: finding.id,
                hosts: Vec::new(),
                message: finding.message,
                hint,
            });
            self.all.len() - 1
        });
        self.all[index].hosts.extend(name.map(str::to_owned));
    }

    /// Adds the error of a member that is down. `first` is what to try before it is replaced.
    pub(super) fn lost(&mut self, name: &str, message: &str, first: &str) {
        let hint = format!(
            "{first}. If the host is lost for good, replace it in `spec.hosts`, set `spec.cluster.prune: true`, and {}",
            run_hint(self.run, Suggest::Apply)
        );
        self.add(Some(name), CheckId::HostLost.error(None, message, hint));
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
