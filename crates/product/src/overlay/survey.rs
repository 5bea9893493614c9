//! Tests many nodes at once, and repeats a failed test before it is reported.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::OnceLock;
use std::time::Duration;

use configurer::overlay::Ingress;
use configurer::ports::Port;
use phase::phases::Severity;
use phase::{Context, Finding, HostId};
use rig::{Command, Effect};
use tokio::time::{Instant, sleep};

use super::LABEL_NETWORK;
use super::findings::data_path_port;
use super::judge::{Fault, Needs, PEERS, Results};
use super::probe::{self, Probes};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::failure::with_stderr;
use crate::run::{ClusterDomain, Hosts, Job, Run, lock};
use crate::workloads::shortages::{self, NetworkUse};

/// How long a fault must last. The mesh returns several seconds after a node is ready.
const PATIENCE: Duration = Duration::from_secs(5);

/// The same for nodes that have just joined.
const PATIENCE_AFTER_JOIN: Duration = Duration::from_secs(20);

/// Linux refuses only one datagram per second from each sender.
const INTERVAL: Duration = Duration::from_secs(1);

/// What the overlay network shows about the data path port.
#[derive(Debug)]
pub struct DataPath {
    pub port: Port,
    /// Each finding, with the hosts that it concerns.
    pub findings: Vec<(BTreeSet<HostId>, Finding)>,
    /// The hosts that have taken part.
    pub tested: BTreeSet<HostId>,
    /// Why other ready nodes have not.
    pub untested: BTreeMap<HostId, String>,
}

/// Tests the traffic between all ready nodes, for `check ports`.
pub async fn data_path(hosts: &Hosts) -> DataPath {
    let needs = Needs {
        recorded: recorded(hosts),
        ..Needs::default()
    };
    let results = test(&hosts.run, &ready(hosts), PATIENCE, |it| {
        suspects(it, &needs)
    })
    .await;
    let reason = |(host, ingress): (&HostId, &Ingress)| {
        let reason = match ingress {
            Ingress::Attached(_) => return None,
            Ingress::Missing | Ingress::Hidden => "the node has no ingress network".to_owned(),
            Ingress::Lacks(program) => format!("the host lacks `{program}`"),
        };
        Some((*host, reason))
    };
    let failed = results.unknown.iter();
    let failed = failed.map(|(host, failure)| (*host, with_stderr(failure)));
    let untested = results.ingress.iter().filter_map(reason).chain(failed);
    let faults = results.faults(&needs);
    let found = findings(hosts, &faults, Severity::Error);
    DataPath {
        port: Port::udp(data_path_port(hosts)),
        findings: faults.iter().map(Fault::hosts).zip(found).collect(),
        tested: results.links.keys().map(|(from, _)| *from).collect(),
        untested: untested.collect(),
    }
}

/// Tests all ready nodes, for `status`. `used` is `None` if the services are unknown.
pub(crate) async fn health(hosts: &Hosts, used: Option<&NetworkUse>) -> Vec<Finding> {
    let mut needs = Needs {
        ingress: used.is_some_and(|used| used.has_mesh),
        balancer: used.is_some_and(|used| used.mesh_runs),
        recorded: recorded(hosts),
    };
    let results = test(&hosts.run, &ready(hosts), PATIENCE, |it| {
        suspects(it, &needs)
    })
    .await;
    // The last task may have ended during the test.
    if results.faults(&needs).iter().any(Fault::concerns_balancer) {
        needs.balancer = shortages::mesh_runs(hosts).await.unwrap_or(true);
    }
    let faults = results.faults(&needs);
    let severity = match used {
        Some(used) if !faults.is_empty() && !needs_overlay(hosts, used).await => Severity::Warning,
        _ => Severity::Error,
    };
    let mut found = findings(hosts, &faults, severity);
    found.extend(results.unknown.iter().map(|(host, failure)| {
        let hint = "run again; if this persists, check the load of the host";
        CheckId::OverlayUnknown.warning(*host, with_stderr(failure), hint)
    }));
    found
}

/// The ids of the nodes from before the first plan of an `apply`.
#[derive(Default)]
struct OldNodes(OnceLock<BTreeSet<String>>);

/// Notes the nodes that [`test_new_nodes`] leaves out.
pub(crate) fn note_nodes(hosts: &Hosts) {
    if matches!(hosts.run.inputs.job, Job::Apply(_)) {
        let nodes = || hosts.cluster.nodes.keys().cloned().collect();
        hosts.run.cache::<OldNodes>().0.get_or_init(nodes);
    }
}

/// Warns of the faults of nodes that have joined in this run. Only the facts of their own hosts are
/// current, since the managers may have listed the nodes before the joins.
pub(crate) async fn test_new_nodes(cx: &Context<ClusterDomain>, hosts: &Hosts) {
    let old = cx.run.cache::<OldNodes>();
    let Some(old) = old.0.get() else {
        return;
    };
    let is_new = |id: &HostId| {
        let facts = &hosts[*id].facts;
        facts.is_running_node() && facts.node_id().is_some_and(|node| !old.contains(node))
    };
    let new: &BTreeSet<HostId> = &hosts.ids().filter(is_new).collect();
    if new.is_empty() {
        return;
    }
    // A join must not cost the existing workers a query.
    let is_peer = |id: &HostId| !new.contains(id) && cx.run.is_manager(*id);
    let old = ready(hosts).into_iter().filter(|(id, _)| is_peer(id));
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
    let results = test(&cx.run, &probes, PATIENCE_AFTER_JOIN, suspects).await;
    for found in findings(hosts, &faults(&results), Severity::Warning) {
        cx.warn_of(found.id, found.host, found.message, found.hint.as_deref());
    }
}

/// Tests all hosts, and then the `suspects` again, at least once and until `patience` has passed.
async fn test(
    run: &Run,
    probes: &Probes,
    patience: Duration,
    suspects: impl Fn(&Results) -> BTreeSet<HostId>,
) -> Results {
    let end = Instant::now() + patience;
    let mut results = Results::default();
    let mut due: BTreeSet<HostId> = probes.keys().copied().collect();
    let mut is_repeated = false;
    loop {
        let next = Instant::now() + INTERVAL;
        results.describe(run, probes, due).await;
        results.dial(run, probes, results.ring()).await;
        due = suspects(&results);
        if due.is_empty() || is_repeated && Instant::now() >= end {
            return results;
        }
        is_repeated = true;
        sleep(next.saturating_duration_since(Instant::now())).await;
    }
}

fn suspects(results: &Results, needs: &Needs) -> BTreeSet<HostId> {
    let faults = results.faults(needs);
    faults.iter().flat_map(Fault::hosts).collect()
}

/// Returns the ready nodes, except those that a live run is changing.
fn ready(hosts: &Hosts) -> Probes {
    let is_live = lock::holder(hosts).is_some();
    let ready = hosts.facts().filter(|(_, facts)| {
        probe::is_ready(hosts, facts) && !(is_live && has_record(hosts, facts))
    });
    ready
        .filter_map(|(id, facts)| Some((id, probe::command(facts)?)))
        .collect()
}

fn recorded(hosts: &Hosts) -> BTreeSet<HostId> {
    let recorded = hosts.facts().filter(|(_, facts)| has_record(hosts, facts));
    recorded.map(|(id, _)| id).collect()
}

fn has_record(hosts: &Hosts, facts: &Facts) -> bool {
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    node.is_some_and(|node| node.labels.contains_key(LABEL_NETWORK))
}

/// Lost large packets are always a warning, and the other faults get `severity`.
fn findings(hosts: &Hosts, faults: &[Fault], severity: Severity) -> Vec<Finding> {
    let port = data_path_port(hosts);
    let finding = |fault: &Fault| {
        let mut finding = fault.finding(&hosts.run, port);
        if !matches!(fault, Fault::LosesLargePackets(_)) {
            finding.severity = severity;
        }
        finding
    };
    faults.iter().map(finding).collect()
}

/// Returns whether a service of the operator needs overlay networks, or may need them.
async fn needs_overlay(hosts: &Hosts, used: &NetworkUse) -> bool {
    if used.has_mesh || used.networks.is_empty() {
        return used.has_mesh;
    }
    // A service does not show the driver of its networks, and `host` is among them.
    let command = Command::new("docker", Effect::Read)
        .args(["network", "ls", "-q", "--no-trunc", "-f", "driver=overlay"])
        .title("list the overlay networks")
        .timeout(Duration::from_secs(30))
        .docker();
    let Some(Ok(leader)) = hosts.cluster.leader.map(|id| hosts.run.host(id)) else {
        return true;
    };
    let Ok(listed) = leader.run(command).await else {
        return true;
    };
    let listed = listed.stdout_text();
    listed.lines().any(|id| used.networks.contains(id))
}
