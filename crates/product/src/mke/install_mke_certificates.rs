//! Installs the user's server certificate on the managers. If MKE is already running, its
//! controllers are restarted one at a time.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use config::Suggest;
use phase::plan::Edit;
use phase::{Context, Disruption, Effect, Failure, Phase, Plan, Scope, Step};
use rig::hash::sha256;
use rig::redact::REDACTED;
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;
use serde_json::Value;

use crate::facts::{Certificate, Facts};
use crate::mke::certificates;
use crate::run::cluster::Mke;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::server_certificate::decode;
use crate::swarm::health;
use crate::tool::names::MKE_CONTROLLER;

pub struct InstallMkeCertificates;

#[derive(Debug, Serialize)]
pub struct WriteCertificates {
    /// The files that are missing or differ, with their hashes.
    pub files: BTreeMap<String, String>,
}

impl fmt::Display for WriteCertificates {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names: Vec<&str> = self.files.keys().map(String::as_str).collect();
        write!(f, "write the server certificate ({})", names.join(", "))
    }
}

fn hash(text: &SecretString) -> String {
    sha256(text.expose_secret())
}

/// Returns the three certificate files, if all are configured.
fn wanted(run: &Run) -> Option<BTreeMap<&'static str, SecretString>> {
    let certificates = run.config.expect_mke().certificates.as_ref()?;
    Some(BTreeMap::from([
        ("ca.pem", certificates.ca.clone()),
        ("cert.pem", certificates.cert.clone()),
        ("key.pem", certificates.key.clone()),
    ]))
}

/// Returns the files that are missing or outdated on a manager, with their expected hashes.
fn missing(run: &Run, facts: &Facts) -> BTreeMap<String, String> {
    wanted(run)
        .unwrap_or_default()
        .iter()
        .map(|(name, text)| ((*name).to_owned(), hash(text)))
        .filter(|(name, hash)| facts.certificates.get(name) != Some(hash))
        .collect()
}

/// Returns whether the run changes any of a manager's certificate files.
pub(crate) fn is_outdated(run: &Run, facts: &Facts) -> bool {
    !missing(run, facts).is_empty()
}

/// Returns whether the run changes a manager's CA certificate.
pub(crate) fn replaces_ca(run: &Run, facts: &Facts) -> bool {
    missing(run, facts).contains_key("ca.pem")
}

/// Returns the notice for clients if a running manager gets another CA.
pub(crate) fn clients_notice(hosts: &Hosts) -> Option<String> {
    let run = &hosts.run;
    let mut serving = hosts
        .facts()
        .filter(|(_, facts)| facts.swarm.is_manager && facts.has_mke());
    serving.any(|(id, facts)| run.is_manager(id) && replaces_ca(run, facts)).then(|| {
        format!(
            "Clients: MKE gets another CA, so download all client bundles again afterwards (`{}`).",
            run.config.command_line(Suggest::MergeClientConfig)
        )
    })
}

#[async_trait]
impl Phase<ClusterDomain> for InstallMkeCertificates {
    type Change = WriteCertificates;

    fn id(&self) -> &'static str {
        "install-mke-certificates"
    }

    fn title(&self) -> &'static str {
        "Install MKE certificates"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WriteCertificates> {
        if wanted(&hosts.run).is_none() {
            return Plan::skip("no server certificate is configured");
        }
        let disruption = match hosts.cluster.mke {
            Mke::Installed(_) => Disruption::Restart,
            Mke::Absent | Mke::Unknown | Mke::Partial | Mke::NotWanted => Disruption::Live,
        };
        let why = "the server certificate differs";
        let mut steps: Vec<Step<WriteCertificates>> = hosts
            .facts()
            .map(|(host, facts)| (host, missing(&hosts.run, facts)))
            .filter(|(_, files)| !files.is_empty())
            .map(|(host, files)| {
                Step::new(host, WriteCertificates { files }, why, disruption)
                    .doing([Effect::WritesMkeCertificates])
            })
            .collect();
        steps.sort_by_key(|step| Some(step.host) == hosts.cluster.leader);
        Plan::steps_or_skip(steps, "the server certificate is already installed")
    }

    fn values(&self, _: &Step<&WriteCertificates>, hosts: &Hosts) -> Value {
        wanted(&hosts.run)
            .unwrap_or_default()
            .values()
            .map(hash)
            .collect()
    }

    /// The facts contain only the hashes of the present files, so their subjects are unknown.
    fn edits(&self, step: &Step<&WriteCertificates>, hosts: &Hosts) -> Vec<Edit> {
        let mut files = wanted(&hosts.run).unwrap_or_default();
        files.retain(|name, _| step.change.files.contains_key(*name));
        let edit = |(name, pem): (&str, SecretString)| {
            let first = decode(&pem).first().and_then(Certificate::read);
            let to = first.map_or_else(|| REDACTED.to_owned(), |first| first.summary());
            let (name, from) = (name.to_owned(), "(the installed file)".to_owned());
            match hosts[step.host].facts.certificates.contains_key(&name) {
                true => Edit::Change { name, from, to },
                false => Edit::Add { name, to },
            }
        };
        files.into_iter().map(edit).collect()
    }

    fn predict(&self, step: &Step<&WriteCertificates>, hosts: &mut Hosts) {
        let host = &mut hosts[step.host];
        host.notes.mke_disturbed = true;
        host.facts.certificates.extend(step.change.files.clone());
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&WriteCertificates>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let manager = cx.run.manager(step.host)?;
        for (name, text) in wanted(&cx.run).unwrap_or_default() {
            if !step.change.files.contains_key(name) {
                continue;
            }
            let seen = certificates::write(&manager, name, text).await?;
            let facts = &mut hosts[step.host].facts;
            facts.certificates.insert(name.to_owned(), seen);
        }
        let containers = &hosts[step.host].facts.mke.containers;
        if !containers.iter().any(|name| name == MKE_CONTROLLER) {
            hosts[step.host].notes.has_unverified_certificate = true;
            return Ok(());
        }
        certificates::reload(&manager).await?;
        health::gate(cx, step.host, hosts).await?;
        certificates::wait_until_served(cx, step.host).await
    }
}
