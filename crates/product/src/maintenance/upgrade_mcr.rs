//! Upgrades engines that are older than the version in the configured channel.
//!
//! Managers are upgraded one at a time, the leader last, with a health check after each. Workers
//! are drained and upgraded a few at a time. MSR hosts are upgraded one at a time.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use config::Role;
use phase::{Context, Disruption, Effect, Failure, HostId, Known, Plan, Step};
use serde::Serialize;
use serde_json::{Value, json};

use crate::drain::DrainScope;
use crate::engine::configure_mcr::Reader;
use crate::engine::versions::outdated;
use crate::engine::{self, install_mcr, turn};
use crate::facts::{Facts, LABEL_DRAINED};
use crate::maintenance::rolling_upgrade::{NodeStep, Upgrade, wait_for_replica};
use crate::run::{Hosts, MkeDomain};
use crate::swarm::health;

pub struct UpgradeMcr;

#[derive(Debug, Serialize)]
pub struct ReplaceEngine {
    from: String,
    /// The newest version in the channel, if the repository reports it.
    to: Option<String>,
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

fn steps(hosts: &Hosts, id: HostId, facts: &Facts) -> Vec<Step<NodeStep<ReplaceEngine>>> {
    let run = &hosts.run;
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    let is_marked = node.is_some_and(|node| node.labels.contains_key(LABEL_DRAINED));
    let back = |why| NodeStep::returning(id, why);
    let Some(from) = outdated(run, id, facts) else {
        let back = is_marked.then(|| back("an upgrade was interrupted"));
        return back.into_iter().collect();
    };
    let why = "the channel has newer engines";
    let change = ReplaceEngine {
        from,
        to: facts.probed.newest_engine.clone(),
        channel: run.config.mcr.channel.clone(),
    };
    // Managers are not drained, because that would stop MKE's containers.
    if !run.is_manager(id) && facts.swarm.is_member() {
        return NodeStep::upgrade(id, change, Effect::StopsEngine, why);
    }
    let replace = Step::new(id, NodeStep::Change(change), why, Disruption::Restart);
    let back = is_marked.then(|| back(why));
    [replace.of_kind(phase::StepKind::Upgrade)]
        .into_iter()
        .chain(back)
        .collect()
}

#[async_trait]
impl Upgrade for UpgradeMcr {
    type Change = ReplaceEngine;

    const SCOPE: DrainScope = DrainScope::Everything;

    fn names(role: Role) -> (&'static str, &'static str) {
        match role {
            Role::Manager => ("upgrade-mcr", "Upgrade MCR on managers"),
            Role::Worker => ("upgrade-mcr-on-workers", "Upgrade MCR on workers"),
            Role::Msr => ("upgrade-mcr-on-msr", "Upgrade MCR on MSR hosts"),
        }
    }

    fn plan(hosts: &Hosts) -> Plan<NodeStep<ReplaceEngine>> {
        let all = hosts.facts();
        let mut steps: Vec<Step<NodeStep<ReplaceEngine>>> = all
            .flat_map(|(id, facts)| steps(hosts, id, facts))
            .collect();
        steps.sort_by_key(|step| hosts[step.host].facts.restart_order());
        Plan::steps_or_skip(steps, "no engine needs an upgrade")
    }

    fn values(change: &ReplaceEngine, hosts: &Hosts) -> Value {
        json!([change.to, install_mcr::source(&hosts.run)])
    }

    fn predict(id: HostId, _: &ReplaceEngine, hosts: &mut Hosts) {
        let run = Arc::clone(&hosts.run);
        turn::predict(Reader::Upgraded, id, hosts);
        let host = &mut hosts[id];
        host.notes.mke_disturbed = true;
        host.facts.engine.version = Some(Known::AfterApply);
        host.facts.engine.started = Some(Known::AfterApply);
        host.facts.engine.needs_restart = false;
        install_mcr::predict_repository(&run, &mut host.facts);
    }

    async fn prepare(
        cx: &Context<MkeDomain>,
        id: HostId,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        install_mcr::prepare(cx, id, hosts).await?;
        Ok(true)
    }

    async fn upgrade(
        cx: &Context<MkeDomain>,
        id: HostId,
        _: &Self::Change,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        install_mcr::install(cx, id, hosts).await
    }

    async fn wait(
        cx: &Context<MkeDomain>,
        id: HostId,
        change: &ReplaceEngine,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let platform = hosts[id].facts.platform()?;
        let restarted =
            engine::restart::restart_if_outdated(cx, id, &*platform, change.to.as_deref()).await;
        let swarm = match restarted {
            Ok(swarm) => swarm,
            Err(failure) => return Err(turn::undo(cx, id, hosts, failure).await),
        };
        turn::confirm(cx, id, hosts).await?;
        match swarm.is_manager {
            true => health::gate(cx, id, hosts).await,
            false => wait_for_replica(cx, id, hosts).await,
        }
    }
}
