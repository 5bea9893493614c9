//! Shares one snapshot between all hosts that wait, so that the load on the managers does not grow
//! with `--concurrency`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use phase::{Context, Failure, HostId};
use tokio::sync::MutexGuard;
use tokio::time::Instant;

use super::pods;
use super::services::{self, Detail, Services, Specifications};
use crate::kubernetes::Kubernetes;
use crate::run::ClusterDomain;
use crate::workloads::model::{Source, Workloads};
use crate::workloads::service_spec::StorageNote;

#[derive(Default)]
pub(crate) struct Observer {
    /// Orders the starts of watches and of snapshots.
    clock: AtomicU64,
    /// What each watch needs, by its start.
    watches: Mutex<BTreeMap<u64, (Sources, Workloads)>>,
    /// They are large, so they are read again only if a service is new.
    specifications: Mutex<Specifications>,
    latest: tokio::sync::Mutex<Snapshot>,
}

/// The connections to the orchestrators.
#[derive(Clone, Default)]
pub(crate) struct Sources {
    /// The manager that lists the services.
    pub(crate) swarm: Option<HostId>,
    pub(crate) kubernetes: Option<Arc<Kubernetes>>,
}

/// All services, and the pods of the watched controllers.
#[derive(Default)]
pub(crate) struct Snapshot {
    started: u64,
    pub(crate) services: Services,
    /// When the query for the services began. `None` if they were not read.
    pub(crate) services_read: Option<Instant>,
    pub(crate) pods: Workloads,
    pub(crate) failures: BTreeMap<Source, Failure>,
}

/// The interest of one host in the snapshots.
pub(crate) struct Watch<'o> {
    observer: &'o Observer,
    started: u64,
    /// The start of the last snapshot that it has returned.
    seen: AtomicU64,
}

impl Observer {
    /// Includes `sources`, and the controllers in `known`, in all snapshots until the watch is dropped.
    pub(crate) fn watch(&self, sources: Sources, known: Workloads) -> Watch<'_> {
        let mut watches = lock(&self.watches);
        let started = self.tick();
        watches.insert(started, (sources, known));
        Watch {
            observer: self,
            started,
            seen: started.into(),
        }
    }

    /// Gives each service its specification. Returns `false` if one has never been read.
    pub(crate) fn specify(&self, found: &mut Services) -> bool {
        found.specify(&mut lock(&self.specifications))
    }

    /// Adds what is known about the storage of a service to its specification in later snapshots.
    pub(crate) fn note_storage(&self, service: &str, note: StorageNote) {
        if let Some(spec) = lock(&self.specifications).get_mut(service)
            && spec.storage != note
        {
            Arc::make_mut(spec).storage = note;
        }
    }

    /// Returns the specifications of all services that the run has seen.
    pub(crate) fn specifications(&self) -> Specifications {
        lock(&self.specifications).clone()
    }

    pub(crate) async fn latest(&self) -> MutexGuard<'_, Snapshot> {
        self.latest.lock().await
    }

    fn tick(&self) -> u64 {
        self.clock.fetch_add(1, Relaxed)
    }

    async fn snapshot(&self, cx: &Context<ClusterDomain>) -> Snapshot {
        let mut snapshot = Snapshot {
            started: self.tick(),
            ..Snapshot::default()
        };
        let (sources, known) = self.wanted();
        if let Some(manager) = sources.swarm {
            let began = Instant::now();
            match self.services(cx, manager).await {
                Ok(services) => {
                    snapshot.services = services;
                    snapshot.services_read = Some(began);
                }
                Err(failure) => snapshot.failures.extend([(Source::Swarm, failure)]),
            }
        }
        if let Some(kubernetes) = sources.kubernetes {
            match pods::refresh(&cx.run, &kubernetes, &known)
                .await
                .map_err(pods::unreadable)
            {
                Ok(pods) => snapshot.pods = pods,
                Err(failure) => snapshot.failures.extend([(Source::Kubernetes, failure)]),
            }
        }
        snapshot
    }

    async fn services(
        &self,
        cx: &Context<ClusterDomain>,
        manager: HostId,
    ) -> Result<Services, Failure> {
        let mut found = services::read(cx, manager, Detail::Tasks).await?;
        if !self.specify(&mut found) {
            found = services::read(cx, manager, Detail::Specs).await?;
            self.specify(&mut found);
        }
        Ok(found)
    }

    /// Returns what all watches together need.
    fn wanted(&self) -> (Sources, Workloads) {
        let mut all = Sources::default();
        let mut controllers = Workloads::new();
        for (sources, known) in lock(&self.watches).values() {
            all.swarm = sources.swarm.or(all.swarm);
            all.kubernetes = sources.kubernetes.clone().or(all.kubernetes);
            pods::merge(&mut controllers, known.values());
        }
        (all, controllers)
    }
}

impl<'o> Watch<'o> {
    /// Returns a snapshot that began after this watch, and after the last one that it has returned. No
    /// other host decides anything while the guard is held. `annotate` is called once for a new snapshot.
    pub(crate) async fn next(
        &self,
        cx: &Context<ClusterDomain>,
        annotate: impl FnOnce(&mut Snapshot),
    ) -> MutexGuard<'o, Snapshot> {
        let mut latest = self.observer.latest.lock().await;
        if latest.started <= self.seen.load(Relaxed) {
            *latest = self.observer.snapshot(cx).await;
            annotate(&mut latest);
        }
        self.seen.store(latest.started, Relaxed);
        latest
    }
}

impl Drop for Watch<'_> {
    fn drop(&mut self) {
        lock(&self.observer.watches).remove(&self.started);
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
