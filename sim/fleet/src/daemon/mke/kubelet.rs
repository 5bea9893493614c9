//! The kubelet, a containerd task that the container `ucp-kubelet` wraps. It outlives a wrapper that is killed.

use std::sync::Arc;
use std::time::Duration;

use fake_mke::state::KUBELET;

use crate::daemon::disk::disk;
use crate::ids::HostId;
use crate::process::{Pid, Process};
use crate::world::World;

/// The containerd namespace of MKE.
pub const NAMESPACE: &str = "com.docker.ucp";

const PROGRAM: &str = "kubelet";

fn directory(task: &str) -> String {
    format!("/run/containerd/io.containerd.runtime.v2.task/{NAMESPACE}/{task}")
}

/// Returns the name of the task that a container wraps.
fn task_of(world: &World, host: HostId, container: &str) -> Option<String> {
    let found = world
        .engine(host)
        .find(container)
        .filter(|one| one.name == KUBELET)?;
    Some(format!("{KUBELET}-{}", &found.id[..12]))
}

/// Returns the name and the process of each task.
pub fn tasks(world: &World, host: HostId) -> Vec<(String, Pid)> {
    let processes = world.hosts[host.0].processes.all().iter();
    processes
        .filter_map(|(pid, process)| match &process.command[..] {
            [program, task] if program == PROGRAM => Some((task.clone(), *pid)),
            _ => None,
        })
        .collect()
}

/// Starts the task, if `container` is a wrapper.
pub(crate) fn start(world: &mut World, host: HostId, container: &str, now: Duration) {
    let Some(task) = task_of(world, host, container) else {
        return;
    };
    remove(world, host, &task, now);
    let directory = directory(&task);
    let process = Process {
        parent: Pid(1),
        session: 0,
        user: "root".to_owned(),
        command: vec![PROGRAM.to_owned(), task],
        started: now,
        control: Arc::default(),
    };
    let pid = world.hosts[host.0].processes.add_resident(None, process);
    // A full file system does not stop the simulated task.
    let _ = disk(world, host, now).keep_task(&directory, pid.0);
}

/// Ends the task, if `container` is a wrapper that has had the time to do so.
pub(crate) fn stop(world: &mut World, host: HostId, container: &str, now: Duration) {
    if let Some(task) = task_of(world, host, container) {
        remove(world, host, &task, now);
    }
}

/// Kills a task, and removes its directory.
pub fn remove(world: &mut World, host: HostId, task: &str, now: Duration) {
    for (_, pid) in tasks(world, host)
        .into_iter()
        .filter(|(name, _)| name == task)
    {
        world.hosts[host.0].processes.remove(pid);
        disk(world, host, now).remove(&directory(task));
    }
}
