//! Tells a dead service from one that is being deployed or restarted, for `status`.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

use crate::run::{Hosts, lock};
use crate::workloads::decide::baseline::{is_server, may_be_between_runs};
use crate::workloads::model::{Pattern, Slot, Workload};
use crate::workloads::read::services::{SERVING_AGE, Services};

/// How long a service may lack replicas after an update or a crash.
const DEPLOYMENT: Duration = Duration::from_mins(2);

/// Why a service lacks replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outage {
    /// It is being deployed without a failure, or waits between two runs.
    Ordinary,
    /// It has some replicas, or has an excuse for having none.
    Tolerated,
    Dead,
}

/// What explains the outages of a swarm at this moment.
pub(super) struct Excuses<'a> {
    hosts: &'a Hosts,
    /// The time on the leader, which dates the updates of services.
    now: Timestamp,
    /// The names of the services that a live run has taken down.
    maintained: BTreeSet<&'a str>,
    /// The networks of these services, and of those that were just deployed. Their clients may crash.
    disturbed: BTreeSet<&'a str>,
}

impl<'a> Excuses<'a> {
    /// `recorded` has the names of the workloads in the open records of nodes.
    pub(super) fn new(
        hosts: &'a Hosts,
        services: &'a Services,
        recorded: impl Iterator<Item = &'a str>,
    ) -> Self {
        let leader = hosts.cluster.leader.and_then(|id| hosts.facts_of(id));
        let skew = leader.map_or(0.0, |facts| facts.system.clock_skew_seconds);
        let now = SignedDuration::try_from_secs_f64(hosts.run.clock.now() + skew);
        let mut excuses = Self {
            hosts,
            now: now.and_then(Timestamp::from_duration).unwrap_or_default(),
            maintained: BTreeSet::new(),
            disturbed: BTreeSet::new(),
        };
        let all = || services.workloads.values();
        if lock::holder(hosts).is_some() {
            let pinned = all().filter(|it| it.spec.as_ref().is_some_and(|it| it.pin().is_some()));
            excuses.maintained = recorded.chain(pinned.map(|it| &*it.name)).collect();
        }
        let changing = all().filter(|it| {
            excuses.maintained.contains(&*it.name) || excuses.since_update(it) <= DEPLOYMENT
        });
        let specs = changing.filter_map(|service| service.spec.as_deref());
        excuses.disturbed = specs.flat_map(|spec| spec.networks()).collect();
        excuses
    }

    fn since_update(&self, service: &Workload) -> Duration {
        let updated = service.spec.as_ref().and_then(|spec| spec.updated_at());
        updated.map_or(Duration::MAX, |updated| {
            Duration::try_from(self.now.duration_since(updated)).unwrap_or_default()
        })
    }

    /// Judges a service that has `running` of its `wanted` replicas.
    pub(super) fn judge(&self, service: &Workload, running: usize, wanted: usize) -> Outage {
        let run = &self.hosts.run;
        let slots = || service.slots.values();
        // A task with the exit status of a killed one leaves no `problem`, however often it fails.
        let has_no_problem =
            service.problem.is_none() && !slots().any(|it| is_looping(service, it));
        // A large image or a long health check is no failure.
        let patience = match service.is_starting && has_no_problem {
            true => run.drain_timeout().max(DEPLOYMENT),
            false => DEPLOYMENT,
        };
        let is_deployed = self.since_update(service) <= patience;
        // The swarm makes no further attempt in a slot that it has given up.
        let attempts = || slots().filter(|it| it.attempt.is_some());
        let is_pursued = slots().next().is_none() || attempts().count() >= wanted;
        let is_resting = !is_server(service)
            && attempts().next().is_some()
            && attempts().all(|it| it.completed.is_some());
        let has_failed = service.failing().next().is_some();
        if has_no_problem && !has_failed && is_pursued && (is_deployed || is_resting) {
            return Outage::Ordinary;
        }
        let is_recent = |slot: &Slot| slot.outage.is_some_and(|it| it < patience);
        let has_just_failed = slots().any(|it| is_recent(it) && !keeps_quitting(service, it));
        let mut networks = service.spec.iter().flat_map(|spec| spec.networks());
        let is_excused = running > 0
            || is_deployed
            || has_just_failed
            || slots().any(|it| may_be_between_runs(service, it))
            || service.is_agent()
            || service.is_ignored(run)
            || self.maintained.contains(&*service.name)
            || networks.any(|network| self.disturbed.contains(network));
        match is_excused {
            true => Outage::Tolerated,
            false => Outage::Dead,
        }
    }
}

/// Returns whether the tasks of a service that count as running are only attempts of a crash loop.
pub(super) fn only_crashes(service: &Workload, services: &Services) -> bool {
    !service.slots.is_empty()
        && !services.serving.contains(&service.id)
        && service.slots.values().all(|slot| is_looping(service, slot))
}

fn is_looping(service: &Workload, slot: &Slot) -> bool {
    slot.pattern == Pattern::CrashLoop || keeps_quitting(service, slot)
}

/// Returns whether a server keeps exiting with 0 as soon as it has started, as one that detaches does.
fn keeps_quitting(service: &Workload, slot: &Slot) -> bool {
    // The lifetime is an upper bound, which includes the restart delay and the start.
    let delay = service.spec.as_ref().map(|spec| spec.restart_delay());
    let limit = delay.unwrap_or_default().saturating_add(SERVING_AGE * 2);
    let lifetime = slot.exits.first().and_then(|exit| exit.lifetime);
    is_server(service)
        && matches!(slot.pattern, Pattern::Completes(_))
        && lifetime.is_some_and(|it| it <= limit)
}
