//! Writes the Kubernetes cloud provider configuration. The kubelet does not start without it, so
//! each host gets the file before MKE is deployed there.

use std::fmt;

use async_trait::async_trait;
use configurer::secret_files::SecretFile;
use phase::{Context, Disruption, Failure, Phase, Plan, Step};
use serde::Serialize;
use serde_json::{Value, json};

use crate::facts::Facts;
use crate::host::actions::execute;
use crate::run::{Aspect, ClusterDomain, Hosts, Run};

pub struct ConfigureCloudProvider;

#[derive(Debug, Serialize)]
pub struct WriteCloudConfig {
    pub provider: String,
    pub path: String,
}

impl fmt::Display for WriteCloudConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "write {} for the cloud `{}`", self.path, self.provider)
    }
}

/// Returns the desired configuration file, if any.
fn wanted(run: &Run, facts: &Facts) -> Option<SecretFile> {
    let cloud = run.config.expect_mke().cloud.as_ref()?;
    // Validation rejects hosts without a supported platform.
    let platform = facts.platform().ok()?;
    platform.cloud_config(&cloud.provider, cloud.config_data.clone()?)
}

#[async_trait]
impl Phase<ClusterDomain> for ConfigureCloudProvider {
    type Change = WriteCloudConfig;

    fn id(&self) -> &'static str {
        "configure-cloud-provider"
    }

    fn title(&self) -> &'static str {
        "Configure the cloud provider"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<WriteCloudConfig> {
        let cloud = hosts.run.config.expect_mke().cloud.as_ref();
        let Some(cloud) = cloud.filter(|cloud| cloud.config_data.is_some()) else {
            return Plan::skip("no cloud configuration is given");
        };
        Plan::for_each(hosts, "every host has the configuration", |id, host| {
            let file = wanted(&hosts.run, &host.facts)?;
            let why = match host.facts.files.secret_hashes.get(&file.path) {
                Some(hash) if *hash == file.sha256() => return None,
                Some(_) => "the configuration differs",
                None => "the host does not have it",
            };
            let change = WriteCloudConfig {
                provider: cloud.provider.clone(),
                path: file.path,
            };
            Some(Step::new(id, change, why, Disruption::Live))
        })
    }

    fn values(&self, step: &Step<&WriteCloudConfig>, hosts: &Hosts) -> Value {
        json!(wanted(&hosts.run, &hosts[step.host].facts).map(SecretFile::into_fact))
    }

    fn predict(&self, step: &Step<&WriteCloudConfig>, hosts: &mut Hosts) {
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
        step: &Step<&WriteCloudConfig>,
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
