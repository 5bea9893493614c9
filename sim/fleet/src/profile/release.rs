//! The simulated OS releases, with their `os-release` files, kernels and packages.

use crate::packages::rpm::relation;
use crate::packages::{DISTRIBUTION_KEY, Package, PackageFile};

const RELEASES: &str = include_str!("../../data/releases.txt");

const EL_PACKAGES: &str = include_str!("../../data/el-packages.txt");

const SLES_PACKAGES: &str = include_str!("../../data/sles-packages.txt");

/// An operating system family.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Family {
    /// Debian and Ubuntu: apt and dpkg.
    Debian,
    /// RHEL and its derivatives: dnf and rpm.
    El,
    /// SLES: zypper and rpm.
    Sles,
    /// Windows Server, without a package manager.
    Windows,
}

impl Family {
    /// Returns the unit of the SSH server.
    pub fn ssh_unit(self) -> &'static str {
        match self {
            Self::Debian => "ssh.service",
            Self::El | Self::Sles | Self::Windows => "sshd.service",
        }
    }

    /// Returns the path of the SFTP server program.
    pub fn sftp_server(self) -> &'static str {
        match self {
            Self::Debian => "/usr/lib/openssh/sftp-server",
            Self::El => "/usr/libexec/openssh/sftp-server",
            Self::Sles => "/usr/lib/ssh/sftp-server",
            Self::Windows => "/C:/Windows/System32/OpenSSH/sftp-server.exe",
        }
    }
}

/// The coreutils and sudo implementations of a release. This only selects the executables in its file tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tools {
    /// GNU coreutils, and the sudo of sudo.ws.
    Gnu,
    /// uutils coreutils (with a few exceptions) and sudo-rs; see `data/ubuntu-26.04.txt`.
    Rust,
}

/// The kernel of a host, and the features that the engine detects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kernel {
    /// The output of `uname -r`.
    pub release: String,
    /// The output of `uname -v`.
    pub build: String,
    /// The cgroup version.
    pub cgroups: u8,
    /// Whether it has AppArmor.
    pub has_apparmor: bool,
}

impl Default for Kernel {
    /// Returns the kernel of Ubuntu 22.04.
    fn default() -> Self {
        Self {
            release: "5.15.0-125-generic".to_owned(),
            build: "#135-Ubuntu SMP Fri Sep 27 13:53:58 UTC 2024".to_owned(),
            cgroups: 2,
            has_apparmor: true,
        }
    }
}

/// An operating system release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release {
    /// Its name (`rocky-9`).
    pub name: &'static str,
    /// Its family.
    pub family: Family,
    /// Its code name; empty if there is none.
    pub codename: &'static str,
    /// Its kernel.
    pub kernel: Kernel,
    /// Its coreutils and sudo implementations.
    pub tools: Tools,
    /// The major version, which selects a column in the family's package table.
    pub column: &'static str,
    /// The dist tag of its packages (`el9`).
    pub dist: &'static str,
    /// The content of `os-release`; empty to keep the file from the profile data.
    pub text: String,
}

impl Release {
    /// Returns the distribution, which is the first part of the name (`debian`).
    pub fn distribution(&self) -> &'static str {
        self.name.split('-').next().unwrap_or_default()
    }

    /// Looks up a key in `os-release`.
    pub fn value(&self, key: &str) -> Option<&str> {
        let mut lines = self.text.lines().filter_map(|line| line.split_once('='));
        let found = lines.find(|(name, _)| *name == key);
        found.map(|(_, value)| value.trim_matches('"'))
    }
}

/// Returns the names of all releases.
pub fn names() -> impl Iterator<Item = &'static str> {
    let lines = RELEASES.lines().filter_map(|line| line.strip_prefix("s "));
    lines.filter_map(|line| line.split(' ').next())
}

/// Finds a release by name. `sles-15` selects the newest service pack of SLES 15.
pub fn find(name: &str) -> Option<Release> {
    let exact = names().find(|known| *known == name);
    let of_it = |known: &&'static str| {
        let rest = known.strip_prefix(name);
        rest.is_some_and(|rest| rest.starts_with('.'))
    };
    let name = exact.or_else(|| names().filter(of_it).last())?;
    let start = RELEASES.find(&format!("\ns {name} "))? + 1;
    let mut lines = RELEASES[start..].lines();
    let mut words = lines.next()?.split(' ').skip(2);
    let family = match words.next()? {
        "el" => Family::El,
        "sles" => Family::Sles,
        "windows" => Family::Windows,
        _ => Family::Debian,
    };
    let codename = words.next().filter(|word| *word != "-").unwrap_or_default();
    let mut release = Release {
        name,
        family,
        codename,
        kernel: Kernel::default(),
        tools: Tools::Gnu,
        column: "",
        dist: "",
        text: String::new(),
    };
    for line in lines {
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        match kind {
            "k" => {
                let (version, build) = rest.split_once(' ')?;
                version.clone_into(&mut release.kernel.release);
                build.clone_into(&mut release.kernel.build);
                release.kernel.has_apparmor = family != Family::El;
            }
            "c" => (release.column, release.dist) = rest.split_once(' ')?,
            "r" => release.tools = Tools::Rust,
            ">" => release.text.push_str(&format!("{rest}\n")),
            _ => break,
        }
    }
    Some(release)
}

/// Whether a package is preinstalled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PackageLocation {
    /// Installed on every host.
    Host,
    /// In the repositories only.
    Repository,
}

/// Returns the packages of an RPM-based release for an architecture.
pub fn packages(release: &Release, machine: &str) -> Vec<(PackageLocation, Package)> {
    let data = match release.family {
        Family::Debian | Family::Windows => return Vec::new(),
        Family::El => EL_PACKAGES,
        Family::Sles => SLES_PACKAGES,
    };
    let columns: &[&str] = match release.family {
        Family::Sles => &["12", "15"],
        _ => &["8", "9", "10"],
    };
    let own = columns.iter().position(|one| *one == release.column);
    let own = own.unwrap_or_default();
    let mut all: Vec<(PackageLocation, Package)> = Vec::new();
    let mut is_there = false;
    for line in data.lines() {
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        let last = all.last_mut().filter(|_| is_there);
        match (kind, last) {
            ("i" | "o", _) => {
                let found = package(release, rest, columns.len(), own, machine);
                is_there = found.is_some();
                let place = if kind == "i" {
                    PackageLocation::Host
                } else {
                    PackageLocation::Repository
                };
                all.extend(found.map(|package| (place, package)));
            }
            ("+", Some((_, package))) => package.provides.push(relation(rest)),
            ("=", Some((_, package))) => package.depends.push(vec![relation(rest)]),
            ("/", Some((_, package))) => {
                package.files.push(PackageFile::Program(rest.to_owned()));
            }
            _ => {}
        }
    }
    all.push((PackageLocation::Host, own_package(release, machine)));
    all.extend(
        more_modules(release, machine).map(|package| (PackageLocation::Repository, package)),
    );
    all
}

/// Returns `kernel-modules-extra`, which contains the iptables modules (`xt_*`) since EL 10.
fn more_modules(release: &Release, machine: &str) -> Option<Package> {
    let kernel = &release.kernel.release;
    let version = kernel.strip_suffix(".x86_64")?;
    if release.family != Family::El || release.column != "10" || kernel.contains("uek") {
        return None;
    }
    let path = format!("/lib/modules/{kernel}/extra/xt_addrtype.ko.xz");
    Some(Package {
        summary: "Extra kernel modules to match the kernel".to_owned(),
        license: "GPLv2".to_owned(),
        vendor: vendor(release).to_owned(),
        size: 2_600_000,
        installed_size: 3_900_000,
        files: vec![PackageFile::Text(path, 0o644, String::new())],
        ..Package::base("kernel-modules-extra", version, machine)
    })
}

fn package(
    release: &Release,
    line: &str,
    columns: usize,
    own: usize,
    machine: &str,
) -> Option<Package> {
    let mut words = line.splitn(3 + columns, ' ');
    let (name, architecture) = (words.next()?, words.next()?);
    let versions: Vec<&str> = words.by_ref().take(columns).collect();
    let version = versions.get(own).filter(|version| **version != "-")?;
    let architecture = match architecture {
        "noarch" => "noarch",
        _ => machine,
    };
    let version = format!("{version}.{}", release.dist);
    let vendor = vendor(release);
    // An arbitrary but plausible size, for package managers to report.
    let size = 40_000 + 7_919 * name.len() as u64;
    Some(Package {
        summary: words.next().unwrap_or_default().to_owned(),
        license: "GPLv2+".to_owned(),
        vendor: vendor.to_owned(),
        size,
        installed_size: 3 * size,
        ..Package::base(name, &version, architecture)
    })
}

fn vendor(release: &Release) -> &'static str {
    match release.name.split('-').next() {
        Some("rhel") => "Red Hat, Inc.",
        Some("rocky") => "Rocky Enterprise Software Foundation",
        Some("centos") => "CentOS",
        Some("ol") => "Oracle America",
        _ => "SUSE LLC <https://www.suse.com/>",
    }
}

/// Returns the package that identifies the release, such as `redhat-release`.
fn own_package(release: &Release, machine: &str) -> Package {
    let version = release.value("VERSION_ID").unwrap_or_default();
    let id = release.name.split('-').next().unwrap_or_default();
    let name = match id {
        "rhel" => "redhat-release",
        "rocky" => "rocky-release",
        "centos" => "centos-stream-release",
        "ol" => "oraclelinux-release",
        _ => "sles-release",
    };
    let mut package = Package {
        summary: format!(
            "{} release files",
            release.value("NAME").unwrap_or_default()
        ),
        license: "GPLv2".to_owned(),
        vendor: vendor(release).to_owned(),
        ..Package::base(name, &format!("{version}-1.{}", release.dist), machine)
    };
    let provides = match release.family {
        Family::Sles => vec![format!("distribution-release = {version}")],
        _ => vec![
            format!("system-release = {version}"),
            format!("system-release(releasever) = {}", release.column),
        ],
    };
    package.provides = provides.iter().map(|text| relation(text)).collect();
    package
}

/// Writes the distribution's repository configuration, release files and RPM macros.
pub(crate) fn configure(release: &Release, write: &mut dyn FnMut(&str, String)) {
    let pretty = release.value("NAME").unwrap_or_default().to_owned();
    let id = release.value("ID").unwrap_or_default().to_owned();
    match release.family {
        Family::Debian | Family::Windows => {}
        Family::El => {
            let column = release.column;
            let key = format!("/etc/pki/rpm-gpg/RPM-GPG-KEY-{id}-{column}");
            let repository = match id.as_str() {
                "rhel" => format!("rhel-{column}-for-$basearch-baseos-rpms"),
                "ol" => format!("ol{column}_baseos_latest"),
                _ => "baseos".to_owned(),
            };
            let file = match id.as_str() {
                "rhel" => "redhat",
                "ol" => "oracle-linux",
                other => other,
            };
            write(
                &format!("/etc/yum.repos.d/{file}.repo"),
                format!(
                    "[{}]\nname={pretty} $releasever - BaseOS\nbaseurl=http://archive.example.com/\
                     {id}/$releasever/BaseOS/$basearch/os\ngpgcheck=1\nenabled=1\ngpgkey=file://{key}\n",
                    repository.replace("$basearch", "x86_64")
                ),
            );
            write(&key, crate::packages::armour::armoured(DISTRIBUTION_KEY));
            write(
                "/usr/lib/rpm/macros.d/macros.dist",
                format!("%rhel {column}\n%dist .el{column}\n%el{column} 1\n"),
            );
            write(
                "/etc/redhat-release",
                format!(
                    "{pretty} release {}\n",
                    release.value("VERSION").unwrap_or_default()
                ),
            );
        }
        Family::Sles => {
            let version = release.value("VERSION_ID").unwrap_or_default();
            let name = format!("SLES{}", release.value("VERSION").unwrap_or_default());
            write(
                &format!("/etc/zypp/repos.d/{name}.repo"),
                format!(
                    "[{name}]\nname={name}\nenabled=1\nautorefresh=1\nbaseurl=http://archive.\
                     example.com/sles/{version}/$basearch\ngpgcheck=1\n"
                ),
            );
            write(
                "/etc/products.d/SLES.prod",
                format!("<product><name>SLES</name><version>{version}</version></product>\n"),
            );
            write(
                "/usr/lib/rpm/macros.d/macros.dist",
                format!("%suse_version {}00\n", release.column),
            );
        }
    }
}
