//! The services of a swarm and their tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use super::node::Node;
use crate::engine::container::Mount;

/// What a service is asked to be.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Spec {
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The image of its tasks.
    pub image: String,
    /// What they run, where it is not what the image says.
    pub command: Vec<String>,
    /// The arguments of that.
    pub arguments: Vec<String>,
    /// The environment.
    pub environment: Vec<String>,
    /// The labels of the containers.
    pub container_labels: BTreeMap<String, String>,
    /// What is mounted.
    pub mounts: Vec<Mount>,
    /// The networks.
    pub networks: Vec<String>,
    /// How many tasks there are: none for one on every node.
    pub replicas: Option<u64>,
    /// Whether its tasks run to completion.
    pub is_job: bool,
    /// The maximum number of tasks on a node, or 0 for no limit.
    pub max_per_node: u64,
    /// The ports in host mode, as (published, target).
    pub host_ports: Vec<(u64, u64)>,
    /// Which nodes get tasks.
    pub constraints: Vec<String>,
    /// When tasks that have ended are replaced.
    pub restart: Restart,
    /// After which time.
    pub restart_delay: Duration,
    /// The maximum number of replacements in a slot, or 0 for no limit.
    pub max_attempts: u64,
    /// The time until the first health check. A task is `starting` until then.
    pub healthy_after: Duration,
    /// How tasks are replaced by those of another specification.
    pub update: Rolling,
    /// How often a look was forced.
    pub force: u64,
}

/// When a task that has ended is replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Restart {
    /// Always.
    #[default]
    Any,
    /// When it has failed.
    OnFailure,
    /// Never.
    None,
}

/// The conditions, and their names.
pub const RESTARTS: &[(&str, Restart)] = &[
    ("any", Restart::Any),
    ("on-failure", Restart::OnFailure),
    ("none", Restart::None),
];

/// How tasks are replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rolling {
    /// How many at the same time; 0 is all.
    pub parallelism: usize,
    /// The time between them.
    pub delay: Duration,
    /// How long a new task has to run to be good.
    pub monitor: Duration,
    /// Whether the new one is there before the old one goes.
    pub starts_first: bool,
    /// Whether a failed task pauses the update.
    pub pauses: bool,
}

impl Default for Rolling {
    fn default() -> Self {
        Self {
            parallelism: 1,
            delay: Duration::ZERO,
            monitor: Duration::from_secs(5),
            starts_first: false,
            pauses: true,
        }
    }
}

/// A service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// Its id.
    pub id: String,
    /// What it is asked to be.
    pub spec: Spec,
    /// What it was asked to be before.
    pub(crate) previous: Option<Box<Spec>>,
    /// The number of the specification that its tasks should have.
    pub(crate) generation: u64,
    /// When it was made.
    pub(crate) created: Duration,
    /// When it was changed last.
    pub(crate) updated: Duration,
    /// The number of its last change.
    pub(crate) version: u64,
    /// The update that goes on or was the last.
    pub update: Option<Update>,
}

/// An update of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update {
    /// When it began.
    pub(crate) started: Duration,
    /// When it was over.
    pub completed: Option<Duration>,
    /// When the next tasks may be replaced.
    pub(crate) next: Duration,
    /// Whether a failed task has paused it.
    pub is_paused: bool,
}

impl Update {
    /// Returns the name of its state.
    pub(crate) fn state(&self) -> &'static str {
        match self.completed {
            Some(_) => "completed",
            None if self.is_paused => "paused",
            None => "updating",
        }
    }
}

/// A task of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Task {
    /// Its id.
    pub id: String,
    /// The service.
    pub service: String,
    /// The node.
    pub node: Option<String>,
    /// Its number, where it is one of several.
    pub slot: Option<u64>,
    /// The number of the specification that it has.
    pub(crate) generation: u64,
    /// The image.
    pub image: String,
    /// Whether it should run.
    pub should_run: bool,
    /// Until when it runs on although its node does not fit any more.
    pub(crate) lingers: Option<Duration>,
    /// How it is.
    pub state: TaskState,
    /// Since when.
    pub since: Duration,
    /// When it was made.
    pub created: Duration,
    /// What went wrong.
    pub error: String,
    /// Its container.
    pub(crate) container: Option<String>,
    /// The status with which that has ended.
    pub(crate) exit_code: u8,
    /// The exit status of its container, until the node has reported it to the managers.
    pub unreported: Option<u8>,
    /// The number of replacements in its slot since the last update.
    pub(crate) restarts: u64,
    /// The end of its restart delay. Until then, its desired state is `ready`.
    pub starts_at: Duration,
}

/// How a task is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TaskState {
    /// No node can take it.
    Pending,
    /// It has a node.
    Assigned,
    /// Its image is being pulled.
    Preparing,
    /// Its container is being started.
    Starting,
    /// It runs.
    Running,
    /// It has ended well.
    Complete,
    /// It was stopped.
    Shutdown,
    /// It has ended badly.
    Failed,
    /// It could not be started.
    Rejected,
}

impl TaskState {
    /// Returns its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pending => "pending",
            Self::Assigned => "assigned",
            Self::Preparing => "preparing",
            Self::Starting => "starting",
            Self::Running => "running",
            Self::Complete => "complete",
            Self::Shutdown => "shutdown",
            Self::Failed => "failed",
            Self::Rejected => "rejected",
        }
    }

    /// Returns whether it is over.
    pub fn is_over(self) -> bool {
        self > Self::Running
    }
}

impl Task {
    /// Returns the name of its container: `service.slot.id`, `service.node.id`.
    pub(crate) fn name(&self, service: &str) -> String {
        format!("{}.{}", self.short_name(service), self.id)
    }

    /// Returns its name without its id.
    pub fn short_name(&self, service: &str) -> String {
        match (self.slot, &self.node) {
            (Some(slot), _) => format!("{service}.{slot}"),
            (None, Some(node)) => format!("{service}.{node}"),
            (None, None) => service.to_owned(),
        }
    }
}

impl Service {
    /// Returns whether a node may have tasks.
    pub(crate) fn wants(&self, node: &Node, now: Duration) -> bool {
        node.is_ready(now) && self.fits(node)
    }

    /// Returns whether a node may have tasks once it is ready.
    pub(crate) fn fits(&self, node: &Node) -> bool {
        node.availability != super::node::Availability::Drain
            && self.spec.constraints.iter().all(|one| node.fits(one))
    }
}
