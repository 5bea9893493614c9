//! Replaces tasks by ones without a pin, while only their own nodes take tasks.

use std::time::Duration;

use futures_util::future::try_join_all;
use phase::{Failure, Polled, Polling};
use rig::{Command, Effect};
use serde_json::Value;

use super::record::{Pinned, Progress, Scene};
use super::watch::Watch;
use crate::facts::LABEL_PAUSED_FOR;
use crate::run::retry::run_with_retry;
use crate::swarm::node_changes::{Change, NodeQueue, read_nodes};
use crate::swarm::nodes;
use crate::workloads::edit::{Pace, StoredService};
use crate::workloads::model::Workload;
use crate::workloads::pin::Hold;
use crate::workloads::wait::state::State;

const DETACH: &str = include_str!("detach.sh");
const SCRIPT: &str = include_str!("hand_over.sh");

/// How long the swarm may take to assign tasks. It usually needs less than a second.
const ASSIGNMENT: Duration = Duration::from_secs(30);

/// How long the script may take besides, for its updates of nodes.
const MARGIN: Duration = Duration::from_secs(180);

/// A service whose tasks are replaced.
pub(crate) struct Handed {
    pub(crate) service: Workload,
    pub(crate) stored: StoredService,
    pub(crate) hold: Hold,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tasks {
    /// Those that wait for the node, which is then activated.
    Waiting,
    /// All, on the nodes of their hold.
    All,
}

/// Returns whether the new tasks have their nodes. If not, the services are pinned.
pub(crate) async fn run(scene: Scene<'_>, all: &[Handed], tasks: Tasks) -> Result<bool, Failure> {
    let cx = scene.cx;
    let limit = limit(all, tasks, cx.run.drain_timeout());
    let command = command(scene, all, tasks, limit);
    let manager = cx.run.manager(scene.manager)?;
    let (state, queue) = (cx.run.cache::<State>(), cx.run.cache::<NodeQueue>());
    let progress = Progress::of(&cx.run, scene.node);
    let result = {
        let mut progress = progress.lock().await;
        // Other turns must neither change a node, nor take this pause for the operator's.
        let _snapshot = state.observer.latest().await;
        let _nodes = queue.hold().await;
        let result = manager.run(command).await;
        progress.returned = Some(tokio::time::Instant::now());
        result
    };
    let Err(error) = result else {
        return Ok(true);
    };
    cx.progress(
        scene.host,
        "the swarm has not assigned the tasks in time, so they keep their pins",
    );
    // After a lost connection, the script is still running.
    let is_running = error.exited().is_none();
    let what = "the pause of the other nodes to end";
    let _ = cx
        .wait_until(scene.host, what, Polling::until(limit + MARGIN), || async {
            Ok(match paused(scene).await?.first() {
                Some(node) if is_running => Polled::NotYet(format!("{node} is paused")),
                _ => Polled::Done(()),
            })
        })
        .await;
    end_pause(scene, &paused(scene).await?).await?;
    Ok(false)
}

/// Activates nodes that the script has left paused, once no service can use that to leave its node.
pub(super) async fn end_pause(scene: Scene<'_>, paused: &[String]) -> Result<(), Failure> {
    let record: Pinned = scene.load()?;
    let watch = Watch::of(scene, &record);
    let what = "the services to be pinned again";
    let polling = Polling::until(ASSIGNMENT);
    let poll = || async { Ok(watch.poll().await.map_or_else(Polled::failed, Polled::Done)) };
    scene.cx.wait_until(scene.host, what, polling, poll).await?;
    let manager = scene.cx.run.manager(scene.manager)?;
    let activate = |node: &String| {
        let node = node.clone();
        let manager = &manager;
        async move { nodes::change(scene.cx, scene.host, &node, manager, &Change::EndPause).await }
    };
    let updates: Vec<_> = paused.iter().map(activate).collect();
    try_join_all(updates).await.map(drop)
}

/// Returns the ids of the nodes that are paused for this one.
async fn paused(scene: Scene<'_>) -> Result<Vec<String>, Failure> {
    let ids = scene.hosts.cluster.nodes.keys().map(String::as_str);
    let command = read_nodes(ids, MARGIN);
    let read = run_with_retry(scene.cx, scene.manager, "cannot read the nodes", command).await?;
    let text = read.stdout_text();
    let nodes = text.lines().flat_map(serde_json::from_str::<Value>);
    Ok(nodes
        .filter(|node| node["Spec"]["Labels"][LABEL_PAUSED_FOR] == scene.node)
        .filter_map(|node| Some(node["ID"].as_str()?.to_owned()))
        .collect())
}

fn limit(all: &[Handed], tasks: Tasks, drain_timeout: Duration) -> Duration {
    let needed = |handed: &Handed| match tasks {
        Tasks::Waiting => Duration::ZERO,
        // Each replica must run before the next one is replaced.
        Tasks::All if handed.service.desired > 1 => drain_timeout,
        // A port or a reservation can keep the new task waiting until the old one has stopped.
        Tasks::All => handed.stored.parsed.stop_grace_period(),
    };
    ASSIGNMENT + all.iter().map(needed).max().unwrap_or_default()
}

fn command(scene: Scene<'_>, all: &[Handed], tasks: Tasks, limit: Duration) -> Command {
    let mut input = String::new();
    let mut old = Vec::new();
    let mut spare = 0;
    for handed in all {
        let slots = handed.service.slots.values();
        let replaced = slots.filter(|slot| tasks == Tasks::All || slot.node.is_empty());
        let replaced: Vec<&str> = replaced.filter_map(|it| it.attempt.as_deref()).collect();
        let pace = if tasks == Tasks::Waiting && replaced.len() > 1 {
            Pace::Together
        } else {
            Pace::OneByOne
        };
        old.extend(replaced);
        let spec = &handed.stored.parsed;
        let room = handed.hold.nodes.len().saturating_mul(spec.own_per_node());
        spare += handed.service.desired.saturating_sub(room);
        input.push_str(&format!("{} {}\n", spec.id, spec.version.index));
        for pin in [None, Some((scene.node, &handed.hold))] {
            let mut edited = handed.stored.clone();
            edited.replace_pin(pin);
            edited.update_safely(pace);
            if tasks == Tasks::All {
                edited.force_update();
            }
            input.push_str(&(edited.to_json() + "\n"));
        }
    }
    let is_spared = |(id, node): &(&String, &_)| {
        let is_own = |it: &Handed| tasks == Tasks::All && it.hold.nodes.contains(*id);
        let is_safe = |it: &Handed| is_own(it) || !it.stored.parsed.permits(id, node);
        *id == scene.node || all.iter().all(is_safe)
    };
    let spared = scene.hosts.cluster.nodes.iter().filter(is_spared);
    let spared: Vec<&str> = spared.map(|(id, _)| id.as_str()).collect();
    Command::script(DETACH, Effect::Change)
        .arg(SCRIPT)
        .arg(limit.as_secs().to_string())
        .arg(format!("{LABEL_PAUSED_FOR}={}", scene.node))
        .arg(if tasks == Tasks::Waiting {
            scene.node
        } else {
            ""
        })
        .args([old.join(" "), spare.to_string(), spared.join(" ")])
        .stdin(input)
        .title("return tasks to their node")
        .timeout(limit + MARGIN)
        .docker()
}
