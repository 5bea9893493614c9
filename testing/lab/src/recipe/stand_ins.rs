//! Builds everything that imitates other software: the disguised hosts, the vendor's repositories and the fake MKE.

use std::path::PathBuf;

use anyhow::Result;

use super::archive::{self, Archive};
use super::base::Base;
use super::images::is_there;
use super::keys::Keys;
use super::packages::{self, Packages};
use super::rpm_host::{self, System};
use super::rpms::{self, Rpms};
use super::{Systems, fake_mke, host};
use crate::cache::Cache;
use crate::paths::Paths;
use crate::progress::Progress;

#[derive(Clone, Debug)]
pub(crate) struct StandIns {
    pub(crate) packages: Packages,
    pub(crate) archive: Archive,
    /// The image of an Ubuntu host without an engine.
    pub(crate) bare: String,
    /// The image of a host with the engine of the older channel.
    pub(crate) engine: String,
    /// `None` unless [`Systems`] asks for them.
    pub(crate) rpm: Option<RpmImages>,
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

/// Builds the stand-ins that `systems` asks for, unless they are cached.
pub(super) async fn ensure(
    cache: &Cache,
    paths: &Paths,
    keys: &Keys,
    base: &Base,
    systems: &Systems,
    progress: Progress,
) -> Result<Option<StandIns>> {
    if !systems.has_stand_ins {
        return Ok(None);
    }
    let (packages, archive, ucp) = tokio::try_join!(
        packages::ensure(cache, paths, keys, progress),
        archive::ensure(cache, paths, keys, base, progress),
        fake_mke::files(paths),
    )?;
    let hosts = host::ids(&base.id, keys, &packages);
    let make_hosts = async {
        if is_there(&hosts.bare).await && is_there(&hosts.engine).await {
            return Ok(());
        }
        host::make(&hosts, paths, keys, base, &packages, progress).await
    };
    let make_rpm_hosts = async {
        if !systems.has_rpm {
            return Ok(None);
        }
        let rpms = rpms::ensure(cache, paths, keys, base, &packages, progress).await?;
        let image = async |system: &System| {
            let id = system.id(&base.id, keys, &rpms);
            if !is_there(&id).await {
                system.make(&id, paths, keys, base, &rpms, progress).await?;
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
    let ((), rpm) = tokio::try_join!(make_hosts, make_rpm_hosts)?;
    Ok(Some(StandIns {
        packages,
        archive,
        bare: hosts.bare.image(),
        engine: hosts.engine.image(),
        rpm,
        ucp,
    }))
}
