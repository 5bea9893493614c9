//! Checks after a change that MKE reports every node as ready, if `nodesHealthRetry` is set.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, Need, Phase, Plan, Scope, Step, StepKind};
use serde::Serialize;

use crate::mke::readiness;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::prune;
use crate::swarm::unlisted_nodes::orphans;

const TIMEOUT_PER_RETRY: Duration = Duration::from_secs(10);
const MIN_TIMEOUT: Duration = Duration::from_secs(30);

pub struct ValidateMkeNodes;

#[derive(Debug, Serialize)]
pub struct WaitForAllNodes {
    /// The ids of the nodes that the run removes later, and of the old nodes of reinstalled hosts.
    #[serde(skip)]
    pub ignored: Vec<String>,
}

impl fmt::Display for WaitForAllNodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("wait until MKE reports every node as ready")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for ValidateMkeNodes {
    type Change = WaitForAllNodes;

    fn id(&self) -> &'static str {
        "validate-mke-nodes"
    }

    fn title(&self) -> &'static str {
        "Check all nodes in MKE"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        // With all hosts as participants, the check starts after the last join.
        Scope::Together(match run.config.expect_mke().nodes_health_retry {
            0 => Vec::new(),
            _ => run.ids().collect(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WaitForAllNodes> {
        let cluster = &hosts.cluster;
        if hosts.run.config.expect_mke().nodes_health_retry == 0 {
            return Plan::skip("`nodesHealthRetry` is not set");
        }
        let Some(leader) = cluster.leader.filter(|_| cluster.mke_version().is_some()) else {
            return Plan::skip("MKE is not installed");
        };
        if !cluster.is_disturbed && !hosts.iter().any(|(_, host)| host.notes.has_joined) {
            return Plan::skip("the run has not changed MKE or its nodes");
        }
        let mut ignored = prune::removed(hosts);
        let old = orphans(hosts).into_iter();
        let old = old.filter(|(_, node)| prune::wiped_host(hosts, node).is_some());
        ignored.extend(old.map(|(id, _)| id.to_owned()));
        let why = "`nodesHealthRetry` is set";
        let step = Step::new(leader, WaitForAllNodes { ignored }, why, Disruption::None);
        let step = step.needing([Need::MkeLogin]).for_cluster();
        step.of_kind(StepKind::Recovery).into()
    }

    fn predict(&self, _: &Step<&WaitForAllNodes>, _: &mut Hosts) {}

    fn serves_others(&self) -> bool {
        true
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&WaitForAllNodes>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let timeout =
            (TIMEOUT_PER_RETRY * cx.run.config.expect_mke().nodes_health_retry).max(MIN_TIMEOUT);
        readiness::wait_for_all(cx, step.host, hosts, &step.change.ignored, timeout).await
    }
}
