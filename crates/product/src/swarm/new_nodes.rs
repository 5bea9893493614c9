//! Checks the network of the hosts that are about to become nodes. It is hard to change afterwards.

use std::net::IpAddr;

use phase::{Finding, HostId};
use serde_json::Value;

use crate::check_id::CheckId;
use crate::facts::{EngineState, Facts, SwarmState};
use crate::run::Hosts;
use crate::run::settings::node_network;

const NETWORK_OPTIONS: &str = "default-network-opts";
const MTU_OPTION: &str = "com.docker.network.driver.mtu";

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

/// Warns if overlay networks would send packets that the interface of a node cannot carry. They
/// assume 1500 bytes, whatever the interface or the engine's `mtu` says.
pub(crate) fn small_mtu(hosts: &Hosts) -> Option<Finding> {
    let run = &hosts.run;
    joining(hosts).next()?;
    let limit = |(id, facts): (HostId, &Facts)| {
        let network = &facts.network;
        let address = facts.swarm.address;
        let address = address.or_else(|| run.advertise_address(id, facts).parse().ok());
        let mut own = network.addresses.iter();
        let own = own.find(|own| Some(own.address) == address);
        // `swarmAddress` can belong to a router.
        let interface = own.map(|own| &own.interface);
        let interface = interface.or(network.private_interface.as_ref())?;
        Some((*network.small_mtus.get(interface)?, id, interface.clone()))
    };
    let (mtu, id, interface) = hosts.facts().filter_map(limit).min()?;
    // The setting acts only on the node that has it.
    let is_lowered = |(id, facts)| overlay_mtu(hosts, id, facts).is_some_and(|set| set <= mtu);
    let mut commands = run.config.mcr.swarm_update_commands.iter();
    if hosts.facts().all(is_lowered) || commands.any(|command| command.contains(MTU_OPTION)) {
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
             `spec.hostDefaults.all.mcrConfig`. That needs engine 24 or newer"
        ),
    ))
}

/// Returns the MTU that the engine of a host will assume for overlay networks, if it is set.
fn overlay_mtu(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<u32> {
    let present = || {
        let text = facts.files.texts.daemon_json.as_ref()?;
        serde_json::from_str::<Value>(text)
            .ok()?
            .get(NETWORK_OPTIONS)
            .cloned()
    };
    let configured = hosts.run.host_config(id).mcr_config.get(NETWORK_OPTIONS);
    let options = configured.cloned().or_else(present)?;
    options["overlay"][MTU_OPTION].as_str()?.parse().ok()
}

/// Returns the hosts that the run adds to the swarm, or on which it creates one.
fn joining(hosts: &Hosts) -> impl Iterator<Item = (HostId, &Facts)> {
    hosts.facts().filter(|(id, facts)| {
        let is_outside =
            facts.swarm.state == SwarmState::Inactive || facts.engine.state == EngineState::Absent;
        is_outside && hosts.run.may_change(*id)
    })
}
