//! Installs the engine on Windows with the vendor's installer.

use std::collections::BTreeMap;
use std::time::Duration;

use rig::Command;

use super::{INSTALL, REPOSITORY, Windows, read_command, scripts, start_engine, with_installer};
use crate::action::Action;
use crate::download::{Download, Origin};
use crate::family::Needed;
use crate::owned::{Owned, hash};
use crate::platform::{PackageConflict, PackageOps, Packages, SystemOps};
use crate::proxy;
use crate::repository::{EngineSource, Repository, mode_of};

impl PackageOps for Windows {
    fn missing_packages(&self, _: Needed, _: &Packages) -> Vec<&'static str> {
        Vec::new()
    }

    fn obstacle(&self, _: &Packages) -> Option<PackageConflict> {
        None
    }

    fn removal_command(&self, _: &str) -> Option<String> {
        None
    }

    /// The vendor's installer downloads the engine itself.
    fn download(&self, _: &str, _: Origin) -> Option<Download> {
        None
    }

    fn package_database_hint(&self) -> &'static str {
        "run `sfc /scannow` on the host"
    }

    fn install_packages(&self, _: &[&str]) -> Vec<Action> {
        Vec::new()
    }

    fn install_engine_packages(&self, packages: &[&str]) -> Vec<Action> {
        self.install_packages(packages)
    }

    fn repository(&self, source: &EngineSource<'_>) -> Repository {
        let channel = source.channel;
        let url = source.url.trim_end_matches('/');
        // Paths on the vendor's server are lowercase.
        let directory = format!("{url}/win/static/{}/x86_64", channel.to_lowercase());
        let list_urls = ["index.json", "docker-latest.zip"];
        let list_urls = list_urls.map(|name| format!("{directory}/{name}")).to_vec();
        let installer = source.installer.clone();
        Repository {
            path: REPOSITORY,
            mode: mode_of(url),
            text: format!("channel={channel}\nurl={url}\n"),
            first_url: installer.url.clone().unwrap_or(list_urls[0].clone()),
            fingerprints: String::new(),
            list_urls,
            url: url.to_owned(),
            channel: channel.to_owned(),
            installer,
        }
    }

    fn read_channel(
        &self,
        repository: &Repository,
        _: Duration,
        environment: &BTreeMap<String, String>,
    ) -> Command {
        let title = "read what the channel of the engine has";
        let command = read_command(&scripts::READ_CHANNEL, title, Duration::from_secs(180))
            .args(&repository.list_urls)
            .sensitive_output();
        proxy::with(command, environment)
    }

    fn install_engine(
        &self,
        repository: &Repository,
        _: &Packages,
        owned: &mut Owned,
    ) -> Vec<Action> {
        owned
            .files
            .insert(REPOSITORY.to_owned(), hash(&repository.text));
        let Repository { url, channel, .. } = repository;
        let install = with_installer(INSTALL, "install", &repository.installer, [url, channel]);
        vec![
            self.record(owned),
            Action::write(REPOSITORY, repository.mode, &repository.text),
            Action::Run(install),
            Action::Run(start_engine("start")),
        ]
    }
}
