//! Removes the entries of `files` that launchpad created, at the end of a reset.

use async_trait::async_trait;
use phase::{Context, Disruption, Failure, Phase, Plan, Step, StepKind};
use serde_json::Value;

use crate::host::actions::execute;
use crate::host::files::FileChanges;
use crate::run::{Aspect, ClusterDomain, Hosts};

pub(crate) struct RemoveFiles;

#[async_trait]
impl Phase<ClusterDomain> for RemoveFiles {
    type Change = FileChanges;

    fn id(&self) -> &'static str {
        "remove-files"
    }

    fn title(&self) -> &'static str {
        "Remove files"
    }

    fn plan(&self, hosts: &Hosts) -> Plan<FileChanges> {
        Plan::for_each(hosts, "launchpad has created no files", |id, host| {
            let change = FileChanges::decide(&[], &[], &host.facts)?;
            let step = Step::new(id, change, "the cluster is reset", Disruption::Live);
            Some(step.of_kind(StepKind::Remove))
        })
    }

    /// Returns no values, because the removal of the engine may take some of the files with it.
    fn values(&self, _: &Step<&FileChanges>, _: &Hosts) -> Value {
        Value::Null
    }

    fn predict(&self, step: &Step<&FileChanges>, hosts: &mut Hosts) {
        let configured = hosts.run.host_config(step.host).files.clone();
        let facts = &mut hosts[step.host].facts;
        step.change.predict(&configured, facts);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&FileChanges>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let facts = &hosts[step.host].facts;
        step.change.run_removals(cx, step.host, facts).await?;
        let actions = facts
            .platform()?
            .clean_up(&[], Some(&step.change.owned(facts)));
        execute(cx, step.host, &actions).await
    }
}
