//! Lifts the MKE upgrade hold from workers, a few at a time. Pods are evicted first, because the
//! new kubelet may restart all pods on the worker.

use std::fmt;

use async_trait::async_trait;
use config::{Role, Suggest, Version};
use phase::{Context, Failure, Finding, HostId, Plan};
use serde::Serialize;
use serde_json::{Value, json};

use crate::check_id::CheckId;
use crate::drain::{DrainScope, Node};
use crate::facts::{self, Availability, Facts};
use crate::images::read_images;
use crate::maintenance::rolling_upgrade::{NodeStep, Upgrade};
use crate::mke::hops;
use crate::mke::worker_upgrade::{self, WorkerUpgrade};
use crate::msr;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::swarm::node_changes::{Change, chosen_availability};
use crate::tool::names::LABEL_HELD;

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
    let wanted = hosts.run.config.expect_mke().version.as_str();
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
        } else if WorkerUpgrade::of(run) == WorkerUpgrade::Manual {
            let message =
                format!("the node `{name}` still runs MKE {own}, and has no label `{LABEL_HELD}`");
            let hint = format!(
                "see its labels with `docker node inspect {name}` on a manager. If another one holds back \
                 the upgrade, move the node's pods, and run `docker node update --label-rm LABEL {name}`. \
                 Otherwise, see `docker ps -a` on the worker"
            );
            found.push(CheckId::MkeWorkers.warning(id, message, hint));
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

    fn names(&self, role: Role) -> (&'static str, &'static str) {
        match role {
            Role::Manager | Role::Worker => ("upgrade-mke-on-workers", "Upgrade MKE on workers"),
            Role::Msr => ("upgrade-mke-on-msr", "Upgrade MKE on MSR hosts"),
        }
    }

    fn plan(&self, hosts: &Hosts) -> Plan<NodeStep<ReleaseWorker>> {
        let mke = hosts.run.config.expect_mke();
        // A plain upgrade leaves only the workers that were inactive or held at that time.
        if WorkerUpgrade::of(&hosts.run) == WorkerUpgrade::Manual {
            return Plan::skip("`upgradeFlags` specifies a manual worker upgrade");
        }
        let why = if WorkerUpgrade::of(&hosts.run) == WorkerUpgrade::Plain {
            "the managers are upgraded, so `--manual-worker-upgrade=false` no longer applies"
        } else {
            "the managers have a newer release"
        };
        let steps = |(id, facts): (HostId, &Facts)| {
            let change = ReleaseWorker {
                from: facts.mke.proxy_version.clone(),
                to: mke.version.to_string(),
            };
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
        cx: &Context<ClusterDomain>,
        id: HostId,
        _: &Self::Change,
        hosts: &Hosts,
    ) -> Result<(), Failure> {
        Node::of(id, hosts)?.change(cx, id, &Change::Release).await
    }

    async fn wait(
        cx: &Context<ClusterDomain>,
        id: HostId,
        change: &ReleaseWorker,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        worker_upgrade::wait(cx, id, hosts, &change.to).await?;
        msr::gate_after_restart(cx, id, hosts).await
    }
}
