//! Pins the services with local data for the turn of their node.
//!
//! The node's record is written before the pin, and removed after it. Whenever a run is killed, the
//! service is therefore on its node or waits for it, and the next run finds the pin.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use config::Suggest;
use phase::{AnyStep, Context, Effect, Failure, HostId, Polled, Polling};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use super::survey;
use super::tie::{Obstacle, Protection, Tie};
use crate::check_id::CheckId;
use crate::run::linux_host::LinuxHost;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::records::{self, Record};
use crate::workloads::decide::disruption::Interruption;
use crate::workloads::edit::{self, Outcome, Refusal, StoredService};
use crate::workloads::ids::NodeId;
use crate::workloads::model::{Kind, Slot, Workload, Workloads};
use crate::workloads::read::observer::lock;
use crate::workloads::read::services::{self, Detail, Services};
use crate::workloads::text::list;
use crate::workloads::wait::downtime::Subject;
use crate::workloads::wait::poller::services_since;
use crate::workloads::wait::state::State;

/// How often a turn checks that its pins are still there. The watched step has its own timeout.
const WATCH: Polling = Polling::every(Duration::from_secs(2), Duration::from_hours(24));

/// The services that are pinned to a node, by their ids. Each has the ids of its tasks that had run
/// on other nodes before.
#[derive(Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Pinned(pub(super) BTreeMap<String, BTreeSet<String>>);

impl Record for Pinned {
    const LABEL: &'static str = "com.mirantis.launchpad.pins";

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// The pins of one turn.
pub(crate) struct Pins {
    subject: Subject,
    admitted: Instant,
    /// The names of the pinned services, by their ids. `None` until the node is taken down.
    pinned: Option<BTreeMap<String, String>>,
    /// The ids of those that had to be pinned again, and may be on their way back.
    renewed: Mutex<BTreeSet<String>>,
    /// The services that have no pin while a command runs, as they were before it.
    exposed: Vec<Workload>,
}

/// A service with a tie to the node of a turn.
struct Tied {
    service: Workload,
    tie: Tie,
    /// Why it cannot get a pin now.
    refusal: Option<Refusal>,
    /// Its tasks that have run on other nodes.
    elsewhere: BTreeSet<String>,
}

impl Pins {
    /// Judges the services that were deployed since the plan, so that the admission does not expect
    /// them to move.
    pub(crate) async fn admit(
        cx: &Context<ClusterDomain>,
        subject: Subject,
        hosts: &Hosts,
    ) -> Self {
        // The first turn follows its plan at once, and has no snapshot yet.
        let latest = cx
            .run
            .cache::<State>()
            .observer
            .latest()
            .await
            .services_read;
        if let Some((since, leader)) = latest.zip(hosts.cluster.leader) {
            // If this fails, `pin` tries again, and reports it.
            let _ = tied(cx, leader, hosts, &subject.node, since).await;
        }
        Self {
            subject,
            admitted: Instant::now(),
            pinned: None,
            renewed: Mutex::default(),
            exposed: Vec::new(),
        }
    }

    /// Pins the services, unless this turn has done so.
    ///
    /// # Errors
    ///
    /// Fails before any of them is pinned if one cannot be protected from a drain or a restart.
    pub(crate) async fn pin(
        &mut self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        if self.pinned.is_some() {
            return Ok(());
        }
        let Some(manager) = self.subject.manager(&cx.run) else {
            return self.go_without(cx, hosts);
        };
        let Subject { host, node, .. } = self.subject.clone();
        let mut record: Pinned = records::load(hosts, node.as_ref())?;
        let mut pinned = BTreeMap::new();
        for tied in self.wait_for_updates(cx, manager, hosts).await? {
            let (id, name) = (&tied.service.id, &tied.service.name);
            match tied.tie.protection {
                Protection::Unneeded => {}
                Protection::Pin => {
                    pinned.insert(id.clone(), name.clone());
                    record.0.entry(id.clone()).or_insert(tied.elsewhere);
                }
                Protection::Impossible(obstacle) => {
                    self.refuse(cx, hosts, &tied, obstacle)?;
                    self.exposed.push(tied.service);
                }
            }
        }
        records::save(cx, host, hosts, node.as_ref(), &record).await?;
        let manager = cx.run.manager(manager)?;
        let pin = |service: &mut StoredService| service.pin(node.as_ref());
        for (id, name) in &pinned {
            if let Outcome::Refused(_) = edit::apply(cx, host, &manager, (id, name), &pin).await? {
                let message = format!("the service `{name}` has changed while it was being pinned");
                return Err(Failure::new(message).hint("run again").excluding_host());
            }
        }
        if !pinned.is_empty() {
            let names = list(pinned.values(), ", ");
            cx.progress(
                host,
                format!("pinned to this node, which has their data: {names}"),
            );
        }
        self.pinned = Some(pinned);
        Ok(())
    }

    /// Fails if the services cannot be read, although the plan has promised a pin on this node.
    fn go_without(&self, cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
        let Subject { host, node, .. } = &self.subject;
        let specs = cx.run.cache::<State>().observer.specifications();
        let is_due = specs
            .values()
            .any(|spec| spec.home.as_deref() == Some(node.as_ref()));
        // An engine that is down has lost its tasks already.
        if !is_due || !hosts[*host].facts.engine_runs() {
            return Ok(());
        }
        let failure =
            Failure::new("cannot pin the services with local data, because no manager lists them");
        let failure = failure.hint("run again when `docker service ls` works on a manager");
        cx.enforce(
            *host,
            CheckId::LocalVolume.failure(failure.excluding_host()),
        )
    }

    /// Most commands leave the engine running, so they are not refused. [`Self::unpin`] checks them.
    fn refuse(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        tied: &Tied,
        obstacle: Obstacle,
    ) -> Result<(), Failure> {
        if self.subject.interruption == Interruption::Command {
            return Ok(());
        }
        let hostname = &hosts[self.subject.host].facts.system.hostname;
        let failure = tied.tie.refusal(obstacle, &tied.service.name, hostname);
        cx.enforce(self.subject.host, failure.excluding_host())
    }

    /// Returns the services with a tie to the node, once none of them is being updated.
    async fn wait_for_updates(
        &self,
        cx: &Context<ClusterDomain>,
        manager: HostId,
        hosts: &Hosts,
    ) -> Result<Vec<Tied>, Failure> {
        let poll = |since| async move {
            let mut all = tied(cx, manager, hosts, &self.subject.node, since).await?;
            for tied in &mut all {
                let (Protection::Pin, Some(refusal)) = (tied.tie.protection, tied.refusal) else {
                    continue;
                };
                let Some(obstacle) = survey::obstacle(refusal) else {
                    let status = format!("`{}` is being updated", tied.service.name);
                    return Ok(Polled::NotYet(status));
                };
                tied.tie.protection = Protection::Impossible(obstacle);
            }
            Ok(Polled::Done(all))
        };
        // An update can move the task, so only the first poll may use what the admission has read.
        let mut first = Some(self.admitted);
        let what = "the services with local data to be ready for their pin";
        let polling = Polling::until(cx.run.drain_timeout());
        let waited = cx.wait_until(self.subject.host, what, polling, || {
            let polled = poll(first.take().unwrap_or_else(Instant::now));
            async {
                let polled = polled.await.unwrap_or_else(Polled::failed);
                if cx.stop.is_stopping() && !matches!(polled, Polled::Done(_)) {
                    return Err(Failure::new("not changed: the run is stopping"));
                }
                Ok(polled)
            }
        });
        let hint = "see `docker service ps --no-trunc NAME` on a manager, then run again";
        let waited = waited.await;
        waited.map_err(|failure| failure.or_hint(hint).excluding_host())
    }

    /// Pins services again while a step runs. A deployment replaces the whole specification.
    pub(crate) async fn watch(&self, cx: &Context<ClusterDomain>, step: &AnyStep) {
        let Some(pinned) = self.pinned.as_ref().filter(|pinned| !pinned.is_empty()) else {
            return;
        };
        // Another manager answers while this host is down.
        let mut managers = cx.run.managers();
        let is_rebooting = |id| id == step.host && step.has(Effect::Reboots);
        managers.retain(|id| cx.run.manager(*id).is_ok() && !is_rebooting(*id));
        managers.sort_by_key(|id| {
            (
                *id == self.subject.host,
                Some(*id) != self.subject.manager(&cx.run),
            )
        });
        let Some(Ok(manager)) = managers.first().map(|id| cx.run.manager(*id)) else {
            return;
        };
        let renew = || async {
            for stored in edit::read(&manager, pinned.keys()).await? {
                let id = stored.parsed.short_id().to_owned();
                let pin = |service: &mut StoredService| self.renew(cx, service);
                self.note(id, stored.write(&manager, &pin).await?);
            }
            Ok::<_, Failure>(())
        };
        // A failed poll is repeated, and `restore` reports a lasting failure.
        let _ = phase::wait_until::<(), _>("the step to end", WATCH, || async {
            let _ = renew().await;
            Ok(Polled::NotYet(String::new()))
        })
        .await;
    }

    /// Pins the services again that have lost their pin, once their deployment has finished.
    pub(crate) async fn restore(&self, cx: &Context<ClusterDomain>) -> Result<(), Failure> {
        let Some((pinned, manager)) = self.pinned.as_ref().zip(self.subject.manager(&cx.run))
        else {
            return Ok(());
        };
        let manager = cx.run.manager(manager)?;
        let pin = |service: &mut StoredService| self.renew(cx, service);
        for (id, name) in pinned {
            let outcome = edit::apply(cx, self.subject.host, &manager, (id, name), &pin).await?;
            self.note(id.clone(), outcome);
        }
        Ok(())
    }

    /// If the new specification excludes the node, a pin would leave the service no node at all.
    fn renew(&self, cx: &Context<ClusterDomain>, service: &mut StoredService) {
        let node = &self.subject.node;
        if survey::permits(&cx.run, &service.parsed, node.as_ref()) {
            service.pin(node.as_ref());
        }
    }

    fn note(&self, id: String, outcome: Outcome) {
        if outcome == Outcome::Written {
            lock(&self.renewed).insert(id);
        }
    }

    /// Removes the pins of the services that are ready on the node, including those of earlier runs.
    ///
    /// # Errors
    ///
    /// Fails if a service has run on another node meanwhile.
    pub(crate) async fn unpin(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        since: Instant,
    ) -> Result<(), Failure> {
        let Some(manager) = self.subject.manager(&cx.run) else {
            return Ok(());
        };
        let Subject { host, node, .. } = &self.subject;
        let since = self.wait_for_return(cx, manager).await.unwrap_or(since);
        release(cx, *host, manager, hosts, node, since).await?;
        let state = cx.run.cache::<State>();
        for before in &self.exposed {
            let services = services_since(cx, &state, manager, since).await?;
            let now = services.workloads.get(&before.key());
            let left = before
                .slots
                .iter()
                .filter(|(_, slot)| slot.node == node.as_ref());
            let mut places = left.filter_map(|(name, _)| Some(&now?.slots.get(name)?.node));
            if let Some(other) = places.find(|other| !other.is_empty() && *other != node.as_ref()) {
                return cx.enforce(*host, strayed(&state, &before.name, node, other));
            }
        }
        Ok(())
    }

    /// Waits for the services that were pinned again. Returns when that wait has ended, if there was one.
    async fn wait_for_return(
        &self,
        cx: &Context<ClusterDomain>,
        manager: HostId,
    ) -> Option<Instant> {
        let renewed = lock(&self.renewed).clone();
        if renewed.is_empty() {
            return None;
        }
        let state = cx.run.cache::<State>();
        let what = "the services that were pinned again to return to their node";
        let polling = Polling::until(cx.run.drain_timeout());
        // A service that does not return keeps its pin, which `finish` reports.
        let _ = cx
            .wait_until(self.subject.host, what, polling, || async {
                let services = services_since(cx, &state, manager, Instant::now()).await?;
                let mut own = services
                    .workloads
                    .values()
                    .filter(|it| renewed.contains(&it.id));
                Ok(
                    match own.find(|service| !is_back(service, &self.subject.node)) {
                        Some(service) if !cx.stop.is_stopping() => {
                            Polled::NotYet(format!("`{}` is not ready there", service.name))
                        }
                        _ => Polled::Done(()),
                    },
                )
            })
            .await;
        Some(Instant::now())
    }
}

/// Removes the pins that turns of any run have left, and warns of those whose services are not ready.
pub(crate) async fn finish(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let Some(leader) = hosts.cluster.leader else {
        return Ok(());
    };
    let mut nodes = records::inherited::<Pinned>(hosts);
    nodes.extend(records::written::<Pinned>(hosts));
    for node in nodes.into_iter().map(NodeId::new) {
        let host = cx.run.cache::<State>().host_of(&node);
        let released = release(
            cx,
            host.unwrap_or(leader),
            leader,
            hosts,
            &node,
            Instant::now(),
        );
        for message in released.await? {
            let apply = cx.run.config.command_line(Suggest::Apply);
            let hint = format!("repair the service; `{apply}` then removes the pin");
            cx.warn_of(CheckId::LocalVolume.as_str(), host, message, Some(&hint));
        }
    }
    Ok(())
}

/// Returns the services of the operator that have a task on a node, and could leave it.
fn on_node(services: &Services, node: &NodeId) -> Workloads {
    let own = services.workloads.iter().filter(|(_, service)| {
        service.kind == Kind::Replicated
            && !service.is_vendor
            && survey::homes(service).contains(node.as_ref())
    });
    own.map(|(key, service)| (key.clone(), service.clone()))
        .collect()
}

async fn tied(
    cx: &Context<ClusterDomain>,
    manager: HostId,
    hosts: &Hosts,
    node: &NodeId,
    since: Instant,
) -> Result<Vec<Tied>, Failure> {
    let state = cx.run.cache::<State>();
    let mut workloads = on_node(&*services_since(cx, &state, manager, since).await?, node);
    // The run reads all specifications only once, but a deployment may have added a volume since.
    let ids: Vec<&String> = workloads.values().map(|service| &service.id).collect();
    let stored = edit::read(&cx.run.manager(manager)?, ids).await?;
    let known = state.observer.specifications();
    let is_outdated = |now: &StoredService| {
        let known = known.get(now.parsed.short_id());
        known.is_none_or(|known| known.version != now.parsed.version)
    };
    let mut since = since;
    if stored.iter().any(is_outdated) {
        state
            .observer
            .specify(&mut services::read(cx, manager, Detail::Incomplete).await?);
        since = Instant::now();
    }
    let mut own = Vec::new();
    let services = services_since(cx, &state, manager, since).await?;
    workloads = on_node(&services, node);
    for service in workloads.values() {
        let elsewhere = services.tasks_elsewhere(&service.id, node.as_ref());
        own.push((service, elsewhere.map(|(task, _)| task.clone()).collect()));
    }
    // The other hosts decide nothing while this is held.
    drop(services);
    survey::update(cx, hosts, &workloads).await;
    let tied = own.into_iter().filter_map(|(service, elsewhere)| {
        let tie = survey::tie(&cx.run, service)?;
        // If it has spread since it was judged, a pin would take replicas away from their nodes.
        let has_spread = service.desired > 1 && survey::homes(service).len() > 1;
        let stored = stored.iter().find(|it| it.parsed.short_id() == service.id);
        let unpinned = stored.filter(|it| it.parsed.pin().is_none());
        (tie.protection != Protection::Pin || !has_spread).then(|| Tied {
            refusal: unpinned.and_then(StoredService::refusal),
            service: service.clone(),
            tie,
            elsewhere,
        })
    });
    Ok(tied.collect())
}

/// Removes the pins to a node, and describes those that have to stay.
async fn release(
    cx: &Context<ClusterDomain>,
    host: HostId,
    manager: HostId,
    hosts: &Hosts,
    node: &NodeId,
    since: Instant,
) -> Result<Vec<String>, Failure> {
    let record: Pinned = records::load(hosts, node.as_ref())?;
    if record.is_empty() {
        return Ok(Vec::new());
    }
    let state = cx.run.cache::<State>();
    let mut stray = None;
    let mut own = Vec::new();
    let services = services_since(cx, &state, manager, since).await?;
    for service in services.workloads.values() {
        let Some(earlier) = record.0.get(&service.id) else {
            continue;
        };
        let mut known = earlier.clone();
        for (task, other) in services.tasks_elsewhere(&service.id, node.as_ref()) {
            // The record keeps the task, so that only one run fails for it.
            if known.insert(task.clone()) {
                stray.get_or_insert_with(|| strayed(&state, &service.name, node, other));
            }
        }
        own.push((service.clone(), known));
    }
    drop(services);

    let manager = cx.run.manager(manager)?;
    let (mut kept, mut messages) = (Pinned::default(), Vec::new());
    for (service, known) in own {
        if let Some(reason) = remove_pin(cx, host, &manager, &service, node).await? {
            messages.push(format!(
                "the service `{}` stays pinned to its node, {reason}",
                service.name
            ));
            kept.0.insert(service.id, known);
        }
    }
    records::save(cx, host, hosts, node.as_ref(), &kept).await?;
    stray.map_or(Ok(()), |failure| cx.enforce(host, failure))?;
    Ok(messages)
}

/// Returns the reason why the service keeps its pin, if it does.
async fn remove_pin(
    cx: &Context<ClusterDomain>,
    host: HostId,
    manager: &LinuxHost,
    service: &Workload,
    node: &NodeId,
) -> Result<Option<&'static str>, Failure> {
    if !is_back(service, node) {
        let stored = edit::read(manager, [&service.id]).await?;
        let is_pinned = stored
            .iter()
            .any(|it| it.parsed.pin() == Some(node.as_ref()));
        return Ok(is_pinned.then_some("because no replica is ready there"));
    }
    let unpin = |stored: &mut StoredService| stored.unpin(node.as_ref());
    let names = (&service.id, service.name.as_str());
    let outcome = edit::apply(cx, host, manager, names, &unpin).await?;
    edit::apply(cx, host, manager, names, &StoredService::unlabel).await?;
    Ok(match outcome {
        // A specification without `Placement` has no constraint.
        Outcome::Written | Outcome::Unchanged | Outcome::Refused(Refusal::NoPlacement) => None,
        Outcome::Refused(Refusal::Paused | Refusal::Updating) => {
            Some("because its update has not completed")
        }
    })
}

/// Returns whether a service stays on a node without its pin. The swarm keeps a running task.
fn is_back(service: &Workload, node: &NodeId) -> bool {
    let is_placed = |slot: &Slot| slot.attempt.is_none() || !slot.node.is_empty();
    service.desired == 0
        || service.ready.contains_key(node.as_ref()) && service.slots.values().all(is_placed)
}

fn strayed(state: &State, service: &str, node: &NodeId, other: &str) -> Failure {
    let ledger = state.ledger();
    let other = NodeId::new(other);
    let (own, other) = (ledger.name(node), ledger.name(&other));
    let message = format!("the service `{service}` has run on {other}, but its data is on {own}");
    let hint = format!(
        "see `{}` on a manager. What it has written meanwhile is on {other}; save that, and make \
         sure that the service runs on {own}",
        rig::shell::show(["docker", "service", "ps", service])
    );
    CheckId::LocalVolume.failure(Failure::new(message).hint(hint).stopping_run())
}
