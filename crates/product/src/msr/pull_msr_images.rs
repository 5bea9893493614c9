//! Pulls the MSR images on the hosts that need them.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Effect, Failure, HostId, Phase, Plan, Rollout, Scope, Step, StepKind,
};
use serde::Serialize;

use crate::archive::images::plain_name;
use crate::images::{gets_msr_release, in_repository, needs_msr_images, parse_listing, pull};
use crate::installer;
use crate::msr;
use crate::run::failure::explain;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::tool::MSR;

/// Timeout for pulling all images on one host.
const PULL_TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);

pub struct PullMsrImages;

#[derive(Debug, Serialize)]
pub struct PullImages {
    pub version: String,
    pub repository: String,
}

impl fmt::Display for PullImages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            version,
            repository,
        } = self;
        write!(f, "pull the images of MSR {version} from {repository}")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for PullMsrImages {
    type Change = PullImages;

    fn id(&self) -> &'static str {
        "pull-msr-images"
    }

    fn title(&self) -> &'static str {
        "Pull MSR images"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::EachHost(Rollout {
            hosts: Some(run.msr_hosts().into_iter().collect()),
            ..Rollout::default()
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<PullImages> {
        let Some(msr) = hosts.run.msr() else {
            return Plan::skip("no host has the role `msr`");
        };
        Plan::for_each(hosts, "no host needs images of MSR", |id, host| {
            let needs_them =
                !host.notes.msr_images_pulled && needs_msr_images(&hosts.run, id, &host.facts);
            let change = PullImages {
                version: msr.version.to_string(),
                repository: msr.image_repo.clone(),
            };
            let why = "the host will run this version of MSR";
            needs_them.then(|| {
                Step::new(id, change, why, Disruption::Live)
                    .doing([Effect::LoadsImages])
                    .of_kind(StepKind::Add)
            })
        })
    }

    fn predict(&self, step: &Step<&PullImages>, hosts: &mut Hosts) {
        hosts[step.host].notes.msr_images_pulled = true;
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&PullImages>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let PullImages {
            version,
            repository,
        } = step.change;
        let image = MSR.image(repository, version);
        if gets_msr_release(&cx.run, step.host, &hosts[step.host].facts) {
            pull(cx, step.host, hosts, std::slice::from_ref(&image)).await?;
        } else {
            msr::provide_installer(cx, step.host, hosts, version).await?;
        }
        let host = cx.run.host(step.host)?;
        let facts = &hosts[step.host].facts;
        let arguments = ["images"];
        let listed = installer::ask(
            host,
            &MSR,
            &image,
            facts.system.selinux_enforcing,
            &arguments,
        );
        let names = parse_listing(&listed.await?.unwrap_or_default());
        if names.is_empty() {
            return Err(Failure::new("the MSR installer listed no images"));
        }
        let sources = names.iter().map(|name| in_repository(repository, name));
        let sources: Vec<String> = sources.collect();
        pull(cx, step.host, hosts, &sources).await?;
        // The installer expects the images under the names that it listed.
        let pairs = sources.into_iter().zip(names);
        let renamed = pairs.filter(|(source, name)| plain_name(source) != plain_name(name));
        let renamed: Vec<(String, String)> = renamed.collect();
        if renamed.is_empty() {
            return Ok(());
        }
        let tag = facts.platform()?.tag(&renamed);
        let tagged = host.run(tag).await.map(drop);
        tagged.map_err(|error| {
            explain(
                "cannot tag the images with the names that MSR expects",
                &error,
            )
        })
    }
}

/// Pulls only the images that the host does not have.
async fn pull(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
    images: &[String],
) -> Result<(), Failure> {
    let state = &hosts[id];
    let login_of = state.notes.logged_in.then_some(cx.run.run_id.as_str());
    let command = state
        .facts
        .platform()?
        .pull(login_of, images)
        .timeout(PULL_TIMEOUT);
    pull::run_command(cx.run.host(id)?, &MSR, command).await
}
