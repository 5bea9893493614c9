//! Probes what the checks of `files` need: their owners, and their effect on the engine's service.

use async_trait::async_trait;
use configurer::storage::Settings;
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe};

use crate::engine::configure_mcr::planned_text;
use crate::engine::inspect_engine_storage::{read_layout, validate};
use crate::engine::{service, service_checks, storage};
use crate::facts::{EngineState, Facts};
use crate::host::{file_checks, files};
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Job, Run};

pub(crate) struct InspectFiles;

#[async_trait]
impl Observe<ClusterDomain> for InspectFiles {
    fn id(&self) -> &'static str {
        "inspect-files"
    }

    fn title(&self) -> &'static str {
        "Inspect files"
    }

    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Gather
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        // A file that has hidden the data of the engine may be corrected already.
        let may_miss_data = facts.engine_runs() && !facts.has_swarm_state();
        run.may_change(id)
            && facts.has_root()
            && facts.platform().is_ok()
            && (may_miss_data || !files::edits(run, id, facts).is_empty())
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        let run = &*cx.run;
        let (accounts, platform) = (file_checks::accounts(run, id, facts), facts.platform()?);
        if let Some(command) = platform
            .find_missing_accounts(&accounts)
            .filter(|_| !accounts.is_empty())
        {
            let output = run.host(id)?.run(command).await;
            let output =
                output.map_err(|error| explain("cannot look up the owners of `files`", &error))?;
            facts.probed.missing_accounts =
                output.stdout_text().lines().map(str::to_owned).collect();
        }
        // Any file may be an `EnvironmentFile`, so only the unit shows which ones matter.
        facts.probed.service_edits = files::edits(run, id, facts);
        let text = planned_text(run, id, facts);
        read_layout(run, id, facts, text.as_deref()).await?;
        let (found, planned) = (service::found(facts), service::planned(facts));
        let edits = &mut facts.probed.service_edits;
        edits.retain(|edit| {
            found.depends_on(&edit.path)
                || planned.depends_on(&edit.path)
                || service_checks::removes_input(edit, &planned, text.as_deref())
        });
        if !edits.is_empty() && facts.engine.state != EngineState::Absent {
            validate(run, id, facts, text.as_deref()).await?;
        }
        if matches!(run.inputs.job, Job::Apply(_))
            && planned.doubt.is_none()
            && let Some(file) = Settings::of_file(text.as_deref())
        {
            facts.probed.unused_data =
                storage::unused_data(facts, &storage::with_flags(file, &planned));
        }
        Ok(())
    }
}
