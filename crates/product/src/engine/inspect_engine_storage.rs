//! Probes the facts that [`next_start`] needs: the flags of the engine's service, its data
//! directories, and whether it accepts a daemon.json that launchpad has not tested.

use std::collections::BTreeMap;

use async_trait::async_trait;
use configurer::storage::{Layout, Settings};
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe};

use crate::engine::{next_start, refused_setting, storage};
use crate::facts::{EngineState, Facts, text_hash};
use crate::run::failure::explain;
use crate::run::{MkeDomain, Run};

/// Contains the daemon.json that each host will start with.
pub(crate) struct InspectEngineStorage(pub(crate) BTreeMap<HostId, Option<String>>);

/// Returns whether a node has settings from outside launchpad that only its engine can validate.
fn is_doubtful(facts: &Facts) -> bool {
    let text = facts.files.texts.daemon_json.as_deref();
    let is_own =
        text.is_none_or(|text| facts.files.owned.owns_file(facts.paths().daemon_json, text));
    let settings = || next_start::parse(text).into_iter().flatten().collect();
    facts.has_swarm_state()
        && (!is_own || facts.engine.needs_restart)
        && !config::settings_to_validate(&settings()).is_empty()
}

/// Returns the storage settings in `text`, if the facts do not suffice to judge a start with them.
fn unclear_settings(facts: &Facts, text: Option<&str>) -> Option<Settings> {
    if facts.engine.state == EngineState::Absent || !facts.has_root() {
        return None;
    }
    Settings::of_file(text).filter(|next| {
        facts.is_unresponsive()
            || facts.files.has_drop_ins
            || is_doubtful(facts)
            || !storage::changes(facts, next).is_empty()
    })
}

/// Completes the facts of a host for a start with `text` as its daemon.json.
pub(crate) async fn inspect(
    run: &Run,
    id: HostId,
    facts: &mut Facts,
    text: Option<&str>,
) -> Result<(), Failure> {
    // Validation rejects hosts without a supported platform.
    let (Some(next), Ok(platform)) = (unclear_settings(facts, text), facts.platform()) else {
        return Ok(());
    };
    // The first pass may find flags that point to another directory.
    for _ in 0..2 {
        let roots = storage::roots(facts, &next);
        let Some(command) = platform.read_storage(&roots) else {
            break;
        };
        let output = run.host(id)?.run(command).await;
        let output = output
            .map_err(|error| explain("cannot read where the engine keeps its data", &error))?;
        facts.probed.layout = Some(Layout::parse(&output.stdout_text(), &roots));
        if storage::roots(facts, &next) == roots {
            break;
        }
    }
    if let Some(text) = text.filter(|_| is_doubtful(facts))
        && let Err(error) = run
            .host(id)?
            .run(platform.check_settings(text.into()))
            .await
    {
        let unknown = || explain("cannot validate the settings of the engine", &error);
        let (_, _, stderr) = error.exited().ok_or_else(unknown)?;
        let settings = next_start::parse(Some(text)).unwrap_or_default();
        let reason = match refused_setting::mentioned_key(&settings, stderr) {
            Some(key) => format!("has `{key}`, which `dockerd --validate` rejects"),
            None => "is rejected by `dockerd --validate`".to_owned(),
        };
        facts.probed.rejected_settings = Some((text_hash(text), reason));
    }
    Ok(())
}

#[async_trait]
impl Observe<MkeDomain> for InspectEngineStorage {
    fn id(&self) -> &'static str {
        "inspect-engine-storage"
    }

    fn title(&self) -> &'static str {
        "Inspect engine storage"
    }

    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Gather
    }

    fn is_needed(&self, _: &Run, id: HostId, facts: &Facts) -> bool {
        let text = self.0.get(&id);
        text.is_some_and(|text| unclear_settings(facts, text.as_deref()).is_some())
    }

    async fn observe(
        &self,
        cx: &Context<MkeDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        inspect(
            &cx.run,
            id,
            facts,
            self.0.get(&id).and_then(Option::as_deref),
        )
        .await
    }
}
