//! Checks that MKE can be installed or upgraded as configured.

use std::time::Duration;

use config::{Flags, Hop, Version};
use phase::phases::Severity;
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::engine::versions;
use crate::host::checks::resources;
use crate::installer::operation::{Found, Operation};
use crate::mke::{hops, install_mke, upgrade_mke};
use crate::run::cluster::Mke;
use crate::run::{Hosts, Run};
use crate::swarm::unlisted_nodes::unfit_engine;
use crate::tool::names::{LABEL_SANS, MKE_PROXY};
use crate::tool::{LABEL_OPERATION, LABEL_VERSION, MKE};

/// Checks that the configured release can be reached from the installed one in a single upgrade.
pub(crate) fn mke_version(hosts: &Hosts) -> Vec<Finding> {
    let (run, cluster) = (&hosts.run, &hosts.cluster);
    let wanted = &run.config.expect_mke().version;
    let Some(text) = cluster.mke_version() else {
        return Vec::new();
    };
    let Ok(installed) = Version::parse(text) else {
        return vec![CheckId::MkeVersion.error(
            cluster.leader,
            format!("cannot parse the installed MKE version `{text}`"),
            format!("see the image of the container `{MKE_PROXY}` on the managers"),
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
            let mut found = vec![CheckId::MkeUpgradePath.error(
                None,
                format!(
                    "MKE {installed} cannot be upgraded to {wanted} in one step; the upgrade path \
                     is {}",
                    way.join(", then ")
                ),
                format!(
                    "pass `--multi-hop`, or set `spec.mke.version` to a recent patch of {}.{}, such as {}, and apply that first",
                    first.version.major(),
                    first.version.minor(),
                    first.version
                ),
            )];
            if run.skips(CheckId::MkeUpgradePath) && !cluster.has_upgrade_under_way {
                found.extend(upgrade(hosts));
            }
            found
        }
    }
}

/// Checks the upgrade requirements early, because the installer runs only after hosts have changed.
fn upgrade(hosts: &Hosts) -> Vec<Finding> {
    let flags = &hosts.run.config.expect_mke().upgrade_flags;
    let old = old_engines(hosts).into_iter();
    let mut found = Vec::from_iter(old.map(|finding| unless_forced(finding, flags)));
    if hosts
        .run
        .config
        .expect_mke()
        .install_flags
        .is_on(Flags::FORCE_MINIMUMS)
        && !flags.is_on(Flags::FORCE_MINIMUMS)
    {
        found.push(CheckId::MkeUpgradeFlags.warning(None,
        "`--force-minimums` is only in `installFlags`: on small hosts, the installer refuses the MKE upgrade after the engines are upgraded",
        "if a host has less than 8 GB of memory or 40 GB of disk, add the flag to `spec.mke.upgradeFlags`"));
    }
    if !flags.is_on(Flags::FORCE_MINIMUMS) {
        found.extend(small_hosts(hosts));
    }
    if let Some((message, hint)) = upgrade_mke::held_back(hosts) {
        let message = format!("an earlier MKE upgrade is not finished: {message}");
        found.push(CheckId::MkeWorkers.error(None, message, hint));
    } else if let held @ [_, ..] = &*upgrade_mke::held(hosts) {
        found.push(hops::unfinished(hosts, held));
    }
    found
}

/// Warns of nodes with too little memory or disk space. They are no errors, because MKE already runs
/// there, and the limits of current installers are not known.
fn small_hosts(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    // `validate-hosts` covers the others.
    let nodes = hosts
        .facts()
        .filter(|(id, facts)| !run.is_new_in_role(*id, facts));
    let found = nodes.flat_map(|(id, facts)| resources(run, id, facts));
    let warning = |finding: Finding| Finding {
        severity: Severity::Warning,
        hint: Some(format!(
            "the installer may refuse to upgrade MKE. Correct this first, or add `{}` to \
             `spec.mke.upgradeFlags`",
            Flags::FORCE_MINIMUMS
        )),
        ..finding
    };
    found.map(warning).collect()
}

/// Reports the engines that are too old for the configured release, even after their own upgrade.
fn old_engines(hosts: &Hosts) -> Vec<Finding> {
    let (run, version) = (&hosts.run, &hosts.run.config.expect_mke().version);
    let (upgraded, stay): (Vec<_>, Vec<_>) = hops::outdated(hosts, version)
        .partition(|(id, ..)| versions::outdated(run, *id, &hosts[*id].facts).is_some());
    let mut found = Vec::from_iter(upgraded.first().and_then(|_| old_channel(run)));
    found.extend(stay.into_iter().map(|(id, engine, least)| {
        let message = format!("the engine {engine} is too old for MKE {version}");
        CheckId::MkeEngineVersion.error(id, message, newer_engine(hosts, id, &least))
    }));
    found.extend(
        hops::outdated_nodes(hosts, version).map(|(id, node, engine)| {
            unfit_engine(
                id,
                node,
                &format!("its engine {engine} is too old for MKE {version}"),
            )
        }),
    );
    found
}

/// Reports a channel whose engines are too old for MKE, whatever the flags of the installer are.
fn old_channel(run: &Run) -> Option<Finding> {
    let mut config = run.config.clone();
    if let Some(mke) = &mut config.mke {
        mke.install_flags = Flags::default();
    }
    let found = config.incompatibility(&run.inputs.compatibility)?;
    found
        .is_refused
        .then(|| CheckId::MkeEngineVersion.error(None, found.message, found.hint))
}

/// With `--force-minimums`, the installer accepts an old engine, but MKE may still not work on it.
fn unless_forced(mut finding: Finding, flags: &Flags) -> Finding {
    if flags.is_on(Flags::FORCE_MINIMUMS) {
        finding.severity = Severity::Warning;
    }
    finding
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

/// Reports settings that the installer would reject after the engines and the swarm were created.
pub(crate) fn invalid_settings(hosts: &Hosts) -> Option<Finding> {
    let mke = hosts.run.config.expect_mke();
    let installs = hosts.cluster.mke_version().is_none() && hosts.cluster.mke != Mke::Unknown;
    let error = mke.settings().err().filter(|_| installs)?;
    let message = format!("cannot install MKE with `{}`: {error}", mke.settings_key());
    Some(CheckId::MkeSettings.error(None, message, "correct the document"))
}

/// Reports missing admin credentials if `nodesHealthRetry` needs them.
pub(crate) fn credentials(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let mke = run.config.expect_mke();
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
    if hosts.cluster.mke != Mke::Absent {
        return None;
    }
    Some(unless_forced(
        old_channel(run)?,
        &run.config.expect_mke().install_flags,
    ))
}

/// Warns about configured releases that the vendor no longer supports.
pub(crate) fn end_of_life(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let now = Duration::from_secs_f64(run.clock.now().max(0.0));
    let ended = run.config.ended_releases(&run.inputs.compatibility, now);
    ended.into_iter().map(unsupported_release).collect()
}

pub(crate) fn unsupported_release(message: String) -> Finding {
    let hint = "it gets no more security fixes: plan an upgrade to a newer release";
    CheckId::EndOfLife.warning(None, message, hint)
}

/// Warns of managers that get their address as a name, because no `--san` is given.
pub(crate) fn default_sans(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    if run.config.expect_mke().install_flags.has("--san") {
        return Vec::new();
    }
    let labels = hosts
        .cluster
        .nodes
        .values()
        .filter_map(|node| node.labels.get(LABEL_SANS));
    let names = Vec::from_iter(labels.flat_map(|names| names.split(',')));
    run.managers()
        .into_iter()
        .filter(|id| !names.contains(&run.host_config(*id).address()))
        .map(|id| {
            let address = run.host_config(id).address();
            let mut message =
                format!("no `--san` is given: `--san={address}` is used for this manager");
            if let Some(target) = hosts
                .facts_of(id)
                .and_then(|facts| facts.probed.ssh_host_name.as_ref())
            {
                message += &format!(
                    ", but that name is an alias for {target} in ssh_config, so browsers, \
                     kubectl and MSR may not resolve it"
                );
            }
            CheckId::MkeNames.warning(
                id,
                message,
                "add the names that clients use for the cluster to `spec.mke.installFlags`",
            )
        })
        .collect()
}
