//! Lets one engine start with changed settings before others get them, where engines cannot check them.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use config::Version;
use phase::{Context, Disruption, Failure, HostId, Phase, Plan, Scope, Step};
use serde::Serialize;
use serde_json::Value;

use crate::engine::configure_mcr::{ConfigureMcr, WriteDaemonJson};
use crate::engine::install_mcr::{InstallEngine, InstallMcr};
use crate::engine::{configure_mcr, install_mcr};
use crate::facts::{EngineState, Facts};
use crate::maintenance::restart_mcr::{RestartEngine, RestartMcr};
use crate::run::{Aspect, Cluster, Hosts, MkeDomain, Run};

/// The first major version that checks its settings without being started (`dockerd --validate`).
const CHECKS_ITSELF: u64 = 23;

/// Proves settings.
pub struct ProveSettings;

/// Write the settings, or restart the engine with them.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum Prove {
    /// Write the engine's configuration file.
    Write(WriteDaemonJson),
    /// Restart the engine.
    Restart(RestartEngine),
    /// Install the engine.
    Install(InstallEngine),
}

impl fmt::Display for Prove {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Write(change) => change.fmt(f),
            Self::Restart(change) => change.fmt(f),
            Self::Install(change) => change.fmt(f),
        }
    }
}

/// Returns the settings that only a start of the engine can prove, if a host has to: one that runs cannot
/// check them, or there is none yet.
fn to_prove(run: &Run, id: HostId, facts: &Facts) -> Option<String> {
    let version = facts.engine_version().map(Version::parse);
    let cannot_check =
        version.is_some_and(|version| version.is_ok_and(|version| version.major() < CHECKS_ITSELF));
    let settings = run.daemon_json(id, facts).into_iter().collect();
    let doubtful = config::settings_to_validate(&settings);
    let is_needed = cannot_check || facts.engine.state == EngineState::Absent;
    (is_needed && !doubtful.is_empty()).then(|| format!("{doubtful:?}"))
}

/// Returns one host for each doubt that several hosts share: a worker if there is one, else no leader.
fn chosen(hosts: &Hosts) -> Vec<(HostId, WriteDaemonJson)> {
    let mut groups: BTreeMap<String, Vec<(HostId, WriteDaemonJson)>> = BTreeMap::new();
    for (id, facts) in hosts.facts() {
        if let Some(doubtful) = to_prove(&hosts.run, id, facts)
            && let Some(change) = configure_mcr::change(&hosts.run, id, facts)
        {
            groups.entry(doubtful).or_default().push((id, change));
        }
    }
    let several = groups.into_values().filter(|group| group.len() > 1);
    let cost = |(id, _): &(HostId, WriteDaemonJson)| {
        let facts = &hosts[*id].facts;
        (hosts.run.is_manager(*id), facts.swarm.is_leader)
    };
    several
        .filter_map(|group| group.into_iter().min_by_key(cost))
        .collect()
}

#[async_trait]
impl Phase<MkeDomain> for ProveSettings {
    type Change = Prove;

    fn id(&self) -> &'static str {
        "prove-settings"
    }

    fn title(&self) -> &'static str {
        "Test engine settings on one host"
    }

    fn scope(&self, run: &Run, _: &Cluster) -> Scope {
        Scope::Together(run.ids().collect())
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Prove> {
        let steps = chosen(hosts).into_iter().flat_map(|(id, change)| {
            let why = "other hosts get these settings only if this engine starts with them";
            let start = match install_mcr::change(&hosts.run, &hosts[id].facts) {
                Some((install, _)) => Step::new(id, Prove::Install(install), why, Disruption::Live),
                None => Step::new(id, Prove::Restart(RestartEngine), why, Disruption::Restart),
            };
            [
                Step::new(id, Prove::Write(change), why, Disruption::Live),
                start,
            ]
        });
        Plan::steps_or_skip(
            steps.collect(),
            "no setting has to be tried on one host first",
        )
    }

    fn values(&self, step: &Step<&Prove>, hosts: &Hosts) -> Value {
        match step.change {
            Prove::Write(change) => ConfigureMcr.values(&step.with_change(change), hosts),
            Prove::Restart(_) => Value::Null,
            Prove::Install(change) => InstallMcr.values(&step.with_change(change), hosts),
        }
    }

    fn predict(&self, step: &Step<&Prove>, hosts: &mut Hosts) {
        match step.change {
            Prove::Write(change) => ConfigureMcr.predict(&step.with_change(change), hosts),
            Prove::Restart(change) => {
                let role = hosts.run.role(step.host);
                RestartMcr(role).predict(&step.with_change(change), hosts);
            }
            Prove::Install(change) => InstallMcr.predict(&step.with_change(change), hosts),
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&Prove>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        match step.change {
            Prove::Write(change) => ConfigureMcr.run(cx, &step.with_change(change), hosts).await,
            Prove::Restart(change) => {
                let role = cx.run.role(step.host);
                RestartMcr(role)
                    .run(cx, &step.with_change(change), hosts)
                    .await
            }
            Prove::Install(change) => InstallMcr.run(cx, &step.with_change(change), hosts).await,
        }
    }
}
