//! Commands, which are built from arguments and declared as read-only or modifying.
//!
//! `posix` and `power_shell` generate the text sent to a host; `dialect` chooses between them.

mod clixml;
mod dialect;
pub(crate) mod lines;
pub(crate) mod posix;
pub(crate) mod power_shell;
mod window;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use secrecy::SecretString;

use crate::shell::{self, NulByte};
use crate::windows::Script;
pub use dialect::Dialect;
pub(crate) use dialect::Encoded;

/// Whether a command changes its host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// The command is read-only.
    Read,
    /// The command may change the host, so it is rejected in a dry run.
    Change,
}

#[derive(Clone)]
enum Body {
    /// A program and its arguments.
    Program(String),
    /// A program or shell builtin with its arguments, as typed by the user.
    Words(String),
    /// A built-in script, with a version for each supported shell.
    Script {
        posix: Option<Cow<'static, str>>,
        windows: Option<&'static Script>,
    },
    /// Shell code supplied by the user.
    Raw(String),
}

#[derive(Clone)]
enum Input {
    None,
    Text(Bytes),
    Secret(SecretString),
}

/// An environment variable of a command.
#[derive(Clone)]
struct Variable {
    name: String,
    value: SecretString,
    /// Whether the value must be redacted.
    is_secret: bool,
}

/// A command to run on a host.
#[derive(Clone)]
pub struct Command {
    body: Body,
    arguments: Vec<String>,
    input: Input,
    environment: Vec<Variable>,
    /// Variables to remove from the login environment.
    unset: BTreeSet<String>,
    effect: Effect,
    elevated: bool,
    docker: bool,
    title: Option<String>,
    timeout: Option<Duration>,
    sensitive_output: bool,
    at_once: bool,
}

/// An error that occurred while encoding a command for a host.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BuildError {
    /// An argument or the input contains a NUL byte, which cannot be quoted.
    #[error("the command cannot be quoted for a shell")]
    Nul(#[source] NulByte),
    /// An environment variable has an invalid name.
    #[error("`{0}` is not a valid environment variable name")]
    VariableName(String),
    /// The input is not valid UTF-8. Binary data must be uploaded instead.
    #[error("the input of the command is not text")]
    InputNotText,
    /// The script has no PowerShell version.
    #[error("launchpad cannot do this on Windows hosts yet")]
    NotForWindows,
    /// The script has no POSIX version.
    #[error("this is only supported on Windows hosts")]
    NotForPosix,
}

impl Command {
    fn with(body: Body, effect: Effect) -> Self {
        Self {
            body,
            arguments: Vec::new(),
            input: Input::None,
            environment: Vec::new(),
            unset: BTreeSet::new(),
            effect,
            elevated: false,
            docker: false,
            title: None,
            timeout: None,
            sensitive_output: false,
            at_once: false,
        }
    }

    /// Creates a command that runs a program.
    pub fn new(program: impl Into<String>, effect: Effect) -> Self {
        Self::with(Body::Program(program.into()), effect)
    }

    /// Creates a read-only command.
    pub fn read(program: impl Into<String>) -> Self {
        Self::new(program, Effect::Read)
    }

    /// Creates a command that may change the host.
    pub fn change(program: impl Into<String>) -> Self {
        Self::new(program, Effect::Change)
    }

    /// Creates a command from a POSIX `sh` script, which receives the arguments as `$1`, `$2`, ….
    pub fn script(text: impl Into<Cow<'static, str>>, effect: Effect) -> Self {
        let posix = Some(text.into());
        let windows = None;
        Self::with(Body::Script { posix, windows }, effect)
    }

    /// Creates a command from a Windows-only script.
    pub fn windows(script: &'static Script, effect: Effect) -> Self {
        let windows = Some(script);
        let posix = None;
        Self::with(Body::Script { posix, windows }, effect).title(script.name.replace('_', " "))
    }

    /// Sets the equivalent script for Windows hosts, which receives the same arguments.
    #[must_use]
    pub fn on_windows(mut self, script: &'static Script) -> Self {
        let posix = match self.body {
            Body::Script { posix, .. } => posix,
            Body::Program(_) | Body::Words(_) | Body::Raw(_) => None,
        };
        let windows = Some(script);
        self.body = Body::Script { posix, windows };
        self
    }

    /// Creates a command from words typed by the user: a program or shell builtin, and its
    /// arguments.
    pub fn words<A: Into<String>>(words: impl IntoIterator<Item = A>, effect: Effect) -> Self {
        let mut words = words.into_iter().map(Into::into);
        let program = words.next().unwrap_or_default();
        Self::with(Body::Words(program), effect).args(words)
    }

    /// Creates a command from shell code supplied by the user.
    pub fn raw(text: impl Into<String>, effect: Effect) -> Self {
        Self::with(Body::Raw(text.into()), effect)
    }

    #[must_use]
    pub fn arg(mut self, argument: impl Into<String>) -> Self {
        self.arguments.push(argument.into());
        self
    }

    #[must_use]
    pub fn args<A: Into<String>>(mut self, arguments: impl IntoIterator<Item = A>) -> Self {
        self.arguments.extend(arguments.into_iter().map(Into::into));
        self
    }

    /// Passes text to standard input.
    #[must_use]
    pub fn stdin(mut self, text: impl Into<Bytes>) -> Self {
        self.input = Input::Text(text.into());
        self
    }

    /// Passes a secret to standard input.
    #[must_use]
    pub fn secret_stdin(mut self, secret: SecretString) -> Self {
        self.input = Input::Secret(secret);
        self
    }

    /// Sets an environment variable.
    #[must_use]
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.environment.push(Variable {
            name: name.into(),
            value: SecretString::from(value.into()),
            is_secret: false,
        });
        self
    }

    /// Sets an environment variable to a secret. The value never appears in a process's arguments.
    #[must_use]
    pub fn secret_env(mut self, name: impl Into<String>, value: SecretString) -> Self {
        self.environment.push(Variable {
            name: name.into(),
            value,
            is_secret: true,
        });
        self
    }

    /// Adds the host's default environment variables. The command's own variables take precedence.
    pub(crate) fn with_defaults(mut self, variables: &BTreeMap<String, SecretString>) -> Self {
        let defaults = variables.iter().map(|(name, value)| Variable {
            name: name.clone(),
            value: value.clone(),
            is_secret: false,
        });
        self.environment.splice(0..0, defaults);
        self
    }

    /// Removes variables from the login environment. The command's own variables are not affected.
    pub(crate) fn without(mut self, names: &BTreeSet<String>) -> Self {
        self.unset.clone_from(names);
        self
    }

    /// Runs the command as root.
    #[must_use]
    pub fn elevated(mut self) -> Self {
        self.elevated = true;
        self
    }

    /// Runs the command with the privileges required to access the engine's socket.
    #[must_use]
    pub fn docker(mut self) -> Self {
        self.docker = true;
        self
    }

    /// Sets a title to show in events instead of the command text.
    #[must_use]
    pub fn title(mut self, title: impl Into<String>) -> Self {
        self.title = Some(title.into());
        self
    }

    #[must_use]
    pub fn timeout(mut self, limit: Duration) -> Self {
        self.timeout = Some(limit);
        self
    }

    /// Omits the output from events, because it may contain secrets or be very large.
    #[must_use]
    pub fn sensitive_output(mut self) -> Self {
        self.sensitive_output = true;
        self
    }

    /// Skips the `--confirm` prompt and the queue for a session. Heartbeats use this, because they
    /// cannot wait for the user or for other commands.
    #[must_use]
    pub fn at_once(mut self) -> Self {
        self.at_once = true;
        self
    }

    pub fn effect(&self) -> Effect {
        self.effect
    }

    /// Returns the script text and arguments if the command is a POSIX shell script.
    pub fn as_posix_script(&self) -> Option<(&str, &[String])> {
        match &self.body {
            Body::Script { posix, .. } => Some((posix.as_deref()?, &self.arguments)),
            Body::Program(_) | Body::Words(_) | Body::Raw(_) => None,
        }
    }

    /// Returns whether this is a user-supplied command that starts with `docker`.
    pub fn is_user_docker_command(&self) -> bool {
        matches!(&self.body, Body::Raw(text) | Body::Words(text) if starts_with_docker(text))
    }

    pub(crate) fn needs_root(&self, sudo_docker: bool) -> bool {
        let asks_docker = match &self.body {
            Body::Raw(_) | Body::Words(_) => sudo_docker && self.is_user_docker_command(),
            Body::Program(_) | Body::Script { .. } => self.docker,
        };
        self.elevated || self.docker || asks_docker
    }

    /// Returns whether the user supplied this command.
    pub(crate) fn is_user_supplied(&self) -> bool {
        matches!(self.body, Body::Raw(_) | Body::Words(_))
    }

    pub(crate) fn limit(&self) -> Option<Duration> {
        self.timeout
    }

    pub(crate) fn is_at_once(&self) -> bool {
        self.at_once
    }

    pub(crate) fn shows_output(&self) -> bool {
        !self.sensitive_output
    }

    pub(crate) fn secrets(&self) -> impl Iterator<Item = &SecretString> {
        let input = match &self.input {
            Input::Secret(secret) => Some(secret),
            Input::None | Input::Text(_) => None,
        };
        let variables = self.environment.iter().filter(|one| one.is_secret);
        variables.map(|one| &one.value).chain(input)
    }
}

/// Returns whether the first word of `text` is the docker executable.
fn starts_with_docker(text: &str) -> bool {
    let word = text.split_whitespace().next().unwrap_or_default();
    word == "docker" || word == "/usr/bin/docker"
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(title) = &self.title {
            return f.write_str(title);
        }
        match &self.body {
            Body::Program(program) | Body::Words(program) => {
                let words = std::iter::once(program).chain(&self.arguments);
                f.write_str(&shell::show(words.map(String::as_str)))
            }
            Body::Script { posix, windows } => {
                let text = posix.as_deref();
                let text = text.or(windows.map(|script| script.name));
                let text = text.unwrap_or_default();
                let line = text.lines().map(str::trim).find(|line| !line.is_empty());
                write!(f, "script: {}", line.unwrap_or_default())
            }
            Body::Raw(text) => f.write_str(text),
        }
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Command")
            .field("command", &self.to_string())
            .field("effect", &self.effect)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn display_and_debug_omit_secrets() {
        let command = Command::change("docker")
            .args(["login", "--password-stdin"])
            .secret_stdin(SecretString::from("hunter2"))
            .secret_env("TOKEN", SecretString::from("hunter3"));

        let text = format!("{command} {command:?}");

        assert!(!text.contains("hunter"), "{text}");
        assert!(text.starts_with("docker login --password-stdin"));
    }
}
