//! Stand-ins for the RPM repositories of the distributions and of Mirantis. The latter have two variants: one with
//! real engines, and one with the stub packages that the recordings in `testing/conformance` use.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use conformance::Package;

use super::base::Base;
use super::keys::Keys;
use super::packages::{NEW_CHANNEL, OLD_CHANNEL, Packages, one_deb, upstream_version, version_of};
use super::rpm::{BUILD, INDEX, RpmBuilder, SIGN, TOOLS, specification};
use crate::cache::{Cache, Recipe};
use crate::command::Cmd;
use crate::paths::{Paths, write};
use crate::progress::Progress;

/// The distributions' packages, and stubs of the MCR packages.
const TABLE: &str = include_str!("../../../conformance/packages.txt");

/// The MCR channels.
const CHANNELS: [&str; 2] = [OLD_CHANNEL, NEW_CHANNEL];

/// An RPM-based distribution.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Distribution {
    /// The dist tag of its packages, which is also the name of its conformance state.
    pub(crate) mark: &'static str,
    /// `vendor/release` is its path in the URLs of the Mirantis repositories.
    vendor: &'static str,
    release: &'static str,
}

/// Rocky Linux 9.
pub(crate) const ROCKY: Distribution = Distribution {
    mark: "el9",
    vendor: "rocky",
    release: "9/x86_64",
};

/// SLES 15.
pub(crate) const SLES: Distribution = Distribution {
    mark: "sles15",
    vendor: "sles",
    release: "15/x86_64",
};

const DISTRIBUTIONS: [Distribution; 2] = [ROCKY, SLES];

/// Selects the packages that the Mirantis repositories serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Engines {
    /// Working engines.
    Real,
    /// The stubs from `packages.txt`, whose files have a few bytes each.
    Small,
}

impl Engines {
    fn directory(self) -> &'static str {
        match self {
            Self::Real => "engines",
            Self::Small => "small",
        }
    }
}

/// An MCR package, built from the files of the corresponding `.deb`.
struct Engine {
    name: &'static str,
    epoch: Option<&'static str>,
    relations: &'static [&'static str],
    scripts: &'static [(&'static str, &'static str)],
}

const ENGINES: &[Engine] = &[
    Engine {
        name: "containerd.io",
        epoch: None,
        relations: &[
            "Provides: runc",
            "Requires: /bin/sh",
            "Requires: systemd",
            "Conflicts: runc",
        ],
        scripts: &[
            ("post", include_str!("../../files/containerd.io.post")),
            ("preun", include_str!("../../files/containerd.io.preun")),
            ("postun", include_str!("../../files/containerd.io.postun")),
        ],
    },
    Engine {
        name: "docker-ee-cli",
        epoch: Some("1"),
        relations: &["Requires: /bin/sh", "Conflicts: docker-ce-cli"],
        scripts: &[],
    },
    Engine {
        name: "docker-ee",
        epoch: Some("3"),
        relations: &[
            "Requires: /bin/sh",
            "Requires: containerd.io >= 1.6.4",
            "Requires: docker-ee-cli = 1:%{version}-%{release}",
            "Requires: iptables",
            "Requires: systemd",
            "Conflicts: docker-ce",
        ],
        scripts: &[
            ("post", include_str!("../../files/docker-ee.post")),
            ("preun", include_str!("../../files/docker-ee.preun")),
            ("postun", include_str!("../../files/docker-ee.postun")),
        ],
    },
];

/// The built RPM repositories.
#[derive(Clone, Debug)]
pub(crate) struct Rpms {
    dir: PathBuf,
    /// The cache key, which dependent recipes use as an input.
    pub(crate) id: String,
}

impl Rpms {
    /// Returns the parent directory of the distribution repositories, such as `http://archive.lab/el9`.
    pub(crate) fn archive(&self) -> PathBuf {
        self.dir.join("archive")
    }

    /// Returns the Mirantis repositories, as pairs of URL path and local directory.
    pub(crate) fn products(&self, engines: Engines) -> Vec<(&'static str, PathBuf)> {
        let from = self.dir.join(engines.directory());
        let vendors = DISTRIBUTIONS.iter().map(|one| one.vendor);
        vendors.map(|vendor| (vendor, from.join(vendor))).collect()
    }

    /// Returns the directory with the preinstalled packages of `distribution`.
    pub(crate) fn installed(&self, distribution: Distribution) -> PathBuf {
        self.dir.join("installed").join(distribution.mark)
    }
}

/// Builds the repositories unless they are cached.
pub(crate) async fn ensure(
    cache: &Cache,
    paths: &Paths,
    keys: &Keys,
    base: &Base,
    packages: &Packages,
    progress: Progress,
) -> Result<Rpms> {
    let scripts = ENGINES.iter().flat_map(|engine| engine.scripts);
    let relations = ENGINES.iter().flat_map(|engine| engine.relations);
    let id = Recipe::new("rpms")
        .with(&keys.id)
        .with(&base.id)
        .with(&packages.id)
        .with_all([TABLE, BUILD, SIGN, INDEX])
        .with_all(TOOLS)
        .with_all(scripts.flat_map(|(name, text)| [*name, *text]))
        .with_all(relations)
        .with("2")
        .id();
    let dir = match cache.ready(&id) {
        Some(dir) => dir,
        None => {
            let part = cache.start(&id)?;
            make(&part, paths, keys, base, packages).await?;
            progress.say("the repositories of the hosts with rpm are ready");
            cache.finish(&id, &part)?
        }
    };
    Ok(Rpms {
        dir,
        id: id.file_name(),
    })
}

async fn make(
    part: &Path,
    paths: &Paths,
    keys: &Keys,
    base: &Base,
    packages: &Packages,
) -> Result<()> {
    let workshop = RpmBuilder::open(base, paths).await?;
    for distribution in DISTRIBUTIONS {
        add_table(&workshop, distribution)?;
        for channel in CHANNELS {
            let debs = packages.of_channel(channel);
            let place = product(Engines::Real, distribution, channel);
            for engine in ENGINES {
                let deb = one_deb(&debs, engine.name)?;
                let version = version_of(&deb).await?;
                let name = format!("{channel}/{}", engine.name);
                let payload = workshop.unpack(&deb, &name).await?;
                let version = upstream_version(&version);
                let text = engine.specification(version, distribution, &payload);
                workshop.add(&place, engine.name, &text)?;
            }
        }
    }
    workshop.build(keys).await?;
    let public = std::fs::read(keys.repository_public()).context("cannot read the signing key")?;
    for distribution in DISTRIBUTIONS {
        let mark = distribution.mark;
        workshop.index(&format!("archive/{mark}/base")).await?;
        write(&workshop.built(&format!("archive/{mark}/gpg")), &public)?;
        for engines in [Engines::Real, Engines::Small] {
            for channel in CHANNELS {
                workshop
                    .index(&product(engines, distribution, channel))
                    .await?;
            }
            let key = format!("{}/{}/gpg", engines.directory(), distribution.vendor);
            write(&workshop.built(&key), &public)?;
        }
    }
    Cmd::new("cp")
        .args(["-r", "--"])
        .arg(workshop.built("."))
        .arg(part)
        .run()
        .await?;
    workshop.close()
}

/// Adds a spec file for each package of `distribution` in `packages.txt`.
fn add_table(workshop: &RpmBuilder, distribution: Distribution) -> Result<()> {
    let mark = distribution.mark;
    for package in Package::read_all(TABLE, mark)? {
        let base = format!("archive/{mark}/base");
        let places = match package.place.as_str() {
            // Preinstalled packages are also available from the base repository.
            "installed" => vec![format!("installed/{mark}"), base],
            "base" => vec![base],
            channel => vec![product(Engines::Small, distribution, channel)],
        };
        // A package may have several versions.
        let name = format!("{}-{}", package.name, package.version);
        for place in places {
            workshop.add(&place, &name, &specification(&package))?;
        }
    }
    Ok(())
}

/// Returns the directory of a channel, relative to the build output.
fn product(engines: Engines, distribution: Distribution, channel: &str) -> String {
    let Distribution {
        vendor, release, ..
    } = distribution;
    format!("{}/{vendor}/{release}/{channel}", engines.directory())
}

impl Engine {
    fn specification(&self, version: &str, distribution: Distribution, payload: &str) -> String {
        let Self {
            name,
            epoch,
            relations,
            scripts,
        } = self;
        let epoch = epoch.map_or_else(String::new, |epoch| format!("Epoch: {epoch}\n"));
        let relations: String = relations.iter().map(|line| format!("{line}\n")).collect();
        let scripts: String = scripts
            .iter()
            .map(|(script, text)| format!("%{script}\n{text}\n"))
            .collect();
        // zstd is fast to pack and unpack. With rpm's default compression, each package takes about 15 s.
        format!(
            "%define _binary_payload w3.zstdio\n\
             Name: {name}\nVersion: {version}\nRelease: 1.{mark}\nVendor: Lab\nLicense: ASL 2.0\n\
             Summary: {name} for the lab, repacked from Debian\nAutoReqProv: no\n{epoch}{relations}\n\
             %description\n{name} for the lab, repacked from Debian.\n\n\
             %install\nmkdir -p %{{buildroot}}\ncp -a {payload}/. %{{buildroot}}/\n\n{scripts}\
             %files\n%attr(0755,root,root) /usr/bin/*\n{units}",
            mark = distribution.mark,
            units = if scripts.is_empty() {
                ""
            } else {
                "%attr(0644,root,root) /usr/lib/systemd/system/*\n"
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_engine_is_packed_with_its_units_and_scripts() {
        let text = ENGINES[2].specification("26.1.5", ROCKY, "/build/payload/x");

        for line in [
            "Epoch: 3",
            "Version: 26.1.5",
            "Release: 1.el9",
            "Requires: docker-ee-cli = 1:%{version}-%{release}",
            "%preun",
            "%attr(0644,root,root) /usr/lib/systemd/system/*",
        ] {
            assert!(text.lines().any(|found| found == line), "{line}:\n{text}");
        }
    }

    #[test]
    fn channel_paths_match_the_layout_launchpad_expects() {
        assert_eq!(
            product(Engines::Real, SLES, OLD_CHANNEL),
            "engines/sles/15/x86_64/stable-20.10"
        );
        assert_eq!(
            product(Engines::Small, ROCKY, NEW_CHANNEL),
            "small/rocky/9/x86_64/stable-26.1"
        );
    }
}
