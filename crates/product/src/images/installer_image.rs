//! Provides the image of an installer for a release that the cluster runs.
//!
//! No container uses that image, so the kubelet and `docker image prune` remove it. A new release
//! arrives differently: with all its images, in the phases that upload and pull them.

use config::{Msr, Role, Version};
use phase::{Context, Failure, HostId};

use crate::archive::images::plain_name;
use crate::facts::Facts;
use crate::host::upload::UploadProgress;
use crate::images::pull::pull_installer;
use crate::images::read_images::{all_archives, list_images};
use crate::images::upload_images::load;
use crate::images::{installer_names, relay};
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::{MKE, MSR, Tool};

/// The installer of one release.
pub(crate) struct InstallerImage {
    tool: &'static Tool,
    /// The name in the configured repository.
    pub(crate) name: String,
    /// The name under which the installer starts its own image again.
    own_name: Option<String>,
    /// The names under which a host or an archive may have it.
    accepted: Vec<String>,
}

impl InstallerImage {
    pub(crate) fn of_mke(run: &Run, version: &str) -> Self {
        Self {
            tool: &MKE,
            name: MKE.image(&run.config.expect_mke().image_repo, version),
            own_name: None,
            accepted: installer_names(run, version).into(),
        }
    }

    pub(crate) fn of_msr(msr: &Msr, version: &str) -> Self {
        let name = MSR.image(&msr.repo_of(version), version);
        let release = Version::parse(version).ok();
        let own_name = release.map(|release| MSR.image(&Msr::vendor_repo(&release), version));
        Self {
            tool: &MSR,
            accepted: std::iter::once(&name).chain(&own_name).cloned().collect(),
            name,
            own_name,
        }
    }

    /// Returns the installer of the configured release that a host runs in its role.
    pub(crate) fn of_host(run: &Run, id: HostId) -> Option<Self> {
        match run.role(id) {
            Role::Manager => Some(Self::of_mke(run, run.config.expect_mke().version.as_str())),
            Role::Msr => run.msr().map(|msr| Self::of_msr(msr, msr.version.as_str())),
            Role::Worker => None,
        }
    }

    /// Returns the first accepted name that `has` confirms. It gets names as an engine lists them.
    pub(crate) fn find(&self, has: impl Fn(&str) -> bool) -> Option<&String> {
        self.accepted.iter().find(|name| has(plain_name(name)))
    }

    /// Returns the name under which a host has the image.
    pub(crate) async fn on_host(&self, run: &Run, id: HostId) -> Result<Option<&String>, Failure> {
        let images = list_images(run.host(id)?).await?;
        Ok(self.find(|name| images.contains_key(name)))
    }

    /// Makes sure that a host has the image. The sources are, in this order: the host itself, its
    /// `imageDir`, the bundle, the `imageDir` of its peers, another host, and the registry.
    pub(crate) async fn provide(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        id: HostId,
        facts: &Facts,
    ) -> Result<(), Failure> {
        let host = cx.run.host(id)?;
        let images = list_images(host).await?;
        let source = match self.find(|name| images.contains_key(name)) {
            Some(name) => name,
            None => Box::pin(self.fetch(cx, hosts, id, facts)).await?,
        };
        let is_missing = |name: &&String| {
            plain_name(name) != plain_name(source) && !images.contains_key(plain_name(name))
        };
        let needed = std::iter::once(&self.name).chain(&self.own_name);
        let tags = Vec::from_iter(
            needed
                .filter(is_missing)
                .map(|name| (source.clone(), name.clone())),
        );
        if tags.is_empty() {
            return Ok(());
        }
        let tag = facts.platform()?.tag(&tags);
        let tagged = host.run(tag).await.map(drop);
        tagged.map_err(|error| explain(&format!("cannot tag `{source}`"), &error))
    }

    /// Brings the image to a host that lacks it, and returns its name there.
    async fn fetch(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        id: HostId,
        facts: &Facts,
    ) -> Result<&String, Failure> {
        let run = &cx.run;
        let mut archives = Vec::new();
        // The upload to a peer may not have happened yet, or not be a part of this command.
        for owner in [vec![id], peers(hosts, id)].concat() {
            match all_archives(run, owner, facts).await {
                Ok(files) => archives.extend(files),
                // This machine may lack the directory, and there are other sources.
                Err(failure) if owner == id => {
                    cx.warn(Some(id), failure.to_string(), failure.hint.as_deref())
                }
                Err(failure) => cx.progress(id, failure.to_string()),
            }
        }
        for file in archives {
            if let Some(name) = self.find(|name| file.has(name)) {
                cx.progress(
                    id,
                    format!("loading `{name}` from `{}`", file.part.path.display()),
                );
                load(cx, id, &file, &UploadProgress::new(file.bytes())).await?;
                return Ok(name);
            }
        }
        for peer in peers(hosts, id) {
            // A peer that does not answer is no source, and no reason to fail.
            let Ok(Some(name)) = self.on_host(run, peer).await else {
                continue;
            };
            cx.progress(id, format!("copying `{name}` from {}", run.name(peer)));
            match relay::copy(cx, peer, id, name).await {
                Ok(()) => return Ok(name),
                Err(failure) if cx.stop.is_stopping() => return Err(failure),
                Err(failure) => cx.progress(id, failure.to_string()),
            }
        }
        cx.progress(id, format!("pulling `{}`", self.name));
        pull_installer(run, id, facts, self.tool, &self.name).await?;
        Ok(&self.name)
    }
}

/// Returns the hosts that may supply an installer. It gets the engine or the administrator's
/// password, so only hosts of the same role are trusted.
fn peers(hosts: &Hosts, id: HostId) -> Vec<HostId> {
    let run = &hosts.run;
    let is_peer = |other: &HostId| {
        *other != id
            && run.role(*other) == run.role(id)
            && hosts.facts_of(*other).is_none_or(Facts::engine_runs)
    };
    run.ids().filter(is_peer).collect()
}

impl Run {
    /// Returns the installer image for the configured MKE version.
    pub fn mke_installer(&self) -> String {
        let mke = self.config.expect_mke();
        MKE.image(&mke.image_repo, &mke.version)
    }
}
