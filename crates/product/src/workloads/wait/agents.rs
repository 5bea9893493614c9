//! Finds the standalone containers that run on several nodes. No orchestrator lists them.

use std::time::Duration;

use futures_util::future::join_all;
use phase::{Context, HostId};
use tokio::time::timeout;

use super::state::State;
use crate::run::ClusterDomain;
use crate::workloads::ids::NodeId;
use crate::workloads::read::{PARALLEL_READS, containers};

const TIMEOUT: Duration = Duration::from_secs(20);

/// Shows the ledger the containers of some hosts other than `host`, once in a run. An agent runs on most hosts of a
/// role, so a sample finds it, and a host that does not answer can be left out.
pub(super) async fn survey(cx: &Context<ClusterDomain>, state: &State, host: HostId) {
    let read = |(node, other): (NodeId, HostId)| async move {
        if let Ok(Ok(listed)) = timeout(TIMEOUT, containers::list(cx, other)).await {
            for one in listed
                .iter()
                .filter(|one| one.runs() && one.is_standalone())
            {
                state.ledger().note_container(&node, one.key());
            }
        }
    };
    let read_all = || async {
        let mut others: Vec<_> = state.session().hosts.clone().into_iter().collect();
        others.retain(|(node, other)| *other != host && !state.ledger().is_in_downtime(node));
        others.sort_by_key(|(_, other)| cx.run.role(*other) != cx.run.role(host));
        join_all(others.into_iter().take(PARALLEL_READS).map(read)).await;
    };
    state.agent_survey.get_or_init(read_all).await;
}
