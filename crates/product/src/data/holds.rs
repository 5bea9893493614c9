//! Pins the services of a forced swarm.
//!
//! Its leader replaces the tasks of every node that stays silent for 30 s, and workers can take longer
//! to find it. A pin to a node that remains is in that node's record, and is removed like the pin of a
//! turn. A pin to a lost node stays until the operator releases it.

use std::collections::{BTreeMap, BTreeSet};

use phase::{Context, Failure, HostId};

use super::homes::{Entry, Homes};
use super::inventory::Inventory;
use super::pins::record::{self, Pinned};
use super::saved::SavedService;
use super::tie::Protection;
use super::{survey, whereabouts};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::records;
use crate::workloads::edit::{self, Outcome, StoredService};
use crate::workloads::model::Workload;
use crate::workloads::pin::{Hold, LABEL_PIN, LABEL_UNDO};
use crate::workloads::read::services::{self, Detail, Services, Specifications};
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
    for service in found.workloads.values().filter(|it| survey::is_movable(it)) {
        let Some(tie) = survey::tie(&cx.run, service) else {
            continue;
        };
        let homes = survey::nodes_of(service);
        let mut former: Vec<&str> = homes.iter().copied().collect();
        if moment != Moment::JustForced && service.desired == 1 {
            // A lost node never reports the end of its task.
            let running = found.running_on.get(&service.id).into_iter().flatten();
            former.extend(running.map(String::as_str));
        }
        let lost_home = former.into_iter().find(|node| lost(node).is_some());
        let home = homes.first().copied().filter(|_| homes.len() == 1);
        match (home, lost_home) {
            (Some(home), Some(node)) if home == node => pins.insert(&service.id, (service, home)),
            (Some(home), None)
                if moment != Moment::Later && tie.protection != Protection::Unneeded =>
            {
                pins.insert(&service.id, (service, home))
            }
            // The replicas of a lost node find no other one.
            (None, Some(_)) if tie.protection == Protection::Unneeded => None,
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

/// Moves the homes and pins of a former manager to the node with which its host has joined again.
/// Returns whether there were any pins.
pub(crate) async fn follow(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    host: HostId,
    old: &str,
) -> Result<bool, Failure> {
    let Some((leader, new)) = hosts.cluster.leader.zip(hosts[host].facts.node_id()) else {
        return Ok(false);
    };
    // `status` reports labels that cannot be read.
    if let Ok(mut homes) = Homes::of(hosts) {
        let mut own = homes.entries().clone();
        own.retain(|_, entry| entry.node == old);
        for (service, entry) in own {
            let node = new.to_owned();
            homes.set(&service, Entry { node, ..entry });
        }
        homes.save(cx, leader, hosts).await?;
    }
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

/// Lets the services of a restored swarm start: each on a node, which becomes its home, or anywhere.
pub(crate) async fn start(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    leader: HostId,
    places: &[(&SavedService, Option<&str>)],
) -> Result<(), Failure> {
    let found = read(cx, leader).await?;
    let inventory = Inventory::new(hosts);
    let mut homes = Homes::of(hosts)?;
    for (saved, node) in places {
        let mut all = found.workloads.values();
        let service = all.find(|it| it.id == saved.id && whereabouts::can_have_home(it));
        let entry = service.zip(*node).map(|(service, node)| {
            whereabouts::entry(&inventory, service, &(node.to_owned(), "1".to_owned()))
        });
        match entry.filter(|entry| !entry.storage.is_empty()) {
            Some(entry) => homes.set(&saved.name, entry),
            None => homes.remove(&saved.name),
        }
    }
    homes.save(cx, leader, hosts).await?;
    for (service, node) in places {
        let names = (&service.id, service.name.as_str());
        if let Some(node) = node {
            place(cx, hosts, &found, names, node).await?;
        } else {
            move_pin(cx, leader, names, None).await?;
            let manager = cx.run.manager(leader)?;
            for edit in [StoredService::restore_updates, StoredService::unlabel] {
                edit::apply(cx, leader, &manager, names, &edit).await?;
            }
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
        if pin.is_none_or(|node| hosts.cluster.nodes.contains_key(node)) {
            continue;
        }
        let name = &service.name;
        let message =
            format!("the service `{name}` stays down, because its data is on a lost host");
        let hint = format!(
            "put its data on a host, and run `{}`",
            release_command(hosts, service)
        );
        cx.warn_of(CheckId::LocalVolume.as_str(), None, message, Some(&hint));
    }
    Ok(())
}

/// Returns the command that lets a pinned service start on another node.
pub(crate) fn release_command(hosts: &Hosts, service: &Workload) -> String {
    if whereabouts::can_have_home(service) {
        return whereabouts::move_command(hosts, &service.name, None);
    }
    let mut words = ["docker", "service", "update"].map(str::to_owned).to_vec();
    if let Some(spec) = &service.spec {
        let undo = spec.undo().unwrap_or_default();
        words.extend(
            spec.pin_constraint()
                .map(|it| format!("--constraint-rm={it}")),
        );
        words.extend(
            undo.max_replicas
                .map(|it| format!("--replicas-max-per-node={it}")),
        );
        for (key, flag) in [
            ("Order", "order"),
            ("FailureAction", "failure-action"),
            ("Parallelism", "parallelism"),
        ] {
            let own = undo.update.get(key).filter(|own| !own.is_null());
            let own = own.map(|own| own.as_str().map_or_else(|| own.to_string(), str::to_owned));
            words.extend(own.map(|own| format!("--update-{flag}={own}")));
        }
    }
    words.extend([LABEL_PIN, LABEL_UNDO].map(|label| format!("--label-rm={label}")));
    words.push(service.name.clone());
    rig::shell::show(words.iter().map(String::as_str))
}

/// Pins a service to a node of the swarm, until a replica is ready there.
pub(super) async fn place(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    found: &Services,
    names: (&String, &str),
    node: &str,
) -> Result<(), Failure> {
    let leader = hosts.cluster.leader;
    let leader = leader.ok_or_else(|| Failure::new("the swarm has no leader"))?;
    let mut record: Pinned = records::load(hosts, node)?;
    record.add(found, names.0, &Hold::on(node));
    record::forget(cx, hosts, leader, names.0).await?;
    records::save(cx, leader, hosts, node, &record).await?;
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
