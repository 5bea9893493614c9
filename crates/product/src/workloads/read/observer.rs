//! Shares one census between all hosts that wait, so that the load on the managers does not grow
//! with `--concurrency`.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use phase::{Context, Failure, HostId};
use tokio::sync::MutexGuard;

use super::pods;
use super::services::{self, Detail, Services, Specifications};
use crate::kubernetes::Kubernetes;
use crate::run::MkeDomain;
use crate::workloads::census::{Census, Source};

#[derive(Default)]
pub(crate) struct Observer {
    /// Orders the starts of watches and of surveys.
    clock: AtomicU64,
    /// What each watch needs, by its start.
    watches: Mutex<BTreeMap<u64, (Sources, Census)>>,
    /// They are large, so they are read again only if a service is new.
    specifications: Mutex<Specifications>,
    latest: tokio::sync::Mutex<Survey>,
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
pub(crate) struct Survey {
    started: u64,
    pub(crate) services: Services,
    pub(crate) pods: Census,
    pub(crate) failures: BTreeMap<Source, Failure>,
}

/// The interest of one host in the surveys.
pub(crate) struct Watch<'o> {
    observer: &'o Observer,
    started: u64,
    /// The start of the last survey that it has returned.
    seen: AtomicU64,
}

impl Observer {
    /// Includes `sources`, and the controllers in `known`, in all surveys until the watch is dropped.
    pub(crate) fn watch(&self, sources: Sources, known: Census) -> Watch<'_> {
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

    pub(crate) async fn latest(&self) -> MutexGuard<'_, Survey> {
        self.latest.lock().await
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
            match self.services(cx, manager).await {
                Ok(services) => survey.services = services,
                Err(failure) => survey.failures.extend([(Source::Swarm, failure)]),
            }
        }
        if let Some(kubernetes) = sources.kubernetes {
            match pods::refresh(&cx.run, &kubernetes, &known)
                .await
                .map_err(pods::unreadable)
            {
                Ok(pods) => survey.pods = pods,
                Err(failure) => survey.failures.extend([(Source::Kubernetes, failure)]),
            }
        }
        survey
    }

    async fn services(
        &self,
        cx: &Context<MkeDomain>,
        manager: HostId,
    ) -> Result<Services, Failure> {
        let mut found = services::read(cx, manager, Detail::Tasks).await?;
        if !self.specify(&mut found) {
            found = services::read(cx, manager, Detail::Rules).await?;
            self.specify(&mut found);
        }
        Ok(found)
    }

    /// Returns what all watches together need.
    fn wanted(&self) -> (Sources, Census) {
        let mut all = Sources::default();
        let mut controllers = Census::new();
        for (sources, known) in lock(&self.watches).values() {
            all.swarm = sources.swarm.or(all.swarm);
            all.kubernetes = sources.kubernetes.clone().or(all.kubernetes);
            pods::merge(&mut controllers, known.values());
        }
        (all, controllers)
    }
}

impl<'o> Watch<'o> {
    /// Returns a survey that began after this watch, and after the last one that it has returned. No
    /// other host decides anything while the guard is held. `annotate` is called once for a new survey.
    pub(crate) async fn next(
        &self,
        cx: &Context<MkeDomain>,
        annotate: impl FnOnce(&mut Survey),
    ) -> MutexGuard<'o, Survey> {
        let mut latest = self.observer.latest.lock().await;
        if latest.started <= self.seen.load(Relaxed) {
            *latest = self.observer.survey(cx).await;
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
