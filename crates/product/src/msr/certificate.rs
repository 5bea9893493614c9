//! Reads the certificate that MSR replicas serve, and compares it with the configured certificate.

use std::time::Duration;

use phase::{Context, Failure, Finding, HostId, Polled, Polling};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use secrecy::ExposeSecret;

use crate::check_id::CheckId;
use crate::facts::Certificate;
use crate::mke::api::handshake::served;
use crate::msr;
use crate::run::{Hosts, MkeDomain, Run};

/// Timeout for all replicas to serve a new certificate.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the configured MSR certificate, if its key is configured too.
pub(crate) fn configured(run: &Run) -> Option<Certificate> {
    let parts = &run.msr()?.certificates;
    let text = parts
        .cert
        .data
        .as_ref()
        .filter(|_| parts.key.data.is_some())?;
    let first = CertificateDer::from_pem_slice(text.expose_secret().as_bytes());
    Certificate::read(&first.ok()?)
}

/// Returns the configured certificate and the served certificate that it replaces. Returns `None`
/// if all replicas already serve the configured certificate, or if the served one is newer.
pub(crate) fn renewal(hosts: &Hosts) -> Option<(Certificate, &Certificate)> {
    let configured = configured(&hosts.run)?;
    let mut others = served_by_hosts(hosts).filter(|served| **served != configured);
    let served = others.next()?;
    (!configured.precedes(served)).then_some((configured, served))
}

fn served_by_hosts(hosts: &Hosts) -> impl Iterator<Item = &Certificate> {
    hosts
        .facts()
        .filter_map(|(_, facts)| facts.probed.msr_certificate.as_ref())
}

/// Reports a configured certificate that is not served yet and is either superseded or not valid
/// today.
pub(crate) fn finding(hosts: &Hosts) -> Option<Finding> {
    let configured = configured(&hosts.run)?;
    let newer = served_by_hosts(hosts).find(|served| configured.precedes(served));
    if let Some(served) = newer {
        return Some(CheckId::Certificate.warning(
            None,
            format!(
                "MSR serves a newer certificate ({served}) than the configured one, so it is not \
                 replaced"
            ),
            "put the newer certificate and its key into `spec.msr`",
        ));
    }
    let is_used = msr::existing(hosts).is_none() || renewal(hosts).is_some();
    let now = Duration::from_secs_f64(hosts.run.clock.now().max(0.0));
    let problem = configured.date_problem(now).filter(|_| is_used)?;
    Some(CheckId::Certificate.error(
        None,
        format!("the certificate for MSR {problem}: {configured}"),
        "set `spec.msr.certPath` and `spec.msr.keyPath` to a valid certificate and its key",
    ))
}

/// Waits until all replicas serve `wanted`, and records the certificate in the facts.
///
/// # Errors
///
/// Fails on timeout, and names the host that serves a different certificate.
pub(crate) async fn wait(
    cx: &Context<MkeDomain>,
    id: HostId,
    hosts: &mut Hosts,
    wanted: &Certificate,
) -> Result<(), Failure> {
    let all = with_replica(hosts);
    let what = "MSR to serve the new certificate";
    cx.wait_until(id, what, Polling::until(RENEWAL_TIMEOUT), || async {
        let trouble = trouble(cx, &all, wanted).await?;
        Ok(trouble.map_or(Polled::Done(()), Polled::failed))
    })
    .await?;
    for (id, _) in all {
        hosts[id].facts.probed.msr_certificate = Some(wanted.clone());
    }
    Ok(())
}

/// Returns whether all replicas serve `wanted`. Returns `false` if `wanted` is `None`, and fails if
/// a host is not connected.
pub(crate) async fn is_served(
    cx: &Context<MkeDomain>,
    hosts: &Hosts,
    wanted: Option<&Certificate>,
) -> Result<bool, Failure> {
    let Some(wanted) = wanted else {
        return Ok(false);
    };
    let trouble = trouble(cx, &with_replica(hosts), wanted).await?;
    Ok(trouble.is_none())
}

/// Describes the first host that does not serve `wanted`.
async fn trouble(
    cx: &Context<MkeDomain>,
    all: &[(HostId, u16)],
    wanted: &Certificate,
) -> Result<Option<Failure>, Failure> {
    for (id, port) in all {
        let failure = match served(cx.run.host(*id)?, *port).await {
            Ok(served) if served == *wanted => continue,
            Ok(served) => Failure::new(format!("it serves {served}")),
            Err(failure) => failure,
        };
        return Ok(Some(failure.on_host(cx.roster.name(*id))));
    }
    Ok(None)
}

/// Returns the hosts that have a replica, and the port of each replica.
pub(crate) fn with_replica(hosts: &Hosts) -> Vec<(HostId, u16)> {
    let all = msr::hosts_of_msr(hosts).filter(|(_, msr)| msr::replica(hosts, *msr).is_some());
    all.map(|(id, msr)| (id, msr::port(&hosts.run, msr)))
        .collect()
}
