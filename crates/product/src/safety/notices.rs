//! Announces what a safe plan still costs: pauses of the API, restarts without a drain, and the
//! number of workers that are unavailable at the same time.

use std::collections::{BTreeMap, BTreeSet};

use config::{Drain, Role};
use phase::{Effect, HostId, PlannedStep, StepKind};

use crate::backup::back_up_mke::reuse_notice;
use crate::engine::{api_clients, repeat_probes, service};
use crate::facts::{Facts, Health, Init};
use crate::kubernetes::Kubernetes;
use crate::mke::install_mke_certificates::clients_notice;
use crate::mke::worker_upgrade::{self, MANUAL, WorkerUpgrade};
use crate::run::{DrainSettings, Hosts};
use crate::safety::preconditions::runs_alone;
use crate::swarm::majority::{self, Leaderless};
use crate::swarm::unlisted_nodes::unlisted_nodes;

/// Maximum number of hosts that a notice names.
const NAMED_HOSTS: usize = 3;

const VOLUMES: &str = "Data: volumes and bind mounts are not restored. Each service that the backup lists \
    with local storage starts on the host that has it.";

const PINS: &str = "Pin: services with local storage are kept on the node that has it, by a constraint that \
    replaces their rollback target. Those of a lost host stay down until you release them.";

/// Adds notices to the steps of a plan; see [`phase::Domain::announce`].
pub(crate) fn announce(start: &Hosts, steps: &mut [PlannedStep]) {
    let run = &start.run;
    let nodes = start.facts().filter(|(_, facts)| facts.swarm.is_member());
    let nodes: BTreeMap<&str, (HostId, &Facts)> =
        nodes.map(|node| (run.name(node.0), node)).collect();
    let restarted = |step: &PlannedStep| {
        nodes
            .get(&*step.host)
            .filter(|_| step.has(Effect::StopsEngine))
    };
    let place = |step: &PlannedStep| (step.phase.clone(), step.host.clone());
    let drains = steps.iter().filter(|step| drains_host(step));
    let drained: BTreeSet<_> = drains.map(place).collect();
    let lacks_drain =
        |step: &PlannedStep| restarted(step).is_some() && !drained.contains(&place(step));
    let undrained = steps.iter().filter(|step| lacks_drain(step));
    let undrained: BTreeSet<&str> = undrained.map(|step| &*step.host).collect();
    let undrained = match undrained.len() {
        ..=NAMED_HOSTS => Vec::from_iter(undrained).join(", "),
        number => format!("{number} hosts"),
    };
    let settings = DrainSettings::of(run);
    let window = match drained.is_empty() {
        true => format!("at most {} unavailable at a time", settings.max_unavailable),
        false => settings.to_string(),
    };
    let has_mke = start.cluster.mke_version().is_some() && !start.cluster.has_upgrade_under_way;
    let unhealthy = nodes
        .iter()
        .filter(|(_, (_, facts))| has_mke && facts.mke_health() == Health::Unhealthy);
    let unhealthy: Vec<&str> = unhealthy.map(|(name, _)| *name).collect();
    if let Some(upgrade) = steps
        .iter_mut()
        .rfind(|step| step.kind == StepKind::Upgrade)
    {
        upgrade.notices.extend(reuse_notice(start));
    }
    if let Some(first) = steps.first_mut() {
        first.notices.extend(repeat_probes::notice(start));
    }
    let untested = untested_command(start, steps);
    if let Some(step) = steps.iter_mut().find(|step| step.has(Effect::RunsCommand)) {
        step.notices.extend(untested);
    }
    for step in steps {
        if step.has(Effect::WritesMkeCertificates) {
            step.notices.extend(clients_notice(start));
        }
        if step.has(Effect::UpgradesMke) && step.kind != StepKind::Recovery {
            step.notices.extend(unlisted_workers(start));
        }
        if step.has(Effect::UpgradesMke) {
            step.notices.extend(plain_upgrade(start));
        }
        if step.has(Effect::ForcesSwarm) {
            step.notices.push(format!(
                "Outage: the containers of services on {} stop, and the swarm starts new ones. \
                 Its other containers restart.",
                step.host
            ));
            step.notices.push(PINS.to_owned());
            step.notices.extend(other_survivors(start, &step.host));
        }
        if step.has(Effect::RestoresSwarm) {
            step.notices.push(VOLUMES.to_owned());
        }
        step.notices.extend(demoted_leader(start, step));
        let node = restarted(step);
        // The outage of a cluster that is too small for a quorum says more.
        if step.outage.is_none() {
            let outage = mke_outage(start, step);
            step.notices.extend(outage.map(str::to_owned));
            // A leader that is demoted restarts as a worker.
            if node.is_some_and(|(id, facts)| facts.swarm.is_leader && run.is_manager(*id)) {
                step.notices.push(format!(
                    "Outage: the API pauses for an election when the leader {} restarts.",
                    step.host
                ));
            }
        }
        if node.is_some_and(|(id, _)| runs_alone(&step.effects, *id, start)) {
            step.notices.push(format!(
                "Bastion: other hosts are reached through {}, so they wait while it reboots.",
                step.host
            ));
        }
        if node.is_some_and(|(_, facts)| facts.swarm.is_manager) && !unhealthy.is_empty() {
            step.notices.push(format!(
                "Unhealthy: MKE does not serve on {}.",
                unhealthy.join(", ")
            ));
        }
        if step.kind == StepKind::Upgrade {
            step.notices
                .extend(node.and_then(|(id, facts)| api_clients::notice(run, *id, facts)));
        }
        if lacks_drain(step) {
            step.notices.push(format!(
                "No drain: containers on {undrained} stop while the engine restarts."
            ));
        }
        step.notices
            .extend(node.and_then(|(_, facts)| unchecked_service(facts)));
        step.notices.extend(no_eviction(start, step));
        let is_manager = nodes
            .get(&*step.host)
            .is_some_and(|(id, _)| run.is_manager(*id));
        if drains_host(step) && is_manager {
            step.notices
                .push("Managers: drained one at a time, the leader last.".to_owned());
        } else if drains_host(step) || node.is_some_and(|(id, _)| run.role(*id) == Role::Worker) {
            step.notices.push(format!("Workers: {window}."));
        }
    }
}

/// Returns the notice for a unit that the run does not change, and cannot evaluate.
fn unchecked_service(facts: &Facts) -> Option<String> {
    let is_unchanged = facts.system.init == Init::Systemd && facts.probed.service_edits.is_empty();
    let doubt = service::current(facts).doubt.filter(|_| is_unchanged)?;
    Some(format!(
        "Not checked: the flags of the engine, because {doubt}."
    ))
}

/// Returns the notice for a drain that cannot move pods. The checks of upgrades and `roll` warn of
/// this, too, but cannot foresee a restart.
fn no_eviction(start: &Hosts, step: &PlannedStep) -> Option<String> {
    let lacks_login = || Kubernetes::is_installed(start) && !Kubernetes::is_used(start);
    (start.run.config.update.drain == Drain::Always && drains_host(step) && lacks_login()).then(|| {
        "No eviction: pods stay on drained workers without `spec.mke.adminUsername` and `adminPassword`."
            .to_owned()
    })
}

/// Returns the notice for the nodes that get a command or updates without a drain or a reboot. Their old
/// tasks keep running, even if no new one could start.
fn untested_command(start: &Hosts, steps: &[PlannedStep]) -> Option<String> {
    let run = &start.run;
    let hosts_with = |effect| {
        BTreeSet::from_iter(
            steps
                .iter()
                .filter(|step| step.has(effect))
                .map(|step| step.host.as_str()),
        )
    };
    let undrained = &hosts_with(Effect::RunsCommand) - &hosts_with(Effect::Drains);
    let undrained = &undrained - &hosts_with(Effect::StartsEngine);
    let nodes = start
        .facts()
        .filter(|(id, facts)| facts.swarm.is_member() && undrained.contains(run.name(*id)));
    let ids = Vec::from_iter(nodes.map(|(id, _)| id));
    if ids.is_empty() {
        return None;
    }
    let names = Vec::from_iter(ids.iter().map(|id| run.name(*id)));
    if run.roll_command().is_none() {
        return Some(format!(
            "No drain: the updates on {} cause an outage only if a package restarts the engine.",
            phase::fold::some(&names)
        ));
    }
    let has_hooks = |id: &HostId| !run.host_config(*id).hooks.maintenance.after.is_empty();
    let consequence = if ids.iter().all(has_hooks) {
        "only `hooks.maintenance.after` can test the command there"
    } else {
        "nothing tests the command there. Add a smoke test to `hooks.maintenance.after`, or pass `--reboot`"
    };
    Some(format!(
        "Unknown: launchpad restarts no task on {}, so {consequence}.",
        phase::fold::some(&names)
    ))
}

/// Returns the notice for a step that demotes the leader.
fn demoted_leader(start: &Hosts, step: &PlannedStep) -> Option<String> {
    let node = start.cluster.nodes.get(step.node()?)?;
    (step.has(Effect::Demotes) && node.leader).then(|| {
        let name = &node.hostname;
        format!("Outage: the API pauses for an election when the leader {name} is demoted.")
    })
}

/// Returns the notice for workers that the installer upgrades by itself.
fn plain_upgrade(start: &Hosts) -> Option<String> {
    let workers = worker_upgrade::with_managers(start).into_iter();
    let names = Vec::from_iter(workers.map(|id| start.run.name(id)));
    (!names.is_empty()).then(|| {
        format!(
            "Outage: the pods of all workers ({}) can restart at the same time, without a drain or \
             maintenance hooks (`{MANUAL}=false`).",
            phase::fold::some(&names)
        )
    })
}

/// Returns the notice for workers that an upgrade of MKE reaches outside of the window.
fn unlisted_workers(start: &Hosts) -> Option<String> {
    let nodes = unlisted_nodes(start).into_iter();
    let workers = nodes.filter(|node| !node.is_manager() && !node.is_down());
    let names: Vec<&str> = workers.map(|node| node.hostname.as_str()).collect();
    (!names.is_empty() && WorkerUpgrade::of(&start.run) != WorkerUpgrade::Manual).then(|| {
        let names = phase::fold::some(&names);
        format!("No drain: MKE upgrades {names} immediately (not in the configuration).")
    })
}

/// Returns the notice for the managers that have survived, but are not the one that is `forced`.
fn other_survivors(start: &Hosts, forced: &str) -> Option<String> {
    let survivors = Leaderless::of(start)?.survivors.into_values();
    let names = survivors.map(|id| start.run.name(id));
    let names: Vec<&str> = names.filter(|name| *name != forced).collect();
    (!names.is_empty()).then(|| {
        let names = names.join(", ");
        let when = if majority::has_mke(start) {
            "once MKE is healthy, "
        } else {
            ""
        };
        format!("Survivors: {when}the swarm state of {names} is discarded, followed by a rejoin.")
    })
}

/// Returns the outage of a step that replaces MKE or MSR on all hosts.
fn mke_outage(start: &Hosts, step: &PlannedStep) -> Option<&'static str> {
    step.effects.iter().find_map(|effect| match effect {
        Effect::UpgradesMke => {
            Some("Outage: MKE's API can be unavailable while the managers are upgraded.")
        }
        Effect::RestoresMke => {
            Some("Outage: MKE's API and all Kubernetes workloads are down until the restore has finished.")
        }
        Effect::RestoresMsr => Some("Outage: the registry is down until the restore has finished."),
        Effect::ForcesSwarm if majority::has_mke(start) => Some(
            "Outage: if MKE must be restored next, its API and all Kubernetes workloads are down meanwhile.",
        ),
        _ => None,
    })
}

fn drains_host(step: &PlannedStep) -> bool {
    step.has(Effect::Drains) && step.changes_host()
}
