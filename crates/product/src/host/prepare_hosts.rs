//! Prepares a host: sets the environment and the engine's proxies, installs prerequisites, and
//! cleans up after killed runs.

use std::fmt;

use async_trait::async_trait;
use config::Stack;
use configurer::Owned;
use configurer::action::Action;
use configurer::environment::Edit;
use configurer::family::Needed;
use phase::{Context, Disruption, Failure, HostId, Phase, Plan, Step};
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;
use serde_json::{Value, json};

use crate::facts::{EngineState, Facts, text_hash};
use crate::host::actions::execute;
use crate::run::edits;
use crate::run::{Aspect, ClusterDomain, Hosts, Run};

pub struct PrepareHosts;

#[derive(Debug, Default, Serialize)]
pub struct Prepare {
    /// The variables to set in /etc/environment.
    pub set: Vec<String>,
    /// The variables to remove from /etc/environment.
    pub unset: Vec<String>,
    /// Whether the engine's proxy settings change.
    pub proxies: bool,
    /// The packages to install.
    pub packages: Vec<String>,
    /// Directories left by a killed run.
    pub leftovers: Vec<String>,
    #[serde(skip)]
    environment: Option<Edit>,
    /// The new text of the engine's proxy settings. `Some(None)` removes them.
    #[serde(skip)]
    proxy_settings: Option<Option<SecretString>>,
    /// The ownership record after the step.
    #[serde(skip)]
    owned: Owned,
    /// The location of the variables, for display.
    #[serde(skip)]
    place: &'static str,
}

impl fmt::Display for Prepare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        if !self.packages.is_empty() {
            parts.push(format!("install {}", self.packages.join(", ")));
        }
        if !self.set.is_empty() {
            parts.push(format!("set {} in {}", self.set.join(", "), self.place));
        }
        if !self.unset.is_empty() {
            parts.push(format!(
                "remove {} from {}",
                self.unset.join(", "),
                self.place
            ));
        }
        if self.proxies {
            parts.push("change the proxy settings of the engine".to_owned());
        }
        if !self.leftovers.is_empty() {
            parts.push("clean up after a killed run".to_owned());
        }
        f.write_str(&parts.join(", "))
    }
}

/// Returns whether the engine's proxy settings change, which requires a restart.
pub(crate) fn changes_proxies(run: &Run, id: HostId, facts: &Facts) -> bool {
    decide(run, id, facts).proxies
}

/// Returns the missing packages that launchpad itself needs: its scripts reach the engine through curl.
pub(crate) fn missing_tools(facts: &Facts) -> Vec<String> {
    // If the database is unreadable, every package seems to be missing.
    if facts.packages.database_error.is_some() {
        return Vec::new();
    }
    let Ok(platform) = facts.platform() else {
        return Vec::new();
    };
    let missing = platform.missing_packages(Needed::ForRepository, &facts.packages.installed);
    let tools = missing.into_iter().filter(|name| *name == "curl");
    tools.map(str::to_owned).collect()
}

/// Returns the packages that are not installed together with an engine.
fn prerequisites(run: &Run, facts: &Facts) -> Vec<String> {
    let has_engine = facts.engine.state != EngineState::Absent;
    if !run.has(Stack::Mcr) {
        // A new engine gets them in the same call of the package manager.
        return if has_engine {
            missing_tools(facts)
        } else {
            Vec::new()
        };
    }
    // A host with MCR already has them, and a bundle installs them together with the engine.
    match facts.platform() {
        Ok(platform) if !has_engine && run.inputs.bundle.is_none() => {
            let missing =
                platform.missing_packages(Needed::ForRepository, &facts.packages.installed);
            missing.into_iter().map(str::to_owned).collect()
        }
        Ok(_) | Err(_) => Vec::new(),
    }
}

fn decide(run: &Run, id: HostId, facts: &Facts) -> Prepare {
    let wanted = run.environment(id);
    let mut owned = facts.files.owned.clone();
    // Ignore the error: the checks reject unsupported hosts before any change.
    let platform = facts.platform().ok();
    let edit = platform.as_ref().and_then(|platform| {
        let text = facts.files.texts.environment.as_deref();
        platform.plan_environment(text, &wanted, &mut owned.environment)
    });
    let proxies = facts.files.texts.proxy_drop_in.as_deref();
    let proxy_settings = platform
        .as_ref()
        .and_then(|platform| platform.plan_proxies(proxies, &wanted, &mut owned));
    if let Some(edit) = &proxy_settings {
        let started = facts.engine.started.as_ref().and_then(phase::Known::get);
        owned.engine_with_removed_proxies = started.copied().filter(|_| edit.text.is_none());
    }
    let changes_proxies = match (&platform, &edit) {
        (Some(platform), Some(edit)) => platform.restarts_engine_for(edit),
        _ => false,
    };
    let Edit { set, unset, .. } = edit.clone().unwrap_or_default();
    Prepare {
        set,
        unset,
        proxies: proxy_settings.is_some() || changes_proxies,
        packages: prerequisites(run, facts),
        leftovers: facts.files.leftovers.clone(),
        environment: edit,
        place: facts.paths().environment,
        proxy_settings: proxy_settings.map(|edit| edit.text.map(SecretString::from)),
        owned,
    }
}

#[async_trait]
impl Phase<ClusterDomain> for PrepareHosts {
    type Change = Prepare;

    fn id(&self) -> &'static str {
        "prepare-hosts"
    }

    fn title(&self) -> &'static str {
        "Prepare hosts"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Prepare> {
        Plan::for_each(hosts, "every host is prepared", |id, host| {
            let change = decide(&hosts.run, id, &host.facts);
            let why =
                if !change.packages.is_empty() && host.facts.engine.state != EngineState::Absent {
                    "launchpad needs this package to query the engine"
                } else if !change.packages.is_empty() {
                    "these packages are needed to set up the engine repository"
                } else if change.proxies || !change.set.is_empty() || !change.unset.is_empty() {
                    "`environment` of the host differs"
                } else if !change.leftovers.is_empty() {
                    "a run was killed"
                } else {
                    return None;
                };
            Some(Step::new(id, change, why, Disruption::Live))
        })
    }

    fn values(&self, step: &Step<&Prepare>, hosts: &Hosts) -> Value {
        json!([step.change, hosts.run.environment(step.host)])
    }

    fn edits(&self, step: &Step<&Prepare>, hosts: &Hosts) -> Vec<phase::plan::Edit> {
        let Prepare { set, unset, .. } = step.change;
        let wanted = hosts.run.environment(step.host);
        let text = hosts[step.host].facts.files.texts.environment.as_deref();
        let old = |name| configurer::environment::find(text.unwrap_or_default(), name);
        let mask = hosts.run.mask(step.host, config::Section::Environment);
        let edit = |name| edits::of(&mask, name, old(name), wanted.get(name).map(|new| &**new));
        let mut all = Vec::from_iter(set.iter().chain(unset).map(String::as_str).map(edit));
        // A drop-in that an administrator wrote may have more than the configured proxies.
        let drop_in = hosts[step.host].facts.files.texts.proxy_drop_in.as_deref();
        if let Some((old, new)) = drop_in.zip(step.change.proxy_settings.as_ref()) {
            let lost = configurer::proxy::lost_settings(
                old,
                new.as_ref().map(ExposeSecret::expose_secret),
            );
            let lost = lost
                .into_iter()
                .filter(|name| !unset.iter().any(|one| one == name));
            all.extend(lost.map(|name| phase::plan::Edit::Remove {
                name: format!("{name} in {}", configurer::proxy::PATH),
                from: None,
            }));
        }
        all
    }

    /// Any variable may hold a secret that no mask recognises.
    fn records_values(&self) -> bool {
        false
    }

    fn predict(&self, step: &Step<&Prepare>, hosts: &mut Hosts) {
        hosts[step.host].notes.has_pending_proxies |= step.change.proxies;
        let facts = &mut hosts[step.host].facts;
        if let Some(edit) = &step.change.environment {
            facts.files.hashes.environment = Some(text_hash(&edit.text));
            facts.files.texts.environment = Some(edit.text.clone());
        }
        if let Some(text) = &step.change.proxy_settings {
            let text = text.as_ref().map(ExposeSecret::expose_secret);
            facts.files.hashes.proxy_drop_in = text.map(text_hash);
            facts.files.texts.proxy_drop_in = text.map(str::to_owned);
        }
        if step.change.proxies {
            facts.engine.needs_restart |= facts.engine.state == EngineState::Running;
        }
        for name in &step.change.packages {
            let version = phase::plan::KNOWN_AFTER_APPLY.to_owned();
            facts.packages.installed.insert(name.clone(), version);
        }
        facts.files.leftovers.clear();
        facts.files.owned = step.change.owned.clone();
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Prepare>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let actions = actions(&hosts[step.host].facts, step.change)?;
        execute(cx, step.host, &actions).await
    }
}

/// Returns the step's actions. The ownership record is written before the changes it describes.
fn actions(facts: &Facts, change: &Prepare) -> Result<Vec<Action>, Failure> {
    let platform = facts.platform()?;
    let mut actions = Vec::new();
    if change.owned != facts.files.owned {
        actions.push(platform.record(&change.owned));
    }
    actions.extend(platform.remove_files(&change.leftovers));
    if let Some(edit) = &change.environment {
        actions.push(platform.write_environment(edit));
    }
    if let Some(text) = &change.proxy_settings {
        actions.extend(platform.write_proxies(text.clone()));
    }
    if !change.packages.is_empty() {
        let names: Vec<&str> = change.packages.iter().map(String::as_str).collect();
        actions.extend(platform.install_packages(&names));
    }
    Ok(actions)
}
