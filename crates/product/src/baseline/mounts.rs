//! Waits after a reboot for the file systems that workloads bind-mount.
//!
//! Without its file system, a mount point is an empty local directory. Replicas start there and look
//! healthy, so no other wait notices.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use async_trait::async_trait;
use config::Suggest;
use configurer::Boot;
use futures_util::future::join_all;
use phase::{AnyStep, Context, Disruption, Failure, HostId, Polled, Polling};

use super::{Baselines, Recorded, Test};
use crate::check_id::CheckId;
use crate::facts::LABEL_MOUNTS;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::workloads::read::late_mounts;
use crate::workloads::read::mounts::{self, MountTable, Paths};
use crate::workloads::text::list;
use crate::workloads::wait::state::{State, warn_unknown};

pub(super) struct Mounts;

#[async_trait]
impl Test for Mounts {
    fn label(&self) -> &'static str {
        LABEL_MOUNTS
    }

    fn check(&self) -> CheckId {
        CheckId::MissingMount
    }

    fn timeout(&self, run: &Run, _: HostId) -> Duration {
        run.drain_timeout()
    }

    async fn record(
        &self,
        _: &Context<ClusterDomain>,
        turn: &Baselines,
        _: &Hosts,
        earlier: Option<String>,
    ) -> Option<String> {
        // A label that cannot be read stays, so that `wait` reports it.
        let Ok(mut points) = serde_json::from_str::<Paths>(earlier.as_deref().unwrap_or("[]"))
        else {
            return earlier;
        };
        points.extend(turn.mount_points.iter().cloned());
        (!points.is_empty()).then(|| serde_json::json!(points).to_string())
    }

    async fn wait(
        &self,
        cx: &Context<ClusterDomain>,
        host: HostId,
        _: &Hosts,
        recorded: &str,
        timeout: Duration,
    ) -> Result<(), Failure> {
        let points = serde_json::from_str(recorded).map_err(|error| {
            let node = super::with_member(&cx.run, host, |member| member.node.clone());
            let failure = Failure::new(format!("cannot read the label `{LABEL_MOUNTS}`"));
            failure.caused_by(&error).hint(format!(
                "check the host's mounts, then run `docker node update --label-rm {LABEL_MOUNTS} \
                 {}` on a manager",
                node.unwrap_or_default()
            ))
        })?;
        wait(cx, host, &points, timeout).await
    }

    async fn suspects(&self, cx: &Context<ClusterDomain>, recorded: &Recorded) -> Vec<HostId> {
        let suspect = |host| async move {
            let points: Paths = serde_json::from_str(&recorded[&host]).ok()?;
            let table = MountTable::read(&cx.run, host, &points).await;
            let has_all = table.is_ok_and(|table| points.is_subset(&table.mounted));
            (!has_all).then_some(host)
        };
        let results = join_all(recorded.keys().copied().map(suspect).collect::<Vec<_>>()).await;
        results.into_iter().flatten().collect()
    }
}

/// Returns the mount points that the workloads of a host use, if `steps` reboot it.
pub(super) async fn in_use(cx: &Context<ClusterDomain>, steps: &[AnyStep], hosts: &Hosts) -> Paths {
    let mut steps = steps.iter();
    let Some(step) = steps.find(|step| step.disruption == Disruption::Reboot) else {
        return Paths::new();
    };
    let facts = &hosts[step.host].facts;
    // Only Linux has boot ids, and `/proc/mounts`.
    let (Some(node), Some(Boot::Id(_))) = (facts.node_id(), Boot::parse(&facts.system.boot_id))
    else {
        return Paths::new();
    };
    let used = used(cx, step.host, hosts, node).await;
    // A reboot is the usual repair of a host that hangs.
    let unknown = |failure: &Failure| warn_unknown(cx, Some(step.host), "file systems", failure);
    used.inspect_err(unknown).unwrap_or_default()
}

async fn used(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &str,
) -> Result<Paths, Failure> {
    let mut paths = mounts::bound_paths(cx, host).await?;
    // A node without a replica can get one with the next drain, or once a pin is gone.
    let listed = hosts.cluster.nodes.get(node);
    for spec in cx.run.cache::<State>().observer.specifications().values() {
        if listed.is_none_or(|listed| spec.violated(node, listed).is_none()) {
            paths.extend(spec.bind_sources().map(str::to_owned));
        }
    }
    paths.retain(|path| mounts::may_hold_data(path));
    if paths.is_empty() {
        return Ok(paths);
    }
    Ok(MountTable::read(&cx.run, host, &paths).await?.used())
}

async fn wait(
    cx: &Context<ClusterDomain>,
    host: HostId,
    points: &Paths,
    timeout: Duration,
) -> Result<(), Failure> {
    let name = cx.run.name(host);
    let was_late = AtomicBool::new(false);
    let poll = || async {
        let missing = match MountTable::read(&cx.run, host, points).await {
            Ok(table) => points - &table.mounted,
            Err(failure) => return Ok(Polled::failed(failure)),
        };
        let status = if missing.is_empty() {
            started_without(cx, host, points).await
        } else {
            let verb = if missing.len() == 1 { "is" } else { "are" };
            let missing = list(missing.iter().map(|point| format!("`{point}`")), ", ");
            Some(format!("{missing} {verb} not mounted"))
        };
        let Some(status) = status else {
            return Ok(Polled::Done(()));
        };
        was_late.store(true, Relaxed);
        if cx.stop.is_stopping() {
            return Err(Failure::new(format!(
                "the run is stopping, and {status} on {name}"
            )));
        }
        Ok(Polled::NotYet(status))
    };
    let polling = cx
        .run
        .polling_for(CheckId::MissingMount, Polling::until(timeout));
    let what =
        format!("the file systems that workloads bind-mount on {name} to return after its reboot");
    let advice = format!(
        "restart the containers that have started without them. To make the engine wait at boot, \
         add `RequiresMountsFor={}` to the `[Unit]` section of a drop-in for `docker.service`",
        rig::shell::show(points.iter().map(String::as_str))
    );
    if let Err(failure) = cx.wait_until(host, &what, polling, poll).await {
        let apply = cx
            .run
            .config
            .command_line(Suggest::ApplyOnly { host: name });
        let hint =
            format!("on {name}, mount them, check `/etc/fstab`, and {advice}. Then run `{apply}`");
        return Err(failure.hint(hint));
    }
    if was_late.load(Relaxed) {
        // A running container does not see a later mount.
        let message = "file systems that workloads bind-mount have returned only after the \
                       engine had started";
        cx.warn_of(
            CheckId::MissingMount.as_str(),
            Some(host),
            message,
            Some(&advice),
        );
    }
    Ok(())
}

/// Names the containers that use the local directory in place of a file system that is back.
async fn started_without(
    cx: &Context<ClusterDomain>,
    host: HostId,
    points: &Paths,
) -> Option<String> {
    let late = late_mounts::read(cx, host, points).await;
    // The engine may be down, and the next reboot its repair.
    let unknown = |failure: &Failure| warn_unknown(cx, Some(host), "file systems", failure);
    let late = late.inspect_err(unknown).ok()?;
    let texts = late
        .iter()
        .map(|(name, point)| format!("the container `{name}` has started without `{point}`"));
    (!late.is_empty()).then(|| list(texts, "; "))
}
