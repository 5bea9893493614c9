//! Stores each failure of a replica with the changed node on which it has occurred.

use tokio::time::Instant;

use super::baseline::Baseline;
use super::findings::Evidence;
use super::ledger::{Ledger, NodeEntry, scope};
use super::record::{DependencyOutage, Entry};
use super::shortfall::Shortfall;
use super::sightings::PROVEN;
use super::verdict::{RESTART_PROBATION, SETTLE_TIME};
use crate::workloads::ids::{EntryId, KubeName, NodeId};
use crate::workloads::model::{Exit, Kind, NodeRef, Source, Workload, Workloads};

/// Maximum number of characters of an error in a record.
const MAX_ERROR: usize = 200;

impl Ledger {
    /// Adds an observation: annotates its replicas, and stores their failures with the changed nodes on
    /// which they have occurred. `node` is the node for which `workloads` was read, if any.
    pub(crate) fn observe(
        &mut self,
        workloads: &mut Workloads,
        node: Option<&NodeId>,
        time: Instant,
    ) {
        let away = self
            .statuses
            .downtimes()
            .filter(|down| self.statuses.is_away(down.id()));
        let away = Vec::from_iter(away.map(|down| down.node_ref.clone()));
        for now in workloads.values_mut() {
            let scope = scope(now, node);
            let has_had_downtime = self.baselines.contains_key(&scope);
            let baseline = self.baseline(now, node);
            baseline.mark_already_down(now);
            let away = Vec::from_iter(away.iter().filter_map(|node_ref| now.node_name(node_ref)));
            let uptimes =
                self.sightings
                    .entry(scope)
                    .or_default()
                    .update(now, &away, &mut self.starts, time);
            self.survivors.credit(now, time);
            // Only the swarm ends a replica whose health check fails.
            if now.kind.is_local() && !baseline.may_finish {
                self.reopen_where_unready(now);
            }
            // Upgrades of MKE restart its core pods, and the successor of a crashing pod cannot be told from the others.
            let is_erratic = matches!(now.kind, Kind::Pods(_))
                && (now.is_vendor && !now.is_add_on || !baseline.looping.is_empty());
            if baseline.has_grown(now) && !is_erratic {
                self.reopen_where_lagging(now);
            }
            for slot in now.slots.values() {
                for exit in &slot.exits {
                    if !self.take_exit(now, exit) {
                        continue;
                    }
                    let node = self.node_entry(now, &exit.node).map(|one| one.id().clone());
                    let uptime = uptimes.get(&exit.attempt).copied().unwrap_or_default();
                    let has_returned = uptime >= SETTLE_TIME
                        && node
                            .as_ref()
                            .is_none_or(|node| self.entry(node, &now.key()).is_none());
                    let has_finished = exit.error.is_none()
                        && baseline.may_finish
                        && (has_returned || !baseline.must_last);
                    let is_own_fault = is_erratic || slot.was_already_down || uptime >= PROVEN;
                    if has_had_downtime && !has_finished && !is_own_fault {
                        let outage = self.attribute_to_outage(&now.key(), exit, time);
                        if let Some(node) = node {
                            self.add_failure(&node, now, exit, &baseline, outage);
                        }
                    }
                }
            }
            self.clear_proven(now);
        }
    }

    /// Returns the entries that a returned node waits for: its `own`, and those of the changed nodes on which
    /// its replicas have failed. A repair waits only for its own, so that the next node can follow.
    /// It opens entries on the nodes to which its unready pods have moved instead.
    pub(crate) fn prepare_wait(
        &mut self,
        node: &NodeId,
        own: &[EntryId],
        evidence: &dyn Evidence,
    ) -> Vec<EntryId> {
        let mut ids = own.to_vec();
        if self
            .statuses
            .downtime(node)
            .is_some_and(|one| one.may_repair)
        {
            self.follow_pods(evidence);
        } else {
            ids.extend(self.select(|other, key, entry| {
                let is_shared = !entry.kind.is_per_node() && own.iter().any(|(_, own)| own == key);
                is_shared && self.statuses.is_in_service(other)
            }));
        }
        ids
    }

    /// Stores the pods that are not ready with the nodes to which they have moved, if these were changed or
    /// will be. Kubernetes never moves a pod back, so its old node would otherwise hold up the repair.
    pub(crate) fn follow_pods(&mut self, evidence: &dyn Evidence) {
        for id in self.select(|_, _, entry| matches!(entry.kind, Kind::Pods(_))) {
            let Some(Ok(Some(now))) = self
                .entry(&id.0, &id.1)
                .map(|entry| evidence.seen(&id, entry))
            else {
                continue;
            };
            for name in now.unready_nodes() {
                if self.node_entry(now, name).is_none()
                    && let Some(node) = self.names.planned.get(&KubeName::new(name))
                {
                    let node_ref = NodeRef {
                        swarm_id: node.clone(),
                        kubernetes_name: Some(KubeName::new(name)),
                    };
                    self.watch(&node_ref, &Workloads::new());
                }
            }
            self.reopen_where_unready(now);
        }
    }

    /// Opens the entries of a workload on the watched nodes that are in service, but fail to run it.
    fn reopen_where_unready(&mut self, now: &Workload) {
        for name in now.unready_nodes() {
            if let Some(node_entry) = self
                .node_entry(now, name)
                .filter(|one| !self.statuses.is_away(one.id()))
            {
                let node = node_entry.node_ref.swarm_id.clone();
                self.reopen(&node, now);
            }
        }
    }

    /// Opens the entries of a workload on the changed nodes on which its new pods are not ready. A pod that
    /// hangs never exits, so it leaves no failure.
    fn reopen_where_lagging(&mut self, now: &Workload) {
        for slot in now.lagging_pods() {
            let changed = self
                .node_entry(now, &slot.node)
                .filter(|one| one.has_change && !self.statuses.is_away(one.id()));
            let Some(node) = changed.map(|one| one.id().clone()) else {
                continue;
            };
            // Each pod counts once, so that an entry which an override has closed stays closed.
            if self
                .counted
                .entry(slot.node.clone())
                .or_default()
                .insert(slot.pod.clone())
            {
                self.reopen(&node, now);
            }
        }
    }

    /// Describes a workload whose pods work on other nodes, but are not ready on a changed one.
    pub(crate) fn describe_lag(&self, now: &Workload) -> Option<Shortfall> {
        let mut nodes = now
            .lagging_pods()
            .filter_map(|slot| self.node_entry(now, &slot.node));
        let node_entry = nodes.find(|one| one.has_change)?;
        Some(Shortfall::of_lag(
            now,
            self.name(node_entry.id()),
            &self.changed_hosts(&[node_entry]),
        ))
    }

    /// Finds a node by the name that the orchestrator of a workload uses.
    fn node_entry(&self, now: &Workload, name: &str) -> Option<&NodeEntry> {
        if now.kind.source() != Source::Kubernetes {
            return self.nodes.get(&NodeId::new(name));
        }
        self.nodes
            .values()
            .find(|one| now.node_name(&one.node_ref) == Some(name))
    }

    /// Returns whether an exit is new, and was not caused by a downtime of its node.
    fn take_exit(&mut self, now: &Workload, exit: &Exit) -> bool {
        let node_entry = self.node_entry(now, &exit.node);
        if node_entry.is_some_and(|one| self.statuses.is_away(one.id()))
            || self.stopped.contains(&exit.attempt)
        {
            return false;
        }
        let earlier = node_entry.and_then(|one| one.record.earlier.as_ref());
        let is_earlier = earlier.map_or(exit.is_old, |all| all.contains(&exit.attempt));
        let counted = self.counted.entry(exit.node.clone()).or_default();
        // The exit of a container is seen only once, and its number recurs after a restart of the engine.
        let is_new = now.kind.source() == Source::Engine || counted.insert(exit.attempt.clone());
        is_new && !is_earlier
    }

    fn add_failure(
        &mut self,
        node: &NodeId,
        now: &Workload,
        exit: &Exit,
        baseline: &Baseline,
        outage: Option<DependencyOutage>,
    ) {
        let key = now.key();
        // A notice can be months old, and must not turn every crash since then into a fault of the change.
        if exit.is_old && self.nodes.keys().all(|one| self.entry(one, &key).is_none()) {
            return;
        }
        if outage.is_none() {
            self.withdraw_proof(&key, exit);
        }
        let current = self.statuses.downtimes().find(|down| down.stops(&key));
        let downtime = match &outage {
            Some(outage) => Some(outage.downtime.clone()),
            None => current.map(|down| down.id().clone()),
        };
        let agents = self.nodes[node].starting_agents();
        let Some(entry) = self.reopen(node, now) else {
            return;
        };
        let relapse = entry.relapse.get_or_insert_default();
        // A successor is trusted once it has lived twice as long. A replica that has failed at once, as
        // without its database, may also hide a later crash.
        let probation = exit.lifetime.unwrap_or_default() * 2;
        let probation = probation.clamp(RESTART_PROBATION, PROVEN);
        relapse.seconds = relapse.seconds.max(probation.as_secs() as u16);
        relapse.count(&exit.attempt, outage.as_ref());
        if now.kind == Kind::Replicated && !relapse.is_inconclusive() {
            relapse.missed = agents;
        }
        entry.dependency_outage = outage;
        relapse.error = Some(match &exit.error {
            Some(error) => error.chars().take(MAX_ERROR).collect(),
            None if now.is_service() && baseline.has_health_check => {
                "its health check fails".to_owned()
            }
            None => "new replicas exit".to_owned(),
        });
        if baseline.must_last {
            self.stopped.insert(exit.attempt.clone());
        }
        if let Some(downtime) = downtime {
            self.repeat_doubts(node, &key, &downtime);
        }
    }

    /// Returns the entry of a workload on a node, and opens it if necessary. Returns `None` unless a
    /// recent downtime has stopped the workload.
    fn reopen(&mut self, node: &NodeId, now: &Workload) -> Option<&mut Entry> {
        let key = now.key();
        let recent = |node_entry: &NodeEntry| {
            let closed = node_entry.closed.get(&key).map(|(entry, _)| entry);
            node_entry
                .record
                .workloads
                .get(&key)
                .or(node_entry.record.inconclusive.get(&key))
                .or(closed)
                .cloned()
        };
        let entry = match recent(
            self.nodes
                .get(node)
                .filter(|one| !one.uncounted.contains(&key))?,
        ) {
            Some(own) => own,
            None if now.kind.is_local() => return None,
            // The replica has moved here, or an earlier run has closed its entry.
            None => Entry {
                replicas: Vec::new(),
                relapse: None,
                is_last: false,
                ..self.nodes.values().find_map(recent)?
            },
        };
        Some(
            self.nodes
                .get_mut(node)?
                .record
                .workloads
                .entry(key)
                .or_insert(entry),
        )
    }
}
