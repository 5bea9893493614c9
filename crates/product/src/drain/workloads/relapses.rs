//! Reads the replicas that have returned recently, and reopens the records of those that have failed again.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, stream};
use phase::{Context, Failure};
use tokio::time::Instant;

use super::census::{Census, Place};
use super::observer::Sources;
use super::services::{self, Detail};
use super::{PARALLEL_READS, Workloads, containers, unfinished};
use crate::drain::Node;
use crate::run::{Hosts, MkeDomain};

/// Checks the services of all downtimes, and the pods and containers of the `most` that are due.
pub(super) async fn check(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    mut sources: Sources,
    most: usize,
) -> Result<(), Failure> {
    let workloads = cx.run.cache::<Workloads>();
    let due = workloads.tracker().probation.take_due(most, Instant::now());
    let Some(leader) = hosts.cluster.leader.filter(|_| !due.is_empty()) else {
        return Ok(());
    };
    let known = Census::from_iter(due.iter().flat_map(|(_, census)| census.clone()));
    sources.swarm = Some(leader);
    // What can be read is still checked.
    let mut result = sources.connect(cx, hosts, &known).await;
    let mut local = BTreeMap::new();
    let reads = Vec::from_iter(
        due.iter()
            .map(|(place, known)| on_node(cx, &sources, place, known)),
    );
    let found: Vec<_> = stream::iter(reads).buffered(PARALLEL_READS).collect().await;
    for ((place, _), census) in due.iter().zip(found) {
        result =
            result.and(census.map(|census| drop(local.insert(place.swarm_id.as_str(), census))));
    }
    let watch = workloads.observer.watch(&sources.of(&known), &known);
    let survey = watch.next(cx).await?;
    let mut history = Census::new();
    if workloads
        .tracker()
        .probation
        .needs_history(&survey.services.census)
    {
        history = services::read(cx, leader, Detail::Rules).await?.census;
    }
    let current = |node: &str, id: &str| {
        history
            .get(id)
            .or(survey.get(id))
            .or_else(|| local.get(node)?.get(id))
    };
    let reopened = workloads
        .tracker()
        .probation
        .observe(Instant::now(), current);
    drop(survey);
    let mut nodes = BTreeSet::new();
    for (place, id, entry) in reopened {
        workloads.tracker().reopen(&place, &id, entry);
        nodes.insert(place.swarm_id);
    }
    for (id, listed) in nodes
        .iter()
        .filter_map(|id| hosts.cluster.nodes.get_key_value(id))
    {
        unfinished::save_or_warn(
            cx,
            leader,
            &Node::listed(leader, id, &listed.hostname, hosts),
        )
        .await;
    }
    result
}

/// Returns those of the `known` workloads that only a query for their node shows.
async fn on_node(
    cx: &Context<MkeDomain>,
    sources: &Sources,
    place: &Place,
    known: &Census,
) -> Result<Census, Failure> {
    let mut census = sources.daemon_sets(place, known).await?;
    let host = cx
        .run
        .cache::<Workloads>()
        .tracker()
        .hosts
        .get(&place.swarm_id)
        .copied();
    if let Some(host) = host.filter(|_| known.values().any(|one| one.is_container())) {
        let listed = containers::list(cx, host).await?;
        census.extend(containers::census(cx, host, &listed, known).await?);
    }
    Ok(census)
}
