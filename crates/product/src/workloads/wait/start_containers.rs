//! Starts the containers that the engine has left stopped.
//!
//! The engine tries once to start a container with a restart policy. That fails on an overlay
//! network while the node is drained, so launchpad starts such a container after the drain.

use std::time::Duration;

use config::Role;
use phase::{Context, Failure, HostId, Polled, Polling};
use rig::Command;

use crate::run::retry::retry;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node::Node;
use crate::swarm::node_changes::Change;
use crate::workloads::read::containers::{Container, docker, list, meant_to_run};
use crate::workloads::text;

/// How long a node may take to get its overlay networks after a drain.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the containers that the engine has failed to start again. This needs no record.
async fn unstarted(cx: &Context<ClusterDomain>, host: HostId) -> Result<Vec<Container>, Failure> {
    let find = || async {
        let mut all = list(cx, host).await?;
        all.retain(|one| one.status.starts_with("Exited"));
        meant_to_run(cx, host, all).await
    };
    retry(cx, host, "list the containers", find).await
}

/// Starts the containers of a node that an interrupted run had left drained. One that does not start
/// may have been broken for long, so only the record of the downtime makes that a failure.
pub(crate) async fn start_all(cx: &Context<ClusterDomain>, host: HostId) {
    let started = async { start_when_attached(cx, host, &unstarted(cx, host).await?).await };
    if let Err(failure) = started.await {
        cx.warn(
            Some(host),
            failure.to_string(),
            Some("see `docker ps --all` on the host"),
        );
    }
}

/// Repeats [`start`], because the engine does not find an overlay network right after a drain.
async fn start_when_attached(
    cx: &Context<ClusterDomain>,
    host: HostId,
    down: &[Container],
) -> Result<(), Failure> {
    let poll = || async {
        Ok(match start(cx, host, down).await {
            Ok(()) => Polled::Done(()),
            Err(failure) => Polled::NotYet(refusal(&failure)),
        })
    };
    let what = format!(
        "stopped containers to start ({})",
        text::list(down.iter().map(|one| &one.name), ", ")
    );
    cx.wait_until(host, &what, Polling::until(ATTACH_TIMEOUT), poll)
        .await
}

/// Returns the engine's reason for a failure of [`start`].
pub(crate) fn refusal(failure: &Failure) -> String {
    let said = failure
        .command
        .as_ref()
        .and_then(|command| command.stderr_tail.first());
    said.cloned().unwrap_or_else(|| failure.to_string())
}

/// Starts the containers of an MSR replica that could not attach to their overlay network. The node
/// must get tasks again for that, but stays cordoned and labelled.
pub(crate) async fn start_replica(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    if cx.run.role(host) != Role::Msr && !hosts[host].facts.has_replica() {
        return Ok(());
    }
    let mut down = unstarted(cx, host).await?;
    down.retain(Container::is_of_msr);
    if !down.is_empty() {
        Node::of(host, hosts)?
            .change(cx, host, &Change::Restore)
            .await?;
        start_when_attached(cx, host, &down).await?;
    }
    Ok(())
}

pub(crate) async fn start(
    cx: &Context<ClusterDomain>,
    host: HostId,
    stopped: &[Container],
) -> Result<(), Failure> {
    if stopped.is_empty() {
        return Ok(());
    }
    let command = Command::change("docker")
        .arg("start")
        .args(stopped.iter().map(|one| &one.id));
    docker(&cx.run, host, "start the containers", command).await?;
    let names = text::list(stopped.iter().map(|one| &one.name), ", ");
    cx.progress(
        host,
        format!("started the containers that had not returned: {names}"),
    );
    Ok(())
}
