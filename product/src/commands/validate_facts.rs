//! Judges the facts against the configuration: versions, swarms, address pools, and everything
//! that has to change but has no phase yet.

use std::collections::BTreeSet;

use config::{Hop, Role, Version};
use phase::{Check, Finding, HostId};

use crate::commands::{selection, windows_checks};
use crate::drain;
use crate::engine::{self, configure_mcr};
use crate::facts::{EngineState, Facts};
use crate::installer::operation::{Found, LABEL_OPERATION, LABEL_VERSION, Operation};
use crate::maintenance::{remove_nodes, upgrade_mcr};
use crate::mke::{hops, install_mke, upgrade_mke};
use crate::msr;
use crate::run::cluster::Mke;
use crate::run::{Hosts, MkeDomain, Shared};
use crate::swarm::{cluster_name, without_leader};
use crate::tool::MKE;

/// Validates facts.
pub struct ValidateFacts;

impl Check<MkeDomain> for ValidateFacts {
    fn id(&self) -> &'static str {
        "validate-facts"
    }

    fn title(&self) -> &'static str {
        "Validate facts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = one_swarm(hosts, Purpose::Apply);
        found.extend(mke_state(hosts));
        found.extend(selection::findings(hosts));
        found.extend(mke_version(hosts));
        found.extend(held_back(hosts));
        found.extend(drain::findings(hosts));
        found.extend(engine::checks::findings(hosts));
        found.extend(install_only_flags(hosts));
        found.extend(vendor_step(hosts));
        found.extend(default_sans(&hosts.shared));
        found.extend(credentials(&hosts.shared));
        found.extend(foreign_engine(hosts));
        found.extend(missing_channel(hosts));
        found.extend(old_engine(hosts));
        found.extend(without_repositories(hosts));
        found.extend(packages_in_the_way(hosts));
        found.extend(swarm_state(hosts));
        found.extend(leader(hosts));
        found.extend(cluster_name::finding(hosts));
        found.extend(remove_nodes::findings(hosts));
        found.extend(msr::checks::findings(hosts));
        found.extend(windows_checks::findings(hosts));
        found
    }
}

/// What the swarm is looked at for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// It is to become what the configuration says.
    Apply,
    /// It is to be dissolved: what an earlier reset has left of it is no stranger.
    Reset,
}

/// Two swarms are an error before any change; so is a node that belongs to another one.
pub(crate) fn one_swarm(hosts: &Hosts, purpose: Purpose) -> Vec<Finding> {
    let (shared, cluster) = (&hosts.shared, &hosts.cluster);
    let mut found = Vec::new();
    let managers = shared.managers();
    let swarm_of = |id: &HostId| hosts.facts_of(*id).and_then(Facts::cluster_id);
    let swarms: BTreeSet<&str> = managers.iter().filter_map(swarm_of).collect();
    if swarms.len() > 1 {
        let parts: Vec<String> = managers
            .iter()
            .filter_map(|id| Some(format!("{} in {}", shared.name(*id), swarm_of(id)?)))
            .collect();
        found.push(Finding::error(
            None,
            format!(
                "the managers belong to {} different swarms: {}",
                swarms.len(),
                parts.join(", ")
            ),
            "check the addresses of the managers in the configuration: some of them belong to another \
             cluster. Only if that cluster is no longer needed, run `docker swarm leave --force` on its \
             managers: this destroys its swarm, with all services, configs and secrets",
        ));
        return found;
    }
    if purpose == Purpose::Reset && !cluster.has_swarm() {
        return found;
    }
    // Managers without a quorum do not know their nodes, and a manager that is silent may well be of
    // the swarm that the others are nodes of: no node is told to leave it then.
    let may_be_of_it = |id: &HostId| {
        let facts = hosts.facts_of(*id);
        is_silent(facts) || facts.is_some_and(Facts::is_returning)
    };
    let is_known = match cluster.has_swarm() {
        true => !cluster.nodes.is_empty(),
        false => !managers.iter().any(may_be_of_it),
    };
    let mut strangers = BTreeSet::new();
    for (id, facts) in hosts.facts().filter(|_| is_known) {
        let Some(node) = facts.node_id().filter(|_| facts.swarm.is_member()) else {
            continue;
        };
        if cluster.nodes.contains_key(node) {
            continue;
        }
        strangers.insert(id);
        let hint = if facts.swarm.is_manager {
            "check the address of this host in the configuration: it is a manager of another cluster. Only \
             if it has to move, run `docker swarm leave --force` on it: that cluster may lose its quorum, and \
             with its last manager it loses all services, configs and secrets"
        } else {
            "check the addresses of this host and of the managers in the configuration: it is a worker of \
             another cluster. Only if it has to move, run `docker swarm leave` on it: this stops the tasks \
             that it runs for that cluster"
        };
        if cluster.has_swarm() {
            let message = format!("the host is node {node} of another swarm than the managers");
            found.push(Finding::error(id, message, hint));
        } else {
            let message = format!("the host is node {node} of a swarm that no manager belongs to");
            found.push(Finding::error(id, message, hint));
        }
    }
    // What a stranger is in its own swarm says nothing about this one.
    for (id, facts) in hosts.facts().filter(|(id, _)| !strangers.contains(id)) {
        let is = if facts.swarm.is_manager {
            "manager"
        } else {
            "worker"
        };
        let should = match shared.role(id) {
            Role::Manager => "manager",
            Role::Worker | Role::Msr => "worker",
        };
        if facts.swarm.is_member() && !facts.is_returning() && is != should {
            found.push(Finding::error(
                id,
                format!("the node is a {is} of the swarm, and a {should} in the configuration"),
                "change `role`, or promote or demote the node with `docker node`",
            ));
        }
    }
    found
}

fn mke_state(hosts: &Hosts) -> Vec<Finding> {
    let (shared, cluster) = (&hosts.shared, &hosts.cluster);
    let under_way = cluster.install_under_way.is_some();
    match &cluster.mke {
        Mke::Partial if !under_way => vec![Finding::error(
            cluster.leader,
            "MKE is partly installed on the managers, but does not run: an interrupted install, or \
             an unhealthy cluster",
            format!(
                "see `docker ps -a` on the managers: MKE may still be starting, or its containers may be \
                 stopped. Only if this is a failed first install, run `{}`: it destroys the cluster, with \
                 the swarm, MKE's data and MSR's images",
                shared.config.command_line("reset")
            ),
        )],
        // An engine that was stopped is started by the restart phase where systemd knows it; what
        // is on it can be judged only then. Until then nothing about MKE is decided.
        Mke::Unknown
            if shared
                .managers()
                .iter()
                .all(|id| is_silent(hosts.facts_of(*id)))
                && !is_mended(hosts) =>
        {
            vec![Finding::error(
                None,
                format!(
                    "no manager's engine answers, so it is unknown whether MKE is installed: {}",
                    silences(hosts)
                ),
                if hosts.facts().any(|(_, facts)| facts.is_hanging()) {
                    format!(
                        "the swarm may be electing a leader: run again in a minute; if that does \
                         not help, restart the engines (`{}`) one by one",
                        engine_command(hosts, "restart")
                    )
                } else {
                    format!(
                        "start the engines (`{}` on each of them) and run again",
                        engine_command(hosts, "start")
                    )
                },
            )]
        }
        Mke::Absent | Mke::Installed(_) | Mke::Partial | Mke::Unknown => Vec::new(),
    }
}

/// Returns whether this run changes what may keep the engine of a manager from starting: its settings, or
/// an installation that was cut off.
fn is_mended(hosts: &Hosts) -> bool {
    let shared = &hosts.shared;
    hosts.facts().any(|(id, facts)| {
        let changes = || configure_mcr::change(shared, id, facts).is_some();
        shared.is_manager(id) && (!facts.broken_packages.is_empty() || changes())
    })
}

/// What is typed on a manager; all are taken to be like the first.
fn engine_command(hosts: &Hosts, verb: &str) -> String {
    let managers = hosts.shared.managers();
    let first = managers.first().and_then(|id| hosts.facts_of(*id));
    first.map_or_else(
        || Facts::default().engine_command(verb),
        |facts| facts.engine_command(verb),
    )
}

/// What the engine of each manager says in place of an answer.
fn silences(hosts: &Hosts) -> String {
    let shared = &hosts.shared;
    let managers = shared.managers().into_iter();
    let said: Vec<String> = managers
        .map(
            |id| match hosts.facts_of(id).map(|facts| &facts.engine.state) {
                Some(EngineState::Silent(said)) => format!("{}: {said}", shared.name(id)),
                _ => format!("{}: nothing is known of it", shared.name(id)),
            },
        )
        .collect();
    said.join("; ")
}

fn is_silent(facts: Option<&Facts>) -> bool {
    facts.is_none_or(Facts::is_silent)
}

/// The release that is installed against the one that is wanted: one upgrade has to lead there.
fn mke_version(hosts: &Hosts) -> Vec<Finding> {
    let (shared, cluster) = (&hosts.shared, &hosts.cluster);
    let wanted = &shared.config.mke.version;
    let Some(text) = cluster.mke_version() else {
        return Vec::new();
    };
    let Ok(installed) = Version::parse(text) else {
        return vec![Finding::error(
            cluster.leader,
            format!("the installed version of MKE, `{text}`, is not a version"),
            "see the image of the container `ucp-proxy` on the managers",
        )];
    };
    let hops = match shared.inputs.compatibility.path(&installed, wanted) {
        Ok(hops) => hops,
        Err(error) => return vec![Finding::error(None, error.to_string(), error.hint())],
    };
    match hops.as_slice() {
        // What is under way has been judged by the run that started it.
        [_] if cluster.has_upgrade_under_way => Vec::new(),
        [] => Vec::new(),
        [_] => upgrade(hosts),
        [first, ..] => {
            let way: Vec<String> = hops.iter().map(Hop::to_string).collect();
            vec![Finding::error(
                None,
                format!(
                    "MKE {installed} cannot be upgraded to {wanted} in one step; the way is {}",
                    way.join(", then ")
                ),
                format!(
                    "set `spec.mke.version: {}`, and apply that first",
                    first.version
                ),
            )]
        }
    }
}

/// What keeps the vendor's tool from upgrading MKE: it would find out after hosts were changed.
fn upgrade(hosts: &Hosts) -> Vec<Finding> {
    let shared = &hosts.shared;
    let mke = &shared.config.mke;
    let mut found = Vec::new();
    if !mke.upgrade_flags.has("--force-minimums") {
        // Engines are upgraded first.
        let is_upgraded = |id| {
            let facts = hosts.facts_of(id);
            facts.is_some_and(|facts| upgrade_mcr::outdated(shared, id, facts).is_some())
        };
        let old: Vec<_> = hops::outdated(hosts, &mke.version).collect();
        let (upgraded, stay): (Vec<_>, Vec<_>) =
            old.into_iter().partition(|one| is_upgraded(one.0));
        let misfit = shared.config.misfit(&shared.inputs.compatibility);
        let misfit = misfit.filter(|misfit| misfit.is_refused && !upgraded.is_empty());
        found.extend(misfit.map(|misfit| Finding::error(None, misfit.message, misfit.hint)));
        found.extend(stay.into_iter().map(|(id, engine, least)| {
            Finding::error(
                id,
                format!("the engine {engine} is too old for MKE {}", mke.version),
                newer_engine(hosts, id, &least),
            )
        }));
    }
    if let Some((message, hint)) = upgrade_mke::held_back(hosts) {
        let message = format!("an earlier upgrade of MKE is not finished: {message}");
        found.push(Finding::error(None, message, hint));
    } else if let held @ [_, ..] = &*upgrade_mke::held(hosts) {
        let installed = hosts.cluster.mke_version().unwrap_or_default();
        found.push(Finding::error(
            None,
            format!(
                "the upgrade to MKE {installed} is not finished: {} still to be upgraded",
                held.join(", ")
            ),
            format!("set `spec.mke.version: {installed}`, and apply that first"),
        ));
    }
    found
}

/// Says how a host gets an engine that is new enough.
fn newer_engine(hosts: &Hosts, id: HostId, least: &Version) -> String {
    if hosts.shared.host_config(id).mcrupgradeskip {
        return "remove `mcrupgradeskip` from this host to upgrade its engine, too".to_owned();
    }
    let newest = hosts
        .facts_of(id)
        .and_then(|facts| facts.newest_engine.as_deref());
    let newest = newest.and_then(|text| Version::parse(text).ok());
    match newest.filter(|newest| newest >= least) {
        Some(newest) => {
            format!("`--force-upgrade` brings the engine to {newest}, which the channel has")
        }
        None => format!("set `spec.mcr.channel` to one with {least} or newer"),
    }
}

/// Workers that wait for the user.
fn held_back(hosts: &Hosts) -> Option<Finding> {
    let is_upgraded = hosts.cluster.outdated_mke(&hosts.shared).is_none();
    let (message, hint) = upgrade_mke::held_back(hosts).filter(|_| is_upgraded)?;
    Some(Finding::warning(None, message, hint))
}

/// Flags that only an install reads: a change of theirs cannot have an effect any more.
fn install_only_flags(hosts: &Hosts) -> Vec<Finding> {
    let Some(version) = hosts.cluster.mke_version() else {
        return Vec::new();
    };
    // The manager that MKE was installed on keeps the hash; it need not lead any more.
    let recorded = hosts
        .facts()
        .find_map(|(_, facts)| facts.owned.mke_install_flags.as_ref());
    let Some(installed_with) = recorded else {
        return Vec::new();
    };
    let wanted = hosts.shared.install_flags_digest();
    if *installed_with == wanted {
        return Vec::new();
    }
    vec![Finding::warning(
        None,
        format!(
            "`spec.mke.installFlags` or `spec.mke.cloud.provider` has changed since MKE {version} was \
             installed; both are read only by the install, so that the change has no effect (names in \
             `--san` do: they are set as a label)"
        ),
        "change the setting in MKE itself, or undo the change in the configuration. Only a new install \
         reads it, and the `reset` before that destroys the cluster with its workloads",
    )]
}

/// A vendor step that is still going on and is not the one that this run would start: another
/// operation, or one that was asked for otherwise.
fn vendor_step(hosts: &Hosts) -> Vec<Finding> {
    let ours = [
        install_mke::operation(&hosts.shared),
        upgrade_mke::operation(&hosts.shared, &hosts.cluster),
    ];
    hosts
        .facts()
        .filter_map(|(id, facts)| {
            let found = facts.installers.get(MKE.container)?;
            let is_other = |ours: &Operation| ours.compare(Some(found)) == Found::RunningOther;
            ours.iter().all(is_other).then(|| {
                Finding::error(
                    id,
                    format!(
                        "the MKE installer is running on this host (operation `{}`, version \
                         `{}`)",
                        found.label(LABEL_OPERATION),
                        found.label(LABEL_VERSION)
                    ),
                    "wait until it has ended (`docker logs -f ucp` on this host), or run with the \
                     configuration that it was started with",
                )
            })
        })
        .collect()
}

/// What needs the administrator's password, and does not have it.
fn credentials(shared: &Shared) -> Vec<Finding> {
    let mke = &shared.config.mke;
    if mke.nodes_health_retry == 0 || (mke.admin_username.is_some() && mke.admin_password.is_some())
    {
        return Vec::new();
    }
    vec![Finding::error(
        None,
        "`nodesHealthRetry` needs the administrator's name and password",
        "set `spec.mke.adminUsername` and `spec.mke.adminPassword`",
    )]
}

/// Packages of engines that are not MCR.
const FOREIGN_ENGINES: &[&str] = &[
    "docker.io",
    "docker-ce",
    "moby-engine",
    "docker",
    "podman-docker",
];

/// An engine of somebody else is not taken for MCR, nor replaced unasked.
fn foreign_engine(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter(|(_, facts)| {
            facts.engine.state != EngineState::Absent && !facts.packages.contains_key("docker-ee")
        })
        .filter_map(|(id, facts)| {
            let package = FOREIGN_ENGINES
                .iter()
                .find(|name| facts.packages.contains_key(**name))?;
            Some(Finding::error(
                id,
                format!("the container engine is that of the package `{package}`, not MCR"),
                format!(
                    "check the address of this host in the configuration. If it is correct, move its \
                     workloads away and remove the package `{package}`: this stops all its containers"
                ),
            ))
        })
        .collect()
}

/// A channel without packages for a host: the package manager would find out after the host was changed.
fn missing_channel(hosts: &Hosts) -> Vec<Finding> {
    let channel = &hosts.shared.config.mcr.channel;
    let compatibility = &hosts.shared.inputs.compatibility;
    hosts
        .facts()
        .filter_map(|(id, facts)| {
            let address = config::without_password(facts.missing_channel.as_ref()?);
            let platform = facts.platform().ok()?;
            let support = platform.support();
            let message = format!(
                "the channel `{channel}` has no packages for {} on {}: `{address}` does not exist",
                facts.os.name, support.architecture
            );
            let hint = support.channel_hint.map_or_else(
                || match compatibility.known_channel_like(channel) {
                    Some(known) => {
                        format!("set `spec.mcr.channel` to one that exists, such as `{known}`")
                    }
                    None => "set `spec.mcr.channel` to one that exists".to_owned(),
                },
                str::to_owned,
            );
            Some(Finding::error(id, message, hint))
        })
        .collect()
}

/// The engine needs packages of the system, which come from nowhere on a host of RHEL without a subscription.
fn without_repositories(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter(|(_, facts)| facts.lacks_repositories && facts.engine.state == EngineState::Absent)
        .filter_map(|(id, facts)| {
            let platform = facts.platform().ok()?;
            let hint = platform.support().registration;
            let hint = hint.unwrap_or("enable the repositories of the system, then run again");
            let message =
                "no package repository of the system is enabled, and the engine needs its packages";
            Some(Finding::error(id, message, hint))
        })
        .collect()
}

/// An engine that the installer of MKE refuses: it would find out after all hosts were changed.
fn old_engine(hosts: &Hosts) -> Option<Finding> {
    let shared = &hosts.shared;
    let misfit = shared.config.misfit(&shared.inputs.compatibility)?;
    let is_installed = hosts.cluster.mke != Mke::Absent;
    (misfit.is_refused && !is_installed).then(|| Finding::error(None, misfit.message, misfit.hint))
}

/// Packages for which the package manager refuses to install the engine.
fn packages_in_the_way(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter(|(_, facts)| facts.engine.state == EngineState::Absent)
        .filter_map(|(id, facts)| {
            let platform = facts.platform().ok()?;
            let obstacle = platform.obstacle(&facts.packages)?;
            let message = format!(
                "MCR cannot be installed beside the packages `{}`, which need the `{}` of the \
                 distribution: MCR replaces it",
                obstacle.packages, obstacle.replaced
            );
            let command = obstacle.removal;
            let hint = format!(
                "if nothing on the host uses them any more, run `{command}`: it also removes the \
                 packages that need them"
            );
            Some(Finding::error(id, message, hint))
        })
        .collect()
}

/// A node that is in a swarm and cannot take part in it.
fn swarm_state(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter_map(|(id, facts)| {
            let said = facts.swarm.error.as_deref().unwrap_or("no reason given");
            let (message, hint) = match facts.swarm.state.as_str() {
                "locked" => (
                    "the swarm of this node is locked".to_owned(),
                    "unlock it with `docker swarm unlock`, then run again",
                ),
                "error" => (
                    format!("the swarm of this node has an error: {said}"),
                    "see `docker info` on the host, check its clock and disk, and restart its engine. Only if \
                     the error stays, run `docker swarm leave --force` on it: this deletes the node's \
                     state, and on the last manager the whole swarm",
                ),
                _ if facts.cannot_list_swarm() => (
                    said.to_owned(),
                    "check that `docker node ls` and `docker service ls` work on the host, then run again",
                ),
                _ => return None,
            };
            Some(Finding::error(id, message, hint))
        })
        .collect()
}

/// Managers that all answer and elect nobody do not reach each other: nothing that this run does helps.
fn leader(hosts: &Hosts) -> Option<Finding> {
    let managers = hosts.shared.managers();
    let is_any_silent = managers.iter().any(|id| is_silent(hosts.facts_of(*id)));
    let is_named = hosts.facts().any(|(_, facts)| facts.cannot_list_swarm());
    without_leader(hosts).filter(|_| !is_any_silent && !is_named)
}

/// Without any `--san` the managers' addresses are used, as the seed does.
fn default_sans(shared: &Shared) -> Vec<Finding> {
    if shared.config.mke.install_flags.has("--san") {
        return Vec::new();
    }
    shared
        .managers()
        .into_iter()
        .map(|id| {
            let address = shared.host_config(id).address();
            Finding::warning(
                id,
                format!("no `--san` is given: `--san={address}` is used for this manager"),
                "add the names by which the cluster is reached to `spec.mke.installFlags`",
            )
        })
        .collect()
}
