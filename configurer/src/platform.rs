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

/// What is known of a system that the engine is made for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Support {
    /// What hosts have in common that can install the same packages (`ubuntu-jammy-amd64`).
    pub system: String,
    /// What hosts have in common that can run the same images: the processor as `uname -m` names it (`x86_64`), or the
    /// release of Windows.
    pub machine: String,
    /// Architecture as packages name it (`amd64`, `x86_64`).
    pub architecture: String,
    /// What users should know of this release.
    pub warning: Option<String>,
    /// What to do where a channel has no packages, if it is for this release that most have none.
    pub channel_hint: Option<&'static str>,
    /// How a host gets the package repositories of the system, if it has to be registered for them.
    pub registration: Option<&'static str>,
}

/// A kind of system that hosts of a cluster may have.
pub trait Platform: fmt::Debug + Send + Sync {
    /// Returns what is known of the system.
    fn support(&self) -> Support;

    /// Returns where files are.
    fn paths(&self) -> &'static Paths;

    /// Makes a record that of the host.
    fn record(&self, owned: &Owned) -> Action {
        owned.record_at(self.paths())
    }

    /// Returns the packages of the system that are needed for something and not installed.
    fn missing_packages(&self, needed: Needed, installed: &Packages) -> Vec<&'static str>;

    /// Returns installed packages for which the engine cannot be installed.
    fn obstacle(&self, installed: &Packages) -> Option<Obstacle>;

    /// Returns what to do where the package manager cannot read its database.
    fn package_database_hint(&self) -> &'static str;

    /// Installs packages of the system.
    fn install_packages(&self, packages: &[&str]) -> Vec<Action>;

    /// Returns the repository that has the engine.
    fn repository(&self, source: &EngineSource<'_>) -> Repository;

    /// Installs the engine with the packages that it needs, and starts it. `owned` becomes what is ours
    /// afterwards.
    fn install_engine(
        &self,
        repository: &Repository,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action>;

    /// Collects the engine of a repository and all that it needs, for hosts with the same system, and prints an archive;
    /// nothing where that cannot be done yet. `run` is the id of the run.
    fn collect_packages(&self, repository: &Repository, run: &str) -> Option<Command>;

    /// Takes an archive of collected packages as its input.
    fn receive_packages(&self, run: &str) -> Command;

    /// Removes packages that an interrupted command of a run has left.
    fn remove_packages(&self, run: &str) -> Command;

    /// Installs the engine from the packages that the host has received, and removes them.
    fn install_received_engine(
        &self,
        run: &str,
        installer: &Installer,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action>;

    /// Lets the engine check its new settings.
    fn check_settings(&self, settings: SecretString) -> Command;

    /// Gives the engine the text of its settings, or removes them. It reads them when it is restarted.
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

    /// Prints the version of the engine that is installed, and below it that of the one that runs.
    fn engine_versions(&self) -> Command;

    /// Restarts the engine.
    fn restart_engine(&self) -> Command;

    /// Returns what to do about an engine that does not start for another reason than its settings, from what
    /// [`restart_engine`](Self::restart_engine) has printed.
    fn restart_hint(&self, said: &str) -> Option<&'static str>;

    /// Stops the engine, and removes its packages and networks.
    fn remove_engine(&self, removal: &Removal, owned: &Owned) -> Vec<Action>;

    /// Removes the data of an engine that is gone, and its settings. Prints the paths of what others have
    /// beside them, which stays.
    fn remove_engine_data(&self, removal: &Removal) -> Command;

    /// Lets the system forget an engine that is gone.
    fn forget_engine(&self) -> Vec<Action>;

    /// Returns what has to change so that logins get the variables in `wanted`, and none of ours that is not in it. `text`
    /// has the variables of the host. `owned` becomes what is ours afterwards.
    fn plan_environment(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &mut BTreeMap<String, String>,
    ) -> Option<environment::Edit>;

    /// Returns the proxy settings of a login that commands must not get: those that launchpad has set and that are no
    /// longer in `wanted`. `text` has the variables of the host.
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

    /// Changes the environment of logins.
    fn write_environment(&self, edit: &environment::Edit) -> Action;

    /// Returns the variables that logins would read only in part.
    fn cut_lines(&self, environment: &BTreeMap<String, String>) -> Vec<CutLine>;

    /// Returns what has to change so that the engine gets the proxy settings among the variables, if it has settings of
    /// its own. `text` is that on the host. `owned` becomes what is ours afterwards.
    fn plan_proxies(
        &self,
        text: Option<&str>,
        environment: &BTreeMap<String, String>,
        owned: &mut Owned,
    ) -> Option<proxy::Edit>;

    /// Returns whether an engine has to be restarted for a change of the environment.
    fn restarts_engine_for(&self, edit: &environment::Edit) -> bool;

    /// Gives the engine the text of its proxy settings, or removes them.
    fn write_proxies(&self, text: Option<SecretString>) -> Vec<Action>;

    /// Returns the license of the engine that has its data in `root`.
    fn license(&self, root: &str, text: SecretString) -> SecretFile;

    /// Returns the file by which Kubernetes reaches a cloud, if the provider has one.
    fn cloud_config(&self, provider: &str, text: SecretString) -> Option<SecretFile>;

    /// Asks the server of a repository which engines its channel has, and waits for a connection for so long.
    /// [`Repository::offer`] reads the answer.
    fn read_channel(
        &self,
        repository: &Repository,
        patience: Duration,
        environment: &BTreeMap<String, String>,
    ) -> Command;

    /// Asks which of the sources the host reaches, by way of the proxies in its environment.
    /// [`Sources::read`] reads the answer.
    fn probe(&self, sources: &Sources, environment: &BTreeMap<String, String>) -> Command;

    /// Listens on ports and dials others, as [`Order`](crate::ports::Order)s on its input say, and prints what
    /// [`Said`](crate::ports::Said) reads. It ends with its input, after `limit` at the latest, and leaves nothing.
    /// Nothing where the system has no way to do that.
    fn test_ports(&self, name: &str, limit: Duration) -> Option<Command>;

    /// Prints the state of the system, the engine and its containers, and the last lines of each log.
    /// [`Parts`](crate::diagnostics::Parts) takes it apart by the mark.
    fn show_state(&self, mark: &str, lines: u32) -> Command;

    /// Returns the files on the host that are ours. `repository` and `proxies` are the texts of those that are
    /// there.
    fn own_files(&self, repository: Option<&str>, proxies: Option<&str>, owned: &Owned)
    -> OwnFiles;

    /// Removes files and directories of ours.
    fn remove_files(&self, files: &[String]) -> Vec<Action>;

    /// Removes the last files of ours, and directories that are empty then. The record on the host becomes
    /// `record`, and goes if that is empty; without one it stays as it is.
    fn clean_up(&self, files: &[String], record: Option<&Owned>) -> Vec<Action>;

    /// Logs in to a registry for one run; what is pulled with [`pull`](Self::pull) may use the login.
    fn log_in(&self, run: &str, login: &RegistryLogin) -> Command;

    /// Removes the logins of a run.
    fn log_out(&self, run: &str) -> Command;

    /// Pulls images that are not there, with the logins of the run `login_of` if there are any. How long that
    /// may take depends on the images: the command has no limit yet.
    fn pull(&self, login_of: Option<&str>, images: &[String]) -> Command;

    /// Gives images further names: pairs of image and name.
    fn tag(&self, names: &[(String, String)]) -> Command;

    /// Hands a request to join a swarm to the engine (`POST /swarm/join`). The token in it is known as a secret already. Each
    /// host has a request of its own, and as secrets all of them would be searched for in every text.
    fn join_swarm(&self, request: String) -> Command;

    /// Takes the node out of its swarm, if it is in one.
    fn leave_swarm(&self) -> Command;

    /// Prints the membership of the node: its state, node id, cluster id, whether it is a manager (`true`), and
    /// what is wrong, with a blank between them.
    fn membership(&self) -> Command;

    /// Prints the [`Layout`](crate::storage::Layout) of some data directories. Returns `None` if the platform
    /// cannot read it.
    fn read_storage(&self, _paths: &[String]) -> Option<Command> {
        None
    }

    /// Removes the containers and volumes of MKE.
    fn remove_mke(&self) -> Command;

    /// Removes the containers and volumes of MSR, images that were pushed to it among them.
    fn remove_msr(&self) -> Command;
}
