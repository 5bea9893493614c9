//! Records homes, passes them on to hosts that have joined again, and fails a run for a service that is
//! away from its home.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use phase::phases::Severity;
use phase::{Context, Disruption, Failure, Finding, HostId, PlanReport};
use tokio::sync::OnceCell;

use super::homes::{Entry, Home, Homes};
use super::inventory::Inventory;
use super::pins::blockers;
use super::storage::Storage;
use super::whereabouts::{self, Report, State};
use super::{holds, older, survey};
use crate::check_id::CheckId;
use crate::facts::Node;
use crate::run::{ClusterDomain, Hosts, Job, lock};
use crate::workloads::model::Workload;
use crate::workloads::read::services::{self, Detail, Services, Specifications};
use crate::workloads::wait::state::warn_unknown;

#[derive(Default)]
struct Duties {
    recorded: OnceCell<()>,
    /// Whether the run must end with a check of the homes.
    checks: AtomicBool,
}

/// Records the missing homes, once in each run. A failure must not prevent a backup or a repair, and the
/// next run tries again.
pub(crate) async fn record(cx: &Context<ClusterDomain>, hosts: &Hosts, manager: HostId) {
    let duties = cx.run.cache::<Duties>();
    let record = || async {
        if let Err(failure) = Box::pin(update(cx, hosts, manager)).await {
            let message = format!("cannot record where the data of services is: {failure}");
            let hint = failure.hint.as_deref();
            cx.warn_of(CheckId::LocalVolume.as_str(), None, message, hint);
        }
    };
    duties.recorded.get_or_init(record).await;
}

/// Like [`record`], and makes [`conclude`] check the homes.
pub(crate) async fn record_and_check(cx: &Context<ClusterDomain>, hosts: &Hosts, manager: HostId) {
    // Without a survey, the run has already warned that it cannot read the services.
    if survey::report(&cx.run).is_some() {
        cx.run.cache::<Duties>().checks.store(true, Relaxed);
        record(cx, hosts, manager).await;
    }
}

async fn update(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    manager: HostId,
) -> Result<(), Failure> {
    if survey::report(&cx.run).is_none() {
        survey::take(cx, hosts, manager, hosts.cluster.nodes.clone()).await?;
    }
    let report = survey::report(&cx.run).unwrap_or_default();
    let mut homes = Homes::of(hosts)?;
    for name in &report.ended {
        homes.remove(name);
    }
    for service in report.services {
        if let Some(entry) = service.entry {
            homes.set(&service.service, entry);
        }
    }
    homes.save(cx, manager, hosts).await
}

/// Returns whether [`pass_on`] needs a newer list of the nodes, because a host has joined.
pub(crate) fn needs_fresh_nodes(hosts: &Hosts) -> bool {
    let mut members = hosts.facts().filter_map(|(_, facts)| facts.node_id());
    matches!(hosts.run.inputs.job, Job::Apply(_))
        && Homes::exist(hosts)
        && members.any(|node| !hosts.cluster.nodes.contains_key(node))
}

/// Gives new managers the register, and the new node of a host the homes of its old one. If there are none,
/// this sends no query.
pub(crate) async fn pass_on(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let changes_nodes = matches!(cx.run.inputs.job, Job::Apply(_)) || cx.run.repairs_disaster();
    let is_due = changes_nodes && Homes::exist(hosts) && lock::holder(hosts).is_none();
    // `status` reports labels that cannot be read.
    let (true, Some(leader), Ok(mut homes)) = (is_due, hosts.cluster.leader, Homes::of(hosts))
    else {
        return Ok(());
    };
    let heir = |(name, entry): (&String, &Entry)| {
        Some((name.clone(), heir(hosts, homes.get(hosts, name), entry)?))
    };
    let mut heirs: Vec<(String, Entry)> = homes.entries().iter().filter_map(heir).collect();
    if heirs.is_empty() {
        return homes.save(cx, leader, hosts).await;
    }
    let mut found = services::read(cx, leader, Detail::Specs).await?;
    found.specify(&mut Specifications::new());
    let service = |name: &str| found.workloads.values().find(|it| it.name == name);
    let mut inventory = Inventory::new(hosts);
    for (name, entry) in &mut heirs {
        if let Some(service) = service(name) {
            let place = (entry.node.clone(), "1".to_owned());
            inventory.examine(&[(service, vec![place.clone()])]).await;
            *entry = whereabouts::entry(&inventory, service, &place);
        }
    }
    whereabouts::ask_for(&mut inventory, heirs.iter().map(|(_, entry)| entry)).await;
    let mut inherited = Vec::new();
    for (name, entry) in heirs {
        if has_kept_data(hosts, &inventory, &found, service(&name), &entry).await {
            let message = format!("{} is the home of the service `{name}` again", entry.host);
            cx.progress(leader, message);
            inherited.extend(service(&name).map(|service| (service, entry.node.clone())));
            homes.set(&name, entry);
        }
    }
    homes.save(cx, leader, hosts).await?;
    for (service, node) in inherited {
        if service.spec.iter().any(|spec| spec.pin().is_some()) {
            blockers::sweep(&inventory, service, None).await?;
            holds::place(cx, hosts, &found, (&service.id, &service.name), &node).await?;
        }
    }
    Ok(())
}

/// Returns the entry for the new node of the host of a home.
fn heir(hosts: &Hosts, home: Home, entry: &Entry) -> Option<Entry> {
    let nodes = &hosts.cluster.nodes;
    let old = match home {
        Home::Lost(_) => None,
        Home::Node(id) => Some(
            nodes
                .get(&id)
                .filter(|it| id == entry.node && it.is_down())?,
        ),
        Home::None | Home::InDoubt(_) => return None,
    };
    let mut new = nodes.iter().filter(|(_, node)| !node.is_down());
    let (id, _) = new.find(|(_, node)| {
        node.hostname == entry.host && old.is_none_or(|old| old.created_at < node.created_at)
    })?;
    Some(Entry {
        node: id.clone(),
        ..entry.clone()
    })
}

/// Returns whether the host of a new node still has the storage that it had. A reinstalled host has the same
/// name, and a task may already have created an empty volume there.
async fn has_kept_data(
    hosts: &Hosts,
    inventory: &Inventory<'_>,
    found: &Services,
    service: Option<&Workload>,
    entry: &Entry,
) -> bool {
    let tasks = service
        .iter()
        .flat_map(|it| found.tasks_elsewhere(&it.id, ""));
    let used: BTreeSet<&String> = tasks.map(|(_, node)| node).collect();
    for storage in entry.storage.iter().map(|name| Storage::named(name)) {
        let is_old = match &storage {
            _ if inventory.has(&entry.node, &storage) != Some(true) => false,
            Storage::Path(path) if !used.contains(&entry.node) => {
                older::has_files(inventory, &entry.node, path).await
            }
            _ => whereabouts::predates_node(hosts, inventory, &entry.node, &storage) == Some(true),
        };
        if !is_old {
            return false;
        }
    }
    true
}

/// Names the homes on the dead nodes that a plan removes. Their services have no task there to show it.
pub(crate) fn warn_of_dead_homes(cx: &Context<ClusterDomain>, hosts: &Hosts, plan: &PlanReport) {
    let Ok(homes) = Homes::of(hosts) else {
        return;
    };
    let removals = plan
        .steps
        .iter()
        .filter(|it| it.disruption == Disruption::Destroy);
    let removed: BTreeSet<&str> = removals.filter_map(|step| step.node()).collect();
    for (name, Entry { node, host, .. }) in homes.entries() {
        let is_down = hosts.cluster.nodes.get(node).is_some_and(Node::is_down);
        if is_down && removed.contains(node.as_str()) {
            let message = format!("the removed node {host} has the data of the service `{name}`");
            let command = whereabouts::move_command(hosts, name, None);
            let hint = format!("put the data on another host, and run `{command}`");
            cx.warn_of(CheckId::LocalVolume.as_str(), None, message, Some(&hint));
        }
    }
}

/// Returns the errors about services that run without their data.
pub(crate) fn errors(report: &Report) -> impl Iterator<Item = &Finding> {
    let services = report.services.iter();
    let away = services.filter(|it| matches!(it.state, State::Away | State::InDoubt));
    let findings = away.flat_map(|service| &service.findings);
    findings.filter(|finding| finding.severity == Severity::Error)
}

/// Fails if a service runs away from its home. The run has done its work by now.
pub(crate) async fn conclude(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let is_due = cx.run.cache::<Duties>().checks.load(Relaxed)
        || matches!(cx.run.inputs.job, Job::Roll(_) | Job::Patch(_));
    let Some(leader) = hosts.cluster.leader.filter(|_| is_due) else {
        return Ok(());
    };
    let has_data = survey::report(&cx.run).map(|report| !report.services.is_empty());
    if has_data == Some(false) {
        return Ok(());
    }
    let mut found = match services::read(cx, leader, Detail::Incomplete).await {
        Ok(found) => found,
        Err(failure) if has_data.is_none() && !Homes::exist(hosts) => {
            warn_unknown(cx, None, "services", &failure);
            return Ok(());
        }
        Err(failure) => return cx.enforce(None, unknown(failure)),
    };
    found.specify(&mut Specifications::new());
    let report = Box::pin(whereabouts::of_suspects(hosts, &found)).await;
    let errors: Vec<&Finding> = errors(&report).collect();
    let Some((first, others)) = errors.split_first() else {
        let unknown = report.unknown.map(unknown);
        return unknown.map_or(Ok(()), |failure| cx.enforce(None, failure));
    };
    for other in others {
        cx.warn_of(other.id, None, &other.message, other.hint.as_deref());
    }
    let failure = Failure::new(&first.message).hint(first.hint.clone().unwrap_or_default());
    cx.enforce(None, CheckId::LocalVolume.failure(failure))
}

fn unknown(mut failure: Failure) -> Failure {
    let start = "it is unknown whether services run with their data: ";
    failure.message.insert_str(0, start);
    CheckId::LocalVolume.failure(failure)
}
