//! The stages of `recover`: recover the swarm, and if MKE stays unhealthy, back it up and restore it.

use std::collections::BTreeSet;
use std::sync::Arc;

use async_trait::async_trait;
use config::Suggest;
use phase::{Context, Failure, Known, Manager, NextStage, Roster, Stage};

use crate::backup::store::{Backups, VerifiedBackup};
use crate::commands::lists::command;
use crate::commands::restore::restore;
use crate::discovery::gather_facts::Use;
use crate::mke::restore_marker::{RECOVERING, RESTORING, is_marked, marked};
use crate::recovery::force_new_swarm::ForceNewSwarm;
use crate::recovery::inspect_raft::InspectRaft;
use crate::recovery::rejoin_managers::{LeaveOldSwarm, RejoinManagers};
use crate::recovery::validate_recovery::ValidateRecovery;
use crate::recovery::wait_for_mke::{WaitForMke, is_unhealthy};
use crate::recovery::wait_for_workers::WaitForWorkers;
use crate::restore::back_up_current_mke::BackUpCurrentMke;
use crate::run::connect::Connecting;
use crate::run::{Hosts, Job, MkeDomain, RunInputs};
pub use crate::swarm::majority::loss as lost_majority;

/// Finds the backup that `recover` restores.
#[async_trait]
pub trait BackupFinder: Send + Sync {
    /// Returns the newest backup of `swarm` and the configured release that passes verification.
    /// The file with the name `preferred` comes first.
    async fn find(
        &self,
        cx: &Context<MkeDomain>,
        swarm: &str,
        preferred: Option<&str>,
    ) -> Option<VerifiedBackup>;
}

pub fn recover(
    connecting: Connecting,
    backups: Backups,
    finder: Arc<dyn BackupFinder>,
) -> Manager<MkeDomain> {
    let mut base = command(connecting.clone(), Use::Run);
    base.observe.push(Box::new(InspectRaft));
    Manager {
        checks: vec![Box::new(ValidateRecovery)],
        list: vec![
            Box::new(ForceNewSwarm),
            Box::new(LeaveOldSwarm),
            Box::new(RejoinManagers),
            Box::new(WaitForWorkers),
            Box::new(WaitForMke),
        ],
        next: Some(Box::new(RecoverMke {
            connecting,
            backups: Some(backups),
            finder,
        })),
        ..base
    }
}

#[derive(Clone)]
struct RecoverMke {
    connecting: Connecting,
    /// The store for a backup of the unhealthy MKE. `None` once that was tried.
    backups: Option<Backups>,
    finder: Arc<dyn BackupFinder>,
}

#[async_trait]
impl NextStage<MkeDomain> for RecoverMke {
    async fn next(
        &self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
    ) -> Result<Option<Stage<MkeDomain>>, Failure> {
        if !needs_restore(hosts) {
            return Ok(None);
        }
        let inputs = RunInputs {
            job: Job::Restore {
                swarm: false,
                msr: false,
            },
            optional: BTreeSet::new(),
            ..hosts.run.inputs.clone()
        };
        let (connecting, unfinished) = (self.connecting.clone(), unfinished_restore(hosts));
        let manager = if self.backups.is_some() && unfinished.is_none() {
            let message =
                "the swarm is recovered, but MKE stays unhealthy: trying to back it up as it is";
            cx.warn(None, message, None);
            Manager {
                list: vec![Box::new(BackUpCurrentMke::new(self.backups.clone()))],
                next: Some(Box::new(Self {
                    backups: None,
                    ..self.clone()
                })),
                ..command(connecting, Use::Run)
            }
        } else {
            let swarm = hosts.cluster.swarm_id.as_ref().and_then(Known::get);
            let found = self
                .finder
                .find(cx, swarm.map_or("", String::as_str), unfinished)
                .await;
            restore(
                connecting,
                found.ok_or_else(|| no_backup(hosts))?,
                None,
                &inputs.job,
            )
        };
        // Hosts that are not in the swarm, such as replacements, are left to `apply`.
        let members = hosts.ids().filter(|id| hosts[*id].facts.swarm.is_member());
        let run = hosts.run.of_hosts(&Vec::from_iter(members), inputs);
        Ok(Some(Stage {
            roster: Roster::new(run.names()),
            run: Arc::new(run),
            manager,
        }))
    }
}

fn no_backup(hosts: &Hosts) -> Failure {
    let config = &hosts.run.config;
    let restore = config.command_line(Suggest::Restore {
        backup: "BACKUP",
        msr: false,
    });
    Failure::new(format!(
        "there is no usable backup of MKE {}, so MKE is left as it is. Swarm services, configs and \
         secrets work; MKE's API, its users and Kubernetes do not",
        config.mke.version
    ))
    .hint(format!("if you have a backup elsewhere, run `{restore}`"))
}

/// Returns whether MKE must be restored after the swarm was recovered.
pub fn needs_restore(hosts: &Hosts) -> bool {
    let has_failed = is_marked(&hosts.cluster, RECOVERING) && is_unhealthy(hosts);
    has_failed || unfinished_restore(hosts).is_some()
}

/// Returns the file name of the backup that an interrupted run has begun to restore.
fn unfinished_restore(hosts: &Hosts) -> Option<&str> {
    let (_, file) = marked(&hosts.cluster, RESTORING).next()?;
    Some(file)
}
