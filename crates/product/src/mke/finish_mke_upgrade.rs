//! Completes an MKE upgrade that an earlier run left unfinished, before making any other change.

use async_trait::async_trait;
use phase::{Context, Disruption, Effect, Failure, HostId, Phase, Plan, Scope, Step, StepKind};
use serde_json::Value;

use crate::installer::operation::Found;
use crate::mke::upgrade_mke::{self, Upgrade};
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::tool::MKE;

pub struct FinishMkeUpgrade;

/// Returns the host that has the installer of the configured upgrade from an earlier run.
pub(crate) fn unfinished_upgrade(hosts: &Hosts) -> Option<HostId> {
    if !hosts.cluster.has_upgrade_under_way {
        return None;
    }
    let operation = upgrade_mke::operation(&hosts.run, &hosts.cluster);
    let (host, _) = hosts
        .facts()
        .find(|(_, facts)| operation.compare(facts.installers.get(MKE.container)) == Found::Same)?;
    Some(host)
}

#[async_trait]
impl Phase<ClusterDomain> for FinishMkeUpgrade {
    type Change = Upgrade;

    fn id(&self) -> &'static str {
        "finish-mke-upgrade"
    }

    fn title(&self) -> &'static str {
        "Finish MKE upgrade"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(match cluster.has_upgrade_under_way {
            true => run.ids().collect(),
            false => Vec::new(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Upgrade> {
        let Some(host) = unfinished_upgrade(hosts) else {
            return Plan::skip("no MKE upgrade is in progress");
        };
        let installed = hosts
            .cluster
            .mke_version()
            .unwrap_or(hosts.run.config.expect_mke().version.as_str());
        let change = upgrade_mke::change(hosts, installed);
        let why = "an earlier run started the upgrade, but did not finish it";
        let step = Step::new(host, change, why, Disruption::Restart).doing([Effect::UpgradesMke]);
        step.for_cluster()
            .of_kind(StepKind::Recovery)
            .joining(MKE.container)
            .also_on(upgrade_mke::restarted(hosts))
            .into()
    }

    fn values(&self, _: &Step<&Upgrade>, hosts: &Hosts) -> Value {
        upgrade_mke::values(hosts)
    }

    fn predict(&self, step: &Step<&Upgrade>, hosts: &mut Hosts) {
        upgrade_mke::predict(step, hosts);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Upgrade>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        upgrade_mke::run(cx, step, hosts).await
    }
}
