//! Downloads the engine's packages on a host with internet access, for offline hosts that run the
//! same operating system.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use phase::{
    Check, Cleanup, Context, Disruption, Failure, Finding, Phase, Plan, Rollout, Scope, Step,
};
use serde::Serialize;
use tokio::sync::Mutex;

use crate::archive::offline_bundle::{ArchiveKind, BundleWriter};
use crate::check_id::CheckId;
use crate::engine::checks;
use crate::engine::install_mcr::repository;
use crate::engine::offers::{self, Interest};
use crate::offline_bundle::member::add;
use crate::run::failure::explain;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

pub struct CollectPackages(pub Arc<Mutex<BundleWriter>>);

#[derive(Debug, Serialize)]
pub struct Collect {
    pub channel: String,
    /// The name of the operating system.
    pub system: String,
}

impl fmt::Display for Collect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { channel, system } = self;
        write!(f, "collect the packages of channel {channel} for {system}")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for CollectPackages {
    type Change = Collect;

    fn id(&self) -> &'static str {
        "collect-packages"
    }

    fn title(&self) -> &'static str {
        "Collect packages"
    }

    fn scope(&self, _: &Run, cluster: &Cluster) -> Scope {
        Scope::EachHost(Rollout {
            hosts: Some(cluster.collectors.clone()),
            ..Rollout::default()
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Collect> {
        Plan::for_each(hosts, "no host can collect packages", |id, host| {
            let change = Collect {
                channel: hosts.run.config.expect_channel().name.clone(),
                system: host.facts.system.os.name.clone(),
            };
            let why = "offline hosts need them";
            let step = Step::new(id, change, why, Disruption::None);
            Some(step.on_failure(Cleanup::Remove("remove the downloaded packages")))
        })
    }

    /// No facts change, because the packages are transferred to the local machine.
    fn predict(&self, _: &Step<&Collect>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Collect>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let facts = &hosts[step.host].facts;
        let platform = facts.platform()?;
        let offer = offers::read(&cx.run, step.host, facts, Interest::Needed).await?;
        let Collect { channel, system } = step.change;
        if let Some(address) = offer.missing {
            let address = config::without_password(&address);
            let hint = platform.support().channel_hint;
            return Err(Failure::new(format!(
                "the channel `{channel}` has no packages for {system}: `{address}` does not exist"
            ))
            .hint(hint.unwrap_or("set `spec.mcr.channel` to one that exists")));
        }
        let repository = repository(&cx.run, facts).await?;
        let command = platform.collect_packages(&repository, &cx.run.run_id);
        let command = command.ok_or_else(|| Failure::new(not_yet(system)))?;
        let supply = ArchiveKind::Packages {
            system: platform.support().system,
            name: system.clone(),
            channel: channel.clone(),
            engine: offer.newest,
        };
        add(cx, &self.0, step.host, command, supply).await
    }

    /// Removes the downloads of a script that was killed before it could clean up.
    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Collect>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        let platform = hosts[step.host].facts.platform()?;
        let remove = platform.remove_packages(&cx.run.run_id);
        let removed = cx.run.host(step.host)?.run(remove).await;
        removed.map_err(|error| explain("packages are left on the host", &error))?;
        Ok(true)
    }
}

fn not_yet(system: &str) -> String {
    format!("this version of launchpad cannot put packages of {system} into a bundle yet")
}

/// Finds hosts whose packages cannot be collected.
impl Check<ClusterDomain> for CollectPackages {
    fn id(&self) -> &'static str {
        "validate-collectors"
    }

    fn title(&self) -> &'static str {
        "Validate hosts that collect packages"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let source = hosts.run.engine_source();
        let needs_installer = hosts
            .facts()
            .any(|(_, facts)| facts.capabilities().uses_installer);
        let installer = needs_installer.then(|| checks::installer(&hosts.run));
        let found = hosts.facts().filter_map(|(id, facts)| {
            let platform = match facts.platform() {
                Ok(platform) => platform,
                Err(failure) => {
                    let hint = failure.hint.unwrap_or_default();
                    return Some(CheckId::BundleSource.error(id, failure.message, hint));
                }
            };
            let can = platform.collect_packages(&platform.repository(&source), "").is_some();
            let hint = "copy the package repository to a server that the hosts reach, and name it in \
                        `spec.mcr.repoURL`; omit `--from` for this host";
            (!can).then(|| CheckId::BundleSource.error(id, not_yet(&facts.system.os.name), hint))
        });
        found.chain(installer.flatten()).collect()
    }
}
