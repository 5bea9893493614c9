//! Runs the installer on the leader to list the images that MKE needs.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Disruption, Effect, Failure, Phase, Plan, Scope, Step, StepKind};
use serde::Serialize;

use crate::images::installer_image::InstallerImage;
use crate::images::parse_listing;
use crate::images::pull::pull;
use crate::installer;
use crate::run::cluster::Mke;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::tool::MKE;

/// Timeout for pulling the installer image.
const PULL_TIMEOUT: Duration = Duration::from_secs(30 * 60);

pub struct ListMkeImages;

#[derive(Debug, Serialize)]
pub struct ListImages {
    /// The installer image.
    pub image: String,
}

impl fmt::Display for ListImages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "pull `{}` and list the MKE images", self.image)
    }
}

#[async_trait]
impl Phase<ClusterDomain> for ListMkeImages {
    type Change = ListImages;

    fn id(&self) -> &'static str {
        "list-mke-images"
    }

    fn title(&self) -> &'static str {
        "List MKE images"
    }

    fn scope(&self, _: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(cluster.leader.into_iter().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<ListImages> {
        let cluster = &hosts.cluster;
        let install = cluster.mke == Mke::Absent && cluster.install_under_way.is_none();
        let join = matches!(cluster.mke, Mke::Installed(_)) && cluster.hosts_to_join;
        let upgrade = cluster.outdated_mke(&hosts.run).is_some();
        let why = match (install, upgrade, join) {
            _ if hosts.run.replaces_mke() => "MKE will be restored",
            (true, _, _) => "MKE is not installed",
            (false, true, _) => "MKE will be upgraded",
            (false, false, true) if hosts.run.apply_options().changes_roles => {
                "hosts will join or be promoted"
            }
            (false, false, true) => "hosts will join",
            (false, false, false) => return Plan::skip("no host needs images"),
        };
        Plan::for_each(hosts, "there is no manager", |leader, _| {
            let image = hosts.run.mke_installer();
            let change = ListImages { image };
            Some(
                Step::new(leader, change, why, Disruption::Live)
                    .doing([Effect::LoadsImages])
                    .of_kind(StepKind::Lookup)
                    .for_cluster(),
            )
        })
    }

    /// The list is not known until the step runs.
    fn predict(&self, _: &Step<&ListImages>, _: &mut Hosts) {}

    fn serves_others(&self) -> bool {
        true
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&ListImages>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let host = cx.run.host(step.host)?;
        let has_windows = hosts.cluster.has_windows;
        let leader = &hosts[step.host];
        let version = cx.run.config.expect_mke().version.as_str();
        if cx.run.replaces_mke() || hosts.cluster.mke_version() == Some(version) {
            let image = InstallerImage::of_mke(&cx.run, version);
            image.provide(cx, hosts, step.host, &leader.facts).await?;
        } else {
            let images = std::slice::from_ref(&step.change.image);
            pull(
                &cx.run,
                host,
                &MKE,
                leader.notes.logged_in,
                images,
                PULL_TIMEOUT,
            )
            .await?;
        }
        let leader = &mut hosts[step.host];
        let mut arguments = vec!["images", "--list"];
        if cx
            .run
            .config
            .expect_mke()
            .install_flags
            .is_on("--swarm-only")
        {
            arguments.push("--swarm-only");
        }
        let selinux = leader.facts.system.selinux_enforcing;
        let image = &step.change.image;
        let listed = installer::ask(host, &MKE, image, selinux, &arguments).await?;
        leader.notes.images = parse_listing(&listed.unwrap_or_default());
        if has_windows {
            arguments.push("--enable-windows");
            let listed = installer::ask(host, &MKE, image, selinux, &arguments).await?;
            let mut images = parse_listing(&listed.unwrap_or_default());
            images.retain(|image| !leader.notes.images.contains(image));
            leader.notes.windows_images = images;
        }
        if leader.notes.images.is_empty() {
            return Err(Failure::new("the MKE installer listed no image")
                .hint("check that `spec.mke.version` names a released version"));
        }
        Ok(())
    }
}
