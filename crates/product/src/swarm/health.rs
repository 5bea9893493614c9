//! Health gates: wait until every manager passes several consecutive probes.
//!
//! Restarting one manager triggers a leader election that also affects the others, so two
//! managers can be down at the same time. A gate therefore probes all managers repeatedly.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use config::Suggest;
use phase::{Context, Event, Failure, HostId, Polled, Polling};
use rig::command::{Command, Effect};

use crate::facts::Health;
use crate::run::cluster::Mke;
use crate::run::failure::Classify as _;
use crate::run::standing::Standing;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::names::MKE_PROXY;

/// Number of consecutive rounds in which all managers must be healthy.
const HEALTHY_ROUNDS: u32 = 3;

/// Number of healthy rounds required if the disruption may start late (15 s in total).
const DELAYED_ROUNDS: u32 = 12;

/// Prints `well` if healthy, or else the problem. `$1` is the controller port (empty without MKE).
const PROBE: &str = include_str!("scripts/probe_manager.sh");

/// Interval between probes while [`observed`] waits for an operation.
const WATCH_INTERVAL: Duration = Duration::from_secs(5);

/// Timeout for the probing in [`observed`]. Longer than any operation, so it never expires first.
const WATCH_TIMEOUT: Duration = Duration::from_secs(24 * 60 * 60);

/// Timeout for all managers to become healthy.
const GATE_TIMEOUT: Duration = Duration::from_secs(600);

/// Waits until all managers, and MKE if installed, are healthy after a change to host `disturbed`.
///
/// # Errors
///
/// Fails on timeout, with the name and the last response of an unhealthy manager.
pub async fn gate(
    cx: &Context<ClusterDomain>,
    disturbed: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    pass(cx, disturbed, hosts, mke_port(cx, hosts), HEALTHY_ROUNDS).await
}

/// Like [`gate`], after a change that has restarted nothing, so that no election can follow.
pub async fn gate_once(
    cx: &Context<ClusterDomain>,
    changed: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    pass(cx, changed, hosts, mke_port(cx, hosts), 1).await
}

/// Waits until the swarm responds on every manager after a join. Nothing was restarted, so one
/// successful round is enough. `validate-mke-health` waits for MKE after all managers have joined.
pub async fn gate_after_join(
    cx: &Context<ClusterDomain>,
    joined: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    pass(cx, joined, hosts, None, 1).await
}

/// Like [`gate`], but for changes that MKE applies after a few seconds. Until then the manager
/// still appears healthy, so the gate waits longer before the next manager is changed.
pub async fn gate_with_delay(
    cx: &Context<ClusterDomain>,
    disturbed: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    pass(cx, disturbed, hosts, mke_port(cx, hosts), DELAYED_ROUNDS).await
}

/// Returns the controller port, if MKE is installed.
fn mke_port(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Option<u16> {
    let is_installed = matches!(hosts.cluster.mke, Mke::Installed(_));
    if is_installed {
        cx.run.controller_port()
    } else {
        None
    }
}

/// Runs an operation that interrupts MKE, reporting each manager's health while it runs.
pub(crate) async fn observed<T>(
    cx: &Context<ClusterDomain>,
    managers: &[HostId],
    work: impl Future<Output = T>,
) -> T {
    let port = cx.run.controller_port();
    let managers: Vec<_> = managers.iter().map(|id| (*id, port)).collect();
    let reports = HealthReports::default();
    let polling = Polling::every(WATCH_INTERVAL, WATCH_TIMEOUT);
    let watch = phase::wait_until("the end of the work", polling, || async {
        // These probes are informational: only the operation decides the result.
        let _ = round(cx, &managers, &reports).await;
        Ok(Polled::<()>::NotYet(String::new()))
    });
    let mut work = std::pin::pin!(work);
    tokio::select! {
        biased;
        done = &mut work => done,
        _ = watch => work.await,
    }
}

/// The last reported health of each manager, so that only changes are reported.
#[derive(Default)]
struct HealthReports(Mutex<BTreeMap<HostId, String>>);

impl HealthReports {
    fn report(&self, cx: &Context<ClusterDomain>, manager: HostId, answer: &str) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.get(&manager).is_some_and(|known| known == answer) {
            return;
        }
        known.insert(manager, answer.to_owned());
        report(cx, manager, answer);
    }
}

/// Emits an event with the health of an MKE manager. `answer` is `well` or the problem.
pub(crate) fn report(cx: &Context<ClusterDomain>, manager: HostId, answer: &str) {
    cx.emit(Event::FactGathered {
        host: Some(cx.roster.name(manager).to_owned()),
        fact: "manager".to_owned(),
        value: answer.into(),
    });
}

async fn pass(
    cx: &Context<ClusterDomain>,
    disturbed: HostId,
    hosts: &Hosts,
    mke_port: Option<u16>,
    healthy_rounds: u32,
) -> Result<(), Failure> {
    // A manager that the run has yet to demote is configured as a worker.
    let stays = |id: HostId| cx.run.is_manager(id) && hosts[id].facts.swarm.is_manager;
    // One that was cut off before counts as down, like one that the configuration omits.
    let is_awaited = |id: HostId| stays(id) && hosts.cluster.standing(id) != Standing::CutOff;
    let is_manager = |id: &HostId| is_awaited(*id) || *id == disturbed;
    let managers: Vec<HostId> = hosts.ids().filter(is_manager).collect();
    // An MKE that was unhealthy before may recover only after the last such manager was restarted.
    let was_unhealthy = |id: HostId| hosts[id].facts.mke_health() == Health::Unhealthy;
    let is_pending = |id: &HostId| was_unhealthy(*id) && !hosts[*id].notes.mke_disturbed;
    let is_early = managers.iter().any(is_pending);
    let with_port = |id: HostId| (id, mke_port.filter(|_| !(is_early && was_unhealthy(id))));
    let managers: Vec<_> = managers.into_iter().map(with_port).collect();
    let hint = format!("see `{}`", cx.run.config.command_line(Suggest::Status));
    for (id, _) in managers.iter().filter(|(_, port)| *port != mke_port) {
        let message = "MKE was unhealthy before this step, so the step does not wait for it";
        cx.warn(Some(*id), message, Some(&hint));
    }
    cx.progress(disturbed, "waiting until all managers are healthy");
    let (good, wanted) = (AtomicU32::new(0), AtomicU32::new(healthy_rounds));
    // The rounds are counted, so the intervals decide how long the managers must stay healthy.
    let polling = Polling {
        first: Duration::from_millis(250),
        growth: 1.5,
        longest: Duration::from_secs(2),
        deadline: GATE_TIMEOUT,
    };
    let reports = HealthReports::default();
    cx.wait_until(disturbed, "healthy managers", polling, || async {
        match round(cx, &managers, &reports).await? {
            Polled::Done(()) => {
                let times = good.fetch_add(1, Ordering::Relaxed) + 1;
                let wanted = wanted.load(Ordering::Relaxed);
                if times >= wanted {
                    return Ok(Polled::Done(()));
                }
                Ok(Polled::NotYet(format!("healthy {times} of {wanted} times")))
            }
            problem => {
                good.store(0, Ordering::Relaxed);
                // The disruption has started, so the extra rounds are no longer needed.
                wanted.fetch_min(HEALTHY_ROUNDS, Ordering::Relaxed);
                Ok(problem)
            }
        }
    })
    .await
    .map_err(|failure| failure.or_hint(hint))
}

/// Probes every manager once, each with its port of MKE.
async fn round(
    cx: &Context<ClusterDomain>,
    managers: &[(HostId, Option<u16>)],
    reports: &HealthReports,
) -> Result<Polled<()>, Failure> {
    let polls = futures_util::future::try_join_all(managers.iter().map(|&(id, port)| async move {
        let name = cx.roster.name(id);
        let answer = match cx.run.manager(id)?.run(probe(port)).await {
            Ok(output) => {
                let answer = output.stdout_text().trim().to_owned();
                if port.is_some() {
                    reports.report(cx, id, &answer);
                }
                answer
            }
            Err(error) => return Ok(Polled::failed(error.failure().on_host(name))),
        };
        Ok::<_, Failure>(match health_of(&answer).is_healthy() {
            true => Polled::Done(()),
            false => Polled::NotYet(format!("{name}: {answer}")),
        })
    }));
    Ok(Polled::all(polls.await?))
}

/// Returns the command that probes a manager. A further argument selects the MKE of another one.
fn probe(mke_port: Option<u16>) -> Command {
    Command::script(PROBE, Effect::Read)
        .arg(mke_port.map(|port| port.to_string()).unwrap_or_default())
        .title("check the health of the manager")
        .timeout(Duration::from_secs(20))
        .docker()
}

/// Probes the MKE at `address` from the manager `id`.
pub(crate) async fn probe_other(run: &Run, id: HostId, address: &str) -> Result<String, Failure> {
    let command = probe(run.controller_port());
    let command = match address.contains(':') {
        true => command.arg(format!("[{}]", address.trim_matches(['[', ']']))),
        false => command.arg(address),
    };
    let output = run
        .manager(id)?
        .run(command)
        .await
        .map_err(|error| error.failure())?;
    Ok(output.stdout_text().trim().to_owned())
}

/// The output of a probe if nothing answers on the port of MKE.
pub(crate) const SILENT: &str = "MKE does not answer";

/// Interprets the output of a probe.
pub(crate) fn health_of(answer: &str) -> Health {
    let status = answer.trim().strip_prefix("MKE answers with status ");
    match answer.trim() {
        "well" => Health::Healthy,
        _ => Health::of_ping(status.and_then(|status| status.parse().ok())),
    }
}

/// Returns the container id of `ucp-proxy` on a host. It changes with every upgrade and rollback.
pub(crate) async fn proxy_id(cx: &Context<ClusterDomain>, host: HostId) -> Option<String> {
    let command = Command::read("docker")
        .args([
            "inspect",
            "--type",
            "container",
            "--format",
            "{{.Id}}",
            MKE_PROXY,
        ])
        .title(format!("docker inspect {MKE_PROXY}"))
        .timeout(Duration::from_secs(30))
        .docker();
    // Without the id, a rollback looks like an upgrade that never started.
    let output = cx.run.manager(host).ok()?.run(command).await.ok()?;
    Some(output.stdout_text().trim().to_owned())
}
