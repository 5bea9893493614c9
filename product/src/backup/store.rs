//! The storage interface for MKE backups. The `cli` crate implements it with files.

use std::fmt;
use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use secrecy::SecretString;

#[async_trait]
pub trait BackupStore: Send + Sync {
    /// Returns the passphrase for this run's backups.
    fn passphrase(&self) -> SecretString;

    /// Starts writing a backup. `cluster` is the swarm id, and `version` the MKE release.
    async fn open(&self, cluster: &str, version: &str) -> io::Result<Box<dyn BackupWriter>>;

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
}

/// A file that appears to be a fresh backup, judging by its name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExistingBackup {
    /// The swarm id.
    pub cluster: String,
    /// The MKE release.
    pub version: String,
    pub file: String,
    /// Why the file is not a usable backup.
    pub problem: Option<String>,
}

/// The backup store of a run, and its state at the start of the run.
#[derive(Clone)]
pub struct Backups {
    pub store: Arc<dyn BackupStore>,
    /// The files that appear to be fresh backups, judging by their names. Newest first.
    pub fresh: Vec<ExistingBackup>,
    /// A message and a hint if no backup can be stored.
    pub obstacle: Option<(String, String)>,
}

impl fmt::Debug for Backups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backups")
            .field("fresh", &self.fresh)
            .field("obstacle", &self.obstacle)
            .finish_non_exhaustive()
    }
}
