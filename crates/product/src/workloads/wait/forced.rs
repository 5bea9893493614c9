//! Finds the services that lack replicas after a swarm has been forced.
//!
//! The swarm lists the stopped tasks of the forced manager, and those of the lost hosts, as running
//! for a while. So its own count of replicas proves nothing.

use std::time::Duration;

use phase::{Context, Failure, HostId};

use crate::run::{ClusterDomain, Hosts};
use crate::tool::messages::NO_SUITABLE_NODE;
use crate::workloads::decide::baseline::{is_server, may_be_between_runs};
use crate::workloads::ids::NodeId;
use crate::workloads::model::{Kind, Presence, Slot, Workload};
use crate::workloads::read::containers;
use crate::workloads::read::services::{self, Detail, SERVING_AGE, Specifications};
use crate::workloads::service_spec::Condition;

/// A service with fewer running replicas than it should have.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Lacking {
    /// Such as `web (1/2)`.
    pub(crate) text: String,
    pub(crate) prospect: Prospect,
    restart_delay: Duration,
}

impl Lacking {
    /// Returns whether the swarm may start another replica within this time.
    pub(crate) fn may_return_in(&self, timeout: Duration) -> bool {
        match self.prospect {
            Prospect::Expected => true,
            Prospect::Delayed => self.restart_delay < timeout,
            Prospect::Abandoned | Prospect::NoNode => false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Prospect {
    /// The swarm is going to start another replica.
    Expected,
    /// It could run, but the swarm has given up.
    Abandoned,
    /// Its rules leave it no node, as long as the lost hosts are not replaced.
    NoNode,
    /// It waits for a long restart delay, as a job does between its runs.
    Delayed,
}

/// Returns the services that lack replicas, without those of MKE.
pub(crate) async fn lacking(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<Vec<Lacking>, Failure> {
    let mut found = services::read(cx, leader, Detail::Specs).await?;
    found.specify(&mut Specifications::new());
    let own = containers::list(cx, leader).await?;
    let runs = |slot: &Slot| {
        // A younger task may be one attempt of a crash loop.
        let has_settled = slot.age.is_none_or(|age| age >= SERVING_AGE);
        let (Some(task), true) = (&slot.ready, has_settled) else {
            return false;
        };
        if hosts[leader].facts.node_id() != Some(&slot.node) {
            return hosts.cluster.nodes.contains_key(&slot.node)
                && found.presence(&NodeId::new(&slot.node)) != Presence::Unready;
        }
        own.iter().any(|it| it.runs() && it.name.ends_with(task))
    };
    let are_nodes_known = found.unreported.is_empty();
    let all = found.workloads.values();
    let all = all.filter(|service| !service.is_vendor && !service.is_ignored(&cx.run));
    let lacking = all.filter_map(|service| {
        // A restore has chosen the host of such a service, so the lack of a node is a fault.
        let is_placed = service.spec.as_ref().and_then(|spec| spec.pin()).is_some();
        let may_lack_node = are_nodes_known && !(is_placed && cx.run.restores_swarm());
        judge(service, runs, may_lack_node)
    });
    Ok(lacking.collect())
}

/// `runs` tells whether a slot has a task that runs, and is going to stay.
fn judge(service: &Workload, runs: impl Fn(&Slot) -> bool, may_lack_node: bool) -> Option<Lacking> {
    let mut specs = service.spec.iter();
    let runs_once = specs.any(|spec| spec.restart_policy().condition == Condition::None);
    if service.kind == Kind::Job || runs_once || service.is_periodic && !is_server(service) {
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
    let delayed = count(&|slot| may_be_between_runs(service, slot));
    let problem = service.problem.as_deref().unwrap_or_default();
    let has_no_node =
        problem.starts_with(NO_SUITABLE_NODE) && may_lack_node && !service.is_starting;
    let prospect = if running < listed || service.slots.len() < wanted {
        Prospect::Expected
    } else if running >= attempted {
        Prospect::Abandoned
    } else if has_no_node {
        Prospect::NoNode
    } else if running + delayed >= wanted {
        Prospect::Delayed
    } else {
        Prospect::Expected
    };
    let restart_delay = service.spec.as_ref().map(|spec| spec.restart_delay());
    (running < wanted).then(|| Lacking {
        text: format!("{} ({running}/{wanted})", service.name),
        prospect,
        restart_delay: restart_delay.unwrap_or_default(),
    })
}

#[cfg(test)]
mod tests {
    use super::Prospect::{Abandoned, Expected, NoNode};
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
    fn only_replicas_that_the_swarm_will_start_are_expected() {
        for (second, problem, are_nodes_known, expected) in [
            (Some("running"), "", true, None),
            (Some("complete"), "", true, None),
            (Some("stale"), "", true, Some(Expected)),
            (Some("pending"), "", true, Some(Expected)),
            (None, "", true, Some(Expected)),
            (Some("pending"), NO_SUITABLE_NODE, false, Some(Expected)),
            (Some("pending"), NO_SUITABLE_NODE, true, Some(NoNode)),
            (Some("failed"), "non-zero exit", true, Some(Abandoned)),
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

            let found = found.map(|lacking| lacking.prospect);
            assert_eq!(found, expected, "{second:?}: {problem}");
        }
    }
}
