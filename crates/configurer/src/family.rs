//! The table of supported Linux distributions, and the lookup of a host's distribution.
//!
//! A new release of a known distribution needs no change to the table, but produces a warning that
//! it is untested. Source: the compatibility matrix of MKE 3.8 and MCR 25.0.

use rig::os::OsRelease;
use rig::packages::Manager;

use Needed::{ForEngine, ForRepository};

/// One distribution.
#[derive(Debug, PartialEq, Eq)]
pub struct Row {
    /// The `ID` in os-release.
    pub id: &'static str,
    /// The display name.
    pub name: &'static str,
    /// Releases that are known to work. Each is a `VERSION_ID` or a prefix (`9` matches `9.4`).
    pub releases: &'static [&'static str],
    pub manager: Manager,
    /// The distribution's directory in the package repository.
    pub directory: &'static str,
    /// Whether MCR has packages for the distribution.
    pub has_mcr: bool,
    /// The packages of the distribution's own engine, each with the first major release that has it.
    pub(crate) own_engine: &'static [(u32, &'static str)],
    /// The first major release whose own engine accepts default options for networks.
    pub first_with_network_defaults: Option<u64>,
    /// Additional packages that the engine, MKE or launchpad requires.
    pub prerequisites: &'static [Prerequisite],
    /// Recent releases that are available in only a few channels.
    pub new_releases: &'static [NewRelease],
    /// Scripts that run before the engine is installed.
    pub(crate) before_install: &'static [ExtraScript],
    /// Packages that prevent the installation of the engine.
    pub(crate) conflicts: &'static [Conflict],
    /// The last major release with Linux-PAM 1.3, which truncates long `/etc/environment` lines.
    pub(crate) last_with_short_lines: u32,
    /// Instructions for registering the host, if the repositories require registration.
    pub registration: Option<&'static str>,
}

/// An additional installation script that some distributions require.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ExtraScript {
    /// An imperative phrase that describes the script.
    pub(crate) title: &'static str,
    pub(crate) script: &'static str,
}

/// Packages that block the installation because the engine replaces one of their dependencies.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Conflict {
    /// The major version of the distribution.
    pub(crate) release: &'static str,
    /// The package that the engine replaces.
    pub(crate) replaced: &'static str,
    /// The packages that depend on `replaced`.
    pub(crate) needed_by: &'static [&'static str],
}

/// A release that is available in only a few channels, according to vendor tests on 2026-11-03.
#[derive(Debug, PartialEq, Eq)]
pub struct NewRelease {
    /// A `VERSION_ID` or a prefix (`9` matches `9.4`).
    pub release: &'static str,
    /// The hint to show if the configured channel has no packages.
    pub hint: &'static str,
    /// A warning about other differences from older releases.
    pub warning: Option<&'static str>,
    /// A script that runs before the engine first starts.
    pub(crate) before_start: Option<ExtraScript>,
}

/// A required package.
#[derive(Debug, PartialEq, Eq)]
pub struct Prerequisite {
    /// The package to install.
    pub package: &'static str,
    /// Any of these packages satisfies the requirement.
    pub satisfied_by: &'static [&'static str],
    pub needed: Needed,
}

/// The purpose of a prerequisite. The engine's prerequisites are installed together with the
/// engine, because each package manager invocation takes several seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needed {
    /// Required to fetch the signing key of the engine's repository.
    ForRepository,
    /// Required to run the engine and the products on top of it.
    ForEngine,
}

const fn package(
    package: &'static str,
    satisfied_by: &'static [&'static str],
    needed: Needed,
) -> Prerequisite {
    Prerequisite {
        package,
        satisfied_by,
        needed,
    }
}

const APT: &[Prerequisite] = &[
    package("curl", &["curl"], ForRepository),
    // gpg converts the repository key to the format that apt reads.
    package("gnupg", &["gnupg", "gpg"], ForRepository),
    package("apt-utils", &["apt-utils"], ForEngine),
    package("socat", &["socat"], ForEngine),
    package("iputils-ping", &["iputils-ping"], ForEngine),
];

const EL: &[Prerequisite] = &[
    package("curl", &["curl", "curl-minimal"], ForRepository),
    package("socat", &["socat"], ForEngine),
    package(
        "iptables",
        &["iptables", "iptables-nft", "iptables-legacy"],
        ForEngine,
    ),
    package("iputils", &["iputils"], ForEngine),
    package("gzip", &["gzip"], ForEngine),
    package("openssh", &["openssh"], ForEngine),
];

const SLES: &[Prerequisite] = &[
    package("curl", &["curl"], ForRepository),
    package("socat", &["socat"], ForEngine),
];

/// On AWS, the Red Hat Update Infrastructure client must be up to date before any package can be
/// installed. The script does nothing on other hosts.
const RHUI: ExtraScript = ExtraScript {
    title: "bring the RHUI client up to date",
    script: include_str!("scripts/enable_rhui_extras.sh"),
};

/// SLES ships its own Docker engine, which conflicts with MCR.
const SLES_DOCKER: ExtraScript = ExtraScript {
    title: "remove the engine of the distribution",
    script: include_str!("scripts/remove_sles_docker.sh"),
};

/// The engine does not start without the iptables kernel modules (`xt_*`). EL 10 ships them in a
/// separate package, which must match the running kernel.
const KERNEL_MODULES: ExtraScript = ExtraScript {
    title: "install the kernel modules of iptables",
    script: include_str!("scripts/install_kernel_modules.sh"),
};

/// dnf refuses to install the engine alongside these packages. Later releases are not affected,
/// because the packages depend on `crun` there.
const EL_CONFLICTS: &[Conflict] = &[Conflict {
    release: "8",
    replaced: "runc",
    needed_by: &["buildah", "podman"],
}];

const EL_NEW_RELEASES: &[NewRelease] = &[NewRelease {
    release: "10",
    hint: "set `spec.mcr.channel` to `stable-29.2` or newer: older ones have no packages for EL 10",
    warning: Some(
        "the engine needs the iptables kernel modules (`xt_*`), so `kernel-modules-extra` will be \
         installed",
    ),
    before_start: Some(KERNEL_MODULES),
}];

const fn el(id: &'static str, name: &'static str, directory: &'static str) -> Row {
    Row {
        id,
        name,
        releases: &["8", "9"],
        manager: Manager::Dnf,
        directory,
        has_mcr: true,
        own_engine: &[],
        first_with_network_defaults: None,
        prerequisites: EL,
        new_releases: EL_NEW_RELEASES,
        before_install: &[],
        conflicts: EL_CONFLICTS,
        last_with_short_lines: 8,
        registration: None,
    }
}

/// The engine package of Debian and Ubuntu. Purging it deletes all volumes.
pub const OWN_ENGINE: &str = "docker.io";

/// The supported distributions.
pub const ROWS: &[Row] = &[
    Row {
        id: "ubuntu",
        name: "Ubuntu",
        // Source for 26.04: the MKE 3.9.7 release notes.
        releases: &["16.04", "18.04", "20.04", "22.04", "24.04", "26.04"],
        manager: Manager::Apt,
        directory: "ubuntu",
        has_mcr: true,
        own_engine: &[(0, OWN_ENGINE)],
        first_with_network_defaults: Some(24),
        prerequisites: APT,
        new_releases: &[NewRelease {
            release: "26.04",
            hint: "set `spec.mcr.channel` to `stable-29.8.0` or newer: older ones have no packages for \
                   Ubuntu 26.04",
            warning: None,
            before_start: None,
        }],
        before_install: &[],
        conflicts: &[],
        last_with_short_lines: 20,
        registration: None,
    },
    Row {
        id: "debian",
        name: "Debian",
        releases: &["12", "13"],
        manager: Manager::Apt,
        directory: "debian",
        has_mcr: false,
        // The engine only recommends the others, and some images turn recommendations off. Without
        // `apparmor`, no container starts on Debian's kernel.
        own_engine: &[
            (0, OWN_ENGINE),
            (13, "docker-cli"),
            (0, "apparmor"),
            (0, "ca-certificates"),
        ],
        first_with_network_defaults: Some(13),
        prerequisites: APT,
        new_releases: &[],
        before_install: &[],
        conflicts: &[],
        last_with_short_lines: 10,
        registration: None,
    },
    Row {
        before_install: &[RHUI],
        registration: Some(
            "register the host with `subscription-manager register`, then run again",
        ),
        ..el("rhel", "RHEL", "rhel")
    },
    el("rocky", "Rocky Linux", "rocky"),
    el("centos", "CentOS", "centos"),
    el("ol", "Oracle Linux", "oraclelinux"),
    Row {
        id: "sles",
        name: "SLES",
        releases: &["12", "15"],
        manager: Manager::Zypper,
        directory: "sles",
        has_mcr: true,
        own_engine: &[],
        first_with_network_defaults: None,
        prerequisites: SLES,
        new_releases: &[NewRelease {
            release: "16",
            hint: "use SLES 15: there are packages for SLES 12 and 15 only",
            warning: None,
            before_start: None,
        }],
        before_install: &[SLES_DOCKER],
        conflicts: &[],
        last_with_short_lines: 15,
        registration: None,
    },
];

/// The row that matches a host, with the host's release and architecture.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Selection {
    pub row: &'static Row,
    /// The major version (`9` for 9.4).
    pub release: String,
    /// The release codename (`jammy`). Used only with apt.
    pub codename: String,
    /// The architecture in package names (`amd64`, `x86_64`).
    pub architecture: String,
    /// Set if the release is untested or has a known caveat.
    pub warning: Option<String>,
    /// The hint to show if the channel is missing. Set only for releases that few channels support.
    pub channel_hint: Option<&'static str>,
    /// A script that runs before the engine first starts.
    pub(crate) before_start: Option<&'static ExtraScript>,
}

impl Selection {
    /// Returns the packages of the distribution's own engine. Empty if launchpad knows none.
    pub(crate) fn own_engine(&self) -> Vec<&'static str> {
        // Development releases have no number, and are newer than all others.
        let release = self.release.parse().unwrap_or(u32::MAX);
        let packages = self.row.own_engine.iter();
        let present = packages.filter(|(since, _)| *since <= release);
        present.map(|(_, package)| *package).collect()
    }

    /// Returns an id shared by all hosts that can install the same packages (`ubuntu-jammy-amd64`).
    pub fn system(&self) -> String {
        let release = match self.row.manager {
            Manager::Apt => &self.codename,
            Manager::Dnf | Manager::Zypper => &self.release,
        };
        format!("{}-{release}-{}", self.row.id, self.architecture)
    }
}

/// The reason why a host is not supported.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unsupported {
    /// The distribution is not in the table.
    #[error("{name} is not supported")]
    System {
        /// The `PRETTY_NAME` in os-release.
        name: String,
    },
    /// The engine is not built for this architecture.
    #[error("the architecture `{architecture}` is not supported")]
    Architecture {
        /// The output of `uname -m`.
        architecture: String,
    },
    /// MKE has no images for this Windows release.
    #[error("{name} (build {build}) is not supported")]
    Windows { name: String, build: String },
    /// MKE has no Windows images for this architecture.
    #[error("Windows on the architecture `{architecture}` is not supported")]
    WindowsArchitecture { architecture: String },
    /// The host uses apt, but does not report a release codename.
    #[error("the host's os-release has no VERSION_CODENAME")]
    NoCodename,
}

impl Unsupported {
    pub fn hint(&self) -> String {
        match self {
            Self::System { .. } | Self::NoCodename => {
                let names = |has_mcr| {
                    let rows = ROWS.iter().filter(move |row| row.has_mcr == has_mcr);
                    Vec::from_iter(rows.map(|row| row.name)).join(", ")
                };
                format!(
                    "use a host with one of these systems: {}. `kind: swarm` without a channel also \
                     supports {}; with the other kinds, workers can also run Windows Server",
                    names(true),
                    names(false)
                )
            }
            Self::Windows { .. } => "use Windows Server 2019, 2022 or 2025".to_owned(),
            Self::WindowsArchitecture { .. } => "use a host with x86_64".to_owned(),
            Self::Architecture { .. } => "use a host with x86_64 or aarch64".to_owned(),
        }
    }
}

/// Finds the row for a host, given the content of os-release and the output of `uname -m`.
pub(crate) fn select(os_release: &str, architecture: &str) -> Result<Selection, Unsupported> {
    let release = OsRelease::parse(os_release);
    let by_id = |id: &str| ROWS.iter().find(|row| row.id == id);
    let (row, is_derived) = match by_id(&release.id) {
        Some(row) => (row, false),
        None => match release.id_like.iter().find_map(|id| by_id(id)) {
            Some(row) => (row, true),
            None => {
                let name = Some(release.pretty_name).filter(|name| !name.is_empty());
                let name = name.unwrap_or_else(|| "this operating system".to_owned());
                return Err(Unsupported::System { name });
            }
        },
    };
    let architecture = match (row.manager, architecture) {
        (Manager::Apt, "x86_64" | "amd64") => "amd64",
        (Manager::Apt, "aarch64" | "arm64") => "arm64",
        (_, "x86_64" | "amd64") => "x86_64",
        (_, "aarch64" | "arm64") => "aarch64",
        (_, other) => {
            let architecture = other.to_owned();
            return Err(Unsupported::Architecture { architecture });
        }
    };
    let codename = match (row.manager, release.version_codename) {
        (_, Some(codename)) => codename,
        (Manager::Apt, None) => return Err(Unsupported::NoCodename),
        (Manager::Dnf | Manager::Zypper, None) => String::new(),
    };
    let version = release.version_id.as_str();
    let is_of = |known: &str| {
        let rest = version.strip_prefix(known);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    let is_known = row.releases.iter().any(|known| is_of(known));
    let new_release = row.new_releases.iter().find(|one| is_of(one.release));
    let warning = if let Some(warning) = new_release.and_then(|one| one.warning) {
        Some(format!("{}: {warning}", release.pretty_name))
    } else if is_derived {
        Some(format!(
            "{} is treated as {}, according to its ID_LIKE",
            release.pretty_name, row.id
        ))
    } else if is_known {
        None
    } else {
        Some(format!(
            "{} is not among the releases that are known to work",
            release.pretty_name
        ))
    };
    let (release, _) = version.split_once('.').unwrap_or((version, ""));
    Ok(Selection {
        row,
        release: release.to_owned(),
        channel_hint: new_release.map(|one| one.hint),
        before_start: new_release.and_then(|one| one.before_start.as_ref()),
        codename,
        architecture: architecture.to_owned(),
        warning,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn release(id: &str, version: &str, more: &str) -> String {
        format!("ID={id}\nVERSION_ID=\"{version}\"\nPRETTY_NAME=\"{id} {version}\"\n{more}\n")
    }

    #[test]
    fn known_releases_are_selected_without_a_warning() {
        for (id, version) in [
            ("ubuntu", "22.04"),
            ("ubuntu", "24.04"),
            ("ubuntu", "26.04"),
            ("rhel", "9.4"),
            ("rocky", "8.10"),
            ("centos", "9"),
            ("ol", "9.4"),
            ("sles", "15.5"),
        ] {
            let text = release(id, version, "VERSION_CODENAME=jammy");
            for architecture in ["x86_64", "aarch64"] {
                let selection = select(&text, architecture).unwrap();
                assert_eq!((selection.row.id, selection.warning), (id, None));
            }
        }
    }

    #[test]
    fn the_own_engine_includes_what_it_needs() {
        for (id, version, packages) in [
            ("debian", "12", "docker.io apparmor ca-certificates"),
            (
                "debian",
                "13",
                "docker.io docker-cli apparmor ca-certificates",
            ),
            (
                "debian",
                "",
                "docker.io docker-cli apparmor ca-certificates",
            ),
            ("ubuntu", "24.04", "docker.io"),
            ("rocky", "9.4", ""),
        ] {
            let text = release(id, version, "VERSION_CODENAME=x");

            let found = select(&text, "x86_64").unwrap().own_engine();

            assert_eq!(found.join(" "), packages, "{id} {version}");
        }
    }

    #[test]
    fn accepts_an_untested_release_with_a_warning() {
        let selection = select(
            &release("ubuntu", "28.04", "VERSION_CODENAME=unknown"),
            "x86_64",
        )
        .unwrap();

        assert_eq!(selection.codename, "unknown");
        assert_eq!(
            selection.warning.as_deref(),
            Some("ubuntu 28.04 is not among the releases that are known to work")
        );
    }

    #[test]
    fn provides_a_channel_hint_for_releases_with_limited_packages() {
        let of = |id: &str, version: &str| {
            let text = release(id, version, "VERSION_CODENAME=x");
            select(&text, "x86_64").unwrap()
        };

        for (id, version, hint) in [
            ("ubuntu", "26.04", Some("stable-29.8.0")),
            ("rocky", "10.0", Some("stable-29.2")),
            ("sles", "16.0", Some("SLES 15")),
            ("rocky", "9.4", None),
        ] {
            let selection = of(id, version);

            let found = selection.channel_hint;
            assert_eq!(found.is_some(), hint.is_some(), "{selection:?}");
            assert!(found.is_none_or(|found| hint.is_some_and(|hint| found.contains(hint))));
        }
        let warning = of("rocky", "10.0").warning.unwrap();
        assert!(warning.contains("`kernel-modules-extra`"), "{warning}");
    }

    #[test]
    fn a_derived_distribution_is_matched_by_id_like() {
        let text = release("almalinux", "9.4", "ID_LIKE=\"rhel centos fedora\"");
        let selection = select(&text, "x86_64").unwrap();

        assert_eq!(selection.row.id, "rhel");
        assert!(selection.warning.is_some());
    }

    #[test]
    fn rejects_unsupported_systems() {
        let alpine = select(&release("alpine", "3.20", ""), "x86_64").unwrap_err();
        assert!(alpine.hint().contains("Ubuntu, RHEL, Rocky Linux"));
        assert!(select("", "x86_64").is_err());
        let ubuntu = release("ubuntu", "22.04", "VERSION_CODENAME=jammy");
        assert_eq!(
            select(&ubuntu, "riscv64"),
            Err(Unsupported::Architecture {
                architecture: "riscv64".to_owned()
            })
        );
        assert_eq!(
            select(&release("ubuntu", "22.04", ""), "x86_64"),
            Err(Unsupported::NoCodename)
        );
    }
}
