//! The interface between the WinRM service and its host.

use std::time::Duration;

use async_trait::async_trait;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};

/// A host: its accounts, settings and programs.
#[async_trait]
pub trait Machine: Send + Sync + 'static {
    /// Returns the configuration of the service (`winrm get winrm/config`).
    fn settings(&self) -> Settings;

    /// Looks up an account by user name, without a domain.
    fn account(&self, user: &str) -> Option<Account>;

    /// Returns the current time, since the Unix epoch.
    fn time(&self) -> Duration;

    /// Returns a random number.
    fn random(&self) -> u128;

    /// Starts a command line.
    async fn start(&self, order: CommandRequest) -> Running;

    /// Called for each event of the service. Does nothing by default.
    fn happened(&self, what: ServiceEvent) {
        drop(what);
    }
}

/// The policy for TLS channel binding (`CbtHardeningLevel`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Binding {
    /// Channel binding tokens are ignored.
    None,
    /// A token is verified if the client sends one.
    #[default]
    Relaxed,
    /// A valid token is required.
    Strict,
}

/// The configuration of the service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The name of the host.
    pub computer: String,
    /// Whether Basic authentication is enabled (`Auth\Basic`).
    pub has_basic: bool,
    /// Whether NTLM authentication is enabled (`Auth\Negotiate`).
    pub has_negotiate: bool,
    /// Whether unencrypted messages are accepted without TLS (`AllowUnencrypted`).
    pub allows_unencrypted: bool,
    /// The policy for TLS channel binding.
    pub binding: Binding,
    /// How large a message may be, in bytes (`MaxEnvelopeSizekb`).
    pub largest_message: usize,
    /// How long a request may take (`MaxTimeoutms`).
    pub longest_request: Duration,
    /// How many shells a user may have (`MaxShellsPerUser`).
    pub most_shells: usize,
    /// How many commands a user may start across all open shells (`MaxConcurrentOperationsPerUser`).
    pub most_commands: usize,
}

impl Settings {
    /// Returns the settings of a fresh Windows Server.
    pub fn stock(computer: &str) -> Self {
        Self {
            computer: computer.to_owned(),
            has_basic: false,
            has_negotiate: true,
            allows_unencrypted: false,
            binding: Binding::default(),
            largest_message: 500 << 10,
            longest_request: Duration::from_secs(60),
            most_shells: 30,
            most_commands: 1500,
        }
    }
}

/// The access level of an account.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AccessLevel {
    /// Can manage the host.
    Administrator,
    /// Can authenticate, but all operations are denied.
    User,
    /// Cannot authenticate, because the account is locked or disabled.
    Locked,
}

/// An account.
#[derive(Clone, PartialEq, Eq)]
pub struct Account {
    /// Its password.
    pub password: String,
    /// Its access level.
    pub standing: AccessLevel,
}

/// A command line that a client wants to run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommandRequest {
    /// The user to run as.
    pub user: String,
    /// The command line for `cmd.exe`.
    pub line: String,
    /// The environment variables of the shell.
    pub environment: Vec<(String, String)>,
    /// The working directory, if the client specified one.
    pub directory: Option<String>,
}

/// How a command is stopped.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// Interrupt the command, like Ctrl-C.
    Interrupt,
    /// Kill the command.
    Terminate,
}

/// A running command.
pub struct Running {
    /// Standard input.
    pub stdin: Box<dyn AsyncWrite + Send + Unpin>,
    /// Standard output.
    pub stdout: Box<dyn AsyncRead + Send + Unpin>,
    /// Standard error.
    pub stderr: Box<dyn AsyncRead + Send + Unpin>,
    /// Resolves to the exit code, or to `None` if the host has lost track of the process.
    pub exit: BoxFuture<'static, Option<u32>>,
    /// Sends a signal to the command.
    pub stop: Box<dyn Fn(Signal) + Send + Sync>,
}

/// An event that the service reports to its host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ServiceEvent {
    /// A login attempt.
    Login {
        /// The user name.
        user: String,
        /// Whether the login was accepted.
        is_accepted: bool,
    },
    /// A request failed with this error message.
    Fault(String),
    /// A shell was created.
    ShellCreated,
    /// A shell was deleted.
    ShellDeleted,
    /// A command was stopped.
    Stopped {
        /// The command line.
        line: String,
        /// The signal sent.
        signal: Signal,
        /// Whether the command had already exited.
        has_ended: bool,
    },
    /// A request was received.
    Request {
        /// The action, such as `Create` or `Receive`.
        action: String,
    },
}
