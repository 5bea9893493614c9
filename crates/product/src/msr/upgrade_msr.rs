//! Upgrades MSR with its installer, which upgrades one replica at a time.

use std::fmt;

use async_trait::async_trait;
use config::Version;
use phase::{Context, Disruption, Effect, Failure, HostId, Need, Phase, Plan, Scope, Step};
use serde::Serialize;
use serde_json::Value;

use crate::msr;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::tool::MSR;

pub struct UpgradeMsr;

#[derive(Debug, Serialize)]
pub struct Upgrade {
    /// The oldest installed version.
    pub from: String,
    pub to: String,
}

impl fmt::Display for Upgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "upgrade MSR {} → {}", self.from, self.to)
    }
}

#[async_trait]
impl Phase<ClusterDomain> for UpgradeMsr {
    type Change = Upgrade;

    fn id(&self) -> &'static str {
        "upgrade-msr"
    }

    fn title(&self) -> &'static str {
        "Upgrade MSR"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(msr::participants(run, cluster))
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Upgrade> {
        let Some(msr) = hosts.run.msr() else {
            return Plan::skip("no host has the role `msr`");
        };
        let Some((leader, _)) = msr::existing(hosts) else {
            return Plan::skip("MSR is not installed");
        };
        let old = msr::hosts_of_msr(hosts).filter(|(_, msr)| hosts.run.is_msr_outdated(*msr));
        let old = old.filter_map(|(_, msr)| msr?.version.as_deref());
        let Some(from) = old.min_by_key(|version| Version::parse(version).ok()) else {
            return Plan::skip(format!("MSR {} is already installed", msr.version));
        };
        let change = Upgrade {
            from: from.to_owned(),
            to: msr.version.to_string(),
        };
        let why = format!("MSR {from} is installed");
        let step = Step::new(leader, change, why, Disruption::Restart)
            .of_kind(phase::StepKind::Upgrade)
            .doing([Effect::RestartsMsr])
            .needing([Need::MsrLogin]);
        let step = step.for_cluster().joining(MSR.container);
        step.also_on(hosts.run.msr_hosts()).into()
    }

    fn values(&self, _: &Step<&Upgrade>, hosts: &Hosts) -> Value {
        msr::values(&hosts.run)
    }

    fn predict(&self, step: &Step<&Upgrade>, hosts: &mut Hosts) {
        hosts[step.host].facts.installers.remove(MSR.container);
        let with_replica = msr::hosts_of_msr(hosts)
            .filter(|(_, msr)| msr.is_some_and(|msr| msr.replica.is_some()));
        let with_replica: Vec<HostId> = with_replica.map(|(id, _)| id).collect();
        for id in with_replica {
            if let Some(msr) = &mut hosts[id].facts.msr {
                msr.version = Some(step.change.to.clone());
            }
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Upgrade>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (_, existing) = msr::known(hosts)?;
        let msr = cx
            .run
            .msr()
            .ok_or_else(|| Failure::new("no host has the role `msr`"))?;
        let mut flags = msr.upgrade_flags.shell_words();
        flags.push(msr::flag("--existing-replica-id", &existing));
        let operation = msr::operation(hosts, "upgrade", &step.change.to, flags);
        let ended = msr::operate(cx, step.host, hosts, operation).await;
        ended.map_err(|failure| match failure.hint {
            Some(_) => failure,
            None => failure.hint(
                "correct the cause, then run the same command again: the vendor's tool continues where it \
                 stopped",
            ),
        })?;
        msr::gate(cx, step.host, hosts).await
    }
}
