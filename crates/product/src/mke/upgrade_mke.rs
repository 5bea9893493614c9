//! Upgrades MKE with the vendor's installer, on the leader.
//!
//! All hosts are in scope, so that no MKE label, setting or certificate changes during the upgrade.

use std::collections::BTreeMap;
use std::fmt;
use std::iter::once;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use phase::{
    Context, Disruption, Domain as _, Effect, Failure, HostId, Known, Need, Phase, Plan, Polled,
    Polling, Scope, Step,
};
use secrecy::SecretString;
use serde::Serialize;
use serde_json::{Value, json};

use crate::catalogue::Catalogue;
use crate::discovery::{emit_versions, gather};
use crate::facts::{Facts, InstallerContainer};
use crate::installer;
use crate::installer::operation::{FORCE_BACKUP, Operation, Secret, take_secrets};
use crate::mke::worker_upgrade::{self, MANUAL, WorkerUpgrade};
use crate::mke::{inactive_managers, upgrade_checks};
use crate::run::cluster::Mke;
use crate::run::{Aspect, Cluster, ClusterDomain, Hosts, Run};
use crate::swarm::node_changes::Change;
use crate::swarm::unlisted_nodes::{about, unlisted};
use crate::swarm::{health, nodes};
use crate::tool::names::LABEL_HELD;
use crate::tool::{MKE, UPGRADE_OPERATION};

/// Timeout for the upgrade of all nodes.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(6 * 60 * 60);
/// Timeout for the managers to run the expected release after the installer has exited.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(300);

pub struct UpgradeMke;

#[derive(Debug, Serialize)]
pub struct Upgrade {
    pub from: String,
    pub to: String,
    /// The installer image.
    pub image: String,
    /// The flags, without secrets.
    pub flags: Vec<String>,
}

impl fmt::Display for Upgrade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.from == self.to {
            // The managers are already upgraded, but the installer has not finished.
            true => write!(f, "finish the upgrade to MKE {}", self.to),
            false => write!(f, "upgrade MKE {} → {}", self.from, self.to),
        }
    }
}

pub(crate) fn operation(run: &Run, cluster: &Cluster) -> Operation {
    let mke = run.config.expect_mke();
    let given = &mke.upgrade_flags;
    let mut own = given.clone();
    let secrets = take_secrets(&mut own);
    let mut flags = own.shell_words();
    if run.inputs.debug && !given.has("--debug") {
        flags.push("--debug".to_owned());
    }
    let id = cluster.swarm_id.as_ref().and_then(Known::get);
    if let Some(id) = id.filter(|_| !given.has("--id")) {
        flags.push(format!("--id={id}"));
    }
    // The installer may not count launchpad's backup as recent.
    if !given.has(FORCE_BACKUP) {
        flags.push(FORCE_BACKUP.to_owned());
    }
    if mke.has_custom_repo() && !given.has("--pull") {
        flags.push("--pull=never".to_owned());
    }
    if WorkerUpgrade::of(run) == WorkerUpgrade::Rolling && !run.workers().is_empty() {
        flags.push(MANUAL.to_owned());
    }
    let username = mke.admin_username.clone().map(SecretString::from);
    let username = username.map(|name| Secret::Variable("UCP_ADMIN_USER", name));
    let password = mke.admin_password.clone();
    let password = password.map(|password| Secret::Variable("UCP_ADMIN_PASSWORD", password));
    Operation {
        tool: &MKE,
        name: UPGRADE_OPERATION,
        image: run.mke_installer(),
        version: mke.version.to_string(),
        flags,
        secrets: secrets
            .into_iter()
            .chain(username)
            .chain(password)
            .collect(),
        deadline: UPGRADE_TIMEOUT,
    }
}

/// See [`Phase::values`]. A plan with a backup must not run without one.
pub(crate) fn values(hosts: &Hosts) -> Value {
    let operation = operation(&hosts.run, &hosts.cluster);
    json!([operation.values(), hosts.run.inputs.stores_backups])
}

pub(crate) fn change(hosts: &Hosts, from: &str) -> Upgrade {
    let operation = operation(&hosts.run, &hosts.cluster);
    Upgrade {
        from: from.to_owned(),
        to: operation.version,
        image: operation.image,
        flags: operation.flags,
    }
}

#[async_trait]
impl Phase<ClusterDomain> for UpgradeMke {
    type Change = Upgrade;

    fn id(&self) -> &'static str {
        "upgrade-mke"
    }

    fn title(&self) -> &'static str {
        "Upgrade MKE"
    }

    fn scope(&self, run: &Run, cluster: &Cluster) -> Scope {
        Scope::Together(match cluster.outdated_mke(run) {
            Some(_) => run.ids().collect(),
            None => cluster.leader.into_iter().collect(),
        })
    }

    fn plan(&self, hosts: &Hosts) -> Plan<Upgrade> {
        let (run, cluster) = (&hosts.run, &hosts.cluster);
        let (Some(from), Some(leader)) = (cluster.outdated_mke(run), cluster.leader) else {
            return Plan::skip(match &cluster.mke {
                Mke::Installed(version) => format!("MKE {version} is already installed"),
                Mke::Absent | Mke::Unknown | Mke::Partial | Mke::NotWanted => {
                    "MKE is not installed".to_owned()
                }
            });
        };
        let why = format!("MKE {from} is installed");
        let step = Step::new(leader, change(hosts, from), why, Disruption::Restart)
            .of_kind(phase::StepKind::Upgrade)
            .doing([Effect::UpgradesMke])
            .needing([Need::MkeLogin]);
        step.for_cluster().also_on(restarted(hosts)).into()
    }

    fn values(&self, _: &Step<&Upgrade>, hosts: &Hosts) -> Value {
        values(hosts)
    }

    fn predict(&self, step: &Step<&Upgrade>, hosts: &mut Hosts) {
        predict(step, hosts);
    }

    fn changes(&self) -> Option<Aspect> {
        Some(Aspect::Reported)
    }

    async fn run(
        &self,
        cx: &Context<ClusterDomain>,
        step: &Step<&Upgrade>,
        hosts: &mut Hosts,
    ) -> Result<(), Failure> {
        let facts = &hosts[step.host].facts;
        // A repeated step joins the installer that its first attempt has started.
        if !facts.installers.contains_key(MKE.container) {
            let operation = operation(&cx.run, &hosts.cluster);
            upgrade_checks::run(cx, step.host, &operation, facts).await?;
        }
        run(cx, step, hosts).await
    }
}

/// Predicts the facts after an upgrade. Workers may be held back.
pub(crate) fn predict(step: &Step<&Upgrade>, hosts: &mut Hosts) {
    let holds_workers =
        WorkerUpgrade::of(&hosts.run) != WorkerUpgrade::Plain && !hosts.run.workers().is_empty();
    hosts[step.host].notes.mke_disturbed = true;
    hosts[step.host].notes.holds_workers = holds_workers;
    hosts[step.host].facts.installers.remove(MKE.container);
    for id in restarted(hosts) {
        hosts[id].facts.mke.proxy_version = Some(step.change.to.clone());
    }
}

/// Starts or attaches to the installer, and verifies that every manager runs the new release.
pub(crate) async fn run(
    cx: &Context<ClusterDomain>,
    step: &Step<&Upgrade>,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let proxy = health::proxy_id(cx, step.host).await;
    let operation = operation(&cx.run, &hosts.cluster);
    let managers = managers(hosts);
    let facts = &mut hosts[step.host].facts;
    let upgrade = run_installer(cx, step.host, &operation, facts);
    let ended = health::observed(cx, &managers, upgrade).await;
    if hosts[step.host]
        .facts
        .installers
        .contains_key(MKE.container)
    {
        // The installer is still running, and the next run will attach to it.
        return ended;
    }
    if let Err(failure) = ended {
        if failure.unreachable {
            return Err(failure);
        }
        let has_changed = proxy.is_some() && health::proxy_id(cx, step.host).await != proxy;
        return Err(explain_failure(cx, step, hosts, has_changed, failure).await);
    }
    settle(cx, step, hosts).await?;
    worker_upgrade::wait_for_all(cx, step.host, hosts, &step.change.to).await?;
    // From now on, the node labels show which workers are held.
    hosts[step.host].notes.holds_workers = false;
    if let Some((message, hint)) = held_back(hosts) {
        cx.warn(None, message, Some(&hint));
    }
    release_unlisted_workers(cx, step.host, hosts).await
}

/// Runs the installer, unless it was killed after it had deployed the new agents. These complete
/// the upgrade by themselves, and the installer would refuse to start again.
async fn run_installer(
    cx: &Context<ClusterDomain>,
    id: HostId,
    operation: &Operation,
    facts: &mut Facts,
) -> Result<(), Failure> {
    let was_killed = facts
        .installers
        .get(MKE.container)
        .is_some_and(InstallerContainer::was_killed);
    if !was_killed || facts.mke.deployed_version.as_ref() != Some(&operation.version) {
        return installer::run(cx, id, operation, facts).await;
    }
    installer::collect(cx, id, operation, facts).await?;
    let message = "the MKE installer was killed after it had deployed the new release, so its final checks did not run";
    cx.warn(
        Some(id),
        message,
        Some("after this run, check that all pods in `kube-system` start"),
    );
    Ok(())
}

/// Removes the upgrade hold from unlisted workers, because no later phase covers them.
async fn release_unlisted_workers(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    hosts: &Hosts,
) -> Result<(), Failure> {
    if WorkerUpgrade::of(&cx.run) == WorkerUpgrade::Manual {
        return Ok(());
    }
    let manager = cx.run.manager(leader)?;
    let nodes = &hosts[leader].facts.nodes;
    let is_unlisted = |id: &str| unlisted(hosts).iter().any(|(other, _)| *other == id);
    for (id, node) in nodes.iter().filter(|(id, _)| is_unlisted(id)) {
        if node.labels.contains_key(LABEL_HELD) {
            let message = format!("{}: MKE upgrades it immediately", about(node));
            cx.warn(None, message, None);
            nodes::change(cx, leader, id, &manager, &Change::Release).await?;
        }
    }
    Ok(())
}

/// Returns the hosts on which the installer restarts MKE.
pub(crate) fn restarted(hosts: &Hosts) -> Vec<HostId> {
    [managers(hosts), worker_upgrade::with_managers(hosts)].concat()
}

/// Returns the swarm managers.
pub(crate) fn managers(hosts: &Hosts) -> Vec<HostId> {
    let managers = hosts.facts().filter(|(_, facts)| facts.swarm.is_manager);
    managers.map(|(id, _)| id).collect()
}

async fn read_managers(
    cx: &Context<ClusterDomain>,
    hosts: &Hosts,
) -> Result<Vec<(HostId, Facts)>, Failure> {
    let reads = managers(hosts).into_iter().map(|id| {
        let mut facts = hosts[id].facts.clone();
        async move {
            ClusterDomain::observe(cx, id, Aspect::Everything, &mut facts).await?;
            Ok((id, facts))
        }
    });
    futures_util::future::try_join_all(reads).await
}

/// Waits until every manager runs the new release, and stores the updated facts.
async fn settle(
    cx: &Context<ClusterDomain>,
    step: &Step<&Upgrade>,
    hosts: &mut Hosts,
) -> Result<(), Failure> {
    let Upgrade { from, to, .. } = step.change;
    let known = &*hosts;
    let what = format!("MKE {to} to run on every manager");
    let polling = Polling::until(SETTLE_TIMEOUT);
    let seen = cx.wait_until(step.host, &what, polling, || async {
        let seen = match read_managers(cx, known).await {
            Ok(seen) => seen,
            Err(failure) if failure.unreachable => return Ok(Polled::failed(failure)),
            Err(failure) => return Err(failure),
        };
        let late = seen
            .iter()
            .find(|(_, facts)| facts.mke.proxy_version.as_ref() != Some(to));
        let Some((id, facts)) = late else {
            return Ok(Polled::Done(seen));
        };
        let version = facts.mke.proxy_version.as_deref().unwrap_or("no MKE");
        Ok(Polled::NotYet(format!(
            "{}: {version}",
            cx.roster.name(*id)
        )))
    });
    let seen = seen.await.map_err(|failure| {
        failure.or_hint(format!(
            "the installer exited successfully. If `docker ps` on the managers still shows MKE {from}, the \
             upgrade was rolled back: run launchpad again"
        ))
    })?;
    for (id, facts) in seen {
        hosts[id].facts = facts;
    }
    Ok(())
}

/// Waits until every manager runs `release` again: the agents continue a rollback after the
/// installer has exited. Returns the latest facts of the managers that responded.
async fn wait_for_rollback(
    cx: &Context<ClusterDomain>,
    leader: HostId,
    release: &str,
    hosts: &Hosts,
) -> BTreeMap<HostId, Facts> {
    let last = Mutex::new(BTreeMap::new());
    let what = format!("the rollback to MKE {release}");
    let rolled_back = cx.wait_until(leader, &what, Polling::until(SETTLE_TIMEOUT), || async {
        let read = |id| async move { (id, gather(&cx.run, id).await) };
        let (mut seen, mut failed) = (BTreeMap::new(), Vec::new());
        for answer in futures_util::future::join_all(managers(hosts).into_iter().map(read)).await {
            match answer {
                (id, Ok(facts)) => drop(seen.insert(id, facts)),
                (_, Err(failure)) => failed.push(Polled::failed(failure)),
            }
        }
        let polled = match all_run(hosts, &seen, release) {
            true => Polled::Done(()),
            false => Polled::all(once(Polled::NotYet(releases(hosts, &seen))).chain(failed)),
        };
        *last.lock().unwrap_or_else(PoisonError::into_inner) = seen;
        Ok(polled)
    });
    // On timeout, return the most recent facts.
    let _ = rolled_back.await;
    last.into_inner().unwrap_or_else(PoisonError::into_inner)
}

/// Returns whether every manager runs `release` and no other version is being rolled out.
fn all_run(hosts: &Hosts, seen: &BTreeMap<HostId, Facts>, release: &str) -> bool {
    let runs_it = |facts: &Facts| {
        let deployed = facts.mke.deployed_version.as_deref();
        facts.mke.proxy_version.as_deref() == Some(release)
            && deployed.is_none_or(|deployed| deployed == release)
    };
    let managers = managers(hosts);
    managers.iter().all(|id| seen.get(id).is_some_and(runs_it))
}

/// Lists the release of each manager.
fn releases(hosts: &Hosts, seen: &BTreeMap<HostId, Facts>) -> String {
    let describe = |id: HostId| {
        let name = hosts.run.name(id);
        let facts = seen.get(&id).filter(|facts| facts.engine_runs());
        match facts.map(|facts| facts.mke.proxy_version.as_deref()) {
            Some(release) => format!("{name} runs {}", release.unwrap_or("no MKE")),
            None => format!("{name} does not answer"),
        }
    };
    let all: Vec<String> = managers(hosts).into_iter().map(describe).collect();
    all.join(", ")
}

/// Waits for the rollback, and adds each manager's release to the installer error.
async fn explain_failure(
    cx: &Context<ClusterDomain>,
    step: &Step<&Upgrade>,
    hosts: &Hosts,
    has_changed: bool,
    failure: Failure,
) -> Failure {
    let Upgrade { from, to, .. } = step.change;
    let seen = wait_for_rollback(cx, step.host, from, hosts).await;
    for (id, facts) in &seen {
        emit_versions(cx, *id, &hosts[*id].facts, facts);
    }
    let runs_previous = all_run(hosts, &seen, from);
    let is_unchanged = runs_previous && !has_changed && from != to;
    let outcome = match (runs_previous, has_changed) {
        (true, _) if from == to => "failed after the managers were upgraded".to_owned(),
        (true, true) => format!("failed, and the vendor's tool has rolled back to {from}"),
        (true, false) => format!("did not start: MKE {from} is still running"),
        (false, _) => format!(
            "failed, and was not rolled back within {} s",
            SETTLE_TIMEOUT.as_secs()
        ),
    };
    let releases = releases(hosts, &seen);
    let message = format!("the upgrade to MKE {to} {outcome} ({releases})");
    let again = "correct the cause, then run the same command again";
    // The installer runs its checks before its first change.
    let default = if let Some(hint) = inactive_managers::hint(hosts) {
        hint
    } else if has_changed || !runs_previous {
        again.to_owned()
    } else {
        upgrade_checks::override_hint(&cx.run, &failure)
            .unwrap_or_else(|| format!("{again}. {}", upgrade_checks::ALL_OVERRIDES))
    };
    let hint = failure.hint.as_deref().unwrap_or(&default);
    let hint = match Catalogue::of(hosts).undo_upgrade() {
        Some(undo) if !is_unchanged => format!("{hint}. To go back instead, {undo}"),
        Some(_) | None => hint.to_owned(),
    };
    let mut causes = vec![failure.message];
    causes.extend(failure.causes);
    Failure {
        message,
        causes,
        hint: Some(hint),
        ..failure
    }
}

/// Returns the workers that are held and not yet upgraded. The label alone is not enough, because
/// it also remains after a rollback.
pub(crate) fn held(hosts: &Hosts) -> Vec<&str> {
    // The leader's facts may have newer labels than the cluster's facts.
    let leader = hosts.cluster.leader.and_then(|id| hosts.facts_of(id));
    let nodes = leader.map_or(&hosts.cluster.nodes, |facts| &facts.nodes);
    let installed = leader.and_then(|facts| facts.mke.proxy_version.as_ref());
    let is_upgraded = |node: &str| {
        let mut all = hosts.facts();
        all.any(|(_, facts)| {
            facts.node_id() == Some(node) && facts.mke.proxy_version.as_ref() == installed
        })
    };
    let held = nodes
        .iter()
        .filter(|(id, node)| node.labels.contains_key(LABEL_HELD) && !is_upgraded(id));
    held.map(|(_, node)| node.hostname.as_str()).collect()
}

/// Returns a message and a hint if workers are waiting for a manual upgrade.
pub(crate) fn held_back(hosts: &Hosts) -> Option<(String, String)> {
    if WorkerUpgrade::of(&hosts.run) != WorkerUpgrade::Manual {
        return None;
    }
    let held = held(hosts);
    let first = held.first()?;
    let count = match held.len() {
        1 => "1 worker stays on its current MKE version until you release it".to_owned(),
        many => format!("{many} workers stay on their current MKE version until you release them"),
    };
    Some((
        format!("{count} (`{MANUAL}`): {}", held.join(", ")),
        format!(
            "drain each worker, then run `docker node update --label-rm {LABEL_HELD} {first}` on a manager"
        ),
    ))
}
