//! Reads where a replica keeps its images.
//!
//! Its registry container mounts them at `/storage`. The list of volumes would mislead, because
//! those of an earlier storage remain.

use std::collections::BTreeMap;
use std::time::Duration;

use phase::Failure;
use rig::{Command, Host};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::facts::MsrStorage;
use crate::run::failure::explain;
use crate::tool::names::{MSR_NFS_VOLUMES, MSR_REGISTRY};

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Mount {
    /// `None` for a directory of the host.
    name: Option<String>,
    source: String,
    destination: String,
}

/// Returns `None` if the storage is unknown. Fails only if the connection is lost.
pub(crate) async fn read(host: &Host, replica: &str) -> Result<Option<MsrStorage>, Failure> {
    let registry = format!("{MSR_REGISTRY}{replica}");
    let mounts: Option<Vec<Mount>> =
        inspect(host, "container", &registry, "{{json .Mounts}}").await?;
    let mut mounts = mounts.into_iter().flatten();
    let Some(mount) = mounts.find(|mount| mount.destination == "/storage") else {
        return Ok(None);
    };
    let volume = mount.name.unwrap_or(mount.source);
    Ok(Some(match volume.strip_suffix(replica) {
        Some(MSR_REGISTRY) => MsrStorage::Default,
        Some(prefix) if MSR_NFS_VOLUMES.contains(&prefix) => {
            let options = inspect(host, "volume", &volume, "{{json .Options}}").await?;
            MsrStorage::Nfs(options.as_ref().and_then(nfs_url))
        }
        Some(_) | None => MsrStorage::Volume(volume),
    }))
}

async fn inspect<T: DeserializeOwned>(
    host: &Host,
    kind: &str,
    name: &str,
    format: &str,
) -> Result<Option<T>, Failure> {
    let command = Command::read("docker")
        .args([kind, "inspect", "--format", format, name])
        .title("read the MSR storage")
        .timeout(Duration::from_secs(30))
        .docker();
    match host.run(command).await {
        Ok(output) => Ok(serde_json::from_str(&output.stdout_text()).ok()),
        Err(error) if error.is_connection_lost() => {
            Err(explain("cannot read the MSR storage", &error))
        }
        // A damaged replica may lack the container.
        Err(_) => Ok(None),
    }
}

/// Derives the URL from the options of a volume: `device` is `SERVER:/PATH`, or `:/PATH` with `addr`.
fn nfs_url(options: &BTreeMap<String, String>) -> Option<String> {
    let (mut server, path) = options.get("device")?.split_once(":/")?;
    if server.is_empty() {
        let mut all = options.get("o")?.split(',');
        server = all.find_map(|option| option.strip_prefix("addr="))?;
    }
    Some(format!("nfs://{server}/{path}"))
}
