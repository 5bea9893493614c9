//! Probes the facts that [`next_start`] needs: the files of the engine's service, its data
//! directories, and whether it accepts a daemon.json that launchpad has not tested.

use std::collections::BTreeMap;

use async_trait::async_trait;
use configurer::service::Start;
use configurer::storage::{Layout, Query, Settings};
use phase::{ConcurrencyClass, Context, Failure, HostId, Observe};

use crate::engine::configure_mcr::to_validate;
use crate::engine::{next_start, refused_setting, service, storage};
use crate::facts::{EngineState, Facts};
use crate::host::files;
use crate::run::failure::explain;
use crate::run::{ClusterDomain, Run};

/// The unit names its environment files, and these may name a data directory.
const MAX_QUERIES: usize = 3;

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

fn is_readable(facts: &Facts) -> bool {
    facts.engine.state != EngineState::Absent && facts.has_root()
}

/// Like [`probe`], for a report: sends nothing unless the facts suggest a customised engine.
pub(crate) async fn inspect(
    run: &Run,
    id: HostId,
    facts: &mut Facts,
    text: Option<&str>,
) -> Result<(), Failure> {
    let is_unclear = Settings::of_file(text).is_some_and(|next| {
        facts.files.has_drop_ins
            || !facts.files.owned.created_files.is_empty()
            || is_doubtful(facts)
            || !storage::changes(facts, &next).is_empty()
    });
    match is_unclear && is_readable(facts) {
        true => probe(run, id, facts, text).await,
        false => Ok(()),
    }
}

/// Completes the facts of a host for a start with the planned files, and `text` as its daemon.json.
async fn probe(
    run: &Run,
    id: HostId,
    facts: &mut Facts,
    text: Option<&str>,
) -> Result<(), Failure> {
    read_layout(run, id, facts, text).await?;
    let start = service::planned(facts);
    let is_custom = facts.has_swarm_state() && !start.custom_files().is_empty();
    // `inspect-files` has already validated a service that the run changes.
    if facts.probed.service_edits.is_empty()
        && (is_doubtful(facts) || is_custom && start.doubt.is_none())
    {
        validate(run, id, facts, text).await?;
    }
    Ok(())
}

pub(super) async fn read_layout(
    run: &Run,
    id: HostId,
    facts: &mut Facts,
    text: Option<&str>,
) -> Result<(), Failure> {
    // Validation rejects hosts without a supported platform.
    let Ok(platform) = facts.platform() else {
        return Ok(());
    };
    let mut query = Query::default();
    for _ in 0..MAX_QUERIES {
        let previous = query.clone();
        for start in [service::found(facts), service::planned(facts)] {
            let next = storage::with_flags(Settings::of_file(text).unwrap_or_default(), &start);
            query.roots.extend(storage::roots(facts, &next));
            query.references.extend(start.references);
        }
        let Some(command) = platform.read_storage(&query).filter(|_| query != previous) else {
            break;
        };
        let output = run.host(id)?.run(command).await;
        let output = output
            .map_err(|error| explain("cannot read where the engine keeps its data", &error))?;
        facts.probed.layout = Some(Layout::parse(&output.stdout_text(), &query));
    }
    Ok(())
}

/// Lets the engine check the planned flags together with `text`.
pub(super) async fn validate(
    run: &Run,
    id: HostId,
    facts: &mut Facts,
    text: Option<&str>,
) -> Result<(), Failure> {
    let (start, Ok(platform)) = (service::planned(facts), facts.platform()) else {
        return Ok(());
    };
    let command = platform.check_settings(to_validate(run, id, facts, text.unwrap_or("{}")));
    let Err(error) = run.host(id)?.run(command.args(start.arguments())).await else {
        return Ok(());
    };
    let unknown = || explain("cannot validate the settings of the engine", &error);
    let (_, _, stderr) = error.exited().ok_or_else(unknown)?;
    // The engine opens its certificates.
    if files::edits(run, id, facts)
        .iter()
        .any(|edit| edit.content.is_some() && stderr.contains(&edit.path))
    {
        return Ok(());
    }
    let reason = rejection(facts, &start, text, stderr);
    facts.probed.rejected_settings = Some((next_start::fingerprint(&start, text), reason));
    Ok(())
}

/// Says what the engine has rejected, without quoting values.
fn rejection(facts: &Facts, start: &Start, text: Option<&str>, stderr: &str) -> String {
    let (path, settings) = (
        facts.paths().daemon_json,
        next_start::parse(text).unwrap_or_default(),
    );
    // The usage may follow the error.
    let error = stderr.lines().next().unwrap_or_default();
    let names = start
        .flags()
        .into_iter()
        .map(|flag| format!("--{}", flag.name));
    let flag = names
        .filter(|name| error.contains(name))
        .max_by_key(String::len);
    let on_host = next_start::parse(facts.files.texts.daemon_json.as_deref()).unwrap_or_default();
    let is_new = |key: &str| settings.get(key) != on_host.get(key);
    match (refused_setting::mentioned_key(&settings, stderr), flag) {
        (Some(key), _) if is_new(key) => {
            format!("`mcrConfig` has `{key}`, which `dockerd --validate` rejects")
        }
        (Some(key), _) => format!("{path} has `{key}`, which `dockerd --validate` rejects"),
        (None, Some(flag)) => format!("its service passes `{flag}`, which `dockerd` rejects"),
        (None, None) if start.custom_files().is_empty() => {
            format!("{path} is rejected by `dockerd --validate`")
        }
        (None, None) => format!("`dockerd --validate` rejects the flags of its service, or {path}"),
    }
}

#[async_trait]
impl Observe<ClusterDomain> for InspectEngineStorage {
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
        self.0.contains_key(&id) && is_readable(facts)
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        probe(
            &cx.run,
            id,
            facts,
            self.0.get(&id).and_then(Option::as_deref),
        )
        .await
    }
}
