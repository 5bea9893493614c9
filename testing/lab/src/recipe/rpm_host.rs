//! Builds the RPM-based host images: the Debian base with dnf or zypper, made to look like Rocky Linux or SLES.

use std::path::Path;

use anyhow::{Context, Result};

use super::base::{Base, RootFs};
use super::host::{self, CHANGES};
use super::keys::Keys;
use super::rpms::{self, Distribution, Rpms};
use crate::cache::{Id, Recipe, remove};
use crate::paths::{Paths, write, write_mode};
use crate::progress::Progress;

/// Files on every RPM-based host: the location of the RPM database, and the systemd preset for the engine.
const COMMON: &[(&str, &str)] = &[
    ("etc/rpm/macros", "%_dbpath /var/lib/rpm\n"),
    (
        "usr/lib/systemd/system-preset/90-default.preset",
        include_str!("../../files/engine.preset"),
    ),
];

/// A wrapper script around Debian's `rpm`.
const RPM: &str = include_str!("../../files/rpm");

/// The dnf plugins that Debian ships and Rocky Linux does not.
const PLUGINS: &[&str] = &["leaves", "local", "post-transaction-actions", "show_leaves"];

const PLUGIN_DIRECTORY: &str = "usr/lib/python3/dist-packages/dnf-plugins";

/// The name prefixes of the Debian-specific programs to remove.
const FOREIGN: &[&str] = &["apt", "dpkg"];

/// The definition of an RPM-based host image.
pub(crate) struct System {
    distribution: Distribution,
    os_release: &'static str,
    /// The Debian packages to install.
    tools: &'static [&'static str],
    files: &'static [(&'static str, &'static str)],
    /// Symlinks, as pairs of path and target.
    links: &'static [(&'static str, &'static str)],
    /// Whether the repositories' signing key is already imported in the image.
    trusts_key: bool,
}

/// Rocky Linux 9.
pub(crate) const ROCKY: System = System {
    distribution: rpms::ROCKY,
    os_release: include_str!("../../files/os-release-rocky"),
    tools: &["dnf", "dnf-plugins-core", "rpm"],
    files: &[
        ("etc/dnf/dnf.conf", include_str!("../../files/dnf.conf")),
        (
            "etc/redhat-release",
            "Rocky Linux release 9.4 (Blue Onyx)\n",
        ),
        (
            "etc/yum.repos.d/rocky.repo",
            include_str!("../../files/rocky.repo"),
        ),
    ],
    links: &[
        ("etc/system-release", "redhat-release"),
        ("usr/bin/yum", "dnf-3"),
    ],
    trusts_key: false,
};

/// SLES 15 SP5.
pub(crate) const SLES: System = System {
    distribution: rpms::SLES,
    os_release: include_str!("../../files/os-release-sles"),
    tools: &["rpm", "zypper"],
    files: &[
        (
            "etc/products.d/SLES.prod",
            include_str!("../../files/sles.prod"),
        ),
        (
            "etc/zypp/repos.d/base.repo",
            include_str!("../../files/sles.repo"),
        ),
    ],
    links: &[("etc/products.d/baseproduct", "SLES.prod")],
    trusts_key: true,
};

impl System {
    /// Returns the image name without building the image.
    pub(crate) fn id(&self, base: &str, keys: &Keys, rpms: &Rpms) -> Id {
        let files = COMMON.iter().chain(self.files).chain(self.links);
        host::common(Recipe::new(self.distribution.mark), base, keys)
            .with(&rpms.id)
            .with(self.os_release)
            .with_all(self.tools)
            .with_all(files.flat_map(|(path, text)| [*path, *text]))
            .with_all(FOREIGN)
            .with_all(PLUGINS)
            .with_all([REGISTER_PACKAGES, RPM])
            .with("2")
            .id()
    }

    /// Builds the image.
    pub(crate) async fn make(
        &self,
        id: &Id,
        paths: &Paths,
        keys: &Keys,
        base: &Base,
        rpms: &Rpms,
        progress: Progress,
    ) -> Result<()> {
        let mark = self.distribution.mark;
        let root = base.unpack(paths, mark).await?;
        root.install(self.tools).await?;
        host::disguise(&root, self.os_release)?;
        host::configure_host(&root, keys).await?;
        for (path, text) in COMMON.iter().chain(self.files) {
            write(&root.path(path), text)?;
        }
        for (path, target) in self.links {
            remove(&root.path(path))?;
            std::os::unix::fs::symlink(target, root.path(path))
                .with_context(|| format!("cannot make the link `{path}`"))?;
        }
        replace_rpm(&root)?;
        self.register_packages(&root, keys, rpms).await?;
        forget_debian(&root)?;
        root.import(&id.image(), CHANGES).await?;
        progress.say(format!("the image of hosts {mark} is ready"));
        root.discard()
    }

    /// Registers the preinstalled packages in the RPM database only. The actual files come from the Debian base.
    async fn register_packages(&self, root: &RootFs, keys: &Keys, rpms: &Rpms) -> Result<()> {
        let inside = root.path("tmp/installed");
        std::fs::create_dir_all(&inside).context("cannot create a directory for packages")?;
        let from = rpms.installed(self.distribution);
        for entry in std::fs::read_dir(&from).context("cannot read the packages of a host")? {
            let path = entry.context("cannot read the packages of a host")?.path();
            copy_into(&path, &inside)?;
        }
        let key = root.path("tmp/installed/key");
        if self.trusts_key {
            std::fs::copy(keys.repository_public(), &key).context("cannot copy the signing key")?;
        }
        root.chroot("sh")
            .args(["-c", REGISTER_PACKAGES])
            .run()
            .await?;
        remove(&inside)
    }
}

const REGISTER_PACKAGES: &str = r#"
set -eu
rm -rf /root/.rpmdb
rpm --initdb
rpm -i --justdb --nodeps --noscripts --nosignature /tmp/installed/*.rpm
if [ -f /tmp/installed/key ]; then rpm --import /tmp/installed/key; fi
"#;

fn replace_rpm(root: &RootFs) -> Result<()> {
    let to = root.path("usr/lib/rpm/debian/rpm");
    std::fs::create_dir_all(root.path("usr/lib/rpm/debian"))
        .context("cannot create a directory for rpm")?;
    std::fs::rename(root.path("usr/bin/rpm"), to).context("cannot move rpm")?;
    write_mode(&root.path("usr/bin/rpm"), RPM, 0o755)
}

fn copy_into(file: &Path, directory: &Path) -> Result<()> {
    let to = directory.join(file.file_name().unwrap_or_default());
    std::fs::copy(file, to).with_context(|| format!("cannot copy `{}`", file.display()))?;
    Ok(())
}

/// Removes apt, dpkg and other Debian-specific files, so that scripts cannot use them by accident.
fn forget_debian(root: &RootFs) -> Result<()> {
    let programs = root.path("usr/bin");
    for entry in std::fs::read_dir(&programs).context("cannot read `/usr/bin`")? {
        let path = entry.context("cannot read `/usr/bin`")?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if FOREIGN.iter().any(|foreign| name.starts_with(foreign)) {
            remove(&path)?;
        }
    }
    for plugin in PLUGINS {
        remove(&root.path(PLUGIN_DIRECTORY).join(format!("{plugin}.py")))?;
        remove(&root.path(&format!("etc/dnf/plugins/{plugin}.conf")))?;
    }
    for path in [
        "etc/apt",
        "etc/debian_version",
        "var/lib/apt",
        "var/lib/dpkg",
    ] {
        remove(&root.path(path))?;
    }
    Ok(())
}
