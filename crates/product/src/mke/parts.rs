//! Removes MKE's own services, containers and volumes, and keeps other objects named `ucp-*`.
//!
//! The order is services, kubelet, containers, volumes: each would recreate or hold those after it. Discovery
//! selects the parts, so the removal and its verification agree.

use std::time::Duration;

use configurer::Platform;
use phase::{ConcurrencyClass, Context, Failure, HostId, Polled};
use rig::Command;

use crate::check_id::CheckId;
use crate::discovery::{emit_versions, gather, poll_facts};
use crate::facts::{Facts, MkeOnHost};
use crate::run::failure::Classify as _;
use crate::run::retry::run_with_retry;
use crate::run::{ClusterDomain, Hosts};
use crate::tool::MKE;
use crate::tool::names::{MKE_NAMESPACE, MKE_VOLUMES};

/// Timeout for a removal, which is retried because agents may create containers while stopping.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Returns whether a host has a service, container or task of MKE, or its installer.
pub(crate) fn exist(facts: &Facts) -> bool {
    facts.mke.has_task
        || !facts.mke.containers.is_empty()
        || !facts.mke.services.is_empty()
        || facts.installers.contains_key(MKE.container)
}

/// Removes the services of MKE, then its other parts on all hosts.
pub(crate) async fn remove(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    remove_services(cx, leader).await?;
    remove_from_all(cx, hosts, |platform| {
        platform.remove_mke_parts(&[], &MKE_VOLUMES)
    })
    .await
}

/// Removes the tasks and containers of MKE from all hosts, then the volumes with `last`, and updates the facts.
/// A part that keeps running on a worker is only a warning: it holds no data of the cluster.
pub(super) async fn remove_from_all(
    cx: &Context<ClusterDomain>,
    hosts: &mut Hosts,
    last: fn(&dyn Platform) -> Command,
) -> Result<(), Failure> {
    let due = hosts
        .facts()
        .filter(|(_, facts)| facts.engine_runs() || facts.mke.has_task);
    let (due, known) = (Vec::from_iter(due.map(|(id, _)| id)), &*hosts);
    let results = cx.on_each_host(due, ConcurrencyClass::Own, |id| async move {
        let facts = &known[id].facts;
        let removed = async {
            let stopped = stop(cx, id, facts).await;
            let is_removed = stopped.is_ok();
            stopped.or_else(|failure| waive(cx, id, failure))?;
            if facts.engine_runs() {
                // A container that remains may hold a volume.
                let command = last(&*facts.platform()?);
                remove_volumes(cx, id, command).await.or_else(|failure| {
                    if is_removed {
                        Err(failure)
                    } else {
                        waive(cx, id, failure)
                    }
                })?;
            }
            let mut seen = gather(&cx.run, id).await?;
            emit_versions(cx, id, facts, &seen);
            if !is_removed {
                forget(&mut seen);
            }
            Ok((id, seen))
        };
        removed
            .await
            .map_err(|failure: Failure| failure.on_host(cx.roster.name(id)))
    });
    for result in results.await.into_iter().flatten() {
        let (id, seen) = result?;
        hosts[id].facts.update(seen);
    }
    Ok(())
}

/// Records that a host has no part of MKE.
pub(super) fn forget(facts: &mut Facts) {
    facts.mke = MkeOnHost::default();
    facts.installers.remove(MKE.container);
    facts.certificates.clear();
}

/// Turns a failed removal into a warning on a worker, or if its check is skipped.
fn waive(cx: &Context<ClusterDomain>, id: HostId, failure: Failure) -> Result<(), Failure> {
    let hint = format!(
        "see `docker ps -a` and `ctr -n {MKE_NAMESPACE} tasks ls` on the host; a reboot ends a task that hangs"
    );
    if cx.run.is_manager(id) || failure.unreachable || cx.stop.is_stopping() {
        let hint = format!("{hint}. Then run the same command again");
        return cx.enforce(id, CheckId::MkeLeftovers.failure(failure.or_hint(hint)));
    }
    cx.warn_of(
        CheckId::MkeLeftovers.as_str(),
        Some(id),
        failure.to_string(),
        Some(&hint),
    );
    Ok(())
}

async fn remove_services(cx: &Context<ClusterDomain>, leader: HostId) -> Result<(), Failure> {
    let what = "the MKE services to be removed";
    let removed = poll_facts(cx, leader, what, TIMEOUT, |facts| async move {
        if !facts.engine_runs() || facts.is_without_leader() {
            return Ok(Polled::NotYet("the services cannot be listed".to_owned()));
        }
        let names = &facts.mke.services;
        if names.is_empty() {
            return Ok(Polled::Done(()));
        }
        let command = Command::change("docker").args(["service", "rm"]);
        let command = command.args(names.iter().cloned()).timeout(TIMEOUT);
        attempt(cx, leader, command.docker(), names).await
    });
    removed.await
}

/// Removes the tasks and containers of MKE from one host. The swarm must no longer schedule an agent there.
pub(crate) async fn stop(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let stopped = poll_facts(
        cx,
        id,
        "the parts of MKE to be removed",
        TIMEOUT,
        |now| async move {
            let mut problems = Vec::new();
            if let Some(stop) = facts
                .platform()?
                .stop_mke_kubelet()
                .filter(|_| now.mke.has_task || now.mke.has_kubelet())
            {
                problems.push(attempt(cx, id, stop, &["the kubelet".to_owned()]).await?);
            }
            if let names @ [_, ..] = &now.mke.containers[..] {
                let command = facts.platform()?.remove_mke_parts(names, &[]);
                problems.push(attempt(cx, id, command, names).await?);
            }
            if facts.engine_runs() && !now.engine_runs() {
                problems.push(Polled::NotYet("the engine does not respond".to_owned()));
            }
            Ok(Polled::all(problems))
        },
    );
    stopped.await
}

pub(crate) async fn remove_volumes(
    cx: &Context<ClusterDomain>,
    id: HostId,
    command: Command,
) -> Result<(), Failure> {
    run_with_retry(cx, id, "the MKE volumes cannot be removed", command)
        .await
        .map(drop)
}

/// Runs a removal. The next poll checks its result.
async fn attempt(
    cx: &Context<ClusterDomain>,
    id: HostId,
    removal: Command,
    names: &[String],
) -> Result<Polled<()>, Failure> {
    Ok(match cx.run.host(id)?.run(removal).await {
        Ok(_) => Polled::NotYet(format!("removing {}", names.join(", "))),
        Err(error) => error.polled(),
    })
}
