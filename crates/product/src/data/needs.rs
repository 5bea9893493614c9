//! Finds what a replica would lack on another node: its data, or else a volume, a bind source or an image
//! that only its own node has.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use rig::Effect;

use super::inventory::{self, Inventory, Questions};
use super::storage::{Class, Piece, Storage};
use super::tie::Candidate;
use crate::run::Hosts;
use crate::swarm::node_changes::takes_tasks;
use crate::workloads::edit;

/// How long a manager may take to ask a registry for an image. An offline site gets no answer.
const REGISTRY_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns for each candidate its data, or else what it needs and no other node can give it.
pub(super) async fn left_behind(
    hosts: &Hosts,
    inventory: &mut Inventory<'_>,
    candidates: &[Candidate<'_>],
) -> Vec<Vec<Piece>> {
    let all = candidates.iter();
    let all: Vec<_> = all
        .map(|it| inventory.pieces(it.service, &it.places))
        .collect();
    let is_data = |piece: &&Piece| matches!(piece.class, Class::Data | Class::Unprotectable);
    // A service that reads the data of another one would find an old copy on any other node.
    let written = all.iter().flatten().filter(is_data);
    let written: BTreeSet<_> = written.map(|it| (&it.node, &it.storage)).collect();
    let is_written = |piece: &&Piece| {
        piece.class != Class::Disposable && written.contains(&(&piece.node, &piece.storage))
    };
    let data = |pieces: &Vec<Piece>| pieces.iter().filter(is_written).cloned().collect();
    let mut left: Vec<Vec<Piece>> = all.iter().map(data).collect();

    let mut needs = Vec::new();
    for (index, candidate) in candidates.iter().enumerate() {
        if left[index].is_empty() && candidate.may_move() && candidate.service.desired > 0 {
            let others = open_nodes(hosts, inventory, candidate);
            let pieces = all[index].iter().filter(|it| may_be_missing(it)).cloned();
            let pieces = pieces.chain(image(candidate));
            needs.extend(pieces.map(|piece| (index, piece, others.clone())));
        }
    }
    keep_unique(hosts, inventory, &mut needs).await;
    for (index, piece, _) in needs {
        left[index].push(piece);
    }
    left
}

/// Returns the other nodes that could get a task of a candidate now.
fn open_nodes<'a>(
    hosts: &Hosts,
    inventory: &Inventory<'_>,
    candidate: &Candidate<'a>,
) -> Vec<&'a str> {
    // A lost manager has not been marked as down yet, but will neither answer nor get a task.
    let is_open = |id: &&str| {
        let node = hosts.cluster.nodes.get(*id);
        let is_read = inventory.site(id).is_some();
        node.is_some_and(|node| takes_tasks(node) && (!node.is_expelled() || is_read))
    };
    let permitted = candidate.permitted.iter().copied();
    permitted.filter(is_open).collect()
}

/// The engine creates a missing volume, which only matters if its content does.
fn may_be_missing(piece: &Piece) -> bool {
    match piece.storage {
        Storage::Volume(_) => piece.class == Class::Input || piece.is_shared_by_host,
        Storage::Path(_) => true,
        Storage::Anonymous(_) | Storage::Image(_) => false,
    }
}

fn image(candidate: &Candidate<'_>) -> Option<Piece> {
    let image = inventory::unresolved_image(candidate.service)?;
    let node = candidate.service.ready.keys().next()?;
    Some(Piece::new(node, Storage::Image(image), Class::Input))
}

/// Keeps the needs that the other nodes cannot meet. Each has the index of its candidate, and these nodes.
async fn keep_unique(
    hosts: &Hosts,
    inventory: &mut Inventory<'_>,
    needs: &mut Vec<(usize, Piece, Vec<&str>)>,
) {
    let mut questions = Questions::default();
    for (_, piece, _) in needs.iter() {
        if matches!(piece.storage, Storage::Image(_)) {
            questions.add(&piece.node, &piece.storage);
        }
    }
    inventory.ask(questions).await;
    needs.retain(|(_, piece, _)| match &piece.storage {
        Storage::Image(name) => inventory.has_unpulled(&piece.node, name),
        _ => true,
    });
    // One other node has most of them, so all are asked only about what that one lacks.
    for most in [1, usize::MAX] {
        let mut questions = Questions::default();
        for (_, piece, others) in needs.iter() {
            for node in others.iter().take(most) {
                questions.add(node, &piece.storage);
            }
        }
        inventory.ask(questions).await;
        needs.retain(|(_, piece, others)| !is_met(inventory, piece, others));
    }
    // A missing volume is created empty, so it counts even if a host has not answered. A missing path or
    // image only makes the drain fail.
    needs.retain(|(_, piece, others)| {
        let is_absent = |node: &&str| inventory.has(node, &piece.storage) == Some(false);
        matches!(piece.storage, Storage::Volume(_))
            || !others.is_empty() && others.iter().all(is_absent)
    });
    let images = needs
        .iter()
        .filter_map(|(_, piece, _)| match &piece.storage {
            Storage::Image(name) => Some(name.clone()),
            _ => None,
        });
    let served = served_images(hosts, images.collect()).await;
    needs.retain(|(_, piece, _)| !served.contains(&piece.storage));
}

fn is_met(inventory: &Inventory<'_>, piece: &Piece, others: &[&str]) -> bool {
    if piece.is_shared_by_host {
        // A node without the volume would create a local one.
        let is_shared = |node: &&str| {
            let volume = inventory.volume(node, piece.storage.name());
            volume.is_some_and(|volume| volume.is_shared)
        };
        return others.iter().all(is_shared);
    }
    let mut others = others.iter();
    others.any(|node| inventory.has(node, &piece.storage) == Some(true))
}

/// Returns those of the images that a registry serves to the leader without a login.
async fn served_images(hosts: &Hosts, images: BTreeSet<String>) -> BTreeSet<Storage> {
    let Some(Ok(leader)) = hosts.cluster.leader.map(|id| hosts.run.manager(id)) else {
        return BTreeSet::new();
    };
    let ask = async |image: String| {
        let request = edit::curl("ask the registry for an image", Effect::Read)
            .args(["--max-time", &REGISTRY_TIMEOUT.as_secs().to_string()])
            .args(["-o", "/dev/null", "-w", "%{http_code}"])
            .arg(format!("http://localhost/distribution/{image}/json"));
        let answer = leader.run(request).await.ok()?;
        (answer.stdout_text() == "200").then_some(Storage::Image(image))
    };
    let answers = join_all(images.into_iter().map(ask)).await;
    answers.into_iter().flatten().collect()
}
