//! The TOML document with the MKE settings: compares the configured one with that of a cluster.

use secrecy::SecretString;
use serde::Serialize;
use toml::{Table, Value};

use crate::diagnostics::secret::{REDACTED, is_secret_name, is_secret_text};
use crate::diagnostics::secret_values::has_token;
use crate::model::config::Config;
use crate::text::node::{self, Node};

/// MSR registers itself here, so the cluster's value always stays.
const REGISTRIES: &str = "registries";

/// The keys and values from which there is no way back.
const IRREVERSIBLE: [(&str, &str); 3] = [
    ("calico_kdd", "true"),
    ("calico_ebpf_enabled", "true"),
    ("kube_proxy_mode", "\"ipvs\""),
];

/// The table with the networks of Kubernetes, and their keys. Only an install chooses them.
const CLUSTER: &str = "cluster_config";
pub(crate) const POD_SETTING: &str = "pod_cidr";
pub(crate) const SERVICE_SETTING: &str = "service_cluster_ip_range";

/// A document of settings. It may contain secrets.
pub struct MkeSettings(Table);

/// A syntax error. It quotes nothing from the document.
#[derive(Debug, thiserror::Error)]
#[error("line {line} is not valid TOML: {reason}")]
pub struct NotToml {
    line: usize,
    reason: String,
}

/// Whether a cluster has a configured value, from best to worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Agreement {
    Same,
    #[default]
    Unknown,
    Differs,
}

/// One configured key. The values are TOML, with secrets hidden.
#[derive(Debug, Serialize)]
pub struct ComparedSetting {
    pub key: String,
    pub result: Agreement,
    pub configured: String,
    /// `None` if MKE omits or masks the value.
    pub actual: Option<String>,
    /// Whether one of the two values cannot be changed once MKE has it.
    pub irreversible: bool,
    /// Whether only an install chooses the value, so that it is never merged.
    #[serde(skip)]
    pub is_install_only: bool,
}

impl Config {
    /// Compares settings for display. Also hides what only the configuration shows to be secret.
    pub fn compare_settings(
        &self,
        configured: &MkeSettings,
        actual: Option<&MkeSettings>,
    ) -> Vec<ComparedSetting> {
        let mke = self.expect_mke();
        let written = match mke.config_file {
            Some(_) => None,
            None => node::value(&self.document.root, mke.settings_key())
                .and_then(Node::scalar)
                .and_then(|scalar| scalar.written.as_deref()),
        };
        let mut compared = configured.compare(actual, written);
        for one in &mut compared {
            one.configured = self.masked(&one.configured);
            one.actual = one.actual.as_ref().map(|value| self.masked(value));
        }
        compared
    }
}

impl MkeSettings {
    pub fn parse(text: &str) -> Result<Self, NotToml> {
        text.parse().map(Self).map_err(|error: toml::de::Error| {
            let before = text.bytes().take(error.span().map_or(0, |span| span.start));
            let index = before.filter(|byte| *byte == b'\n').count();
            // It comes with text from a web page, and looks like a space.
            let reason = if text
                .lines()
                .nth(index)
                .is_some_and(|line| line.contains('\u{a0}'))
            {
                "the line contains a no-break space (U+00A0); replace it with an ordinary space"
            } else {
                error.message()
            };
            NotToml {
                line: index + 1,
                reason: reason.to_owned(),
            }
        })
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn has_registries(&self) -> bool {
        get(&self.0, REGISTRIES).is_some()
    }

    /// Returns the value of [`POD_SETTING`] or [`SERVICE_SETTING`].
    pub(crate) fn network(&self, key: &str) -> Option<&str> {
        get(get(&self.0, CLUSTER)?.as_table()?, key)?.as_str()
    }

    /// Returns the worst result of all keys.
    pub fn agreement(&self, actual: &Self) -> Agreement {
        let compared = self.compare(Some(actual), None);
        compared
            .iter()
            .map(|one| one.result)
            .max()
            .unwrap_or(Agreement::Same)
    }

    /// Compares each key with the settings of a cluster, if they are known. `written` is this
    /// document before substitution, if it has variables.
    fn compare(&self, actual: Option<&Self>, written: Option<&str>) -> Vec<ComparedSetting> {
        let compare = |(path, wanted): (Vec<&str>, &Value)| {
            let (name, tables) = path.split_last()?;
            let is_secret = path.iter().any(|key| is_secret_key(key));
            let table = actual.and_then(|it| {
                tables
                    .iter()
                    .try_fold(&it.0, |table, key| get(table, key)?.as_table())
            });
            let found = table.and_then(|table| get(table, name));
            let found = found.filter(|found| *found == wanted || !(is_secret && is_masked(found)));
            let is_irreversible =
                |value: &Value| IRREVERSIBLE.contains(&(&name.to_lowercase(), &value.to_string()));
            // Any variable may hold a secret. The value in MKE is then a secret, too.
            let is_hidden = is_secret || written.is_some_and(|text| is_substituted(wanted, text));
            Some(ComparedSetting {
                key: path.join("."),
                result: agreement(wanted, found),
                configured: hidden(wanted, is_hidden).to_string(),
                actual: found.map(|found| hidden(found, is_hidden).to_string()),
                irreversible: is_irreversible(wanted) || found.is_some_and(is_irreversible),
                is_install_only: is_install_only(&path),
            })
        };
        leaves(&self.0, &[])
            .into_iter()
            .filter_map(compare)
            .collect()
    }

    /// Returns the secret keys that seem to be masked here, and that `configured` does not supply.
    pub fn masked_keys(&self, configured: &Self) -> Vec<String> {
        let merged = self.with(configured);
        let masked = leaves(&merged, &[])
            .into_iter()
            .filter(|(path, value)| path.iter().any(|key| is_secret_key(key)) && is_masked(value));
        masked.map(|(path, _)| path.join(".")).collect()
    }

    /// Returns this document with the values of `configured`. Arrays are replaced, and the networks are kept.
    pub fn merged(&self, configured: &Self) -> SecretString {
        self.with(configured).to_string().into()
    }

    fn with(&self, configured: &Self) -> Table {
        let mut merged = self.0.clone();
        for (path, value) in leaves(&configured.0, &[]) {
            if !is_install_only(&path) {
                set(&mut merged, &path, value);
            }
        }
        merged
    }
}

/// Returns the path and the value of everything but tables and the registries.
fn leaves<'t>(table: &'t Table, above: &[&'t str]) -> Vec<(Vec<&'t str>, &'t Value)> {
    let entries = table
        .iter()
        .filter(|(key, _)| !(above.is_empty() && key.eq_ignore_ascii_case(REGISTRIES)));
    entries
        .flat_map(|(key, value)| {
            let path = [above, &[key.as_str()]].concat();
            match value {
                Value::Table(inner) => leaves(inner, &path),
                _ => vec![(path, value)],
            }
        })
        .collect()
}

fn is_install_only(path: &[&str]) -> bool {
    let [table, key] = path else { return false };
    table.eq_ignore_ascii_case(CLUSTER)
        && [POD_SETTING, SERVICE_SETTING]
            .iter()
            .any(|one| key.eq_ignore_ascii_case(one))
}

/// Returns how a table spells a key. The TOML libraries for Go ignore the case of keys.
fn spelling<'k>(table: &'k Table, key: &'k str) -> &'k str {
    let other = table.keys().find(|other| other.eq_ignore_ascii_case(key));
    other
        .filter(|_| !table.contains_key(key))
        .map_or(key, String::as_str)
}

fn get<'t>(table: &'t Table, key: &str) -> Option<&'t Value> {
    table.get(spelling(table, key))
}

fn set(table: &mut Table, path: &[&str], value: &Value) {
    let Some((key, rest)) = path.split_first() else {
        return;
    };
    let key = spelling(table, key).to_owned();
    let new = match table.remove(&key) {
        Some(old) if rest.is_empty() && agreement(value, Some(&old)) == Agreement::Same => old,
        _ if rest.is_empty() => value.clone(),
        old => {
            let mut inner = match old {
                Some(Value::Table(inner)) => inner,
                _ => Table::new(),
            };
            set(&mut inner, rest, value);
            inner.into()
        }
    };
    table.insert(key, new);
}

/// MKE may add defaults to the tables in an array.
fn agreement(wanted: &Value, actual: Option<&Value>) -> Agreement {
    let worst = match (wanted, actual) {
        (_, None) => Some(Agreement::Unknown),
        (Value::Table(wanted), Some(Value::Table(actual))) => wanted
            .iter()
            .map(|(key, one)| agreement(one, get(actual, key)))
            .max(),
        (Value::Array(wanted), Some(Value::Array(actual))) if wanted.len() == actual.len() => {
            wanted
                .iter()
                .zip(actual)
                .map(|(one, other)| agreement(one, Some(other)))
                .max()
        }
        (_, Some(actual)) => (wanted != actual).then_some(Agreement::Differs),
    };
    worst.unwrap_or(Agreement::Same)
}

/// Custom headers may carry credentials.
fn is_secret_key(key: &str) -> bool {
    is_secret_name(key)
        || ["key", "pw", "pass", "creds", "headers"]
            .iter()
            .any(|end| key.to_lowercase().ends_with(end))
}

/// Returns whether a value has a string that is not literally in the `written` document.
fn is_substituted(value: &Value, written: &str) -> bool {
    match value {
        Value::Table(table) => table.values().any(|one| is_substituted(one, written)),
        Value::Array(items) => items.iter().any(|one| is_substituted(one, written)),
        Value::String(text) => {
            !written.contains(&format!("'{text}'")) && !written.contains(&format!("\"{text}\""))
        }
        _ => false,
    }
}

/// Whether and how MKE masks secrets is not documented.
fn is_masked(value: &Value) -> bool {
    value.as_str().is_some_and(|text| {
        text.chars().all(|c| c == '*') || text.to_lowercase().contains("redacted")
    })
}

fn hidden(value: &Value, is_secret: bool) -> Value {
    match value {
        Value::Table(table) => Value::Table(
            table
                .iter()
                .map(|(key, one)| (key.clone(), hidden(one, is_secret || is_secret_key(key))))
                .collect(),
        ),
        Value::Array(items) => {
            Value::Array(items.iter().map(|one| hidden(one, is_secret)).collect())
        }
        Value::Boolean(_) => value.clone(),
        Value::String(text)
            if text.contains(['\n', '@']) || is_secret_text(text) || has_token(text, "") =>
        {
            REDACTED.into()
        }
        _ if is_secret => REDACTED.into(),
        _ => value.clone(),
    }
}

#[cfg(test)]
mod tests {
    use secrecy::ExposeSecret as _;

    use super::*;

    const CONFIGURED: &str = "auth.scim.token = 'new-secret'\nauth.samlproxy.credentials = 'other-secret'\n\
        cluster_config = {calico_kdd = true, dns = ['a'], pools = [{name = 'x'}], mtu = 1400}\n\
        registries = []";
    const ACTUAL: &str = "auth.scim.token = 'old-secret'\nauth.samlProxy.credentials = '***'\nbackup.passphrase = ''\n\
        cluster_config = {calico_kdd = false, dns = ['a', 'b'], pools = [{name = 'x', auto = true}], own = 1}\n\
        registries = [{host_address = 'msr'}]";

    fn parse(text: &str) -> MkeSettings {
        MkeSettings::parse(text).unwrap()
    }

    #[test]
    fn compares_the_configured_keys_and_hides_secrets() {
        let compared = parse(CONFIGURED).compare(Some(&parse(ACTUAL)), None);

        let results = Vec::from_iter(
            compared
                .iter()
                .map(|one| (one.key.as_str(), one.result, one.irreversible)),
        );
        assert_eq!(
            results,
            [
                ("auth.samlproxy.credentials", Agreement::Unknown, false),
                ("auth.scim.token", Agreement::Differs, false),
                ("cluster_config.calico_kdd", Agreement::Differs, true),
                ("cluster_config.dns", Agreement::Differs, false),
                ("cluster_config.mtu", Agreement::Unknown, false),
                ("cluster_config.pools", Agreement::Same, false),
            ]
        );
        assert!(!format!("{compared:?}").contains("-secret"));
    }

    #[test]
    fn merging_keeps_the_registries_and_all_other_keys_of_the_cluster() {
        let (actual, configured) = (parse(ACTUAL), parse(CONFIGURED));

        let merged = actual.merged(&configured);

        let expected = ACTUAL
            .replace("old-", "new-")
            .replace("***", "other-secret")
            .replace("false, dns = ['a', 'b']", "true, mtu = 1400, dns = ['a']");
        assert_eq!(parse(merged.expose_secret()).0, parse(&expected).0);
        assert_eq!(actual.masked_keys(&configured), ["backup.passphrase"]);
    }

    #[test]
    fn an_error_has_the_line_but_not_its_text() {
        for line in [
            "token = hunter2",
            "hunter2",
            "token = 'hunter2",
            "a = 'hunter2'",
        ] {
            let error = MkeSettings::parse(&format!("a = 1\r\n\n{line}\n"))
                .err()
                .unwrap();

            assert_eq!(error.line, 3, "{line}");
            assert!(!error.to_string().contains("hunter2"), "{error}");
        }
    }
}
