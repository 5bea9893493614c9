//! Checks that MKE can be installed or upgraded as configured.

use std::time::Duration;

use config::{Hop, Suggest, Version};
use phase::{Finding, HostId};

use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::engine::{configure_mcr, versions};
use crate::facts::{EngineState, Facts};
use crate::installer::operation::{Found, Operation};
use crate::mke::finish_mke_upgrade::unfinished_upgrade;
use crate::mke::{hops, install_mke, restore_marker, upgrade_mke};
use crate::run::cluster::Mke;
use crate::run::{Hosts, Run};
use crate::swarm::checks::is_unresponsive;
use crate::swarm::cluster_name;
use crate::tool::{LABEL_OPERATION, LABEL_VERSION, MKE};

pub(crate) fn mke_state(hosts: &Hosts) -> Vec<Finding> {
    if let Some(unfinished) = restore_marker::finding(hosts) {
        return vec![unfinished];
    }
    // This check can be skipped, so it must not hide the others.
    let recovery = restore_marker::unfinished_recovery(hosts);
    recovery.into_iter().chain(installation(hosts)).collect()
}

/// Reports an MKE that is partly installed, partly removed, or in an unknown state.
fn installation(hosts: &Hosts) -> Vec<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    // During an upgrade, a manager has no proxy for a while.
    let under_way = cluster.install_under_way.is_some() || unfinished_upgrade(hosts).is_some();
    match &cluster.mke {
        Mke::Partial if !under_way => vec![CheckId::MkeState.error(
            cluster.leader,
            "MKE is partly installed on the managers, but is not running: the install was \
             interrupted, or the cluster is unhealthy",
            format!(
                "see `docker ps -a` on the managers: MKE may still be starting, or its containers may be \
                 stopped. If it has worked before, {}. Only if this is a failed first install, run `{}`: it \
                 destroys the cluster, with the swarm, MKE's data and MSR's images",
                restore_marker::way_back(hosts),
                run.config.command_line(Suggest::Reset)
            ),
        )],
        // This is not an error if the run may bring an engine back: the restart phase starts
        // stopped engines under systemd, and decisions about MKE are deferred until then.
        Mke::Unknown
            if run
                .managers()
                .iter()
                .all(|id| is_unresponsive(hosts.facts_of(*id)))
                && !may_fix_engine(hosts) =>
        {
            vec![CheckId::MkeState.error(
                None,
                format!(
                    "no manager's engine answers, so it is unknown whether MKE is installed: {}",
                    engine_errors(hosts)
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
        Mke::Absent if !under_way => Vec::from_iter(
            removal(hosts).map(|(message, hint)| CheckId::MkeState.warning(None, message, hint)),
        ),
        Mke::Absent | Mke::Installed(_) | Mke::Partial | Mke::Unknown => Vec::new(),
    }
}

/// Returns a message and a hint if a cluster without MKE had it before. Its name is recorded only
/// after an install.
pub(crate) fn removal(hosts: &Hosts) -> Option<(&'static str, String)> {
    let catalogue = Catalogue::of(hosts);
    let message = if !cluster_name::recorded(&hosts.cluster).is_empty() {
        "MKE was removed from this cluster, and `apply` installs an empty one"
    } else {
        catalogue.best().or_else(|| catalogue.before_install())?;
        "there are backups of a cluster with this name, and `apply` installs an empty MKE"
    };
    let way_back = catalogue.way_back();
    let hint = format!("to keep its users, settings and Kubernetes objects, {way_back}");
    Some((message, hint))
}

/// Returns whether this run might repair a manager whose engine fails to start, either by changing
/// the engine settings or by completing an interrupted installation.
fn may_fix_engine(hosts: &Hosts) -> bool {
    let run = &hosts.run;
    hosts.facts().any(|(id, facts)| {
        let changes = || configure_mcr::change(run, id, facts).is_some();
        run.is_manager(id) && (!facts.packages.broken.is_empty() || changes())
    })
}

/// Returns the command that starts or restarts the engine, based on the first manager's platform.
fn engine_command(hosts: &Hosts, verb: &str) -> String {
    let managers = hosts.run.managers();
    let first = managers.first().and_then(|id| hosts.facts_of(*id));
    first.map_or_else(
        || Facts::default().engine_command(verb),
        |facts| facts.engine_command(verb),
    )
}

/// Lists the error from each manager's engine.
fn engine_errors(hosts: &Hosts) -> String {
    let run = &hosts.run;
    let managers = run.managers().into_iter();
    let said: Vec<String> = managers
        .map(
            |id| match hosts.facts_of(id).map(|facts| &facts.engine.state) {
                Some(EngineState::Silent(said)) => format!("{}: {said}", run.name(id)),
                _ => format!("{}: state unknown", run.name(id)),
            },
        )
        .collect();
    said.join("; ")
}

/// Checks that the configured release can be reached from the installed one in a single upgrade.
pub(crate) fn mke_version(hosts: &Hosts) -> Vec<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let wanted = &run.config.mke.version;
    let Some(text) = cluster.mke_version() else {
        return Vec::new();
    };
    let Ok(installed) = Version::parse(text) else {
        return vec![CheckId::MkeVersion.error(
            cluster.leader,
            format!("cannot parse the installed MKE version `{text}`"),
            "see the image of the container `ucp-proxy` on the managers",
        )];
    };
    let hops = match run.inputs.compatibility.path(&installed, wanted) {
        Ok(hops) => hops,
        Err(error) => {
            return vec![CheckId::MkeVersion.error(None, error.to_string(), error.hint())];
        }
    };
    match hops.as_slice() {
        // An upgrade in progress was checked by the run that started it.
        [_] if cluster.has_upgrade_under_way => Vec::new(),
        [] => Vec::new(),
        [_] => upgrade(hosts),
        [first, ..] => {
            let way: Vec<String> = hops.iter().map(Hop::to_string).collect();
            vec![CheckId::MkeUpgradePath.error(
                None,
                format!(
                    "MKE {installed} cannot be upgraded to {wanted} in one step; the upgrade path \
                     is {}",
                    way.join(", then ")
                ),
                format!(
                    "pass `--multi-hop`, or set `spec.mke.version` to the newest patch of {}.{}, at least {}, and apply that first",
                    first.version.major(),
                    first.version.minor(),
                    first.version
                ),
            )]
        }
    }
}

/// Checks the upgrade requirements early, because the installer runs only after hosts have changed.
fn upgrade(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let mke = &run.config.mke;
    let mut found = Vec::new();
    if !mke.upgrade_flags.has("--force-minimums") {
        // Engines are upgraded first.
        let is_upgraded = |id| {
            let facts = hosts.facts_of(id);
            facts.is_some_and(|facts| versions::outdated(run, id, facts).is_some())
        };
        let old: Vec<_> = hops::outdated(hosts, &mke.version).collect();
        let (upgraded, stay): (Vec<_>, Vec<_>) =
            old.into_iter().partition(|one| is_upgraded(one.0));
        let incompatibility = run.config.incompatibility(&run.inputs.compatibility);
        let incompatibility = incompatibility
            .filter(|incompatibility| incompatibility.is_refused && !upgraded.is_empty());
        found.extend(incompatibility.map(|incompatibility| {
            CheckId::MkeEngineVersion.error(None, incompatibility.message, incompatibility.hint)
        }));
        found.extend(stay.into_iter().map(|(id, engine, least)| {
            CheckId::MkeEngineVersion.error(
                id,
                format!("the engine {engine} is too old for MKE {}", mke.version),
                newer_engine(hosts, id, &least),
            )
        }));
    }
    if let Some((message, hint)) = upgrade_mke::held_back(hosts) {
        let message = format!("an earlier upgrade of MKE is not finished: {message}");
        found.push(CheckId::MkeWorkers.error(None, message, hint));
    } else if let held @ [_, ..] = &*upgrade_mke::held(hosts) {
        found.push(hops::unfinished(hosts, held));
    }
    found
}

/// Returns a hint for upgrading a host's engine to version `least` or newer.
fn newer_engine(hosts: &Hosts, id: HostId, least: &Version) -> String {
    if hosts.run.host_config(id).mcrupgradeskip {
        return "remove `mcrupgradeskip` from this host to upgrade its engine, too".to_owned();
    }
    let newest = hosts
        .facts_of(id)
        .and_then(|facts| facts.probed.newest_engine.as_deref());
    let newest = newest.and_then(|text| Version::parse(text).ok());
    match newest.filter(|newest| newest >= least) {
        Some(newest) => {
            format!("`--force-upgrade` upgrades the engine to {newest} from the channel")
        }
        None => format!("set `spec.mcr.channel` to one with {least} or newer"),
    }
}

/// Warns about workers that are waiting for a manual upgrade.
pub(crate) fn held_back(hosts: &Hosts) -> Option<Finding> {
    let is_upgraded = hosts.cluster.outdated_mke(&hosts.run).is_none();
    let (message, hint) = upgrade_mke::held_back(hosts).filter(|_| is_upgraded)?;
    Some(CheckId::MkeWorkers.warning(None, message, hint))
}

/// Reports a running installer that this run cannot attach to, because it was started with a
/// different operation or different arguments.
pub(crate) fn running_installer(hosts: &Hosts) -> Vec<Finding> {
    let ours = [
        install_mke::operation(&hosts.run),
        upgrade_mke::operation(&hosts.run, &hosts.cluster),
    ];
    installer_other_than(hosts, &ours)
}

/// Reports an MKE installer that runs none of these operations.
pub(crate) fn installer_other_than(hosts: &Hosts, ours: &[Operation]) -> Vec<Finding> {
    hosts
        .facts()
        .filter_map(|(id, facts)| {
            let found = facts.installers.get(MKE.container)?;
            let is_other = |ours: &Operation| ours.compare(Some(found)) == Found::RunningOther;
            (found.running && ours.iter().all(is_other)).then(|| {
                CheckId::RunningInstaller.error(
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

/// Reports missing admin credentials if `nodesHealthRetry` needs them.
pub(crate) fn credentials(run: &Run) -> Vec<Finding> {
    let mke = &run.config.mke;
    if mke.nodes_health_retry == 0 || (mke.admin_username.is_some() && mke.admin_password.is_some())
    {
        return Vec::new();
    }
    vec![CheckId::MkeLogin.error(
        None,
        "`nodesHealthRetry` needs the administrator's name and password",
        "set `spec.mke.adminUsername` and `spec.mke.adminPassword`",
    )]
}

/// Reports an engine that is too old for MKE. Without this check, the installer would reject the
/// engine only after every host had been changed.
pub(crate) fn old_engine(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let incompatibility = run.config.incompatibility(&run.inputs.compatibility)?;
    let is_installed = hosts.cluster.mke != Mke::Absent;
    (incompatibility.is_refused && !is_installed).then(|| {
        CheckId::MkeEngineVersion.error(None, incompatibility.message, incompatibility.hint)
    })
}

/// Warns about configured releases that the vendor no longer supports.
pub(crate) fn end_of_life(run: &Run) -> Vec<Finding> {
    let now = Duration::from_secs_f64(run.clock.now().max(0.0));
    let ended = run.config.ended_releases(&run.inputs.compatibility, now);
    let hint = "it gets no more security fixes: plan an upgrade to a newer release";
    let warning = |message| CheckId::EndOfLife.warning(None, message, hint);
    ended.into_iter().map(warning).collect()
}

/// Warns that the managers' addresses are used if no `--san` is given, as in the Go Launchpad.
pub(crate) fn default_sans(run: &Run) -> Vec<Finding> {
    if run.config.mke.install_flags.has("--san") {
        return Vec::new();
    }
    run.managers()
        .into_iter()
        .map(|id| {
            let address = run.host_config(id).address();
            CheckId::MkeNames.warning(
                id,
                format!("no `--san` is given: `--san={address}` is used for this manager"),
                "add the names that clients use for the cluster to `spec.mke.installFlags`",
            )
        })
        .collect()
}
