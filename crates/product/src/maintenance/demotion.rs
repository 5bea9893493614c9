//! Demotes a running manager, for a change of its role and for its removal.

use std::time::Duration;

use phase::{Context, Failure, HostId, LossKind, Polled, Polling};
use tokio::time::Instant;

use crate::check_id::CheckId;
use crate::mke::readiness;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::health::{SILENT, health_of, probe_other};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;

/// Timeout for the engine, and for MKE, to turn a demoted host into a worker.
pub(super) const TIMEOUT: Duration = Duration::from_secs(600);

/// Takes the vote of a manager away. If its MKE serves, waits until MKE has made it a worker: until
/// then, MKE may count it for its majority, and a drain would stop the agent that reconfigures it.
///
/// Its host need not be in the configuration, so `leader` observes it.
pub(super) async fn demote(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    node: &str,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let address = hosts[leader].facts.swarm.managers.get(node);
    let address = address.filter(|_| hosts.cluster.mke_version().is_some());
    let listed = hosts.cluster.nodes.get(node);
    let mut serving = None;
    if let Some(address) = address.filter(|_| listed.is_some_and(|node| !node.is_down())) {
        serving = health_of(&probe_other(&cx.run, leader, address).await?)
            .is_healthy()
            .then_some(address);
    }
    nodes::change(cx, leader, node, &cx.run.manager(leader)?, &Change::Demote).await?;
    cx.destroyed(leader, LossKind::ManagerRole);
    nodes::wait_for_demotion(cx, leader, node).await?;
    let Some(address) = serving else {
        return Ok(());
    };

    let (name, started) = (listed.map_or(node, |node| &node.hostname), Instant::now());
    let what = format!("MKE to make `{name}` a worker");
    let demoted = cx.wait_until(leader, &what, Polling::until(TIMEOUT), || async {
        Ok(match probe_other(&cx.run, leader, address).await {
            Err(failure) => Polled::failed(failure),
            Ok(answer) if answer != SILENT => {
                Polled::NotYet("its controller still runs".to_owned())
            }
            Ok(_) => readiness::objection(cx, hosts, node, started)
                .await
                .map_or(Polled::Done(()), Polled::NotYet),
        })
    });
    let hint =
        format!("see `docker ps -a` on `{name}` before you demote or remove another manager");
    demoted
        .await
        .or_else(|failure| cx.enforce(leader, CheckId::MkeDemotion.failure(failure.or_hint(hint))))
}
