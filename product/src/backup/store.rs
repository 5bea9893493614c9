//! The storage interface for MKE backups. The `cli` crate implements it with files.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use crate::mke::restore_marker::{MSR_PENDING, RESTORED_FROM, RESTORING};
use crate::run::Run;

/// One file of a backup. Every backup has the part `Mke`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    Mke,
    Msr,
    Swarm,
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Mke => "MKE",
            Self::Msr => "MSR",
            Self::Swarm => "swarm",
        })
    }
}

/// What a restore must know about a part, such as versions and ids. It is not encrypted.
pub type Details = BTreeMap<String, String>;

/// The detail of the part `Msr` that holds the MSR release.
pub const MSR_VERSION: &str = "version";
/// The detail of the part `Msr` that holds the id of the replica that was backed up.
pub const MSR_REPLICA: &str = "replica";
/// The detail of the part `Msr` that holds the host name of that replica.
pub const MSR_HOSTNAME: &str = "hostname";

#[async_trait]
pub trait BackupStore: Send + Sync {
    /// Returns the passphrase for this run's backups.
    fn passphrase(&self) -> SecretString;

    /// Starts writing a backup. `cluster` is the swarm id, and `version` the MKE release.
    async fn open(&self, cluster: &str, version: &str) -> io::Result<Box<dyn BackupWriter>>;

    /// Adds a part to the backup that this run has just made with `open`. The writer encrypts the
    /// data, and the manifest records the details.
    async fn open_part(&self, part: Part, details: Details) -> io::Result<Box<dyn BackupWriter>>;

    /// Returns the backups that this run has saved.
    fn kept(&self) -> Vec<SavedBackup>;
}

/// A backup in progress. Dropping it without calling `keep` discards the data.
#[async_trait]
pub trait BackupWriter: Send {
    async fn write(&mut self, piece: &[u8]) -> io::Result<()>;

    /// Moves the completed backup to its final location.
    async fn keep(self: Box<Self>) -> io::Result<SavedBackup>;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedBackup {
    /// The MKE release.
    pub version: String,
    pub file: String,
    /// The file that holds the passphrase, if the passphrase was generated.
    pub key_file: Option<String>,
    pub parts: BTreeSet<Part>,
}

/// A backup whose parts have all been checked and decrypted to their ends.
#[derive(Debug, Clone)]
pub struct VerifiedBackup {
    /// The file of the part `Mke`.
    pub file: String,
    /// The `metadata.name` of the cluster.
    pub name: Option<String>,
    /// The swarm id.
    pub cluster: Option<String>,
    /// The MKE release.
    pub version: Option<String>,
    /// When the backup was made, in Unix seconds.
    pub created: Option<i64>,
    pub parts: BTreeMap<Part, Details>,
    pub source: Arc<dyn BackupSource>,
}

impl VerifiedBackup {
    /// Returns a detail of a part, if the backup has both.
    pub(crate) fn detail(&self, part: Part, key: &str) -> Option<&str> {
        Some(self.parts.get(&part)?.get(key)?)
    }

    /// Returns the name of the backup without its directory.
    pub(crate) fn file_name(&self) -> &str {
        self.file.rsplit('/').next().unwrap_or(&self.file)
    }

    /// Returns the labels that record that its restore has begun.
    pub(crate) fn labels(&self, run: &Run) -> Vec<(&str, &str)> {
        let origin = self.cluster.as_deref().unwrap_or_default();
        let file = self.file_name();
        let mut labels = vec![(RESTORING, file), (RESTORED_FROM, origin)];
        labels.extend(run.replaces_msr().then_some((MSR_PENDING, file)));
        labels
    }
}

/// The content of a backup.
pub trait BackupSource: Send + Sync {
    /// Returns the decrypted stream of a part. If the file was changed, reading fails at the end.
    fn read(&self, part: Part) -> io::Result<Box<dyn io::Read + Send>>;
}

impl fmt::Debug for dyn BackupSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackupSource")
    }
}

/// A file that appears to be a fresh backup, judging by its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExistingBackup {
    /// The swarm id.
    pub cluster: String,
    /// The MKE release.
    pub version: String,
    pub file: String,
    /// The MSR release, if the backup includes MSR.
    pub msr_version: Option<String>,
    /// Why the file is not a usable backup.
    pub problem: Option<String>,
}

/// The backup store of a run, and its state at the start of the run.
#[derive(Clone)]
pub struct Backups {
    pub store: Arc<dyn BackupStore>,
    /// The files that appear to be fresh backups, judging by their names. Newest first.
    pub fresh: Vec<ExistingBackup>,
    /// Why no backup can be stored.
    pub obstacle: Option<String>,
}

impl fmt::Debug for Backups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backups")
            .field("fresh", &self.fresh)
            .field("obstacle", &self.obstacle)
            .finish_non_exhaustive()
    }
}
