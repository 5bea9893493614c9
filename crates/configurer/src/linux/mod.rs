//! The platform for Linux hosts.

pub mod docker;
pub mod download;
mod engine;
mod environment;
mod image_lookup;
pub mod mcr;
mod offline;
pub mod removal;
mod transaction;
pub mod updates;

use std::collections::BTreeMap;
use std::time::Duration;

use rig::{Command, Effect};

use crate::action::Action;
use crate::family::Selection;
use crate::owned::Owned;
use crate::paths::{self, Paths};
use crate::platform::{Platform, Support, SystemOps};
use crate::proxy;
use crate::sources::Sources;

/// Probes the URLs passed as arguments in parallel, each with its own timeout, and prints
/// `<url> <status> <curl output>` for each. Skips the probes if curl is not installed. On hosts
/// with dnf, also prints the number of enabled repositories.
const PROBE: &str = include_str!("../scripts/probe_sources.sh");

/// The script's header documents its arguments and output.
const INSPECT_PACKAGE_SOURCES: &str = include_str!("../scripts/inspect_package_sources.sh");

/// The script's header documents its input and output.
const TEST_PORTS: &str = include_str!("../scripts/test_ports.sh");

const TEST_CONTAINER_START: &str = include_str!("../scripts/test_container_start.sh");
const TEST_OVERLAY: &str = include_str!("../scripts/test_overlay.sh");

const FIND_MISSING_ACCOUNTS: &str = include_str!("../scripts/find_missing_accounts.sh");

const SHOW_STATE: &str = include_str!("../scripts/show_state.sh");

/// Timeout for the whole script. Each section also has its own timeout.
const SHOW_STATE_TIMEOUT: Duration = Duration::from_secs(600);

#[derive(Debug, Clone)]
pub(crate) struct Linux {
    pub(crate) selection: Selection,
    /// Whether the host itself is a container.
    pub(crate) is_container: bool,
}

impl Platform for Linux {}

impl SystemOps for Linux {
    fn support(&self) -> Support {
        Support {
            system: self.selection.system(),
            machine: machine_of(&self.selection.architecture).to_owned(),
            architecture: self.selection.architecture.clone(),
            warning: self.selection.warning.clone(),
            channel_hint: self.selection.channel_hint,
            registration: self.selection.row.registration,
            has_mcr: self.selection.row.has_mcr,
            own_engine: self.selection.own_engine(),
            has_btrfs: self.selection.row.manager == rig::packages::Manager::Zypper,
        }
    }

    fn revert_record(&self, former: &Owned) -> Vec<Action> {
        let mut actions = vec![self.record(former)];
        // Without a channel, that change may be all that launchpad has recorded on the host.
        if former.is_empty() {
            actions.push(Action::script(
                "remove the directory of the record",
                r#"rmdir "${1%/*}" 2>/dev/null || true"#,
                &[self.paths().record],
                Duration::from_secs(60),
            ));
        }
        actions
    }

    fn paths(&self) -> &'static Paths {
        &paths::LINUX
    }

    fn find_missing_accounts(&self, accounts: &[String]) -> Option<Command> {
        let command = Command::script(FIND_MISSING_ACCOUNTS, Effect::Read)
            .args(accounts)
            .title("look up the owners of files")
            .timeout(Duration::from_secs(120));
        Some(command)
    }

    fn probe(&self, sources: &Sources, environment: &BTreeMap<String, String>) -> Command {
        let command = match &sources.repository {
            None => Command::script(PROBE, Effect::Read),
            Some(repository) => {
                // Both scripts run at the same time. The pipe keeps their output apart.
                let script = format!(
                    "(\nshift 2\n{PROBE}) | {{\n(\n{INSPECT_PACKAGE_SOURCES}) </dev/null || exit\ncat\n}}\n"
                );
                Command::script(script, Effect::Read)
                    .args([repository.path, &repository.text])
                    .elevated()
            }
        };
        let command = command
            .args(sources.places.iter().cloned())
            .title("probe repositories and registries")
            .timeout(Duration::from_secs(150))
            .sensitive_output();
        proxy::with(command, environment)
    }

    /// `timeout` kills the script and its child processes if stdin never closes.
    fn test_ports(&self, name: &str, limit: Duration) -> Option<Command> {
        let command = Command::new("timeout", Effect::Read)
            .args(["-k", "5", &limit.as_secs().max(1).to_string()])
            .args(["/bin/sh", "-c", TEST_PORTS, "sh", name])
            .elevated()
            .title("test ports");
        Some(command)
    }

    fn test_overlay(&self) -> Option<Command> {
        let command = Command::script(TEST_OVERLAY, Effect::Read)
            .title("test the overlay network")
            .timeout(Duration::from_secs(15))
            .elevated();
        Some(command)
    }

    fn test_container_start(&self) -> Option<Command> {
        let command = Command::script(TEST_CONTAINER_START, Effect::Read)
            .title("test the start of a container")
            .timeout(Duration::from_secs(60))
            .docker();
        Some(command)
    }

    fn show_state(&self, mark: &str, lines: u32) -> Command {
        Command::script(SHOW_STATE, Effect::Read)
            .arg(mark)
            .arg(lines.to_string())
            .title("collect logs and the state of the engine")
            .timeout(SHOW_STATE_TIMEOUT)
            .sensitive_output()
            .elevated()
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

#[cfg(test)]
impl Linux {
    fn of(id: &str, version: &str) -> Self {
        let text = format!("ID={id}\nVERSION_ID={version}\nVERSION_CODENAME=jammy\n");
        Self {
            selection: crate::family::select(&text, "x86_64").unwrap(),
            is_container: false,
        }
    }
}
