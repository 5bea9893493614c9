//! Asks MKE whether it has the configured license and settings, unless the records of the install show that.

use std::sync::Arc;

use async_trait::async_trait;
use config::Agreement;
use phase::{Context, Failure, HostId, Observe};
use secrecy::ExposeSecret as _;

use crate::facts::{Facts, MkeInputs};
use crate::mke::license::Fingerprint;
use crate::mke::settings;
use crate::run::failure::{log_unknown, with_stderr};
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::install_settings::{MKE_CONFIG, MKE_LICENSE};

pub(crate) struct InspectSettings;

#[async_trait]
impl Observe<ClusterDomain> for InspectSettings {
    fn id(&self) -> &'static str {
        "inspect-settings"
    }

    fn title(&self) -> &'static str {
        "Inspect the MKE settings"
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        let mke = run.config.expect_mke();
        let is_configured = mke.license.is_some() || mke.config_data.is_some();
        is_configured
            && run.is_manager(id)
            && facts.swarm.is_leader
            && facts.mke_health().is_healthy()
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let hosts = Hosts::new(Arc::clone(&cx.run), [(id, facts.clone())].into());
        let mut inputs = MkeInputs::default();
        if MKE_LICENSE.is_unconfirmed(&hosts) {
            inputs.license = license(cx, id).await.unwrap_or_default();
        }
        if MKE_CONFIG.is_unconfirmed(&hosts) {
            inputs.settings = document(cx, id, &hosts).await.unwrap_or_default();
        }
        facts.probed.mke_inputs = Some(inputs);
        Ok(())
    }
}

async fn license(cx: &Context<ClusterDomain>, id: HostId) -> Option<Agreement> {
    let configured = Fingerprint::of(cx.run.config.expect_mke().license.as_ref()?.expose_secret())?;
    match Fingerprint::read(&cx.run, id).await {
        Ok(actual) => Some(configured.compare(actual)),
        Err(failure) => {
            log_unknown(cx, id, "the license", &with_stderr(&failure));
            None
        }
    }
}

/// `check settings` shows why the result is unknown.
async fn document(cx: &Context<ClusterDomain>, id: HostId, hosts: &Hosts) -> Option<Agreement> {
    let configured = cx.run.config.expect_mke().settings().ok()?;
    let actual = settings::read(cx, id, hosts).await.ok()?.ok()?;
    Some(configured.agreement(&actual))
}
