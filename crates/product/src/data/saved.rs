//! Lists the services with local storage for the manifest of a backup, which does not hold that storage.

use phase::{Context, Failure, HostId};
use serde::{Deserialize, Serialize};

use super::storage::{Class, Piece, Storage};
use super::survey;
use crate::archive::stored_backup::{Part, SWARM_STORAGE};
use crate::backup::store::VerifiedBackup;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::workloads::edit::{self, Refusal};
use crate::workloads::model::{Kind, Workload};

/// A service with local storage. Its format is stored data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SavedService {
    pub(crate) id: String,
    pub(crate) name: String,
    /// The id and the host name of its node. Both are empty if it was waiting for one.
    pub(crate) node: String,
    pub(crate) host: String,
    /// The names of volumes, which may have templates, and absolute paths.
    pub(crate) storage: Vec<String>,
    /// Whether one constraint can keep all its replicas with their data.
    pub(crate) can_pin: bool,
}

/// Returns the value of [`SWARM_STORAGE`], or `None` if no service has local storage.
pub(crate) async fn list(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    manager: HostId,
) -> Result<Option<String>, Failure> {
    let found = survey::take(cx, hosts, manager, hosts.cluster.nodes.clone()).await?;
    let describe = |service: &Workload| {
        let storage = storage(&cx.run, service)?;
        let homes = survey::nodes_of(service);
        let node = homes.first().copied().unwrap_or_default();
        let listed = hosts.cluster.nodes.get(node);
        Some(SavedService {
            id: service.id.clone(),
            name: service.name.clone(),
            node: node.to_owned(),
            host: listed.map(|it| it.hostname.clone()).unwrap_or_default(),
            storage,
            can_pin: service.desired == 1 || homes.len() <= 1,
        })
    };
    let mut saved: Vec<SavedService> = found.workloads.values().filter_map(describe).collect();
    let ids: Vec<&String> = saved.iter().map(|service| &service.id).collect();
    let stored = edit::read(&cx.run.manager(manager)?, ids).await?;
    for unsafe_spec in stored
        .iter()
        .filter(|it| it.refusal() == Some(Refusal::NoPlacement))
    {
        let own = saved.iter_mut();
        own.filter(|it| it.id == unsafe_spec.parsed.short_id())
            .for_each(|it| it.can_pin = false);
    }
    Ok((!saved.is_empty()).then(|| serde_json::json!(saved).to_string()))
}

/// Returns the services that the manifest of a backup lists.
pub(crate) fn of(backup: &VerifiedBackup) -> Result<Vec<SavedService>, Failure> {
    let text = backup.detail(Part::Swarm, SWARM_STORAGE).unwrap_or("[]");
    serde_json::from_str(text).map_err(|error| {
        Failure::new("cannot read the storage of services in the manifest of the backup")
            .caused_by(&error)
            .hint("use an unedited copy of the manifest")
    })
}

/// Returns the names of the storage that a restore must find before it starts a service.
fn storage(run: &Run, service: &Workload) -> Option<Vec<String>> {
    let tie = survey::tie(run, service)?;
    let is_spread = tie.hold.is_spread();
    // A restore finds one host for each service, so it cannot check a copy for each node.
    let is_copied = |piece: &Piece| is_spread && piece.slot_template.is_none();
    let has_node = tie.hold.nodes.iter().any(|node| !node.is_empty());
    if service.kind != Kind::Replicated || service.desired == 0 && !has_node {
        return None;
    }
    let pieces = tie.pieces.iter().filter(|piece| {
        matches!(piece.class, Class::Data | Class::Input)
            && matches!(piece.storage, Storage::Volume(_) | Storage::Path(_))
            && !is_copied(piece)
    });
    // A volume that binds a directory is only a mount point, which the engine creates.
    let name = |piece: &Piece| {
        let template = piece.slot_template.as_ref().filter(|_| is_spread);
        let name = piece.directory.as_ref().or(template);
        name.map_or(piece.storage.name(), String::as_str).to_owned()
    };
    let mut names: Vec<String> = Vec::new();
    for name in pieces.map(name) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    (!names.is_empty()).then_some(names)
}
