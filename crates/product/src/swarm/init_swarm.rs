//! Creates the swarm on the first manager, if no swarm exists.

use std::fmt;

use async_trait::async_trait;
use phase::{
    Cleanup, Context, Disruption, Domain as _, Failure, Known, Phase, Plan, Scope, Step, StepKind,
};
use serde::Serialize;

use crate::catalogue::Catalogue;
use crate::facts::SwarmState;
use crate::images::sharing::Sharing;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm;
use crate::swarm::address_pool::{Policy, Pool};

pub struct InitSwarm;

#[derive(Debug, Serialize)]
pub struct InitSwarmOnLeader {
    /// The advertised address, including the port.
    pub advertise: String,
    /// `mcr.swarmInstallFlags`, as shell words.
    pub flags: Vec<String>,
    /// The address pool to use if the default pool overlaps with other networks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pool: Option<Pool>,
    /// User commands to run afterwards, without the leading `docker`.
    pub then: Vec<String>,
}

impl fmt::Display for InitSwarmOnLeader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "create a swarm on {}", self.advertise)?;
        match &self.pool {
            Some(Pool { network, avoided }) => {
                write!(f, " with the address pool {network}, beside {avoided}")
            }
            None => Ok(()),
        }
    }
}

#[async_trait]
impl Phase<ClusterDomain> for InitSwarm {
    type Change = InitSwarmOnLeader;

    fn id(&self) -> &'static str {
        "init-swarm"
    }

    fn title(&self) -> &'static str {
        "Initialize the swarm"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        // The choice of the pool needs the networks of all hosts.
        if !cluster.has_swarm() && Policy::of(run) == Policy::AvoidHosts {
            return Scope::Together(run.ids().collect());
        }
        Scope::Together(cluster.leader.into_iter().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<InitSwarmOnLeader> {
        if hosts.cluster.has_swarm() {
            return Plan::skip("the swarm already exists");
        }
        let reason = "no manager can report whether a swarm exists";
        Plan::for_each(hosts, reason, |leader, host| {
            if Some(leader) != hosts.cluster.leader {
                return None;
            }
            // The engine is down, so its swarm state is unknown until it has been started.
            if host.facts.swarm.state == SwarmState::Unknown {
                return None;
            }
            let mcr = &hosts.run.config.mcr;
            let change = InitSwarmOnLeader {
                advertise: hosts.run.swarm_address(leader, &host.facts),
                flags: mcr.swarm_install_flags.shell_words(),
                pool: swarm::address_pool::chosen(hosts),
                then: mcr.swarm_update_commands.clone(),
            };
            let why = "no manager is in a swarm";
            let step = Step::new(leader, change, why, Disruption::Live).of_kind(StepKind::Add);
            let step = step.doing(
                Catalogue::of(hosts)
                    .is_swarm_replaced()
                    .then_some(phase::Effect::InstallsEmpty),
            );
            Some(step.on_failure(Cleanup::Remove("dissolve the new swarm")))
        })
    }

    fn predict(&self, step: &Step<&InitSwarmOnLeader>, hosts: &mut Hosts) {
        let host = &mut hosts[step.host];
        host.notes.mke_disturbed = true;
        host.facts.swarm.state = SwarmState::Active;
        host.facts.swarm.is_manager = true;
        host.facts.swarm.node_id = Some(Known::AfterApply);
        host.facts.swarm.cluster_id = Some(Known::AfterApply);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Membership)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&InitSwarmOnLeader>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let manager = cx.run.manager(step.host)?;
        let change = step.change;
        // The swarm already exists if an earlier attempt lost its connection after creating it.
        if !hosts[step.host].facts.swarm.is_member() {
            let pool = change.pool.iter();
            let pool = pool.map(|pool| format!("--default-addr-pool={}", pool.network));
            let flags: Vec<String> = change.flags.iter().cloned().chain(pool).collect();
            cx.run.cache::<Sharing>().leave(step.host).await;
            swarm::init(&manager, &change.advertise, &flags).await?;
        }
        for text in &change.then {
            swarm::run_user_command(&manager, text).await?;
        }
        Ok(())
    }

    /// Dissolves the new swarm if a user command failed. Otherwise, the next run would find the
    /// swarm and skip the remaining commands.
    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&InitSwarmOnLeader>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        let facts = &mut hosts[step.host].facts;
        let platform = facts.platform()?;
        ClusterDomain::observe(cx, step.host, Aspect::Everything, facts).await?;
        // Keep a swarm that has other nodes: the host may have joined it after the plan was made.
        if facts.nodes.len() != 1 {
            return Ok(false);
        }
        swarm::leave(cx, step.host, &*platform).await?;
        facts.forget_swarm();
        Ok(true)
    }
}
