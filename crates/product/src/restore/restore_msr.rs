//! Restores the metadata of MSR as a single replica, following
//! <https://docs.mirantis.com/msr/2.9/ops/disaster-recovery/restore-from-backup.html> and
//! <https://docs.mirantis.com/msr/2.9/cli-ref/restore.html>.
//!
//! The replica gets the id and the host of the one that was backed up. Without shared storage, its
//! images are in the volume `dtr-registry-<id>` there.

use std::fmt;

use async_trait::async_trait;
use phase::step::REQUESTED;
use phase::{Context, Disruption, Effect, Failure, HostId, Phase, Plan, Scope, Step};
use serde::Serialize;
use serde_json::Value;

use crate::archive::stored_backup::{MSR_HOSTNAME, MSR_REPLICA, MSR_VERSION, Part};
use crate::backup::store::VerifiedBackup;
use crate::catalogue::Catalogue;
use crate::discovery::gather;
use crate::facts::MsrStorage;
use crate::installer;
use crate::installer::operation::Operation;
use crate::mke::readiness;
use crate::msr;
use crate::restore::read;
use crate::run::marker::Marker;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::lineage_label;
use crate::swarm::markers::{clear, mark};

/// The flags of `install` that `restore` does not have, or that the backup determines.
const OTHER_FLAGS: [&str; 6] = [
    "--enzi-ca",
    "--enzi-host",
    "--enzi-insecure-tls",
    "--overlay-subnet",
    "--replica-id",
    "--ucp-node",
];

pub(crate) struct RestoreMsr(pub(crate) VerifiedBackup);

#[derive(Debug, Serialize)]
pub(crate) struct Restore {
    version: String,
    replica: String,
    backup: String,
    storage: String,
}

impl fmt::Display for Restore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            version,
            replica,
            backup,
            storage,
        } = self;
        write!(
            f,
            "restore MSR {version} from `{backup}` as the replica {replica}, with {storage}"
        )
    }
}

#[async_trait]
impl Phase<ClusterDomain> for RestoreMsr {
    type Change = Restore;

    fn id(&self) -> &'static str {
        "restore-msr"
    }

    fn title(&self) -> &'static str {
        "Restore MSR"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(msr::participants(run, cluster))
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Restore> {
        let details = self
            .0
            .detail(Part::Msr, MSR_VERSION)
            .zip(self.0.detail(Part::Msr, MSR_REPLICA));
        let Some((version, replica)) = details else {
            return Plan::skip("the backup does not include MSR");
        };
        let first = || msr::hosts_of_msr(hosts).next().map(|(id, _)| id);
        let host = original_host(hosts, &self.0).or_else(first);
        let Some((host, msr)) = host.zip(hosts.run.msr()) else {
            return Plan::skip("no host has the role `msr`");
        };
        let change = Restore {
            version: version.to_owned(),
            replica: replica.to_owned(),
            backup: self.0.file_name().to_owned(),
            storage: MsrStorage::configured(&msr.install_flags).to_string(),
        };
        Step::new(host, change, REQUESTED, Disruption::Live)
            .doing([Effect::RestoresMsr])
            .into()
    }

    fn values(&self, step: &Step<&Restore>, hosts: &Hosts) -> Value {
        serde_json::json!([step.change, msr::values(&hosts.run)])
    }

    fn predict(&self, step: &Step<&Restore>, hosts: &mut Hosts) {
        let Restore {
            replica, version, ..
        } = step.change;
        msr::predict_replica(&mut hosts[step.host].facts, Some(replica), version);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Restore>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let id = step.host;
        let leader = hosts.cluster.leader;
        let leader = leader.ok_or_else(|| Failure::new("there is no manager"))?;
        readiness::wait_for_node(cx, id, hosts).await?;
        let labels = [Marker::RestoringMsr.with(self.0.file_name())];
        mark(cx, leader, &hosts[id].facts, &labels).await?;
        let operation = msr::with_login(cx, hosts, operation(hosts, step)).await?;
        let (facts, input) = (&mut hosts[id].facts, read(&self.0, Part::Msr)?);
        let restored = installer::run_with_input(cx, id, &operation, facts, input).await;
        restored.map_err(|failure| match failure.hint {
            Some(_) => failure,
            None => failure.hint(
                "`spec.mke.adminPassword` must be the password at the time of the backup. Correct the \
                 cause, then run the same command again",
            ),
        })?;
        msr::gate(cx, id, hosts).await?;
        let facts = gather(&cx.run, leader).await?;
        if let Some(origin) = &self.0.origin {
            let lineage = Catalogue::of(hosts).after_msr_restore(origin);
            lineage_label::record(cx, leader, &facts, &lineage).await?;
        }
        clear(
            cx,
            leader,
            &facts,
            &[Marker::RestoringMsr, Marker::PendingMsr],
        )
        .await
    }
}

fn operation(hosts: &Hosts, step: &Step<&Restore>) -> Option<Operation> {
    let given = msr::install_flags(hosts.run.msr()?).without(&OTHER_FLAGS);
    let mut flags = given.shell_words();
    flags.push(msr::flag(
        "--ucp-node",
        &hosts[step.host].facts.system.hostname,
    ));
    flags.push(msr::flag("--replica-id", &step.change.replica));
    // One of the three is required. The default is the backup's cloud storage, or the local volume.
    if MsrStorage::configured(&given) == MsrStorage::Default {
        flags.push("--dtr-use-default-storage".to_owned());
    }
    let mut operation = msr::operation(hosts, "restore", &step.change.version, flags)?;
    operation.secrets.extend(msr::certificates(&hosts.run));
    Some(operation)
}

/// Returns the host of the replica that was backed up.
pub(super) fn original_host(hosts: &Hosts, backup: &VerifiedBackup) -> Option<HostId> {
    let name = backup.detail(Part::Msr, MSR_HOSTNAME)?;
    let mut all = msr::hosts_of_msr(hosts).map(|(id, _)| id);
    all.find(|id| hosts[*id].facts.system.hostname == name)
}
