//! Applies the check of server certificates to MKE.

use std::net::IpAddr;

use phase::Finding;

use crate::check_id::CheckId;
use crate::mke::api::ca;
use crate::mke::install_mke_certificates::is_outdated;
use crate::run::Hosts;
use crate::server_certificate::ServerCertificate;
use crate::tool::MKE;

/// Returns the configured certificate with its requirements.
pub(crate) fn wanted(hosts: &Hosts) -> Option<ServerCertificate<'_>> {
    let configured = hosts.run.config.mke.as_ref()?.certificates.as_ref()?;
    let mut other_names = ca::names(hosts);
    other_names.push("127.0.0.1".to_owned());
    let mut names = hosts.run.sans();
    // `fleet up` adds the addresses of its listeners, which the real certificate cannot have.
    if hosts.run.config.is_simulated() {
        names.retain(|name| !name.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()));
    }
    Some(ServerCertificate {
        tool: &MKE,
        chain: &configured.cert,
        ca: Some(&configured.ca),
        served_issuers: Vec::new(),
        names,
        names_flag: "--san",
        other_names,
    })
}

pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let Some(wanted) = wanted(hosts) else {
        return Vec::from_iter(incomplete(hosts));
    };
    let managers = hosts
        .facts()
        .filter(|(id, facts)| run.is_manager(*id) && !facts.is_unresponsive());
    let (outdated, current): (Vec<_>, Vec<_>) =
        managers.partition(|(_, facts)| is_outdated(run, facts));
    // A manager that joins only gets what the others serve already.
    let is_served = current.iter().any(|(_, facts)| facts.has_mke());
    if outdated
        .iter()
        .any(|(_, facts)| facts.swarm.is_manager || !is_served)
    {
        wanted.before_deployment(run)
    } else {
        wanted.warnings(run)
    }
}

/// Warns if a certificate or key is ignored because another part is empty.
fn incomplete(hosts: &Hosts) -> Option<Finding> {
    let parts = &hosts.run.config.expect_mke().certificate_parts;
    (parts.cert.data.is_some() || parts.key.data.is_some()).then(|| {
        CheckId::Certificate.warning(
            None,
            "the certificate for MKE is ignored, because its CA, the certificate itself or its key is empty",
            "check `caCertPath`, `certPath` and `keyPath` in `spec.mke`",
        )
    })
}
