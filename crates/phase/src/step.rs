//! Steps: a change with its target, disruption level and losses.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::effect::{Effect, Need};
use crate::roster::{HostId, Roster};

/// The reason for a step that the command line asks for directly.
pub const REQUESTED: &str = "requested";

/// One change to a host, a node or the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step<C> {
    /// The host that executes the step.
    pub host: HostId,
    pub target: Target,
    /// The name of the target for people, if it is a node.
    pub node_name: Option<String>,
    /// The phase-specific change. Its `Display` output is an imperative phrase.
    pub change: C,
    /// The reason, as a phrase ("the engine is not installed").
    pub why: String,
    /// The impact on the workloads of the host.
    pub disruption: Disruption,
    /// Other hosts that are subject to the same disruption.
    pub also: Vec<HostId>,
    /// The hosts whose nodes the step updates, if `host` only sends the commands.
    pub updates: Vec<HostId>,
    /// The resources that the step destroys.
    pub losses: Vec<Loss>,
    /// Describes the cleanup after a failure. If `None`,
    /// [`Phase::clean_up`](crate::Phase::clean_up) is not called.
    pub cleanup: Option<Cleanup>,
    /// Whether to drop the step from a plan that has no other changes.
    pub is_incidental: bool,
    /// The name of an operation that can outlive a run. If an earlier run left it running, the step
    /// reattaches and waits instead of starting it again.
    pub joins: Option<&'static str>,
    pub kind: StepKind,
    pub effects: Vec<Effect>,
    pub needs: Vec<Need>,
}

/// The purpose of a step, for code that presents or reviews a plan; see
/// [`PlannedStep::needs_review`](crate::PlannedStep::needs_review).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StepKind {
    #[default]
    Change,
    /// Installs software, loads images, or adds a member.
    Add,
    /// Removes something that no workload depends on. Other removals declare a [`Loss`].
    Remove,
    /// Replaces software with a newer release.
    Upgrade,
    Backup,
    /// Only fetches what a later step needs.
    Lookup,
    /// Only writes launchpad's own records.
    Record,
    /// Waits for the cluster, or completes the work of an interrupted run.
    Recovery,
}

impl<C> Step<C> {
    /// Creates a step that changes `host`.
    pub fn new(host: HostId, change: C, why: impl Into<String>, disruption: Disruption) -> Self {
        Self {
            host,
            target: Target::Host,
            node_name: None,
            change,
            why: why.into(),
            disruption,
            also: Vec::new(),
            updates: Vec::new(),
            losses: Vec::new(),
            cleanup: None,
            is_incidental: false,
            joins: None,
            kind: StepKind::Change,
            effects: Vec::new(),
            needs: Vec::new(),
        }
    }

    /// Declares other hosts that are subject to the same disruption.
    #[must_use]
    pub fn also_on(mut self, hosts: impl IntoIterator<Item = HostId>) -> Self {
        let host = self.host;
        self.also = hosts.into_iter().filter(|other| *other != host).collect();
        self
    }

    /// Declares the hosts that count as changed, instead of the manager that updates their nodes.
    #[must_use]
    pub fn updating(mut self, hosts: impl IntoIterator<Item = HostId>) -> Self {
        self.updates = hosts.into_iter().collect();
        self
    }

    #[must_use]
    pub fn of_kind(mut self, kind: StepKind) -> Self {
        self.kind = kind;
        self
    }

    /// Declares effects. The manager checks their preconditions.
    #[must_use]
    pub fn doing(mut self, effects: impl IntoIterator<Item = Effect>) -> Self {
        self.effects.extend(effects);
        self
    }

    #[must_use]
    pub fn needing(mut self, needs: impl IntoIterator<Item = Need>) -> Self {
        self.needs.extend(needs);
        self
    }

    /// Adds the effects that follow from the disruption, so that a phase cannot omit them.
    pub(crate) fn with_implied_effects(self) -> Self {
        match self.disruption {
            Disruption::Reboot => self.doing([Effect::StopsEngine, Effect::Reboots]),
            Disruption::Restart if self.effects.is_empty() => self.doing([Effect::StopsEngine]),
            _ => self,
        }
    }

    pub fn has(&self, effect: Effect) -> bool {
        self.effects.contains(&effect)
    }

    /// Sets the target to the cluster.
    #[must_use]
    pub fn for_cluster(mut self) -> Self {
        self.target = Target::Cluster;
        self
    }

    /// Sets the target to the node with this id and name.
    #[must_use]
    pub fn for_node(mut self, id: impl Into<String>, name: impl Into<String>) -> Self {
        self.node_name = Some(name.into());
        self.target = Target::Node(id.into());
        self
    }

    /// Names the operation that the step can reattach to; see [`Self::joins`].
    #[must_use]
    pub fn joining(mut self, operation: &'static str) -> Self {
        self.joins = Some(operation);
        self
    }

    /// Declares a loss; `what` is a noun phrase.
    #[must_use]
    pub fn losing(self, kind: LossKind, what: impl Into<String>) -> Self {
        self.losing_all(kind, what, [])
    }

    /// Declares a loss of resources that its kind and the step's target do not identify.
    #[must_use]
    pub fn losing_all(
        mut self,
        kind: LossKind,
        what: impl Into<String>,
        covers: impl Into<Vec<Resource>>,
    ) -> Self {
        let (what, covers) = (what.into(), covers.into());
        self.losses.push(Loss { kind, what, covers });
        self
    }

    /// Declares the cleanup that runs if the step fails.
    #[must_use]
    pub fn on_failure(mut self, cleanup: Cleanup) -> Self {
        self.cleanup = Some(cleanup);
        self
    }

    /// Returns whether the step declares a loss of this kind.
    pub fn loses(&self, kind: LossKind) -> bool {
        self.losses.iter().any(|loss| loss.kind == kind)
    }

    /// Returns a copy of the step with a different change.
    pub fn with_change<T>(&self, change: T) -> Step<T> {
        Step {
            host: self.host,
            target: self.target.clone(),
            node_name: self.node_name.clone(),
            change,
            why: self.why.clone(),
            disruption: self.disruption,
            also: self.also.clone(),
            updates: self.updates.clone(),
            losses: self.losses.clone(),
            cleanup: self.cleanup,
            is_incidental: self.is_incidental,
            joins: self.joins,
            kind: self.kind,
            effects: self.effects.clone(),
            needs: self.needs.clone(),
        }
    }

    /// Formats the target for a plan: `cluster`, `node:<id>` or `host:<name>`.
    pub(crate) fn target_name(&self, roster: &Roster) -> String {
        match &self.target {
            Target::Host => format!("{HOST}{}", roster.name(self.host)),
            Target::Node(id) => format!("{NODE}{id}"),
            Target::Cluster => CLUSTER.to_owned(),
        }
    }
}

/// The target of a step that changes the whole cluster.
pub const CLUSTER: &str = "cluster";
/// Prefix of host targets.
pub(crate) const HOST: &str = "host:";
/// Prefix of node targets.
pub(crate) const NODE: &str = "node:";

/// The object that a step changes. Steps are identified by their target rather than by the host
/// that executes them, so the leader may change between planning and execution.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// The host that executes the step.
    Host,
    /// A cluster member, identified by its node id. It does not have to be in the configuration.
    Node(String),
    /// The cluster as a whole.
    Cluster,
}

/// The impact of a step on the workloads of a host, from least to most disruptive.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum Disruption {
    /// Does not change the cluster, for example a user hook.
    #[default]
    None,
    /// Changes files, packages or records without affecting running workloads.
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

/// A resource that a step destroys. Summaries, confirmation prompts and reports are derived from
/// the losses.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Loss {
    pub kind: LossKind,
    /// A noun phrase ("the worker `w1` (10.0.0.21)").
    pub what: String,
    /// The resources that `what` names, beyond the step's target. Set only in the current run's plan.
    #[serde(skip)]
    pub covers: Vec<Resource>,
}

/// A part of a [`Loss`], in a form that can be compared with the state of the hosts.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Resource {
    /// The swarm, with its nodes, settings and objects.
    Swarm,
    /// The installation of MKE, with its Kubernetes objects.
    Mke,
    /// The images in the registry.
    RegistryImages,
    /// The nodes of managers that are down, or no longer have their state.
    FormerManagers,
    /// The node with this id.
    Node(String),
    /// The services, configs, secrets and volumes whose names have this prefix.
    Prefixed(&'static str),
}

/// The kind of a [`Loss`], from most to least severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum LossKind {
    /// The cluster, including its identity and quorum.
    Cluster,
    /// The quorum of the managers: one of them continues with its own state, without the others.
    Majority,
    /// The content or the quorum of the registry.
    Registry,
    /// Volumes or directories of a host.
    Data,
    /// A manager node.
    Manager,
    /// The manager role of a node that stays in the cluster, with its copy of the cluster's state.
    ManagerRole,
    /// A replica of the registry.
    MsrReplica,
    /// A worker node.
    Worker,
    /// The local state of a node that has already been removed from the cluster.
    Membership,
    /// Installed packages.
    Software,
}

/// The cleanup after a failed step, described by an imperative phrase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cleanup {
    /// Removes only the resources that the step created. Skipped with `--disable-cleanup`.
    Remove(&'static str),
    /// Restores the service that the step suspended. Never skipped, and also runs if the next step
    /// for the same target is refused.
    Restore(&'static str),
}

impl Cleanup {
    /// Returns the description.
    pub fn what(self) -> &'static str {
        let (Self::Remove(what) | Self::Restore(what)) = self;
        what
    }
}
