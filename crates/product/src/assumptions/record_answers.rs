//! Asks the hosts the questions of `check cluster`. A rejected password is not sent again, because
//! MKE may lock the account.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::join_all;
use hyper::Method;
use phase::failure::chain;
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe};
use rig::{Command, Host};
use secrecy::ExposeSecret as _;
use serde_json::Value;

use super::recording::{Answer, Answers, FORMAT, MARK, Question, RecordedHost, Recording};
use crate::discovery::{gather_with_output, mark};
use crate::facts::{Facts, MsrProblem};
use crate::images::LOAD_HINT;
use crate::images::installer_names;
use crate::installer;
use crate::kubernetes::{self, LEASES, NODES, RESOURCES};
use crate::mke::api::login::{Credentials, LoginError, log_in};
use crate::mke::api::{self, Api, ApiError, ca};
use crate::mke::license::Fingerprint;
use crate::mke::{etcd, settings};
use crate::msr;
use crate::run::failure::with_stderr;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::names::{MKE_CLIENT_CA, MKE_ETCD_CA, MKE_PREFIX};
use crate::tool::{MKE, UPGRADE_OPERATION};

const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// The recorded parts of the discovery script. The others hold the settings of the host.
const PARTS: [&str; 14] = [
    "privilege",
    "hostname",
    "os-release",
    "kernel",
    "packages",
    "dockerd",
    "repository",
    "engine-unit",
    "engine",
    "replica-ping",
    "swarm",
    "ping",
    "windows",
    "end",
];

const HELP: [(Question, &str); 3] = [
    (Question::UpgradeHelp, UPGRADE_OPERATION),
    (Question::BackupHelp, "backup"),
    (Question::RestoreHelp, "restore"),
];

#[derive(Clone, Default)]
pub struct RecordAnswers(Arc<State>);

#[derive(Default)]
struct State {
    answers: Mutex<BTreeMap<HostId, Answers>>,
    /// Locked while a manager or a replica is asked.
    asked: tokio::sync::Mutex<Asked>,
}

/// What the hosts have answered. Each manager may lack the image of the installer.
#[derive(Default)]
struct Asked {
    help: bool,
    stores: bool,
    api: bool,
    msr: bool,
    /// The product that has rejected a password.
    rejected_by: Option<&'static str>,
}

impl Asked {
    /// Returns the answer that replaces a login whose password is known to be wrong.
    fn instead_of_login(&self, run: &Run) -> Option<Answer> {
        let product = self
            .rejected_by
            .filter(|_| msr::health::shares_password(run))?;
        let reason = format!("{product} has rejected the same password");
        Some(Answer::NotAsked(reason))
    }
}

impl RecordAnswers {
    /// Returns the answers so far, with their secrets.
    pub fn take(&self, run: &Run) -> Recording {
        let mut all = self
            .0
            .answers
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        let host = |id| RecordedHost {
            name: run.name(id).to_owned(),
            answers: all.remove(&id).unwrap_or_default(),
        };
        Recording {
            recording: FORMAT,
            has_kubernetes: has_kubernetes(run),
            hosts: run.ids().map(host).collect(),
        }
    }
}

#[async_trait]
impl Observe<ClusterDomain> for RecordAnswers {
    fn id(&self) -> &'static str {
        "record-answers"
    }

    fn title(&self) -> &'static str {
        "Record answers"
    }

    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Gather
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let (run, state) = (&cx.run, &self.0);
        let output;
        (*facts, output) = gather_with_output(run, id).await?;
        let discovery = Answer::Text(recorded_parts(&output, &mark(run)));
        let mut answers = Answers::from([(Question::Discovery, discovery)]);
        if run.is_manager(id) && facts.mke_health().is_healthy() {
            let mut asked = state.asked.lock().await;
            let (host, seen) = (run.host(id)?, &*facts);
            if !asked.help {
                let ask = |(question, command)| async move {
                    (question, help(run, host, seen, command).await)
                };
                answers.extend(join_all(HELP.map(ask)).await);
                asked.help = matches!(answers[&Question::UpgradeHelp], Answer::Text(_));
            }
            if !std::mem::replace(&mut asked.stores, true) {
                answers.extend(ask_stores(run, (id, host), seen).await);
            }
            if !asked.api {
                ask_mke(cx, (id, facts), &mut asked, &mut answers).await?;
                asked.api = answers.contains_key(&Question::Login);
            }
        }
        if msr::can_ask(run, id, facts) && facts.msr_health().is_healthy() {
            let mut asked = state.asked.lock().await;
            if !std::mem::replace(&mut asked.msr, true) {
                let answer = ask_msr(run, (id, facts), &mut asked).await?;
                answers.insert(Question::MsrStatus, answer);
            }
        }
        let mut all = state.answers.lock().unwrap_or_else(PoisonError::into_inner);
        all.insert(id, answers);
        Ok(())
    }
}

fn has_kubernetes(run: &Run) -> bool {
    !run.config.expect_mke().install_flags.is_on("--swarm-only")
}

/// Returns the [`PARTS`] of the output of the discovery script, with a constant marker.
fn recorded_parts(output: &str, mark: &str) -> String {
    let (mut text, mut is_recorded) = (String::new(), false);
    for line in output.lines() {
        let header = line.strip_prefix(mark).filter(|rest| rest.starts_with(' '));
        if let Some(header) = header {
            is_recorded = header
                .split(' ')
                .nth(1)
                .is_some_and(|name| PARTS.contains(&name));
        }
        if is_recorded {
            text.extend([header.map_or("", |_| MARK), header.unwrap_or(line), "\n"]);
        }
    }
    text
}

/// Reads where a manager keeps the data of MKE and of the swarm.
async fn ask_stores(run: &Run, (id, host): (HostId, &Host), facts: &Facts) -> Answers {
    let data = facts.engine_data();
    let authorities =
        [MKE_ETCD_CA, MKE_CLIENT_CA].map(|name| format!("{data}/volumes/{name}/_data/cert.pem"));
    let license = match Fingerprint::read(run, id).await {
        Ok(_) => Answer::Text("a license".to_owned()),
        Err(failure) => Answer::Error(with_stderr(&failure)),
    };
    let etcd = match etcd::query(run, id, &data).await {
        Ok(output) => Answer::Text(output.stdout_text().into_owned()),
        Err(failure) => Answer::Error(with_stderr(&failure)),
    };
    let mut answers = Answers::from([(Question::License, license), (Question::Etcd, etcd)]);
    for (question, command) in [
        (
            Question::Volumes,
            Command::read("docker").args([
                "volume",
                "ls",
                "-q",
                "--filter",
                &format!("name={MKE_PREFIX}"),
            ]),
        ),
        (
            Question::SwarmFiles,
            Command::read("ls").arg(format!("{data}/swarm")),
        ),
        // The range excludes a key that may share the file.
        (
            Question::InternalAuthorities,
            Command::read("sed")
                .args(["-n", "/BEGIN CERTIFICATE/,/END CERTIFICATE/p"])
                .args(authorities),
        ),
    ] {
        let answer = match host.run(command.timeout(REQUEST_TIMEOUT).elevated()).await {
            Ok(output) => Answer::Text(output.stdout_text().into_owned()),
            Err(error) => Answer::Error(chain(&error)),
        };
        answers.insert(question, answer);
    }
    answers
}

async fn ask_msr(
    run: &Run,
    (id, facts): (HostId, &Facts),
    asked: &mut Asked,
) -> Result<Answer, Failure> {
    if let Some(answer) = asked.instead_of_login(run) {
        return Ok(answer);
    }
    let printed = msr::health::request(run, id, msr::port(run, facts.msr.as_ref())).await?;
    if printed.as_deref().map(msr::health::read) == Ok(msr::Answer::Trouble(MsrProblem::Login)) {
        asked.rejected_by = Some("MSR");
    }
    Ok(printed.map_or_else(Answer::Error, Answer::Text))
}

/// Reads the CA, and asks the API of MKE, as far as the earlier answers allow.
async fn ask_mke(
    cx: &Context<ClusterDomain>,
    (id, facts): (HostId, &Facts),
    asked: &mut Asked,
    answers: &mut Answers,
) -> Result<(), Failure> {
    let (run, host) = (&cx.run, cx.run.host(id)?);
    let hosts = Hosts::new(Arc::clone(run), [(id, facts.clone())].into());
    let authority = match ca::load_printed(cx, id, &hosts).await {
        Ok(true) => Answer::Text(ca::cluster_ca(cx, id, &hosts).await?),
        Ok(false) => no_image(run, facts),
        Err(failure) => Answer::Error(failure.to_string()),
    };
    let is_known = matches!(authority, Answer::Text(_));
    answers.insert(Question::Authority, authority);
    if !is_known {
        return Ok(());
    }
    let api = ca::client(cx, id, &hosts).await?;
    let ping = api.get(host, "/_ping", None, REQUEST_TIMEOUT).await;
    let is_verified = ping.is_ok();
    answers.insert(Question::VerifiedPing, http(ping));
    if !is_verified {
        return Ok(());
    }
    if let Some(answer) = asked.instead_of_login(run) {
        answers.insert(Question::Login, answer);
        return Ok(());
    }
    let token = match Credentials::of(run.config.expect_mke()) {
        Ok(credentials) => log_in(&api, host, credentials, REQUEST_TIMEOUT).await,
        Err(missing) => {
            answers.insert(Question::Login, Answer::NotAsked(missing.to_string()));
            return Ok(());
        }
    };
    let login = match &token {
        Ok(_) => Answer::Text("a token".to_owned()),
        Err(error) => Answer::Error(chain(error)),
    };
    answers.insert(Question::Login, login);
    if token.as_ref().is_err_and(LoginError::is_final) {
        asked.rejected_by = Some("MKE");
    }
    if let Ok(token) = token {
        ask_as_administrator(run, (&api, host, token.expose_secret()), answers).await;
    }
    Ok(())
}

/// Sends the requests that need a session, and ends it.
async fn ask_as_administrator(
    run: &Run,
    (api, host, token): (&Api, &Host, &str),
    answers: &mut Answers,
) {
    let send = |port: u16, method: Method, path: String| async move {
        let api = api.on_port(port);
        http(
            api.call(host, method, &path, token, None, REQUEST_TIMEOUT)
                .await,
        )
    };
    let controller = run.config.expect_mke().controller_port();
    answers.insert(
        Question::MkeNodes,
        send(controller, Method::GET, api::nodes::PATH.to_owned()).await,
    );
    let document = api
        .get(host, settings::PATH, Some(token), REQUEST_TIMEOUT)
        .await;
    let parsed = document
        .map_err(|error| chain(&error))
        .and_then(|answer| settings::parse(&answer));
    answers.insert(
        Question::Settings,
        parsed.map_or_else(Answer::Error, |_| {
            Answer::Text("a TOML document".to_owned())
        }),
    );
    let ports = has_kubernetes(run).then(|| kubernetes::ports(run.config.expect_mke()));
    for port in ports.into_iter().flatten() {
        let resources = send(port, Method::GET, RESOURCES.to_owned()).await;
        let is_served =
            matches!(&resources, Answer::Http { status: 200, body } if body.starts_with('{'));
        answers.insert(Question::KubernetesResources, resources);
        if !is_served {
            continue;
        }
        let nodes = send(port, Method::GET, NODES.to_owned()).await;
        if let Some(name) = first_node(&nodes) {
            let lease = send(port, Method::GET, format!("{LEASES}/{name}")).await;
            answers.insert(Question::KubernetesLease, lease);
        }
        answers.insert(Question::KubernetesNodes, nodes);
        break;
    }
    answers.insert(
        Question::Logout,
        send(controller, Method::POST, "/id/logout".to_owned()).await,
    );
}

fn first_node(list: &Answer) -> Option<String> {
    let Answer::Http { body, .. } = list else {
        return None;
    };
    let list: Value = serde_json::from_str(body).ok()?;
    Some(list.pointer("/items/0/metadata/name")?.as_str()?.to_owned())
}

async fn help(run: &Run, host: &Host, facts: &Facts, command: &str) -> Answer {
    let version = facts.mke.proxy_version.as_deref().unwrap_or_default();
    for image in installer_names(run, version) {
        match installer::help::read(host, &MKE, &image, &[command]).await {
            Ok(Some(help)) => return Answer::Text(help),
            Ok(None) => {}
            Err(failure) => return Answer::Error(failure.to_string()),
        }
    }
    no_image(run, facts)
}

fn no_image(run: &Run, facts: &Facts) -> Answer {
    let mke = run.config.expect_mke();
    let version = facts.mke.proxy_version.as_deref();
    let image = MKE.image(&mke.image_repo, version.unwrap_or(mke.version.as_str()));
    Answer::NotAsked(format!(
        "no manager has the installer; run `docker pull {}` on one. {LOAD_HINT}",
        rig::shell::show([image.as_str()])
    ))
}

fn http(result: Result<api::Answer, ApiError>) -> Answer {
    match result {
        Ok(answer) => Answer::Http {
            status: answer.status.as_u16(),
            body: String::from_utf8_lossy(&answer.body).into_owned(),
        },
        Err(error) => Answer::Error(chain(&error)),
    }
}
