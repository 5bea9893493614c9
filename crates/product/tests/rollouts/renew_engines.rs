//! An example phase that drains workers and restarts their engines.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Bound, Context, Disruption, Failure, HostId, Known, Phase, Plan, Rollout, Scope, Step,
};
use product::run::retry::run_with_retry;
use product::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use rig::Command;
use serde::Serialize;

pub(crate) struct RenewEngines {
    /// The original start time of each engine. An engine is restarted if its time is unchanged.
    pub(crate) old: BTreeMap<HostId, Known<u64>>,
    /// Maximum number of workers to drain at the same time.
    pub(crate) max_unavailable: Bound,
}

#[derive(Debug, Serialize)]
pub(crate) enum Renew {
    Drain,
    Restart,
    Activate,
}

impl fmt::Display for Renew {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Drain => "move its containers to other nodes",
            Self::Restart => "restart the container engine",
            Self::Activate => "let it take containers again",
        })
    }
}

#[async_trait]
impl Phase<ClusterDomain> for RenewEngines {
    type Change = Renew;

    fn id(&self) -> &'static str {
        "renew-engines"
    }

    fn title(&self) -> &'static str {
        "Renew engines"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::EachHost(Rollout {
            hosts: Some(run.workers()),
            max_unavailable: Some(self.max_unavailable),
            ..Rollout::default()
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Renew> {
        let old = hosts
            .facts()
            .filter(|(host, facts)| facts.engine.started.as_ref() == self.old.get(host));
        let steps = old.flat_map(|(host, _)| {
            [
                (Renew::Drain, Disruption::Restart),
                (Renew::Restart, Disruption::Restart),
                (Renew::Activate, Disruption::Live),
            ]
            .map(|(change, worst)| Step::new(host, change, "its engine is old", worst))
        });
        Plan::steps_or_skip(steps.collect(), "no engine is old")
    }

    fn predict(&self, step: &Step<&Renew>, hosts: &mut Hosts) {
        if matches!(step.change, Renew::Restart) {
            hosts[step.host].facts.engine.started = Some(Known::AfterApply);
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Renew>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let leader = hosts.cluster.leader;
        let leader = leader.ok_or_else(|| Failure::new("there is no swarm"))?;
        let facts = &hosts[step.host].facts;
        let node = facts.node_id().unwrap_or_default();
        let (host, command) = match step.change {
            Renew::Drain => (leader, set_availability(node, "drain")),
            Renew::Restart => (step.host, facts.platform()?.restart_engine()),
            Renew::Activate => (leader, set_availability(node, "active")),
        };
        let done = run_with_retry(cx, host, "cannot renew the engine", command).await;
        done.map(drop)
    }
}

/// Runs only on managers. In the product, this function would be in a module next to the phases.
fn set_availability(node: &str, availability: &str) -> Command {
    Command::change("docker")
        .args(["node", "update", "--availability", availability, node])
        .timeout(Duration::from_secs(60))
        .docker()
}
