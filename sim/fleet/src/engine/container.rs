//! Containers, their states and their logs.

use std::collections::BTreeMap;
use std::time::Duration;

use regex::bytes::Regex;

use super::health::{Health, HealthCheck};
use super::names;
use crate::ids::HostId;

/// How long an MSR replica takes to become healthy after it starts.
const BECOMING_WELL: Duration = Duration::from_secs(25);

/// A container.
#[derive(Debug, Clone, PartialEq)]
pub struct Container {
    /// Its id.
    pub id: String,
    /// Its name, without a slash.
    pub name: String,
    /// The id of its image.
    pub image_id: String,
    /// The configuration that it was created with.
    pub spec: Spec,
    /// The creation time.
    pub created: Duration,
    /// The runtime state.
    pub state: State,
    /// The logged stdout and stderr.
    pub log: Vec<Line>,
    /// The id of the swarm task that it belongs to.
    pub(crate) task: Option<String>,
    /// The inner host, which simulates the container's files and processes. Created on first use.
    pub inside: Option<HostId>,
}

/// The configuration of a container.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Spec {
    /// The name of the image, as it was given.
    pub image: String,
    /// Overrides the entrypoint of the image.
    pub entrypoint: Option<Vec<String>>,
    /// Overrides the command of the image, unless empty.
    pub command: Vec<String>,
    /// The environment, `NAME=value`.
    pub environment: Vec<String>,
    /// The labels.
    pub labels: BTreeMap<String, String>,
    /// The mounts.
    pub mounts: Vec<Mount>,
    /// The network: `default`, `host`, a name.
    pub network: String,
    /// The restart policy.
    pub restart: Restart,
    /// The host name. Defaults to the short id.
    pub host_name: Option<String>,
    /// `--user`.
    pub user: String,
    /// The working directory.
    pub directory: String,
    /// `--privileged`.
    pub is_privileged: bool,
    /// `--security-opt`.
    pub security: Vec<String>,
    /// `--pid`.
    pub pid_mode: String,
    /// Whether it has a terminal.
    pub has_terminal: bool,
    /// Whether its standard input is open.
    pub has_input: bool,
    /// The input from a client that attached nothing else. Only installers read it.
    pub input: Vec<u8>,
    /// Whether a client has yet to attach, and to close the input.
    pub awaits_input: bool,
    /// Whether it is removed when it exits (`--rm`).
    pub removes_itself: bool,
    /// The published ports, as (host port, container port).
    pub ports: Vec<(String, String)>,
    /// The health check.
    pub health: HealthCheck,
}

/// A mount of a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mount {
    /// The mount type.
    pub kind: MountKind,
    /// The path on the host or the name of the volume.
    pub source: String,
    /// The path in the container.
    pub target: String,
    /// Whether it is read-only.
    pub is_read_only: bool,
}

/// A kind of mount.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MountKind {
    /// A bind mount.
    Bind,
    /// A volume.
    Volume,
    /// A tmpfs.
    Tmpfs,
}

impl MountKind {
    /// Returns its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Bind => "bind",
            Self::Volume => "volume",
            Self::Tmpfs => "tmpfs",
        }
    }
}

impl Mount {
    /// Returns whether this mounts the volume `name`.
    pub(crate) fn is_volume(&self, name: &str) -> bool {
        self.kind == MountKind::Volume && self.source == name
    }
}

/// The restart policy of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Restart {
    /// Never.
    #[default]
    No,
    /// After every exit.
    Always,
    /// After every exit, unless it was stopped explicitly.
    UnlessStopped,
    /// After a failure, at most this many times. 0 means no limit.
    OnFailure(u32),
}

impl Restart {
    /// Parses the value of `--restart`.
    pub fn parse(text: &str) -> Option<Self> {
        match text.split_once(':') {
            None => match text {
                "" | "no" => Some(Self::No),
                "always" => Some(Self::Always),
                "unless-stopped" => Some(Self::UnlessStopped),
                "on-failure" => Some(Self::OnFailure(0)),
                _ => None,
            },
            Some(("on-failure", times)) => times.parse().ok().map(Self::OnFailure),
            Some(_) => None,
        }
    }

    /// Returns the policy's name and its maximum retry count.
    pub(crate) fn parts(self) -> (&'static str, u32) {
        match self {
            Self::No => ("no", 0),
            Self::Always => ("always", 0),
            Self::UnlessStopped => ("unless-stopped", 0),
            Self::OnFailure(times) => ("on-failure", times),
        }
    }
}

/// The runtime state of a container.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct State {
    /// The lifecycle status.
    pub status: Status,
    /// When its process was started.
    pub started: Option<Duration>,
    /// When its process exited.
    pub(crate) finished: Option<Duration>,
    /// The exit status of its process.
    pub exit_code: u8,
    /// Why it could not be started.
    pub(crate) error: String,
    /// Whether it was stopped explicitly.
    pub was_stopped: bool,
    /// When a slow shutdown that has begun is complete.
    pub(crate) exits_at: Option<Duration>,
    /// The number of restarts by the restart policy.
    pub restarts: u32,
    /// A counter that identifies the current run, so that events of earlier runs can be ignored.
    pub(crate) run: u32,
    /// The results of its health check, once it has started.
    pub(crate) health: Option<Health>,
    /// The `mountinfo` of its process.
    pub(crate) mount_info: String,
}

/// The lifecycle status of a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Status {
    /// It was never started.
    #[default]
    Created,
    /// Its process runs.
    Running,
    /// Its processes are suspended.
    Paused,
    /// Its process has exited and is about to be restarted.
    Restarting,
    /// Its process has exited.
    Exited,
}

impl Status {
    /// Returns its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Created => "created",
            Self::Running => "running",
            Self::Paused => "paused",
            Self::Restarting => "restarting",
            Self::Exited => "exited",
        }
    }

    /// Returns whether the container is running, paused or restarting.
    pub fn is_alive(self) -> bool {
        matches!(self, Self::Running | Self::Paused | Self::Restarting)
    }
}

/// An output stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Stream {
    /// Standard output.
    Out,
    /// Standard error.
    Error,
}

/// A log line, without the trailing newline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// When it was printed.
    pub at: Duration,
    /// The stream that it was printed to.
    pub stream: Stream,
    /// The text.
    pub text: String,
    /// Whether it ended with a newline.
    pub is_whole: bool,
}

impl Container {
    /// Returns the name of its service, or else its own.
    pub fn workload(&self) -> &str {
        let service = self.spec.labels.get("com.docker.swarm.service.name");
        service.unwrap_or(&self.name)
    }

    /// Returns whether a `name` filter matches. Engines try the name with and without the leading slash.
    pub fn is_named(&self, name: &Regex) -> bool {
        let with_slash = format!("/{}", self.name);
        name.is_match(self.name.as_bytes()) || name.is_match(with_slash.as_bytes())
    }

    /// Returns the `STATUS` column of `docker ps`.
    pub fn status(&self, now: Duration) -> String {
        let since =
            |time: Option<Duration>| names::span(now.saturating_sub(time.unwrap_or(self.created)));
        let state = &self.state;
        match state.status {
            Status::Created => "Created".to_owned(),
            Status::Running => match health(self, now) {
                "none" => format!("Up {}", since(state.started)),
                "starting" => format!("Up {} (health: starting)", since(state.started)),
                health => format!("Up {} ({health})", since(state.started)),
            },
            Status::Paused => format!("Up {} (Paused)", since(state.started)),
            Status::Restarting => {
                format!(
                    "Restarting ({}) {} ago",
                    state.exit_code,
                    since(state.finished)
                )
            }
            Status::Exited => format!("Exited ({}) {} ago", state.exit_code, since(state.finished)),
        }
    }

    /// Returns the value of an environment variable.
    pub(crate) fn variable(&self, name: &str) -> Option<&str> {
        let pairs = self.spec.environment.iter().rev();
        pairs
            .filter_map(|pair| pair.split_once('='))
            .find(|(known, _)| *known == name)
            .map(|(_, value)| value)
    }

    /// Adds a line to the log.
    pub(crate) fn print(&mut self, at: Duration, stream: Stream, text: impl Into<String>) {
        let text = text.into();
        self.keep(Line {
            at,
            stream,
            text,
            is_whole: true,
        });
    }

    /// Logs a line that may lack its trailing newline.
    pub(crate) fn print_part(&mut self, at: Duration, stream: Stream, text: &str) {
        let whole = text.strip_suffix('\n');
        self.keep(Line {
            at,
            stream,
            text: whole.unwrap_or(text).to_owned(),
            is_whole: whole.is_some(),
        });
    }

    fn keep(&mut self, line: Line) {
        /// How many lines are kept.
        const KEPT: usize = 20_000;
        if self.log.len() < KEPT {
            self.log.push(line);
        }
    }
}

/// Returns the health status of a container, or `none` if it has no health check.
pub fn health(container: &Container, now: Duration) -> &'static str {
    if let Some(health) = &container.state.health {
        return health.status(container.state.status == Status::Running);
    }
    let is_checked = container.name.starts_with("dtr-nginx-");
    match (is_checked, container.state.status, container.state.started) {
        (false, ..) => "none",
        (true, Status::Running, Some(started)) if started + BECOMING_WELL <= now => "healthy",
        (true, Status::Running, _) => "starting",
        (true, ..) => "unhealthy",
    }
}

/// The end of a container that needs time to shut down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shutdown {
    /// The host of the container.
    pub host: HostId,
    /// When it ended, since the start of the fleet.
    pub at: Duration,
    /// Whether it exited with 0. Otherwise, it was killed or has crashed.
    pub is_clean: bool,
}
