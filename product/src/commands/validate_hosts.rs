//! Finds every problem of every host before anything is changed, each with its fix.

use std::collections::BTreeMap;

use config::{KubernetesNetwork, Role};
use configurer::environment::CutLine;
use configurer::proxy;
use phase::{Check, Finding, HostId};
use rig::access::{self, Place, Trouble};

use crate::engine::{configure_mcr, inspect_engine_storage};
use crate::facts::{EngineState, Facts};
use crate::host::checks::{pod_interfaces, ports_in_use, privilege};
use crate::run::cluster::Mke;
use crate::run::{Hosts, MkeDomain, Shared};
use crate::swarm;

/// The least main memory of a manager and of a worker, in bytes: 8 GB and 4 GB after the system
/// requirements of UCP 3.2, less what a machine of that size keeps for itself.
const LEAST_MEMORY: (u64, u64) = (7_500_000_000, 3_700_000_000);
/// The least free disk of a manager and of a worker, in bytes: 10 GB and 500 MB in `/var`.
const LEAST_DISK: (u64, u64) = (10_000_000_000, 500_000_000);
/// How far the clocks of two hosts may be apart, in seconds: certificates and raft suffer beyond.
const LARGEST_SKEW: f64 = 5.0;

/// Validates hosts.
pub struct ValidateHosts;

impl Check<MkeDomain> for ValidateHosts {
    fn id(&self) -> &'static str {
        "validate-hosts"
    }

    fn title(&self) -> &'static str {
        "Validate hosts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let shared = &hosts.shared;
        let mut found = Vec::new();
        for (id, facts) in hosts.facts() {
            found.extend(system(id, facts));
            let refused = privilege(id, facts);
            // Without root, half of the facts are missing: whatever they seem to say is not it.
            let is_seen = refused.is_empty();
            found.extend(refused);
            if !is_seen {
                continue;
            }
            found.extend(file_systems(id, &facts.places));
            found.extend(record(id, facts));
            if facts.engine.state == EngineState::Absent {
                found.extend(package_database(id, facts));
            }
            found.extend(names(id, facts));
            found.extend(proxies(shared, id, facts));
            if hosts.cluster.mke == Mke::Absent || !facts.swarm.is_member() {
                found.extend(kubernetes_name(id, facts));
                found.extend(kubernetes_network(shared, id, facts));
                found.extend(resources(shared, id, facts));
                found.extend(ports_in_use(shared, id, facts));
                found.extend(firewall(id, facts));
                found.extend(pod_interfaces(shared, id, facts));
            }
            found.extend(sources(id, facts));
            found.extend(files(shared, id, facts));
            found.extend(inspect_engine_storage::findings(hosts, id, facts));
        }
        found.extend(pod_network(hosts));
        found.extend(clashes(hosts));
        found.extend(clocks(hosts));
        found
    }
}

pub(crate) fn system(id: HostId, facts: &Facts) -> Option<Finding> {
    match facts.platform() {
        Ok(platform) => platform.support().warning.map(|warning| {
            let hint = "tell us whether it works, so that we can list it";
            Finding::warning(id, warning, hint)
        }),
        Err(failure) => Some(Finding::error(
            id,
            failure.message,
            failure.hint.unwrap_or_default(),
        )),
    }
}

/// File systems that nothing can be written to, each once.
pub(crate) fn file_systems<'p>(
    id: HostId,
    places: impl IntoIterator<Item = &'p Place>,
) -> Vec<Finding> {
    let troubles = access::troubles(places).into_iter();
    let finding = |trouble: Trouble| Finding::error(id, trouble.message, trouble.hint);
    troubles.map(finding).collect()
}

/// Packages can neither be installed nor removed.
pub(crate) fn package_database(id: HostId, facts: &Facts) -> Option<Finding> {
    let said = facts.package_trouble.as_ref()?;
    let message = format!("the package manager cannot read its database: {said}");
    let hint = facts.platform().ok()?.package_database_hint();
    Some(Finding::error(id, message, hint))
}

/// The engine gets its proxies from a drop-in of systemd; what other inits read is a file of the
/// engine's package, which is not ours.
fn proxies(shared: &Shared, id: HostId, facts: &Facts) -> Option<Finding> {
    let is_wanted = proxy::drop_in(&shared.environment(id)).is_some();
    (is_wanted && facts.init == "openrc").then(|| {
        Finding::error(
            id,
            "the host has OpenRC, and launchpad sets the proxies of an engine only with systemd",
            "take the `*_PROXY` variables out of `environment` of this host, and export them in \
             /etc/default/docker and /etc/environment yourself",
        )
    })
}

fn names(id: HostId, facts: &Facts) -> Vec<Finding> {
    let mut found = Vec::new();
    if !facts.localhost_resolves {
        found.push(Finding::error(
            id,
            "the name `localhost` does not resolve",
            "add `127.0.0.1 localhost` to /etc/hosts",
        ));
    }
    let own = facts
        .addresses
        .iter()
        .any(|one| one.address.to_string() == facts.internal_address);
    if !own {
        found.push(Finding::error(
            id,
            format!(
                "the internal address `{}` is not an address of the host",
                facts.internal_address
            ),
            "set `privateInterface` of this host to the interface of its private network",
        ));
    }
    found
}

/// A node of Kubernetes has the name of its host, in small letters: a DNS name.
fn kubernetes_name(id: HostId, facts: &Facts) -> Option<Finding> {
    let name = facts.hostname.to_lowercase();
    let why = if name == "localhost" || name.starts_with("localhost.") {
        "all hosts have this name"
    } else if name.len() > 253 || !name.split('.').all(config::is_label) {
        "Kubernetes takes letters, digits, `-` and `.`"
    } else {
        return None;
    };
    Some(Finding::error(
        id,
        format!(
            "the host name `{}` is not valid for a node: {why}",
            facts.hostname
        ),
        format!(
            "give the host another name (`{}`)",
            facts.capabilities().rename_command
        ),
    ))
}

/// Pods and services with addresses of hosts take their traffic.
fn kubernetes_network(shared: &Shared, id: HostId, facts: &Facts) -> Option<Finding> {
    let found = shared
        .config
        .kubernetes_network_of(&facts.internal_address)?;
    let KubernetesNetwork {
        whose,
        flag,
        network,
    } = found;
    let address = &facts.internal_address;
    Some(Finding::warning(
        id,
        format!("the address `{address}` lies in `{network}`, the network of {whose}"),
        format!(
            "set `{flag}` in `spec.mke.installFlags` to a network that no host is in: it cannot be \
             changed after the install"
        ),
    ))
}

/// Without its record, launchpad would take what it has made itself for an administrator's.
fn record(id: HostId, facts: &Facts) -> Option<Finding> {
    let why = facts.unreadable_record.as_ref()?;
    Some(Finding::error(
        id,
        format!(
            "cannot read {}, where launchpad records what it created on this host: {why}",
            facts.paths().record
        ),
        "restore the file from a backup, or use a newer version of launchpad; without the file, \
         `launchpad reset` does not remove what launchpad created on this host",
    ))
}

fn resources(shared: &Shared, id: HostId, facts: &Facts) -> Vec<Finding> {
    let (role, least_memory, least_disk) = match shared.role(id) {
        Role::Manager => ("manager", LEAST_MEMORY.0, LEAST_DISK.0),
        Role::Worker | Role::Msr => ("worker", LEAST_MEMORY.1, LEAST_DISK.1),
    };
    let gigabytes =
        |bytes: u64| format!("{}.{} GB", bytes / 1_000_000_000, bytes / 100_000_000 % 10);
    let mut found = Vec::new();
    let memory = facts.machine.memory_bytes;
    if memory > 0 && memory < least_memory {
        found.push(Finding::warning(
            id,
            format!(
                "a {role} needs {} of memory, and the host has {}",
                gigabytes(least_memory),
                gigabytes(memory)
            ),
            "give the host more memory; the MKE installer refuses hosts with far too little",
        ));
    }
    let disk = facts.machine.free_disk_bytes;
    // One that takes nothing at all has its own finding.
    let is_told = facts
        .places
        .first()
        .is_some_and(|data| data.trouble().is_some());
    if disk > 0 && disk < least_disk && !is_told {
        found.push(Finding::error(
            id,
            format!(
                "a {role} needs {} of free disk under {}, and the host has {}",
                gigabytes(least_disk),
                shared.data_root(id),
                gigabytes(disk)
            ),
            "free space there, or use a larger disk",
        ));
    }
    found
}

/// Only a test shows which ports are open.
fn firewall(id: HostId, facts: &Facts) -> Option<Finding> {
    let firewall = facts.firewall?;
    Some(Finding::warning(
        id,
        format!("{firewall} runs on the host, and may close ports that MKE needs"),
        "`launchpad check ports` shows which ones are closed, and the commands that open them",
    ))
}

fn sources(id: HostId, facts: &Facts) -> Vec<Finding> {
    facts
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

/// Files of the host that cannot be changed as they are, and variables that no file can hold.
fn files(shared: &Shared, id: HostId, facts: &Facts) -> Vec<Finding> {
    let mut found = Vec::new();
    for path in &facts.unreadable_files {
        let hint = "check that root can read the file on the host, then run again";
        found.push(Finding::error(id, format!("cannot read {path}"), hint));
    }
    if let Some((problem, hint)) = configure_mcr::problem(shared, id, facts) {
        found.push(Finding::error(id, problem, hint));
    }
    let environment = shared.environment(id);
    let pairs = environment
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()));
    if let Err(error) = configurer::environment::check(pairs) {
        found.push(Finding::error(
            id,
            error.to_string(),
            "change `environment` of this host",
        ));
    }
    let platform = facts.platform();
    let cut_lines =
        platform.map_or_else(|_| Vec::new(), |platform| platform.cut_lines(&environment));
    for CutLine { name, length, read } in cut_lines {
        found.push(Finding::warning(
            id,
            format!(
                "the line of `{name}` in /etc/environment has {length} bytes, and logins on this host \
                 read only {read} of them"
            ),
            "shorten the value, for example with a network in place of its addresses",
        ));
    }
    found
}

/// The network of pods against the address pools of the swarm, which are fixed when it is created.
fn pod_network(hosts: &Hosts) -> Option<Finding> {
    let (config, cluster) = (&hosts.shared.config, &hosts.cluster);
    if !cluster.has_swarm() {
        if swarm::pool_beside_pods(hosts).is_some() {
            return None;
        }
        let (pods, pool) = config.overlapping_networks(None)?;
        return Some(Finding::error(
            None,
            format!(
                "`--pod-cidr={pods}` overlaps with the address pool `{pool}` that the swarm would get"
            ),
            "set another `--default-addr-pool` in `spec.mcr.swarmInstallFlags`",
        ));
    }
    let mut pools = hosts.facts().map(|(_, facts)| &facts.swarm.address_pools);
    let live = pools.find(|pools| !pools.is_empty())?;
    let (pods, pool) = config.overlapping_networks(Some(live))?;
    Some(Finding::warning(
        None,
        format!("`--pod-cidr={pods}` overlaps with the address pool `{pool}` of the swarm"),
        if cluster.mke == Mke::Absent {
            "set another `--pod-cidr` in `spec.mke.installFlags`: the pool of a swarm cannot be changed"
        } else {
            "create overlay networks with a `--subnet` outside of the network of pods: neither can be \
             changed on this cluster"
        },
    ))
}

/// Host names and internal addresses that two hosts share.
fn clashes(hosts: &Hosts) -> Vec<Finding> {
    let mut found = Vec::new();
    for (what, hint, value) in [
        (
            "host name",
            "give every host a name of its own (`hostnamectl set-hostname`, on Windows `Rename-Computer`)",
            // Kubernetes takes `Node1` and `node1` for one.
            (|facts: &Facts| facts.hostname.to_lowercase()) as fn(&Facts) -> String,
        ),
        (
            "internal address",
            "set `privateInterface` so that every host has an address of its own",
            |facts: &Facts| facts.internal_address.clone(),
        ),
    ] {
        let mut seen: BTreeMap<String, Vec<HostId>> = BTreeMap::new();
        for (id, facts) in hosts.facts() {
            seen.entry(value(facts)).or_default().push(id);
        }
        for (value, ids) in seen.into_iter().filter(|(_, ids)| ids.len() > 1) {
            for &id in &ids {
                let others: Vec<&str> = ids
                    .iter()
                    .filter(|other| **other != id)
                    .map(|other| hosts.shared.name(*other))
                    .collect();
                let message = format!("the {what} `{value}` is also used by {}", others.join(", "));
                found.push(Finding::error(id, message, hint));
            }
        }
    }
    found
}

/// Clocks that are apart; measured against ours, compared among the hosts.
fn clocks(hosts: &Hosts) -> Vec<Finding> {
    let facts: Vec<(HostId, &Facts)> = hosts.facts().collect();
    let skews: Vec<f64> = facts.iter().map(|(_, it)| it.clock_skew_seconds).collect();
    let Some(right) = right_clock(&skews) else {
        return Vec::new();
    };
    let (right, of_right) = facts[right];
    let whose = match facts.len() {
        2 => format!("that of {}", hosts.shared.name(right)),
        _ => "those of the other hosts".to_owned(),
    };
    let wrong = facts.iter().filter_map(|(id, facts)| {
        let apart = facts.clock_skew_seconds - of_right.clock_skew_seconds;
        let doubt = facts.clock_doubt_seconds + of_right.clock_doubt_seconds;
        let is_wrong = apart.abs() - doubt > LARGEST_SKEW;
        is_wrong.then(|| {
            let way = if apart > 0.0 { "ahead of" } else { "behind" };
            let message = format!("the clock is {:.0} s {way} {whose}", apart.abs());
            let hint = "synchronise the clocks (chrony, ntpd or systemd-timesyncd)";
            Finding::error(*id, message, hint)
        })
    });
    wrong.collect()
}

/// Returns which clock the others are compared with: one that most of them agree with, and of several
/// such the one nearest to ours.
fn right_clock(skews: &[f64]) -> Option<usize> {
    let mut sorted = skews.to_vec();
    sorted.sort_by(f64::total_cmp);
    let agreeing = |skew: f64| {
        let below = sorted.partition_point(|other| *other < skew - LARGEST_SKEW);
        sorted.partition_point(|other| *other <= skew + LARGEST_SKEW) - below
    };
    let clocks = skews.iter().copied().enumerate();
    let best = clocks.max_by(|(_, one), (_, other)| {
        let by_number = agreeing(*one).cmp(&agreeing(*other));
        by_number.then(other.abs().total_cmp(&one.abs()))
    });
    best.map(|(index, _)| index)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_right_clock_is_that_of_most_hosts_or_the_nearest_to_ours() {
        for (skews, right) in [
            (&[0.0, 90.0][..], 0.0),
            (&[90.0, 0.1], 0.1),
            (&[-90.0, 0.0], 0.0),
            (&[0.0, 0.2, 90.0, 90.1], 0.0),
            (&[200.0, 90.0, 1.0], 1.0),
            // Ours is the one that is wrong.
            (&[60.0, 61.0, 0.0], 60.0),
            (&[7.0], 7.0),
        ] {
            assert_eq!(skews[right_clock(skews).unwrap()], right, "{skews:?}");
        }
        assert_eq!(right_clock(&[]), None);
    }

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
