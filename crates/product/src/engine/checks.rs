//! Checks that the engine can be installed or upgraded from the configured channel.

use std::cmp::Ordering;

use config::{Fit, Role, Version};
use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::engine::versions::{has_newer, is_upgraded, outdated};
use crate::engine::{api_clients, disk_checks, package_checks, removed_options};
use crate::facts::{EngineState, Facts};
use crate::images::availability;
use crate::run::{Hosts, Run};

/// Checks the engines, their packages and their disks.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let mut found = installed_engines(hosts);
    for (id, facts) in hosts.facts() {
        found.extend(package_checks::findings(&hosts.run, id, facts));
        found.extend(disk_checks::image_store(hosts, id, facts));
    }
    found.extend(api_clients::finding(hosts));
    found
}

/// Runs the checks that depend on the probe of the sources.
pub(super) fn of_sources(hosts: &Hosts) -> Vec<Finding> {
    let mut found = Vec::new();
    for (id, facts) in hosts.facts() {
        found.extend(sources(id, facts));
        found.extend(package_checks::findings(&hosts.run, id, facts));
    }
    found.extend(missing_channel(hosts));
    found.extend(without_repositories(hosts));
    found.extend(installed_engines(hosts));
    found
}

/// Checks the installed engines against the channel.
fn installed_engines(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    if run.config.mcr.keeps_engines() {
        return Vec::new();
    }
    let present = hosts
        .facts()
        .filter(|(_, facts)| facts.engine.state != EngineState::Absent);
    let mut found: Vec<Finding> = too_new(hosts).into_iter().collect();
    found.extend(unknown_offer(hosts).or_else(|| newer(hosts)));
    for (id, facts) in present {
        found.extend(other_flavour(run, id, facts));
        found.extend(version(run, id, facts));
        if outdated(run, id, facts).is_some() {
            found.extend(removed_options::storage_driver(run, id, facts));
            found.extend(removed_options::in_file(run, id, facts));
        }
    }
    found
}

/// Reports an engine upgrade that requires upgrading MKE first, because the new engine is tested
/// with the configured MKE release but not with the installed release.
fn too_new(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let compatibility = &run.inputs.compatibility;
    let installed = Version::parse(hosts.cluster.mke_version()?).ok()?;
    let wanted = &run.config.mke.as_ref()?.version;
    hosts.facts().find_map(|(id, facts)| {
        outdated(run, id, facts)?;
        let newest = facts.probed.newest_engine.as_deref();
        let engine = newest.and_then(|text| Version::parse(text).ok());
        let engine = engine.or_else(|| run.config.mcr.newest_engine())?;
        let Fit::Untested { since } = compatibility.fits(&installed, &engine) else {
            return None;
        };
        (compatibility.fits(wanted, &engine) == Fit::Yes).then(|| {
            CheckId::EngineOrder.error(
                None,
                format!(
                    "MCR {} requires MKE {since} or newer, but {installed} is installed: upgrade \
                     MKE before the engines",
                    engine.major()
                ),
                "pass `--multi-hop`, or leave `spec.mcr.channel` unchanged until MKE is upgraded",
            )
        })
    })
}

/// Reports a hop whose engines cannot be looked up, so that it may fail after earlier hops have run.
fn unknown_offer(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let (id, _) = hosts.facts().find(|(id, facts)| {
        let probed = &facts.probed;
        // These have their own findings.
        let is_explained = probed.repeats_probe
            || probed.missing_channel.is_some()
            || !probed.unreachable_sources.is_empty();
        let is_unknown = probed.newest_engine.is_none() && !is_explained;
        run.apply_options().is_multi_hop && is_unknown && outdated(run, *id, facts).is_some()
    })?;
    let channel = &run.config.expect_channel().name;
    Some(CheckId::EngineOffer.error(
        id,
        format!("the host finds no engine in the channel `{channel}`"),
        "check that the host can reach `spec.mcr.repoURL` with `curl`, or upgrade without \
         `--multi-hop`",
    ))
}

/// Warns if an unrequested engine upgrade is available, or if the channel's versions are unknown.
fn newer(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let all = hosts
        .facts()
        .filter(|(id, facts)| is_upgraded(run, *id) && facts.engine_version().is_some());
    let channel = &run.config.expect_channel().name;
    if run.wants_newest_engines() {
        let is_unknown = |(_, facts): (HostId, &Facts)| facts.probed.newest_engine.is_none();
        return all.clone().any(is_unknown).then(|| {
            CheckId::EngineOffer.warning(
                None,
                format!(
                    "cannot list the versions in the channel `{channel}` from any host: installed \
                     engines are not upgraded"
                ),
                "check that the hosts can reach `spec.mcr.repoURL` with `curl`",
            )
        });
    }
    let stays = |(id, facts): &(HostId, &Facts)| {
        facts.engine.foreign.is_none() && has_newer(facts) && outdated(run, *id, facts).is_none()
    };
    let old: Vec<&Facts> = all.filter(stays).map(|(_, facts)| facts).collect();
    let newest = old
        .iter()
        .filter_map(|facts| facts.probed.newest_engine.as_deref())
        .max_by_key(|text| Version::parse(text).ok())?;
    let hosts = match old.len() {
        1 => "1 host has an older one".to_owned(),
        many => format!("{many} hosts have older ones"),
    };
    run.inputs.is_dry_run.then(|| {
        CheckId::EngineOutdated.warning(
            None,
            format!("the channel `{channel}` has MCR {newest}, and {hosts}"),
            "to upgrade all of them, pass `--force-upgrade` or set `spec.update.mcr: newest`",
        )
    })
}

/// Reports a switch to or from FIPS. Both variants have the same version numbers, so package
/// managers do not replace one with the other.
fn other_flavour(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let wanted = run.config.expect_channel();
    let on_host = configurer::repository::channel_of(facts.files.texts.repository.as_deref()?)?;
    (config::is_fips(on_host) != wanted.is_fips()).then(|| {
        CheckId::EngineVariant.error(
            id,
            format!(
                "the engine was installed from the channel `{on_host}`, and this version of launchpad cannot \
                 replace it with one from `{}`",
                wanted.name
            ),
            format!("set `spec.mcr.channel: {on_host}`"),
        )
    })
}

/// Reports an engine that is newer than the channel, or whose upgrade is skipped.
fn version(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let mcr = &run.config.mcr;
    let (channel, installed) = (&mcr.channel()?.name, facts.engine_version()?);
    match mcr.compare(installed)? {
        // Patching has taken it there, and no step would change it.
        Ordering::Greater if !has_own_newer_channel(run, facts) => {
            Some(CheckId::EngineDowngrade.warning(
                id,
                format!(
                    "MCR {installed} is kept, although it is newer than the channel `{channel}`"
                ),
                "set `spec.mcr.channel` to the channel that it came from",
            ))
        }
        Ordering::Greater => Some(CheckId::EngineDowngrade.error(
            id,
            format!(
                "MCR {installed} is installed, but the channel `{channel}` has only older \
                 versions: engines cannot be downgraded"
            ),
            "set `spec.mcr.channel` to the channel that it came from",
        )),
        Ordering::Less if run.host_config(id).mcrupgradeskip => {
            Some(CheckId::EngineOutdated.warning(
                id,
                format!(
                    "MCR {installed} is kept, although the channel `{channel}` has newer versions"
                ),
                "remove `mcrupgradeskip` from this host to upgrade it, too",
            ))
        }
        Ordering::Less | Ordering::Equal => None,
    }
}

/// Returns whether launchpad gave the host another channel, so that the configuration now requests
/// a downgrade.
fn has_own_newer_channel(run: &Run, facts: &Facts) -> bool {
    let (Some(text), Ok(platform)) = (&facts.files.texts.repository, facts.platform()) else {
        return false;
    };
    let path = platform.repository(&run.engine_source()).path;
    let channel = configurer::repository::channel_of(text);
    facts.files.owned.owns_file(path, text) && channel != Some(&run.config.expect_channel().name)
}

/// Rejects an installer URL without HTTPS, because hosts run the installer as administrator.
pub(crate) fn installer(run: &Run) -> Option<Finding> {
    let source = run.engine_source();
    let url = source.installer.url.as_deref()?;
    let is_safe = url.to_lowercase().starts_with("https://");
    (!is_safe).then(|| {
        let url = config::without_password(url);
        CheckId::InsecureInstaller.error(
            None,
            format!("Windows hosts would fetch their installer without encryption, from `{url}`"),
            "set `spec.mcr.installURLWindows` to an `https://` URL or a local file",
        )
    })
}

/// Reports a channel that has no packages for a host. Without this check, the installation would
/// fail only after the host had been modified.
pub(crate) fn missing_channel(hosts: &Hosts) -> Vec<Finding> {
    let channel = &hosts.run.config.expect_channel().name;
    let compatibility = &hosts.run.inputs.compatibility;
    hosts
        .facts()
        .filter_map(|(id, facts)| {
            let address = config::without_password(facts.probed.missing_channel.as_ref()?);
            let platform = facts.platform().ok()?;
            let support = platform.support();
            let message = format!(
                "the channel `{channel}` has no packages for {} on {}: `{address}` does not exist",
                facts.system.os.name, support.architecture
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
            Some(CheckId::MissingChannel.error(id, message, hint))
        })
        .collect()
}

/// Reports hosts without system repositories, such as RHEL without a subscription. The engine
/// depends on system packages.
pub(crate) fn without_repositories(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter(|(_, facts)| {
            facts.probed.lacks_repositories && facts.engine.state == EngineState::Absent
        })
        .filter_map(|(id, facts)| {
            let platform = facts.platform().ok()?;
            let hint = platform.support().registration;
            let hint = hint.unwrap_or("enable the OS repositories, then run again");
            let message =
                "no OS package repository is enabled, but the engine needs packages from one";
            Some(CheckId::SystemRepositories.error(id, message, hint))
        })
        .collect()
}

/// Reports installed packages that conflict with the engine.
pub(crate) fn conflicting_packages(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter(|(_, facts)| facts.engine.state == EngineState::Absent)
        .filter_map(|(id, facts)| {
            let platform = facts.platform().ok()?;
            let obstacle = platform.obstacle(&facts.packages.installed)?;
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
            Some(CheckId::ConflictingPackages.error(id, message, hint))
        })
        .collect()
}

pub(crate) fn sources(id: HostId, facts: &Facts) -> Vec<Finding> {
    facts
        .probed
        .unreachable_sources
        .iter()
        .map(|(source, error)| {
            CheckId::UnreachableSource.error(
                id,
                format!("the host cannot reach `{source}`: {error}"),
                unreachable_hint(source, error),
            )
        })
        .chain(availability::findings(id, facts))
        .collect()
}

/// Returns a hint for an unreachable source, which is a repository URL or a registry name.
fn unreachable_hint(source: &str, error: &str) -> String {
    // curl exits with 60 if a certificate is not signed by a trusted CA.
    let is_distrusted = error.starts_with("curl: (60)");
    match (is_distrusted, source.contains("://")) {
        (true, true) => "add its CA to the host's trust store with `files`, and run `update-ca-certificates` \
                         or `update-ca-trust` in `hooks.apply.afterFiles`"
            .to_owned(),
        (true, false) => format!(
            "add the CA certificate of the registry to `files`, with the `dst` \
             `/etc/docker/certs.d/{source}/ca.crt`"
        ),
        (false, _) => {
            "check the host's route, DNS, proxy (`environment`) and CA certificates, and \
             `spec.mcr.repoURL` or `spec.mke.imageRepo`. Without internet access, pass `--bundle FILE`"
                .to_owned()
        }
    }
}

/// Warns about engines that hang. Their containers may still serve.
pub(crate) fn hanging(hosts: &Hosts) -> Vec<Finding> {
    let hanging = hosts.facts().filter(|(_, facts)| facts.is_hanging());
    let warning = |(id, _)| {
        let hint = match hosts.run.role(id) {
            Role::Worker => "`apply` restarts it within `--concurrency`, unless it recovers first",
            Role::Manager | Role::Msr => "`apply` restarts it if the managers keep their quorum",
        };
        CheckId::EngineDown.warning(
            id,
            "the engine accepts queries, but does not answer them",
            hint,
        )
    };
    hanging.map(warning).collect()
}

/// Warns about hosts that keep the repository file that launchpad wrote for another `repoURL`.
pub(crate) fn changed_repository(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let url = run.config.expect_channel().repo_url.trim_end_matches('/');
    // Only the location is compared, not the login.
    let place = url.rsplit_once('@').map_or(url, |(_, place)| place);
    let outdated = |(id, facts): (HostId, &Facts)| {
        let text = facts.files.texts.repository.as_deref()?;
        let path = facts.platform().ok()?.repository(&run.engine_source()).path;
        let is_kept = !crate::engine::versions::installs_packages(run, id, facts);
        let is_other = facts.files.owned.owns_file(path, text) && !text.contains(place);
        (is_kept && is_other).then_some((run.name(id), path))
    };
    let (names, paths): (Vec<_>, Vec<_>) = hosts.facts().filter_map(outdated).unzip();
    let path = paths.first().filter(|_| run.inputs.bundle.is_none())?;
    Some(CheckId::RepositoryUrl.warning(
        None,
        format!(
            "`spec.mcr.repoURL` has changed, but the previous repository stays on {} until the next upgrade of \
             the engine",
            phase::fold::some(&names)
        ),
        format!("to switch earlier, change the URL in the repository file of each host (`{path}`)"),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hint_for_an_untrusted_ca_depends_on_the_source() {
        // Printed by curl 7.88.
        let error = "curl: (60) SSL certificate problem: unable to get local issuer certificate";

        let registry = unreachable_hint("private.lab:5000", error);
        let repository = unreachable_hint("https://repos.mirantis.com/ubuntu/gpg", error);
        let other = unreachable_hint(
            "private.lab",
            "curl: (6) Could not resolve host: private.lab",
        );

        assert!(registry.contains("/etc/docker/certs.d/private.lab:5000/ca.crt"));
        assert!(repository.contains("update-ca-certificates"));
        assert!(other.contains("DNS") && other.contains("--bundle"));
    }
}
