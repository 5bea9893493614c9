//! Decides whether a node may be drained now, given what the other drains of the run have moved.

use std::collections::{BTreeMap, BTreeSet};

use phase::HostId;

use super::census::{Census, Kind, Place, Workload};
use super::services::Rules;
use crate::facts::Node;

#[derive(Default)]
pub(super) struct Ledger {
    /// The workloads whose outage the plan has announced. Nothing waits for them.
    pub(super) announced: BTreeSet<String>,
    /// The workloads that the plan has named because they lack replicas. They move to `announced`
    /// when a wait for them times out.
    pub(super) incomplete: BTreeSet<String>,
    pub(super) rules: BTreeMap<String, Rules>,
    /// The nodes between their admission and the end of their last step.
    pub(super) claims: BTreeMap<HostId, Claim>,
    /// The workloads that were moved, and have not been seen to recover.
    pub(super) debts: BTreeMap<String, Debt>,
}

pub(super) struct Claim {
    pub(super) name: String,
    pub(super) place: Place,
    /// The workloads that had ready replicas on the node, as they were before its drain.
    pub(super) moved: Census,
    /// Whether the node held all replicas of a workload, so that no other node is drained with it.
    is_exclusive: bool,
    pub(super) is_back: bool,
}

pub(super) struct Debt {
    /// The workload before the first drain that moved it.
    pub(super) before: Workload,
    /// Whether a wait for it has timed out.
    pub(super) is_overdue: bool,
}

/// The reason why a node cannot be drained now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// Another drain must end first.
    Queued(String),
    /// A workload or a node has yet to recover, and no other drain waits for it.
    Recovering(String),
    /// The workload with this id was incomplete in the plan, but one of its replicas is starting.
    Starting(String, String),
    /// Waiting does not help.
    Final(String),
}

impl Debt {
    /// Returns the number of ready replicas with which the workload has recovered.
    pub(super) fn target(&self, now: &Workload) -> usize {
        self.before.total().min(now.desired)
    }

    /// Returns whether the workload was complete. One that was not never stops a run.
    pub(super) fn is_binding(&self) -> bool {
        self.before.total() >= self.before.desired
    }
}

impl Ledger {
    /// Returns the first obstacle to draining `place`. `census` includes all workloads on it.
    pub(super) fn obstacle(
        &self,
        place: &Place,
        census: &Census,
        nodes: &BTreeMap<String, Node>,
    ) -> Option<Obstacle> {
        if let Some(claim) = self.claims.values().find(|claim| claim.is_exclusive) {
            return Some(Obstacle::Queued(format!("{} is drained alone", claim.name)));
        }
        let mut replicated = census.iter().filter(|(_, one)| one.desired > 1);
        replicated.find_map(|(id, workload)| {
            let loss = self.loss(id, workload, place);
            loss.or_else(|| self.crowding(id, workload, place, nodes))
        })
    }

    /// Objects if the drain would take the last ready replicas of a workload, or those of a workload
    /// that has not recovered.
    fn loss(&self, id: &str, workload: &Workload, place: &Place) -> Option<Obstacle> {
        let own = workload.ready_on(place);
        if own == 0 {
            return None;
        }
        if let Some(debt) = self.debts.get(id).filter(|debt| debt.is_binding())
            && let Some(shortage) = workload.shortage(debt.target(workload))
        {
            if debt.is_overdue {
                return Some(Obstacle::Final(shortage));
            } else if !self.is_claimed(id) {
                return Some(Obstacle::Recovering(shortage));
            }
        }
        let leaving = self.drained().map(|claim| workload.ready_on(&claim.place));
        if workload.total() > own + leaving.sum::<usize>() {
            return None;
        }
        let reason = format!("{workload} has no ready replica on another node");
        if !self.claims.is_empty() {
            Some(Obstacle::Queued(reason))
        } else if self.announced.contains(id) {
            None
        } else if self.incomplete.contains(id) {
            let is_awaited = workload.is_starting && own < workload.desired;
            is_awaited.then(|| Obstacle::Starting(id.to_owned(), reason))
        } else if own < workload.desired {
            Some(Obstacle::Recovering(reason))
        } else {
            // Pods are evicted one at a time, but the swarm stops all tasks of a node at once.
            let surprise = format!("{reason}, and the plan did not announce its outage");
            workload.is_service().then_some(Obstacle::Final(surprise))
        }
    }

    /// Stops waiting for a workload, if the plan has named it as incomplete.
    pub(super) fn abandon(&mut self, id: &str) {
        self.announced.extend(self.incomplete.take(id));
    }

    /// Objects if concurrent drains would leave a service only one node, on which all its replicas
    /// would then stay.
    fn crowding(
        &self,
        id: &str,
        workload: &Workload,
        place: &Place,
        nodes: &BTreeMap<String, Node>,
    ) -> Option<Obstacle> {
        let is_moving = workload.ready_on(place) > 0 || self.is_claimed(id);
        if !is_moving || workload.kind != (Kind::Service { can_gather: true }) {
            return None;
        }
        let eligible = BTreeSet::from_iter(self.rules.get(id)?.eligible(nodes));
        let drained = self.drained().map(|claim| &claim.place.swarm_id);
        let drained = drained.filter(|node| eligible.contains(node)).count();
        let is_crowded = eligible.contains(&place.swarm_id) && drained > 0;
        (is_crowded && eligible.len() < drained + 3)
            .then(|| Obstacle::Queued(format!("{workload} needs two other nodes in service")))
    }

    /// Records that a node is drained.
    pub(super) fn admit(&mut self, host: HostId, name: &str, place: Place, mut moved: Census) {
        moved.retain(|_, workload| workload.desired > 1 && workload.ready_on(&place) > 0);
        for (id, workload) in &moved {
            if !self.announced.contains(id) && !self.is_claimed(id) {
                let debt = Debt {
                    before: workload.clone(),
                    is_overdue: false,
                };
                self.debts.insert(id.clone(), debt);
            }
        }
        let claim = Claim {
            name: name.to_owned(),
            is_exclusive: moved
                .values()
                .any(|one| one.ready_on(&place) == one.total()),
            place,
            moved,
            is_back: false,
        };
        self.claims.insert(host, claim);
    }

    /// Returns the workloads that the drain of `host` has moved, and that must recover.
    pub(super) fn owed_by(&self, host: HostId) -> Census {
        let moved = self
            .claims
            .get(&host)
            .into_iter()
            .flat_map(|one| &one.moved);
        let owed = moved.filter_map(|(id, _)| self.debts.get_key_value(id));
        owed.map(|(id, debt)| (id.clone(), debt.before.clone()))
            .collect()
    }

    /// Ends the wait of `host`. A debt stays if it is overdue, or another drain shares it.
    pub(super) fn settle(&mut self, host: HostId) {
        let claim = self.claims.get_mut(&host);
        let moved = claim.map(|claim| std::mem::take(&mut claim.moved));
        for id in moved.unwrap_or_default().keys() {
            if !self.is_claimed(id) && self.debts.get(id).is_some_and(|debt| !debt.is_overdue) {
                self.debts.remove(id);
            }
        }
    }

    /// Describes what a workload lacks. Replicas from nodes that are still drained do not count,
    /// because there may be no room for them until those nodes are back.
    pub(super) fn shortage(&self, id: &str, now: &Workload) -> Option<String> {
        let held = |claim: &Claim| Some(claim.moved.get(id)?.ready_on(&claim.place));
        let away: usize = self.drained().filter_map(held).sum();
        now.shortage(self.debts.get(id)?.target(now).saturating_sub(away))
    }

    /// Returns the Kubernetes workloads whose ready pods were all on `host`, and can move.
    pub(super) fn gathered_on(&self, host: HostId) -> Census {
        let Some(claim) = self.claims.get(&host) else {
            return Census::new();
        };
        let mut gathered = claim.moved.clone();
        gathered.retain(|id, one| {
            let is_gathered = one.total() > 1 && one.ready_on(&claim.place) == one.total();
            is_gathered && !one.is_service() && !self.announced.contains(id)
        });
        gathered
    }

    fn drained(&self) -> impl Iterator<Item = &Claim> {
        self.claims.values().filter(|claim| !claim.is_back)
    }

    fn is_claimed(&self, id: &str) -> bool {
        let mut claims = self.claims.values();
        claims.any(|claim| claim.moved.contains_key(id))
    }
}
