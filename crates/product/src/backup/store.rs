//! The storage interface for backups. The `backups` crate implements it with files.

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::sync::Arc;

use async_trait::async_trait;
use phase::Finding;
use secrecy::SecretString;

use crate::archive::stored_backup::{Details, Origin, Part, Searched, StoredBackup, file_name};
use crate::catalogue::lineage::RESTORED_FROM;
use crate::check_id::CheckId;
use crate::run::Run;
use crate::run::marker::Marker;
use crate::swarm::pool_flags;

#[async_trait]
pub trait BackupStore: Send + Sync {
    /// Returns the passphrase for this run's backups.
    fn passphrase(&self) -> SecretString;

    /// Starts writing the main part of a backup. The time in `origin` is moved on if its name is taken.
    async fn open(&self, origin: Origin, details: Details) -> io::Result<Box<dyn BackupWriter>>;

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

    /// Tries to read the completed part as an archive, and moves it to its final location. The
    /// copy of a swarm is discarded with `InvalidData` unless its log is intact, and reaches the index
    /// in its details.
    async fn keep(self: Box<Self>) -> io::Result<SavedBackup>;
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SavedBackup {
    pub backup: StoredBackup,
    /// The file of its key, if this run has generated that.
    pub new_key_file: Option<String>,
}

/// A backup whose files are open, and were read to their ends.
#[derive(Debug, Clone)]
pub struct VerifiedBackup {
    /// The file of the main part.
    pub file: String,
    /// `None` for a backup that launchpad has not made.
    pub origin: Option<Origin>,
    /// The MKE release, as recorded or as the operator has stated it.
    pub version: Option<String>,
    pub parts: BTreeMap<Part, Details>,
    /// The parts that lie beside the backup, but cannot be used without the missing manifest.
    pub unlisted_parts: Vec<Part>,
    /// The parts that could not be read as archives, with the reason. Only a flag restores them.
    pub unproved: BTreeMap<Part, String>,
    pub source: Arc<dyn BackupSource>,
}

impl VerifiedBackup {
    /// Returns a detail of a part, if the backup has both.
    pub fn detail(&self, part: Part, key: &str) -> Option<&str> {
        Some(self.parts.get(&part)?.get(key)?)
    }

    /// Returns the flags of `docker swarm init` for the address pool, if the manifest has one.
    pub(crate) fn pool_flags(&self) -> Vec<String> {
        self.parts
            .get(&Part::Swarm)
            .map(pool_flags::flags)
            .unwrap_or_default()
    }

    /// Returns the main part, which shows the kind of the cluster.
    pub fn main(&self) -> Part {
        self.origin.as_ref().map_or(Part::Mke, |origin| origin.main)
    }

    /// Returns the id of the swarm that was backed up.
    pub fn swarm(&self) -> Option<&String> {
        self.origin.as_ref().map(|origin| &origin.cluster)
    }

    /// Returns the name of the backup without its directory.
    pub(crate) fn file_name(&self) -> &str {
        file_name(&self.file)
    }

    /// Returns the labels that record that its restore has begun.
    pub(crate) fn labels(&self, run: &Run) -> Vec<(&str, &str)> {
        let file = self.file_name();
        let mut labels = vec![Marker::RestoringMke.with(file)];
        labels.extend(self.swarm().map(|swarm| (RESTORED_FROM, swarm.as_str())));
        labels.extend(run.replaces_msr().then_some(Marker::PendingMsr.with(file)));
        labels
    }
}

/// The content of a backup.
pub trait BackupSource: Send + Sync {
    /// Returns the decrypted stream of a part. If the file was changed, reading fails at the end.
    fn read(&self, part: Part) -> io::Result<Box<dyn io::Read + Send>>;

    /// Returns the passphrase if launchpad cannot decrypt the part `Mke`. [`Self::read`] then
    /// returns it as it is, for the vendor's tool to decrypt.
    fn vendor_passphrase(&self) -> Option<SecretString>;
}

impl fmt::Debug for dyn BackupSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("BackupSource")
    }
}

/// The backup store of a run, and its state at the start of the run.
#[derive(Clone)]
pub struct Backups {
    pub store: Arc<dyn BackupStore>,
    /// The backups of all clusters, newest first.
    pub stored: Arc<[StoredBackup]>,
    /// The time from which a backup is fresh enough for an upgrade, in Unix seconds. Only the
    /// checksums of such backups were compared.
    pub fresh_since: i64,
    /// The directories of `stored`. `None` if there are none, as in a rehearsal.
    pub searched: Option<Searched>,
    pub obstacle: Option<Obstacle>,
}

impl Backups {
    /// Returns whether no backup can be stored.
    pub(crate) fn is_blocked(&self) -> bool {
        matches!(
            self.obstacle,
            Some(Obstacle::Directory(_) | Obstacle::Passphrase { .. })
        )
    }

    /// Reports the obstacle. `or_skip` ends the hints of errors.
    pub(crate) fn finding(&self, run: &Run, or_skip: &str) -> Option<Finding> {
        Some(match self.obstacle.as_ref()? {
            Obstacle::Directory(message) => {
                let hint = format!("choose another directory with `--backup-dir`{or_skip}");
                CheckId::BackupDirectory.error(None, message, hint)
            }
            Obstacle::Space(message) => {
                let hint = "free disk space there, or choose another directory with `--backup-dir`";
                CheckId::BackupDirectory.warning(None, message, hint)
            }
            // The reviewer of a plan need not have the passphrase.
            Obstacle::Passphrase { reason, remedy } if run.inputs.is_dry_run => {
                let hint = format!("for the run itself, {remedy}");
                CheckId::BackupPassphrase.warning(None, reason, hint)
            }
            Obstacle::Passphrase { reason, remedy } => {
                CheckId::BackupPassphrase.error(None, reason, format!("{remedy}{or_skip}"))
            }
        })
    }
}

/// What stands in the way of a new backup.
#[derive(Debug, Clone)]
pub enum Obstacle {
    /// The directory cannot store it.
    Directory(String),
    /// There is nothing to encrypt it with.
    Passphrase {
        reason: String,
        remedy: &'static str,
    },
    /// The directory has little free space. The backup may still fit.
    Space(String),
}

impl fmt::Debug for Backups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backups")
            .field("obstacle", &self.obstacle)
            .finish_non_exhaustive()
    }
}
