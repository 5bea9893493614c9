//! The services of a swarm and their tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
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
    /// Identifies the stored registry token, which the API never shows. 0 if there is none.
    pub token: u64,
}

impl Spec {
    /// Returns whether both specifications have the same tasks, apart from placement and token.
    pub(crate) fn runs_same_tasks(&self, other: &Self) -> bool {
        *other
            == Self {
                labels: other.labels.clone(),
                replicas: other.replicas,
                update: other.update,
                constraints: other.constraints.clone(),
                max_per_node: other.max_per_node,
                lacks_placement: other.lacks_placement,
                token: other.token,
                ..self.clone()
            }
    }

    /// Returns whether a node satisfies the constraints.
    pub fn allows(&self, node: &Node) -> bool {
        self.constraints.iter().all(|one| node.fits(one))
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
    /// The response to a new task that ends while it is monitored.
    pub on_failure: FailureAction,
}

/// The response of an update to a failed task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailureAction {
    /// It replaces no further tasks.
    Pause,
    /// It ignores the failure.
    Continue,
    /// It restores the previous specification.
    Rollback,
}

impl FailureAction {
    /// Parses the name of an action.
    pub fn parse(text: &str) -> Option<Self> {
        let all = [Self::Pause, Self::Continue, Self::Rollback];
        all.into_iter().find(|action| action.name() == text)
    }

    /// Returns its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Pause => "pause",
            Self::Continue => "continue",
            Self::Rollback => "rollback",
        }
    }
}

impl Default for UpdateConfig {
    fn default() -> Self {
        Self {
            parallelism: 1,
            delay: Duration::ZERO,
            monitor: Duration::from_secs(5),
            starts_first: false,
            on_failure: FailureAction::Pause,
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
    /// The index of the write that stored the specification.
    pub(crate) spec_version: u64,
    /// The index of the last write that did not come through the API, which only launchpad uses.
    pub deployed_version: u64,
    /// The specification before the last update, and its version.
    pub(crate) previous: Option<(Box<Spec>, u64)>,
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
    /// Whether it restores the previous specification.
    pub is_rollback: bool,
    /// The id of the task that has paused it, or caused the rollback.
    pub(crate) failed_task: Option<String>,
    /// The ids of the tasks that were dirty when it started, and that it has yet to replace.
    pub(crate) dirty: BTreeSet<String>,
    /// The places that are about to get a new task.
    pub(crate) awaited: BTreeSet<Place>,
    /// The ids of its new tasks, and when each began to run.
    pub(crate) monitored: BTreeMap<String, Option<Duration>>,
}

impl Update {
    /// Returns its `UpdateStatus.State`.
    pub fn state(&self) -> &'static str {
        match (self.is_rollback, self.completed, self.is_paused) {
            (false, Some(_), _) => "completed",
            (false, None, true) => "paused",
            (false, None, false) => "updating",
            (true, Some(_), _) => "rollback_completed",
            (true, None, true) => "rollback_paused",
            (true, None, false) => "rollback_started",
        }
    }

    /// Returns its `UpdateStatus.Message`.
    pub fn message(&self) -> String {
        let kind = if self.is_rollback {
            "rollback"
        } else {
            "update"
        };
        let cause = "due to failure or early termination of task";
        match (self.completed, &self.failed_task) {
            (Some(_), _) => format!("{kind} completed"),
            (None, Some(task)) if self.is_paused => format!("{kind} paused {cause} {task}"),
            (None, Some(task)) => format!("update rolled back {cause} {task}"),
            (None, None) if self.is_rollback => "manually requested rollback".to_owned(),
            (None, None) => "update in progress".to_owned(),
        }
    }

    /// Returns whether it has neither completed nor paused.
    pub fn is_active(&self) -> bool {
        self.completed.is_none() && !self.is_paused
    }
}

/// The position that a task and its successors fill.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    /// A slot of a replicated service.
    Slot(u64),
    /// A node of a global service, by its id.
    Node(String),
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
    /// The specification that it was created from. Later edits of its service do not change it.
    pub spec: Arc<Spec>,
    /// The version of that specification.
    pub(crate) spec_version: u64,
    /// Whether that version was written through the API.
    pub(crate) follows_api_write: bool,
    /// Whether its place no longer depends on it, so that its end causes no restart.
    pub(crate) is_replaced: bool,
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
    /// The number of replacements in its slot with this version of the specification.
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
    pub(crate) fn place(&self) -> Place {
        match self.slot {
            Some(slot) => Place::Slot(slot),
            None => Place::Node(self.node.clone().unwrap_or_default()),
        }
    }

    /// Returns whether it should run, and has not ended.
    pub fn is_live(&self) -> bool {
        self.should_run && !self.state.is_over()
    }

    /// Returns whether its state is between `ready` and `running`, so that it needs no token.
    fn has_pulled(&self, now: Duration) -> bool {
        // A task is prepared during its restart delay.
        let is_ready = self.state == TaskState::Assigned && now < self.starts_at;
        self.is_live() && (is_ready || self.state >= TaskState::Starting)
    }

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
    /// Returns whether an update replaces a task, which is on `node` (swarmkit's `IsTaskDirty`).
    ///
    /// Another placement and another token are each excused, but not both together.
    pub(crate) fn is_dirty(&self, task: &Task, node: Option<&Node>, now: Duration) -> bool {
        let (new, old) = (&self.spec, &*task.spec);
        if task.spec_version == self.spec_version {
            return false;
        }
        if !new.runs_same_tasks(old) {
            return true;
        }
        let is_moved = new.constraints != old.constraints || new.max_per_node != old.max_per_node;
        match (is_moved, new.token != old.token) {
            (false, false) => false,
            (true, false) => !node.is_some_and(|node| new.allows(node)),
            (false, true) => !task.has_pulled(now),
            (true, true) => true,
        }
    }

    /// Returns whether a node may have tasks.
    pub(crate) fn wants(&self, node: &Node, now: Duration) -> bool {
        node.is_ready(now) && self.fits(node)
    }

    /// Returns whether a node may have tasks once it is ready.
    pub fn fits(&self, node: &Node) -> bool {
        node.availability != super::node::Availability::Drain && self.spec.allows(node)
    }
}
