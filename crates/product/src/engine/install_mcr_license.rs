//! Writes the MCR license to the engine's data directory. The engine reads it at startup.

use std::fmt;

use async_trait::async_trait;
use configurer::secret_files::SecretFile;
use phase::{Context, Disruption, Failure, Phase, Plan, Step};
use serde::Serialize;
use serde_json::{Value, json};

use crate::facts::Facts;
use crate::host::actions::execute;
use crate::run::{Aspect, ClusterDomain, Hosts, Run};

pub struct InstallMcrLicense;

#[derive(Debug, Serialize)]
pub struct WriteLicense {
    pub path: String,
}

impl fmt::Display for WriteLicense {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "write the license of the engine to {}", self.path)
    }
}

/// Returns the desired license file, if a license is configured.
fn wanted(run: &Run, facts: &Facts) -> Option<SecretFile> {
    let license = run.config.expect_channel().license.clone()?;
    // Validation rejects hosts without a supported platform.
    let platform = facts.platform().ok()?;
    Some(platform.license(&facts.engine_data(), license))
}

#[async_trait]
impl Phase<ClusterDomain> for InstallMcrLicense {
    type Change = WriteLicense;

    fn id(&self) -> &'static str {
        "install-mcr-license"
    }

    fn title(&self) -> &'static str {
        "Install MCR license"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WriteLicense> {
        if hosts.run.config.expect_channel().license.is_none() {
            return Plan::skip("no engine license is configured");
        }
        Plan::for_each(hosts, "every engine has its license", |id, host| {
            let file = wanted(&hosts.run, &host.facts)?;
            let why = match host.facts.files.secret_hashes.get(&file.path) {
                Some(hash) if *hash == file.sha256() => return None,
                Some(_) => "the engine has another license",
                None => "the engine has no license",
            };
            let change = WriteLicense { path: file.path };
            Some(Step::new(id, change, why, Disruption::Live))
        })
    }

    fn values(&self, step: &Step<&WriteLicense>, hosts: &Hosts) -> Value {
        json!(wanted(&hosts.run, &hosts[step.host].facts).map(|file| file.sha256()))
    }

    fn predict(&self, step: &Step<&WriteLicense>, hosts: &mut Hosts) {
        let file = wanted(&hosts.run, &hosts[step.host].facts);
        let facts = &mut hosts[step.host].facts;
        facts
            .files
            .secret_hashes
            .extend(file.map(SecretFile::into_fact));
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&WriteLicense>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let facts = &hosts[step.host].facts;
        let Some(file) = wanted(&cx.run, facts) else {
            return Ok(());
        };
        let mut owned = facts.files.owned.clone();
        let actions = file.write(&*facts.platform()?, &mut owned);
        execute(cx, step.host, &actions).await
    }
}
