//! Shares one census between all hosts that wait, so that the load on the managers does not grow
//! with `--concurrency`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};

use phase::{Context, Failure, HostId};
use tokio::sync::MutexGuard;

use super::census::{Census, Kind, Place, Workload, discount};
use super::services::{self, Detail, Services};
use super::{Workloads, lock, pods};
use crate::kubernetes::Kubernetes;
use crate::kubernetes::connect::responding_manager;
use crate::run::{Hosts, MkeDomain};

#[derive(Default)]
pub(super) struct Observer {
    /// Orders the starts of watches and of surveys.
    clock: AtomicU64,
    /// What each watch needs, by its start.
    watches: Mutex<BTreeMap<u64, (Sources, Census)>>,
    latest: tokio::sync::Mutex<Survey>,
}

/// Where workloads are read.
#[derive(Clone, Default)]
pub(super) struct Sources {
    /// The manager that lists the services.
    pub(super) swarm: Option<HostId>,
    pub(super) kubernetes: Option<Arc<Kubernetes>>,
    /// The host of the node, which lists its containers.
    pub(super) engine: Option<HostId>,
}

/// All services, and the pods of the watched controllers.
#[derive(Default)]
pub(super) struct Survey {
    started: u64,
    pub(super) services: Services,
    pods: Census,
    swarm_failure: Option<Failure>,
    kubernetes_failure: Option<Failure>,
}

/// The interest of one host in the surveys.
pub(super) struct Watch<'o> {
    observer: &'o Observer,
    started: u64,
    sources: Sources,
    /// The start of the last survey that it has returned.
    seen: AtomicU64,
}

impl Observer {
    /// Includes `sources`, and the controllers in `known`, in all surveys until the watch is dropped.
    pub(super) fn watch(&self, sources: &Sources, known: &Census) -> Watch<'_> {
        let mut watches = lock(&self.watches);
        let started = self.tick();
        watches.insert(started, (sources.clone(), known.clone()));
        Watch {
            observer: self,
            started,
            sources: sources.clone(),
            seen: started.into(),
        }
    }

    fn tick(&self) -> u64 {
        self.clock.fetch_add(1, Relaxed)
    }

    async fn survey(&self, cx: &Context<MkeDomain>) -> Survey {
        let mut survey = Survey {
            started: self.tick(),
            ..Survey::default()
        };
        let (sources, known) = self.wanted();
        if let Some(manager) = sources.swarm {
            match services::read(cx, manager, Detail::Tasks).await {
                Ok(services) => survey.services = services,
                Err(failure) => survey.swarm_failure = Some(failure),
            }
        }
        if let Some(kubernetes) = sources.kubernetes {
            match pods::refresh(&kubernetes, &known).await {
                Ok(pods) => survey.pods = pods,
                Err(error) => survey.kubernetes_failure = Some(pods::unreadable(error)),
            }
        }
        let workloads = cx.run.cache::<Workloads>();
        for census in [&mut survey.services.census, &mut survey.pods] {
            discount(census, &workloads.tracker().crash_loops);
        }
        survey
    }

    /// Returns what all watches together need.
    fn wanted(&self) -> (Sources, Census) {
        let (mut all, mut controllers) = (Sources::default(), Census::new());
        for (sources, known) in lock(&self.watches).values() {
            all.swarm = sources.swarm.or(all.swarm);
            all.kubernetes = sources.kubernetes.clone().or(all.kubernetes);
            for (id, one) in known.iter().filter(|(_, one)| one.has_pods()) {
                let merged = controllers.entry(id.clone()).or_insert_with(|| one.clone());
                merged.desired = merged.desired.max(one.desired);
            }
        }
        (all, controllers)
    }
}

impl<'o> Watch<'o> {
    /// Returns a survey that began after this watch, and after the last one that it has returned. No
    /// other host decides anything while the guard is held.
    pub(super) async fn next(
        &self,
        cx: &Context<MkeDomain>,
    ) -> Result<MutexGuard<'o, Survey>, Failure> {
        let mut latest = self.observer.latest.lock().await;
        if latest.started <= self.seen.load(Relaxed) {
            *latest = self.observer.survey(cx).await;
        }
        self.seen.store(latest.started, Relaxed);
        let of_swarm = self.sources.swarm.and(latest.swarm_failure.as_ref());
        let of_kubernetes = self
            .sources
            .kubernetes
            .as_ref()
            .and(latest.kubernetes_failure.as_ref());
        match of_swarm.or(of_kubernetes) {
            Some(failure) => Err(failure.clone()),
            None => Ok(latest),
        }
    }
}

impl Drop for Watch<'_> {
    fn drop(&mut self) {
        lock(&self.observer.watches).remove(&self.started);
    }
}

impl Sources {
    /// Returns whether `workload` comes from one of these sources.
    pub(super) fn cover(&self, workload: &Workload) -> bool {
        match workload.kind {
            Kind::Container { .. } => self.engine.is_some(),
            Kind::DaemonSet | Kind::Pods(_) => self.kubernetes.is_some(),
            Kind::Replicated | Kind::Global | Kind::Job => self.swarm.is_some(),
        }
    }

    /// Returns only those sources that these workloads come from.
    pub(super) fn of(&self, census: &Census) -> Self {
        Self {
            swarm: self
                .swarm
                .filter(|_| census.values().any(Workload::is_service)),
            kubernetes: self
                .kubernetes
                .clone()
                .filter(|_| census.values().any(Workload::has_pods)),
            engine: self
                .engine
                .filter(|_| census.values().any(Workload::is_container)),
        }
    }

    /// Adds Kubernetes, if `census` has pods.
    pub(super) async fn connect(
        &mut self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
        census: &Census,
    ) -> Result<(), Failure> {
        if let Some(manager) = responding_manager(hosts).or(self.swarm)
            && self.kubernetes.is_none()
            && census.values().any(Workload::has_pods)
        {
            let kubernetes = Kubernetes::connect(cx, manager, hosts).await?;
            let kubernetes =
                kubernetes.ok_or_else(|| Failure::new("this run has no access to Kubernetes"))?;
            self.kubernetes = Some(Arc::new(kubernetes));
        }
        Ok(())
    }

    /// Returns the DaemonSets on a node, if `known` has one. A survey omits them.
    pub(super) async fn daemon_sets(
        &self,
        place: &Place,
        known: &Census,
    ) -> Result<Census, Failure> {
        let is_needed = known.values().any(|one| one.kind == Kind::DaemonSet);
        let (Some(kubernetes), Some(name), true) =
            (&self.kubernetes, &place.kubernetes_name, is_needed)
        else {
            return Ok(Census::new());
        };
        let mut census = pods::on_node(kubernetes, name).await?;
        census.retain(|_, one| one.kind == Kind::DaemonSet);
        Ok(census)
    }
}

impl Survey {
    pub(super) fn get(&self, id: &str) -> Option<&Workload> {
        self.services.census.get(id).or_else(|| self.pods.get(id))
    }

    pub(super) fn workloads(&self) -> impl Iterator<Item = (&String, &Workload)> {
        self.services.census.iter().chain(&self.pods)
    }
}
