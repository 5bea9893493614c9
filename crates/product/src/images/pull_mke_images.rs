//! Pulls the MKE images to the hosts that need them.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::limits::ConcurrencyClass;
use phase::{
    Context, Disruption, Effect, Failure, HostState, Phase, Plan, Rollout, Scope, Step, StepKind,
};
use serde::Serialize;

use crate::images::{in_repository, needed, needs_images, pull, vendor_name};
use crate::run::failure::explain;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::tool::MKE;

/// Timeout for one host to pull all of its images.
const PULL_TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);

pub struct PullMkeImages;

#[derive(Debug, Serialize)]
pub struct PullImages {
    pub version: String,
    pub repository: String,
}

impl fmt::Display for PullImages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "pull the images of MKE {} from {}",
            self.version, self.repository
        )
    }
}

#[async_trait]
impl Phase<ClusterDomain> for PullMkeImages {
    type Change = PullImages;

    fn id(&self) -> &'static str {
        "pull-mke-images"
    }

    fn title(&self) -> &'static str {
        "Pull MKE images"
    }

    fn scope(&self, _: &Run, _: &Cluster) -> Scope {
        Scope::EachHost(Rollout {
            class: ConcurrencyClass::Pull,
            ..Rollout::default()
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<PullImages> {
        let mke = hosts.run.config.expect_mke();
        Plan::for_each(hosts, "no host needs images", |id, _| {
            let change = PullImages {
                version: mke.version.to_string(),
                repository: mke.image_repo.clone(),
            };
            let why = "the host will run this MKE release";
            needs_images(hosts, id).then(|| {
                Step::new(id, change, why, Disruption::Live)
                    .doing([Effect::LoadsImages])
                    .of_kind(StepKind::Add)
            })
        })
    }

    fn predict(&self, step: &Step<&PullImages>, hosts: &mut Hosts) {
        hosts[step.host].notes.images_pulled = true;
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&PullImages>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let host = cx.run.host(step.host)?;
        let mke = cx.run.config.expect_mke();
        let custom = mke.has_custom_repo();
        let HostState { facts, notes, .. } = &hosts[step.host];
        let listed = match facts.is_windows() {
            true => &hosts.cluster.windows_images,
            false => &hosts.cluster.images,
        };
        if listed.is_empty() && facts.is_windows() {
            return Err(
                Failure::new("the MKE installer listed no image for Windows")
                    .hint("set `spec.mke.version` to a release that supports Windows workers"),
            );
        }
        let images: Vec<String> = needed(&cx.run, step.host, facts, listed)
            .into_iter()
            .map(|image| match custom {
                true => in_repository(&mke.image_repo, image),
                false => image.to_owned(),
            })
            .collect();
        if images.is_empty() {
            return Ok(());
        }
        let platform = facts.platform()?;
        let login_of = notes.logged_in.then_some(cx.run.run_id.as_str());
        let pull = platform.pull(login_of, &images).timeout(PULL_TIMEOUT);
        pull::run_command(host, &MKE, pull).await?;
        if custom {
            let listed = listed.iter().map(|image| vendor_name(image));
            let names: Vec<(String, String)> = images.into_iter().zip(listed).collect();
            host.run(platform.tag(&names)).await.map_err(|error| {
                explain(
                    "cannot tag the images with the names that MKE expects",
                    &error,
                )
            })?;
        }
        Ok(())
    }
}
