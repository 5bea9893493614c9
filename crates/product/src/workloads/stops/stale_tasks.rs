//! Replaces the tasks whose start a restart of their engine has interrupted.
//!
//! The engine does not store the secrets and configs of a container until it has started it, so the
//! next engine starts that container without them, and reports the task as running. This is likely in
//! a recovery, because forcing a swarm starts new tasks, and the restart follows within a second.

use jiff::Timestamp;
use phase::{Context, Failure, HostId};
use rig::Command;

use crate::discovery::gather;
use crate::run::ClusterDomain;
use crate::run::retry::retry;
use crate::workloads::read::containers::{self, Container};

/// Removes the containers of tasks that are older than their engine. The swarm replaces them.
pub(crate) async fn remove(cx: &Context<ClusterDomain>, id: HostId) -> Result<(), Failure> {
    const TITLE: &str = "replace the tasks that have missed their secrets";
    let run = &*cx.run;
    let attempt = || async {
        let mut tasks = containers::list(cx, id).await?;
        tasks.retain(Container::is_pending_or_running_task);
        if tasks.is_empty() {
            return Ok(());
        }
        let Some(started) = gather(run, id).await?.engine.started_at else {
            return Ok(());
        };
        let inspect = Command::read("docker")
            .args(["inspect", "--type", "container", "--format", "{{.Created}}"])
            .args(tasks.iter().map(|task| &task.id));
        let created = containers::docker(run, id, "read the age of tasks", inspect).await?;
        let is_stale = |line: &str| {
            let created = line.parse::<Timestamp>();
            created.is_ok_and(|time| time.as_duration().as_secs_f64() < started)
        };
        let stale = tasks.iter().zip(created.lines());
        let stale: Vec<_> = stale.filter(|(_, line)| is_stale(line)).collect();
        if !stale.is_empty() {
            let remove = Command::change("docker")
                .args(["rm", "--force"])
                .args(stale.iter().map(|(task, _)| &task.id));
            containers::docker(run, id, TITLE, remove).await?;
        }
        Ok(())
    };
    match retry(cx, id, TITLE, attempt).await {
        // The swarm may have removed a container between two commands.
        Err(failure) if failure.command.is_some() => retry(cx, id, TITLE, attempt).await,
        result => result,
    }
}
