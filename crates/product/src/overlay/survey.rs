//! Tests many nodes at once, and repeats a failed test before it is reported.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use config::Suggest;
use configurer::overlay::{Ingress, Reach};
use configurer::ports::Port;
use phase::phases::Severity;
use phase::{Finding, HostId};
use rig::{Command, Effect};
use tokio::time::{Instant, sleep, timeout_at};

use super::LABEL_NETWORK;
use super::findings::data_path_port;
use super::judge::{Fault, Needs, Results};
use super::probe::{self, Probes};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::failure::with_stderr;
use crate::run::{Hosts, Run, lock};
use crate::workloads::shortages::{self, NetworkUse};

/// How long a fault must last. The mesh returns several seconds after a node is ready.
const PATIENCE: Duration = Duration::from_secs(5);

/// How long the loss of large packets must last. Their test needs a refusal, for which all tests that run at
/// the same time compete.
const LOSS_PATIENCE: Duration = Duration::from_secs(20);

/// How long after the start of an engine the network may need to work again. Gossip repairs itself only
/// once a minute.
const WARM_UP: Duration = Duration::from_secs(90);

/// How long the last round of a test may take.
const LAST_ROUND: Duration = Duration::from_secs(10);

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
    let reason = |(host, ingress): (&HostId, &Ingress)| Some((*host, obstacle(ingress)?));
    let failed = results.unknown.iter();
    let failed = failed.map(|(host, failure)| (*host, with_stderr(failure)));
    let untested = results.ingress.iter().filter_map(reason).chain(failed);
    let faults = results.faults(&needs);
    let mut found = findings(hosts, &faults);
    // The port is open, which is all that `check ports` asks.
    for finding in found
        .iter_mut()
        .filter(|it| it.id == CheckId::LargePackets.as_str())
    {
        finding.severity = Severity::Warning;
    }
    DataPath {
        port: Port::udp(data_path_port(hosts)),
        findings: faults.iter().map(Fault::hosts).zip(found).collect(),
        tested: results.links.keys().map(|(from, _)| *from).collect(),
        untested: untested.collect(),
    }
}

/// Tests all ready nodes, for `status`. `used` is `None` if the services are unknown. Without a
/// `deadline`, engines that have just started get the time that their network needs.
pub(crate) async fn health(
    hosts: &Hosts,
    used: Option<&NetworkUse>,
    deadline: Option<Instant>,
) -> Vec<Finding> {
    let mut needs = Needs {
        ingress: used.is_some_and(|used| used.has_mesh),
        balancer: used.is_some_and(|used| used.mesh_runs),
        recorded: recorded(hosts),
    };
    let probes = ready(hosts);
    let warm_up = |id: &HostId| {
        let age = hosts[*id].facts.engine.age_seconds;
        let age = age.and_then(|age| Duration::try_from_secs_f64(age).ok());
        age.map_or(Duration::ZERO, |age| WARM_UP.saturating_sub(age))
    };
    // A live run restarts one engine after another, and tests each of them itself.
    let waits = deadline.is_none() && lock::holder(hosts).is_none();
    let longest = probes.keys().map(warm_up).max().filter(|_| waits);
    let patience = longest.unwrap_or_default().max(PATIENCE);
    let suspects = |results: &Results| {
        let mut all = suspects(results, &needs);
        let is_early = |id: &HostId| {
            let ingress = results.ingress.get(id);
            matches!(ingress, Some(Ingress::Missing | Ingress::Hidden)) && !warm_up(id).is_zero()
        };
        all.extend(probes.keys().copied().filter(is_early));
        all.extend(results.unknown.keys());
        all
    };
    let deadline =
        deadline.unwrap_or_else(|| Instant::now() + patience.max(LOSS_PATIENCE) + LAST_ROUND);
    let tested = timeout_at(deadline, test(&hosts.run, &probes, patience, suspects)).await;
    let mut found = match tested {
        Ok(results) => {
            // The last task may have ended during the test.
            if results.faults(&needs).iter().any(Fault::concerns_balancer) {
                let runs = timeout_at(deadline, shortages::mesh_runs(hosts)).await;
                needs.balancer = runs.ok().flatten().unwrap_or(true);
            }
            let faults = results.faults(&needs);
            let mut found = findings(hosts, &faults);
            found.extend(untested(&results, &faults, &needs));
            found
        }
        Err(_elapsed) => {
            let message =
                "the state of the overlay network is unknown: its test has not finished in time";
            let check = hosts.run.config.command_line(Suggest::CheckPorts);
            let hint = format!(
                "if the hosts are only slow, raise `--timeout` of `status`. Otherwise, run `{check}`"
            );
            vec![CheckId::OverlayUnknown.error(None, message, hint)]
        }
    };
    if let Some(used) = used
        && !found.is_empty()
        && timeout_at(deadline, needs_overlay(hosts, used)).await == Ok(false)
    {
        for finding in &mut found {
            finding.severity = Severity::Warning;
        }
    }
    found
}

/// Names the nodes that have neither passed the test nor failed it.
fn untested(results: &Results, faults: &[Fault], needs: &Needs) -> Vec<Finding> {
    // A single node has no traffic with others.
    if results.ingress.len() + results.unknown.len() < 2 && !needs.ingress {
        return Vec::new();
    }
    let check = CheckId::OverlayUnknown;
    let has_ingress = results.ingress.values().any(|it| *it != Ingress::Missing);
    let finding = |(host, ingress): (&HostId, &Ingress)| {
        let message = format!("the overlay network is untested: {}", obstacle(ingress)?);
        let hint = match ingress {
            Ingress::Lacks(program) => format!("install `{program}` on the host"),
            _ => format!(
                "see `sudo journalctl -u docker` on the host. If it is meant to have none, pass `--skip-check {check}`"
            ),
        };
        // The operator has removed the ingress network of the swarm.
        let report = if has_ingress {
            CheckId::error
        } else {
            CheckId::warning
        };
        (!faults.contains(&Fault::NoIngress(*host))).then(|| report(check, *host, message, hint))
    };
    let failed = results.unknown.iter().map(|(host, failure)| {
        let hint = "run again; if this persists, check the load of the host";
        check.error(*host, with_stderr(failure), hint)
    });
    results
        .ingress
        .iter()
        .filter_map(finding)
        .chain(failed)
        .collect()
}

/// Returns why a node cannot take part in a test.
fn obstacle(ingress: &Ingress) -> Option<String> {
    match ingress {
        Ingress::Attached(_) => None,
        Ingress::Missing | Ingress::Hidden => Some("the node has no ingress network".to_owned()),
        Ingress::Lacks(program) => Some(format!("the host lacks `{program}`")),
    }
}

/// Tests all hosts, and then the `suspects` again, at least once and until `patience` has passed.
pub(super) async fn test(
    run: &Run,
    probes: &Probes,
    patience: Duration,
    suspects: impl Fn(&Results) -> BTreeSet<HostId>,
) -> Results {
    let start = Instant::now();
    let mut results = Results::default();
    let mut due: BTreeSet<HostId> = probes.keys().copied().collect();
    let mut is_repeated = false;
    loop {
        let next = Instant::now() + INTERVAL;
        results.describe(run, probes, due).await;
        results.dial(run, probes, results.ring()).await;
        due = suspects(&results);
        let is_lossy = results.links.values().any(|it| *it == Reach::Small);
        let needed = if is_lossy {
            patience.max(LOSS_PATIENCE)
        } else {
            patience
        };
        if due.is_empty() || is_repeated && start.elapsed() >= needed {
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
pub(super) fn ready(hosts: &Hosts) -> Probes {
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

fn findings(hosts: &Hosts, faults: &[Fault]) -> Vec<Finding> {
    let port = data_path_port(hosts);
    faults
        .iter()
        .map(|fault| fault.finding(&hosts.run, port))
        .collect()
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
