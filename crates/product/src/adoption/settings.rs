//! Derives `mcrConfig`, `environment`, `labels` and the swarm's flags from the state of one host.

use std::collections::BTreeMap;

use config::{Section, Settings, is_configurable};
use configurer::{environment, proxy};
use serde_json::Value;

use crate::adoption::read::PROXY_VARIABLES;
use crate::facts::{DATA_PATH_PORT, EngineState, Facts, Init, Node};
use crate::run::settings::SELINUX;

/// Returns the settings in daemon.json.
pub(super) fn engine(facts: &Facts, channel: Option<&str>, notes: &mut Vec<String>) -> Settings {
    let path = facts.paths().daemon_json;
    let text = facts.files.texts.daemon_json.as_deref();
    let parsed = text.filter(|text| !text.trim().is_empty()).unwrap_or("{}");
    let parsed = serde_json::from_str::<BTreeMap<String, Value>>(parsed).ok();
    let Some(mut values) = parsed.filter(|_| !facts.files.unreadable.contains(&path)) else {
        notes.push(format!(
            "{path} cannot be read as a JSON object, so its settings are not listed"
        ));
        return Settings::Unmanaged;
    };
    values.retain(|key, value| {
        let is_listed =
            is_configurable(Section::McrConfig, key, value, channel.unwrap_or("stable"));
        if !is_listed {
            let outcome = match facts.files.owned.daemon_json.contains_key(key) {
                true => "launchpad has set it, so `apply` may remove it and restart the engine",
                false => "it stays on the host",
            };
            notes.push(format!(
                "`mcrConfig` cannot represent the value of `{key}` in {path}; {outcome}"
            ));
        }
        is_listed
    });
    // Without this entry, `apply` would enable SELinux in the engine.
    if facts.system.selinux_enforcing && channel.is_some() {
        values
            .entry(SELINUX.to_owned())
            .or_insert(Value::Bool(false));
    }
    Settings::Known(values)
}

/// Returns the proxies of the engine, and the other variables that launchpad has set.
pub(super) fn environment(facts: &Facts, notes: &mut Vec<String>) -> Settings {
    let text = facts.files.texts.environment.as_deref().unwrap_or_default();
    let place = facts.paths().environment;
    let present = |name: &str| Some((name.to_owned(), environment::find(text, name)?.to_owned()));
    let owned = facts.files.owned.environment.keys();
    let mut values: BTreeMap<_, _> = owned.filter_map(|name| present(name)).collect();
    if facts.system.init == Init::Windows {
        // The engine uses the variables of the machine, which may be spelled in any case.
        let names = text
            .lines()
            .filter_map(|line| Some(line.split_once('=')?.0));
        values.extend(names.filter_map(present));
    } else {
        values.retain(|name, _| !proxy::is_proxy(name));
        let proxies = proxies(facts, notes);
        let is_set = |name: &str| present(name).or(present(&name.to_lowercase())).is_some();
        if facts.files.texts.proxy_drop_in.is_none() && PROXY_VARIABLES.into_iter().any(is_set) {
            notes.push(format!(
                "the proxy in {place} is not listed: `apply` would also give it to the engine, and restart it"
            ));
        }
        let differs =
            |(name, value): (&String, &String)| environment::find(text, name) != Some(value);
        if proxies.iter().any(differs) {
            notes.push(format!(
                "`apply` copies the proxy of the engine to {place}, which all users of the host can read"
            ));
        }
        values.extend(proxies);
    }
    listed(Section::Environment, "variable", values, notes)
}

/// Returns all variables of the proxy drop-in or none: a part of them would replace the file.
fn proxies(facts: &Facts, notes: &mut Vec<String>) -> BTreeMap<String, String> {
    let Some(text) = &facts.files.texts.proxy_drop_in else {
        return BTreeMap::new();
    };
    let is_valid = |(name, value): (&String, &String)| {
        environment::check([(name.as_str(), value.as_str())]).is_ok()
    };
    let found = proxy::variables(text).filter(|found| found.iter().all(is_valid));
    let found = found.filter(|_| facts.system.init != Init::OpenRc);
    found.unwrap_or_else(|| {
        let path = proxy::PATH;
        notes.push(format!(
            "`environment` cannot express {path}; it stays on the host"
        ));
        BTreeMap::new()
    })
}

/// Returns the flag for a data path port that is not the default. The site's firewalls depend on that
/// port, so a rebuilt swarm needs it, too.
pub(super) fn swarm_flags(manager: &Facts) -> Vec<String> {
    let port = manager.swarm.data_path_port.into_iter();
    port.filter(|port| *port != DATA_PATH_PORT)
        .map(|port| format!("--data-path-port={port}"))
        .collect()
}

/// Returns the labels of a node, without those of the engine, MKE and launchpad.
pub(super) fn labels(node: &Node, notes: &mut Vec<String>) -> Settings {
    let mut labels = node.labels.clone();
    labels.retain(|key, _| !config::is_reserved_label(key));
    listed(Section::Labels, "label", labels, notes)
}

fn listed(
    section: Section,
    noun: &str,
    values: BTreeMap<String, String>,
    notes: &mut Vec<String>,
) -> Settings {
    let values = values
        .into_iter()
        .map(|(key, text)| (key, Value::from(text)));
    let (valid, invalid): (BTreeMap<_, _>, BTreeMap<_, _>) =
        values.partition(|(key, value)| is_configurable(section, key, value, ""));
    let note = |key| {
        format!("the configuration cannot represent the {noun} `{key}`; it is left unchanged")
    };
    notes.extend(invalid.into_keys().map(note));
    Settings::Known(valid)
}

/// Returns a note if `apply` restarts the engine whatever the configuration says.
pub(super) fn pending_restart(facts: &Facts) -> Option<String> {
    let why = match &facts.engine.state {
        EngineState::Silent(_) => "it does not respond",
        EngineState::Running if facts.engine.needs_restart => {
            "an earlier run has changed its settings"
        }
        EngineState::Running | EngineState::Absent => return None,
    };
    Some(format!("`apply` restarts the engine, because {why}"))
}
