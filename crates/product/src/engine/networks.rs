//! Warns if the engine's own networks would cover an address that its host must reach.
//!
//! The engine avoids only the networks that its host is attached to, and not those behind a gateway.

use std::collections::BTreeMap;
use std::net::IpAddr;

use async_trait::async_trait;
use config::{Network, Stack};
use configurer::service::Start;
use phase::{ConcurrencyClass, Context, Failure, Finding, HostId, Observe};
use serde_json::{Map, Value};

use crate::check_id::CheckId;
use crate::engine::{configure_mcr, next_start, service};
use crate::facts::{EngineState, Facts, Init};
use crate::host::inspect_routes::InspectRoutes;
use crate::run::{ClusterDomain, Hosts, Run};
use crate::tool::names::{BRIDGES, is_network_bridge};

const BIP: &str = "bip";
const POOLS: &str = "default-address-pools";

/// The number of bridges that a busy host is assumed to take from a pool.
const FIRST_BRIDGES: u32 = 16;

/// Runs [`InspectRoutes`] before the checks, on the hosts whose engines get new networks.
pub(crate) struct InspectClientAddress;

/// Returns one warning for each network that covers something, and one for pools that are too small.
pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    let mut users = BTreeMap::<_, Vec<HostId>>::new();
    let mut cramped = Vec::new();
    for (id, facts) in hosts.facts() {
        let is_new = gets_networks(run, id, facts);
        let ranges = ranges_of(run, id, facts);
        if is_new && lacks_subnets(&ranges, bridges(run).len()) {
            cramped.push(run.name(id));
        }
        for range in ranges {
            if is_new || addresses(facts, is_bridge).any(|one| range.network.contains(one)) {
                users.entry((range, is_new)).or_default().push(id);
            }
        }
    }
    let found = users.into_iter().filter_map(|((range, is_new), users)| {
        // A network that exists matters only for the hosts that the run adds.
        let others = hosts.facts().filter(|(id, facts)| {
            is_new || facts.engine.state == EngineState::Absent && run.may_change(*id)
        });
        let inside = others.filter_map(|(id, facts)| {
            let address = facts.network.internal_address.parse().ok()?;
            range.network.contains(address).then_some((id, address))
        });
        warning(hosts, range, &users, &Vec::from_iter(inside))
    });
    found.chain(small_pools(run, &cramped)).collect()
}

/// Addresses that a host uses, or that its engine will use.
pub(crate) struct UsedNetwork {
    pub(crate) host: HostId,
    /// The subnet of an interface, or a whole pool.
    pub(crate) reserved: Network,
    /// The part that is known to be in use: an address, a bridge's network, or the start of a pool.
    pub(crate) occupied: Network,
    pub(crate) description: String,
}

/// Returns the networks of all hosts and of their bridges, including those that the run creates.
pub(crate) fn used(hosts: &Hosts) -> Vec<UsedNetwork> {
    let mut found = Vec::new();
    for (host, facts) in hosts.facts() {
        let settings = settings_of(&hosts.run, host, facts);
        let ranges = ranges(&settings, &own_addresses(facts), bridges(&hosts.run).len());
        // `bip` replaces the current network of the default bridge.
        let has_bip = settings.contains_key(BIP);
        for one in &facts.network.addresses {
            if has_bip && one.interface == BRIDGES[0] {
                continue;
            }
            let address = Network::host(one.address);
            let reserved = one.network.unwrap_or(address);
            let (occupied, description) = if is_bridge(&one.interface) {
                (reserved, format!("the bridge network {reserved}"))
            } else {
                (address, format!("the address {}", one.address))
            };
            found.push(UsedNetwork {
                host,
                reserved,
                occupied,
                description,
            });
        }
        found.extend(ranges.into_iter().map(|range| UsedNetwork {
            host,
            reserved: range.network,
            occupied: range.start(),
            description: format!("the bridge network {}", range.network),
        }));
    }
    found
}

/// Returns the bridges that each node has. The last of [`BRIDGES`] belongs to MKE.
fn bridges(run: &Run) -> &'static [&'static str] {
    if run.has(Stack::Mke) {
        &BRIDGES
    } else {
        &BRIDGES[..2]
    }
}

/// Returns whether the configured pools cannot give each bridge a subnet.
fn lacks_subnets(ranges: &[Range], bridges: usize) -> bool {
    let subnets = ranges.iter().map(|range| range.subnets());
    ranges.iter().any(|range| range.size.is_some())
        && subnets.fold(0, usize::saturating_add) < bridges
}

fn small_pools(run: &Run, names: &[&str]) -> Option<Finding> {
    (!names.is_empty()).then(|| {
        CheckId::EngineNetwork.warning(
            None,
            format!(
                "on {}, `{POOLS}` has too few subnets for the bridges {}",
                phase::fold::some(names),
                bridges(run).join(", ")
            ),
            "add a pool in `mcrConfig`, or raise `size` to split a pool into more subnets",
        )
    })
}

/// Checks the `users` of a range against the hosts `inside` it, and against their SSH clients.
fn warning(
    hosts: &Hosts,
    range: Range,
    users: &[HostId],
    inside: &[(HostId, IpAddr)],
) -> Option<Finding> {
    let covered = |id: HostId| {
        let facts = &hosts[id].facts;
        let own = own_addresses(facts);
        let host = inside
            .iter()
            .find(|(_, address)| range.covers(*address, &own));
        if let Some((other, address)) = host {
            return Some(format!(
                "{address}, the address of {}",
                hosts.run.name(*other)
            ));
        }
        let client = facts.probed.ssh_client.as_ref()?.parse().ok()?;
        range
            .covers(client, &own)
            .then(|| format!("{client}, from which launchpad connects"))
    };
    let (names, covered): (Vec<_>, Vec<_>) = users
        .iter()
        .filter_map(|id| Some((hosts.run.name(*id), covered(*id)?)))
        .unzip();
    Some(CheckId::EngineNetwork.warning(
        None,
        format!(
            "on {}, the engine's network {} would cover {}",
            phase::fold::some(&names),
            range.network,
            covered.first()?
        ),
        format!("set `{BIP}` and `{POOLS}` in `mcrConfig` to networks that your site does not use"),
    ))
}

/// Addresses that an engine uses for its bridges.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Range {
    network: Network,
    /// For a pool, the prefix length of the subnets that the engine takes from it.
    size: Option<u64>,
}

impl Range {
    fn parse(text: &str, size: Option<u64>) -> Option<Self> {
        Network::parse(text).map(|network| Self { network, size })
    }

    fn subnets(self) -> usize {
        let size = self.size.and_then(|size| u32::try_from(size).ok());
        size.map_or(1, |size| {
            2_usize.saturating_pow(size.saturating_sub(self.network.prefix_length()))
        })
    }

    /// Returns the part that the first bridges take.
    fn start(self) -> Network {
        let size = self.size.and_then(|size| u32::try_from(size).ok());
        size.map_or(self.network, |size| {
            self.network.first_subnets(size, FIRST_BRIDGES)
        })
    }

    /// Returns whether a host with the addresses `own` would route `address` to a bridge.
    fn covers(self, address: IpAddr, own: &[IpAddr]) -> bool {
        let subnet = self
            .size
            .and_then(|size| Network::parse(&format!("{address}/{size}")));
        let is_avoided = subnet.is_some_and(|subnet| own.iter().any(|one| subnet.contains(*one)));
        self.network.contains(address) && !is_avoided
    }
}

fn gets_networks(run: &Run, id: HostId, facts: &Facts) -> bool {
    let changes_networks = || {
        configure_mcr::change(run, id, facts).is_some_and(|edit| {
            edit.set
                .iter()
                .chain(&edit.unset)
                .any(|key| key == BIP || key == POOLS)
        })
    };
    let changes_flag = || {
        let bip = |start: &Start| {
            start
                .flags()
                .iter()
                .find(|flag| flag.name == BIP)
                .and_then(|flag| flag.value)
                .map(str::to_owned)
        };
        !facts.probed.service_edits.is_empty()
            && bip(&service::planned(facts)) != bip(&service::found(facts))
    };
    // Windows chooses the networks of its containers itself.
    facts.system.init != Init::Windows
        && run.may_change(id)
        && (facts.engine.state == EngineState::Absent || changes_networks() || changes_flag())
}

fn is_bridge(interface: &str) -> bool {
    BRIDGES.contains(&interface) || is_network_bridge(interface)
}

fn addresses(facts: &Facts, is_wanted: fn(&str) -> bool) -> impl Iterator<Item = IpAddr> {
    let all = facts.network.addresses.iter();
    all.filter(move |one| is_wanted(&one.interface))
        .map(|one| one.address)
}

fn own_addresses(facts: &Facts) -> Vec<IpAddr> {
    addresses(facts, |interface| !is_bridge(interface)).collect()
}

fn ranges_of(run: &Run, id: HostId, facts: &Facts) -> Vec<Range> {
    let settings = settings_of(run, id, facts);
    ranges(&settings, &own_addresses(facts), bridges(run).len())
}

/// Returns the settings of the engine after the run, from its file and its flags.
fn settings_of(run: &Run, id: HostId, facts: &Facts) -> Map<String, Value> {
    let text = configure_mcr::planned_text(run, id, facts);
    let mut settings = next_start::parse(text.as_deref()).unwrap_or_default();
    for flag in service::planned(facts).flags() {
        settings.insert(
            config::setting_of_flag(flag.name).to_owned(),
            flag.value.into(),
        );
    }
    settings
}

fn ranges(settings: &Map<String, Value>, own: &[IpAddr], bridges: usize) -> Vec<Range> {
    let bip = settings
        .get(BIP)
        .and_then(|bip| Range::parse(bip.as_str()?, None));
    let mut found = Vec::from_iter(bip);
    if let Some(pools) = settings.get(POOLS) {
        let pools = pools.as_array().into_iter().flatten();
        found.extend(
            pools.filter_map(|pool| Range::parse(pool["base"].as_str()?, pool["size"].as_u64())),
        );
    } else {
        // The default pools are too large to warn of. Each bridge takes the first free network.
        let defaults =
            (17..=31).filter_map(|byte| Range::parse(&format!("172.{byte}.0.0/16"), None));
        let free = defaults.filter(|range| {
            !own.iter().any(|one| range.network.contains(*one))
                && !bip.is_some_and(|bip| bip.network.overlaps(range.network))
        });
        found.extend(free.take(bridges - usize::from(bip.is_some())));
    }
    found
}

#[async_trait]
impl Observe<ClusterDomain> for InspectClientAddress {
    fn id(&self) -> &'static str {
        "inspect-client-address"
    }

    fn title(&self) -> &'static str {
        "Inspect the client address"
    }

    fn class(&self) -> ConcurrencyClass {
        ConcurrencyClass::Gather
    }

    fn is_needed(&self, run: &Run, id: HostId, facts: &Facts) -> bool {
        gets_networks(run, id, facts)
    }

    async fn observe(
        &self,
        cx: &Context<ClusterDomain>,
        id: HostId,
        facts: &mut Facts,
    ) -> Result<(), Failure> {
        InspectRoutes(true).observe(cx, id, facts).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_engine_covers_the_addresses_that_it_does_not_avoid() {
        let pool = r#"{"default-address-pools": [{"base": "10.8.0.0/16", "size": 24}]}"#;
        let bip = r#"{"bip": "10.8.0.1/16"}"#;
        for (settings, own, other, expected) in [
            ("{}", "10.0.0.1", "172.17.5.1", true),
            ("{}", "10.0.0.1", "172.18.5.1", true),
            ("{}", "10.0.0.1", "172.19.5.1", true),
            ("{}", "10.0.0.1", "172.20.5.1", false),
            ("{}", "172.17.9.1", "172.17.5.1", false),
            ("{}", "172.17.9.1", "172.19.5.1", true),
            (bip, "10.8.1.1", "10.8.1.2", true),
            (bip, "10.0.0.1", "172.17.5.1", true),
            (bip, "10.0.0.1", "172.18.5.1", true),
            (bip, "10.0.0.1", "172.19.5.1", false),
            (pool, "10.8.1.1", "10.8.1.2", false),
            (pool, "10.8.1.1", "10.8.2.2", true),
            (pool, "10.8.1.1", "172.17.5.1", false),
        ] {
            let own = [own.parse().unwrap()];
            let found = ranges(
                &serde_json::from_str(settings).unwrap(),
                &own,
                BRIDGES.len(),
            );

            let is_covered = found
                .iter()
                .any(|range| range.covers(other.parse().unwrap(), &own));

            assert_eq!(is_covered, expected, "{settings} {own:?} {other}");
        }
    }
}
