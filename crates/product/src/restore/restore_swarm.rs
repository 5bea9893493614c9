//! Restores the state of the swarm on a new host that has the address of the backed-up manager.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use config::Stack;
use phase::{
    Context, Disruption, Failure, Finding, HostId, HostState, Known, LossKind, Phase, Plan, Polled,
    Resource, Scope, Step,
};
use rig::{Command, Effect};
use serde::Serialize;

use crate::archive::stored_backup::{Part, SWARM_ADDRESS, SWARM_ENGINE, SWARM_EXPIRES};
use crate::backup::store::VerifiedBackup;
use crate::check_id::CheckId;
use crate::discovery::poll_facts;
use crate::facts::{Facts, SwarmState};
use crate::host::upload::{Input, UploadProgress, upload};
use crate::recovery::addresses::{self, Addresses, NODE_STATE};
use crate::recovery::force_new_swarm::{force_on, record_and_remove};
use crate::restore::validate_backup::{repeated, unlisted_part};
use crate::restore::validate_restore::restores_swarm;
use crate::restore::{plain_swarm, read};
use crate::run::situation::OldManagers;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::markers::mark;

const UNPACK: &str = include_str!("restore_swarm.sh");

/// Timeout for the engine to start and to read the restored state.
const LOAD_TIMEOUT: Duration = Duration::from_secs(300);

pub(crate) struct RestoreSwarm(pub(crate) VerifiedBackup);

#[derive(Debug, Serialize)]
pub(crate) enum Restore {
    Whole,
    /// An interrupted `restore` or `recover` has left the nodes of the other managers.
    Finish,
}

impl fmt::Display for Restore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Whole => "restore the swarm, with this host as its only manager",
            Self::Finish => "finish the restore, and remove the old managers from the swarm",
        })
    }
}

/// Returns the leader if the swarm of the backup was forced, but still lists the other managers, or
/// has not recorded the restore.
pub(crate) fn unfinished(hosts: &Hosts, backup: &VerifiedBackup) -> Option<HostId> {
    let cluster = &hosts.cluster;
    let is_restored = cluster.swarm_id.as_ref()?.get() == Some(backup.swarm()?);
    let has_old_managers = !cluster.old_managers().listed.is_empty();
    let is_unfinished =
        |leader: &HostId| has_old_managers || hosts[*leader].facts.swarm.is_being_restored;
    let leader = cluster
        .leader
        .filter(|_| hosts.run.restores_swarm() && is_restored);
    leader.filter(is_unfinished)
}

/// Returns the manager on which the swarm is restored, or why there is none.
pub(crate) fn target(hosts: &Hosts, backup: &VerifiedBackup) -> Result<HostId, Finding> {
    if !hosts.run.has(Stack::Mke) {
        return plain_swarm::target(hosts, backup);
    }
    let without = repeated(hosts, backup, &[], &["--swarm"]);
    let without = format!(
        "to restore MKE in a new swarm, without services, configs and secrets, run `{without}`"
    );
    let Some(address) = backup.detail(Part::Swarm, SWARM_ADDRESS) else {
        let lacking = || {
            CheckId::BackupContents.error(None, "the backup does not include the swarm", &without)
        };
        return Err(unlisted_part(backup, Part::Swarm).unwrap_or_else(lacking));
    };
    if let Some(days) = expiry(hosts, backup) {
        let message = format!(
            "the certificate in the backup of the swarm expired {days} days ago, so the engine \
             cannot load it"
        );
        return Err(CheckId::BackupExpiry.error(None, message, without));
    }
    let (id, facts) = manager_at(hosts, address, &without)?;
    let engine = facts.engine_version();
    match other_engine(backup, engine.or(facts.probed.newest_engine.as_deref())) {
        Some((message, hint)) => Err(CheckId::RestoreTarget.error(id, message, hint)),
        None => Ok(id),
    }
}

/// Returns the manager with the address of the backed-up one. The swarm keeps that address even if it is
/// forced with another, and then loses its leader when the next manager joins.
pub(super) fn manager_at<'h>(
    hosts: &'h Hosts,
    address: &str,
    otherwise: &str,
) -> Result<(HostId, &'h Facts), Finding> {
    let run = &hosts.run;
    let mut managers = hosts.facts().filter(|(id, _)| run.is_manager(*id));
    let found = managers.find(|(id, facts)| run.advertise_address(*id, facts) == address);
    found.ok_or_else(|| {
        CheckId::RestoreTarget.error(
            None,
            format!("the swarm was backed up on {address}, but no manager has this address"),
            format!("give one of the new managers this address; or, {otherwise}"),
        )
    })
}

/// Returns the days since the node's certificate in the backup has expired, if it has.
pub(super) fn expiry(hosts: &Hosts, backup: &VerifiedBackup) -> Option<i64> {
    let expires: i64 = backup.detail(Part::Swarm, SWARM_EXPIRES)?.parse().ok()?;
    let since = hosts.run.clock.now() as i64 - expires;
    (since >= 0).then_some(since / 86_400)
}

/// Returns a message and a hint if `version` is known, and not that of the backed-up engine.
fn other_engine(backup: &VerifiedBackup, version: Option<&str>) -> Option<(String, String)> {
    let (wanted, version) = (backup.detail(Part::Swarm, SWARM_ENGINE)?, version?);
    let release = |text| config::Version::parse(text).ok().map(|one| one.release());
    (release(wanted) != release(version)).then(|| {
        (
            format!("the swarm was backed up with the engine {wanted}, but this host has \
                 {version}"),
            format!("start with a host that has no engine, and set `spec.mcr.channel` to the channel of exactly {wanted}"),
        )
    })
}

#[async_trait]
impl Phase<ClusterDomain> for RestoreSwarm {
    type Change = Restore;

    fn id(&self) -> &'static str {
        "restore-swarm"
    }

    fn title(&self) -> &'static str {
        "Restore the swarm"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Restore> {
        let loss = "the nodes of all other managers that the backup lists";
        if let Some(leader) = unfinished(hosts, &self.0) {
            let why = "an earlier run has forced the swarm";
            let old = hosts.cluster.old_managers().listed.iter();
            let old = Vec::from_iter(old.cloned().map(Resource::Node));
            let step = Step::new(leader, Restore::Finish, why, Disruption::Live);
            return step.losing_all(LossKind::Manager, loss, old).into();
        }
        if !restores_swarm(hosts) {
            return Plan::skip("the swarm is not restored");
        }
        let steps = target(hosts, &self.0).map(|id| {
            let why = "it has the address of the manager that was backed up";
            Step::new(id, Restore::Whole, why, Disruption::Live)
                .doing([phase::Effect::RestoresSwarm])
                .losing_all(LossKind::Cluster, loss, [Resource::FormerManagers])
        });
        Plan::steps_or_skip(Vec::from_iter(steps), "no manager matches the backup")
    }

    fn predict(&self, step: &Step<&Restore>, hosts: &mut Hosts) {
        let Facts { swarm, nodes, .. } = &mut hosts[step.host].facts;
        (swarm.is_being_restored, swarm.has_unloaded_state) = (false, false);
        if matches!(step.change, Restore::Finish) {
            return nodes.retain(|_, node| !node.is_expelled());
        }
        swarm.state = SwarmState::Active;
        swarm.is_manager = true;
        swarm.node_id = Some(Known::AfterApply);
        swarm.cluster_id = Some(self.0.swarm().cloned().map_or(Known::AfterApply, Known::Is));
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
        let (id, facts) = (step.host, &hosts[step.host].facts);
        let facts = match step.change {
            _ if !cx.run.has(Stack::Mke) => plain_swarm::restore(cx, id, hosts, &self.0).await?,
            Restore::Whole => {
                let facts = load_and_force(cx, id, facts, &self.0).await?;
                mark(cx, id, &facts, &self.0.labels(&cx.run)).await?;
                facts
            }
            // This swarm may have the data of MKE, and the marker would skip its backup.
            Restore::Finish => facts.clone(),
        };
        let host = HostState::<ClusterDomain>::observed(facts);
        let old = OldManagers::of(std::iter::once((id, &host))).with_listed(&host.facts.nodes);
        record_and_remove(cx, id, &host.facts, &old.ids()).await
    }
}

/// Makes the host the only manager of the backed-up swarm, and returns its facts once it leads.
async fn load_and_force(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    backup: &VerifiedBackup,
) -> Result<Facts, Failure> {
    // After a lost connection, the earlier attempt may have unpacked the state.
    if !facts.swarm.is_member() {
        // The plan knew only the version that the channel offered.
        if let Some((message, hint)) = other_engine(backup, facts.engine_version()) {
            return Err(Failure::new(message).hint(hint));
        }
        unpack(cx, id, facts, backup, "").await?;
    }
    wait_until_loaded(cx, id).await?;
    let mut addresses = Addresses::read(cx, id, facts, NODE_STATE).await?;
    addresses.drop_foreign(cx, id, facts);
    force_on(
        cx,
        id,
        addresses,
        &cx.run.swarm_address(id, facts),
        &backup.pool_flags(),
    )
    .await
}

/// Puts the state on the host. The engine loads it, unless [`NODE_STATE`] is renamed to `aside`.
pub(super) async fn unpack(
    cx: &Context<ClusterDomain>,
    id: HostId,
    facts: &Facts,
    backup: &VerifiedBackup,
    aside: &str,
) -> Result<(), Failure> {
    let own = Vec::from_iter(addresses::own(facts).map(|address| address.to_string()));
    let command = Command::script(UNPACK, Effect::Change)
        .arg(facts.engine_data())
        .arg(own.join(" "))
        .arg(aside)
        .elevated();
    let input = Input::Reader(read(backup, Part::Swarm)?);
    let (title, failed) = ("unpack the swarm state", "cannot restore the swarm");
    let sent = UploadProgress::new(0);
    let printed = upload(cx, id, command, title, input, &sent, failed).await?;
    if let Some(address) = printed
        .lines()
        .find_map(|line| line.strip_prefix("dropped "))
    {
        addresses::warn_dropped(cx, id, "--listen-addr", address);
    }
    Ok(())
}

/// Waits until the engine runs as a manager. It has no leader yet, unless it was the only manager.
async fn wait_until_loaded(cx: &Context<ClusterDomain>, id: HostId) -> Result<(), Failure> {
    let what = "the engine to load the state of the swarm";
    poll_facts(cx, id, what, LOAD_TIMEOUT, |facts| async move {
        let swarm = facts.swarm;
        Ok(match swarm.is_manager {
            true => Polled::Done(()),
            false => Polled::NotYet(swarm.error.unwrap_or_else(|| swarm.state.to_string())),
        })
    })
    .await
}
