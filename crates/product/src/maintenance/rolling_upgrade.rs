//! Rolling node upgrades: cordon, drain, upgrade, wait, and return to service.
//!
//! [`Rolling`] is the phase. An [`Upgrade`] supplies only the parts that differ between engine
//! upgrades, MKE upgrades, restarts and `roll`. The hooks of each host are added around its steps.

use std::{fmt, iter};

use async_trait::async_trait;
use config::Role;
use futures_util::future::join;
use phase::event::AVAILABILITY;
use phase::plan::{Edit, Prediction};
use phase::{
    Cleanup, Context, Disruption, Effect, Failure, HostId, Need, Phase, Plan, Scope, Step,
};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use crate::baseline::{is_broken, test_early};
use crate::discovery::emit_fact;
use crate::drain::{DrainScope, Node, RETURN, RETURN_HINT};
use crate::engine::restart;
use crate::facts::Availability;
use crate::host::run_hooks;
use crate::kubernetes::Kubernetes;
use crate::maintenance::hooks::{self, Hooks, Side};
use crate::mke::readiness;
use crate::msr;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Job, Run};
use crate::swarm::health;
use crate::swarm::node_changes::chosen_availability;
use crate::workloads::wait::start_containers;

/// A node whose upgrade has failed may be broken, so it is not returned to service.
pub(super) const REPORT: Cleanup = Cleanup::Restore("report that the node stays drained");

/// The cleanups of a change that has an [`Upgrade::revert`], without and with a drain.
pub(super) const REVERT: Cleanup =
    Cleanup::Restore("revert the upgrade, if no package has changed");
pub(super) const REVERT_AND_RETURN: Cleanup = Cleanup::Restore(
    "revert the upgrade and return the node to service, if no package has changed",
);

/// The cleanups before the change, on a host that has `after` hooks.
const UNDO_HOOKS: Cleanup =
    Cleanup::Restore("run the hooks after maintenance, if those before it have succeeded");
const UNDO_DRAIN: Cleanup =
    Cleanup::Restore("return the node to service, and run the hooks after maintenance");

/// Upgrades all hosts of a given role, respecting the limit on unavailable hosts.
pub struct Rolling<U>(pub U, pub Role);

#[derive(Debug)]
pub enum NodeStep<C> {
    Drain,
    Change(C),
    Return,
    Hooks(Hooks),
}

/// The software that a rolling upgrade replaces. The methods correspond to those of [`Phase`].
#[async_trait]
pub trait Upgrade: Send + Sync + 'static {
    type Change: fmt::Display + Serialize + Send + Sync + 'static;

    /// The workloads that must leave the node first.
    const SCOPE: DrainScope;

    /// Returns the id and the title of the phase for a role.
    fn names(&self, role: Role) -> (&'static str, &'static str);

    fn scope(&self, run: &Run, cluster: &Cluster, role: Role) -> Scope {
        restart::scope(run, cluster, role)
    }

    fn plan(&self, hosts: &Hosts) -> Plan<NodeStep<Self::Change>>;

    fn values(change: &Self::Change, hosts: &Hosts) -> Value;

    fn shows(_change: &Self::Change) -> Vec<Prediction> {
        Vec::new()
    }

    fn predict(host: HostId, change: &Self::Change, hosts: &mut Hosts);

    /// Runs just before [`Self::upgrade`], and returns whether the host still needs that.
    async fn prepare(
        _cx: &Context<ClusterDomain>,
        _host: HostId,
        _hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        Ok(true)
    }

    /// Starts the upgrade of a host.
    async fn upgrade(
        cx: &Context<ClusterDomain>,
        host: HostId,
        change: &Self::Change,
        hosts: &Hosts,
    ) -> Result<(), Failure>;

    /// Waits until the host runs the new version, and is healthy.
    async fn wait(
        cx: &Context<ClusterDomain>,
        host: HostId,
        change: &Self::Change,
        hosts: &mut Hosts,
    ) -> Result<(), Failure>;

    /// Reverts a failed change that has left the software as it was. Returns whether it has done so, and
    /// the host can return to service.
    async fn revert(
        _cx: &Context<ClusterDomain>,
        _host: HostId,
        _hosts: &Hosts,
    ) -> Result<bool, Failure> {
        Ok(false)
    }
}

#[async_trait]
impl<U: Upgrade> Phase<ClusterDomain> for Rolling<U> {
    type Change = NodeStep<U::Change>;

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Self::Change>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let host = step.host;
        // Whichever step is the first of the host records that hooks have to follow.
        hooks::begin(cx, host, hosts).await?;
        report_if_inactive(cx, step, hosts);
        match step.change {
            NodeStep::Hooks(change) => hooks::run(cx, host, change.side, hosts).await,
            NodeStep::Drain => {
                let node = Node::of(host, hosts)?;
                let kubernetes = Kubernetes::connect(cx, node.leader, hosts).await?;
                node.drain(cx, host, U::SCOPE, kubernetes.as_ref()).await
            }
            NodeStep::Change(change) => {
                if U::prepare(cx, host, hosts).await? {
                    U::upgrade(cx, host, change, hosts).await?;
                }
                U::wait(cx, host, change, hosts).await
            }
            NodeStep::Return => {
                let node = Node::of(host, hosts)?;
                node.return_to_service(cx, host, hosts).await?;
                // If only pods moved, the agent of MKE kept running, and `U::wait` has covered the node.
                if U::SCOPE != DrainScope::Pods {
                    readiness::wait_after_maintenance(cx, host, hosts, None).await?;
                }
                Ok(())
            }
        }
    }

    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Self::Change>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        match step.change {
            NodeStep::Drain if step.cleanup == Some(REPORT) || is_broken(&cx.run, step.host) => {
                report_drained(cx, step.host, hosts);
                Ok(false)
            }
            NodeStep::Drain => undo_drain(cx, step.host, hosts).await,
            NodeStep::Hooks(_) => hooks::undo(cx, step.host, hosts).await,
            NodeStep::Change(_) if step.cleanup == Some(REVERT) => {
                let is_reverted = U::revert(cx, step.host, hosts).await?;
                if is_reverted {
                    hooks::undo(cx, step.host, hosts).await?;
                }
                Ok(is_reverted)
            }
            NodeStep::Change(_) => {
                let reverted = U::revert(cx, step.host, hosts).await;
                // The drain of an earlier run may have another cause.
                if matches!(reverted, Ok(true)) && !hosts.cluster.drained.contains(&step.host) {
                    undo_drain(cx, step.host, hosts).await?;
                    cx.warn(Some(step.host), "the drain of this run was undone", None);
                    return Ok(true);
                }
                report_drained(cx, step.host, hosts);
                reverted
            }
            NodeStep::Return => Ok(false),
        }
    }

    fn id(&self) -> &'static str {
        self.0.names(self.1).0
    }

    fn title(&self) -> &'static str {
        self.0.names(self.1).1
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        self.0.scope(run, cluster, self.1)
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Self::Change> {
        match self.0.plan(hosts) {
            Plan::Steps(steps) => Plan::Steps(NodeStep::with_hooks(steps, hosts)),
            skip @ Plan::Skip(_) => skip,
        }
    }

    fn values(&self, step: &Step<&Self::Change>, hosts: &Hosts) -> Value {
        let (run, host) = (&hosts.run, step.host);
        let commands = |side: Side| side.commands(run, host);
        match step.change {
            NodeStep::Change(change) => match [Side::Before, Side::After].map(commands) {
                [[], []] => U::values(change, hosts),
                // A saved plan permits fewer steps than it lists, so the change pins its hooks.
                both => json!([U::values(change, hosts), both]),
            },
            NodeStep::Hooks(change) => run_hooks::values(run, host, commands(change.side)),
            NodeStep::Drain | NodeStep::Return => json!(step.change),
        }
    }

    fn edits(&self, step: &Step<&Self::Change>, hosts: &Hosts) -> Vec<Edit> {
        let NodeStep::Hooks(change) = step.change else {
            return Vec::new();
        };
        let (run, host) = (&hosts.run, step.host);
        run_hooks::edits(run, host, change.side.commands(run, host))
    }

    fn shows(&self, change: &Self::Change) -> Vec<Prediction> {
        match change {
            NodeStep::Change(change) => U::shows(change),
            NodeStep::Hooks(_) | NodeStep::Drain | NodeStep::Return => Vec::new(),
        }
    }

    /// Draining does not change the host's facts, because only managers store node availability.
    fn predict(&self, step: &Step<&Self::Change>, hosts: &mut Hosts) {
        match step.change {
            NodeStep::Change(change) => U::predict(step.host, change, hosts),
            NodeStep::Hooks(change) if change.side == Side::After => {
                hooks::predict_end(step.host, hosts);
            }
            NodeStep::Hooks(_) | NodeStep::Drain | NodeStep::Return => {}
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }
}

/// Reports a node that stays drained or paused after a step, so that it is not called back in service.
fn report_if_inactive<C>(cx: &Context<ClusterDomain>, step: &Step<&NodeStep<C>>, hosts: &Hosts) {
    let own = hosts[step.host].facts.node_id();
    let availability = match (step.change, own.and_then(|id| hosts.cluster.nodes.get(id))) {
        (NodeStep::Change(_), Some(node)) => node.availability.clone(),
        (NodeStep::Return, Some(node)) => chosen_availability(node),
        _ => return,
    };
    if matches!(availability, Availability::Drain | Availability::Pause) {
        emit_fact(cx, step.host, AVAILABILITY, json!(availability));
    }
}

fn report_drained(cx: &Context<ClusterDomain>, id: HostId, hosts: &Hosts) {
    let name = &hosts[id].facts.system.hostname;
    let message = format!("the node `{name}` stays drained");
    // `apply` would return the node without the rest of its turn.
    let hint = match cx.run.inputs.job {
        Job::Roll(_) => "correct the cause; it returns to service when a `roll` succeeds there",
        Job::Patch(_) => "correct the cause; it returns to service when `patch` succeeds there",
        _ => RETURN_HINT,
    };
    cx.warn(Some(id), message, Some(hint));
}

async fn undo_drain(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<bool, Failure> {
    Node::of(id, hosts)?.undo_drain(cx, id, hosts).await?;
    hooks::undo(cx, id, hosts).await.map(|_| true)
}

/// Waits for all managers after the engine of one has restarted, and tests that host meanwhile.
pub(super) async fn wait_for_managers(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    let (healthy, test) = join(health::gate(cx, id, hosts), test_early(&cx.run, id)).await;
    healthy?;
    test.accept(&cx.run);
    Ok(())
}

/// Waits for the MSR replica of a host whose engine was restarted, if it has one.
pub(super) async fn wait_for_replica(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    start_containers::start_replica(cx, id, hosts).await?;
    msr::gate_after_restart(cx, id, hosts).await
}

impl<C> NodeStep<C> {
    /// Like [`Self::around_all`], for a single upgrade.
    pub(super) fn upgrade(host: HostId, change: C, effect: Effect, why: &str) -> Vec<Step<Self>> {
        let change = Step::new(host, Self::Change(change), why, Disruption::Restart);
        let change = change.doing([effect]).of_kind(phase::StepKind::Upgrade);
        Self::around_all(host, vec![change], why)
    }

    /// Returns the steps that drain a node, apply `changes`, and return the node to service.
    pub(super) fn around_all(host: HostId, changes: Vec<Step<Self>>, why: &str) -> Vec<Step<Self>> {
        let drain = Step::new(host, Self::Drain, why, Disruption::Restart);
        let drain = drain.doing([Effect::Drains]).needing([Need::Kubernetes]);
        let mut steps = vec![drain.on_failure(RETURN)];
        steps.extend(changes.into_iter().map(|step| {
            let cleanup = step.cleanup.unwrap_or(REPORT);
            step.on_failure(cleanup)
        }));
        steps.push(Self::returning(host, why));
        steps
    }

    /// Adds the hooks of each host around its steps, which must be consecutive. A host that is not a
    /// running node gets none: a failing hook would prevent its repair.
    pub(super) fn with_hooks(steps: Vec<Step<Self>>, hosts: &Hosts) -> Vec<Step<Self>> {
        let mut all = Vec::new();
        let mut steps = steps.into_iter().peekable();
        while let Some(first) = steps.peek() {
            let (host, why) = (first.host, first.why.clone());
            let mut own = Vec::from_iter(iter::from_fn(|| steps.next_if(|step| step.host == host)));
            let is_due = hosts[host].facts.is_running_node();
            let [mut before, after] = [Side::Before, Side::After].map(|side| {
                let change = Self::Hooks(side.of(&hosts.run, host).filter(|_| is_due)?);
                Some(Step::new(host, change, &why, Disruption::None).doing([Effect::RunsHooks]))
            });
            // A node that an earlier run has left half changed must not be put back into service.
            let stays_drained = own[0].cleanup == Some(REPORT);
            if after.is_some() && !stays_drained {
                before = before.map(|step| step.on_failure(UNDO_HOOKS));
                let drains = own
                    .iter_mut()
                    .filter(|step| matches!(step.change, Self::Drain));
                drains.for_each(|step| step.cleanup = Some(UNDO_DRAIN));
            }
            // A node that only returns from an earlier run has had its `before` hooks.
            let changes = own.iter().any(|step| {
                matches!(step.change, Self::Change(_)) && step.kind != phase::StepKind::Recovery
            });
            all.extend(
                before
                    .filter(|_| changes)
                    .into_iter()
                    .chain(own)
                    .chain(after),
            );
        }
        all
    }

    /// Returns the step that returns a node to service.
    pub(super) fn returning(host: HostId, why: &str) -> Step<Self> {
        Step::new(host, Self::Return, why, Disruption::Live)
            .doing([Effect::ReturnsToService])
            .needing([Need::Kubernetes])
    }
}

impl<C: Serialize> Serialize for NodeStep<C> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let value = match self {
            Self::Drain => json!("drain"),
            Self::Change(change) => json!({ "change": change }),
            Self::Return => json!("return"),
            Self::Hooks(hooks) => json!({ "hooks": hooks }),
        };
        value.serialize(serializer)
    }
}

impl<C: fmt::Display> fmt::Display for NodeStep<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Drain => f.write_str("drain the node"),
            Self::Change(change) => change.fmt(f),
            Self::Return => f.write_str("return the node to service"),
            Self::Hooks(hooks) => hooks.fmt(f),
        }
    }
}
