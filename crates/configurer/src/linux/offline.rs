//! Installs the engine on Linux hosts without repository access. A connected host collects the
//! packages with its own package manager, and the offline hosts install from that collection.
//!
//! Hosts differ in their installed packages, so the collection contains every dependency of the
//! engine, and each host installs only those it lacks. For apt, the collection is an indexed
//! directory, protected by the bundle's hash. For dnf, it includes the repository metadata. For
//! zypper, it is a plain directory of packages. dnf and zypper verify the package signatures.

use std::time::Duration;

use rig::packages::{Manager, install_script};
use rig::{Command, Effect};

use super::transaction::{self, RESOLVE_APT, RESOLVE_DNF};
use super::{Linux, mcr};
use crate::action::Action;
use crate::family::Needed;
use crate::owned::Owned;
use crate::platform::{OfflineOps, PackageOps, Packages};
use crate::repository::{CHECK_KEYS, Installer, KEYRING, RPM_KEYS, Repository, apt_key, rpm_key};

/// Arguments: directory, key URL, source definition, repository URL, key fingerprints, packages.
const COLLECT_APT: &str = include_str!("../scripts/collect_apt_packages.sh");

/// Arguments: directory, key URL, repository definition, repository URL, key fingerprints, release,
/// packages.
const COLLECT_DNF: &str = include_str!("../scripts/collect_dnf_packages.sh");

/// Arguments: directory, key URL, repository definition, repository URL, key fingerprints,
/// packages.
const COLLECT_ZYPPER: &str = include_str!("../scripts/collect_zypper_packages.sh");

/// Unpacks the archive on stdin. Argument: directory.
const RECEIVE: &str = include_str!("../scripts/receive_packages.sh");

/// Loads the directory's index into apt, and sets the arguments for `apt-get install`.
/// Arguments: directory, packages.
const PREPARE_APT: &str = include_str!("../scripts/read_received_apt_packages.sh");

/// Points dnf at the collected packages, and sets the arguments for `dnf install`.
/// Arguments: directory, release, packages.
const PREPARE_DNF: &str = include_str!("../scripts/read_received_dnf_packages.sh");

/// Installs the collected packages with zypper. Arguments: directory, packages.
const INSTALL_ZYPPER: &str = include_str!("../scripts/install_received_zypper_packages.sh");

/// Timeout for the installation.
const TIMEOUT: Duration = Duration::from_secs(45 * 60);

impl OfflineOps for Linux {
    fn collect_packages(&self, repository: &Repository, run: &str) -> Option<Command> {
        let directory = directory(run);
        let keyring = format!("{directory}/keyring.gpg");
        let (script, text) = match self.selection.row.manager {
            Manager::Apt => {
                let (before, after) = COLLECT_APT.split_once("#key\n")?;
                let text = repository.text.replace(KEYRING, &keyring);
                (format!("{before}{}{after}", apt_key()), text)
            }
            Manager::Dnf => (COLLECT_DNF.to_owned(), repository.text.clone()),
            // zypper 1.13 cannot read repositories when using an alternate root directory.
            Manager::Zypper if self.selection.release == "12" => return None,
            Manager::Zypper => (COLLECT_ZYPPER.to_owned(), repository.text.clone()),
        };
        let base = repository.first_url.trim_end_matches("/gpg");
        let mut command = Command::script(script.replace("#check\n", CHECK_KEYS), Effect::Change)
            .args([&directory, &repository.first_url, &text])
            .args([base, &repository.fingerprints]);
        if self.selection.row.manager == Manager::Dnf {
            command = command.arg(&self.selection.release);
        }
        let command = command
            .args(self.offline_packages(&Packages::new()))
            .title("collect packages")
            .elevated();
        Some(command)
    }

    fn receive_packages(&self, run: &str) -> Command {
        Command::script(RECEIVE, Effect::Change)
            .arg(directory(run))
            .elevated()
    }

    fn remove_packages(&self, run: &str) -> Command {
        remove(&directory(run))
    }

    fn install_received_engine(
        &self,
        run: &str,
        _: &Installer,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action> {
        let manager = self.selection.row.manager;
        let directory = directory(run);
        let mut arguments = vec![directory.as_str()];
        let run = format!("({}) && exit 0\nstatus=$?\n", install_script(manager));
        let install = match manager {
            Manager::Apt => format!("{PREPARE_APT}{run}"),
            Manager::Dnf => {
                arguments.push(&self.selection.release);
                format!("{}{run}", prepare_dnf(installed))
            }
            Manager::Zypper => with_key(INSTALL_ZYPPER),
        };
        arguments.extend(self.offline_packages(installed));
        let text = format!("{install}{}exit $status\n", mcr::SHOW_LOG);
        mcr::own_packages(installed, owned);
        let mut actions = vec![owned.record()];
        // The SLES script removes a conflicting engine and works offline. The other distributions'
        // scripts only update repositories.
        if manager == Manager::Zypper {
            actions.extend(mcr::before_install(&self.selection));
        }
        actions.push(Action::script(
            "install packages from the bundle",
            text,
            &arguments,
            TIMEOUT,
        ));
        actions.push(mcr::start());
        self.with_shared_mounts(actions)
    }
}

impl Linux {
    /// Returns the command that prints the transaction for the packages in `directory`. zypper needs
    /// none: it sees no other repository, and its locks are checked in the plan.
    pub(super) fn resolve_received(
        &self,
        directory: &str,
        installed: &Packages,
    ) -> Option<Command> {
        let mut arguments = vec![directory];
        let (prepare, resolve) = match self.selection.row.manager {
            Manager::Apt => (PREPARE_APT.to_owned(), RESOLVE_APT),
            Manager::Dnf => {
                arguments.push(&self.selection.release);
                (prepare_dnf(installed), RESOLVE_DNF)
            }
            Manager::Zypper => return None,
        };
        arguments.extend(self.offline_packages(installed));
        // The trap would remove the packages, which the install still needs.
        let script = format!("{prepare}trap - EXIT\n{resolve}");
        Some(transaction::command(script, &arguments))
    }
}

fn prepare_dnf(installed: &Packages) -> String {
    with_key(PREPARE_DNF) + mcr::require_newest(Manager::Dnf, installed)
}

/// Makes a script import the key of the received packages.
fn with_key(script: &str) -> String {
    let key = format!("(\nset -- \"file://$dir/key\" {RPM_KEYS}\n{})\n", rpm_key());
    script.replace("#key\n", &key)
}

/// Returns a run's package directory. It must be on disk, and readable by apt's download user.
pub(super) fn directory(run: &str) -> String {
    format!("/var/tmp/launchpad-packages-{run}")
}

pub(super) fn remove(directory: &str) -> Command {
    Command::change("rm")
        .args(["-rf", "--", directory])
        .title("remove packages")
        .timeout(Duration::from_secs(60))
        .elevated()
}

impl Linux {
    /// Returns the engine's packages and the prerequisites that are not installed.
    fn offline_packages(&self, installed: &Packages) -> Vec<&'static str> {
        let mut packages = self.missing_packages(Needed::ForRepository, installed);
        packages.extend(self.engine_packages(installed));
        // The scripts select the version that matches the running kernel.
        packages.extend(self.selection.before_start.map(|_| "kernel-modules-extra"));
        packages
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::repository::repository;

    fn collecting(id: &str, version: &str) -> Option<Command> {
        let linux = Linux::of(id, version);
        let repository = repository(
            &linux.selection,
            "https://repos.mirantis.com",
            "stable-29.2",
        );
        linux.collect_packages(&repository, "r1")
    }

    #[test]
    fn collects_packages_except_on_sles_12() {
        for (id, version, can) in [
            ("ubuntu", "22.04", true),
            ("rocky", "9.4", true),
            ("rocky", "10.0", true),
            ("sles", "15.5", true),
            ("sles", "12.5", false),
        ] {
            assert_eq!(collecting(id, version).is_some(), can, "{id} {version}");
        }
    }
}
