//! The engine's configuration file, `/etc/docker/daemon.json`.
//!
//! Configured keys override the file. Keys that an administrator added are kept, and owned keys
//! that are no longer configured are removed. Files are compared as JSON, ignoring formatting.

use serde_json::{Map, Value};

use crate::owned::{Owned, hash};

/// The content of an empty configuration. The file is emptied rather than deleted, because its
/// modification time shows whether the engine still needs a restart.
const EMPTY: &str = "{}\n";

/// A planned change to the file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    /// The new content.
    pub text: String,
    /// Keys that are added or changed.
    pub set: Vec<String>,
    /// Owned keys that are no longer configured.
    pub unset: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum DaemonJsonError {
    #[error("{path} is not JSON")]
    NotJson {
        path: String,
        #[source]
        source: serde_json::Error,
    },
    #[error("{path} is not a JSON object")]
    NotAnObject { path: String },
}

/// Plans the edit that applies `wanted` to the file at `path`, and updates `owned`. Returns `None`
/// if the file is up to date.
///
/// # Errors
///
/// Fails if the file is not a JSON object, because overwriting it would lose the user's content.
pub fn plan(
    path: &str,
    text: Option<&str>,
    wanted: &Map<String, Value>,
    owned: &mut Owned,
) -> Result<Option<Edit>, DaemonJsonError> {
    let mut file = match text.filter(|text| !text.trim().is_empty()) {
        None => Map::new(),
        Some(text) => match serde_json::from_str(text) {
            Ok(Value::Object(map)) => map,
            Ok(_) => {
                let path = path.to_owned();
                return Err(DaemonJsonError::NotAnObject { path });
            }
            Err(source) => {
                let path = path.to_owned();
                return Err(DaemonJsonError::NotJson { path, source });
            }
        },
    };
    let (mut set, mut unset) = (Vec::new(), Vec::new());
    for (key, hashed) in std::mem::take(&mut owned.daemon_json) {
        if wanted.contains_key(&key) {
            owned.daemon_json.insert(key, hashed);
        } else if file.get(&key).is_some_and(|value| hash_of(value) == hashed) {
            file.remove(&key);
            unset.push(key);
        }
    }
    for (key, value) in wanted {
        if file.get(key) != Some(value) {
            file.insert(key.clone(), value.clone());
            owned.daemon_json.insert(key.clone(), hash_of(value));
            set.push(key.clone());
        }
    }
    if set.is_empty() && unset.is_empty() {
        return Ok(None);
    }
    let text = match file.is_empty() {
        true => EMPTY.to_owned(),
        // Serializing a map of JSON values cannot fail.
        false => serde_json::to_string_pretty(&Value::Object(file)).unwrap_or_default() + "\n",
    };
    // The hash lets later runs detect that the engine has not been restarted since this write.
    owned.files.insert(path.to_owned(), hash(&text));
    Ok(Some(Edit { text, set, unset }))
}

impl Owned {
    /// Removes the engine's settings from the record. Call this after deleting the file.
    pub fn forget_settings(&mut self, path: &str) {
        self.daemon_json.clear();
        self.files.remove(path);
        self.engine_with_old_settings = None;
    }

    /// Takes the engine's settings from an earlier record. Call this when restoring the file.
    pub fn restore_settings(&mut self, path: &str, former: &Self) {
        self.forget_settings(path);
        self.daemon_json.clone_from(&former.daemon_json);
        self.engine_with_old_settings = former.engine_with_old_settings;
        if let Some(hash) = former.files.get(path) {
            self.files.insert(path.to_owned(), hash.clone());
        }
    }
}

/// Returns the `data-root` setting in `text`, if present.
pub fn data_root(text: &str) -> Option<String> {
    let settings: Value = serde_json::from_str(text).ok()?;
    let path = settings.get("data-root")?.as_str()?;
    Some(path.to_owned())
}

/// Hashes a value. Key order does not matter, because `serde_json` sorts keys.
fn hash_of(value: &Value) -> String {
    hash(&value.to_string())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const PATH: &str = crate::paths::LINUX.daemon_json;

    fn object(value: Value) -> Map<String, Value> {
        match value {
            Value::Object(map) => map,
            _ => Map::new(),
        }
    }

    #[test]
    fn overrides_configured_keys_and_keeps_other_keys() {
        let mut owned = Owned::default();
        let wanted = object(json!({"debug": true, "log-opts": {"max-size": "10m"}}));
        let edit = plan(
            PATH,
            Some("{\"debug\":false,\"mtu\":1400}"),
            &wanted,
            &mut owned,
        )
        .unwrap()
        .unwrap();

        let text: Value = serde_json::from_str(&edit.text).unwrap();
        assert_eq!(
            text,
            json!({"debug": true, "log-opts": {"max-size": "10m"}, "mtu": 1400})
        );
        assert_eq!(edit.set, ["debug", "log-opts"]);
    }

    #[test]
    fn ignores_whitespace_and_key_order() {
        let wanted = object(json!({"a": 1, "b": {"c": [1, 2], "d": null}}));
        let text = "{ \"b\": {\"d\":null, \"c\": [1,2]},\n \"a\": 1 }";

        assert_eq!(
            plan(PATH, Some(text), &wanted, &mut Owned::default()).unwrap(),
            None
        );
    }

    #[test]
    fn removes_an_owned_key_and_keeps_the_empty_file() {
        let mut owned = Owned::default();
        let edit = plan(PATH, None, &object(json!({"debug": true})), &mut owned)
            .unwrap()
            .unwrap();
        let edit = plan(PATH, Some(&edit.text), &Map::new(), &mut owned)
            .unwrap()
            .unwrap();

        assert_eq!(edit.text, "{}\n");
        assert_eq!(edit.unset, ["debug"]);
        assert!(owned.daemon_json.is_empty() && owned.owns_file(PATH, &edit.text));
    }

    #[test]
    fn keeps_an_owned_key_that_was_modified() {
        let mut owned = Owned::default();
        owned.daemon_json.insert("debug".to_owned(), hash("true"));

        assert_eq!(
            plan(PATH, Some("{\"debug\":false}"), &Map::new(), &mut owned).unwrap(),
            None
        );
    }

    #[test]
    fn rejects_a_file_that_is_not_a_json_object() {
        assert!(plan(PATH, Some("{,}"), &Map::new(), &mut Owned::default()).is_err());
        assert!(plan(PATH, Some("[]"), &Map::new(), &mut Owned::default()).is_err());
    }
}
