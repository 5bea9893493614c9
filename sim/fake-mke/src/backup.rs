//! Backups: the records that a cluster keeps of them, and their archives.

use std::io::{self, Write as _};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::bundle::Entry;
use crate::command::Seed;
use crate::engine::{Identity, Payload, View};
use crate::log::timestamp;
use crate::password::derive;
use crate::state::ClusterState;

/// The name prefix of the swarm configs that hold one record each. The real MKE uses a database.
pub const RECORDS: &str = "ucp-backup-";

/// The maximum age of a recent backup. The documentation does not specify one.
pub const RECENT: Duration = Duration::from_secs(24 * 3600);

/// The age after which an unfinished backup counts as aborted.
const LONGEST: Duration = Duration::from_secs(3600);

/// The metadata of a backup, in the format of the API (`ee/admin/backup/back-up-ucp.md`
/// of docker/docs).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Record {
    /// Its id.
    pub id: String,
    /// Whether it has a passphrase.
    pub encrypted: bool,
    /// The file name of the archive; empty if the archive went to stdout.
    pub file_name: String,
    /// The name of the log file; empty if there is none.
    pub log_file_name: String,
    /// The host directory that contains both files.
    pub backup_path: String,
    /// The state of the backup.
    pub backup_state: BackupState,
    /// The name of the host that it was made on.
    pub node_location: String,
    /// The error message of a failed backup.
    pub short_error: String,
    /// When it began, as RFC 3339 in UTC.
    #[serde(rename = "created_at")]
    pub created_at: String,
    /// The completion time, in the same format.
    #[serde(rename = "completed_at")]
    pub completed_at: String,
}

/// The state of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum BackupState {
    /// The backup is running.
    InProgress,
    /// The backup succeeded.
    Success,
    /// The backup failed.
    Failed,
}

impl Record {
    /// Returns the records in the swarm's configs, newest first.
    pub fn all(view: &View) -> Vec<Self> {
        let configs = view.configs.iter();
        let ours = configs.filter(|config| config.name.starts_with(RECORDS));
        let mut records: Vec<Self> = ours
            .filter_map(|config| serde_json::from_slice(&config.data.0).ok())
            .collect();
        records.sort_by(|one, other| other.created_at.cmp(&one.created_at));
        records
    }

    /// Returns the name of its config.
    pub fn config(&self) -> String {
        format!("{RECORDS}{}", self.id)
    }

    /// Returns the content of its config.
    pub fn payload(&self) -> Payload {
        // Serializing strings and booleans cannot fail.
        Payload(serde_json::to_vec(self).unwrap_or_default())
    }

    /// Returns whether the backup succeeded and is still recent at the given Unix time.
    pub fn is_recent(&self, time: Duration) -> bool {
        // Times in this form compare as text.
        let oldest = timestamp(time.saturating_sub(RECENT).as_secs());
        self.backup_state == BackupState::Success && self.completed_at >= oldest
    }

    /// Returns whether the backup is running at the given Unix time.
    pub fn is_running(&self, time: Duration) -> bool {
        let oldest = timestamp(time.saturating_sub(LONGEST).as_secs());
        self.backup_state == BackupState::InProgress && self.created_at >= oldest
    }
}

/// Derives a UUID-formatted id from the seed.
pub(crate) fn id(seed: Seed, purpose: &str) -> String {
    let digits = hex::encode(&derive(seed, purpose)[..16]);
    let parts = [0..8, 8..12, 12..16, 16..20, 20..32].map(|part| &digits[part]);
    parts.join("-")
}

/// The certificate volumes of a manager that a backup includes (`ucp-architecture.md` of
/// docker/docs).
const CERTIFICATES: [&str; 8] = [
    "ucp-auth-api-certs",
    "ucp-auth-store-certs",
    "ucp-auth-worker-certs",
    "ucp-client-root-ca",
    "ucp-cluster-root-ca",
    "ucp-controller-client-certs",
    "ucp-controller-server-certs",
    "ucp-kv-certs",
];

/// The data volumes that a backup includes.
const DATA: [&str; 3] = ["ucp-auth-store-data", "ucp-auth-worker-data", "ucp-kv"];

/// Returns the 27 files of a backup, the minimum for a real one (`backup-procedure` of MKE 3.8).
pub(crate) fn entries(state: &ClusterState, server: &Identity) -> Vec<Entry> {
    let entry = |volume: &str, name: &str, content: &str| Entry {
        path: format!("./{volume}/{name}"),
        content: content.to_owned(),
    };
    let certificates = CERTIFICATES.iter().flat_map(|volume| {
        let own = match volume.ends_with("root-ca") {
            true => &state.authority,
            false => server,
        };
        [
            entry(volume, "ca.pem", &state.authority.certificate),
            entry(volume, "cert.pem", &own.certificate),
            entry(volume, "key.pem", &own.key),
        ]
    });
    let data = String::from_utf8(state.payload().0).unwrap_or_default();
    let data = DATA.iter().map(|volume| entry(volume, "data", &data));
    certificates.chain(data).collect()
}

/// Packs files as `tar` does (POSIX.1-1988, `ustar`).
pub(crate) fn tar(entries: &[Entry], time: Duration) -> io::Result<String> {
    let mut archive = tar::Builder::new(Vec::new());
    for Entry { path, content } in entries {
        let mut header = tar::Header::new_ustar();
        // `set_path` would remove the leading `./`.
        (&mut header.as_old_mut().name[..]).write_all(path.as_bytes())?;
        header.set_entry_type(tar::EntryType::Regular);
        header.set_mode(0o600);
        header.set_uid(0);
        header.set_gid(0);
        header.set_username("root")?;
        header.set_groupname("root")?;
        header.set_size(content.len() as u64);
        header.set_mtime(time.as_secs());
        header.set_cksum();
        archive.append(&header, content.as_bytes())?;
    }
    String::from_utf8(archive.into_inner()?).map_err(io::Error::other)
}
