//! Makes former managers discard their state, and joins them to the recovered swarm as new nodes.
//! `apply` discards the state of pruned hosts in the same way.

use std::fmt;

use async_trait::async_trait;
use config::Role;
use config::Stack;
use phase::{Context, Disruption, Failure, LossKind, Phase, Plan, Resource, Scope, Step};
use serde::Serialize;

use crate::data::holds;
use crate::facts::MkeOnHost;
use crate::mke::parts;
use crate::recovery::forced_engine;
use crate::recovery::wait_for_mke::has_healthy_mke;
use crate::run::marker::Marker;
use crate::run::standing::Standing;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::join_swarm::{Join, JoinSwarm};
use crate::swarm::markers::mark;
use crate::swarm::{health, leave};
use crate::tool::MKE;
use crate::tool::names::{MKE_SERVER_CERTIFICATES, MKE_VOLUMES};

pub(crate) enum LeaveOldSwarm {
    FormerManagers,
    PrunedHosts,
}

#[derive(Debug, Serialize)]
// Saved plans have `null` for this change.
#[serde(untagged)]
pub(crate) enum Discard {
    Swarm,
    SwarmAndMke,
}

impl fmt::Display for Discard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("discard the old swarm state")
    }
}

/// Returns the volumes that a former manager discards. Its old etcd could split the recovered one.
/// The server certificate stays, because the user may have supplied it.
fn stale_volumes() -> impl Iterator<Item = &'static str> {
    let all = MKE_VOLUMES.into_iter();
    all.filter(|name| *name != MKE_SERVER_CERTIFICATES)
}

#[async_trait]
impl Phase<ClusterDomain> for LeaveOldSwarm {
    type Change = Discard;

    fn id(&self) -> &'static str {
        "leave-old-swarm"
    }

    fn title(&self) -> &'static str {
        match self {
            Self::FormerManagers => "Reset former managers",
            Self::PrunedHosts => "Reset pruned hosts",
        }
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        let is_due = matches!(self, Self::FormerManagers)
            || cluster.with_standing(Standing::Pruned).next().is_some();
        Scope::Together(run.ids().filter(|_| is_due).collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Discard> {
        let (due, why) = match self {
            Self::FormerManagers => (
                Standing::Former,
                "its node was removed from the recovered swarm",
            ),
            Self::PrunedHosts => (Standing::Pruned, "its node was pruned from this swarm"),
        };
        let steps = hosts.cluster.with_standing(due).map(|id| {
            let name = hosts.run.name(id);
            let (change, rest) = if hosts.run.has(Stack::Mke) {
                (
                    Discard::SwarmAndMke,
                    "its running tasks, and its copy of MKE's data",
                )
            } else {
                (Discard::Swarm, "and its running tasks")
            };
            let loss = format!("the old swarm state of `{name}`, {rest}");
            let volumes = Vec::from_iter(stale_volumes().map(Resource::Prefixed));
            let step = Step::new(id, change, why, Disruption::Destroy);
            step.losing_all(LossKind::Membership, loss, volumes)
        });
        Plan::steps_or_skip(steps.collect(), "no host has the state of a removed node")
    }

    fn predict(&self, step: &Step<&Discard>, hosts: &mut Hosts) {
        let former_node = hosts[step.host].facts.node_id().map(str::to_owned);
        let facts = &mut hosts[step.host].facts;
        facts.forget_swarm();
        facts.mke = MkeOnHost::default();
        facts.installers.remove(MKE.container);
        hosts[step.host].notes.has_left_old_swarm = true;
        hosts[step.host].notes.former_node = former_node;
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Discard>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let facts = &hosts[step.host].facts;
        let platform = facts.platform()?;
        // Leave first: the agent of the old swarm would recreate the containers.
        leave(cx, step.host, &*platform).await?;
        if matches!(step.change, Discard::Swarm) {
            return Ok(());
        }
        let volumes = Vec::from_iter(stale_volumes());
        parts::stop(cx, step.host, facts).await?;
        let command = facts.platform()?.remove_mke_parts(&[], &volumes);
        parts::remove_volumes(cx, step.host, command).await
    }
}

/// Like `join-managers`, but only for former managers. New hosts first need the phases of `apply`.
pub(crate) struct RejoinManagers;

const JOIN: JoinSwarm = JoinSwarm(Role::Manager);

#[async_trait]
impl Phase<ClusterDomain> for RejoinManagers {
    type Change = Join;

    fn id(&self) -> &'static str {
        "rejoin-managers"
    }

    fn title(&self) -> &'static str {
        "Rejoin former managers"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        JOIN.scope(run, cluster)
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Join> {
        let mut steps = match JOIN.plan(hosts) {
            Plan::Steps(steps) => steps,
            Plan::Skip(_) => Vec::new(),
        };
        steps.retain(|step| hosts[step.host].notes.has_left_old_swarm);
        Plan::steps_or_skip(steps, "there is no former manager")
    }

    fn predict(&self, step: &Step<&Join>, hosts: &mut Hosts) {
        JOIN.predict(step, hosts);
    }

    fn changes(&self) -> Option<Aspect> {
        JOIN.changes()
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Join>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let expects_mke = has_healthy_mke(hosts);
        JOIN.run(cx, step, hosts).await?;
        if let Some((leader, old)) = hosts
            .cluster
            .leader
            .zip(hosts[step.host].notes.former_node.as_deref())
        {
            let now = forced_engine::refreshed(cx, hosts, step.host).await?;
            let now = forced_engine::refreshed(cx, &now, leader).await?;
            if Box::pin(holds::follow(cx, &now, step.host, old)).await? {
                mark(
                    cx,
                    leader,
                    &now[leader].facts,
                    &[Marker::Forced.with("true")],
                )
                .await?;
            }
        }
        // The controller of the old swarm answers until MKE's agent replaces it.
        match expects_mke {
            true => health::gate_with_delay(cx, step.host, hosts).await,
            false => Ok(()),
        }
    }
}
