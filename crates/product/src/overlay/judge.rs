//! Finds the faults in the results of a test. A test without a result shows no fault.

use std::collections::{BTreeMap, BTreeSet};

use configurer::overlay::{Attachment, Ingress, Reach};
use phase::{Failure, HostId};
use serde::{Deserialize, Serialize};

/// The number of nodes that each node tests, so that the cost is linear.
pub(crate) const PEERS: usize = 3;

/// The host that sends packets, and the one that answers them.
pub(crate) type Link = (HostId, HostId);

#[derive(Debug, Default)]
pub(crate) struct Results {
    pub(crate) ingress: BTreeMap<HostId, Ingress>,
    pub(crate) links: BTreeMap<Link, Reach>,
    /// The hosts on which the script has failed.
    pub(crate) unknown: BTreeMap<HostId, Failure>,
}

/// What the swarm needs of its nodes, apart from the traffic between them.
#[derive(Debug, Default)]
pub(crate) struct Needs {
    /// A swarm need not have an ingress network.
    pub(crate) ingress: bool,
    /// The load balancer is empty unless a service in the mesh has a running task.
    pub(crate) balancer: bool,
    /// The nodes whose network is known to have worked before their maintenance.
    pub(crate) recorded: BTreeSet<HostId>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Fault {
    NoIngress(HostId),
    Isolated(HostId),
    /// Nothing shows which end of these links is at fault.
    Severed(BTreeSet<Link>),
    LosesLargePackets(BTreeSet<Link>),
    NoBalancer(HostId),
    NoForwarding(HostId),
}

/// What works on a node, in addition to its address in the ingress network. This is stored data.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Working {
    /// Whether it reaches any other node.
    pub(crate) peers: bool,
    /// The ids of the nodes that it reaches.
    pub(crate) nodes: BTreeSet<String>,
    pub(crate) large_packets: bool,
    pub(crate) balancer: bool,
}

impl Fault {
    pub(crate) fn hosts(&self) -> BTreeSet<HostId> {
        match self {
            Self::NoIngress(host)
            | Self::Isolated(host)
            | Self::NoBalancer(host)
            | Self::NoForwarding(host) => [*host].into(),
            Self::Severed(links) | Self::LosesLargePackets(links) => ends(links.iter().copied()),
        }
    }

    pub(crate) fn concerns_balancer(&self) -> bool {
        matches!(self, Self::NoBalancer(_) | Self::NoForwarding(_))
    }
}

impl Results {
    pub(crate) fn attachment(&self, host: HostId) -> Option<Attachment> {
        match self.ingress.get(&host)? {
            Ingress::Attached(attachment) => Some(*attachment),
            Ingress::Missing | Ingress::Hidden | Ingress::Lacks(_) => None,
        }
    }

    pub(crate) fn attached(&self) -> impl Iterator<Item = (HostId, Attachment)> {
        let hosts = self.ingress.keys();
        hosts.filter_map(|host| Some((*host, self.attachment(*host)?)))
    }

    /// Returns the links from each attached node to those that follow it.
    pub(crate) fn ring(&self) -> BTreeSet<Link> {
        let hosts: Vec<HostId> = self.attached().map(|(host, _)| host).collect();
        let mut links = BTreeSet::new();
        for (index, host) in hosts.iter().enumerate() {
            let others = hosts[index + 1..].iter().chain(&hosts[..index]);
            links.extend(others.take(PEERS).map(|peer| (*host, *peer)));
        }
        links
    }

    /// Judges a test of the [ring](Self::ring).
    pub(crate) fn faults(&self, needs: &Needs) -> Vec<Fault> {
        let mut faults = Vec::new();
        for (host, ingress) in &self.ingress {
            let is_recorded = needs.recorded.contains(host);
            let is_lost = match ingress {
                Ingress::Missing => needs.ingress || is_recorded,
                Ingress::Hidden => is_recorded,
                Ingress::Attached(_) | Ingress::Lacks(_) => false,
            };
            faults.extend(is_lost.then_some(Fault::NoIngress(*host)));
        }
        faults.extend(self.cuts(&needs.recorded));
        // The tasks may all be on a node that is cut off, so that no other node learns of them.
        let is_announced = faults.is_empty() || self.attached().any(|(_, own)| own.balances);
        if needs.balancer && is_announced {
            let is_open = |host: &HostId| !faults.contains(&Fault::Isolated(*host));
            let others = self.attached().filter(|(host, _)| is_open(host));
            let found: Vec<_> = others.filter_map(|(id, own)| balancer(id, own)).collect();
            faults.extend(found);
        }
        let lossy = self.pairs(Reach::Small);
        faults.extend((!lossy.is_empty()).then_some(Fault::LosesLargePackets(lossy)));
        faults
    }

    /// Blames a node only if it reaches none, while a node that it was tested with reaches another.
    fn cuts(&self, recorded: &BTreeSet<HostId>) -> Vec<Fault> {
        let working = &self.pairs(Reach::All) | &self.pairs(Reach::Small);
        let connected = ends(working.iter().copied());
        let mut severed = &self.pairs(Reach::Nothing) - &working;
        let both_ways = severed.iter().flat_map(|&(a, b)| [(a, b), (b, a)]);
        let isolated: BTreeSet<HostId> = both_ways
            .filter(|(own, _)| !connected.contains(own))
            .filter(|(own, peer)| connected.contains(peer) || recorded.contains(own))
            .map(|(own, _)| own)
            .collect();
        severed.retain(|(one, other)| !isolated.contains(one) && !isolated.contains(other));
        let severed = (!severed.is_empty()).then_some(Fault::Severed(severed));
        let isolated = isolated.into_iter().map(Fault::Isolated);
        isolated.chain(severed).collect()
    }

    /// Returns the links with this result, regardless of their direction.
    fn pairs(&self, wanted: Reach) -> BTreeSet<Link> {
        let links = self.links.iter().filter(|(_, reach)| **reach == wanted);
        links.map(|(&(a, b), _)| (a.min(b), a.max(b))).collect()
    }

    /// Returns what works, given only the links from `host`, and without the ids of the nodes. `None`
    /// if it is not attached.
    pub(crate) fn working(&self, host: HostId) -> Option<Working> {
        let own = self.attachment(host)?;
        let has = |reach| self.links.values().any(|one| *one == reach);
        Some(Working {
            peers: has(Reach::Small) || has(Reach::All),
            nodes: BTreeSet::new(),
            // The next test may have only the peers with the worst result.
            large_packets: has(Reach::All) && !has(Reach::Small),
            balancer: balancer(host, own).is_none(),
        })
    }

    /// Returns the first thing that has worked `before` and now fails, given only the links from `host`.
    /// Each of the `required` peers has answered before.
    pub(crate) fn regression(
        &self,
        host: HostId,
        before: &Working,
        required: &BTreeSet<HostId>,
    ) -> Option<Fault> {
        let own = match self.ingress.get(&host)? {
            Ingress::Attached(own) => *own,
            Ingress::Missing | Ingress::Hidden => return Some(Fault::NoIngress(host)),
            Ingress::Lacks(_) => return None,
        };
        let with_required = |reach| {
            let mut links = self.pairs(reach);
            links.retain(|(one, other)| required.contains(one) || required.contains(other));
            links
        };
        let (severed, lossy) = (with_required(Reach::Nothing), with_required(Reach::Small));
        match self.links.values().max() {
            Some(Reach::Nothing) if before.peers => Some(Fault::Isolated(host)),
            _ if !severed.is_empty() => Some(Fault::Severed(severed)),
            _ if before.large_packets && !lossy.is_empty() => Some(Fault::LosesLargePackets(lossy)),
            Some(Reach::Small) if before.large_packets => {
                Some(Fault::LosesLargePackets(self.pairs(Reach::Small)))
            }
            _ if before.balancer => balancer(host, own),
            _ => None,
        }
    }

    /// Returns the hosts with a [regression](Self::regression) or without a result, given the links from
    /// each of them. A host that is cut off does not get its peers blamed.
    pub(crate) fn regressed(&self, before: &BTreeMap<HostId, Working>) -> Vec<HostId> {
        let fault = |host: HostId, excused: &BTreeSet<HostId>| {
            let from_host = (host, HostId(0))..=(host, HostId(usize::MAX));
            let mut own = Self::default();
            own.links.extend(self.links.range(from_host));
            own.links.retain(|(_, peer), _| !excused.contains(peer));
            own.ingress.insert(host, self.ingress.get(&host)?.clone());
            let peers = own.links.keys().map(|(_, peer)| *peer).collect();
            own.regression(host, &before[&host], &peers)
        };
        let hosts = before.keys().copied();
        let is_isolated =
            |host: &HostId| fault(*host, &BTreeSet::new()) == Some(Fault::Isolated(*host));
        let isolated: BTreeSet<HostId> = hosts.clone().filter(is_isolated).collect();
        let has_regressed = |host: &HostId| {
            self.unknown.contains_key(host)
                || isolated.contains(host)
                || fault(*host, &isolated).is_some()
        };
        hosts.filter(has_regressed).collect()
    }
}

fn balancer(host: HostId, own: Attachment) -> Option<Fault> {
    if !own.balances {
        return Some(Fault::NoBalancer(host));
    }
    (!own.forwards).then_some(Fault::NoForwarding(host))
}

fn ends(links: impl Iterator<Item = Link>) -> BTreeSet<HostId> {
    links.flat_map(<[HostId; 2]>::from).collect()
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use super::*;

    const SERVING: Attachment = Attachment {
        address: Ipv4Addr::LOCALHOST,
        mtu: 1450,
        forwards: true,
        balances: true,
    };
    const EMPTY: Ingress = Ingress::Attached(Attachment {
        balances: false,
        ..SERVING
    });
    const EVERYTHING: Working = Working {
        peers: true,
        nodes: BTreeSet::new(),
        large_packets: true,
        balancer: true,
    };
    const MESH: Needs = Needs {
        ingress: true,
        balancer: true,
        recorded: BTreeSet::new(),
    };

    /// Returns a test of the ring, in which the links that `is_bad` selects get `reach`.
    fn ring(count: usize, reach: Reach, is_bad: impl Fn([usize; 2]) -> bool) -> Results {
        let mut results = Results::default();
        let serving = |index| (HostId(index), Ingress::Attached(SERVING));
        results.ingress.extend((0..count).map(serving));
        for (from, to) in results.ring() {
            let is_bad = is_bad([from.0, to.0]);
            let reach = if is_bad { reach } else { Reach::All };
            results.links.insert((from, to), reach);
        }
        results
    }

    /// Returns a test of host 0 with one peer for each result.
    fn star(own: Ingress, peers: &[Reach]) -> Results {
        let links = (1..).map(|peer| (HostId(0), HostId(peer)));
        Results {
            ingress: [(HostId(0), own)].into(),
            links: links.zip(peers.iter().copied()).collect(),
            ..Results::default()
        }
    }

    fn links(pairs: &[(usize, usize)]) -> BTreeSet<Link> {
        let pairs = pairs.iter();
        pairs.map(|&(a, b)| (HostId(a), HostId(b))).collect()
    }

    #[test]
    fn a_healthy_swarm_has_no_fault_and_three_links_for_each_node() {
        for (count, links) in [(1, 0), (2, 2), (4, 12), (1000, 3000)] {
            let results = ring(count, Reach::All, |_| false);

            assert_eq!(results.links.len(), links);
            assert_eq!(results.faults(&MESH), []);
        }
    }

    #[test]
    fn blames_the_nodes_that_are_cut_off_and_not_their_neighbours() {
        let results = ring(10, Reach::Nothing, |ends| {
            ends.iter().any(|end| (3..7).contains(end))
        });

        let expected = [3, 4, 5, 6].map(|host| Fault::Isolated(HostId(host)));
        assert_eq!(results.faults(&MESH), expected);
    }

    #[test]
    fn names_the_pairs_if_no_single_node_is_at_fault() {
        let two = ring(2, Reach::Nothing, |_| true);
        let halves = ring(4, Reach::Nothing, |[a, b]| a / 2 != b / 2);

        assert_eq!(two.faults(&MESH), [Fault::Severed(links(&[(0, 1)]))]);
        let across = links(&[(0, 2), (0, 3), (1, 2), (1, 3)]);
        assert_eq!(halves.faults(&MESH), [Fault::Severed(across)]);
    }

    #[test]
    fn a_record_decides_between_two_nodes() {
        let needs = Needs {
            recorded: [HostId(1)].into(),
            ..MESH
        };

        let faults = ring(2, Reach::Nothing, |_| true).faults(&needs);

        assert_eq!(faults, [Fault::Isolated(HostId(1))]);
    }

    #[test]
    fn large_packets_that_are_lost_in_one_direction_are_a_fault() {
        let results = ring(3, Reach::Small, |ends| ends == [2, 0]);

        let expected = Fault::LosesLargePackets(links(&[(0, 2)]));
        assert_eq!(results.faults(&MESH), [expected]);
    }

    #[test]
    fn the_namespace_and_the_load_balancer_matter_only_with_a_service_in_the_mesh() {
        let forwards = false;
        let mut results = ring(1, Reach::All, |_| false);
        results.ingress.extend((1..).map(HostId).zip([
            Ingress::Missing,
            EMPTY,
            Ingress::Attached(Attachment {
                forwards,
                ..SERVING
            }),
            Ingress::Hidden,
            Ingress::Lacks("bash".to_owned()),
        ]));

        assert_eq!(results.faults(&Needs::default()), []);
        let expected = [
            Fault::NoIngress(HostId(1)),
            Fault::NoBalancer(HostId(2)),
            Fault::NoForwarding(HostId(3)),
        ];
        assert_eq!(results.faults(&MESH), expected);
    }

    #[test]
    fn a_node_that_is_cut_off_explains_empty_load_balancers() {
        let mut results = ring(3, Reach::Nothing, |ends| ends.contains(&2));
        results.ingress.values_mut().for_each(|own| *own = EMPTY);

        assert_eq!(results.faults(&MESH), [Fault::Isolated(HostId(2))]);
    }

    #[test]
    fn what_has_worked_must_work_with_any_one_peer() {
        let (host, serving) = (HostId(0), || Ingress::Attached(SERVING));
        let lossy = Fault::LosesLargePackets(links(&[(0, 1)]));

        for (own, peers, expected) in [
            (serving(), &[Reach::Nothing, Reach::All][..], None),
            (serving(), &[], None),
            (serving(), &[Reach::Nothing], Some(Fault::Isolated(host))),
            (serving(), &[Reach::Small], Some(lossy)),
            (EMPTY, &[Reach::All], Some(Fault::NoBalancer(host))),
            (Ingress::Missing, &[], Some(Fault::NoIngress(host))),
            (Ingress::Hidden, &[], Some(Fault::NoIngress(host))),
        ] {
            assert_eq!(
                star(own, peers).regression(host, &EVERYTHING, &BTreeSet::new()),
                expected
            );
        }
    }

    #[test]
    fn each_peer_that_has_answered_must_answer_again() {
        let results = star(Ingress::Attached(SERVING), &[Reach::All, Reach::Nothing]);

        let fault = results.regression(HostId(0), &EVERYTHING, &[HostId(1), HostId(2)].into());

        assert_eq!(fault, Some(Fault::Severed(links(&[(0, 2)]))));
    }

    #[test]
    fn a_fault_that_existed_before_is_no_regression() {
        for (before, after) in [
            (&[Reach::Nothing][..], Reach::Nothing),
            (&[Reach::All, Reach::Small], Reach::Small),
            (&[], Reach::Nothing),
        ] {
            let before = star(EMPTY, before).working(HostId(0)).unwrap();

            assert_eq!(
                star(EMPTY, &[after]).regression(HostId(0), &before, &BTreeSet::new()),
                None
            );
        }
    }
}
