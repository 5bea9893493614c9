//! Pins services again. A deployment replaces the whole specification, and a task that fails after its
//! return can get a successor on any node.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use phase::{Context, Failure, HostId};
use tokio::time::Instant;

use super::record::{Pinned, Progress, Scene};
use crate::check_id::CheckId;
use crate::run::ClusterDomain;
use crate::workloads::edit::{self, Outcome, Refusal, StoredService};
use crate::workloads::model::{Slot, Workload};
use crate::workloads::pin::Hold;
use crate::workloads::read::observer::lock;
use crate::workloads::service_spec::Nodes;
use crate::workloads::text::list;
use crate::workloads::wait::poller::services_since;
use crate::workloads::wait::state::State;

/// The time between two polls. It is well below the default restart delay of five seconds.
pub(super) const INTERVAL: Duration = Duration::from_secs(1);

/// The names of the services whose deployment a blocker has stopped.
#[derive(Default)]
struct Disturbed(Mutex<BTreeSet<String>>);

/// The pins of one node.
pub(crate) struct Watch<'a> {
    pub(super) cx: &'a Context<ClusterDomain>,
    pub(super) manager: HostId,
    pub(super) node: &'a str,
    /// At least the nodes that the services must stay on.
    pub(super) nodes: &'a Nodes,
    pub(super) record: &'a Pinned,
}

impl<'a> Watch<'a> {
    pub(crate) fn of(scene: Scene<'a>, record: &'a Pinned) -> Self {
        Self {
            cx: scene.cx,
            manager: scene.manager,
            node: scene.node,
            nodes: &scene.hosts.cluster.nodes,
            record,
        }
    }

    /// Pins the services that need their pin, and lack it.
    pub(crate) async fn poll(&self) -> Result<(), Failure> {
        let progress = Progress::of(&self.cx.run, self.node);
        let mut progress = progress.lock().await;
        let manager = self.cx.run.manager(self.manager)?;
        let mut stored = edit::read(&manager, self.record.0.keys()).await?;
        stored.retain(|it| it.parsed.pin().is_none() || it.parsed.was_rolled_back());
        if stored.is_empty() {
            return Ok(());
        }
        let now = Instant::now();
        // After the return, the wait for the workloads reads the services anyway.
        let recent = now.checked_sub(INTERVAL).unwrap_or(now);
        let since = progress.returned.map_or(now, |at| at.max(recent));
        let state = self.cx.run.cache::<State>();
        let found = services_since(self.cx, &state, self.manager, since).await?;
        let (services, blocked) = (
            self.record.services(&found, self.node),
            found.blocked.clone(),
        );
        drop(found);

        for (service, hold) in services {
            let is_same = |it: &mut StoredService| it.parsed.short_id() == service.id;
            let Some(mut stored) = stored.extract_if(.., is_same).next() else {
                continue;
            };
            let is_stuck =
                blocked.contains(&service.id) && self.take_over_update(&service, &mut stored);
            if !self.needs_pin(&progress, &service, &hold, &stored, is_stuck) {
                continue;
            }
            let delay = stored.parsed.restart_delay();
            let pin = |it: &mut StoredService| it.pin(self.node, &hold);
            let outcome = stored.write(&manager, &pin).await?;
            if matches!(
                outcome,
                Outcome::Written | Outcome::Refused(Refusal::Updating)
            ) && !progress.was_down(&service.id)
            {
                progress.awaited.insert(service.id.clone());
            }
            // The swarm rounds ages down to seconds.
            let has_time = |age: Duration| age + since.elapsed() + INTERVAL < delay;
            let waiting = service.slots.values().filter(|slot| {
                outcome == Outcome::Written && slot.is_delayed && slot.age.is_some_and(has_time)
            });
            let waiting = waiting.filter_map(|slot| slot.attempt.clone());
            progress.unstarted.extend(waiting);
        }
        Ok(())
    }

    /// Returns whether a deployment has failed on a blocker. If so, notes it, and lets the pin continue it.
    fn take_over_update(&self, service: &Workload, stored: &mut StoredService) -> bool {
        let spec = &stored.parsed;
        let is_exhausted = service.desired > service.slots.values().filter(has_task).count();
        let has_stopped = stored.was_deployed() && (spec.is_paused() || is_exhausted);
        let has_failed = has_stopped || spec.was_rolled_back();
        if has_failed {
            lock(&self.cx.run.cache::<Disturbed>().0).insert(service.name.clone());
            stored.ignore_update();
        }
        has_failed
    }

    fn needs_pin(
        &self,
        progress: &Progress,
        service: &Workload,
        hold: &Hold,
        stored: &StoredService,
        is_stuck: bool,
    ) -> bool {
        // If the new specification excludes the node, a pin would leave the service no node at all.
        let is_permitted = |id: &String| {
            let node = self.nodes.get(id);
            node.is_some_and(|node| stored.parsed.permits(id, node))
        };
        if !hold.nodes.iter().all(is_permitted) {
            return false;
        }
        let is_outside = |node: &String| !hold.nodes.contains(node);
        // A slot that the swarm has given up on a blocker has no task, but the node of its last one.
        let is_astray = service.slots.values().any(|slot| is_outside(&slot.node));
        // Only a write continues a paused update, which may have left its old task running.
        let is_astray = is_astray || is_stuck && stored.parsed.is_paused();
        if progress.own.contains_key(&service.id) {
            return is_astray || progress.returned.is_none();
        }
        // It may have worked with the data of another node since an earlier run.
        is_astray && !service.ready.keys().any(is_outside)
    }
}

fn has_task(slot: &&Slot) -> bool {
    slot.attempt.is_some()
}

/// Fails if a deployment has failed because of this run.
pub(crate) fn conclude(cx: &Context<ClusterDomain>) -> Result<(), Failure> {
    let names = lock(&cx.run.cache::<Disturbed>().0).clone();
    let Some(first) = names.first() else {
        return Ok(());
    };
    let message = format!(
        "a deployment during the maintenance has failed, because it would have started services \
         without their data: {}",
        list(names.iter(), ", ")
    );
    let hint = format!(
        "deploy again, and check the result with `{}` on a manager. The constraint that `status` \
         suggests lets a deployment wait for the node instead",
        rig::shell::show(["docker", "service", "ps", first])
    );
    cx.enforce(
        None,
        CheckId::LocalVolume.failure(Failure::new(message).hint(hint)),
    )
}
