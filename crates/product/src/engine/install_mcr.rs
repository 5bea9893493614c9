//! Installs the engine if it is missing, or completes an interrupted installation.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use configurer::action::Action;
use configurer::family::Needed;
use configurer::mcr;
use configurer::repository::Repository;
use phase::{Context, Disruption, Effect, Failure, HostId, Known, Phase, Plan, Step, StepKind};
use serde::Serialize;
use serde_json::{Value, json};

use crate::engine::configure_mcr::Reader;
use crate::engine::package_checks::with_module_hint;
use crate::engine::{download_packages, own_packages, refused_setting, service, turn};
use crate::facts::{EngineState, Facts, SwarmState, text_hash};
use crate::host::actions::execute_with_progress;
use crate::host::prepare_hosts::missing_tools;
use crate::run::{Aspect, ClusterDomain, Hosts, Run};

const OWN_PACKAGES_HINT: &str = "check that the host can reach its repositories, and that they have these \
    packages; `spec.mcr.packages` selects others";

pub struct InstallMcr;

#[derive(Debug, Serialize)]
pub struct InstallEngine {
    #[serde(flatten)]
    pub origin: Origin,
    /// Distribution packages that are also installed, because the engine, MKE or launchpad needs them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub packages: Vec<String>,
    /// Distribution packages that the engine replaces.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub replaces: Vec<String>,
}

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum Origin {
    Mcr {
        /// The release channel, which determines the engine version.
        channel: String,
        repository: String,
    },
    /// The host's own repositories.
    Host { engine_packages: Vec<String> },
}

impl fmt::Display for InstallEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.origin {
            Origin::Mcr {
                channel,
                repository,
            } => write!(f, "install MCR from channel {channel} of {repository}")?,
            Origin::Host { engine_packages } => {
                let names = engine_packages.join(", ");
                write!(f, "install {names} from the host's repositories")?;
            }
        }
        if !self.packages.is_empty() {
            write!(f, ", with {}", self.packages.join(", "))?;
        }
        if !self.replaces.is_empty() {
            let names = self.replaces.join(", ");
            write!(f, ", which removes {names} and packages that need them")?;
        }
        Ok(())
    }
}

fn why_install(facts: &Facts) -> Option<String> {
    if !facts.packages.broken.is_empty() {
        return Some(format!(
            "the installation of {} was interrupted",
            facts.packages.broken.join(", ")
        ));
    }
    (facts.engine.state == EngineState::Absent).then(|| "there is no engine".to_owned())
}

/// Returns the required distribution packages that are missing.
fn needed(run: &Run, facts: &Facts) -> Vec<String> {
    // Validation rejects hosts without a supported platform.
    let Ok(platform) = facts.platform() else {
        return Vec::new();
    };
    let mut missing = platform.missing_packages(Needed::ForEngine, &facts.packages.installed);
    if run.inputs.bundle.is_some() {
        missing.extend(platform.missing_packages(Needed::ForRepository, &facts.packages.installed));
    }
    missing.into_iter().map(str::to_owned).collect()
}

/// Returns the distribution packages that the package manager will remove without confirmation.
fn replaced(facts: &Facts) -> Vec<String> {
    let names = mcr::REPLACED.iter().map(|name| (*name).to_owned());
    names
        .filter(|name| facts.packages.installed.contains_key(name))
        .collect()
}

/// Returns the change and its reason, if a host needs the engine installed.
pub(crate) fn change(run: &Run, facts: &Facts) -> Option<(InstallEngine, String)> {
    let why = why_install(facts)?;
    if let Some(engine_packages) = own_packages::of_engine(run, facts) {
        if !own_packages::are_needed(&engine_packages, facts) {
            return None;
        }
        let change = InstallEngine {
            origin: Origin::Host { engine_packages },
            packages: missing_tools(facts),
            replaces: Vec::new(),
        };
        return Some((change, why));
    }
    let mcr = run.config.expect_channel();
    let change = InstallEngine {
        origin: Origin::Mcr {
            channel: mcr.name.clone(),
            repository: match run.inputs.bundle {
                Some(_) => "the bundle".to_owned(),
                None => config::without_password(&mcr.repo_url),
            },
        },
        packages: needed(run, facts),
        replaces: replaced(facts),
    };
    Some((change, why))
}

/// Returns the configuration values that determine which engine a host gets.
pub(crate) fn source(run: &Run) -> Value {
    let mcr = run.config.expect_channel();
    let installer = (&mcr.install_url_windows, &mcr.installer_sha256);
    match run.inputs.bundle {
        Some(_) => json!([mcr.name, "bundle"]),
        None => json!([mcr.name, mcr.repo_url, mcr.repo_keys, installer]),
    }
}

/// Predicts the repository file for the configured channel.
pub(crate) fn predict_repository(run: &Run, facts: &mut Facts) {
    if run.inputs.bundle.is_some() {
        return;
    }
    // Validation rejects hosts without a supported platform.
    if let Ok(platform) = facts.platform() {
        let repository = platform.repository(&run.engine_source());
        facts.files.hashes.repository = Some(text_hash(&repository.text));
        facts.files.texts.repository = Some(repository.text);
    }
}

/// Provides the packages, and then writes the awaited settings: apt starts the engine itself.
pub(crate) async fn prepare(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    download_packages::ensure(cx, id, &hosts[id]).await?;
    turn::write(cx, Reader::Upgraded, id, hosts).await
}

/// Installs the engine from the channel, or upgrades an older engine. Follows [`prepare`].
pub(crate) async fn install(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    match install_packages(cx, id, hosts).await {
        Ok(()) => Ok(()),
        Err(failure) => Err(turn::undo(cx, id, hosts, failure).await),
    }
}

async fn install_packages(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let facts = &hosts[id].facts;
    let platform = facts.platform()?;
    let mut owned = facts.files.owned.clone();
    let actions = if cx.run.inputs.bundle.is_some() {
        let installer = cx.run.engine_source().installer;
        platform.install_received_engine(
            &cx.run.run_id,
            installer,
            &facts.packages.installed,
            &mut owned,
        )
    } else {
        let repository = repository(&cx.run, facts).await?;
        let installed = &facts.packages.installed;
        match download_packages::pending(&cx.run, &hosts[id]) {
            Some(download) => download.install(&repository, installed, &mut owned),
            None => platform.install_engine(&repository, installed, &mut owned),
        }
    };
    let installed = execute_install(cx, id, facts, &actions).await;
    let mut hint = download_packages::HINT.to_owned();
    if hosts[id].notes.has_download && cx.run.inputs.bundle.is_none() {
        hint = format!("{hint}. {}", download_packages::OVERRIDE);
    }
    installed.map_err(|failure| failure.or_hint(hint))
}

/// Executes the actions of an install, and explains a failure that the engine's settings have caused.
async fn execute_install(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    actions: &[Action],
) -> Result<(), Failure> {
    let text = facts.files.texts.daemon_json.as_deref().unwrap_or_default();
    let configured = &cx.run.host_config(id).mcr_config;
    let installed = execute_with_progress(cx, id, actions).await;
    let path = facts.paths().daemon_json;
    installed.map_err(|failure| {
        let service = service::current(facts);
        with_module_hint(refused_setting::with_hint(
            failure, text, path, configured, &service,
        ))
    })
}

/// Returns the engine repository, with the installer if the host needs one.
///
/// # Errors
///
/// Fails if the installer is a local file that cannot be read.
pub(crate) async fn repository(run: &Run, facts: &Facts) -> Result<Repository, Failure> {
    let mut source = run.engine_source();
    let installer;
    if facts.capabilities().uses_installer {
        installer = run.installer().await?;
        source.installer = &installer;
    }
    Ok(facts.platform()?.repository(&source))
}

#[async_trait]
impl Phase<ClusterDomain> for InstallMcr {
    type Change = InstallEngine;

    fn id(&self) -> &'static str {
        "install-mcr"
    }

    fn title(&self) -> &'static str {
        "Install the engine"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<InstallEngine> {
        Plan::for_each(hosts, "every host has an engine", |id, host| {
            let (change, why) = change(&hosts.run, &host.facts)?;
            let disruption = match host.facts.capabilities().install_reboots {
                true => Disruption::Reboot,
                // Completing an installation restarts the running engine.
                false if host.facts.swarm.is_member() => Disruption::Restart,
                false => Disruption::Live,
            };
            let stops =
                host.facts.engine.state != EngineState::Absent && disruption != Disruption::Reboot;
            let step = Step::new(id, change, why, disruption).of_kind(StepKind::Add);
            Some(
                step.doing(stops.then_some(Effect::StopsEngine))
                    .doing([Effect::StartsEngine]),
            )
        })
    }

    fn values(&self, step: &Step<&InstallEngine>, hosts: &Hosts) -> Value {
        match &step.change.origin {
            Origin::Mcr { .. } => source(&hosts.run),
            Origin::Host { engine_packages } => json!(engine_packages),
        }
    }

    fn predict(&self, step: &Step<&InstallEngine>, hosts: &mut Hosts) {
        let run = Arc::clone(&hosts.run);
        turn::predict(Reader::Upgraded, step.host, hosts);
        let facts = &mut hosts[step.host].facts;
        // An engine whose upgrade has failed returns to its swarm.
        if facts.engine.state == EngineState::Absent && facts.swarm.state == SwarmState::Unknown {
            facts.swarm.state = SwarmState::Inactive;
        }
        facts.engine.state = EngineState::Running;
        facts.engine.version = Some(Known::AfterApply);
        facts.engine.started = Some(Known::AfterApply);
        facts.engine.needs_restart = false;
        facts.packages.broken.clear();
        for name in &step.change.packages {
            let version = phase::plan::KNOWN_AFTER_APPLY.to_owned();
            facts.packages.installed.insert(name.clone(), version);
        }
        for name in &step.change.replaces {
            facts.packages.installed.remove(name);
        }
        if let Origin::Mcr { .. } = step.change.origin {
            predict_repository(&run, facts);
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&InstallEngine>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        match &step.change.origin {
            Origin::Mcr { .. } => {
                prepare(cx, step.host, hosts).await?;
                install(cx, step.host, hosts).await?;
            }
            Origin::Host { engine_packages } => {
                let packages = step.change.packages.iter().chain(engine_packages);
                let packages = Vec::from_iter(packages.map(String::as_str));
                let facts = &hosts[step.host].facts;
                let actions = facts.platform()?.install_engine_packages(&packages);
                execute_install(cx, step.host, facts, &actions)
                    .await
                    .map_err(|failure| failure.or_hint(OWN_PACKAGES_HINT))?;
            }
        }
        turn::confirm(cx, step.host, hosts).await
    }
}
