//! Restores a plain swarm: the engine is forced without loading the state first.
//!
//! Its backup is all there is, so a restore must accept a newer engine and an expired certificate. An engine
//! refuses to load a state with such a certificate, but renews it if the swarm is forced without being loaded
//! first. With MKE as the certificate authority, the effect of that is unknown.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use config::Version;
use phase::{Context, Failure, Finding, HostId, Polled, Polling, Step};
use rig::{Command, Effect};

use crate::archive::stored_backup::{Part, SWARM_ADDRESS, SWARM_ENGINE};
use crate::backup::certificate::certificate_expiry;
use crate::backup::store::VerifiedBackup;
use crate::catalogue::{Catalogue, lineage};
use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::restore::restore_swarm::{Procedure, Restore, expiry, force, hold, manager_at, unpack};
use crate::run::retry::run_with_retry;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::lineage_label;
use crate::swarm::markers::{close_downtimes, mark};

/// The name under which the node's addresses are set aside. Discovery takes the file for an unfinished restore.
const ASIDE: &str = "launchpad-restore.json";

/// Real engines have needed up to 10 s.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(300);

const NEWER_ENGINE_HINT: &str =
    "install a newer engine on this host, or choose a newer release of its operating system";

#[derive(Default)]
pub(crate) struct PlainSwarm {
    /// Whether the first plan of this run has restored the swarm. The facts cannot show this: the second plan sees
    /// the same hosts as a repeated command, and only the latter needs a warning that nothing is rolled back.
    has_restored: AtomicBool,
}

#[async_trait]
impl Procedure for PlainSwarm {
    fn target(&self, hosts: &Hosts, backup: &VerifiedBackup) -> Result<HostId, Finding> {
        let address = backup.detail(Part::Swarm, SWARM_ADDRESS).ok_or_else(|| {
            let hint = format!("copy `{}.json` beside the backup", backup.file_name());
            CheckId::BackupContents.error(
                None,
                "the backup cannot be restored without its manifest",
                hint,
            )
        })?;
        let otherwise = "see \"If the old address is unavailable\" in docs/swarm.md";
        manager_at(hosts, address, otherwise).map(|(id, _)| id)
    }

    /// Reports an older engine on the target, and hosts that are in a swarm which the run would not replace.
    fn finding(&self, hosts: &Hosts, backup: &VerifiedBackup) -> Option<Finding> {
        if !hosts.cluster.has_swarm() {
            let id = self.target(hosts, backup).ok()?;
            let message = older_engine(backup, &hosts[id].facts)?;
            return Some(CheckId::RestoreEngine.error(id, message, NEWER_ENGINE_HINT));
        }
        let is_own = self.has_restored.load(Ordering::Relaxed);
        if is_own
            || hosts
                .facts()
                .any(|(_, facts)| facts.swarm.is_being_restored)
        {
            return None;
        }
        let hint = "to go back to the state in the backup, dissolve the swarm with `reset`, or restore on new hosts";
        let origin = backup.origin.as_ref()?;
        let catalogue = Catalogue::of(hosts);
        let last = catalogue.lineage().ancestors.last();
        Some(
            if last.is_some_and(|it| it.swarm == origin.cluster && it.until == origin.created) {
                let message = "the swarm was already restored from this backup, so only the remaining hosts are added";
                CheckId::RestoreTarget.warning(None, message, hint)
            } else {
                let message = "the hosts are already in a swarm, and `restore` never replaces an existing one";
                CheckId::RestoreTarget.error(None, message, hint)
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
        let id = step.host;
        let mut facts = hosts[id].facts.clone();
        if !facts.swarm.is_member() {
            // The plan did not know the version of an engine that this run has installed.
            if let Some(message) = older_engine(backup, &facts) {
                cx.enforce(
                    id,
                    CheckId::RestoreEngine.failure(Failure::new(message).hint(NEWER_ENGINE_HINT)),
                )?;
            }
            unpack(cx, id, &facts, backup, ASIDE).await?;
            facts = force(cx, id, &facts, backup, ASIDE).await?;
        } else if !facts.swarm.is_being_restored {
            return Ok(());
        }
        hold(cx, id, &facts, backup).await?;
        let directory = format!("{}/swarm", facts.engine_data());
        if expiry(hosts, backup).is_some() {
            wait_for_renewal(cx, id, &directory).await?;
        }
        let next =
            lineage_label::text(&Catalogue::of(hosts).after_mke_restore(backup.origin.as_ref()));
        mark(cx, id, &facts, &[(lineage::LABEL, &next)]).await?;
        close_downtimes(cx, id, &facts).await?;
        let command = Command::change("rm")
            .arg("-f")
            .arg(format!("{directory}/{ASIDE}"));
        run_with_retry(
            cx,
            id,
            "cannot record the end of the restore",
            command.elevated(),
        )
        .await?;
        self.has_restored.store(true, Ordering::Relaxed);
        Ok(())
    }
}

/// An older engine may silently drop the settings that it does not know.
fn older_engine(backup: &VerifiedBackup, facts: &Facts) -> Option<String> {
    let saved = backup.detail(Part::Swarm, SWARM_ENGINE)?;
    let own = facts
        .engine_version()
        .or(facts.probed.newest_engine.as_deref())?;
    let release = |text| Version::parse(text).ok().map(|version| version.release());
    (release(own)? < release(saved)?).then(|| {
        format!(
            "the swarm was backed up with the engine {saved}, but this host has the older {own}"
        )
    })
}

/// Waits for a valid certificate. Until then, no node can join, and the engine would not survive a restart.
async fn wait_for_renewal(
    cx: &Context<ClusterDomain>,
    id: HostId,
    directory: &str,
) -> Result<(), Failure> {
    let path = &format!("{directory}/certificates/swarm-node.crt");
    let what = "the manager to renew its certificate";
    let renewed = cx.wait_until(id, what, Polling::until(RENEWAL_TIMEOUT), || async move {
        let command = Command::new("cat", Effect::Read).arg(path).elevated();
        let pem =
            run_with_retry(cx, id, "cannot read the certificate of the node", command).await?;
        let expires = certificate_expiry(pem.stdout_text().as_bytes());
        Ok(
            if expires.is_some_and(|at| at > cx.run.clock.now() as i64) {
                Polled::Done(())
            } else {
                Polled::NotYet("it has expired".to_owned())
            },
        )
    });
    renewed.await.map_err(|failure| {
        failure.or_hint("see the log of the engine on this host, then run again")
    })
}
