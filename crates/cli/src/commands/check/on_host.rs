//! Checks a single host: connection, login, access and sessions.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use phase::Failure;
use product::run::connect::unreachable;
use product::run::failure::explain_briefly;
use rig::access::{self, Access, AccessError};
use rig::sessions::Sessions;
use rig::{CommandError, ConnectError, ConnectionDetails, Host};
use tokio::time::Instant;

use super::judge::{self, Finding, Severity};
use crate::hosts::reach::Hosts;
use crate::hosts::selection::SelectedHost;

/// Maximum number of hosts to check concurrently.
pub(super) const CONCURRENCY: usize = 64;

/// Number of sessions that a run opens per connection.
pub(super) const SESSIONS: usize = rig::limits::SESSIONS;

/// Directories that a run writes to as root.
const DIRECTORIES: [&str; 5] = ["/tmp", "/etc", "/run", "/var/lib", "/var/lib/docker"];

/// Results for one host. Incomplete if a stage failed.
#[derive(Debug, Default)]
pub(super) struct Checked {
    pub(super) name: String,
    pub(super) details: ConnectionDetails,
    pub(super) access: Option<Access>,
    pub(super) sessions: Option<Sessions>,
    /// Time taken to connect and log in.
    pub(super) connected_in: Option<Duration>,
    pub(super) duration: Duration,
    /// Sorted by severity, most severe first.
    pub(super) findings: Vec<Finding>,
}

impl Checked {
    /// Returns whether a run would fail on this host.
    pub(super) fn has_problem(&self) -> bool {
        let mut findings = self.findings.iter();
        findings.any(|finding| finding.severity == Severity::Problem)
    }
}

/// Checks a host, with `limit` as the timeout.
pub(super) async fn check(
    hosts: &Hosts,
    number: usize,
    chosen: &SelectedHost,
    unprepared: &BTreeMap<String, Arc<ConnectError>>,
    limit: Option<Duration>,
) -> Checked {
    let started = Instant::now();
    let checked = Mutex::new(Checked {
        name: chosen.name.clone(),
        ..Checked::default()
    });
    let stage = Mutex::new("connecting");
    let host = hosts.handle(number, chosen);
    let work = run_stages(&host, chosen, unprepared, &checked, &stage);
    let timed_out = match limit {
        Some(limit) => tokio::time::timeout(limit, work).await.is_err(),
        None => {
            work.await;
            false
        }
    };
    host.close().await;
    let mut checked = checked.into_inner().unwrap_or_else(PoisonError::into_inner);
    if let (true, Some(limit)) = (timed_out, limit) {
        let stage = stage.into_inner().unwrap_or_else(PoisonError::into_inner);
        let seconds = limit.as_secs();
        let failure = Failure::new(format!("no answer within {seconds} s, while {stage}"))
            .hint("check whether the host is frozen or overloaded, or increase `--timeout`");
        checked.findings.push(Finding::problem("time-out", failure));
    }
    if let Some(access) = &checked.access {
        let found = judge::access(access);
        checked.findings.extend(found);
    }
    if let Some(sessions) = &checked.sessions {
        let found = judge::sessions(sessions, SESSIONS);
        checked.findings.extend(found);
    }
    checked.findings.sort_by_key(|finding| finding.severity);
    checked.duration = started.elapsed();
    checked
}

/// Runs the stages of the check in order, stopping at the first failure.
async fn run_stages(
    host: &Host,
    chosen: &SelectedHost,
    unprepared: &BTreeMap<String, Arc<ConnectError>>,
    checked: &Mutex<Checked>,
    stage: &Mutex<&'static str>,
) {
    let note = |change: &dyn Fn(&mut Checked)| {
        change(&mut checked.lock().unwrap_or_else(PoisonError::into_inner));
    };
    let begin = |what| *stage.lock().unwrap_or_else(PoisonError::into_inner) = what;
    let fail = |finding: Finding| {
        let mut checked = checked.lock().unwrap_or_else(PoisonError::into_inner);
        checked.findings.push(finding);
    };
    let started = Instant::now();
    let connected = match unprepared.get(&chosen.name) {
        Some(error) => Err(Arc::clone(error)),
        None => host.connect().await,
    };
    if let Err(error) = connected {
        let address = chosen.connection.address();
        let failure = unreachable(&error).reached_at(&chosen.name, address);
        return fail(Finding::problem(error.class(), failure));
    }
    let details = host.connection_details().await;
    note(&|checked| {
        checked.connected_in = Some(started.elapsed());
        checked.details = details.clone();
    });
    begin("querying the host");
    let access = match access::ask(host, &DIRECTORIES).await {
        Ok(access) => access,
        Err(error) => return fail(access_finding(&error)),
    };
    note(&|checked| checked.access = Some(access.clone()));
    begin("opening sessions");
    match host.count_sessions(SESSIONS).await {
        Ok(sessions) => note(&|checked| checked.sessions = Some(sessions.clone())),
        Err(error) => fail(command_finding(&error)),
    }
}

fn access_finding(error: &AccessError) -> Finding {
    match error {
        AccessError::Command(error) => command_finding(error),
        AccessError::Truncated { .. } => Finding::problem(
            "no-answer",
            Failure::new("cannot query the host")
                .caused_by(error)
                .hint("check that `/bin/sh` works on this host for the login user"),
        ),
    }
}

fn command_finding(error: &CommandError) -> Finding {
    let class = match error {
        CommandError::NoShell { .. } => "no-shell",
        CommandError::TimedOut { .. } => "time-out",
        CommandError::Connection { .. } | CommandError::Connect(_) => "lost",
        _ => "command",
    };
    Finding::problem(class, explain_briefly("cannot query the host", error))
}
