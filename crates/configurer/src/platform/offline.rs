//! Operations that install the engine on hosts without repository access.

use rig::Command;

use super::Packages;
use crate::action::Action;
use crate::owned::Owned;
use crate::repository::{Installer, Repository};

/// Offline package transfer and installation.
pub trait OfflineOps {
    /// Downloads the engine and all its dependencies for hosts with the same OS and architecture,
    /// and writes an archive to stdout. Returns `None` if unsupported. `run` is the run id.
    fn collect_packages(&self, repository: &Repository, run: &str) -> Option<Command>;

    /// Unpacks an archive of collected packages from stdin.
    fn receive_packages(&self, run: &str) -> Command;

    /// Removes the packages that an interrupted command left behind.
    fn remove_packages(&self, run: &str) -> Command;

    /// Installs the engine from the received packages, then deletes the package files.
    fn install_received_engine(
        &self,
        run: &str,
        installer: &Installer,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action>;
}
