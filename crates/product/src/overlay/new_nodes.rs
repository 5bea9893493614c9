//! Tests the network of the nodes that an `apply` has added.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::Duration;

use config::{Stack, Suggest};
use configurer::overlay::Ingress;
use phase::{Context, Failure, HostId};

use super::findings::data_path_port;
use super::judge::{Fault, Needs, PEERS, Results, Working};
use super::probe::{self, Probes};
use super::{LABEL_NETWORK, survey};
use crate::check_id::CheckId;
use crate::run::{ClusterDomain, Hosts, Job};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;

/// How long a fault must last. Gossip that has missed a join repairs itself only once a minute.
const PATIENCE: Duration = Duration::from_secs(75);

/// The ids of the nodes from before the first plan of an `apply`.
#[derive(Default)]
struct OldNodes(OnceLock<BTreeSet<String>>);

/// Notes the nodes that [`test`] leaves out.
pub(crate) fn note(hosts: &Hosts) {
    if matches!(hosts.run.inputs.job, Job::Apply(_)) {
        let nodes = || hosts.cluster.nodes.keys().cloned().collect();
        hosts.run.cache::<OldNodes>().0.get_or_init(nodes);
    }
}

/// Tests the nodes that have joined in this run, and drains those whose network is dead. Only the facts of their own hosts are
/// current, since the managers may have listed the nodes before the joins.
pub(crate) async fn test(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let old = cx.run.cache::<OldNodes>();
    let Some(old) = old.0.get() else {
        return Ok(());
    };
    let is_new = |id: &HostId| {
        let facts = &hosts[*id].facts;
        facts.is_running_node() && facts.node_id().is_some_and(|node| !old.contains(node))
    };
    let new: &BTreeSet<HostId> = &hosts.ids().filter(is_new).collect();
    if new.is_empty() {
        return Ok(());
    }
    // A join must not cost the existing workers a query.
    let is_peer = |id: &HostId| !new.contains(id) && cx.run.is_manager(*id);
    let old = survey::ready(hosts)
        .into_iter()
        .filter(|(id, _)| is_peer(id));
    let mut probes: Probes = old.take(PEERS).collect();
    let is_new_swarm = probes.is_empty();
    let command = |id: &HostId| Some((*id, probe::command(&hosts[*id].facts)?));
    probes.extend(new.iter().filter_map(command));
    let has_ingress = |results: &Results| is_new_swarm || results.attached().next().is_some();
    let faults = |results: &Results| {
        let mut faults = results.faults(&Needs {
            ingress: has_ingress(results),
            ..Needs::default()
        });
        faults.retain(|fault| !fault.hosts().is_disjoint(new));
        faults
    };
    let suspects = |results: &Results| {
        // An engine has no namespaces for a moment after it has joined.
        let is_early = |id: &HostId| results.ingress.get(id) == Some(&Ingress::Hidden);
        let early = new.iter().copied().filter(is_early);
        let mut suspects: BTreeSet<_> = faults(results).iter().flat_map(Fault::hosts).collect();
        suspects.extend(early.filter(|_| has_ingress(results)));
        suspects
    };
    let results = survey::test(&cx.run, &probes, PATIENCE, suspects).await;
    let mut result = Ok(());
    for fault in faults(&results) {
        let found = fault.finding(&cx.run, data_path_port(hosts));
        // Small packets pass, so services may work. `status` fails once one uses the network.
        if matches!(fault, Fault::LosesLargePackets(_)) || cx.run.skips(CheckId::OverlayNetwork) {
            cx.warn_of(found.id, found.host, found.message, found.hint.as_deref());
            continue;
        }
        let mut blamed = &fault.hosts() & new;
        // Nothing shows which end is at fault, and the first node of a swarm is the one that the others join.
        if blamed.len() > 1 {
            blamed.retain(|id| Some(*id) != hosts.cluster.leader);
        }
        for id in &blamed {
            quarantine(cx, *id, &fault, hosts).await?;
        }
        let names = Vec::from_iter(blamed.iter().map(|id| cx.run.name(*id)));
        let failure = Failure::new(format!(
            "the overlay network does not work on the new node of {}: {}",
            phase::fold::some(&names),
            found.message
        ));
        let hint = format!(
            "{}. Then run `{}`, which returns drained nodes to service",
            found.hint.unwrap_or_default(),
            cx.run.config.command_line(Suggest::Apply)
        );
        result = result.and(cx.enforce(None, CheckId::OverlayNetwork.failure(failure.hint(hint))));
    }
    result
}

/// Drains a node, and records what must work before it gets tasks. Later runs inherit that record.
async fn quarantine(
    cx: &Context<ClusterDomain>,
    id: HostId,
    fault: &Fault,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let node_of = |id: HostId| hosts.facts_of(id)?.node_id();
    let Some((node, leader)) = node_of(id).zip(hosts.cluster.leader) else {
        return Ok(());
    };
    let peers = match fault {
        Fault::Severed(links) => Vec::from_iter(links.iter().filter_map(|&(one, other)| {
            (one == id)
                .then_some(other)
                .or((other == id).then_some(one))
        })),
        _ => Vec::new(),
    };
    let required = Working {
        peers: hosts.ids().count() > 1,
        nodes: peers
            .into_iter()
            .filter_map(node_of)
            .map(str::to_owned)
            .collect(),
        ..Working::default()
    };
    let record = serde_json::json!(required).to_string();
    let manager = cx.run.manager(leader)?;
    nodes::change(
        cx,
        id,
        node,
        &manager,
        &Change::set_labels([(LABEL_NETWORK, &*record)]),
    )
    .await?;
    // MKE does not start on a drained manager.
    if cx.run.has(Stack::Mke) && cx.run.is_manager(id) {
        return Ok(());
    }
    nodes::change(cx, id, node, &manager, &Change::Drain).await
}
