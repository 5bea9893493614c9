//! Writes the engine's configuration file where it differs from what is wanted.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use configurer::paths::LINUX;
use configurer::{Owned, Platform, daemon_json};
use phase::{Context, Disruption, Failure, HostId, Phase, Plan, Step};
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;
use serde_json::{Value, json};

use crate::engine::refused_setting;
use crate::facts::{EngineState, Facts, FormerSettings, Init, text_hash};
use crate::host::actions::execute;
use crate::run::failure::explain_or;
use crate::run::{Aspect, Hosts, MkeDomain, Run};

/// Configures the engine.
pub struct ConfigureMcr;

/// Write the engine's configuration file; values may be secret and are not shown.
#[derive(Debug, Serialize)]
pub struct WriteDaemonJson {
    /// Keys that are set.
    pub set: Vec<String>,
    /// Keys that are removed.
    pub unset: Vec<String>,
    /// The new text of the file.
    #[serde(skip)]
    text: SecretString,
    /// What is ours afterwards.
    #[serde(skip)]
    owned: Owned,
}

impl WriteDaemonJson {
    /// Returns the new text of the file, which may have secrets.
    pub(crate) fn text(&self) -> &str {
        self.text.expose_secret()
    }
}

impl fmt::Display for WriteDaemonJson {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.set.is_empty(), self.unset.is_empty()) {
            (false, true) => write!(f, "set {} in daemon.json", self.set.join(", ")),
            (true, _) => write!(f, "remove {} from daemon.json", self.unset.join(", ")),
            (false, false) => write!(
                f,
                "set {} in daemon.json and remove {} from it",
                self.set.join(", "),
                self.unset.join(", ")
            ),
        }
    }
}

/// Decides; pure. A file that is not JSON is refused by the validation, before any change.
fn decide(
    run: &Run,
    id: HostId,
    facts: &Facts,
) -> Result<Option<WriteDaemonJson>, daemon_json::DaemonJsonError> {
    let wanted = run.daemon_json(id, facts);
    let mut owned = facts.files.owned.clone();
    let text = facts.files.texts.daemon_json.as_deref();
    let path = facts.paths().daemon_json;
    let edit = daemon_json::plan(path, text, &wanted, &mut owned)?;
    Ok(edit.map(|edit| WriteDaemonJson {
        set: edit.set,
        unset: edit.unset,
        text: edit.text.into(),
        owned,
    }))
}

/// Returns what has to change in the file of a host, if it can be changed.
pub(crate) fn change(run: &Run, id: HostId, facts: &Facts) -> Option<WriteDaemonJson> {
    decide(run, id, facts).ok().flatten()
}

/// Returns why the file of a host cannot be changed, where it has to be, or cannot stay as it is.
/// What to do about it comes second.
pub fn problem(run: &Run, id: HostId, facts: &Facts) -> Option<(String, &'static str)> {
    const MEND: &str = "correct the file. Do not delete it: without a `data-root` that it may set, the engine does not find its data";
    let error = match decide(run, id, facts) {
        Ok(change) => {
            let text = change.map(|change| change.text);
            let text = text.as_ref().map(ExposeSecret::expose_secret);
            let text = text.or(facts.files.texts.daemon_json.as_deref())?;
            return match swarm_conflict_hint(facts, text) {
                Some(message) => Some((message, MEND)),
                None => unfit_for_service(facts, text),
            };
        }
        Err(error) => error,
    };
    let mut text = error.to_string();
    if let Some(cause) = std::error::Error::source(&error) {
        text = format!("{text}: {cause}");
    }
    let needed =
        !run.daemon_json(id, facts).is_empty() || !facts.files.owned.daemon_json.is_empty();
    needed.then_some((text, MEND))
}

/// A setting of an administrator that `docker swarm init` and `join` refuse. The configuration cannot
/// have it.
fn swarm_conflict_hint(facts: &Facts, text: &str) -> Option<String> {
    let settings: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    let mut settings = settings.iter();
    let (key, _) =
        settings.find(|(key, value)| config::swarm_conflict_hint(key, value).is_some())?;
    (!facts.swarm.is_member()).then(|| {
        format!(
            "{} has `{key}`, and an engine with it cannot join a swarm",
            facts.paths().daemon_json
        )
    })
}

/// A setting that the service of a new engine has as a flag, too: the engine starts with one of both.
fn unfit_for_service(facts: &Facts, text: &str) -> Option<(String, &'static str)> {
    let is_new = facts.engine.state == EngineState::Absent && !facts.files.has_drop_ins;
    if !is_new || facts.system.init != Init::Systemd {
        return None;
    }
    let settings: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    let mut flags = ["hosts", "containerd"].into_iter();
    let key = flags.find(|key| settings.contains_key(*key))?;
    let message = format!(
        "the engine would not start: `{key}` would be in {}, and docker.service has it as a flag",
        LINUX.daemon_json
    );
    let hint = "remove it, or first give docker.service a drop-in whose `ExecStart` lacks the flag";
    Some((message, hint))
}

/// Lets the engine of a host check its new settings, if there is one that can.
async fn check(
    cx: &Context<MkeDomain>,
    id: HostId,
    platform: &dyn Platform,
    change: &WriteDaemonJson,
) -> Result<(), Failure> {
    let command = platform.check_settings(change.text.clone());
    let checked = cx.run.host(id)?.run(command).await;
    checked.map(drop).map_err(|error| {
        let said = error.exited().map_or("", |(_, _, stderr)| stderr);
        let configured = &cx.run.host_config(id).mcr_config;
        let hint = refused_setting::next_move(
            change.text.expose_secret(),
            platform.paths().daemon_json,
            configured,
            said,
        );
        explain_or(
            "the engine refuses its new settings, and keeps the old ones",
            &error,
            hint,
        )
    })
}

/// Writes the former settings of an engine again.
pub(crate) async fn restore_settings(
    cx: &Context<MkeDomain>,
    id: HostId,
    platform: &dyn Platform,
    former: &FormerSettings,
) -> Result<(), Failure> {
    let settings = platform.write_settings(former.text.clone());
    execute(cx, id, &[settings, platform.record(&former.owned)]).await
}

#[async_trait]
impl Phase<MkeDomain> for ConfigureMcr {
    type Change = WriteDaemonJson;

    fn id(&self) -> &'static str {
        "configure-mcr"
    }

    fn title(&self) -> &'static str {
        "Configure MCR"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WriteDaemonJson> {
        let reason = "daemon.json says what it should on every host";
        Plan::for_each(hosts, reason, |id, host| {
            let change = change(&hosts.run, id, &host.facts)?;
            let why = "`mcrConfig` of the host differs";
            Some(Step::new(id, change, why, Disruption::Live))
        })
    }

    fn values(&self, step: &Step<&WriteDaemonJson>, hosts: &Hosts) -> Value {
        let mut settings = hosts.run.daemon_json(step.host, &hosts[step.host].facts);
        settings.retain(|key, _| step.change.set.contains(key));
        json!([settings, step.change.unset])
    }

    fn predict(&self, step: &Step<&WriteDaemonJson>, hosts: &mut Hosts) {
        let text = step.change.text.expose_secret();
        let host = &mut hosts[step.host];
        let facts = &mut host.facts;
        if facts.engine.state == EngineState::Running && host.notes.former_settings.is_none() {
            host.notes.former_settings = Some(FormerSettings {
                text: facts
                    .files
                    .texts
                    .daemon_json
                    .clone()
                    .map(SecretString::from),
                owned: facts.files.owned.clone(),
            });
        }
        facts.files.hashes.daemon_json = Some(text_hash(text));
        facts.files.texts.daemon_json = Some(text.to_owned());
        facts.engine.needs_restart |= facts.engine.state == EngineState::Running;
        facts.files.owned = step.change.owned.clone();
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&WriteDaemonJson>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let facts = &hosts[step.host].facts;
        let platform = facts.platform()?;
        if facts.engine.state != EngineState::Absent {
            check(cx, step.host, &*platform, step.change).await?;
        }
        let settings = platform.write_settings(Some(step.change.text.clone()));
        let actions = [platform.record(&step.change.owned), settings];
        execute(cx, step.host, &actions).await
    }
}
