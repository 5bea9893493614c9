//! Build information of the engine and the Docker CLI.

use crate::packages::{Package, Packages};

/// Who has built an engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Maker {
    /// Mirantis.
    #[default]
    Mirantis,
    /// Docker, Inc.
    Docker,
    /// Debian, which appends `+dfsg1` to the version.
    Debian,
    /// Another distribution.
    Other,
}

impl Maker {
    /// Returns the maker of the engine that is installed.
    pub fn of(packages: &Packages) -> Self {
        let Some(package) = engine_package(packages) else {
            return Self::default();
        };
        match package.name.as_str() {
            "docker-ee" => Self::Mirantis,
            "docker-ce" => Self::Docker,
            _ if package.version.contains("+dfsg") => Self::Debian,
            _ => Self::Other,
        }
    }
}

/// Returns the installed package of the engine.
pub(crate) fn engine_package(packages: &Packages) -> Option<&Package> {
    let usual = ["docker-ee", "docker-ce", "docker.io"];
    let found = usual
        .iter()
        .find_map(|name| packages.get(name))
        .or_else(|| {
            let mut all = packages
                .installed
                .keys()
                .filter_map(|name| packages.get(name));
            all.find(|one| {
                one.package
                    .files
                    .iter()
                    .any(|file| file.path().ends_with("/dockerd"))
            })
        });
    found.map(|one| &*one.package)
}

/// The build information of an engine version and its bundled components.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Build {
    /// The version that the engine and the CLI report.
    pub version: String,
    /// The platform name in `docker version`. May be empty.
    pub platform: String,
    /// The commit of the CLI.
    pub client_commit: String,
    /// The commit of the engine.
    pub commit: String,
    /// The version of Go.
    pub go: String,
    /// The build time, as `docker version` prints it.
    pub built: String,
    /// The minimum supported API version.
    pub least_api: String,
    /// containerd: its version, and its commit.
    pub containerd: (String, String),
    /// runc: its version, and its commit.
    pub runc: (String, String),
    /// docker-init: its version, and its commit.
    pub init: (String, String),
}

impl Build {
    /// Returns the build of a version.
    pub(crate) fn of(version: &str, maker: Maker) -> Self {
        let (platform, suffix) = match maker {
            Maker::Mirantis => ("Mirantis Container Runtime", ""),
            Maker::Docker => ("Docker Engine - Community", ""),
            Maker::Debian => ("", "+dfsg1"),
            Maker::Other => ("", ""),
        };
        let pair = |one: &str, other: &str| (one.to_owned(), other.to_owned());
        Self {
            version: format!("{version}{suffix}"),
            platform: platform.to_owned(),
            client_commit: "5f9da84".to_owned(),
            commit: "5f9da84".to_owned(),
            go: "go1.21.11".to_owned(),
            built: "Wed Jun  5 11:29:22 2024".to_owned(),
            // Upstream, 29.0 to 29.2 have 1.44. MCR 29.2 was measured with 1.40.
            least_api: match major(version) {
                ..25 => "1.12",
                25..29 => "1.24",
                _ => "1.40",
            }
            .to_owned(),
            containerd: pair("1.6.28", "ae07eda36dd25f8a1b98dfbf587313b99c0190bb"),
            runc: pair("1.1.12", "v1.1.12-0-g51d5e94"),
            init: pair("0.19.0", "de40ad0"),
        }
    }
}

/// Returns the major version, such as 25 for 25.0.9.
pub fn major(version: &str) -> u32 {
    let first = version.split('.').next();
    first.and_then(|first| first.parse().ok()).unwrap_or(25)
}

/// Returns the version of the API of an engine.
pub fn api_version(version: &str) -> &'static str {
    match major(version) {
        0..=20 => "1.41",
        21..=23 => "1.42",
        24 => "1.43",
        25 => "1.44",
        26 => "1.45",
        27 => "1.47",
        28 => "1.51",
        _ => "1.52",
    }
}
