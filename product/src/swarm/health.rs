//! Health gates: several good answers in a row from every manager.
//!
//! Restarting one manager disturbs the others too while the raft elects a leader (two managers
//! down together for 10 s were seen in a health-gated rolling restart), so that a gate asks all of
//! them, and more than once.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use phase::{Context, Event, Failure, HostId, Polled, Polling};
use rig::command::{Command, Effect};

use crate::run::cluster::Mke;
use crate::run::{Hosts, MkeDomain};

/// How many rounds in which every manager is well make a gate pass.
const GOOD_ROUNDS: u32 = 3;

/// How many it takes while the disturbance may still be to come: some 13 seconds.
const PATIENT_ROUNDS: u32 = 12;

/// Prints `well`, or what is wrong. $1 port of the controller, or nothing without MKE.
const PROBE: &str = include_str!("scripts/probe_manager.sh");

/// How often managers are asked while something else is waited for.
const WATCH: Duration = Duration::from_secs(5);

/// For how long they are asked: longer than any work takes.
const WATCH_LIMIT: Duration = Duration::from_secs(24 * 60 * 60);

/// How long all managers may take to be well again.
const GATE: Duration = Duration::from_secs(600);

/// Waits until every manager of the swarm, and MKE on it where it is installed, has been well
/// several times in a row, after `disturbed` was.
///
/// # Errors
///
/// Fails at the deadline, naming the manager that was not well and what it said last.
pub async fn gate(
    cx: &Context<MkeDomain>,
    disturbed: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    pass(cx, disturbed, hosts, mke_port(cx, hosts), GOOD_ROUNDS).await
}

/// Waits until the swarm answers on every manager after `joined` has joined. Nothing was restarted, so one
/// good answer is enough, and MKE is waited for once, when all managers have joined
/// (`validate-mke-health`).
///
/// # Errors
///
/// As [`gate`].
pub async fn gate_after_join(
    cx: &Context<MkeDomain>,
    joined: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    pass(cx, joined, hosts, None, 1).await
}

/// Does the same where MKE itself disturbs a manager, some seconds after it was told to: it is well
/// until then, and the next manager must not have its turn yet.
///
/// # Errors
///
/// As [`gate`].
pub async fn gate_with_delay(
    cx: &Context<MkeDomain>,
    disturbed: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    pass(cx, disturbed, hosts, mke_port(cx, hosts), PATIENT_ROUNDS).await
}

/// Returns the port of the controllers, if MKE is installed.
fn mke_port(cx: &Context<MkeDomain>, hosts: &Hosts) -> Option<u16> {
    let is_installed = matches!(hosts.cluster.mke, Mke::Installed(_));
    is_installed.then(|| cx.run.config.mke.controller_port())
}

/// Does something that takes MKE away from managers for a while, and tells when it does not answer there.
pub(crate) async fn observed<T>(
    cx: &Context<MkeDomain>,
    managers: &[HostId],
    work: impl Future<Output = T>,
) -> T {
    let port = Some(cx.run.config.mke.controller_port());
    let told = Told::default();
    let polling = Polling {
        first: WATCH,
        longest: WATCH,
        deadline: WATCH_LIMIT,
    };
    let watch = phase::wait_until("the end of the work", polling, || async {
        // Whoever does the work judges it: here, a manager that cannot be asked is only not asked.
        let _ = round(cx, managers, port, &told).await;
        Ok(Polled::<()>::NotYet(String::new()))
    });
    let mut work = std::pin::pin!(work);
    tokio::select! {
        biased;
        done = &mut work => done,
        _ = watch => work.await,
    }
}

/// What managers with MKE have said of themselves: each tells it once, until it says something else.
#[derive(Default)]
struct Told(Mutex<BTreeMap<HostId, String>>);

impl Told {
    fn tell(&self, cx: &Context<MkeDomain>, manager: HostId, answer: &str) {
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if known.get(&manager).is_some_and(|known| known == answer) {
            return;
        }
        known.insert(manager, answer.to_owned());
        tell(cx, manager, answer);
    }
}

/// Tells how a manager with MKE is: `well`, or what is wrong.
pub(crate) fn tell(cx: &Context<MkeDomain>, manager: HostId, answer: &str) {
    cx.emit(Event::FactGathered {
        host: Some(cx.roster.name(manager).to_owned()),
        fact: "manager".to_owned(),
        value: answer.into(),
    });
}

async fn pass(
    cx: &Context<MkeDomain>,
    disturbed: HostId,
    hosts: &Hosts,
    mke_port: Option<u16>,
    good_rounds: u32,
) -> Result<(), Failure> {
    let managers: Vec<HostId> = hosts
        .facts()
        .filter(|(id, facts)| facts.swarm.is_manager || *id == disturbed)
        .map(|(id, _)| id)
        .collect();
    cx.progress(disturbed, "waiting until all managers are healthy");
    wait(cx, disturbed, &managers, mke_port, good_rounds).await
}

async fn wait(
    cx: &Context<MkeDomain>,
    disturbed: HostId,
    managers: &[HostId],
    mke_port: Option<u16>,
    good_rounds: u32,
) -> Result<(), Failure> {
    let (good, wanted) = (AtomicU32::new(0), AtomicU32::new(good_rounds));
    let polling = Polling {
        first: Duration::from_millis(250),
        longest: Duration::from_secs(2),
        deadline: GATE,
    };
    let told = Told::default();
    cx.wait_until(disturbed, "healthy managers", polling, || async {
        match round(cx, managers, mke_port, &told).await? {
            None => {
                let times = good.fetch_add(1, Ordering::Relaxed) + 1;
                let wanted = wanted.load(Ordering::Relaxed);
                if times >= wanted {
                    return Ok(Polled::Done(()));
                }
                Ok(Polled::NotYet(format!("healthy {times} of {wanted} times")))
            }
            Some(trouble) => {
                good.store(0, Ordering::Relaxed);
                // The disturbance has come.
                wanted.fetch_min(GOOD_ROUNDS, Ordering::Relaxed);
                Ok(Polled::NotYet(trouble))
            }
        }
    })
    .await
}

/// Asks every manager once; returns what is wrong with the first that is not well.
async fn round(
    cx: &Context<MkeDomain>,
    managers: &[HostId],
    mke_port: Option<u16>,
    told: &Told,
) -> Result<Option<String>, Failure> {
    let port = mke_port.map(|port| port.to_string()).unwrap_or_default();
    let answers = futures_util::future::join_all(managers.iter().map(|&id| {
        let command = Command::script(PROBE, Effect::Read)
            .arg(&port)
            .title("check the health of the manager")
            .timeout(Duration::from_secs(20))
            .docker();
        async move {
            let host = cx.run.manager(id)?;
            Ok::<_, Failure>(match host.run(command).await {
                Ok(output) => {
                    let answer = output.stdout_text().trim().to_owned();
                    if mke_port.is_some() {
                        told.tell(cx, id, &answer);
                    }
                    answer
                }
                Err(error) => error.to_string(),
            })
        }
    }))
    .await;
    for (id, answer) in managers.iter().zip(answers) {
        let answer = answer?;
        if answer != "well" {
            return Ok(Some(format!("{}: {answer}", cx.roster.name(*id))));
        }
    }
    Ok(None)
}

/// Returns the id of MKE's proxy on a host: it is another one after each change of the release.
pub(crate) async fn proxy_id(cx: &Context<MkeDomain>, host: HostId) -> Option<String> {
    let command = Command::read("docker")
        .args([
            "inspect",
            "--type",
            "container",
            "--format",
            "{{.Id}}",
            "ucp-proxy",
        ])
        .title("docker inspect ucp-proxy")
        .timeout(Duration::from_secs(30))
        .docker();
    // Without an answer, a rollback is not told from an upgrade that did not begin.
    let output = cx.run.manager(host).ok()?.run(command).await.ok()?;
    Some(output.stdout_text().trim().to_owned())
}
