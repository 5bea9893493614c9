//! Keeps a service from starting empty if a deployment removes its pin.
//!
//! A *blocker* is a volume with the name of the service's volume, on a node that lacks it. It cannot be
//! mounted, so the task fails there.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use phase::{Context, Failure};
use rig::{Command, Effect};
use serde::{Deserialize, Serialize};

use super::record::{Pinned, Scene};
use crate::check_id::CheckId;
use crate::data::inventory::{self, Inventory, LABEL_BLOCKER};
use crate::data::storage::{Class, Storage};
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::records::Record;
use crate::workloads::ids::NodeId;
use crate::workloads::model::Workload;
use crate::workloads::pin::BLOCKER_PATH;
use crate::workloads::read::PARALLEL_READS;
use crate::workloads::service_spec::SHORT_ID;
use crate::workloads::wait::state::State;

const CREATE: &str = include_str!("create_blockers.sh");
const REMOVE: &str = include_str!("remove_blockers.sh");

/// The blockers that may exist for the services of a node.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Blockers {
    /// The names of the volumes, by the id of their service.
    volumes: BTreeMap<String, BTreeSet<String>>,
    /// The short ids of the nodes that may have them.
    nodes: BTreeSet<String>,
}

/// The names of volumes, by the id of a node.
type Names = BTreeMap<String, BTreeSet<String>>;

/// The blockers that do not exist yet, by the id of their node and that of the node with the data.
#[derive(Default)]
struct Owed(tokio::sync::Mutex<BTreeMap<String, Names>>);

impl Record for Blockers {
    const LABEL: &'static str = "com.mirantis.launchpad.blockers";

    fn is_empty(&self) -> bool {
        self.volumes.is_empty() || self.nodes.is_empty()
    }
}

/// Creates the blockers of these services. A node that gets none only lacks this protection.
pub(super) async fn create(scene: Scene<'_>, services: &[&Workload]) -> Result<(), Failure> {
    let inventory = Inventory::new(scene.hosts);
    let specs = scene.cx.run.cache::<State>().observer.specifications();
    // A blocker would also stop a service that may move, and has a volume of the same name.
    let free = specs.values().filter(|spec| !spec.storage.is_local);
    let free: BTreeSet<&String> = free
        .flat_map(|it| it.mounts())
        .map(|it| &it.source)
        .collect();
    let mut record: Blockers = scene.load()?;
    let mut all = Names::new();
    for service in services {
        let own = inventory::places(service, Some(scene.node));
        for (node, mut names) in names_of(&inventory, service) {
            for place in own.iter().filter(|(id, _)| *id == node) {
                for piece in inventory.pieces_at(service, place) {
                    names.remove(piece.storage.name());
                }
            }
            names.retain(|name| !free.contains(name));
            if !names.is_empty() {
                let volumes = record.volumes.entry(service.id.clone()).or_default();
                volumes.extend(names.iter().cloned());
                record.nodes.insert(short(&node).to_owned());
                all.entry(node).or_default().extend(names);
            }
        }
    }
    scene.save(&record).await?;
    let owed = scene.cx.run.cache::<Owed>();
    let mut debts = owed.0.lock().await;
    for (node, names) in &all {
        let own = debts.entry(node.clone()).or_default();
        own.insert(scene.node.to_owned(), names.clone());
    }
    drop(debts);
    let failed = run_on_each(&inventory, &creation(&inventory, scene.node), all).await;
    for (node, debts) in owed.0.lock().await.iter_mut() {
        if !failed.contains_key(node) {
            debts.remove(scene.node);
        }
    }
    let state = scene.cx.run.cache::<State>();
    for (node, failure) in failed {
        // Its own turn may be restarting it, and then catches up.
        if !state.ledger().is_away(&NodeId::new(&node)) {
            warn_of_missing(scene.cx, scene.name(&node), &failure);
        }
    }
    Ok(())
}

/// Creates the blockers that a node has missed during its own turn.
pub(super) async fn catch_up(cx: &Context<ClusterDomain>, hosts: &Hosts, node: &str) {
    let owed = cx.run.cache::<Owed>();
    // Meanwhile, their owner must not remove them.
    let mut debts = owed.0.lock().await;
    for (owner, names) in debts.remove(node).unwrap_or_default() {
        let inventory = Inventory::new(hosts);
        let own = [(node.to_owned(), names)].into();
        let failed = run_on_each(&inventory, &creation(&inventory, &owner), own).await;
        for failure in failed.values() {
            warn_of_missing(cx, inventory.hostname(node), failure);
        }
    }
}

fn warn_of_missing(cx: &Context<ClusterDomain>, hostname: &str, failure: &Failure) {
    let message = format!(
        "a deployment during this maintenance could start services on {hostname} without their \
         data: {failure}"
    );
    let hint = "do not deploy until the run has ended";
    cx.warn_of(CheckId::LocalVolume.as_str(), None, message, Some(hint));
}

/// Removes the blockers of the services that are not in `kept`. Returns the host names of the nodes that
/// may still have some; the record stays for them.
pub(super) async fn remove(scene: Scene<'_>, kept: &Pinned) -> Result<Vec<String>, Failure> {
    let owed = scene.cx.run.cache::<Owed>();
    for debts in owed.0.lock().await.values_mut() {
        debts.remove(scene.node);
    }
    let mut record: Blockers = scene.load()?;
    let volumes = record.volumes.clone().into_iter();
    let (staying, going): (Names, Names) = volumes.partition(|(id, _)| kept.0.contains_key(id));
    let mut names: BTreeSet<String> = going.into_values().flatten().collect();
    names.retain(|name| staying.values().all(|other| !other.contains(name)));
    let inventory = Inventory::new(scene.hosts);
    let nodes = scene.hosts.cluster.nodes.keys();
    let nodes = nodes.filter(|id| !names.is_empty() && record.nodes.contains(short(id)));
    let (mut left, reachable): (Vec<&String>, _) =
        nodes.partition(|id| inventory.site(id).is_none());
    let all = reachable.into_iter().map(|id| (id.clone(), names.clone()));
    let command = removal(format!("{LABEL_BLOCKER}={}", scene.node));
    let failed = run_on_each(&inventory, &command, all.collect()).await;
    left.extend(failed.keys());
    if left.is_empty() {
        record.volumes = staying;
    } else if staying.is_empty() {
        record.nodes = left.iter().map(|id| short(id).to_owned()).collect();
    }
    scene.save(&record).await?;
    Ok(left.iter().map(|id| scene.name(id).to_owned()).collect())
}

/// Removes the blockers of a service from one node, or from all. Their record may have gone with its node.
pub(crate) async fn sweep(
    inventory: &Inventory<'_>,
    service: &Workload,
    only: Option<&str>,
) -> Result<(), Failure> {
    let mut all = names_of(inventory, service);
    all.retain(|node, _| only.is_none_or(|only| only == node));
    let command = removal(LABEL_BLOCKER.to_owned());
    let failed = run_on_each(inventory, &command, all).await;
    failed.into_values().next().map_or(Ok(()), Err)
}

/// Returns the volumes that any replica of a service would mount on each node that it may run on.
pub(super) fn names_of(inventory: &Inventory<'_>, service: &Workload) -> Names {
    let Some(spec) = &service.spec else {
        return Names::new();
    };
    let slots = service.slots.keys();
    let slots = slots.filter_map(|name| name.rsplit('.').next());
    let slots: BTreeSet<&str> = slots.chain(["1"]).collect();
    let mut all = Names::new();
    for (id, node) in inventory.nodes {
        if !spec.permits(id, node) || !inventory.site(id).is_some_and(|it| it.runs_scripts) {
            continue;
        }
        let places = slots.iter().map(|slot| (id.clone(), (*slot).to_owned()));
        for piece in places.flat_map(|place| inventory.pieces_at(service, &place)) {
            if let Storage::Volume(name) = &piece.storage
                && matches!(piece.class, Class::Data | Class::Input)
                && !piece.storage.is_unresolved()
            {
                all.entry(id.clone()).or_default().insert(name.clone());
            }
        }
    }
    all
}

/// `owner` is the id of the node with the data.
fn creation(inventory: &Inventory<'_>, owner: &str) -> Command {
    Command::script(CREATE, Effect::Change)
        .arg(format!("{LABEL_BLOCKER}={owner}"))
        .arg(format!("{BLOCKER_PATH}{}", inventory.hostname(owner)))
        .title("create blockers")
}

fn removal(label: String) -> Command {
    Command::script(REMOVE, Effect::Change)
        .arg(label)
        .title("remove blockers")
}

/// Runs a command with the names of each node as further arguments. Returns the failures.
async fn run_on_each(
    inventory: &Inventory<'_>,
    command: &Command,
    all: Names,
) -> BTreeMap<String, Failure> {
    let run = |(node, names): (String, BTreeSet<String>)| async move {
        let host = inventory.site(&node)?.host;
        let command = command.clone().args(names);
        let command = command.timeout(Duration::from_secs(60)).docker();
        let result = async {
            let output = inventory.run.host(host)?.run(command).await;
            output.map_err(|error| explain("cannot change the blockers", &error))
        };
        let failure = result.await.err()?;
        Some((node, failure.on_host(inventory.run.name(host))))
    };
    let runs: Vec<_> = all.into_iter().map(run).collect();
    let results: Vec<_> = stream::iter(runs).buffered(PARALLEL_READS).collect().await;
    results.into_iter().flatten().collect()
}

fn short(node: &str) -> &str {
    node.get(..SHORT_ID).unwrap_or(node)
}
