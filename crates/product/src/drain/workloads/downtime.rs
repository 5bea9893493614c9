//! Accompanies the steps that take a node down: admits them, records what they stop, and enforces
//! the postcondition after the last one. It sees only their effects, so no phase can omit it.

use std::sync::{Arc, Mutex};

use async_trait::async_trait;
use config::DrainPolicy;
use phase::{Admission, AnyStep, Context, Effect, Failure, HostId, Polled, Polling, Target};

use super::census::{Census, Kind, Workload, discount};
use super::containers::{self, Record};
use super::observer::Sources;
use super::tracker::{NodeDown, Obstacle};
use super::{
    DIAGNOSE, Interruption, READ_TIMEOUT, Workloads, baseline, lock, pods, postcondition, relapses,
    unfinished, warn_unknown,
};
use crate::check_id::CheckId;
use crate::drain::Node;
use crate::kubernetes::Kubernetes;
use crate::kubernetes::connect::responding_manager;
use crate::run::retry::retry;
use crate::run::{Hosts, MkeDomain, Run};

/// The number of earlier downtimes whose pods and containers are checked again before each node.
const RECHECKED: usize = 4;

struct Downtime {
    workloads: Arc<Workloads>,
    /// The host that executes the steps.
    host: HostId,
    /// `None` for a host outside the swarm, which has only containers.
    node: Option<Node>,
    interruption: Interruption,
    sources: Sources,
    /// The number of steps that have yet to stop or return workloads.
    steps_left: usize,
    /// Whether hooks have run since the workloads were recorded.
    is_outdated: bool,
    /// Whether the record is on the node.
    is_saved: bool,
    /// Whether the run began to stop before the workloads were back.
    is_cut_short: bool,
}

/// The obstacles that hold a node back.
#[derive(Clone, Copy)]
enum WaitFor {
    All,
    OtherNodes,
    EarlierRuns,
    Nothing,
}

/// Waits until `steps` can take their node down without an outage that the plan did not show.
pub(crate) async fn admit(
    cx: &Context<MkeDomain>,
    steps: &[AnyStep],
    hosts: &Hosts,
) -> Result<Box<dyn Admission<MkeDomain>>, Failure> {
    let Some(mut downtime) = Downtime::of(cx, steps, hosts) else {
        return Ok(Box::new(()));
    };
    Record::forget(&cx.run, downtime.host);
    downtime.sources = downtime.connect(cx, hosts).await?;
    downtime.sources.engine = Some(downtime.host);
    baseline::complete(cx, &downtime.sources).await;
    if let Err(failure) = Box::pin(relapses::check(
        cx,
        hosts,
        downtime.sources.clone(),
        RECHECKED,
    ))
    .await
    {
        warn_unknown(cx, Some(downtime.host), "workloads", &failure);
    }
    let has_failed = !downtime.workloads.tracker().failed.is_empty();
    let has_inherited = downtime.workloads.tracker().has_inherited();
    // The plan has no outages for a command, and a removal cannot avoid any.
    let avoids_outages = match downtime.interruption {
        Interruption::Command => has_failed,
        Interruption::Removal => false,
        _ => cx.run.protects_workloads(),
    };
    if avoids_outages {
        downtime.wait_for_turn(cx, hosts, WaitFor::All).await?;
    } else if has_inherited {
        downtime
            .wait_for_turn(cx, hosts, WaitFor::EarlierRuns)
            .await?;
    } else {
        downtime.record(cx, hosts).await;
    }
    downtime.spare_containers(cx).await?;
    Ok(Box::new(downtime))
}

#[async_trait]
impl Admission<MkeDomain> for Downtime {
    async fn before(
        &mut self,
        cx: &Context<MkeDomain>,
        step: &AnyStep,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        // The hooks would send traffic to replicas that are not ready.
        if self.steps_left == 0 && step.has(Effect::RunsHooks) {
            if self.is_cut_short {
                return Err(postcondition::cut_short());
            }
            postcondition::allow_hooks(&self.workloads, self.node_id())?;
        }
        // What the operator's hooks have stopped is theirs to start again.
        if interrupts(step) && std::mem::take(&mut self.is_outdated) {
            self.record(cx, hosts).await;
        }
        if step.has(Effect::StopsEngine) || step.has(Effect::RunsCommand) {
            self.record_containers(cx).await;
        }
        if interrupts(step) && !step.has(Effect::ReturnsToService) {
            self.save(cx).await?;
        }
        Ok(())
    }

    async fn after(&mut self, cx: &Context<MkeDomain>, step: &AnyStep) -> Result<(), Failure> {
        self.is_outdated = step.has(Effect::RunsHooks);
        if step.has(Effect::RunsCommand) {
            self.record_containers(cx).await;
        }
        if !interrupts(step) {
            return Ok(());
        }
        self.steps_left -= 1;
        if self.steps_left > 0 {
            return Ok(());
        }
        let waited = postcondition::enforce(cx, self.host, self.node_id(), &self.sources).await;
        if let Some(node) = &self.node {
            unfinished::save_or_warn(cx, self.host, node).await;
        }
        self.is_cut_short = waited? == postcondition::Ending::CutShort;
        Ok(())
    }
}

impl Drop for Downtime {
    fn drop(&mut self) {
        self.workloads.tracker().nodes_down.remove(self.node_id());
    }
}

impl Downtime {
    /// Returns `None` if the steps stop nothing that can be observed.
    fn of(cx: &Context<MkeDomain>, steps: &[AnyStep], hosts: &Hosts) -> Option<Self> {
        let first = steps.iter().find(|step| interrupts(step))?;
        let effects = Vec::from_iter(steps.iter().flat_map(|step| step.effects.iter().copied()));
        let interruption = Interruption::of(&effects, first.target == Target::Host)?;
        let node = match &first.target {
            Target::Node(id) => Some(Node::listed(
                first.host,
                id,
                first.node_name.as_ref()?,
                hosts,
            )),
            _ if hosts[first.host].facts.is_hanging() => {
                let failure = Failure::new("the engine does not respond");
                warn_unknown(cx, Some(first.host), "workloads", &failure);
                return None;
            }
            _ if !hosts[first.host].facts.engine_runs() => return None,
            _ => Node::of(first.host, hosts).ok(),
        };
        Some(Self {
            workloads: cx.run.cache(),
            host: first.host,
            node,
            interruption,
            sources: Sources::default(),
            steps_left: steps.iter().filter(|step| interrupts(step)).count(),
            is_outdated: false,
            is_saved: false,
            is_cut_short: false,
        })
    }

    /// Returns how many nodes of this host's role may be unavailable.
    fn slots(&self, run: &Run) -> usize {
        match run.is_manager(self.host) {
            true => 1,
            false => run.max_unavailable_workers(),
        }
    }

    fn node_id(&self) -> &str {
        self.node.as_ref().map_or("", |node| &node.id)
    }

    /// Returns the orchestrators of the node. A drain requires them. A restart may be their repair,
    /// so it continues without those that do not answer.
    async fn connect(&self, cx: &Context<MkeDomain>, hosts: &Hosts) -> Result<Sources, Failure> {
        let Some(node) = &self.node else {
            return Ok(Sources::default());
        };
        if self.interruption.evicts_pods() {
            let connect = || Kubernetes::connect(cx, node.leader, hosts);
            let kubernetes = retry(cx, self.host, "connect to Kubernetes", connect).await?;
            return Ok(Sources {
                swarm: (self.interruption != Interruption::Eviction).then_some(node.leader),
                kubernetes: kubernetes.map(Arc::new),
                engine: None,
            });
        }
        let mut sources = Sources {
            swarm: Some(node.leader),
            ..Sources::default()
        };
        let list_services = || async {
            self.workloads
                .observer
                .watch(&sources, &Census::new())
                .next(cx)
                .await
                .map(drop)
        };
        if self.read(cx, "services", list_services).await.is_none() {
            sources.swarm = None;
        }
        if self.workloads.tracker().knows_pods {
            let manager = responding_manager(hosts).unwrap_or(node.leader);
            let list_pods = || async {
                let kubernetes = Kubernetes::connect(cx, manager, hosts).await;
                // It has retried already, and must not send a rejected password again.
                let kubernetes =
                    kubernetes.map_err(|failure| failure.lasting(phase::Persistence::Permanent))?;
                pods::of_node(node, kubernetes.as_ref()).await?;
                Ok(kubernetes.map(Arc::new))
            };
            sources.kubernetes = self.read(cx, "pods", list_pods).await.flatten();
        }
        Ok(sources)
    }

    /// Repeats a query until it succeeds, and otherwise warns that `what` is not checked.
    async fn read<T, F>(
        &self,
        cx: &Context<MkeDomain>,
        what: &str,
        query: impl Fn() -> F,
    ) -> Option<T>
    where
        F: Future<Output = Result<T, Failure>>,
    {
        let poll = || async { Ok(query().await.map_or_else(Polled::failed, Polled::Done)) };
        let list = format!("the list of {what}");
        let read = cx
            .wait_until(self.host, &list, Polling::until(READ_TIMEOUT), poll)
            .await;
        read.inspect_err(|failure| warn_unknown(cx, Some(self.host), what, failure))
            .ok()
    }

    async fn record(&self, cx: &Context<MkeDomain>, hosts: &Hosts) {
        self.read(cx, "workloads", || {
            self.try_admit(cx, hosts, WaitFor::Nothing)
        })
        .await;
    }

    /// Stores on the node what must return, before anything is stopped.
    async fn save(&mut self, cx: &Context<MkeDomain>) -> Result<(), Failure> {
        let Some(node) = self.node.as_ref().filter(|_| cx.run.protects_workloads()) else {
            return Ok(());
        };
        if !std::mem::replace(&mut self.is_saved, true) {
            self.workloads.tracker().open_record(&node.id);
        }
        let containers = Record::of(&cx.run, self.host).awaited(&cx.run);
        self.workloads
            .tracker()
            .record_containers(&node.id, containers);
        unfinished::save(cx, self.host, node)
            .await
            .or_else(|mut failure| {
                failure.message = format!(
                    "cannot record the workloads that must return: {}",
                    failure.message
                );
                cx.enforce(self.host, CheckId::WorkloadDown.failure(failure))
            })
    }

    async fn record_containers(&self, cx: &Context<MkeDomain>) {
        if Record::of(&cx.run, self.host).is_empty() {
            self.read(cx, "containers", || containers::record(cx, self.host))
                .await;
        } else {
            // The command of `roll` may have stopped the engine. The earlier record then stays.
            let _ = containers::record(cx, self.host).await;
        }
    }

    async fn wait_for_turn(
        &self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
        mut wait_for: WaitFor,
    ) -> Result<(), Failure> {
        let last = Mutex::new(None);
        let (polling, policy) = (
            Polling::until(cx.run.drain_timeout()),
            cx.run.drain_policy(),
        );
        loop {
            let what = "workloads to be ready on other nodes";
            let admitted = cx.wait_until(self.host, what, polling, || async {
                let obstacle = self.try_admit(cx, hosts, wait_for).await;
                *lock(&last) = obstacle.clone().ok().flatten();
                match obstacle {
                    Ok(None | Some(Obstacle::Unfinished(..))) => Ok(Polled::Done(())),
                    Ok(Some(Obstacle::Final(why))) => Err(Failure::new(why)),
                    Ok(Some(
                        Obstacle::Queued(why)
                        | Obstacle::Recovering(why)
                        | Obstacle::Starting(_, why),
                    )) => Ok(Polled::NotYet(why)),
                    Err(failure) => Ok(Polled::failed(failure)),
                }
            });
            let admitted = admitted.await;
            let obstacle = lock(&last).take();
            if let Some(Obstacle::Unfinished(node, ids)) = &obstacle {
                unfinished::resume(cx, self.host, hosts, node, Some((ids, &self.sources))).await?;
                // The drain policy `skip` has continued without them.
                if !self.workloads.tracker().failed.is_disjoint(ids) {
                    wait_for = WaitFor::All;
                }
                continue;
            }
            let Err(failure) = admitted else {
                return Ok(());
            };
            match &obstacle {
                // The steps of the other nodes have their own timeouts.
                Some(Obstacle::Queued(_)) => continue,
                Some(Obstacle::Starting(id, _)) => {
                    self.workloads.tracker().announced.insert(id.clone());
                }
                _ if policy == DrainPolicy::Force => wait_for = WaitFor::OtherNodes,
                _ => return Err(self.refusal(&failure, policy)),
            }
            cx.warn(Some(self.host), format!("{failure}; continuing"), None);
            if obstacle.is_none() {
                // The workloads cannot be read, so there is nothing to record.
                return Ok(());
            }
        }
    }

    /// Refuses to stop a container if its namesake on another host has failed, like a replica.
    async fn spare_containers(&self, cx: &Context<MkeDomain>) -> Result<(), Failure> {
        let failed = self.workloads.tracker().failed_containers();
        if failed.is_empty() || self.interruption == Interruption::Removal {
            return Ok(());
        }
        let own = containers::list(cx, self.host).await?;
        let Some(twin) = own
            .iter()
            .find(|one| one.runs() && failed.contains(&one.name))
        else {
            return Ok(());
        };
        let failure = Failure::new(format!(
            "the container `{}` has not returned on another host",
            twin.name
        ));
        Err(self.refusal(
            &failure.hint("repair it, then run again"),
            cx.run.drain_policy(),
        ))
    }

    fn refusal(&self, failure: &Failure, policy: DrainPolicy) -> Failure {
        let verb = if self.interruption.evicts_pods() {
            "drained"
        } else {
            "restarted"
        };
        let hint = || format!("{DIAGNOSE}, and `--force-drain` continues without them");
        let refusal = Failure::new(format!("not {verb}: {failure}"))
            .hint(failure.hint.clone().unwrap_or_else(hint));
        match policy {
            DrainPolicy::Stop => refusal.excluding_host().stopping_run(),
            DrainPolicy::Skip | DrainPolicy::Force => refusal.excluding_host(),
        }
    }

    /// Records the node as down, with its workloads, or returns the obstacle.
    async fn try_admit(
        &self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
        wait_for: WaitFor,
    ) -> Result<Option<Obstacle>, Failure> {
        let Some(node) = &self.node else {
            return Ok(None);
        };
        let (place, mut own) = pods::of_node(node, self.sources.kubernetes.as_deref()).await?;
        // Only a drain can keep the agents of MKE available.
        let matters = |one: &Workload| !one.is_agent() || self.interruption.evicts_pods();
        own.retain(|_, one| matters(one));
        discount(&mut own, &self.workloads.tracker().crash_loops);
        for (id, workload) in &mut own {
            if let Some(before) = self.workloads.tracker().awaited.get(id) {
                workload.desired = before.desired;
            }
        }
        let watch = self.workloads.observer.watch(&self.sources, &own);
        let survey = watch.next(cx).await?;
        let census = || {
            survey
                .workloads()
                .filter(|(_, one)| self.sources.cover(one) && matters(one))
        };
        let (jobs, mut stopped): (Vec<_>, Vec<_>) =
            census().partition(|(_, one)| one.kind == Kind::Job);
        stopped.extend(own.iter().filter(|(_, one)| one.is_per_node()));
        stopped.retain(|(_, one)| one.ready_on(&place) > 0 && !one.is_ignored(&cx.run));
        let fails_here = |one: &Workload| {
            one.failing()
                .any(|slot| Some(slot.node.as_str()) == one.node_name(&place))
        };
        let down = NodeDown {
            failing: census()
                .filter(|(_, one)| fails_here(one))
                .map(|(id, _)| id.clone())
                .collect(),
            name: cx.run.name(self.host).to_owned(),
            place,
            interruption: self.interruption,
            stopped: stopped
                .into_iter()
                .map(|(id, one)| (id.clone(), one.clone()))
                .collect(),
            is_back: false,
        };
        let mut tracker = self.workloads.tracker();
        let obstacle = tracker.obstacle(&down, census(), &hosts.cluster.nodes);
        let obstacle = obstacle.or_else(|| {
            self.sources
                .swarm
                .and(survey.services.obstacle(&down.place))
        });
        let obstacle = obstacle.filter(|one| {
            matches!(
                (wait_for, one),
                (WaitFor::All, _) | (WaitFor::OtherNodes, Obstacle::Queued(_))
            )
        });
        let unfinished = match wait_for {
            WaitFor::Nothing => None,
            _ => tracker.unfinished(&down, self.slots(&cx.run), &hosts.cluster.nodes),
        };
        let obstacle = unfinished.or(obstacle);
        if obstacle.is_none() {
            tracker
                .jobs
                .extend(jobs.into_iter().map(|(_, job)| job.name.clone()));
            tracker.admit(down);
        }
        Ok(obstacle)
    }
}

fn interrupts(step: &AnyStep) -> bool {
    let effects = [
        Effect::Drains,
        Effect::StopsEngine,
        Effect::RunsCommand,
        Effect::ReturnsToService,
    ];
    effects.into_iter().any(|effect| step.has(effect))
}
