//! Derives `spec.mcr`, `spec.mke` and `spec.msr` from the state of all hosts.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use config::{AdoptedMsr, Compatibility, REPO_URL, Version, compare_with_channel};
use configurer::repository::{channel_of, url_of};

use crate::adoption::Manager;
use crate::adoption::members::Member;
use crate::adoption::read::HTTPS_PORT;
use crate::facts::{Facts, MsrStorage};
use crate::swarm::LABEL_MSR;
use crate::tool::names::{LABEL_SANS, MKE_CONTROLLER};

fn read<'m>(members: &'m [Member<'_>]) -> impl Iterator<Item = &'m Facts> + Clone {
    members.iter().filter_map(|member| member.facts.ok())
}

fn repositories<'m>(members: &'m [Member<'_>]) -> impl Iterator<Item = &'m str> + Clone {
    read(members).filter_map(|facts| facts.files.texts.repository.as_deref())
}

fn most_common<T: Ord>(values: impl Iterator<Item = T>) -> Option<T> {
    let mut counts = BTreeMap::new();
    for value in values {
        *counts.entry(value).or_insert(0_usize) += 1;
    }
    let most = counts.into_iter().max_by_key(|(_, count)| *count);
    most.map(|(value, _)| value)
}

/// Returns whether one channel can describe all engines.
pub(super) fn all_have_mcr(members: &[Member<'_>]) -> bool {
    read(members).all(|facts| {
        let has_mcr = facts
            .platform()
            .is_ok_and(|platform| platform.support().has_mcr);
        has_mcr && facts.engine.foreign.is_none()
    })
}

/// Returns the packages of Docker CE if all hosts have it. Otherwise, the user chooses for new hosts.
pub(super) fn packages(members: &[Member<'_>]) -> Vec<String> {
    const DOCKER_CE: [&str; 3] = ["docker-ce", "docker-ce-cli", "containerd.io"];
    let is_shared = |name| read(members).all(|facts| facts.packages.installed.contains_key(name));
    if DOCKER_CE.into_iter().all(is_shared) {
        DOCKER_CE.map(str::to_owned).into()
    } else {
        Vec::new()
    }
}

/// Returns the channel of the newest engine, because engines cannot be downgraded.
pub(super) fn channel(members: &[Member<'_>], notes: &mut Vec<String>) -> String {
    let versions = read(members).filter_map(Facts::engine_version);
    let versions = versions.filter_map(|text| Version::parse(text).ok());
    let newest = versions.max().map(|version| version.release());
    let channels = repositories(members).filter_map(channel_of);
    let is_fips = channels.clone().any(config::is_fips);
    if is_fips && !channels.clone().all(config::is_fips) {
        notes.push(
            "only some engines are FIPS builds, which one channel cannot describe".to_owned(),
        );
    }
    let fits = |channel: &&str| {
        let order = newest
            .as_ref()
            .and_then(|newest| compare_with_channel(channel, newest.as_str()));
        // The file may have a variable of the package manager in place of the channel.
        order.is_none_or(Ordering::is_eq) && !channel.contains('$')
    };
    if let Some(channel) = most_common(channels.filter(fits)) {
        return channel.to_owned();
    }
    let version = newest.map(|newest| {
        let minor = format!("{}.{}", newest.major(), newest.minor());
        let exact = format!("{minor}.{}", newest.patch());
        let known = Compatibility::shipped();
        match !known.knows_channel(&minor) && known.knows_channel(&exact) {
            true => format!("-{exact}"),
            false => format!("-{minor}"),
        }
    });
    let flavour = if is_fips { "/fips" } else { "" };
    let channel = format!("stable{}{flavour}", version.unwrap_or_default());
    notes.push(format!(
        "no repository file names a channel with the newest engine, so `{channel}` is derived from its version"
    ));
    channel
}

/// Returns whether a host needs `mcrupgradeskip` to keep its engine.
pub(super) fn keeps_engine(facts: &Facts, channel: &str, notes: &mut Vec<String>) -> bool {
    let Some(version) = facts.engine_version() else {
        notes.push(
            "the version of the engine is unknown; to allow upgrades, remove `mcrupgradeskip`"
                .to_owned(),
        );
        return true;
    };
    let is_older = compare_with_channel(channel, version) == Some(Ordering::Less);
    if is_older {
        notes.push(format!(
            "MCR {version} is older than the channel `{channel}`; to upgrade it, remove `mcrupgradeskip`"
        ));
    }
    is_older
}

/// Returns the repository that most hosts use, unless it is the vendor's.
pub(super) fn repo_url(members: &[Member<'_>], notes: &mut Vec<String>) -> Option<String> {
    let urls = repositories(members).map(url_of);
    let url = most_common(urls.clone().flatten());
    if urls
        .into_iter()
        .any(|other| other.is_none() || other != url)
    {
        let note = "`spec.mcr.repoURL` does not describe the repository file of every host; check it \
                    before you upgrade an engine";
        notes.push(note.to_owned());
    }
    url.filter(|url| *url != REPO_URL).map(str::to_owned)
}

/// Returns the version of the oldest manager, which a plan takes for that of the cluster.
pub(super) fn mke_version(
    manager: &Manager,
    members: &[Member<'_>],
    notes: &mut Vec<String>,
) -> Option<String> {
    let of_manager = manager.mke_version.as_deref()?;
    let managers = read(members).filter(|facts| facts.swarm.is_manager);
    let versions = managers.filter_map(|facts| facts.mke.proxy_version.as_deref());
    let oldest = versions.min_by_key(|text| Version::parse(text).ok());
    let all = read(members).filter_map(|facts| facts.mke.proxy_version.as_deref());
    notes.extend(unfinished_upgrade("MKE", all));
    Some(oldest.unwrap_or(of_manager).to_owned())
}

fn unfinished_upgrade<'v>(
    product: &str,
    versions: impl Iterator<Item = &'v str>,
) -> Option<String> {
    let versions = Vec::from_iter(BTreeSet::from_iter(versions));
    (versions.len() > 1).then(|| {
        format!(
            "the hosts run {product} {}: an upgrade is unfinished, and `apply` may continue it",
            versions.join(" and ")
        )
    })
}

pub(super) fn mke_flags(
    manager: &Manager,
    members: &[Member<'_>],
    notes: &mut Vec<String>,
) -> Vec<String> {
    let names = sans(members);
    if names.is_empty() {
        let note = "the managers' certificates share no SAN, so `apply` will add the managers' \
                    addresses as SANs, and MKE will reissue the certificates";
        notes.push(note.to_owned());
    }
    let mut flags = Vec::from_iter(names.iter().map(|name| format!("--san={name}")));
    match manager.controller_port {
        Some(HTTPS_PORT) => {}
        Some(port) => flags.push(format!("--controller-port={port}")),
        None => notes.push(format!(
            "MKE does not respond on port {HTTPS_PORT}; if it has another port, add `--controller-port` to \
             `spec.mke.installFlags`"
        )),
    }
    flags
}

/// Returns the names that all managers have in their certificates. Any other name would make MKE
/// issue new ones. Names that MKE adds by itself are only a last resort, because the first name is
/// used as the address of the cluster.
fn sans<'m>(members: &[Member<'m>]) -> Vec<&'m str> {
    let managers = members.iter().map(|member| member.node);
    let managers = Vec::from_iter(managers.filter(|node| node.is_manager()));
    // A manager that was promoted by hand has no names yet.
    let mut lists = managers.iter().filter_map(|node| {
        Some(Vec::from_iter(
            node.labels.get(LABEL_SANS)?.split(',').map(str::trim),
        ))
    });
    let mut shared = lists.next().unwrap_or_default();
    for list in lists {
        shared.retain(|name| list.contains(name));
    }
    // The shell of a host expands flags.
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "*.:-_".contains(c);
    shared.retain(|name| !name.is_empty() && name.chars().all(is_plain));
    let is_public =
        |name: &&str| !is_internal(name) && managers.iter().all(|node| node.hostname != *name);
    let (public, internal): (Vec<_>, Vec<_>) = shared.into_iter().partition(is_public);
    if public.is_empty() { internal } else { public }
}

/// Returns whether a name is valid only inside a node or inside Kubernetes.
fn is_internal(name: &str) -> bool {
    // The default addresses of the engine's bridge and of the Kubernetes API.
    [
        "localhost",
        "proxy.local",
        MKE_CONTROLLER,
        "kubernetes",
        "172.17.0.1",
        "10.96.0.1",
    ]
    .contains(&name)
        || name.starts_with("kubernetes.default")
        || name.contains(".kube-system.svc")
        || name
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

/// Returns the settings of MSR, if a worker has a replica.
pub(super) fn msr(members: &[Member<'_>], notes: &mut Vec<String>) -> Option<AdoptedMsr> {
    let workers = read(members).filter(|facts| !facts.swarm.is_manager && facts.has_replica());
    let replicas = workers.clone().filter_map(|facts| facts.msr.as_ref());
    let versions = replicas.clone().filter_map(|msr| msr.version.as_deref());
    notes.extend(unfinished_upgrade("MSR", versions.clone()));
    // Replicas cannot be downgraded.
    let Some(version) = versions.filter_map(|text| Version::parse(text).ok()).max() else {
        let is_labelled = |member: &Member<'_>| member.node.labels.contains_key(LABEL_MSR);
        if workers.count() > 0 || members.iter().any(is_labelled) {
            let note = "no MSR replica reports its version, so the MSR hosts are listed as workers";
            notes.push(note.to_owned());
        }
        return None;
    };
    let port = most_common(replicas.filter_map(|msr| msr.port)).filter(|port| *port != HTTPS_PORT);
    let mut flags = Vec::from_iter(port.map(|port| format!("--replica-https-port={port}")));
    flags.extend(storage_flag(workers.clone(), notes));
    let mut ids = workers.filter_map(Facts::replica_id);
    Some(AdoptedMsr {
        version: version.to_string(),
        flags,
        has_sequential_ids: ids.all(|id| id.starts_with("00000000")),
    })
}

/// Returns the flag for the storage of the replicas, or adds a note if none describes it.
fn storage_flag<'f>(
    replicas: impl Iterator<Item = &'f Facts>,
    notes: &mut Vec<String>,
) -> Option<String> {
    let mut all = Vec::from_iter(replicas.filter_map(|facts| facts.probed.msr_storage.as_ref()));
    all.dedup();
    let state = match all[..] {
        [MsrStorage::Default] => return None,
        [one] if one.flag().is_some() => return one.flag(),
        [] => "an unknown storage".to_owned(),
        _ => Vec::from_iter(all.iter().map(ToString::to_string)).join(" and "),
    };
    notes.push(format!(
        "MSR uses {state}; a restore needs its `--nfs-storage-url` or `--dtr-storage-volume` in \
         `spec.msr.installFlags`"
    ));
    None
}
