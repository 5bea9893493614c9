//! Finds the services that lack replicas after a swarm has been forced.
//!
//! Forcing stops the tasks of the surviving manager in the background. They keep running for their
//! grace period, and the swarm lists them and those of the lost managers as running for a while.
//! So its own count of replicas proves nothing.

use std::time::Duration;

use phase::{Context, Failure, HostId};

use crate::run::{ClusterDomain, Hosts};
use crate::tool::messages::NO_SUITABLE_NODE;
use crate::workloads::ids::NodeId;
use crate::workloads::model::{Kind, Presence, Slot, Workload};
use crate::workloads::read::containers;
use crate::workloads::read::services::{self, Detail, Specifications};

/// How much longer than its grace period a task takes to stop. It leaves its networks 2 s before.
const STOP_DELAY: Duration = Duration::from_secs(10);

/// A service with fewer running replicas than it should have.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Lacking {
    /// Such as `web (1/2)`.
    pub(crate) text: String,
    /// Whether the swarm is going to start another replica.
    pub(crate) is_expected: bool,
}

/// Returns the services that lack replicas, without those of MKE. `leader` was forced at least
/// `waited` ago.
pub(crate) async fn lacking(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
    waited: Duration,
) -> Result<Vec<Lacking>, Failure> {
    let mut found = services::read(cx, leader, Detail::Specs).await?;
    found.specify(&mut Specifications::new());
    let own = containers::list(cx, leader).await?;
    let runs = |service: &Workload, slot: &Slot| {
        let Some(task) = &slot.ready else {
            return false;
        };
        if hosts[leader].facts.node_id() != Some(&slot.node) {
            return hosts.cluster.nodes.contains_key(&slot.node)
                && found.presence(&NodeId::new(&slot.node)) != Presence::Unready;
        }
        let grace = service.spec.as_ref().map(|spec| spec.stop_grace_period());
        let mut running = own.iter().filter(|it| it.status.starts_with("Up"));
        running.any(|container| container.name.ends_with(task))
            && !may_be_stopping(slot.age, grace.unwrap_or_default(), waited)
    };
    let are_nodes_known = found.unreported.is_empty();
    let all = found.workloads.values();
    let all = all.filter(|service| !service.is_vendor && !service.is_ignored(&cx.run));
    let lacking =
        all.filter_map(|service| judge(service, |slot| runs(service, slot), are_nodes_known));
    Ok(lacking.collect())
}

/// Returns whether a task of this age on the forced manager may be in its grace period.
fn may_be_stopping(age: Option<Duration>, grace: Duration, waited: Duration) -> bool {
    age.is_none_or(|age| age > waited) && waited < grace + STOP_DELAY
}

/// `runs` tells whether a slot has a task that runs, and is going to stay.
fn judge(
    service: &Workload,
    runs: impl Fn(&Slot) -> bool,
    are_nodes_known: bool,
) -> Option<Lacking> {
    if service.kind == Kind::Job || service.is_periodic {
        return None;
    }
    let count = |is: &dyn Fn(&Slot) -> bool| service.slots.values().filter(|it| is(it)).count();
    let listed = count(&|slot| slot.ready.is_some());
    let running = count(&runs);
    let attempted = count(&|slot| slot.attempt.is_some());
    let wanted = if service.kind == Kind::Global {
        attempted
    } else {
        let finished = count(&|slot| slot.attempt.is_none() && slot.completed.is_some());
        service.desired.saturating_sub(finished)
    };
    let problem = service.problem.as_deref().unwrap_or_default();
    let has_no_node =
        problem.starts_with(NO_SUITABLE_NODE) && are_nodes_known && !service.is_starting;
    (running < wanted).then(|| Lacking {
        text: format!("{} ({running}/{wanted})", service.name),
        is_expected: running < listed
            || service.slots.len() < wanted
            || running < attempted && !has_no_node,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn slot(state: &str) -> Slot {
        let task = |states: &[&str]| states.contains(&state).then(|| state.to_owned());
        Slot {
            attempt: task(&["running", "stale", "pending"]),
            ready: task(&["running", "stale"]),
            completed: task(&["complete"]),
            ..Slot::default()
        }
    }

    #[test]
    fn an_old_task_counts_only_after_its_grace_period() {
        let seconds = Duration::from_secs;
        for (age, waited, expected) in [
            (None, 0, true),
            (Some(120), 12, true),
            (Some(120), 20, false),
            (Some(2), 12, false),
        ] {
            let found = may_be_stopping(age.map(seconds), seconds(10), seconds(waited));

            assert_eq!(found, expected, "{age:?} after {waited} s");
        }
    }

    #[test]
    fn only_replicas_that_the_swarm_will_start_are_expected() {
        for (second, problem, are_nodes_known, expected) in [
            (Some("running"), "", true, None),
            (Some("complete"), "", true, None),
            (Some("stale"), "", true, Some(true)),
            (Some("pending"), "", true, Some(true)),
            (None, "", true, Some(true)),
            (Some("pending"), NO_SUITABLE_NODE, false, Some(true)),
            (Some("pending"), NO_SUITABLE_NODE, true, Some(false)),
            (Some("failed"), "non-zero exit", true, Some(false)),
        ] {
            let states = ["running"].into_iter().chain(second).enumerate();
            let service = Workload {
                desired: 2,
                problem: Some(problem.to_owned()),
                slots: states.map(|(at, it)| (at.to_string(), slot(it))).collect(),
                ..Workload::default()
            };

            let runs = |slot: &Slot| slot.ready.as_deref() == Some("running");
            let found = judge(&service, runs, are_nodes_known);

            let found = found.map(|lacking| lacking.is_expected);
            assert_eq!(found, expected, "{second:?}: {problem}");
        }
    }
}
