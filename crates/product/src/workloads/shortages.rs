//! Finds what `status` reports about workloads, with one query.

use std::collections::BTreeSet;

use phase::Failure;
use rig::Host;
use tokio::time::Instant;

use crate::facts::{Availability, LABEL_DOWNTIME, Node, NodeState};
use crate::run::{Hosts, Run};
use crate::workloads::decide::findings::{Evidence, Findings};
use crate::workloads::decide::ledger::Ledger;
use crate::workloads::decide::record::Entry;
use crate::workloads::decide::shortfall;
use crate::workloads::decide::verdict::{Seen, Verdict};
use crate::workloads::ids::{EntryId, NodeId};
use crate::workloads::model::{Kind, Presence, Slot, Source, Workload};
use crate::workloads::outages::{self, Excuses, Outage};
use crate::workloads::read::services::{self, Detail, Services, Specifications};
use crate::workloads::service_spec::{Nodes, ServiceSpec};
use crate::workloads::wait::state::name_hosts;

pub(crate) struct Shortages {
    pub(crate) lacking: Vec<Lacking>,
    pub(crate) unfinished: Vec<Unfinished>,
    /// Describes the other services that are in doubt.
    pub(crate) unproven: Option<Failure>,
    pub(crate) pinned: Vec<Pinned>,
}

/// A service that launchpad has pinned.
pub(crate) struct Pinned {
    pub(crate) service: Workload,
    /// The id of its node.
    pub(crate) node: String,
}

/// A service that lacks tasks, or the rest of an update.
pub(crate) struct Lacking {
    pub(crate) name: String,
    pub(crate) running: usize,
    pub(crate) wanted: usize,
    /// `None` if it has all its replicas.
    pub(crate) outage: Option<Outage>,
    /// Whether its update or rollback is paused.
    pub(crate) is_paused: bool,
}

/// A node with an open record.
pub(crate) struct Unfinished {
    pub(crate) node: String,
    /// The workloads that may still be down.
    pub(crate) workloads: Vec<String>,
    /// Describes those that are known to be down.
    pub(crate) down: Option<Failure>,
}

/// An observation without pods and containers.
struct OnlyServices<'a> {
    run: &'a Run,
    found: &'a Services,
    unread: Failure,
}

/// The answers of one manager.
pub(crate) struct Listing {
    nodes: Nodes,
    pub(crate) services: Services,
}

/// What the services need of the swarm's network.
#[derive(Debug, Default)]
pub(crate) struct NetworkUse {
    /// The ids of the networks of the operator's services.
    pub(crate) networks: BTreeSet<String>,
    /// Whether a service publishes a port through the routing mesh.
    pub(crate) has_mesh: bool,
    /// Whether such a service has a running task on a node that is not down.
    pub(crate) mesh_runs: bool,
}

impl Listing {
    pub(crate) fn network_use(&self) -> NetworkUse {
        let mut used = NetworkUse::default();
        for service in self.services.workloads.values() {
            let Some(spec) = &service.spec else { continue };
            if !service.is_vendor {
                used.networks.extend(spec.networks().map(str::to_owned));
            }
            if spec.uses_mesh() {
                used.has_mesh = true;
                used.mesh_runs |= running(service, &self.services, &self.nodes) > 0;
            }
        }
        used
    }
}

/// Asks the leader for [`NetworkUse::mesh_runs`]. Returns `None` if it does not answer.
pub(crate) async fn mesh_runs(hosts: &Hosts) -> Option<bool> {
    let leader = hosts.run.host(hosts.cluster.leader?).ok()?;
    let listing = read(leader, &hosts.cluster.nodes).await.ok()?;
    Some(listing.network_use().mesh_runs)
}

pub(crate) async fn read(manager: &Host, nodes: &Nodes) -> Result<Listing, Failure> {
    let needs_tasks = |node: &Node| is_down(node) || node.labels.contains_key(LABEL_DOWNTIME);
    let detail = if nodes.values().any(needs_tasks) {
        Detail::Specs
    } else {
        Detail::Incomplete
    };
    let mut services = services::query(manager, detail).await?;
    services.specify(&mut Specifications::new());
    Ok(Listing {
        nodes: nodes.clone(),
        services,
    })
}

pub(crate) fn judge(listing: Listing, hosts: &Hosts) -> Shortages {
    let run = &*hosts.run;
    let nodes = &listing.nodes;
    let mut found = listing.services;
    let mut ledger = Ledger::default();
    ledger.set_timeout(run.drain_timeout());
    ledger.load(nodes);
    name_hosts(&mut ledger, hosts);
    ledger.drop_needless_doubts(&found.workloads, run);
    let open = ledger.select(|_, _, _| true);
    let counts = |service: &Workload| {
        let running = match outages::only_crashes(service, &found) {
            true => 0,
            false => running(service, &found, nodes),
        };
        (running, wanted(service, &ledger, nodes))
    };
    let counts: Vec<_> = found.workloads.values().map(counts).collect();
    ledger.observe(&mut found.workloads, None, Instant::now());
    let evidence = OnlyServices {
        run,
        found: &found,
        unread: Failure::new("it was not read"),
    };
    let findings = ledger.judge(&open, &evidence, Instant::now());
    let unfinished = unfinished(&ledger, &findings, nodes);
    let recorded = unfinished.iter().flat_map(|node| &node.workloads);
    let excuses = Excuses::new(hosts, &found, recorded.map(String::as_str));
    let lacking = |(service, (running, wanted)): (&Workload, (usize, usize))| {
        let is_paused = service.spec.as_deref().is_some_and(ServiceSpec::is_paused);
        (running < wanted || is_paused).then(|| Lacking {
            name: service.name.clone(),
            running,
            wanted,
            outage: (running < wanted).then(|| excuses.judge(service, running, wanted)),
            is_paused,
        })
    };
    let lacking = found
        .workloads
        .values()
        .zip(counts)
        .filter_map(lacking)
        .collect();
    let unproven: Vec<_> = ledger
        .describe_unproven(&found.workloads)
        .into_iter()
        .map(|(_, service)| service)
        .filter(|service| {
            unfinished
                .iter()
                .all(|node| !node.workloads.contains(&service.name))
        })
        .collect();
    let pinned = found.workloads.values().filter_map(|service| {
        Some(Pinned {
            service: service.clone(),
            node: service.spec.as_ref()?.pin()?.to_owned(),
        })
    });
    Shortages {
        pinned: pinned.collect(),
        lacking,
        unfinished,
        unproven: (!unproven.is_empty()).then(|| shortfall::untested(&unproven)),
    }
}

fn is_down(node: &Node) -> bool {
    node.state == NodeState::Down
}

/// Returns how many tasks of a service run. A node that is down cannot report the end of its tasks,
/// so `docker service ls` keeps counting them, for up to a day.
fn running(service: &Workload, found: &Services, nodes: &Nodes) -> usize {
    match found.running_on.get(&service.id) {
        Some(places) => {
            let is_up = |id: &&String| !nodes.get(*id).is_some_and(is_down);
            places.iter().filter(is_up).count()
        }
        None => found.running[&service.id],
    }
}

/// Returns how many tasks of a service should run.
fn wanted(service: &Workload, ledger: &Ledger, nodes: &Nodes) -> usize {
    let baseline = ledger.baseline(service, None);
    let is_finished =
        |slot: &&Slot| slot.ready.is_none() && baseline.has_finished(slot, ledger.stopped_tasks());
    let (finished, others): (Vec<&Slot>, Vec<&Slot>) =
        service.slots.values().partition(is_finished);
    match service.kind {
        Kind::Job => 0,
        // The swarm does not count the tasks of a global service that it does not replace.
        Kind::Global => {
            let limited = service
                .spec
                .iter()
                .filter(|one| one.restart_limits().is_some());
            let eligible = BTreeSet::from_iter(limited.flat_map(|one| one.eligible(nodes)));
            let is_due = |slot: &&Slot| {
                slot.attempt.is_some()
                    || eligible.contains(&slot.node)
                        && nodes[&slot.node].availability == Availability::Active
            };
            others.into_iter().filter(is_due).count()
        }
        _ => service.desired.saturating_sub(finished.len()),
    }
}

fn unfinished(ledger: &Ledger, findings: &Findings, nodes: &Nodes) -> Vec<Unfinished> {
    let mut all = Vec::new();
    for (id, listed) in nodes {
        let node = &NodeId::new(id);
        let open = findings
            .iter()
            .filter(|((own, _), one)| own == node && one.is_bad)
            .map(|(_, one)| one);
        let mut workloads = Vec::from_iter(open.clone().map(|one| one.shortfall.name.clone()));
        workloads.sort();
        if ledger.record_of(node).is_some_and(|one| one.is_partial) {
            workloads.push("any that lack replicas".to_owned());
        }
        let down = open.filter(|one| one.verdict.is_final() || one.verdict == Verdict::Failing);
        let down = Vec::from_iter(down.map(|one| one.shortfall.clone()));
        if !workloads.is_empty() {
            let down = (!down.is_empty()).then(|| shortfall::failure("workloads are down", &down));
            all.push(Unfinished {
                node: listed.hostname.clone(),
                workloads,
                down,
            });
        }
    }
    all
}

impl Evidence for OnlyServices<'_> {
    fn seen(&self, (_, key): &EntryId, entry: &Entry) -> Seen<'_> {
        match entry.kind.source() {
            Source::Swarm => Ok(self.found.workloads.get(key)),
            Source::Kubernetes | Source::Engine => Err(&self.unread),
        }
    }

    fn presence(&self, node: &NodeId) -> Presence {
        self.found.presence(node)
    }

    fn is_ignored(&self, workload: &Workload) -> bool {
        workload.is_ignored(self.run)
    }
}
