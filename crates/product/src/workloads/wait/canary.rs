//! Pauses a node, and moves one replica of each service that its drain would otherwise stop entirely.

use phase::{Context, Failure, HostId};

use super::moves::MoveWait;
use super::recovery;
use super::state::State;
use crate::check_id::CheckId;
use crate::run::ClusterDomain;
use crate::run::retry::retry;
use crate::swarm::node::Node;
use crate::swarm::node_changes::Change;
use crate::workloads::decide::canary::Canaries;
use crate::workloads::ids::NodeId;
use crate::workloads::read::containers;
use crate::workloads::text::list;

/// Tests the canaries of a node, if it has any. The node stays paused until it is drained, or its drain is reverted.
///
/// # Errors
///
/// Fails if a canary does not work on another node, unless an override accepts the outage.
pub(crate) async fn test(
    cx: &Context<ClusterDomain>,
    host: HostId,
    node: &Node,
) -> Result<(), Failure> {
    let state = &*cx.run.cache::<State>();
    let id = NodeId::new(&node.id);
    let Some(mut canaries) = Canaries::of(&state.ledger(), &id) else {
        return Ok(());
    };
    let names = list(canaries.tasks().values().map(|service| &service.name), ", ");
    cx.progress(
        host,
        format!("moving one replica first, because all are on this node: {names}"),
    );
    // Otherwise, the swarm could start the replacement on the same node.
    node.change(cx, host, &Change::Pause).await?;
    let stopped = retry(cx, host, "stop one replica", || stop(cx, host, &canaries)).await;
    match stopped {
        Ok(()) => {
            let wait = MoveWait {
                host,
                node: &id,
                entries: canaries.entries(),
                what: "one replica to work on another node",
                title: "not drained, because the test with one replica on another node has not succeeded",
            };
            // If the run continues without one service, the others still get their test.
            while !wait
                .run(cx, &mut |ledger, evidence, services, time| {
                    canaries.judge(ledger, evidence, services, time)
                })
                .await?
            {}
        }
        Err(failure) if recovery::is_overridden(&cx.run) => {
            cx.warn(Some(host), format!("{failure}; continuing"), None);
        }
        Err(failure) => {
            let hint = "see `docker ps` on the host; `--force-drain` stops all replicas together";
            return Err(CheckId::WorkloadDown.failure(failure.or_hint(hint)));
        }
    }
    Ok(())
}

/// Notes that the drain now stops all other workloads of the node.
pub(crate) fn end(cx: &Context<ClusterDomain>, node: &Node) {
    let state = cx.run.cache::<State>();
    state.ledger().end_canaries(&NodeId::new(&node.id));
}

/// Stops the containers of the canaries that still run. The swarm has no command that moves a single task.
async fn stop(
    cx: &Context<ClusterDomain>,
    host: HostId,
    canaries: &Canaries,
) -> Result<(), Failure> {
    let tasks = canaries.tasks();
    let mut running = containers::list(cx, host).await?;
    running.retain(|one| one.runs() && tasks.contains_key(one.replica()));
    if running.is_empty() {
        return Ok(());
    }
    let grace = tasks
        .values()
        .filter_map(|service| Some(service.spec.as_ref()?.stop_grace_period()))
        .max()
        .unwrap_or_default();
    containers::stop(cx, host, &running, grace).await
}
