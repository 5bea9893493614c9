//! `upgrade`: upgrades a cluster to the version of this image. `upgrade checks` only checks the preconditions.
//!
//! The preconditions follow the documentation. The real error messages are not public, except for the
//! one about the engine version.

use std::time::Duration;

use super::deploy;
use crate::backup::Record;
use crate::context::{OperationContext, POLL, Stop};
use crate::engine::{Action, HOLD_LABEL, Service, View, ViewSection};
use crate::fault::Point;
use crate::image::{Component, Release, is_same};
use crate::log::Level;
use crate::quirk::Quirk;
use crate::state::{AGENT_SERVICE, ClusterState, WORKER_AGENTS};

/// The upgrade timeout. The real MKE rolls back after 20 minutes without progress.
const ALL_NODES: Duration = Duration::from_secs(20 * 60);

/// The minimum engine version from each MKE release onwards, newest first. Sources: the upgrade
/// pages of MKE 3.6 to 3.8, and the release notes of 3.9.
const ENGINES: &[(Version, Version)] = &[
    ([3, 9, 0], [25, 0, 12]),
    ([3, 8, 0], [23, 0, 1]),
    ([3, 6, 0], [20, 10, 0]),
];

/// `upgrade checks`.
pub(super) async fn check(context: &OperationContext) -> Result<(), Stop> {
    let view = look(context).await?;
    judge(context, &view)?;
    if context.has(Quirk::UpgradeChecksFail) {
        return Err(Stop::Fatal("the pre-upgrade checks failed".to_owned()));
    }
    context.pass(Point::Checked).await?;
    let tag = &context.release.tag;
    context.say(Level::Info, format!("MKE can be upgraded to {tag}"));
    Ok(())
}

pub(super) async fn run(context: &OperationContext) -> Result<(), Stop> {
    let release = &context.release;
    let view = look(context).await?;
    context.check_id(&view)?;
    let installed = judge(context, &view)?;
    context.say(Level::Info, format!("Upgrading MKE to {}", release.tag));
    context.pass(Point::Checked).await?;
    deploy::provide_images(context, &view).await?;
    context.pass(Point::Pulled).await?;
    let is_rolling = !is_same(&installed.image, &release.image(Component::Agent));
    if !is_rolling {
        context.pass(Point::Deployed).await?;
        deploy::wait_for_node(context, release).await?;
    } else if let Err(stop) = roll(context, &view, installed).await {
        return Err(match stop {
            Stop::Fatal(why) => roll_back(context, installed, &why).await,
            Stop::Exit(status) => Stop::Exit(status),
        });
    }
    context.say(Level::Info, "Upgrade completed");
    Ok(())
}

/// Rolls the new release out to the nodes.
async fn roll(context: &OperationContext, view: &View, installed: &Service) -> Result<(), Stop> {
    let changes = if is_phased(context) {
        managers_first(context, view, installed)
    } else {
        all_nodes(view, &context.release)
    };
    for change in changes {
        context.act("update the agents", change).await?;
    }
    context.pass(Point::Deployed).await?;
    // On a large cluster, this node may be updated long after the first node.
    wait_for_nodes(context).await?;
    deploy::wait_for_node(context, &context.release).await
}

/// Rolls back to the previous release, as MKE 3.7.0 and later do automatically, and returns the upgrade's error.
/// Held workers still run the previous release.
async fn roll_back(context: &OperationContext, installed: &Service, why: &str) -> Stop {
    let old = Release::of(&installed.image);
    context.say(Level::Error, format!("{why}: rolling back to {}", old.tag));
    let constraints = match is_phased(context) {
        true => vec!["node.role==manager".to_owned()],
        false => Vec::new(),
    };
    let agents = deploy::agents(AGENT_SERVICE, &old, &constraints);
    let rolled_back = async {
        let view = context.look(&[ViewSection::Services]).await?;
        let new = context.release.image(Component::Agent);
        let of_workers = worker_agents(&view).filter(|one| is_same(&one.image, &new));
        let remove = of_workers.map(|one| Action::RemoveService(one.name.clone()));
        for change in remove.chain([Action::UpdateService(agents)]) {
            context.act("restore the agents", change).await?;
        }
        wait_for_nodes(context).await?;
        deploy::wait_for_node(context, &old).await
    };
    match rolled_back.await {
        Ok(()) => Stop::Fatal(why.to_owned()),
        Err(Stop::Fatal(more)) => Stop::Fatal(format!("{why}, and the rollback failed: {more}")),
        Err(stop @ Stop::Exit(_)) => stop,
    }
}

fn is_phased(context: &OperationContext) -> bool {
    context.flags.has("manual-worker-upgrade")
}

async fn look(context: &OperationContext) -> Result<View, Stop> {
    let parts = [
        ViewSection::Services,
        ViewSection::Configs,
        ViewSection::Images,
        ViewSection::Nodes,
        ViewSection::Time,
    ];
    context.look_as_manager(&parts).await
}

/// Checks that the cluster can be upgraded, and returns the installed agent service.
fn judge<'a>(context: &OperationContext, view: &'a View) -> Result<&'a Service, Stop> {
    let release = &context.release;
    let installed = view.service(AGENT_SERVICE);
    let (Some(installed), Some((_, state))) = (installed, ClusterState::of(view)) else {
        return Err(Stop::Fatal(
            "MKE is not installed on this cluster: there is nothing to upgrade".to_owned(),
        ));
    };
    if worker_agents(view).count() > 1 {
        return Err(Stop::Fatal(format!(
            "there are several services {WORKER_AGENTS}: an earlier upgrade is not finished. Remove \
             the label {HOLD_LABEL} from all nodes first"
        )));
    }
    let old = Release::of(&installed.image).tag;
    if let Some(problem) = problem(&old, &release.tag, state.uses_metallb)
        && !context.has(Quirk::AnyUpgradePath)
    {
        return Err(Stop::Fatal(problem));
    }
    check_engine(context, view)?;
    check_quirks(context)?;
    let has_backup = Record::all(view).iter().any(|one| one.is_recent(view.time));
    let has_backup = has_backup && !context.has(Quirk::BackupNotRecognised);
    if old != release.tag && !has_backup && !context.flags.has("force-recent-backup") {
        return Err(Stop::Fatal(
            "there is no recent backup of this cluster: make one, or give --force-recent-backup"
                .to_owned(),
        ));
    }
    Ok(installed)
}

fn check_quirks(context: &OperationContext) -> Result<(), Stop> {
    let applies = |quirk, force| context.has(quirk) && !context.flags.has(force);
    let problem = if applies(Quirk::UpgradeNeedsMorePorts, "force-port-check") {
        "the following required ports are blocked: 9091, 9100"
    } else if applies(Quirk::UpgradeNeedsMoreMemory, "force-minimums") {
        "your system does not have enough memory"
    } else if context.has(Quirk::NoPhasedUpgrade) && is_phased(context) {
        "a manual upgrade of workers is not supported"
    } else {
        return Ok(());
    };
    Err(Stop::Fatal(problem.to_owned()))
}

/// Rejects an engine that is too old for the release. The version of a third-party build
/// (`20.10.24+dfsg1`) is not checked.
pub(super) fn check_engine(context: &OperationContext, view: &View) -> Result<(), Stop> {
    let (release, engine) = (version(&context.release.tag), version(&view.engine_version));
    let least = ENGINES.iter().find(|(from, _)| release >= Some(*from));
    let Some((_, least)) = least.filter(|(_, least)| engine.is_some_and(|it| it < *least)) else {
        return Ok(());
    };
    if context.flags.has("force-minimums") {
        return Ok(());
    }
    let [major, minor, patch] = least;
    // Seen with UCP 3.3.0 (Mirantis/launchpad_legacy#21).
    Err(Stop::Fatal(format!(
        "unable to get valid Docker client: unable to verify Docker version: Your engine version {} is too \
         old.  UCP requires at least version {major}.{minor}.{patch}",
        view.engine_version
    )))
}

fn worker_agents(view: &View) -> impl Iterator<Item = &Service> {
    let services = view.services.iter();
    services.filter(|one| one.name.starts_with(WORKER_AGENTS))
}

type Version = [u32; 3];

/// Parses a version such as `3.8.11` or `25.0.14-1`. Returns `None` for any other tag.
fn version(text: &str) -> Option<Version> {
    let numbers = text.split('-').next().unwrap_or_default().split('.');
    let numbers: Result<Vec<u32>, _> = numbers.map(str::parse).collect();
    numbers.ok()?.try_into().ok()
}

/// Returns why a release cannot be upgraded to another one.
fn problem(old: &str, new: &str, uses_metallb: bool) -> Option<String> {
    let (from, to) = (version(old)?, version(new)?);
    if to < from {
        return Some(format!("MKE {old} cannot go back to {new}"));
    }
    if from[0] != to[0] || to[1] > from[1] + 1 {
        return Some(format!(
            "MKE {old} cannot be upgraded to {new}: go from one minor version to the next"
        ));
    }
    // 3.4.12 has a newer etcd than 3.5.5 (release notes of 3.5.5).
    if ([3, 4, 12]..[3, 5, 0]).contains(&from) && ([3, 5, 0]..=[3, 5, 5]).contains(&to) {
        return Some(format!(
            "MKE {old} cannot be upgraded to {new}: upgrade to 3.5.6 or later"
        ));
    }
    let last = if uses_metallb { [3, 8, 12] } else { [3, 8, 11] };
    (to >= [3, 9, 0] && from < last).then(|| {
        let [major, minor, patch] = last;
        format!(
            "MKE {old} cannot be upgraded to {new}: upgrade to {major}.{minor}.{patch} or later first"
        )
    })
}

/// Returns the actions that upgrade all nodes in one rollout.
fn all_nodes(view: &View, release: &Release) -> Vec<Action> {
    // Remove the worker agents left by an earlier phased upgrade.
    let old = worker_agents(view).map(|one| Action::RemoveService(one.name.clone()));
    let update = Action::UpdateService(deploy::agent_service(release));
    old.chain([update]).collect()
}

/// Returns the actions that upgrade the managers now, and each worker when its hold label is removed.
fn managers_first(context: &OperationContext, view: &View, installed: &Service) -> Vec<Action> {
    let release = &context.release;
    let label = if context.has(Quirk::OtherHoldLabel) {
        "com.docker.ucp.held"
    } else {
        HOLD_LABEL
    };
    let workers = view.nodes.iter().filter(|node| !node.is_manager);
    let hold = workers.map(|node| Action::SetLabel {
        node: Some(node.id.clone()),
        name: label.to_owned(),
        value: "true".to_owned(),
    });
    let mut changes: Vec<Action> = hold.collect();
    if changes.is_empty() {
        return all_nodes(view, release);
    }
    let constraint = |operator: &str| format!("node.labels.{label}{operator}true");
    let (x, y) = (format!("{WORKER_AGENTS}-x"), format!("{WORKER_AGENTS}-y"));
    let old = |name: &str| {
        let release = Release::of(&installed.image);
        deploy::agents(name, &release, &[constraint("==")])
    };
    // An earlier phased upgrade leaves one of the two services behind.
    let (keep, next) = match worker_agents(view).next() {
        Some(left) if left.name == y => (Action::UpdateService(old(&y)), x),
        Some(_) => (Action::UpdateService(old(&x)), y),
        None => (Action::CreateService(old(&x)), y),
    };
    let is_worker = "node.role==worker".to_owned();
    let next = deploy::agents(&next, release, &[is_worker, constraint("!=")]);
    let is_manager = "node.role==manager".to_owned();
    let managers = deploy::agents(AGENT_SERVICE, release, &[is_manager]);
    changes.extend([
        keep,
        Action::CreateService(next),
        Action::UpdateService(managers),
    ]);
    changes
}

/// Waits until the update of the agent service has completed.
async fn wait_for_nodes(context: &OperationContext) -> Result<(), Stop> {
    context.say(Level::Info, "Waiting for all nodes");
    let start = context.mailbox.now();
    loop {
        let last = match context.mailbox.look(POLL, &[ViewSection::Services]).await {
            Ok(view) => match view.service(AGENT_SERVICE) {
                None => return Err(Stop::Fatal("the service ucp-agent is gone".to_owned())),
                Some(service) => match service.update.as_deref() {
                    Some("completed") => return Ok(()),
                    Some("paused") => {
                        return Err(Stop::Fatal(
                            "the update of ucp-agent has stopped".to_owned(),
                        ));
                    }
                    state => state.unwrap_or("starting").to_owned(),
                },
            },
            Err(refusal) => refusal.to_string(),
        };
        if context.mailbox.now().saturating_sub(start) > ALL_NODES {
            return Err(Stop::Fatal(format!("timed out waiting for nodes: {last}")));
        }
    }
}
