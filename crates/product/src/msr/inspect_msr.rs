//! Queries MSR replicas for the member list, and for their certificate if one is configured. On MSR
//! hosts without a replica, searches for the data of an earlier replica. A restore reads only the storage.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use config::Role;
use phase::{Context, Failure, HostId, Observe, Polled, Polling};

use crate::check_id::CheckId;
use crate::discovery::is_msr_changing;
use crate::facts::{Certificate, Facts, MsrProblem};
use crate::installer::inventory::{self, Product};
use crate::mke::api::handshake;
use crate::msr::{self, Answer, certificate};
use crate::run::{ClusterDomain, Run};
use crate::tool::names::MSR_DATABASE_VOLUME;

/// Timeout for a newly started replica to respond.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);

pub struct InspectMsr {
    /// Whether replicas are asked for the health of all members.
    pub members: bool,
    /// Whether MSR hosts without a replica are searched for databases.
    pub volumes: bool,
}

#[async_trait]
impl Observe<ClusterDomain> for InspectMsr {
    fn id(&self) -> &'static str {
        "inspect-msr"
    }

    fn title(&self) -> &'static str {
        "Inspect MSR"
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        let is_idle = facts.engine_runs() && facts.installers.is_empty() && facts.has_root();
        let may_have_volumes = run.role(id) == Role::Msr && !facts.has_replica() && is_idle;
        let is_asked = !facts.probed.msr_members.is_empty() || facts.msr_problem.is_some();
        self.members && !is_asked && msr::can_ask(run, id, facts)
            || self.volumes && may_have_volumes
            || run.replaces_msr() && facts.has_replica()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        if !facts.has_replica() {
            let objects = inventory::list(cx, id, Product::Msr).await?.into_iter();
            let names = objects.map(|object| object.name);
            facts.probed.msr_databases = names
                .filter(|name| name.starts_with(MSR_DATABASE_VOLUME))
                .collect();
            return Ok(());
        }
        if cx.run.replaces_msr()
            && let Some(replica) = facts.replica_id()
        {
            facts.probed.msr_storage = msr::storage::read(cx.run.host(id)?, replica).await?;
        }
        if !self.members {
            return Ok(());
        }
        let last = Mutex::new(None);
        let port = msr::port(&cx.run, facts.msr.as_ref());
        let mut known = members(cx, id, port, STARTUP_TIMEOUT, &last).await;
        // An installer left running by an interrupted run may be restarting the replicas.
        let has_failed = matches!(&known, Err(failure) if !failure.unreachable);
        if has_failed && is_msr_changing(&cx.run) {
            known = members(cx, id, port, msr::HEALTH_TIMEOUT, &last).await;
        }
        match known {
            Ok(members) => {
                facts.probed.msr_members = members;
                let (leaf, issuers) = served_certificate(cx, id, port).await?.unzip();
                facts.probed.msr_certificate = leaf;
                facts.probed.msr_issuers = issuers.unwrap_or_default();
            }
            Err(failure) if failure.unreachable => return Err(failure),
            Err(_) => {
                facts.msr_problem = last.into_inner().unwrap_or_else(PoisonError::into_inner);
            }
        }
        Ok(())
    }
}

/// Waits until a replica returns the member list. While an installer is restarting the replicas,
/// also waits until all members are healthy.
async fn members(
    cx: &Context<ClusterDomain>,
    id: HostId,
    port: u16,
    limit: Duration,
    last: &Mutex<Option<MsrProblem>>,
) -> Result<BTreeMap<String, bool>, Failure> {
    let what = "MSR to answer";
    let known = cx.wait_until(id, what, Polling::until(limit), || async {
        let trouble = match msr::ask(cx, id, port).await? {
            Answer::Known(members) => match msr::trouble(&members) {
                Some(lost) if is_msr_changing(&cx.run) => MsrProblem::Silent(lost),
                Some(_) | None => return Ok(Polled::Done(members)),
            },
            Answer::Trouble(trouble) => trouble,
        };
        // Never repeat a rejected login: MKE may lock the account.
        let is_final = trouble == MsrProblem::Login && !is_msr_changing(&cx.run);
        let said = trouble.to_string();
        *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(trouble);
        match is_final {
            true => Err(Failure::new(said)),
            false => Ok(Polled::NotYet(said)),
        }
    });
    known.await
}

/// Returns the chain that a replica serves. Skipped if no certificate is configured.
async fn served_certificate(
    cx: &Context<ClusterDomain>,
    id: HostId,
    port: u16,
) -> Result<Option<(Certificate, Vec<Certificate>)>, Failure> {
    if certificate::configured(&cx.run).is_none() {
        return Ok(None);
    }
    let served = handshake::served_chain(cx.run.host(id)?, port).await;
    Ok(match served {
        Ok(served) => Some(served),
        Err(trouble) => {
            let message = format!("cannot read the certificate of MSR: {trouble}");
            cx.warn_of(CheckId::Certificate.as_str(), Some(id), message, None);
            None
        }
    })
}
