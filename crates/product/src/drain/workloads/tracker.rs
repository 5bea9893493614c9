//! Records what the downtimes of a run have stopped, and decides whether another node may go down.

use std::collections::{BTreeMap, BTreeSet};

use phase::HostId;

use super::Interruption;
use super::census::{Census, CrashLoops, Kind, NextTask, Place, Slot, Workload};
use super::probation::Probation;
use super::record::DowntimeRecord;
use super::rules::{Nodes, Rules};

#[derive(Default)]
pub(super) struct Tracker {
    /// The workloads that may lose their last replica for a time, because the plan has said so.
    pub(super) announced: BTreeSet<String>,
    /// The number of ready replicas of each workload that lacked some in the plan.
    pub(super) incomplete: BTreeMap<String, usize>,
    /// The number of replicas that can return, if the plan has said that the others will not.
    pub(super) limits: BTreeMap<String, usize>,
    pub(super) rules: BTreeMap<String, Rules>,
    /// The services whose restart delay exceeds the drain timeout.
    pub(super) slow_restarts: BTreeSet<String>,
    /// The services and containers that kept ending and starting again before the run.
    pub(super) periodic: BTreeSet<String>,
    pub(super) crash_loops: CrashLoops,
    /// The controllers whose pods are all in `crash_loops`.
    pub(super) crashing: BTreeSet<String>,
    /// Whether the history of the services, and that of the pods, has been read.
    pub(super) has_task_history: bool,
    pub(super) has_pod_history: bool,
    pub(super) probation: Probation,
    /// The host of each node whose engine has answered, by the id of the node.
    pub(super) hosts: BTreeMap<String, HostId>,
    /// The tasks that a downtime has stopped. If they exit with 0, they have not finished their work.
    pub(super) stopped_tasks: BTreeSet<String>,
    /// Whether the plan could read the pods. If not, it has warned of that.
    pub(super) knows_pods: bool,
    /// The ids of the nodes that the plan takes down.
    pub(super) planned: BTreeSet<String>,
    /// The names of the jobs of the swarm.
    pub(super) jobs: BTreeSet<String>,
    /// The nodes between their admission and the end of their last step, by their ids.
    pub(super) nodes_down: BTreeMap<String, NodeDown>,
    /// The workloads that have not been seen to recover, as they were before they first lost a replica.
    pub(super) awaited: Census,
    /// The workloads that the run has stopped and does not wait for, in the same form.
    pub(super) reported_at_end: Census,
    /// Those of them that are down without an override. They keep their other nodes up.
    pub(super) failed: BTreeSet<String>,
    /// What must return after the downtimes of this run and of earlier ones, by the id of the node.
    pub(super) records: BTreeMap<String, DowntimeRecord>,
    /// These records, as the nodes store them now.
    pub(super) labels: BTreeMap<String, String>,
    pub(super) has_records_loaded: bool,
    /// Whether the labels must stay as they are, because another run holds the lock.
    pub(super) is_read_only: bool,
}

pub(super) struct NodeDown {
    pub(super) name: String,
    pub(super) place: Place,
    pub(super) interruption: Interruption,
    /// The workloads that had ready replicas on the node, as they were before its downtime.
    pub(super) stopped: Census,
    /// The ids of the workloads that had a failing replica on the node.
    pub(super) failing: Vec<String>,
    /// Whether the node is in service again, and has reported which replicas it has lost.
    pub(super) is_back: bool,
}

/// The reason why a node cannot go down now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// The downtime of another node must end first.
    Queued(String),
    /// A workload or a node has yet to recover, and no other node waits for it.
    Recovering(String),
    /// The workload with this id was incomplete in the plan, but one of its replicas is starting.
    Starting(String, String),
    /// An earlier run has stopped these workloads on the node with this id, and has not seen them return.
    Unfinished(String, BTreeSet<String>),
    /// Waiting does not help.
    Final(String),
}

#[derive(Clone, Copy)]
pub(super) enum EntryOutcome {
    /// The workload is back, or an override covers it.
    Closed,
    Kept,
}

impl NodeDown {
    /// Returns the workloads with several replicas, of which the node held all ready ones.
    fn concentrated(&self) -> impl Iterator<Item = (&String, &Workload)> {
        let all = self.stopped.iter();
        all.filter(|(_, one)| one.is_redundant() && one.ready_on(&self.place) == one.total())
    }
}

impl Tracker {
    /// Returns the node of each replica that is not expected to run: it has completed by itself, or it
    /// waits for a restart delay that exceeds the timeout.
    pub(super) fn idle<'w>(&self, id: &str, now: &'w Workload) -> Vec<&'w String> {
        let is_idle = |slot: &&Slot| {
            let has_finished = slot
                .completed
                .as_ref()
                .is_some_and(|task| !self.stopped_tasks.contains(task));
            has_finished && (slot.task == NextTask::None || self.periodic.contains(id))
                || slot.task == NextTask::Delayed && self.slow_restarts.contains(id)
        };
        let unready = now.slots.values().filter(|slot| slot.ready.is_none());
        unready.filter(is_idle).map(|slot| &slot.node).collect()
    }

    /// Returns the number of ready replicas with which a workload is as available as `before`, unless it
    /// was scaled down. The desired number of a global service omits the tasks that were given up.
    pub(super) fn recovered_at(&self, id: &str, before: &Workload, now: &Workload) -> usize {
        if now.is_per_node() {
            return before.total();
        }
        let excused = self.idle(id, now).len() + self.crash_loops.get(id).map_or(0, BTreeSet::len);
        before.total().min(now.desired.saturating_sub(excused))
    }

    /// Returns the first obstacle to taking a node down. `census` includes all workloads on its node.
    pub(super) fn obstacle<'c>(
        &self,
        down: &NodeDown,
        census: impl Iterator<Item = (&'c String, &'c Workload)>,
        nodes: &Nodes,
    ) -> Option<Obstacle> {
        if let Some(other) = self
            .nodes_down
            .values()
            .find(|one| one.concentrated().next().is_some())
        {
            return Some(Obstacle::Queued(format!("{} is changed alone", other.name)));
        }
        let mut stopped = down.stopped.iter();
        let obstacle = stopped.find_map(|(id, one)| {
            self.unrecovered(id, one)
                .or_else(|| self.outage(id, one, down))
        });
        let mut moving =
            census.filter(|(id, _)| down.stopped.contains_key(*id) || self.is_interrupted(id));
        obstacle.or_else(|| moving.find_map(|(id, one)| self.crowding(id, one, &down.place, nodes)))
    }

    /// Objects to stopping more replicas of a workload that has not recovered.
    fn unrecovered(&self, id: &str, now: &Workload) -> Option<Obstacle> {
        if self.failed.contains(id) {
            // One sample cannot clear it, because a replica that crashes is ready at times.
            return Some(Obstacle::Final(format!(
                "{now} has not returned on another node"
            )));
        }
        let before = self
            .awaited
            .get(id)
            .filter(|one| one.is_redundant() && !self.is_interrupted(id))?;
        now.shortage(self.target(id, before, now))
            .map(Obstacle::Recovering)
    }

    /// Objects if the node would take the last ready replicas of a workload.
    fn outage(&self, id: &str, workload: &Workload, down: &NodeDown) -> Option<Obstacle> {
        let own = workload.ready_on(&down.place);
        let leaving = self.away().map(|other| workload.ready_on(&other.place));
        if workload.total() > own + leaving.sum::<usize>() {
            return None;
        }
        let reason = format!("{workload} has no ready replica on another node");
        if !workload.is_redundant() {
            (workload.kind == Kind::Global && self.is_interrupted(id))
                .then_some(Obstacle::Queued(reason))
        } else if !self.nodes_down.is_empty() {
            Some(Obstacle::Queued(reason))
        } else if self.announced.contains(id) {
            None
        } else if self.incomplete.contains_key(id) {
            let is_awaited = workload.is_starting && own < workload.desired;
            is_awaited.then(|| Obstacle::Starting(id.to_owned(), reason))
        } else if own < workload.desired {
            Some(Obstacle::Recovering(reason))
        } else {
            // Pods are evicted one at a time, but the swarm stops all tasks of a node at once.
            // Without a drain, the plan has said that all containers stop.
            let surprise = format!("{reason}, and the plan did not announce its outage");
            (workload.is_service() && down.interruption == Interruption::Drain)
                .then_some(Obstacle::Final(surprise))
        }
    }

    /// Objects if concurrent downtimes would leave a service only one node, on which all its replicas
    /// would then stay.
    fn crowding(
        &self,
        id: &str,
        workload: &Workload,
        place: &Place,
        nodes: &Nodes,
    ) -> Option<Obstacle> {
        let can_gather =
            |rules: &&Rules| workload.is_redundant() && rules.per_node() >= workload.desired;
        let eligible = BTreeSet::from_iter(self.rules.get(id).filter(can_gather)?.eligible(nodes));
        let away = self.away().map(|down| &down.place.swarm_id);
        let away = away.filter(|node| eligible.contains(node)).count();
        let is_crowded = eligible.contains(&place.swarm_id) && away > 0;
        let in_service = eligible.len().saturating_sub(away + 1);
        (is_crowded && in_service < 2)
            .then(|| Obstacle::Queued(format!("{workload} needs two other nodes in service")))
    }

    /// Records that a node goes down. This replaces an earlier entry of that node.
    pub(super) fn admit(&mut self, down: NodeDown) {
        self.end_wait(&down.place.swarm_id);
        self.probation.forget(&down.place);
        for (id, workload) in down.stopped.iter().filter(|(_, one)| !one.is_agent()) {
            if workload.is_service() {
                self.stopped_tasks
                    .extend(workload.replicas_on(&down.place).iter().cloned());
            }
            if self.limits.contains_key(id) {
                self.reported_at_end
                    .entry(id.clone())
                    .or_insert_with(|| workload.clone());
            }
            let ends = workload.is_per_node() && down.interruption == Interruption::Removal;
            if !ends && !self.is_interrupted(id) {
                self.awaited.insert(id.clone(), workload.clone());
            }
        }
        self.nodes_down.insert(down.place.swarm_id.clone(), down);
    }

    /// Returns the workloads that the downtime of a node has stopped, and that must recover.
    pub(super) fn awaited_by(&self, node: &str) -> Census {
        let stopped = self
            .nodes_down
            .get(node)
            .into_iter()
            .flat_map(|one| one.stopped.keys());
        let awaited = stopped.filter_map(|id| self.awaited.get_key_value(id));
        awaited
            .map(|(id, before)| (id.clone(), before.clone()))
            .collect()
    }

    pub(super) fn mark_back(&mut self, node: &str) {
        if let Some(down) = self.nodes_down.get_mut(node) {
            down.is_back = true;
        }
    }

    /// Ends the wait of a node. A workload stays awaited if another node has stopped it, too.
    pub(super) fn end_wait(&mut self, node: &str) {
        self.mark_back(node);
        let down = self.nodes_down.get_mut(node);
        let stopped = down.map(|down| std::mem::take(&mut down.stopped));
        for id in stopped.unwrap_or_default().keys() {
            if !self.is_interrupted(id) {
                self.awaited.remove(id);
            }
        }
    }

    /// Stops waiting for a workload on all nodes.
    pub(super) fn stop_awaiting(&mut self, id: &str) {
        self.awaited.remove(id);
        self.announced.insert(id.to_owned());
    }

    pub(super) fn place(&self, node: &str) -> Place {
        let recorded = self.records.get(node).map(|record| record.place(node));
        let down = || Some(self.nodes_down.get(node)?.place.clone());
        recorded.or_else(down).unwrap_or_default()
    }

    /// Returns how many replicas of a workload must be ready now. Those from nodes that are still
    /// away do not count, because there may be no room for them until these nodes are back.
    pub(super) fn required(&self, id: &str, now: &Workload) -> usize {
        let held = |down: &NodeDown| Some(down.stopped.get(id)?.ready_on(&down.place));
        let away: usize = self.away().filter_map(held).sum();
        let before = self.awaited.get(id);
        before.map_or(0, |before| {
            self.target(id, before, now).saturating_sub(away)
        })
    }

    /// Returns the number of ready replicas with which a workload has recovered as far as it can.
    pub(super) fn target(&self, id: &str, before: &Workload, now: &Workload) -> usize {
        let limit = self.limits.get(id).copied();
        self.recovered_at(id, before, now)
            .min(limit.unwrap_or(usize::MAX))
    }

    /// Returns the Kubernetes workloads whose ready pods were all on a node, and can move one by one.
    pub(super) fn concentrated_on(&self, node: &str) -> Census {
        let down = self
            .nodes_down
            .get(node)
            .filter(|one| one.interruption != Interruption::Removal);
        let concentrated = down.into_iter().flat_map(NodeDown::concentrated);
        let paced = concentrated.filter(|(id, one)| {
            one.total() > 1 && !one.is_service() && !self.announced.contains(*id)
        });
        paced.map(|(id, one)| (id.clone(), one.clone())).collect()
    }

    fn away(&self) -> impl Iterator<Item = &NodeDown> {
        self.nodes_down.values().filter(|down| !down.is_back)
    }

    fn is_interrupted(&self, id: &str) -> bool {
        let mut nodes_down = self.nodes_down.values();
        nodes_down.any(|down| down.stopped.contains_key(id))
    }
}
