//! Queries one MSR replica for the health of all replicas.

use std::collections::BTreeMap;
use std::time::Duration;

use config::Role;
use phase::{Context, Domain, Failure, HostId, Persistence};
use rig::Command;
use secrecy::{ExposeSecret as _, SecretString};
use serde::Deserialize;

use crate::check_id::CheckId;
use crate::facts::{Facts, Health, MsrOnHost, MsrProblem};
use crate::installer::generated_password;
use crate::run::Run;
use crate::run::failure::Classify;
use crate::run::linux_host::LinuxHost;

/// MKE's default administrator name.
const ADMIN: &str = "admin";

/// Returns the observed port of a replica, or the configured port if it is unknown.
pub(crate) fn port(run: &Run, msr: Option<&MsrOnHost>) -> u16 {
    let port = msr.and_then(|msr| msr.port);
    port.unwrap_or_else(|| run.replica_port())
}

/// Returns the administrator's username and password, which MSR uses to log in to MKE.
pub(crate) fn login(run: &Run) -> Option<(String, SecretString)> {
    let (mke, flags) = (run.config.mke.as_ref()?, &run.msr()?.install_flags);
    let username = flags.value("--ucp-username").map(str::to_owned);
    let username = username.or_else(|| mke.admin_username.clone());
    let password = flags.value("--ucp-password").map(SecretString::from);
    let password = password.or_else(|| mke.admin_password.clone());
    let password = password.or_else(|| generated_password(run));
    Some((username.unwrap_or_else(|| ADMIN.to_owned()), password?))
}

/// Returns whether the replicas are asked with the password of `spec.mke`.
pub(crate) fn shares_password(run: &Run) -> bool {
    let msr = run.msr();
    msr.is_some_and(|msr| !msr.install_flags.has("--ucp-password"))
}

/// Returns whether a host can be queried: it is an MSR host with a replica, and the login is known.
pub(crate) fn can_ask(run: &Run, id: HostId, facts: &Facts) -> bool {
    facts.has_replica() && run.role(id) == Role::Msr && login(run).is_some()
}

/// Returns the health of a host's replica. If its report cannot be read and that check is skipped, its
/// ping decides, as in a run without a password.
pub(crate) fn of_replica(run: &Run, facts: &Facts) -> Health {
    let is_unreadable = matches!(facts.msr_problem, Some(MsrProblem::Silent(_)));
    if is_unreadable && run.skips(CheckId::MsrHealthAnswer) {
        return Health::of_ping(facts.msr.as_ref().and_then(|msr| msr.ping));
    }
    facts.msr_health()
}

pub(crate) fn no_password() -> Failure {
    Failure::new("MSR needs the MKE administrator's password").hint("set `spec.mke.adminPassword`")
}

/// One replica's view of the MSR cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Answer {
    /// The id of each replica, and whether it is healthy.
    Known(BTreeMap<String, bool>),
    /// The replica did not report the members.
    Trouble(MsrProblem),
}

impl Classify for MsrProblem {
    /// A replica that restarts can reject a valid login until it reaches MKE.
    fn classify(&self, failure: Failure) -> Failure {
        match self {
            Self::Login => failure.lasting(Persistence::Persistent).hint(
                "check `spec.mke.adminPassword`, and `--ucp-password` in `spec.msr.installFlags`",
            ),
            Self::CannotServe(_) | Self::Silent(_) => failure,
        }
    }
}

#[derive(Deserialize)]
struct Status {
    replica_health: BTreeMap<String, String>,
    /// The vendor documents the issues as a top-level field, but API clients read them from
    /// `rethink_system_tables`.
    current_issues: Option<Vec<Issue>>,
    rethink_system_tables: Option<SystemTables>,
}

#[derive(Deserialize)]
struct SystemTables {
    current_issues: Option<Vec<Issue>>,
}

/// A problem reported by MSR's database.
#[derive(Deserialize)]
struct Issue {
    #[serde(default, rename = "type")]
    kind: String,
    #[serde(default)]
    description: String,
}

impl Status {
    /// Returns the replicas, and whether each is healthy. Issues are checked too, because a replica
    /// that the database cannot reach may still be listed as `OK`.
    fn members(self) -> BTreeMap<String, bool> {
        let nested = self.rethink_system_tables;
        let nested = nested.and_then(|tables| tables.current_issues);
        let issues = self.current_issues.into_iter().chain(nested).flatten();
        // A server that is swapping still handles requests, and must not be removed as lost.
        let issues: Vec<Issue> = issues.filter(|one| one.kind != "memory_error").collect();
        let member = |(id, health): (String, String)| {
            let is_named = issues.iter().any(|one| one.description.contains(&id));
            (id, health == "OK" && !is_named)
        };
        self.replica_health.into_iter().map(member).collect()
    }
}

/// Queries the replica on a host for the health of all replicas.
///
/// # Errors
///
/// Fails if the connection to the host is lost, or the password is unknown.
pub(crate) async fn ask(
    cx: &Context<impl Domain<Run = Run>>,
    id: HostId,
    port: u16,
) -> Result<Answer, Failure> {
    query(&cx.run, id, port).await
}

/// Like [`ask`], outside a phase.
pub(crate) async fn query(run: &Run, id: HostId, port: u16) -> Result<Answer, Failure> {
    Ok(match request(run, id, port).await? {
        Ok(text) => read(&text),
        Err(reason) => Answer::Trouble(MsrProblem::Silent(reason)),
    })
}

/// Returns the text for [`read`], or the reason why the replica does not answer.
pub(crate) async fn request(
    run: &Run,
    id: HostId,
    port: u16,
) -> Result<Result<String, String>, Failure> {
    let (username, password) = login(run).ok_or_else(no_password)?;
    let host: LinuxHost = run.msr_host(id)?;
    let escaped = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"");
    let user = format!(
        "user = \"{}:{}\"\n",
        escaped(&username),
        escaped(password.expose_secret())
    );
    // Skip TLS verification: the request stays on the host, which the certificate may not name.
    let command = Command::read("curl")
        .args(["-ksS", "--noproxy", "*", "-m", "15", "--config", "-"])
        .args(["-w", "\n%{http_code}"])
        .arg(format!(
            "https://127.0.0.1:{port}/api/v0/meta/cluster_status"
        ))
        .secret_stdin(SecretString::from(user))
        .title("ask MSR for the health of its replicas")
        .timeout(Duration::from_secs(30));
    Ok(match host.run(command).await {
        Ok(output) => Ok(output.stdout_text().into_owned()),
        Err(error) if error.is_connection_lost() => {
            return Err(crate::run::failure::explain("cannot ask MSR", &error));
        }
        Err(error) => Err(last_error_line(&error)),
    })
}

pub(crate) fn last_error_line(error: &rig::CommandError) -> String {
    let said = error.exited().map(|(_, _, stderr)| stderr.trim());
    let said = said.and_then(|said| said.lines().last());
    said.map_or_else(|| error.to_string(), str::to_owned)
}

/// Parses curl's output: the response body, followed by a line with the HTTP status.
pub(crate) fn read(text: &str) -> Answer {
    let (body, status) = text.rsplit_once('\n').unwrap_or((text, ""));
    let known = serde_json::from_str::<Status>(body);
    match (status.trim(), known) {
        ("200", Ok(known)) => Answer::Known(known.members()),
        ("401", _) => Answer::Trouble(MsrProblem::Login),
        (status, _) => {
            let said = format!("status {status}: {}", first_line(body));
            Answer::Trouble(match status.starts_with('5') {
                true => MsrProblem::CannotServe(said),
                false => MsrProblem::Silent(said),
            })
        }
    }
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default().trim()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_replica_health() {
        let body = r#"{"current_issues":[],"replica_health":{"a":"OK","b":"UNREACHABLE"}}"#;

        let members = [("a".to_owned(), true), ("b".to_owned(), false)];
        assert_eq!(read(&format!("{body}\n200")), Answer::Known(members.into()));
        assert_eq!(
            read("{\"errors\":[]}\n500"),
            Answer::Trouble(MsrProblem::CannotServe(
                "status 500: {\"errors\":[]}".to_owned()
            ))
        );
        assert_eq!(read("\n401"), Answer::Trouble(MsrProblem::Login));
    }

    #[test]
    fn treats_a_replica_with_a_database_issue_as_unhealthy() {
        let issues = r#""current_issues": [
            {"critical": false, "description": "The following servers are not reachable: dtr_rethinkdb_f2277ad178f7"},
            {"type": "memory_error", "description": "dtr_rethinkdb_f3712d9c419a uses swap memory"}]"#;
        let health = r#""replica_health": {"f2277ad178f7": "OK", "f3712d9c419a": "OK"}"#;
        let members = [("f2277ad178f7", false), ("f3712d9c419a", true)];
        let members = members.map(|(id, is_healthy)| (id.to_owned(), is_healthy));

        for issues in [
            issues.to_owned(),
            format!(r#""rethink_system_tables": {{{issues}}}"#),
        ] {
            let answer = read(&format!("{{{issues}, {health}}}\n200"));

            assert_eq!(answer, Answer::Known(members.clone().into()));
        }
    }
}
