//! Upgrades engines that are older than the version in the configured channel.
//!
//! Managers are upgraded one at a time, the leader last, with a health check after each. Workers
//! are upgraded a few at a time. MSR hosts are upgraded one at a time.

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use config::Role;
use phase::{Context, Disruption, Effect, Failure, HostId, Known, Plan, Step};
use serde::Serialize;
use serde_json::{Value, json};

use crate::baseline;
use crate::discovery::gather;
use crate::drain::{DrainScope, is_drainable};
use crate::engine::configure_mcr::Reader;
use crate::engine::versions::outdated;
use crate::engine::{self, download_packages, install_mcr, turn};
use crate::facts::{Facts, LABEL_DRAINED};
use crate::host::actions::execute;
use crate::maintenance::rolling_upgrade::{
    NodeStep, REVERT, REVERT_AND_RETURN, Upgrade, wait_for_managers, wait_for_replica,
};
use crate::run::{ClusterDomain, Hosts};

pub struct UpgradeMcr;

#[derive(Debug, Serialize)]
pub struct ReplaceEngine {
    from: String,
    /// The newest version in the channel, if the repository reports it.
    to: Option<String>,
    channel: String,
}

impl fmt::Display for ReplaceEngine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, channel } = self;
        match to {
            Some(to) => write!(f, "upgrade MCR {from} → {to}"),
            None => write!(f, "upgrade MCR {from} to that of channel {channel}"),
        }
    }
}

fn steps(hosts: &Hosts, id: HostId, facts: &Facts) -> Vec<Step<NodeStep<ReplaceEngine>>> {
    let run = &hosts.run;
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    let is_marked = node.is_some_and(|node| node.labels.contains_key(LABEL_DRAINED));
    let back = |why| NodeStep::returning(id, why);
    let Some(from) = outdated(run, id, facts) else {
        // A restart with corrected settings may follow, and is then the repair of a broken host.
        let is_held = facts
            .node_id()
            .is_some_and(|node| hosts.cluster.stays_drained(node));
        let is_due = is_marked && !is_held && !baseline::is_broken(run, id);
        let back = is_due.then(|| back("an upgrade was interrupted"));
        return back.into_iter().collect();
    };
    let why = "the channel has newer engines";
    let change = ReplaceEngine {
        from,
        to: facts.probed.newest_engine.clone(),
        channel: run.config.expect_channel().name.clone(),
    };
    let replace = Step::new(id, NodeStep::Change(change), why, Disruption::Restart)
        .doing([Effect::StopsEngine])
        .of_kind(phase::StepKind::Upgrade);
    if is_drainable(hosts, id) {
        return NodeStep::around_all(id, vec![replace.on_failure(REVERT_AND_RETURN)], why);
    }
    let back = is_marked.then(|| back(why));
    [replace.on_failure(REVERT)]
        .into_iter()
        .chain(back)
        .collect()
}

/// Returns whether a host has the same packages and settings as `before`, and its engine still serves.
fn is_unchanged(before: &Facts, now: &Facts) -> bool {
    now.engine_runs()
        && now.swarm.state == before.swarm.state
        && now.packages.database_error.is_none()
        && now.packages.broken.is_empty()
        && now.packages.installed == before.packages.installed
        && now.files.hashes.daemon_json == before.files.hashes.daemon_json
}

#[async_trait]
impl Upgrade for UpgradeMcr {
    type Change = ReplaceEngine;

    const SCOPE: DrainScope = DrainScope::Everything;

    fn names(&self, role: Role) -> (&'static str, &'static str) {
        match role {
            Role::Manager => ("upgrade-mcr", "Upgrade MCR on managers"),
            Role::Worker => ("upgrade-mcr-on-workers", "Upgrade MCR on workers"),
            Role::Msr => ("upgrade-mcr-on-msr", "Upgrade MCR on MSR hosts"),
        }
    }

    fn plan(&self, hosts: &Hosts) -> Plan<NodeStep<ReplaceEngine>> {
        let all = hosts.facts();
        let mut steps: Vec<Step<NodeStep<ReplaceEngine>>> = all
            .flat_map(|(id, facts)| steps(hosts, id, facts))
            .collect();
        steps.sort_by_key(|step| hosts[step.host].facts.restart_order());
        Plan::steps_or_skip(steps, "no engine needs an upgrade")
    }

    fn values(change: &ReplaceEngine, hosts: &Hosts) -> Value {
        json!([change.to, install_mcr::source(&hosts.run)])
    }

    fn predict(id: HostId, _: &ReplaceEngine, hosts: &mut Hosts) {
        let run = Arc::clone(&hosts.run);
        turn::predict(Reader::Upgraded, id, hosts);
        let host = &mut hosts[id];
        host.notes.mke_disturbed = true;
        host.facts.engine.version = Some(Known::AfterApply);
        host.facts.engine.started = Some(Known::AfterApply);
        host.facts.engine.needs_restart = false;
        install_mcr::predict_repository(&run, &mut host.facts);
    }

    async fn prepare(
        cx: &Context<ClusterDomain>,
        id: HostId,
        hosts: &mut Hosts,
    ) -> Result<bool, Failure> {
        let host = &mut hosts[id];
        host.notes.before_upgrade.push(Arc::new(host.facts.clone()));
        install_mcr::prepare(cx, id, hosts).await?;
        Ok(true)
    }

    async fn upgrade(
        cx: &Context<ClusterDomain>,
        id: HostId,
        _: &Self::Change,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        install_mcr::install(cx, id, hosts).await
    }

    async fn wait(
        cx: &Context<ClusterDomain>,
        id: HostId,
        change: &ReplaceEngine,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let platform = hosts[id].facts.platform()?;
        let restarted =
            engine::restart::restart_if_outdated(cx, id, &*platform, change.to.as_deref()).await;
        let swarm = match restarted {
            Ok(swarm) => swarm,
            Err(failure) => return Err(turn::undo(cx, id, hosts, failure).await),
        };
        download_packages::remove(cx, id, &hosts[id]).await?;
        hosts[id].notes.has_download = false;
        hosts[id].notes.before_upgrade.clear();
        turn::confirm(cx, id, hosts).await?;
        match swarm.is_manager {
            true => wait_for_managers(cx, id, hosts).await,
            false => wait_for_replica(cx, id, hosts).await,
        }
    }

    /// Restores the package sources. `turn::undo` has restored `daemon.json`.
    async fn revert(
        cx: &Context<ClusterDomain>,
        id: HostId,
        hosts: &Hosts,
    ) -> Result<bool, Failure> {
        let download = download_packages::pending(&cx.run, &hosts[id]);
        // After a lost connection, the package manager of an earlier attempt may still be running.
        let (Some(download), [before]) = (download, &hosts[id].notes.before_upgrade[..]) else {
            return Ok(false);
        };
        if !is_unchanged(before, &gather(&cx.run, id).await?) {
            return Ok(false);
        }
        let record = before.platform()?.record(&before.files.owned);
        // A full disk also prevents these writes, but the engine still serves.
        if let Err(failure) = execute(cx, id, &[download.restore_sources(), record]).await {
            let message = format!(
                "the upgrade has changed no package, but the package sources may name the new channel: {failure}"
            );
            let hint = "correct the cause, and run again before an unattended upgrade installs the new engine";
            cx.warn(Some(id), message, Some(hint));
            return Ok(true);
        }
        let message = "the upgrade has changed no package, so the host keeps its engine and its package sources";
        cx.warn(Some(id), message, None);
        Ok(true)
    }
}
