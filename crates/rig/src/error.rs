//! Errors from running a command on a host, with hints for fixing them.

use std::sync::Arc;
use std::time::Duration;

use crate::command::{BuildError, Dialect};
use crate::connection::{ConnectError, ConnectionError, ExitStatus};
use crate::limits::MAX_OUTPUT;
use crate::privilege::NoPrivilege;
use crate::privilege::remedy_of_refusal;
use crate::remedy;

/// The exit status of a POSIX shell that does not find a program.
pub(crate) const NOT_FOUND: ExitStatus = ExitStatus::Code(127);

/// An error from running a command. All `command` fields are redacted.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The command would change the host, but this is a dry run.
    #[error("`{command}` would change the host, and this is a dry run")]
    RefusedInDryRun { command: String },
    /// The command cannot be encoded for the host's shell.
    #[error("`{command}` cannot be sent")]
    Build {
        command: String,
        #[source]
        source: BuildError,
    },
    /// Connecting or reconnecting to the host failed.
    #[error("cannot connect to the host")]
    Connect(#[source] Arc<ConnectError>),
    /// The connection failed while starting or running the command.
    #[error("`{command}` did not run to completion")]
    Connection {
        command: String,
        #[source]
        source: ConnectionError,
    },
    /// The command exited with a non-zero status, or was killed by a signal.
    #[error("`{command}` ended with {status}")]
    Exited {
        command: String,
        status: ExitStatus,
        /// The tail of standard error, redacted.
        stderr: String,
    },
    /// The command timed out and was terminated.
    #[error("`{command}` did not finish within {} s", limit.as_secs())]
    TimedOut { command: String, limit: Duration },
    /// Standard output exceeded the size limit.
    #[error("`{command}` printed more than {} MiB", MAX_OUTPUT >> 20)]
    TooMuchOutput { command: String },
    /// The host's login shell did not start `/bin/sh` or PowerShell.
    #[error(
        "{}: it ended with {status} and {}",
        remedy::without_shell(*dialect),
        remedy::said(printed)
    )]
    NoShell {
        /// The dialect of the expected shell.
        dialect: Dialect,
        status: ExitStatus,
        /// The output of the login shell, redacted.
        printed: String,
    },
    /// The user did not confirm the command at the `--confirm` prompt.
    #[error("`{command}` was not confirmed")]
    NotConfirmed { command: String },
    /// The command requires root, and privilege escalation failed.
    #[error("`{command}` needs root")]
    Privilege {
        command: String,
        #[source]
        source: NoPrivilege,
    },
}

impl CommandError {
    /// Returns the command, exit status and standard error of a [`Self::Exited`] error.
    pub fn exited(&self) -> Option<(&str, &ExitStatus, &str)> {
        match self {
            Self::Exited {
                command,
                status,
                stderr,
            } => Some((command, status, stderr)),
            _ => None,
        }
    }

    /// Returns whether the host has become unreachable.
    pub fn is_connection_lost(&self) -> bool {
        match self {
            Self::Connect(_) => true,
            Self::Connection { source, .. } => source.is_lost(),
            _ => false,
        }
    }

    /// Returns whether the error needs a correction by the user, unless the host is still booting.
    pub fn is_persistent(&self) -> bool {
        match self {
            Self::Connect(error) => error.is_persistent(),
            Self::Exited { stderr, .. } => {
                self.is_missing_program() || remedy_of_refusal(stderr).is_some()
            }
            Self::Connection { .. } | Self::TimedOut { .. } | Self::TooMuchOutput { .. } => false,
            Self::RefusedInDryRun { .. }
            | Self::Build { .. }
            | Self::NoShell { .. }
            | Self::NotConfirmed { .. }
            | Self::Privilege { .. } => true,
        }
    }

    /// Returns whether the shell has not found a program.
    pub fn is_missing_program(&self) -> bool {
        matches!(self, Self::Exited { status, .. } if *status == NOT_FOUND)
    }

    /// Returns a suggested fix.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Connect(error) => error.hint(),
            Self::Privilege { source, .. } => Some(source.hint()),
            Self::NoShell {
                dialect, printed, ..
            } => Some(remedy::of_shell(*dialect, printed).to_owned()),
            Self::Connection { source, .. } => source.hint(),
            Self::Exited { stderr, .. } => {
                remedy_of_refusal(stderr).or_else(|| remedy::of_stderr(stderr).map(str::to_owned))
            }
            _ => None,
        }
    }
}
