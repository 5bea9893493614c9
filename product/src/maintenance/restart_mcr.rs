//! Restarts engines that do not respond, or whose configuration has changed.
//!
//! Managers are restarted one at a time, the leader last, with a health check after each. Workers
//! are restarted a few at a time.

use std::fmt;

use async_trait::async_trait;
use config::Role;
use configurer::Platform;
use phase::{Context, Disruption, Failure, HostId, Known, Phase, Plan, Scope, Step};
use rig::CommandError;
use serde::Serialize;

use crate::engine::{self, configure_mcr, refused_setting};
use crate::facts::{EngineState, Facts, Swarm};
use crate::host::actions::follow;
use crate::msr;
use crate::run::failure::explain_or;
use crate::run::{Aspect, Cluster, Hosts, MkeDomain, Run};
use crate::swarm::health;

/// Restarts the engines of the hosts with one role.
pub struct RestartMcr(pub Role);

#[derive(Debug, Serialize)]
pub struct RestartEngine;

impl fmt::Display for RestartEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("restart the container engine")
    }
}

/// Returns the reason why a host's engine needs a restart, if any.
fn why_restart(facts: &Facts) -> Option<String> {
    match &facts.engine.state {
        EngineState::Running if facts.engine.needs_restart => {
            Some("its configuration has changed since it was started".to_owned())
        }
        EngineState::Silent(said) => Some(format!("it does not answer: {said}")),
        EngineState::Running | EngineState::Absent => None,
    }
}

#[async_trait]
impl Phase<MkeDomain> for RestartMcr {
    type Change = RestartEngine;

    fn id(&self) -> &'static str {
        match self.0 {
            Role::Manager => "restart-mcr",
            Role::Worker => "restart-mcr-on-workers",
            Role::Msr => "restart-mcr-on-msr",
        }
    }

    fn title(&self) -> &'static str {
        match self.0 {
            Role::Manager => "Restart MCR on managers",
            Role::Worker => "Restart MCR on workers",
            Role::Msr => "Restart MCR on MSR hosts",
        }
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        engine::restart::scope(run, cluster, self.0)
    }

    fn plan(&self, hosts: &Hosts) -> Plan<RestartEngine> {
        let mut steps: Vec<Step<RestartEngine>> = hosts
            .facts()
            .filter(|(_, facts)| !hosts.run.keeps_settings(facts))
            .filter_map(|(host, facts)| Some((host, why_restart(facts)?)))
            .map(|(host, why)| Step::new(host, RestartEngine, why, Disruption::Restart))
            .collect();
        steps.sort_by_key(|step| hosts[step.host].facts.restart_order());
        Plan::steps_or_skip(steps, "every engine runs with its configuration")
    }

    fn predict(&self, step: &Step<&RestartEngine>, hosts: &mut Hosts) {
        let host = &mut hosts[step.host];
        host.notes.mke_disturbed = true;
        host.facts.engine.needs_restart = false;
        host.facts.engine.started = Some(Known::AfterApply);
        if host.facts.engine.state != EngineState::Running {
            host.facts.engine.state = EngineState::Running;
            host.facts.engine.version = Some(Known::AfterApply);
        }
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Everything)
    }

    async fn run(
        &self,
        cx: &Context<MkeDomain>,
        step: &Step<&RestartEngine>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        // Quorum may be impossible while other managers are down, so wait only after the last one.
        let is_down = |(id, facts): (HostId, &Facts)| {
            // A hung engine does not prevent the quorum if the swarm has a leader.
            let is_harmless = facts.is_hanging() && !hosts.cluster.nodes.is_empty();
            id != step.host && cx.run.is_manager(id) && facts.is_unresponsive() && !is_harmless
        };
        let is_last = !hosts.facts().any(is_down);
        let swarm = restart(cx, step.host, hosts, is_last).await?;
        // An engine that comes up with an unexpected role is reported by the second plan's checks.
        match swarm.is_manager && cx.run.is_manager(step.host) {
            true if is_last => health::gate(cx, step.host, hosts).await,
            true => Ok(()),
            false => msr::gate_after_restart(cx, step.host, hosts).await,
        }
    }
}

/// Restarts a host's engine and waits until it responds. If `has_quorum` is set, also waits until
/// the node has rejoined the swarm. Returns the host's swarm membership.
async fn restart(
    cx: &Context<MkeDomain>,
    id: HostId,
    hosts: &Hosts,
    has_quorum: bool,
) -> Result<Swarm, Failure> {
    let host = cx.run.host(id)?;
    let platform = hosts[id].facts.platform()?;
    let platform = &*platform;
    // If the step is retried after a lost connection, the engine may have been restarted already.
    if why_restart(&hosts[id].facts).is_some() {
        match configurer::run(host, &platform.restart_engine()).await {
            Ok(next) => follow(cx, id, next).await?,
            Err(error) => return Err(does_not_start(cx, id, hosts, platform, &error).await),
        }
    }
    engine::restart::wait_until_ready(cx, id, platform, has_quorum).await
}

/// Explains why an engine failed to start. If this run changed the engine settings, restores the
/// previous settings and restarts the engine.
async fn does_not_start(
    cx: &Context<MkeDomain>,
    id: HostId,
    hosts: &Hosts,
    platform: &dyn Platform,
    error: &CommandError,
) -> Failure {
    let said = error.exited().map(|(_, _, stderr)| stderr);
    let state = &hosts[id];
    if let Some(hint) = said.and_then(|said| platform.restart_hint(said)) {
        return explain_or("the engine does not start", error, hint);
    }
    let text = state
        .facts
        .files
        .texts
        .daemon_json
        .as_deref()
        .unwrap_or_default();
    let configured = &cx.run.host_config(id).mcr_config;
    let hint = refused_setting::hint_for(
        text,
        state.facts.paths().daemon_json,
        configured,
        said.unwrap_or_default(),
    );
    let former = state.notes.former_settings.as_ref();
    let Some(former) = former.filter(|_| said.is_some()) else {
        return explain_or("the engine does not start", error, hint);
    };
    cx.progress(id, "restoring the former settings of the engine");
    let what = match configure_mcr::restore_settings(cx, id, platform, former).await {
        Ok(()) => match cx.run.host(id) {
            Ok(host) if host.run(platform.restart_engine()).await.is_ok() => {
                "the engine does not start with its new settings; it runs with the former ones again"
            }
            _ => {
                "the engine does not start, neither with its new settings nor with the former ones"
            }
        },
        Err(failure) => {
            let message = format!("cannot restore the former settings of the engine: {failure}");
            cx.warn(Some(id), message, None);
            "the engine does not start with its new settings"
        }
    };
    explain_or(what, error, hint)
}
