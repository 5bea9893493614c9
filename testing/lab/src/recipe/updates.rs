//! Signed repositories with updates of the operating system, for apt and for rpm.
//!
//! The packages are small stand-ins. Their names, dependencies, configuration files and scripts are
//! what matters to a package manager, and to `patch`.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::Result;

use super::base;
use super::debian::Release;
use super::keys::Keys;
use super::repository::{Suite, publish};
use super::rpm::RpmBuilder;
use crate::cache::{Cache, Recipe};
use crate::command::Cmd;
use crate::paths::{Paths, write, write_mode};
use crate::progress::Progress;

pub(crate) const SUITE: Suite = Suite {
    name: "updates",
    origin: "Lab",
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Format {
    Deb,
    Rpm,
}

/// The repository, the name, the version, a dependency, and the script that follows the install.
/// Each package has the configuration file `/etc/NAME.conf`.
const PACKAGES: &[[&str; 5]] = &[
    ["initial", "libdemo", "1.0", "", ":"],
    ["initial", LOADED, "1.0", "", ":"],
    ["initial", "flaky", "1.0", "", ":"],
    ["initial", "intel-microcode", "1.0", "", ":"],
    // Unlike microcode, VPN software is installed only after the drain.
    ["initial", "wireguard-lab", "1.0", "", ":"],
    ["initial", "linux-image-lab", "1.0", "", ":"],
    ["initial", "moby-engine", "27.1", "", ":"],
    ["library", "libdemo", "1.1", "", ":"],
    ["loaded", LOADED, "1.1", "", ":"],
    ["kernel", "linux-image-lab", "1.1", "linux-image-99", ":"],
    // A container keeps the kernel of this machine, so this one has another flavour.
    [
        "kernel",
        "linux-image-99",
        "1.0",
        "",
        "mkdir -p /boot; touch /boot/vmlinuz-99.0.0-1-lab",
    ],
    ["kernel", "moby-engine", "27.2", "", ":"],
    ["kernel", "moby-engine", "28.0", "", ":"],
    ["routine", "linux-image-lab", "1.1", "", ":"],
    ["routine", "libdemo", "1.1", "", ":"],
    ["failing", "flaky", "1.1", "", "test -e /srv/repaired"],
    ["failing", "wireguard-lab", "1.1", "", ":"],
    ["corrected", "flaky", "1.2", "", ":"],
    ["corrected", "wireguard-lab", "1.1", "", ":"],
    ["busy", "unrelated", "1.0", "", SLOW],
    ["slow", "intel-microcode", "1.2", "", SLOW],
    ["breaking", "wireguard-lab", "1.2", "", "touch /srv/broken"],
];

/// The package that has a real shared library, which is a copy of a small one of glibc.
const LOADED: &str = "libloaded";
const LIBRARY: &str = "/usr/lib/libloaded.so.1";
const ORIGINAL: &str = "/usr/lib/x86_64-linux-gnu/libanl.so.1";

const SLOW: &str = "touch /srv/installing; while [ -e /srv/hold ]; do sleep 0.1; done";

/// Builds the repositories unless they are cached, and returns the directory that contains them.
pub(crate) async fn ensure(
    paths: &Paths,
    keys: &Keys,
    format: Format,
    progress: Progress,
) -> Result<PathBuf> {
    let cache = Cache::new(paths.cache());
    let id = Recipe::new("updates")
        .with(&keys.id)
        .with(format!("{format:?}"))
        .with_all(PACKAGES.iter().flatten())
        .id();
    if let Some(dir) = cache.ready(&id) {
        return Ok(dir);
    }
    let part = cache.start(&id)?;
    match format {
        Format::Deb => make_debs(&part, keys).await?,
        Format::Rpm => {
            let base = base::ensure(&cache, paths, Release::Bookworm, progress).await?;
            let builder = RpmBuilder::open(&base, paths).await?;
            make_rpms(&part, keys, &builder).await?;
            builder.close()?;
        }
    }
    cache.finish(&id, &part)
}

fn repositories() -> Vec<&'static str> {
    let mut names: Vec<&str> = PACKAGES
        .iter()
        .map(|[repository, ..]| *repository)
        .collect();
    names.dedup();
    names
}

async fn make_debs(part: &Path, keys: &Keys) -> Result<()> {
    for [repository, name, version, needs, script] in PACKAGES {
        let tree = tempfile::tempdir()?;
        let root = tree.path().join("root");
        let mut control = format!(
            "Package: {name}\nVersion: {version}\nArchitecture: all\nMaintainer: Lab\n\
             Description: An update\n"
        );
        if !needs.is_empty() {
            writeln!(control, "Depends: {needs}")?;
        }
        write(&root.join("DEBIAN/control"), control)?;
        write(
            &root.join("DEBIAN/conffiles"),
            format!("/etc/{name}.conf\n"),
        )?;
        write_mode(
            &root.join("DEBIAN/postinst"),
            format!("#!/bin/sh\n{script}\n"),
            0o755,
        )?;
        write(&root.join(format!("etc/{name}.conf")), version)?;
        if *name == LOADED {
            write(&root.join(&LIBRARY[1..]), std::fs::read(ORIGINAL)?)?;
        }
        let pool = part.join(repository).join(SUITE.pool("main"));
        std::fs::create_dir_all(&pool)?;
        Cmd::new("dpkg-deb")
            .arg("--build")
            .arg(&root)
            .arg(&pool)
            .run()
            .await?;
    }
    let signer = keys.signer().await?;
    for repository in repositories() {
        publish(&part.join(repository), SUITE, &["main"], &signer).await?;
    }
    signer.close().await
}

async fn make_rpms(part: &Path, keys: &Keys, builder: &RpmBuilder) -> Result<()> {
    for [repository, name, version, needs, script] in PACKAGES {
        let mut text = format!(
            "Name: {name}\nVersion: {version}\nRelease: 1\nSummary: An update\nLicense: MIT\n\
             BuildArch: noarch\nAutoReqProv: no\n"
        );
        if !needs.is_empty() {
            writeln!(text, "Requires: {needs}")?;
        }
        let (mut copy, mut library) = (String::new(), "");
        if *name == LOADED {
            copy = format!("install -D {ORIGINAL} %{{buildroot}}{LIBRARY}\n");
            library = LIBRARY;
            text.insert_str(
                0,
                "%define _binaries_in_noarch_packages_terminate_build 0\n",
            );
        }
        write!(
            text,
            "%description\nAn update.\n%install\nmkdir -p %{{buildroot}}/etc\n\
             echo {version} >%{{buildroot}}/etc/{name}.conf\n{copy}%post\n{script}\n\
             %files\n%config(noreplace) /etc/{name}.conf\n{library}\n"
        )?;
        builder.add(repository, &format!("{name}-{version}"), &text)?;
    }
    builder.build(keys).await?;
    std::fs::create_dir_all(part)?;
    for repository in repositories() {
        builder.index(repository).await?;
        Cmd::new("cp")
            .arg("-R")
            .arg(builder.built(repository))
            .arg(part)
            .run()
            .await?;
    }
    Ok(())
}
