//! The causes of outages and risks, with their text and the way to avoid each.

use crate::check_id::CheckId;
use crate::workloads::text::MAKE_ROOM;

/// How the plan presents a cause.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Class {
    /// A notice: the workload is down for a time.
    Outage,
    /// A notice: launchpad edits the service for a time.
    Pin,
    /// A notice: the forecast is incomplete.
    Unknown,
    Warning(CheckId),
}

pub(super) struct Text {
    /// A value of the JSON output.
    pub(super) name: &'static str,
    pub(super) class: Class,
    /// A clause that the names of the workloads follow.
    pub(super) problem: &'static str,
    /// An imperative phrase. Empty if the user cannot avoid the problem.
    pub(super) remedy: &'static str,
}

macro_rules! causes {
    ($($cause:ident $name:literal $class:expr, $problem:literal $remedy:expr;)*) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub(super) enum Cause {
            $($cause,)*
        }

        impl Cause {
            pub(super) fn text(self) -> Text {
                use Class::{Outage, Pin, Unknown, Warning};
                match self {
                    $(Self::$cause => Text { name: $name, class: $class, problem: $problem, remedy: $remedy },)*
                }
            }
        }
    };
}

impl Cause {
    /// Returns the variant for a workload with a volume. A second replica or another node would start a
    /// second server on the same data, or one without the data, so these have no remedy.
    pub(super) fn with_data(self) -> Self {
        match self {
            Self::OneReplica => Self::OneReplicaWithData,
            Self::Pinned => Self::PinnedWithData,
            Self::Undrained => Self::UndrainedWithData,
            other => other,
        }
    }
}

const RESTART_ALWAYS: &str = "let one-time tasks complete; for others, run `docker service update --restart-condition any NAME` first";
const LIFT_LIMIT: &str = "run `docker service update --restart-max-attempts 0 NAME` first";

causes! {
    NoRestart "restart-none" Warning(CheckId::WillNotReturn),
        "tasks with the restart condition `none` will not return"
        RESTART_ALWAYS;
    NoAttempts "attempts-exhausted" Warning(CheckId::WillNotReturn),
        "tasks that have used up their restart attempts will not return"
        LIFT_LIMIT;
    NoNode "no-node" Warning(CheckId::WillNotReturn),
        "replicas for which no node is left will not return"
        MAKE_ROOM;
    NoNodeWithData "no-node" Warning(CheckId::WillNotReturn),
        "replicas with data for which no node is left will not return"
        "keep their node in service, or move their data to another one first";
    StrandedVolume "stranded-volume" Warning(CheckId::WillNotReturn),
        "pods will not return if no schedulable node can reach their persistent volume"
        "if their node is cordoned, run `kubectl uncordon NODE` first; if it is removed, move their data first";
    LeftBehind "plain-container" Warning(CheckId::WillNotReturn),
        "plain containers do not move, and leave the cluster with their node"
        "start those that you need on another host first, with their data";
    LastReplica "last-replica" Warning(CheckId::MayNotReturn),
        "the last ready replicas of workloads whose other replicas fail are stopped, and may fail, too"
        "repair them first; for a service, see `docker service ps --no-trunc NAME`";
    MaxAttempts "max-attempts" Warning(CheckId::MayNotReturn),
        "each downtime uses up a restart attempt, so tasks with `max_attempts` may not return"
        LIFT_LIMIT;
    PausedUpdate "paused-update" Warning(CheckId::PausedUpdate),
        "services with a paused update replace their working tasks with the specification that has failed"
        "complete the update, or run `docker service rollback NAME` first";
    LocalVolume "local-volume" Warning(CheckId::LocalVolume),
        "services that cannot be pinned can start without their data"
        "run without `--skip-check local-volume`, which then names the fix for each";
    RemovedVolume "local-volume" Warning(CheckId::LocalVolume),
        "services lose the node that has their data"
        "copy the data to a host that stays, and give each service that home with the command `move`. If the data may be lost, add the service to `spec.data.disposable`";
    EmptyDir "empty-dir" Warning(CheckId::EmptyDir),
        "evicted pods lose the data of their `emptyDir` volumes"
        "copy the data that you need, or use a persistent volume";
    Budget "disruption-budget" Warning(CheckId::DisruptionBudget),
        "a drain cannot finish while disruption budgets allow no eviction"
        "add a replica, or relax the budget; a pod must have only one. See `kubectl get pdb -A`";
    BlockingJob "blocking-job" Warning(CheckId::RunningJob),
        "the swarm does not move running jobs, so a drain waits until they complete"
        "let them complete first, or raise `--drain-timeout`";
    InterruptedJob "interrupted-job" Warning(CheckId::RunningJob),
        "running jobs are interrupted, which may count as a failure"
        "let them complete first";
    UnownedPod "unowned-pod" Warning(CheckId::RunningJob),
        "one-time pods without a controller are interrupted if their engine stops, and may never run again"
        "let them complete first";
    StartedAgain "no-restart-policy" Outage,
        "plain containers without a restart policy stop with their engine, and are then started again"
        "";
    RemovesItself "container-job" Outage,
        "plain containers with `--rm` end for good when their engine stops"
        "let them complete first";
    KeptWithData "local-storage" Pin,
        "services are kept on the node that has their data, by a temporary constraint that replaces their rollback target, and restarts them if their registry token has changed"
        "give each a constraint of your own, as `status` suggests";
    HostPort "host-port" Outage,
        "host-mode ports move to the address of another node with their tasks, and stay there"
        "keep each service on its node with `docker service update --constraint-add node.hostname==NODE NAME`";
    OneReplica "one-replica" Outage,
        "workloads with one replica are down while that replica moves"
        "add a replica";
    Pinned "pinned" Outage,
        "workloads that can run on only one node are down while it is drained"
        MAKE_ROOM;
    OneReplicaWithData "one-replica" Outage,
        "workloads with one replica and a volume are down while that replica moves"
        "";
    PinnedWithData "pinned" Outage,
        "workloads that are pinned to the node of their data are down while it is drained"
        "";
    Gathered "gathered" Outage,
        "services whose replicas are all on one node are down while they move"
        "spread them with `docker service update --force NAME`";
    SharedVolume "shared-volume" Outage,
        "pods with persistent volumes that are all on one node move together"
        "spread them, with volumes that allow that";
    TwoNodes "two-nodes" Outage,
        "services that can run on only two nodes end up on one of them, and are down when that node is drained"
        "add a node, or set `--replicas-max-per-node`";
    Role "role-change" Outage,
        "services whose constraints exclude the new role of all their nodes stop there"
        "change their constraints first";
    Undrained "one-node" Outage,
        "workloads that run on only one node are down while its engine restarts"
        "run a replica on another node";
    UndrainedWithData "one-node" Outage,
        "workloads that run only on the node of their data are down while its engine restarts"
        "";
    Incomplete "incomplete" Outage,
        "workloads that already lack replicas are down if no other replica becomes ready"
        "repair them first";
    Vendor "part-of-mke" Outage,
        "parts of MKE may be down for a time"
        "";
    RestartDelay "restart-delay" Outage,
        "tasks whose restart delay exceeds the drain timeout are not awaited"
        "shorten the delay, or raise `--drain-timeout`";
    Ignored "ignored" Outage,
        "ignored workloads are not awaited, and may lose all replicas"
        "remove them from `--ignore-workload` and `spec.update.ignoreWorkloads`";
    Unfinished "unfinished-downtime" Unknown,
        "an earlier run has not seen these workloads return, so this one waits for them"
        "repair them, or pass `--ignore-workload NAME`";
    Unproven "unproven" Unknown,
        "these services failed during another outage, and have not yet been seen to work on a changed host"
        "test each with `docker service update --force NAME` first";
    MayGather "may-gather" Unknown,
        "if these services cannot start during another outage, their replicas may gather on one node, and then go down together"
        "set `--replicas-max-per-node`";
    UnknownRule "unknown-rule" Unknown,
        "workloads with rules that launchpad cannot evaluate may be down until their node is back"
        "make sure that another node can take them";
}
