//! Rolling node upgrades: cordon, drain, upgrade, wait, and return to service.
//!
//! [`Rolling`] is the phase. An [`Upgrade`] supplies only the parts that differ between engine
//! upgrades, MKE upgrades, restarts and `roll`.

use std::fmt;

use async_trait::async_trait;
use config::Role;
use phase::{
    Cleanup, Context, Disruption, Effect, Failure, HostId, Need, Phase, Plan, Scope, Step,
};
use serde::{Serialize, Serializer};
use serde_json::{Value, json};

use crate::drain::kubernetes::Kubernetes;
use crate::drain::{DrainScope, Node, RETURN, RETURN_HINT, workloads};
use crate::engine::restart;
use crate::mke::readiness;
use crate::run::{Aspect, Cluster, Hosts, MkeDomain, Run};

/// A node whose upgrade has failed may be broken, so it is not returned to service.
const REPORT: Cleanup = Cleanup::Restore("report that the node stays drained");

/// Upgrades all hosts of a given role, respecting the limit on unavailable hosts.
pub struct Rolling<U>(pub U, pub Role);

#[derive(Debug)]
pub enum NodeStep<C> {
    Drain,
    Change(C),
    Return,
}

/// The software that a rolling upgrade replaces. The methods correspond to those of [`Phase`].
#[async_trait]
pub trait Upgrade: Send + Sync + 'static {
    type Change: fmt::Display + Serialize + Send + Sync + 'static;

    /// The workloads that must leave the node first.
    const SCOPE: DrainScope;

    /// Returns the id and the title of the phase for a role.
    fn names(role: Role) -> (&'static str, &'static str);

    fn plan(hosts: &Hosts) -> Plan<NodeStep<Self::Change>>;

    fn values(change: &Self::Change, hosts: &Hosts) -> Value;

    fn predict(host: HostId, change: &Self::Change, hosts: &mut Hosts);

    /// Starts the upgrade of a host.
    async fn upgrade(
        cx: &Context<MkeDomain>,
        host: HostId,
        change: &Self::Change,
        hosts: &Hosts,
    ) -> Result<(), Failure>;

    /// Waits until the host runs the new version, and is healthy.
    async fn wait(
        cx: &Context<MkeDomain>,
        host: HostId,
        change: &Self::Change,
        hosts: &mut Hosts,
    ) -> Result<(), Failure>;
}

#[async_trait]
impl<U: Upgrade> Phase<MkeDomain> for Rolling<U> {
    type Change = NodeStep<U::Change>;

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&Self::Change>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let host = step.host;
        match step.change {
            NodeStep::Drain => {
                let node = Node::of(host, hosts)?;
                let kubernetes = Kubernetes::connect(cx, node.leader, hosts).await?;
                node.cordon(cx, host, U::SCOPE).await?;
                node.drain(cx, host, U::SCOPE, kubernetes.as_ref()).await
            }
            NodeStep::Change(change) => {
                U::upgrade(cx, host, change, hosts).await?;
                U::wait(cx, host, change, hosts).await
            }
            NodeStep::Return => {
                let node = Node::of(host, hosts)?;
                node.return_to_service(cx, host, hosts).await?;
                // If only pods moved, the agent of MKE kept running, and `U::wait` has covered the node.
                if U::SCOPE != DrainScope::Pods {
                    readiness::wait_for_node(cx, host, hosts, None).await?;
                }
                workloads::wait_for_moved(cx, host, hosts).await
            }
        }
    }

    async fn clean_up(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&Self::Change>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        match step.change {
            NodeStep::Drain => {
                let node = Node::of(step.host, hosts)?;
                node.undo_drain(cx, step.host, hosts).await.map(|()| true)
            }
            NodeStep::Change(_) => {
                let name = &hosts[step.host].facts.system.hostname;
                let message = format!("the node `{name}` stays drained");
                cx.warn(Some(step.host), message, Some(RETURN_HINT));
                Ok(false)
            }
            NodeStep::Return => Ok(false),
        }
    }

    fn id(&self) -> &'static str {
        U::names(self.1).0
    }

    fn title(&self) -> &'static str {
        U::names(self.1).1
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        restart::scope(run, cluster, self.1)
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Self::Change> {
        U::plan(hosts)
    }

    fn values(&self, step: &Step<&Self::Change>, hosts: &Hosts) -> Value {
        match step.change {
            NodeStep::Change(change) => U::values(change, hosts),
            NodeStep::Drain | NodeStep::Return => json!(step.change),
        }
    }

    /// Draining does not change the host's facts, because only managers store node availability.
    fn predict(&self, step: &Step<&Self::Change>, hosts: &mut Hosts) {
        if let NodeStep::Change(change) = step.change {
            U::predict(step.host, change, hosts);
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }
}

impl<C> NodeStep<C> {
    /// Returns the steps that drain a node, apply `change`, and return the node to service.
    pub(super) fn around(host: HostId, change: C, effect: Effect, why: &str) -> Vec<Step<Self>> {
        let change = Step::new(host, Self::Change(change), why, Disruption::Restart);
        Self::around_all(host, vec![change.doing([effect])], why)
    }

    /// Like [`Self::around`], for several steps.
    pub(super) fn around_all(host: HostId, changes: Vec<Step<Self>>, why: &str) -> Vec<Step<Self>> {
        let drain = Step::new(host, Self::Drain, why, Disruption::Restart);
        let drain = drain.doing([Effect::Drains]).needing([Need::Kubernetes]);
        let mut steps = vec![drain.on_failure(RETURN)];
        steps.extend(changes.into_iter().map(|step| step.on_failure(REPORT)));
        steps.push(Self::returning(host, why));
        steps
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
            Self::Change(change) => match json!(change) {
                // The change of a restart was released as `null`.
                Value::Null => Value::Null,
                change => json!({ "change": change }),
            },
            Self::Return => json!("return"),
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
        }
    }
}
