//! Facts that are probed only if a plan needs them.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;

use crate::archive::images::ImageFile;
use crate::facts::Certificate;

/// Facts that the discovery script does not report. Phases probe them before the plan, and a refresh keeps them.
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct Probed {
    /// Whether the package repository and the registries could be reached; by URL or name, with
    /// what was seen instead. Only looked at where something must be installed.
    #[serde(skip)]
    pub unreachable_sources: BTreeMap<String, String>,
    /// The address at which the channel of the engine would be, if the repository has no such channel
    /// for this host. Looked at as [`newest_engine`](Self::newest_engine) is.
    #[serde(skip)]
    pub missing_channel: Option<String>,
    /// The newest engine that the channel has for this host. Only looked at where an engine may be installed or
    /// upgraded, and for plans.
    #[serde(skip)]
    pub newest_engine: Option<String>,
    /// Whether dnf has no repository that it may use. Known only of a host that has something to install.
    #[serde(skip)]
    pub lacks_repositories: bool,
    /// The images of the engine with their ids, by name. Only looked at where the host needs images.
    #[serde(skip)]
    pub images: BTreeMap<String, String>,
    /// The archives of images that the host may get from this machine. Looked at as `images` are.
    #[serde(skip)]
    pub image_files: Arc<Vec<ImageFile>>,
    /// The replicas that the one on this host knows, by id, and whether each is well. Only looked at where there is
    /// a replica.
    #[serde(skip)]
    pub msr_members: BTreeMap<String, bool>,
    /// The certificate that the replica on this host serves. Only read if the configuration has one for MSR.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub msr_certificate: Option<Certificate>,
    /// The database volumes of MSR on this host. Only read on a host of MSR that has no replica.
    #[serde(skip)]
    pub msr_databases: Vec<String>,
}
