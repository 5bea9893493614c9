//! The volume that a replica mounts at `/storage`.
//!
//! The names and the mount point follow the vendor's backup guide and a published log of `reconfigure`. A
//! replica that joins inherits the storage, and `restore` takes it from its flags alone. Assumed: the options
//! of the NFS volume, which are those in the engine's manual.

use serde::{Deserialize, Serialize};

use crate::context::{OperationContext, Stop};
use crate::engine::Action;

/// The name of the NFS volume, without the id suffix.
pub(super) const NFS_VOLUME: &str = "dtr-registry-nfs";

/// Where a registry keeps its images.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Storage {
    /// A volume on the disk of each replica.
    #[default]
    Local,
    /// `--nfs-storage-url`.
    Nfs(String),
    /// `--dtr-storage-volume`.
    Volume(String),
}

impl Storage {
    /// Returns the storage that the flags select, if they select one.
    pub(super) fn given(context: &OperationContext) -> Option<Self> {
        let flags = &context.flags;
        if let Some(url) = flags.value("nfs-storage-url") {
            return Some(Self::Nfs(url.to_owned()));
        }
        if let Some(name) = flags.value("dtr-storage-volume") {
            return Some(Self::Volume(name.to_owned()));
        }
        flags.has("dtr-use-default-storage").then_some(Self::Local)
    }

    /// Returns the arguments that pass the storage to phase 2.
    pub(super) fn arguments(&self) -> Vec<&str> {
        match self {
            Self::Local => Vec::new(),
            Self::Nfs(url) => vec!["--nfs-storage-url", url],
            Self::Volume(name) => vec!["--dtr-storage-volume", name],
        }
    }

    /// Returns the volume of the replica `id`. An NFS volume is recreated, because options cannot change.
    pub(super) async fn prepare(
        self,
        context: &OperationContext,
        id: &str,
    ) -> Result<String, Stop> {
        let url = match self {
            Self::Local => return Ok(format!("dtr-registry-{id}")),
            Self::Volume(name) => return Ok(name),
            Self::Nfs(url) => url,
        };
        let share = url
            .strip_prefix("nfs://")
            .and_then(|rest| rest.split_once('/'));
        let (server, path) = share.ok_or_else(|| Stop::Fatal(format!("invalid NFS URL {url}")))?;
        let name = format!("{NFS_VOLUME}-{id}");
        let options = [
            ("type", "nfs".to_owned()),
            ("o", format!("addr={server},rw,sync,actimeo=0")),
            ("device", format!(":/{path}")),
        ];
        let create = Action::CreateVolume {
            name: name.clone(),
            options: options.map(|(key, value)| (key.to_owned(), value)).into(),
        };
        context
            .act("remove a volume", Action::RemoveVolume(name.clone()))
            .await?;
        context.act("create a volume", create).await?;
        Ok(name)
    }
}
