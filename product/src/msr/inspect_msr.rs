//! Asks the replicas of MSR which others they know, and for their certificate if the configuration has one. On
//! hosts that are to get a replica, looks for the data of an earlier one.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use config::Role;
use phase::{Context, Failure, HostId, Observe, Polled, Polling};

use crate::discovery::is_msr_changing;
use crate::facts::{Certificate, Facts, MsrTrouble};
use crate::installer::inventory::{self, Product};
use crate::msr::{self, Health, certificate};
use crate::run::{MkeDomain, Run};

/// How long a replica may take that has just been started.
const START: Duration = Duration::from_secs(60);

/// The start of the name of the volume with the database of a replica.
const DATABASE: &str = "dtr-rethink-";

/// Asks replicas.
pub struct InspectMsr;

#[async_trait]
impl Observe<MkeDomain> for InspectMsr {
    fn id(&self) -> &'static str {
        "inspect-msr"
    }

    fn title(&self) -> &'static str {
        "Inspect MSR"
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        let is_idle = facts.engine_runs() && facts.installers.is_empty() && facts.has_root();
        let may_have_volumes = run.role(id) == Role::Msr && !facts.has_replica() && is_idle;
        msr::can_ask(run, id, facts) || may_have_volumes
    }

    async fn observe(
        &self,
        cx: &Context<MkeDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        if !facts.has_replica() {
            let objects = inventory::list(cx, id, Product::Msr).await?.into_iter();
            let names = objects.map(|object| object.name);
            facts.probed.msr_databases = names.filter(|name| name.starts_with(DATABASE)).collect();
            return Ok(());
        }
        let last = Mutex::new(None);
        let port = msr::port(&cx.run, facts.msr.as_ref());
        let mut known = members(cx, id, port, START, &last).await;
        // An interrupted run leaves the vendor's tool running, which restarts one replica after the other.
        let has_failed = matches!(&known, Err(failure) if !failure.unreachable);
        if has_failed && is_msr_changing(&cx.run) {
            known = members(cx, id, port, msr::GATE, &last).await;
        }
        match known {
            Ok(members) => {
                facts.probed.msr_members = members;
                facts.probed.msr_certificate = served_certificate(cx, id, port).await?;
            }
            Err(failure) if failure.unreachable => return Err(failure),
            Err(_) => {
                facts.msr_trouble = last.into_inner().unwrap_or_else(PoisonError::into_inner);
            }
        }
        Ok(())
    }
}

/// Waits until a replica tells which others it knows, and until all are well if they are being changed.
async fn members(
    cx: &Context<MkeDomain>,
    id: HostId,
    port: u16,
    limit: Duration,
    last: &Mutex<Option<MsrTrouble>>,
) -> Result<BTreeMap<String, bool>, Failure> {
    let what = "MSR to answer";
    let known = cx.wait_until(id, what, Polling::until(limit), || async {
        let trouble = match msr::ask(cx, id, port).await? {
            Health::Known(members) => match msr::trouble(&members) {
                Some(lost) if is_msr_changing(&cx.run) => MsrTrouble::Silent(lost),
                Some(_) | None => return Ok(Polled::Done(members)),
            },
            Health::Trouble(trouble) => trouble,
        };
        let said = trouble.to_string();
        *last.lock().unwrap_or_else(PoisonError::into_inner) = Some(trouble);
        Ok(Polled::NotYet(said))
    });
    known.await
}

/// Returns the certificate that a replica serves, if there is one to compare it with.
async fn served_certificate(
    cx: &Context<MkeDomain>,
    id: HostId,
    port: u16,
) -> Result<Option<Certificate>, Failure> {
    if certificate::configured(&cx.run).is_none() {
        return Ok(None);
    }
    let served = certificate::served(cx.run.host(id)?, port).await;
    Ok(match served {
        Ok(served) => Some(served),
        Err(trouble) => {
            let message = format!("cannot read the certificate of MSR: {trouble}");
            cx.warn(Some(id), message, None);
            None
        }
    })
}
