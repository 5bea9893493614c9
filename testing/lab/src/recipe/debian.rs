//! Builds undisguised, minimal Debian hosts, and an archive with Debian's unmodified packages for each release.

use std::path::{Path, PathBuf};

use anyhow::Result;

use super::archive;
use super::base::{self, Base, RootFs};
use super::host::{self, CHANGES};
use super::images::is_there;
use super::keys::Keys;
use super::repository::Suite;
use crate::cache::{Cache, Recipe, remove};
use crate::paths::{Paths, write};
use crate::progress::Progress;

/// The URL of the archive.
const ARCHIVE: &str = "http://archive.lab/debian";

/// The packages that hosts keep, in addition to the required ones. Like a minimal installation, they have no curl,
/// gpg, iptables or CA certificates.
const KEPT: &[&str] = &[
    "dbus",
    "iproute2",
    "iputils-ping",
    "kmod",
    "less",
    "netbase",
    "openssh-server",
    "procps",
    "sudo",
    "systemd-sysv",
];

/// The packages in the archive, in addition to the tools of [`archive`]. Ansible needs those for Python.
///
/// Of the engine's recommendations, there are only those that affect containers. apt skips the others (git, criu and
/// needrestart, with Perl and Python), which would be 60 more packages on each host.
const OFFERED: &[&str] = &["apparmor", "docker.io", "python3-apt", "python3-docker"];

/// All hosts share one disk, so waiting for each file to reach it would dominate an install.
const DPKG: &str = "force-unsafe-io\n";

/// Removes all packages that the arguments do not need.
const MINIMISE: &str = r#"
set -eu
apt-mark auto $(dpkg-query -W -f '${Package} ')
apt-mark manual "$@"
apt-get autoremove --purge -y -qq -o APT::AutoRemove::RecommendsImportant=false \
    -o APT::AutoRemove::SuggestsImportant=false
apt-mark manual $(dpkg-query -W -f '${Package} ')
"#;

/// A release of Debian.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Release {
    Bookworm,
    Trixie,
}

impl Release {
    pub(crate) fn codename(self) -> &'static str {
        match self {
            Self::Bookworm => "bookworm",
            Self::Trixie => "trixie",
        }
    }

    pub(super) fn suite(self) -> Suite {
        Suite {
            name: self.codename(),
            origin: "Debian",
        }
    }
}

/// The artefacts of one release.
#[derive(Clone, Debug)]
pub(crate) struct Debian {
    /// The image of a host without an engine.
    pub(crate) image: String,
    /// The directory served as `dists/CODENAME` in the archive.
    pub(crate) dist: PathBuf,
}

/// Builds the image and the archive unless they are cached.
pub(crate) async fn ensure(
    cache: &Cache,
    paths: &Paths,
    keys: &Keys,
    release: Release,
    progress: Progress,
) -> Result<Debian> {
    let base = base::ensure(cache, paths, release, progress).await?;
    let id = host::common(Recipe::new("debian"), &base.id, keys)
        .with_all([ARCHIVE, DPKG, MINIMISE])
        .with_all(KEPT)
        .with("and")
        .with_all(offered(release))
        .id();
    let dir = match cache.ready(&id) {
        Some(dir) if is_there(&id).await => dir,
        cached => {
            let part = cache.start(&id)?;
            let root = minimal(&base, paths, release).await?;
            make_archive(&root, &part, keys, release).await?;
            write(&root.path("etc/dpkg/dpkg.cfg.d/lab"), DPKG)?;
            host::trust_archive(&root, keys, ARCHIVE, release.codename()).await?;
            host::configure_host(&root, keys).await?;
            root.import(&id.image(), CHANGES).await?;
            root.discard()?;
            progress.say(format!(
                "the image and the archive of Debian {} are ready",
                release.codename()
            ));
            if let Some(old) = cached {
                remove(&old)?;
            }
            cache.finish(&id, &part)?
        }
    };
    Ok(Debian {
        image: id.image(),
        dist: dir.join(release.suite().dist()),
    })
}

fn offered(release: Release) -> Vec<&'static str> {
    let client: &[&str] = match release {
        Release::Bookworm => &[],
        Release::Trixie => &["docker-cli"],
    };
    [OFFERED, client, archive::ABSENT, archive::PRESENT].concat()
}

/// Derives a minimal system from the base, which takes a fraction of the time of another `debootstrap`.
async fn minimal(base: &Base, paths: &Paths, release: Release) -> Result<RootFs> {
    let root = base
        .unpack(paths, &format!("debian-{}", release.codename()))
        .await?;
    root.open_apt().await?;
    root.chroot("sh")
        .args(["-c", MINIMISE, "sh"])
        .args(KEPT)
        .run()
        .await?;
    Ok(root)
}

/// Publishes what `root` lacks to install the offered packages.
async fn make_archive(root: &RootFs, dir: &Path, keys: &Keys, release: Release) -> Result<()> {
    root.chroot("apt-get")
        .args([
            "install",
            "-y",
            "-qq",
            "--no-install-recommends",
            "--download-only",
        ])
        .args(offered(release))
        .run()
        .await?;
    archive::publish_downloads(&root.dir, dir, release.suite(), keys).await
}
