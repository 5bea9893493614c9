//! Waits after a reboot for the file systems that workloads bind-mount.
//!
//! Without its file system, a mount point is an empty local directory. Replicas start there and look
//! healthy, so no other wait notices. A node label lists the mount points until they are back, because a
//! later run could not tell that they had ever been mounted.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use config::Suggest;
use configurer::Boot;
use phase::{AnyStep, Context, Disruption, Failure, HostId, Polled, Polling};

use super::state::{State, warn_unknown};
use crate::check_id::CheckId;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::node_changes::Change;
use crate::swarm::nodes;
use crate::workloads::ids::NodeId;
use crate::workloads::read::late_mounts;
use crate::workloads::read::mounts::{self, MountTable, Paths};
use crate::workloads::read::observer::lock;
use crate::workloads::text::list;

/// Label of a node with the mount points that have not been seen since its reboot, as a JSON array.
pub(crate) const LABEL_MOUNTS: &str = "com.mirantis.launchpad.mounts";

#[derive(Default)]
struct Mounts {
    /// The mount points of each admitted host, until its change begins.
    noted: Mutex<BTreeMap<HostId, Paths>>,
    /// The labels that this run has written or removed, by node id. The facts may predate that.
    written: Mutex<BTreeMap<String, Paths>>,
}

/// Notes the file systems of a host that `steps` reboot, while its containers still run.
///
/// # Errors
///
/// Fails if an earlier run has left another host without its file systems.
pub(crate) async fn admit(
    cx: &Context<ClusterDomain>,
    steps: &[AnyStep],
    hosts: &Hosts,
) -> Result<(), Failure> {
    let reboot = steps
        .iter()
        .find(|step| step.disruption == Disruption::Reboot);
    let (Some(step), true) = (reboot, cx.run.roll().reboots) else {
        return Ok(());
    };
    let facts = &hosts[step.host].facts;
    // Only Linux has boot ids, and `/proc/mounts`.
    let (Some(node), Some(Boot::Id(_))) = (facts.node_id(), Boot::parse(&facts.system.boot_id))
    else {
        return Ok(());
    };
    let mut points = awaited(cx, hosts, node)?;
    // The reboot of a host that lacks a file system may be its repair.
    if points.is_empty() {
        for (other, host) in left_by_earlier_runs(cx, hosts) {
            wait(cx, host, &awaited(cx, hosts, &other)?).await?;
        }
    }
    match used(cx, step.host, hosts, node).await {
        Ok(used) => points.extend(used),
        // A reboot is the usual repair of a host that hangs.
        Err(failure) => warn_unknown(cx, Some(step.host), "file systems", &failure),
    }
    if !points.is_empty() {
        lock(&cx.run.cache::<Mounts>().noted).insert(step.host, points);
    }
    Ok(())
}

/// Stores what [`admit`] has noted, before the host changes.
pub(crate) async fn record(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let state = cx.run.cache::<Mounts>();
    let noted = lock(&state.noted).get(&host).cloned();
    if let Some((points, node)) = noted.zip(hosts[host].facts.node_id()) {
        store(cx, host, hosts, node, points).await?;
        lock(&state.noted).remove(&host);
    }
    Ok(())
}

/// Waits for the file systems that this run or an earlier one has recorded for a host.
pub(crate) async fn confirm(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    match hosts[host].facts.node_id() {
        Some(node) => confirm_node(cx, hosts, node).await,
        None => Ok(()),
    }
}

/// Like [`confirm`], for a node whose host the run may not have reached.
pub(crate) async fn confirm_node(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    node: &str,
) -> Result<(), Failure> {
    let points = awaited(cx, hosts, node)?;
    if points.is_empty() {
        return Ok(());
    }
    let own = hosts
        .facts()
        .find(|(_, facts)| facts.node_id() == Some(node));
    let Some((host, _)) = own else {
        let failure = Failure::new(format!(
            "cannot check the file systems of {} after its reboot, because its host was not read",
            hostname(hosts, node)
        ));
        let hint = "run again when the host is reachable, or leave it out with `--only`";
        return cx.enforce(None, CheckId::MissingMount.failure(failure.hint(hint)));
    };
    wait(cx, host, &points).await?;
    store(cx, host, hosts, node, Paths::new()).await
}

/// Confirms the selected hosts that no step has returned to service, because they were not drained.
pub(crate) async fn finish(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Result<(), Failure> {
    if !cx.run.protects_workloads() || cx.run.cache::<State>().session().is_read_only {
        return Ok(());
    }
    for (node, host) in left_by_earlier_runs(cx, hosts) {
        if cx.run.may_change(host) {
            confirm_node(cx, hosts, &node).await?;
        }
    }
    Ok(())
}

/// Returns the nodes with the label of an earlier run. A host that is down already counts as unavailable.
fn left_by_earlier_runs(cx: &Context<ClusterDomain>, hosts: &Hosts) -> Vec<(String, HostId)> {
    let host_of = |node: &str| {
        cx.run
            .cache::<State>()
            .session()
            .hosts
            .get(&NodeId::new(node))
            .copied()
    };
    hosts
        .cluster
        .marked(LABEL_MOUNTS)
        .filter(|(node, _)| !lock(&cx.run.cache::<Mounts>().written).contains_key(*node))
        .filter_map(|(node, _)| Some((node.to_owned(), host_of(node)?)))
        .collect()
}

async fn used(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &str,
) -> Result<Paths, Failure> {
    let mut paths = mounts::bound_paths(cx, host).await?;
    // A node without a replica gets one with the next drain.
    let listed = hosts.cluster.nodes.get(node);
    for spec in cx.run.cache::<State>().observer.specifications().values() {
        if listed.is_none_or(|listed| !spec.excludes(node, listed)) {
            paths.extend(spec.bind_sources().map(str::to_owned));
        }
    }
    paths.retain(|path| mounts::may_hold_data(path));
    if paths.is_empty() {
        return Ok(paths);
    }
    Ok(MountTable::read(cx, host, &paths).await?.used())
}

fn awaited(cx: &Context<ClusterDomain>, hosts: &Hosts, node: &str) -> Result<Paths, Failure> {
    if let Some(points) = lock(&cx.run.cache::<Mounts>().written).get(node) {
        return Ok(points.clone());
    }
    let Some(label) = hosts
        .cluster
        .nodes
        .get(node)
        .and_then(|one| one.labels.get(LABEL_MOUNTS))
    else {
        return Ok(Paths::new());
    };
    serde_json::from_str(label).map_err(|error| {
        Failure::new(format!("cannot read the label `{LABEL_MOUNTS}` of {}", hostname(hosts, node)))
            .caused_by(&error)
            .hint(format!("check the host's mounts, then run `docker node update --label-rm {LABEL_MOUNTS} {node}` on a manager"))
    })
}

async fn store(
    cx: &Context<ClusterDomain>,
    host: HostId,
    hosts: &Hosts,
    node: &str,
    points: Paths,
) -> Result<(), Failure> {
    let leader = hosts
        .cluster
        .leader
        .ok_or_else(|| Failure::new("there is no swarm"))?;
    let label = (!points.is_empty()).then(|| serde_json::json!(points).to_string());
    let change = Change::Label([(LABEL_MOUNTS.to_owned(), label)].into());
    nodes::change(cx, host, node, &cx.run.manager(leader)?, &change).await?;
    lock(&cx.run.cache::<Mounts>().written).insert(node.to_owned(), points);
    Ok(())
}

async fn wait(cx: &Context<ClusterDomain>, host: HostId, points: &Paths) -> Result<(), Failure> {
    let name = cx.run.name(host);
    let was_late = AtomicBool::new(false);
    let poll = || async {
        let missing = match MountTable::read(cx, host, points).await {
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
    let polling = cx.run.polling_for(
        CheckId::MissingMount,
        Polling::until(cx.run.drain_timeout()),
    );
    let what =
        format!("the file systems that workloads bind-mount on {name} to return after its reboot");
    let advice = format!(
        "restart the containers that have started without them. To make the engine wait at boot, add \
         `RequiresMountsFor={}` to the `[Unit]` section of a drop-in for `docker.service`",
        rig::shell::show(points.iter().map(String::as_str))
    );
    if let Err(failure) = cx.wait_until(host, &what, polling, poll).await {
        let apply = cx
            .run
            .config
            .command_line(Suggest::ApplyOnly { host: name });
        let hint =
            format!("on {name}, mount them, check `/etc/fstab`, and {advice}. Then run `{apply}`");
        return cx.enforce(
            host,
            CheckId::MissingMount.failure(failure.hint(hint).stopping_run()),
        );
    }
    if was_late.load(Relaxed) {
        // A running container does not see a later mount.
        let message = "file systems that workloads bind-mount have returned only after the engine had started";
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

fn hostname<'a>(hosts: &'a Hosts, node: &'a str) -> &'a str {
    hosts
        .cluster
        .nodes
        .get(node)
        .map_or(node, |one| &one.hostname)
}
