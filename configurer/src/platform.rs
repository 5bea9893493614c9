//! What phases need of a host's system, as operations.
//!
//! Their results are data: commands to run, or actions to carry out. Who runs them explains why one has
//! failed. What only managers need is not here: they are always Linux.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use rig::Command;
use secrecy::SecretString;

use crate::action::Action;
use crate::cleanup::OwnFiles;
use crate::docker::RegistryLogin;
use crate::environment::{self, CutLine};
use crate::family::Needed;
use crate::mcr::{Obstacle, Packages};
use crate::owned::Owned;
use crate::paths::Paths;
use crate::proxy;
use crate::removal::Removal;
use crate::repository::{EngineSource, Installer, Repository};
use crate::secret_files::SecretFile;
use crate::sources::Sources;

/// Properties of a supported operating system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Support {
    /// Identifies hosts that can install the same packages (`ubuntu-jammy-amd64`).
    pub system: String,
    /// Identifies hosts that can run the same images: the output of `uname -m` (`x86_64`), or the
    /// Windows release.
    pub machine: String,
    /// The architecture in package names (`amd64`, `x86_64`).
    pub architecture: String,
    /// A warning about this release, for the user.
    pub warning: Option<String>,
    /// The hint for a missing channel, if most channels have no packages for this release.
    pub channel_hint: Option<&'static str>,
    /// Instructions for registering the host, if the distribution's repositories require that.
    pub registration: Option<&'static str>,
}

/// A kind of system that hosts of a cluster may have.
pub trait Platform: fmt::Debug + Send + Sync {
    fn support(&self) -> Support;

    fn paths(&self) -> &'static Paths;

    /// Saves `owned` as the ownership record of the host.
    fn record(&self, owned: &Owned) -> Action {
        owned.record_at(self.paths())
    }

    /// Returns the prerequisites of one kind that are not installed.
    fn missing_packages(&self, needed: Needed, installed: &Packages) -> Vec<&'static str>;

    /// Returns the installed packages that conflict with the engine.
    fn obstacle(&self, installed: &Packages) -> Option<Obstacle>;

    /// Returns the hint for an unreadable package database.
    fn package_database_hint(&self) -> &'static str;

    /// Installs packages from the repositories that are configured on the host.
    fn install_packages(&self, packages: &[&str]) -> Vec<Action>;

    /// Returns the engine's package repository for this host.
    fn repository(&self, source: &EngineSource<'_>) -> Repository;

    /// Installs the engine and its prerequisites, starts the engine, and updates `owned`.
    fn install_engine(
        &self,
        repository: &Repository,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action>;

    /// Downloads the engine and all its dependencies for hosts with the same system, and writes an
    /// archive to stdout. Returns `None` if the system does not support this. `run` is the run id.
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

    /// Validates new settings with the installed engine.
    fn check_settings(&self, settings: SecretString) -> Command;

    /// Writes `daemon.json`, or removes it if `settings` is `None`. Takes effect after a restart.
    fn write_settings(&self, settings: Option<SecretString>) -> Action {
        let path = self.paths().daemon_json.to_owned();
        match settings {
            Some(content) => Action::Write {
                path,
                mode: "0600",
                content,
            },
            None => Action::Remove { paths: vec![path] },
        }
    }

    /// Prints the installed engine version, then the running version on a second line.
    fn engine_versions(&self) -> Command;

    fn restart_engine(&self) -> Command;

    /// Returns a hint for a failed restart that the settings did not cause, based on the output of
    /// [`restart_engine`](Self::restart_engine).
    fn restart_hint(&self, output: &str) -> Option<&'static str>;

    /// Stops the engine, and removes its packages and networks.
    fn remove_engine(&self, removal: &Removal, owned: &Owned) -> Vec<Action>;

    /// Removes the data and settings of an uninstalled engine. Keeps unrelated files in the same
    /// directories, and prints their paths.
    fn remove_engine_data(&self, removal: &Removal) -> Command;

    /// Removes the service definitions that an uninstalled engine left behind.
    fn forget_engine(&self) -> Vec<Action>;

    /// Plans the edit that sets the variables in `wanted` and unsets all other owned variables.
    /// `text` holds the current variables of the host. Updates `owned`.
    fn plan_environment(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &mut BTreeMap<String, String>,
    ) -> Option<environment::Edit>;

    /// Returns the proxy variables that commands must not inherit from the login session, because
    /// launchpad set them and they are no longer in `wanted`. `text` holds the current variables.
    fn outdated_proxies(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &Owned,
    ) -> Vec<String> {
        let edit = self.plan_environment(text, wanted, &mut owned.environment.clone());
        let unset = edit.into_iter().flat_map(|edit| edit.unset);
        unset.filter(|name| proxy::is_proxy(name)).collect()
    }

    /// Applies an edit to the login environment.
    fn write_environment(&self, edit: &environment::Edit) -> Action;

    /// Returns the variables that are too long and would be truncated at login.
    fn cut_lines(&self, environment: &BTreeMap<String, String>) -> Vec<CutLine>;

    /// Plans the edit of the engine's proxy file, if the platform has such a file. `text` is the
    /// current content. Updates `owned`.
    fn plan_proxies(
        &self,
        text: Option<&str>,
        environment: &BTreeMap<String, String>,
        owned: &mut Owned,
    ) -> Option<proxy::Edit>;

    /// Returns whether an edit of the environment requires an engine restart.
    fn restarts_engine_for(&self, edit: &environment::Edit) -> bool;

    /// Writes the engine's proxy file, or removes it if `text` is `None`.
    fn write_proxies(&self, text: Option<SecretString>) -> Vec<Action>;

    /// Returns the license file for an engine whose data directory is `root`.
    fn license(&self, root: &str, text: SecretString) -> SecretFile;

    /// Returns the Kubernetes cloud configuration file, if the provider uses one.
    fn cloud_config(&self, provider: &str, text: SecretString) -> Option<SecretFile>;

    /// Lists the engine versions in the repository's channel. [`Repository::offer`] parses the
    /// output.
    fn read_channel(
        &self,
        repository: &Repository,
        connect_timeout: Duration,
        environment: &BTreeMap<String, String>,
    ) -> Command;

    /// Tests which sources the host can reach, using the proxies in `environment`.
    /// [`Sources::read`] parses the output.
    fn probe(&self, sources: &Sources, environment: &BTreeMap<String, String>) -> Command;

    /// Listens on ports and connects to other hosts, following the
    /// [`Order`](crate::ports::Order)s on stdin. [`Said`](crate::ports::Said) parses the output.
    ///
    /// The command exits when stdin closes or after `limit`, and leaves nothing behind. Returns
    /// `None` if the platform cannot test ports.
    fn test_ports(&self, name: &str, limit: Duration) -> Option<Command>;

    /// Prints the state of the system, the engine and its containers, and the last lines of each
    /// log. [`Parts`](crate::diagnostics::Parts) splits the output at `mark`.
    fn show_state(&self, mark: &str, lines: u32) -> Command;

    /// Returns the files that launchpad owns. `repository` and `proxies` are the current contents
    /// of the repository file and the proxy file.
    fn own_files(&self, repository: Option<&str>, proxies: Option<&str>, owned: &Owned)
    -> OwnFiles;

    /// Removes files and directories that launchpad owns.
    fn remove_files(&self, files: &[String]) -> Vec<Action>;

    /// Removes the remaining owned files, and any directories left empty. Saves `record`, or
    /// deletes the ownership record if `record` is empty. `None` leaves the record unchanged.
    fn clean_up(&self, files: &[String], record: Option<&Owned>) -> Vec<Action>;

    /// Logs in to a registry for one run. [`pull`](Self::pull) can use the login.
    fn log_in(&self, run: &str, login: &RegistryLogin) -> Command;

    /// Removes the registry logins of a run.
    fn log_out(&self, run: &str) -> Command;

    /// Pulls missing images, using the registry logins of the run `login_of`, if given. The caller
    /// sets the timeout, because it depends on the images.
    fn pull(&self, login_of: Option<&str>, images: &[String]) -> Command;

    /// Tags images. Each pair is an image and its new name.
    fn tag(&self, names: &[(String, String)]) -> Command;

    /// Sends a join request to the engine (`POST /swarm/join`).
    ///
    /// The request is not a secret, because its token is already redacted. Each host has its own
    /// request, and the redactor would have to search all output for every one of them.
    fn join_swarm(&self, request: String) -> Command;

    /// Leaves the swarm, if the host is a member.
    fn leave_swarm(&self) -> Command;

    /// Prints the swarm state, node id, cluster id, manager flag (`true`) and error message of the
    /// node, separated by spaces.
    fn membership(&self) -> Command;

    /// Prints the [`Layout`](crate::storage::Layout) of the given data directories. Returns `None`
    /// if the platform does not support this.
    fn read_storage(&self, _paths: &[String]) -> Option<Command> {
        None
    }

    /// Removes the containers and volumes of MKE.
    fn remove_mke(&self) -> Command;

    /// Removes the containers and volumes of MSR, including the images that were pushed to MSR.
    fn remove_msr(&self) -> Command;
}
