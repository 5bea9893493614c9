//! Gives the hosts their updates while all of them are still in service.

use async_trait::async_trait;
use phase::{
    ConcurrencyClass, Context, Disruption, Failure, Phase, Plan, Rollout, Scope, Step, StepKind,
};

use super::look;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

/// Each host downloads at its own pace, and then waits for all others.
pub(crate) enum DownloadUpdates {
    Fetch,
    Await,
}

#[async_trait]
impl Phase<ClusterDomain> for DownloadUpdates {
    type Change = &'static str;

    fn id(&self) -> &'static str {
        match self {
            Self::Fetch => "download-updates",
            Self::Await => "await-downloads",
        }
    }

    fn title(&self) -> &'static str {
        match self {
            Self::Fetch => "Download updates",
            Self::Await => "Wait for all downloads",
        }
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        match self {
            Self::Fetch => Scope::EachHost(Rollout {
                class: ConcurrencyClass::Pull,
                ..Rollout::default()
            }),
            Self::Await => Scope::Together(run.ids().collect()),
        }
    }

    fn plan(&self, hosts: &Hosts) -> Plan<&'static str> {
        if matches!(self, Self::Await) {
            return Plan::skip("no download is running");
        }
        Plan::for_each(hosts, "no host has updates", |id, _| {
            let work = look::work(&hosts.run, id)?;
            let step = Step::new(
                id,
                "download updates",
                "updates are available",
                Disruption::None,
            );
            (work.installs() && !work.is_left_out()).then(|| step.of_kind(StepKind::Lookup))
        })
    }

    fn predict(&self, _: &Step<&Self::Change>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Self::Change>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let updates = look::updates(&cx.run, &hosts[step.host].facts)?;
        look::tell(&cx.run, step.host, updates.download()).await
    }
}
