//! Backs up MKE, before an upgrade or on request.

use std::fmt;

use async_trait::async_trait;
use config::Suggest;
use phase::{
    Check, Context, Disruption, Effect, Failure, Finding, HostId, Known, Phase, Plan, Scope, Step,
    StepKind,
};
use serde::Serialize;

use crate::backup::image;
use crate::backup::store::{Backups, ExistingBackup};
use crate::backup::stream::take;
use crate::mke::restore_marker::{RESTORED_FROM, is_marked};
use crate::run::{Cluster, Hosts, MkeDomain, Run};
use crate::swarm::majority::stale_copy;

#[derive(Clone)]
pub struct BackUpMke {
    pub reason: BackupReason,
    /// `None` with `--no-backup`.
    pub backups: Option<Backups>,
}

/// The reason for a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BackupReason {
    /// The user ran `launchpad backup`.
    Request,
    /// MKE or MSR will be upgraded. An existing fresh backup is sufficient.
    Upgrade,
}

#[derive(Debug, Serialize)]
pub struct BackUp {
    /// The installed release. Only the same release can restore the backup.
    pub version: String,
    /// The installer image that is pulled if no manager and no archive has one of this release.
    pub image: String,
}

impl fmt::Display for BackUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "back up MKE {} to this machine", self.version)
    }
}

/// Returns the swarm id, which distinguishes clusters with the same name.
fn id_of(cluster: &Cluster) -> &str {
    let id = cluster.swarm_id.as_ref().and_then(Known::get);
    id.map_or("unknown", String::as_str)
}

/// Returns the installed release of MKE if MKE or MSR will be upgraded. The users and teams of MSR
/// are in MKE, so the metadata of MSR is useless without a backup of MKE.
fn before_upgrade<'a>(run: &Run, cluster: &'a Cluster) -> Option<&'a str> {
    let is_due = cluster.outdated_mke(run).is_some() || cluster.outdated_msr.is_some();
    cluster.mke_version().filter(|_| is_due)
}

/// Returns the manager that makes the backup: the leader, unless only another one is healthy.
fn manager(hosts: &Hosts) -> Option<HostId> {
    let leader = hosts.cluster.leader?;
    let healthy = image::healthy_managers(hosts);
    let other = healthy.first().filter(|_| !healthy.contains(&leader));
    Some(*other.unwrap_or(&leader))
}

/// Returns the fresh backup files whose names match this cluster and the release being upgraded.
fn candidates<'a>(
    backups: &'a Backups,
    run: &'a Run,
    cluster: &'a Cluster,
) -> impl Iterator<Item = &'a ExistingBackup> {
    let version = before_upgrade(run, cluster);
    backups.fresh.iter().filter(move |found| {
        found.cluster == id_of(cluster) && Some(found.version.as_str()) == version
    })
}

/// Returns the existing backup that an upgrade relies on.
fn usable<'a>(
    backups: &'a Backups,
    run: &'a Run,
    cluster: &'a Cluster,
) -> Option<&'a ExistingBackup> {
    // After a restore, the newest backup may be that of the MKE which the restore has replaced.
    if is_marked(cluster, RESTORED_FROM) {
        return None;
    }
    // A backup from before an upgrade of MSR does not match the registry that runs now.
    let has_current_msr = |found: &ExistingBackup| match &found.msr_version {
        Some(saved) => cluster.steady_msr.as_ref().is_none_or(|now| now == saved),
        None => cluster.outdated_msr.is_none(),
    };
    candidates(backups, run, cluster)
        .find(|found| found.problem.is_none() && has_current_msr(found))
}

/// Reports the existing backup that an upgrade relies on or, if there is none, the ignored files.
fn existing(backups: &Backups, run: &Run, cluster: &Cluster) -> Vec<Finding> {
    if let Some(ExistingBackup { file, .. }) = usable(backups, run, cluster) {
        let message = format!("the upgrade relies on the backup `{file}`, and makes no new one");
        let backup = run.config.command_line(Suggest::Backup);
        let hint = format!("make sure that you have its passphrase, or run `{backup}` first");
        return vec![Finding::warning(None, message, hint)];
    }
    let ignored =
        candidates(backups, run, cluster).filter_map(|ExistingBackup { file, problem, .. }| {
            let message = format!("the backup `{file}` is ignored: {}", problem.as_ref()?);
            let hint = "do not restore from it; `apply` makes a new backup before the upgrade";
            Some(Finding::warning(None, message, hint))
        });
    ignored.collect()
}

impl BackUpMke {
    /// Returns the release to back up and the destination, if a backup is needed.
    pub(crate) fn due<'a>(
        &'a self,
        run: &'a Run,
        cluster: &'a Cluster,
    ) -> Option<(&'a str, &'a Backups)> {
        let backups = self.backups.as_ref()?;
        let version = match self.reason {
            BackupReason::Request => cluster.mke_version()?,
            BackupReason::Upgrade if usable(backups, run, cluster).is_some() => return None,
            BackupReason::Upgrade => before_upgrade(run, cluster)?,
        };
        Some((version, backups))
    }

    /// Reports that a backup is needed, but cannot be stored.
    pub(crate) fn obstacle(&self, hosts: &Hosts) -> Option<Finding> {
        let (_, backups) = self.due(&hosts.run, &hosts.cluster)?;
        let or_skip = match self.reason {
            BackupReason::Request => "",
            BackupReason::Upgrade => ", or pass `--no-backup`",
        };
        let hint = format!("name another directory with `--backup-dir`{or_skip}");
        Some(Finding::error(None, backups.obstacle.as_ref()?, hint))
    }

    /// Backs up a release of MKE, on the manager `chosen` if it has or can get the installer.
    pub(crate) async fn make(
        &self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
        chosen: HostId,
        version: &str,
    ) -> Result<(), Failure> {
        let backups = self.backups.as_ref();
        let backups = backups.ok_or_else(|| Failure::new("backups are switched off"))?;
        let (manager, image) = image::provide(cx, hosts, chosen, version).await?;
        let selinux = hosts[manager].facts.system.selinux_enforcing;
        let store = &*backups.store;
        let cluster = id_of(&hosts.cluster).to_owned();
        let kept = take(cx, manager, &image, (&cluster, version), selinux, store).await?;
        cx.progress(chosen, format!("the backup is in `{}`", kept.file));
        Ok(())
    }
}

#[async_trait]
impl Phase<MkeDomain> for BackUpMke {
    type Change = BackUp;

    fn id(&self) -> &'static str {
        "back-up-mke"
    }

    fn title(&self) -> &'static str {
        "Back up MKE"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(match self.due(run, cluster) {
            Some(_) => run.managers(),
            None => Vec::new(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<BackUp> {
        let (run, cluster) = (&hosts.run, &hosts.cluster);
        let due = self.due(run, cluster);
        let (Some((version, _)), Some(manager)) = (due, manager(hosts)) else {
            return Plan::skip("no backup is needed");
        };
        let change = BackUp {
            version: version.to_owned(),
            image: format!("{}/ucp:{version}", run.config.mke.image_repo),
        };
        let why = match self.reason {
            BackupReason::Request => "you asked for it",
            BackupReason::Upgrade if cluster.outdated_mke(run).is_none() => {
                "MSR will be upgraded, and there is no fresh backup"
            }
            BackupReason::Upgrade => "MKE will be upgraded, and there is no fresh backup",
        };
        let step = Step::new(manager, change, why, Disruption::Live).doing([Effect::BacksUp]);
        step.for_cluster().of_kind(StepKind::Backup).into()
    }

    /// A backup changes nothing on the hosts.
    fn predict(&self, _: &Step<&BackUp>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&BackUp>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        self.make(cx, hosts, step.host, &step.change.version).await
    }
}

/// Checks that a backup can be created and stored, and that it is not one of a stale copy of the swarm.
impl Check<MkeDomain> for BackUpMke {
    fn id(&self) -> &'static str {
        "validate-backup"
    }

    fn title(&self) -> &'static str {
        "Validate backup"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        if let Some(obstacle) = self.obstacle(hosts) {
            return vec![obstacle];
        }
        let due = self.due(&hosts.run, &hosts.cluster);
        match due {
            None if self.reason == BackupReason::Request => vec![Finding::error(
                None,
                "there is nothing to back up: MKE is not installed, or the swarm has no leader",
                format!("see `{}`", hosts.run.config.command_line(Suggest::Status)),
            )],
            Some(_) if self.reason == BackupReason::Request => Vec::from_iter(stale_copy(hosts)),
            Some(_) | None => match &self.backups {
                Some(backups) => {
                    let mut found = existing(backups, &hosts.run, &hosts.cluster);
                    found.extend(due.and_then(|(version, _)| image::finding(hosts, version)));
                    found
                }
                None => Vec::new(),
            },
        }
    }
}
