//! Removes every host from the swarm: workers first, then managers one at a time, the leader last.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use config::Role;
use phase::{
    ConcurrencyClass, Context, Disruption, Failure, HostId, LossKind, Phase, Plan, Resource,
    Rollout, Scope, Step,
};
use rig::{Command, Effect};
use serde::Serialize;

use crate::facts::{Facts, NodeState};
use crate::run::retry::run_with_retry;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::unlisted_nodes::unlisted_nodes;
use crate::swarm::{LABEL_MSR, leave};

pub struct LeaveSwarm(pub Role);

#[derive(Debug, Serialize)]
pub struct Leave;

impl fmt::Display for Leave {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("leave the swarm")
    }
}

/// Returns whether a host is in a swarm, even one that is locked, is not loaded or has an error.
fn is_in_swarm(facts: &Facts) -> bool {
    facts.engine_runs() && facts.has_swarm_state()
}

/// Describes the unlisted nodes that are lost when the swarm is dissolved, if there are any.
fn unlisted_loss(hosts: &Hosts) -> Option<String> {
    let unlisted = unlisted_nodes(hosts);
    let mut names: Vec<&str> = unlisted.iter().map(|node| node.hostname.as_str()).collect();
    names.sort_unstable();
    let nodes = match names.len() {
        0 => return None,
        1 => "1 node that is".to_owned(),
        count => format!("{count} nodes that are"),
    };
    let names = phase::fold::some(&names);
    let has_msr = unlisted
        .iter()
        .any(|node| node.labels.contains_key(LABEL_MSR));
    let msr = if has_msr {
        ". MSR runs there, and its images become unavailable"
    } else {
        ""
    };
    Some(format!(
        "the membership of {nodes} not in the configuration: {names}{msr}"
    ))
}

#[async_trait]
impl Phase<ClusterDomain> for LeaveSwarm {
    type Change = Leave;

    fn id(&self) -> &'static str {
        match self.0 {
            Role::Manager => "leave-swarm-as-managers",
            Role::Worker | Role::Msr => "leave-swarm",
        }
    }

    fn title(&self) -> &'static str {
        match self.0 {
            Role::Manager => "Remove managers from the swarm",
            Role::Worker | Role::Msr => "Remove workers from the swarm",
        }
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        match self.0 {
            // Include the workers, so that the managers wait until they have left.
            Role::Manager => Scope::Together(run.ids().collect()),
            Role::Worker | Role::Msr => Scope::EachHost(Rollout {
                hosts: Some(run.workers()),
                class: ConcurrencyClass::Swarm,
                ..Rollout::default()
            }),
        }
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Leave> {
        let leaves = |facts: &Facts| {
            // Swarm managers leave last, regardless of their configured role.
            is_in_swarm(facts) && (self.0 == Role::Manager || !facts.swarm.is_manager)
        };
        let unlisted = (self.0 == Role::Manager)
            .then(|| unlisted_loss(hosts))
            .flatten();
        let step = |id| {
            let step = Step::new(id, Leave, "the cluster is reset", Disruption::Destroy);
            let step = step.losing_all(
                LossKind::Cluster,
                "the swarm, with its services, configs and secrets",
                [Resource::Swarm],
            );
            unlisted
                .iter()
                .fold(step, |step, loss| step.losing(LossKind::Cluster, loss))
        };
        let mut steps: Vec<Step<Leave>> = hosts
            .facts()
            .filter(|(_, facts)| leaves(facts))
            .map(|(id, _)| step(id))
            .collect();
        steps.sort_by_key(|step| Some(step.host) == hosts.cluster.leader);
        Plan::steps_or_skip(steps, "no host is in a swarm")
    }

    fn predict(&self, step: &Step<&Leave>, hosts: &mut Hosts) {
        // Record the unlisted nodes now: they cannot be listed once the swarm is gone.
        let lost = unlisted_nodes(hosts).into_iter();
        let lost = lost.filter(|node| node.state != NodeState::Down);
        let lost = lost.map(|node| format!("`{}` ({})", node.hostname, node.address));
        hosts[step.host].notes.lost_nodes = lost.collect();
        hosts[step.host].facts.forget_swarm();
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Membership)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Leave>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let facts = &hosts[step.host].facts;
        if facts.swarm.has_unloaded_state {
            return remove_unloaded_state(cx, step.host, facts).await;
        }
        let platform = facts.platform()?;
        leave(cx, step.host, &*platform).await
    }
}

/// Removes the files that `docker swarm leave` removes. The engine refuses to leave a swarm that it
/// has not loaded, and the next engine on this host would load it again.
async fn remove_unloaded_state(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
) -> Result<(), Failure> {
    let command = Command::script(r#"rm -rf "${1:?}"/swarm/*"#, Effect::Change)
        .arg(facts.engine_data())
        .title("remove the state of the swarm")
        .timeout(Duration::from_secs(180))
        .elevated();
    let failed = "cannot remove the state of the swarm";
    run_with_retry(cx, id, failed, command).await.map(drop)
}
