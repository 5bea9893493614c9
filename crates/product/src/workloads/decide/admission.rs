//! Decides whether a node may go down.
//!
//! The comment of each rule names the outage that it prevents. `tests/admission.rs` has a row for each.

use std::collections::{BTreeMap, BTreeSet};

use phase::Failure;

use super::disruption::{Interruption, Outage};
use super::ledger::{Ledger, NodeEntry};
use super::node_status::NodeDown;
use super::proof::{Doubts, FAILED_TWICE, Trust, downtimes};
use super::record::Entry;
use super::shortfall::{self, offer_override};
use super::verdict::{Verdict, has_outlived};
use crate::check_id::CheckId;
use crate::workloads::ids::{EntryId, NodeId, WorkloadKey};
use crate::workloads::model::{
    Kind, NodeRef, Pattern, Presence, Slot, Source, Workload, Workloads,
};
use crate::workloads::service_spec::Nodes;
use crate::workloads::text::AWAIT_DELAY;

/// The reason why a node cannot go down now.
#[derive(Debug, Clone)]
pub(crate) enum Obstacle {
    /// The decision is better after a few seconds. The node does not wait longer than that.
    Unsettled(String),
    /// The downtime of another node must end first.
    Queued(String),
    /// A workload or a node has yet to recover, and no record lists it.
    Recovering(String),
    /// The workload with this key was incomplete in the plan, but one of its replicas is starting.
    Starting(WorkloadKey, String),
    /// These entries must close first.
    Open(Vec<EntryId>),
    /// Waiting does not help.
    Final(Box<Failure>),
}

/// The obstacles that hold a node back.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum AdmissionScope {
    All,
    Records,
    /// Only those that end with the steps or the waits of other nodes.
    OtherNodes,
    Nothing,
}

/// A node that asks to go down, and all that the decision depends on.
pub(crate) struct AdmissionInput<'a> {
    /// The name of the host that executes the steps.
    pub(crate) host: &'a str,
    pub(crate) node_ref: NodeRef,
    pub(crate) interruption: Interruption,
    pub(crate) scope: AdmissionScope,
    /// Whether the node has already waited for [`Obstacle::Unsettled`].
    pub(crate) has_settled: bool,
    /// All services of the swarm.
    pub(crate) services: &'a Workloads,
    pub(crate) presence: &'a dyn Fn(&NodeId) -> Presence,
    /// A node that the scheduler overlooks since an election.
    pub(crate) unreported: Option<&'a String>,
    pub(crate) nodes: &'a Nodes,
    /// How many nodes of its role may be unavailable.
    pub(crate) slots: usize,
    /// The sources that cannot say what it runs, although they should.
    pub(crate) unread: &'a BTreeSet<Source>,
    /// Whether the run has the credentials to read pods.
    pub(crate) has_login: bool,
    /// Another node with a ready replica, for the local workloads that a stranded node lacks.
    pub(crate) spares: &'a BTreeMap<WorkloadKey, NodeId>,
}

struct Candidate<'a> {
    ledger: &'a Ledger,
    node: &'a NodeDown,
    input: &'a AdmissionInput<'a>,
}

impl Ledger {
    /// Admits a node that has these `workloads`, or returns why it must wait.
    pub(crate) fn admit(
        &mut self,
        input: &AdmissionInput<'_>,
        workloads: Workloads,
    ) -> Result<(), Obstacle> {
        let may_repair = self.open().any(|(node_entry, key, _)| {
            *node_entry.id() == input.node_ref.swarm_id
                || workloads.contains_key(key) && self.statuses.is_in_service(node_entry.id())
        });
        let mut node = NodeDown {
            node_ref: input.node_ref.clone(),
            interruption: input.interruption,
            change: self.disruption.changes.get(input.host).cloned(),
            workloads,
            may_repair,
            canaries: BTreeSet::new(),
        };
        node.canaries = self.choose_canaries(&node, input);
        let candidate = Candidate {
            ledger: self,
            node: &node,
            input,
        };
        if let Some(obstacle) = candidate.obstacle() {
            return Err(obstacle);
        }
        self.statuses.admit(node);
        Ok(())
    }

    /// Permits the outage of a workload after a wait for [`Obstacle::Starting`].
    pub(crate) fn permit_outage(&mut self, key: WorkloadKey) {
        self.disruption.outages.insert(key, Outage::AfterWait);
    }

    /// Returns whether a node has a replica that works. Stopping any other does no harm, and may repair it.
    pub(super) fn has_stable_replica(&self, node: &NodeDown, key: &WorkloadKey) -> bool {
        let entry = self.entry(node.id(), key);
        node.workloads.get(key).is_some_and(|now| {
            node.stops(key)
                && now.slots_on(&node.node_ref).any(|slot| match entry {
                    _ if slot.ready.is_none() => false,
                    Some(entry) if entry.relapse.is_some() => has_outlived(now, slot, entry),
                    // A client has the history of a crash loop after it has waited for its database.
                    _ if self.ever_inconclusive.contains(key) => true,
                    // The history of a task follows it from the node on which it has crashed.
                    _ if now.is_service() && now.exits_on(&node.node_ref).next().is_none() => true,
                    _ => slot.pattern != Pattern::CrashLoop,
                })
        })
    }
}

impl Candidate<'_> {
    fn obstacle(&self) -> Option<Obstacle> {
        // A replica between two crashes would pass for a spare, and the last working one would stop.
        if !self.input.has_settled
            && let Some(workload) = self.node.unsettled()
        {
            return Some(Obstacle::Unsettled(format!(
                "{workload} has only just started a replica"
            )));
        }
        let any = || {
            self.open_records()
                .or_else(|| self.unproven())
                .or_else(|| self.outages())
        };
        match self.input.scope {
            AdmissionScope::All => any(),
            AdmissionScope::Records => self.open_records(),
            AdmissionScope::OtherNodes => {
                any().filter(|one| matches!(one, Obstacle::Queued(_) | Obstacle::Open(_)))
            }
            AdmissionScope::Nothing => None,
        }
    }

    /// Objects to stopping more of what has not returned. A bad change would take one replica after another.
    fn open_records(&self) -> Option<Obstacle> {
        let needs_slot = self.needs_slot();
        let mut open = Vec::new();
        for (node_entry, key, entry) in self.ledger.open() {
            let other = node_entry.id();
            let name = self.ledger.name(other);
            if entry.kind.source() == Source::Kubernetes && !self.input.has_login {
                continue;
            }
            let takes_slot = needs_slot && self.takes_slot(node_entry, key);
            if !takes_slot && !self.endangers(node_entry, key, entry) {
                continue;
            }
            if let Some(down) = self.ledger.statuses.downtime(other) {
                // A free slot would pass the change on while its first node already shows trouble. A
                // replica that never becomes ready does not exit, and cannot be told from a slow one.
                let is_unready = self.ledger.statuses.has_returned(other) && node_entry.lacks(key);
                // No wait watches the replacement of an evicted replica while its node is away.
                let has_failed = entry.failures() > 0
                    || entry.dependency_outage.is_some()
                    || self.has_failing_replica(key);
                if down.may_repair || has_failed || is_unready {
                    return Some(Obstacle::Queued(format!("{name} is changed first")));
                }
            } else if node_entry.is_down(key) {
                // The drain policy `skip` has continued without it, and must spare its other replicas.
                let message = format!("{} has not returned on {name}", entry.workload());
                return Some(Obstacle::Final(Box::new(
                    Failure::new(message).hint("repair it, then run again"),
                )));
            } else if !self.ledger.is_stranded(node_entry, key) {
                open.push((other.clone(), key.clone()));
            } else if let Some(obstacle) = self.last_replica(key, node_entry) {
                return Some(obstacle);
            }
        }
        (!open.is_empty()).then_some(Obstacle::Open(open))
    }

    /// Returns whether the node may have a working replica of the workload of an open entry.
    fn endangers(&self, node_entry: &NodeEntry, key: &WorkloadKey, entry: &Entry) -> bool {
        let is_stable = self.ledger.has_stable_replica(self.node, key);
        if node_entry.id() != self.node.id() {
            return is_stable
                || self.input.unread.contains(&entry.kind.source())
                || self.repeats_failure(node_entry, key, entry);
        }
        // A node can repair its own record, unless the last replicas work there, and fail elsewhere.
        is_stable && !self.is_pending_here(key) && self.node.gathered().any(|(own, _)| own == key)
    }

    /// Returns whether the node would get the change with which its workload fails elsewhere. That is no
    /// repair, and the replicas may be on their way back to this node.
    fn repeats_failure(&self, node_entry: &NodeEntry, key: &WorkloadKey, entry: &Entry) -> bool {
        let own = self.ledger.entry(self.node.id(), key);
        let can_work_here = own.map_or(self.node.workloads.contains_key(key), |own| {
            own.failures() == 0
                || own.has_inconclusive_failures() && !self.ledger.has_change(self.node.id())
        });
        can_work_here && entry.failures() > 0 && self.gets_change_of(node_entry) == Some(true)
    }

    /// Returns `None` if the record has no digest: it is from 0.4.0, or a pod has only moved to its node.
    fn gets_change_of(&self, node_entry: &NodeEntry) -> Option<bool> {
        let recorded = node_entry.record.change.as_ref()?;
        Some(self.node.change.as_ref() == Some(recorded))
    }

    fn has_failing_replica(&self, key: &WorkloadKey) -> bool {
        let workload = self.node.workloads.get(key);
        let mut slots = workload.into_iter().flat_map(|it| it.slots.values());
        slots.any(|slot| slot.is_pending() && slot.exits.iter().any(|exit| !exit.is_old))
    }

    fn is_pending_here(&self, key: &WorkloadKey) -> bool {
        let workload = self.node.workloads.get(key);
        workload.is_some_and(|one| one.slots_on(&self.node.node_ref).any(Slot::is_pending))
    }

    /// Returns whether open records and downtimes use up the limit, and this node cannot be a repair.
    fn needs_slot(&self) -> bool {
        let down = self.ledger.statuses.downtimes().map(NodeDown::id);
        let mut busy = BTreeSet::from_iter(down.filter(|id| self.is_peer(id)));
        for (node_entry, key, _) in self.ledger.open() {
            if node_entry.id() == self.node.id() || self.is_pending_here(key) {
                return false;
            }
            if self.takes_slot(node_entry, key) {
                busy.insert(node_entry.id());
            }
        }
        self.node.interruption != Interruption::Removal && busy.len() >= self.input.slots
    }

    /// An open entry counts against the limit for the change that has caused it. Otherwise, each
    /// repetition would break the workloads of one more node.
    fn takes_slot(&self, node_entry: &NodeEntry, key: &WorkloadKey) -> bool {
        self.gets_change_of(node_entry) != Some(false)
            && self.is_peer(node_entry.id())
            && !node_entry.is_down(key)
            && !self.ledger.is_stranded(node_entry, key)
    }

    fn is_peer(&self, other: &NodeId) -> bool {
        let role = |id: &NodeId| {
            self.input
                .nodes
                .get(id.as_ref())
                .map(|one| one.is_manager())
        };
        role(other) == role(self.node.id())
    }

    /// Objects to stopping the last replica of a workload that another node still lacks. The workload
    /// would stay down for as long as that node does, or for its restart delay.
    fn last_replica(&self, key: &WorkloadKey, node_entry: &NodeEntry) -> Option<Obstacle> {
        let workload = self.node.workloads.get(key)?;
        let has_spare = self
            .input
            .spares
            .get(key)
            .is_some_and(|node| !self.ledger.is_in_downtime(node));
        if has_spare || self.is_ready_elsewhere(workload) {
            return None;
        }
        let other = self.ledger.name(node_entry.id());
        let (cause, hint) = if node_entry.has_verdict(key, Verdict::Delayed) {
            (
                format!("the replica that was stopped on {other} waits for its restart delay"),
                AWAIT_DELAY.to_owned(),
            )
        } else {
            (
                format!("{other} is out of service"),
                format!(
                    "repair {other} first; an `apply` or `roll` that selects it returns it to service"
                ),
            )
        };
        let reason = format!("{workload} has no ready replica on another node while {cause}");
        if self.ledger.statuses.has_downtimes() {
            return Some(Obstacle::Queued(reason));
        }
        let failure = CheckId::WorkloadDown.failure(Failure::new(reason).hint(hint));
        Some(Obstacle::Final(Box::new(offer_override(
            failure,
            [workload.stable_name()],
        ))))
    }

    /// Limits how far a change goes while launchpad cannot tell whether it breaks a service.
    fn unproven(&self) -> Option<Obstacle> {
        let mut all = self.ledger.unproven(self.input.services);
        all.find_map(|(now, doubts)| self.needs_proof(now, &doubts))
    }

    fn needs_proof(&self, now: &Workload, doubts: &Doubts<'_>) -> Option<Obstacle> {
        let Self {
            ledger,
            node,
            input,
        } = self;
        let key = now.key();
        let has_replica = ledger.has_stable_replica(node, &key);
        if !has_replica && !self.spreads_change(&key, doubts) {
            return None;
        }
        // With a bad change, each concurrent downtime would lose another node of the service.
        if let Some(other) = ledger.statuses.downtimes().find(|other| {
            has_replica || other.stops(&key) || ledger.entry(other.id(), &key).is_some()
        }) {
            return Some(Obstacle::Queued(format!(
                "{} is changed alone",
                ledger.name(other.id())
            )));
        }
        // A replica that is about to crash would pass for a safe place.
        if let Some(duration) = ledger.pending_proof(now) {
            return Some(Obstacle::Recovering(format!(
                "{now} has not stayed ready for {} s",
                duration.as_secs()
            )));
        }
        let refuse = |title| {
            let failure = shortfall::failure(title, &[ledger.describe_doubts(doubts).about(now)]);
            Some(Obstacle::Final(Box::new(offer_override(
                failure,
                [now.stable_name()],
            ))))
        };
        // The canary settles the doubt, or stops the run, while the other replicas keep serving.
        if node.canaries.contains(&key) && now.is_redundant() {
            return None;
        }
        if ledger.trust(now) == Trust::DoubtedTwice {
            return refuse(FAILED_TWICE);
        }
        // A bad change would leave no node on which the service works.
        let drains = has_replica && node.interruption == Interruption::Drain;
        let drains_all = drains && now.is_redundant() && !self.is_ready_elsewhere(now);
        // A single replica has no other test, but a second attempt would only repeat its outage.
        let is_test = drains && !now.is_redundant() && !downtimes(doubts).contains(node.id());
        if drains_all || !is_test && !ledger.has_safe_place(node, now, input.presence) {
            return refuse("no other node is known to work");
        }
        // This node already has a slot, so it would overtake the one that tests the change.
        if !has_replica && input.slots > 1 && !input.has_settled {
            let next = ledger.name(ledger.next_test(input.services)?);
            return Some(Obstacle::Unsettled(format!("{next} is changed first")));
        }
        None
    }

    /// Returns whether the node may be one more to get the change with which a service has failed.
    fn spreads_change(&self, key: &WorkloadKey, doubts: &Doubts<'_>) -> bool {
        let mut nodes = doubts.iter().map(|(one, _)| *one);
        let has_change = self.ledger.has_change(self.node.id());
        if has_change && nodes.clone().any(|one| one.id() == self.node.id()) {
            return false;
        }
        // After a drain that was undone, the replicas are still on their way back to this node.
        let awaits_replicas = !has_change && self.ledger.entry(self.node.id(), key).is_some();
        awaits_replicas || nodes.any(|one| self.gets_change_of(one) == Some(true))
    }

    /// Objects to an outage that the plan has not announced.
    fn outages(&self) -> Option<Obstacle> {
        // Gathered replicas may be moving to this node, and would all stop a second time.
        let mut down = self.ledger.statuses.downtimes();
        if let Some(other) = down.find(|other| other.gathered().any(|(_, one)| one.is_redundant()))
        {
            let name = self.ledger.name(other.id());
            return Some(Obstacle::Queued(format!("{name} is changed alone")));
        }
        // A constraint cannot tell replicas apart, so each finds its data only if one node is free.
        if let Some(other) = self.shares_hold() {
            let name = self.ledger.name(other.id());
            return Some(Obstacle::Queued(format!("{name} is changed first")));
        }
        let mut working = self
            .node
            .stopped()
            .filter(|(key, _)| self.ledger.has_stable_replica(self.node, key));
        let mut moving = self
            .input
            .services
            .iter()
            .filter(|(key, _)| self.node.stops(key) || self.is_interrupted(key));
        working
            .find_map(|(key, one)| self.outage(key, one))
            .or_else(|| moving.find_map(|(_, one)| self.crowding(one)))
            .or_else(|| {
                // The tasks would move to nodes that already have a replica, and never move back.
                let reason = format!(
                    "{} has not reported to the leader of the swarm yet",
                    self.input.unreported?
                );
                let moves_tasks = self
                    .node
                    .stopped()
                    .any(|(_, one)| one.is_service() && one.is_redundant());
                moves_tasks.then_some(Obstacle::Recovering(reason))
            })
    }

    /// Returns a node in its downtime on which a service is held that is held on this one, too.
    fn shares_hold(&self) -> Option<&NodeDown> {
        let specs = self.input.services.values().flat_map(|it| &it.spec);
        let mut holds = specs
            .filter_map(|spec| spec.storage.hold.as_ref())
            .filter(|hold| hold.nodes.contains(self.node.id().as_ref()));
        holds.find_map(|hold| {
            let mut down = self.ledger.statuses.downtimes();
            down.find(|it| it.id() != self.node.id() && hold.nodes.contains(it.id().as_ref()))
        })
    }

    /// Objects if the node would take the last ready replicas of a workload.
    fn outage(&self, key: &WorkloadKey, workload: &Workload) -> Option<Obstacle> {
        if self.is_ready_elsewhere(workload) {
            return None;
        }
        let reason = format!("{workload} has no ready replica on another node");
        if !workload.is_redundant() {
            // Concurrent downtimes would stop all tasks of a global service.
            return (workload.kind == Kind::Global && self.is_interrupted(key))
                .then_some(Obstacle::Queued(reason));
        }
        let drains = self.node.interruption.evicts_pods();
        let is_incomplete = workload.total() < workload.desired;
        match self.ledger.disruption.outages.get(key) {
            // The spare is on a node that is down now, so waiting avoids the outage.
            _ if self.ledger.statuses.has_downtimes() => Some(Obstacle::Queued(reason)),
            _ if self.ledger.accepted_down.contains_key(key) => None,
            Some(Outage::Always | Outage::AfterWait) => None,
            Some(Outage::WithoutDrain) if !drains => None,
            // Even an announced outage is unnecessary if a spare is about to be ready.
            Some(Outage::IfIncomplete) => (workload.is_starting && is_incomplete)
                .then(|| Obstacle::Starting(key.clone(), reason)),
            // The workload has lost its spare since the plan.
            _ if is_incomplete => Some(Obstacle::Recovering(reason)),
            _ if self.node.canaries.contains(key) => None,
            // The plan has said that clients may gather while they wait for another workload.
            _ if !drains
                && self.ledger.disruption.may_gather.contains(key)
                && self.ledger.ever_inconclusive.contains(key)
                && self
                    .ledger
                    .has_safe_place(self.node, workload, self.input.presence) =>
            {
                None
            }
            // Pods are evicted one at a time, but the swarm stops all tasks of a node at once.
            _ if drains && !workload.is_service() => None,
            // The plan says that MKE restarts with its hosts.
            _ if !drains && workload.is_vendor => None,
            // The replicas have gathered since the plan, so the operator has not approved this outage.
            _ => Some(Obstacle::Final(Box::new(unannounced(&reason, workload)))),
        }
    }

    /// Objects if concurrent downtimes would leave a service only one node, on which all its replicas
    /// would then stay. The downtime of that node would stop them all.
    fn crowding(&self, workload: &Workload) -> Option<Obstacle> {
        let spec = workload.spec.as_ref()?;
        if !workload.is_redundant() || spec.per_node() < workload.desired {
            return None;
        }
        let eligible = BTreeSet::from_iter(spec.eligible(self.input.nodes).map(String::as_str));
        let away = self
            .away()
            .filter(|one| eligible.contains(one.id().as_ref()))
            .count();
        let is_crowded = eligible.contains(self.node.id().as_ref()) && away > 0;
        let in_service = eligible.len().saturating_sub(away + 1);
        (is_crowded && in_service < 2)
            .then(|| Obstacle::Queued(format!("{workload} needs two other nodes in service")))
    }

    fn is_ready_elsewhere(&self, workload: &Workload) -> bool {
        let leaving = self
            .away()
            .chain([self.node])
            .map(|one| workload.ready_on(&one.node_ref));
        workload.total() > leaving.sum::<usize>()
    }

    fn away(&self) -> impl Iterator<Item = &NodeDown> {
        let statuses = &self.ledger.statuses;
        statuses
            .downtimes()
            .filter(|down| !statuses.has_returned(down.id()))
    }

    fn is_interrupted(&self, key: &WorkloadKey) -> bool {
        self.ledger.statuses.downtimes().any(|down| down.stops(key))
    }
}

fn unannounced(reason: &str, workload: &Workload) -> Failure {
    let command = shortfall::restart(workload);
    Failure::new(format!("{reason}, and the plan did not announce its outage"))
        .hint(format!("spread its replicas with {command}, then run again; otherwise, the next plan announces the outage"))
}
