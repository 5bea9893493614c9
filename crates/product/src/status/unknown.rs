//! Collects why parts of the status are unknown. The causes do not affect the verdict.

use phase::HostId;
use serde::Serialize;

use super::{Status, Survey};
use crate::facts::parse::unknown::AUTHORITIES;
use crate::facts::{Certificate, Facts};
use crate::run::failure::with_stderr;

#[derive(Debug, Serialize)]
pub struct Unknown {
    pub subject: String,
    /// The hosts that were asked. Empty if the cause concerns no single host.
    pub hosts: Vec<String>,
    pub cause: String,
}

/// Returns the causes. Equal ones of different hosts are folded.
pub(super) fn causes(survey: &Survey, status: &Status) -> Vec<Unknown> {
    let run = &survey.hosts.run;
    let mut all: Vec<Unknown> = Vec::new();
    let mut add = |host: Option<HostId>, subject: &str, cause: String| {
        let name = host.map(|id| run.name(id).to_owned());
        match all
            .iter_mut()
            .find(|one| one.subject == subject && one.cause == cause)
        {
            Some(equal) => equal.hosts.extend(name),
            None => all.push(Unknown {
                subject: subject.to_owned(),
                hosts: Vec::from_iter(name),
                cause,
            }),
        }
    };
    for id in run.ids() {
        if let Some(facts) = survey.hosts.facts_of(id) {
            for (subject, cause) in of_host(facts, status) {
                add(Some(id), subject, cause);
            }
        } else if let Some((_, failure)) = run.unread(id) {
            add(Some(id), "the state of the host", with_stderr(failure));
        }
        if let Some(Err(cause)) = survey.served.get(&id) {
            add(Some(id), "the served certificate", cause.clone());
        }
    }
    for (subject, cause) in of_cluster(survey, status) {
        add(None, subject, cause);
    }
    all
}

fn of_host<'f>(facts: &'f Facts, status: &Status) -> Vec<(&'f str, String)> {
    let mut all = Vec::from_iter(
        facts
            .unknown
            .iter()
            .map(|(subject, cause)| (subject.as_str(), cause.text().to_owned())),
    );
    if !status.versions.contains_key("mke") {
        return all;
    }
    if let Some((subject, cause)) = facts.probed.etcd.unknown() {
        all.push((subject, cause.to_owned()));
    }
    if !facts.swarm.is_manager {
        return all;
    }
    if status.license.is_none() {
        let cause = match &facts.mke.license {
            _ if facts.nodes.is_empty() => "the manager cannot read the swarm".to_owned(),
            Some(text) => format!("the engine's answer is not understood: {text}"),
            None => "the engine reports no `ProductLicense`".to_owned(),
        };
        all.push(("the license", cause));
    }
    for (subject, pem) in AUTHORITIES.into_iter().zip(&facts.mke.authorities) {
        match pem {
            Some(pem) if Certificate::from_pem(pem).is_none() => {
                all.push((subject, "its file has no certificate".to_owned()));
            }
            None if !facts.unknown.contains_key(subject) => {
                all.push((subject, "its file is missing or empty".to_owned()));
            }
            Some(_) | None => {}
        }
    }
    all
}

fn of_cluster(survey: &Survey, status: &Status) -> Vec<(&'static str, String)> {
    let mut all = Vec::new();
    if let Some(Err(failure)) = &survey.login {
        all.push(("the state of the nodes in MKE", with_stderr(failure)));
    }
    if let Some(Err(failure)) = &survey.services {
        all.push(("the state of the services", with_stderr(failure)));
    }
    for (key, date) in [
        ("mke", &status.end_of_life),
        ("msr", &status.msr_end_of_life),
    ] {
        if date.is_none()
            && let Some(oldest) = status.versions.get(key).and_then(|all| all.first())
        {
            let product = key.to_uppercase();
            all.push((
                "the end of life",
                format!("launchpad has no date for {product} {oldest}"),
            ));
        }
    }
    if status.last_backup.is_none() && !status.is_identified {
        all.push((
            "the last backup",
            "no host shows which swarm this is".to_owned(),
        ));
    }
    all
}
