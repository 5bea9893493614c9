//! The engine's configuration file, `/etc/docker/daemon.json`.
//!
//! What the configuration says wins; keys that an administrator has added stay; keys that were
//! ours and are wanted no more go. Files are compared as JSON, so that other spacing is no change.

use serde_json::{Map, Value};

use crate::owned::{Owned, hash};

/// A configuration that says nothing. The file stays, so that a change of it can be told from the time of its
/// last write until the engine has been restarted.
const EMPTY: &str = "{}\n";

/// What a change of the file leads to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Edit {
    /// The new text.
    pub text: String,
    /// Keys that are set.
    pub set: Vec<String>,
    /// Keys that were ours and are wanted no more.
    pub unset: Vec<String>,
}

/// Why the file cannot be changed.
#[derive(Debug, thiserror::Error)]
pub enum DaemonJsonError {
    /// It is not JSON.
    #[error("{path} is not JSON")]
    NotJson {
        /// Where the file is.
        path: String,
        /// What is wrong.
        #[source]
        source: serde_json::Error,
    },
    /// It is something else than an object.
    #[error("{path} is not a JSON object")]
    NotAnObject {
        /// Where the file is.
        path: String,
    },
}

/// Returns what the file at `path` lacks of `wanted`; `None` where it is as it should be. `owned` becomes
/// what is ours afterwards.
///
/// # Errors
///
/// Fails where the file cannot be read as JSON: it is not ours to throw away.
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
        // A map of JSON values always has a JSON form.
        false => serde_json::to_string_pretty(&Value::Object(file)).unwrap_or_default() + "\n",
    };
    // By this the engine is known to need a restart until it has had one.
    owned.files.insert(path.to_owned(), hash(&text));
    Ok(Some(Edit { text, set, unset }))
}

impl Owned {
    /// Forgets the settings of the engine, which were removed.
    pub fn forget_settings(&mut self, path: &str) {
        self.daemon_json.clear();
        self.files.remove(path);
    }
}

/// Returns where the engine keeps its data, if the text of the file says so.
pub fn data_root(text: &str) -> Option<String> {
    let settings: Value = serde_json::from_str(text).ok()?;
    let path = settings.get("data-root")?.as_str()?;
    Some(path.to_owned())
}

/// Hashes a value, whatever the order of its keys: `serde_json` keeps them sorted.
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
    fn keys_of_the_administrator_stay_and_ours_win() {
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
    fn other_spacing_and_order_are_no_change() {
        let wanted = object(json!({"a": 1, "b": {"c": [1, 2], "d": null}}));
        let text = "{ \"b\": {\"d\":null, \"c\": [1,2]},\n \"a\": 1 }";

        assert_eq!(
            plan(PATH, Some(text), &wanted, &mut Owned::default()).unwrap(),
            None
        );
    }

    #[test]
    fn a_key_that_was_ours_goes_and_an_empty_file_stays() {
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
    fn a_key_that_somebody_has_changed_since_stays() {
        let mut owned = Owned::default();
        owned.daemon_json.insert("debug".to_owned(), hash("true"));

        assert_eq!(
            plan(PATH, Some("{\"debug\":false}"), &Map::new(), &mut owned).unwrap(),
            None
        );
    }

    #[test]
    fn a_file_that_is_not_json_is_not_thrown_away() {
        assert!(plan(PATH, Some("{,}"), &Map::new(), &mut Owned::default()).is_err());
        assert!(plan(PATH, Some("[]"), &Map::new(), &mut Owned::default()).is_err());
    }
}
