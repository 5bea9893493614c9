//! Adds the metadata of MSR to the backup that `back-up-mke` has made in this run.
//!
//! The vendor's tool prints an archive that is not encrypted, and that contains no images:
//! <https://docs.mirantis.com/msr/2.9/ops/disaster-recovery/create-a-backup.html>,
//! <https://docs.mirantis.com/msr/2.9/cli-ref/backup.html>.

use std::fmt;

use async_trait::async_trait;
use config::Suggest;
use phase::{Context, Disruption, Effect, Failure, HostId, Phase, Plan, Scope, Step, StepKind};
use serde::Serialize;

use crate::archive::stored_backup::{
    Details, MSR_HOSTNAME, MSR_REPLICA, MSR_STORAGE, MSR_VERSION, Part, Reason,
};
use crate::backup::back_up_mke::{BackUpMke, unwaived};
use crate::backup::completeness;
use crate::backup::store::BackupWriter;
use crate::backup::stream::{IDLE_TIMEOUT, cannot_write};
use crate::facts::Health;
use crate::msr;
use crate::run::receive::{ChunkSink, Transfer, receive_to_end};
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

const BACK_UP: &str = include_str!("back_up.sh");
pub(super) const ID: &str = "back-up-msr";

const FAILED: &str = "cannot back up MSR";

/// Runs whenever the given phase does, and must follow it.
pub struct BackUpMsr(pub BackUpMke);

#[derive(Debug, Serialize)]
pub struct BackUp {
    /// The installed release. Only the same release can restore the backup.
    pub version: String,
    pub replica: String,
}

impl fmt::Display for BackUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "back up the metadata of MSR {} to this machine",
            self.version
        )
    }
}

#[async_trait]
impl Phase<ClusterDomain> for BackUpMsr {
    type Change = BackUp;

    fn id(&self) -> &'static str {
        ID
    }

    fn title(&self) -> &'static str {
        "Back up MSR"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(match self.0.wanted(run, cluster) {
            Some(_) => msr::participants(run, cluster),
            None => Vec::new(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<BackUp> {
        if self.0.due(hosts).is_none() {
            return Plan::skip("no backup is needed");
        }
        if hosts.run.repeats_msr_restore(&hosts.cluster) {
            return Plan::skip("an earlier run has begun to replace MSR");
        }
        let replicas = msr::hosts_of_msr(hosts).filter_map(|(id, found)| {
            let change = BackUp {
                version: found?.version.clone()?,
                replica: msr::replica(hosts, found)?.get()?.clone(),
            };
            Some((!Health::of_ping(found?.ping).is_healthy(), id, change))
        });
        let Some((_, id, change)) = replicas.min_by_key(|(is_unhealthy, ..)| *is_unhealthy) else {
            return Plan::skip("no host of this run has an MSR replica");
        };
        let step = Step::new(id, change, "MSR is part of the backup", Disruption::Live)
            .doing([Effect::BacksUp]);
        step.for_cluster().of_kind(StepKind::Backup).into()
    }

    /// Any replica will do, and the choice may change during the run.
    fn values(&self, step: &Step<&BackUp>, _: &Hosts) -> serde_json::Value {
        step.change.version.as_str().into()
    }

    /// A backup changes nothing on the hosts.
    fn predict(&self, _: &Step<&BackUp>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&BackUp>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let is_replaced = self.0.reason == Reason::Replaced;
        // An upgrade of MSR cannot be undone without this backup.
        let is_upgraded = self.0.reason == Reason::Upgrade && hosts.cluster.outdated_msr.is_some();
        // The step has chosen the healthiest replica.
        let serves = hosts[step.host].facts.msr_health().is_healthy();
        match self.take(cx, step.host, step.change, hosts).await {
            Err(failure) if is_replaced && (failure.stops_run || failure.unreachable) => {
                Err(failure)
            }
            Err(failure) if is_replaced && serves => Err(unwaived(failure, "MSR").stopping_run()),
            Err(failure) if is_upgraded => Err(not_upgraded(failure)),
            Err(failure) if !cx.stop.is_stopping() => {
                let said = failure
                    .command
                    .as_ref()
                    .and_then(|command| command.stderr_tail.last());
                let cause = said.or(failure.causes.last()).unwrap_or(&failure.message);
                let hint = failure.hint.as_deref().unwrap_or("run again");
                let missing = completeness::missing(Part::Msr, cause, hint);
                if self.0.reason == Reason::Requested {
                    completeness::note(&cx.run, Part::Msr, missing.on_host(cx.run.name(step.host)));
                } else {
                    // This run leaves MSR as it is, or replaces one that is broken.
                    cx.warn(Some(step.host), missing.message, failure.hint.as_deref());
                }
                Ok(())
            }
            result => result,
        }
    }
}

fn not_upgraded(failure: Failure) -> Failure {
    let advice = failure.hint.as_deref().unwrap_or("run again");
    let hint = format!(
        "the MSR backup has failed, so the upgrade has not started: {advice}. To upgrade without \
         a backup, run the same command with `--no-backup`"
    );
    failure.hint(hint).stopping_run()
}

impl BackUpMsr {
    async fn take(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        change: &BackUp,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let backups = self.0.backups.as_ref();
        let backups = backups.ok_or_else(|| Failure::new("backups are disabled"))?;
        // A restore cannot back up an MKE that is broken or already removed, but MSR needs a backup to
        // be a part of.
        let mke = hosts.cluster.leader.zip(hosts.cluster.mke_version());
        if let Some((leader, version)) = mke.filter(|_| backups.store.kept().is_empty()) {
            self.0.make(cx, hosts, leader, version).await?;
        }
        let BackUp { version, replica } = change;
        let flags = vec![msr::flag("--existing-replica-id", replica)];
        let operation = msr::operation(hosts, "backup", version, flags);
        let operation = msr::with_login(cx, hosts, operation).await?;
        let (image, facts) = (&operation.image, &hosts[id].facts);
        msr::provide_installer(cx, id, hosts, version).await?;
        let details = [
            (MSR_VERSION, version),
            (MSR_REPLICA, replica),
            (MSR_HOSTNAME, &facts.system.hostname),
        ];
        let mut details =
            Details::from(details.map(|(name, value)| (name.to_owned(), value.clone())));
        if let Some(storage) = msr::storage::read(cx.run.host(id)?, replica).await? {
            details.insert(MSR_STORAGE.to_owned(), storage.record());
        }
        let writer = backups.store.open_part(Part::Msr, details).await;
        let mut archive = Archive {
            writer: writer.map_err(cannot_write)?,
            is_empty: true,
        };
        let transfer = Transfer {
            name: "MSR backup",
            failed: FAILED,
            silence: IDLE_TIMEOUT,
        };
        let command = operation.attached_command(BACK_UP, facts.system.selinux_enforcing);
        let command = command.title("back up MSR");
        let leaves = "MSR's backup tool keeps running on this host until it is done";
        let ended = receive_to_end(cx, id, command, &transfer, &mut archive, leaves).await?;
        if !ended.status.success() || archive.is_empty {
            let describe = cx.run.config.command_line(Suggest::DescribeMsr);
            let failure = Failure::new("the vendor's tool produced an incomplete archive").hint(
                format!("check the replicas with `{describe}`, then make a new backup"),
            );
            return Err(failure.command(ended.as_failed(format!("docker run {image} backup"))));
        }
        let kept = archive.writer.keep().await.map_err(cannot_write)?;
        self.0.require_proof(cx, &kept.backup, Part::Msr)
    }
}

struct Archive {
    writer: Box<dyn BackupWriter>,
    is_empty: bool,
}

#[async_trait]
impl ChunkSink for Archive {
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure> {
        self.is_empty = false;
        self.writer.write(piece).await.map_err(cannot_write)
    }
}
