//! Reads the certificate that MSR replicas serve, and compares it with the configured certificate.

use std::sync::Arc;
use std::time::Duration;

use phase::{Context, Failure, Finding, HostId, Polled, Polling};
use rig::Host;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use secrecy::ExposeSecret;

use crate::facts::Certificate;
use crate::msr;
use crate::run::{Hosts, MkeDomain, Run};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);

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
        return Some(Finding::warning(
            None,
            format!(
                "MSR serves a newer certificate ({served}) than the configuration has: it stays"
            ),
            "put the newer certificate and its key into `spec.msr`",
        ));
    }
    let is_used = msr::existing(hosts).is_none() || renewal(hosts).is_some();
    let now = Duration::from_secs_f64(hosts.run.clock.now().max(0.0));
    let problem = configured.date_problem(now).filter(|_| is_used)?;
    Some(Finding::error(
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
        Ok(trouble.map_or(Polled::Done(()), Polled::NotYet))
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
) -> Result<Option<String>, Failure> {
    for (id, port) in all {
        let said = match served(cx.run.host(*id)?, *port).await {
            Ok(served) if served == *wanted => continue,
            Ok(served) => format!("it serves {served}"),
            Err(trouble) => trouble,
        };
        return Ok(Some(format!("{}: {said}", cx.roster.name(*id))));
    }
    Ok(None)
}

/// Returns the hosts that have a replica, and the port of each replica.
pub(crate) fn with_replica(hosts: &Hosts) -> Vec<(HostId, u16)> {
    let all = msr::hosts_of_msr(hosts).filter(|(_, msr)| msr::replica(hosts, *msr).is_some());
    all.map(|(id, msr)| (id, msr::port(&hosts.run, msr)))
        .collect()
}

/// Returns the certificate that a host's replica serves, or the reason why it cannot be read.
pub(crate) async fn served(host: &Host, port: u16) -> Result<Certificate, String> {
    let shown = tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake(host, port)).await;
    shown.unwrap_or_else(|_| {
        Err(format!(
            "no answer within {} s",
            HANDSHAKE_TIMEOUT.as_secs()
        ))
    })
}

async fn handshake(host: &Host, port: u16) -> Result<Certificate, String> {
    let stream = host.dial("127.0.0.1", port).await;
    let stream = stream.map_err(|error| error.to_string())?;
    // Verification is unnecessary: no data is sent, and the connection closes after the handshake.
    let tls = rig::tls::unverified().map_err(|error| error.to_string())?;
    let name = ServerName::IpAddress(std::net::IpAddr::from([127, 0, 0, 1]).into());
    let connector = tokio_rustls::TlsConnector::from(Arc::new(tls));
    let stream = connector.connect(name, stream).await;
    let stream = stream.map_err(|error| error.to_string())?;
    let chain = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let read = chain.first().and_then(Certificate::read);
    read.ok_or_else(|| "the certificate cannot be read".to_owned())
}
