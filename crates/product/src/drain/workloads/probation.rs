//! Decides whether replicas that have returned from a downtime fail again, and when they are trusted.
//!
//! For example, a task is seen back on w1 at 0 s, and crashes at 15 s. Before w3 goes down at 20 s, its
//! slot has another task, and a failure in its history: a relapse. The service counts as down until
//! its tasks on w1 have been ready for 50 s, twice as long as the failed one can have been.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::census::{Census, Place, Slot, Workload};
use super::record::Entry;
use super::stability::SETTLE_TIME;

/// A replica that is still ready so long after its return is not watched any further.
const PERIOD: Duration = Duration::from_mins(10);

/// The replicas that have returned recently, by the id of the node that was down.
#[derive(Default)]
pub(super) struct Probation(BTreeMap<String, Returned>);

struct Returned {
    place: Place,
    checked: Instant,
    /// By the id of the workload.
    workloads: BTreeMap<String, Watched>,
}

struct Watched {
    /// The closed entry of the record.
    entry: Entry,
    since: Instant,
    slots: BTreeMap<String, Slot>,
}

/// What a workload must show after one of its replicas has failed again. Records of downtimes store this.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Relapse {
    /// The nodes of the failed replicas.
    nodes: BTreeSet<String>,
    /// How long the replicas on these nodes must stay ready.
    seconds: u16,
}

/// Follows a workload with a [`Relapse`] through a wait.
#[derive(Default)]
pub(super) struct Proof {
    replicas: Vec<(String, String, usize)>,
    since: Duration,
    /// The latest error, which a workload shows only while it is not ready.
    pub(super) problem: Option<String>,
}

impl Probation {
    /// Watches ready replicas of the workload whose `entry` the downtime of `place` has closed.
    pub(super) fn watch(
        &mut self,
        place: &Place,
        id: &str,
        entry: Entry,
        slots: BTreeMap<String, Slot>,
        now: Instant,
    ) {
        let new = || Returned {
            place: place.clone(),
            checked: now,
            workloads: BTreeMap::new(),
        };
        let returned = self.0.entry(place.swarm_id.clone()).or_insert_with(new);
        returned.workloads.insert(
            id.to_owned(),
            Watched {
                entry,
                since: now,
                slots,
            },
        );
        self.prune();
    }

    /// Forgets the replicas on a node that launchpad takes down.
    pub(super) fn forget(&mut self, down: &Place) {
        for (node, returned) in &mut self.0 {
            for watched in returned.workloads.values_mut() {
                let workload = watched.entry.workload();
                if !workload.is_container() || *node == down.swarm_id {
                    watched
                        .slots
                        .retain(|_, slot| Some(slot.node.as_str()) != workload.node_name(down));
                }
            }
        }
        self.prune();
    }

    /// Returns the `most` nodes that were checked longest ago, each with its watched workloads.
    pub(super) fn take_due(&mut self, most: usize, now: Instant) -> Vec<(Place, Census)> {
        let mut all = Vec::from_iter(self.0.values_mut());
        all.sort_by_key(|one| one.checked);
        let take = |one: &mut Returned| {
            one.checked = now;
            let known = one
                .workloads
                .iter()
                .map(|(id, watched)| (id.clone(), watched.entry.workload()));
            (one.place.clone(), known.collect())
        };
        all.into_iter().take(most).map(take).collect()
    }

    /// Returns whether a watched task has ended. Only the history of its slot shows how.
    pub(super) fn needs_history(&self, services: &Census) -> bool {
        let mut all = self.0.values().flat_map(|one| &one.workloads);
        all.any(|(id, watched)| {
            services.get(id).is_some_and(|service| {
                watched
                    .slots
                    .iter()
                    .any(|(key, slot)| !is_unchanged(service, key, slot))
            })
        })
    }

    /// Returns the entries to reopen, each with its node and id. `current` returns a workload by these two,
    /// if it was read.
    pub(super) fn observe<'w>(
        &mut self,
        now: Instant,
        current: impl Fn(&str, &str) -> Option<&'w Workload>,
    ) -> Vec<(Place, String, Entry)> {
        let mut reopened = Vec::new();
        for (node, returned) in &mut self.0 {
            returned.workloads.retain(|id, watched| {
                let Some(workload) = current(node, id) else {
                    return returned.checked < watched.since + PERIOD;
                };
                let Some(relapse) = watched.relapse(workload, now) else {
                    watched
                        .slots
                        .retain(|key, slot| is_unchanged(workload, key, slot));
                    return now < watched.since + PERIOD;
                };
                let entry = Entry {
                    relapse: Some(relapse),
                    is_inherited: true,
                    ..watched.entry.clone()
                };
                reopened.push((returned.place.clone(), id.clone(), entry));
                false
            });
        }
        self.prune();
        reopened
    }

    fn prune(&mut self) {
        self.0.retain(|_, one| {
            one.workloads.retain(|_, watched| !watched.slots.is_empty());
            !one.workloads.is_empty()
        });
    }
}

fn is_unchanged(workload: &Workload, key: &str, before: &Slot) -> bool {
    workload
        .slots
        .get(key)
        .is_some_and(|slot| slot.continues(before))
}

impl Watched {
    fn relapse(&self, workload: &Workload, now: Instant) -> Option<Relapse> {
        // An update replaces a task in its slot, but a pod or a container in a new one.
        let has_failed = |(key, before): &(&String, &Slot)| {
            workload.slots.get(*key).is_some_and(|slot| {
                !slot.continues(before)
                    && (slot.has_failed || !workload.is_service() && !slot.recycles)
            })
        };
        let most = now - self.since + SETTLE_TIME;
        let failed = self.slots.iter().filter(has_failed);
        Relapse::of(failed.map(|(key, slot)| {
            (
                &slot.node,
                workload.slots[key].crashed_after.unwrap_or(most),
            )
        }))
    }
}

impl Relapse {
    /// `failures` has the node and the longest possible lifetime of each failed replica.
    pub(super) fn of<'n>(failures: impl Iterator<Item = (&'n String, Duration)>) -> Option<Self> {
        let (nodes, lifetimes): (BTreeSet<_>, Vec<_>) = failures
            .map(|(node, lifetime)| (node.clone(), lifetime))
            .unzip();
        let duration = PERIOD.min(lifetimes.into_iter().max()? * 2);
        Some(Self {
            nodes,
            seconds: duration.as_secs().try_into().ok()?,
        })
    }

    pub(super) fn duration(&self) -> Duration {
        Duration::from_secs(self.seconds.into())
    }
}

impl Proof {
    /// Adds a poll at `time` since the start of the wait. Returns whether no replica is left to distrust.
    pub(super) fn observe(&mut self, time: Duration, relapse: &Relapse, now: &Workload) -> bool {
        let suspects = now
            .slots
            .iter()
            .filter(|(_, slot)| relapse.nodes.contains(&slot.node));
        let replicas = Vec::from_iter(
            suspects
                .filter_map(|(key, slot)| Some((key.clone(), slot.ready.clone()?, slot.restarts))),
        );
        if replicas != self.replicas {
            (self.replicas, self.since) = (replicas, time);
        }
        self.problem = now.problem.clone().or(self.problem.take());
        self.replicas.is_empty() || time >= self.since + relapse.duration()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::drain::workloads::census::Kind;

    fn place() -> Place {
        Place {
            swarm_id: "w1".to_owned(),
            kubernetes_name: None,
        }
    }

    /// Returns a service whose only slot has its task with this number.
    fn service(task: u64, has_failed: bool) -> Workload {
        let slot = Slot {
            node: place().swarm_id,
            ready: Some(task.to_string()),
            has_failed,
            ..Slot::default()
        };
        Workload {
            slots: [("web.1".to_owned(), slot)].into(),
            ..Workload::new("web".to_owned(), Kind::Replicated, false)
        }
    }

    /// Watches task 0, and returns the verdict on `later`.
    fn relapse(
        seconds: u64,
        later: &Workload,
        meanwhile: impl FnOnce(&mut Probation),
    ) -> Option<Relapse> {
        let (mut probation, start, first) =
            (Probation::default(), Instant::now(), service(0, false));
        probation.watch(
            &place(),
            "web",
            Entry::new(&first, &place(), 1),
            first.slots,
            start,
        );
        meanwhile(&mut probation);
        probation
            .observe(start + Duration::from_secs(seconds), |_, _| Some(later))
            .pop()?
            .2
            .relapse
    }

    #[test]
    fn an_old_failure_an_update_and_a_further_downtime_are_no_relapse() {
        assert_eq!(relapse(20, &service(0, true), |_| ()), None);
        assert_eq!(relapse(20, &service(1, false), |_| ()), None);
        assert_eq!(
            relapse(20, &service(1, true), |all| all.forget(&place())),
            None
        );
    }

    proptest! {
        #[test]
        fn a_replica_is_trusted_again_only_if_it_stops_crashing(uptime in 6..600_u64, delay in 0..900_u64) {
            let relapse = relapse(uptime + delay, &service(1, true), |_| ()).unwrap();
            let is_trusted = |task: &dyn Fn(u64) -> u64| {
                let mut proof = Proof::default();
                let mut polls = (0..=900).step_by(5);
                polls.any(|at| proof.observe(Duration::from_secs(at), &relapse, &service(task(at), true)))
            };

            prop_assert!(!is_trusted(&|at| at / uptime));
            prop_assert!(is_trusted(&|_| 1));
        }
    }
}
