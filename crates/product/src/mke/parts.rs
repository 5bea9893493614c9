//! Removes MKE's own services, containers and volumes, and keeps other objects named `ucp-*`.
//!
//! Discovery selects the services and containers, so the removal and its postcondition agree.

use std::time::Duration;

use phase::{ConcurrencyClass, Context, Failure, HostId, Polled};
use rig::Command;

use crate::discovery::poll_facts;
use crate::facts::Facts;
use crate::run::failure::Classify as _;
use crate::run::retry::run_with_retry;
use crate::run::{Hosts, MkeDomain};
use crate::tool::{MKE, MKE_VOLUMES};

/// Timeout for a removal, which is retried because agents may create containers while stopping.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Returns whether a host has a service or container of MKE, or its installer.
pub(crate) fn exist(facts: &Facts) -> bool {
    !facts.mke.containers.is_empty()
        || !facts.mke.services.is_empty()
        || facts.installers.contains_key(MKE.container)
}

/// Removes the services of MKE, then its containers and volumes on all hosts with a running engine.
pub(crate) async fn remove(
    cx: &Context<MkeDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    remove_services(cx, leader).await?;
    let running = hosts.facts().filter(|(_, facts)| facts.engine_runs());
    let running: Vec<HostId> = running.map(|(id, _)| id).collect();
    let results = cx
        .on_each_host(running, ConcurrencyClass::Own, |id| async move {
            let removed = remove_from_host(cx, id, &hosts[id].facts, &MKE_VOLUMES).await;
            removed.map_err(|failure| failure.on_host(cx.roster.name(id)))
        })
        .await;
    results.into_iter().flatten().collect()
}

async fn remove_services(cx: &Context<MkeDomain>, leader: HostId) -> Result<(), Failure> {
    let what = "the services of MKE to be removed";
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

/// Removes the containers of MKE from one host, and then `volumes`. The swarm must no longer
/// schedule an agent on the host.
pub(crate) async fn remove_from_host(
    cx: &Context<MkeDomain>,
    id: HostId,
    facts: &Facts,
    volumes: &[&str],
) -> Result<(), Failure> {
    let what = "the containers of MKE to be removed";
    let removed = poll_facts(cx, id, what, TIMEOUT, |now| async move {
        if !now.engine_runs() {
            return Ok(Polled::NotYet("the engine does not respond".to_owned()));
        }
        let names = &now.mke.containers;
        if names.is_empty() {
            return Ok(Polled::Done(()));
        }
        let command = facts.platform()?.remove_mke_parts(names, &[]);
        attempt(cx, id, command, names).await
    });
    removed.await?;
    let command = facts.platform()?.remove_mke_parts(&[], volumes);
    let failed = "the volumes of MKE cannot be removed";
    run_with_retry(cx, id, failed, command).await.map(drop)
}

/// Runs a removal. The next poll checks its result.
async fn attempt(
    cx: &Context<MkeDomain>,
    id: HostId,
    removal: Command,
    names: &[String],
) -> Result<Polled<()>, Failure> {
    Ok(match cx.run.host(id)?.run(removal).await {
        Ok(_) => Polled::NotYet(format!("removing {}", names.join(", "))),
        Err(error) => error.polled(),
    })
}
