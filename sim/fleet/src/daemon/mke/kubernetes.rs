//! The Kubernetes of each cluster. `fake-mke` implements it, and the swarm supplies its nodes.

use std::collections::BTreeSet;
use std::time::Duration;

use fake_mke::engine::EngineError;
use fake_mke::http::Answer;
use fake_mke::kubernetes::Call;
use fake_mke::state::{ClusterState, STATE};

use super::members::{members, members_changed};
use crate::daemon::swarm::raft::managed;
use crate::daemon::swarm::recovery::has_lost_store;
use crate::engine::mke::Cluster;
use crate::engine::swarm::history::SwarmEvent;
use crate::ids::HostId;
use crate::world::World;
pub use fake_mke::kubernetes::{
    Breakage, Budget, Crashes, Kind, Kubernetes, Limit, Place, Workload,
};

/// Runs `work` on the Kubernetes of the cluster that `host` manages. Its state is created on first use.
///
/// # Errors
///
/// Fails if the host is not an MKE manager, if MKE has no Kubernetes, or if the managers have no quorum.
pub(crate) fn with<T>(
    world: &mut World,
    host: HostId,
    now: Duration,
    work: impl FnOnce(&mut Kubernetes) -> T,
) -> Result<T, EngineError> {
    let swarm = managed(world, host)?;
    begin(world, swarm)?;
    members_changed(world, swarm, now);
    let cluster = world.engines.clusters.all.get_mut(&swarm);
    let cluster = cluster.ok_or_else(|| EngineError::new(404, "there is no Kubernetes"))?;
    let cordoned = |kubernetes: &Kubernetes| -> BTreeSet<String> {
        kubernetes.cordoned().map(str::to_owned).collect()
    };
    let before = cordoned(&cluster.kubernetes);
    let result = work(&mut cluster.kubernetes);
    let after = cordoned(&cluster.kubernetes);
    let swarm = world.swarm_mut(swarm);
    for name in before.symmetric_difference(&after) {
        let nodes = swarm.nodes.values();
        let named = nodes.filter(|node| node.host_name.eq_ignore_ascii_case(name));
        // A host that has joined again has several nodes.
        if let Some(node) = named.max_by_key(|node| node.joined).cloned() {
            swarm.note(now, &node.id, SwarmEvent::Cordoned(after.contains(name)));
        }
    }
    Ok(result)
}

/// Returns the workloads and disruption budgets in the Kubernetes of a swarm, as `KIND NAMESPACE/NAME`.
pub fn objects(world: &World, swarm: usize) -> Vec<String> {
    let cluster = world.engines.clusters.all.get(&swarm);
    cluster.map_or_else(Vec::new, |cluster| cluster.kubernetes.objects())
}

/// Returns the current state of the Kubernetes of a swarm, if it has been used.
pub fn of_swarm(world: &mut World, swarm: usize, now: Duration) -> Option<&Kubernetes> {
    members_changed(world, swarm, now);
    Some(&world.engines.clusters.all.get(&swarm)?.kubernetes)
}

/// Makes sure that the installation of MKE on a swarm has its own Kubernetes.
fn begin(world: &mut World, swarm: usize) -> Result<(), EngineError> {
    let mut configs = world.swarm(swarm).configs.values();
    let state = configs.find(|config| config.name == STATE);
    let state =
        state.ok_or_else(|| EngineError::new(404, "MKE is not installed on this cluster"))?;
    let clusters = &world.engines.clusters.all;
    if clusters
        .get(&swarm)
        .is_some_and(|cluster| cluster.state == state.id)
    {
        return Ok(());
    }
    let read: ClusterState = serde_json::from_slice(&state.data).map_err(|error| {
        EngineError::new(500, format!("the state of the cluster is broken: {error}"))
    })?;
    if read.is_swarm_only {
        return Err(EngineError::new(
            404,
            "MKE was installed without Kubernetes",
        ));
    }
    // The state is created lazily, so backdate it to the installation.
    let (state, since) = (state.id.clone(), world.engines.epoch + state.created);
    let mut kubernetes = Kubernetes::new(since);
    let cloud_config = read.cloud_config();
    let members = members(world, swarm, &kubernetes, cloud_config);
    kubernetes.observe(since, &members);
    for (workload, budget) in &world.engines.clusters.placed {
        run(&mut kubernetes, workload, budget.as_ref());
    }
    let cluster = Cluster {
        state,
        kubernetes,
        cloud_config,
    };
    world.engines.clusters.all.insert(swarm, cluster);
    Ok(())
}

pub(crate) fn run(kubernetes: &mut Kubernetes, workload: &Workload, budget: Option<&Budget>) {
    kubernetes.run(workload.clone());
    if let Some(budget) = budget {
        kubernetes.protect(budget.clone());
    }
}

/// Answers a request to Kubernetes on a manager.
pub(crate) fn answer(
    world: &mut World,
    host: HostId,
    call: &Call,
    now: Duration,
) -> Result<Answer, EngineError> {
    // Kubernetes keeps its objects in the store of MKE.
    if has_lost_store(world, host) {
        return Err(EngineError::new(500, "etcdserver: no leader"));
    }
    let (answer, outages) = with(world, host, now, |kubernetes| {
        let path = Vec::from_iter(call.request.path.split('/'));
        let at_risk = |kubernetes: &Kubernetes| match path[..] {
            [.., namespace, "pods", name, "eviction"] => kubernetes.served_only_by(namespace, name),
            _ => None,
        };
        let before = at_risk(kubernetes);
        let answer = kubernetes.answer(call);
        (answer, before.filter(|_| at_risk(kubernetes).is_none()))
    })?;
    let swarm = managed(world, host)?;
    world.swarm_mut(swarm).outages.extend(outages);
    if answer.status == 501 {
        let what = format!("{} {}", call.request.method, call.request.path);
        world.note_not_simulated(host, "the API of Kubernetes", &what);
    }
    Ok(answer)
}
