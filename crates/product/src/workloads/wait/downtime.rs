//! Accompanies the steps that take a node down: admits them, records what they stop, and waits for
//! it after the last one. It sees only their effects, so no phase can omit it.

use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;
use phase::{Admission, AnyStep, Context, Effect, Failure, HostId, Target};
use tokio::time::Instant;

use super::lookout::{Lookout, View, Wanted};
use super::recovery::{self, Ending, Wait};
use super::state::{State, warn_unknown};
use super::turn::Turn;
use crate::check_id::CheckId;
use crate::kubernetes::Kubernetes;
use crate::kubernetes::connect::responding_manager;
use crate::run::retry::retry;
use crate::run::{Hosts, MkeDomain};
use crate::swarm::node::Node;
use crate::workloads::census::{Source, Workload};
use crate::workloads::decide::admission::Heed;
use crate::workloads::decide::terms::Interruption;
use crate::workloads::ids::{EntryId, NodeId};
use crate::workloads::read::containers::Container;
use crate::workloads::read::observer::Sources;

/// The number of earlier downtimes whose pods and containers are checked again before each node.
const RECHECKED: usize = 4;

pub(super) struct Downtime {
    turn: Turn,
    stage: Stage,
    /// The number of steps that have yet to stop or return workloads.
    steps_left: usize,
    runs_command: bool,
    /// The ids by which orchestrators know the containers that have run on the host.
    replicas: BTreeSet<String>,
    /// The tasks that ran before the first step.
    tasks: BTreeSet<String>,
    successor: Option<HostId>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Admitted,
    /// Hooks have run since the workloads were read.
    Outdated,
    Recorded,
    /// A step has begun to change the host, so a failure leaves it out of service.
    Changed,
    /// The run began to stop before the workloads were back.
    CutShort,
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
    downtime.connect(cx, hosts).await?;
    let turn = &downtime.turn;
    let heed = match turn.interruption {
        _ if !cx.run.protects_workloads() => Heed::Nothing,
        // A removal cannot avoid any outage.
        Interruption::Removal => Heed::Records,
        _ => Heed::All,
    };
    if heed != Heed::Nothing {
        turn.state.forget_removed(hosts);
        let recent = Wanted::default().with_recent(&turn.state, RECHECKED);
        let lookout = Box::pin(Lookout::connect(
            cx,
            &turn.state,
            hosts,
            turn.sources.clone(),
            recent,
        ))
        .await;
        Box::pin(lookout.check_relapses()).await;
    }
    downtime.take_turn(cx, hosts, heed).await?;
    Ok(Box::new(downtime))
}

/// Returns whether the change of a host may be the cure for what the other hosts would wait for.
pub(crate) fn goes_first(hosts: &Hosts, host: HostId) -> bool {
    let state = hosts.run.cache::<State>();
    hosts[host]
        .facts
        .node_id()
        .is_some_and(|node| state.ledger().needs_cure(&NodeId::new(node)))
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
            if self.stage == Stage::CutShort {
                return Err(recovery::cut_short());
            }
            recovery::allow_hooks(&self.turn.state, &self.turn.id)?;
        }
        // What the operator's hooks have stopped is theirs to start again.
        if self.stage == Stage::Outdated {
            self.take_turn(cx, hosts, Heed::Nothing).await?;
        }
        let changes_host = step.has(Effect::StopsEngine) || step.has(Effect::RunsCommand);
        if interrupts(step) && self.stage < Stage::Recorded {
            self.open_record(cx);
        } else if changes_host {
            self.record_new_containers(cx).await;
        }
        if changes_host {
            self.turn.state.ledger().begin_change(&self.turn.id);
        }
        if changes_host || step.has(Effect::RestartsMke) {
            self.stage = Stage::Changed;
            self.turn.state.ledger().mark_changed(&self.turn.id);
        }
        if changes_host || step.has(Effect::Drains) {
            self.save(cx).await?;
        }
        Ok(())
    }

    async fn after(&mut self, cx: &Context<MkeDomain>, step: &AnyStep) -> Result<(), Failure> {
        if step.has(Effect::RunsHooks) {
            self.stage = self.stage.max(Stage::Outdated);
        }
        if step.has(Effect::RunsCommand) {
            self.turn
                .state
                .ledger()
                .set_unfinished_command(&self.turn.id, false);
            self.record_new_containers(cx).await;
        }
        if !interrupts(step) {
            return Ok(());
        }
        self.steps_left -= 1;
        if self.steps_left > 0 {
            return Ok(());
        }
        let ending = Box::pin(self.wait(cx)).await;
        let Turn {
            state,
            host,
            node,
            id,
            ..
        } = &self.turn;
        state.ledger().bring_back(id);
        state
            .save_all(cx, *host, node.as_ref().map(|one| one.leader), Some(id))
            .await;
        if ending? == Ending::CutShort {
            let Failure { message, hint, .. } = recovery::cut_short();
            cx.warn_of(
                CheckId::WorkloadDown.as_str(),
                Some(*host),
                message,
                hint.as_deref(),
            );
            self.stage = Stage::CutShort;
        }
        self.successor = state.next_test().await;
        Ok(())
    }

    fn successor(&self) -> Option<HostId> {
        self.successor
    }
}

impl Drop for Downtime {
    fn drop(&mut self) {
        // A drain that fails is reverted.
        if self.stage == Stage::Recorded {
            self.turn.state.ledger().bring_back(&self.turn.id);
        }
        self.turn.state.ledger().release(&self.turn.id);
        self.turn.state.session().sources.remove(&self.turn.id);
    }
}

impl Downtime {
    /// Returns `None` if the steps stop nothing that can be observed.
    fn of(cx: &Context<MkeDomain>, steps: &[AnyStep], hosts: &Hosts) -> Option<Self> {
        let first = steps.iter().find(|step| interrupts(step))?;
        let effects = Vec::from_iter(steps.iter().flat_map(|step| step.effects.iter().copied()));
        let interruption = Interruption::of(&effects, first.target == Target::Host)?;
        let mut unread = BTreeSet::new();
        let node = match &first.target {
            Target::Node(id) => Some(Node::listed(
                first.host,
                id,
                first.node_name.as_ref()?,
                hosts,
            )),
            _ if hosts[first.host].facts.is_hanging() => {
                let failure = Failure::new("the engine does not respond");
                let node = Node::of_slow_host(first.host, hosts);
                let what = if node.is_some() {
                    Source::Engine.noun()
                } else {
                    "workloads"
                };
                warn_unknown(cx, Some(first.host), what, &failure);
                unread.insert(Source::Engine);
                Some(node?)
            }
            _ if !hosts[first.host].facts.engine_runs() => return None,
            _ => Node::of(first.host, hosts).ok(),
        };
        let turn = Turn {
            state: cx.run.cache(),
            host: first.host,
            id: NodeId::new(
                node.as_ref()
                    .map_or(cx.run.name(first.host), |node| &node.id),
            ),
            node,
            interruption,
            sources: Sources::default(),
            unread,
        };
        let mut downtime = Self::new(turn);
        downtime.steps_left = steps.iter().filter(|step| interrupts(step)).count();
        downtime.runs_command = effects.contains(&Effect::RunsCommand);
        Some(downtime)
    }

    fn new(turn: Turn) -> Self {
        Self {
            turn,
            stage: Stage::Admitted,
            steps_left: 0,
            runs_command: false,
            replicas: BTreeSet::new(),
            tasks: BTreeSet::new(),
            successor: None,
        }
    }

    /// Records the pods of a host that the step of another host restarts.
    pub(super) async fn begin_for_pods(
        cx: &Context<MkeDomain>,
        host: HostId,
        hosts: &Hosts,
        sources: Sources,
    ) -> Result<Self, Failure> {
        let node = Node::of(host, hosts)?;
        let mut downtime = Self::new(Turn {
            state: cx.run.cache(),
            host,
            id: NodeId::new(&node.id),
            node: Some(node),
            interruption: Interruption::Eviction,
            sources,
            unread: BTreeSet::new(),
        });
        downtime.take_turn(cx, hosts, Heed::Nothing).await?;
        downtime.open_record(cx);
        downtime.turn.state.ledger().mark_changed(&downtime.turn.id);
        downtime.save(cx).await?;
        Ok(downtime)
    }

    async fn connect(&mut self, cx: &Context<MkeDomain>, hosts: &Hosts) -> Result<(), Failure> {
        let turn = &mut self.turn;
        let Some(leader) = turn.node.as_ref().map(|node| node.leader) else {
            return Ok(());
        };
        turn.sources.swarm = (turn.interruption != Interruption::Eviction).then_some(leader);
        let knows_pods = turn.state.ledger().terms().knows_pods;
        if turn.interruption.evicts_pods() {
            let connect = || Kubernetes::connect(cx, leader, hosts);
            turn.sources.kubernetes = retry(cx, turn.host, "connect to Kubernetes", connect)
                .await?
                .map(Arc::new);
        } else if knows_pods {
            match Kubernetes::connect(cx, responding_manager(hosts).unwrap_or(leader), hosts).await
            {
                Ok(kubernetes) => turn.sources.kubernetes = kubernetes.map(Arc::new),
                Err(failure) => turn.do_without(cx, Source::Kubernetes, &failure),
            }
        }
        if turn.sources.kubernetes.is_none() {
            turn.unread.insert(Source::Kubernetes);
        }
        Ok(())
    }

    async fn take_turn(
        &mut self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
        heed: Heed,
    ) -> Result<(), Failure> {
        let mut listed = Box::pin(self.turn.take(cx, hosts, heed)).await?;
        listed.retain(Container::runs);
        self.replicas = running(&listed);
        if hosts[self.turn.host].facts.is_hanging() {
            // Until the engine answers again, only the managers know its tasks.
            self.replicas
                .extend(self.turn.state.ledger().admitted_tasks(&self.turn.id));
        }
        self.tasks = listed
            .iter()
            .filter_map(Container::task)
            .map(str::to_owned)
            .collect();
        Ok(())
    }

    fn open_record(&mut self, cx: &Context<MkeDomain>) {
        self.stage = Stage::Recorded;
        let Turn {
            state,
            id,
            node,
            interruption,
            ..
        } = &self.turn;
        state.ledger().open_record(id);
        state
            .ledger()
            .set_unfinished_command(id, self.runs_command && interruption.evicts_pods());
        let mut session = state.session();
        session.changed.insert(id.clone());
        session
            .sources
            .insert(id.clone(), self.turn.sources.clone());
        if *interruption == Interruption::Removal {
            session.labels.remove(id);
            return;
        }
        session.hosts.insert(id.clone(), self.turn.host);
        if node.is_some() && cx.run.protects_workloads() {
            session.labels.entry(id.clone()).or_default();
        }
    }

    async fn record_new_containers(&mut self, cx: &Context<MkeDomain>) {
        let Turn { state, id, .. } = &self.turn;
        let place = state.ledger().place(id);
        // The command of `roll` may have stopped the engine. The record then stays as it is.
        let Ok((census, listed)) = self.turn.read_engine(cx, &place).await else {
            return;
        };
        self.replicas.extend(running(&listed));
        state.ledger().record_new(id, census, Instant::now());
    }

    /// Stores on the node what must return, before anything is stopped.
    async fn save(&self, cx: &Context<MkeDomain>) -> Result<(), Failure> {
        let Turn {
            state,
            host,
            node: Some(node),
            ..
        } = &self.turn
        else {
            return Ok(());
        };
        state
            .save(cx, *host, node.leader, &self.turn.id)
            .await
            .or_else(|mut failure| {
                failure
                    .message
                    .insert_str(0, "cannot record the workloads that must return: ");
                cx.enforce(*host, CheckId::WorkloadDown.failure(failure))
            })
    }

    async fn wait(&self, cx: &Context<MkeDomain>) -> Result<Ending, Failure> {
        let Turn { state, id, .. } = &self.turn;
        // The run has warned of the sources that it cannot read.
        let own = state
            .ledger()
            .select(|node, _, entry| node == id && self.turn.reads(entry.kind.source()));
        if own.is_empty() {
            return Ok(Ending::Finished);
        }
        let mut lookout = Lookout::new(
            cx,
            state,
            self.turn.sources.clone(),
            Wanted::of(state, &own),
        );
        lookout.lists = (!self.replicas.is_empty()).then_some(id);
        let wait = Wait {
            host: self.turn.host,
            lookout,
            subject: "workloads".to_owned(),
            holds_node_back: true,
        };
        wait.run(&|view| self.awaited(&own, view)).await
    }

    /// Returns the entries that the node waits for, or `None` to read again.
    fn awaited(&self, own: &[EntryId], view: &mut View<'_>) -> Option<Vec<EntryId>> {
        let Turn { state, id, .. } = &self.turn;
        if let Some(failure) = self.staleness(view) {
            let all = [Source::Swarm, Source::Kubernetes, Source::Engine];
            view.nodes
                .entry(id.clone())
                .or_default()
                .failures
                .extend(all.map(|source| (source, failure.clone())));
        } else if state.ledger().bring_back(id) {
            // Only the next observation counts the failures on the node.
            return None;
        }
        Some(state.ledger().awaited(id, own, view))
    }

    /// Returns why an observation cannot be trusted. An orchestrator lists a replica that has ended as
    /// ready until its node reports again.
    fn staleness(&self, view: &View<'_>) -> Option<Failure> {
        let local = view.nodes.get(&self.turn.id)?;
        if let Some(failure) = local.failures.get(&Source::Engine) {
            return Some(failure.clone());
        }
        let running = running(&local.containers);
        let mut ledger = self.turn.state.ledger();
        // No task survives a restart of the engine.
        if self.turn.interruption == Interruption::Command && !self.tasks.is_disjoint(&running) {
            ledger.spare_tasks(&self.turn.id, &self.tasks);
        }
        let ended = &self.replicas - &running;
        let place = ledger.place(&self.turn.id);
        let is_stale = |one: &Workload| one.replicas_on(&place).iter().any(|id| ended.contains(id));
        let mut all = view
            .survey
            .services
            .census
            .iter()
            .chain(&view.survey.pods)
            .chain(&local.census);
        let (_, stale) =
            all.find(|(key, one)| ledger.entry(&self.turn.id, key).is_some() && is_stale(one))?;
        Some(Failure::new(format!(
            "the node has not reported that it has stopped {stale}"
        )))
    }
}

fn running(listed: &[Container]) -> BTreeSet<String> {
    let running = listed.iter().filter(|one| one.runs());
    running.map(|one| one.replica().to_owned()).collect()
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
