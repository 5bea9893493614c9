//! Judges whether the engines of the hosts can become those of the channel.

use std::cmp::Ordering;

use config::{Fit, Version};
use phase::{Finding, HostId};
use serde_json::{Map, Value};

use crate::engine::storage;
use crate::engine::versions::{has_newer, is_upgraded, outdated};
use crate::facts::{EngineState, Facts};
use crate::run::{Hosts, Run};

/// Storage drivers with the first major version of the engine that does not start on them. Images are lost
/// where the driver changes (deprecated features of moby).
const GONE_DRIVERS: &[(&str, u64)] = &[("aufs", 24), ("overlay", 24), ("devicemapper", 23)];

/// Returns every problem.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    if run.config.mcr.keeps_engine {
        return Vec::new();
    }
    let present = hosts
        .facts()
        .filter(|(_, facts)| facts.engine.state != EngineState::Absent);
    let mut found: Vec<Finding> = too_new(hosts).into_iter().collect();
    found.extend(newer(hosts));
    for (id, facts) in present {
        found.extend(other_flavour(run, id, facts));
        found.extend(version(run, id, facts));
        if outdated(run, id, facts).is_some() {
            found.extend(storage_driver(run, id, facts));
            found.extend(settings(run, id, facts));
        }
    }
    found
}

/// Engines that the installed release of MKE was never tried with, where the release that is wanted was: MKE goes
/// first then.
fn too_new(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let compatibility = &run.inputs.compatibility;
    let installed = Version::parse(hosts.cluster.mke_version()?).ok()?;
    let wanted = &run.config.mke.version;
    hosts.facts().find_map(|(id, facts)| {
        outdated(run, id, facts)?;
        let newest = facts.probed.newest_engine.as_deref();
        let engine = newest.and_then(|text| Version::parse(text).ok());
        let engine = engine.or_else(|| run.config.mcr.newest_engine())?;
        let Fit::Untested { since } = compatibility.fits(&installed, &engine) else {
            return None;
        };
        (compatibility.fits(wanted, &engine) == Fit::Yes).then(|| {
            Finding::error(
                None,
                format!(
                    "MCR {} is for MKE {since} and newer, and {installed} is installed: MKE has to be upgraded \
                     before the engines",
                    engine.major()
                ),
                "leave `spec.mcr.channel` as it was until MKE is upgraded",
            )
        })
    })
}

/// Newer engines of the channel that nobody has asked for, and channels that do not tell which they have.
fn newer(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let all = hosts
        .facts()
        .filter(|(id, facts)| is_upgraded(run, *id) && facts.engine_version().is_some());
    let channel = &run.config.mcr.channel;
    if run.wants_newest_engines() {
        let is_unknown = |(_, facts): (HostId, &Facts)| facts.probed.newest_engine.is_none();
        return all.clone().any(is_unknown).then(|| {
            Finding::warning(
                None,
                format!(
                    "no host can read which engines the channel `{channel}` has: installed engines \
                     stay"
                ),
                "see whether the hosts reach `spec.mcr.repoURL` with `curl`",
            )
        });
    }
    let stays =
        |(id, facts): &(HostId, &Facts)| has_newer(facts) && outdated(run, *id, facts).is_none();
    let old: Vec<&Facts> = all.filter(stays).map(|(_, facts)| facts).collect();
    let newest = old
        .iter()
        .filter_map(|facts| facts.probed.newest_engine.as_deref())
        .max_by_key(|text| Version::parse(text).ok())?;
    let hosts = match old.len() {
        1 => "1 host has an older one".to_owned(),
        many => format!("{many} hosts have older ones"),
    };
    run.inputs.names_newer_engines.then(|| {
        Finding::warning(
            None,
            format!("the channel `{channel}` has MCR {newest}, and {hosts}"),
            "`--force-upgrade` upgrades all of them, and so does `spec.update.mcr: newest`",
        )
    })
}

/// Packages for FIPS have the same versions as others: no package manager replaces one by the other.
fn other_flavour(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let wanted = &run.config.mcr;
    let on_host = configurer::repository::channel_of(facts.files.texts.repository.as_deref()?)?;
    (config::is_fips(on_host) != wanted.is_fips()).then(|| {
        Finding::error(
            id,
            format!(
                "the engine was installed from the channel `{on_host}`, and this version of launchpad cannot \
                 replace it with one from `{}`",
                wanted.channel
            ),
            format!("set `spec.mcr.channel: {on_host}`"),
        )
    })
}

/// An engine that is newer than those of the channel, or is left as it is.
fn version(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let mcr = &run.config.mcr;
    let (channel, installed) = (&mcr.channel, facts.engine_version()?);
    match mcr.compare(installed)? {
        Ordering::Greater => Some(Finding::error(
            id,
            format!(
                "MCR {installed} is installed, and the channel `{channel}` has older ones: engines \
                 cannot be downgraded"
            ),
            "set `spec.mcr.channel` to the channel that it came from",
        )),
        Ordering::Less if run.host_config(id).mcrupgradeskip => Some(Finding::warning(
            id,
            format!("MCR {installed} stays, although the channel `{channel}` has newer ones"),
            "remove `mcrupgradeskip` from this host to upgrade it, too",
        )),
        Ordering::Less | Ordering::Equal => None,
    }
}

fn storage_driver(run: &Run, id: HostId, facts: &Facts) -> Option<Finding> {
    let major = run.config.mcr.major()?;
    let driver = facts.engine.storage_driver.as_deref()?;
    let is_gone = |(name, since): &&(&str, u64)| *name == driver && major >= *since;
    GONE_DRIVERS.iter().find(is_gone).map(|_| {
        Finding::error(
            id,
            format!(
                "the engine keeps its images with the storage driver `{driver}`, and MCR {major} does \
                 not start on it"
            ),
            format!(
                "to move to `overlay2`, {}",
                storage::switch_image_store(facts, storage::DRIVER, "overlay2")
            ),
        )
    })
}

/// Settings of the administrator; those of the configuration were judged when it was read.
fn settings(run: &Run, id: HostId, facts: &Facts) -> Vec<Finding> {
    let text = facts.files.texts.daemon_json.as_deref().unwrap_or_default();
    let Ok(mut settings) = serde_json::from_str::<Map<String, Value>>(text) else {
        return Vec::new();
    };
    // These are about to be replaced.
    settings.retain(|key, _| !facts.files.owned.daemon_json.contains_key(key));
    let unknown = run.config.mcr.unknown_settings(&settings).into_iter();
    let finding = |(message, hint): (String, String)| {
        let path = facts.paths().daemon_json;
        Finding::error(id, format!("{path}: {message}"), hint)
    };
    unknown.map(finding).collect()
}

/// Returns the problem of an installer that comes neither by HTTPS nor from this machine: hosts run it as administrator.
pub(crate) fn installer(run: &Run) -> Option<Finding> {
    let source = run.engine_source();
    let url = source.installer.url.as_deref()?;
    let is_safe = url.to_lowercase().starts_with("https://");
    (!is_safe).then(|| {
        let url = config::without_password(url);
        Finding::error(
            None,
            format!("Windows hosts would fetch their installer without encryption, from `{url}`"),
            "set `spec.mcr.installURLWindows` to an address with `https://`, or to a file of this machine",
        )
    })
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
pub(crate) fn foreign_engine(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter(|(_, facts)| {
            facts.engine.state != EngineState::Absent && !facts.packages.installed.contains_key("docker-ee")
        })
        .filter_map(|(id, facts)| {
            let package = FOREIGN_ENGINES
                .iter()
                .find(|name| facts.packages.installed.contains_key(**name))?;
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
pub(crate) fn missing_channel(hosts: &Hosts) -> Vec<Finding> {
    let channel = &hosts.run.config.mcr.channel;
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
            Some(Finding::error(id, message, hint))
        })
        .collect()
}

/// The engine needs packages of the system, which come from nowhere on a host of RHEL without a subscription.
pub(crate) fn without_repositories(hosts: &Hosts) -> Vec<Finding> {
    hosts
        .facts()
        .filter(|(_, facts)| {
            facts.probed.lacks_repositories && facts.engine.state == EngineState::Absent
        })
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

/// Packages for which the package manager refuses to install the engine.
pub(crate) fn packages_in_the_way(hosts: &Hosts) -> Vec<Finding> {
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
            Some(Finding::error(id, message, hint))
        })
        .collect()
}

pub(crate) fn sources(id: HostId, facts: &Facts) -> Vec<Finding> {
    facts
        .probed
        .unreachable_sources
        .iter()
        .map(|(source, said)| {
            Finding::error(
                id,
                format!("the host does not reach `{source}`: {said}"),
                way_to(source, said),
            )
        })
        .collect()
}

/// Returns what helps where a source is not reached: a repository by its URL, or a registry by its
/// name.
fn way_to(source: &str, said: &str) -> String {
    // 60 is the status of curl for a certificate that nobody it knows has signed.
    let is_distrusted = said.starts_with("curl: (60)");
    match (is_distrusted, source.contains("://")) {
        (true, true) => "add its CA to the trusted ones of the host (`update-ca-certificates`, \
                         `update-ca-trust`), then run again"
            .to_owned(),
        (true, false) => format!(
            "put the CA certificate of the registry into `/etc/docker/certs.d/{source}/ca.crt` on \
             the host, then run again"
        ),
        (false, _) => {
            "check the host's route, DNS, proxy (`environment`) and CA certificates, and \
             `spec.mcr.repoURL` or `spec.mke.imageRepo`"
                .to_owned()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_ca_that_is_not_trusted_is_put_where_it_belongs() {
        // Printed by curl 7.88.
        let said = "curl: (60) SSL certificate problem: unable to get local issuer certificate";

        let registry = way_to("private.lab:5000", said);
        let repository = way_to("https://repos.mirantis.com/ubuntu/gpg", said);
        let other = way_to(
            "private.lab",
            "curl: (6) Could not resolve host: private.lab",
        );

        assert!(registry.contains("/etc/docker/certs.d/private.lab:5000/ca.crt"));
        assert!(repository.contains("update-ca-certificates"));
        assert!(other.contains("DNS"));
    }
}
