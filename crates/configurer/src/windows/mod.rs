//! The platform for Windows Server hosts, which are always workers. Operations run in PowerShell.

mod docker;
mod engine;
mod environment;
mod offline;
mod packages;
mod removal;
mod scripts;

use std::collections::BTreeMap;
use std::time::Duration;

use rig::os::OsRelease;
use rig::windows::Script;
use rig::{Command, Effect};

use crate::family::Unsupported;
use crate::paths::{self, Paths};
use crate::platform::{Platform, Support, SystemOps};
use crate::proxy;
use crate::repository::Installer;
use crate::sources::Sources;

/// The os-release `ID` that represents Windows.
pub const ID: &str = "windows";

/// The releases that MKE has images for, by build number. A container runs only on the release
/// that its image was built for.
pub const RELEASES: &[(&str, &str)] = &[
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

impl Platform for Windows {}

impl SystemOps for Windows {
    fn support(&self) -> Support {
        Support {
            has_mcr: true,
            // The vendor's packages are the same for all Windows releases.
            system: "windows-x86_64".to_owned(),
            machine: format!("Windows Server {}", self.release),
            architecture: "x86_64".to_owned(),
            ..Support::default()
        }
    }

    fn paths(&self) -> &'static Paths {
        &paths::WINDOWS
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
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::environment::Edit;
    use crate::platform::EnvironmentOps;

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
