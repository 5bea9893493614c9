//! Decides whether a node may go down.

use std::collections::{BTreeMap, BTreeSet};

use phase::Failure;

use super::ledger::{Account, EntryId, Ledger, NodeDown};
use super::record::Entry;
use super::shortfall::offer_override;
use super::terms::{Interruption, Outage};
use super::verdict::{SETTLE_TIME, Verdict, has_outlived};
use crate::check_id::CheckId;
use crate::workloads::census::{Census, Kind, Pattern, Slot, Source, Workload};
use crate::workloads::rules::Nodes;
use crate::workloads::text::AWAIT_DELAY;

/// The reason why a node cannot go down now.
#[derive(Debug, Clone)]
pub(crate) enum Obstacle {
    /// The downtime of another node must end first.
    Queued(String),
    /// A workload or a node has yet to recover, and no record lists it.
    Recovering(String),
    /// The workload with this key was incomplete in the plan, but one of its replicas is starting.
    Starting(String, String),
    /// These entries must close first.
    Open(Vec<EntryId>),
    /// Waiting does not help.
    Final(Box<Failure>),
}

/// A node that asks to go down.
pub(crate) struct Candidate<'a> {
    pub(crate) ledger: &'a Ledger,
    pub(crate) node: &'a NodeDown,
    pub(crate) nodes: &'a Nodes,
    /// How many nodes of its role may be unavailable.
    pub(crate) slots: usize,
    /// The sources that cannot say what it runs, although they should.
    pub(crate) unread: &'a BTreeSet<Source>,
    /// Whether the run has the credentials to read pods.
    pub(crate) has_login: bool,
    /// Another node with a ready replica, for the local workloads that a stranded node lacks.
    pub(crate) spares: &'a BTreeMap<String, String>,
}

impl NodeDown {
    /// Returns the workloads of which it stops a ready replica.
    pub(crate) fn stopped(&self) -> impl Iterator<Item = (&String, &Workload)> {
        self.workloads.iter().filter(|(key, _)| self.stops(key))
    }

    pub(crate) fn stops(&self, key: &str) -> bool {
        self.workloads
            .get(key)
            .is_some_and(|one| one.kind != Kind::Job && one.ready_on(&self.place) > 0)
    }

    /// Returns the workloads that can move, and whose ready replicas are all on the node.
    pub(crate) fn gathered(&self) -> impl Iterator<Item = (&String, &Workload)> {
        self.stopped()
            .filter(|(_, one)| !one.kind.is_per_node() && one.ready.len() == 1)
    }

    /// Returns a workload with a replica that has only just started. It may be in a crash loop of
    /// which no history is left.
    pub(crate) fn unsettled(&self) -> Option<&Workload> {
        let is_new = |slot: &Slot| {
            slot.ready.is_some()
                && slot
                    .age
                    .is_some_and(|age| age.max(slot.uptime) < SETTLE_TIME)
        };
        let mut all = self.stopped().map(|(_, one)| one);
        all.find(|one| !one.is_vendor && !one.is_periodic && one.slots.values().any(is_new))
    }
}

impl Ledger {
    /// Returns whether a node has a replica that works. Stopping any other does no harm, and may cure it.
    pub(crate) fn has_stable_replica(&self, node: &NodeDown, key: &str) -> bool {
        let entry = self.entry(&(node.place.swarm_id.clone(), key.to_owned()));
        node.workloads.get(key).is_some_and(|now| {
            node.stops(key)
                && now.slots_on(&node.place).any(|slot| match entry {
                    _ if slot.ready.is_none() => false,
                    Some(entry) if entry.relapse.is_some() => has_outlived(now, slot, entry),
                    // The history of a task follows it from the node on which it has crashed.
                    _ if now.is_service() && now.exits_on(&node.place).next().is_none() => true,
                    _ => slot.pattern != Pattern::CrashLoop,
                })
        })
    }
}

impl Candidate<'_> {
    /// Objects to stopping more of what has not returned.
    pub(crate) fn open_records(&self) -> Option<Obstacle> {
        let needs_slot = self.needs_slot();
        let mut open = Vec::new();
        for (account, key, entry) in self.ledger.open() {
            let other = &account.place.swarm_id;
            let name = self.ledger.name(other);
            if entry.kind.source() == Source::Kubernetes && !self.has_login {
                continue;
            }
            let takes_slot = needs_slot && self.takes_slot(account, key);
            if !takes_slot && !self.endangers(account, key, entry) {
                continue;
            }
            if let Some(down) = self.ledger.down.get(other) {
                // `--concurrency` permits the rest. A replica that never becomes ready does not exit,
                // and cannot be told from a slow one.
                let is_unready = down.is_back && account.lacks(key);
                if down.may_cure || entry.failures() > 0 || is_unready {
                    return Some(Obstacle::Queued(format!("{name} is changed first")));
                }
            } else if account.is_down(key) {
                let message = format!("{} has not returned on {name}", entry.workload());
                return Some(Obstacle::Final(Box::new(
                    Failure::new(message).hint("repair it, then run again"),
                )));
            } else if !account.is_stranded(key) {
                open.push((other.clone(), key.clone()));
            } else if let Some(obstacle) = self.last_replica(key, account) {
                return Some(obstacle);
            }
        }
        (!open.is_empty()).then_some(Obstacle::Open(open))
    }

    /// Returns whether the node may have a working replica of the workload of an open entry.
    fn endangers(&self, account: &Account, key: &String, entry: &Entry) -> bool {
        let is_stable = self.ledger.has_stable_replica(self.node, key);
        if account.place.swarm_id != self.node.place.swarm_id {
            return is_stable
                || self.unread.contains(&entry.kind.source())
                || self.repeats_failure(account, key, entry);
        }
        // A node can cure its own record, unless the last replicas work there, and fail elsewhere.
        is_stable && !self.is_pending_here(key) && self.node.gathered().any(|(own, _)| own == key)
    }

    /// Returns whether the node would get the change with which its workload fails elsewhere. That is no
    /// cure, and the replicas may be on their way back to this node.
    fn repeats_failure(&self, account: &Account, key: &String, entry: &Entry) -> bool {
        let own = self
            .ledger
            .entry(&(self.node.place.swarm_id.clone(), key.clone()));
        let can_work_here = own.map_or(self.node.workloads.contains_key(key), |own| {
            own.failures() == 0
        });
        can_work_here && entry.failures() > 0 && self.gets_change_of(account) == Some(true)
    }

    /// Returns `None` if the record has no digest: it is from 0.4.0, or a pod has only moved to its node.
    fn gets_change_of(&self, account: &Account) -> Option<bool> {
        let recorded = account.record.change.as_ref()?;
        Some(self.node.change.as_ref() == Some(recorded))
    }

    fn is_pending_here(&self, key: &str) -> bool {
        let workload = self.node.workloads.get(key);
        workload.is_some_and(|one| one.slots_on(&self.node.place).any(Slot::is_pending))
    }

    /// Returns whether open records and downtimes use up the limit, and this node cannot be a cure.
    fn needs_slot(&self) -> bool {
        let mut busy = BTreeSet::from_iter(self.ledger.down.keys().filter(|id| self.is_peer(id)));
        for (account, key, _) in self.ledger.open() {
            if account.place.swarm_id == self.node.place.swarm_id || self.is_pending_here(key) {
                return false;
            }
            if self.takes_slot(account, key) {
                busy.insert(&account.place.swarm_id);
            }
        }
        self.node.interruption != Interruption::Removal && busy.len() >= self.slots
    }

    /// An open entry counts against the limit for the change that has caused it. Otherwise, each
    /// repetition would break the workloads of one more node.
    fn takes_slot(&self, account: &Account, key: &str) -> bool {
        self.gets_change_of(account) != Some(false)
            && self.is_peer(&account.place.swarm_id)
            && !account.is_down(key)
            && !account.is_stranded(key)
    }

    fn is_peer(&self, other: &str) -> bool {
        let role = |id: &str| self.nodes.get(id).map(|one| one.is_manager());
        role(other) == role(&self.node.place.swarm_id)
    }

    /// Objects to stopping the last replica of a workload that another node still lacks.
    fn last_replica(&self, key: &str, account: &Account) -> Option<Obstacle> {
        let workload = self.node.workloads.get(key)?;
        let has_spare = self
            .spares
            .get(key)
            .is_some_and(|node| !self.ledger.down.contains_key(node));
        if has_spare || self.is_ready_elsewhere(workload) {
            return None;
        }
        let other = self.ledger.name(&account.place.swarm_id);
        let (cause, hint) = if account.has_verdict(key, Verdict::Delayed) {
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
        if !self.ledger.down.is_empty() {
            return Some(Obstacle::Queued(reason));
        }
        let failure = CheckId::WorkloadDown.failure(Failure::new(reason).hint(hint));
        Some(Obstacle::Final(Box::new(offer_override(
            failure,
            [workload.stable_name()],
        ))))
    }

    /// Objects to an outage that the plan has not announced. `unreported` is a node that the scheduler
    /// overlooks since an election.
    pub(crate) fn outages(
        &self,
        services: &Census,
        unreported: Option<&String>,
    ) -> Option<Obstacle> {
        let mut down = self.ledger.down.values();
        if let Some(other) = down.find(|other| other.gathered().any(|(_, one)| one.is_redundant()))
        {
            let name = self.ledger.name(&other.place.swarm_id);
            return Some(Obstacle::Queued(format!("{name} is changed alone")));
        }
        let mut working = self
            .node
            .stopped()
            .filter(|(key, _)| self.ledger.has_stable_replica(self.node, key));
        let mut moving = services
            .iter()
            .filter(|(key, _)| self.node.stops(key) || self.is_interrupted(key));
        working
            .find_map(|(key, one)| self.outage(key, one))
            .or_else(|| moving.find_map(|(_, one)| self.crowding(one)))
            .or_else(|| {
                // The tasks would move to nodes that already have a replica, and never move back.
                let reason = format!(
                    "{} has not reported to the leader of the swarm yet",
                    unreported?
                );
                let moves_tasks = self
                    .node
                    .stopped()
                    .any(|(_, one)| one.is_service() && one.is_redundant());
                moves_tasks.then_some(Obstacle::Recovering(reason))
            })
    }

    /// Objects if the node would take the last ready replicas of a workload.
    fn outage(&self, key: &str, workload: &Workload) -> Option<Obstacle> {
        if self.is_ready_elsewhere(workload) {
            return None;
        }
        let reason = format!("{workload} has no ready replica on another node");
        if !workload.is_redundant() {
            return (workload.kind == Kind::Global && self.is_interrupted(key))
                .then_some(Obstacle::Queued(reason));
        }
        let drains = self.node.interruption.evicts_pods();
        let is_incomplete = workload.total() < workload.desired;
        match self.ledger.terms.outages.get(key) {
            _ if !self.ledger.down.is_empty() => Some(Obstacle::Queued(reason)),
            _ if self.ledger.waived.contains_key(key) => None,
            Some(Outage::Always) => None,
            Some(Outage::WithoutDrain) if !drains => None,
            Some(Outage::IfIncomplete) => (workload.is_starting && is_incomplete)
                .then(|| Obstacle::Starting(key.to_owned(), reason)),
            _ if is_incomplete => Some(Obstacle::Recovering(reason)),
            // Pods are evicted one at a time, but the swarm stops all tasks of a node at once.
            _ if drains && !workload.is_service() => None,
            // The plan says that MKE restarts with its hosts.
            _ if !drains && workload.is_vendor => None,
            _ => Some(Obstacle::Final(Box::new(unannounced(&reason, workload)))),
        }
    }

    /// Objects if concurrent downtimes would leave a service only one node, on which all its replicas
    /// would then stay.
    fn crowding(&self, workload: &Workload) -> Option<Obstacle> {
        let rules = workload.rules.as_ref()?;
        if !workload.is_redundant() || rules.per_node() < workload.desired {
            return None;
        }
        let eligible = BTreeSet::from_iter(rules.eligible(self.nodes));
        let away = self
            .away()
            .filter(|one| eligible.contains(&one.place.swarm_id))
            .count();
        let is_crowded = eligible.contains(&self.node.place.swarm_id) && away > 0;
        let in_service = eligible.len().saturating_sub(away + 1);
        (is_crowded && in_service < 2)
            .then(|| Obstacle::Queued(format!("{workload} needs two other nodes in service")))
    }

    fn is_ready_elsewhere(&self, workload: &Workload) -> bool {
        let leaving = self
            .away()
            .chain([self.node])
            .map(|one| workload.ready_on(&one.place));
        workload.total() > leaving.sum::<usize>()
    }

    fn away(&self) -> impl Iterator<Item = &NodeDown> {
        self.ledger.down.values().filter(|down| !down.is_back)
    }

    fn is_interrupted(&self, key: &str) -> bool {
        self.ledger.down.values().any(|down| down.stops(key))
    }
}

fn unannounced(reason: &str, workload: &Workload) -> Failure {
    let command = if workload.is_service() {
        format!(
            "`docker service update --force {}` on a manager",
            rig::shell::show([workload.name.as_str()])
        )
    } else {
        "`kubectl rollout restart`".to_owned()
    };
    Failure::new(format!("{reason}, and the plan did not announce its outage"))
        .hint(format!("spread its replicas with {command}, then run again; otherwise, the next plan announces the outage"))
}
