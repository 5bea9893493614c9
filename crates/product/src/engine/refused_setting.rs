//! Identifies the setting that an engine rejected, and suggests a fix.

use std::collections::BTreeMap;

use configurer::paths::LINUX;
use configurer::service::Start;
use phase::Failure;
use serde_json::{Map, Value};

use crate::engine::failed_start;
use crate::engine::service::with_suspects;
use crate::tool::messages::{START_ERRORS, contains_any};

/// Returns a hint for rejected settings: which key to change, and where.
///
/// `text` is the content of `daemon.json`, and `path` its location. `configured` is the host's
/// `mcrConfig`, and `output` is the engine's error output.
pub(crate) fn hint_for(
    text: &str,
    path: &str,
    configured: &BTreeMap<String, Value>,
    output: &str,
) -> String {
    let settings: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
    match mentioned_key(&settings, output) {
        Some(key) if configured.contains_key(key) => {
            format!("change `{key}` in `mcrConfig` of this host, then run again")
        }
        Some(key) => format!(
            "change `{key}` in {path} on the host, or set it in `mcrConfig`, then run again"
        ),
        None => "check `mcrConfig` of this host against the engine's error above".to_owned(),
    }
}

/// Explains a failed install if the engine has not started, and names the setting that it rejects.
pub(crate) fn with_hint(
    failure: Failure,
    text: &str,
    path: &str,
    configured: &BTreeMap<String, Value>,
    start: &Start,
) -> Failure {
    let lines = failure.command.iter().flat_map(|one| &one.stderr_tail);
    let output: Vec<&str> = lines.map(String::as_str).collect();
    let output = output.join("\n");
    match error_message(&output) {
        Some(_) => failed_start::explain(failure).hint(with_suspects(
            hint_for(text, path, configured, &output),
            start,
        )),
        None if contains_any(&output, FAILED_UNIT) => failed_start::explain(failure),
        None => failure,
    }
}

/// The journal often has the unit's description in place of its name, but `systemctl` has the name.
const FAILED_UNIT: &[&str] = &[
    "Failed to start docker.service",
    "Job for docker.service failed",
];

/// Returns the last journal line that explains why the engine failed to start.
fn error_message(output: &str) -> Option<&str> {
    let mut lines = output
        .lines()
        .filter(|line| contains_any(line, START_ERRORS));
    lines.next_back()
}

/// Returns the key of the setting that the error refers to. Errors may quote the key, the value, or
/// the key with spaces instead of hyphens (`invalid max concurrent downloads: -1`).
pub(super) fn mentioned_key<'s>(settings: &'s Map<String, Value>, output: &str) -> Option<&'s str> {
    let output = error_message(output)?;
    // Words in the file path must not match a setting.
    let output = output.replace(LINUX.daemon_json, "");
    let output = output.replace(configurer::paths::WINDOWS.daemon_json, "");
    let words: Vec<&str> = output
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '-')
        .collect();
    let lowered = output.to_lowercase();
    let by_name = |(key, _): &(&String, &Value)| words.contains(&key.as_str());
    let by_value = |(_, value): &(&String, &Value)| has_text(value, &output);
    let in_words = |(key, _): &(&String, &Value)| lowered.contains(&key.replace('-', " "));
    let longest = |found: Vec<(&'s String, &'s Value)>| {
        let keys = found.into_iter().map(|(key, _)| key.as_str());
        keys.max_by_key(|key| key.len())
    };
    longest(settings.iter().filter(by_name).collect())
        .or_else(|| longest(settings.iter().filter(by_value).collect()))
        .or_else(|| longest(settings.iter().filter(in_words).collect()))
}

/// Returns whether `output` contains any string or key of `value`.
fn has_text(value: &Value, output: &str) -> bool {
    match value {
        Value::String(text) => text.len() > 2 && output.contains(text.as_str()),
        Value::Array(values) => values.iter().any(|value| has_text(value, output)),
        Value::Object(values) => values
            .iter()
            .any(|(key, value)| (key.len() > 2 && output.contains(key)) || has_text(value, output)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn hint_names_the_key_that_the_engine_rejected() {
        let text = json!({
            "debug": "yes", "log-level": "loud", "max-concurrent-downloads": -1, "dns": ["ns.lab"],
            "log-opts": {"max-file": 3}, "default-address-pools": {"base": "172.30.0.0/16"}, "mine": 1
        });
        let configured = BTreeMap::from([
            ("debug".to_owned(), json!("yes")),
            ("log-level".to_owned(), json!("loud")),
        ]);
        // Printed by dockerd 20.10 to 29.
        for (output, key) in [
            (
                "json: cannot unmarshal string into Go struct field Config.debug of type bool",
                "`debug` in `mcrConfig`",
            ),
            (
                "merged configuration validation from file and command line flags failed: invalid \
                 logging level: loud",
                "`log-level` in `mcrConfig`",
            ),
            (
                "invalid max concurrent downloads: -1",
                "`max-concurrent-downloads` in /etc",
            ),
            ("invalid IP address: ns.lab", "`dns` in /etc"),
            (
                "json: cannot unmarshal number into Go struct field Config.log-opts of type string",
                "`log-opts` in /etc",
            ),
            (
                "the following directives don't match any configuration option: base",
                "`default-address-pools` in /etc",
            ),
            (
                "the following directives don't match any configuration option: mine",
                "`mine` in /etc",
            ),
            ("EOF", "check `mcrConfig`"),
        ] {
            let output = format!(
                "level=info msg=\"debug\"\nunable to configure the Docker daemon with file \
                 /etc/docker/daemon.json: {output}\nsystemd[1]: docker.service: Failed\n"
            );

            let hint = hint_for(&text.to_string(), LINUX.daemon_json, &configured, &output);

            assert!(hint.contains(key), "{output}: {hint}");
        }
    }
}
