//! Judges assumptions from a recording, with the parsers that runs use. Performs no I/O.

pub(super) mod stores;

use std::collections::BTreeMap;

use config::Version;
use configurer::mcr::PACKAGES;
use hyper::StatusCode;
use phase::failure::chain;
use phase::fold::some;

use super::recording::{Answer, MARK, Question, Recording};
use crate::facts::parse::parse;
use crate::facts::{Availability, EngineState, Facts, Health, Node, ParseContext};
use crate::installer::help::unlisted;
use crate::installer::operation::FORCE_BACKUP;
use crate::kubernetes;
use crate::mke::api;
use crate::mke::api::login::ErrorResponse;
use crate::mke::api::nodes::NodeList;
use crate::mke::worker_upgrade::MANUAL;
use crate::msr;
use crate::tool::names::{MKE_KUBELET, MKE_PROXY};

/// Whether an assumption holds. The text is the reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Holds,
    Fails(String),
    /// The cluster could not be asked.
    Untested(String),
    /// The cluster has no such part.
    Irrelevant(String),
}

pub(super) type Probe = fn(&Evidence<'_>) -> Verdict;

/// A recording, and the facts of the hosts that have answered.
pub(super) struct Evidence<'r> {
    recording: &'r Recording,
    hosts: Vec<(&'r str, Facts)>,
    /// The hosts whose discovery cannot be parsed, with the reason.
    unreadable: Vec<(&'r str, String)>,
}

impl<'r> Evidence<'r> {
    pub(super) fn of(recording: &'r Recording) -> Self {
        let context = ParseContext {
            mark: MARK,
            private_interface: None,
            address: "",
            variables: &[],
            now: 0.0,
            clock_margin: 0.0,
        };
        let (mut hosts, mut unreadable) = (Vec::new(), Vec::new());
        for host in &recording.hosts {
            if let Some(Answer::Text(output)) = host.answers.get(&Question::Discovery) {
                match parse(output, &context) {
                    Ok(facts) => hosts.push((host.name.as_str(), facts)),
                    Err(error) => unreadable.push((host.name.as_str(), error.to_string())),
                }
            }
        }
        Self {
            recording,
            hosts,
            unreadable,
        }
    }

    /// Tests the hosts that `applies` to. `absent` describes a cluster without such hosts.
    fn on_hosts(
        &self,
        absent: &str,
        applies: impl Fn(&Facts) -> bool,
        problem: impl Fn(&Facts) -> Option<String>,
    ) -> Verdict {
        let mut hosts = self
            .hosts
            .iter()
            .filter(|(_, facts)| applies(facts))
            .peekable();
        if hosts.peek().is_none() {
            return self.absent(absent);
        }
        let problems = hosts.filter_map(|(name, facts)| Some((*name, problem(facts)?)));
        fails(&Vec::from_iter(problems))
    }

    /// A part is only known to be absent if every engine has answered.
    fn absent(&self, reason: &str) -> Verdict {
        let answering = self
            .hosts
            .iter()
            .filter(|(_, facts)| facts.has_root() && !facts.is_unresponsive());
        match answering.count() == self.recording.hosts.len() {
            true => Verdict::Irrelevant(reason.to_owned()),
            false => Verdict::Untested(format!("{reason}, among the engines that answered")),
        }
    }

    fn on_managers(&self, problem: impl Fn(&Facts) -> Option<String>) -> Verdict {
        match self.on_hosts(
            "no host is a manager",
            |facts| facts.swarm.is_manager,
            problem,
        ) {
            Verdict::Irrelevant(reason) => Verdict::Fails(reason),
            verdict => verdict,
        }
    }

    /// Tests the answer to a question. If several managers were asked, the best verdict counts.
    fn on_answer(
        &self,
        question: Question,
        problem: impl Fn(&Answer) -> Option<String>,
    ) -> Verdict {
        let verdicts = self.recording.hosts.iter().filter_map(|host| {
            Some(match host.answers.get(&question)? {
                Answer::NotAsked(reason) => Verdict::Untested(reason.clone()),
                Answer::Error(error) => Verdict::Fails(format!("{}: {error}", host.name)),
                answer => fails(&Vec::from_iter(
                    problem(answer).map(|text| (host.name.as_str(), text)),
                )),
            })
        });
        let best =
            verdicts.max_by_key(|one| (*one == Verdict::Holds, matches!(one, Verdict::Fails(_))));
        best.unwrap_or_else(|| Verdict::Untested(requirement(question).to_owned()))
    }

    fn on_text(&self, question: Question, problem: impl Fn(&str) -> Option<String>) -> Verdict {
        self.on_answer(question, |answer| match answer {
            Answer::Text(text) => problem(text),
            _ => Some("the answer is not text".to_owned()),
        })
    }

    fn on_http(
        &self,
        question: Question,
        problem: impl Fn(&api::Answer) -> Option<String>,
    ) -> Verdict {
        self.on_answer(question, |answer| {
            let Answer::Http { status, body } = answer else {
                return Some("the answer is not an HTTP response".to_owned());
            };
            let answer = api::Answer {
                status: StatusCode::from_u16(*status).unwrap_or(StatusCode::BAD_GATEWAY),
                body: body.clone().into(),
            };
            match answer.status.is_success() {
                true => problem(&answer),
                false => Some(ErrorResponse::of(&answer).to_string()),
            }
        })
    }

    fn with_kubernetes(&self, test: impl Fn() -> Verdict) -> Verdict {
        match self.recording.has_kubernetes {
            true => test(),
            false => Verdict::Irrelevant("the configuration has `--swarm-only`".to_owned()),
        }
    }

    /// Returns the nodes of the swarm, as the first manager lists them.
    fn nodes(&self) -> &BTreeMap<String, Node> {
        static NONE: BTreeMap<String, Node> = BTreeMap::new();
        let mut lists = self.hosts.iter().map(|(_, facts)| &facts.nodes);
        lists.find(|nodes| !nodes.is_empty()).unwrap_or(&NONE)
    }

    fn is_active(&self, facts: &Facts) -> bool {
        let node = facts.node_id().and_then(|id| self.nodes().get(id));
        node.is_some_and(|node| node.availability == Availability::Active)
    }
}

/// Names the hosts that have a problem, and the problem of the first one.
fn fails(problems: &[(&str, String)]) -> Verdict {
    let Some((_, first)) = problems.first() else {
        return Verdict::Holds;
    };
    let names = Vec::from_iter(problems.iter().map(|(name, _)| *name));
    Verdict::Fails(format!("{}: {first}", some(&names)))
}

/// Describes why a question may not have been asked.
fn requirement(question: Question) -> &'static str {
    match question {
        Question::Discovery => "it requires a host that answers",
        Question::UpgradeHelp
        | Question::Authority
        | Question::BackupHelp
        | Question::RestoreHelp
        | Question::Volumes
        | Question::SwarmFiles
        | Question::Etcd
        | Question::InternalAuthorities
        | Question::License => "it requires a manager on which `mke-ping` holds",
        Question::VerifiedPing => "it requires `mke-ca`",
        Question::Login => "it requires `served-certificate`",
        Question::Settings
        | Question::Logout
        | Question::MkeNodes
        | Question::KubernetesResources => "it requires `mke-login`",
        Question::KubernetesNodes | Question::KubernetesLease => "it requires `kubernetes-token`",
        Question::MsrStatus => {
            "it requires `spec.mke.adminPassword`, and a healthy replica on a host with the role `msr`"
        }
    }
}

fn has_packages(facts: &Facts) -> bool {
    facts.engine_runs() && !facts.capabilities().uses_installer
}

const NO_PACKAGES: &str = "no host has an engine from packages";

pub(super) fn engine_api(evidence: &Evidence<'_>) -> Verdict {
    if !evidence.unreadable.is_empty() {
        return fails(&evidence.unreadable);
    }
    let is_installed = |facts: &Facts| facts.engine.state != EngineState::Absent;
    evidence.on_hosts(
        "no host has an engine",
        is_installed,
        |facts| match &facts.engine.state {
            _ if !facts.has_root() => Some("the login user cannot become root".to_owned()),
            EngineState::Silent(reason) => Some(reason.clone()),
            _ if facts.swarm.is_manager && facts.nodes.is_empty() => {
                Some("the manager lists no nodes".to_owned())
            }
            EngineState::Absent | EngineState::Running => None,
        },
    )
}

pub(super) fn engine_packages(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_hosts(NO_PACKAGES, has_packages, |facts| {
        let installed = &facts.packages.installed;
        let missing = PACKAGES
            .iter()
            .find(|name| !installed.contains_key(**name))?;
        Some(format!("the package `{missing}` is not installed"))
    })
}

pub(super) fn engine_version(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_hosts(NO_PACKAGES, has_packages, |facts| {
        let (running, package) = (
            facts.engine_version()?,
            facts.packages.installed.get("docker-ee")?,
        );
        let release = Version::parse(running).map(|version| version.release().to_string());
        let agrees = release.is_ok_and(|release| package.contains(&release));
        (!agrees).then(|| format!("the engine reports {running}, and its package is {package}"))
    })
}

pub(super) fn enabled_channel(evidence: &Evidence<'_>) -> Verdict {
    let has_file = |facts: &Facts| has_packages(facts) && facts.files.texts.repository.is_some();
    evidence.on_hosts("no host has the repository file", has_file, |facts| {
        let (text, running) = (
            facts.files.texts.repository.as_deref()?,
            facts.engine_version()?,
        );
        let Some(channel) = configurer::repository::channel_of(text) else {
            return Some("the repository file has no enabled channel".to_owned());
        };
        // The patch numbers of a channel and of its engine can differ.
        let agrees = config::version_in(channel).is_none_or(|version| {
            let mut numbers = version.split('.').zip(running.split('.')).take(2);
            numbers.all(|(named, found)| named == found)
        });
        (!agrees).then(|| format!("the engine is {running}, and the channel is `{channel}`"))
    })
}

pub(super) fn mke_version(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_managers(|facts| match facts.mke.proxy_version.as_deref() {
        None => Some(format!("`{MKE_PROXY}` does not run")),
        Some(tag) => Version::parse(tag)
            .err()
            .map(|_| format!("the tag `{tag}` is not a version")),
    })
}

pub(super) fn mke_services(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_managers(|facts| {
        let is_missing = facts.mke.deployed_version.is_none();
        is_missing.then(|| "no agent service of MKE was recognised".to_owned())
    })
}

pub(super) fn worker_proxy(evidence: &Evidence<'_>) -> Verdict {
    let applies = |facts: &Facts| !facts.swarm.is_manager && evidence.is_active(facts);
    evidence.on_hosts("no host is an active worker", applies, |facts| {
        let is_missing = facts.mke.proxy_version.is_none();
        is_missing.then(|| format!("`{MKE_PROXY}` does not run"))
    })
}

pub(super) fn kubelet_container(evidence: &Evidence<'_>) -> Verdict {
    let applies = |facts: &Facts| has_packages(facts) && evidence.is_active(facts);
    evidence.with_kubernetes(|| {
        evidence.on_hosts("no host is an active Linux node", applies, |facts| {
            (!facts.mke.has_kubelet()).then(|| format!("there is no container `{MKE_KUBELET}`"))
        })
    })
}

pub(super) fn mke_ping(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_managers(|facts| match facts.mke.ping {
        _ if facts.mke_health().is_healthy() => None,
        Some(status) => Some(format!("status {status}")),
        None => Some("no answer".to_owned()),
    })
}

pub(super) fn installer_help(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_text(Question::UpgradeHelp, |help| {
        lacking_flags("upgrade", help, &["--id", FORCE_BACKUP, MANUAL])
    })
}

fn lacking_flags(command: &str, help: &str, flags: &[&str]) -> Option<String> {
    let flags = Vec::from_iter(flags.iter().copied().map(str::to_owned));
    match &unlisted(&flags, help)[..] {
        [] if flags.iter().all(|flag| help.contains(flag)) => None,
        [] => Some(format!("the help of `{command}` lists no flags")),
        missing => Some(format!(
            "the help of `{command}` lacks {}",
            missing.join(", ")
        )),
    }
}

pub(super) fn mke_ca(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_text(Question::Authority, |pem| {
        api::Api::try_new(pem, &[], None, 0)
            .err()
            .map(|error| chain(&error))
    })
}

pub(super) fn served_certificate(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_answer(Question::VerifiedPing, |_| None)
}

pub(super) fn mke_login(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_answer(Question::Login, |_| None)
}

pub(super) fn mke_logout(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_http(Question::Logout, |_| None)
}

pub(super) fn mke_nodes(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_http(Question::MkeNodes, |answer| {
        let list = match NodeList::parse(answer) {
            Ok(list) => list,
            Err(reason) => return Some(reason),
        };
        // A node may be down, but its state must be a known one.
        evidence.nodes().iter().find_map(|(id, node)| {
            let readiness = list.readiness(id);
            (readiness.health == Health::Unknown && !node.is_down())
                .then(|| format!("{}: {}", node.hostname, readiness.report))
        })
    })
}

pub(super) fn kubernetes_token(evidence: &Evidence<'_>) -> Verdict {
    evidence.with_kubernetes(|| {
        evidence.on_http(Question::KubernetesResources, |answer| {
            kubernetes::eviction_version(answer)
                .err()
                .map(|error| chain(&error))
        })
    })
}

pub(super) fn kubernetes_nodes(evidence: &Evidence<'_>) -> Verdict {
    let listed = |answer: &api::Answer| {
        let nodes = evidence
            .nodes()
            .values()
            .filter(|node| !node.is_down() && !node.may_lack_kubelet());
        let nodes = nodes.map(|node| (node.hostname.as_str(), &node.address));
        match kubernetes::missing_nodes(answer, nodes) {
            Ok(names) if names.is_empty() => None,
            Ok(names) => Some(format!("Kubernetes has no node for {}", some(&names))),
            Err(error) => Some(chain(&error)),
        }
    };
    let renewed =
        |answer: &api::Answer| kubernetes::renewal(answer).err().map(|error| chain(&error));
    evidence.with_kubernetes(
        || match evidence.on_http(Question::KubernetesNodes, listed) {
            Verdict::Holds => evidence.on_http(Question::KubernetesLease, renewed),
            other => other,
        },
    )
}

fn has_msr(facts: &Facts) -> bool {
    facts.msr.as_ref().is_some_and(|msr| msr.containers > 0)
}

const NO_MSR: &str = "no host has MSR containers";

pub(super) fn msr_containers(evidence: &Evidence<'_>) -> Verdict {
    evidence.on_hosts(NO_MSR, has_msr, |facts| {
        let version = facts.msr.as_ref()?.version.as_deref().map(Version::parse);
        if !facts.has_replica() || !matches!(version, Some(Ok(_))) {
            return Some("the id or the release of the replica was not recognised".to_owned());
        }
        (!facts.msr_health().is_healthy()).then(|| "`/_ping` does not answer 200".to_owned())
    })
}

pub(super) fn msr_health(evidence: &Evidence<'_>) -> Verdict {
    if !evidence.hosts.iter().any(|(_, facts)| has_msr(facts)) {
        return evidence.absent(NO_MSR);
    }
    evidence.on_text(Question::MsrStatus, |text| match msr::health::read(text) {
        msr::Answer::Known(members) => members
            .is_empty()
            .then(|| "it lists no replicas".to_owned()),
        msr::Answer::Trouble(problem) => Some(problem.to_string()),
    })
}
