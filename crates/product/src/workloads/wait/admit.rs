//! Waits until a node may go down, and notes what it runs at that moment.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;
use std::sync::{Arc, Mutex};

use config::Stack;
use config::{DrainPolicy, Suggest};
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::poller::{self, Poller, Wanted};
use super::state::{READ_TIMEOUT, State, warn_unknown};
use super::{agents, recovery};
use crate::kubernetes::Kubernetes;
use crate::run::{ClusterDomain, Hosts, has_pending_hooks};
use crate::swarm::node::Node;
use crate::workloads::decide::admission::{AdmissionInput, AdmissionScope, Obstacle};
use crate::workloads::decide::disruption::Interruption;
use crate::workloads::decide::verdict::SETTLE_TIME;
use crate::workloads::ids::{NodeId, WorkloadKey};
use crate::workloads::model::{Kind, NodeRef, Source, Workload, Workloads};
use crate::workloads::read::containers::{self, Container};
use crate::workloads::read::observer::{Sources, lock};
use crate::workloads::read::{PARALLEL_READS, pods};
use crate::workloads::text::diagnose;

/// A node that is about to go down.
pub(super) struct AdmissionRequest {
    pub(super) state: Arc<State>,
    /// The host that executes the steps.
    pub(super) host: HostId,
    /// `None` for a host outside the swarm, which has only containers.
    pub(super) node: Option<Node>,
    pub(super) id: NodeId,
    pub(super) interruption: Interruption,
    pub(super) sources: Sources,
    /// The sources that the node goes down without, because they do not answer.
    pub(super) unread: BTreeSet<Source>,
}

enum Delay {
    Unreadable(Source, Box<Failure>),
    Blocked(Obstacle),
}

/// The containers of an admitted node, or the reason why it must wait.
type Attempt = Result<Vec<Container>, Delay>;

impl AdmissionRequest {
    /// Admits the node, and returns its containers.
    pub(super) async fn take(
        &mut self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        mut scope: AdmissionScope,
    ) -> Result<Vec<Container>, Failure> {
        let policy = cx.run.drain_policy();
        let mut has_settled = false;
        loop {
            let delay = match self.poll(cx, hosts, scope, has_settled).await? {
                Ok(containers) => return Ok(containers),
                Err(delay) => delay,
            };
            let failure = match delay {
                Delay::Blocked(Obstacle::Unsettled(_)) => {
                    has_settled = true;
                    continue;
                }
                // A drain requires the orchestrators. A restart may be their repair.
                Delay::Unreadable(source, failure)
                    if self.requires(source, scope) && policy != DrainPolicy::Force =>
                {
                    *failure
                }
                Delay::Unreadable(source, failure) => {
                    self.do_without(cx, source, &failure);
                    continue;
                }
                // The steps of the other nodes have their own timeouts.
                Delay::Blocked(Obstacle::Queued(_)) => continue,
                Delay::Blocked(Obstacle::Open(ids)) => {
                    Box::pin(recovery::resume(
                        cx,
                        self.host,
                        hosts,
                        ids,
                        Some(&self.sources),
                    ))
                    .await
                    .map_err(|failure| self.offer_slot(hosts, failure))?;
                    continue;
                }
                Delay::Blocked(Obstacle::Starting(key, why)) => {
                    self.state.ledger().permit_outage(key);
                    cx.warn(Some(self.host), format!("{why}; continuing"), None);
                    continue;
                }
                Delay::Blocked(Obstacle::Recovering(why)) => Failure::new(format!(
                    "after {} s, {why}",
                    cx.run.drain_timeout().as_secs()
                )),
                Delay::Blocked(Obstacle::Final(failure)) => *failure,
            };
            if policy == DrainPolicy::Force {
                cx.warn(Some(self.host), format!("{failure}; continuing"), None);
            } else {
                cx.enforce(
                    self.host,
                    self.refusal(failure, policy, cx.run.config.stack()),
                )?;
            }
            scope = AdmissionScope::OtherNodes;
        }
    }

    /// A host with pending hooks counts as unavailable, so the host that it waits for may get no turn.
    /// A host that is skipped frees its slot.
    fn offer_slot(&self, hosts: &Hosts, mut failure: Failure) -> Failure {
        let is_in_the_way = has_pending_hooks(hosts, self.host)
            && !hosts.run.is_manager(self.host)
            && !self.state.ledger().needs_repair(&self.id);
        if is_in_the_way
            && failure.stops_run
            && let Some(hint) = &mut failure.hint
        {
            let host = hosts.run.name(self.host);
            let apply = hosts.run.config.command_line(Suggest::ApplyOnly { host });
            *hint = format!(
                "{host} still counts as unavailable. To change the failing host first, raise `--concurrency`, \
                 or complete the pending hooks with `{apply}`. For the workloads: {hint}"
            );
        }
        failure
    }

    pub(super) fn do_without(
        &mut self,
        cx: &Context<ClusterDomain>,
        source: Source,
        failure: &Failure,
    ) {
        warn_unknown(cx, Some(self.host), source.noun(), failure);
        self.unread.insert(source);
        match source {
            Source::Swarm => self.sources.swarm = None,
            Source::Kubernetes => self.sources.kubernetes = None,
            Source::Engine => {}
        }
    }

    pub(super) fn reads(&self, source: Source) -> bool {
        match source {
            Source::Swarm => self.sources.swarm.is_some(),
            Source::Kubernetes => self.sources.kubernetes.is_some(),
            Source::Engine => {
                !self.unread.contains(&source)
                    && !matches!(
                        self.interruption,
                        Interruption::Eviction | Interruption::Removal
                    )
            }
        }
    }

    fn requires(&self, source: Source, scope: AdmissionScope) -> bool {
        scope == AdmissionScope::All && self.interruption.evicts_pods() && source != Source::Engine
    }

    fn refusal(&self, failure: Failure, policy: DrainPolicy, stack: Stack) -> Failure {
        let verb = match self.interruption {
            Interruption::Command => "changed",
            Interruption::Restart => "restarted",
            _ => "drained",
        };
        let refusal = Failure {
            id: failure.id.clone(),
            hint: failure.hint.clone(),
            stops_run: policy == DrainPolicy::Stop,
            ..Failure::new(format!("not {verb}: {failure}"))
        };
        refusal
            .or_hint(format!(
                "{}, and `--force-drain` continues without them",
                diagnose(stack)
            ))
            .excluding_host()
    }

    /// Tries until the node is admitted, or a delay has lasted as long as it may.
    async fn poll(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        scope: AdmissionScope,
        has_settled: bool,
    ) -> Result<Attempt, Failure> {
        let start = Instant::now();
        let timeout = cx.run.drain_timeout();
        let streak = Mutex::new(None);
        let poll = || async {
            let delay = match Box::pin(self.attempt(cx, hosts, scope, has_settled)).await {
                Err(delay) => delay,
                admitted => return Ok(Polled::Done(admitted)),
            };
            let mut streak = lock(&streak);
            let kind = match &delay {
                Delay::Unreadable(..) => None,
                Delay::Blocked(obstacle) => Some(discriminant(obstacle)),
            };
            streak.take_if(|(last, _)| *last != kind);
            let lasted = streak.get_or_insert((kind, Instant::now())).1.elapsed();
            let has_time = start.elapsed() < timeout;
            Ok(match delay {
                Delay::Unreadable(source, failure)
                    if !failure.is_permanent()
                        && (lasted < READ_TIMEOUT || has_time && self.requires(source, scope)) =>
                {
                    Polled::NotYet(failure.to_string())
                }
                Delay::Blocked(Obstacle::Unsettled(why)) if lasted < SETTLE_TIME * 2 => {
                    Polled::NotYet(why)
                }
                Delay::Blocked(Obstacle::Queued(why))
                    if start.elapsed() < timeout.max(SETTLE_TIME) =>
                {
                    Polled::NotYet(why)
                }
                Delay::Blocked(Obstacle::Recovering(why) | Obstacle::Starting(_, why))
                    if has_time =>
                {
                    Polled::NotYet(why)
                }
                delay => Polled::Done(Err(delay)),
            })
        };
        // Queries have their own timeouts and retries, which end before this.
        let polling = Polling::until(timeout.saturating_add(READ_TIMEOUT * 30));
        cx.wait_until(
            self.host,
            "workloads to be ready on other nodes",
            polling,
            poll,
        )
        .await
    }

    async fn attempt(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        scope: AdmissionScope,
        has_settled: bool,
    ) -> Attempt {
        let (node_ref, mut own, listed) = self.read_node(cx).await?;
        if own.values().any(|one| one.kind.source() == Source::Engine) {
            Box::pin(agents::survey(cx, &self.state, self.host)).await;
        }
        let mut known = Workloads::new();
        pods::merge(&mut known, own.values());
        // A pod that another drain has evicted may have no successor yet. This node's pod would then pass
        // for a single replica, whose outage is expected.
        for key in own.keys() {
            pods::merge(&mut known, self.state.ledger().before_downtimes(key));
        }
        own.retain(|_, one| one.kind.is_local());
        self.state
            .ledger()
            .observe(&mut own, Some(&self.id), Instant::now());
        let spares = self.find_spares(cx, hosts, &own).await;
        let watch = self.state.observer.watch(self.sources.clone(), known);
        let snapshot = poller::snapshot(cx, &self.state, &watch).await;
        if let Some((source, failure)) = snapshot
            .failures
            .iter()
            .find(|(source, _)| self.reads(**source))
        {
            return Err(Delay::Unreadable(*source, Box::new(failure.clone())));
        }
        let mut workloads = Workloads::new();
        for (key, one) in snapshot
            .services
            .workloads
            .iter()
            .chain(&snapshot.pods)
            .chain(&own)
        {
            if self.affects(cx, &node_ref, one) {
                containers::refine(
                    workloads.entry(key.clone()).or_insert(one.clone()),
                    &node_ref,
                    &listed,
                    &hosts[self.host].facts.engine,
                );
            }
        }

        let mut ledger = self.state.ledger();
        let name = cx.run.name(self.host);
        let input = AdmissionInput {
            host: name,
            node_ref,
            interruption: self.interruption,
            scope,
            has_settled,
            services: &snapshot.services.workloads,
            presence: &|node| snapshot.services.presence(node),
            unreported: snapshot.services.unreported.first(),
            nodes: &hosts.cluster.nodes,
            slots: if cx.run.is_manager(self.host) {
                1
            } else {
                cx.run.max_unavailable_workers()
            },
            unread: &self.unread,
            has_login: Kubernetes::is_used(hosts),
            spares: &spares,
        };
        ledger.admit(&input, workloads).map_err(Delay::Blocked)?;
        // The facts do not list a node that has joined during the run.
        if self.interruption != Interruption::Removal {
            ledger.set_name(&self.id, name);
        }
        Ok(listed)
    }

    /// Returns the names of the node, its pods and containers as workloads, and all its containers.
    async fn read_node(
        &self,
        cx: &Context<ClusterDomain>,
    ) -> Result<(NodeRef, Workloads, Vec<Container>), Delay> {
        let unreadable = |source| move |failure| Delay::Unreadable(source, Box::new(failure));
        let (node_ref, mut own) = match &self.node {
            Some(node) => pods::of_node(&cx.run, self.sources.kubernetes.as_deref(), node)
                .await
                .map_err(unreadable(Source::Kubernetes))?,
            None => (NodeRef::in_swarm(self.id.clone()), Workloads::new()),
        };
        let (workloads, listed) = self
            .read_engine(cx, &node_ref)
            .await
            .map_err(unreadable(Source::Engine))?;
        own.extend(workloads);
        Ok((node_ref, own, listed))
    }

    pub(super) async fn read_engine(
        &self,
        cx: &Context<ClusterDomain>,
        node_ref: &NodeRef,
    ) -> Result<(Workloads, Vec<Container>), Failure> {
        if !self.reads(Source::Engine) {
            return Ok(Default::default());
        }
        // A container that has become unhealthy must not pass as one that never was healthy.
        let mut known = Workloads::new();
        if let Some(record) = self.state.ledger().record_of(&self.id) {
            known.extend(
                record
                    .workloads
                    .iter()
                    .map(|(key, one)| (key.clone(), one.workload())),
            );
        }
        let listed = containers::list(cx, self.host).await?;
        Ok((
            containers::workloads(cx, self.host, node_ref, &listed, &known).await?,
            listed,
        ))
    }

    fn affects(
        &self,
        cx: &Context<ClusterDomain>,
        node_ref: &NodeRef,
        workload: &Workload,
    ) -> bool {
        let is_here = workload.slots_on(node_ref).next().is_some()
            || workload.exits_on(node_ref).next().is_some();
        // Only a drain can keep the agents of MKE available.
        let matters = !workload.is_agent() || self.interruption.evicts_pods();
        // An ignored container is still started, and an ignored job still blocks a drain.
        let is_ignored = workload.is_ignored(&cx.run)
            && !matches!(workload.kind, Kind::Container { .. } | Kind::Job);
        self.reads(workload.kind.source()) && is_here && matters && !is_ignored
    }

    /// Searches some other nodes for a ready replica of each of the `own` workloads that a stranded node lacks.
    async fn find_spares(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        own: &Workloads,
    ) -> BTreeMap<WorkloadKey, NodeId> {
        let mut lacking = BTreeMap::new();
        for (key, entry) in self.state.ledger().stranded() {
            if own.contains_key(key) {
                lacking.insert(key.clone(), entry.clone());
            }
        }
        let mut spares = BTreeMap::new();
        let (Some(leader), false) = (hosts.cluster.leader, lacking.is_empty()) else {
            return spares;
        };
        let others = hosts
            .cluster
            .nodes
            .iter()
            .filter(|(id, node)| *id != self.id.as_ref() && !node.is_down());
        let others = others
            .take(PARALLEL_READS)
            .map(|(id, node)| Node::listed(leader, id, &node.hostname, hosts));
        for node in Vec::from_iter(others) {
            let Ok((node_ref, _)) =
                pods::of_node(&cx.run, self.sources.kubernetes.as_deref(), &node).await
            else {
                continue;
            };
            let mut wanted = Wanted::default();
            lacking
                .values()
                .for_each(|entry| wanted.add(&node_ref, entry));
            let poller = Poller::new(cx, &self.state, self.sources.clone(), wanted);
            let view = poller.poll().await;
            for (key, found) in &view.nodes[&node_ref.swarm_id].workloads {
                if found.total() > 0 && lacking.remove(key).is_some() {
                    spares.insert(key.clone(), node_ref.swarm_id.clone());
                }
            }
            if lacking.is_empty() {
                break;
            }
        }
        spares
    }
}
