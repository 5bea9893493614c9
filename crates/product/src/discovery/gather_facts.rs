//! Gathers facts about a host by running one script in a single round trip.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe, Polled, Polling};
use serde_json::{Value, json};

use crate::discovery::watched_paths::gather_with_files;
use crate::discovery::{emit_fact, emit_products, emit_versions, gather, run_script};
use crate::facts::{Cause, Facts, NodeState, SwarmState};
use crate::run::failure::log_unknown;
use crate::run::lost::is_named;
use crate::run::{ClusterDomain, Run};

pub struct GatherFacts(pub Use);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Use {
    /// Planning or applying changes.
    Run,
    /// Like `Run`, for a command that writes or removes the `files` of hosts.
    RunWithFiles,
    /// Like `Run`, for a swarm that may just have lost its quorum.
    Recovery,
    /// Producing an interactive report while the user waits.
    Report,
    /// Like `Report`, for the table of `describe hosts`, which needs few facts.
    HostTable,
}

impl Use {
    async fn gather(self, run: &Run, id: HostId) -> Result<Facts, Failure> {
        match self {
            Self::Run | Self::Recovery | Self::Report => gather(run, id).await,
            Self::RunWithFiles => gather_with_files(run, id).await,
            Self::HostTable => Ok(run_script(run, id, |script| script.table_command())
                .await?
                .0),
        }
    }
}

/// Information that may be temporarily unavailable on a manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Missing {
    Leader,
    /// Whether the swarm has a leader. An engine hangs for a while after the loss of quorum, and
    /// reports other errors while it forces the swarm for a run that was killed.
    Answer,
    /// Node states. A new leader lists each node as unknown until its first heartbeat (up to 5 s).
    Nodes,
}

impl Missing {
    fn is_in(self, facts: &Facts) -> bool {
        match self {
            Self::Leader => facts.is_without_leader(),
            Self::Answer => facts.is_hanging() || is_undecided(facts),
            Self::Nodes => facts
                .nodes
                .values()
                .any(|node| node.state == NodeState::Unknown),
        }
    }

    fn awaited(self) -> &'static str {
        match self {
            Self::Leader | Self::Nodes => "the election of a leader",
            Self::Answer => "the engine to answer",
        }
    }

    fn what(self) -> &'static str {
        match self {
            Self::Leader => "the managers of the swarm elect a leader",
            Self::Answer => "it does not report whether the swarm has a leader",
            Self::Nodes => "the nodes have not reported to the new leader yet",
        }
    }
}

/// Returns whether a node reports neither the nodes nor the lack of a leader. While the swarm is forced, it
/// does not even report that it is a manager.
fn is_undecided(facts: &Facts) -> bool {
    let swarm = &facts.swarm;
    let is_node = matches!(
        swarm.state,
        SwarmState::Pending | SwarmState::Active | SwarmState::Error
    );
    let is_worker = !swarm.is_manager
        && !swarm.managers.is_empty()
        && facts
            .node_id()
            .is_some_and(|own| !swarm.managers.contains_key(own));
    is_node && !is_worker && facts.nodes.is_empty() && !facts.reports_no_leader()
}

/// An election takes 10 to 20 s.
const ELECTION: (Missing, Duration) = (Missing::Leader, Duration::from_secs(30));

const RUN_TIMEOUTS: &[(Missing, Duration)] = &[ELECTION];

const ANSWER: (Missing, Duration) = (Missing::Answer, Duration::from_secs(90));

/// An engine can hang before an election, and also begin to hang during the wait for one.
const RECOVERY_TIMEOUTS: &[(Missing, Duration)] = &[ANSWER, ELECTION, ANSWER];

const REPORT_TIMEOUTS: &[(Missing, Duration)] = &[
    (Missing::Leader, Duration::from_secs(15)),
    (Missing::Nodes, Duration::from_secs(8)),
];

#[async_trait]
impl Observe<ClusterDomain> for GatherFacts {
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
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        *facts = self.0.gather(&cx.run, id).await?;
        // Facts gathered during an election are unusable, so wait for it to finish.
        let waits = match self.0 {
            Use::Run | Use::RunWithFiles => RUN_TIMEOUTS,
            Use::Recovery if is_named(&cx.run, id, facts) => RUN_TIMEOUTS,
            Use::Recovery => RECOVERY_TIMEOUTS,
            Use::Report | Use::HostTable => REPORT_TIMEOUTS,
        };
        for (missing, limit) in waits {
            if cx.run.is_manager(id)
                && missing.is_in(facts)
                && let Some(seen) = wait_for(cx, id, self.0, *missing, *limit).await
            {
                *facts = seen;
            }
        }
        let details = cx.run.host(id)?.connection_details().await;
        facts.probed.ssh_host_name = details
            .target
            .and_then(|target| other_name(cx.run.host_config(id).address(), &target));
        for (subject, cause) in &facts.unknown {
            if let Cause::Failed(cause) = cause {
                log_unknown(cx, id, subject, cause);
            }
        }
        emit_fact(cx, id, "os", facts.system.os.name.clone().into());
        let address = facts.network.internal_address.clone();
        emit_fact(cx, id, "internal_address", address.into());
        match self.0 {
            Use::Run | Use::RunWithFiles | Use::Recovery | Use::Report => {
                emit_versions(cx, id, &Facts::default(), facts)
            }
            Use::HostTable => {
                // Events keep their keys, also for the values that were not read.
                let mut engine = json!(facts.engine);
                (engine["needs_restart"], engine["started"]) = (Value::Null, Value::Null);
                emit_fact(cx, id, "engine", engine);
                emit_products(cx, id, &Facts::default(), facts);
            }
        }
        Ok(())
    }
}

/// Returns the host in `target` (`HOST:PORT`), if `address` is a name that differs from it.
fn other_name(address: &str, target: &str) -> Option<String> {
    let host = target.rsplit_once(':')?.0.trim_matches(['[', ']']);
    let is_name = address.parse::<IpAddr>().is_err();
    (is_name && !host.eq_ignore_ascii_case(address)).then(|| host.to_owned())
}

/// Polls until the missing information is available or the timeout expires, and returns the last
/// facts. A timeout is not an error here: a swarm without a quorum never elects a leader, and later
/// checks report that.
async fn wait_for(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts_for: Use,
    missing: Missing,
    limit: Duration,
) -> Option<Facts> {
    let last = Mutex::new(None);
    let keep = |seen| *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(seen);
    let polling = Polling::until(limit);
    let settled = cx.wait_until(id, missing.awaited(), polling, || async {
        let seen = facts_for.gather(&cx.run, id).await?;
        let polled = match missing.is_in(&seen) {
            true => Polled::NotYet(missing.what().to_owned()),
            false => Polled::Done(()),
        };
        keep(seen);
        Ok(polled)
    });
    let _ = settled.await;
    last.into_inner().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_name_that_ssh_replaces_is_an_alias() {
        for (address, target, expected) in [
            ("first", "10.0.0.1:22", Some("10.0.0.1")),
            ("first", "[fd00::1]:22", Some("fd00::1")),
            ("M1.example.com", "m1.example.com:2222", None),
            ("10.0.0.1", "127.0.0.1:2201", None),
        ] {
            assert_eq!(other_name(address, target).as_deref(), expected);
        }
    }
}
