//! Updates the engine's `daemon.json` if it differs from the configuration.
//!
//! For a running engine, this phase only validates the edit. The restart or upgrade writes it.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use configurer::paths::LINUX;
use configurer::{Owned, Platform, daemon_json};
use phase::plan::Edit;
use phase::{Context, Disruption, Effect, Failure, HostId, Known, Phase, Plan, Step};
use secrecy::{ExposeSecret, SecretString};
use serde::Serialize;
use serde_json::{Value, json};

use crate::check_id::CheckId;
use crate::engine::versions::needs_new_engine;
use crate::engine::{next_start, refused_setting, service};
use crate::facts::{EngineState, Facts, FormerSettings, Init, SettingsTurn, text_hash};
use crate::host::actions::execute;
use crate::run::edits;
use crate::run::failure::explain_or;
use crate::run::{Aspect, ClusterDomain, Hosts, Run};

pub struct ConfigureMcr;

/// The engine that reads the settings next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reader {
    Installed,
    /// The engine that the run leaves, which may know more settings.
    Upgraded,
}

/// An edit of `daemon.json`. Values may be secret, so only keys are stored.
#[derive(Debug, Serialize)]
pub struct WriteDaemonJson {
    /// The keys to set.
    pub set: Vec<String>,
    /// The keys to remove.
    pub unset: Vec<String>,
    #[serde(skip)]
    text: SecretString,
    /// The ownership record after the edit.
    #[serde(skip)]
    owned: Box<Owned>,
}

impl WriteDaemonJson {
    /// Returns the new file content, which may contain secrets.
    pub(crate) fn text(&self) -> &str {
        self.text.expose_secret()
    }

    /// Updates the facts of a host to those after the write.
    pub(super) fn apply_to(&self, facts: &mut Facts) {
        facts.files.hashes.daemon_json = Some(text_hash(self.text()));
        facts.files.texts.daemon_json = Some(self.text().to_owned());
        facts.engine.needs_restart |= facts.engine_runs();
        facts.files.owned.clone_from(&self.owned);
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

/// Computes the edit. Fails if the file is not JSON, which validation reports before any change.
pub(super) fn edit_for(
    reader: Reader,
    run: &Run,
    id: HostId,
    facts: &Facts,
) -> Result<Option<WriteDaemonJson>, daemon_json::DaemonJsonError> {
    let mut wanted = run.daemon_json(id, facts);
    if reader == Reader::Installed {
        wanted.retain(|key, _| !needs_new_engine(run, id, facts, key));
    }
    let mut owned = facts.files.owned.clone();
    let text = facts.files.texts.daemon_json.as_deref();
    let path = facts.paths().daemon_json;
    let edit = daemon_json::plan(path, text, &wanted, &mut owned)?;
    Ok(edit.map(|edit| WriteDaemonJson {
        set: edit.set,
        unset: edit.unset,
        text: edit.text.into(),
        owned: Box::new(owned),
    }))
}

fn plan_edit(
    run: &Run,
    id: HostId,
    facts: &Facts,
) -> Result<Option<WriteDaemonJson>, daemon_json::DaemonJsonError> {
    // A first plan starts such an engine, and only the second one upgrades it.
    let reader = if facts.is_unresponsive() {
        Reader::Installed
    } else {
        Reader::Upgraded
    };
    edit_for(reader, run, id, facts)
}

/// Removes the settings from `text` that the installed engine does not know, and never gets.
pub(super) fn to_validate(run: &Run, id: HostId, facts: &Facts, text: &str) -> SecretString {
    let is_new = |key: &String| needs_new_engine(run, id, facts, key);
    match next_start::parse(Some(text)) {
        Ok(mut settings) if settings.keys().any(is_new) => {
            settings.retain(|key, _| !is_new(key));
            Value::Object(settings).to_string().into()
        }
        _ => text.into(),
    }
}

/// Returns the edit that a host needs, or `None` if there is none or the file is invalid.
pub(crate) fn change(run: &Run, id: HostId, facts: &Facts) -> Option<WriteDaemonJson> {
    plan_edit(run, id, facts)
        .ok()
        .flatten()
        .filter(|_| !run.keeps_settings(facts))
}

/// Returns daemon.json as the run leaves it.
pub(crate) fn planned_text(run: &Run, id: HostId, facts: &Facts) -> Option<String> {
    let changed = change(run, id, facts).map(|change| change.text().to_owned());
    changed.or_else(|| facts.files.texts.daemon_json.clone())
}

/// Returns whether a host needs an edit that this run does not make.
pub(crate) fn is_deferred(run: &Run, id: HostId, facts: &Facts) -> bool {
    run.keeps_settings(facts) && matches!(plan_edit(run, id, facts), Ok(Some(_)))
}

/// Returns a message and a hint if `daemon.json` needs editing but cannot be parsed, or if the
/// resulting file would contain an unusable setting.
pub fn problem(run: &Run, id: HostId, facts: &Facts) -> Option<(String, &'static str)> {
    const FIX_HINT: &str = "correct the file. Do not delete it: it may set `data-root`, which the \
         engine needs to find its data";
    let error = match plan_edit(run, id, facts) {
        Ok(change) => {
            let text = change.map(|change| change.text);
            let text = text.as_ref().map(ExposeSecret::expose_secret);
            let text = text.or(facts.files.texts.daemon_json.as_deref())?;
            return match swarm_conflict_hint(facts, text) {
                Some(message) => Some((message, FIX_HINT)),
                None => service_flag_conflict(facts, text),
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
    needed.then_some((text, FIX_HINT))
}

/// Returns a message and a hint if an engine that has yet to join runs with `live-restore`, although
/// daemon.json does not have it.
pub fn live_restore(facts: &Facts) -> Option<(String, &'static str)> {
    // An engine that has not read launchpad's own settings is restarted before it joins.
    let is_blocked =
        facts.engine.has_live_restore && !facts.swarm.is_member() && !facts.engine.needs_restart;
    is_blocked.then(|| {
        (
            "the engine runs with `live-restore`, which prevents it from joining a swarm".to_owned(),
            "remove `--live-restore` from the engine's service, if it is there, and restart the engine. This \
             stops its containers",
        )
    })
}

/// Reports a manually added setting that makes `docker swarm init` and `join` fail. Such settings
/// are already rejected in `mcrConfig`.
fn swarm_conflict_hint(facts: &Facts, text: &str) -> Option<String> {
    let settings: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    let mut settings = settings.iter();
    let (key, _) =
        settings.find(|(key, value)| config::swarm_conflict_hint(key, value).is_some())?;
    (!facts.swarm.is_member()).then(|| {
        format!(
            "{} sets `{key}`, which prevents the engine from joining a swarm",
            facts.paths().daemon_json
        )
    })
}

/// Reports a setting that a newly installed `docker.service` would also pass as a flag. The engine
/// refuses to start if an option is set in both places.
fn service_flag_conflict(facts: &Facts, text: &str) -> Option<(String, &'static str)> {
    let is_new = facts.engine.state == EngineState::Absent && !facts.files.has_drop_ins;
    if !is_new || facts.system.init != Init::Systemd {
        return None;
    }
    let settings: BTreeMap<String, Value> = serde_json::from_str(text).ok()?;
    let mut flags = ["hosts", "containerd"].into_iter();
    let is_passed = |key| facts.probed.layout.is_none() || service::planned(facts).passes(key);
    let key = flags.find(|key| settings.contains_key(*key) && is_passed(key))?;
    let message = format!(
        "the engine would not start: `{key}` would be set both in {} and as a flag in \
         docker.service",
        LINUX.daemon_json
    );
    let hint = "remove it, or first give docker.service a drop-in whose `ExecStart` lacks the flag";
    Some((message, hint))
}

/// Asks the host's engine to validate the new settings, if it supports validation.
pub(super) async fn check(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    change: &WriteDaemonJson,
) -> Result<(), Failure> {
    let (platform, start) = (facts.platform()?, service::current(facts));
    let command = platform
        .check_settings(to_validate(&cx.run, id, facts, change.text()))
        .args(start.arguments());
    let checked = cx.run.host(id)?.run(command).await;
    checked.map(drop).map_err(|error| {
        let stderr = error.exited().map_or("", |(_, _, stderr)| stderr);
        let configured = &cx.run.host_config(id).mcr_config;
        let hint = refused_setting::hint_for(
            change.text.expose_secret(),
            platform.paths().daemon_json,
            configured,
            stderr,
        );
        CheckId::EngineSettings.failure(explain_or(
            "the engine rejected its new settings; the old ones remain in effect",
            &error,
            service::with_suspects(hint, &start),
        ))
    })
}

/// Returns whether the node would survive a restart with the daemon.json that it has now. The file may
/// have an edit that the engine has never started with.
fn is_file_sound(hosts: &Hosts, facts: &Facts) -> bool {
    next_start::hazard(hosts, facts, facts.files.texts.daemon_json.as_deref()).is_none()
}

/// Returns whether a host keeps its file until its engine restarts.
fn waits_for_turn(hosts: &Hosts, facts: &Facts) -> bool {
    // If a setting moves between a drop-in and the file, the old file no longer fits the service.
    let fits_service = facts.probed.service_edits.is_empty() || is_file_sound(hosts, facts);
    (facts.engine_runs() || facts.is_hanging()) && fits_service
}

/// Notes the file of a host before its first edit, if it is safe to go back to it.
pub(super) fn note_former_settings(id: HostId, hosts: &mut Hosts) {
    let facts = &hosts[id].facts;
    if facts.engine.state != EngineState::Absent && is_file_sound(hosts, facts) {
        let former = FormerSettings {
            text: facts
                .files
                .texts
                .daemon_json
                .clone()
                .map(SecretString::from),
            owned: facts.files.owned.clone(),
        };
        hosts[id].notes.former_settings.get_or_insert(former);
    }
}

/// Records an edit, and writes it.
pub(super) async fn write(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &mut Facts,
    change: &WriteDaemonJson,
) -> Result<(), Failure> {
    let platform = facts.platform()?;
    let mut after = Owned::clone(&change.owned);
    after.engine_with_old_settings = facts.engine.started.as_ref().and_then(Known::get).copied();
    // A key stays owned until it has left the file, so that a repeat still removes it.
    let mut during = after.clone();
    let owned = facts.files.owned.daemon_json.clone().into_iter();
    during
        .daemon_json
        .extend(owned.filter(|(key, _)| change.unset.contains(key)));
    let mut actions = vec![
        platform.record(&during),
        platform.write_settings(Some(change.text.clone())),
    ];
    if during != after {
        actions.push(platform.record(&after));
    }
    execute(cx, id, &actions).await?;
    change.apply_to(facts);
    facts.files.owned = after;
    Ok(())
}

pub(crate) async fn restore_settings(
    cx: &Context<ClusterDomain>,
    id: HostId,
    platform: &dyn Platform,
    former: &FormerSettings,
) -> Result<(), Failure> {
    let settings = platform.write_settings(former.text.clone());
    let mut actions = vec![settings];
    actions.extend(platform.revert_record(&former.owned));
    execute(cx, id, &actions).await?;
    crate::discovery::emit_fact(cx, id, phase::event::SETTINGS_REVERTED, Value::Bool(true));
    Ok(())
}

#[async_trait]
impl Phase<ClusterDomain> for ConfigureMcr {
    type Change = WriteDaemonJson;

    fn id(&self) -> &'static str {
        "configure-mcr"
    }

    fn title(&self) -> &'static str {
        "Configure the engine"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WriteDaemonJson> {
        let reason = "daemon.json is up to date on every host";
        Plan::for_each(hosts, reason, |id, host| {
            let change = change(&hosts.run, id, &host.facts)?;
            let why = "`mcrConfig` of the host differs";
            Some(Step::new(id, change, why, Disruption::Live).doing([Effect::WritesEngineSettings]))
        })
    }

    fn values(&self, step: &Step<&WriteDaemonJson>, hosts: &Hosts) -> Value {
        let mut settings = hosts.run.daemon_json(step.host, &hosts[step.host].facts);
        settings.retain(|key, _| step.change.set.contains(key));
        json!([settings, step.change.unset])
    }

    fn edits(&self, step: &Step<&WriteDaemonJson>, hosts: &Hosts) -> Vec<Edit> {
        let parse = |text: &str| serde_json::from_str(text).unwrap_or_else(|_| json!({}));
        let old = hosts[step.host].facts.files.texts.daemon_json.as_deref();
        let (old, new) = (parse(old.unwrap_or_default()), parse(step.change.text()));
        let mask = hosts.run.mask(step.host, config::Section::McrConfig);
        edits::between(&mask, &old, &new)
    }

    fn predict(&self, step: &Step<&WriteDaemonJson>, hosts: &mut Hosts) {
        if waits_for_turn(hosts, &hosts[step.host].facts) {
            hosts[step.host].notes.settings_turn = SettingsTurn::Awaited;
        } else {
            note_former_settings(step.host, hosts);
            step.change.apply_to(&mut hosts[step.host].facts);
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&WriteDaemonJson>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let host = &mut hosts[step.host];
        if host.facts.engine.state != EngineState::Absent {
            check(cx, step.host, &host.facts, step.change).await?;
        }
        if host.notes.settings_turn == SettingsTurn::Awaited {
            return Ok(());
        }
        write(cx, step.host, &mut host.facts, step.change).await
    }
}
