//! Installed packages, repository contents and dependency resolution. This module only plans changes;
//! the simulated programs apply them. Debian's rules are here, and rpm's are in [`rpm`].

pub mod armour;
mod offer;
pub mod rpm;
mod solve;
pub mod version;

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::name_map::NameMap;

pub use offer::{Index, Metadata, Repository, Signature};
pub use solve::{Broken, Plan, Recommended, Request, Unavailable, plan_install, plan_remove};

/// The fingerprint of the distribution's own signing key, which all of its hosts trust.
pub const DISTRIBUTION_KEY: &str = "F6ECB3762474EDA9D21B7022871920D1991BC93C";

/// A file that a package installs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PackageFile {
    /// A directory.
    Directory(String),
    /// An executable. Its file name selects the simulated program.
    Program(String),
    /// A text file: path, mode, content.
    Text(String, u32, String),
    /// A configuration file, which `remove` keeps and `purge` deletes.
    Configuration(String, u32, String),
    /// A symbolic link: path, target.
    Link(String, String),
}

impl PackageFile {
    /// Returns its path.
    pub fn path(&self) -> &str {
        match self {
            Self::Directory(path)
            | Self::Program(path)
            | Self::Text(path, ..)
            | Self::Configuration(path, ..)
            | Self::Link(path, _) => path,
        }
    }
}

/// How a version is compared in a dependency.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    /// `>=`.
    AtLeast,
    /// `=`.
    Exactly,
    /// `<<`.
    Below,
    /// `>>`.
    Above,
    /// `<=`.
    AtMost,
}

/// A reference to a package, with an optional version constraint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Relation {
    /// The name.
    pub name: String,
    /// The version constraint; `None` accepts any version.
    pub version: Option<(Comparison, String)>,
}

impl Relation {
    /// Parses `name` or `name (>= 1.2)`.
    pub fn parse(text: &str) -> Self {
        let text = text.trim();
        let Some((name, rest)) = text.split_once('(') else {
            return Self {
                name: text.to_owned(),
                version: None,
            };
        };
        let rest = rest.trim_end_matches(')').trim();
        let end = rest.find(|one: char| !"<>=".contains(one));
        let (sign, version) = rest.split_at(end.unwrap_or(rest.len()));
        let comparison = match sign {
            "=" => Comparison::Exactly,
            "<<" => Comparison::Below,
            ">>" => Comparison::Above,
            "<=" => Comparison::AtMost,
            _ => Comparison::AtLeast,
        };
        Self {
            name: name.trim().to_owned(),
            version: Some((comparison, version.trim().to_owned())),
        }
    }

    /// Returns whether `version` satisfies the constraint.
    pub fn accepts(&self, version: &str) -> bool {
        self.version.as_ref().is_none_or(|(comparison, wanted)| {
            let order = version::compare(version, wanted);
            match comparison {
                Comparison::AtLeast => order.is_ge(),
                Comparison::Exactly => order.is_eq(),
                Comparison::Below => order.is_lt(),
                Comparison::Above => order.is_gt(),
                Comparison::AtMost => order.is_le(),
            }
        })
    }
}

impl std::fmt::Display for Relation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.name)?;
        let Some((comparison, version)) = &self.version else {
            return Ok(());
        };
        let sign = match comparison {
            Comparison::AtLeast => ">=",
            Comparison::Exactly => "=",
            Comparison::Below => "<<",
            Comparison::Above => ">>",
            Comparison::AtMost => "<=",
        };
        write!(f, " ({sign} {version})")
    }
}

/// The space-separated file list of a base system package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Paths {
    /// The complete list, in archive order.
    All(&'static str),
    /// A partial list.
    Some(&'static str),
}

impl Default for Paths {
    fn default() -> Self {
        Self::Some("")
    }
}

impl Paths {
    /// Returns the listed paths.
    pub fn known(self) -> impl Iterator<Item = &'static str> {
        let (Self::All(paths) | Self::Some(paths)) = self;
        paths.split(' ').filter(|path| !path.is_empty())
    }
}

/// One version of a package.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Package {
    /// Its name.
    pub name: String,
    /// Its version.
    pub version: String,
    /// `amd64`, `all`, …
    pub architecture: String,
    /// The dependencies. Each entry is a list of alternatives.
    pub depends: Vec<Vec<Relation>>,
    /// Optional dependencies that are installed by default.
    pub recommends: Vec<Relation>,
    /// Packages that cannot be installed at the same time.
    pub conflicts: Vec<Relation>,
    /// Capabilities besides the package's own name (rpm).
    pub provides: Vec<Relation>,
    /// Packages that this one replaces (rpm).
    pub obsoletes: Vec<Relation>,
    /// Its license (rpm).
    pub license: String,
    /// The vendor (rpm).
    pub vendor: String,
    /// The home page (rpm).
    pub url: String,
    /// The first line of the description.
    pub summary: String,
    /// `admin`, `web`, …
    pub section: String,
    /// `optional`, `required`, …
    pub priority: String,
    /// The download size in bytes.
    pub size: u64,
    /// The installed size in bytes.
    pub installed_size: u64,
    /// The files to install.
    pub files: Vec<PackageFile>,
    /// The file list of a base system package, whose files are preinstalled.
    pub paths: Paths,
    /// Whether the package is `Multi-Arch: same`, so that dpkg appends the architecture to its name.
    pub is_multi_arch: bool,
    /// Maintainer scripts by name (`postinst`, `prerm`, `postrm`).
    pub scripts: BTreeMap<String, String>,
}

impl Package {
    /// Returns its name as dpkg shows it.
    pub fn shown(&self) -> String {
        match self.is_multi_arch {
            true => format!("{}:{}", self.name, self.architecture),
            false => self.name.clone(),
        }
    }

    /// Creates a base system package with minimal metadata.
    pub fn base(name: &str, version: &str, architecture: &str) -> Self {
        Self {
            name: name.to_owned(),
            version: version.to_owned(),
            architecture: architecture.to_owned(),
            priority: "optional".to_owned(),
            ..Self::default()
        }
    }
}

/// The dpkg status of a package.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    /// Unpacked and configured.
    Installed,
    /// Removed, except for the configuration files.
    ConfigFiles,
    /// Unpacked, but not configured.
    Unpacked,
    /// Configuration has started, but not finished.
    HalfConfigured,
}

impl State {
    /// Returns the status as `dpkg-query` prints it.
    pub fn word(self) -> &'static str {
        match self {
            Self::Installed => "installed",
            Self::ConfigFiles => "config-files",
            Self::Unpacked => "unpacked",
            Self::HalfConfigured => "half-configured",
        }
    }

    /// Returns the second letter of `dpkg -l`.
    pub fn letter(self) -> char {
        match self {
            Self::Installed => 'i',
            Self::ConfigFiles => 'c',
            Self::Unpacked => 'U',
            Self::HalfConfigured => 'F',
        }
    }
}

/// A package on a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Installed {
    /// The package.
    pub package: Arc<Package>,
    /// The installation status.
    pub state: State,
    /// Whether the package was installed automatically, as a dependency.
    pub is_automatic: bool,
    /// Whether the package is on hold (`apt-mark hold`).
    pub is_held: bool,
    /// The last configured version, while this one is unconfigured; empty if there is none (deb).
    pub configured_version: String,
    /// The source repository; empty for preinstalled packages (rpm).
    pub origin: String,
    /// The installation time, since the Unix epoch.
    pub since: std::time::Duration,
}

impl Installed {
    /// Creates the record of a manually installed, fully configured package.
    pub fn new(package: Arc<Package>, since: std::time::Duration) -> Self {
        Self {
            package,
            state: State::Installed,
            is_automatic: false,
            is_held: false,
            configured_version: String::new(),
            origin: String::new(),
            since,
        }
    }
}

/// A process that holds a package manager lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Holder {
    /// The PID.
    pub pid: u32,
    /// The process name.
    pub name: String,
    /// When the lock is released, relative to the fleet's start. If `None`, it is held until the process exits.
    pub until: Option<std::time::Duration>,
}

/// The packages of a host.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Packages {
    /// The package database, including removed packages. Hosts share identical entries.
    pub installed: Arc<NameMap<Arc<Installed>>>,
    /// The indexes that `apt-get update` has fetched.
    pub indexes: Arc<Vec<Index>>,
    /// Indexes fetched into non-default directories (`Dir::State::lists`).
    pub lists: Arc<BTreeMap<String, Arc<Vec<Index>>>>,
    /// The holder of the lock for changing packages.
    pub holder: Option<Holder>,
    /// The holder of the lock for fetching indexes.
    pub list_holder: Option<Holder>,
    /// The cached metadata, by repository ID (rpm).
    pub metadata: Arc<BTreeMap<String, Metadata>>,
    /// The fingerprints of the trusted signing keys (rpm).
    pub keys: Vec<String>,
    /// Whether the package database is corrupt.
    pub is_damaged: bool,
}

impl Packages {
    /// Returns an installed package, or `None` if at most its configuration files remain.
    pub fn get(&self, name: &str) -> Option<&Installed> {
        let found = self.installed.get(name).map(|one| &**one);
        found.filter(|one| one.state != State::ConfigFiles)
    }

    /// Inserts or replaces the record of a package.
    pub fn set(&mut self, installed: Installed) {
        let name = installed.package.name.clone();
        Arc::make_mut(&mut self.installed).insert(name, Arc::new(installed));
    }

    /// Returns the mutable record of a package, even if only its configuration files remain.
    pub fn get_mut(&mut self, name: &str) -> Option<&mut Installed> {
        let found = Arc::make_mut(&mut self.installed).get_mut(name);
        found.map(Arc::make_mut)
    }

    /// Returns the last configured version of a package; empty if there is none (deb).
    pub fn last_configured_version(&self, name: &str) -> String {
        let found = self.installed.get(name);
        let version = found.map(|one| match one.state {
            State::Installed | State::ConfigFiles => one.package.version.clone(),
            State::Unpacked | State::HalfConfigured => one.configured_version.clone(),
        });
        version.unwrap_or_default()
    }

    /// Sets the installation status of a package.
    pub fn set_state(&mut self, name: &str, state: State) {
        if let Some(one) = self.get_mut(name) {
            one.state = state;
        }
    }

    /// Deletes the record of a package.
    pub fn forget(&mut self, name: &str) {
        Arc::make_mut(&mut self.installed).remove(name);
    }

    /// Returns the packages whose installation was interrupted.
    pub fn interrupted(&self) -> Vec<String> {
        let is_halfway =
            |one: &&Arc<Installed>| matches!(one.state, State::Unpacked | State::HalfConfigured);
        let halfway = self.installed.values().filter(is_halfway);
        halfway.map(|one| one.package.name.clone()).collect()
    }

    /// Returns all available versions of a package, newest first.
    pub fn offers(&self, name: &str) -> Vec<(&Index, &Arc<Package>)> {
        let mut found: Vec<(&Index, &Arc<Package>)> = self
            .indexes
            .iter()
            .flat_map(|index| index.packages.iter().map(move |package| (index, package)))
            .filter(|(_, package)| package.name == name)
            .collect();
        found.sort_by(|one, other| version::compare(&other.1.version, &one.1.version));
        found
    }

    /// Returns the version to install by default: the newest of the available and installed versions.
    pub fn candidate(&self, name: &str) -> Option<Arc<Package>> {
        let offered = self
            .offers(name)
            .first()
            .map(|(_, package)| Arc::clone(package));
        let here = self.get(name).map(|one| Arc::clone(&one.package));
        match (offered, here) {
            (Some(offered), Some(here)) => {
                let is_newer = version::compare(&offered.version, &here.version).is_gt();
                Some(if is_newer { offered } else { here })
            }
            (offered, here) => offered.or(here),
        }
    }
}

/// Returns Debian's name for an architecture, such as `amd64` for `x86_64`.
pub fn debian_architecture(machine: &str) -> &'static str {
    match machine {
        "aarch64" => "arm64",
        _ => "amd64",
    }
}
