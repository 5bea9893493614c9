//! Reads the certificate that MSR replicas serve, and compares it with the configured certificate.

use std::time::Duration;

use phase::{Context, Failure, Finding, HostId, Polled, Polling};

use crate::check_id::CheckId;
use crate::facts::Certificate;
use crate::mke::api::handshake::served_chain;
use crate::msr;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::server_certificate::{ServerCertificate, decode};
use crate::tool::MSR;

/// Timeout for all replicas to serve a new certificate.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(120);

/// Returns the configured certificate with its requirements, if its key is configured too.
pub(crate) fn wanted(run: &Run) -> Option<ServerCertificate<'_>> {
    let parts = &run.msr()?.certificates;
    parts.key.data.as_ref()?;
    Some(ServerCertificate {
        tool: &MSR,
        chain: parts.cert.data.as_ref()?,
        ca: parts.ca.data.as_ref(),
        served_issuers: Vec::new(),
        names: Vec::from_iter(run.msr_external_host()),
        names_flag: "--dtr-external-url",
        other_names: Vec::new(),
    })
}

/// Like [`wanted`], with the chain that it would replace.
fn replacement(hosts: &Hosts) -> Option<ServerCertificate<'_>> {
    let served = hosts
        .facts()
        .flat_map(|(_, facts)| &facts.probed.msr_issuers);
    Some(ServerCertificate {
        served_issuers: served.collect(),
        ..wanted(&hosts.run)?
    })
}

pub(crate) fn configured(run: &Run) -> Option<Certificate> {
    wanted(run)?.leaf()
}

/// Returns the configured certificate and the served certificate that it replaces. They are equal
/// if only the chain changes. Returns `None` if nothing changes, or if the served one is newer.
pub(crate) fn renewal(hosts: &Hosts) -> Option<(Certificate, &Certificate)> {
    let run = &hosts.run;
    let wanted = replacement(hosts)?;
    let configured = wanted.leaf()?;
    if let Some(served) = served_by_hosts(hosts).find(|served| **served != configured) {
        return (!configured.precedes(served)).then_some((configured, served));
    }
    // The served chain may have been corrected in the web interface.
    if wanted.defect(run).is_some() {
        return None;
    }
    let all = hosts.facts().map(|(_, facts)| &facts.probed);
    let mut others = all.filter(|probed| !is_configured_chain(run, &probed.msr_issuers));
    Some((
        configured,
        others.find_map(|probed| probed.msr_certificate.as_ref())?,
    ))
}

/// Returns the certificates that follow the configured one in its file.
fn configured_issuers(run: &Run) -> Vec<Certificate> {
    let chain = wanted(run).map(|wanted| decode(wanted.chain));
    Vec::from_iter(chain.iter().flatten().skip(1).filter_map(Certificate::read))
}

/// Compares the issuers that a replica serves with the configured ones. MSR may add its CA or omit a
/// root. If it changes more, skipping the check keeps every run from restarting it.
fn is_configured_chain(run: &Run, served: &[Certificate]) -> bool {
    if run.skips(CheckId::CertificateServed) {
        return true;
    }
    let configured = configured_issuers(run);
    let ca = wanted(run).and_then(|wanted| wanted.ca).map(decode);
    let ca = Vec::from_iter(ca.iter().flatten().filter_map(Certificate::read));
    let is_sent = |one: &Certificate| one.is_root() || served.contains(one);
    let is_known =
        |one: &Certificate| one.is_root() || configured.contains(one) || ca.contains(one);
    configured.iter().all(is_sent) && served.iter().all(is_known)
}

fn served_by_hosts(hosts: &Hosts) -> impl Iterator<Item = &Certificate> {
    hosts
        .facts()
        .filter_map(|(_, facts)| facts.probed.msr_certificate.as_ref())
}

pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let Some(wanted) = replacement(hosts) else {
        return Vec::new();
    };
    if msr::existing(hosts).is_none() || renewal(hosts).is_some() {
        return wanted.before_deployment(&hosts.run);
    }
    superseded(hosts).map_or_else(|| wanted.warnings(&hosts.run), |finding| vec![finding])
}

fn superseded(hosts: &Hosts) -> Option<Finding> {
    let configured = configured(&hosts.run)?;
    let served = served_by_hosts(hosts).find(|served| configured.precedes(served))?;
    Some(CheckId::Certificate.warning(
        None,
        format!(
            "MSR serves a newer certificate ({served}) than the configured one, so it is not \
                 replaced"
        ),
        "put the newer certificate and its key into `spec.msr`",
    ))
}

/// Waits until all replicas serve `wanted`, and records the certificate in the facts.
///
/// # Errors
///
/// Fails on timeout, and names the host that serves a different certificate.
pub(crate) async fn wait(
    cx: &Context<ClusterDomain>,
    id: HostId,
    hosts: &mut Hosts,
    wanted: &Certificate,
) -> Result<(), Failure> {
    let all = with_replica(hosts);
    let what = "MSR to serve the new certificate";
    // Only the first certificate is awaited: a replica loads its chain together with it.
    let chains = cx.wait_until(id, what, Polling::until(RENEWAL_TIMEOUT), || async {
        let chains = served_issuers(cx, &all, wanted).await?;
        Ok(chains.map_or_else(Polled::failed, Polled::Done))
    });
    if !chains
        .await?
        .iter()
        .all(|served| is_configured_chain(&cx.run, served))
    {
        let failure = Failure::new("MSR serves the new certificate, but not its configured chain")
            .hint("upload the certificate in the MSR web interface, under System > General");
        cx.enforce(id, CheckId::CertificateServed.failure(failure))?;
    }
    record(hosts, wanted);
    Ok(())
}

/// Stores in the facts that all replicas serve `wanted` with the configured chain.
pub(crate) fn record(hosts: &mut Hosts, wanted: &Certificate) {
    let issuers = configured_issuers(&hosts.run);
    for (id, _) in with_replica(hosts) {
        let probed = &mut hosts[id].facts.probed;
        probed.msr_certificate = Some(wanted.clone());
        probed.msr_issuers.clone_from(&issuers);
    }
}

/// Returns whether all replicas serve `wanted`. Returns `false` if `wanted` is `None`, and fails if
/// a host is not connected.
pub(crate) async fn is_served(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
    wanted: Option<&Certificate>,
) -> Result<bool, Failure> {
    let Some(wanted) = wanted else {
        return Ok(false);
    };
    let chains = served_issuers(cx, &with_replica(hosts), wanted).await?;
    Ok(chains.is_ok_and(|all| {
        all.iter()
            .all(|served| is_configured_chain(&cx.run, served))
    }))
}

/// Returns the issuers that each replica sends, or describes the first that does not serve `wanted`.
async fn served_issuers(
    cx: &Context<ClusterDomain>,
    all: &[(HostId, u16)],
    wanted: &Certificate,
) -> Result<Result<Vec<Vec<Certificate>>, Failure>, Failure> {
    let mut chains = Vec::new();
    for (id, port) in all {
        let failure = match served_chain(cx.run.host(*id)?, *port).await {
            Ok((served, issuers)) if served == *wanted => {
                chains.push(issuers);
                continue;
            }
            Ok((served, _)) => Failure::new(format!("it serves {served}")),
            Err(failure) => failure,
        };
        return Ok(Err(failure.on_host(cx.roster.name(*id))));
    }
    Ok(Ok(chains))
}

/// Returns the hosts that have a replica, and the port of each replica.
pub(crate) fn with_replica(hosts: &Hosts) -> Vec<(HostId, u16)> {
    let all = msr::hosts_of_msr(hosts).filter(|(_, msr)| msr::replica(hosts, *msr).is_some());
    all.map(|(id, msr)| (id, msr::port(&hosts.run, msr)))
        .collect()
}
