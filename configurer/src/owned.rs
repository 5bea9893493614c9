//! The record of what is ours on a host: `/var/lib/launchpad/owned.json`, root's, mode 0600.
//!
//! It holds names and hashes, no values. Without it we own nothing that is there already, so that
//! what an administrator has written by hand is never removed. It is written before what it speaks
//! of: a record of a thing that was not made yet does no harm, as its hash does not fit.

use std::collections::{BTreeMap, BTreeSet};

use rig::hash::sha256;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::action::Action;
use crate::paths::{self, Paths};

/// The format of the record that this version writes. A record without a format has the first.
const FORMAT: u64 = 1;

/// The key of the format.
const FORMAT_KEY: &str = "format";

/// Why a record cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    /// It is damaged.
    #[error("it is damaged")]
    Damaged(#[source] serde_json::Error),
    /// A newer version has written it.
    #[error("it has format {0}, and this version of launchpad knows format {FORMAT}")]
    Newer(Value),
}

/// What is ours on a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Owned {
    /// Keys of daemon.json, with the hash of the value that we gave them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub daemon_json: BTreeMap<String, String>,
    /// Variables of /etc/environment, with the hash of the value that we gave them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// Whole files, with the hash of their text.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// Packages of the engine that we installed.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub packages: BTreeSet<String>,
    /// Hash of the flags that MKE was installed with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mke_install_flags: Option<String>,
    /// What a newer version has recorded, as it stands there.
    #[serde(flatten)]
    pub other: BTreeMap<String, Value>,
}

impl Owned {
    /// Reads a record.
    ///
    /// # Errors
    ///
    /// Fails where it is damaged or of a newer format: that does not mean that nothing is ours.
    pub fn parse(text: &str) -> Result<Self, Unreadable> {
        let mut owned: Self = serde_json::from_str(text).map_err(Unreadable::Damaged)?;
        match owned.other.remove(FORMAT_KEY) {
            Some(format) if format.as_u64().is_none_or(|format| format > FORMAT) => {
                Err(Unreadable::Newer(format))
            }
            _ => Ok(owned),
        }
    }

    /// Returns the record as text.
    pub fn to_text(&self) -> String {
        // Maps of strings always have a JSON form.
        let mut record = serde_json::to_value(self).unwrap_or_default();
        record[FORMAT_KEY] = FORMAT.into();
        let mut text = serde_json::to_string_pretty(&record).unwrap_or_default();
        text.push('\n');
        text
    }

    /// Returns whether nothing is ours.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns what makes this the record of a host with Linux.
    pub fn record(&self) -> Action {
        self.record_at(&paths::LINUX)
    }

    /// Returns what makes this the record of a host.
    pub(crate) fn record_at(&self, paths: &Paths) -> Action {
        if self.is_empty() {
            Action::Remove {
                paths: vec![paths.record.to_owned()],
            }
        } else {
            Action::write(paths.record, "0600", &self.to_text())
        }
    }

    /// Forgets the engine that was removed, and what came with it.
    pub fn forget_engine(&mut self) {
        self.packages.clear();
    }

    /// Returns those of the files that are ours, and as we left them. Each comes with the SHA-256 of its text,
    /// as files do that hold nothing but a secret.
    pub fn own_secret_files(&self, seen: &BTreeMap<String, String>) -> Vec<String> {
        let own = seen
            .iter()
            .filter(|(path, hash)| self.files.get(*path) == Some(hash));
        own.map(|(path, _)| path.clone()).collect()
    }

    /// Returns whether a file is ours, and as we left it.
    pub fn owns_file(&self, path: &str, text: &str) -> bool {
        self.files.get(path) == Some(&hash(text))
    }
}

/// Returns the hash by which the record speaks of a value.
pub fn hash(value: &str) -> String {
    sha256(value.trim_end_matches('\n'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_survives_its_text() {
        let owned = Owned {
            packages: BTreeSet::from(["docker-ee".to_owned()]),
            environment: BTreeMap::from([("A".to_owned(), hash("1"))]),
            ..Owned::default()
        };

        assert_eq!(Owned::parse(&owned.to_text()).unwrap(), owned);
    }

    #[test]
    fn keys_of_a_newer_version_survive() {
        let text = r#"{"packages": ["docker-ee"], "msr": {"replica": "0123456789ab"}}"#;

        let mut owned = Owned::parse(text).unwrap();
        owned.packages.clear();

        let written: Value = serde_json::from_str(&owned.to_text()).unwrap();
        assert_eq!(
            written,
            serde_json::json!({ "format": 1, "msr": { "replica": "0123456789ab" } })
        );
    }

    #[test]
    fn a_damaged_record_does_not_mean_that_nothing_is_ours() {
        for text in ["", "{\"environment\": [", "{\"packages\": \"docker-ee\"}"] {
            assert!(matches!(Owned::parse(text), Err(Unreadable::Damaged(_))));
        }
    }

    #[test]
    fn a_record_of_a_newer_format_is_not_read() {
        let error = Owned::parse(r#"{"format": 2}"#).unwrap_err();

        assert!(error.to_string().contains("format 2"), "{error}");
    }

    /// Written by the release of commit 7d0eaf9.
    #[test]
    fn records_of_the_first_release_are_read_whole() {
        let text = include_str!("../tests/owned/first-release.json");

        let owned = Owned::parse(text).unwrap();

        assert_eq!(owned.packages.len(), 3);
        assert_eq!(owned.environment.len(), 2);
        assert_eq!(owned.daemon_json.len(), 2);
        assert_eq!(owned.files.len(), 3);
        assert!(owned.mke_install_flags.is_some());
        assert!(owned.other.is_empty());
    }

    #[test]
    fn the_record_holds_no_value() {
        let owned = Owned {
            environment: BTreeMap::from([("HTTP_PROXY".to_owned(), hash("http://u:hunter2@p"))]),
            ..Owned::default()
        };

        assert!(!owned.to_text().contains("hunter2"));
    }
}
