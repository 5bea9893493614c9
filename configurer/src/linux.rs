//! The operations for Linux hosts.

use std::collections::BTreeMap;
use std::time::Duration;

use rig::Command;
use secrecy::SecretString;

use crate::action::Action;
use crate::cleanup::OwnFiles;
use crate::docker::{self, RegistryLogin};
use crate::environment::{self, CutLine};
use crate::family::{Needed, Selection};
use crate::mcr::{self, Obstacle, Packages};
use crate::owned::Owned;
use crate::paths::{self, Paths};
use crate::platform::{Platform, Support};
use crate::removal::{self, Removal};
use crate::repository::{self, EngineSource, Installer, Repository};
use crate::secret_files::{self, SecretFile};
use crate::sources::{self, Sources};
use crate::{channel, cleanup, diagnostics, engine, offline, ports, proxy, storage};

#[derive(Debug)]
pub(crate) struct Linux {
    pub(crate) selection: Selection,
    /// Whether the host itself is a container.
    pub(crate) is_container: bool,
}

impl Linux {
    /// Prepends the action that shares mounts, if the host is a container.
    fn with_shared_mounts(&self, mut actions: Vec<Action>) -> Vec<Action> {
        if self.is_container {
            actions.insert(0, mcr::share_mounts());
        }
        actions
    }
}

/// Converts a package architecture to the name that `uname -m` prints.
fn machine_of(architecture: &str) -> &str {
    match architecture {
        "amd64" => "x86_64",
        "arm64" => "aarch64",
        other => other,
    }
}

impl Platform for Linux {
    fn support(&self) -> Support {
        Support {
            system: self.selection.system(),
            machine: machine_of(&self.selection.architecture).to_owned(),
            architecture: self.selection.architecture.clone(),
            warning: self.selection.warning.clone(),
            channel_hint: self.selection.channel_hint,
            registration: self.selection.row.registration,
        }
    }

    fn paths(&self) -> &'static Paths {
        &paths::LINUX
    }

    fn missing_packages(&self, needed: Needed, installed: &Packages) -> Vec<&'static str> {
        mcr::missing(&self.selection, needed, installed)
    }

    fn obstacle(&self, installed: &Packages) -> Option<Obstacle> {
        mcr::obstacle(&self.selection, installed)
    }

    fn package_database_hint(&self) -> &'static str {
        mcr::database_hint(self.selection.row.manager)
    }

    fn install_packages(&self, packages: &[&str]) -> Vec<Action> {
        mcr::install_packages(&self.selection, packages)
    }

    fn repository(&self, source: &EngineSource<'_>) -> Repository {
        repository::repository(&self.selection, source.url, source.channel).signed_by(source.keys)
    }

    fn install_engine(
        &self,
        repository: &Repository,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action> {
        let actions = mcr::install(&self.selection, repository, installed, owned);
        self.with_shared_mounts(actions)
    }

    fn collect_packages(&self, repository: &Repository, run: &str) -> Option<Command> {
        offline::collect(&self.selection, repository, run)
    }

    fn receive_packages(&self, run: &str) -> Command {
        offline::receive(run)
    }

    fn remove_packages(&self, run: &str) -> Command {
        offline::remove(run)
    }

    fn install_received_engine(
        &self,
        run: &str,
        _: &Installer,
        installed: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action> {
        let actions = offline::install(&self.selection, run, installed, owned);
        self.with_shared_mounts(actions)
    }

    fn check_settings(&self, settings: SecretString) -> Command {
        engine::check_settings(settings)
    }

    fn engine_versions(&self) -> Command {
        engine::versions()
    }

    fn restart_engine(&self) -> Command {
        engine::restart()
    }

    fn restart_hint(&self, output: &str) -> Option<&'static str> {
        engine::restart_hint(output)
    }

    fn remove_engine(&self, removal: &Removal, owned: &Owned) -> Vec<Action> {
        removal::remove(&self.selection, removal, owned)
    }

    fn remove_engine_data(&self, removal: &Removal) -> Command {
        removal::remove_data(removal)
    }

    fn forget_engine(&self) -> Vec<Action> {
        vec![removal::forget_units()]
    }

    fn plan_environment(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &mut BTreeMap<String, String>,
    ) -> Option<environment::Edit> {
        environment::plan(text, wanted, owned)
    }

    fn write_environment(&self, edit: &environment::Edit) -> Action {
        environment::write(edit)
    }

    fn cut_lines(&self, environment: &BTreeMap<String, String>) -> Vec<CutLine> {
        environment::cut_lines(environment, &self.selection)
    }

    fn plan_proxies(
        &self,
        text: Option<&str>,
        environment: &BTreeMap<String, String>,
        owned: &mut Owned,
    ) -> Option<proxy::Edit> {
        proxy::plan(text, environment, owned)
    }

    fn restarts_engine_for(&self, _: &environment::Edit) -> bool {
        // The engine reads its proxies from the drop-in, and a change there triggers the restart.
        false
    }

    fn write_proxies(&self, text: Option<SecretString>) -> Vec<Action> {
        proxy::write(text)
    }

    fn license(&self, root: &str, text: SecretString) -> SecretFile {
        secret_files::license(root, text)
    }

    fn cloud_config(&self, provider: &str, text: SecretString) -> Option<SecretFile> {
        secret_files::cloud_config(provider, text)
    }

    fn read_channel(
        &self,
        repository: &Repository,
        connect_timeout: Duration,
        environment: &BTreeMap<String, String>,
    ) -> Command {
        let manager = self.selection.row.manager;
        channel::read(manager, repository, connect_timeout, environment)
    }

    fn probe(&self, sources: &Sources, environment: &BTreeMap<String, String>) -> Command {
        sources::probe(sources, environment)
    }

    fn test_ports(&self, name: &str, limit: Duration) -> Option<Command> {
        Some(ports::test(name, limit))
    }

    fn own_files(
        &self,
        repository: Option<&str>,
        proxies: Option<&str>,
        owned: &Owned,
    ) -> OwnFiles {
        cleanup::own_files(&self.selection, repository, proxies, owned)
    }

    fn remove_files(&self, files: &[String]) -> Vec<Action> {
        cleanup::remove_files(files)
    }

    fn clean_up(&self, files: &[String], record: Option<&Owned>) -> Vec<Action> {
        cleanup::clean_up(files, record)
    }

    fn log_in(&self, run: &str, login: &RegistryLogin) -> Command {
        docker::log_in(run, login)
    }

    fn log_out(&self, run: &str) -> Command {
        docker::log_out(run)
    }

    fn pull(&self, login_of: Option<&str>, images: &[String]) -> Command {
        docker::pull(login_of, images)
    }

    fn tag(&self, names: &[(String, String)]) -> Command {
        docker::tag(names)
    }

    fn join_swarm(&self, request: String) -> Command {
        docker::join_swarm(request)
    }

    fn leave_swarm(&self) -> Command {
        docker::leave_swarm()
    }

    fn membership(&self) -> Command {
        docker::membership()
    }

    fn read_storage(&self, paths: &[String]) -> Option<Command> {
        Some(storage::read(paths))
    }

    fn remove_mke(&self) -> Command {
        docker::remove_mke()
    }

    fn show_state(&self, mark: &str, lines: u32) -> Command {
        diagnostics::show(mark, lines)
    }

    fn remove_msr(&self) -> Command {
        docker::remove_msr()
    }
}
