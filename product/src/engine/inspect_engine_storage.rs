//! Inspects an engine's data directories if new settings could hide existing data after a restart.

use async_trait::async_trait;
use configurer::storage::{Layout, Settings};
use phase::{Context, Failure, Finding, HostId, Observe};

use crate::engine::storage::{self, Change};
use crate::engine::{configure_mcr, versions};
use crate::facts::{EngineState, Facts};
use crate::host::prepare_hosts;
use crate::run::failure::explain;
use crate::run::{Hosts, MkeDomain, Run};

pub struct InspectEngineStorage;

/// Returns the settings that an existing engine will start with, if this run starts or restarts it.
fn next_settings(run: &Run, id: HostId, facts: &Facts) -> Option<Settings> {
    if facts.engine.state == EngineState::Absent || !run.may_change(id) || !facts.has_root() {
        return None;
    }
    if let Some(change) = configure_mcr::change(run, id, facts) {
        return Settings::of_file(Some(change.text()));
    }
    let restarts = facts.is_unresponsive()
        || facts.engine.needs_restart
        || !facts.packages.broken.is_empty()
        || versions::outdated(run, id, facts).is_some()
        || prepare_hosts::changes_proxies(run, id, facts);
    restarts.then(|| Settings::of_file(facts.files.texts.daemon_json.as_deref()))?
}

/// Rejects settings that would make a node lose its data.
pub(crate) fn findings(hosts: &Hosts, id: HostId, facts: &Facts) -> Vec<Finding> {
    let Some(next) = next_settings(&hosts.run, id, facts) else {
        return Vec::new();
    };
    // If swarm membership is unknown from both the engine and the disk, check the node list.
    if facts.is_unresponsive() && facts.engine.layout.is_none() {
        let mut nodes = hosts.cluster.nodes.values();
        if !nodes.any(|node| node.hostname.eq_ignore_ascii_case(&facts.system.hostname)) {
            return Vec::new();
        }
    }
    let finding = |change: &Change| Finding::error(id, change.message(), change.hint(facts));
    let changes = storage::changes(facts, &next);
    changes.iter().map(finding).collect()
}

#[async_trait]
impl Observe<MkeDomain> for InspectEngineStorage {
    fn id(&self) -> &'static str {
        "inspect-engine-storage"
    }

    fn title(&self) -> &'static str {
        "Inspect engine storage"
    }

    fn is_lookup(&self) -> bool {
        true
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        next_settings(run, id, facts).is_some_and(|next| {
            facts.is_unresponsive()
                || facts.files.has_drop_ins
                || !storage::changes(facts, &next).is_empty()
        })
    }

    async fn observe(
        &self,
        cx: &Context<MkeDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        // Validation rejects hosts without a supported platform.
        let (Some(next), Ok(platform)) = (next_settings(&cx.run, id, facts), facts.platform())
        else {
            return Ok(());
        };
        // The first pass may find flags that point to another directory.
        for _ in 0..2 {
            let roots = storage::roots(facts, &next);
            let Some(command) = platform.read_storage(&roots) else {
                break;
            };
            let output = cx.run.host(id)?.run(command).await;
            let output = output
                .map_err(|error| explain("cannot read where the engine keeps its data", &error))?;
            facts.engine.layout = Some(Layout::parse(&output.stdout_text(), &roots));
            if storage::roots(facts, &next) == roots {
                break;
            }
        }
        Ok(())
    }
}
