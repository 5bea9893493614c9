//! Accompanies the steps that take a node down: admits them, records what they stop, and waits for
//! it after the last one. It sees only their effects, so no phase can omit it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use async_trait::async_trait;
use phase::{Admission, AnyStep, Context, Effect, Failure, HostId, Target};
use tokio::time::Instant;

use super::admit::AdmissionRequest;
use super::poller::{Poller, View, Wanted};
use super::recovery::{self, Ending, Wait};
use super::state::{State, warn_unknown};
use crate::check_id::CheckId;
use crate::kubernetes::Kubernetes;
use crate::kubernetes::connect::responding_manager;
use crate::run::retry::retry;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::node::Node;
use crate::swarm::unlisted_nodes::node_of;
use crate::workloads::decide::admission::AdmissionScope;
use crate::workloads::decide::disruption::Interruption;
use crate::workloads::ids::{EntryId, NodeId};
use crate::workloads::model::{Source, Workload};
use crate::workloads::read::containers::Container;
use crate::workloads::read::observer::Sources;

/// The number of earlier downtimes whose pods and containers are checked again before each node.
const RECHECKED: usize = 4;

pub(super) struct Downtime {
    request: AdmissionRequest,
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

/// The host of a turn that may stop its tasks and containers.
#[derive(Clone)]
pub(crate) struct Subject {
    pub(crate) host: HostId,
    pub(crate) node: NodeId,
    pub(crate) interruption: Interruption,
}

impl Subject {
    /// Returns `None` for other steps, including the removal of a node.
    pub(crate) fn of(steps: &[AnyStep], hosts: &Hosts) -> Option<Self> {
        let first = steps.iter().find(|step| interrupts(step))?;
        let effects = steps.iter().flat_map(|step| step.effects.iter().copied());
        let effects: Vec<Effect> = effects.collect();
        let interruption = Interruption::of(&effects, first.target == Target::Host)?;
        let node = node_of(hosts, first.host).unwrap_or(hosts.run.name(first.host));
        let stops_tasks = !matches!(interruption, Interruption::Eviction | Interruption::Removal);
        stops_tasks.then(|| Self {
            host: first.host,
            node: NodeId::new(node),
            interruption,
        })
    }

    /// Returns whether the turn has neither a drain nor a planned restart of the engine.
    pub(crate) fn may_keep_tasks(&self) -> bool {
        self.interruption == Interruption::Command
    }

    /// Returns the manager that lists the services during the downtime. There is none if the node
    /// goes down without them, which the admission has warned of.
    pub(crate) fn manager(&self, run: &Run) -> Option<HostId> {
        let state = run.cache::<State>();
        state.session().sources.get(&self.node)?.swarm
    }
}

/// Waits until `steps` can take their node down without an outage that the plan did not show.
pub(crate) async fn admit(
    cx: &Context<ClusterDomain>,
    steps: &[AnyStep],
    hosts: &Hosts,
) -> Result<Box<dyn Admission<ClusterDomain>>, Failure> {
    let Some(mut downtime) = Downtime::of(cx, steps, hosts) else {
        return Ok(Box::new(()));
    };
    downtime.connect(cx, hosts).await?;
    let request = &downtime.request;
    let scope = match request.interruption {
        _ if !cx.run.protects_workloads() => AdmissionScope::Nothing,
        // A removal cannot avoid any outage.
        Interruption::Removal => AdmissionScope::Records,
        _ => AdmissionScope::All,
    };
    if scope != AdmissionScope::Nothing {
        request.state.forget_removed(hosts);
        let recent = Wanted::default().with_recent(&request.state, RECHECKED);
        let poller = Box::pin(Poller::connect(
            cx,
            &request.state,
            hosts,
            request.sources.clone(),
            recent,
        ))
        .await;
        Box::pin(poller.check_relapses()).await;
    }
    downtime.await_admission(cx, hosts, scope).await?;
    Ok(Box::new(downtime))
}

/// Notes that the command or install on a host has ended. The settle time of the tasks that keep
/// running begins now, although the step still has to wait for the managers.
pub(crate) fn note_end_of_change(run: &Run, host: HostId) {
    let state = run.cache::<State>();
    state.session().changes_ended.insert(host, Instant::now());
}

/// Returns the host whose turn is next according to the plan, unless that turn has a drain.
pub(crate) fn next_if_undrained(run: &Run) -> Option<HostId> {
    let state = run.cache::<State>();
    let (node, interruption) = state.ledger().disruption().upcoming.first()?.clone();
    if interruption.evicts_pods() {
        return None;
    }
    state.host_of(&node)
}

/// Returns whether the change of a host may repair what the other hosts would wait for.
pub(crate) fn goes_first(hosts: &Hosts, host: HostId) -> bool {
    let state = hosts.run.cache::<State>();
    hosts[host]
        .facts
        .node_id()
        .is_some_and(|node| state.ledger().needs_repair(&NodeId::new(node)))
}

#[async_trait]
impl Admission<ClusterDomain> for Downtime {
    async fn before(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        // The hooks would send traffic to replicas that are not ready.
        if self.steps_left == 0 && step.has(Effect::RunsHooks) {
            if self.stage == Stage::CutShort {
                return Err(recovery::cut_short());
            }
            recovery::allow_hooks(&self.request.state, &self.request.id)?;
        }
        // What the operator's hooks have stopped is theirs to start again.
        if self.stage == Stage::Outdated {
            self.await_admission(cx, hosts, AdmissionScope::Nothing)
                .await?;
        }
        let changes_host = step.has(Effect::StopsEngine) || step.has(Effect::RunsCommand);
        if interrupts(step) && self.stage < Stage::Recorded {
            self.open_record(cx);
        } else if changes_host {
            self.record_new_containers(cx).await;
        }
        if changes_host {
            self.request.state.ledger().begin_change(&self.request.id);
        }
        let is_change = changes_host || step.has(Effect::RestartsMke);
        // The command of `roll` may have stopped the only manager, and the reboot is its repair.
        let is_saved = self.stage == Stage::Changed
            && hosts.cluster.leader == Some(step.host)
            && !hosts[step.host].facts.engine_runs();
        if is_change {
            self.stage = Stage::Changed;
            self.request.state.ledger().mark_changed(&self.request.id);
        }
        if (is_change || step.has(Effect::Drains)) && !is_saved {
            self.save(cx).await?;
        }
        Ok(())
    }

    async fn after(
        &mut self,
        cx: &Context<ClusterDomain>,
        step: &AnyStep,
        _: &Hosts,
    ) -> Result<(), Failure> {
        if step.has(Effect::RunsHooks) {
            self.stage = self.stage.max(Stage::Outdated);
        }
        if step.has(Effect::RunsCommand) {
            self.request
                .state
                .ledger()
                .set_unfinished_command(&self.request.id, false);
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
        let AdmissionRequest {
            state,
            host,
            node,
            id,
            ..
        } = &self.request;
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
            self.request.state.ledger().bring_back(&self.request.id);
        }
        self.request.state.ledger().release(&self.request.id);
        self.request
            .state
            .session()
            .sources
            .remove(&self.request.id);
    }
}

impl Downtime {
    /// Returns `None` if the steps stop nothing that can be observed.
    fn of(cx: &Context<ClusterDomain>, steps: &[AnyStep], hosts: &Hosts) -> Option<Self> {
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
        let request = AdmissionRequest {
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
        let mut downtime = Self::new(request);
        downtime.steps_left = steps.iter().filter(|step| interrupts(step)).count();
        downtime.runs_command = effects.contains(&Effect::RunsCommand);
        Some(downtime)
    }

    fn new(request: AdmissionRequest) -> Self {
        Self {
            request,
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
        cx: &Context<ClusterDomain>,
        host: HostId,
        hosts: &Hosts,
        sources: Sources,
    ) -> Result<Self, Failure> {
        let node = Node::of(host, hosts)?;
        let mut downtime = Self::new(AdmissionRequest {
            state: cx.run.cache(),
            host,
            id: NodeId::new(&node.id),
            node: Some(node),
            interruption: Interruption::Eviction,
            sources,
            unread: BTreeSet::new(),
        });
        downtime
            .await_admission(cx, hosts, AdmissionScope::Nothing)
            .await?;
        downtime.open_record(cx);
        downtime
            .request
            .state
            .ledger()
            .mark_changed(&downtime.request.id);
        downtime.save(cx).await?;
        Ok(downtime)
    }

    async fn connect(&mut self, cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
        let request = &mut self.request;
        let Some(leader) = request.node.as_ref().map(|node| node.leader) else {
            return Ok(());
        };
        request.sources.swarm = (request.interruption != Interruption::Eviction).then_some(leader);
        let knows_pods = request.state.ledger().disruption().knows_pods;
        if request.interruption.evicts_pods() {
            let connect = || Kubernetes::connect(cx, leader, hosts);
            request.sources.kubernetes = retry(cx, request.host, "connect to Kubernetes", connect)
                .await?
                .map(Arc::new);
        } else if knows_pods {
            match Kubernetes::connect(cx, responding_manager(hosts).unwrap_or(leader), hosts).await
            {
                Ok(kubernetes) => request.sources.kubernetes = kubernetes.map(Arc::new),
                Err(failure) => request.do_without(cx, Source::Kubernetes, &failure),
            }
        }
        if request.sources.kubernetes.is_none() {
            request.unread.insert(Source::Kubernetes);
        }
        Ok(())
    }

    async fn await_admission(
        &mut self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        scope: AdmissionScope,
    ) -> Result<(), Failure> {
        let mut listed = Box::pin(self.request.take(cx, hosts, scope)).await?;
        listed.retain(Container::runs);
        self.replicas = running(&listed);
        if hosts[self.request.host].facts.is_hanging() {
            // Until the engine answers again, only the managers know its tasks.
            self.replicas
                .extend(self.request.state.ledger().admitted_tasks(&self.request.id));
        }
        self.tasks = listed
            .iter()
            .filter_map(Container::task)
            .map(str::to_owned)
            .collect();
        Ok(())
    }

    fn open_record(&mut self, cx: &Context<ClusterDomain>) {
        self.stage = Stage::Recorded;
        let AdmissionRequest {
            state,
            id,
            node,
            interruption,
            ..
        } = &self.request;
        state.ledger().open_record(id);
        state
            .ledger()
            .set_unfinished_command(id, self.runs_command && interruption.evicts_pods());
        let mut session = state.session();
        session.changed.insert(id.clone());
        session
            .sources
            .insert(id.clone(), self.request.sources.clone());
        if *interruption == Interruption::Removal {
            session.stored.remove(id);
            return;
        }
        session.hosts.insert(id.clone(), self.request.host);
        if node.is_some() && cx.run.protects_workloads() {
            session.stored.insert(id.clone());
        }
    }

    async fn record_new_containers(&mut self, cx: &Context<ClusterDomain>) {
        let AdmissionRequest { state, id, .. } = &self.request;
        let node_ref = state.ledger().node_ref(id);
        // The command of `roll` may have stopped the engine. The record then stays as it is.
        let Ok((workloads, listed)) = self.request.read_engine(cx, &node_ref).await else {
            return;
        };
        self.replicas.extend(running(&listed));
        state.ledger().record_new(id, workloads, Instant::now());
    }

    /// Stores on the node what must return, before anything is stopped.
    async fn save(&self, cx: &Context<ClusterDomain>) -> Result<(), Failure> {
        let AdmissionRequest {
            state,
            host,
            node: Some(node),
            ..
        } = &self.request
        else {
            return Ok(());
        };
        state
            .save(cx, *host, node.leader, &self.request.id)
            .await
            .or_else(|mut failure| {
                failure
                    .message
                    .insert_str(0, "cannot record the workloads that must return: ");
                cx.enforce(*host, CheckId::WorkloadDown.failure(failure))
            })
    }

    async fn wait(&self, cx: &Context<ClusterDomain>) -> Result<Ending, Failure> {
        let AdmissionRequest { state, id, .. } = &self.request;
        let noted = state.session().changes_ended.remove(&self.request.host);
        let change_ended = noted.unwrap_or_else(Instant::now);
        // The run has warned of the sources that it cannot read.
        let own = state
            .ledger()
            .select(|node, _, entry| node == id && self.request.reads(entry.kind.source()));
        if own.is_empty() {
            return Ok(Ending::Finished);
        }
        let mut poller = Poller::new(
            cx,
            state,
            self.request.sources.clone(),
            Wanted::of(state, &own),
        );
        poller.lists = (!self.replicas.is_empty()).then_some(id);
        let wait = Wait {
            host: self.request.host,
            poller,
            subject: "workloads".to_owned(),
            holds_node_back: true,
        };
        wait.run(&|view| self.awaited(&own, view, change_ended))
            .await
    }

    /// Returns the entries that the node waits for, or `None` to read again.
    fn awaited(
        &self,
        own: &[EntryId],
        view: &mut View<'_>,
        change_ended: Instant,
    ) -> Option<Vec<EntryId>> {
        let AdmissionRequest { state, id, .. } = &self.request;
        if let Some(failure) = self.staleness(view) {
            let all = [Source::Swarm, Source::Kubernetes, Source::Engine];
            view.nodes
                .entry(id.clone())
                .or_default()
                .failures
                .extend(all.map(|source| (source, failure.clone())));
        } else if state.ledger().bring_back(id) {
            if self.has_kept_its_tasks(view) {
                state.ledger().note_survivors(id, &self.tasks, change_ended);
            }
            state.ledger().note_starts(self.starts(view));
            // Only the next observation counts the failures on the node.
            return None;
        }
        Some(state.ledger().prepare_wait(id, own, view))
    }

    /// Returns when the tasks that the change has brought up became ready. The engine measures their ages
    /// with its own clock.
    fn starts(&self, view: &View<'_>) -> BTreeMap<String, Instant> {
        // Without a drain or a restart, a new task may be older than the change.
        if self.request.interruption == Interruption::Command {
            return BTreeMap::new();
        }
        let start = |container: &Container| {
            let task = container.task().filter(|id| !self.tasks.contains(*id))?;
            let start = Instant::now().checked_sub(container.ready_for()?)?;
            Some((task.to_owned(), start))
        };
        let local = view.nodes.get(&self.request.id).into_iter();
        local
            .flat_map(|one| &one.containers)
            .filter_map(start)
            .collect()
    }

    fn has_kept_its_tasks(&self, view: &View<'_>) -> bool {
        let local = view.nodes.get(&self.request.id);
        self.request.interruption == Interruption::Command
            && local.is_some_and(|one| self.tasks.is_subset(&running(&one.containers)))
    }

    /// Returns why an observation cannot be trusted. An orchestrator lists a replica that has ended as
    /// ready until its node reports again.
    fn staleness(&self, view: &View<'_>) -> Option<Failure> {
        let local = view.nodes.get(&self.request.id)?;
        if let Some(failure) = local.failures.get(&Source::Engine) {
            return Some(failure.clone());
        }
        let running = running(&local.containers);
        let mut ledger = self.request.state.ledger();
        // No task survives a restart of the engine.
        if self.request.interruption == Interruption::Command && !self.tasks.is_disjoint(&running) {
            ledger.spare_tasks(&self.request.id, &self.tasks);
        }
        let ended = &self.replicas - &running;
        let node_ref = ledger.node_ref(&self.request.id);
        let is_stale = |one: &Workload| {
            one.replicas_on(&node_ref)
                .iter()
                .any(|id| ended.contains(id))
        };
        let mut all = view
            .snapshot
            .services
            .workloads
            .iter()
            .chain(&view.snapshot.pods)
            .chain(&local.workloads);
        let (_, stale) =
            all.find(|(key, one)| ledger.entry(&self.request.id, key).is_some() && is_stale(one))?;
        Some(Failure::new(format!(
            "the node has not reported that it has stopped {stale}"
        )))
    }
}

fn running(listed: &[Container]) -> BTreeSet<String> {
    let running = listed.iter().filter(|one| one.runs());
    running.map(|one| one.replica().to_owned()).collect()
}

/// Returns whether a step stops or returns workloads.
pub(crate) fn interrupts(step: &AnyStep) -> bool {
    let effects = [
        Effect::Drains,
        Effect::StopsEngine,
        Effect::RunsCommand,
        Effect::ReturnsToService,
    ];
    effects.into_iter().any(|effect| step.has(effect))
}
