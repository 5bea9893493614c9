//! Lifts the MKE upgrade hold from workers, a few at a time. Pods are evicted first, because the
//! new kubelet may restart all pods on the worker.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use config::{Role, Suggest, Version};
use phase::{Context, Domain as _, Failure, Finding, HostId, Plan, Polled, Polling};
use serde::Serialize;
use serde_json::{Value, json};

use crate::check_id::CheckId;
use crate::drain::{DrainScope, Node};
use crate::facts::{self, Availability, Facts, MkeOnHost};
use crate::images::read_images;
use crate::maintenance::rolling_upgrade::{NodeStep, Upgrade};
use crate::mke::{hops, readiness, upgrade_mke};
use crate::msr;
use crate::run::{Aspect, Hosts, MkeDomain, Run};
use crate::swarm::node_changes::{Change, LABEL_HELD, chosen_availability};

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

/// Returns whether a worker lacks the configured release of MKE once the managers have it.
fn is_behind(hosts: &Hosts, facts: &Facts) -> bool {
    let is_worker = facts.swarm.is_member() && !facts.swarm.is_manager;
    // After a rollback, the label remains on workers that run the same version as the managers.
    let wanted = hosts.run.config.mke.version.as_str();
    let is_old = facts.mke.proxy_version.as_deref() != Some(wanted);
    // A worker also stays behind if its upgrade fails after the label was removed.
    let has_missed =
        hosts.cluster.mke_version() == Some(wanted) && hosts.run.has_other_release(facts);
    // A worker that has no node yet joins after the upgrade, with the new release.
    let will_be_held = hosts.cluster.holds_workers && facts.node_id().is_some();
    is_worker && (is_old && has_hold(hosts, facts) || has_missed || will_be_held)
}

fn has_hold(hosts: &Hosts, facts: &Facts) -> bool {
    let node = facts.node_id().and_then(|id| hosts.cluster.nodes.get(id));
    node.is_some_and(|node| node.labels.contains_key(LABEL_HELD))
}

/// Returns a host's node if an administrator has paused or drained it. MKE upgrades a node through a
/// swarm task, which cannot start there.
fn inactive_node<'h>(hosts: &'h Hosts, facts: &Facts) -> Option<&'h facts::Node> {
    let node = hosts.cluster.nodes.get(facts.node_id()?)?;
    (chosen_availability(node) != Availability::Active).then_some(node)
}

/// Reports the workers that stay behind, and refuses another upgrade while a worker has missed the
/// last one. `mke::checks` does the latter for workers with the hold label.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let Some(installed) = cluster.mke_version() else {
        return Vec::new();
    };
    let is_upgrade = cluster.outdated_mke(run).is_some();
    let mut found = Vec::new();
    let mut missed = Vec::new();
    for (id, facts) in hosts
        .facts()
        .filter(|(_, facts)| facts.swarm.is_member() && !facts.swarm.is_manager)
    {
        let name = facts.system.hostname.as_str();
        if let Some(node) =
            inactive_node(hosts, facts).filter(|_| is_upgrade || is_behind(hosts, facts))
        {
            found.push(inactive_finding(&hosts.run, id, node));
        }
        let needs_images = is_upgrade || inactive_node(hosts, facts).is_none();
        if needs_images && run.may_change(id) {
            found.extend(read_images::unusable_directory(id, facts));
        }
        let is_older = |own: &&str| Version::parse(own).ok() < Version::parse(installed).ok();
        let own = facts.mke.proxy_version.as_deref().filter(is_older);
        let Some(own) = own.filter(|_| !has_hold(hosts, facts) && !cluster.has_upgrade_under_way)
        else {
            continue;
        };
        if is_upgrade {
            missed.push(name);
        } else if !upgrade_mke::releases_workers(run) {
            let message =
                format!("the node `{name}` still runs MKE {own}, although it is not held back");
            found.push(CheckId::MkeWorkers.warning(
                id,
                message,
                "see `docker ps -a` on the worker",
            ));
        }
    }
    if !missed.is_empty() {
        found.push(hops::unfinished(hosts, &missed));
    }
    found
}

fn inactive_finding(run: &Run, id: HostId, node: &facts::Node) -> Finding {
    let (name, availability) = (&node.hostname, chosen_availability(node));
    CheckId::NodeInactive.warning(
        id,
        format!(
            "MKE cannot be upgraded on the node `{name}` while its availability is `{availability}`"
        ),
        format!(
            "when the node may run tasks again, run `docker node update --availability active {name}` \
             on a manager, then run `{}`",
            run.config.command_line(Suggest::Apply)
        ),
    )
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
            return Plan::skip("`upgradeFlags` specifies a manual worker upgrade");
        }
        let steps = |(id, facts): (HostId, &Facts)| {
            let change = ReleaseWorker {
                from: facts.mke.proxy_version.clone(),
                to: mke.version.to_string(),
            };
            let why = "the managers have a newer release";
            NodeStep::upgrade(id, change, phase::Effect::RestartsMke, why)
        };
        let behind = hosts.facts().filter(|(_, facts)| is_behind(hosts, facts));
        let due = behind.filter(|(_, facts)| inactive_node(hosts, facts).is_none());
        let steps = due.flat_map(steps).collect();
        Plan::steps_or_skip(steps, "no worker needs an MKE upgrade")
    }

    fn values(change: &ReleaseWorker, _: &Hosts) -> Value {
        json!([change.to])
    }

    fn predict(id: HostId, change: &ReleaseWorker, hosts: &mut Hosts) {
        hosts[id].facts.mke.proxy_version = Some(change.to.clone());
    }

    /// Removes the hold label from a worker, which makes MKE start upgrading it.
    async fn upgrade(
        cx: &Context<MkeDomain>,
        id: HostId,
        _: &Self::Change,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        Node::of(id, hosts)?.change(cx, id, &Change::Release).await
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
                Err(failure) => Polled::failed(failure),
            })
        });
        upgraded.await.map_err(|failure| {
            failure.or_hint("see `docker ps -a` on the worker, then run the same command again")
        })?;
        readiness::wait_after_maintenance(cx, id, hosts, Some(&change.to)).await?;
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
