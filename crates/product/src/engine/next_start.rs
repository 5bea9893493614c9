//! Decides whether an engine would come back as the same node after a restart.

use config::Version;
use configurer::service::Start;
use configurer::storage::Settings;
use phase::Hazard;
use serde_json::{Map, Value};

use crate::engine::{service, storage};
use crate::facts::{EngineState, Facts, UnitState, text_hash};
use crate::run::{Hosts, Run};

/// The first major version of the engine that supports `dockerd --validate`.
const FIRST_VALIDATING_MAJOR: u64 = 23;

/// Returns why a node would not survive a restart with `settings` as its daemon.json.
pub(crate) fn hazard(hosts: &Hosts, facts: &Facts, settings: Option<&str>) -> Option<Hazard> {
    if facts.engine.state == EngineState::Absent {
        return None;
    }
    let start = service::current(facts);
    // A failed attempt to start a stopped engine does no harm.
    let failed = facts.has_swarm_state() || facts.is_hanging();
    let failed = failed
        .then(|| failed_start(&hosts.run, facts, &start, settings))
        .flatten();
    failed.or_else(|| lost_data(hosts, facts, &start, settings))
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

/// Identifies what an engine has validated.
pub(super) fn fingerprint(start: &Start, text: Option<&str>) -> String {
    text_hash(&format!(
        "{:?}{}",
        start.arguments(),
        text.unwrap_or_default()
    ))
}

pub(super) fn failed_start(
    run: &Run,
    facts: &Facts,
    start: &Start,
    text: Option<&str>,
) -> Option<Hazard> {
    if facts.engine.unit == UnitState::Masked {
        return Some(Hazard::new(
            "docker.service is masked, so the engine would not start again",
            "run `systemctl unmask docker` on the host",
        ));
    }
    // On a new host, the packages may provide what is missing.
    let missing = start
        .missing
        .as_ref()
        .filter(|_| facts.engine.state != EngineState::Absent);
    if let Some(defect) = start.defect.as_ref().or(missing) {
        return Some(Hazard::new(
            format!("the engine would not start again: {defect}"),
            format!("correct {}, in `files` or on the host", defect.path),
        ));
    }
    let path = facts.paths().daemon_json;
    let rejected = facts.probed.rejected_settings.as_ref();
    let rejected = rejected.filter(|(hash, _)| *hash == fingerprint(start, text));
    let defect = text
        .and_then(|text| defect(run, facts, start, text))
        .map(|defect| format!("{path} {defect}"));
    let defect = defect.or_else(|| swarm_conflict(start));
    let Some(defect) = defect.or(rejected.map(|(_, reason)| reason.clone())) else {
        return untested_edit(facts, text?);
    };
    Some(Hazard::new(
        format!("the engine would not start again: {defect}"),
        service::with_suspects(
            format!(
                "correct {path} on the host, or `mcrConfig` if it has the setting. Do not delete the \
             file: it may set `data-root`, which the engine needs to find its data"
            ),
            start,
        ),
    ))
}

fn swarm_conflict(start: &Start) -> Option<String> {
    let flag = start.flags().into_iter().find(|flag| {
        let text = flag.value.unwrap_or("true");
        let value = text.parse().map_or_else(|_| text.into(), Value::Bool);
        start.doubt.is_none() && config::swarm_conflict_hint(flag.name, &value).is_some()
    })?;
    Some(format!(
        "its service passes `--{}`, which is incompatible with a swarm",
        flag.name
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
fn defect(run: &Run, facts: &Facts, start: &Start, text: &str) -> Option<String> {
    let settings = match parse(Some(text)) {
        Ok(settings) => settings,
        Err(error) => return Some(format!("is not a JSON object (line {})", error.line())),
    };
    let conflict = settings.iter().find_map(|(key, value)| {
        if config::swarm_conflict_hint(key, value).is_some() {
            return Some(format!("has `{key}`, which is incompatible with a swarm"));
        }
        start
            .passes(key)
            .then(|| format!("has `{key}`, which the engine's service also passes as a flag"))
    });
    conflict.or_else(|| {
        if facts.engine.has_edited_settings && cannot_validate(facts) {
            let (message, _) = run.config.mcr.unknown_settings(&settings).pop()?;
            return Some(format!("is invalid: {message}"));
        }
        None
    })
}

pub(super) fn lost_data(
    hosts: &Hosts,
    facts: &Facts,
    start: &Start,
    text: Option<&str>,
) -> Option<Hazard> {
    // If swarm membership is unknown from both the engine and the disk, check the node list.
    if facts.is_unresponsive() && facts.probed.layout.is_none() {
        let mut nodes = hosts.cluster.nodes.values();
        nodes.find(|node| node.hostname.eq_ignore_ascii_case(&facts.system.hostname))?;
    }
    let changes = storage::changes(facts, &storage::with_flags(Settings::of_file(text)?, start));
    let change = changes
        .iter()
        .find(|one| start.doubt.is_none() || !one.has_variable())?;
    Some(Hazard::new(change.message(), change.hint(facts, start)))
}
