//! Checks the network of the hosts that are about to become nodes. It is hard to change afterwards.

use std::net::IpAddr;

use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Facts;
use crate::run::Hosts;
use crate::run::settings::node_network;
use crate::run::settings::overlay_mtu::{self, FIRST_ENGINE, MTU_OPTION, NETWORK_OPTIONS};

/// Refuses a DNS name in `swarmAddress`. The engine accepts only an address or an interface.
pub(crate) fn named_addresses(hosts: &Hosts) -> Vec<Finding> {
    let finding = |(id, facts): (HostId, &Facts)| {
        let name = hosts.run.host_config(id).swarm_address.as_ref()?;
        let mut own = facts.network.addresses.iter();
        if name.parse::<IpAddr>().is_ok() || own.any(|own| own.interface == *name) {
            return None;
        }
        Some(CheckId::InternalAddress.error(
            id,
            format!("`swarmAddress` is the name `{name}`, but a node cannot advertise a DNS name"),
            "set `swarmAddress` of this host to its IP address",
        ))
    };
    joining(hosts).filter_map(finding).collect()
}

/// Warns if launchpad has chosen a public address, or could have chosen another private network.
pub(crate) fn doubtful_address(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    let detected = joining(hosts).filter(|(id, _)| node_network::is_detected(run, *id));
    let detected: Vec<(HostId, IpAddr)> = detected
        .filter_map(|(id, facts)| Some((id, run.advertise_address(id, facts).parse().ok()?)))
        .collect();
    let describe = |(id, address): &(HostId, IpAddr)| format!("{} ({address})", run.name(*id));
    let public = detected.iter();
    let public = public.filter(|(_, address)| node_network::is_public(*address));
    let public: Vec<String> = public.map(describe).collect();
    // A swarm that already uses public addresses leaves its new nodes no choice.
    let mut existing = hosts.facts().filter_map(|(_, facts)| facts.swarm.address);
    let message = if !public.is_empty() && !existing.any(node_network::is_public) {
        let names: Vec<&str> = public.iter().map(String::as_str).collect();
        format!(
            "the swarm would use public addresses, also for unencrypted traffic between \
             containers: {}",
            phase::fold::some(&names)
        )
    } else if node_network::is_ambiguous(run) {
        format!(
            "the hosts share several private networks, and the swarm would use that of {}",
            describe(detected.first()?)
        )
    } else {
        return None;
    };
    let hint = "set `privateInterface` in `spec.hostDefaults.all` to the interface that the swarm \
                should use. A node cannot change its address later";
    Some(CheckId::SwarmAddress.warning(None, message, hint))
}

/// Warns if overlay networks would send packets that the interface of a node cannot carry: launchpad lowers
/// the MTU neither of existing nodes, nor of old engines.
pub(crate) fn small_mtu(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    joining(hosts).next()?;
    let (mtu, id, interface) = overlay_mtu::smallest(run)?;
    let is_lowered = |(id, facts)| {
        let planned = run.daemon_json(id, facts).remove(NETWORK_OPTIONS);
        let setting = planned.or_else(|| overlay_mtu::present(facts));
        setting
            .and_then(|it| overlay_mtu::mtu_of(&it))
            .is_some_and(|set| set <= mtu)
    };
    if hosts.facts().all(is_lowered) || overlay_mtu::is_set_by_command(run) {
        return None;
    }
    Some(CheckId::SmallMtu.warning(
        None,
        format!(
            "`{interface}` of {} has an MTU of {mtu}, but overlay networks assume 1500 by default, \
             so large packets between containers can be lost",
            run.name(id)
        ),
        format!(
            "add `{NETWORK_OPTIONS}: {{overlay: {{{MTU_OPTION}: \"{mtu}\"}}}}` to \
             `spec.hostDefaults.all.mcrConfig`. That needs engine {FIRST_ENGINE} or newer"
        ),
    ))
}

/// Returns the hosts that the run adds to the swarm, or on which it creates one.
fn joining(hosts: &Hosts) -> impl Iterator<Item = (HostId, &Facts)> {
    let all = hosts.facts();
    all.filter(|(id, facts)| overlay_mtu::is_outside(facts) && hosts.run.may_change(*id))
}
