//! Finds the node that a service without a home has left, after the swarm has forgotten its tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use rig::{Command, Effect};

use super::inventory::{Inventory, Questions};
use super::storage::{Piece, Storage};
use crate::workloads::model::{Workload, Workloads};

/// Succeeds if the path `$1` is a file, or a directory with one.
const HAS_FILES: &str = r#"[ -n "$(find "$1/" "$1" -type f 2>/dev/null | head -n 1)" ]"#;

/// Returns, by the id of a service, an eligible node with an older volume of the same name that has files.
/// Each service comes with its data. A volume that another service also mounts proves nothing.
pub(super) async fn find<'a>(
    inventory: &mut Inventory<'a>,
    all: &Workloads,
    services: &[(&Workload, Vec<Piece>)],
) -> BTreeMap<String, &'a str> {
    let mut users = BTreeMap::<&str, usize>::new();
    let specs = all.values().filter_map(|service| service.spec.as_ref());
    for mount in specs.flat_map(|spec| spec.mounts()) {
        *users.entry(&mount.source).or_default() += 1;
    }
    let is_own = |piece: &&Piece| {
        matches!(piece.storage, Storage::Volume(_)) && users.get(piece.storage.name()) == Some(&1)
    };
    let mut candidates = Vec::new();
    let mut questions = Questions::default();
    for (service, pieces) in services {
        for piece in pieces.iter().filter(is_own) {
            for (id, node) in inventory.nodes {
                if *id != piece.node && service.spec.iter().any(|spec| spec.permits(id, node)) {
                    questions.add(id, &piece.storage);
                    candidates.push((&service.id, piece, id.as_str()));
                }
            }
        }
    }
    inventory.ask(questions).await;
    let mut found = BTreeMap::new();
    for (service, piece, other) in candidates {
        let name = piece.storage.name();
        let volume = |node| inventory.volume(node, name).filter(|it| !it.is_blocker);
        if !found.contains_key(service)
            && let Some((there, here)) = volume(other).zip(volume(&piece.node))
            && there.created_at < here.created_at
            && has_files(inventory, other, &there.directory).await
        {
            found.insert(service.clone(), other);
        }
    }
    found
}

/// Returns whether a node shows a file at or below a path.
pub(super) async fn has_files(inventory: &Inventory<'_>, node: &str, path: &str) -> bool {
    let site = inventory.site(node).filter(|site| site.runs_scripts);
    let Some(Ok(host)) = site.map(|site| inventory.run.host(site.host)) else {
        return false;
    };
    let command = Command::script(HAS_FILES, Effect::Read)
        .arg(path)
        .title("look for the files of a service")
        .timeout(Duration::from_secs(20));
    !path.is_empty() && host.run(command.elevated()).await.is_ok()
}
