//! Decides which services move one replica before a drain, and whether that *canary* works on another node.
//!
//! A bad change and a client that has waited for its database look the same: the replicas gather on the last
//! unchanged node. Draining it would show the difference, but would stop them all. During this test, the other
//! replicas keep serving, and a database on the node still runs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::admission::AdmissionInput;
use super::disruption::{Interruption, Outage};
use super::findings::{Evidence, Findings};
use super::ledger::Ledger;
use super::moves::{DEPENDENCY_GRACE, GRACE, Progress};
use super::node_status::NodeDown;
use super::proof::{MIN_PROOF, Trust};
use super::verdict::SETTLE_TIME;
use crate::workloads::ids::{EntryId, NodeId, WorkloadKey};
use crate::workloads::model::{Presence, Slot, Workload, Workloads};
use crate::workloads::service_spec::ServiceSpec;

/// The test of one node's canaries.
pub(crate) struct Canaries {
    down: Arc<NodeDown>,
    /// The time of the first observation.
    start: Option<Instant>,
    /// Since when each canary has found no node.
    unplaced: BTreeMap<WorkloadKey, Instant>,
}

enum State {
    Works,
    /// No other node can take it, and the plan has announced the outage.
    HasNoRoom,
    Pending,
    Fails,
}

impl Ledger {
    /// Returns the services of which a drain would stop all replicas, if one can move first.
    pub(super) fn choose_canaries(
        &self,
        down: &NodeDown,
        input: &AdmissionInput<'_>,
    ) -> BTreeSet<WorkloadKey> {
        if down.interruption != Interruption::Drain {
            return BTreeSet::new();
        }
        let is_other =
            |node: NodeId| node != *down.id() && (input.presence)(&node) != Presence::Inactive;
        let has_other_node = |spec: &ServiceSpec| {
            // The latest facts can be from a moment at which a rebooted node was still down.
            let eligible = spec
                .eligible(input.nodes)
                .chain(spec.eligible(&self.listed));
            eligible.map(NodeId::new).any(is_other)
        };
        // A single replica could not start without a pinned database, and only a safe place would
        // permit that.
        let has_pinned = down.gathered().any(|(_, one)| {
            !one.is_vendor && one.spec.as_ref().is_some_and(|spec| !has_other_node(spec))
        });
        let must_precede = |service: &Workload| {
            // A second exit with 0 would make a later run take it for a periodic job.
            let mut exits = service.slots.values().flat_map(|slot| &slot.exits);
            has_pinned
                && service.desired == 1
                && !service.is_vendor
                && exits.all(|exit| exit.is_old || exit.error.is_some())
                && !self.has_safe_place(down, service, input.presence)
        };
        down.gathered()
            .filter(|(key, service)| {
                (service.total() > 1 || must_precede(service))
                    && service.is_awaitable()
                    && !self.accepted_down.contains_key(*key)
                    && self.has_stable_replica(down, key)
                    && service.spec.as_ref().is_some_and(|spec| {
                        spec.always_replaces(self.timeout) && has_other_node(spec)
                    })
            })
            .map(|(key, _)| key.clone())
            .collect()
    }

    /// Notes that the drain now stops the other workloads of a node.
    pub(crate) fn end_canaries(&mut self, node: &NodeId) {
        if let Some(node_entry) = self.nodes.get_mut(node) {
            node_entry.undrained = None;
        }
    }

    /// Returns how long a canary must stay ready. Only a node that has yet to change is known to be as it was.
    fn canary_time(&self, now: &Workload, slot: &Slot) -> Duration {
        let node = NodeId::new(&slot.node);
        let is_unchanged =
            self.disruption.is_upcoming(&node, Interruption::Drain) && !self.has_change(&node);
        let least = if is_unchanged { SETTLE_TIME } else { MIN_PROOF };
        let entry = self.entry(&node, &now.key());
        entry.map_or(least, |entry| entry.probation().max(least))
    }

    /// Returns whether a service has failed conclusively on another node, and is not ready there.
    fn has_broken_node(&self, id: &EntryId, now: &Workload) -> bool {
        self.failing(id).iter().any(|(node, key)| {
            !now.ready.contains_key(node.as_ref())
                && self
                    .entry(node, key)
                    .is_some_and(|entry| !entry.has_inconclusive_failures())
        })
    }
}

impl Canaries {
    /// Returns `None` if the node has none, or if an earlier attempt of the step has tested them.
    pub(crate) fn of(ledger: &Ledger, node: &NodeId) -> Option<Self> {
        ledger.nodes.get(node)?.undrained.as_ref()?;
        let down = ledger.statuses.downtime(node)?;
        (!down.canaries.is_empty()).then(|| Self {
            down: Arc::clone(down),
            start: None,
            unplaced: BTreeMap::new(),
        })
    }

    pub(crate) fn entries(&self) -> Vec<EntryId> {
        let keys = self.down.canaries.iter();
        keys.map(|key| (self.down.id().clone(), key.clone()))
            .collect()
    }

    /// Returns the services, as they were at the node's admission, by the id of the task to stop.
    pub(crate) fn tasks(&self) -> BTreeMap<&str, &Workload> {
        let task = |key| {
            let service = &self.down.workloads[key];
            let ready = service.slots.values().filter(|slot| slot.ready.is_some());
            // Two exits with 0 in a row would make a later run take the service for a periodic job.
            let slot = ready.min_by_key(|slot| slot.completed.is_some())?;
            Some((slot.ready.as_deref()?, service))
        };
        self.down.canaries.iter().filter_map(task).collect()
    }

    /// Judges an observation, of which `services` is a part.
    pub(crate) fn judge(
        &mut self,
        ledger: &mut Ledger,
        evidence: &dyn Evidence,
        services: &Workloads,
        time: Instant,
    ) -> Progress {
        let elapsed = time - *self.start.get_or_insert(time);
        let mut pending = Vec::new();
        let mut failed = Vec::new();
        let mut working = Vec::new();
        let mut without_room = Vec::new();
        for id in self.entries() {
            if ledger.accepted_down.contains_key(&id.1) {
                continue;
            }
            let state = match ledger
                .entry(&id.0, &id.1)
                .map(|entry| evidence.seen(&id, entry))
            {
                Some(Ok(Some(now))) if now.desired >= self.down.workloads[&id.1].total().min(2) => {
                    ledger.watch_targets(&self.targets(now), services);
                    // The test can wait until the failures are conclusive.
                    ledger.end_attribution(&id.1);
                    self.state(ledger, &id, now, elapsed, time)
                }
                // Its owner has removed it, or scaled it down.
                Some(Ok(_)) | None => continue,
                Some(Err(_)) if elapsed < ledger.timeout => State::Pending,
                Some(Err(_)) => State::Fails,
            };
            match state {
                State::Works => working.push(id.1),
                State::HasNoRoom => without_room.push(id),
                State::Pending => pending.extend(self.describe(ledger, &id, evidence, time)),
                State::Fails => failed.extend(explain(ledger, &id, evidence, time)),
            }
        }
        if !failed.is_empty() {
            return Progress::Failed(failed);
        }
        if !pending.is_empty() {
            return Progress::Waiting(pending);
        }
        if let Some(node_entry) = ledger.nodes.get_mut(self.down.id()) {
            node_entry.tested.extend(working);
            for (_, key) in without_room {
                node_entry
                    .record
                    .workloads
                    .entry(key)
                    .and_modify(|entry| entry.is_last = true);
            }
        }
        Progress::Done
    }

    fn state(
        &mut self,
        ledger: &Ledger,
        id: &EntryId,
        now: &Workload,
        elapsed: Duration,
        time: Instant,
    ) -> State {
        let trust = ledger.trust(now);
        if self.has_no_room(now, time) {
            let outage = ledger.disruption.outages.get(&id.1);
            return match (trust, outage) {
                (Trust::Trusted, Some(outage)) if *outage != Outage::WithoutDrain => {
                    State::HasNoRoom
                }
                _ => State::Fails,
            };
        }
        // The swarm soon tries another node, and a replica that works there must not hide this one.
        if ledger.has_broken_node(id, now) {
            return if elapsed < GRACE.min(ledger.timeout) {
                State::Pending
            } else {
                State::Fails
            };
        }
        let targets = self.targets(now);
        let baseline = ledger.baseline(now, None);
        let works = |slot: &&Slot| {
            slot.uptime >= ledger.canary_time(now, slot)
                || baseline.has_finished(slot, &ledger.stopped)
        };
        if targets.iter().any(works) && ledger.pending_proof(now).is_none() {
            return match trust {
                Trust::Trusted | Trust::DoubtedOnce => State::Works,
                Trust::DoubtedTwice => State::Fails,
            };
        }
        // Without another replica, the service is down for as long as this test takes.
        if now.total() == 0 && elapsed >= DEPENDENCY_GRACE && !ledger.failing(id).is_empty() {
            return State::Fails;
        }
        // A replica that was ready in time may still show that it stays so.
        let uptime = targets
            .iter()
            .map(|slot| slot.uptime)
            .max()
            .unwrap_or_default();
        if elapsed.saturating_sub(uptime) < ledger.timeout.saturating_add(SETTLE_TIME * 2) {
            State::Pending
        } else {
            State::Fails
        }
    }

    /// Returns the slots whose tasks are on other nodes.
    fn targets<'w>(&self, now: &'w Workload) -> Vec<&'w Slot> {
        let is_elsewhere = |slot: &&Slot| {
            slot.attempt.is_some()
                && !slot.was_already_down
                && !slot.node.is_empty()
                && slot.node != self.down.id().as_ref()
        };
        now.slots.values().filter(is_elsewhere).collect()
    }

    fn has_no_room(&mut self, now: &Workload, time: Instant) -> bool {
        if !now.finds_no_node() || !self.targets(now).is_empty() {
            self.unplaced.remove(&now.key());
            return false;
        }
        time >= *self.unplaced.entry(now.key()).or_insert(time) + SETTLE_TIME
    }

    /// Says what a canary has yet to show.
    fn describe(
        &self,
        ledger: &mut Ledger,
        id: &EntryId,
        evidence: &dyn Evidence,
        time: Instant,
    ) -> Findings {
        let mut findings = ledger.judge_move(id, evidence, time);
        findings.truncate(1);
        if let Some(now) = ledger.seen(id, evidence)
            && let Some(slot) = self.targets(now).iter().find(|slot| slot.ready.is_some())
            && let [(_, finding)] = &mut findings[..]
        {
            let host = ledger.names.translate(now, &slot.node);
            let seconds = ledger.canary_time(now, slot).as_secs();
            finding.shortfall.text =
                format!("{now} is ready on {host}, and must stay so for {seconds} s");
        }
        findings
    }
}

/// Says why a canary has failed.
fn explain(ledger: &mut Ledger, id: &EntryId, evidence: &dyn Evidence, time: Instant) -> Findings {
    let mut findings = ledger.judge_move(id, evidence, time);
    let shortfall = match ledger.seen(id, evidence) {
        Some(now) if ledger.trust(now) != Trust::Trusted && !ledger.fails_conclusively(id) => {
            Some(ledger.describe_doubts(&ledger.doubts(now)).about(now))
        }
        // The swarm tries one node after another, and the advice is the same for all of them.
        _ => findings.first().map(|(_, one)| one.shortfall.clone()),
    };
    if let Some(shortfall) = shortfall {
        for (_, finding) in &mut findings {
            finding.shortfall.clone_from(&shortfall);
        }
    }
    findings
}
