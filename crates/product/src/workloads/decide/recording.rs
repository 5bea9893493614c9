//! Adds to the records what a downtime stops, and what fails afterwards.

use std::collections::BTreeSet;

use tokio::time::Instant;

use super::baseline::Baseline;
use super::ledger::{Account, Evidence, Ledger, NodeDown, scope};
use super::record::Entry;
use super::sightings::PROVEN;
use super::terms::Interruption;
use super::verdict::{REPEATED, SETTLE_TIME};
use crate::workloads::census::{Census, Exit, Kind, Place, Slot, Source, Workload};

/// Maximum number of characters of an error in a record.
const MAX_ERROR: usize = 200;

/// Maximum number of other nodes that a record names.
const MAX_PREDECESSORS: usize = 8;

impl Ledger {
    /// Records what an admitted node is about to stop.
    pub(crate) fn open_record(&mut self, node: &str) {
        let Some(down) = self.down.remove(node) else {
            return;
        };
        let is_removal = down.interruption == Interruption::Removal;
        let account = self.watch(&down.place, &down.workloads);
        if is_removal {
            account.clear();
        }
        account.is_away = true;
        account.findings.clear();
        // Otherwise, the digest changes only with the change itself, which a failed drain prevents.
        if account
            .record
            .workloads
            .values()
            .all(|one| one.failures() == 0)
        {
            account.record.change.clone_from(&down.change);
        }
        for now in down.workloads.values() {
            if !(is_removal && now.kind.is_per_node()) {
                self.record(&down.place, now);
            }
        }
        self.note_predecessors(&down);
        self.down.insert(node.to_owned(), down);
    }

    /// Lets a later run continue to watch the nodes that have returned last.
    fn note_predecessors(&mut self, down: &NodeDown) {
        // A later run would not know that a workload had failed on a node before its change.
        let mut others = Vec::from_iter(self.nodes.values().filter(|one| {
            !one.is_away
                && one.exempt.iter().all(|key| !down.stops(key))
                && one.record.change == down.change
        }));
        others.sort_by_cached_key(|one| one.closed.values().map(|(_, time)| *time).max());
        let places = Vec::from_iter(
            others
                .iter()
                .rev()
                .take(MAX_PREDECESSORS)
                .map(|one| one.place.clone()),
        );
        let record = &mut self
            .nodes
            .entry(down.place.swarm_id.clone())
            .or_default()
            .record;
        for place in &places {
            let exits = down.workloads.values().flat_map(|now| now.exits_on(place));
            record
                .earlier
                .get_or_insert_default()
                .extend(exits.map(|exit| exit.attempt.clone()));
        }
        record.predecessors = places
            .into_iter()
            .map(|one| (one.swarm_id, one.kubernetes_name))
            .collect();
    }

    /// Begins to count the failures on a node. Those in `census` precede its change.
    pub(crate) fn watch(&mut self, place: &Place, census: &Census) -> &mut Account {
        let account = self.nodes.entry(place.swarm_id.clone()).or_default();
        if place.kubernetes_name.is_some() || account.place.swarm_id.is_empty() {
            account.place.clone_from(place);
            account
                .record
                .kubernetes_name
                .clone_from(&place.kubernetes_name);
        }
        let mut earlier = account.record.earlier.take().unwrap_or_default();
        // The engine counts the restarts of a container from zero after its own restart.
        for (key, now) in census
            .iter()
            .filter(|(_, one)| one.kind.source() != Source::Engine)
        {
            earlier.extend(now.exits_on(place).map(|exit| exit.attempt.clone()));
            let current = now.slots_on(place).filter(|slot| slot.ready.is_none());
            earlier.extend(current.filter_map(|slot| slot.attempt.clone()));
            // An exit with 0 may come from a restart of the engine, unless its successor is not ready either.
            let is_pending = now.slots_on(place).any(Slot::is_pending);
            let failures = now.exits_on(place).filter(|exit| {
                (is_pending || exit.error.is_some()) && !self.stopped.contains(&exit.attempt)
            });
            if now.ready_on(place) > 0 || account.record.workloads.contains_key(key) {
                account.exempt.remove(key);
            } else if failures.count() >= REPEATED {
                account.exempt.insert(key.clone());
            }
        }
        account.record.earlier = Some(earlier);
        account
    }

    /// Fixes the baseline of a workload, and adds it to the record of a node if it has a ready replica there.
    pub(crate) fn record(&mut self, place: &Place, now: &Workload) {
        let node = &place.swarm_id;
        if now.slots_on(place).next().is_none() {
            return;
        }
        let mut baseline = self.baseline(now, node);
        // A health check in the image shows only on a node with a running replica.
        baseline.has_health_check |= now.has_health_check;
        baseline.may_finish &= !now.has_health_check;
        if baseline.all_crash(now) && now.kind != Kind::DaemonSet {
            self.crashing.insert(now.id.clone());
        }
        let entry = Entry::before_downtime(now, place, &baseline)
            .and_then(|entry| self.adjust(node, entry));
        self.baselines.insert(scope(now, node), Some(baseline));
        let record = &mut self.nodes.entry(node.clone()).or_default().record;
        record.crashing.clone_from(&self.crashing);
        if let Some(entry) = entry {
            record.add(entry);
        }
    }

    /// Adds the replicas that other downtimes have stopped, and omits those that cannot return.
    fn adjust(&mut self, node: &str, mut entry: Entry) -> Option<Entry> {
        let key = entry.workload().key();
        self.stopped.extend(entry.replicas.iter().cloned());
        let others = self
            .nodes
            .values()
            .filter_map(|one| one.record.workloads.get(&key));
        entry.ready = others.map(|one| one.ready).fold(entry.ready, usize::max);
        if let Some(limit) = self.terms.limits.get(&key) {
            self.waived
                .entry(key)
                .or_insert_with(|| (node.to_owned(), entry.clone()));
            entry.ready = entry.ready.min(*limit);
        }
        (entry.ready > 0).then_some(entry)
    }

    /// Notes that a downtime has not stopped the tasks of its node after all.
    pub(crate) fn spare_tasks(&mut self, node: &str, tasks: &BTreeSet<String>) {
        self.stopped.retain(|task| !tasks.contains(task));
        let Some(Account { record, .. }) = self.nodes.get_mut(node) else {
            return;
        };
        for entry in record.workloads.values_mut() {
            let spared = entry
                .replicas
                .iter_mut()
                .filter(|task| tasks.contains(*task));
            let spared = Vec::from_iter(spared.map(std::mem::take));
            // They are no replacements, so they may finish at any time.
            if entry.baseline.as_ref().is_some_and(|one| one.must_last) {
                record.earlier.get_or_insert_default().extend(spared);
            }
        }
    }

    /// Adds an observation: annotates its replicas, and stores their failures with the changed nodes on
    /// which they have occurred. `node` is the node for which `census` was read, if any.
    pub(crate) fn observe(&mut self, census: &mut Census, node: &str, time: Instant) {
        let is_away = |node: &String| self.nodes.get(node).is_some_and(|one| one.is_away);
        let away = self.down.iter().filter(|(node, _)| is_away(node));
        let away = Vec::from_iter(away.map(|(_, down)| down.place.clone()));
        for now in census.values_mut() {
            let scope = scope(now, node);
            let has_had_downtime = self.baselines.contains_key(&scope);
            let baseline = self.baseline(now, node);
            baseline.excuse(now);
            let away = Vec::from_iter(away.iter().filter_map(|place| now.node_name(place)));
            let uptimes = self
                .sightings
                .entry(scope)
                .or_default()
                .update(now, &away, time);
            // Only the swarm ends a replica whose health check fails.
            if now.kind.is_local() && !baseline.may_finish {
                self.reopen_where_unready(now);
            }
            // Upgrades of MKE restart its pods, and the successor of a crashing pod cannot be told from the others.
            let is_erratic = matches!(now.kind, Kind::Pods(_))
                && (now.is_vendor || !baseline.looping.is_empty());
            for slot in now.slots.values() {
                for exit in &slot.exits {
                    let Some(node) = self.take_exit(now, exit) else {
                        continue;
                    };
                    let uptime = uptimes.get(&exit.attempt).copied().unwrap_or_default();
                    let has_returned =
                        uptime >= SETTLE_TIME && self.entry(&(node.clone(), now.key())).is_none();
                    let has_finished = exit.error.is_none()
                        && baseline.may_finish
                        && (has_returned || !baseline.must_last);
                    let is_own_fault = is_erratic || slot.is_excused || uptime >= PROVEN;
                    if has_had_downtime && !has_finished && !is_own_fault {
                        self.add_failure(&node, now, exit, &baseline);
                    }
                }
            }
        }
    }

    /// Stores the pods that are not ready with the nodes to which they have moved, if these were changed or
    /// will be. Kubernetes never moves a pod back, so its old node would otherwise hold up the cure.
    pub(crate) fn follow_pods(&mut self, evidence: &dyn Evidence) {
        for id in self.select(|_, _, entry| matches!(entry.kind, Kind::Pods(_))) {
            let Some(Ok(Some(now))) = self.entry(&id).map(|entry| evidence.seen(&id, entry)) else {
                continue;
            };
            for name in now.unready_nodes() {
                if self.account(now, name).is_none()
                    && let Some(node) = self.planned.get(name)
                {
                    let place = Place {
                        swarm_id: node.clone(),
                        kubernetes_name: Some(name.clone()),
                    };
                    self.watch(&place, &Census::new());
                }
            }
            self.reopen_where_unready(now);
        }
    }

    /// Opens the entries of a workload on the watched nodes that are in service, but fail to run it.
    fn reopen_where_unready(&mut self, now: &Workload) {
        for name in now.unready_nodes() {
            if let Some(account) = self.account(now, name).filter(|one| !one.is_away) {
                let node = account.place.swarm_id.clone();
                self.reopen(&node, now);
            }
        }
    }

    /// Finds a node by the name that the orchestrator of a workload uses.
    fn account(&self, now: &Workload, name: &str) -> Option<&Account> {
        if now.kind.source() != Source::Kubernetes {
            return self.nodes.get(name);
        }
        self.nodes
            .values()
            .find(|one| now.node_name(&one.place) == Some(name))
    }

    /// Returns the node of an exit, if that node is back from a change, and the exit is new since then.
    fn take_exit(&mut self, now: &Workload, exit: &Exit) -> Option<String> {
        let account = self.account(now, &exit.node);
        if account.is_some_and(|one| one.is_away) || self.stopped.contains(&exit.attempt) {
            return None;
        }
        let is_earlier = |account: &Account| {
            let earlier = account.record.earlier.as_ref();
            earlier.map_or(exit.is_old, |all| all.contains(&exit.attempt))
        };
        let node = account
            .filter(|one| !is_earlier(one))
            .map(|one| one.place.swarm_id.clone());
        let counted = self.counted.entry(exit.node.clone()).or_default();
        // The exit of a container is seen only once, and its number recurs after a restart of the engine.
        let is_new = now.kind.source() == Source::Engine || counted.insert(exit.attempt.clone());
        if is_new { node } else { None }
    }

    fn add_failure(&mut self, node: &str, now: &Workload, exit: &Exit, baseline: &Baseline) {
        let Some(entry) = self.reopen(node, now) else {
            return;
        };
        let relapse = entry.relapse.get_or_insert_default();
        // A successor is trusted once it has lived twice as long.
        let probation = PROVEN.min(exit.lifetime.unwrap_or_default() * 2);
        relapse.seconds = relapse.seconds.max(probation.as_secs() as u16);
        if relapse.attempts.len() < REPEATED {
            relapse.attempts.insert(exit.attempt.clone());
        }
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
    }

    /// Returns the entry of a workload on a node, and opens it if necessary. Returns `None` unless a
    /// recent downtime has stopped the workload.
    fn reopen(&mut self, node: &str, now: &Workload) -> Option<&mut Entry> {
        let key = now.key();
        let recent = |account: &Account| {
            let closed = account.closed.get(&key).map(|(entry, _)| entry);
            account.record.workloads.get(&key).or(closed).cloned()
        };
        let entry = match recent(
            self.nodes
                .get(node)
                .filter(|one| !one.exempt.contains(&key))?,
        ) {
            Some(own) => own,
            None if now.kind.is_local() => return None,
            // The replica has moved here, or an earlier run has closed its entry.
            None => Entry {
                replicas: Vec::new(),
                relapse: None,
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
