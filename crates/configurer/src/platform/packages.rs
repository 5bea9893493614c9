//! Operations that install the engine and its prerequisites from repositories.

use std::collections::BTreeMap;
use std::time::Duration;

use rig::Command;

use crate::action::Action;
use crate::download::{Download, Origin};
use crate::family::Needed;
use crate::owned::Owned;
use crate::repository::{EngineSource, Repository};

/// Package installation.
pub trait PackageOps {
    /// Returns the missing prerequisites for the given purpose.
    fn missing_packages(&self, needed: Needed, installed: &Packages) -> Vec<&'static str>;

    /// Returns the installed packages that conflict with the engine.
    fn obstacle(&self, installed: &Packages) -> Option<PackageConflict>;

    /// Returns the hint for an unreadable package database.
    fn package_database_hint(&self) -> &'static str;

    /// Installs packages from the repositories that are configured on the host.
    fn install_packages(&self, packages: &[&str]) -> Vec<Action>;

    /// Like [`Self::install_packages`] for the packages of an engine, which it also starts.
    ///
    /// They are not recorded as launchpad's own, because no command may remove them.
    fn install_engine_packages(&self, packages: &[&str]) -> Vec<Action>;

    /// Returns the engine's package repository for this host.
    fn repository(&self, source: &EngineSource<'_>) -> Repository;

    /// Lists the engine versions in the repository's channel. [`Repository::offer`] parses the
    /// output.
    fn read_channel(
        &self,
        repository: &Repository,
        connect_timeout: Duration,
        environment: &BTreeMap<String, String>,
    ) -> Command;

    /// Installs the engine and its prerequisites, starts the engine, and updates `owned`.
    fn install_engine(
        &self,
        repository: &Repository,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action>;

    /// Returns the download for an engine upgrade in the run with the id `run`, or `None` if the
    /// platform cannot separate it from the install.
    fn download(&self, run: &str, origin: Origin) -> Option<Download>;

    /// Returns the command with which the user can remove `packages`, if there is a package manager.
    fn removal_command(&self, packages: &str) -> Option<String>;
}

/// The relevant installed packages, with their versions.
pub type Packages = BTreeMap<String, String>;

/// Installed packages that prevent the installation of the engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PackageConflict {
    /// The package names, separated by spaces.
    pub packages: String,
    /// The dependency of these packages that the engine would replace.
    pub replaced: &'static str,
    /// A command that the user can run to remove the conflicting packages.
    pub removal: String,
}
