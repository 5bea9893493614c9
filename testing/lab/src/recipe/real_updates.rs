//! Signed repositories with Debian's own updates, including their maintainer scripts.
//!
//! Debian's sources change without notice, so only the test cases that need these build them.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

use super::apt::Apt;
use super::archive::publish_downloads;
use super::debian::Release;
use super::keys::Keys;
use super::repository::publish;
use super::updates::SUITE;
use crate::cache::{Cache, Recipe, remove};
use crate::paths::{Paths, write};

/// Between them, these suites have two or three versions of each package that was ever updated.
const SUITES: [&str; 3] = ["bookworm", "bookworm-updates", "bookworm-security"];

/// The file of a repository that has a line `NAME OLDEST NEWEST` for each update.
const VERSIONS: &str = "versions";

/// Packages that are offered together. A Debian 12 host with an engine has all of them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Group {
    pub(crate) name: &'static str,
    packages: &'static str,
}

/// No process maps a library of this package.
pub(crate) const TIME_ZONES: Group = Group {
    name: "time-zones",
    packages: "tzdata",
};

/// Only `/proc` shows that these need a reboot. With libc among them, a list of names would do.
pub(crate) const LIBRARIES: Group = Group {
    name: "libraries",
    packages: "zlib1g liblzma5 libzstd1 libpam0g libpam-modules libpam-modules-bin libpam-runtime",
};

/// Several of these restart the engine or systemd, so a host must be drained first.
pub(crate) const SYSTEM: Group = Group {
    name: "system",
    packages: "libc6 libc-bin libssl3 openssl \
               systemd systemd-sysv libsystemd0 libsystemd-shared libudev1 \
               openssh-client openssh-server openssh-sftp-server sudo containerd docker.io",
};

const GROUPS: [Group; 3] = [TIME_ZONES, LIBRARIES, SYSTEM];

/// The oldest and the newest version of a package.
#[derive(Clone, Debug)]
pub(crate) struct Update {
    pub(crate) name: String,
    pub(crate) old: String,
    pub(crate) new: String,
}

/// The packages of all groups. Those of which Debian has only one version are left out.
pub(crate) struct RealUpdates {
    dir: PathBuf,
}

impl RealUpdates {
    /// Downloads the packages unless they are cached.
    pub(crate) async fn ensure(paths: &Paths, keys: &Keys) -> Result<Self> {
        let cache = Cache::new(paths.cache());
        let id = Recipe::new("real-updates")
            .with(&keys.id)
            .with_all(SUITES)
            .with_all(GROUPS.iter().flat_map(|group| [group.name, group.packages]))
            .id();
        if let Some(dir) = cache.ready(&id) {
            return Ok(Self { dir });
        }
        let part = Self {
            dir: cache.start(&id)?,
        };
        let work = paths.work().join("real-updates");
        remove(&work)?;
        let apt = Apt::open(&work, &SUITES).await?;
        for group in GROUPS {
            part.make(group, &apt, keys).await?;
        }
        remove(&work)?;
        let dir = cache.finish(&id, &part.dir)?;
        Ok(Self { dir })
    }

    /// Returns the directory with the oldest version of each package.
    pub(crate) fn oldest(&self) -> PathBuf {
        self.dir.join("oldest")
    }

    /// Returns the repository with the newest versions of a group.
    pub(crate) fn repository(&self, group: Group) -> PathBuf {
        self.dir.join(group.name)
    }

    pub(crate) fn updates(&self, group: Group) -> Result<Vec<Update>> {
        let path = self.repository(group).join(VERSIONS);
        let text = std::fs::read_to_string(&path)
            .with_context(|| format!("cannot read `{}`", path.display()))?;
        let updates: Option<_> = text.lines().map(parse_update).collect();
        updates.with_context(|| format!("`{}` is damaged", path.display()))
    }

    async fn make(&self, group: Group, apt: &Apt, keys: &Keys) -> Result<()> {
        let (mut oldest, mut newest, mut list) = (Vec::new(), Vec::new(), String::new());
        for name in group.packages.split_whitespace() {
            if let [new, .., old] = &apt.versions(name).await?[..] {
                oldest.push(format!("{name}={old}"));
                newest.push(format!("{name}={new}"));
                writeln!(list, "{name} {old} {new}")?;
            }
        }
        ensure!(
            !list.is_empty(),
            "Debian's sources have no update of: {}",
            group.packages
        );

        let repository = self.repository(group);
        apt.download(&oldest, &self.oldest()).await?;
        let pool = repository.join(SUITE.pool("main"));
        apt.download(&newest, &pool).await?;
        write(&repository.join(VERSIONS), list)?;
        let signer = keys.signer().await?;
        publish(&repository, SUITE, &["main"], &signer).await?;
        signer.close().await
    }
}

fn parse_update(line: &str) -> Option<Update> {
    let mut words = line.split(' ').map(str::to_owned);
    Some(Update {
        name: words.next()?,
        old: words.next()?,
        new: words.next()?,
    })
}

/// What one apt command needs from a release of Debian.
pub(crate) struct Transaction<'a> {
    pub(crate) release: Release,
    /// The content of the host's `/var/lib/dpkg/status`.
    pub(crate) status: &'a str,
    /// The arguments of `apt-get`.
    pub(crate) words: &'a [&'a str],
}

impl Transaction<'_> {
    /// Builds a repository with the packages unless it is cached. Its suite is the codename.
    pub(crate) async fn ensure(&self, paths: &Paths, keys: &Keys) -> Result<PathBuf> {
        let cache = Cache::new(paths.cache());
        let id = Recipe::new("real-transaction")
            .with_all([&keys.id, self.release.codename(), self.status])
            .with_all(self.words)
            .id();
        if let Some(dir) = cache.ready(&id) {
            return Ok(dir);
        }
        let part = cache.start(&id)?;
        let work = paths.work().join("real-transaction");
        self.make(&part, &work, keys).await?;
        cache.finish(&id, &part)
    }

    async fn make(&self, repository: &Path, work: &Path, keys: &Keys) -> Result<()> {
        remove(work)?;
        let apt = Apt::open(work, &[self.release.codename()]).await?;
        apt.download_for(self.status, self.words).await?;
        publish_downloads(work, repository, self.release.suite(), keys).await?;
        remove(work)
    }
}
