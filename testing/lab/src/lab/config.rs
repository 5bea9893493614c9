//! Builds, edits and writes the lab's `launchpad.yaml`.

use std::fmt::Write;
use std::path::Path;

use anyhow::{Context, Result};
use serde_json::{Value, json};

use super::Host;
use super::services::MKE_VERSIONS;
use crate::paths::write_mode;
use crate::recipe::packages::OLD_CHANNEL;

/// The name of the lab's cluster.
pub(crate) const NAME: &str = "lab";

/// The administrator of the lab's MKE.
pub(crate) const ADMIN: &str = "admin";

/// The administrator's password, unless a test case sets its own.
pub(crate) const ADMIN_PASSWORD: &str = "orcaorcaorca";

/// Escapes `$`, which would otherwise expand an environment variable in the configuration.
pub(crate) fn literal(text: &str) -> String {
    text.replace('$', "$$")
}

/// A `launchpad.yaml` as a JSON tree.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Config(Value);

impl Config {
    /// Returns the default configuration for `hosts`.
    pub(crate) fn of(hosts: &[Host], key: &Path) -> Self {
        let managers = hosts.iter().filter(|host| host.name.is_manager());
        let sans = managers.map(|host| format!("--san={}", host.ip));
        // The lab's engines are older than MKE's minimum version.
        let flags: Vec<String> = sans.chain(["--force-minimums".to_owned()]).collect();
        let mcr = json!({ "channel": OLD_CHANNEL, "repoURL": "https://repos.mirantis.com" });
        let mke = json!({
            "version": MKE_VERSIONS[0],
            "adminUsername": ADMIN,
            "adminPassword": ADMIN_PASSWORD,
            "installFlags": flags,
        });
        Self::swarm(hosts, key)
            .with("/kind", json!("mke"))
            .with("/spec/mcr", mcr)
            .with("/spec/mke", mke)
    }

    /// Returns the minimal configuration of `kind: swarm` for `hosts`.
    pub(crate) fn swarm(hosts: &[Host], key: &Path) -> Self {
        let hosts: Vec<Value> = hosts
            .iter()
            .map(|host| {
                json!({
                    "role": if host.name.is_manager() { "manager" } else { "worker" },
                    "ssh": {
                        "address": host.ip.to_string(),
                        "user": crate::recipe::host::USER,
                        "keyPath": key,
                    },
                })
            })
            .collect();
        Self(json!({
            "apiVersion": "launchpad.mirantis.com/mke/v1.6",
            "kind": "swarm",
            "metadata": { "name": NAME },
            "spec": { "hosts": hosts },
        }))
    }

    /// Sets the value at a path like `/spec/mcr/prune`, creating missing mappings.
    pub(crate) fn with(mut self, path: &str, value: Value) -> Self {
        let mut place = &mut self.0;
        for key in path.split('/').skip(1) {
            place = match key.parse::<usize>() {
                Ok(index) if place.is_array() => &mut place[index],
                _ => &mut place[key],
            };
        }
        *place = value;
        self
    }

    /// Sets a field of the entry whose SSH address is the IP address of `host`, if there is one.
    pub(crate) fn with_host(self, host: &Host, field: &str, value: Value) -> Self {
        let hosts = self.0["spec"]["hosts"]
            .as_array()
            .map(Vec::as_slice)
            .unwrap_or_default();
        let address = Value::from(host.ip.to_string());
        let index = hosts
            .iter()
            .position(|entry| entry["ssh"]["address"] == address);
        match index {
            Some(index) => self.with(&format!("/spec/hosts/{index}/{field}"), value),
            None => self,
        }
    }

    /// Restarts engines for a new setting without a drain.
    pub(crate) fn undrained(self) -> Self {
        self.with("/spec/update/drain", json!("upgrades"))
    }

    /// Writes the file that Launchpad reads.
    pub(crate) fn save(&self, path: &Path) -> Result<()> {
        write_mode(path, self.to_yaml(), 0o600)
            .with_context(|| format!("cannot save the configuration `{}`", path.display()))
    }

    /// Returns the configuration as YAML.
    pub(crate) fn to_yaml(&self) -> String {
        let mut text = String::new();
        block(&self.0, 0, &mut text);
        text
    }
}

/// Writes a mapping or a list, one entry per line; scalars as JSON, which YAML reads.
fn block(value: &Value, indent: usize, text: &mut String) {
    let pad = " ".repeat(indent);
    match value {
        Value::Object(fields) => {
            for (key, field) in fields {
                let _ = write!(text, "{pad}{key}:");
                nested(field, indent, text);
            }
        }
        Value::Array(items) => {
            for item in items {
                if item.is_object() {
                    let mut entry = String::new();
                    block(item, indent + 2, &mut entry);
                    // The first field shares the line of the dash.
                    let _ = write!(text, "{pad}- {}", entry.trim_start());
                } else {
                    let _ = writeln!(text, "{pad}- {item}");
                }
            }
        }
        scalar => {
            let _ = writeln!(text, "{pad}{scalar}");
        }
    }
}

fn nested(field: &Value, indent: usize, text: &mut String) {
    let is_empty = match field {
        Value::Object(fields) => fields.is_empty(),
        Value::Array(items) => items.is_empty(),
        _ => true,
    };
    if is_empty {
        let _ = writeln!(text, " {field}");
    } else {
        text.push('\n');
        block(field, indent + 2, text);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn config_serializes_to_yaml() {
        let config = Config(json!({
            "spec": { "hosts": [{ "role": "manager", "ssh": { "port": 22 } }], "flags": ["--a b"] },
            "empty": {},
        }));

        let expected = "empty: {}\nspec:\n  flags:\n    - \"--a b\"\n  hosts:\n    - role: \
                        \"manager\"\n      ssh:\n        port: 22\n";
        assert_eq!(config.to_yaml(), expected);
    }

    #[test]
    fn setting_a_value_creates_missing_parents() {
        let config = Config(json!({ "spec": { "hosts": [{}] } }));

        let config = config.with("/spec/hosts/0/mcrConfig/debug", json!(true));

        assert_eq!(
            config.0["spec"]["hosts"][0]["mcrConfig"]["debug"],
            json!(true)
        );
    }
}
