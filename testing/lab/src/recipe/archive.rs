//! A stand-in for the Ubuntu archive, signed by the lab, with only the packages that hosts may need to install.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};

use super::base::Base;
use super::keys::Keys;
use super::repository::{Suite, UBUNTU, publish};
use crate::cache::{Cache, Recipe};
use crate::paths::Paths;
use crate::progress::Progress;

/// Packages that are not preinstalled on hosts.
pub(super) const ABSENT: &[&str] = &[
    "apt-utils",
    "fish",
    "jq",
    "nftables",
    "opendoas",
    "pigz",
    "socat",
    "tcsh",
    "wget",
    "zsh",
];

/// Preinstalled packages and engine libraries, which a real archive also offers.
pub(super) const PRESENT: &[&str] = &[
    "ca-certificates",
    "curl",
    "gnupg",
    "iptables",
    "iputils-ping",
    "libcap2",
    "libdevmapper1.02.1",
    "libseccomp2",
    "libsystemd0",
    "openssh-client",
    "openssh-server",
];

#[derive(Clone, Debug)]
pub(crate) struct Archive {
    /// The directory served as `http://archive.lab/ubuntu`.
    pub(crate) dir: PathBuf,
}

/// Builds the archive unless it is cached.
pub(crate) async fn ensure(
    cache: &Cache,
    paths: &Paths,
    keys: &Keys,
    base: &Base,
    progress: Progress,
) -> Result<Archive> {
    let id = Recipe::new("archive")
        .with(&keys.id)
        .with(&base.id)
        .with_all(ABSENT)
        .with("and")
        .with_all(PRESENT)
        .with("2")
        .id();
    let dir = match cache.ready(&id) {
        Some(dir) => dir,
        None => {
            let part = cache.start(&id)?;
            make(&part, paths, keys, base).await?;
            progress.say("the hosts' distribution archive is ready");
            cache.finish(&id, &part)?
        }
    };
    Ok(Archive { dir })
}

async fn make(part: &Path, paths: &Paths, keys: &Keys, base: &Base) -> Result<()> {
    let root = base.unpack(paths, "archive").await?;
    root.open_apt().await?;
    // An empty dpkg status makes apt download all dependencies, too.
    let nothing = "Dir::State::status=/dev/null";
    root.chroot("apt-get")
        .args(["install", "-y", "-qq", "--no-install-recommends"])
        .args(["--download-only", "-o", nothing])
        .args(ABSENT)
        .args(PRESENT)
        .run()
        .await?;
    publish_downloads(&root.dir, part, UBUNTU, keys).await?;
    root.discard()
}

/// Moves the packages that apt has downloaded in `root` into a signed repository in `dir`.
pub(super) async fn publish_downloads(
    root: &Path,
    dir: &Path,
    suite: Suite,
    keys: &Keys,
) -> Result<()> {
    let to = dir.join(suite.pool("main"));
    std::fs::create_dir_all(&to).with_context(|| format!("cannot create `{}`", to.display()))?;
    let from = root.join("var/cache/apt/archives");
    for entry in std::fs::read_dir(&from).context("cannot read apt's archives")? {
        let path = entry.context("cannot read apt's archives")?.path();
        if let (Some("deb"), Some(name)) = (
            path.extension().and_then(|extension| extension.to_str()),
            path.file_name(),
        ) {
            std::fs::rename(&path, to.join(name))
                .with_context(|| format!("cannot move `{}`", path.display()))?;
        }
    }
    let signer = keys.signer().await?;
    publish(dir, suite, &["main"], &signer).await?;
    signer.close().await
}
