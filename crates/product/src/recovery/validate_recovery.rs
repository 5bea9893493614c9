//! Checks `--lost` against the managers of the swarm, and selects the survivor to recover from.

use std::collections::{BTreeMap, BTreeSet};

use config::Suggest;
use phase::{Check, Finding, HostId};

use crate::archive::stored_backup::Origin;
use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::diagnosis::members::split_managers;
use crate::facts::SwarmState;
use crate::recovery::evidence;
use crate::run::lost::{hosts_named, named_hosts};
use crate::run::situation::{Data, Swarm};
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::checks::unloaded_state;
use crate::swarm::majority::{Leaderless, node_of, stale_copy};
use crate::swarm::unlisted_nodes::belongs_to;

/// Holds the origin of the file in `--backup`, unless `--allow-foreign` accepts any.
pub(crate) struct ValidateRecovery(pub(crate) Option<Origin>);

impl Check<ClusterDomain> for ValidateRecovery {
    fn id(&self) -> &'static str {
        "validate-recovery"
    }

    fn title(&self) -> &'static str {
        "Validate the recovery"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        if let Some(split) = split_managers(hosts) {
            return vec![split];
        }
        let swarm = Leaderless::of(hosts);
        let dormant = dormant_managers(hosts, swarm.is_none() && hosts.cluster.nodes.is_empty());
        if !dormant.is_empty() {
            return dormant;
        }
        if let Some(origin) = &self.0
            && Catalogue::of(hosts).is_of_another(origin)
        {
            let message = format!(
                "the backup belongs to another cluster: `{}`, with the swarm {}",
                origin.current_name(),
                origin.cluster
            );
            let hint =
                "check the file in `--backup`. To restore it here anyway, add `--allow-foreign`";
            return vec![CheckId::ForeignBackup.error(None, message, hint)];
        }
        let Some(swarm) = swarm else {
            let refusal = stale_copy(hosts)
                .or_else(|| nothing_to_force(hosts))
                .or_else(|| unreachable_after_recovery(hosts));
            return Vec::from_iter(refusal.or_else(|| unrelated_failure(hosts)));
        };
        match select(hosts, &swarm) {
            Ok(selection) => Vec::from_iter(selection.assumption),
            Err(finding) => vec![finding],
        }
    }
}

/// Reports state that an engine has not loaded, unless `--lost` gives it up. If no manager runs,
/// also reports autolock: unlocking a minority would not help.
fn dormant_managers(hosts: &Hosts, is_none_running: bool) -> Vec<Finding> {
    let named = named_hosts(hosts);
    let needed = hosts
        .facts()
        .filter(|(id, _)| is_none_running || !named.contains(id));
    let mut found = Vec::from_iter(needed.filter_map(|(id, facts)| unloaded_state(id, facts)));
    if is_none_running
        && hosts
            .facts()
            .any(|(_, facts)| facts.probed.has_encrypted_key)
    {
        found.push(evidence::autolock(hosts));
    }
    found
}

/// The manager that a swarm is recovered from.
pub(super) struct Selection {
    pub(super) survivor: HostId,
    /// A warning about names in `--lost` that only their number connects with managers.
    assumption: Option<Finding>,
}

/// Selects the survivor with the newest state, or returns why the swarm must not be recovered.
pub(super) fn select<'h>(hosts: &'h Hosts, swarm: &Leaderless<'h>) -> Result<Selection, Finding> {
    let run = &hosts.run;
    let (count, all) = (swarm.survivors.len(), swarm.managers.len());
    if swarm.has_majority() {
        let names = swarm.names(swarm.survivors.keys().copied()).join(", ");
        return Err(CheckId::NeedlessRecovery.error(
            None,
            format!(
                "{count} of {all} managers still have their state ({names}), which is a quorum"
            ),
            "start and unlock their engines, and check that they reach each other on port 2377: they then \
             elect a leader, and nothing is lost",
        ));
    }
    let is_foreign =
        |id: &HostId| hosts[*id].facts.swarm.is_manager && swarm.node_of(*id).is_none();
    if let Some(id) = hosts.ids().find(is_foreign) {
        return Err(CheckId::OtherSwarm.error(
            id,
            "the host is a manager of a different swarm than the other hosts",
            "check the addresses in `spec.hosts`",
        ));
    }
    let (lost, assumption) = resolve(hosts, swarm)?;
    let candidates = swarm.survivors.iter();
    let candidates = candidates.filter(|(node, _)| !lost.contains(*node));
    let candidates: Vec<HostId> = candidates.map(|(_, id)| *id).collect();
    for &id in &candidates {
        let facts = &hosts[id].facts;
        let or_give_up = format!("To discard its state, add `{}` to `--lost`", run.name(id));
        let (problem, remedy) = if facts.swarm.state == SwarmState::Locked {
            ("is locked", "run `docker swarm unlock` on it".to_owned())
        } else if !facts.swarm.is_manager {
            let restart = facts.engine_command("restart");
            ("does not run", format!("run `{restart}` on it"))
        } else if !run.is_manager(id) {
            let remedy = "set its `role` to `manager`".to_owned();
            ("is configured as a worker", remedy)
        } else if candidates.len() > 1 && facts.probed.raft_position.is_none() {
            let remedy =
                "check that the engine logs at the level `info`, and run again in a minute";
            ("has not logged its raft position", remedy.to_owned())
        } else {
            continue;
        };
        let message = format!("the manager may have the newest state, but {problem}");
        return Err(CheckId::RecoverySource.error(id, message, format!("{remedy}. {or_give_up}")));
    }
    let newest = candidates.into_iter().max_by_key(|id| {
        let position = hosts[*id].facts.probed.raft_position;
        (position, std::cmp::Reverse(*id))
    });
    let survivor = newest.ok_or_else(|| {
        let hint = "name only the managers that are lost";
        CheckId::LostManagers.error(None, "`--lost` names every manager of the swarm", hint)
    })?;
    Ok(Selection {
        survivor,
        assumption,
    })
}

/// The names in `--lost`, sorted by what is known about them.
#[derive(Default)]
struct Named<'h> {
    /// The node ids of the managers that are identified.
    nodes: BTreeSet<&'h str>,
    /// The configured managers whose node is unknown.
    hosts: BTreeSet<HostId>,
    /// The names that match neither a node nor a host.
    others: Vec<&'h str>,
}

impl<'h> Named<'h> {
    fn of(hosts: &'h Hosts, swarm: &Leaderless<'h>) -> Result<Self, Finding> {
        let mut named = Self::default();
        for name in hosts.run.lost_managers() {
            let refuse = |problem: &str| {
                let message = format!("`{name}` in `--lost` {problem}");
                Err(CheckId::LostManagers.error(None, message, swarm.hint()))
            };
            let mut managers = swarm.managers.iter();
            let manager = managers.find(|(node, address)| *node == name || *address == name);
            match (manager, &hosts_named(hosts, name)[..]) {
                (Some((node, _)), _) => drop(named.nodes.insert(node)),
                (None, []) => named.others.push(name),
                (None, &[host]) => match swarm.node_of(host) {
                    Some(node) => drop(named.nodes.insert(node)),
                    None if hosts.run.is_manager(host) => drop(named.hosts.insert(host)),
                    None => return refuse("is not a manager"),
                },
                (None, _) => return refuse("matches several hosts"),
            }
        }
        Ok(named)
    }
}

/// Returns the node ids of the managers in `--lost`, which must include every missing manager.
///
/// Without a leader, the names of nodes are unknown, and so is the node of an unreachable host with
/// another SSH address. Such names are accepted by their number: each missing manager needs one
/// name, and has at most one host and one host name.
fn resolve<'h>(
    hosts: &'h Hosts,
    swarm: &Leaderless<'h>,
) -> Result<(BTreeSet<&'h str>, Option<Finding>), Finding> {
    let (run, named) = (&hosts.run, Named::of(hosts, swarm)?);
    let with_host: BTreeSet<&str> = run.ids().filter_map(|id| swarm.node_of(id)).collect();
    let without_host = swarm
        .missing()
        .filter(|node| !with_host.contains(node))
        .count();
    let unnamed = swarm.names(swarm.missing().filter(|node| !named.nodes.contains(node)));
    let missing = swarm.names(swarm.missing());
    let mut unknown = Vec::from_iter(named.hosts.iter().map(|id| run.name(*id)));
    unknown.extend(&named.others);
    if unknown.len() < unnamed.len()
        || named.hosts.len() > without_host
        || named.others.len() > missing.len()
    {
        let message = format!(
            "`--lost` does not match the swarm: it has {} managers, of which {} cannot be found",
            swarm.managers.len(),
            missing.join(", ")
        );
        return Err(CheckId::LostManagers.error(None, message, swarm.hint()));
    }
    let mut unreachable = unreachable_and_unnamed(hosts);
    unreachable.retain(|id| swarm.node_of(*id).is_none());
    if named.hosts.len() + unreachable.len() > without_host {
        return Err(unaccounted(hosts, &unreachable));
    }
    let assumption = (!unknown.is_empty()).then(|| {
        let meant = match unknown.len() == unnamed.len() {
            true => unnamed.join(", "),
            false => format!("no other managers than {}", missing.join(", ")),
        };
        let message = format!(
            "the swarm cannot list the names of its nodes: assuming that `{}` means {meant}",
            unknown.join(",")
        );
        CheckId::LostManagers.warning(None, message, "check these addresses before you confirm")
    });
    Ok((named.nodes, assumption))
}

/// Returns the configured managers that have no facts, and that `--lost` does not name directly.
fn unreachable_and_unnamed(hosts: &Hosts) -> Vec<HostId> {
    let (mut managers, named) = (hosts.run.managers(), named_hosts(hosts));
    managers.retain(|id| hosts.facts_of(*id).is_none() && !named.contains(id));
    managers
}

fn unaccounted(hosts: &Hosts, unreachable: &[HostId]) -> Finding {
    let names = Vec::from_iter(unreachable.iter().map(|id| hosts.run.name(*id)));
    let message = format!(
        "`--lost` does not account for all managers that cannot be reached: {}",
        names.join(", ")
    );
    let hint = "fix the connection to the managers that still exist, and remove the others from `spec.hosts`";
    CheckId::LostManagers.error(None, message, hint)
}

/// Reports unreachable managers of a swarm that is already recovered. The removed nodes are no longer
/// listed, so each unknown name stands for one host, provided that no member of the swarm is missing.
fn unreachable_after_recovery(hosts: &Hosts) -> Option<Finding> {
    let unreachable = unreachable_and_unnamed(hosts);
    let lost = hosts.run.lost_managers().iter();
    let unknown = lost.filter(|name| hosts_named(hosts, name).is_empty());
    let lacks_member = hosts.cluster.nodes.iter().any(|(id, node)| {
        let is_reached = || hosts.facts().any(|(_, facts)| belongs_to(facts, id, node));
        node.is_manager() && !node.is_expelled() && !is_reached()
    });
    let allowed = if lacks_member { 0 } else { unknown.count() };
    (unreachable.len() > allowed).then(|| unaccounted(hosts, &unreachable))
}

/// Refuses a swarm that needs no recovery or has no survivor. A recovered swarm is accepted, so that
/// an interrupted run can be repeated and former managers can rejoin.
fn nothing_to_force(hosts: &Hosts) -> Option<Finding> {
    let config = &hosts.run.config;
    if hosts.cluster.nodes.is_empty() {
        let mut managers = hosts.facts().filter(|(id, _)| hosts.run.is_manager(*id));
        if let Some((id, _)) = managers.find(|(_, facts)| facts.is_hanging()) {
            return Some(CheckId::EngineDown.error(
                id,
                "the engine accepts queries, but does not answer them",
                "engines hang for a while after the swarm loses quorum: run the same command again \
                 in a minute. If it still hangs, restart the engine",
            ));
        }
        let hint = format!(
            "start the engine of a manager that still has its data, and unlock it if it is locked. If there is \
             none, restore a backup on new hosts: `{}` lists them",
            config.command_line(Suggest::ListBackups)
        );
        return Some(CheckId::ManagersLost.error(None, "no manager of the swarm answers", hint));
    }
    let old = hosts.cluster.old_managers();
    if let Some(&id) = named_hosts(hosts).intersection(&old.survivors).next() {
        let message = "`--lost` names the manager that the swarm was recovered from";
        let hint = "name only the managers whose state may be discarded";
        return Some(CheckId::LostManagers.error(id, message, hint));
    }
    let was_recovered = !old.ids().is_empty();
    (!was_recovered || names_a_later_loss(hosts)).then(|| {
        let hint = format!(
            "to replace a lost manager, remove it from `spec.hosts`, add its node id to `spec.cluster.remove`, and run `{}`",
            config.command_line(Suggest::Apply)
        );
        CheckId::NeedlessRecovery.error(None, "the swarm has a leader, and needs no recovery", hint)
    })
}

/// Returns whether `--lost` names an unreachable manager that is still a member of the swarm.
fn names_a_later_loss(hosts: &Hosts) -> bool {
    let (lost, nodes) = (hosts.run.lost_managers(), &hosts.cluster.nodes);
    let down: BTreeMap<String, String> = nodes
        .iter()
        .filter(|(_, node)| node.is_manager() && node.is_down() && !node.is_expelled())
        .filter(|(id, node)| !hosts.facts().any(|(_, facts)| belongs_to(facts, id, node)))
        .map(|(id, node)| (id.clone(), node.address.clone()))
        .collect();
    let mut names = down
        .iter()
        .flat_map(|(id, address)| [id, address, &nodes[id].hostname]);
    let is_down = |host| node_of(hosts, &down, host).is_some();
    names.any(|name| lost.contains(name)) || named_hosts(hosts).into_iter().any(is_down)
}

/// Warns about an MKE that has failed only after the recovery had ended.
fn unrelated_failure(hosts: &Hosts) -> Option<Finding> {
    let situation = &hosts.cluster.situation;
    let is_over = situation.swarm == Swarm::Whole && situation.old_managers.listed.is_empty();
    (is_over && situation.mke == Data::Down).then(|| {
        let message = "MKE is not healthy, but the recovery is not the cause: MKE was not changed";
        let hint = format!("see `{}`", hosts.run.config.command_line(Suggest::Status));
        CheckId::MkeHealth.warning(None, message, hint)
    })
}
