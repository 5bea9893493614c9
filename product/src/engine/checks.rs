//! Judges whether the engines of the hosts can become those of the channel.

use std::cmp::Ordering;

use config::{Fit, Version};
use phase::{Finding, HostId};
use serde_json::{Map, Value};

use crate::engine::storage;
use crate::facts::{EngineState, Facts};
use crate::maintenance::upgrade_mcr::{has_newer, is_upgraded, outdated};
use crate::mke::login::Credentials;
use crate::mke::upgrade_mke;
use crate::run::cluster::Mke;
use crate::run::{Hosts, Shared};

/// Storage drivers with the first major version of the engine that does not start on them. Images are lost
/// where the driver changes (deprecated features of moby).
const GONE_DRIVERS: &[(&str, u64)] = &[("aufs", 24), ("overlay", 24), ("devicemapper", 23)];

/// Returns every problem.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let shared = &hosts.shared;
    if shared.config.mcr.keeps_engine {
        return Vec::new();
    }
    let present = hosts
        .facts()
        .filter(|(_, facts)| facts.engine.state != EngineState::Absent);
    let mut found: Vec<Finding> = pods(hosts).into_iter().collect();
    found.extend(too_new(hosts));
    found.extend(newer(hosts));
    for (id, facts) in present {
        found.extend(other_flavour(shared, id, facts));
        found.extend(version(shared, id, facts));
        if outdated(shared, id, facts).is_some() {
            found.extend(storage_driver(shared, id, facts));
            found.extend(settings(shared, id, facts));
        }
    }
    found
}

/// Engines that the installed release of MKE was never tried with, where the release that is wanted was: MKE goes
/// first then.
fn too_new(hosts: &Hosts) -> Option<Finding> {
    let shared = &hosts.shared;
    let compatibility = &shared.inputs.compatibility;
    let installed = Version::parse(hosts.cluster.mke_version()?).ok()?;
    let wanted = &shared.config.mke.version;
    hosts.facts().find_map(|(id, facts)| {
        outdated(shared, id, facts)?;
        let newest = facts.newest_engine.as_deref();
        let engine = newest.and_then(|text| Version::parse(text).ok());
        let engine = engine.or_else(|| shared.config.mcr.newest_engine())?;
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
    let shared = &hosts.shared;
    let all = hosts
        .facts()
        .filter(|(id, facts)| is_upgraded(shared, *id) && facts.engine_version().is_some());
    let channel = &shared.config.mcr.channel;
    if shared.wants_newest_engines() {
        let is_unknown = |(_, facts): (HostId, &Facts)| facts.newest_engine.is_none();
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
        |(id, facts): &(HostId, &Facts)| has_newer(facts) && outdated(shared, *id, facts).is_none();
    let old: Vec<&Facts> = all.filter(stays).map(|(_, facts)| facts).collect();
    let newest = old
        .iter()
        .filter_map(|facts| facts.newest_engine.as_deref())
        .max_by_key(|text| Version::parse(text).ok())?;
    let hosts = match old.len() {
        1 => "1 host has an older one".to_owned(),
        many => format!("{many} hosts have older ones"),
    };
    shared.inputs.names_newer_engines.then(|| {
        Finding::warning(
            None,
            format!("the channel `{channel}` has MCR {newest}, and {hosts}"),
            "`--force-upgrade` upgrades all of them, and so does `spec.update.mcr: newest`",
        )
    })
}

/// Only the administrator can let pods go to other nodes.
fn pods(hosts: &Hosts) -> Option<Finding> {
    let shared = &hosts.shared;
    let is_drained = |(id, facts): (HostId, &Facts)| {
        !shared.is_manager(id) && outdated(shared, id, facts).is_some()
    };
    let is_new = hosts.cluster.outdated_mke(shared).is_some()
        && upgrade_mke::releases_workers(shared)
        && !shared.workers().is_empty();
    let is_needed =
        matches!(hosts.cluster.mke, Mke::Installed(_)) && (is_new || hosts.facts().any(is_drained));
    (is_needed && Credentials::of(&shared.config.mke).is_err()).then(|| {
        Finding::warning(
            None,
            "workers are upgraded without moving their pods, which are restarted there: moving \
             them needs a login to MKE",
            "set `spec.mke.adminUsername` and `spec.mke.adminPassword`",
        )
    })
}

/// Packages for FIPS have the same versions as others: no package manager replaces one by the other.
fn other_flavour(shared: &Shared, id: HostId, facts: &Facts) -> Option<Finding> {
    let wanted = &shared.config.mcr;
    let on_host = configurer::repository::channel_of(facts.texts.repository.as_deref()?)?;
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
fn version(shared: &Shared, id: HostId, facts: &Facts) -> Option<Finding> {
    let mcr = &shared.config.mcr;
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
        Ordering::Less if shared.host_config(id).mcrupgradeskip => Some(Finding::warning(
            id,
            format!("MCR {installed} stays, although the channel `{channel}` has newer ones"),
            "remove `mcrupgradeskip` from this host to upgrade it, too",
        )),
        Ordering::Less | Ordering::Equal => None,
    }
}

fn storage_driver(shared: &Shared, id: HostId, facts: &Facts) -> Option<Finding> {
    let major = shared.config.mcr.major()?;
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
fn settings(shared: &Shared, id: HostId, facts: &Facts) -> Vec<Finding> {
    let text = facts.texts.daemon_json.as_deref().unwrap_or_default();
    let Ok(mut settings) = serde_json::from_str::<Map<String, Value>>(text) else {
        return Vec::new();
    };
    // These are about to be replaced.
    settings.retain(|key, _| !facts.owned.daemon_json.contains_key(key));
    let unknown = shared.config.mcr.unknown_settings(&settings).into_iter();
    let finding = |(message, hint): (String, String)| {
        let path = facts.paths().daemon_json;
        Finding::error(id, format!("{path}: {message}"), hint)
    };
    unknown.map(finding).collect()
}
