//! The stages of `recover`: recover the swarm; if MKE stays unhealthy, back it up and restore it; then
//! join the other survivors again. They wait because MKE is the swarm's CA.

use std::collections::BTreeSet;
use std::error::Error;
use std::sync::Arc;

use async_trait::async_trait;
use config::{Suggest, Version};
use phase::failure::chain;
use phase::{Context, Failure, Manager, NextStage, Repair, Roster, Stage};

use crate::archive::stored_backup::{Part, Reason, StoredBackup};
use crate::backup::store::{Backups, VerifiedBackup};
use crate::catalogue::Catalogue;
use crate::commands::lists::{List, command};
use crate::commands::restore::restore;
use crate::discovery::gather_facts::Use;
use crate::mke::on_managers::{has_mke, is_unhealthy};
use crate::mke::restore_marker::{RECOVERING, RESTORING, is_forced};
use crate::mke::wait_for_nodes::WaitForNodes;
use crate::recovery::force_new_swarm::ForceNewSwarm;
use crate::recovery::inspect_raft::InspectRaft;
use crate::recovery::rejoin_managers::{LeaveOldSwarm, RejoinManagers};
use crate::recovery::validate_recovery::ValidateRecovery;
use crate::recovery::wait_for_mke::WaitForMke;
use crate::recovery::wait_for_workers::WaitForWorkers;
use crate::restore::back_up_current_mke::BackUpCurrentMke;
use crate::run::connect::Connecting;
use crate::run::{Hosts, Job, MkeDomain, RestoreJob, Run, RunInputs};
pub use crate::swarm::majority::loss as lost_majority;
use crate::swarm::majority::{Leaderless, former_managers};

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
    pub finder: Arc<dyn BackupFinder>,
}

pub fn recover(connecting: Connecting, backups: Backups, sources: Sources) -> Manager<MkeDomain> {
    let mut base = command(connecting.clone(), Use::Run);
    base.observe.push(Box::new(InspectRaft));
    let chosen = sources.chosen.as_ref().filter(|_| !sources.allows_foreign);
    let origin = chosen.and_then(|backup| backup.origin.clone());
    Manager {
        checks: vec![Box::new(ValidateRecovery(origin))],
        list: list(rejoin()),
        repair: Box::new(|hosts| {
            let is_recovering = Leaderless::of(hosts).is_some() || is_forced(&hosts.cluster);
            (is_recovering && has_mke(hosts) || needs_restore(hosts)).then(|| Repair {
                list: list(Vec::new()),
                first: None,
            })
        }),
        next: Some(Box::new(RecoverMke {
            connecting,
            backups: Some(backups),
            sources,
            rejoin: None,
        })),
        ..base
    }
}

fn list(rejoin: List) -> List {
    let mut list: List = vec![Box::new(ForceNewSwarm)];
    list.extend(rejoin);
    list.push(Box::new(WaitForWorkers));
    list.push(Box::new(WaitForMke));
    list
}

fn rejoin() -> List {
    vec![
        Box::new(LeaveOldSwarm::FormerManagers),
        Box::new(RejoinManagers),
        Box::new(WaitForNodes),
    ]
}

fn stage(run: Arc<Run>, manager: Manager<MkeDomain>) -> Stage<MkeDomain> {
    Stage {
        roster: Roster::new(run.names()),
        run,
        manager,
    }
}

#[derive(Clone)]
struct RecoverMke {
    connecting: Connecting,
    /// The store for a backup of the unhealthy MKE. `None` once that was tried.
    backups: Option<Backups>,
    sources: Sources,
    /// The last stage, whose hosts are not in the stages before it.
    rejoin: Option<Rejoin>,
}

#[async_trait]
impl NextStage<MkeDomain> for RecoverMke {
    async fn next(
        &self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
    ) -> Result<Option<Stage<MkeDomain>>, Failure> {
        let connecting = self.connecting.clone();
        let rejoin = self.rejoin.clone();
        let rejoin = rejoin.or_else(|| Rejoin::of(hosts, &connecting));
        if !needs_restore(hosts) {
            return Ok(rejoin.map(|rejoin| rejoin.stage()));
        }
        let job = RestoreJob {
            mke: true,
            allows_foreign: self.sources.allows_foreign,
            ..RestoreJob::default()
        };
        let stored: Arc<[StoredBackup]> = self.sources.finder.list().into();
        let inputs = RunInputs {
            job: Job::Restore(job),
            optional: BTreeSet::new(),
            stored_backups: Arc::clone(&stored),
            ..hosts.run.inputs.clone()
        };
        // Hosts that are not in the swarm, such as replacements, are left to `apply`.
        let former = former_managers(hosts);
        let members = hosts.ids().filter(|id| hosts[*id].facts.swarm.is_member());
        let members = Vec::from_iter(members.filter(|id| !former.contains(id)));
        let mut run = hosts.run.of_hosts(&members, inputs);
        if self.backups.is_some() && unfinished_restore(hosts).is_none() {
            let message =
                "the swarm is recovered, but MKE is still unhealthy: trying to back it up anyway";
            let hint = "the vendor warns that such a backup may lack data. To restore an earlier one, pass `--backup`";
            cx.warn(None, message, self.sources.chosen.is_none().then_some(hint));
            let back_up = BackUpCurrentMke::new(self.backups.clone(), Reason::Salvaged);
            let next = Self {
                backups: None,
                rejoin,
                ..self.clone()
            };
            let manager = Manager {
                list: vec![Box::new(back_up)],
                next: Some(Box::new(next)),
                ..command(connecting, Use::Run)
            };
            return Ok(Some(stage(Arc::new(run), manager)));
        }
        let backup = self.choose(cx, hosts, &stored).await?;
        let version = backup.version.as_deref().map(Version::parse);
        if let Some(Ok(version)) = version
            && version != run.config.mke.version
        {
            let configured = std::mem::replace(&mut run.config.mke.version, version.clone());
            let message = format!("restoring MKE {version}; `spec.mke.version` is {configured}");
            let hint = format!("unless you want to upgrade afterwards, set it to {version}");
            cx.warn(None, message, Some(&hint));
        }
        let manager = Manager {
            next: rejoin.map(|rejoin| Box::new(rejoin) as _),
            ..restore(connecting, backup, None, job)
        };
        Ok(Some(stage(Arc::new(run), manager)))
    }
}

impl RecoverMke {
    /// Returns the backup of `--backup`, that of an unfinished restore, or else the newest one of the
    /// running release that passes verification.
    async fn choose(
        &self,
        cx: &Context<MkeDomain>,
        hosts: &Hosts,
        stored: &[StoredBackup],
    ) -> Result<VerifiedBackup, Failure> {
        if let Some(chosen) = &self.sources.chosen {
            return Ok(chosen.clone());
        }
        let (catalogue, release) = (Catalogue::new(hosts, stored), running_release(hosts));
        let mut all = stored.iter();
        let unfinished = all.find(|one| Some(one.name()) == unfinished_restore(hosts));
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
    running.unwrap_or(hosts.run.config.mke.version.as_str())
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

/// The stage in which the former managers discard their state and join again.
#[derive(Clone)]
struct Rejoin {
    run: Arc<Run>,
    connecting: Connecting,
}

impl Rejoin {
    fn of(hosts: &Hosts, connecting: &Connecting) -> Option<Self> {
        (!former_managers(hosts).is_empty()).then(|| {
            let inputs = RunInputs {
                optional: BTreeSet::new(),
                ..hosts.run.inputs.clone()
            };
            Self {
                run: Arc::new(hosts.run.of_hosts(&Vec::from_iter(hosts.ids()), inputs)),
                connecting: connecting.clone(),
            }
        })
    }

    fn stage(&self) -> Stage<MkeDomain> {
        let manager = Manager {
            list: rejoin(),
            ..command(self.connecting.clone(), Use::Run)
        };
        stage(Arc::clone(&self.run), manager)
    }
}

#[async_trait]
impl NextStage<MkeDomain> for Rejoin {
    async fn next(
        &self,
        _: &Context<MkeDomain>,
        _: &Hosts,
    ) -> Result<Option<Stage<MkeDomain>>, Failure> {
        Ok(Some(self.stage()))
    }
}

/// Returns whether MKE must be restored after the swarm was recovered.
pub fn needs_restore(hosts: &Hosts) -> bool {
    let has_failed = hosts.cluster.is_marked(RECOVERING) && is_unhealthy(hosts);
    has_failed || unfinished_restore(hosts).is_some()
}

/// Returns the file name of the backup that an interrupted run has begun to restore.
fn unfinished_restore(hosts: &Hosts) -> Option<&str> {
    let (_, file) = hosts.cluster.marked(RESTORING).next()?;
    Some(file)
}
