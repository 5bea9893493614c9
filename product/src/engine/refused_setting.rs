//! Which setting an engine complains of, and what to do about it.

use std::collections::BTreeMap;

use configurer::paths::LINUX;
use phase::Failure;
use serde_json::{Map, Value};

/// Returns the next move where an engine refuses its settings: the key to change, and where it stands.
///
/// `text` is that of `daemon.json`, which is at `place`; `configured` is what `mcrConfig` of the host has, and
/// `said` what the engine has printed.
pub(crate) fn next_move(
    text: &str,
    place: &str,
    configured: &BTreeMap<String, Value>,
    said: &str,
) -> String {
    let settings: Map<String, Value> = serde_json::from_str(text).unwrap_or_default();
    match named(&settings, said) {
        Some(key) if configured.contains_key(key) => {
            format!("change `{key}` in `mcrConfig` of this host, then run again")
        }
        Some(key) => format!(
            "change `{key}` in {place} on the host, or set it in `mcrConfig`, then run again"
        ),
        None => "check `mcrConfig` of this host against what the engine says above".to_owned(),
    }
}

/// Adds the next move to the failure of a command that has started an engine, if the engine has refused its
/// settings.
pub(crate) fn hinted(
    failure: Failure,
    text: &str,
    place: &str,
    configured: &BTreeMap<String, Value>,
) -> Failure {
    let lines = failure.command.iter().flat_map(|one| &one.stderr_tail);
    let said: Vec<&str> = lines.map(String::as_str).collect();
    let said = said.join("\n");
    match error_message(&said) {
        Some(_) => failure.hint(next_move(text, place, configured, &said)),
        None => failure,
    }
}

/// Returns the last line in which an engine says why it does not start; a journal has others, too.
fn error_message(said: &str) -> Option<&str> {
    let mut lines = said.lines().filter(|line| {
        line.contains("unable to configure") || line.contains("failed to start daemon")
    });
    lines.next_back()
}

/// Returns the setting that an engine speaks of: by its name, by its value, or by its name in words
/// (`invalid max concurrent downloads: -1`).
fn named<'s>(settings: &'s Map<String, Value>, said: &str) -> Option<&'s str> {
    let said = error_message(said)?;
    // The path of the file has words of its own.
    let said = said.replace(LINUX.daemon_json, "");
    let said = said.replace(configurer::paths::WINDOWS.daemon_json, "");
    let words: Vec<&str> = said
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '-')
        .collect();
    let lowered = said.to_lowercase();
    let by_name = |(key, _): &(&String, &Value)| words.contains(&key.as_str());
    let by_value = |(_, value): &(&String, &Value)| has_text(value, &said);
    let in_words = |(key, _): &(&String, &Value)| lowered.contains(&key.replace('-', " "));
    let longest = |found: Vec<(&'s String, &'s Value)>| {
        let keys = found.into_iter().map(|(key, _)| key.as_str());
        keys.max_by_key(|key| key.len())
    };
    longest(settings.iter().filter(by_name).collect())
        .or_else(|| longest(settings.iter().filter(by_value).collect()))
        .or_else(|| longest(settings.iter().filter(in_words).collect()))
}

/// Returns whether a text of a value, or a key in it, is repeated.
fn has_text(value: &Value, said: &str) -> bool {
    match value {
        Value::String(text) => text.len() > 2 && said.contains(text.as_str()),
        Value::Array(values) => values.iter().any(|value| has_text(value, said)),
        Value::Object(values) => values
            .iter()
            .any(|(key, value)| (key.len() > 2 && said.contains(key)) || has_text(value, said)),
        Value::Null | Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_key_to_change_follows_from_what_the_engine_says() {
        let text = json!({
            "debug": "yes", "log-level": "loud", "max-concurrent-downloads": -1, "dns": ["ns.lab"],
            "log-opts": {"max-file": 3}, "default-address-pools": {"base": "172.30.0.0/16"}, "mine": 1
        });
        let configured = BTreeMap::from([
            ("debug".to_owned(), json!("yes")),
            ("log-level".to_owned(), json!("loud")),
        ]);
        // Said by dockerd 20.10 to 29.
        for (said, key) in [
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
            let said = format!(
                "level=info msg=\"debug\"\nunable to configure the Docker daemon with file \
                 /etc/docker/daemon.json: {said}\nsystemd[1]: docker.service: Failed\n"
            );

            let hint = next_move(&text.to_string(), LINUX.daemon_json, &configured, &said);

            assert!(hint.contains(key), "{said}: {hint}");
        }
    }
}
