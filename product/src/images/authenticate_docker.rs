//! Logs in to registries on the hosts that pull images.
//!
//! The credentials are private to this run and are removed when it ends. The administrator's own
//! registry logins are not affected.

use std::fmt;

use async_trait::async_trait;
use config::Role;
use configurer::Platform;
use phase::{Context, Disruption, Failure, Phase, Plan, Step};
use rig::Host;
use serde::Serialize;

use crate::images::needs_images;
use crate::run::failure::explain_or;
use crate::run::{Hosts, MkeDomain, RegistryLogin};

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

#[async_trait]
impl Phase<MkeDomain> for AuthenticateDocker {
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
        let of_mke = hosts.run.config.mke.registry().unwrap_or_default();
        Plan::for_each(hosts, "nothing has to be pulled", |id, _| {
            // Only MSR hosts need access to the registry of the MSR images.
            let is_of_msr = hosts.run.role(id) == Role::Msr;
            let logins = logins.iter();
            let logins = logins.filter(|login| is_of_msr || login.server == of_mke);
            let change = LogIn {
                registries: logins.map(|login| name(login).to_owned()).collect(),
            };
            let why = "images have to be pulled";
            needs_images(hosts, id).then(|| Step::new(id, change, why, Disruption::None))
        })
    }

    /// Records the login in advance, so that cleanup removes it even if the step fails.
    fn predict(&self, step: &Step<&LogIn>, hosts: &mut Hosts) {
        hosts[step.host].notes.logged_in = true;
    }

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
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
