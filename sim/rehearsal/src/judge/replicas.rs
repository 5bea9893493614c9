//! Counts the replicas that really work, from the state of the hosts and regardless of what managers know.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet::HostId;
use fleet::daemon::mke::kubernetes;
use fleet::engine::container::{Container, Restart};
use fleet::engine::swarm::Swarm;
use fleet::engine::swarm::service::{Task, TaskState};
use fleet::world::World;

/// The lower-case host name of each ready replica, and the desired number, by the name of the workload.
pub(super) type Replicas = BTreeMap<String, (Vec<String>, usize)>;

/// A replica that has crashed so often does not count as ready, unless it has run for [`STABLE`] since.
const CRASHES: usize = 3;
const STABLE: Duration = Duration::from_secs(5);

/// With `excuses_stops`, a container that a user has stopped is not desired.
pub(super) fn count(world: &mut World, now: Duration, excuses_stops: bool) -> Replicas {
    let mut all = Replicas::new();
    for swarm in 0..world.engines.swarms.len() {
        if let Some(kubernetes) = kubernetes::of_swarm(world, swarm, now) {
            all.extend(kubernetes.replicas());
        }
        all.extend(services(world.swarm(swarm), now));
    }
    for (index, host) in world.hosts.iter().enumerate() {
        let is_covered = |one: &&Container| {
            matches!(one.spec.restart, Restart::Always | Restart::UnlessStopped)
                && !is_agent(&one.name)
        };
        for one in world
            .engine(HostId(index))
            .containers
            .values()
            .filter(is_covered)
        {
            let state = &one.state;
            let is_stable = (state.restarts as usize) < CRASHES
                || state.started.is_some_and(|at| now >= at + STABLE);
            let ready = (state.status.is_alive() && is_stable).then(|| host.name.to_lowercase());
            let is_wanted = !(excuses_stops && state.was_stopped);
            all.insert(
                format!("{} on {}", one.name, host.name),
                (Vec::from_iter(ready), is_wanted.into()),
            );
        }
    }
    all.retain(|name, _| !is_agent(name));
    all
}

/// Returns each workload with fewer ready replicas than `before`, with that number and the wanted one.
pub(super) fn shortages<'r>(
    before: &Replicas,
    now: &'r Replicas,
) -> Vec<(&'r String, usize, usize)> {
    let shortage = |(name, (ready, desired)): (&'r String, &(Vec<String>, usize))| {
        let wanted = before.get(name)?.0.len().min(*desired);
        (ready.len() < wanted).then_some((name, ready.len(), wanted))
    };
    now.iter().filter_map(shortage).collect()
}

fn services(swarm: &Swarm, now: Duration) -> Replicas {
    let mut all = Replicas::new();
    for (id, tasks) in swarm.tasks_by_service() {
        let Some(service) = swarm
            .services
            .get(id)
            .filter(|one| !one.spec.is_job && !is_agent(&one.spec.name))
        else {
            continue;
        };
        let ended = |state| {
            tasks
                .iter()
                .filter(move |task| task.state == state && !task.ended_with_engine)
                .map(|task| slot(task))
        };
        let is_stable = |task: &Task| {
            now >= task.since + STABLE
                || ended(TaskState::Failed)
                    .filter(|one| *one == slot(task))
                    .count()
                    < CRASHES
        };
        let ready = tasks.iter().filter(|task| {
            swarm.is_running(task, now) && task.unreported.is_none() && is_stable(task)
        });
        let finished = &BTreeSet::from_iter(ended(TaskState::Complete))
            - &ready.clone().map(|task| slot(task)).collect();
        let hosts = ready.filter_map(|task| {
            Some(
                swarm
                    .nodes
                    .get(task.node.as_ref()?)?
                    .host_name
                    .to_lowercase(),
            )
        });
        all.insert(
            service.spec.name.clone(),
            (
                hosts.collect(),
                swarm
                    .replicas(service, now)
                    .1
                    .saturating_sub(finished.len()),
            ),
        );
    }
    all
}

/// The slot of a global service is its node.
fn slot(task: &Task) -> (Option<u64>, Option<&String>) {
    (
        task.slot,
        task.node.as_ref().filter(|_| task.slot.is_none()),
    )
}

/// Returns whether the waits for MKE and MSR cover a workload.
fn is_agent(name: &str) -> bool {
    let prefixes = [
        "ucp-",
        "dtr-",
        "k8s_",
        "kube-system/calico-node",
        "kube-system/ucp-",
        "node-feature-discovery/ucp-",
    ];
    prefixes.iter().any(|prefix| name.starts_with(prefix)) && !name.starts_with("ucp-interlock")
}
