//! Gathers the facts of a host: one script, one round trip.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe, Polled, Polling};

use crate::discovery::{emit_versions, gather, tell};
use crate::facts::{Facts, NodeState};
use crate::run::MkeDomain;

/// Gathers facts.
pub struct GatherFacts(pub Use);

/// What the facts are gathered for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// To change the hosts, or to plan that.
    Run,
    /// To tell somebody who waits for the answer.
    Report,
}

/// What managers do not know yet, and soon will.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Lack {
    /// Who leads them.
    Leader,
    /// How the nodes are: a new leader takes all of them for unknown until they have reported to it,
    /// within 5 s.
    Nodes,
}

impl Lack {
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

/// What a run waits for, and how long: an election takes 10 to 20 s.
const OF_RUN: &[(Lack, Duration)] = &[(Lack::Leader, Duration::from_secs(30))];

/// What a report waits for, and how long.
const OF_REPORT: &[(Lack, Duration)] = &[
    (Lack::Leader, Duration::from_secs(15)),
    (Lack::Nodes, Duration::from_secs(8)),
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
        // Facts of a swarm that elects a leader are of no use: it has one after 20 s at most.
        let waits = match self.0 {
            Use::Run => OF_RUN,
            Use::Report => OF_REPORT,
        };
        for (lack, limit) in waits {
            if cx.run.is_manager(id) && lack.is_in(facts) {
                wait_for(cx, id, *lack, *limit, facts).await;
            }
        }
        tell(cx, id, "os", facts.system.os.name.clone().into());
        let address = facts.network.internal_address.clone();
        tell(cx, id, "internal_address", address.into());
        emit_versions(cx, id, &Facts::default(), facts);
        Ok(())
    }
}

/// Gathers the facts again until they lack this no more, or the time is over: without a quorum there is
/// no leader, and then whoever reads the facts says so.
async fn wait_for(
    cx: &Context<MkeDomain>,
    id: HostId,
    lack: Lack,
    limit: Duration,
    facts: &mut Facts,
) {
    let last = Mutex::new(None);
    let keep = |seen| *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(seen);
    let polling = Polling::until(limit);
    let settled = cx.wait_until(id, "the election of a leader", polling, || async {
        let seen = gather(&cx.run, id).await?;
        let look = match lack.is_in(&seen) {
            true => Polled::NotYet(lack.what().to_owned()),
            false => Polled::Done(()),
        };
        keep(seen);
        Ok(look)
    });
    let _ = settled.await;
    if let Some(seen) = last.into_inner().unwrap_or_else(PoisonError::into_inner) {
        *facts = seen;
    }
}
