//! Backs up MKE, before an upgrade or on request.

use std::fmt;

use async_trait::async_trait;
use config::Suggest;
use phase::step::REQUESTED;
use phase::{
    Check, Context, Disruption, Effect, Failure, Finding, HostId, Phase, Plan, Scope, Step,
    StepKind,
};
use serde::Serialize;

use crate::archive::stored_backup::{MSR_VERSION, Part, Reason, StoredBackup};
use crate::backup::origin::origin;
use crate::backup::store::Backups;
use crate::backup::stream::take;
use crate::backup::{completeness, image};
use crate::catalogue::Catalogue;
use crate::catalogue::lineage::RESTORED_FROM;
use crate::check_id::CheckId;
use crate::host::checks::privilege;
use crate::mke::mke4;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::cluster_name;
use crate::swarm::majority::stale_copy;

const RELIANCE: &str = "the upgrade relies on the";

#[derive(Clone)]
pub struct BackUpMke {
    /// For an upgrade, an existing fresh backup is sufficient.
    pub reason: Reason,
    /// `None` with `--no-backup`.
    pub backups: Option<Backups>,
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

/// Returns the installed release of MKE if MKE or MSR will be upgraded. The users and teams of MSR
/// are in MKE, so the metadata of MSR is useless without a backup of MKE.
fn before_upgrade<'a>(run: &Run, cluster: &'a Cluster) -> Option<&'a str> {
    let is_due = cluster.outdated_mke(run).is_some() || cluster.outdated_msr.is_some();
    cluster.mke_version().filter(|_| is_due)
}

/// Returns the manager that makes the backup: the leader, unless only another one is fit for it.
fn manager(hosts: &Hosts) -> Option<HostId> {
    let leader = hosts.cluster.leader?;
    let healthy = image::healthy_managers(hosts);
    let other = healthy.first().filter(|_| !healthy.contains(&leader));
    Some(*other.unwrap_or(&leader))
}

/// Returns the fresh backups of the release being upgraded, each with what speaks against it.
fn candidates<'a>(fresh_since: i64, hosts: &'a Hosts) -> Vec<(&'a StoredBackup, Option<&'a str>)> {
    let (catalogue, version) = (
        Catalogue::of(hosts),
        before_upgrade(&hosts.run, &hosts.cluster),
    );
    let fresh = catalogue.current().filter(|found| {
        found.origin.created >= fresh_since && Some(&*found.origin.version) == version
    });
    let problem = |found: &'a StoredBackup| match catalogue.is_from_future(found) {
        true => Some("the time in its name is in the future"),
        false if found.unproved().is_some() && !hosts.run.skips(CheckId::BackupUnproved) => {
            Some("it is unproved")
        }
        false => found.damage.as_deref(),
    };
    fresh.map(|found| (found, problem(found))).collect()
}

/// Returns the existing backup that an upgrade relies on.
fn usable(fresh_since: i64, hosts: &Hosts) -> Option<&StoredBackup> {
    let cluster = &hosts.cluster;
    // The manifests of earlier versions do not show which state a restore has replaced.
    if cluster.is_marked(RESTORED_FROM) {
        return None;
    }
    // A backup from before an upgrade of MSR does not match the registry that runs now.
    let has_current_msr = |found: &StoredBackup| match found.detail(Part::Msr, MSR_VERSION) {
        Some(saved) => {
            cluster.steady_msr.as_ref().is_none_or(|now| now == saved)
                && Catalogue::of(hosts).has_current_msr(found)
        }
        None => cluster.outdated_msr.is_none(),
    };
    let mut all = candidates(fresh_since, hosts).into_iter();
    let found = all.find(|(found, problem)| problem.is_none() && has_current_msr(found));
    found.map(|(found, _)| found)
}

/// Returns whether an upgrade needs no warning to rely on a backup.
fn is_reliable(run: &Run, backup: &StoredBackup) -> bool {
    run.inputs.unlocked_backups.contains(&backup.file)
}

fn reliance(backup: &StoredBackup, file: &str) -> String {
    let unproved = backup.unproved().map_or("", |_| "unproved ");
    format!("{RELIANCE} {unproved}backup `{file}` instead of creating a new one")
}

/// Returns whether a plan names an existing backup that its upgrade relies on.
pub fn reuses_backup(plan: &phase::PlanReport) -> bool {
    let warnings = plan.warnings.iter().map(|warning| warning.message.as_str());
    warnings
        .chain(plan.notices())
        .any(|text| text.contains(RELIANCE))
}

/// Returns the notice for a plan that relies on an existing backup without a warning.
pub(crate) fn reuse_notice(hosts: &Hosts) -> Option<String> {
    // Only fresh backups are unlocked.
    let found = usable(i64::MIN, hosts).filter(|found| is_reliable(&hosts.run, found))?;
    Some(format!("Backup: {}.", reliance(found, found.name())))
}

/// Warns of a doubtful backup that an upgrade relies on or, if there is none, of the ignored files.
fn existing(backups: &Backups, hosts: &Hosts) -> Vec<Finding> {
    if let Some(found) = usable(backups.fresh_since, hosts) {
        if is_reliable(&hosts.run, found) {
            return Vec::new();
        }
        // Another `backup` would be no fix: it gets the same warning if its passphrase is typed.
        let hint = "this run lacks its passphrase: set `MKE_BACKUP_PASSPHRASE`, or pass \
                    `--passphrase-file`. To have `apply` make a new backup instead, move this one \
                    to another directory";
        return vec![CheckId::BackupReused.warning(None, reliance(found, &found.file), hint)];
    }
    let all = candidates(backups.fresh_since, hosts).into_iter();
    let ignored = all.filter_map(|(StoredBackup { file, .. }, problem)| {
        let message = format!("the backup `{file}` is ignored: {}", problem?);
        let hint = "do not restore from it; `apply` makes a new backup before the upgrade";
        Some(CheckId::BackupReused.warning(None, message, hint))
    });
    ignored.collect()
}

/// Explains that a restore stops because the backup of a working `product` has failed.
pub(crate) fn unwaived(failure: Failure, product: &str) -> Failure {
    let advice = failure.hint.as_deref().unwrap_or("run again");
    let hint = format!(
        "{product} has data that is not saved, so it was not changed: {advice}. To replace it without a \
         backup, run the same command with `--no-backup`"
    );
    failure.hint(hint)
}

impl BackUpMke {
    /// Returns the release to back up, unless an existing backup turns out to be sufficient.
    pub(crate) fn wanted<'a>(&self, run: &Run, cluster: &'a Cluster) -> Option<&'a str> {
        self.backups.as_ref()?;
        match self.reason {
            Reason::Upgrade => before_upgrade(run, cluster),
            Reason::Requested | Reason::Replaced | Reason::Salvaged => cluster.mke_version(),
        }
    }

    /// Returns the release to back up and the destination, if a backup is needed.
    pub(crate) fn due<'a>(&'a self, hosts: &'a Hosts) -> Option<(&'a str, &'a Backups)> {
        let (version, backups) = (
            self.wanted(&hosts.run, &hosts.cluster)?,
            self.backups.as_ref()?,
        );
        let is_covered =
            self.reason == Reason::Upgrade && usable(backups.fresh_since, hosts).is_some();
        (!is_covered).then_some((version, backups))
    }

    /// Reports that a backup is needed, but cannot be made, or may not fit.
    pub(crate) fn obstacle(&self, hosts: &Hosts) -> Option<Finding> {
        let (_, backups) = self.due(hosts)?;
        let or_skip = match self.reason {
            Reason::Upgrade => ", or pass `--no-backup`",
            Reason::Requested | Reason::Replaced | Reason::Salvaged => "",
        };
        backups.finding(&hosts.run, or_skip)
    }

    /// Backs up a release of MKE, on the manager `chosen` if it has or can get the installer.
    pub(crate) async fn make(
        &self,
        cx: &Context<ClusterDomain>,
        hosts: &Hosts,
        chosen: HostId,
        version: &str,
    ) -> Result<(), Failure> {
        let backups = self.backups.as_ref();
        let backups = backups.ok_or_else(|| Failure::new("backups are disabled"))?;
        if self.reason == Reason::Requested {
            completeness::expect(hosts, backups);
        }
        let (manager, image) = image::provide(cx, hosts, chosen, version).await?;
        let selinux = hosts[manager].facts.system.selinux_enforcing;
        let origin = origin(hosts, version, self.reason);
        let kept = take(cx, manager, &image, origin, selinux, &*backups.store).await?;
        cx.progress(chosen, format!("the backup is in `{}`", kept.backup.file));
        self.require_proof(cx, &kept.backup, Part::Mke)
    }

    /// Fails if a part is unproved, and the run is about to change what it holds. `backup` fails
    /// only after its other parts.
    pub(crate) fn require_proof(
        &self,
        cx: &Context<ClusterDomain>,
        backup: &StoredBackup,
        part: Part,
    ) -> Result<(), Failure> {
        match completeness::unproved(backup, part) {
            Some(failure) if self.reason != Reason::Requested => cx.enforce(None, failure),
            Some(_) | None => Ok(()),
        }
    }
}

#[async_trait]
impl Phase<ClusterDomain> for BackUpMke {
    type Change = BackUp;

    fn id(&self) -> &'static str {
        "back-up-mke"
    }

    fn title(&self) -> &'static str {
        "Back up MKE"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(match self.wanted(run, cluster) {
            Some(_) => run.managers(),
            None => Vec::new(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<BackUp> {
        let (run, cluster) = (&hosts.run, &hosts.cluster);
        let due = self.due(hosts);
        let (Some((version, _)), Some(manager)) = (due, manager(hosts)) else {
            return Plan::skip("no backup is needed");
        };
        let change = BackUp {
            version: version.to_owned(),
            image: format!("{}/ucp:{version}", run.config.expect_mke().image_repo),
        };
        let why = match self.reason {
            Reason::Requested | Reason::Replaced | Reason::Salvaged => REQUESTED,
            Reason::Upgrade if cluster.is_marked(RESTORED_FROM) => {
                "a restored cluster gets a new backup before each upgrade"
            }
            Reason::Upgrade if cluster.outdated_mke(run).is_none() => {
                "MSR will be upgraded, and there is no recent backup"
            }
            Reason::Upgrade => "MKE will be upgraded, and there is no recent backup",
        };
        let step = Step::new(manager, change, why, Disruption::Live).doing([Effect::BacksUp]);
        step.for_cluster().of_kind(StepKind::Backup).into()
    }

    /// A backup changes nothing on the hosts.
    fn predict(&self, _: &Step<&BackUp>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&BackUp>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let made = self.make(cx, hosts, step.host, &step.change.version).await;
        made.map_err(|failure| {
            if self.reason != Reason::Upgrade || failure.unreachable || cx.stop.is_stopping() {
                return failure;
            }
            let advice = failure
                .hint
                .as_deref()
                .unwrap_or("correct the cause, then run again");
            let hint =
                format!("{advice}. If you have made a backup in another way, pass `--no-backup`");
            failure.hint(hint)
        })
    }
}

/// Reports why no MKE was found. Without root, the engine of a manager was not queried.
fn nothing_to_back_up(hosts: &Hosts) -> Vec<Finding> {
    let managers = hosts.facts().filter(|(id, _)| hosts.run.is_manager(*id));
    let mut found = Vec::from_iter(managers.flat_map(|(id, facts)| privilege(id, facts)));
    if found.is_empty() {
        let (reason, hint) = match mke4::finding(hosts) {
            Some(finding) => (finding.message, mke4::HINT.to_owned()),
            None => (
                "MKE is not installed, or the swarm has no leader".to_owned(),
                format!("see `{}`", hosts.run.config.command_line(Suggest::Status)),
            ),
        };
        found.push(CheckId::MkeState.error(
            None,
            format!("there is nothing to back up: {reason}"),
            hint,
        ));
    }
    found
}

/// Checks that a backup can be created and stored, and that it is not one of a stale copy of the swarm.
impl Check<ClusterDomain> for BackUpMke {
    fn id(&self) -> &'static str {
        "validate-backup"
    }

    fn title(&self) -> &'static str {
        "Validate backup"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let due = self.due(hosts);
        let mut found = match due {
            None if self.reason == Reason::Requested => nothing_to_back_up(hosts),
            Some(_) if self.reason == Reason::Requested => {
                let found = [
                    stale_copy(hosts),
                    cluster_name::finding(hosts),
                    completeness::autolock(hosts),
                ];
                found.into_iter().flatten().collect()
            }
            Some(_) | None => match &self.backups {
                Some(backups) => {
                    let mut found = existing(backups, hosts);
                    found.extend(due.and_then(|(version, _)| image::finding(hosts, version)));
                    found
                }
                None => Vec::new(),
            },
        };
        found.extend(self.obstacle(hosts));
        found
    }
}
