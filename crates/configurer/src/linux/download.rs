//! Downloads the packages of an engine upgrade in advance, and later installs them without the network.
//!
//! The package manager uses a copy of the host's sources, with its own index and cache. The host's
//! own sources change only with the install. Otherwise, an unattended upgrade could install the new
//! engine on a node that is in service.

use std::time::Duration;

use rig::packages::{Manager, install_script, refresh_script, replace_script};
use rig::{Command, Effect};

use super::mcr::{self, TIMEOUT};
use super::transaction::{self, LIST_ZYPPER, RESOLVE_APT, RESOLVE_DNF};
use super::updates::{Transaction, UnexpectedAnswer};
use super::{Linux, offline};
use crate::action::Action;
use crate::owned::Owned;
use crate::platform::Packages;
use crate::repository::{ID, KEYRING, Repository, path_of};

// The header of each script documents its arguments.
pub(super) const COPY_SOURCES: &str = include_str!("../scripts/copy_package_sources.sh");
const DOWNLOAD_APT: &str = include_str!("../scripts/download_apt_packages.sh");
const RECORD: &str = include_str!("../scripts/record_download.sh");
const CHECK: &str = include_str!("../scripts/check_download.sh");
const SAVE_SOURCES: &str = include_str!("../scripts/save_package_sources.sh");
const RESTORE_SOURCES: &str = include_str!("../scripts/restore_package_sources.sh");

const INSTALL_KEYRING: &str = r#"mkdir -p "${2%/*}" && install -m 0644 "$1" "$2.launchpad-new" &&
sync "$2.launchpad-new" && mv -f "$2.launchpad-new" "$2" && { sync "${2%/*}" 2>/dev/null || :; }"#;

/// Precedes a script of [`rig::packages`], and takes its options from the first argument.
const TAKE_PLACES: &str = "places=$1\nshift\n";

/// Timeout for scripts that only handle local files.
const FILES_TIMEOUT: Duration = Duration::from_secs(300);

/// Where the packages of an upgrade come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Origin {
    Repositories,
    /// They are sent and installed with [`crate::platform::OfflineOps`].
    Bundle,
}

/// The packages that one run keeps on a host until it upgrades the engine.
#[derive(Debug)]
pub struct Download {
    linux: Linux,
    origin: Origin,
    directory: String,
}

impl Download {
    pub(super) fn new(linux: Linux, run: &str, origin: Origin) -> Self {
        let directory = match origin {
            // Hosts have room for the package manager's own cache there; /var/tmp may be small.
            Origin::Repositories => format!("/var/cache/launchpad-packages-{run}"),
            Origin::Bundle => offline::directory(run),
        };
        Self {
            linux,
            origin,
            directory,
        }
    }

    /// Refreshes the index, and downloads the packages from the repositories.
    pub fn fetch(&self, repository: &Repository, installed: &Packages) -> Vec<Action> {
        let manager = self.manager();
        let copy = [&self.directory, repository.path, &repository.text, KEYRING];
        let mut actions = vec![
            Action::script(
                "copy the package sources",
                COPY_SOURCES,
                &copy,
                FILES_TIMEOUT,
            ),
            // rpm has no temporary keyring, so a new key is imported now. zypper does not verify the
            // signature of a cached package again.
            repository.fetch_key(manager, &self.keyring()),
        ];
        let packages = self.linux.engine_packages(installed);
        let refresh = |arguments: &[&str]| {
            self.action(
                "refresh the package index",
                &refresh_script(manager),
                arguments,
            )
        };
        let download = match manager {
            Manager::Apt => {
                let required = mcr::index_url(repository);
                actions.push(refresh(&[&[required.as_str()], &packages[..]].concat()));
                format!("set -- $places \"$@\"\n{DOWNLOAD_APT}")
            }
            // dnf refreshes an empty cache by itself. If it skipped the engine's repository, it would
            // find nothing to do, and succeed.
            Manager::Dnf => format!(
                "set -- $places --downloadonly --setopt={ID}.skip_if_unavailable=0 \"$@\"\n{}{}",
                mcr::require_newest(manager, installed),
                install_script(manager)
            ),
            Manager::Zypper => {
                actions.push(refresh(&[]));
                format!("download_only=--download-only\n{}", replace_script(manager))
            }
        };
        actions.push(self.action("download packages", &download, &packages));
        actions
    }

    /// Returns the command that shows what the install would change, for [`Self::parse_resolved`].
    pub fn resolve(&self, installed: &Packages) -> Option<Command> {
        if self.origin == Origin::Bundle {
            return self.linux.resolve_received(&self.directory, installed);
        }
        let script = match self.manager() {
            Manager::Apt => format!("{TAKE_PLACES}set -- $places \"$@\"\n{RESOLVE_APT}"),
            Manager::Dnf => format!(
                "{TAKE_PLACES}set -- $places --cacheonly \"$@\"\n{}{RESOLVE_DNF}",
                mcr::require_newest(Manager::Dnf, installed)
            ),
            Manager::Zypper => {
                let script = LIST_ZYPPER.to_owned();
                return Some(transaction::command(script, &[&self.directory]));
            }
        };
        let places = self.places();
        let mut arguments = vec![places.as_str()];
        arguments.extend(self.linux.engine_packages(installed));
        Some(transaction::command(script, &arguments))
    }

    /// # Errors
    ///
    /// Fails if the packages in the output do not match its summary.
    pub fn parse_resolved(&self, output: &str) -> Result<Transaction, UnexpectedAnswer> {
        transaction::parse(self.manager(), output)
    }

    /// Marks the download as complete.
    pub fn record(&self) -> Action {
        Action::script(
            "list the downloaded files",
            RECORD,
            &[&self.directory],
            FILES_TIMEOUT,
        )
    }

    /// Returns a command that succeeds if the download is complete, and none of its files has gone.
    pub fn check(&self) -> Command {
        Command::script(CHECK, Effect::Read)
            .arg(&self.directory)
            .title("check the downloaded files")
            .timeout(FILES_TIMEOUT)
            .elevated()
    }

    /// Gives the host the new repository, installs the packages of [`Self::fetch`], starts the engine,
    /// and updates `owned`.
    pub fn install(
        &self,
        repository: &Repository,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action> {
        let manager = self.manager();
        let mut actions = vec![
            self.on_sources("save the package sources", SAVE_SOURCES),
            mcr::record_install(repository, installed, owned),
        ];
        if manager == Manager::Apt {
            let title = "install the key of the package repository";
            actions.push(Action::script(
                title,
                INSTALL_KEYRING,
                &[&self.keyring(), KEYRING],
                FILES_TIMEOUT,
            ));
        }
        actions.push(repository.write());
        let options = match manager {
            Manager::Apt => r#"set -- $places "$@""#,
            Manager::Dnf => r#"set -- $places --cacheonly "$@""#,
            Manager::Zypper => r#"places="$places --no-refresh""#,
        };
        let script = format!(
            "{options}\n{}",
            mcr::install_engine_script(manager, installed)
        );
        let packages = self.linux.engine_packages(installed);
        actions.push(self.action("install packages", &script, &packages));
        self.linux.with_start(actions)
    }

    /// Undoes what [`Self::install`] has changed in the host's sources, if anything.
    pub fn restore_sources(&self) -> Action {
        self.on_sources("restore the package sources", RESTORE_SOURCES)
    }

    pub fn remove(&self) -> Action {
        Action::Run(offline::remove(&self.directory))
    }

    fn on_sources(&self, title: &'static str, script: &str) -> Action {
        let mut arguments = vec![self.directory.as_str(), path_of(self.manager())];
        if self.manager() == Manager::Apt {
            arguments.push(KEYRING);
        }
        Action::script(title, script, &arguments, FILES_TIMEOUT)
    }

    /// Runs a script in which `$places` has the options for the sources and caches of this download.
    fn action(&self, title: &'static str, script: &str, arguments: &[&str]) -> Action {
        let places = self.places();
        let arguments = [&[places.as_str()], arguments].concat();
        Action::script(title, format!("{TAKE_PLACES}{script}"), &arguments, TIMEOUT)
    }

    pub(super) fn directory(&self) -> &str {
        &self.directory
    }

    pub(super) fn places(&self) -> String {
        let dir = &self.directory;
        match self.manager() {
            Manager::Apt => format!(
                "-c {dir}/apt.conf -o Dir::Etc::sourcelist=/dev/null -o Dir::Etc::sourceparts={dir}/sources \
                 -o Dir::State::lists={dir}/lists -o Dir::Cache::archives={dir}/archives \
                 -o Dir::Cache::pkgcache={dir}/pkgcache.bin -o Dir::Cache::srcpkgcache="
            ),
            Manager::Dnf => {
                format!("--setopt=reposdir={dir}/sources --setopt=cachedir={dir}/cache")
            }
            Manager::Zypper => format!("--reposd-dir {dir}/sources --cache-dir {dir}/cache"),
        }
    }

    fn keyring(&self) -> String {
        format!("{}/keyring.gpg", self.directory)
    }

    pub(super) fn manager(&self) -> Manager {
        self.linux.selection.row.manager
    }
}
