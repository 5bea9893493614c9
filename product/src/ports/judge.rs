//! Which ports are closed, from where, and what opens them: pure.

use std::collections::{BTreeMap, BTreeSet};

use configurer::ports::{Firewall, Port, Protocol, allow};
use phase::{Failure, HostId};

use crate::ports::Peer;
use crate::ports::routes::Route;
use crate::ports::talk::Heard;

/// How many hosts are named; more are counted.
const NAMED: usize = 3;

/// Ports of a host that others do not reach.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Closed {
    /// The host.
    pub host: HostId,
    /// The ports.
    pub ports: Vec<Port>,
    /// The hosts that do not reach them.
    pub from: Vec<HostId>,
    /// Whether there is no cluster without one of them.
    pub is_vital: bool,
    /// What is closed to whom, and what opens it.
    pub failure: Failure,
}

/// What could not be tested of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Untested {
    /// The host.
    pub host: HostId,
    /// The ports in question; none where it is all of them.
    pub ports: Vec<Port>,
    /// Why not.
    pub failure: Failure,
}

/// What happens to packets.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    /// Nothing comes back.
    Dropped,
    /// Something on the way answers that they may not pass.
    Rejected(String),
}

/// What became of one port, by the hosts that have dialled it.
#[derive(Debug, Default)]
struct Dialled {
    by: BTreeSet<usize>,
    closed_to: BTreeSet<usize>,
    fate: Option<Fate>,
    is_vital: bool,
}

/// Returns what is closed, and what could not be tested.
pub(super) fn judge(
    peers: &[Peer],
    routes: &[Route],
    heard: &[Heard],
    name: &dyn Fn(HostId) -> String,
) -> crate::ports::Tested {
    let mut ports: Vec<BTreeMap<Port, Dialled>> = peers.iter().map(|_| BTreeMap::new()).collect();
    for route in routes {
        for (port, is_vital) in &route.ports {
            let Some(fate) = fate(peers, route, *port, heard) else {
                continue;
            };
            let dialled = ports[route.to].entry(*port).or_default();
            dialled.by.insert(route.from);
            dialled.is_vital = *is_vital;
            if let Some(fate) = fate {
                dialled.closed_to.insert(route.from);
                dialled.fate.get_or_insert(fate);
            }
        }
    }
    let mut tested = crate::ports::Tested::default();
    for (place, peer) in peers.iter().enumerate() {
        tested
            .closed
            .extend(closed(peers, peer, &ports[place], name));
        tested.untested.extend(untested(peer, &heard[place]));
    }
    tested
}

/// Returns what became of a port on a route: nothing is known, it is open, or it is closed.
#[expect(clippy::option_option, reason = "three answers, each used once")]
fn fate(peers: &[Peer], route: &Route, port: Port, heard: &[Heard]) -> Option<Option<Fate>> {
    let (from, to) = (&heard[route.from], &heard[route.to]);
    let address = &peers[route.to].address;
    if !from.dialled.contains(address) {
        return None;
    }
    let is_ours = to.listened.contains(&port) && to.trouble.is_none();
    match port.protocol {
        Protocol::Udp if !is_ours => None,
        Protocol::Udp => {
            let has_come = to.came.contains(&(port.number, peers[route.from].id.0));
            Some((!has_come).then_some(Fate::Dropped))
        }
        Protocol::Tcp => {
            let place = (address.clone(), port.number);
            if from.open.contains(&place) {
                return Some(None);
            }
            match from.barred.get(&place) {
                None if from.trouble.is_some() => None,
                None => Some(Some(Fate::Dropped)),
                // Where nothing listens, that is the answer of the host itself.
                Some(why) if why == "Connection refused" && !is_ours => Some(None),
                Some(why) => Some(Some(Fate::Rejected(why.clone()))),
            }
        }
    }
}

/// Returns the closed ports of a host, those with the same answer as one.
fn closed(
    peers: &[Peer],
    peer: &Peer,
    ports: &BTreeMap<Port, Dialled>,
    name: &dyn Fn(HostId) -> String,
) -> Vec<Closed> {
    let mut groups: BTreeMap<(&Fate, Option<&BTreeSet<usize>>), Vec<Port>> = BTreeMap::new();
    for (port, dialled) in ports {
        if let Some(fate) = &dialled.fate {
            // Not all ports are dialled by the same hosts: closed to all is the same for each.
            let some = (dialled.closed_to != dialled.by).then_some(&dialled.closed_to);
            groups.entry((fate, some)).or_default().push(*port);
        }
    }
    let groups = groups.into_iter().map(|((fate, _), closed)| {
        let of_group = || closed.iter().filter_map(|port| ports.get(port));
        let from: BTreeSet<usize> = of_group().flat_map(|it| &it.closed_to).copied().collect();
        let verb = if closed.len() == 1 { "is" } else { "are" };
        let what = match fate {
            Fate::Dropped => "packets are dropped".to_owned(),
            Fate::Rejected(why) => format!("packets are rejected (`{why}`)"),
        };
        let list = listed(closed.iter().map(Port::to_string).collect());
        let whom = whom(peers, &from, name);
        let failure = Failure::new(format!("{list} {verb} closed to {whom}: {what}"));
        Closed {
            host: peer.id,
            from: from.iter().map(|place| peers[*place].id).collect(),
            is_vital: of_group().any(|it| it.is_vital),
            failure: failure.hint(opens(peer.firewall, &closed)),
            ports: closed,
        }
    });
    groups.collect()
}

fn opens(firewall: Option<Firewall>, ports: &[Port]) -> String {
    match firewall {
        Some(firewall) => format!(
            "{firewall} runs on the host; open the ports there, as root: {}",
            allow(firewall, ports)
        ),
        None => "allow the ports between the hosts: in their security group, in a firewall on the way, or in \
                 the rules of the host (`nft list ruleset`). If the hosts have several networks, set \
                 `privateInterface`"
            .to_owned(),
    }
}

/// Names a few hosts, and counts more.
fn whom(peers: &[Peer], places: &BTreeSet<usize>, name: &dyn Fn(HostId) -> String) -> String {
    if places.len() <= NAMED {
        let names = places.iter().map(|place| name(peers[*place].id));
        return listed(names.collect());
    }
    let managers = places.iter().filter(|place| peers[**place].is_manager);
    let managers = managers.count();
    let counts = [(managers, "manager"), (places.len() - managers, "worker")];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    let counts = counts.map(|(count, noun)| match count {
        1 => format!("1 {noun}"),
        _ => format!("{count} {noun}s"),
    });
    listed(counts.collect())
}

/// Returns words as `a, b and c`.
fn listed(mut words: Vec<String>) -> String {
    match (words.pop(), words.is_empty()) {
        (None, _) => String::new(),
        (Some(last), true) => last,
        (Some(last), false) => format!("{} and {last}", words.join(", ")),
    }
}

fn untested(peer: &Peer, heard: &Heard) -> Vec<Untested> {
    let mut found = Vec::new();
    let untested = |ports: Vec<Port>, failure: Failure| Untested {
        host: peer.id,
        ports,
        failure,
    };
    if let Some(failure) = &heard.trouble {
        found.push(untested(Vec::new(), failure.clone()));
    }
    let mut reasons: BTreeMap<&str, Vec<Port>> = BTreeMap::new();
    for (port, why) in &heard.refused {
        reasons.entry(why).or_default().push(*port);
    }
    for (why, ports) in reasons {
        let list = listed(ports.iter().map(Port::to_string).collect());
        let failure = Failure::new(format!("{list} not tested: {why}"));
        found.push(untested(ports, failure));
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    const TCP: Port = Port::tcp(2377);
    const UDP: Port = Port::udp(4789);

    fn peers(count: usize) -> Vec<Peer> {
        let peer = |number: usize| Peer {
            id: HostId(number),
            address: format!("10.0.0.{number}"),
            is_manager: number < 3,
            is_tested: true,
            in_use: BTreeSet::new(),
            firewall: None,
        };
        (0..count).map(peer).collect()
    }

    /// Everybody dials the last one, which listens; nothing arrives.
    fn silence(count: usize) -> (Vec<Peer>, Vec<Route>, Vec<Heard>) {
        let (peers, to) = (peers(count), count - 1);
        let ports = vec![(TCP, true), (UDP, true)];
        let routes = (0..to).map(|from| Route {
            from,
            to,
            ports: ports.clone(),
        });
        let heard = (0..count).map(|place| Heard {
            dialled: BTreeSet::from([peers[to].address.clone()]),
            listened: match place == to {
                true => BTreeSet::from([TCP, UDP]),
                false => BTreeSet::new(),
            },
            ..Heard::default()
        });
        let heard = heard.collect();
        (peers, routes.collect(), heard)
    }

    fn told(peers: &[Peer], routes: &[Route], heard: &[Heard]) -> Vec<String> {
        let tested = judge(peers, routes, heard, &|id| format!("h{}", id.0));
        let closed = tested.closed.into_iter().map(|it| it.failure.message);
        closed.collect()
    }

    #[test]
    fn a_firewall_that_drops_all_is_one_finding() {
        let (peers, routes, heard) = silence(7);

        assert_eq!(
            told(&peers, &routes, &heard),
            ["2377/tcp and 4789/udp are closed to 3 managers and 3 workers: packets are dropped"]
        );
    }

    #[test]
    fn what_has_arrived_is_open() {
        let (peers, routes, mut heard) = silence(3);
        heard[0].open.insert(("10.0.0.2".to_owned(), 2377));
        heard[1].open.insert(("10.0.0.2".to_owned(), 2377));
        heard[2].came.insert((4789, 0));

        assert_eq!(
            told(&peers, &routes, &heard),
            ["4789/udp is closed to h1: packets are dropped"]
        );
    }

    #[test]
    fn a_refusal_is_that_of_a_firewall_only_where_the_host_listens() {
        let (peers, routes, mut heard) = silence(2);
        heard[1].came.insert((4789, 0));
        let place = ("10.0.0.1".to_owned(), 2377);
        heard[0]
            .barred
            .insert(place, "Connection refused".to_owned());

        let rejected = told(&peers, &routes, &heard);
        heard[1].listened.clear();
        let nothing_listens = told(&peers, &routes, &heard);

        let said = "2377/tcp is closed to h0: packets are rejected (`Connection refused`)";
        assert_eq!(rejected, [said]);
        assert_eq!(nothing_listens, [""; 0]);
    }

    #[test]
    fn what_was_not_tested_is_not_closed() {
        let (peers, routes, mut heard) = silence(3);
        heard[0].dialled.clear();
        heard[1].open.insert(("10.0.0.2".to_owned(), 2377));
        heard[2].listened.remove(&UDP);
        let in_use = "Address already in use".to_owned();
        heard[2].refused.insert(UDP, in_use);

        let tested = judge(&peers, &routes, &heard, &|id| format!("h{}", id.0));

        assert_eq!(tested.closed, []);
        let untested: Vec<&str> = tested
            .untested
            .iter()
            .map(|it| it.failure.message.as_str())
            .collect();
        assert_eq!(untested, ["4789/udp not tested: Address already in use"]);
    }

    #[test]
    fn the_hint_is_a_command_where_the_firewall_has_one() {
        let (mut peers, routes, heard) = silence(2);
        peers[1].firewall = Some(Firewall::Firewalld);

        let tested = judge(&peers, &routes, &heard, &|id| format!("h{}", id.0));

        let hint = tested.closed[0].failure.hint.clone().unwrap();
        assert!(hint.ends_with(
            "firewall-cmd --permanent --add-port=2377/tcp --add-port=4789/udp && firewall-cmd --reload"
        ));
    }
}
