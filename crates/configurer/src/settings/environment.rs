//! Edits `/etc/environment`: unquoted `KEY=value` lines in the format of `pam_env(8)`.

use std::collections::BTreeMap;
use std::fmt;

use rig::shell::is_name;

use crate::owned::hash;

/// A planned change to the environment.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Edit {
    /// The new content.
    pub text: String,
    /// Variables that are added or changed.
    pub set: Vec<String>,
    /// Owned variables that are no longer configured.
    pub unset: Vec<String>,
}

impl fmt::Debug for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Values may contain passwords.
        f.debug_struct("Edit")
            .field("set", &self.set)
            .field("unset", &self.unset)
            .finish_non_exhaustive()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EnvironmentError {
    #[error("`{name}` is not a valid name of an environment variable")]
    Name { name: String },
    #[error("the value of the environment variable `{name}` must be one line")]
    Lines { name: String },
    /// `pam_env` treats `#` as the start of a comment, even inside quotes.
    #[error(
        "the value of the environment variable `{name}` contains a `#`, which starts a comment in /etc/environment"
    )]
    Comment { name: String },
}

/// Checks that all variables can be written to the file, and returns the first error.
pub fn check<'a>(
    wanted: impl IntoIterator<Item = (&'a str, &'a str)>,
) -> Result<(), EnvironmentError> {
    for (name, value) in wanted {
        let is_name = is_name(name);
        let name = name.to_owned();
        if !is_name {
            return Err(EnvironmentError::Name { name });
        }
        if value.contains(['\n', '\r', '\0']) {
            return Err(EnvironmentError::Lines { name });
        }
        if value.contains('#') {
            return Err(EnvironmentError::Comment { name });
        }
    }
    Ok(())
}

/// A line that is truncated at login.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TruncatedLine {
    /// The name of the variable.
    pub name: String,
    /// The length of the line, in bytes.
    pub length: usize,
    /// The number of bytes that `pam_env` reads.
    pub read: usize,
}

/// Plans the edit that sets the variables in `wanted` and unsets all other owned variables, and
/// updates `owned`. Returns `None` if `text` is up to date.
pub fn plan(
    text: Option<&str>,
    wanted: &BTreeMap<String, String>,
    owned: &mut BTreeMap<String, String>,
) -> Option<Edit> {
    let mut lines: Vec<String> = text
        .unwrap_or_default()
        .lines()
        .map(str::to_owned)
        .collect();
    let (mut set, mut unset) = (Vec::new(), Vec::new());
    for (name, hashed) in std::mem::take(owned) {
        if wanted.contains_key(&name) {
            owned.insert(name, hashed);
            continue;
        }
        let before = lines.len();
        lines.retain(|line| value_of(line, &name).is_none_or(|value| hash(value) != hashed));
        if lines.len() < before {
            unset.push(name);
        }
    }
    for (name, value) in wanted {
        let values: Vec<&str> = lines
            .iter()
            .filter_map(|line| value_of(line, name))
            .collect();
        // If a variable is set more than once, the last line wins.
        if values.last() == Some(&value.as_str()) {
            continue;
        }
        let place = lines
            .iter()
            .rposition(|line| value_of(line, name).is_some());
        match place {
            Some(index) => lines[index] = line(name, value),
            None => lines.push(line(name, value)),
        }
        owned.insert(name.clone(), hash(value));
        set.push(name.clone());
    }
    if set.is_empty() && unset.is_empty() {
        return None;
    }
    let mut text = lines.join("\n");
    if !text.is_empty() {
        text.push('\n');
    }
    Some(Edit { text, set, unset })
}

/// Formats the line for a variable. The value is quoted if it starts with a quote, because
/// `pam_env` strips one pair of quotes, or if it ends with a backslash, which would otherwise
/// continue the line.
pub(crate) fn line(name: &str, value: &str) -> String {
    if value.starts_with(['"', '\'']) || value.ends_with('\\') || value != value.trim() {
        format!("{name}=\"{value}\"")
    } else {
        format!("{name}={value}")
    }
}

/// Formats variables in the syntax of `/etc/environment`.
pub fn to_text<'v>(variables: impl IntoIterator<Item = (&'v str, &'v str)>) -> String {
    // Launchpad never sets multi-line values, so they can be skipped.
    let variables = variables.into_iter();
    let lines = variables.filter(|(_, value)| !value.contains(['\n', '\r']));
    lines
        .map(|(name, value)| line(name, value) + "\n")
        .collect()
}

/// Returns the value of the variable `name` in `text`.
pub(crate) fn value_in<'t>(text: &'t str, name: &str) -> &'t str {
    find(text, name).unwrap_or_default()
}

/// Returns the value of the variable `name` in `text`, if it is set.
pub fn find<'t>(text: &'t str, name: &str) -> Option<&'t str> {
    text.lines().rev().find_map(|line| value_of(line, name))
}

fn value_of<'a>(line: &'a str, name: &str) -> Option<&'a str> {
    let line = line.trim_start();
    let line = line.strip_prefix("export ").unwrap_or(line);
    let value = line.strip_prefix(name)?.strip_prefix('=')?.trim_end();
    let quoted = ['"', '\''].into_iter().find_map(|quote| {
        value
            .strip_prefix(quote)
            .and_then(|rest| rest.strip_suffix(quote))
    });
    Some(quoted.unwrap_or(value))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs
            .iter()
            .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
            .collect()
    }

    #[test]
    fn adds_missing_variables_and_replaces_changed_values() {
        let mut owned = BTreeMap::new();
        let edit = plan(
            Some("A=1\nPATH=\"/bin\"\n"),
            &map(&[("A", "2"), ("B", "x y")]),
            &mut owned,
        );

        assert_eq!(edit.unwrap().text, "A=2\nPATH=\"/bin\"\nB=x y\n");
        assert_eq!(owned, map(&[("A", &hash("2")), ("B", &hash("x y"))]));
    }

    #[test]
    fn does_not_take_ownership_of_a_preexisting_value() {
        let mut owned = BTreeMap::new();

        assert_eq!(
            plan(Some("A=\"1\"\n"), &map(&[("A", "1")]), &mut owned),
            None
        );
        assert!(owned.is_empty());
    }

    #[test]
    fn removes_only_owned_unmodified_variables() {
        let mut owned = map(&[("A", &hash("1")), ("B", &hash("1"))]);
        let edit = plan(Some("A=1\nB=changed\n"), &BTreeMap::new(), &mut owned).unwrap();

        assert_eq!(
            (edit.text.as_str(), edit.unset),
            ("B=changed\n", vec!["A".to_owned()])
        );
        assert!(owned.is_empty());
    }

    #[test]
    fn rejects_invalid_names_and_values() {
        assert!(check([("A_1", "x")]).is_ok());
        assert!(check([("1A", "x")]).is_err());
        assert!(check([("A", "x\ny")]).is_err());
        assert!(check([("A", "x#y")]).is_err());
    }

    #[test]
    fn quotes_a_value_with_a_trailing_backslash() {
        let edit = plan(None, &map(&[("A", "x\\")]), &mut BTreeMap::new());

        assert_eq!(edit.unwrap().text, "A=\"x\\\"\n");
    }

    proptest! {
        #[test]
        fn edits_are_idempotent_and_reversible(
            text in "([A-C]=[a-z \"']{0,6}\n){0,4}",
            value in "[a-z\"' =]{0,8}",
        ) {
            let wanted = map(&[("NEW", &value)]);
            let mut owned = BTreeMap::new();
            let edit = plan(Some(&text), &wanted, &mut owned).unwrap();
            prop_assert_eq!(plan(Some(&edit.text), &wanted, &mut owned), None);
            let undone = plan(Some(&edit.text), &BTreeMap::new(), &mut owned).unwrap();
            prop_assert_eq!(undone.text, text);
        }
    }
}
