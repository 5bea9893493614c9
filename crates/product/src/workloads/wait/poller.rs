//! Reads the workloads of some entries, and shows each observation to the ledger.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::{StreamExt as _, stream};
use phase::{Context, Failure, HostId, Persistence};
use tokio::sync::{MappedMutexGuard, MutexGuard};
use tokio::time::Instant;

use super::start_containers;
use super::state::{State, warn_unknown};
use crate::kubernetes::Kubernetes;
use crate::kubernetes::connect::responding_manager;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::workloads::decide::findings::Evidence;
use crate::workloads::decide::record::Entry;
use crate::workloads::decide::verdict::Seen;
use crate::workloads::ids::{EntryId, NodeId};
use crate::workloads::model::{Kind, NodeRef, Presence, Source, Workload, Workloads};
use crate::workloads::read::containers::{self, Container};
use crate::workloads::read::observer::{Snapshot, Sources, Watch};
use crate::workloads::read::services::Services;
use crate::workloads::read::{PARALLEL_READS, pods};

/// The workloads to read, by the id of the node that has recorded them.
#[derive(Default)]
pub(crate) struct Wanted(BTreeMap<NodeId, (NodeRef, Workloads)>);

pub(crate) struct Poller<'a> {
    pub(super) cx: &'a Context<ClusterDomain>,
    pub(super) state: &'a State,
    sources: Sources,
    wanted: Wanted,
    watch: Watch<'a>,
    /// Why the orchestrators without a connection cannot be read.
    missing: BTreeMap<Source, Failure>,
    /// Whether to start the containers that the engines have left stopped.
    pub(super) starts_containers: bool,
    /// A node whose containers are listed even if none is recorded.
    pub(super) lists: Option<&'a NodeId>,
}

/// One observation.
pub(crate) struct View<'a> {
    run: &'a Run,
    missing: &'a BTreeMap<Source, Failure>,
    pub(super) snapshot: MutexGuard<'a, Snapshot>,
    pub(super) nodes: BTreeMap<NodeId, Local>,
}

/// What only a query for one node shows.
#[derive(Default)]
pub(super) struct Local {
    pub(super) workloads: Workloads,
    pub(super) containers: Vec<Container>,
    pub(super) failures: BTreeMap<Source, Failure>,
}

impl Wanted {
    pub(crate) fn of(state: &State, ids: &[EntryId]) -> Self {
        let ledger = state.ledger();
        let mut wanted = Self::default();
        for (node, key) in ids {
            if let Some(entry) = ledger.entry(node, key) {
                wanted.add(&ledger.node_ref(node), entry);
            }
        }
        wanted
    }

    pub(super) fn add(&mut self, node_ref: &NodeRef, entry: &Entry) {
        let node = self.0.entry(node_ref.swarm_id.clone());
        let (_, workloads) = node.or_insert_with(|| (node_ref.clone(), Workloads::new()));
        workloads.insert(entry.workload().key(), entry.workload());
    }

    /// Adds the workloads that have returned recently on the `most` nodes that were checked longest ago.
    pub(super) fn with_recent(mut self, state: &State, most: usize) -> Self {
        for (node_ref, entry) in state.ledger().take_rechecks(most, Instant::now()) {
            self.add(node_ref, entry);
        }
        self
    }

    pub(crate) fn needs(&self, source: Source) -> bool {
        self.workloads().any(|one| one.kind.source() == source)
    }

    fn workloads(&self) -> impl Iterator<Item = &Workload> {
        self.0
            .values()
            .flat_map(|(_, workloads)| workloads.values())
    }
}

impl<'a> Poller<'a> {
    pub(crate) fn new(
        cx: &'a Context<ClusterDomain>,
        state: &'a State,
        mut sources: Sources,
        wanted: Wanted,
    ) -> Self {
        let mut missing = BTreeMap::new();
        if sources.swarm.is_none() || !wanted.needs(Source::Swarm) {
            sources.swarm = None;
            missing.insert(Source::Swarm, unavailable("no manager lists the services"));
        }
        if sources.kubernetes.is_none() || !wanted.needs(Source::Kubernetes) {
            sources.kubernetes = None;
            missing.insert(
                Source::Kubernetes,
                unavailable("this run has no access to Kubernetes"),
            );
        }
        let mut known = Workloads::new();
        pods::merge(&mut known, wanted.workloads());
        let watch = state.observer.watch(sources.clone(), known);
        Self {
            cx,
            state,
            sources,
            wanted,
            watch,
            missing,
            starts_containers: false,
            lists: None,
        }
    }

    /// Like [`Self::new`], but connects to the orchestrators that `sources` lacks, if they are needed.
    pub(super) async fn connect(
        cx: &'a Context<ClusterDomain>,
        state: &'a State,
        hosts: &Hosts,
        mut sources: Sources,
        wanted: Wanted,
    ) -> Self {
        sources.swarm = hosts.cluster.leader;
        let mut refusal = None;
        if sources.kubernetes.is_none()
            && wanted.needs(Source::Kubernetes)
            && let Some(manager) = responding_manager(hosts).or(sources.swarm)
        {
            match Kubernetes::connect(cx, manager, hosts).await {
                Ok(kubernetes) => sources.kubernetes = kubernetes.map(Arc::new),
                // It has retried already, and must not send a rejected password again.
                Err(failure) => {
                    refusal = Some((Source::Kubernetes, failure.lasting(Persistence::Permanent)))
                }
            }
        }
        let mut poller = Self::new(cx, state, sources, wanted);
        poller.missing.extend(refusal);
        poller
    }

    pub(crate) async fn poll(&self) -> View<'_> {
        let reads = Vec::from_iter(
            self.wanted
                .0
                .values()
                .map(|(node_ref, known)| self.on_node(node_ref, known)),
        );
        let found: Vec<_> = stream::iter(reads).buffered(PARALLEL_READS).collect().await;
        View {
            run: &self.cx.run,
            missing: &self.missing,
            snapshot: snapshot(self.cx, self.state, &self.watch).await,
            nodes: self.wanted.0.keys().cloned().zip(found).collect(),
        }
    }

    /// Reads once, which reopens the entries of the workloads that have failed again.
    pub(super) async fn check_relapses(&self) {
        let view = self.poll().await;
        let local = view.nodes.values().flat_map(|one| &one.failures);
        let mut failures = view
            .snapshot
            .failures
            .iter()
            .chain(local)
            .chain(&self.missing);
        if let Some((source, failure)) = failures.find(|(source, _)| self.wanted.needs(**source)) {
            warn_unknown(self.cx, None, source.noun(), failure);
        }
    }

    async fn on_node(&self, node_ref: &NodeRef, known: &Workloads) -> Local {
        let mut local = Local::default();
        if known.values().any(|one| one.kind == Kind::DaemonSet) {
            match pods::on_node(&self.cx.run, self.sources.kubernetes.as_deref(), node_ref).await {
                Ok(workloads) => local.workloads = workloads,
                Err(failure) => local.failures.extend([(Source::Kubernetes, failure)]),
            }
            local.workloads.retain(|_, one| one.kind == Kind::DaemonSet);
        }
        let has_containers = known
            .values()
            .any(|one| one.kind.source() == Source::Engine);
        if (has_containers || self.lists == Some(&node_ref.swarm_id))
            && let Err(failure) = self.read_engine(node_ref, known, &mut local).await
        {
            local.failures.insert(Source::Engine, failure);
        }
        self.state.ledger().observe(
            &mut local.workloads,
            Some(&node_ref.swarm_id),
            Instant::now(),
        );
        local
    }

    async fn read_engine(
        &self,
        node_ref: &NodeRef,
        known: &Workloads,
        local: &mut Local,
    ) -> Result<(), Failure> {
        let host = self.state.session().hosts.get(&node_ref.swarm_id).copied();
        let host = host.ok_or_else(|| unavailable("the engine of its host was not read"))?;
        local.containers = containers::list(self.cx, host).await?;
        let mut own = local.containers.clone();
        own.retain(|one| known.contains_key(&one.key()));
        local
            .workloads
            .extend(containers::workloads(self.cx, host, node_ref, &own, known).await?);
        own.retain(|one| one.is_stopped() && local.workloads.contains_key(&one.key()));
        if self.starts_containers
            && self.cx.run.may_change(host)
            && let Err(failure) = start_containers::start(self.cx, host, &own).await
        {
            for one in own {
                local.workloads.entry(one.key()).and_modify(|stopped| {
                    stopped.problem = Some(start_containers::refusal(&failure))
                });
            }
        }
        Ok(())
    }
}

/// Returns the next snapshot of a watch, which the ledger has seen.
pub(super) async fn snapshot<'o>(
    cx: &Context<ClusterDomain>,
    state: &State,
    watch: &Watch<'o>,
) -> MutexGuard<'o, Snapshot> {
    let annotate = |snapshot: &mut Snapshot| {
        for workloads in [&mut snapshot.services.workloads, &mut snapshot.pods] {
            state.ledger().observe(workloads, None, Instant::now());
        }
    };
    watch.next(cx, annotate).await
}

/// Returns the services as of `since` or later. The latest snapshot serves if it is that recent. No
/// other host decides anything while the result is held.
pub(crate) async fn services_since<'s>(
    cx: &Context<ClusterDomain>,
    state: &'s State,
    manager: HostId,
    since: Instant,
) -> Result<MappedMutexGuard<'s, Services>, Failure> {
    let mut latest = state.observer.latest().await;
    if latest.services_read.is_none_or(|read| read < since) {
        drop(latest);
        let sources = Sources {
            swarm: Some(manager),
            kubernetes: None,
        };
        let watch = state.observer.watch(sources, Workloads::new());
        latest = snapshot(cx, state, &watch).await;
    }
    if let Some(failure) = latest.failures.get(&Source::Swarm) {
        return Err(failure.clone());
    }
    Ok(MutexGuard::map(latest, |snapshot| &mut snapshot.services))
}

fn unavailable(reason: &str) -> Failure {
    Failure::new(reason).lasting(Persistence::Permanent)
}

impl Evidence for View<'_> {
    fn seen(&self, (node, key): &EntryId, entry: &Entry) -> Seen<'_> {
        let local = self.nodes.get(node);
        let mut failures = [self.missing, &self.snapshot.failures]
            .into_iter()
            .chain(local.map(|one| &one.failures));
        if let Some(failure) = failures.find_map(|all| all.get(&entry.kind.source())) {
            return Err(failure);
        }
        let shared = self
            .snapshot
            .services
            .workloads
            .get(key)
            .or(self.snapshot.pods.get(key));
        Ok(shared.or_else(|| local?.workloads.get(key)))
    }

    fn presence(&self, node: &NodeId) -> Presence {
        self.snapshot.services.presence(node)
    }

    fn is_ignored(&self, workload: &Workload) -> bool {
        workload.is_ignored(self.run)
    }
}
