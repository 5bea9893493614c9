//! What to do on a host, as data, and doing it.

use std::time::Duration;

use rig::command::{Command, Effect};
use rig::files::FileSpec;
use rig::{CommandError, Host};
use secrecy::SecretString;

/// One thing to do on a host, as root.
#[derive(Debug, Clone)]
pub enum Action {
    /// Write a file atomically, owned by root; nothing where it is so already.
    Write {
        /// Absolute path.
        path: String,
        /// Mode, octal (`0644`).
        mode: &'static str,
        /// Content; it may hold secrets (a proxy's password).
        content: SecretString,
    },
    /// Remove files; missing ones are no error.
    Remove {
        /// Absolute paths.
        paths: Vec<String>,
    },
    /// Run a command. On Windows, it may end with a status that asks for a reboot.
    Run(Command),
}

/// Why an action failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot {what}")]
pub struct ActionError {
    /// What was to be done, as an imperative phrase.
    pub what: String,
    /// The cause.
    #[source]
    pub source: CommandError,
}

impl Action {
    /// Returns a write of a text that holds no secret.
    pub fn write(path: impl Into<String>, mode: &'static str, text: &str) -> Self {
        Self::Write {
            path: path.into(),
            mode,
            content: SecretString::from(text),
        }
    }

    /// Returns a run of a POSIX shell script, as root. `title` is an imperative phrase.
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

    /// Returns what it does, as an imperative phrase.
    pub fn what(&self) -> String {
        match self {
            Self::Write { path, .. } => format!("write {path}"),
            Self::Remove { paths } => format!("remove {}", paths.join(", ")),
            Self::Run(command) => command.to_string(),
        }
    }
}

/// Statuses of installers for Windows: they have worked, and the host needs a reboot, or has begun with it
/// (`ERROR_SUCCESS_REBOOT_REQUIRED`, `ERROR_SUCCESS_REBOOT_INITIATED`).
const REBOOT_IS_NEEDED: u32 = 3010;
const REBOOT_HAS_BEGUN: u32 = 1641;

/// What has to follow an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// Nothing.
    Nothing,
    /// A reboot of the host.
    Reboot {
        /// When it was booted before.
        booted: Boot,
        /// Whether the reboot has begun.
        has_begun: bool,
    },
}

/// When a host was booted, in seconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Boot(i64);

impl Boot {
    /// Reads the last line that tells it.
    pub fn read(text: &str) -> Option<Self> {
        let mut lines = text.lines().rev();
        let told = lines.find_map(|line| line.trim().strip_prefix("booted "))?;
        told.parse().ok().map(Self)
    }

    /// Returns whether the host has rebooted since another answer. Windows computes the time from its clock, which may
    /// have been set in the meantime.
    pub fn is_after(self, before: Self) -> bool {
        self.0 - before.0 > 30
    }
}

/// Performs an action as root, and returns what has to follow.
///
/// # Errors
///
/// Fails where the host does; the action can be repeated.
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

/// Runs a command that may end with a status that asks for a reboot, and returns what has to follow.
///
/// # Errors
///
/// Fails where the host does, and where it ends with another status.
pub async fn run(host: &Host, command: &Command) -> Result<Next, CommandError> {
    let output = host.run_unchecked(command.clone()).await?;
    let booted = Boot::read(&output.stdout_text());
    match (output.status.code(), booted) {
        (Some(0), _) => Ok(Next::Nothing),
        (Some(status @ (REBOOT_IS_NEEDED | REBOOT_HAS_BEGUN)), Some(booted)) => Ok(Next::Reboot {
            booted,
            has_begun: status == REBOOT_HAS_BEGUN,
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
    fn a_clock_that_was_set_is_no_reboot() {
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
