//! The command that runs the discovery script.

use std::sync::LazyLock;
use std::time::Duration;

use rig::privilege::Privilege;
use rig::{Command, CommandError, Effect, Host};

use super::Facts;
use crate::tool::TOOLS;

/// The script documents its arguments in its header.
const SCRIPT: &str = include_str!("discover.sh");

static BRIEF_SCRIPT: LazyLock<String> =
    LazyLock::new(|| SCRIPT.replace("signs() { :; }\n", configurer::updates::SIGNS));

/// Timeout for the whole script. Each part also has its own timeout.
const TIMEOUT: Duration = Duration::from_secs(180);

/// The arguments of the discovery script.
#[derive(Debug, Clone, Copy)]
pub struct Discovery<'a> {
    /// The marker that starts each header line of the output.
    pub mark: &'a str,
    pub sudo: Sudo,
    /// `None` for a cluster without MKE, whose port 443 may belong to any program.
    pub controller_port: Option<u16>,
    pub replica_port: u16,
    pub data_root: &'a str,
}

/// How the discovery script becomes root.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sudo {
    /// It tries sudo and doas.
    Detect,
    /// It uses sudo without testing it first (`sudooverride`).
    Override,
    /// It is started as root, because sudo needs a password.
    Elevated,
    /// It tries only doas, because sudo has refused, and may count another attempt as a failed login.
    Never,
}

impl Sudo {
    /// Returns the method for a host. Only a host with a sudo password is asked.
    pub async fn of(host: &Host, is_overridden: bool) -> Result<Self, CommandError> {
        if !host.has_sudo_password() {
            return Ok(if is_overridden {
                Self::Override
            } else {
                Self::Detect
            });
        }
        match host.privilege().await {
            Ok(Privilege::SudoWithPassword) => Ok(Self::Elevated),
            // The facts report a host that has no way to become root.
            Ok(Privilege::Doas) | Err(CommandError::Privilege { .. }) => Ok(Self::Never),
            Ok(_) => Ok(Self::Detect),
            Err(error) => Err(error),
        }
    }

    /// Adds why the sudo password of a host does not help. The script has not tried sudo.
    pub async fn explain(host: &Host, facts: &mut Facts) {
        if host.has_sudo_password()
            && let Some(reason) = &mut facts.system.no_privilege
            && let Err(CommandError::Privilege { source, .. }) = host.privilege().await
        {
            *reason = source;
        }
    }
}

impl Discovery<'_> {
    /// Returns the discovery command. [`parse`](crate::facts::parse::parse) reads its output.
    pub fn command(&self) -> Command {
        self.running(SCRIPT)
    }

    fn running(&self, script: &'static str) -> Command {
        let mode = match self.sudo {
            Sudo::Detect => "detect",
            Sudo::Override => "override",
            Sudo::Elevated => "elevated",
            Sudo::Never => "no-sudo",
        };
        let installers: Vec<&str> = TOOLS.iter().map(|tool| tool.container).collect();
        let command = Command::script(script, Effect::Read)
            .on_windows(configurer::windows::discovery())
            .args([self.mark, mode])
            .arg(
                self.controller_port
                    .map(|port| port.to_string())
                    .unwrap_or_default(),
            )
            .arg(self.data_root)
            .arg(installers.join(" "))
            .arg(self.replica_port.to_string())
            .title("gather facts")
            .timeout(TIMEOUT)
            .sensitive_output();
        match self.sudo {
            Sudo::Elevated => command.elevated(),
            Sudo::Detect | Sudo::Override | Sudo::Never => command,
        }
    }

    /// Like [`Discovery::command`], and also reads what is at each of `paths`.
    pub fn command_with_paths(&self, paths: &[String]) -> Command {
        self.command().arg("").arg(paths.join("\n"))
    }

    /// Like [`Discovery::command`], but each query of the engine ends after `limit`, and the
    /// certificates of the swarm are read.
    pub fn brief_command(&self, limit: Duration) -> Command {
        self.running(&BRIEF_SCRIPT)
            .arg(limit.as_secs().max(1).to_string())
    }

    /// Like [`Discovery::command`], but Linux hosts print only what `describe hosts` shows. All
    /// other facts are meaningless, so no plan may be based on them.
    pub fn table_command(&self) -> Command {
        self.command().arg("table")
    }
}
