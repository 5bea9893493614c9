//! Lifts the MKE upgrade hold from workers, a few at a time. Pods are evicted first, because the
//! new kubelet may restart all pods on the worker.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use config::Role;
use phase::{Context, Domain as _, Failure, HostId, Plan, Polled, Polling};
use serde::Serialize;
use serde_json::{Value, json};

use crate::drain::{DrainScope, Node};
use crate::facts::{Facts, MkeOnHost};
use crate::maintenance::rolling_upgrade::{NodeStep, Upgrade};
use crate::mke::upgrade_mke;
use crate::msr;
use crate::run::{Aspect, Hosts, MkeDomain};
use crate::swarm::node_changes::{Change, LABEL_HELD};
use crate::swarm::nodes;

/// Timeout for MKE to upgrade one worker, including its image pulls.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(20 * 60);

pub struct UpgradeMkeOnWorkers;

/// Allows MKE to upgrade a worker.
#[derive(Debug, Serialize)]
pub struct ReleaseWorker {
    /// The worker's current version, if known.
    from: Option<String>,
    to: String,
}

impl fmt::Display for ReleaseWorker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.from {
            Some(from) => write!(f, "upgrade MKE {from} → {}", self.to),
            None => write!(f, "upgrade MKE to {}", self.to),
        }
    }
}

/// Returns whether a worker is held back, or will be once the managers are upgraded.
fn is_held(hosts: &Hosts, facts: &Facts) -> bool {
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    let is_worker = facts.swarm.is_member() && !facts.swarm.is_manager;
    // After a rollback, the label remains on workers that run the same version as the managers.
    let wanted = hosts.run.config.mke.version.as_str();
    let is_old = facts.mke.proxy_version.as_deref() != Some(wanted);
    let has_label = is_old && node.is_some_and(|node| node.labels.contains_key(LABEL_HELD));
    is_worker && (has_label || hosts.cluster.holds_workers)
}

#[async_trait]
impl Upgrade for UpgradeMkeOnWorkers {
    type Change = ReleaseWorker;

    const SCOPE: DrainScope = DrainScope::Pods;

    fn names(role: Role) -> (&'static str, &'static str) {
        match role {
            Role::Manager | Role::Worker => ("upgrade-mke-on-workers", "Upgrade MKE on workers"),
            Role::Msr => ("upgrade-mke-on-msr", "Upgrade MKE on MSR hosts"),
        }
    }

    fn plan(hosts: &Hosts) -> Plan<NodeStep<ReleaseWorker>> {
        let mke = &hosts.run.config.mke;
        if !upgrade_mke::releases_workers(&hosts.run) {
            return Plan::skip("`upgradeFlags` leave the workers to you");
        }
        let steps = |(id, facts): (HostId, &Facts)| {
            let change = ReleaseWorker {
                from: facts.mke.proxy_version.clone(),
                to: mke.version.to_string(),
            };
            NodeStep::around(id, change, "the managers have a newer release")
        };
        let held = hosts.facts().filter(|(_, facts)| is_held(hosts, facts));
        let steps = held.flat_map(steps).collect();
        Plan::steps_or_skip(steps, "no worker waits for an upgrade of MKE")
    }

    fn values(change: &ReleaseWorker, _: &Hosts) -> Value {
        json!([change.to])
    }

    fn predict(id: HostId, change: &ReleaseWorker, hosts: &mut Hosts) {
        hosts[id].facts.mke.proxy_version = Some(change.to.clone());
    }

    /// Removes the hold label from a worker, which makes MKE start upgrading it.
    async fn upgrade(cx: &Context<MkeDomain>, id: HostId, hosts: &Hosts) -> Result<(), Failure> {
        let node = Node::of(cx, id, hosts)?;
        let manager = cx.run.manager(node.leader)?;
        nodes::change(cx, id, &node.id, &manager, &Change::Release).await
    }

    async fn wait(
        cx: &Context<MkeDomain>,
        id: HostId,
        change: &ReleaseWorker,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let facts = &hosts[id].facts;
        let what = format!("MKE {} to run on the worker", change.to);
        let upgraded = cx.wait_until(id, &what, Polling::until(UPGRADE_TIMEOUT), || async {
            let mut seen = facts.clone();
            let looked = MkeDomain::observe(cx, id, Aspect::Everything, &mut seen).await;
            Ok(match looked {
                Ok(()) => is_upgraded(&seen.mke, &change.to),
                Err(failure) => Polled::NotYet(failure.to_string()),
            })
        });
        upgraded.await.map_err(|failure| {
            failure.hint("see `docker ps -a` on the worker, then run the same command again")
        })?;
        msr::gate_after_restart(cx, id, hosts).await
    }
}

/// Checks whether a worker's upgrade is complete. The old agent keeps running briefly after the new
/// one starts, and may recreate the old containers during that time.
fn is_upgraded(seen: &MkeOnHost, to: &str) -> Polled<()> {
    match seen.proxy_version.as_deref() {
        Some(version) if version != to => Polled::NotYet(format!("it runs MKE {version}")),
        Some(_) if seen.agents > 1 => Polled::NotYet("the old agent of MKE still runs".to_owned()),
        Some(_) => Polled::Done(()),
        None => Polled::NotYet("the containers of MKE are being replaced".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn worker_upgrade_completes_only_after_the_old_agent_exits() {
        let seen = |proxy: Option<&str>, agents| MkeOnHost {
            proxy_version: proxy.map(str::to_owned),
            agents,
            ..MkeOnHost::default()
        };
        let is_done = |seen: MkeOnHost| matches!(is_upgraded(&seen, "3.8.9"), Polled::Done(()));

        assert!(is_done(seen(Some("3.8.9"), 1)));
        assert!(!is_done(seen(Some("3.8.9"), 2)));
        assert!(!is_done(seen(Some("3.8.8"), 1)));
        assert!(!is_done(seen(None, 1)));
    }
}
