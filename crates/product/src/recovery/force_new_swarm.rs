//! Makes one survivor the only manager of its swarm, and removes the nodes of the other managers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Effect, Failure, HostId, LossKind, Phase, Plan, Polled, Resource, Scope,
    Step,
};
use rig::Command;
use serde::Serialize;

use crate::check_id::CheckId;
use crate::discovery::poll_facts;
use crate::facts::{Availability, Facts, SwarmState};
use crate::recovery::addresses::{Addresses, NODE_STATE};
use crate::recovery::validate_recovery::select;
use crate::run::failure::explain_or;
use crate::run::marker::Marker;
use crate::run::situation::OldManagers;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::majority::Leaderless;
use crate::swarm::majority::has_mke;
use crate::swarm::markers::mark;
use crate::swarm::{nodes, pool_flags};

/// Timeout for the command, and then for the manager to lead. A small swarm has needed up to 16 s.
const FORCE_TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) struct ForceNewSwarm;

#[derive(Debug, Serialize)]
pub(crate) struct Force {
    /// The address and port at which the swarm knows the manager. `None` if an interrupted run has
    /// already forced the swarm.
    advertise: Option<String>,
    /// The flags for the address pool, if an interrupted run may have forced the swarm without them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pool: Vec<String>,
    /// The names of the managers to remove, by node id.
    removed: BTreeMap<String, String>,
}

impl fmt::Display for Force {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.advertise.is_some() {
            f.write_str("make this host the only manager (`--force-new-cluster`), and ")?;
        }
        if !self.pool.is_empty() {
            f.write_str("set the address pool again (`--force-new-cluster`), and ")?;
        }
        let names: BTreeSet<&str> = self.removed.values().map(String::as_str).collect();
        write!(f, "remove {}", Vec::from_iter(names).join(", "))
    }
}

#[async_trait]
impl Phase<ClusterDomain> for ForceNewSwarm {
    type Change = Force;

    fn id(&self) -> &'static str {
        "force-new-swarm"
    }

    fn title(&self) -> &'static str {
        "Recover the swarm"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Force> {
        let step = match Leaderless::of(hosts) {
            Some(swarm) => force(hosts, &swarm),
            None => finish(hosts),
        };
        let with_losses = step.map(|step| {
            let removed = step.change.removed.clone();
            removed.into_iter().fold(step, |step, (id, name)| {
                let loss = format!("the manager node `{name}`");
                step.losing_all(LossKind::Manager, loss, [Resource::Node(id)])
            })
        });
        Plan::steps_or_skip(Vec::from_iter(with_losses), "the swarm has a leader")
    }

    fn predict(&self, step: &Step<&Force>, hosts: &mut Hosts) {
        let host = &mut hosts[step.host];
        host.notes.mke_disturbed = true;
        host.notes.removed_managers = step.change.removed.keys().cloned().collect();
        let (facts, removed) = (&mut host.facts, &step.change.removed);
        facts.nodes.retain(|id, _| !removed.contains_key(id));
        facts.swarm.state = SwarmState::Active;
        facts.swarm.is_leader = true;
        facts.swarm.error = None;
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Force>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let id = step.host;
        // After a lost connection, the earlier attempt may have succeeded.
        let is_due = !hosts[id].facts.swarm.is_leader;
        if let Some(advertise) = step.change.advertise.as_ref().filter(|_| is_due) {
            let addresses = Addresses::read(cx, id, &hosts[id].facts, NODE_STATE).await?;
            let facts = force_on(cx, id, addresses, advertise, &[]).await?;
            hosts[id].facts.update(facts);
        } else if !step.change.pool.is_empty() {
            let addresses = Addresses::read(cx, id, &hosts[id].facts, NODE_STATE).await?;
            let advertise = cx.run.swarm_address(id, &hosts[id].facts);
            let facts = force_on(cx, id, addresses, &advertise, &step.change.pool).await?;
            hosts[id].facts.update(facts);
        }
        if has_mke(hosts) {
            mark(cx, id, &hosts[id].facts, &[Marker::Recovering.with("true")]).await?;
        }
        warn_if_inactive(cx, id, &hosts[id].facts);
        let old = OldManagers::of(hosts.iter());
        record_and_remove(cx, id, &hosts[id].facts, &old.ids()).await
    }
}

/// The plan cannot say this, because a swarm without a leader does not list its nodes.
fn warn_if_inactive(cx: &Context<ClusterDomain>, id: HostId, facts: &Facts) {
    let Some(node) = facts.node_id().and_then(|own| facts.nodes.get(own)) else {
        return;
    };
    if node.availability != Availability::Active {
        let message = format!(
            "the node's availability is `{}`, so it does not take over the tasks of the lost managers",
            node.availability
        );
        let hint = format!(
            "if no other node can run them, run `{}` on this host",
            nodes::activation(&node.hostname)
        );
        cx.warn_of(
            CheckId::NodeInactive.as_str(),
            Some(id),
            message,
            Some(&hint),
        );
    }
}

fn force(hosts: &Hosts, swarm: &Leaderless<'_>) -> Option<Step<Force>> {
    // `validate-recovery` has reported the error.
    let survivor = select(hosts, swarm).ok()?.survivor;
    let own = swarm.node_of(survivor)?;
    let others = swarm.managers.keys().filter(|node| *node != own);
    let (address, port) = swarm.endpoint(own)?;
    let change = Force {
        advertise: Some(match address.contains(':') {
            true => format!("[{address}]:{port}"),
            false => format!("{address}:{port}"),
        }),
        pool: Vec::new(),
        removed: others
            .map(|node| (node.clone(), swarm.name(node).to_owned()))
            .collect(),
    };
    let (count, all) = (swarm.survivors.len(), swarm.managers.len());
    let why = format!("{count} of {all} managers survived, and this one has the newest state");
    let loss = "any change to the swarm that reached only the lost managers";
    let step = Step::new(survivor, change, why, Disruption::Destroy).doing([Effect::ForcesSwarm]);
    Some(step.for_cluster().losing(LossKind::Majority, loss))
}

/// Plans the removals that an interrupted run has left.
fn finish(hosts: &Hosts) -> Option<Step<Force>> {
    let expelled = hosts.cluster.old_managers().listed.iter();
    let removed: BTreeMap<String, String> = expelled
        .map(|id| (id.clone(), hosts.cluster.nodes[id].hostname.clone()))
        .collect();
    // None of these nodes has a vote, so the safety check is the same for each.
    let first = removed.keys().next()?.clone();
    let leader = hosts.cluster.leader?;
    let change = Force {
        advertise: None,
        pool: pool_to_repeat(hosts.facts_of(leader)?),
        removed,
    };
    let why = "a new swarm was forced, but it still lists the old managers";
    let step = Step::new(leader, change, why, Disruption::Destroy);
    Some(step.for_node(first, "old managers"))
}

/// Returns the flags for a custom pool. The facts do not show whether a forced swarm still uses it.
fn pool_to_repeat(leader: &Facts) -> Vec<String> {
    let voters = leader
        .nodes
        .values()
        .filter(|node| node.is_manager() && !node.is_expelled());
    // Forcing would expel a manager that has joined since, and fails with autolock.
    if voters.count() > 1 || leader.swarm.has_autolock {
        return Vec::new();
    }
    pool_flags::flags(&pool_flags::details(&leader.swarm))
}

/// Forces a new raft group on a manager, and returns its facts once it leads. The swarm keeps its id,
/// its join tokens, its objects and its address pool. The node keeps `addresses`, with `advertise` as the default.
pub(crate) async fn force_on(
    cx: &Context<ClusterDomain>,
    id: HostId,
    addresses: Addresses,
    advertise: &str,
    known_pool: &[String],
) -> Result<Facts, Failure> {
    let flags = addresses.into_flags(advertise);
    let facts = force_with(cx, id, &[&flags, known_pool].concat()).await?;
    // Without a leader, a manager does not report its pool.
    let pool = pool_flags::flags(&pool_flags::details(&facts.swarm));
    if pool.is_empty() || pool == known_pool {
        return Ok(facts);
    }
    force_with(cx, id, &[flags, pool].concat()).await
}

async fn force_with(
    cx: &Context<ClusterDomain>,
    id: HostId,
    flags: &[String],
) -> Result<Facts, Failure> {
    cx.progress(id, "waiting for the engine to force a new swarm");
    let command = Command::change("docker")
        .args(["swarm", "init", "--force-new-cluster"])
        .args(flags)
        .timeout(FORCE_TIMEOUT)
        .sensitive_output()
        .docker();
    cx.run.manager(id)?.run(command).await.map_err(|error| {
        let hint = "see the log of the engine on this host, then run again";
        explain_or("cannot force a new swarm", &error, hint)
    })?;
    let what = "the manager to lead";
    poll_facts(cx, id, what, FORCE_TIMEOUT, |facts| async move {
        Ok(match facts.swarm.is_leader {
            true => Polled::Done(facts),
            false => Polled::NotYet(facts.swarm.error.unwrap_or_default()),
        })
    })
    .await
}

/// Records the removed managers on the leader's node, so that they are recognised if they return.
/// Then removes their nodes: as long as a node exists, its engine may rejoin as a manager.
pub(crate) async fn record_and_remove(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    removed: &[&str],
) -> Result<(), Failure> {
    if removed.is_empty() {
        return Ok(());
    }
    mark(
        cx,
        id,
        facts,
        &[Marker::RemovedManagers.with(&removed.join(","))],
    )
    .await?;
    for node in removed.iter().filter(|id| facts.nodes.contains_key(**id)) {
        nodes::remove(cx, id, node).await?;
    }
    Ok(())
}
