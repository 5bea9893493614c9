//! Adds MSR replicas one at a time, each only after all existing replicas are healthy.

use std::fmt;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Effect, Failure, HostId, LossKind, Need, Phase, Plan, Scope, Step,
    StepKind,
};
use serde::Serialize;
use serde_json::{Value, json};

use crate::facts::{Attempt, Object};
use crate::installer::inventory;
use crate::installer::inventory::Product;
use crate::mke::readiness;
use crate::msr::{self, ReplicaIdSequence, new_replica};
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::tool::names::MSR_REGISTRY;

pub struct JoinMsrReplicas;

#[derive(Debug, Serialize)]
pub struct Join {
    pub version: String,
    /// The id of the new replica, or `None` if the installer chooses it.
    pub replica: Option<String>,
    /// The host's previous replica, which is no longer a member of MSR.
    pub former: Option<String>,
}

impl fmt::Display for Join {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.former {
            None => write!(f, "add a replica of MSR {}", self.version),
            Some(id) => write!(
                f,
                "replace the replica {id}, which MSR no longer knows, with a new one of MSR {}",
                self.version
            ),
        }
    }
}

#[async_trait]
impl Phase<ClusterDomain> for JoinMsrReplicas {
    type Change = Join;

    fn id(&self) -> &'static str {
        "join-msr-replicas"
    }

    fn title(&self) -> &'static str {
        "Join MSR replicas"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(msr::participants(run, cluster))
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Join> {
        let Some(msr) = hosts.run.msr() else {
            return Plan::skip("no host has the role `msr`");
        };
        if msr::existing(hosts).is_none() {
            return Plan::skip("there is no replica to join");
        }
        let mut numbers = ReplicaIdSequence::after(hosts);
        let new = msr::hosts_of_msr(hosts).filter_map(|(id, msr)| Some((id, msr?)));
        let new = new.filter(|(_, msr)| msr::replica(hosts, Some(msr)).is_none());
        let steps = new.map(|(id, found)| {
            let former = found.replica.as_ref().and_then(|replica| replica.get());
            let disruption = match former {
                Some(_) => Disruption::Destroy,
                None => Disruption::Live,
            };
            let change = Join {
                version: msr.version.to_string(),
                replica: numbers.next(),
                former: former.cloned(),
            };
            let step = Step::new(id, change, "the host has no replica", disruption).of_kind(StepKind::Add);
            let step = step.on_failure(msr::CLEANUP).doing([Effect::Joins]).needing([Need::MsrLogin]);
            match former {
                Some(former) => {
                    let host = hosts.run.name(id);
                    step.losing(
                        LossKind::Data,
                        format!("the volumes of the former MSR replica {former} on {host}, except its images"),
                    )
                }
                None => step,
            }
        });
        Plan::steps_or_skip(steps.collect(), "every MSR host has a replica")
    }

    fn values(&self, step: &Step<&Join>, hosts: &Hosts) -> Value {
        json!([step.change.former, msr::values(&hosts.run)])
    }

    fn predict(&self, step: &Step<&Join>, hosts: &mut Hosts) {
        let Join {
            replica, version, ..
        } = step.change;
        msr::predict_replica(&mut hosts[step.host].facts, replica.as_ref(), version);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Join>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        // This host is not an MSR member yet, so `known` always returns a different host.
        let (other, existing) = msr::known(hosts)?;
        readiness::wait_for_node(cx, step.host, hosts).await?;
        // The installer refuses to join while a replica is unhealthy. Never disable that check.
        msr::gate(cx, other, hosts).await?;
        // Remove the old replica on the first attempt only: the new one may have reused its id.
        let is_first_attempt = hosts[step.host].notes.msr_install == Attempt::NotStarted;
        if let Some(former) = step.change.former.as_deref().filter(|_| is_first_attempt) {
            remove_former(cx, step.host, former, hosts).await?;
        }
        let node = &hosts[step.host].facts.system.hostname;
        let msr = cx
            .run
            .msr()
            .ok_or_else(|| Failure::new("no host has the role `msr`"))?;
        let mut flags = msr::join_flags(msr);
        flags.push(msr::flag("--ucp-node", node));
        flags.push(msr::flag("--existing-replica-id", &existing));
        if let Some(id) = &step.change.replica {
            flags.push(msr::flag("--replica-id", id));
        }
        let operation = msr::operation(hosts, "join", &step.change.version, flags);
        new_replica::create(cx, step.host, hosts, operation).await
    }

    /// Removes the leftovers of a failed join, which would block the next attempt.
    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Join>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        let (other, _) = msr::known(hosts)?;
        new_replica::clean_up(cx, step.host, Some(other), hosts).await
    }
}

/// Removes the containers and volumes of a replica that is no longer a member of MSR. Keeps the
/// volume with its images: without shared storage, that is the only copy.
async fn remove_former(
    cx: &Context<ClusterDomain>,
    id: HostId,
    former: &str,
    hosts: &Hosts,
) -> Result<(), Failure> {
    if msr::members(hosts).contains_key(former) {
        let message = format!("the replica {former} is a member of MSR again, and is not replaced");
        return Err(Failure::new(message).hint("run the same command again"));
    }
    let is_of_former = |object: &Object| {
        let holds_images = object.kind == "volume" && object.name.starts_with(MSR_REGISTRY);
        new_replica::replica_of(object) == Some(former) && !holds_images
    };
    let removed = inventory::remove(cx, id, Product::Msr, is_of_former).await;
    removed.map(drop)
}
