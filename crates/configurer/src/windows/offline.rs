//! Installs the engine on Windows hosts without repository access.

use rig::Command;

use super::{
    DIRECTORY, INSTALL, INSTALLER_TIMEOUT, Windows, change_command, remove_own_path, scripts,
    start_engine, with_installer,
};
use crate::action::Action;
use crate::owned::Owned;
use crate::platform::{OfflineOps, Packages, SystemOps};
use crate::repository::{Installer, Repository};

impl OfflineOps for Windows {
    fn collect_packages(&self, repository: &Repository, run: &str) -> Option<Command> {
        let script = (&scripts::COLLECT_PACKAGES, "collect packages");
        let Repository { url, channel, .. } = repository;
        let directory = packages_directory(run);
        let source = [url.as_str(), channel];
        Some(with_installer(
            script,
            &directory,
            &repository.installer,
            source,
        ))
    }

    fn receive_packages(&self, run: &str) -> Command {
        change_command(
            &scripts::RECEIVE_PACKAGES,
            "receive packages",
            INSTALLER_TIMEOUT,
        )
        .arg(packages_directory(run))
    }

    fn remove_packages(&self, run: &str) -> Command {
        remove_own_path(packages_directory(run), "remove packages")
    }

    fn install_received_engine(
        &self,
        run: &str,
        installer: &Installer,
        _: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action> {
        // The received packages include the installer.
        let installer = Installer {
            sha256: installer.sha256.clone(),
            ..Installer::default()
        };
        let install = with_installer(INSTALL, "install", &installer, ["", ""]);
        vec![
            self.record(owned),
            Action::Run(install.arg(packages_directory(run))),
            Action::Run(start_engine("start")),
        ]
    }
}

fn packages_directory(run: &str) -> String {
    format!(r"{DIRECTORY}\packages-{run}")
}
