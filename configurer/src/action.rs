//! Actions describe changes to a host as data, and [`carry_out`] executes them.

use std::time::Duration;

use rig::command::{Command, Effect};
use rig::files::FileSpec;
use rig::{CommandError, Host};
use secrecy::SecretString;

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
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    Nothing,
    Reboot {
        /// The boot time before the reboot.
        booted: Boot,
        /// Whether the host is already rebooting.
        has_begun: bool,
    },
}

/// The boot time of a host, as a Unix timestamp.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Boot(i64);

impl Boot {
    /// Parses the last `booted <seconds>` line in `text`.
    pub fn read(text: &str) -> Option<Self> {
        let mut lines = text.lines().rev();
        let seconds = lines.find_map(|line| line.trim().strip_prefix("booted "))?;
        seconds.parse().ok().map(Self)
    }

    /// Returns whether the host has rebooted since `before`. Small differences are ignored, because
    /// Windows derives the boot time from its clock, which may have been adjusted.
    pub fn is_after(self, before: Self) -> bool {
        self.0 - before.0 > 30
    }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn does_not_mistake_a_clock_adjustment_for_a_reboot() {
        let before = Boot::read("Installed Docker 25.0.14\r\nbooted 1795000000\r\n").unwrap();

        for (now, is_reboot) in [
            (1_795_000_002, false),
            (1_794_999_000, false),
            (1_795_000_600, true),
        ] {
            let now = Boot::read(&format!("booted {now}\n")).unwrap();
            assert_eq!(now.is_after(before), is_reboot, "{now:?}");
        }
        assert_eq!(Boot::read("booted soon"), None);
    }
}
