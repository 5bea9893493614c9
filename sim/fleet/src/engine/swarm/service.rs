//! The services of a swarm and their tasks.

use std::collections::BTreeMap;
use std::time::Duration;

use super::node::Node;
use crate::engine::container::Mount;
use crate::engine::health::HealthCheck;

/// The placeholder for the slot of a task, in its environment and in the sources of its mounts.
pub const SLOT: &str = "{{.Task.Slot}}";

/// The specification of a service.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Spec {
    /// Its name.
    pub name: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// The image of its tasks.
    pub image: String,
    /// Overrides the entrypoint of the image, unless empty.
    pub command: Vec<String>,
    /// The arguments of the entrypoint.
    pub arguments: Vec<String>,
    /// The environment.
    pub environment: Vec<String>,
    /// The labels of the containers.
    pub container_labels: BTreeMap<String, String>,
    /// The mounts.
    pub mounts: Vec<Mount>,
    /// The networks.
    pub networks: Vec<String>,
    /// The ids of those networks.
    pub network_ids: Vec<String>,
    /// The number of replicas, or `None` for a global service.
    pub replicas: Option<u64>,
    /// Whether its tasks run to completion.
    pub is_job: bool,
    /// The maximum number of tasks on a node, or 0 for no limit.
    pub max_per_node: u64,
    /// The ports in host mode, as (published, target).
    pub host_ports: Vec<(u64, u64)>,
    /// The placement constraints.
    pub constraints: Vec<String>,
    /// Whether it was written without `Placement`, which only clients other than the Docker CLI do.
    pub lacks_placement: bool,
    /// The time between SIGTERM and SIGKILL, unless the default applies.
    pub stop_grace_period: Option<Duration>,
    /// The restart condition.
    pub restart: Restart,
    /// The delay before a restart.
    pub restart_delay: Duration,
    /// The maximum number of replacements in a slot, or 0 for no limit.
    pub max_attempts: u64,
    /// The health check. A task is `starting` until it has passed this one, or that of its image.
    pub health: HealthCheck,
    /// The settings for rolling updates.
    pub update: UpdateConfig,
    /// The number of forced updates (`ForceUpdate`).
    pub force: u64,
}

impl Spec {
    /// Returns whether a task of this specification is also one of `other`, on a node that fits both.
    pub(crate) fn runs_same_tasks(&self, other: &Self) -> bool {
        *other
            == Self {
                labels: other.labels.clone(),
                replicas: other.replicas,
                update: other.update,
                constraints: other.constraints.clone(),
                lacks_placement: other.lacks_placement,
                ..self.clone()
            }
    }
}

/// The condition for replacing a task that has ended.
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

/// The settings for rolling updates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UpdateConfig {
    /// The number of tasks to update at once, or 0 for all.
    pub parallelism: usize,
    /// The delay between batches.
    pub delay: Duration,
    /// How long a new task must run to count as successful.
    pub monitor: Duration,
    /// Whether the update order is `start-first`.
    pub starts_first: bool,
    /// Whether a failed task pauses the update.
    pub pauses: bool,
}

impl Default for UpdateConfig {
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
    /// The current specification.
    pub spec: Spec,
    /// The specification before the last update.
    pub(crate) previous: Option<Box<Spec>>,
    /// Incremented by each update that requires new tasks.
    pub(crate) generation: u64,
    pub(crate) created: Duration,
    pub(crate) updated: Duration,
    /// The index of its last change.
    pub(crate) version: u64,
    /// The current or most recent update.
    pub update: Option<Update>,
    /// When tasks of the current specification have failed, by the id of their node.
    pub(crate) failures: BTreeMap<String, Vec<Duration>>,
}

/// An update of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update {
    pub(crate) started: Duration,
    /// When it completed.
    pub completed: Option<Duration>,
    /// When the next tasks may be replaced.
    pub(crate) next: Duration,
    /// Whether a failed task has paused it.
    pub is_paused: bool,
}

impl Update {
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
    /// The slot number, or `None` in a global service.
    pub slot: Option<u64>,
    /// The generation of the service that it was created from.
    pub(crate) generation: u64,
    /// The image.
    pub image: String,
    /// Whether it should run.
    pub should_run: bool,
    /// When to stop the task, after its node has ceased to satisfy the constraints.
    pub(crate) stops_at: Option<Duration>,
    /// The time between SIGTERM and SIGKILL when the swarm stops it.
    pub(crate) grace: Duration,
    /// When its container ends, if that is shutting down slowly. The task is `running` until then.
    pub(crate) ends_at: Option<Duration>,
    /// The current state.
    pub state: TaskState,
    /// When it entered that state.
    pub since: Duration,
    /// The creation time.
    pub created: Duration,
    /// The error message, or empty.
    pub error: String,
    pub(crate) container: Option<String>,
    /// The exit status of the container.
    pub(crate) exit_code: u8,
    /// The exit status of its container, until the node has reported it to the managers.
    pub unreported: Option<u8>,
    /// Whether it has ended because its engine stopped.
    pub ended_with_engine: bool,
    /// The number of replacements in its slot since the last update.
    pub(crate) restarts: u64,
    /// The end of its restart delay. Until then, its desired state is `ready`.
    pub starts_at: Duration,
}

/// The state of a task.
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
    /// It exited with status 0.
    Complete,
    /// It was stopped.
    Shutdown,
    /// Its container failed to start, or exited with a non-zero status.
    Failed,
    /// Its container could not be created.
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

    /// Returns whether this is a terminal state.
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
    pub fn fits(&self, node: &Node) -> bool {
        node.availability != super::node::Availability::Drain && self.allows(node)
    }

    /// Returns whether a node satisfies the constraints.
    pub(crate) fn allows(&self, node: &Node) -> bool {
        self.spec.constraints.iter().all(|one| node.fits(one))
    }
}
