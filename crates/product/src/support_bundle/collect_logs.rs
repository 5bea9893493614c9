//! Collects logs and diagnostics from each host for a support bundle.

use std::sync::Arc;

use async_trait::async_trait;
use configurer::diagnostics::{Part, Parts};
use phase::failure::chain;
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe};

use crate::facts::Facts;
use crate::run::ClusterDomain;
use crate::support_bundle::{SupportBundle, directory_of};

pub struct CollectLogs(pub Arc<SupportBundle>);

#[async_trait]
impl Observe<ClusterDomain> for CollectLogs {
    fn id(&self) -> &'static str {
        "collect-logs"
    }

    fn title(&self) -> &'static str {
        "Collect logs"
    }

    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Gather
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let bundle = &self.0;
        let directory = directory_of(cx.roster.name(id));
        let mark = format!("launchpad-{}", cx.run.run_id);
        let command = match facts.platform() {
            Ok(platform) => platform.show_state(&mark, bundle.lines),
            Err(failure) => {
                bundle.record_missing(&directory, &failure.to_string());
                return Ok(());
            }
        };
        let settings = facts.files.texts.daemon_json.as_deref().unwrap_or_default();
        let settings = serde_json::from_str(settings).unwrap_or_default();
        let (config, host) = (&cx.run.config, cx.run.host_config(id));
        let keep = |part: Option<Part>| {
            if let Some(Part { name, text }) = part {
                let text = config.masked_output(host, &settings, &text);
                bundle.add(&format!("{directory}/{name}"), text.as_bytes());
            }
        };
        let mut parts = Parts::default();
        let mut take = |line: &str| keep(parts.take(&mark, line));
        let ended = cx.run.host(id)?.stream(command, &mut take).await;
        keep(parts.end());
        // A failure on this host must not prevent collection from the other hosts.
        match ended {
            Ok(ended) if ended.status.success() => {}
            Ok(ended) => {
                bundle.record_missing(&directory, &format!("incomplete: {}", ended.status))
            }
            Err(error) => {
                bundle.record_missing(&directory, &format!("incomplete: {}", chain(&error)))
            }
        }
        Ok(())
    }
}
