//! The tasks that have kept running through the change of their node.
//!
//! Their settle time begins when the change ends, so it overlaps the other confirmations. Once one
//! of them has settled, the other survivors of its service do not hold up their nodes. The next
//! admission sees if one of those fails, and so does the end of the run.

use std::collections::{BTreeMap, BTreeSet};

use tokio::time::Instant;

use super::verdict::SETTLE_TIME;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::Workload;

#[derive(Default)]
pub(super) struct Survivors {
    /// By the id of the task.
    tasks: BTreeMap<String, Survivor>,
    /// The services of which a survivor has settled.
    unharmed: BTreeSet<WorkloadKey>,
}

struct Survivor {
    node: NodeId,
    change_ended: Instant,
}

impl Survivors {
    pub(super) fn add(&mut self, node: &NodeId, tasks: &BTreeSet<String>, change_ended: Instant) {
        for task in tasks {
            let node = node.clone();
            self.tasks
                .insert(task.clone(), Survivor { node, change_ended });
        }
    }

    /// Forgets the tasks of a node that changes again.
    pub(super) fn forget(&mut self, node: &NodeId) {
        self.tasks.retain(|_, one| one.node != *node);
    }

    /// Raises the uptimes of the survivors among the ready replicas of a service.
    pub(super) fn credit(&mut self, now: &mut Workload, time: Instant) {
        let key = now.key();
        for slot in now.slots.values_mut().filter(|slot| slot.ready.is_some()) {
            let Some(survivor) = slot.attempt.as_ref().and_then(|id| self.tasks.get(id)) else {
                continue;
            };
            let uptime = time - survivor.change_ended;
            if uptime >= SETTLE_TIME {
                self.unharmed.insert(key.clone());
            } else if self.unharmed.contains(&key) {
                slot.uptime = slot.uptime.max(SETTLE_TIME);
            }
            slot.uptime = slot.uptime.max(uptime);
        }
    }

    /// Returns the node whose change has ended last, and when its survivors will have settled.
    pub(super) fn latest(&self) -> Option<(NodeId, Instant)> {
        let last = self.tasks.values().max_by_key(|one| one.change_ended)?;
        Some((last.node.clone(), last.change_ended + SETTLE_TIME))
    }
}
