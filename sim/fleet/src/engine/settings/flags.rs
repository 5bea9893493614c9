//! The flags that dockerd is started with.

use std::collections::BTreeMap;

use serde_json::Value;

use super::keys::{self, Key, Kind};

/// The default configuration file.
const PATH: &str = "/etc/docker/daemon.json";

/// The parsed command line of dockerd.
#[derive(Debug, Clone)]
pub struct Flags {
    /// The major version of dockerd.
    pub(super) major: u32,
    /// The values of each flag, by its name.
    given: BTreeMap<&'static str, (&'static Key, Vec<String>)>,
}

impl Flags {
    /// Parses the arguments of `dockerd`.
    ///
    /// # Errors
    ///
    /// Returns dockerd's usage error for invalid arguments.
    pub fn parse(words: &[String], version: &str) -> Result<Self, String> {
        let major = crate::engine::build::major(version);
        let mut flags = Self {
            major,
            given: BTreeMap::new(),
        };
        let see = |said: String| format!("{said}\nSee 'dockerd --help'.");
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let (key, value) = if let Some(long) = word.strip_prefix("--") {
                let (name, value) = match long.split_once('=') {
                    Some((name, value)) => (name, Some(value)),
                    None => (long, None),
                };
                let found = keys::known(major).find(|key| key.flag == name && !name.is_empty());
                let unknown = || see(format!("unknown flag: --{name}"));
                (found.ok_or_else(unknown)?, value)
            } else if let Some(letter) = word.strip_prefix('-').and_then(|rest| rest.chars().next())
            {
                let found = keys::known(major).find(|key| key.letter == Some(letter));
                let unknown = || see(format!("unknown shorthand flag: '{letter}' in {word}"));
                let rest = &word[1 + letter.len_utf8()..];
                let value = Some(rest.trim_start_matches('=')).filter(|rest| !rest.is_empty());
                (found.ok_or_else(unknown)?, value)
            } else {
                return Err(
                    "\"dockerd\" accepts no argument(s).\nSee 'dockerd --help'.\n\nUsage:  dockerd \
                     [OPTIONS]\n\nA self-sufficient runtime for containers."
                        .to_owned(),
                );
            };
            let value = match value {
                Some(value) => value.to_owned(),
                None if key.is_switch() => "true".to_owned(),
                None => {
                    let shown = match word.starts_with("--") {
                        true => format!("flag needs an argument: {word}"),
                        false => format!("flag needs an argument: '{}' in {word}", &word[1..]),
                    };
                    words.next().ok_or_else(|| see(shown))?.clone()
                }
            };
            let given = flags.given.entry(key.flag);
            given.or_insert_with(|| (key, Vec::new())).1.push(value);
        }
        Ok(flags)
    }

    /// Returns whether a flag is present and not `false`.
    pub fn has(&self, name: &str) -> bool {
        self.value(name).is_some_and(|value| value != "false")
    }

    /// Returns the path of the configuration file.
    pub fn file(&self) -> &str {
        self.value("config-file").unwrap_or(PATH)
    }

    fn value(&self, name: &str) -> Option<&str> {
        let (_, values) = self.given.get(name)?;
        values.last().map(String::as_str)
    }

    /// Converts the flags to keys and values of `daemon.json`.
    pub(super) fn settings(&self) -> impl Iterator<Item = (&'static str, Value)> {
        let set = self.given.values().filter(|(key, _)| !key.name.is_empty());
        set.filter_map(|(key, values)| {
            let last = values.last()?;
            let value = match key.kind {
                Kind::Bool => Value::Bool(last != "false"),
                Kind::Number | Kind::Long => Value::from(last.parse::<i64>().ok()?),
                Kind::Text | Kind::Address => Value::from(last.as_str()),
                Kind::Texts | Kind::Addresses => Value::from(values.clone()),
                Kind::Pairs => values
                    .iter()
                    .filter_map(|one| one.split_once('='))
                    .collect(),
                Kind::Any => return None,
            };
            Some((key.name, value))
        })
    }

    /// Describes each setting that both a flag and the file set, with both values.
    pub(super) fn conflicts(&self, file: &BTreeMap<String, Value>) -> Vec<String> {
        let conflicts = self.given.values().filter_map(|(key, values)| {
            // Runtimes from both sources are merged.
            let in_file = file.get(key.name).filter(|_| key.name != "runtimes")?;
            let flag = match key.kind {
                Kind::Texts | Kind::Addresses => format!("[{}]", values.join(" ")),
                Kind::Pairs => format!("map[{}]", values.join(" ").replace('=', ":")),
                _ => values.last().cloned().unwrap_or_default(),
            };
            let name = key.name;
            Some(format!(
                "{name}: (from flag: {flag}, from file: {})",
                shown(in_file)
            ))
        });
        conflicts.collect()
    }
}

/// Writes a value as Go's `%v` does.
fn shown(value: &Value) -> String {
    match value {
        Value::Null => "<nil>".to_owned(),
        Value::String(text) => text.clone(),
        Value::Array(values) => {
            format!(
                "[{}]",
                values.iter().map(shown).collect::<Vec<_>>().join(" ")
            )
        }
        Value::Object(values) => {
            let pairs = values
                .iter()
                .map(|(name, value)| format!("{name}:{}", shown(value)));
            format!("map[{}]", pairs.collect::<Vec<_>>().join(" "))
        }
        other => other.to_string(),
    }
}
