//! Gathers facts about a host by running one script in a single round trip.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe, Polled, Polling};

use crate::discovery::{emit_fact, emit_versions, gather};
use crate::facts::{Facts, NodeState};
use crate::run::MkeDomain;

pub struct GatherFacts(pub Use);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// Planning or applying changes.
    Run,
    /// Producing an interactive report while the user waits.
    Report,
}

/// Information that may be temporarily unavailable on a manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Missing {
    Leader,
    /// Node states. A new leader lists each node as unknown until its first heartbeat (up to 5 s).
    Nodes,
}

impl Missing {
    fn is_in(self, facts: &Facts) -> bool {
        match self {
            Self::Leader => facts.is_without_leader(),
            Self::Nodes => facts
                .nodes
                .values()
                .any(|node| node.state == NodeState::Unknown),
        }
    }

    fn what(self) -> &'static str {
        match self {
            Self::Leader => "the managers of the swarm elect a leader",
            Self::Nodes => "the nodes have not reported to the new leader yet",
        }
    }
}

/// An election takes 10 to 20 s.
const RUN_TIMEOUTS: &[(Missing, Duration)] = &[(Missing::Leader, Duration::from_secs(30))];

const REPORT_TIMEOUTS: &[(Missing, Duration)] = &[
    (Missing::Leader, Duration::from_secs(15)),
    (Missing::Nodes, Duration::from_secs(8)),
];

#[async_trait]
impl Observe<MkeDomain> for GatherFacts {
    fn id(&self) -> &'static str {
        "gather-facts"
    }

    fn title(&self) -> &'static str {
        "Gather facts"
    }

    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Gather
    }

    async fn observe(
        &self,
        cx: &Context<MkeDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        *facts = gather(&cx.run, id).await?;
        // Facts gathered during an election are unusable, so wait for it to finish.
        let waits = match self.0 {
            Use::Run => RUN_TIMEOUTS,
            Use::Report => REPORT_TIMEOUTS,
        };
        for (missing, limit) in waits {
            if cx.run.is_manager(id) && missing.is_in(facts) {
                wait_for(cx, id, *missing, *limit, facts).await;
            }
        }
        emit_fact(cx, id, "os", facts.system.os.name.clone().into());
        let address = facts.network.internal_address.clone();
        emit_fact(cx, id, "internal_address", address.into());
        emit_versions(cx, id, &Facts::default(), facts);
        Ok(())
    }
}

/// Polls until the missing information is available or the timeout expires. A timeout is not an
/// error here: a swarm without a quorum never elects a leader, and later checks report that.
async fn wait_for(
    cx: &Context<MkeDomain>,
    id: HostId,
    missing: Missing,
    limit: Duration,
    facts: &mut Facts,
) {
    let last = Mutex::new(None);
    let keep = |seen| *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(seen);
    let polling = Polling::until(limit);
    let settled = cx.wait_until(id, "the election of a leader", polling, || async {
        let seen = gather(&cx.run, id).await?;
        let polled = match missing.is_in(&seen) {
            true => Polled::NotYet(missing.what().to_owned()),
            false => Polled::Done(()),
        };
        keep(seen);
        Ok(polled)
    });
    let _ = settled.await;
    if let Some(seen) = last.into_inner().unwrap_or_else(PoisonError::into_inner) {
        *facts = seen;
    }
}
