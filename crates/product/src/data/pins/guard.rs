//! Pins the services with local storage for the turn of their node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use phase::{AnyStep, Context, Effect, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::blockers;
use super::record::{Pinned, Progress, Scene};
use super::release::{release, strayed};
use super::watch::{self, Watch};
use crate::check_id::CheckId;
use crate::data::inventory::{Inventory, Questions};
use crate::data::tie::{Obstacle, Protection, Tie};
use crate::data::{homes, survey};
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::NodeLabels;
use crate::swarm::records::Record as _;
use crate::workloads::decide::disruption::Interruption;
use crate::workloads::edit::{self, Outcome, Refusal, StoredService};
use crate::workloads::model::{Workload, Workloads};
use crate::workloads::pin::{Hold, replica_label};
use crate::workloads::read::services::{self, Detail, Services};
use crate::workloads::service_spec::Nodes;
use crate::workloads::text::list;
use crate::workloads::wait::downtime::Subject;
use crate::workloads::wait::poller::services_since;
use crate::workloads::wait::state::State;

/// The watched step has its own timeout.
const WATCH: Polling = Polling::every(watch::INTERVAL, Duration::from_hours(24));

/// How long the swarm may take to show that an edit has started an update. It needs less than a second.
const UPDATE_DELAY: Duration = Duration::from_secs(1);

/// The pins of one turn.
pub(crate) struct Pins {
    subject: Subject,
    admitted: Instant,
    /// `None` until the node is taken down.
    pinned: Option<Pinned>,
    /// The nodes on which the pinned services must stay.
    nodes: Nodes,
    /// The services that have no pin while a command runs, as they were before it.
    exposed: Vec<(Workload, Obstacle)>,
}

/// A service with a tie to the node of a turn.
struct Tied {
    service: Workload,
    tie: Tie,
    /// Why it cannot get a pin now.
    refusal: Option<Refusal>,
}

impl Pins {
    /// Judges the services that were deployed since the plan, so that the admission does not expect
    /// them to move.
    pub(crate) async fn admit(
        cx: &Context<ClusterDomain>,
        subject: Subject,
        hosts: &Hosts,
    ) -> Self {
        let mut pins = Self {
            subject,
            admitted: Instant::now(),
            pinned: None,
            nodes: Nodes::new(),
            exposed: Vec::new(),
        };
        // The first turn follows its plan at once, and has no snapshot yet.
        let state = cx.run.cache::<State>();
        let latest = state.observer.latest().await.services_read;
        if let Some((since, leader)) = latest.zip(hosts.cluster.leader) {
            // If this fails, `pin` tries again, and reports it.
            let _ = tied(pins.scene(cx, hosts, leader), since).await;
        }
        pins.admitted = Instant::now();
        pins
    }

    fn scene<'a>(
        &'a self,
        cx: &'a Context<ClusterDomain>,
        hosts: &'a Hosts,
        manager: HostId,
    ) -> Scene<'a> {
        Scene {
            cx,
            hosts,
            host: self.subject.host,
            manager,
            node: self.subject.node.as_ref(),
        }
    }

    pub(crate) fn has_any(&self) -> bool {
        self.pinned.iter().any(|pinned| !pinned.is_empty())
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
        let scene = self.scene(cx, hosts, manager);
        // An earlier run may have left a deployment that its blockers have paused.
        let inherited: Pinned = scene.load()?;
        Watch::of(scene, &inherited).poll().await?;
        let tied = self.wait_for_updates(scene).await?;
        let mut exposed = self.unprotectable(scene).await?;
        let mut pins = Vec::new();
        for Tied { service, tie, .. } in tied {
            match &tie.protection {
                _ if exposed.iter().any(|(it, _)| it.id == service.id) => {}
                Protection::Unneeded => {}
                // The task that had written to its anonymous volume is gone.
                Protection::Impossible(Obstacle::Anonymous(_)) if !tie.has_named_storage() => {}
                Protection::Pin | Protection::Impossible(Obstacle::Anonymous(_)) => {
                    pins.push((service, tie.hold))
                }
                Protection::Impossible(obstacle) => {
                    self.refuse(scene, &tie, obstacle, &service)?;
                    exposed.push((service, obstacle.clone()));
                }
            }
        }
        let record = add_pins(scene, &pins, self.admitted).await?;
        let holds = record.0.values().map(|pin| pin.hold(scene.node));
        let ids: BTreeSet<String> = holds.flat_map(|hold| hold.nodes).collect();
        let node = |id: String| Some((hosts.cluster.nodes.get(&id)?.clone(), id));
        self.nodes = ids
            .into_iter()
            .filter_map(node)
            .map(|(it, id)| (id, it))
            .collect();
        self.pinned = Some(record);
        self.exposed = exposed;
        Ok(())
    }

    /// Returns the services on the node that have data in an anonymous volume. They may have written it
    /// since the plan.
    async fn unprotectable(&self, scene: Scene<'_>) -> Result<Vec<(Workload, Obstacle)>, Failure> {
        let state = scene.cx.run.cache::<State>();
        let found = services_since(scene.cx, &state, scene.manager, self.admitted).await?;
        let services = on_node(&found, scene.node);
        drop(found);
        let mut inventory = Inventory::new(scene.hosts);
        let mut questions = Questions::default();
        // An engine that is down has lost its tasks already.
        if scene.hosts[scene.host].facts.engine_runs() {
            for service in services.values() {
                inventory.add_anonymous(&mut questions, service);
            }
        }
        inventory.ask(questions).await;
        if let Some(mut failure) = inventory.failure.take() {
            let unknown = "it is unknown whether services have data in anonymous volumes: ";
            failure.message.insert_str(0, unknown);
            let failure = CheckId::LocalVolume.failure(failure.excluding_host());
            scene.cx.enforce(scene.host, failure)?;
        }
        let mut all = Vec::new();
        for service in services.into_values() {
            if let Some((piece, written)) = inventory.unprotectable(&service).into_iter().next() {
                let obstacle = Obstacle::Anonymous(written);
                let tie = Tie {
                    pieces: vec![piece],
                    hold: Hold::on(scene.node),
                    protection: Protection::Impossible(obstacle.clone()),
                };
                self.refuse(scene, &tie, &obstacle, &service)?;
                all.push((service, obstacle));
            }
        }
        Ok(all)
    }

    /// Fails if the services cannot be read, although the plan has promised a pin on this node.
    fn go_without(&self, cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
        let Subject { host, node, .. } = &self.subject;
        let specs = cx.run.cache::<State>().observer.specifications();
        let mut holds = specs.values().flat_map(|spec| &spec.storage.hold);
        let is_due = holds.any(|hold| hold.nodes.contains(node.as_ref()));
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
        scene: Scene<'_>,
        tie: &Tie,
        obstacle: &Obstacle,
        service: &Workload,
    ) -> Result<(), Failure> {
        if self.subject.interruption == Interruption::Command {
            return Ok(());
        }
        let names = (scene.node, scene.name(scene.node));
        let failure = tie.refusal(obstacle, &service.name, names);
        scene.cx.enforce(scene.host, failure.excluding_host())
    }

    /// Returns the services with a tie to the node, once none of them is being updated.
    async fn wait_for_updates(&self, scene: Scene<'_>) -> Result<Vec<Tied>, Failure> {
        let cx = scene.cx;
        let poll = |since| async move {
            let mut all = tied(scene, since).await?;
            for tied in &mut all {
                let (Protection::Pin, Some(refusal)) = (&tied.tie.protection, tied.refusal) else {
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
        let waited = cx.wait_until(scene.host, what, polling, || {
            let polled = poll(first.take().unwrap_or_else(Instant::now));
            async { unless_stopping(cx, polled.await) }
        });
        waited.await.map_err(not_changed)
    }

    /// Pins services again, until it is dropped. `step` is the one that runs meanwhile.
    pub(crate) async fn watch(&self, cx: &Context<ClusterDomain>, step: Option<&AnyStep>) {
        let Some(record) = self.pinned.as_ref().filter(|pinned| !pinned.is_empty()) else {
            return;
        };
        // Another manager answers while this host is down.
        let mut managers = cx.run.managers();
        let is_rebooting = |id| step.is_some_and(|it| id == it.host && it.has(Effect::Reboots));
        managers.retain(|id| cx.run.manager(*id).is_ok() && !is_rebooting(*id));
        let usual = self.subject.manager(&cx.run);
        let order = |id: &HostId| (*id == self.subject.host, Some(*id) != usual);
        let Some(manager) = managers.into_iter().min_by_key(order) else {
            return;
        };
        let watch = Watch {
            cx,
            manager,
            node: self.subject.node.as_ref(),
            nodes: &self.nodes,
            record,
        };
        // A failed poll is repeated, and `unpin` reports a lasting failure.
        let _ = phase::wait_until::<(), _>("the step to end", WATCH, || async {
            let _ = watch.poll().await;
            Ok(Polled::NotYet(String::new()))
        })
        .await;
    }

    /// Removes the pins of the services that are ready on the node, including those of earlier runs.
    ///
    /// # Errors
    ///
    /// Fails if a service has run without its data meanwhile.
    pub(crate) async fn unpin(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        since: Instant,
    ) -> Result<(), Failure> {
        let Some(manager) = self.subject.manager(&cx.run) else {
            return Ok(());
        };
        let scene = self.scene(cx, hosts, manager);
        blockers::catch_up(cx, hosts, scene.node).await;
        release(scene, since).await?;
        let state = cx.run.cache::<State>();
        for (before, obstacle) in &self.exposed {
            let found = services_since(cx, &state, manager, since).await?;
            let now = found.workloads.get(&before.key());
            if let Some(failure) = now.and_then(|now| harm(scene, before, now, obstacle)) {
                cx.enforce(scene.host, failure)?;
            }
        }
        Ok(())
    }
}

/// Describes what a turn has done to a service that had no protection.
fn harm(
    scene: Scene<'_>,
    before: &Workload,
    now: &Workload,
    obstacle: &Obstacle,
) -> Option<Failure> {
    let name = &before.name;
    if let Obstacle::Anonymous(written) = obstacle
        && now.ready != before.ready
    {
        let message = format!(
            "the task of the service `{name}` has been replaced, so it has lost its anonymous \
             volume at {}",
            written.target
        );
        let hint = format!(
            "look for the content in {} on this host at once, because the engine deletes it with \
             the old task",
            written.source
        );
        let failure = Failure::new(message).hint(hint).stopping_run();
        return Some(CheckId::LocalVolume.failure(failure));
    }
    let left = before.slots.iter().filter(|it| it.1.node == scene.node);
    let mut places = left.filter_map(|(slot, _)| Some(&now.slots.get(slot)?.node));
    let other = places.find(|other| !other.is_empty() && *other != scene.node)?;
    Some(strayed(&scene.cx.run, name, scene.node, other))
}

/// Stores the record, and then gives the services their blockers and pins. Returns the record.
async fn add_pins(
    scene: Scene<'_>,
    pins: &[(Workload, Hold)],
    since: Instant,
) -> Result<Pinned, Failure> {
    let Scene { cx, host, node, .. } = scene;
    let mut record: Pinned = scene.load()?;
    let is_ready = |service: &Workload| service.ready.contains_key(node);
    // The drain of an earlier run is no fault of the service.
    let waits = |service: &Workload| {
        service.spec.iter().any(|spec| spec.pin() == Some(node)) && service.finds_no_node()
    };
    let works = |it: &Workload| is_ready(it) || it.problem.is_none() || waits(it);
    let own = pins.iter().map(|(it, _)| (it.id.clone(), works(it)));
    *Progress::of(&cx.run, node).lock().await = Progress::pinning(own.collect());
    if pins.is_empty() {
        return Ok(record);
    }
    let state = cx.run.cache::<State>();
    let found = services_since(cx, &state, scene.manager, since).await?;
    for (service, hold) in pins {
        record.add(&found, &service.id, hold);
    }
    drop(found);
    scene.save(&record).await?;
    label_nodes(scene, pins).await?;
    let services: Vec<&Workload> = pins.iter().map(|(service, _)| service).collect();
    blockers::create(scene, &services).await?;

    let manager = cx.run.manager(scene.manager)?;
    let mut written = BTreeMap::new();
    for (service, hold) in pins {
        let pin = |stored: &mut StoredService| stored.pin(node, hold);
        let name = service.name.as_str();
        match edit::apply(cx, host, &manager, (&service.id, name), &pin).await? {
            Outcome::Written if is_ready(service) => drop(written.insert(&service.id, name)),
            Outcome::Written | Outcome::Unchanged => {}
            Outcome::Refused(_) => {
                let message = format!("the service `{name}` has changed while it was being pinned");
                return Err(Failure::new(message).hint("run again").excluding_host());
            }
        }
    }
    let names = list(services.iter().map(|service| &service.name), ", ");
    cx.progress(
        host,
        format!("pinned to this node, which has their data: {names}"),
    );
    wait_for_restarts(scene, &written).await?;
    Ok(record)
}

/// Gives exactly the nodes of each spread service the label that its pin requires.
async fn label_nodes(scene: Scene<'_>, pins: &[(Workload, Hold)]) -> Result<(), Failure> {
    let mut labels = NodeLabels::new();
    for (service, hold) in pins.iter().filter(|(_, hold)| hold.is_spread()) {
        let label = replica_label(&service.id);
        for (id, node) in &scene.hosts.cluster.nodes {
            let value = hold.nodes.contains(id).then(|| "true".to_owned());
            if value.is_some() || node.labels.contains_key(&label) {
                let own = labels.entry(id.clone()).or_default();
                own.insert(label.clone(), value);
            }
        }
    }
    homes::write(scene.cx, scene.manager, &labels).await
}

/// Waits for the updates that the pins have started. The swarm would count a drain as their failure.
/// `written` has the names of the services, by their ids.
async fn wait_for_restarts(
    scene: Scene<'_>,
    written: &BTreeMap<&String, &str>,
) -> Result<(), Failure> {
    if written.is_empty() {
        return Ok(());
    }
    let cx = scene.cx;
    let manager = cx.run.manager(scene.manager)?;
    let until = Instant::now() + UPDATE_DELAY;
    let poll = || async {
        let is_late = Instant::now() >= until;
        let stored = match edit::read(&manager, written.keys().copied()).await {
            Ok(stored) => stored,
            Err(failure) => return unless_stopping(cx, Err(failure)),
        };
        let name = |it: &StoredService| written[&it.parsed.short_id().to_owned()];
        if let Some(name) = stored.iter().find(|it| it.parsed.is_paused()).map(name) {
            let message =
                format!("the pin has restarted the service `{name}`, and that has failed");
            return Err(CheckId::WorkloadDown.failure(Failure::new(message).stopping_run()));
        }
        let polled = match stored.iter().find(|it| it.parsed.is_updating()).map(name) {
            Some(name) => Polled::NotYet(format!("the swarm is restarting `{name}`")),
            None if is_late => Polled::Done(()),
            None => Polled::Confirming {
                message: "checking whether the pins restart services".to_owned(),
                until,
            },
        };
        unless_stopping(cx, Ok(polled))
    };
    let what = "the pinned services to be updated";
    let polling = Polling::every(UPDATE_DELAY / 2, cx.run.drain_timeout() + UPDATE_DELAY);
    let waited = cx.wait_until(scene.host, what, polling, poll).await;
    waited.map_err(not_changed)
}

/// Ends a wait that precedes the change of a host if the run is stopping.
fn unless_stopping<T>(
    cx: &Context<ClusterDomain>,
    polled: Result<Polled<T>, Failure>,
) -> Result<Polled<T>, Failure> {
    let polled = polled.unwrap_or_else(Polled::failed);
    if cx.stop.is_stopping() && matches!(polled, Polled::NotYet(_) | Polled::Failed(_)) {
        return Err(Failure::new("not changed: the run is stopping"));
    }
    Ok(polled)
}

fn not_changed(failure: Failure) -> Failure {
    let hint = "see `docker service ps --no-trunc NAME` on a manager, then run again";
    failure.or_hint(hint).excluding_host()
}

/// Returns the services of the operator that have a task on a node, and could leave it.
fn on_node(services: &Services, node: &str) -> Workloads {
    let all = services.workloads.iter();
    all.filter(|(_, it)| survey::is_movable(it) && survey::nodes_of(it).contains(node))
        .map(|(key, service)| (key.clone(), service.clone()))
        .collect()
}

async fn tied(scene: Scene<'_>, since: Instant) -> Result<Vec<Tied>, Failure> {
    let Scene { cx, manager, .. } = scene;
    let state = cx.run.cache::<State>();
    let mut workloads = on_node(
        &*services_since(cx, &state, manager, since).await?,
        scene.node,
    );
    // The run reads all specifications only once, but a deployment may have added a volume since.
    let ids: Vec<&String> = workloads.values().map(|service| &service.id).collect();
    let stored = edit::read(&cx.run.manager(manager)?, ids).await?;
    let known = state.observer.specifications();
    let is_outdated = |now: &StoredService| {
        let known = known.get(now.parsed.short_id());
        known.is_none_or(|known| known.version != now.parsed.version)
    };
    if stored.iter().any(is_outdated) {
        let mut found = services::read(cx, manager, Detail::Incomplete).await?;
        state.observer.specify(&mut found);
        let found = services_since(cx, &state, manager, Instant::now()).await?;
        workloads = on_node(&found, scene.node);
    }
    let mut inventory = Inventory::new(scene.hosts);
    Box::pin(survey::update(cx, scene.hosts, &mut inventory, &workloads)).await;
    let tied = workloads.into_values().filter_map(|service| {
        let tie = survey::tie(&cx.run, &service)?;
        let stored = stored.iter().find(|it| it.parsed.short_id() == service.id);
        let unpinned = stored.filter(|it| it.parsed.pin().is_none());
        Some(Tied {
            refusal: unpinned.and_then(StoredService::refusal),
            service,
            tie,
        })
    });
    Ok(tied.collect())
}
