//! Waits until MKE has taken over each new node.

use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, Phase, Plan, Step, StepKind};
use serde::Serialize;

use crate::mke::readiness;
use crate::run::{ClusterDomain, Hosts};

pub struct WaitForNodes;

#[derive(Debug, Serialize)]
pub struct WaitForNode {}

impl fmt::Display for WaitForNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("wait until the node is ready in MKE")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for WaitForNodes {
    type Change = WaitForNode;

    fn id(&self) -> &'static str {
        "wait-for-nodes"
    }

    fn title(&self) -> &'static str {
        "Wait for new nodes"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WaitForNode> {
        Plan::for_each(hosts, "no node is new to MKE", |id, host| {
            let facts = &host.facts;
            // MKE was installed or restored on a swarm that already had this node.
            let lacks_mke = hosts.cluster.is_disturbed && facts.mke.proxy_version.is_none();
            let is_new = host.notes.has_joined || lacks_mke && facts.engine_runs();
            (is_new && readiness::is_expected(hosts, facts)).then(|| {
                let why = "the node is new to MKE";
                Step::new(id, WaitForNode {}, why, Disruption::None).of_kind(StepKind::Recovery)
            })
        })
    }

    fn predict(&self, _: &Step<&WaitForNode>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&WaitForNode>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        // Steps that depend on the node wait for it themselves, so the run can continue.
        if let Err(failure) = readiness::until_ready(cx, step.host, hosts).await {
            let hint = failure.hint.as_deref();
            cx.warn(Some(step.host), failure.to_string(), hint);
        }
        Ok(())
    }
}
