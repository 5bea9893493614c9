//! The safety rules of an MKE cluster. The phase manager applies them to every step. `quorum`
//! computes the majorities, `preconditions` has the rules of single effects, and this file the others.
//!
//! | rule | meaning |
//! |---|---|
//! | identity | A run that found a swarm never creates one, and a node keeps its id. |
//! | swarm majority | A majority of the managers stays up while a step's target is down, or changes its role. |
//! | MKE majority | MKE stays healthy on a majority of the managers while an engine is stopped or MKE is upgraded. |
//! | recovery | A swarm is forced only if its surviving managers are not a majority. Only the managers that this removes, and pruned nodes, may discard their state. |
//! | MSR majority | A majority of the MSR replicas stays up while a step's target is down. |
//! | data | A step may remove a replica or the engine's data only if it declares that loss. |
//! | consent to losses | No loss is allowed if the cluster is protected or has a different name. No upgrade is allowed if both apply. |
//!
//! A step that forces a swarm must declare the loss `Majority`. Fresh facts must show that the
//! survivors cannot elect a leader, and that no host reaches a missing manager.

pub(crate) mod etcd;
pub(crate) mod needs;
pub(crate) mod notices;
pub(crate) mod preconditions;
pub(crate) mod quorum;

use config::{Role, Suggest};
use phase::{
    AnyStep, Disruption, Effect, Hazard, HostId, Known, LossKind, StepKind, Target, Verdict,
};

use crate::facts::{EngineState, Facts, SwarmState};
use crate::msr::remove_msr_replicas::on_named_nodes;
use crate::run::Hosts;
use crate::run::situation::OldManagers;
use crate::run::standing::{Membership, Standing};
use crate::safety::quorum::Quorum;
use crate::swarm::majority::Leaderless;
use crate::swarm::unlisted_nodes::{presumed_node, removal_of};
use crate::swarm::{cluster_name, prune};
use crate::tool::names::MSR_PREFIX;

/// Returns the hosts whose facts are needed to check that a step preserves quorum.
pub(crate) fn witnesses(step: &AnyStep, hosts: &Hosts) -> Vec<HostId> {
    if step.disruption < Disruption::Restart || step.loses(LossKind::Cluster) {
        return Vec::new();
    }
    if step.loses(LossKind::Majority) || step.loses(LossKind::Membership) {
        let own = Some(step.host).filter(|id| !hosts.run.is_manager(*id));
        return hosts.run.managers().into_iter().chain(own).collect();
    }
    if step.has(Effect::Promotes) {
        return hosts.run.managers();
    }
    if joins_installer(step, hosts) {
        return Vec::new();
    }
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let (has_manager, has_replica) = match &step.target {
        Target::Node(id) => match cluster.nodes.get(id) {
            Some(node) => (node.is_manager(), false),
            None => (false, true),
        },
        Target::Host | Target::Cluster => {
            let each = disturbed(step).filter_map(|id| Some((id, hosts.facts_of(id)?)));
            let (mut has_manager, mut has_replica) = (false, false);
            for (id, facts) in each {
                has_manager |= may_run_manager(hosts, facts);
                has_replica |= facts.engine_runs() && facts.has_replica()
                    || facts.is_hanging() && run.role(id) == Role::Msr;
            }
            (has_manager, has_replica)
        }
    };
    let mut witnesses = Vec::new();
    if has_manager {
        witnesses.extend(run.managers());
    }
    if has_replica && !step.loses(LossKind::Registry) {
        witnesses.extend(run.msr_hosts());
        witnesses.extend(&cluster.workers_with_replica);
    }
    witnesses
}

/// Returns whether a host may count towards the managers' quorum. A stopped engine has no vote to
/// lose, but a hung engine may still be voting.
fn may_run_manager(hosts: &Hosts, facts: &Facts) -> bool {
    match facts.is_hanging() {
        true => presumed_node(hosts, facts).is_some_and(|node| node.is_manager()),
        false => facts.engine_runs() && (facts.swarm.is_manager || facts.is_rejoining()),
    }
}

/// Returns whether a step only attaches to an installer that an interrupted run left running. That
/// installer is already restarting the members, so there is no point in waiting for all to be up.
fn joins_installer(step: &AnyStep, hosts: &Hosts) -> bool {
    let installer = || hosts.facts_of(step.host)?.installers.get(step.joins?);
    installer().is_some_and(|installer| installer.running)
}

fn disturbed(step: &AnyStep) -> impl Iterator<Item = HostId> {
    step.also.iter().copied().chain([step.host])
}

/// Checks whether a step is safe to run now; see [`phase::Domain::hazard`].
pub(crate) fn hazard(step: &AnyStep, start: &Hosts, witnesses: &Hosts) -> Verdict {
    check_losses(step, start)?;
    check_upgrade(step, start)?;
    if witnesses.is_empty() {
        return Ok(None);
    }
    if step.loses(LossKind::Majority) {
        return check_force(witnesses).map(|()| None);
    }
    if step.loses(LossKind::Membership) {
        return check_former(step, witnesses).map(|()| None);
    }
    for (id, now) in witnesses.facts() {
        let checked = start
            .facts_of(id)
            .map(|was| check_identity(start, was, now));
        checked.transpose().map_err(|hazard| Hazard {
            reason: format!("{}: {}", start.run.name(id), hazard.reason),
            ..hazard
        })?;
    }
    preconditions::check_witnesses(step, start, witnesses)?;
    check_majorities(step, start, witnesses)
}

fn check_majorities(step: &AnyStep, start: &Hosts, witnesses: &Hosts) -> Verdict {
    let stops_engine = preconditions::stops_members(step);
    // The health during an unfinished upgrade blocks neither its completion nor later steps.
    let is_outdated = start.cluster.has_upgrade_under_way
        && (step.has(Effect::UpgradesMke)
            || witnesses.iter().any(|(_, host)| host.notes.mke_disturbed));
    let mut groups: Vec<fn(&Hosts, &Hosts) -> Quorum> = vec![Quorum::of_swarm];
    if !step.has(Effect::Promotes) {
        groups.push(Quorum::of_msr);
    }
    if stops_engine && start.cluster.mke_version().is_some() && !is_outdated {
        groups.push(Quorum::of_mke);
    }
    let mut outage = None;
    for quorum in groups {
        let (mut now, at_start) = (quorum(start, witnesses), quorum(start, start));
        if let Target::Node(id) = &step.target {
            now.without_member(id)?;
            continue;
        }
        if step.has(Effect::Promotes) {
            now.with_member(step.host)?;
            continue;
        }
        if stops_engine && at_start.is_lost() {
            // The host of an upgrade of MKE only runs the installer.
            let target = (!step.has(Effect::UpgradesMke)).then_some(step.host);
            now.expect_recovery(witnesses, target);
        }
        for host in disturbed(step) {
            match now.during_restart(host, at_start.size()) {
                Err(_) if stops_engine && now.is_down(host) => {}
                verdict => outage = verdict?.or(outage),
            }
        }
    }
    Ok(outage)
}

/// Checks that a swarm cannot get a leader unless it is forced.
fn check_force(witnesses: &Hosts) -> Result<(), Hazard> {
    match Leaderless::of(witnesses) {
        Some(swarm) if !swarm.has_majority() => Ok(()),
        _ => Err(Hazard::new(
            "the managers have a quorum",
            format!(
                "run `{}` to see the state of the cluster",
                witnesses.run.config.command_line(Suggest::Plan)
            ),
        )),
    }
}

/// Checks that the swarm has already removed the node whose state a step discards.
fn check_former(step: &AnyStep, witnesses: &Hosts) -> Result<(), Hazard> {
    let own = witnesses.facts_of(step.host);
    let is_pruned = |(id, manager): (HostId, &Facts)| {
        let membership =
            Membership::new(&witnesses.run, &witnesses.cluster.situation, &manager.nodes);
        witnesses.run.is_manager(id)
            && own.is_some_and(|own| membership.standing(step.host, own) == Standing::Pruned)
    };
    let is_former = OldManagers::of(witnesses.iter())
        .returned
        .contains(&step.host);
    match is_former || witnesses.facts().any(is_pruned) {
        true => Ok(()),
        false => Err(Hazard::new(
            "neither a recovery nor `prune` has removed the node of the host",
            "check `role` of the host, and see `docker node ls` on the managers",
        )),
    }
}

/// Returns the sizes of the groups that need a majority.
pub(crate) fn sizes(hosts: &Hosts) -> Vec<(&'static str, usize)> {
    vec![
        ("managers", Quorum::of_swarm(hosts, hosts).size()),
        ("MSR replicas", Quorum::of_msr(hosts, hosts).size()),
    ]
}

/// Rejects destructive steps if the cluster is protected or has another name than the configured one.
fn check_losses(step: &AnyStep, start: &Hosts) -> Result<(), Hazard> {
    let Some(loss) = step.losses.first() else {
        return Ok(());
    };
    if start.run.config.cluster.protect && !is_named_removal(step, start) {
        let unprotect = "set `spec.cluster.protect: false` for one run";
        let permit = match &step.target {
            Target::Node(id) if removes_node(step) => {
                removal_of(start.cluster.nodes.get_key_value(id))
            }
            // A former manager also has a copy of MKE's data, which only this step removes.
            _ if step.loses(LossKind::Membership) && start.run.role(step.host) == Role::Worker => {
                format!("run `docker swarm leave --force` on the host, or {unprotect}")
            }
            _ => unprotect.to_owned(),
        };
        return Err(Hazard::new(
            format!(
                "`spec.cluster.protect` is set, and this would destroy {}",
                loss.what
            ),
            format!("check the configuration; if you intend this destructive change, {permit}"),
        ));
    }
    match cluster_name::mismatch(start) {
        Some((reason, hint)) => Err(Hazard::new(reason, hint)),
        None => Ok(()),
    }
}

fn removes_node(step: &AnyStep) -> bool {
    step.losses
        .iter()
        .all(|loss| matches!(loss.kind, LossKind::Manager | LossKind::Worker))
}

/// Returns whether `spec.cluster.remove` covers all losses of a step.
fn is_named_removal(step: &AnyStep, start: &Hosts) -> bool {
    let Target::Node(target) = &step.target else {
        return false;
    };
    if step
        .losses
        .iter()
        .all(|loss| loss.kind == LossKind::MsrReplica)
    {
        let named = on_named_nodes(start);
        return target.split(',').all(|replica| named.contains(&replica));
    }
    removes_node(step) && prune::is_named(&start.run, target)
}

/// Rejects upgrades of a protected cluster that has recorded another name. They cannot be undone.
fn check_upgrade(step: &AnyStep, start: &Hosts) -> Result<(), Hazard> {
    let upgrades = step.kind == StepKind::Upgrade || step.has(Effect::UpgradesMke);
    if !upgrades || !start.run.config.cluster.protect {
        return Ok(());
    }
    let Some((reason, hint)) = cluster_name::mismatch(start) else {
        return Ok(());
    };
    Err(Hazard::new(
        format!("`spec.cluster.protect` is set, and {reason}"),
        format!(
            "{hint}. Keep the installed versions in the configuration for that run, and upgrade afterwards"
        ),
    ))
}

/// Rejects losses that the step does not declare; see [`phase::Domain::check_transition`].
pub(crate) fn check_transition(
    step: Option<&AnyStep>,
    start: &Hosts,
    before: &Facts,
    after: &Facts,
) -> Result<(), Hazard> {
    let declares = |kind| step.is_some_and(|step| step.loses(kind));
    if let Some(step) = step {
        check_restart(step, start, before, after)?;
    }
    // A restore replaces MKE, but keeps the swarm and its nodes.
    let replaces_mke = step.is_some_and(|step| step.has(Effect::ReplacesMke));
    if replaces_mke || !declares(LossKind::Cluster) && !declares(LossKind::Membership) {
        check_identity(start, before, after)?;
    }
    check_earlier_registry(start, before, after)?;
    let lost_replica = before.replica_id().filter(|id| {
        // An unresponsive engine cannot list its containers, so do not assume that they are gone.
        after.msr.is_some() && after.replica_id() != Some(id)
    });
    if let Some(id) = lost_replica
        && !declares(LossKind::Registry)
        && !declares(LossKind::Data)
    {
        return Err(undeclared(format!("the replica {id} of MSR")));
    }
    let had_data = before.has_engine_data == Known::Is(true);
    if had_data && after.has_engine_data != Known::Is(true) && !declares(LossKind::Data) {
        return Err(undeclared("the data of its engine".to_owned()));
    }
    Ok(())
}

/// Checks that a new engine has not started a replica from leftover data. Such a replica would be
/// mistaken for the planned registry.
fn check_earlier_registry(start: &Hosts, before: &Facts, after: &Facts) -> Result<(), Hazard> {
    let is_new = before.engine.state == EngineState::Absent && !after.swarm.is_member();
    let Some(id) = after.replica_id().filter(|_| is_new) else {
        return Ok(());
    };
    if start.run.msr_hosts().is_empty() || start.facts().any(|(_, facts)| facts.has_replica()) {
        return Ok(());
    }
    Err(Hazard::new(
        format!("the new engine has started the replica {id} of an earlier MSR"),
        format!(
            "check the address of the host. To delete that registry with its images, remove what `docker ps -a --filter \
         name={MSR_PREFIX}` and `docker volume ls --filter name={MSR_PREFIX}` list on the host, then run again"
        ),
    ))
}

fn undeclared(what: String) -> Hazard {
    Hazard::new(
        format!("the host loses {what}, which the plan does not declare"),
        "see `docker info` and `docker volume ls` on the host before you run anything else",
    )
}

/// Checks that a step declares any restart of a node's running engine.
fn check_restart(
    step: &AnyStep,
    start: &Hosts,
    before: &Facts,
    after: &Facts,
) -> Result<(), Hazard> {
    let restarts = after.engine.started == Some(Known::AfterApply)
        && before.engine.started != after.engine.started;
    let is_node =
        may_run_manager(start, before) || before.engine_runs() && before.swarm.is_member();
    let is_declared = step.disruption >= Disruption::Restart
        && (step.has(Effect::StopsEngine) || step.has(Effect::RestartsForced));
    if restarts && is_node && !is_declared {
        return Err(Hazard::new(
            "the step restarts the engine of a node, and does not declare it",
            "this is a bug in launchpad; please report it",
        ));
    }
    Ok(())
}

/// Checks that a node keeps its id, and that a manager stays in its original swarm.
fn check_identity(start: &Hosts, before: &Facts, after: &Facts) -> Result<(), Hazard> {
    const HINT: &str = "do not run the command again yet: check with `docker info` that the engine uses the \
                        same data directory and storage settings as before, and restore them";
    if let Some(node) = before.node_id().filter(|_| before.swarm.is_member()) {
        let is_another = after.node_id().is_some_and(|id| id != node);
        if is_another || after.swarm.state == SwarmState::Inactive {
            let reason = format!("the host is no longer node {node} of the swarm");
            return Err(Hazard::new(reason, HINT));
        }
    }
    if let (Some(found @ Known::Is(id)), Some(swarm)) =
        (&start.cluster.swarm_id, &after.swarm.cluster_id)
        && swarm != found
    {
        let reason = format!("the host manages a new swarm in place of {id}");
        return Err(Hazard::new(reason, HINT));
    }
    Ok(())
}
