//! Collects problems, and folds equal ones of different hosts.

use phase::Finding;
use phase::phases::Severity;
use serde::Serialize;

use crate::check_id::CheckId;
use crate::diagnosis::other_run::LiveRun;
use crate::run::{Hosts, Run};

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
    /// Whether a live run explains it.
    #[serde(skip)]
    pub is_passing: bool,
}

pub(super) struct Problems<'r> {
    run: &'r Run,
    live: Option<LiveRun>,
    all: Vec<Problem>,
}

impl Problem {
    /// Returns whether it only says that a test has no result.
    pub fn is_unknown(&self) -> bool {
        let untested = [CheckId::OverlayUnknown, CheckId::WorkloadsUnknown];
        untested.iter().any(|check| check.as_str() == self.id)
    }
}

impl<'r> Problems<'r> {
    pub(super) fn new(hosts: &'r Hosts) -> Self {
        Self {
            run: &hosts.run,
            live: LiveRun::of(hosts),
            all: Vec::new(),
        }
    }

    pub(super) fn push(&mut self, finding: Finding) {
        let name = finding.host.map(|id| self.run.name(id));
        self.add(name, finding);
    }

    /// Names the run that holds the lock, ahead of the problems so far, and in the hints of those
    /// that it can have caused.
    pub(super) fn name_live_run(&mut self) {
        let Some(live) = &self.live else { return };
        for problem in &mut self.all {
            let is_warning = problem.level == Level::Warning;
            problem.is_passing |= is_warning && LiveRun::expects_warning(problem.id);
            if !is_warning || problem.is_passing {
                problem.hint = live.hint();
            }
        }
        self.push(live.finding(self.run));
        self.all.rotate_right(1);
    }

    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    /// Moves the problems after the first `known` ones ahead of the earliest known one with such an id.
    pub(super) fn move_ahead_of(&mut self, ids: &[CheckId], known: usize) {
        let mut earlier = self.all.iter().take(known);
        if let Some(first) = earlier.position(|one| ids.iter().any(|id| one.id == id.as_str())) {
            self.all[first..].rotate_left(known - first);
        }
    }

    pub(super) fn extend(&mut self, findings: impl IntoIterator<Item = Finding>) {
        for finding in findings {
            self.push(finding);
        }
    }

    /// Adds a problem of the cluster, or of the host or node with this name.
    pub(super) fn add(&mut self, name: Option<&str>, finding: Finding) {
        // The error of a host that does not answer also says whether its node is down.
        if finding.id == CheckId::HostLost.as_str() && name.is_some_and(|name| self.is_lost(name)) {
            return;
        }
        let explains = |live: &LiveRun| live.explains(name, finding.id);
        let is_passing =
            finding.id == CheckId::OtherRun.as_str() || self.live.as_ref().is_some_and(explains);
        let is_error = finding.severity == Severity::Error && !is_passing;
        let level = if is_error && !self.is_overridden(&finding) {
            Level::Error
        } else {
            Level::Warning
        };
        let hint = finding.hint.unwrap_or_default();
        let is_equal = |one: &Problem| {
            (one.level, one.is_passing) == (level, is_passing) && one.message == finding.message
        };
        let index = self.all.iter().position(is_equal).unwrap_or_else(|| {
            self.all.push(Problem {
                level,
                id: finding.id,
                hosts: Vec::new(),
                message: finding.message,
                hint,
                is_passing,
            });
            self.all.len() - 1
        });
        self.all[index].hosts.extend(name.map(str::to_owned));
    }

    /// Returns whether `--skip-check` turns a finding into a warning.
    fn is_overridden(&self, finding: &Finding) -> bool {
        // These replace all other problems, so as warnings they would make any cluster healthy.
        let vetoes = [CheckId::Mke4, CheckId::ClusterKind];
        CheckId::parse(finding.id)
            .is_some_and(|id| id.is_skippable() && self.run.skips(id) && !vetoes.contains(&id))
    }

    /// Returns whether a host or node has been reported as lost.
    pub(super) fn is_lost(&self, name: &str) -> bool {
        let mut lost = self
            .all
            .iter()
            .filter(|one| one.id == CheckId::HostLost.as_str());
        lost.any(|one| one.hosts.iter().any(|host| host == name))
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
