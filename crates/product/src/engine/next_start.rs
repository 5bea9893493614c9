//! Decides whether an engine would come back as the same node after a restart.

use config::Version;
use configurer::storage::Settings;
use phase::Hazard;
use serde_json::{Map, Value};

use crate::engine::storage;
use crate::facts::{EngineState, Facts, UnitState, text_hash};
use crate::run::{Hosts, Run};

/// The first major version of the engine that supports `dockerd --validate`.
const FIRST_VALIDATING_MAJOR: u64 = 23;

/// Returns why a node would not survive a restart with `settings` as its daemon.json.
pub(crate) fn hazard(hosts: &Hosts, facts: &Facts, settings: Option<&str>) -> Option<Hazard> {
    if facts.engine.state == EngineState::Absent {
        return None;
    }
    // A failed attempt to start a stopped engine does no harm.
    let failed = facts.has_swarm_state() || facts.is_hanging();
    let failed = failed
        .then(|| failed_start(&hosts.run, facts, settings))
        .flatten();
    failed.or_else(|| lost_data(hosts, facts, settings))
}

/// Returns a hazard if a running engine would stay stopped after a reboot.
pub(crate) fn boot_hazard(facts: &Facts) -> Option<Hazard> {
    (facts.engine_runs() && facts.engine.unit == UnitState::Disabled).then(|| {
        Hazard::new(
            "docker.service is disabled, so the engine does not start at boot",
            "run `systemctl enable docker` on the host",
        )
    })
}

/// Returns whether the running engine can test settings only by starting with them.
pub(crate) fn cannot_validate(facts: &Facts) -> bool {
    let version = facts
        .engine_version()
        .and_then(|text| Version::parse(text).ok());
    version.is_some_and(|version| version.major() < FIRST_VALIDATING_MAJOR)
}

/// Parses daemon.json. The engine accepts a missing or empty file, and a byte order mark.
pub(super) fn parse(text: Option<&str>) -> serde_json::Result<Map<String, Value>> {
    match text.unwrap_or_default().trim_start_matches('\u{feff}') {
        text if text.trim().is_empty() => Ok(Map::new()),
        text => serde_json::from_str(text),
    }
}

fn failed_start(run: &Run, facts: &Facts, text: Option<&str>) -> Option<Hazard> {
    if facts.engine.unit == UnitState::Masked {
        return Some(Hazard::new(
            "docker.service is masked, so the engine would not start again",
            "run `systemctl unmask docker` on the host",
        ));
    }
    let path = facts.paths().daemon_json;
    let Some(defect) = defect(run, facts, text?) else {
        return untested_edit(facts, text?);
    };
    Some(Hazard::new(
        format!("the engine would not start again: {path} {defect}"),
        format!(
            "correct {path} on the host, or `mcrConfig` if it has the setting. Do not delete the \
             file: it may set `data-root`, which the engine needs to find its data"
        ),
    ))
}

/// Returns a hazard if a running engine would start with a manual edit that only a start can test.
fn untested_edit(facts: &Facts, text: &str) -> Option<Hazard> {
    let is_current = facts.files.texts.daemon_json.as_deref() == Some(text);
    if !(is_current && facts.engine.has_edited_settings && cannot_validate(facts)) {
        return None;
    }
    let settings = parse(Some(text)).ok()?.into_iter().collect();
    let (key, _) = config::settings_to_validate(&settings).pop_first()?;
    let path = facts.paths().daemon_json;
    Some(Hazard::new(
        format!(
            "the engine may not start again: {path} was edited after the engine started, and the \
             engine cannot validate `{key}`"
        ),
        "move the setting to `mcrConfig`, where it is tested on one host first, or restart the engine \
         by hand and check that it starts",
    ))
}

/// Describes what is wrong with daemon.json, without quoting its values.
fn defect(run: &Run, facts: &Facts, text: &str) -> Option<String> {
    let settings = match parse(Some(text)) {
        Ok(settings) => settings,
        Err(error) => return Some(format!("is not a JSON object (line {})", error.line())),
    };
    let flags = facts.probed.layout.as_ref().map(|layout| &layout.flags);
    let conflict = settings.iter().find_map(|(key, value)| {
        if config::swarm_conflict_hint(key, value).is_some() {
            return Some(format!("has `{key}`, which is incompatible with a swarm"));
        }
        flags?
            .flag_keys
            .contains(&key.as_str())
            .then(|| format!("has `{key}`, which the engine's service also passes as a flag"))
    });
    conflict.or_else(|| {
        if facts.engine.has_edited_settings && cannot_validate(facts) {
            let (message, _) = run.config.mcr.unknown_settings(&settings).pop()?;
            return Some(format!("is invalid: {message}"));
        }
        let (hash, reason) = facts.probed.rejected_settings.as_ref()?;
        (*hash == text_hash(text)).then(|| reason.clone())
    })
}

fn lost_data(hosts: &Hosts, facts: &Facts, text: Option<&str>) -> Option<Hazard> {
    // If swarm membership is unknown from both the engine and the disk, check the node list.
    if facts.is_unresponsive() && facts.probed.layout.is_none() {
        let mut nodes = hosts.cluster.nodes.values();
        nodes.find(|node| node.hostname.eq_ignore_ascii_case(&facts.system.hostname))?;
    }
    let changes = storage::changes(facts, &Settings::of_file(text)?);
    let change = changes.first()?;
    Some(Hazard::new(change.message(), change.hint(facts)))
}
