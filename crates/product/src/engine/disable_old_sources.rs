//! Disables the apt sources of the Go Launchpad before an engine is installed or upgraded.

use std::fmt;

use async_trait::async_trait;
use configurer::package_sources::LegacySource;
use phase::{Context, Disruption, Failure, Phase, Plan, Step};
use serde::Serialize;

use crate::engine::versions::installs_packages;
use crate::host::actions::execute;
use crate::run::{ClusterDomain, Hosts};

pub struct DisableOldSources;

#[derive(Debug, Serialize)]
pub struct DisableSource {
    pub path: String,
    /// The URL without its scheme and login.
    pub repository: String,
}

impl fmt::Display for DisableSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, repository } = self;
        write!(
            f,
            "comment out the channel `stable` of {repository} in {path}"
        )
    }
}

#[async_trait]
impl Phase<ClusterDomain> for DisableOldSources {
    type Change = DisableSource;

    fn id(&self) -> &'static str {
        "disable-old-sources"
    }

    fn title(&self) -> &'static str {
        "Disable old package sources"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<DisableSource> {
        let why = "it could provide a newer engine than `spec.mcr.channel`";
        let mut steps = Vec::new();
        for (id, facts) in hosts.facts() {
            let sources = facts.probed.package_sources.legacy.iter();
            for source in sources.filter(|_| installs_packages(&hosts.run, id, facts)) {
                let change = DisableSource {
                    path: source.path.clone(),
                    repository: source.place.clone(),
                };
                steps.push(Step::new(id, change, why, Disruption::Live));
            }
        }
        Plan::steps_or_skip(steps, "no old package source conflicts")
    }

    fn predict(&self, _: &Step<&DisableSource>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&DisableSource>,
        _: &mut Hosts,
    ) -> Result<(), Failure> {
        let source = LegacySource {
            path: step.change.path.clone(),
            place: step.change.repository.clone(),
        };
        execute(cx, step.host, &[source.disable()]).await
    }
}
