//! Operations that remove the engine and launchpad's own files.

use rig::Command;

use crate::action::Action;
use crate::owned::Owned;
use crate::repository::Installer;

/// Uninstallation and cleanup.
pub trait RemovalOps {
    /// Stops the engine, and removes its packages and networks.
    fn remove_engine(&self, removal: &Removal, owned: &Owned) -> Vec<Action>;

    /// Removes the data and settings of an uninstalled engine. Keeps unrelated files in the same
    /// directories, and prints their paths.
    fn remove_engine_data(&self, removal: &Removal) -> Command;

    /// Removes the service definitions that an uninstalled engine left behind.
    fn remove_service_units(&self) -> Vec<Action>;

    /// Returns the files that launchpad owns. `repository` and `proxies` are the current contents
    /// of the repository file and the proxy file.
    fn own_files(
        &self,
        repository: Option<&str>,
        proxies: Option<&str>,
        owned: &Owned,
    ) -> OwnedFiles;

    /// Removes files and directories that launchpad owns.
    fn remove_files(&self, files: &[String]) -> Vec<Action>;

    /// Removes those of `directories` that are empty, in the given order.
    fn remove_empty_directories(&self, directories: &[&str]) -> Action;

    /// Removes the remaining owned files, and any directories left empty. Saves `record`, or
    /// deletes the ownership record if `record` is empty. `None` leaves the record unchanged.
    fn clean_up(&self, files: &[String], record: Option<&Owned>) -> Vec<Action>;
}

/// Options for removing the engine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Removal {
    /// Whether to remove the engine's data and settings.
    pub prune: bool,
    /// Whether to remove containerd, which other software may depend on.
    pub containerd: bool,
    /// The engine's data directory.
    pub data: String,
    /// The installer to use for uninstalling on Windows hosts that have no saved copy.
    pub installer: Installer,
}

/// The files on a host that launchpad owns.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct OwnedFiles {
    /// The files of the package repository.
    pub repository: Vec<String>,
    /// The engine's proxy file.
    pub proxies: Option<String>,
}
