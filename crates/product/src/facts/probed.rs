//! Facts that are probed only if a plan needs them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use configurer::docker::UnavailableImage;
use configurer::package_sources::Problems;
use serde::Serialize;

use crate::archive::image_directory::Listing;
use crate::archive::images::ImageFile;
use crate::facts::{Certificate, Health};

/// Facts that the discovery script does not report. Phases probe them before planning, and they
/// are preserved when the other facts are refreshed.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Probed {
    /// The error for each unreachable package repository or registry, by URL or name. Only probed
    /// if something must be installed.
    #[serde(skip)]
    pub unreachable_sources: BTreeMap<String, String>,
    /// The URL of the engine channel, if the repository lacks that channel for this host. Probed
    /// together with [`newest_engine`](Self::newest_engine).
    #[serde(skip)]
    pub missing_channel: Option<String>,
    /// The newest engine version that the channel offers this host. Only probed for plans, or if
    /// the engine may be installed or upgraded.
    #[serde(skip)]
    pub newest_engine: Option<String>,
    /// The record of the backup that the node's swarm was restored from, or an empty text. Only
    /// probed by a restore of the swarm.
    #[serde(skip)]
    pub restore_record: String,
    /// Whether dnf has no usable repository. Only probed if something must be installed.
    #[serde(skip)]
    pub lacks_repositories: bool,
    /// The problems with the host's package repositories. Only probed if something must be installed.
    #[serde(skip)]
    pub package_sources: Problems,
    /// The images of an upgrade that the host cannot pull.
    #[serde(skip)]
    pub unavailable_images: Vec<UnavailableImage>,
    /// The installer of the installed MKE release, if the host lacks it and cannot pull it. Only
    /// probed before an upgrade.
    #[serde(skip)]
    pub unavailable_backup_image: Option<UnavailableImage>,
    /// The installer that a restore needs for the host's role, if the host lacks it and cannot pull it.
    #[serde(skip)]
    pub unavailable_restore_image: Option<UnavailableImage>,
    /// The ids of the engine's images, by name. Only probed if the host needs images.
    #[serde(skip)]
    pub images: BTreeMap<String, String>,
    /// Whether the host is a node that runs no MKE, and lacks images of MKE that its archives have.
    #[serde(skip)]
    pub lacks_mke_images: bool,
    /// The local image archives that can be uploaded to the host. Probed together with `images`.
    #[serde(skip)]
    pub image_files: Arc<Vec<ImageFile>>,
    /// The files in the host's `imageDir`.
    #[serde(skip)]
    pub image_directory: Option<Arc<Listing>>,
    /// Why `imageDir` cannot be listed, if that was only a warning so far.
    #[serde(skip)]
    pub image_directory_error: Option<String>,
    /// The archives in `imageDir` that are for another operating system or architecture.
    #[serde(skip)]
    pub foreign_image_files: Vec<ImageFile>,
    /// Whether each replica is healthy, by id, as reported by the replica on this host. Only probed
    /// on hosts with a replica.
    #[serde(skip)]
    pub msr_members: BTreeMap<String, bool>,
    /// The certificate served by the local replica. Only probed if one is configured for MSR.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub msr_certificate: Option<Certificate>,
    /// The other certificates of the chain that the replica serves.
    #[serde(skip)]
    pub msr_issuers: Vec<Certificate>,
    /// Where the local replica keeps its images. Only probed for a restore of MSR, and for an adoption.
    #[serde(skip)]
    pub msr_storage: Option<super::MsrStorage>,
    /// Whether the engine's data includes the state of a manager. Only probed by `recover`.
    #[serde(skip)]
    pub has_raft_state: bool,
    /// The volumes and paths in the manifest of the backup that the host has. Only probed by a
    /// restore of the swarm.
    #[serde(skip)]
    pub saved_storage: BTreeSet<String>,
    /// The term and the index of the last entry in the raft log. Only probed by `recover`.
    #[serde(skip)]
    pub raft_position: Option<(u64, u64)>,
    /// Whether the node's key is encrypted: the only sign of autolock in a swarm without a leader.
    /// Only probed by `recover`.
    #[serde(skip)]
    pub has_encrypted_key: bool,
    /// The node ids of the missing managers whose swarm port this host reaches. `None` if that is
    /// unknown. Only probed if the plan forces a new swarm.
    #[serde(skip)]
    pub reached_managers: Option<BTreeSet<String>>,
    /// The MSR database volumes. Only probed on MSR hosts without a replica.
    #[serde(skip)]
    pub msr_databases: Vec<String>,
    /// The service's files and the candidate data directories. Only probed if the run could affect
    /// the next start of the engine.
    #[serde(skip)]
    pub layout: Option<configurer::storage::Layout>,
    /// The planned writes and removals of `files` that the engine's service depends on.
    #[serde(skip)]
    pub service_edits: Vec<configurer::service::Edit>,
    /// The directory with the state of a node, if the engine runs without it, and would use it after
    /// a restart.
    #[serde(skip)]
    pub unused_data: Option<String>,
    /// The owners of planned files that do not exist, as `user:NAME` or `group:NAME`.
    #[serde(skip)]
    pub missing_accounts: BTreeSet<String>,
    /// Whether the sources are probed again after the files.
    #[serde(skip)]
    pub repeats_probe: bool,
    /// The services that mount the engine's socket, or why they cannot be listed. Only probed on the
    /// leader, before an upgrade that drops old versions of the API.
    #[serde(skip)]
    pub socket_users: Option<Result<Vec<String>, String>>,
    /// The hash of the flags and the daemon.json that the engine rejects, and the reason.
    #[serde(skip)]
    pub rejected_settings: Option<(String, String)>,
    /// The health of MKE on the managers that the run is not connected to, by node id.
    #[serde(skip)]
    pub other_managers: BTreeMap<String, Health>,
    /// The answers of etcd. Only probed by `status`, and if the plan stops a manager or upgrades MKE.
    #[serde(skip)]
    pub etcd: super::etcd::Reading,
    /// Only probed on the leader, and only if the records of the install do not show it.
    #[serde(skip)]
    pub mke_inputs: Option<super::MkeInputs>,
    /// The address that the SSH connection comes from. Only probed if the plan reboots a node, or
    /// gives the engine new networks.
    #[serde(skip)]
    pub ssh_client: Option<String>,
    /// The `HostName` with which ssh_config replaces the configured address.
    #[serde(skip)]
    pub ssh_host_name: Option<String>,
}
