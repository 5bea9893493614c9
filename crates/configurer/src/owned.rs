//! The ownership record lists the files, settings and packages that launchpad created on a host.
//! On Linux it is `/var/lib/launchpad/owned.json`, owned by root with mode 0600.
//!
//! The record stores names and hashes, never values. Anything that is not in the record is not
//! owned, so an administrator's own changes are never removed. The record is written before the
//! change is made. If the change fails, the stale entry is harmless because its hash will not
//! match.

use std::collections::{BTreeMap, BTreeSet};

use rig::hash::sha256;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::action::Action;
use crate::paths::{self, Paths};

/// The format version that launchpad writes. A record without a version has format 1.
const FORMAT: u64 = 1;

const FORMAT_KEY: &str = "format";

/// The error from parsing an ownership record.
#[derive(Debug, thiserror::Error)]
pub enum Unreadable {
    /// Earlier releases did not sync the record, so a power cut could leave it without content.
    #[error("it is empty")]
    Empty,
    #[error("it is damaged")]
    Damaged(#[source] serde_json::Error),
    /// A newer version of launchpad wrote the record.
    #[error("it has format {0}, but this version of launchpad supports format {FORMAT}")]
    Newer(Value),
}

/// The ownership record of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Owned {
    /// Keys in `daemon.json`, with the hashes of the values that launchpad set.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub daemon_json: BTreeMap<String, String>,
    /// Environment variables, with the hashes of the values that launchpad set.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub environment: BTreeMap<String, String>,
    /// Whole files, with the hashes of their contents.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub files: BTreeMap<String, String>,
    /// The entries of `files` that did not exist before launchpad wrote them, with the SHA-256 of
    /// their last content.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub created_files: BTreeMap<String, String>,
    /// The entries of `files` that are being written, each with its previous hash in `created_files`.
    /// After an interruption, such a file has either content, and may have a partial copy.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unfinished_files: BTreeMap<String, Option<String>>,
    /// The directories that launchpad created for entries of `files`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub created_directories: BTreeSet<String>,
    /// Engine packages that launchpad installed.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub packages: BTreeSet<String>,
    /// Fingerprints of the archives in `imageDir` that the engine has received or did not need.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub image_archives: BTreeSet<String>,
    /// Hash of the flags that MKE was installed with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mke_install_flags: Option<String>,
    /// Start time of the engine that was running when launchpad removed the proxy drop-in. That
    /// engine needs a restart, and a removed file has no time stamp that would show it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub engine_with_removed_proxies: Option<u64>,
    /// Start time of the engine that was running when launchpad wrote `daemon.json`. That engine
    /// needs a restart, even if another tool has edited the file since.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub engine_with_old_settings: Option<u64>,
    /// Unknown keys from a newer version, preserved unchanged.
    #[serde(flatten)]
    pub other: BTreeMap<String, Value>,
}

impl Owned {
    /// Parses a record.
    ///
    /// # Errors
    ///
    /// Fails if the record is corrupt or has a newer format. Do not treat such a record as empty.
    pub fn parse(text: &str) -> Result<Self, Unreadable> {
        if text.chars().all(|c| c == '\0' || c.is_whitespace()) {
            return Err(Unreadable::Empty);
        }
        let mut owned: Self = serde_json::from_str(text).map_err(Unreadable::Damaged)?;
        match owned.other.remove(FORMAT_KEY) {
            Some(format) if format.as_u64().is_none_or(|format| format > FORMAT) => {
                Err(Unreadable::Newer(format))
            }
            _ => Ok(owned),
        }
    }

    pub fn to_text(&self) -> String {
        // Serializing maps of strings cannot fail.
        let mut record = serde_json::to_value(self).unwrap_or_default();
        record[FORMAT_KEY] = FORMAT.into();
        let mut text = serde_json::to_string_pretty(&record).unwrap_or_default();
        text.push('\n');
        text
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Returns the action that saves this record on a Linux host.
    pub fn record(&self) -> Action {
        self.record_at(&paths::LINUX)
    }

    /// Returns the action that saves this record, or removes the file if the record is empty.
    pub(crate) fn record_at(&self, paths: &Paths) -> Action {
        if self.is_empty() {
            Action::Remove {
                paths: vec![paths.record.to_owned()],
            }
        } else {
            Action::write(paths.record, "0600", &self.to_text())
        }
    }

    /// Removes the engine's packages and images from the record. Call this after uninstalling it.
    pub fn forget_engine(&mut self) {
        self.packages.clear();
        self.image_archives.clear();
    }

    /// Returns the secret files that are owned and unmodified. `seen` maps the path of each
    /// discovered file to the SHA-256 of its content.
    pub fn own_secret_files(&self, seen: &BTreeMap<String, String>) -> Vec<String> {
        let own = seen
            .iter()
            .filter(|(path, hash)| self.files.get(*path) == Some(hash));
        own.map(|(path, _)| path.clone()).collect()
    }

    /// Returns whether a file is owned and unmodified.
    pub fn owns_file(&self, path: &str, text: &str) -> bool {
        self.files.get(path) == Some(&hash(text))
    }
}

/// Hashes a value for the record, ignoring trailing newlines.
pub fn hash(value: &str) -> String {
    sha256(value.trim_end_matches('\n'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_round_trips() {
        let owned = Owned {
            packages: BTreeSet::from(["docker-ee".to_owned()]),
            environment: BTreeMap::from([("A".to_owned(), hash("1"))]),
            ..Owned::default()
        };

        assert_eq!(Owned::parse(&owned.to_text()).unwrap(), owned);
    }

    #[test]
    fn preserves_unknown_keys() {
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
    fn a_corrupt_record_is_an_error() {
        for text in ["{\"environment\": [", "{\"packages\": \"docker-ee\"}"] {
            assert!(matches!(Owned::parse(text), Err(Unreadable::Damaged(_))));
        }
        for text in ["", "\0\0"] {
            assert!(matches!(Owned::parse(text), Err(Unreadable::Empty)));
        }
    }

    #[test]
    fn rejects_a_newer_format() {
        let error = Owned::parse(r#"{"format": 2}"#).unwrap_err();

        assert!(error.to_string().contains("format 2"), "{error}");
    }

    /// The fixture was written by the release at commit 7d0eaf9.
    #[test]
    fn parses_a_record_written_by_the_first_release() {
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
    fn parses_a_record_written_by_0_3_0() {
        let owned = Owned::parse(include_str!("../tests/owned/0.3.0.json")).unwrap();

        assert!(owned.created_files.contains_key("/opt/site/motd"));
        assert!(owned.created_directories.contains("/opt/site"));
        assert!(owned.other.is_empty());
    }

    #[test]
    fn the_record_contains_no_plaintext_values() {
        let owned = Owned {
            environment: BTreeMap::from([("HTTP_PROXY".to_owned(), hash("http://u:hunter2@p"))]),
            ..Owned::default()
        };

        assert!(!owned.to_text().contains("hunter2"));
    }
}
