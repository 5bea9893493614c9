//! Tests the login of the MSR installer before anything of MSR is removed. If MKE is restored, too, this
//! must follow, because that brings back the passwords of the backup.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, Phase, Plan, Polled, Polling, Scope, Step};
use serde::Serialize;

use crate::mke::api::ca;
use crate::mke::api::login::{Credentials, verify};
use crate::msr::{self, health::no_password};
use crate::restore::remove_msr::hosts_with_parts;
use crate::run::failure::Classify as _;
use crate::run::{Cluster, ClusterDomain, Hosts, Run};

const LOGIN_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct ValidateMsrLogin;

#[derive(Debug, Serialize)]
pub(crate) struct TestLogin;

impl fmt::Display for TestLogin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("log in to MKE as the MSR installer will")
    }
}

#[async_trait]
impl Phase<ClusterDomain> for ValidateMsrLogin {
    type Change = TestLogin;

    fn id(&self) -> &'static str {
        "validate-msr-login"
    }

    fn title(&self) -> &'static str {
        "Check the login of MSR"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(msr::participants(run, cluster))
    }

    fn plan(&self, hosts: &Hosts) -> Plan<TestLogin> {
        let is_due = hosts_with_parts(hosts).next().is_some();
        let Some(leader) = hosts.cluster.leader.filter(|_| is_due) else {
            return Plan::skip("MSR is not installed");
        };
        let why = "MSR cannot be restored without it";
        Plan::cluster_step(leader, TestLogin, why, Disruption::None)
    }

    fn predict(&self, _: &Step<&TestLogin>, _: &mut Hosts) {}

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&TestLogin>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let (username, password) = &msr::login(&cx.run).ok_or_else(no_password)?;
        let api = ca::client(cx, step.host, hosts).await?;
        let (host, polling) = (cx.run.host(step.host)?, Polling::until(LOGIN_TIMEOUT));
        cx.wait_until(step.host, "MKE to answer the login", polling, || async {
            match verify(&api, host, Credentials { username, password }).await {
                Ok(()) => Ok(Polled::Done(())),
                // Never repeat a rejected login: MKE may lock the account.
                Err(error) if error.is_final() => {
                    let message = "MKE rejects the login, so MSR is left as it is";
                    Err(Failure::new(message).caused_by(&error).hint(hint(&cx.run)))
                }
                Err(error) => Ok(error.polled()),
            }
        })
        .await
    }
}

fn hint(run: &Run) -> String {
    let has_own = |msr: &config::Msr| msr.install_flags.has("--ucp-password");
    let key = match run.msr().is_some_and(has_own) {
        true => "`--ucp-password` in `spec.msr.installFlags`",
        false => "`spec.mke.adminPassword`",
    };
    let which = match run.replaces_mke() {
        true => "the password at the time of the backup",
        false => "the current password",
    };
    format!("set {key} to {which}, then run the same command again")
}
