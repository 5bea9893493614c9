//! Ends the pins of a node once their replicas are back, and removes all that belongs to them.

use std::collections::{BTreeMap, BTreeSet};

use config::Suggest;
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use super::blockers::{self, Blockers};
use super::hand_back::end_pauses;
use super::hand_over::{self, Handed, Tasks};
use super::record::{Pinned, Progress, Scene, tasks_outside};
use super::watch::Watch;
use crate::check_id::CheckId;
use crate::data::homes;
use crate::data::inventory::{Inventory, Questions};
use crate::data::storage::Storage;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::node_changes::NodeLabels;
use crate::swarm::records::{self, Record as _};
use crate::workloads::edit::{self, Edit, Outcome, StoredService};
use crate::workloads::ids::NodeId;
use crate::workloads::model::{Presence, Slot, Workload};
use crate::workloads::pin::{Hold, node_constraint, replica_constraint, replica_label};
use crate::workloads::text::list;
use crate::workloads::wait::poller::services_since;
use crate::workloads::wait::state::{READ_TIMEOUT, State};

/// A recorded service, as one observation shows it.
struct Seen {
    service: Workload,
    hold: Hold,
    /// Whether it stays on its nodes without a pin.
    is_back: bool,
    is_blocked: bool,
    /// Whether all its nodes take new tasks.
    is_in_service: bool,
    /// The id and the node of each task that may have run outside its hold.
    outside: Vec<(String, String)>,
}

impl Seen {
    /// Returns the ids of its ready tasks.
    fn tasks(&self) -> Vec<&String> {
        self.service.ready.values().flatten().collect()
    }
}

/// Removes the pins that turns of any run have left, and warns of those that have to stay.
pub(crate) async fn finish(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let Some(manager) = hosts.cluster.leader else {
        return Ok(());
    };
    if cx.run.protects_workloads() {
        end_pauses(cx, hosts).await?;
    }
    let nodes = [
        records::inherited::<Pinned>(hosts),
        records::written::<Pinned>(hosts),
        records::inherited::<Blockers>(hosts),
        records::written::<Blockers>(hosts),
    ];
    for node in nodes.into_iter().flatten().collect::<BTreeSet<_>>() {
        let host = cx.run.cache::<State>().host_of(&NodeId::new(&node));
        let scene = Scene {
            cx,
            hosts,
            host: host.unwrap_or(manager),
            manager,
            node: &node,
        };
        for (message, cure) in release(scene, Instant::now()).await? {
            let apply = cx.run.config.command_line(Suggest::Apply);
            let hint = format!("{cure}; `{apply}` then removes what is left");
            cx.warn_of(CheckId::LocalVolume.as_str(), host, message, Some(&hint));
        }
    }
    Ok(())
}

/// Removes the blockers for a node that is about to be removed with their record. Its pins stay.
pub(crate) async fn abandon(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    manager: HostId,
    node: &str,
) -> Result<(), Failure> {
    let scene = Scene {
        cx,
        hosts,
        host: manager,
        manager,
        node,
    };
    blockers::remove(scene, &Pinned::default()).await.map(drop)
}

/// Removes the pins for a node. Describes what has to stay, and how to cure that.
///
/// # Errors
///
/// Fails if a service has run on another node meanwhile, or has not survived the removal of its pin.
pub(crate) async fn release(
    scene: Scene<'_>,
    since: Instant,
) -> Result<Vec<(String, &'static str)>, Failure> {
    let mut record: Pinned = scene.load()?;
    let mut left = Vec::new();
    let mut failure = None;
    if !record.is_empty() {
        let mut all = settle(scene, &record, since).await?;
        failure = find_stray(scene, &mut record, &all).await;
        let replaced = replace_pinned_tasks(scene, &all).await?;
        if !replaced.is_empty() {
            all = settle(scene, &record, Instant::now()).await?;
            let stray = find_stray(scene, &mut record, &all).await;
            let mut down = all.iter().filter(|it| !it.is_back);
            let down = down.find(|it| replaced.contains(&it.service.id));
            failure = failure.or(stray).or(down.map(|it| not_back(&it.service)));
        }
        let kept = unpin(scene, &all).await?;
        record.0.retain(|id, _| kept.contains_key(id));
        left.extend(kept.into_values().map(|it| (it, "repair the service")));
    }
    let blocked = blockers::remove(scene, &record).await?;
    if !blocked.is_empty() {
        let message = format!(
            "volumes that keep services from starting without their data are left on {}",
            list(blocked.iter(), ", ")
        );
        left.push((message, "make these hosts reachable"));
    }
    scene.save(&record).await?;
    failure.map_or(Ok(()), |failure| scene.cx.enforce(scene.host, failure))?;
    Ok(left)
}

/// Returns the recorded services, once those that are on their way back have arrived, or the time is up.
async fn settle(scene: Scene<'_>, record: &Pinned, since: Instant) -> Result<Vec<Seen>, Failure> {
    let Scene { cx, node, .. } = scene;
    let progress = &Progress::of(&cx.run, node);
    progress.lock().await.returned.get_or_insert(since);
    let state = &cx.run.cache::<State>();
    let (start, timeout) = (Instant::now(), cx.run.drain_timeout());
    let poll = |since| async move {
        Watch::of(scene, record).poll().await?;
        let awaited = progress.lock().await.awaited.clone();
        let since = if awaited.is_empty() {
            since
        } else {
            Instant::now()
        };
        let found = services_since(cx, state, scene.manager, since).await?;
        let observe = |(service, hold): (Workload, Hold)| {
            // A task that has only just started may be about to fail.
            let is_new = awaited.contains(&service.id)
                && service.total() > 0
                && !service.is_ignored(&cx.run)
                && !found.serving.contains(&service.id);
            Seen {
                is_back: !is_new && is_back(scene, &service, &hold),
                is_in_service: hold
                    .nodes
                    .iter()
                    .all(|id| found.presence(&NodeId::new(id)) == Presence::InService),
                is_blocked: found.blocked.contains(&service.id),
                outside: tasks_outside(&found, &service.id, &hold).cloned().collect(),
                service,
                hold,
            }
        };
        let all: Vec<Seen> = record
            .services(&found, node)
            .into_iter()
            .map(observe)
            .collect();
        let mut late = all.iter().filter(|it| !it.is_back);
        Ok(match late.find(|it| awaited.contains(&it.service.id)) {
            Some(late) if start.elapsed() < timeout && !cx.stop.is_stopping() => {
                Polled::NotYet(format!("`{}` is not ready there", late.service.name))
            }
            _ => Polled::Done(all),
        })
    };
    let mut first = Some(since);
    let what = "the pinned services to return to their node";
    let polling = Polling::until(timeout.saturating_add(READ_TIMEOUT));
    let all = cx.wait_until(scene.host, what, polling, || {
        let polled = poll(first.take().unwrap_or_else(Instant::now));
        async { Ok(polled.await.unwrap_or_else(Polled::failed)) }
    });
    let all = all.await?;
    progress.lock().await.awaited.clear();
    Ok(all)
}

/// Returns whether a service stays on its nodes without its pin. The swarm keeps a task that has a node.
fn is_back(scene: Scene<'_>, service: &Workload, hold: &Hold) -> bool {
    let is_ignored = service.is_ignored(&scene.cx.run);
    let stays = |slot: &Slot| {
        let has_finished = slot.completed.is_some() && (slot.attempt.is_none() || slot.is_delayed);
        if slot.attempt.is_none() {
            has_finished || service.total() > 0
        } else if slot.node == scene.node {
            slot.ready.is_some() || has_finished || is_ignored
        } else if slot.node.is_empty() {
            // It has more replicas than nodes.
            hold.is_spread() && service.ready.contains_key(scene.node)
        } else {
            hold.nodes.contains(&slot.node)
        }
    };
    service.desired == 0 || !service.slots.is_empty() && service.slots.values().all(stays)
}

/// Returns the node that has taken the replica of this one, although it had its own.
fn crowded<'s>(scene: Scene<'_>, seen: &'s Seen) -> Option<&'s String> {
    let ready = &seen.service.ready;
    let mut others = ready
        .iter()
        .filter(|(node, _)| seen.hold.nodes.contains(*node));
    let (node, _) = others.find(|(_, tasks)| tasks.len() > 1)?;
    (seen.hold.is_one_per_node && !ready.contains_key(scene.node)).then_some(node)
}

/// Describes the first service that has run without its data, and warns of the others. The record keeps
/// their tasks, so that only one run fails for them.
async fn find_stray(scene: Scene<'_>, record: &mut Pinned, all: &[Seen]) -> Option<Failure> {
    let progress = Progress::of(&scene.cx.run, scene.node);
    let unstarted = progress.lock().await.unstarted.clone();
    let mut inventory = Inventory::new(scene.hosts);
    let mut strays = Vec::new();
    for seen in all {
        let mut stray = crowded(scene, seen);
        let known = record.0.get_mut(&seen.service.id)?.elsewhere();
        for (task, node) in &seen.outside {
            if known.insert(task.clone())
                && !unstarted.contains(task)
                && !has_blocker(&mut inventory, &seen.service, node).await
            {
                stray = Some(node);
            }
        }
        let name = &seen.service.name;
        strays.extend(stray.map(|other| strayed(&scene.cx.run, name, scene.node, other)));
    }
    let check = CheckId::LocalVolume.as_str();
    for Failure { message, hint, .. } in strays.iter().skip(1) {
        let host = Some(scene.host);
        scene.cx.warn_of(check, host, message, hint.as_deref());
    }
    strays.into_iter().next()
}

/// The swarm shows a task that was stopped before it could fail on a blocker like one that has run.
async fn has_blocker(inventory: &mut Inventory<'_>, service: &Workload, node: &str) -> bool {
    let names = blockers::names_of(inventory, service).remove(node);
    let names = names.unwrap_or_default();
    let mut questions = Questions::default();
    for name in &names {
        questions.add(node, &Storage::Volume(name.clone()));
    }
    inventory.ask(questions).await;
    let mut volumes = names.iter().filter_map(|name| inventory.volume(node, name));
    volumes.any(|volume| volume.is_blocker)
}

/// Replaces the running tasks that have the pin in their own specification, or have gathered. The next
/// deployment with a new registry token would replace them on any node. Returns the ids of their services.
async fn replace_pinned_tasks(scene: Scene<'_>, all: &[Seen]) -> Result<BTreeSet<String>, Failure> {
    let manager = scene.cx.run.manager(scene.manager)?;
    let back: Vec<&Seen> = all.iter().filter(|it| it.is_back).collect();
    let tasks = back.iter().flat_map(|it| it.tasks()).collect();
    let constraints = edit::constraints_of_tasks(&manager, tasks).await?;
    let mut replaced = BTreeSet::new();
    for seen in back {
        let Seen { service, hold, .. } = seen;
        let forms = [node_constraint(scene.node), replica_constraint(&service.id)];
        let is_used = |form: &&String| {
            let mut used = seen
                .tasks()
                .into_iter()
                .filter_map(|id| constraints.get(id));
            used.any(|constraints| constraints.contains(form))
        };
        let pin = forms.iter().find(is_used);
        if pin.is_none() && crowded(scene, seen).is_none() {
            continue;
        }
        let Some(stored) = edit::read(&manager, [&service.id]).await?.pop() else {
            continue;
        };
        let spec = &stored.parsed;
        let is_owners = pin.is_some_and(|pin| spec.own_constraints().any(|own| own == pin));
        let is_foreign = spec.pin().is_some_and(|node| node != scene.node);
        if is_owners || is_foreign || stored.refusal().is_some() || !can_restart(scene, seen).await
        {
            continue;
        }
        let name = &service.name;
        let message = format!("restarting `{name}` in place, so that no deployment moves it later");
        scene.cx.progress(scene.host, message);
        let handed = Handed {
            service: service.clone(),
            stored,
            hold: hold.clone(),
        };
        if !hand_over::run(scene, &[handed], Tasks::All).await? {
            return Err(not_back(service));
        }
        let progress = Progress::of(&scene.cx.run, scene.node);
        progress.lock().await.awaited.insert(service.id.clone());
        replaced.insert(service.id.clone());
    }
    Ok(replaced)
}

/// Returns whether each new task would find its node in service, and all its data.
async fn can_restart(scene: Scene<'_>, seen: &Seen) -> bool {
    let mut inventory = Inventory::new(scene.hosts);
    let mut questions = Questions::default();
    inventory.add_anonymous(&mut questions, &seen.service);
    inventory.ask(questions).await;
    seen.is_in_service
        && inventory.failure.is_none()
        && inventory.unprotectable(&seen.service).is_empty()
}

/// Gives the services that are back their own specification. Describes the others, by their ids.
async fn unpin(scene: Scene<'_>, all: &[Seen]) -> Result<BTreeMap<String, String>, Failure> {
    let manager = scene.cx.run.manager(scene.manager)?;
    let ids: Vec<&String> = all.iter().map(|it| &it.service.id).collect();
    let stored = edit::read(&manager, ids).await?;
    let is_pinned = |service: &Workload| {
        let own = stored.iter().find(|it| it.parsed.short_id() == service.id);
        own.is_some_and(|it| it.parsed.pin().is_some())
    };
    let stays = |service: &Workload, reason| {
        let name = &service.name;
        let message = format!("the service `{name}` stays pinned to its node, because {reason}");
        (service.id.clone(), message)
    };
    let (kept, free): (Vec<&Seen>, Vec<&Seen>) = all.iter().partition(|it| {
        let waits = is_pinned(&it.service) || it.is_blocked && it.service.total() == 0;
        !it.is_back && waits
    });
    let unready = |it: &Seen| stays(&it.service, "no replica is ready there");
    let mut kept: BTreeMap<_, _> = kept.into_iter().map(unready).collect();
    let mut labels = NodeLabels::new();
    for Seen { service, hold, .. } in free {
        let unpin = |stored: &mut StoredService| stored.unpin(scene.node);
        let edits: [Edit<'_>; 3] = [
            &unpin,
            &StoredService::restore_updates,
            &StoredService::unlabel,
        ];
        let own = stored.iter().find(|it| it.parsed.short_id() == service.id);
        let names = (&service.id, service.name.as_str());
        for edit in edits {
            if own.is_some_and(|it| it.is_changed_by(edit) || it.parsed.pin().is_some())
                && let Outcome::Refused(_) =
                    edit::apply(scene.cx, scene.host, &manager, names, edit).await?
            {
                kept.extend([stays(service, "its update has not completed")]);
                break;
            }
        }
        let is_foreign = own
            .and_then(|it| it.parsed.pin())
            .is_some_and(|it| it != scene.node);
        if hold.is_spread() && !is_foreign && !kept.contains_key(&service.id) {
            let listed = hold.nodes.iter();
            for node in listed.filter(|id| scene.hosts.cluster.nodes.contains_key(*id)) {
                let own = labels.entry(node.clone()).or_default();
                own.insert(replica_label(&service.id), None);
            }
        }
    }
    homes::write(scene.cx, scene.manager, &labels).await?;
    Ok(kept)
}

fn not_back(service: &Workload) -> Failure {
    let name = &service.name;
    let message = format!("the service `{name}` has not started again without its pin");
    let tasks = rig::shell::show(["docker", "service", "ps", "--no-trunc", name]);
    let hint = format!("see `{tasks}` on a manager, repair the service, and run again");
    CheckId::WorkloadDown.failure(Failure::new(message).hint(hint).stopping_run())
}

/// Describes a service that has run on the node `other`, although its data is on `node`.
pub(super) fn strayed(run: &Run, service: &str, node: &str, other: &str) -> Failure {
    let state = run.cache::<State>();
    let ledger = state.ledger();
    let (node, other) = (NodeId::new(node), NodeId::new(other));
    let (own, other) = (ledger.name(&node), ledger.name(&other));
    let message = format!("the service `{service}` has run on {other}, but its data is on {own}");
    let hint = format!(
        "see `{}` on a manager. What it has written meanwhile is on {other}; save that, and make \
         sure that the service runs on {own}",
        rig::shell::show(["docker", "service", "ps", service])
    );
    CheckId::LocalVolume.failure(Failure::new(message).hint(hint).stopping_run())
}
