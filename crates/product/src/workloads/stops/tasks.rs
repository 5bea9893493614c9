//! Stops the tasks that a stopping engine would kill, or would end for good.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::try_join_all;
use phase::{Context, Failure, HostId, Polled, Polling};
use tokio::time::Instant;

use crate::run::ClusterDomain;
use crate::run::retry::retry;
use crate::workloads::edit::{self, Outcome, StoredService};
use crate::workloads::model::{Kind, Slot, Workload};
use crate::workloads::read::containers::{self, Container};
use crate::workloads::service_spec::{Condition, DEFAULT_GRACE_PERIOD};
use crate::workloads::wait::poller::services_since;
use crate::workloads::wait::state::{READ_TIMEOUT, State};

/// A running task that needs more than its engine does for it.
pub(super) struct Task {
    container: Container,
    /// The container does not have the period of its service, so the engine allows only the default.
    grace_period: Duration,
    /// Whether the swarm does not replace it if it exits with 0.
    may_complete: bool,
}

impl Task {
    pub(super) fn needs_time(&self) -> bool {
        self.grace_period > DEFAULT_GRACE_PERIOD
    }
}

/// Returns such tasks among the running containers of a host.
pub(super) async fn running(
    cx: &Context<ClusterDomain>,
    manager: Option<HostId>,
    mut listed: Vec<Container>,
    since: Instant,
) -> Result<Vec<Task>, Failure> {
    listed.retain(|container| container.task().is_some());
    let (Some(manager), false) = (manager, listed.is_empty()) else {
        return Ok(Vec::new());
    };
    let state = cx.run.cache::<State>();
    let services = services_since(cx, &state, manager, since).await?;
    let all = services.workloads.values().filter(|it| !it.is_vendor);
    let by_name: BTreeMap<&str, &Workload> = all.map(|it| (it.name.as_str(), it)).collect();
    let task = |container: Container| {
        let service = by_name.get(container.name.split('.').next()?)?;
        let spec = service.spec.as_ref()?;
        let task = Task {
            container,
            grace_period: spec.stop_grace_period(),
            may_complete: spec.restart_policy().condition == Condition::OnFailure
                && service.kind != Kind::Job
                && !service.is_ignored(&cx.run),
        };
        (task.may_complete || task.needs_time()).then_some(task)
    };
    Ok(listed.into_iter().filter_map(task).collect())
}

/// Returns the ids of the tasks that [`revive`] has to check.
pub(super) fn may_complete(tasks: &[Task]) -> impl Iterator<Item = String> {
    let due = tasks.iter().filter(|task| task.may_complete);
    due.map(|task| task.container.replica().to_owned())
}

/// Stops the tasks that need time, all at once, each within its grace period.
pub(super) async fn stop(
    cx: &Context<ClusterDomain>,
    host: HostId,
    tasks: &[Task],
) -> Result<(), Failure> {
    cx.progress(host, "stopping tasks within their grace periods");
    let attempt = || async {
        // The swarm may have removed a container since an earlier attempt.
        let listed = containers::list(cx, host).await?;
        let mut groups = BTreeMap::<Duration, Vec<Container>>::new();
        for task in tasks.iter().filter(|task| task.needs_time()) {
            if listed
                .iter()
                .any(|it| it.id == task.container.id && it.runs())
            {
                let group = groups.entry(task.grace_period).or_default();
                group.push(task.container.clone());
            }
        }
        let stops = groups.iter();
        let stops = stops.map(|(period, group)| containers::stop(cx, host, group, *period));
        try_join_all(stops.collect::<Vec<_>>()).await
    };
    retry(cx, host, "stop the tasks", attempt).await.map(drop)
}

/// Starts the services again whose `stopped` tasks have exited with 0. The wait for workloads reports
/// a service that must not be edited, or does not return.
pub(super) async fn revive(
    cx: &Context<ClusterDomain>,
    host: HostId,
    leader: HostId,
    stopped: &BTreeSet<String>,
) -> Result<(), Failure> {
    if stopped.is_empty() {
        return Ok(());
    }
    let is_stopped = |task: &Option<String>| task.as_ref().is_some_and(|id| stopped.contains(id));
    let is_unreported = |slot: &Slot| is_stopped(&slot.attempt);
    let has_completed = |slot: &Slot| slot.attempt.is_none() && is_stopped(&slot.completed);
    let manager = cx.run.manager(leader)?;
    let what = "the node to report its stopped tasks";
    let mut has_forced = false;
    for service in once_none(cx, host, leader, what, &is_unreported).await? {
        if service.slots.values().any(has_completed) {
            let names = (&service.id, service.name.as_str());
            let forced = edit::apply(cx, host, &manager, names, &StoredService::force_update);
            if forced.await? == Outcome::Written {
                cx.progress(
                    host,
                    format!("started the service `{}` again", service.name),
                );
                has_forced = true;
            }
        }
    }
    if has_forced {
        // The update replaces one task after the other. Until then, the slot looks abandoned.
        let what = "the swarm to replace the completed tasks";
        once_none(cx, host, leader, what, &has_completed).await?;
    }
    Ok(())
}

/// Returns the `on-failure` services once no slot of theirs `is_pending`, or the time is up.
async fn once_none(
    cx: &Context<ClusterDomain>,
    host: HostId,
    leader: HostId,
    what: &str,
    is_pending: &(dyn Fn(&Slot) -> bool + Sync),
) -> Result<Vec<Workload>, Failure> {
    let state = cx.run.cache::<State>();
    let start = Instant::now();
    let timeout = cx.run.drain_timeout();
    let polling = Polling::until(timeout.saturating_add(READ_TIMEOUT * 2));
    cx.wait_until(host, what, polling, || async {
        let services = services_since(cx, &state, leader, Instant::now()).await?;
        let limited = services.workloads.values().filter(|service| {
            let mut specs = service.spec.iter();
            specs.any(|spec| spec.restart_policy().condition == Condition::OnFailure)
        });
        let limited: Vec<Workload> = limited.cloned().collect();
        let pending = limited.iter().find(|it| it.slots.values().any(is_pending));
        Ok(match pending {
            Some(service) if start.elapsed() < timeout => {
                Polled::NotYet(format!("`{}` is unchanged", service.name))
            }
            _ => Polled::Done(limited),
        })
    })
    .await
}
