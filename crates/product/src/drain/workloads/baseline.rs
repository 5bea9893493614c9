//! Judges the history of the workloads before a run changes them: what is already down, and what an
//! earlier run has left unstable.

use std::collections::BTreeSet;

use phase::Context;

use super::census::{Census, CrashLoops, all_pods_crash, discount};
use super::observer::Sources;
use super::probation::Relapse;
use super::services::{self, Detail, Services};
use super::tracker::Tracker;
use super::{Workloads, pods};
use crate::kubernetes::objects::Pod;
use crate::run::{MkeDomain, Run};

/// Reads the history that the plan has not read. Without it, a wait only lacks causes and exemptions.
pub(super) async fn complete(cx: &Context<MkeDomain>, sources: &Sources) {
    let workloads = cx.run.cache::<Workloads>();
    if let Some(manager) = sources
        .swarm
        .filter(|_| !workloads.tracker().has_task_history)
        && let Ok(mut found) = services::read(cx, manager, Detail::Rules).await
    {
        workloads.tracker().note_services(&cx.run, &mut found);
    }
    if let Some(kubernetes) = sources
        .kubernetes
        .as_ref()
        .filter(|_| !workloads.tracker().has_pod_history)
        && let Ok(all) = kubernetes.pods_with(None, "").await
    {
        workloads.tracker().note_pods(&cx.run, &all);
    }
}

impl Tracker {
    /// Takes the rules out of `found`, and discounts its crash loops.
    pub(super) fn note_services(&mut self, run: &Run, found: &mut Services) {
        self.judge(found.crash_loops(run.drain_timeout()), &mut found.census);
        self.rules = std::mem::take(&mut found.rules);
        let slow = self
            .rules
            .iter()
            .filter(|(_, one)| one.restart_delay() > run.drain_timeout());
        self.slow_restarts = slow.map(|(id, _)| id.clone()).collect();
        self.periodic.extend(found.periodic());
        self.has_task_history = true;
    }

    /// Returns the workloads of all pods, with their crash loops discounted.
    pub(super) fn note_pods(&mut self, run: &Run, all: &[Pod]) -> Census {
        let earlier = BTreeSet::from_iter(self.records.values().flat_map(|one| &one.crashing));
        let (mut census, loops) = pods::group_with_history(all, run.clock.now() as u64, &earlier);
        self.judge(loops, &mut census);
        self.crashing = self
            .crash_loops
            .iter()
            .filter(|(id, looping)| {
                census
                    .get(*id)
                    .is_some_and(|one| all_pods_crash(one, looping))
            })
            .map(|(id, _)| id.clone())
            .collect();
        self.has_pod_history = true;
        census
    }

    /// Treats the replicas in `loops` as already down. A recorded workload is not excused, because an
    /// earlier run may have caused its crashes. If they continue, it must outlive them.
    fn judge(&mut self, mut loops: CrashLoops, census: &mut Census) {
        loops.retain(|id, _| !self.is_recorded(id));
        discount(census, &loops);
        self.crash_loops.retain(|id, _| !census.contains_key(id));
        self.crash_loops.extend(loops);
        let places = Vec::from_iter(self.records.iter().map(|(node, record)| record.place(node)));
        for (place, record) in places.iter().zip(self.records.values_mut()) {
            for (id, entry) in &mut record.workloads {
                let Some(now) = census.get(id).filter(|_| entry.relapse.is_none()) else {
                    continue;
                };
                // Each recorded node answers for its own replicas, so that it can be cured alone.
                let others = BTreeSet::from_iter(
                    places
                        .iter()
                        .filter(|one| *one != place)
                        .filter_map(|one| now.node_name(one)),
                );
                let own = now
                    .slots
                    .values()
                    .filter(|slot| !others.contains(slot.node.as_str()));
                entry.relapse =
                    Relapse::of(own.filter_map(|slot| Some((&slot.node, slot.crashed_after?))));
            }
        }
    }
}
