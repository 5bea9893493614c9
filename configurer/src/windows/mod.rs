//! The operations for Windows Server, as PowerShell scripts. Windows hosts are always workers.

mod environment;
mod scripts;

use std::collections::BTreeMap;
use std::time::Duration;

use rig::os::OsRelease;
use rig::windows::Script;
use rig::{Command, Effect};
use secrecy::SecretString;
use serde_json::json;

use crate::action::Action;
use crate::cleanup::OwnFiles;
use crate::docker::RegistryLogin;
use crate::environment::{CutLine, Edit, value_in};
use crate::family::{Needed, Unsupported};
use crate::mcr::{Obstacle, Packages};
use crate::owned::{Owned, hash};
use crate::paths::{self, Paths};
use crate::platform::{Platform, Support};
use crate::proxy;
use crate::removal::Removal;
use crate::repository::{EngineSource, Installer, Repository, mode_of};
use crate::secret_files::{self, SecretFile};
use crate::sources::Sources;

/// The os-release `ID` that represents Windows.
pub const ID: &str = "windows";

/// The releases that MKE has images for, by build number. A container runs only on the release
/// that its image was built for.
const RELEASES: &[(&str, &str)] = &[
    ("10.0.17763", "2019"),
    ("10.0.20348", "2022"),
    ("10.0.26100", "2025"),
];

/// The directory for launchpad's own files.
const DIRECTORY: &str = r"C:\Program Files\launchpad";

/// The file that records the channel from which the engine was installed.
const REPOSITORY: &str = r"C:\Program Files\launchpad\repository.txt";

/// Timeout for the installer, which downloads several hundred megabytes and enables a Windows
/// feature.
const INSTALLER_TIMEOUT: Duration = Duration::from_secs(45 * 60);

/// The script that installs the engine, and its title.
const INSTALL: (&Script, &str) = (&scripts::RUN_INSTALLER, "run the vendor's installer");

const SHORT_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns all scripts that run on Windows hosts.
pub fn scripts() -> impl Iterator<Item = &'static Script> {
    let all = rig::windows::SCRIPTS.iter().chain(scripts::SCRIPTS);
    all.copied()
}

/// Returns the script that prints the facts of a host.
pub fn discovery() -> &'static Script {
    &scripts::DISCOVER
}

/// Returns the command that prints the boot time.
pub fn read_boot() -> Command {
    read_command(
        &scripts::READ_BOOT,
        "read when the host was booted",
        SHORT_TIMEOUT,
    )
}

/// Returns the command that schedules a reboot after a short delay.
pub fn request_reboot() -> Command {
    change_command(&scripts::REQUEST_REBOOT, "request a reboot", SHORT_TIMEOUT)
}

#[derive(Debug)]
pub(crate) struct Windows {
    /// The release name (`2022`).
    release: &'static str,
}

impl Windows {
    /// Fails if MKE has no images for the release or the architecture.
    pub(crate) fn select(release: OsRelease, architecture: &str) -> Result<Self, Unsupported> {
        if architecture != "x86_64" {
            let architecture = architecture.to_owned();
            return Err(Unsupported::WindowsArchitecture { architecture });
        }
        let mut known = RELEASES.iter();
        match known.find(|(build, _)| *build == release.version_id) {
            Some((_, release)) => Ok(Self { release }),
            None => Err(Unsupported::Windows {
                name: release.pretty_name,
                build: release.version_id,
            }),
        }
    }
}

fn read_command(script: &'static Script, title: &str, limit: Duration) -> Command {
    let command = Command::windows(script, Effect::Read);
    command.title(title).timeout(limit)
}

fn change_command(script: &'static Script, title: &str, limit: Duration) -> Command {
    let command = Command::windows(script, Effect::Change);
    command.title(title).timeout(limit).elevated()
}

fn login_directory(run: &str) -> String {
    format!(r"{DIRECTORY}\docker-config-{run}")
}

fn packages_directory(run: &str) -> String {
    format!(r"{DIRECTORY}\packages-{run}")
}

fn remove_own_path(path: String, title: &str) -> Command {
    change_command(&scripts::REMOVE_OWN_PATH, title, SHORT_TIMEOUT).arg(path)
}

/// Builds the command for a script that uses the installer. `first` is the script's first argument.
fn with_installer(
    (script, title): (&'static Script, &str),
    first: &str,
    installer: &Installer,
    channel: [&str; 2],
) -> Command {
    change_command(script, title, INSTALLER_TIMEOUT)
        .args([first, installer.url.as_deref().unwrap_or_default()])
        .arg(installer.sha256.as_deref().unwrap_or_default())
        .args(channel)
        .stdin(installer.content.clone())
}

fn start_engine(how: &str) -> Command {
    let title = format!("{how} the engine");
    change_command(&scripts::START_ENGINE, &title, Duration::from_secs(300)).arg(how)
}

impl Platform for Windows {
    fn support(&self) -> Support {
        Support {
            // The vendor has the same packages for all releases.
            system: "windows-x86_64".to_owned(),
            machine: format!("Windows Server {}", self.release),
            architecture: "x86_64".to_owned(),
            ..Support::default()
        }
    }

    fn paths(&self) -> &'static Paths {
        &paths::WINDOWS
    }

    fn missing_packages(&self, _: Needed, _: &Packages) -> Vec<&'static str> {
        Vec::new()
    }

    fn obstacle(&self, _: &Packages) -> Option<Obstacle> {
        None
    }

    fn package_database_hint(&self) -> &'static str {
        "run `sfc /scannow` on the host"
    }

    fn install_packages(&self, _: &[&str]) -> Vec<Action> {
        Vec::new()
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

    fn check_settings(&self, settings: SecretString) -> Command {
        let title = "let the engine check its new settings";
        read_command(&scripts::CHECK_SETTINGS, title, SHORT_TIMEOUT)
            .secret_stdin(settings)
            .elevated()
    }

    fn engine_versions(&self) -> Command {
        let title = "read the versions of the engine";
        read_command(&scripts::READ_ENGINE_VERSIONS, title, SHORT_TIMEOUT)
    }

    fn restart_engine(&self) -> Command {
        start_engine("restart")
    }

    fn restart_hint(&self, _: &str) -> Option<&'static str> {
        None
    }

    fn remove_engine(&self, removal: &Removal, _: &Owned) -> Vec<Action> {
        let mut actions = Vec::new();
        if removal.prune {
            let title = "remove containers, images and volumes";
            let limit = Duration::from_secs(30 * 60);
            actions.push(Action::Run(change_command(
                &scripts::PRUNE_ENGINE,
                title,
                limit,
            )));
        }
        let title = "let the vendor's installer remove the engine";
        let script = (&scripts::RUN_INSTALLER, title);
        let remove = with_installer(script, "remove", &removal.installer, ["", ""]);
        actions.push(Action::Run(remove));
        actions
    }

    fn remove_engine_data(&self, removal: &Removal) -> Command {
        let title = "remove the engine's data";
        let limit = Duration::from_secs(600);
        change_command(&scripts::REMOVE_ENGINE_DATA, title, limit).arg(&removal.data)
    }

    fn forget_engine(&self) -> Vec<Action> {
        Vec::new()
    }

    fn plan_environment(
        &self,
        text: Option<&str>,
        wanted: &BTreeMap<String, String>,
        owned: &mut BTreeMap<String, String>,
    ) -> Option<Edit> {
        environment::plan(text, wanted, owned)
    }

    fn write_environment(&self, edit: &Edit) -> Action {
        let value = |name: &String| (name.clone(), value_in(&edit.text, name).into());
        let set: serde_json::Map<_, _> = edit.set.iter().map(value).collect();
        let mut names = edit.set.iter().chain(&edit.unset);
        let change = json!({
            "set": set,
            "unset": edit.unset,
            "proxies": names.any(|name| proxy::is_proxy(name)),
        });
        let title = "set the environment of the machine";
        let change = SecretString::from(change.to_string());
        Action::Run(
            change_command(&scripts::SET_ENVIRONMENT, title, SHORT_TIMEOUT).secret_stdin(change),
        )
    }

    fn cut_lines(&self, _: &BTreeMap<String, String>) -> Vec<CutLine> {
        Vec::new()
    }

    fn plan_proxies(
        &self,
        _: Option<&str>,
        _: &BTreeMap<String, String>,
        _: &mut Owned,
    ) -> Option<proxy::Edit> {
        // The engine uses the machine's environment variables.
        None
    }

    fn restarts_engine_for(&self, edit: &Edit) -> bool {
        let mut names = edit.set.iter().chain(&edit.unset);
        names.any(|name| proxy::is_proxy(name))
    }

    fn write_proxies(&self, _: Option<SecretString>) -> Vec<Action> {
        Vec::new()
    }

    fn license(&self, root: &str, text: SecretString) -> SecretFile {
        let root = root.trim_end_matches('\\');
        secret_files::license_at(format!(r"{root}\docker.lic"), text)
    }

    fn cloud_config(&self, _: &str, _: SecretString) -> Option<SecretFile> {
        None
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

    fn probe(&self, sources: &Sources, environment: &BTreeMap<String, String>) -> Command {
        let title = "probe repositories and registries";
        let command = read_command(&scripts::PROBE_SOURCES, title, Duration::from_secs(180))
            .args(sources.places.iter().cloned())
            .sensitive_output();
        proxy::with(command, environment)
    }

    fn test_ports(&self, _: &str, _: Duration) -> Option<Command> {
        // The vendor's installer opens the ports in the host's firewall.
        None
    }

    fn show_state(&self, mark: &str, lines: u32) -> Command {
        let title = "show the state of the host";
        let limit = Duration::from_secs(180);
        read_command(&scripts::SHOW_STATE, title, limit)
            .args([mark, &lines.to_string()])
            .sensitive_output()
    }

    fn own_files(&self, repository: Option<&str>, _: Option<&str>, owned: &Owned) -> OwnFiles {
        let is_owned = repository.is_some_and(|text| owned.owns_file(REPOSITORY, text));
        let path = is_owned.then(|| REPOSITORY.to_owned());
        OwnFiles {
            repository: path.into_iter().collect(),
            proxies: None,
        }
    }

    fn remove_files(&self, files: &[String]) -> Vec<Action> {
        let paths = files.to_vec();
        match files {
            [] => Vec::new(),
            _ => vec![Action::Remove { paths }],
        }
    }

    fn clean_up(&self, files: &[String], record: Option<&Owned>) -> Vec<Action> {
        let mut actions = self.remove_files(files);
        match record {
            // Remove the record last, together with its directory.
            Some(record) if record.is_empty() => actions.push(Action::Remove {
                paths: vec![DIRECTORY.to_owned()],
            }),
            Some(record) => actions.push(self.record(record)),
            None => {}
        }
        actions
    }

    fn log_in(&self, run: &str, login: &RegistryLogin) -> Command {
        change_command(&scripts::LOG_IN, "docker login", SHORT_TIMEOUT)
            .arg(login_directory(run))
            .args([&login.username, &login.server])
            .secret_stdin(login.password.clone())
    }

    fn log_out(&self, run: &str) -> Command {
        let title = "remove the registry login of this run";
        remove_own_path(login_directory(run), title)
    }

    fn pull(&self, login_of: Option<&str>, images: &[String]) -> Command {
        let title = format!("docker pull of {} images", images.len());
        Command::windows(&scripts::PULL_IMAGES, Effect::Change)
            .arg(login_of.map(login_directory).unwrap_or_default())
            .args(images.iter().cloned())
            .title(title)
            .elevated()
    }

    fn tag(&self, names: &[(String, String)]) -> Command {
        change_command(&scripts::TAG_IMAGES, "docker tag", Duration::from_secs(120))
            .args(names.iter().flat_map(|(image, name)| [image, name]))
    }

    fn join_swarm(&self, request: String) -> Command {
        let limit = Duration::from_secs(120);
        change_command(&scripts::JOIN_SWARM, "join the swarm", limit).stdin(request)
    }

    fn leave_swarm(&self) -> Command {
        let limit = Duration::from_secs(180);
        change_command(&scripts::LEAVE_SWARM, "leave the swarm", limit)
    }

    fn membership(&self) -> Command {
        read_command(
            &scripts::READ_MEMBERSHIP,
            "read the swarm membership",
            SHORT_TIMEOUT,
        )
    }

    fn remove_mke(&self) -> Command {
        let title = "remove the containers and volumes of MKE";
        let limit = Duration::from_secs(300);
        change_command(&scripts::REMOVE_CONTAINERS, title, limit).args(["ucp-", "ucp-", "k8s_"])
    }

    fn remove_msr(&self) -> Command {
        let title = "remove the containers and volumes of MSR";
        let limit = Duration::from_secs(300);
        change_command(&scripts::REMOVE_CONTAINERS, title, limit).args(["dtr-", "dtr-"])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn select(build: &str, architecture: &str) -> Result<Windows, Unsupported> {
        let text = format!("ID=windows\nVERSION_ID=\"{build}\"\nPRETTY_NAME=\"Windows {build}\"\n");
        Windows::select(OsRelease::parse(&text), architecture)
    }

    #[test]
    fn rejects_releases_without_mke_images() {
        for (build, release) in RELEASES {
            assert_eq!(select(build, "x86_64").unwrap().release, *release);
        }

        let refused = select("10.0.25398", "x86_64").unwrap_err();
        assert!(refused.to_string().contains("10.0.25398"), "{refused}");
        assert!(refused.hint().contains("2025"), "{}", refused.hint());
        assert!(select("10.0.26100", "aarch64").is_err());
    }

    #[test]
    fn a_proxy_change_is_redacted_and_restarts_the_engine() {
        let edit = Edit {
            text: "A=1\nHTTPS_PROXY=http://u:hunter2@p\n".to_owned(),
            set: vec!["HTTPS_PROXY".to_owned()],
            unset: vec!["B".to_owned()],
        };
        let windows = select("10.0.20348", "x86_64").unwrap();

        let action = windows.write_environment(&edit);

        assert!(!format!("{action:?}").contains("hunter2"));
        assert!(windows.restarts_engine_for(&edit));
    }
}
