//! Restores the swarm below MKE as the vendor documents it: the same engine loads the state, and is then forced.

use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Failure, Finding, HostId, Polled, Step};

use crate::archive::stored_backup::{Part, SWARM_ADDRESS, SWARM_ENGINE};
use crate::backup::store::VerifiedBackup;
use crate::catalogue::lineage::RESTORED_FROM;
use crate::check_id::CheckId;
use crate::discovery::poll_facts;
use crate::facts::Facts;
use crate::recovery::addresses::NODE_STATE;
use crate::restore::restore_swarm::{
    Extent, Procedure, Restore, expiry, force, hold, manager_at, unpack,
};
use crate::restore::validate_backup::{repeated, unlisted_part};
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::markers::mark;

/// Timeout for the engine to start and to read the restored state.
const LOAD_TIMEOUT: Duration = Duration::from_secs(300);

const SIMULATION_HINT: &str =
    "simulated hosts can restore a swarm only in the `fleet up` process in which it was backed up";

pub(crate) struct MkeSwarm;

#[async_trait]
impl Procedure for MkeSwarm {
    fn target(&self, hosts: &Hosts, backup: &VerifiedBackup) -> Result<HostId, Finding> {
        let without = repeated(hosts, backup, &[], &["--swarm"]);
        let without = format!(
            "to restore MKE in a new swarm, without services, configs and secrets, run `{without}`"
        );
        let Some(address) = backup.detail(Part::Swarm, SWARM_ADDRESS) else {
            let lacking = || {
                CheckId::BackupContents.error(
                    None,
                    "the backup does not include the swarm",
                    &without,
                )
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

    /// Rejects `--swarm` on an existing swarm, unless an interrupted run may have restored that swarm.
    fn finding(&self, hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
        let cluster = &hosts.cluster;
        let here = cluster.swarm_id.as_ref()?.get();
        let is_other = here.is_some() && here != backup.swarm();
        if !hosts.run.restores_swarm() || !is_other && cluster.situation.mke.restoring().is_some() {
            return None;
        }
        let is_in_use = hosts
            .facts()
            .any(|(_, facts)| facts.mke_health().is_healthy());
        Some(
            if is_other || is_in_use && !cluster.is_marked(RESTORED_FROM) {
                CheckId::RestoreTarget.error(
                None,
                "the hosts are already in a swarm, and `--swarm` never replaces an existing one",
                format!(
                    "restore on hosts without a cluster. To restore only MKE, run `{}`",
                    repeated(hosts, backup, &[], &["--swarm"])
                ),
            )
            } else {
                CheckId::RestoreTarget.warning(
                None,
                "the hosts are already in the swarm of the backup, so only MKE is restored",
                "to get back its earlier services, configs and secrets, restore on hosts without a cluster",
            )
            },
        )
    }

    async fn restore(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Restore>,
        hosts: &Hosts,
        backup: &VerifiedBackup,
    ) -> Result<(), Failure> {
        let facts = &hosts[step.host].facts;
        match step.change.extent {
            Extent::Whole => {
                let facts = load_and_force(cx, step.host, facts, backup).await?;
                mark(cx, step.host, &facts, &backup.labels(&cx.run)).await
            }
            // This swarm may have the data of MKE, and the marker would skip its backup.
            Extent::Finish => Ok(()),
        }
    }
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
    let loaded = wait_until_loaded(cx, id).await.map_err(|failure| {
        if cx.run.config.is_simulated() {
            return failure.or_hint(SIMULATION_HINT);
        }
        failure
    })?;
    // A single manager schedules tasks without being forced.
    if loaded.swarm.is_leader {
        hold(cx, id, &loaded, backup).await?;
    }
    force(cx, id, facts, backup, NODE_STATE).await
}

/// Waits until the engine runs as a manager. It has no leader yet, unless it was the only manager.
async fn wait_until_loaded(cx: &Context<ClusterDomain>, id: HostId) -> Result<Facts, Failure> {
    let what = "the engine to load the state of the swarm";
    poll_facts(cx, id, what, LOAD_TIMEOUT, |facts| async move {
        if facts.swarm.is_manager {
            return Ok(Polled::Done(facts));
        }
        let swarm = facts.swarm;
        let status = swarm.error.unwrap_or_else(|| swarm.state.to_string());
        Ok(Polled::NotYet(status))
    })
    .await
}
