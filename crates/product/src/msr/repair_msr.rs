//! Rebuilds MSR from one remaining replica after most replicas are lost. Requires `--repair-msr`.

use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, LossKind, Need, Phase, Plan, Scope, Step};
use serde::Serialize;

use crate::msr;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};

pub struct RepairMsr;

#[derive(Debug, Serialize)]
pub struct Repair {
    /// The only replica that is kept.
    pub replica: String,
    /// The installed version of MSR.
    pub version: String,
}

impl fmt::Display for Repair {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "rebuild the registry from the replica {} alone, without the others",
            self.replica
        )
    }
}

#[async_trait]
impl Phase<ClusterDomain> for RepairMsr {
    type Change = Repair;

    fn id(&self) -> &'static str {
        "repair-msr"
    }

    fn title(&self) -> &'static str {
        "Repair MSR"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(match run.apply_options().repairs_msr {
            true => msr::participants(run, cluster),
            false => Vec::new(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Repair> {
        let left = msr::troubled(hosts).next();
        let Some((id, _)) = left.filter(|_| msr::has_lost_most(hosts)) else {
            return Plan::skip("MSR has not lost most of its replicas");
        };
        let facts = &hosts[id].facts;
        let Some((msr, replica)) = facts.msr.as_ref().zip(facts.replica_id()) else {
            return Plan::skip("no replica reports its id");
        };
        let change = Repair {
            replica: replica.clone(),
            version: msr.version.clone().unwrap_or_default(),
        };
        let why = "most replicas are lost, and `--repair-msr` was given";
        let loss = format!("all MSR replicas except {replica}, and the data that only they have");
        let step = Step::new(id, change, why, Disruption::Destroy)
            .needing([Need::MsrLogin])
            .for_cluster();
        step.losing(LossKind::Registry, loss).into()
    }

    fn predict(&self, step: &Step<&Repair>, hosts: &mut Hosts) {
        let facts = &mut hosts[step.host].facts;
        facts.msr_problem = None;
        facts.probed.msr_members = [(step.change.replica.clone(), true)].into();
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Repair>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let Repair { replica, version } = step.change;
        let flags = vec![
            msr::flag("--existing-replica-id", replica),
            "--yes".to_owned(),
        ];
        let operation = msr::operation(hosts, "emergency-repair", version, flags);
        msr::provide_installer(cx, step.host, hosts, version).await?;
        msr::operate(cx, step.host, hosts, operation).await?;
        let port = msr::port(&cx.run, hosts[step.host].facts.msr.as_ref());
        let members = msr::wait(cx, step.host, &[(step.host, port)]).await?;
        msr::record_members(hosts, &members);
        Ok(())
    }
}
