//! Where backups of MKE are kept. The command line implements it with files.

use std::fmt;
use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use secrecy::SecretString;

/// Where backups are kept.
#[async_trait]
pub trait BackupStore: Send + Sync {
    /// Returns the passphrase of the backups of this run.
    fn passphrase(&self) -> SecretString;

    /// Begins a backup of a release of MKE on a cluster, by the id of its swarm.
    ///
    /// # Errors
    ///
    /// Fails if it cannot be written.
    async fn open(&self, cluster: &str, version: &str) -> io::Result<Box<dyn BackupWriter>>;

    /// Returns the backups that were kept in this run.
    fn kept(&self) -> Vec<SavedBackup>;
}

/// A backup that is being written. Dropped before it is kept, it leaves nothing behind.
#[async_trait]
pub trait BackupWriter: Send {
    /// Appends bytes.
    ///
    /// # Errors
    ///
    /// Fails if they cannot be written.
    async fn write(&mut self, piece: &[u8]) -> io::Result<()>;

    /// Puts the whole backup in its place.
    ///
    /// # Errors
    ///
    /// Fails if that is not possible.
    async fn keep(self: Box<Self>) -> io::Result<SavedBackup>;
}

/// A backup in its place.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedBackup {
    /// The release of MKE.
    pub version: String,
    /// Its file.
    pub file: String,
    /// The file with its passphrase, if that was generated.
    pub key_file: Option<String>,
}

/// A file that is named like a fresh backup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExistingBackup {
    /// The id of the swarm.
    pub cluster: String,
    /// The release of MKE.
    pub version: String,
    /// Its path.
    pub file: String,
    /// Why it does not count as a backup.
    pub problem: Option<String>,
}

/// What a run knows of backups.
#[derive(Clone)]
pub struct Backups {
    /// Where they are kept.
    pub store: Arc<dyn BackupStore>,
    /// The files that are named like fresh backups, the newest first.
    pub fresh: Vec<ExistingBackup>,
    /// Why none can be kept, with what to do about it.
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
