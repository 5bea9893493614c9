//! Pins the services of a forced swarm.
//!
//! Its leader replaces the tasks of every node that stays silent for 30 s, and workers can take longer
//! to find it. A pin to a node that remains is in that node's record, and is removed like the pin of a
//! turn. A pin to a lost node stays until the operator releases it.

use std::collections::{BTreeMap, BTreeSet};

use phase::{Context, Failure, HostId};

use super::pins::Pinned;
use super::saved::SavedService;
use super::survey;
use super::tie::{Protection, Storage, Tie};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::records;
use crate::workloads::edit::{self, Outcome, StoredService};
use crate::workloads::ids::NodeId;
use crate::workloads::read::mounts::{MountTable, PathKind, Paths};
use crate::workloads::read::services::{self, Detail, Services, Specifications};
use crate::workloads::service_spec::{LABEL_PIN, pin_constraint};
use crate::workloads::text::list;

/// Stands for the node of a service whose host has not joined yet. No node has this id.
const NO_NODE: &str = "unfinished-restore";

/// How far the recovery of a swarm has got.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Moment {
    JustForced,
    /// An earlier run has forced the swarm, and this one restarts its manager.
    BeforeRestart,
    /// Only the nodes of the lost managers are left to remove.
    Later,
}

/// Pins each service of a recovered swarm to the node that has its data. Returns a list of those that
/// start elsewhere, or have done so, although their data is on a lost manager.
pub(crate) async fn keep_at_home(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    leader: HostId,
    moment: Moment,
) -> Result<Option<String>, Failure> {
    let nodes = &hosts.cluster.nodes;
    let found = survey::take(cx, hosts, leader, nodes.clone()).await?;
    let lost = |node: &str| nodes.get(node).filter(|it| it.is_expelled());
    let mut pins = BTreeMap::new();
    let mut strays = BTreeSet::new();
    for service in found.workloads.values() {
        let Some(tie) = survey::tie(&cx.run, service) else {
            continue;
        };
        let homes = survey::homes(service);
        let mut former: Vec<&str> = homes.iter().copied().collect();
        if moment != Moment::JustForced && service.desired == 1 {
            // A lost node never reports the end of its task.
            let running = found.running_on.get(&service.id).into_iter().flatten();
            former.extend(running.map(String::as_str));
        }
        let lost_home = former.into_iter().find(|node| lost(node).is_some());
        if lost_home.is_some() && is_shared(cx, leader, &tie).await {
            continue;
        }
        let home = homes.first().copied().filter(|_| homes.len() == 1);
        match (home, lost_home) {
            (Some(home), Some(node)) if home == node => pins.insert(&service.id, (service, home)),
            (Some(home), None)
                if moment != Moment::Later && tie.protection != Protection::Unneeded =>
            {
                pins.insert(&service.id, (service, home))
            }
            (_, Some(node)) => {
                strays.insert((&service.name, node));
                None
            }
            (_, None) => None,
        };
    }
    for (service, home) in pins.into_values() {
        let names = (&service.id, service.name.as_str());
        if lost(home).is_none() {
            place(cx, hosts, &found, names, home).await?;
        } else if !move_pin(cx, leader, names, Some(home)).await? {
            strays.insert((&service.name, home));
        }
    }
    let describe = |(name, node): (&String, &str)| format!("{name} (on {})", nodes[node].hostname);
    Ok((!strays.is_empty()).then(|| list(strays.into_iter().map(describe), ", ")))
}

/// Returns whether all storage of a service is on network file systems, as the surviving manager sees
/// it. A lost host cannot say so.
async fn is_shared(cx: &Context<ClusterDomain>, leader: HostId, tie: &Tie) -> bool {
    let path = |storage: &Storage| match storage {
        Storage::Path(path) if path.starts_with('/') => Some(path.clone()),
        Storage::Path(_) | Storage::Volume(_) => None,
    };
    let Some(paths) = tie.storage.iter().map(path).collect::<Option<Paths>>() else {
        return false;
    };
    let table = MountTable::read(&cx.run, leader, &paths).await;
    table.is_ok_and(|table| table.kinds().all(|kind| kind == Some(PathKind::Other)))
}

/// Moves the pins of a former manager to the node with which its host has joined again. Returns
/// whether there were any.
pub(crate) async fn follow(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    host: HostId,
    old: &str,
) -> Result<bool, Failure> {
    let Some((leader, new)) = hosts.cluster.leader.zip(hosts[host].facts.node_id()) else {
        return Ok(false);
    };
    let found = read(cx, leader).await?;
    let mut has_pins = false;
    for service in found.workloads.values() {
        if service.spec.iter().any(|spec| spec.pin() == Some(old)) {
            place(cx, hosts, &found, (&service.id, &service.name), new).await?;
            has_pins = true;
        }
    }
    Ok(has_pins)
}

/// Keeps the services of a restored swarm from starting. One whose worker has survived keeps running.
pub(crate) async fn hold_back(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    facts: &Facts,
    saved: &[SavedService],
) -> Result<(), Failure> {
    for service in saved.iter().filter(|it| it.can_pin) {
        let is_elsewhere = !service.node.is_empty() && facts.node_id() != Some(&service.node);
        let node = if is_elsewhere { &service.node } else { NO_NODE };
        move_pin(cx, manager, (&service.id, &service.name), Some(node)).await?;
    }
    Ok(())
}

/// Lets the services of a restored swarm start: each on a node, or anywhere.
pub(crate) async fn start(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    leader: HostId,
    places: &[(&SavedService, Option<&str>)],
) -> Result<(), Failure> {
    let found = read(cx, leader).await?;
    for (service, node) in places {
        let names = (&service.id, service.name.as_str());
        if let Some(node) = node {
            place(cx, hosts, &found, names, node).await?;
        } else {
            move_pin(cx, leader, names, None).await?;
        }
    }
    Ok(())
}

/// Warns of the services that wait for a node which has left the swarm.
pub(crate) async fn warn_of_waiting(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    leader: HostId,
) -> Result<(), Failure> {
    for service in read(cx, leader).await?.workloads.values() {
        let pin = service.spec.as_ref().and_then(|spec| spec.pin());
        let Some(node) = pin.filter(|it| !hosts.cluster.nodes.contains_key(*it)) else {
            continue;
        };
        let name = &service.name;
        let message =
            format!("the service `{name}` stays down, because its data is on a lost host");
        let hint = format!(
            "put its data on a host, and run `{} --constraint-add node.hostname==HOST` on a \
             manager. Without the last flag, it starts on any node",
            release_command(name, node)
        );
        cx.warn_of(CheckId::LocalVolume.as_str(), None, message, Some(&hint));
    }
    Ok(())
}

/// Returns the command that removes the pin of a service.
pub(crate) fn release_command(service: &str, node: &str) -> String {
    let constraint = pin_constraint(node);
    let edits = ["--constraint-rm", &constraint, "--label-rm", LABEL_PIN];
    let words = ["docker", "service", "update"].into_iter().chain(edits);
    rig::shell::show(words.chain([service]))
}

/// Pins a service to a node of the swarm, until a replica is ready there.
async fn place(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    found: &Services,
    names: (&String, &str),
    node: &str,
) -> Result<(), Failure> {
    let leader = hosts.cluster.leader;
    let leader = leader.ok_or_else(|| Failure::new("the swarm has no leader"))?;
    let id = NodeId::new(node);
    let mut record: Pinned = records::load(hosts, id.as_ref())?;
    let elsewhere = found.tasks_elsewhere(names.0, node);
    let elsewhere = elsewhere.map(|(task, _)| task.clone()).collect();
    record.0.entry(names.0.clone()).or_insert(elsewhere);
    records::save(cx, leader, hosts, id.as_ref(), &record).await?;
    // If the pin is refused, the record still makes the run notice a task on another node.
    move_pin(cx, leader, names, Some(node)).await.map(drop)
}

/// Returns `false` if the service must not be edited.
async fn move_pin(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    names: (&String, &str),
    node: Option<&str>,
) -> Result<bool, Failure> {
    let edit = |service: &mut StoredService| service.move_pin(node);
    let outcome = edit::apply(cx, manager, &cx.run.manager(manager)?, names, &edit).await?;
    Ok(!matches!(outcome, Outcome::Refused(_)))
}

async fn read(cx: &Context<ClusterDomain>, leader: HostId) -> Result<Services, Failure> {
    let mut found = services::read(cx, leader, Detail::Specs).await?;
    found.specify(&mut Specifications::new());
    Ok(found)
}
