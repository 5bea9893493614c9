//! Tests new engine settings on one host before rolling them out to the others. This is needed only
//! if the engines cannot validate the settings without starting.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;
use phase::plan::Edit;
use phase::{Context, Disruption, Domain as _, Effect, Failure, HostId, Phase, Plan, Scope, Step};
use serde::Serialize;
use serde_json::Value;

use crate::engine::configure_mcr::{ConfigureMcr, WriteDaemonJson};
use crate::engine::install_mcr::{InstallEngine, InstallMcr};
use crate::engine::versions::needs_new_engine;
use crate::engine::{configure_mcr, install_mcr, next_start};
use crate::facts::{EngineState, Facts};
use crate::maintenance::restart_mcr::{self, RestartEngine, RestartMcr};
use crate::maintenance::rolling_upgrade::{NodeStep, Rolling};
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};

pub struct ProveSettings;

#[derive(Debug, Serialize)]
#[serde(untagged)]
pub enum Prove {
    Write(WriteDaemonJson),
    Restart(NodeStep<RestartEngine>),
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

/// Returns the settings that can be tested only by starting the engine, because the host's engine
/// cannot validate them or is not installed yet.
pub(crate) fn untested_settings(run: &Run, id: HostId, facts: &Facts) -> Option<String> {
    let mut settings = BTreeMap::from_iter(run.daemon_json(id, facts));
    settings.retain(|key, _| !needs_new_engine(run, id, facts, key));
    let doubtful = config::settings_to_validate(&settings);
    let is_needed = next_start::cannot_validate(facts) || facts.engine.state == EngineState::Absent;
    (is_needed && !doubtful.is_empty()).then(|| format!("{doubtful:?}"))
}

/// Picks one test host for each set of untested settings that several hosts share. Prefers workers,
/// then managers other than the leader. A node whose role changes must not restart yet.
fn test_hosts(hosts: &Hosts) -> Vec<(HostId, WriteDaemonJson)> {
    let mut groups: BTreeMap<String, Vec<(HostId, WriteDaemonJson)>> = BTreeMap::new();
    for (id, facts) in hosts.facts() {
        if hosts.run.may_change(id)
            && let Some(doubtful) = untested_settings(&hosts.run, id, facts)
            && let Some(change) = configure_mcr::change(&hosts.run, id, facts)
        {
            groups.entry(doubtful).or_default().push((id, change));
        }
    }
    let several = groups.into_values().filter(|group| group.len() > 1);
    let cost = |(id, _): &(HostId, WriteDaemonJson)| {
        let facts = &hosts[*id].facts;
        (
            hosts.run.changes_role(*id, facts),
            hosts.run.is_manager(*id),
            // Such a host is out of service already.
            !hosts.cluster.pending_hooks.contains(id) && !ClusterDomain::goes_first(hosts, *id),
            facts.swarm.is_leader,
        )
    };
    several
        .filter_map(|group| group.into_iter().min_by_key(cost))
        .collect()
}

/// Returns the steps that start the engine of a test host with its new settings.
fn start(hosts: &Hosts, id: HostId, why: &str) -> Vec<Step<Prove>> {
    if let Some((install, _)) = install_mcr::change(&hosts.run, &hosts[id].facts) {
        let install = Step::new(id, Prove::Install(install), why, Disruption::Live);
        return vec![install.doing([Effect::StartsEngine])];
    }
    let steps = NodeStep::with_hooks(restart_mcr::steps(hosts, id, why), hosts).into_iter();
    let wrap = |step: Step<_>| {
        step.with_change(())
            .with_change(Prove::Restart(step.change))
    };
    steps.map(wrap).collect()
}

/// Returns the phase that restarts the engine of a step's host.
fn restart(step: &Step<&Prove>, hosts: &Hosts) -> Rolling<RestartMcr> {
    Rolling(RestartMcr, hosts.run.role(step.host))
}

#[async_trait]
impl Phase<ClusterDomain> for ProveSettings {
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
        let steps = test_hosts(hosts).into_iter().flat_map(|(id, change)| {
            let why = "other hosts get these settings only if this engine starts with them";
            let write = Step::new(id, Prove::Write(change), why, Disruption::Live);
            let write = write.doing([Effect::WritesEngineSettings]);
            [write].into_iter().chain(start(hosts, id, why))
        });
        Plan::steps_or_skip(
            steps.collect(),
            "no setting has to be tried on one host first",
        )
    }

    fn values(&self, step: &Step<&Prove>, hosts: &Hosts) -> Value {
        match step.change {
            Prove::Write(change) => ConfigureMcr.values(&step.with_change(change), hosts),
            Prove::Restart(change) => restart(step, hosts).values(&step.with_change(change), hosts),
            Prove::Install(change) => InstallMcr.values(&step.with_change(change), hosts),
        }
    }

    fn edits(&self, step: &Step<&Prove>, hosts: &Hosts) -> Vec<Edit> {
        match step.change {
            Prove::Write(change) => ConfigureMcr.edits(&step.with_change(change), hosts),
            Prove::Restart(change) => restart(step, hosts).edits(&step.with_change(change), hosts),
            Prove::Install(_) => Vec::new(),
        }
    }

    fn predict(&self, step: &Step<&Prove>, hosts: &mut Hosts) {
        match step.change {
            Prove::Write(change) => ConfigureMcr.predict(&step.with_change(change), hosts),
            Prove::Restart(change) => {
                restart(step, hosts).predict(&step.with_change(change), hosts);
            }
            Prove::Install(change) => InstallMcr.predict(&step.with_change(change), hosts),
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Prove>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        match step.change {
            Prove::Write(change) => ConfigureMcr.run(cx, &step.with_change(change), hosts).await,
            Prove::Restart(change) => {
                restart(step, hosts)
                    .run(cx, &step.with_change(change), hosts)
                    .await
            }
            Prove::Install(change) => InstallMcr.run(cx, &step.with_change(change), hosts).await,
        }
    }

    async fn clean_up(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Prove>,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        let Prove::Restart(change) = step.change else {
            return Ok(false);
        };
        let phase = restart(step, hosts);
        phase.clean_up(cx, &step.with_change(change), hosts).await
    }
}
