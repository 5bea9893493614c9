//! Logs in to registries on the hosts that pull images.
//!
//! The credentials are private to this run and are removed when it ends. The administrator's own
//! registry logins are not affected.

use std::fmt;

use async_trait::async_trait;
use configurer::Platform;
use phase::{Context, Disruption, Failure, HostId, Phase, Plan, Step};
use rig::Host;
use serde::Serialize;

use crate::images::{login_for, needs_images, needs_msr_images};
use crate::run::failure::explain_or;
use crate::run::{ClusterDomain, Hosts, RegistryLogin};
use crate::tool::MSR;

pub struct AuthenticateDocker;

#[derive(Debug, Serialize)]
pub struct LogIn {
    pub registries: Vec<String>,
}

impl fmt::Display for LogIn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "log in to {}", self.registries.join(", "))
    }
}

/// Returns the registry name for display. The server is empty for Docker Hub.
fn name(login: &RegistryLogin) -> &str {
    match login.server.as_str() {
        "" => "docker.io",
        server => server,
    }
}

/// Returns the registries that a host pulls from in this run, if there are credentials for them.
fn registries(hosts: &Hosts, id: HostId) -> Vec<String> {
    let (run, host) = (&hosts.run, &hosts[id]);
    let of_mke = needs_images(hosts, id).then(|| run.mke_installer());
    let pulls_msr = !host.notes.msr_images_pulled && needs_msr_images(run, id, &host.facts);
    let of_msr = run.msr().filter(|_| pulls_msr);
    let of_msr = of_msr.map(|msr| MSR.image(&msr.image_repo, &msr.version));
    // A host that gets MSR from archives may not reach the registry.
    let is_archived = |image: &String| {
        host.facts
            .probed
            .image_files
            .iter()
            .any(|file| file.has(image))
    };
    let images = of_mke
        .into_iter()
        .chain(of_msr.filter(|image| !is_archived(image)));
    let logins = images.filter_map(|image| login_for(run, &image));
    let mut names: Vec<String> = logins.map(|login| name(login).to_owned()).collect();
    names.dedup();
    names
}

#[async_trait]
impl Phase<ClusterDomain> for AuthenticateDocker {
    type Change = LogIn;

    fn id(&self) -> &'static str {
        "authenticate-docker"
    }

    fn title(&self) -> &'static str {
        "Log in to registries"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<LogIn> {
        let logins = &hosts.run.inputs.logins;
        if logins.is_empty() {
            return Plan::skip("no registry credentials are given");
        }
        Plan::for_each(hosts, "nothing has to be pulled", |id, _| {
            let registries = registries(hosts, id);
            let why = "images have to be pulled";
            let step = |registries| Step::new(id, LogIn { registries }, why, Disruption::None);
            (!registries.is_empty()).then(|| step(registries))
        })
    }

    /// Records the login in advance, so that cleanup removes it even if the step fails.
    fn predict(&self, step: &Step<&LogIn>, hosts: &mut Hosts) {
        hosts[step.host].notes.logged_in = true;
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&LogIn>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let host = cx.run.host(step.host)?;
        let platform = hosts[step.host].facts.platform()?;
        let logins = cx.run.inputs.logins.iter();
        let is_due = |login: &&RegistryLogin| {
            let registries = &step.change.registries;
            registries.iter().any(|registry| registry == name(login))
        };
        let logins: Vec<&RegistryLogin> = logins.filter(is_due).collect();
        log_in(host, &*platform, &cx.run.run_id, &logins).await
    }
}

/// Logs in to registries on a host for the duration of the run.
pub(crate) async fn log_in(
    host: &Host,
    platform: &dyn Platform,
    run: &str,
    logins: &[&RegistryLogin],
) -> Result<(), Failure> {
    for login in logins {
        host.run(platform.log_in(run, login))
            .await
            .map_err(|error| {
                explain_or(
                    &format!("cannot log in to the registry `{}`", name(login)),
                    &error,
                    "check `REGISTRY_USERNAME` and `REGISTRY_PASSWORD` (or `MKE_REGISTRY_…`, `MSR_REGISTRY_…`), and \
                     that the host reaches the registry",
                )
            })?;
    }
    Ok(())
}
