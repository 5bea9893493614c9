//! Runs the hooks of `maintenance.after` that an earlier run has not completed, before other hosts
//! are taken out of service.

use async_trait::async_trait;
use config::Stack;
use phase::plan::Edit;
use phase::{Context, Disruption, Effect, Failure, HostId, Phase, Plan, Scope, Step};
use serde_json::Value;

use crate::baseline;
use crate::facts::NodeState;
use crate::host::run_hooks;
use crate::maintenance::hooks::{self, Hooks, Side};
use crate::maintenance::restart_mcr::RestartMcr;
use crate::maintenance::rolling_upgrade::{NodeStep, Upgrade};
use crate::maintenance::upgrade_mcr::UpgradeMcr;
use crate::maintenance::upgrade_mke_on_workers::UpgradeMkeOnWorkers;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::workloads::wait::conclusion;

/// The phase `run-pending-hooks`.
pub struct RunPendingHooks;

/// Returns whether a host is ready for its hooks. One that the run changes again gets them after that
/// change, which may be what they need to succeed.
fn is_due(hosts: &Hosts, id: HostId) -> bool {
    let facts = hosts.facts_of(id).filter(|facts| facts.is_running_node());
    let node = facts.and_then(|facts| hosts.cluster.nodes.get(facts.node_id()?));
    node.is_some_and(|node| node.state != NodeState::Down)
        && !baseline::is_broken(&hosts.run, id)
        && !facts
            .and_then(|facts| facts.node_id())
            .is_some_and(|it| hosts.cluster.stays_drained(it))
        && !changes(&UpgradeMcr, Stack::Mcr, hosts, id)
        && !changes(&RestartMcr, Stack::Swarm, hosts, id)
        && !changes(&UpgradeMkeOnWorkers, Stack::Mke, hosts, id)
}

fn changes(upgrade: &impl Upgrade, needs: Stack, hosts: &Hosts, id: HostId) -> bool {
    if !hosts.run.has(needs) {
        return false;
    }
    let is_change = |step: &Step<_>| step.host == id && matches!(step.change, NodeStep::Change(_));
    matches!(upgrade.plan(hosts), Plan::Steps(steps) if steps.iter().any(is_change))
}

#[async_trait]
impl Phase<ClusterDomain> for RunPendingHooks {
    type Change = Hooks;

    fn id(&self) -> &'static str {
        "run-pending-hooks"
    }

    fn title(&self) -> &'static str {
        "Run pending hooks"
    }

    /// The leader takes part, because its facts have the labels.
    fn scope(&self, _: &Run, cluster: &Cluster) -> Scope {
        let mut hosts = cluster.pending_hooks.clone();
        hosts.extend(cluster.leader.filter(|_| !cluster.pending_hooks.is_empty()));
        Scope::Together(hosts.into_iter().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Hooks> {
        let pending = hosts.cluster.pending_hooks.iter().copied();
        let steps = pending.filter(|id| is_due(hosts, *id)).filter_map(|id| {
            let why = "an earlier run has not completed them";
            let change = Side::After.of(&hosts.run, id)?;
            Some(Step::new(id, change, why, Disruption::Live).doing([Effect::RunsHooks]))
        });
        Plan::steps_or_skip(steps.collect(), "no hooks are left from an earlier run")
    }

    fn values(&self, step: &Step<&Hooks>, hosts: &Hosts) -> Value {
        let (run, id) = (&hosts.run, step.host);
        run_hooks::values(run, id, Side::After.commands(run, id))
    }

    fn edits(&self, step: &Step<&Hooks>, hosts: &Hosts) -> Vec<Edit> {
        let (run, id) = (&hosts.run, step.host);
        run_hooks::edits(run, id, Side::After.commands(run, id))
    }

    fn predict(&self, step: &Step<&Hooks>, hosts: &mut Hosts) {
        hooks::predict_end(step.host, hosts);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Hooks>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        conclusion::finish_host(cx, step.host, hosts).await?;
        hooks::run(cx, step.host, Side::After, hosts).await
    }
}
