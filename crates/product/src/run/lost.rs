//! Matches the names in `--lost` with hosts.

use std::collections::BTreeSet;

use config::{Config, Host, Role};
use phase::HostId;

use crate::facts::Facts;
use crate::run::{Hosts, Run};

/// Returns whether `given` is one of the names and addresses that launchpad prints for a host.
/// `name` is the host's entry in [`Config::host_names`].
pub fn is_name_of(given: &str, host: &Host, name: &str, facts: Option<&Facts>) -> bool {
    let is_observed = |facts: &Facts| {
        let joined = facts.swarm.address;
        given == facts.system.hostname
            || given == facts.network.internal_address
            || Some(given) == facts.node_id()
            || joined.is_some_and(|address| given.parse() == Ok(address))
    };
    given == name
        || given == host.address()
        || Some(given) == host.swarm_address.as_deref()
        || facts.is_some_and(is_observed)
}

/// Returns the hosts that a recovery may be unable to reach.
///
/// Only the swarm knows the other names of a manager. If `lost` has such a name, it may mean any
/// manager, and `validate-recovery` checks those that are unreachable.
pub fn optional_hosts(config: &Config, lost: &BTreeSet<String>) -> BTreeSet<HostId> {
    let names = config.host_names();
    let hosts = || config.hosts.iter().zip(&names);
    let is_unknown =
        |given: &String| !hosts().any(|(host, name)| is_name_of(given, host, name, None));
    let has_unknown = lost.iter().any(is_unknown);
    let optional = hosts().enumerate().filter(|(_, (host, name))| {
        let is_named = lost.iter().any(|given| is_name_of(given, host, name, None));
        host.role != Role::Manager || has_unknown || is_named
    });
    optional.map(|(index, _)| HostId(index)).collect()
}

/// Returns the hosts that have the name `given`.
pub(crate) fn hosts_named(hosts: &Hosts, given: &str) -> Vec<HostId> {
    let run = &hosts.run;
    let is_named = |id: &HostId| {
        is_name_of(
            given,
            run.host_config(*id),
            run.name(*id),
            hosts.facts_of(*id),
        )
    };
    run.ids().filter(is_named).collect()
}

/// Returns whether `--lost` names this host.
pub(crate) fn is_named(run: &Run, id: HostId, facts: &Facts) -> bool {
    let mut lost = run.lost_managers().iter();
    lost.any(|given| is_name_of(given, run.host_config(id), run.name(id), Some(facts)))
}

/// Returns the hosts that `--lost` names.
pub(crate) fn named_hosts(hosts: &Hosts) -> BTreeSet<HostId> {
    let lost = hosts.run.lost_managers().iter();
    lost.flat_map(|given| hosts_named(hosts, given)).collect()
}

/// Returns whether every name in `lost` is that of a host which is a manager again.
pub fn has_rejoined(hosts: &Hosts, lost: &[String]) -> bool {
    let is_manager = |id| {
        hosts
            .facts_of(id)
            .is_some_and(|facts| facts.swarm.is_manager)
    };
    // A host that has rejoined has a new node id, so the old ids can only be counted.
    let removed = &hosts.cluster.old_managers().removed;
    let rejoined = hosts
        .iter()
        .filter(|(_, host)| host.notes.has_left_old_swarm);
    let (ids, names): (Vec<_>, Vec<_>) = lost
        .iter()
        .partition(|given| removed.contains(given.as_str()));
    ids.len() <= rejoined.count()
        && names
            .iter()
            .all(|given| hosts_named(hosts, given).into_iter().any(is_manager))
}
