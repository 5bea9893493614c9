//! What is known about a stored backup without its passphrase. The field names of [`Origin`] and
//! [`Lineage`] are stored in manifests and node labels.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use config::Stack;
use serde::{Deserialize, Serialize};

/// One file of a backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Part {
    #[default]
    Mke,
    Msr,
    Swarm,
}

impl Part {
    /// Returns the part that every backup of such a cluster has, and whose file names the backup.
    pub fn main_of(stack: Stack) -> Self {
        if stack.has(Stack::Mke) {
            Self::Mke
        } else {
            Self::Swarm
        }
    }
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
/// The detail of the part `Msr` that says where the images are. Manifests before 0.5 lack it.
pub const MSR_STORAGE: &str = "storage";
/// The detail of the part `Swarm` that holds the manager's address. A restore needs the same one.
pub const SWARM_ADDRESS: &str = "address";
/// The detail of the part `Swarm` that holds the engine version.
pub const SWARM_ENGINE: &str = "engine";
/// The detail of the part `Swarm` that holds the address pools, separated by commas. Absent for the default.
pub const SWARM_POOLS: &str = "pools";
/// The detail of the part `Swarm` that holds the prefix length of the networks from those pools.
pub const SWARM_SUBNET_SIZE: &str = "subnet_size";
/// The detail of the part `Swarm` that holds the expiry of the node's certificate, in Unix seconds.
pub const SWARM_EXPIRES: &str = "expires";
/// The detail of the part `Swarm` that holds the last committed index of its raft log. Manifests
/// before 0.9 lack it.
pub const SWARM_INDEX: &str = "index";
/// The detail of the part `Swarm` that lists the services with local storage, as JSON. Absent if
/// there are none, and before 0.9.
pub const SWARM_STORAGE: &str = "storage";
/// The detail of any part that says why launchpad could not read it when it was made.
pub const UNPROVED: &str = "unproved";

/// What was backed up, when and why. Older manifests and file names give only the first five fields.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// The name that the cluster has recorded, or else its `metadata.name`.
    pub name: String,
    /// The swarm id.
    pub cluster: String,
    /// See [`Part::main_of`]. It is not stored, because it follows from the parts.
    #[serde(skip)]
    pub main: Part,
    /// The release of MKE, or of the engine if the main part is the swarm.
    pub version: String,
    /// Unix seconds.
    pub created: i64,
    /// The name that `apply --rename` has given the cluster since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub renamed_to: Option<String>,
    /// The `metadata.name` of the run that made the backup, if the cluster had recorded another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub configured_name: Option<String>,
    /// Whether the hosts were those of `fleet up`. Manifests before 0.5 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub simulated: Option<bool>,
    #[serde(default)]
    pub reason: Reason,
    #[serde(default)]
    pub condition: Condition,
    /// The configured address of each manager, by node id. A swarm without a leader reports the ids
    /// of its managers, but not its own.
    #[serde(default)]
    pub managers: BTreeMap<String, String>,
    /// The id of the service that runs MKE on the managers. Every install creates a new one.
    #[serde(default)]
    pub agent: Option<String>,
    #[serde(default)]
    pub lineage: Lineage,
}

impl Origin {
    /// Returns the latest known name of the cluster.
    pub fn current_name(&self) -> &str {
        self.renamed_to.as_deref().unwrap_or(&self.name)
    }

    /// Returns the release of MKE, unless this is the backup of a plain swarm.
    pub fn mke_version(&self) -> Option<&String> {
        (self.main == Part::Mke).then_some(&self.version)
    }

    /// Returns when the swarm among the `parts` of this backup can no longer be restored, in Unix seconds.
    pub fn swarm_expires(&self, parts: &BTreeMap<Part, Details>) -> Option<i64> {
        // The restore of a plain swarm renews the certificate.
        self.mke_version()?;
        parts.get(&Part::Swarm)?.get(SWARM_EXPIRES)?.parse().ok()
    }

    /// Returns the id of the swarm, and of all swarms whose MKE it has inherited.
    pub fn swarms(&self) -> impl Iterator<Item = &String> {
        std::iter::once(&self.cluster).chain(&self.lineage.swarms)
    }
}

/// Why a backup was made.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Reason {
    /// MKE or MSR was about to be upgraded.
    Upgrade,
    /// A restore was about to replace this state.
    Replaced,
    /// `recover` has copied an MKE that had lost its majority.
    Salvaged,
    #[default]
    #[serde(other)]
    Requested,
}

/// The state of the cluster during a backup.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Condition {
    #[default]
    Healthy,
    /// An upgrade of MKE or MSR had not finished.
    Upgrading,
    /// MKE was healthy on no manager, or a restore had not finished.
    #[serde(other)]
    Unhealthy,
}

/// Where the data of MKE and MSR comes from. The default describes a first install.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Lineage {
    /// The number of changes. If the labels of two nodes differ, the higher one counts.
    pub revision: u64,
    /// The generation of MKE in its swarm, or that of a plain swarm. Each restore and each further install begins a new one.
    pub mke: u64,
    /// The generation of MSR. Each further install begins a new one, and a restore returns to that
    /// of the backup.
    pub msr: u64,
    /// Whether MSR was restored since it was installed.
    pub is_msr_restored: bool,
    /// The backups that were restored on the way to this state, oldest first.
    pub ancestors: Vec<Ancestor>,
    /// The swarms whose MKE was ever restored in this cluster.
    pub swarms: BTreeSet<String>,
}

/// A generation of MKE, as far as a restore has brought it back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ancestor {
    pub swarm: String,
    pub mke: u64,
    /// The time of the restored backup. Later backups of this generation hold discarded changes.
    pub until: i64,
}

/// A backup that launchpad has made, as its name and its manifest describe it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredBackup {
    /// The path of the main part.
    pub file: String,
    pub origin: Origin,
    pub parts: BTreeMap<Part, Details>,
    /// Why the files cannot be used, as far as they were checked.
    pub damage: Option<String>,
}

impl StoredBackup {
    /// Returns the name of the backup without its directory.
    pub fn name(&self) -> &str {
        file_name(&self.file)
    }

    pub fn has(&self, part: Part) -> bool {
        self.parts.contains_key(&part)
    }

    pub fn detail(&self, part: Part, key: &str) -> Option<&str> {
        Some(self.parts.get(&part)?.get(key)?)
    }

    /// Returns a part that launchpad could not read when it was made, and the reason.
    pub fn unproved(&self) -> Option<(Part, &str)> {
        let reason = |part: &Part| Some((*part, self.detail(*part, UNPROVED)?));
        self.parts.keys().find_map(reason)
    }

    /// Returns when the part `Swarm` can no longer be restored, in Unix seconds.
    pub fn swarm_expires(&self) -> Option<i64> {
        self.origin.swarm_expires(&self.parts)
    }

    /// Returns whether the backup includes a swarm that is not known to have expired at `now`.
    pub fn has_valid_swarm(&self, now: i64) -> bool {
        self.has(Part::Swarm) && self.swarm_expires().is_none_or(|expires| now < expires)
    }
}

/// Returns the last component of a local path.
pub(crate) fn file_name(path: &str) -> &str {
    path.rsplit(std::path::is_separator).next().unwrap_or(path)
}

/// Where a command has looked for backups.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Searched {
    /// The directory of `--backup-dir` or `spec.backup.directory`.
    pub chosen: Option<String>,
    /// Why that directory cannot be listed.
    pub error: Option<String>,
    pub includes_defaults: bool,
}

impl fmt::Display for Searched {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const DEFAULTS: &str = "`~/.mirantis-launchpad/cluster/*/backups`";
        let Some(chosen) = &self.chosen else {
            return write!(
                f,
                "searched {DEFAULTS}; for backups elsewhere, pass `--backup-dir`"
            );
        };
        write!(f, "searched `{chosen}`")?;
        if self.includes_defaults {
            write!(f, " and {DEFAULTS}")?;
        }
        match &self.error {
            Some(error) => write!(f, "; cannot list `{chosen}`: {error}"),
            None => Ok(()),
        }
    }
}
