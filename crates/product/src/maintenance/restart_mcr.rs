//! Restarts engines that do not respond, or whose configuration has changed.
//!
//! Managers are restarted one at a time, the leader last, with a health check after each. Workers
//! are restarted a few at a time. Nodes are drained first unless `spec.update.drain` is `upgrades`.

use std::fmt;

use async_trait::async_trait;
use config::{Drain, Role};
use configurer::Platform;
use phase::{Cleanup, Context, Disruption, Effect, Failure, HostId, Known, Plan, Step};
use rig::CommandError;
use secrecy::ExposeSecret;
use serde::Serialize;
use serde_json::{Value, json};

use crate::baseline;
use crate::discovery::gather;
use crate::drain::{DrainScope, is_drainable};
use crate::engine::configure_mcr::{self, Reader};
use crate::engine::restart::Quorum;
use crate::engine::{self, failed_start, refused_setting, turn};
use crate::facts::{EngineState, Facts, LABEL_DRAINED, SettingsTurn};
use crate::host::actions::follow;
use crate::maintenance::rolling_upgrade::{NodeStep, Upgrade, wait_for_managers, wait_for_replica};
use crate::run::failure::explain_or;
use crate::run::{ClusterDomain, Hosts};

const RETURN_IF_RESTORED: Cleanup =
    Cleanup::Restore("return the node to service, if the engine runs with its previous settings");

/// Restarts engines.
pub struct RestartMcr;

#[derive(Debug, Serialize)]
pub struct RestartEngine;

impl fmt::Display for RestartEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("restart the container engine")
    }
}

/// Returns the reason why a host's engine needs a restart, if any.
fn why_restart(hosts: &Hosts, id: HostId) -> Option<String> {
    let facts = &hosts[id].facts;
    let awaits_settings = hosts[id].notes.settings_turn == SettingsTurn::Awaited;
    match &facts.engine.state {
        EngineState::Running if facts.engine.needs_restart || awaits_settings => {
            Some("its configuration has changed since it was started".to_owned())
        }
        EngineState::Silent(said) => Some(format!("it does not answer: {said}")),
        EngineState::Running => facts
            .unused_data()
            .map(|path| format!("it runs without its data in {path}")),
        EngineState::Absent => None,
    }
}

/// Returns the steps that restart the engine of a host.
pub(super) fn steps(hosts: &Hosts, id: HostId, why: &str) -> Vec<Step<NodeStep<RestartEngine>>> {
    let (run, facts) = (&hosts.run, &hosts[id].facts);
    let restart = Step::new(
        id,
        NodeStep::Change(RestartEngine),
        why,
        Disruption::Restart,
    );
    // An engine that does not respond cannot stop its tasks.
    if facts.is_running_node()
        && is_drainable(hosts, id)
        && run.config.update.drain == Drain::Always
    {
        let restart = restart
            .doing([Effect::StopsEngine])
            .on_failure(RETURN_IF_RESTORED);
        return NodeStep::around_all(id, vec![restart], why);
    }
    // No earlier phase returns a broken node, because this restart may be its repair.
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    let is_marked = node.is_some_and(|node| node.labels.contains_key(LABEL_DRAINED));
    if is_marked && baseline::is_broken(run, id) {
        return vec![restart, NodeStep::returning(id, why)];
    }
    vec![restart]
}

#[async_trait]
impl Upgrade for RestartMcr {
    type Change = RestartEngine;

    const SCOPE: DrainScope = DrainScope::Everything;

    fn names(&self, role: Role) -> (&'static str, &'static str) {
        match role {
            Role::Manager => ("restart-mcr", "Restart engines on managers"),
            Role::Worker => ("restart-mcr-on-workers", "Restart engines on workers"),
            Role::Msr => ("restart-mcr-on-msr", "Restart engines on MSR hosts"),
        }
    }

    fn plan(&self, hosts: &Hosts) -> Plan<NodeStep<RestartEngine>> {
        let mut steps: Vec<_> = hosts
            .facts()
            .filter(|(_, facts)| !hosts.run.keeps_settings(facts))
            .filter_map(|(id, _)| Some(steps(hosts, id, &why_restart(hosts, id)?)))
            .flatten()
            .collect();
        steps.sort_by_key(|step| hosts[step.host].facts.restart_order());
        Plan::steps_or_skip(steps, "every engine already uses its current configuration")
    }

    /// A saved plan permits fewer steps than it lists, so the restart itself pins its drain.
    fn values(_: &RestartEngine, hosts: &Hosts) -> Value {
        match hosts.run.config.update.drain {
            Drain::Upgrades => Value::Null,
            Drain::Always => json!("drain"),
        }
    }

    fn predict(id: HostId, _: &RestartEngine, hosts: &mut Hosts) {
        turn::predict(Reader::Installed, id, hosts);
        let host = &mut hosts[id];
        host.notes.mke_disturbed = true;
        host.facts.engine.needs_restart = false;
        host.facts.engine.started = Some(Known::AfterApply);
        if host.facts.engine.state != EngineState::Running {
            host.facts.engine.state = EngineState::Running;
            host.facts.engine.version = Some(Known::AfterApply);
        }
    }

    async fn prepare(
        cx: &Context<ClusterDomain>,
        id: HostId,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        if hosts[id].facts.is_unresponsive() && engine::restart::has_recovered(cx, id).await? {
            cx.warn(
                Some(id),
                "the engine answers again, so it is not restarted",
                None,
            );
            // New settings are left to the next plan, which has the hooks and the drain of a running node.
            hosts[id].notes.settings_turn = SettingsTurn::NotNeeded;
            return Ok(false);
        }
        turn::write(cx, Reader::Installed, id, hosts).await?;
        // If the step is retried after a lost connection, the engine may have been restarted already.
        Ok(why_restart(hosts, id).is_some())
    }

    async fn upgrade(
        cx: &Context<ClusterDomain>,
        id: HostId,
        _: &Self::Change,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        let platform = hosts[id].facts.platform()?;
        match configurer::run(cx.run.host(id)?, &platform.restart_engine()).await {
            Ok(next) => follow(cx, id, next).await,
            Err(error) => {
                let failure = does_not_start(cx, id, hosts, &*platform, &error).await;
                Err(failed_start::explain(failure))
            }
        }
    }

    async fn wait(
        cx: &Context<ClusterDomain>,
        id: HostId,
        _: &Self::Change,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        // Quorum may be impossible while other managers are down, so wait only after the last one.
        let is_down = |(other, facts): (HostId, &Facts)| {
            // A hung engine does not prevent the quorum if the swarm has a leader.
            let is_harmless = facts.is_hanging() && !hosts.cluster.nodes.is_empty();
            let is_away = facts.is_unresponsive() && !is_harmless || facts.unused_data().is_some();
            other != id && cx.run.is_manager(other) && is_away
        };
        let is_last = !hosts.facts().any(is_down);
        let platform = hosts[id].facts.platform()?;
        let quorum = if is_last {
            Quorum::Expected
        } else {
            Quorum::Pending
        };
        let swarm = engine::restart::wait_until_ready(cx, id, &*platform, quorum).await?;
        turn::confirm(cx, id, hosts).await?;
        // An engine that comes up with an unexpected role is reported by the second plan's checks.
        match swarm.is_manager && cx.run.is_manager(id) {
            true if is_last => wait_for_managers(cx, id, hosts).await,
            true => Ok(()),
            false => wait_for_replica(cx, id, hosts).await,
        }
    }

    /// `does_not_start` has restored the settings. A pinned database would otherwise stay down.
    async fn revert(
        cx: &Context<ClusterDomain>,
        id: HostId,
        hosts: &Hosts,
    ) -> Result<bool, Failure> {
        let Some(former) = &hosts[id].notes.former_settings else {
            return Ok(false);
        };
        let now = gather(&cx.run, id).await?;
        Ok(now.engine_runs()
            && !now.engine.needs_restart
            && now.files.texts.daemon_json.as_deref()
                == former.text.as_ref().map(ExposeSecret::expose_secret))
    }
}

/// Explains why an engine failed to start. If this run changed the engine settings, restores the
/// previous settings and restarts the engine.
async fn does_not_start(
    cx: &Context<ClusterDomain>,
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
    let hint = engine::service::with_suspects(hint, &engine::service::current(&state.facts));
    let former = state.notes.former_settings.as_ref();
    let Some(former) = former.filter(|_| said.is_some()) else {
        return explain_or("the engine does not start", error, hint);
    };
    cx.progress(id, "restoring the previous engine settings");
    let what = match configure_mcr::restore_settings(cx, id, platform, former).await {
        Ok(()) => match cx.run.host(id) {
            Ok(host) if host.run(platform.restart_engine()).await.is_ok() => {
                "the engine does not start with its new settings; it is running with the previous \
                 ones again"
            }
            _ => "the engine does not start with either its new or its previous settings",
        },
        Err(failure) => {
            let message = format!("cannot restore the previous engine settings: {failure}");
            cx.warn(Some(id), message, None);
            "the engine does not start with its new settings"
        }
    };
    explain_or(what, error, hint)
}
