//! Checks that MSR can be brought from its observed state to the configured state.

use std::cmp::Ordering;

use config::{Agreement, MkeSettings, MsrFit, Role, Version};
use phase::{Context, Finding, Need, PlanReport, PlannedStep};
use secrecy::ExposeSecret as _;

use crate::catalogue::Catalogue;
use crate::check_id::CheckId;
use crate::engine::versions::needs_engine;
use crate::facts::{Facts, Health, MsrProblem};
use crate::msr::{
    self, back_up_msr, certificate, install_msr, reconfigure_msr, remove_msr_replicas,
};
use crate::run::{ClusterDomain, Hosts, Job};
use crate::swarm::unlisted_nodes::removal;
use crate::swarm::{LABEL_MSR, prune};
use crate::tool::names::MSR_PREFIX;

pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    if hosts.run.msr().is_none() {
        let mut found = unmanaged(hosts);
        found.extend(unmanaged_on_new_engine(hosts));
        return found;
    }
    let mut found = fit(hosts);
    found.extend(version(hosts));
    found.extend(password(hosts));
    found.extend(health(hosts));
    found.extend(unresponsive_replica(hosts));
    found.extend(without_images(hosts));
    found.extend(certificate::findings(hosts));
    found.extend(reconfigure_msr::finding(hosts));
    found.extend(install_msr::unknown_node(hosts));
    found.extend(parity(hosts));
    found.extend(local_storage(hosts));
    found.extend(ports(hosts));
    found.extend(only_on_unlisted_nodes(hosts));
    found.extend(earlier_data(hosts));
    found.extend(lost_registry(hosts));
    found.extend(remove_msr_replicas::findings(hosts));
    found.extend(remove_msr_replicas::early_removal(hosts));
    found
}

/// Warns of a hardening rule with which, according to the vendor, MSR's installer cannot start containers.
pub(crate) fn warn_of_scheduling(cx: &Context<ClusterDomain>, plan: &PlanReport) {
    const RULE: &str = "scheduling_configuration.enable_admin_ucp_scheduling = false";
    let runs_installer =
        |step: &PlannedStep| step.needs.contains(&Need::MsrLogin) || step.phase == back_up_msr::ID;
    // Only `apply` validates the settings for MKE.
    if !matches!(cx.run.inputs.job, Job::Apply(_)) || !plan.steps.iter().any(runs_installer) {
        return;
    }
    if let Some(text) = &cx.run.config.expect_mke().config_data
        && let Ok(configured) = MkeSettings::parse(text.expose_secret())
        && MkeSettings::parse(RULE).is_ok_and(|rule| rule.agreement(&configured) == Agreement::Same)
    {
        cx.warn_of(
            CheckId::MsrSettings.as_str(),
            None,
            format!("the settings for MKE have `{RULE}`, so installs and backups of MSR may fail"),
            Some("set it to `true` in MKE while MSR is installed, changed or backed up"),
        );
    }
}

/// Checks that the MSR version is compatible with the configured MKE and engine versions.
fn fit(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let compatibility = &run.inputs.compatibility;
    let Some(msr) = run.msr() else {
        return Vec::new();
    };
    let incompatibility = run.config.msr_incompatibility(compatibility);
    let incompatibility =
        incompatibility.map(
            |found| match found.is_refused && !is_installed(hosts, msr) {
                true => CheckId::MsrCompatibility.error(None, found.message, found.hint),
                false => CheckId::MsrCompatibility.warning(None, found.message, found.hint),
            },
        );
    // Engines are upgraded before replicas, so the installed MSR must also run on the new engines.
    let installed = msr::hosts_of_msr(hosts).filter_map(|(_, msr)| msr?.version.as_deref());
    let installed = installed.filter_map(|version| Version::parse(version).ok());
    let too_old = installed
        .filter(|installed| *installed < msr.version)
        .find_map(|installed| {
            let engine = run.config.mcr.newest_engine()?;
            let fit =
                compatibility.fits_msr(&installed, Some(&engine), &run.config.expect_mke().version);
            match fit {
                MsrFit::NewEngine(until) => Some((installed, until)),
                MsrFit::Yes | MsrFit::OldEngine(_) | MsrFit::OldMke(_) => None,
            }
        })
        .filter(|(_, until)| {
            let engines = hosts
                .facts()
                .filter_map(|(_, facts)| facts.engine_version());
            let mut engines = engines.filter_map(|version| Version::parse(version).ok());
            engines.any(|engine| engine.release() < *until)
        });
    let order = too_old.map(|(installed, engine)| {
        CheckId::MsrCompatibility.error(
            None,
            format!(
                "MSR {installed} does not run on MCR {}, which would be installed first",
                engine.major()
            ),
            format!(
                "pass `--multi-hop`, or upgrade MSR to {} first: keep `spec.mcr.channel` \
                 unchanged, apply, then change the channel",
                msr.version
            ),
        )
    });
    incompatibility.into_iter().chain(order).collect()
}

/// Returns whether the hosts of MSR already run the configured MSR, MKE and engine. A refusal would
/// then prevent nothing, and block all other changes.
fn is_installed(hosts: &Hosts, wanted: &config::Msr) -> bool {
    let run = &hosts.run;
    let is_done = |id| {
        hosts.facts_of(id).is_some_and(|facts| {
            let version = facts.msr.as_ref().and_then(|msr| msr.version.as_deref());
            version == Some(wanted.version.as_str()) && !needs_engine(run, id, facts)
        })
    };
    hosts.cluster.mke_version() == Some(run.config.expect_mke().version.as_str())
        && run.msr_hosts().into_iter().all(is_done)
}

/// Checks that the configured version can be reached in a single upgrade.
fn version(hosts: &Hosts) -> Vec<Finding> {
    let Some(msr) = hosts.run.msr() else {
        return Vec::new();
    };
    let wanted = &msr.version;
    let installed = msr::hosts_of_msr(hosts);
    let installed = installed.filter_map(|(id, msr)| Some((id, msr?.version.as_deref()?)));
    let judge = |(id, text): (_, &str)| {
        let Ok(installed) = Version::parse(text) else {
            return Some(CheckId::MsrVersion.error(
                id,
                format!("cannot parse the installed MSR version `{text}`"),
                "see the MSR containers on the host: `docker ps -a`",
            ));
        };
        let is_next =
            installed.major() == wanted.major() && wanted.minor() <= installed.minor() + 1;
        match wanted.cmp(&installed) {
            Ordering::Less => Some(CheckId::MsrVersion.error(
                id,
                format!("MSR cannot be downgraded from {installed} to {wanted}"),
                format!("set `spec.msr.version: {installed}`"),
            )),
            Ordering::Greater if !is_next => {
                let next = format!("{}.{}", installed.major(), installed.minor() + 1);
                Some(CheckId::MsrUpgradePath.error(
                    id,
                    format!("MSR {installed} cannot be upgraded to {wanted} in one step"),
                    format!(
                        "pass `--multi-hop`, or set `spec.msr.version` to the newest patch of {next}, and apply that first"
                    ),
                ))
            }
            Ordering::Equal | Ordering::Greater => None,
        }
    };
    installed.filter_map(judge).take(1).collect()
}

/// Reports a missing MKE admin password, which the MSR installer needs to log in.
fn password(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let lacks_one = |(_, msr): (_, Option<&crate::facts::MsrOnHost>)| {
        msr.is_none_or(|found| found.replica.is_none()) || run.is_msr_outdated(msr)
    };
    // A new installation of MKE can generate the password.
    let will_be_known = hosts.cluster.mke_version().is_none();
    let is_missing = msr::login(run).is_none() && !will_be_known;
    let is_needed = msr::hosts_of_msr(hosts).any(lacks_one) || reconfigure_msr::is_needed(hosts);
    (is_missing && is_needed).then(|| {
        CheckId::MkeLogin.error(
            None,
            "MSR needs the MKE administrator's password",
            "set `spec.mke.adminPassword`",
        )
    })
}

/// Reports unhealthy replicas, because changing the other replicas would be unsafe.
fn health(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let is_started = |id| {
        run.may_change(id) && hosts.facts_of(id).is_some_and(Facts::is_unresponsive)
            || hosts.cluster.drained.contains(&id)
                && hosts[id].facts.msr_health() != Health::Healthy
    };
    // The run starts stopped engines, and the replica of a node that was left drained. Either may
    // restore the quorum.
    if run.msr_hosts().into_iter().any(is_started) {
        return Vec::new();
    }
    let has_lost_most = msr::has_lost_most(hosts);
    if has_lost_most && hosts.run.apply_options().repairs_msr {
        return Vec::new();
    }
    let is_without_quorum = msr::is_without_quorum(hosts);
    let finding = |(id, trouble): (phase::HostId, &MsrProblem)| {
        if let MsrProblem::Silent(said) = trouble
            && let Some(replica) = hosts.facts_of(id).and_then(|facts| facts.msr.as_ref())
            && Health::of_ping(replica.ping).is_healthy()
        {
            return CheckId::MsrHealthAnswer.error(
                id,
                format!(
                    "the MSR replica on this host does not report the health of the others: {said}"
                ),
                "check the replicas in MSR's web interface",
            );
        }
        let hint = match trouble {
            MsrProblem::CannotServe(_) if has_lost_most => {
                "start the hosts of the other replicas: more than half of them have to answer. If \
                 they are lost permanently, `--repair-msr` rebuilds the registry from one \
                 remaining replica, and deletes the data of all others"
            }
            MsrProblem::CannotServe(_) if is_without_quorum => &format!(
                "`--repair-msr` does not apply, because the hosts or containers of most replicas \
                 still exist. On each MSR host, start the engine and the containers that `docker \
                 ps -a --filter name={MSR_PREFIX}` lists, and check the network between the hosts"
            ),
            MsrProblem::Login if hosts.run.config.expect_mke().certificates.is_some() => {
                "check `spec.mke.adminUsername` and `spec.mke.adminPassword`. If they are correct, MSR may not know the \
                 CA of MKE's certificate: run the vendor's `reconfigure` with `--ucp-ca`"
            }
            MsrProblem::Login => {
                "set `spec.mke.adminUsername` and `spec.mke.adminPassword` to the current MKE \
                 credentials"
            }
            MsrProblem::CannotServe(_) | MsrProblem::Silent(_) => &format!(
                "see `docker ps -a --filter name={MSR_PREFIX}` on the host, and start the stopped \
                 containers"
            ),
        };
        let message = format!("the MSR replica on this host does not serve: {trouble}");
        CheckId::MsrHealth.error(id, message, hint)
    };
    msr::troubled(hosts).map(finding).collect()
}

/// Warns that an empty registry is installed, although a backup has the lost one.
fn lost_registry(hosts: &Hosts) -> Option<Finding> {
    let catalogue = Catalogue::of(hosts);
    hosts
        .cluster
        .mke_version()
        .filter(|_| catalogue.has_lost_msr())?;
    Some(CheckId::MsrLost.warning(
        None,
        "MSR has no replica, and `apply` installs an empty registry",
        format!("to keep its repositories, {}", catalogue.msr_way_back()?),
    ))
}

/// Prevents installing an empty registry if the previous one can be rebuilt from its volumes.
fn earlier_data(hosts: &Hosts) -> Vec<Finding> {
    if msr::existing(hosts).is_some() {
        return Vec::new();
    }
    let finding = |(id, facts): (phase::HostId, &Facts)| {
        let volume = facts.probed.msr_databases.first()?;
        Some(CheckId::MsrLost.error(
            id,
            format!(
                "the host has the database of an earlier MSR (volume `{volume}`), but not its containers"
            ),
            format!("to bring that registry back, run the vendor's `emergency-repair`. To install an empty one instead, \
             remove the volumes that `docker volume ls --filter name={MSR_PREFIX}` lists: this deletes the images and \
             the database of the earlier registry"),
        ))
    };
    hosts.facts().filter_map(finding).collect()
}

/// Warns about an even number of replicas, because a quorum requires more than half of them.
fn parity(hosts: &Hosts) -> Option<Finding> {
    let count = hosts.run.msr_hosts().len();
    (count > 0 && count.is_multiple_of(2)).then(|| {
        CheckId::MsrReplicas.warning(
            None,
            format!(
                "{count} replicas of MSR tolerate no more failures than {}",
                count - 1
            ),
            "use an odd number of hosts with the role `msr`",
        )
    })
}

/// Warns if replicas are added without shared storage. This cannot be an error, because object
/// storage is configured in MSR itself.
fn local_storage(hosts: &Hosts) -> Option<Finding> {
    let flags = &hosts.run.msr()?.install_flags;
    let is_shared = flags.has("--nfs-storage-url") || flags.has("--dtr-storage-volume");
    let adds =
        msr::hosts_of_msr(hosts).any(|(_, msr)| msr.is_some_and(|msr| msr.replica.is_none()));
    (adds && !is_shared && hosts.run.msr_hosts().len() > 1).then(|| {
        CheckId::MsrStorage.warning(
            None,
            "without shared storage, each MSR replica keeps images on its own disk, and pulls from the others fail",
            "for a new registry, add `--nfs-storage-url` to `spec.msr.installFlags`. Otherwise, make sure that MSR's \
             settings name NFS or object storage",
        )
    })
}

/// Rejects an upgrade from a bundle if a healthy replica is unlisted. The replica would be upgraded
/// before its removal, but only listed hosts receive the bundle's images.
fn without_images(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    run.inputs.bundle.as_ref()?;
    msr::hosts_of_msr(hosts).find(|(_, msr)| run.is_msr_outdated(*msr))?;
    let mut unlisted = remove_msr_replicas::unlisted_replicas(hosts).into_iter();
    let (id, _) = unlisted.find(|(_, answers)| *answers)?;
    Some(CheckId::BundleContents.error(
        None,
        format!(
            "MSR cannot be upgraded from a bundle: the configuration has no host for its replica {id}"
        ),
        "first apply the change of the hosts with the installed version of MSR, then upgrade",
    ))
}

/// Reports an unresponsive replica: upgrades and reconfigurations require all replicas to be up.
fn unresponsive_replica(hosts: &Hosts) -> Option<Finding> {
    let is_outdated = |(_, msr)| hosts.run.is_msr_outdated(msr);
    let change = match msr::hosts_of_msr(hosts).any(is_outdated) {
        true => "upgraded",
        false if reconfigure_msr::is_needed(hosts) => "reconfigured",
        false => return None,
    };
    let removed = remove_msr_replicas::unlisted_replicas(hosts);
    let mut members = msr::members(hosts).into_iter();
    let (id, _) = members.find(|one| !one.1 && !removed.iter().any(|(id, _)| *id == one.0))?;
    Some(CheckId::MsrHealth.error(
        None,
        format!("MSR cannot be {change}: its replica {id} does not answer"),
        "start this replica's host. If the host is lost, remove it from the configuration: `apply` then \
         removes the replica first. Images that are stored only on that replica will be lost",
    ))
}

/// Warns about replicas whose port differs from the configured port.
fn ports(hosts: &Hosts) -> Vec<Finding> {
    let wanted = hosts.run.replica_port();
    let warning = |(id, msr): (phase::HostId, Option<&crate::facts::MsrOnHost>)| {
        let port = msr?.port.filter(|port| *port != wanted)?;
        Some(CheckId::MsrSettings.warning(
            id,
            format!("the MSR replica on this host uses port {port}, not {wanted}"),
            "`installFlags` apply only during installation. Use the vendor's `reconfigure` to \
             change the port",
        ))
    };
    msr::hosts_of_msr(hosts).filter_map(warning).collect()
}

/// Warns about replicas in a cluster whose configuration has no MSR hosts.
fn unmanaged(hosts: &Hosts) -> Vec<Finding> {
    if !hosts.run.msr_hosts().is_empty() {
        return Vec::new();
    }
    let warning = |id: &phase::HostId| {
        CheckId::MsrReplicas.warning(
            *id,
            "this host has an MSR replica, but no configured host has the role `msr`: the replica \
             is left unchanged",
            "set `role: msr` for the MSR hosts, and `spec.msr.version`, so that launchpad \
             upgrades MSR and checks its replicas",
        )
    };
    hosts
        .cluster
        .workers_with_replica
        .iter()
        .map(warning)
        .collect()
}

/// Reports an engine upgrade after which the installer of a replica no longer runs, if the
/// configuration has no MSR.
fn unmanaged_on_new_engine(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let engine = run.config.mcr.newest_engine()?;
    hosts.facts().find_map(|(id, facts)| {
        let installed = Version::parse(facts.msr.as_ref()?.version.as_deref()?).ok()?;
        let compatibility = &run.inputs.compatibility;
        let fit = compatibility.fits_msr(&installed, Some(&engine), &run.config.expect_mke().version);
        (matches!(fit, MsrFit::NewEngine(_)) && needs_engine(run, id, facts)).then(|| {
            CheckId::MsrCompatibility.error(
                id,
                format!("the host has a replica of MSR {installed}, which does not run on MCR {}", engine.major()),
                "set `role: msr` for the MSR hosts and a newer `spec.msr.version`, or a channel with older engines",
            )
        })
    })
}

/// Reports an MSR installation that has no replica on any configured MSR host.
fn only_on_unlisted_nodes(hosts: &Hosts) -> Option<Finding> {
    if msr::existing(hosts).is_some() {
        return None;
    }
    // The facts of a listed host say more than its label.
    let is_known = |id: &str| {
        hosts.facts().any(|(host, facts)| {
            facts.node_id() == Some(id)
                && (hosts.run.role(host) == Role::Msr || !facts.has_replica())
        })
    };
    let removed = prune::removed(hosts);
    let nodes = hosts.cluster.nodes.iter();
    let nodes = nodes.filter(|(id, node)| node.labels.contains_key(LABEL_MSR) && !is_known(id));
    let (lost, others): (Vec<_>, Vec<_>) =
        nodes.partition(|(id, node)| removed.contains(id) && prune::is_gone(hosts, node));
    if let Some((id, node)) = others.first() {
        let name = &node.hostname;
        let message = format!(
            "the MSR replicas are on nodes that are not in the configuration, including `{name}`"
        );
        let hint = format!(
            "add one of these hosts to the configuration: new replicas must join an existing one. If all \
             are lost permanently, {}",
            removal(id, node)
        );
        return Some(CheckId::MsrReplicas.error(None, message, hint));
    }
    let name = &lost.first()?.1.hostname;
    Some(CheckId::MsrLost.warning(
        None,
        format!("all nodes of MSR are down, including `{name}`: an empty registry replaces them"),
        "to keep its repositories, start and list one of these hosts, or use `restore --only-msr`",
    ))
}
