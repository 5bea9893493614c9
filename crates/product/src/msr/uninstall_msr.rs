//! Removes MSR replicas and their data. Works without MKE and without the other replicas.

use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, LossKind, Phase, Plan, Resource, Step};
use serde::Serialize;

use crate::facts::MsrOnHost;
use crate::run::failure::explain;
use crate::run::{Aspect, ClusterDomain, Hosts};
use crate::tool::MSR;

pub struct UninstallMsr;

#[derive(Debug, Serialize)]
pub struct Uninstall {
    /// The version of the host's replica, or `None` if only leftovers remain.
    pub version: Option<String>,
}

impl fmt::Display for Uninstall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.version {
            Some(version) => write!(f, "remove MSR {version} with all its images"),
            None => f.write_str("remove the remains of MSR"),
        }
    }
}

#[async_trait]
impl Phase<ClusterDomain> for UninstallMsr {
    type Change = Uninstall;

    fn id(&self) -> &'static str {
        "uninstall-msr"
    }

    fn title(&self) -> &'static str {
        "Uninstall MSR"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Uninstall> {
        Plan::for_each(hosts, "MSR is not installed", |id, host| {
            let has_installer = host.facts.installers.contains_key(MSR.container);
            let msr = host.facts.msr.as_ref();
            let msr = msr.filter(|msr| msr.containers > 0 || has_installer)?;
            let change = Uninstall {
                version: msr.version.clone(),
            };
            let step = Step::new(id, change, "the cluster is reset", Disruption::Destroy);
            let loss = "MSR, and all images in the registry";
            Some(step.losing_all(LossKind::Registry, loss, [Resource::RegistryImages]))
        })
    }

    fn predict(&self, step: &Step<&Uninstall>, hosts: &mut Hosts) {
        let facts = &mut hosts[step.host].facts;
        facts.installers.remove(MSR.container);
        facts.msr = Some(MsrOnHost::default());
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Uninstall>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let platform = hosts[step.host].facts.platform()?;
        let removed = cx.run.host(step.host)?.run(platform.remove_msr()).await;
        removed
            .map(drop)
            .map_err(|error| explain("the MSR containers cannot be removed", &error))
    }
}
