//! Makes one survivor the only manager of its swarm, and removes the nodes of the other managers.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Effect, Failure, HostId, Known, LossKind, Phase, Plan, Resource, Scope,
    Step,
};
use serde::Serialize;
use tokio::time::timeout;

use crate::check_id::CheckId;
use crate::data::holds::{self, Moment};
use crate::data::upkeep;
use crate::discovery::gather;
use crate::facts::{Availability, Facts, SwarmState};
use crate::recovery::addresses::{Addresses, NODE_STATE};
use crate::recovery::forced_engine::{self, Forcing};
use crate::recovery::validate_recovery::select;
use crate::run::marker::Marker;
use crate::run::situation::OldManagers;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::majority::Leaderless;
use crate::swarm::majority::has_mke;
use crate::swarm::markers::mark;
use crate::swarm::{nodes, pool_flags};
use crate::workloads::read::containers::{self, Container};

const LIST_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct ForceNewSwarm;

#[derive(Debug, Serialize)]
pub(crate) struct Force {
    /// The address and port at which the swarm knows the manager. `None` if an interrupted run has
    /// already forced the swarm.
    advertise: Option<String>,
    /// The flags for the address pool, if an interrupted run may have forced the swarm without them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pool: Vec<String>,
    /// Whether the engine restarts after the last force.
    restarts: bool,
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
        if self.restarts {
            f.write_str("restart its engine, and ")?;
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
        facts.swarm.is_leader |= step.change.restarts;
        facts.swarm.error = None;
        if step.change.restarts {
            facts.engine.started = Some(Known::AfterApply);
        }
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
        let Force {
            advertise,
            restarts,
            ..
        } = step.change;
        let facts = hosts[id].facts.clone();
        let address = advertise.clone();
        let address = address.unwrap_or_else(|| cx.run.swarm_address(id, &facts));
        let forcing = Forcing {
            flags: Addresses::read(cx, id, &facts, NODE_STATE)
                .await?
                .into_flags(&address),
            drains: false,
        };
        // An engine without a leader may not answer. Its tasks then only lack their grace periods.
        let earlier = timeout(LIST_TIMEOUT, containers::list(cx, id)).await;
        let mut earlier = earlier.ok().and_then(Result::ok).unwrap_or_default();
        earlier.retain(Container::runs);

        // After a lost connection, the earlier attempt may have succeeded.
        let is_new = advertise.is_some() && !facts.swarm.is_leader;
        let leading = if is_new {
            forcing.run(cx, id, &[]).await?
        } else {
            facts
        };
        let now = forced_engine::with_facts(hosts, id, leading);
        let moment = match (is_new, restarts) {
            (true, _) => Moment::JustForced,
            (false, true) => Moment::BeforeRestart,
            (false, false) => Moment::Later,
        };
        let strays = Box::pin(holds::keep_at_home(cx, &now, id, moment)).await?;
        upkeep::record(cx, &now, id).await;
        let mut markers = vec![Marker::Forced.with("true")];
        markers.extend(strays.as_deref().map(|text| Marker::Strayed.with(text)));
        mark(cx, id, &now[id].facts, &markers).await?;
        if *restarts {
            // Without a leader, a manager does not report its pool.
            let pool = pool_to_repeat(&now[id].facts);
            if !pool.is_empty() {
                forcing.run(cx, id, &pool).await?;
            }
            Box::pin(forced_engine::restart(cx, id, hosts, earlier)).await?;
        }
        forced_engine::confirm(cx, id, &now[id].facts).await?;
        hosts[id].facts.update(gather(&cx.run, id).await?);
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
        restarts: true,
        removed: others
            .map(|node| (node.clone(), swarm.name(node).to_owned()))
            .collect(),
    };
    let (count, all) = (swarm.survivors.len(), swarm.managers.len());
    let why = format!("{count} of {all} managers survived, and this one has the newest state");
    let loss = "any change to the swarm that reached only the lost managers";
    let step = Step::new(survivor, change, why, Disruption::Destroy)
        .doing([Effect::ForcesSwarm, Effect::RestartsForced]);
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
    let facts = hosts.facts_of(leader)?;
    let pool = pool_to_repeat(facts);
    let change = Force {
        advertise: None,
        restarts: !pool.is_empty() || is_alone(facts) && forced_engine::may_lack_network(facts),
        pool,
        removed,
    };
    let why = "a new swarm was forced, but it still lists the old managers";
    let effect = change.restarts.then_some(Effect::RestartsForced);
    let step = Step::new(leader, change, why, Disruption::Destroy).doing(effect);
    Some(step.for_node(first, "old managers"))
}

/// Returns the flags for a custom pool. The facts do not show whether a forced swarm still uses it.
fn pool_to_repeat(leader: &Facts) -> Vec<String> {
    if !is_alone(leader) {
        return Vec::new();
    }
    pool_flags::flags(&pool_flags::details(&leader.swarm))
}

/// Returns whether a leader can be forced again, and restarted. That would expel a manager that has
/// joined since, and fails with autolock.
fn is_alone(leader: &Facts) -> bool {
    let voters = leader
        .nodes
        .values()
        .filter(|node| node.is_manager() && !node.is_expelled());
    voters.count() <= 1 && !leader.swarm.has_autolock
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
