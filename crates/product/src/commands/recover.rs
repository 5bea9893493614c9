//! The stages of `recover`: recover the swarm; if MKE stays unhealthy, back it up and restore it; then
//! join the other survivors again. They wait because MKE is the swarm's CA.

use std::collections::BTreeSet;
use std::error::Error;
use std::sync::Arc;

use async_trait::async_trait;
use config::{Stack, Suggest, Version};
use phase::failure::chain;
use phase::{Context, Failure, Manager, NextStage, Repair, Roster, Stage};

use crate::archive::stored_backup::{Part, Reason, StoredBackup};
use crate::backup::store::{Backups, VerifiedBackup};
use crate::catalogue::Catalogue;
use crate::commands::lists::{List, command};
use crate::commands::restore::restore;
use crate::discovery::gather_facts::Use;
use crate::mke::wait_for_nodes::WaitForNodes;
use crate::recovery::force_new_swarm::ForceNewSwarm;
use crate::recovery::inspect_raft::InspectRaft;
use crate::recovery::rejoin_managers::{LeaveOldSwarm, RejoinManagers};
use crate::recovery::validate_recovery::ValidateRecovery;
use crate::recovery::wait_for_mke::WaitForMke;
use crate::recovery::wait_for_services::WaitForServices;
use crate::recovery::wait_for_workers::WaitForWorkers;
use crate::restore::back_up_current_mke::BackUpCurrentMke;
use crate::run::connect::Connecting;
use crate::run::situation::Swarm;
use crate::run::{ClusterDomain, Hosts, Job, RestoreJob, Run, RunInputs};
use crate::swarm::majority::has_mke;
pub use crate::swarm::majority::loss as lost_majority;

/// Reads the backup directory during a run.
#[async_trait]
pub trait BackupFinder: Send + Sync {
    /// Returns the stored backups, newest first.
    fn list(&self) -> Vec<StoredBackup>;

    async fn verify(&self, file: &str) -> Result<VerifiedBackup, Box<dyn Error + Send + Sync>>;
}

/// Where `recover` gets the backup that it restores.
#[derive(Clone)]
pub struct Sources {
    /// `--backup`.
    pub chosen: Option<VerifiedBackup>,
    /// `--allow-foreign`.
    pub allows_foreign: bool,
    /// `--no-backup`.
    pub skips_backup: bool,
    pub finder: Arc<dyn BackupFinder>,
}

pub fn recover(
    stack: Stack,
    connecting: Connecting,
    backups: Backups,
    sources: Sources,
) -> Manager<ClusterDomain> {
    let mut base = command(connecting.clone(), Use::Recovery);
    base.observe.push(Box::new(InspectRaft));
    let chosen = sources.chosen.as_ref().filter(|_| !sources.allows_foreign);
    let origin = chosen.and_then(|backup| backup.origin.clone());
    Manager {
        checks: vec![Box::new(ValidateRecovery(origin))],
        list: stack.select(list(rejoin())),
        repair: Box::new(move |hosts| {
            let situation = &hosts.cluster.situation;
            let is_recovering = matches!(situation.swarm, Swarm::Leaderless | Swarm::Forced(_))
                || !situation.old_managers.listed.is_empty();
            (is_recovering && has_mke(hosts) || situation.needs_restore()).then(|| Repair {
                list: stack.select(list(Vec::new())),
                first: None,
            })
        }),
        next: Some(Box::new(Recovery {
            stack,
            connecting,
            backups,
            sources,
            done: RecoveryStage::Swarm,
            all_hosts: None,
        })),
        ..base
    }
}

fn list(rejoin: List) -> List {
    let mut list: List = vec![(Stack::Swarm, Box::new(ForceNewSwarm))];
    list.extend(rejoin);
    list.push((Stack::Swarm, Box::new(WaitForWorkers)));
    list.push((Stack::Swarm, Box::new(WaitForServices)));
    list.push((Stack::Mke, Box::new(WaitForMke)));
    list
}

fn rejoin() -> List {
    vec![
        (Stack::Swarm, Box::new(LeaveOldSwarm::FormerManagers)),
        (Stack::Swarm, Box::new(RejoinManagers)),
        (Stack::Mke, Box::new(WaitForNodes)),
    ]
}

/// The stages, in order. Each after the first runs only if the situation needs it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RecoveryStage {
    Swarm,
    /// Backs up the unhealthy MKE.
    Salvage,
    Restore,
    /// The former managers discard their state, and join again.
    Rejoin,
}

#[derive(Clone)]
struct Recovery {
    stack: Stack,
    connecting: Connecting,
    backups: Backups,
    sources: Sources,
    done: RecoveryStage,
    /// The run of the last stage, if there are former managers. The stages before it omit them.
    all_hosts: Option<Arc<Run>>,
}

#[async_trait]
impl NextStage<ClusterDomain> for Recovery {
    async fn next(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> Result<Option<Stage<ClusterDomain>>, Failure> {
        use RecoveryStage::{Rejoin, Restore, Salvage};
        let situation = &hosts.cluster.situation;
        let all_hosts = self
            .all_hosts
            .clone()
            .or_else(|| with_former_managers(hosts));
        let (done, (run, manager)) = match (self.done, situation.needs_restore(), &all_hosts) {
            (RecoveryStage::Swarm, true, _) if situation.mke.restoring().is_none() => {
                (Salvage, self.salvage(cx, hosts))
            }
            (RecoveryStage::Swarm | Salvage, true, _) => (Restore, self.restore(cx, hosts).await?),
            (Rejoin, ..) | (.., None) => return Ok(None),
            (.., Some(run)) => (Rejoin, (Arc::clone(run), self.manager(rejoin()))),
        };
        let next = Self {
            done,
            all_hosts,
            ..self.clone()
        };
        let manager = Manager {
            next: Some(Box::new(next)),
            ..manager
        };
        Ok(Some(Stage {
            roster: Roster::new(run.names()),
            run,
            manager,
        }))
    }
}

impl Recovery {
    fn manager(&self, list: List) -> Manager<ClusterDomain> {
        Manager {
            list: self.stack.select(list),
            ..command(self.connecting.clone(), Use::Run)
        }
    }

    fn salvage(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> (Arc<Run>, Manager<ClusterDomain>) {
        let message =
            "the swarm is recovered, but MKE is still unhealthy: trying to back it up anyway";
        let hint = "the vendor warns that such a backup may lack data. To restore an earlier one, pass `--backup`";
        cx.warn(None, message, self.sources.chosen.is_none().then_some(hint));
        // With `--no-backup`, a copy that can be made is still the newest state to restore.
        let is_blocked = self.sources.skips_backup && self.backups.is_blocked();
        let backups = (!is_blocked).then(|| self.backups.clone());
        let back_up = BackUpCurrentMke::new(backups, Reason::Salvaged);
        (
            Arc::new(self.on_members(hosts)),
            self.manager(vec![(Stack::Mke, Box::new(back_up))]),
        )
    }

    async fn restore(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
    ) -> Result<(Arc<Run>, Manager<ClusterDomain>), Failure> {
        let mut run = self.on_members(hosts);
        let backup = self.choose(cx, hosts, &run.inputs.stored_backups).await?;
        let version = backup.version.as_deref().map(Version::parse);
        if let Some(Ok(version)) = version
            && let Some(mke) = &mut run.config.mke
            && version != mke.version
        {
            let configured = std::mem::replace(&mut mke.version, version.clone());
            let message = format!("restoring MKE {version}; `spec.mke.version` is {configured}");
            let hint = format!("unless you want to upgrade afterwards, set it to {version}");
            cx.warn(None, message, Some(&hint));
        }
        Ok((
            Arc::new(run),
            restore(
                self.stack,
                self.connecting.clone(),
                backup,
                None,
                self.job(),
            ),
        ))
    }

    fn job(&self) -> RestoreJob {
        RestoreJob {
            mke: true,
            keeps_files: true,
            allows_foreign: self.sources.allows_foreign,
            skips_backup: self.sources.skips_backup,
            ..RestoreJob::default()
        }
    }

    /// Returns a run on the members of the swarm. Other hosts, such as replacements, are left to `apply`.
    fn on_members(&self, hosts: &Hosts) -> Run {
        let inputs = RunInputs {
            job: Job::Restore(self.job()),
            optional: BTreeSet::new(),
            stored_backups: self.sources.finder.list().into(),
            ..hosts.run.inputs.clone()
        };
        let former = &hosts.cluster.old_managers().returned;
        let members = hosts
            .ids()
            .filter(|id| hosts[*id].facts.swarm.is_member() && !former.contains(id));
        hosts.run.of_hosts(&Vec::from_iter(members), inputs)
    }

    /// Returns the backup of `--backup`, that of an unfinished restore, or else the newest one of the
    /// running release that passes verification.
    async fn choose(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        stored: &[StoredBackup],
    ) -> Result<VerifiedBackup, Failure> {
        if let Some(chosen) = &self.sources.chosen {
            return Ok(chosen.clone());
        }
        let (catalogue, release) = (Catalogue::new(hosts, stored), running_release(hosts));
        let mut all = stored.iter();
        let unfinished =
            all.find(|one| Some(one.name()) == hosts.cluster.situation.mke.restoring());
        let current = catalogue.current();
        let current = current.filter(|one| one.origin.version == release);
        for StoredBackup { file, .. } in Vec::from_iter(unfinished.into_iter().chain(current)) {
            let cause = match self.sources.finder.verify(file).await {
                Ok(backup) => match backup.unproved.get(&Part::Mke) {
                    Some(reason) => format!("it could not be verified: {reason}"),
                    None => return Ok(backup),
                },
                Err(error) => chain(&*error),
            };
            cx.warn(None, format!("skipping the backup `{file}`: {cause}"), None);
        }
        Err(no_backup(hosts, release))
    }
}

fn running_release(hosts: &Hosts) -> &str {
    let mut facts = hosts.facts().map(|(_, facts)| facts);
    let deployed = facts.find_map(|facts| facts.mke.deployed_version.as_deref());
    let running = hosts.cluster.mke_version().or(deployed);
    let configured = hosts
        .run
        .config
        .mke
        .as_ref()
        .map(|mke| mke.version.as_str());
    running.or(configured).unwrap_or_default()
}

fn no_backup(hosts: &Hosts, release: &str) -> Failure {
    let config = &hosts.run.config;
    let list = config.command_line(Suggest::ListBackups);
    Failure::new(format!(
        "there is no usable backup of MKE {release}, so MKE was not changed. Swarm services, \
         configs and secrets work; MKE's API, its users and Kubernetes do not"
    ))
    .hint(Catalogue::of(hosts).with_search(&format!(
        "to restore a backup of another release (`{list}`), or one from elsewhere, run the same command with \
         `--backup FILE`"
    )))
}

fn with_former_managers(hosts: &Hosts) -> Option<Arc<Run>> {
    hosts.cluster.old_managers().returned.first()?;
    let inputs = RunInputs {
        optional: BTreeSet::new(),
        ..hosts.run.inputs.clone()
    };
    Some(Arc::new(
        hosts.run.of_hosts(&Vec::from_iter(hosts.ids()), inputs),
    ))
}
