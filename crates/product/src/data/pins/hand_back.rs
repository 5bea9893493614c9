//! Returns the pinned tasks with their node, and without the pin in their own specification.

use std::collections::BTreeMap;
use std::time::Duration;

use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::sync::OnceCell;
use tokio::time::Instant;

use super::blockers;
use super::hand_over::{self, Handed, Tasks};
use super::record::{Pinned, Progress, Scene};
use super::watch::Watch;
use crate::facts::{Availability, LABEL_PAUSED_FOR};
use crate::run::{ClusterDomain, Hosts, lock};
use crate::swarm::node_changes::chosen_availability;
use crate::swarm::records::Record as _;
use crate::workloads::edit;
use crate::workloads::ids::NodeId;
use crate::workloads::model::{Presence, Slot};
use crate::workloads::wait::poller::services_since;
use crate::workloads::wait::state::State;

/// How long a node may take to report after an election or a restart.
const REPORT_TIMEOUT: Duration = Duration::from_secs(40);

/// How the tasks of a node have been stopped.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stop {
    /// By a drain, which may have been cut short.
    Drain,
    /// With their engine, while the node was paused. The managers learn of that late.
    Restart,
}

/// Set once the pauses of earlier runs have been ended.
#[derive(Default)]
struct PausesEnded(OnceCell<()>);

/// Activates a node whose pinned tasks wait for it. If that is not possible, they keep their pins, and
/// the caller activates the node as usual. Events are attributed to `host`.
pub(crate) async fn hand_back(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &str,
    stop: Stop,
) -> Result<(), Failure> {
    blockers::catch_up(cx, hosts, node).await;
    end_pauses(cx, hosts).await?;
    let listed = hosts.cluster.nodes.get(node);
    let is_active = listed.is_some_and(|it| chosen_availability(it) == Availability::Active);
    let Some(manager) = hosts.cluster.leader.filter(|_| is_active) else {
        return Ok(());
    };
    let scene = Scene {
        cx,
        hosts,
        host,
        manager,
        node,
    };
    let record: Pinned = scene.load()?;
    if record.is_empty() {
        return Ok(());
    }
    let what = "the pinned services to wait for the node";
    let poll = || async {
        Ok(waiting(scene, &record, stop)
            .await
            .unwrap_or_else(Polled::failed))
    };
    let waited = cx.wait_until(host, what, Polling::until(REPORT_TIMEOUT), poll);
    // Tasks that return with their pin are replaced once more.
    let all = waited.await.unwrap_or_default();
    if !all.is_empty() {
        hand_over::run(scene, &all, Tasks::Waiting).await?;
    }
    Ok(())
}

/// Returns the pinned services with a task that waits for the node, once the swarm has come to rest.
async fn waiting(
    scene: Scene<'_>,
    record: &Pinned,
    stop: Stop,
) -> Result<Polled<Vec<Handed>>, Failure> {
    let Scene { cx, node, .. } = scene;
    Watch::of(scene, record).poll().await?;
    let state = cx.run.cache::<State>();
    let found = services_since(cx, &state, scene.manager, Instant::now()).await?;
    let is_ready = found.presence(&NodeId::new(node)) != Presence::Unready;
    let services = record.services(&found, node);
    drop(found);
    if !is_ready {
        return Ok(if cx.stop.is_stopping() {
            Polled::Done(Vec::new())
        } else {
            Polled::NotYet("the node is not ready".to_owned())
        });
    }
    let mut stored = edit::read(&cx.run.manager(scene.manager)?, record.0.keys()).await?;
    stored.retain(|it| it.parsed.pin() == Some(node) && it.refusal().is_none());
    let progress = Progress::of(&cx.run, node);
    let progress = progress.lock().await;
    let mut all = Vec::new();
    for (service, hold) in services {
        let Some(stored) = stored.iter().find(|it| it.parsed.short_id() == service.id) else {
            continue;
        };
        let tasks = || service.slots.values().filter(|slot| slot.attempt.is_some());
        let is_leaving = |slot: &Slot| {
            let has_stopped = stop == Stop::Restart && slot.node == node && slot.ready.is_some();
            has_stopped || !slot.node.is_empty() && !hold.nodes.contains(&slot.node)
        };
        if tasks().any(is_leaving) {
            let status = format!("a task of `{}` has not ended", service.name);
            return Ok(Polled::NotYet(status));
        }
        // One that was down would only fail again, and needs its pin for that.
        if tasks().any(|slot| slot.node.is_empty()) && !progress.was_down(&service.id) {
            let stored = stored.clone();
            all.push(Handed {
                service,
                stored,
                hold,
            });
        }
    }
    Ok(Polled::Done(all))
}

/// Activates the nodes that an earlier run has left paused, because the host of its script has died.
/// That includes nodes that `--only` excludes.
pub(crate) async fn end_pauses(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    let mut paused = BTreeMap::<&str, Vec<String>>::new();
    for (node, returning) in hosts.cluster.marked(LABEL_PAUSED_FOR) {
        paused.entry(returning).or_default().push(node.to_owned());
    }
    // A run without changes takes no lock, so the pause may be that of a run in progress.
    let is_due = !paused.is_empty() && lock::holder(hosts).is_none();
    let Some(manager) = hosts.cluster.leader.filter(|_| is_due) else {
        return Ok(());
    };
    let end = || async {
        for (node, others) in paused {
            let scene = Scene {
                cx,
                hosts,
                host: manager,
                manager,
                node,
            };
            hand_over::end_pause(scene, &others).await?;
        }
        Ok(())
    };
    let ended = cx.run.cache::<PausesEnded>();
    ended.0.get_or_try_init(end).await.map(drop)
}
