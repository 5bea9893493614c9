//! Builds all artefacts that a lab needs, in dependency order, and independent ones in parallel.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::Result;

use super::archive::{self, Archive};
use super::base;
use super::debian::{self, Debian, Release};
use super::fake_mke;
use super::host;
use super::keys::{self, Keys};
use super::packages::{self, Packages};
use super::rpm_host::{self, System};
use super::rpms::{self, Rpms};
use super::services;
use crate::cache::{Cache, Id};
use crate::command::Cmd;
use crate::paths::Paths;
use crate::progress::Progress;

/// The images, repositories and keys that a lab needs.
#[derive(Clone, Debug)]
pub(crate) struct Images {
    pub(crate) keys: Keys,
    pub(crate) packages: Packages,
    pub(crate) archive: Archive,
    /// The image of an Ubuntu host without an engine.
    pub(crate) bare: String,
    /// The image of a host with the engine of the older channel.
    pub(crate) engine: String,
    /// `None` unless [`Systems`] asks for them.
    pub(crate) rpm: Option<RpmImages>,
    pub(crate) debian: BTreeMap<Release, Debian>,
    pub(crate) services: String,
    /// The files of the fake MKE, with their paths in its images.
    pub(crate) ucp: Vec<(PathBuf, String)>,
}

/// The repositories and host images of the RPM-based systems.
#[derive(Clone, Debug)]
pub(crate) struct RpmImages {
    pub(crate) repositories: Rpms,
    /// The image of a Rocky Linux host.
    pub(crate) rocky: String,
    /// The image of a SLES host.
    pub(crate) sles: String,
}

/// The systems to build images for, in addition to Ubuntu. Each takes minutes, so a lab builds only what it uses.
#[derive(Clone, Debug, Default)]
pub(crate) struct Systems {
    pub(crate) has_rpm: bool,
    pub(crate) debian: BTreeSet<Release>,
}

/// Builds the artefacts that are not cached.
pub(crate) async fn ensure(paths: &Paths, systems: &Systems, progress: Progress) -> Result<Images> {
    let cache = Cache::new(paths.cache());
    let keys = keys::ensure(&cache).await?;
    let (base, packages, ucp) = tokio::try_join!(
        // The systemd of this release supports cgroup v1 and v2.
        base::ensure(&cache, paths, Release::Bookworm, progress),
        packages::ensure(&cache, paths, &keys, progress),
        fake_mke::files(paths),
    )?;
    let hosts = host::ids(&base.id, &keys, &packages);
    let services = services::id(&base.id);
    let make_hosts = async {
        if is_there(&hosts.bare).await && is_there(&hosts.engine).await {
            return Ok(());
        }
        host::make(&hosts, paths, &keys, &base, &packages, progress).await
    };
    let make_services = async {
        if is_there(&services).await {
            return Ok(());
        }
        services::make(&services, paths, &base, progress).await
    };
    let make_rpm_hosts = async {
        if !systems.has_rpm {
            return Ok(None);
        }
        let rpms = rpms::ensure(&cache, paths, &keys, &base, &packages, progress).await?;
        let image = async |system: &System| {
            let id = system.id(&base.id, &keys, &rpms);
            if !is_there(&id).await {
                system
                    .make(&id, paths, &keys, &base, &rpms, progress)
                    .await?;
            }
            anyhow::Ok(id.image())
        };
        let (rocky, sles) = tokio::try_join!(image(&rpm_host::ROCKY), image(&rpm_host::SLES))?;
        anyhow::Ok(Some(RpmImages {
            repositories: rpms,
            rocky,
            sles,
        }))
    };
    let make_debian = async {
        let mut built = BTreeMap::new();
        for &release in &systems.debian {
            let debian = debian::ensure(&cache, paths, &keys, release, progress).await?;
            built.insert(release, debian);
        }
        anyhow::Ok(built)
    };
    let (archive, (), (), rpm, debian) = tokio::try_join!(
        archive::ensure(&cache, paths, &keys, &base, progress),
        make_hosts,
        make_services,
        make_rpm_hosts,
        make_debian
    )?;
    Ok(Images {
        keys,
        packages,
        archive,
        rpm,
        debian,
        bare: hosts.bare.image(),
        engine: hosts.engine.image(),
        services: services.image(),
        ucp,
    })
}

pub(super) async fn is_there(id: &Id) -> bool {
    Cmd::new("docker")
        .args(["image", "inspect", &id.image()])
        .succeeds()
        .await
}
