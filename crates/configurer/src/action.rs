//! Actions describe changes to a host as data, and [`carry_out`] executes them.

use std::time::Duration;

use rig::command::{Command, Effect};
use rig::files::FileSpec;
use rig::{CommandError, Host};
use secrecy::SecretString;

use crate::boot::Boot;

/// One operation on a host, executed as root.
#[derive(Debug, Clone)]
pub enum Action {
    /// Writes a root-owned file atomically, unless the file is already up to date.
    Write {
        /// Absolute path.
        path: String,
        /// Octal mode (`0644`).
        mode: &'static str,
        /// The file content, which may contain secrets such as a proxy password.
        content: SecretString,
    },
    /// Removes files. Missing files are ignored.
    Remove {
        /// Absolute paths.
        paths: Vec<String>,
    },
    /// Runs a command. On Windows, the exit status may request a reboot.
    Run(Command),
}

#[derive(Debug, thiserror::Error)]
#[error("cannot {what}")]
pub struct ActionError {
    /// The failed action, as an imperative phrase.
    pub what: String,
    #[source]
    pub source: CommandError,
}

impl Action {
    /// Creates an action that writes a file without secrets.
    pub fn write(path: impl Into<String>, mode: &'static str, text: &str) -> Self {
        Self::Write {
            path: path.into(),
            mode,
            content: SecretString::from(text),
        }
    }

    /// Creates an action that runs a POSIX shell script as root. `title` is an imperative phrase.
    pub fn script(
        title: &'static str,
        text: impl Into<String>,
        arguments: &[&str],
        limit: Duration,
    ) -> Self {
        let command = Command::script(text.into(), Effect::Change)
            .args(arguments.iter().copied())
            .title(title)
            .timeout(limit)
            .elevated();
        Self::Run(command)
    }

    /// Describes the action as an imperative phrase.
    pub fn what(&self) -> String {
        match self {
            Self::Write { path, .. } => format!("write {path}"),
            Self::Remove { paths } => format!("remove {}", paths.join(", ")),
            Self::Run(command) => command.to_string(),
        }
    }
}

/// Exit statuses with which a successful Windows installer requests a reboot:
/// `ERROR_SUCCESS_REBOOT_REQUIRED` and `ERROR_SUCCESS_REBOOT_INITIATED`.
const REBOOT_REQUIRED: u32 = 3010;
const REBOOT_INITIATED: u32 = 1641;

/// The follow-up that an action requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    Nothing,
    Reboot {
        /// The boot that the reboot ends.
        booted: Boot,
        /// Whether the host is already rebooting.
        has_begun: bool,
    },
}

/// Executes an action as root, and returns the required follow-up.
///
/// # Errors
///
/// Fails if the operation fails on the host. The action is safe to retry.
pub async fn carry_out(host: &Host, action: &Action) -> Result<Next, ActionError> {
    let result = match action {
        Action::Write {
            path,
            mode,
            content,
        } => {
            let spec = FileSpec::root(path, mode);
            host.files().write(&spec, content).await.map(drop)
        }
        Action::Remove { paths } => {
            let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
            host.files().remove(&paths).await
        }
        Action::Run(command) => match run(host, command).await {
            Ok(next) => return Ok(next),
            Err(error) => Err(error),
        },
    };
    result
        .map(|()| Next::Nothing)
        .map_err(|source| ActionError {
            what: action.what(),
            source,
        })
}

/// Runs a command whose exit status may request a reboot, and returns the required follow-up.
///
/// # Errors
///
/// Fails if the command cannot be run, or if its status means neither success nor a reboot.
pub async fn run(host: &Host, command: &Command) -> Result<Next, CommandError> {
    let output = host.run_unchecked(command.clone()).await?;
    let booted = Boot::read(&output.stdout_text());
    match (output.status.code(), booted) {
        (Some(0), _) => Ok(Next::Nothing),
        (Some(status @ (REBOOT_REQUIRED | REBOOT_INITIATED)), Some(booted)) => Ok(Next::Reboot {
            booted,
            has_begun: status == REBOOT_INITIATED,
        }),
        _ => Err(CommandError::Exited {
            command: command.to_string(),
            status: output.status,
            stderr: output.stderr,
        }),
    }
}
