//! Joins hosts to the swarm. Managers join one at a time, each followed by a health gate. Workers
//! join in parallel.

use std::fmt;

use async_trait::async_trait;
use config::Role;
use phase::{
    ConcurrencyClass, Context, Disruption, Effect, Failure, Known, Phase, Plan, Rollout, Scope,
    Step, StepKind,
};
use serde::Serialize;

use crate::facts::{Facts, SwarmState};
use crate::images::sharing::Sharing;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::{JoinRequest, health, join, join_tokens, leave};

pub struct JoinSwarm(pub Role);

#[derive(Debug, Serialize)]
pub struct Join {
    /// The advertised address, including the port.
    pub advertise: String,
    #[serde(skip)]
    pub as_manager: bool,
    /// Whether a pending join must be aborted first.
    #[serde(skip)]
    pub gives_up: bool,
}

impl fmt::Display for Join {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.as_manager {
            return write!(f, "join the swarm as a manager, at {}", self.advertise);
        }
        // Workers do not listen on the port, so omit it.
        let address = self.advertise.rsplit_once(':');
        let address = address.map_or(self.advertise.as_str(), |(address, _port)| address);
        write!(f, "join the swarm as a worker, with the address {address}")
    }
}

/// Returns whether a join from an earlier run is still pending. A node that is reconnecting to its
/// swarm is also pending, but has an id.
fn is_stuck(facts: &Facts) -> bool {
    facts.swarm.state == SwarmState::Pending && facts.swarm.node_id.is_none()
}

#[async_trait]
impl Phase<ClusterDomain> for JoinSwarm {
    type Change = Join;

    fn id(&self) -> &'static str {
        match self.0 {
            Role::Manager => "join-managers",
            Role::Worker | Role::Msr => "join-workers",
        }
    }

    fn title(&self) -> &'static str {
        match self.0 {
            Role::Manager => "Join managers",
            Role::Worker | Role::Msr => "Join workers",
        }
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        match self.0 {
            Role::Manager => Scope::Together(run.managers()),
            Role::Worker | Role::Msr => Scope::EachHost(Rollout {
                hosts: Some(run.workers()),
                class: ConcurrencyClass::Swarm,
                ..Rollout::default()
            }),
        }
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Join> {
        let as_manager = match self.0 {
            Role::Manager => true,
            Role::Worker | Role::Msr => false,
        };
        Plan::for_each(hosts, "every host is in the swarm", |id, host| {
            let is_stuck = is_stuck(&host.facts);
            let change = Join {
                advertise: hosts.run.swarm_address(id, &host.facts),
                as_manager,
                gives_up: is_stuck,
            };
            let why = match is_stuck {
                true => "an earlier attempt to join has not ended",
                false => "the host is not in the swarm",
            };
            // If the engine is down, its swarm state is unknown until it has been started.
            let is_known = host.facts.swarm.state != SwarmState::Unknown;
            let joins = is_stuck || (is_known && !host.facts.swarm.is_member());
            joins.then(|| {
                Step::new(id, change, why, Disruption::Live)
                    .doing([Effect::Joins])
                    .of_kind(StepKind::Add)
            })
        })
    }

    fn predict(&self, step: &Step<&Join>, hosts: &mut Hosts) {
        let swarm_id = hosts.cluster.swarm_id.clone();
        let host = &mut hosts[step.host];
        host.facts.swarm.state = SwarmState::Active;
        host.facts.swarm.node_id = Some(Known::AfterApply);
        host.notes.has_joined = true;
        if step.change.as_manager {
            host.notes.mke_disturbed = true;
            host.facts.swarm.is_manager = true;
            host.facts.swarm.cluster_id = swarm_id;
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Membership)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Join>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let cluster = &hosts.cluster;
        let no_swarm = || Failure::new("there is no swarm to join");
        let tokens = join_tokens(cx, cluster.leader.ok_or_else(no_swarm)?).await?;
        let leader = cluster.join_address.as_deref().unwrap_or_default();
        let Join {
            advertise,
            as_manager,
            gives_up,
        } = step.change;
        let platform = hosts[step.host].facts.platform()?;
        // Check again: after a lost connection, an earlier attempt of this step may have succeeded.
        if *gives_up && is_stuck(&hosts[step.host].facts) {
            leave(cx, step.host, &*platform).await?;
        }
        let token = match as_manager {
            true => &tokens.manager,
            false => &tokens.worker,
        };
        let request = JoinRequest {
            token,
            advertise,
            leader,
        };
        cx.run.cache::<Sharing>().leave(step.host).await;
        join(cx, step.host, &*platform, request).await?;
        match as_manager {
            true => health::gate_after_join(cx, step.host, hosts).await,
            false => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_the_port_only_for_managers() {
        for (advertise, as_manager, text) in [
            (
                "10.0.0.11:2377",
                true,
                "join the swarm as a manager, at 10.0.0.11:2377",
            ),
            (
                "10.0.0.21:2377",
                false,
                "join the swarm as a worker, with the address 10.0.0.21",
            ),
            (
                "[fd00::21]:2377",
                false,
                "join the swarm as a worker, with the address [fd00::21]",
            ),
        ] {
            let change = Join {
                advertise: advertise.to_owned(),
                as_manager,
                gives_up: false,
            };

            assert_eq!(change.to_string(), text);
        }
    }
}
