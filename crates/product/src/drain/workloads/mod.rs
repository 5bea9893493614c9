//! Keeps workloads available during a rollout.
//!
//! The manager calls [`admit`] before the first step of a node, and the last step calls
//! [`wait_for_moved`]. `services` and `pods` take a `census`, `ledger` decides, and `outages` names in
//! the plan what cannot stay up. Nothing here changes a workload.

mod census;
mod ledger;
pub(crate) mod outages;
mod pods;
mod services;

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use config::DrainPolicy;
use phase::{Admission, AnyStep, Context, Effect, Failure, HostId, Polled, Polling, Target};

use self::census::{Census, Place};
use self::ledger::{Ledger, Obstacle};
use self::services::Services;
use crate::drain::kubernetes::{Kubernetes, KubernetesError};
use crate::drain::{Node, summarise};
use crate::run::failure::Classify as _;
use crate::run::retry::retry;
use crate::run::{Hosts, MkeDomain};

const HINT: &str = "see `docker service ps --no-trunc NAME` or `kubectl get pods -A -o wide`; \
    `--drain-timeout` gives workloads more time, and `--force-drain` continues without them";

#[derive(Default)]
struct Workloads {
    ledger: Mutex<Ledger>,
    /// Locked from a census to the decision that is based on it.
    turn: tokio::sync::Mutex<()>,
}

/// Releases the claim of a host, however its steps end.
struct Release(Arc<Workloads>, HostId);

impl Workloads {
    fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Release {
    fn drop(&mut self) {
        self.0.ledger().claims.remove(&self.1);
    }
}

/// Waits until the steps of one host can drain it without an outage that the plan did not show.
pub(crate) async fn admit(
    cx: &Context<MkeDomain>,
    steps: &[AnyStep],
    hosts: &Hosts,
) -> Result<Admission, Failure> {
    let is_drain = |step: &&AnyStep| step.has(Effect::Drains) && step.target == Target::Host;
    let Some(host) = steps.iter().find(is_drain).map(|step| step.host) else {
        return Ok(Box::new(()));
    };
    let effects = Vec::from_iter(steps.iter().flat_map(|step| step.effects.iter().copied()));
    let survey = Survey::open(cx, host, hosts, moves_tasks(&effects)).await?;
    let release = Release(cx.run.cache(), host);
    let last = Mutex::new(None);
    let last = || last.lock().unwrap_or_else(PoisonError::into_inner);
    let polling = Polling::until(cx.run.drain_timeout());
    let policy = cx.run.drain_policy();
    let mut is_forced = false;
    loop {
        let what = "workloads to be ready on other nodes";
        let admitted = cx.wait_until(host, what, polling, || async {
            let obstacle = survey.try_admit(&release.0, hosts, is_forced).await;
            *last() = obstacle.clone().ok().flatten();
            match obstacle {
                Ok(None) => Ok(Polled::Done(())),
                Ok(Some(Obstacle::Final(why))) => Err(Failure::new(why)),
                Ok(Some(
                    Obstacle::Queued(why) | Obstacle::Recovering(why) | Obstacle::Starting(_, why),
                )) => Ok(Polled::NotYet(why)),
                Err(failure) => Ok(Polled::failed(failure)),
            }
        });
        let Err(failure) = admitted.await else {
            return Ok(Box::new(release));
        };
        let obstacle = last().take();
        match obstacle {
            // The steps of the other nodes have their own timeouts.
            Some(Obstacle::Queued(_)) => continue,
            Some(Obstacle::Starting(ref id, _)) => release.0.ledger().abandon(id),
            _ if policy == DrainPolicy::Force => is_forced = true,
            _ => return Err(refusal(&failure, policy)),
        }
        cx.warn(Some(host), format!("{failure}; continuing"), None);
        if obstacle.is_none() {
            // The workloads cannot be read, so there is nothing to record.
            return Ok(Box::new(release));
        }
    }
}

fn refusal(failure: &Failure, policy: DrainPolicy) -> Failure {
    let hint = failure.hint.as_deref().unwrap_or(HINT);
    let refusal = Failure::new(format!("not drained: {failure}")).hint(hint);
    match policy {
        DrainPolicy::Stop => refusal.excluding_host().stopping_run(),
        DrainPolicy::Skip | DrainPolicy::Force => refusal.excluding_host(),
    }
}

/// Waits until the workloads that the drain of a node has moved are as available as before.
pub(crate) async fn wait_for_moved(
    cx: &Context<MkeDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let workloads = cx.run.cache::<Workloads>();
    let owed = {
        let _turn = workloads.turn.lock().await;
        let mut ledger = workloads.ledger();
        if let Some(claim) = ledger.claims.get_mut(&host) {
            claim.is_back = true;
        }
        ledger.owed_by(host)
    };
    if owed.is_empty() {
        return Ok(());
    }
    let has_services = owed.values().any(census::Workload::is_service);
    let survey = Survey::open(cx, host, hosts, has_services).await?;
    let late = Mutex::new(BTreeSet::from_iter(owed.keys().cloned()));
    let late = || late.lock().unwrap_or_else(PoisonError::into_inner);
    let polling = Polling::until(cx.run.drain_timeout());
    let recovered = cx.wait_until(host, "the moved workloads", polling, || async {
        let census = match survey.census(&owed).await {
            Ok(found) => found.census,
            Err(failure) => return Ok(Polled::failed(failure)),
        };
        let ledger = workloads.ledger();
        let shortage = |id: &String| Some((id.clone(), ledger.shortage(id, census.get(id)?)?));
        let (ids, shortages): (_, Vec<String>) = owed.keys().filter_map(shortage).unzip();
        *late() = ids;
        Ok(match shortages.is_empty() {
            true => Polled::Done(()),
            false => Polled::NotYet(summarise(&shortages)),
        })
    });
    let result = tokio::select! {
        result = recovered => result,
        // No other node will be drained.
        () = cx.stop.stopping() => return Ok(()),
    };
    let result = result.or_else(|failure| give_up(cx, host, &late(), failure));
    workloads.ledger().settle(host);
    result
}

/// Applies the drain policy to workloads that have not recovered in time.
fn give_up(
    cx: &Context<MkeDomain>,
    host: HostId,
    late: &BTreeSet<String>,
    failure: Failure,
) -> Result<(), Failure> {
    let (workloads, policy) = (cx.run.cache::<Workloads>(), cx.run.drain_policy());
    let mut is_blocked = false;
    let mut ledger = workloads.ledger();
    ledger.debts.retain(|id, debt| {
        if !late.contains(id) {
            return true;
        }
        debt.is_overdue = debt.is_binding() && policy != DrainPolicy::Force;
        is_blocked |= debt.is_overdue;
        debt.is_overdue
    });
    for id in late {
        ledger.abandon(id);
    }
    let consequence = match (is_blocked, policy) {
        (true, DrainPolicy::Stop) => return Err(failure.or_hint(HINT).stopping_run()),
        (true, _) => "nodes with their remaining replicas are not drained",
        (false, _) => "continuing",
    };
    cx.warn(Some(host), format!("{failure}; {consequence}"), None);
    Ok(())
}

/// Paces the evictions of workloads whose ready pods are all on one node.
pub(super) struct Pace(Census);

impl Pace {
    pub(super) fn of(cx: &Context<MkeDomain>, host: HostId) -> Self {
        Self(cx.run.cache::<Workloads>().ledger().gathered_on(host))
    }

    pub(super) fn applies_to(&self, controller: &str) -> bool {
        self.0.contains_key(controller)
    }

    /// Returns the controllers of which one pod may be evicted now, because the last one was replaced.
    pub(super) async fn recovered(
        &self,
        kubernetes: &Kubernetes,
    ) -> Result<BTreeSet<String>, KubernetesError> {
        let mut census = pods::refresh(kubernetes, &self.0).await?;
        census.retain(|id, now| now.total() >= self.0[id].total().min(now.desired));
        Ok(census.into_keys().collect())
    }
}

/// Returns whether the steps of a host drain it in the swarm. An upgrade of MKE only evicts pods.
fn moves_tasks(effects: &[Effect]) -> bool {
    !effects.contains(&Effect::RestartsMke)
}

/// Reads the workloads that concern one node.
struct Survey<'c> {
    cx: &'c Context<MkeDomain>,
    host: HostId,
    node: Node,
    kubernetes: Option<Kubernetes>,
    has_services: bool,
}

impl<'c> Survey<'c> {
    async fn open(
        cx: &'c Context<MkeDomain>,
        host: HostId,
        hosts: &Hosts,
        has_services: bool,
    ) -> Result<Self, Failure> {
        let node = Node::of(host, hosts)?;
        let connect = || Kubernetes::connect(cx, node.leader, hosts);
        let kubernetes = retry(cx, host, "connect to Kubernetes", connect).await?;
        Ok(Self {
            cx,
            host,
            node,
            kubernetes,
            has_services,
        })
    }

    /// Records the node as drained, or returns the obstacle. If `is_forced` is set, only another
    /// drain is an obstacle.
    async fn try_admit(
        &self,
        workloads: &Workloads,
        hosts: &Hosts,
        is_forced: bool,
    ) -> Result<Option<Obstacle>, Failure> {
        let _turn = workloads.turn.lock().await;
        let (place, mut own) = self.own_pods().await.map_err(|error| unreadable(&error))?;
        for (id, workload) in &mut own {
            if let Some(debt) = workloads.ledger().debts.get(id) {
                workload.desired = debt.before.desired;
            }
        }
        let found = self.census(&own).await?;
        let mut ledger = workloads.ledger();
        let obstacle = ledger.obstacle(&place, &found.census, &hosts.cluster.nodes);
        let obstacle = obstacle.or_else(|| found.obstacle(&place));
        if let Some(obstacle) = obstacle
            && (!is_forced || matches!(obstacle, Obstacle::Queued(_)))
        {
            return Ok(Some(obstacle));
        }
        ledger.admit(self.host, self.cx.run.name(self.host), place, found.census);
        Ok(None)
    }

    /// Returns the node's names, and the Kubernetes workloads that have pods on it.
    async fn own_pods(&self) -> Result<(Place, Census), KubernetesError> {
        let mut place = Place {
            swarm_id: self.node.id.clone(),
            kubernetes_name: None,
        };
        let Some(kubernetes) = &self.kubernetes else {
            return Ok((place, Census::new()));
        };
        let node = match self.node.find(kubernetes).await {
            // The drain reports this.
            Err(KubernetesError::UnknownNode(_)) => return Ok((place, Census::new())),
            node => node?,
        };
        let own = pods::group(&kubernetes.pods(&node).await?);
        place.kubernetes_name = Some(node.metadata.name);
        Ok((place, own))
    }

    /// Returns all services, and the Kubernetes workloads in `known`.
    async fn census(&self, known: &Census) -> Result<Services, Failure> {
        let mut found = Services::default();
        if self.has_services {
            found = services::read(self.cx, self.node.leader, false).await?;
        }
        if let Some(kubernetes) = &self.kubernetes {
            let pods = pods::refresh(kubernetes, known).await;
            let pods = pods.map_err(|error| unreadable(&error))?;
            found.census.extend(pods);
        }
        Ok(found)
    }
}

fn unreadable(error: &KubernetesError) -> Failure {
    error.classify(Failure::new("cannot read the pods").caused_by(error))
}
