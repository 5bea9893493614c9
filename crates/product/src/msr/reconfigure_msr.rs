//! Runs the MSR installer to give MSR a new certificate, or the CA of MKE's new certificate.
//!
//! MSR verifies MKE's certificate at every login, so it must receive the new CA before MKE switches
//! certificates. MSR then trusts both CAs until the next reconfiguration.

use std::fmt;

use async_trait::async_trait;
use phase::{Context, Disruption, Effect, Failure, Finding, Need, Phase, Plan, Scope, Step};
use serde::Serialize;
use serde_json::{Value, json};

use crate::check_id::CheckId;
use crate::facts::Certificate;
use crate::installer::operation::Found;
use crate::mke::install_mke_certificates;
use crate::msr::{self, certificate};
use crate::run::cluster::Mke;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::tool::MSR;

pub struct ReconfigureMsr;

#[derive(Debug, Serialize)]
pub struct Reconfigure {
    /// The installed version of MSR.
    pub version: String,
    /// The new certificate for the replicas, or `None` if it is unchanged.
    pub certificate: Option<Certificate>,
    pub has_new_mke_ca: bool,
}

impl fmt::Display for Reconfigure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("reconfigure MSR with ")?;
        match (&self.certificate, self.has_new_mke_ca) {
            (Some(new), false) => write!(f, "the certificate {new}"),
            (Some(new), true) => write!(f, "the certificate {new} and the new CA of MKE"),
            (None, _) => f.write_str("the new CA of MKE"),
        }
    }
}

/// Returns whether MKE is about to serve a certificate from a different CA.
fn gets_new_mke_ca(hosts: &Hosts) -> bool {
    let mut managers = hosts
        .facts()
        .filter(|(id, _)| hosts.run.managers().contains(id));
    let is_installed = matches!(hosts.cluster.mke, Mke::Installed(_));
    is_installed
        && managers.any(|(_, facts)| install_mke_certificates::replaces_ca(&hosts.run, facts))
}

/// Returns whether MSR verifies MKE with the CA that launchpad provides.
fn trusts_cluster_ca(run: &Run) -> bool {
    let flags = run.msr().map(|msr| &msr.install_flags);
    flags.is_some_and(|flags| !flags.has("--ucp-ca") && !flags.is_on("--ucp-insecure-tls"))
}

pub(crate) fn is_needed(hosts: &Hosts) -> bool {
    let has_new_mke_ca = || trusts_cluster_ca(&hosts.run) && gets_new_mke_ca(hosts);
    msr::existing(hosts).is_some() && (certificate::renewal(hosts).is_some() || has_new_mke_ca())
}

/// Warns if MSR will not be able to verify MKE.
pub(crate) fn finding(hosts: &Hosts) -> Option<Finding> {
    let flags = &hosts.run.msr()?.install_flags;
    let is_left_behind = flags.has("--ucp-ca") && gets_new_mke_ca(hosts);
    (is_left_behind && msr::existing(hosts).is_some()).then(|| {
        CheckId::MsrSettings.warning(
            None,
            "the MKE certificate gets a new CA, but MSR still trusts the one in `--ucp-ca`",
            "remove `--ucp-ca` from `spec.msr.installFlags`: MSR then gets the CA of the cluster",
        )
    })
}

#[async_trait]
impl Phase<ClusterDomain> for ReconfigureMsr {
    type Change = Reconfigure;

    fn id(&self) -> &'static str {
        "reconfigure-msr"
    }

    fn title(&self) -> &'static str {
        "Reconfigure MSR"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(msr::participants(run, cluster))
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Reconfigure> {
        if hosts.run.msr().is_none() {
            return Plan::skip("no host has the role `msr`");
        }
        let Some((leader, _)) = msr::existing(hosts) else {
            return Plan::skip("MSR is not installed");
        };
        if !is_needed(hosts) {
            return Plan::skip("MSR has its certificate and the CA of MKE");
        }
        let renewal = certificate::renewal(hosts);
        let why = match &renewal {
            Some((new, served)) if new == *served => "MSR serves it with another chain".to_owned(),
            Some((_, served)) => format!("MSR serves the certificate {served}"),
            None => "MSR verifies the certificate of MKE, which gets a new CA".to_owned(),
        };
        let version = hosts[leader]
            .facts
            .msr
            .as_ref()
            .and_then(|msr| msr.version.clone());
        let change = Reconfigure {
            version: version.unwrap_or_default(),
            certificate: renewal.map(|(configured, _)| configured),
            has_new_mke_ca: trusts_cluster_ca(&hosts.run) && gets_new_mke_ca(hosts),
        };
        let step = Step::new(leader, change, why, Disruption::Restart)
            .doing([Effect::RestartsMsr])
            .needing([Need::MsrLogin]);
        let step = step.for_cluster().joining(MSR.container);
        step.also_on(hosts.run.msr_hosts()).into()
    }

    fn values(&self, step: &Step<&Reconfigure>, hosts: &Hosts) -> Value {
        json!([step.change, msr::values(&hosts.run)])
    }

    fn predict(&self, step: &Step<&Reconfigure>, hosts: &mut Hosts) {
        hosts[step.host].facts.installers.remove(MSR.container);
        if let Some(wanted) = &step.change.certificate {
            certificate::record(hosts, wanted);
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Reconfigure>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let certificate = step.change.certificate.as_ref();
        let found = reconfigure(cx, step, hosts).await?;
        // An earlier run may have started the installer with a different certificate.
        if found == Found::Same && !certificate::is_served(cx, hosts, certificate).await? {
            reconfigure(cx, step, hosts).await?;
        }
        match certificate {
            Some(certificate) => certificate::wait(cx, step.host, hosts, certificate).await,
            None => Ok(()),
        }
    }
}

/// Starts or attaches to the installer, and waits until all replicas are healthy. Returns whether
/// an installer from an earlier run was found.
async fn reconfigure(
    cx: &Context<ClusterDomain>,
    step: &Step<&Reconfigure>,
    hosts: &mut Hosts,
) -> Result<Found, Failure> {
    let (_, existing) = msr::known(hosts)?;
    let flags = vec![msr::flag("--existing-replica-id", &existing)];
    let mut operation = msr::operation(hosts, "reconfigure", &step.change.version, flags);
    if let Some(operation) = operation
        .as_mut()
        .filter(|_| step.change.certificate.is_some())
    {
        operation.secrets.extend(msr::certificates(&cx.run));
    }
    let host = step.host;
    let installer = hosts[host].facts.installers.get(MSR.container);
    let found = operation
        .as_ref()
        .map(|operation| operation.compare(installer));
    // The installer may start its second phase on any replica.
    for (id, _) in certificate::with_replica(hosts) {
        msr::provide_installer(cx, id, hosts, &step.change.version).await?;
    }
    msr::operate(cx, host, hosts, operation).await?;
    msr::gate(cx, host, hosts).await?;
    Ok(found.unwrap_or(Found::Nothing))
}
