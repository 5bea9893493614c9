//! The base of every root file system of the lab: a minimal Debian, from the machine's own mirror.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};

use super::debian::Release;
use crate::cache::{Cache, Recipe, remove};
use crate::command::Cmd;
use crate::machine::{is_root, mirror};
use crate::paths::{Paths, write};
use crate::progress::Progress;

/// The packages preinstalled on hosts, in addition to the essential ones.
const PACKAGES: &str = "systemd,systemd-sysv,dbus,openssh-server,sudo,iproute2,curl,ca-certificates,\
    gnupg,iptables,kmod,procps,hostname,less,iputils-ping,netbase,libseccomp2,libdevmapper1.02.1,\
    libnftables1";

/// A copy of this machine's apt settings, which exists only during the build.
const SETTINGS: &str = "etc/apt/apt.conf.d/99machine";

/// The tarball of the base root file system.
#[derive(Clone, Debug)]
pub(crate) struct Base {
    archive: PathBuf,
    /// The cache key, which dependent recipes use as an input.
    pub(crate) id: String,
}

/// Builds the base unless it is cached.
pub(crate) async fn ensure(
    cache: &Cache,
    paths: &Paths,
    release: Release,
    progress: Progress,
) -> Result<Base> {
    let suite = release.codename();
    let id = Recipe::new("base")
        .with(suite)
        .with(PACKAGES)
        .with("1")
        .id();
    let archive = match cache.ready(&id) {
        Some(archive) => archive,
        None => {
            if !is_root() {
                bail!("the images of the lab can be built only by root: run this with sudo once");
            }
            let part = cache.start(&id)?;
            make(&part, paths, suite).await?;
            progress.say(format!("the base root file system of {suite} is ready"));
            cache.finish(&id, &part)?
        }
    };
    Ok(Base {
        archive,
        id: id.file_name(),
    })
}

async fn make(archive: &Path, paths: &Paths, suite: &str) -> Result<()> {
    let root = paths.work().join(format!("base-{suite}"));
    remove(&root)?;
    let log = paths.logs().join(format!("debootstrap-{suite}.log"));
    let debootstrap = Cmd::new("debootstrap")
        .args(["--arch=amd64", "--variant=minbase"])
        .arg(format!("--include={PACKAGES}"))
        .arg("--keyring=/usr/share/keyrings/debian-archive-keyring.gpg")
        .arg(suite)
        .arg(&root)
        .arg(mirror::find()?)
        .within(Duration::from_secs(900));
    let finished = debootstrap.finish().await?;
    write(&log, format!("{}{}", finished.stdout, finished.stderr))?;
    if !finished.status.success() {
        bail!(
            "debootstrap ended with status {}; see `{}`",
            finished.code(),
            log.display()
        );
    }
    Cmd::new("chroot")
        .arg(&root)
        .args(["apt-get", "clean"])
        .run()
        .await?;
    Cmd::new("tar")
        .args(["--zstd", "--numeric-owner", "-C"])
        .arg(&root)
        .arg("-cf")
        .arg(archive)
        .arg(".")
        .within(Duration::from_secs(300))
        .run()
        .await?;
    remove(&root)
}

impl Base {
    /// Unpacks the base into a directory of its own.
    pub(crate) async fn unpack(&self, paths: &Paths, name: &str) -> Result<RootFs> {
        let dir = paths.work().join(name);
        remove(&dir)?;
        std::fs::create_dir_all(&dir)
            .with_context(|| format!("cannot create `{}`", dir.display()))?;
        Cmd::new("tar")
            .args(["--zstd", "--numeric-owner", "-xpf"])
            .arg(&self.archive)
            .arg("-C")
            .arg(&dir)
            .within(Duration::from_secs(300))
            .run()
            .await?;
        Ok(RootFs { dir })
    }
}

/// An unpacked root file system that is being customised.
pub(crate) struct RootFs {
    pub(crate) dir: PathBuf,
}

impl RootFs {
    /// Resolves a path relative to this root.
    pub(crate) fn path(&self, path: &str) -> PathBuf {
        self.dir.join(path)
    }

    /// Returns a command that runs in the chroot.
    pub(crate) fn chroot(&self, program: &str) -> Cmd {
        Cmd::new("chroot")
            .arg(&self.dir)
            .arg(program)
            .env("DEBIAN_FRONTEND", "noninteractive")
            .env("LC_ALL", "C.UTF-8")
            .within(Duration::from_secs(600))
    }

    /// Installs packages from this machine's mirror. The setup of `open_apt` stays in place.
    pub(crate) async fn install(&self, packages: &[&str]) -> Result<()> {
        self.open_apt().await?;
        self.chroot("apt-get")
            .args(["install", "-y", "-qq", "--no-install-recommends"])
            .args(packages)
            .run()
            .await?;
        Ok(())
    }

    /// Gives apt in the chroot access to this machine's mirror, and prevents packages from starting services.
    pub(crate) async fn open_apt(&self) -> Result<()> {
        write(&self.path(SETTINGS), mirror::settings()?)?;
        crate::paths::write_mode(
            &self.path("usr/sbin/policy-rc.d"),
            "#!/bin/sh\nexit 101\n",
            0o755,
        )?;
        let resolv = std::fs::read("/etc/resolv.conf").context("cannot read `/etc/resolv.conf`")?;
        remove(&self.path("etc/resolv.conf"))?;
        write(&self.path("etc/resolv.conf"), resolv)?;
        self.chroot("apt-get").args(["update", "-qq"]).run().await?;
        Ok(())
    }

    /// Undoes `open_apt`, and clears apt's caches.
    pub(crate) async fn close_apt(&self) -> Result<()> {
        self.chroot("apt-get").arg("clean").run().await?;
        for path in [
            SETTINGS,
            "usr/sbin/policy-rc.d",
            "etc/resolv.conf",
            "var/lib/apt/lists",
        ] {
            remove(&self.path(path))?;
        }
        write(&self.path("etc/resolv.conf"), "")?;
        for path in [
            "var/cache/apt/pkgcache.bin",
            "var/cache/apt/srcpkgcache.bin",
        ] {
            remove(&self.path(path))?;
        }
        std::fs::create_dir_all(self.path("var/lib/apt/lists/partial"))
            .context("cannot create apt's list directory")
    }

    /// Removes documentation and locales to shrink the image.
    pub(crate) fn slim(&self) -> Result<()> {
        for path in [
            "usr/share/doc",
            "usr/share/man",
            "usr/share/locale",
            "usr/share/info",
        ] {
            remove(&self.path(path))?;
            std::fs::create_dir_all(self.path(path))
                .with_context(|| format!("cannot create `{path}`"))?;
        }
        Ok(())
    }

    /// Imports the file system as a Docker image.
    pub(crate) async fn import(&self, image: &str, changes: &[&str]) -> Result<()> {
        let tar = Cmd::new("tar")
            .arg("-C")
            .arg(&self.dir)
            .args(["--numeric-owner", "-c", "."]);
        let mut import = Cmd::new("docker")
            .arg("import")
            .within(Duration::from_secs(300));
        for change in changes {
            import = import.arg("--change").arg(change);
        }
        tar.pipe_into(import.arg("-").arg(image)).await?;
        Ok(())
    }

    pub(crate) fn discard(self) -> Result<()> {
        remove(&self.dir)
    }
}
