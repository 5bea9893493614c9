//! Continues the downtimes that earlier runs have not finished.
//!
//! For example, `web` has a replica on each of w1, w2 and w3. A run records "3 ready" on w1, restarts
//! it, and fails, because the replica does not return. The next run sees 2 ready. It waits for 3 before
//! it stops w2, and fails again. It may change w1 without waiting, because that can be the cure.

use std::collections::{BTreeMap, BTreeSet};

use phase::lock::STALE_AFTER;
use phase::{Context, Failure, HostId};

use super::census::Workload;
use super::observer::Sources;
use super::postcondition::Resumed;
use super::probation::Probation;
use super::record::{DowntimeRecord, Entry};
use super::services::{self, Detail};
use super::{Workloads, baseline, list, pods, postcondition, relapses, warn_unknown};
use crate::drain::Node;
use crate::facts::{Availability, LABEL_DOWNTIME, LABEL_DRAINED, NodeState};
use crate::kubernetes::Kubernetes;
use crate::run::{Hosts, MkeDomain};
use crate::swarm::node_changes::{Change, chosen_availability};

/// Reads the records from fresh facts. Sends no query unless one is damaged.
pub(super) async fn load(cx: &Context<MkeDomain>, hosts: &Hosts) {
    let (run, cluster, workloads) = (&cx.run, &hosts.cluster, cx.run.cache::<Workloads>());
    let running = hosts.facts().filter(|(_, facts)| facts.engine_runs());
    workloads.tracker().hosts = running
        .filter_map(|(host, facts)| Some((facts.node_id()?.to_owned(), host)))
        .collect();
    let Some(leader) = cluster.leader.filter(|_| run.protects_workloads()) else {
        return;
    };
    let (mut records, mut labels) = (BTreeMap::new(), BTreeMap::new());
    for (id, node) in &cluster.nodes {
        let Some(mut record) = DowntimeRecord::of(node) else {
            continue;
        };
        if record.is_partial {
            let node = Node::listed(leader, id, &node.hostname, hosts);
            if let Err(failure) = add_incomplete(cx, hosts, &node, &mut record).await {
                warn_unknown(cx, None, "workloads", &failure);
            }
        }
        let stays_away = node.state == NodeState::Down
            || node.labels.contains_key(LABEL_DRAINED) && !cluster.is_selected(id);
        record.workloads.retain(|_, entry| {
            let workload = entry.workload();
            // Such a replica cannot return before its node does.
            entry.is_inherited = !(stays_away && workload.is_per_node());
            !workload.is_ignored(run)
        });
        labels.insert(id.clone(), node.labels[LABEL_DOWNTIME].clone());
        records.insert(id.clone(), record);
    }
    workloads.tracker().inherit(records, labels);
}

/// Completes a truncated or damaged record with all workloads that lack replicas.
async fn add_incomplete(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    node: &Node,
    record: &mut DowntimeRecord,
) -> Result<(), Failure> {
    let mut census = services::read(cx, node.leader, Detail::Tasks).await?.census;
    let kubernetes = match Kubernetes::is_used(hosts) {
        true => Some(Kubernetes::connect_to_observe(cx, hosts).await?),
        false => None,
    };
    let (place, own) = pods::of_node(node, kubernetes.as_ref()).await?;
    census.extend(own);
    if let Some(kubernetes) = kubernetes {
        let all = kubernetes.pods_with(None, "").await;
        census.extend(pods::group(&all.map_err(pods::unreadable)?));
    }
    census.retain(|_, one| one.total() < one.desired && one.is_awaitable());
    for (id, one) in census {
        record
            .workloads
            .entry(id)
            .or_insert_with(|| Entry::new(&one, &place, one.desired));
    }
    (record.kubernetes_name, record.is_partial) = (place.kubernetes_name, false);
    Ok(())
}

/// Writes the record of a node to its label, or removes the label, if the record has changed.
pub(super) async fn save(
    cx: &Context<MkeDomain>,
    host: HostId,
    node: &Node,
) -> Result<(), Failure> {
    let workloads = cx.run.cache::<Workloads>();
    let Some(label) = workloads
        .tracker()
        .records
        .get(&node.id)
        .map(DowntimeRecord::label)
    else {
        return Ok(());
    };
    let is_current = workloads.tracker().labels.get(&node.id) == label.as_ref();
    if !is_current && !workloads.tracker().is_read_only {
        let change = Change::Label([(LABEL_DOWNTIME.to_owned(), label.clone())].into());
        node.change(cx, host, &change).await?;
        match label {
            Some(label) => workloads.tracker().labels.insert(node.id.clone(), label),
            None => workloads.tracker().labels.remove(&node.id),
        };
    }
    Ok(())
}

/// Like [`save`], after a wait. A record that stays only makes the next run look again.
pub(super) async fn save_or_warn(cx: &Context<MkeDomain>, host: HostId, node: &Node) {
    if let Err(failure) = save(cx, host, node).await {
        let message = format!(
            "cannot update the label `{LABEL_DOWNTIME}` of {}: {failure}",
            node.hostname
        );
        cx.warn(
            Some(host),
            message,
            Some("the next `apply` or `roll` updates it"),
        );
    }
}

/// Lets `host` wait for the workloads in the record of `node`. A host that is about to go down passes
/// those that hold it back, and its connection to Kubernetes.
pub(super) async fn resume(
    cx: &Context<MkeDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &str,
    next: Option<(&BTreeSet<String>, &Sources)>,
) -> Result<(), Failure> {
    let workloads = cx.run.cache::<Workloads>();
    let _turn = workloads.resuming.lock().await;
    let Some((leader, listed)) = hosts.cluster.leader.zip(hosts.cluster.nodes.get(node)) else {
        workloads.tracker().records.remove(node);
        return Ok(());
    };
    let node = Node::listed(leader, node, &listed.hostname, hosts);
    let mut inherited = workloads.tracker().inherited(&node.id);
    inherited.retain(|id, _| next.is_none_or(|(only, _)| only.contains(id)));
    let mut sources = Sources {
        swarm: Some(leader),
        kubernetes: next.and_then(|(_, sources)| sources.kubernetes.clone()),
        engine: workloads.tracker().hosts.get(&node.id).copied(),
    };
    if sources.engine.is_none() && inherited.values().any(Workload::is_container) {
        let failure = Failure::new(format!("the engine of {} was not read", node.hostname));
        warn_unknown(cx, Some(host), "containers", &failure);
    }
    if let Err(failure) = sources.connect(cx, hosts, &inherited).await {
        warn_unknown(cx, Some(host), "pods", &failure);
    }
    baseline::complete(cx, &sources.of(&inherited)).await;
    let state = match (&listed.state, chosen_availability(listed)) {
        (NodeState::Down, _) => " (down)",
        (_, Availability::Active) => "",
        _ => " (drained or paused)",
    };
    let resumed = Resumed {
        node: node.id.clone(),
        name: format!("{}{state}", node.hostname),
        holds_node_back: next.is_some(),
    };
    let result = postcondition::resume(cx, host, &resumed, &sources, inherited).await;
    save_or_warn(cx, host, &node).await;
    result
}

/// Waits for the workloads that an earlier run has stopped on a host, before its hooks.
pub(crate) async fn finish_host(
    cx: &Context<MkeDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let Some(node) = hosts[host].facts.node_id() else {
        return Ok(());
    };
    resume(cx, host, hosts, node, None).await?;
    postcondition::allow_hooks(&cx.run.cache(), node)
}

/// Waits for the records of all selected nodes that no step of the run has waited for.
pub(crate) async fn finish_all(cx: &Context<MkeDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let workloads = cx.run.cache::<Workloads>();
    // A run without changes takes no lock, so the records may be those of a run in progress.
    let mut locks = hosts.facts().filter_map(|(_, facts)| facts.lock.as_ref());
    let is_foreign = locks.any(|lock| {
        lock.record.run_id != cx.run.run_id && lock.age_seconds < STALE_AFTER.as_secs()
    });
    if !workloads.tracker().has_records_loaded {
        load(cx, hosts).await;
        workloads.tracker().is_read_only = is_foreign;
    }
    if let Err(failure) = relapses::check(cx, hosts, Sources::default(), usize::MAX).await {
        warn_unknown(cx, None, "workloads", &failure);
    }
    let nodes = Vec::from_iter(workloads.tracker().records.keys().cloned());
    for node in nodes.iter().filter(|node| hosts.cluster.is_selected(node)) {
        let own = workloads.tracker().hosts.get(node).copied();
        if let Some(host) = own.or(hosts.cluster.leader) {
            resume(cx, host, hosts, node, None).await?;
        }
    }
    workloads.tracker().probation = Probation::default();
    Ok(())
}

/// Says what a run without steps waits for, if anything.
pub fn unfinished_notice(hosts: &Hosts) -> Option<String> {
    let nodes = hosts.cluster.nodes.iter();
    let open = nodes.filter(|(id, node)| {
        node.labels.contains_key(LABEL_DOWNTIME) && hosts.cluster.is_selected(id)
    });
    let names = Vec::from_iter(open.map(|(_, node)| &node.hostname));
    (hosts.run.protects_workloads() && !names.is_empty()).then(|| format!("An earlier run has not seen the workloads of {} return, so the next one waits for them.", list(names.iter(), ", ")))
}
