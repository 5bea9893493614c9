//! Replaces engines that are older than those of the channel: on managers one at a time, the leader last,
//! each followed by a health gate; on workers a few at a time, each drained before; on hosts of MSR one at a time.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use config::Role;
use phase::{Context, Disruption, Failure, HostId, Known, Phase, Plan, Scope, Step};
use serde::Serialize;
use serde_json::{Value, json};

use crate::drain::{Reach, Visit};
use crate::engine::versions::outdated;
use crate::engine::{self, install_mcr};
use crate::facts::Facts;
use crate::msr;
use crate::run::{Aspect, Cluster, Hosts, MkeDomain, Shared};
use crate::swarm::health;
use crate::swarm::node_changes::LABEL_DRAINED;

/// Upgrades the engines of the hosts with one role.
pub struct UpgradeMcr(pub Role);

/// Replace an engine by a newer one.
#[derive(Debug, Serialize)]
pub struct ReplaceEngine {
    /// The version that the host has.
    from: String,
    /// The version that the channel has, if its server tells it.
    to: Option<String>,
    /// The channel that the new one comes from.
    channel: String,
}

impl fmt::Display for ReplaceEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, channel } = self;
        match to {
            Some(to) => write!(f, "upgrade MCR {from} → {to}"),
            None => write!(f, "upgrade MCR {from} to that of channel {channel}"),
        }
    }
}

fn steps(hosts: &Hosts, id: HostId, facts: &Facts) -> Vec<Step<Visit<ReplaceEngine>>> {
    let shared = &hosts.shared;
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    let is_marked = node.is_some_and(|node| node.labels.contains_key(LABEL_DRAINED));
    let back = |why| Step::new(id, Visit::Return, why, Disruption::Live);
    let Some(from) = outdated(shared, id, facts) else {
        let back = is_marked.then(|| back("an upgrade was cut off"));
        return back.into_iter().collect();
    };
    let why = "the channel has newer engines";
    let change = ReplaceEngine {
        from,
        to: facts.probed.newest_engine.clone(),
        channel: shared.config.mcr.channel.clone(),
    };
    // A manager that is drained would lose the containers of MKE.
    if !shared.is_manager(id) && facts.swarm.is_member() {
        return Visit::around(id, change, why);
    }
    let replace = Step::new(id, Visit::Change(change), why, Disruption::Restart);
    let back = is_marked.then(|| back(why));
    [replace].into_iter().chain(back).collect()
}

#[async_trait]
impl Phase<MkeDomain> for UpgradeMcr {
    type Change = Visit<ReplaceEngine>;

    fn id(&self) -> &'static str {
        match self.0 {
            Role::Manager => "upgrade-mcr",
            Role::Worker => "upgrade-mcr-on-workers",
            Role::Msr => "upgrade-mcr-on-msr",
        }
    }

    fn title(&self) -> &'static str {
        match self.0 {
            Role::Manager => "Upgrade MCR on managers",
            Role::Worker => "Upgrade MCR on workers",
            Role::Msr => "Upgrade MCR on MSR hosts",
        }
    }

    fn scope(&self, shared: &Shared, cluster: &Cluster) -> Scope {
        engine::restart::disturbed(shared, cluster, self.0)
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Visit<ReplaceEngine>> {
        let all = hosts.facts();
        let mut steps: Vec<Step<Visit<ReplaceEngine>>> = all
            .flat_map(|(id, facts)| steps(hosts, id, facts))
            .collect();
        // The raft leader is the last manager to be disturbed: one election is enough.
        steps.sort_by_key(|step| hosts[step.host].facts.swarm.is_leader);
        Plan::steps_or_skip(steps, "no engine is to be upgraded")
    }

    fn values(&self, step: &Step<&Visit<ReplaceEngine>>, hosts: &Hosts) -> Value {
        match step.change {
            Visit::Change(change) => json!([change.to, install_mcr::source(&hosts.shared)]),
            Visit::Drain | Visit::Return => json!(step.change),
        }
    }

    fn predict(&self, step: &Step<&Visit<ReplaceEngine>>, hosts: &mut Hosts) {
        let Visit::Change(_) = step.change else {
            // Only the managers know the record of a node.
            return;
        };
        let shared = Arc::clone(&hosts.shared);
        let host = &mut hosts[step.host];
        host.notes.mke_disturbed = true;
        host.facts.engine.version = Some(Known::AfterApply);
        host.facts.engine.started = Some(Known::AfterApply);
        host.facts.engine.needs_restart = false;
        install_mcr::predict_repository(&shared, &mut host.facts);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&Visit<ReplaceEngine>>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let visit = Visit::leave_or_return(step, cx, Reach::Everything, hosts);
        let Some(change) = visit.await? else {
            return Ok(());
        };
        install_mcr::install(cx, step.host, &hosts[step.host].facts).await?;
        let platform = hosts[step.host].facts.platform()?;
        let swarm = engine::restart::renew(cx, step.host, &*platform, change.to.as_deref()).await?;
        match swarm.is_manager {
            true => health::gate(cx, step.host, hosts).await,
            false => msr::gate_after_restart(cx, step.host, hosts).await,
        }
    }

    /// A worker that could not be drained serves on.
    async fn clean_up(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&Visit<ReplaceEngine>>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        Visit::clean_up(step, cx, hosts).await
    }
}
