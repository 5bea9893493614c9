//! Steps: one change, its target, and what it disrupts and destroys.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::roster::{HostId, Roster};

/// One change of a host, a node or the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step<C> {
    /// The host that executes the step.
    pub host: HostId,
    /// What is changed.
    pub target: Target,
    /// What is done: a typed value of the phase; its `Display` is an imperative phrase.
    pub change: C,
    /// The reason, as a phrase ("the engine is not installed").
    pub why: String,
    /// How much it disturbs what runs on the host.
    pub disruption: Disruption,
    /// Other hosts that it disturbs as much.
    pub also: Vec<HostId>,
    /// What it destroys.
    pub losses: Vec<Loss>,
    /// What [`Phase::clean_up`](crate::Phase::clean_up) does if the step fails. Without this, it is not called.
    pub cleanup: Option<Cleanup>,
    /// Whether the step is planned only together with other changes.
    pub is_incidental: bool,
    /// The name of an operation that outlives runs. If an earlier run has left it running, the step only waits for it.
    pub joins: Option<&'static str>,
}

impl<C> Step<C> {
    /// Returns a step that changes `host`.
    pub fn new(host: HostId, change: C, why: impl Into<String>, disruption: Disruption) -> Self {
        Self {
            host,
            target: Target::Host,
            change,
            why: why.into(),
            disruption,
            also: Vec::new(),
            losses: Vec::new(),
            cleanup: None,
            is_incidental: false,
            joins: None,
        }
    }

    /// Names other hosts that the step disturbs as much as its own.
    #[must_use]
    pub fn also_on(mut self, hosts: impl IntoIterator<Item = HostId>) -> Self {
        let host = self.host;
        self.also = hosts.into_iter().filter(|other| *other != host).collect();
        self
    }

    /// Makes the cluster the target.
    #[must_use]
    pub fn for_cluster(mut self) -> Self {
        self.target = Target::Cluster;
        self
    }

    /// Makes the member of the cluster with this id the target.
    #[must_use]
    pub fn for_node(mut self, id: impl Into<String>) -> Self {
        self.target = Target::Node(id.into());
        self
    }

    /// Declares the operation that the step [joins](Self::joins).
    #[must_use]
    pub fn joining(mut self, operation: &'static str) -> Self {
        self.joins = Some(operation);
        self
    }

    /// Declares a loss; `what` is a noun phrase.
    #[must_use]
    pub fn losing(mut self, kind: LossKind, what: impl Into<String>) -> Self {
        let what = what.into();
        self.losses.push(Loss { kind, what });
        self
    }

    /// Declares what happens if the step fails.
    #[must_use]
    pub fn on_failure(mut self, cleanup: Cleanup) -> Self {
        self.cleanup = Some(cleanup);
        self
    }

    /// Returns whether the step declares a loss of this kind.
    pub fn loses(&self, kind: LossKind) -> bool {
        self.losses.iter().any(|loss| loss.kind == kind)
    }

    /// Returns the same step with another change.
    pub fn with_change<T>(&self, change: T) -> Step<T> {
        Step {
            host: self.host,
            target: self.target.clone(),
            change,
            why: self.why.clone(),
            disruption: self.disruption,
            also: self.also.clone(),
            losses: self.losses.clone(),
            cleanup: self.cleanup,
            is_incidental: self.is_incidental,
            joins: self.joins,
        }
    }

    /// Returns the target as plans name it: `cluster`, `node:<id>` or `host:<name>`.
    pub(crate) fn target_name(&self, roster: &Roster) -> String {
        match &self.target {
            Target::Host => format!("{HOST}{}", roster.name(self.host)),
            Target::Node(id) => format!("{NODE}{id}"),
            Target::Cluster => "cluster".to_owned(),
        }
    }
}

/// The prefix of a target that is a host.
pub(crate) const HOST: &str = "host:";
/// The prefix of a target that is a node.
pub(crate) const NODE: &str = "node:";

/// What a step changes. The executing host is part of a step's identity only if it is the target, so the leader may
/// move between the plan and the step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// The host that executes the step.
    Host,
    /// A member of the cluster, by its id. It need not be a host of the run.
    Node(String),
    /// The cluster as a whole.
    Cluster,
}

/// How much a step disturbs what runs on a host, from least to most.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum Disruption {
    /// Runs something that is not a change of the cluster (hooks of the user).
    #[default]
    None,
    /// Changes files, packages or records; nothing that runs notices.
    Live,
    /// Restarts the container engine of the host, or its containers.
    Restart,
    /// Reboots the host.
    Reboot,
    /// Removes software or data. Such a step must declare its [`Loss`].
    Destroy,
}

impl fmt::Display for Disruption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::None => "none",
            Self::Live => "live",
            Self::Restart => "restart",
            Self::Reboot => "reboot",
            Self::Destroy => "destroy",
        })
    }
}

/// Something that a step destroys. Summaries, questions and reports are derived from these.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Loss {
    /// Its kind.
    pub kind: LossKind,
    /// A noun phrase ("the worker `w1` (10.0.0.21)").
    pub what: String,
}

/// The kind of a [`Loss`], from most to least severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LossKind {
    /// The cluster, with its identity and its majority.
    Cluster,
    /// The content or the majority of the registry.
    Registry,
    /// Volumes or directories of a host.
    Data,
    /// A manager node.
    Manager,
    /// A replica of the registry.
    MsrReplica,
    /// A worker node.
    Worker,
    /// Installed packages.
    Software,
}

/// What is done if a step fails, as an imperative phrase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cleanup {
    /// Removes what the step created, and nothing that existed before it. `--disable-cleanup` skips this.
    Remove(&'static str),
    /// Puts back into service what the step took out of it. This is never skipped, and also runs if the next step of
    /// the same target is refused.
    Restore(&'static str),
}

impl Cleanup {
    /// Returns the phrase.
    pub fn what(self) -> &'static str {
        let (Self::Remove(what) | Self::Restore(what)) = self;
        what
    }
}
