//! Backs up the state of the swarm, alone or as a part of a backup of MKE, following
//! <https://docs.mirantis.com/mke/current/ops/disaster-recovery/back-up-swarm.html>. The engine of
//! one manager is stopped meanwhile, so that its files do not change.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use config::{Stack, Suggest, Version};
use phase::event::AVAILABILITY;
use phase::step::REQUESTED;
use phase::{
    Check, Cleanup, Context, Disruption, Failure, Finding, Known, Phase, Plan, Scope, Step,
};
use rig::command::{Command, Effect};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde::Serialize;
use serde_json::json;

use crate::archive::stored_backup::{Details, Part, Reason, SWARM_ADDRESS, SWARM_ENGINE};
use crate::backup::back_up_mke::warn_if_unproved;
use crate::backup::origin::origin;
use crate::backup::store::{BackupWriter, Backups};
use crate::backup::stream::cannot_write;
use crate::check_id::CheckId;
use crate::discovery::emit_fact;
use crate::engine::restart::{start, wait_until_ready};
use crate::facts::{Availability, Certificate, Facts, UnitState};
use crate::host::checks::privilege;
use crate::run::receive::{ChunkSink, Transfer, receive_to_end};
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::majority::stale_copy;
use crate::swarm::{cluster_name, health, pool_flags};

const BACK_UP: &str = include_str!("scripts/back_up_swarm.sh");
const FAILED: &str = "cannot back up the swarm";

#[derive(Clone)]
pub(crate) struct BackUpSwarm(pub(crate) Backups);

#[derive(Debug, Serialize)]
pub(crate) struct CopyState;

impl fmt::Display for CopyState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("stop the engine, copy the state of the swarm to this machine, and start it")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for BackUpSwarm {
    type Change = CopyState;

    fn id(&self) -> &'static str {
        "back-up-swarm"
    }

    fn title(&self) -> &'static str {
        "Back up the swarm"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.managers())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<CopyState> {
        let former = &hosts.cluster.old_managers().returned;
        let members = hosts.facts();
        let members = members.filter(|(id, facts)| !facts.nodes.is_empty() && !former.contains(id));
        let chosen = members.min_by_key(|(_, facts)| {
            let engine = &facts.engine;
            let may_not_return = engine.has_edited_settings || engine.unit == UnitState::Masked;
            (
                may_not_return || facts.is_unwritable(),
                // A majority may depend on the healthy managers.
                facts.mke_health(),
                facts.probed.fragile_services,
                // An election pauses only the API, and for a shorter time than a database is down.
                facts.probed.sole_services,
                facts.restart_order(),
            )
        });
        let steps = chosen.map(|(id, _)| {
            let step = Step::new(id, CopyState, REQUESTED, Disruption::Restart);
            step.on_failure(Cleanup::Restore("start the engine"))
        });
        Plan::steps_or_skip(Vec::from_iter(steps), "no manager is in a swarm")
    }

    fn predict(&self, step: &Step<&CopyState>, hosts: &mut Hosts) {
        hosts[step.host].facts.engine.started = Some(Known::AfterApply);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    /// A repeated attempt would stop the engine again without a new safety check.
    fn is_repeatable(&self) -> bool {
        false
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&CopyState>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (id, facts) = (step.host, &hosts[step.host].facts);
        let (store, details) = (&self.0.store, details(facts));
        let opened = if cx.run.has(Stack::Mke) {
            store.open_part(Part::Swarm, details)
        } else {
            let engine = facts
                .engine_version()
                .and_then(|text| Version::parse(text).ok());
            let release = engine.map_or("unknown".to_owned(), |it| it.release().to_string());
            store.open(origin(hosts, &release, Reason::Requested), details)
        };
        let mut part = opened.await.map_err(cannot_write)?;
        let command = Command::script(BACK_UP, Effect::Change)
            .arg(facts.engine_data())
            .title("back up the swarm")
            .elevated();
        let transfer = Transfer {
            name: "swarm state",
            failed: FAILED,
            silence: Duration::from_secs(600),
        };
        let leaves =
            "the engine of this host was stopped for the backup, and starts again by itself";
        let ended = receive_to_end(cx, id, command, &transfer, &mut part, leaves).await?;
        if !ended.status.success() {
            let command = ended.as_failed("back up the swarm".to_owned());
            return Err(Failure::new(FAILED).command(command));
        }
        let kept = part.keep().await.map_err(cannot_write)?;
        warn_if_unproved(cx, &kept.backup, Part::Swarm);
        wait_until_ready(cx, id, &*facts.platform()?, true).await?;
        // A node that stays drained or paused must not be called back in service.
        if let Some(node) = facts.node_id().and_then(|own| facts.nodes.get(own))
            && node.availability != Availability::Active
        {
            emit_fact(cx, id, AVAILABILITY, json!(node.availability));
        }
        health::gate(cx, id, hosts).await
    }

    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&CopyState>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        start(cx, step.host, &hosts[step.host].facts).await?;
        Ok(true)
    }
}

/// Checks that the backup of a plain swarm can be created and stored.
impl Check<ClusterDomain> for BackUpSwarm {
    fn id(&self) -> &'static str {
        "validate-backup"
    }

    fn title(&self) -> &'static str {
        "Validate backup"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let managers = hosts.facts().filter(|(id, _)| hosts.run.is_manager(*id));
        let mut found = Vec::from_iter(managers.flat_map(|(id, facts)| privilege(id, facts)));
        if !hosts.cluster.nodes.is_empty() {
            found = Vec::from_iter(
                stale_copy(hosts)
                    .into_iter()
                    .chain(cluster_name::finding(hosts)),
            );
        } else if found.is_empty() {
            let hint = format!("see `{}`", hosts.run.config.command_line(Suggest::Status));
            let message = "there is nothing to back up: no manager is in a swarm that has a leader";
            found.push(CheckId::NoSwarm.error(None, message, hint));
        }
        found.extend(self.0.finding(&hosts.run, ""));
        found
    }
}

/// Returns when a certificate in PEM format expires, in Unix seconds.
pub fn certificate_expiry(pem: &[u8]) -> Option<i64> {
    let certificate = Certificate::read(&CertificateDer::from_pem_slice(pem).ok()?)?;
    certificate.expires().as_secs().try_into().ok()
}

/// Returns the id of the node that a certificate in PEM format was issued to.
pub fn certificate_node(pem: &[u8]) -> Option<String> {
    let certificate = Certificate::read(&CertificateDer::from_pem_slice(pem).ok()?)?;
    Some(certificate.name().to_owned())
}

fn details(facts: &Facts) -> Details {
    let engine = facts.engine_version().unwrap_or_default();
    let mut details = pool_flags::details(&facts.swarm);
    details.insert(SWARM_ENGINE.to_owned(), engine.to_owned());
    // A node that launchpad has not joined may have another address than the configuration selects.
    let address = facts.swarm.address;
    details.extend(address.map(|address| (SWARM_ADDRESS.to_owned(), address.to_string())));
    details
}

#[async_trait]
impl ChunkSink for Box<dyn BackupWriter> {
    async fn take(&mut self, piece: &[u8]) -> Result<(), Failure> {
        self.write(piece).await.map_err(cannot_write)
    }
}
