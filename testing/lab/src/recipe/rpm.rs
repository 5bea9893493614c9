//! Builds, signs and indexes RPM packages in a chroot.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use conformance::Package;

use super::base::{Base, RootFs};
use super::keys::{Keys, SIGNER};
use super::packages;
use crate::paths::{Paths, write};

/// The Debian packages of the build tools.
pub(super) const TOOLS: &[&str] = &["createrepo-c", "rpm"];

/// Builds all spec files below `/build/specs`. The timestamps and the build host are fixed, so that the output of
/// `rpm -qi` is reproducible.
pub(super) const BUILD: &str = r#"
set -eu
export SOURCE_DATE_EPOCH=1700000000
cd /build/specs
for place in $(find . -name '*.spec' -printf '%h\n' | sort -u); do
    mkdir -p "/build/out/$place"
    rpmbuild -bb --quiet --target x86_64 --define '_topdir /build/top' --define "_rpmdir /build/out/$place" \
        --define '_rpmfilename %%{NAME}-%%{VERSION}-%%{RELEASE}.%%{ARCH}.rpm' \
        --define '_build_id_links none' --define 'debug_package %{nil}' --define '__os_install_post %{nil}' \
        --define '_buildhost build.lab' --define 'use_source_date_epoch_as_buildtime 1' \
        --define 'clamp_mtime_to_source_date_epoch 1' "$place"/*.spec
done
"#;

/// Signs all packages below `/build/out`. Debian's rpm looks for gpg under its old name.
pub(super) const SIGN: &str = r#"
set -eu
gpg --batch --quiet --import /build/secret.asc
find /build/out -name '*.rpm' -exec rpmsign --define '__gpg /usr/bin/gpg' --define "_gpg_name $1" \
    --define '_gpg_digest_algo sha256' --addsign {} +
gpgconf --kill gpg-agent
"#;

/// Makes a repository of the packages in a directory, and signs its index.
pub(super) const INDEX: &str = r#"
set -eu
createrepo_c --quiet "$1"
gpg --batch --yes --armor --detach-sign "$1/repodata/repomd.xml"
gpg --batch --armor --export "$2" >"$1/repodata/repomd.xml.key"
gpgconf --kill gpg-agent
"#;

/// A chroot with the RPM tools. Packages are built in its `/build`.
pub(super) struct RpmBuilder {
    root: RootFs,
}

impl RpmBuilder {
    /// Unpacks the base and installs the tools.
    pub(super) async fn open(base: &Base, paths: &Paths) -> Result<Self> {
        let root = base.unpack(paths, "rpms").await?;
        root.install(TOOLS).await?;
        Ok(Self { root })
    }

    /// Adds a spec file, whose package is built into the output directory `place`.
    pub(super) fn add(&self, place: &str, name: &str, specification: &str) -> Result<()> {
        let dir = self.root.path("build/specs").join(place);
        write(&dir.join(format!("{name}.spec")), specification)
    }

    /// Unpacks a `.deb` for use by a spec file, and returns the path of its files inside the chroot.
    pub(super) async fn unpack(&self, deb: &Path, name: &str) -> Result<String> {
        let inside = format!("build/payload/{name}");
        let to = self.root.path(&inside);
        packages::unpack(deb, &to).await?;
        Ok(format!("/{inside}"))
    }

    /// Builds and signs the packages of all added spec files.
    pub(super) async fn build(&self, keys: &Keys) -> Result<()> {
        self.sh(BUILD, &[]).await?;
        let secret = self.root.path("build/secret.asc");
        std::fs::copy(keys.repository_secret(), &secret).context("cannot copy the signing key")?;
        self.sh(SIGN, &[SIGNER]).await
    }

    /// Creates signed repository metadata in the output directory `place`.
    pub(super) async fn index(&self, place: &str) -> Result<()> {
        self.sh(INDEX, &[&format!("/build/out/{place}"), SIGNER])
            .await
    }

    /// Returns the path of the output directory `place`.
    pub(super) fn built(&self, place: &str) -> PathBuf {
        self.root.path("build/out").join(place)
    }

    async fn sh(&self, script: &str, arguments: &[&str]) -> Result<()> {
        self.root
            .chroot("sh")
            .args(["-c", script, "sh"])
            .args(arguments)
            .run()
            .await?;
        Ok(())
    }

    /// Removes the chroot.
    pub(super) fn close(self) -> Result<()> {
        self.root.discard()
    }
}

/// Returns the spec file for an entry of `packages.txt`. The summary also serves as the description.
pub(super) fn specification(package: &Package) -> String {
    let (epoch, version, release) = package.evr();
    let mut text = format!(
        "Name: {}\nVersion: {version}\nRelease: {release}\nSummary: {}\nLicense: {}\nVendor: Lab\n\
         URL: https://example.com/{}\nAutoReqProv: no\n",
        package.name, package.summary, package.license, package.name
    );
    let relations = [
        ("Provides", &package.provides),
        ("Requires", &package.requires),
        ("Conflicts", &package.conflicts),
        ("Obsoletes", &package.obsoletes),
    ];
    let lines = relations
        .iter()
        .flat_map(|(tag, values)| values.iter().map(move |value| (*tag, value.as_str())));
    let architecture = (package.architecture == "noarch").then_some(("BuildArch", "noarch"));
    let epoch = epoch.map(|epoch| ("Epoch", epoch));
    for (tag, value) in epoch.into_iter().chain(architecture).chain(lines) {
        let _ = writeln!(text, "{tag}: {value}");
    }
    let _ = write!(
        text,
        "\n%description\n{}.\n\n%install\nmkdir -p %{{buildroot}}\n",
        package.summary
    );
    for file in &package.files {
        let (directory, _) = file.path.rsplit_once('/').unwrap_or_default();
        let _ = writeln!(
            text,
            "mkdir -p %{{buildroot}}{directory}\ncat >%{{buildroot}}{} <<'END'\n{}END",
            file.path,
            package.content()
        );
    }
    for (name, script) in &package.scripts {
        let _ = write!(text, "\n%{name}\n{script}");
    }
    text.push_str("\n%files\n");
    for file in &package.files {
        let mark = if file.is_configuration {
            "%config(noreplace) "
        } else {
            ""
        };
        let _ = writeln!(
            text,
            "%attr({:04o},root,root) {mark}{}",
            file.mode(),
            file.path
        );
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn package_entry_renders_as_an_rpm_spec() {
        let table = "package tool 2:1.0-1.{dist} noarch\nwhere base\nsummary A tool\nlicense MIT\n\
            requires /bin/sh\nconfig /etc/tool.conf\nscript post echo \"$1\"\n";
        let package = &Package::read_all(table, "el9").unwrap()[0];

        let text = specification(package);

        assert_eq!(
            text,
            "Name: tool\nVersion: 1.0\nRelease: 1.el9\nSummary: A tool\nLicense: MIT\nVendor: Lab\n\
             URL: https://example.com/tool\nAutoReqProv: no\nEpoch: 2\nBuildArch: noarch\n\
             Requires: /bin/sh\n\n%description\nA tool.\n\n%install\nmkdir -p %{buildroot}\n\
             mkdir -p %{buildroot}/etc\ncat >%{buildroot}/etc/tool.conf <<'END'\ntool-1.0\nEND\n\
             \n%post\necho \"$1\"\n\n%files\n\
             %attr(0644,root,root) %config(noreplace) /etc/tool.conf\n"
        );
    }
}
