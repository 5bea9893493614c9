//! Counts how many managers and MSR replicas may still fail.

use phase::HostId;
use serde::Serialize;

use crate::facts::{Facts, Health};
use crate::mke::etcd::Etcd;
use crate::run::Hosts;
use crate::safety::quorum::Quorum;
use crate::swarm::majority::Leaderless;

/// A group that needs a majority. A member that does not answer is not counted as healthy.
#[derive(Debug, Serialize)]
pub struct Group {
    pub healthy: usize,
    pub total: usize,
    /// How many members were not read for a cause that says nothing about them.
    #[serde(skip_serializing_if = "is_zero")]
    pub unknown: usize,
    /// How many more members may fail. `None` if the healthy ones are not a majority.
    pub may_fail: Option<usize>,
}

fn is_zero(count: &usize) -> bool {
    *count == 0
}

impl Group {
    pub(super) fn of_managers(hosts: &Hosts, etcd: Option<&Etcd>) -> Self {
        let configured = hosts.run.managers();
        if hosts.cluster.nodes.is_empty() {
            let known = Leaderless::of(hosts).map(|swarm| swarm.managers.len());
            return Self::new(0, known.unwrap_or(configured.len()), hosts, &configured);
        }
        // MKE's store needs a majority of the managers, too.
        let quorum = Quorum::of_swarm(hosts, hosts).and(&Quorum::of_mke(hosts, hosts));
        let Self { healthy, total, .. } = Self::of(&quorum, hosts, &configured);
        let in_etcd = etcd.map_or(total, |etcd| {
            match etcd.with_health(Health::Unhealthy).count() {
                _ if etcd.leader.is_none() => 0,
                0 => total,
                down => etcd.members.len() - down,
            }
        });
        Self::new(healthy.min(in_etcd), total, hosts, &configured)
    }

    pub(super) fn of_replicas(hosts: &Hosts) -> Option<Self> {
        let (quorum, configured) = (Quorum::of_msr(hosts, hosts), hosts.run.msr_hosts());
        let has_msr = quorum.size() > 0 || !configured.is_empty();
        has_msr.then(|| Self::of(&quorum, hosts, &configured))
    }

    fn of(quorum: &Quorum, hosts: &Hosts, configured: &[HostId]) -> Self {
        let is_silent = |id: &&HostId| hosts.facts_of(**id).is_none_or(Facts::is_unresponsive);
        let silent = configured.iter().filter(is_silent).count();
        let (up, answered) = (quorum.up().count(), quorum.up().flatten().count());
        // The other members may not have noticed yet that a host is gone. A silent host may also be
        // no member at all.
        let most = quorum.size().saturating_sub(silent).max(answered);
        Self::new(up.min(most), quorum.size(), hosts, configured)
    }

    fn new(healthy: usize, total: usize, hosts: &Hosts, configured: &[HostId]) -> Self {
        let is_unknown =
            |id: &&HostId| hosts.is_empty() || hosts.cluster.standing(**id).is_unknown();
        Self {
            unknown: configured
                .iter()
                .filter(is_unknown)
                .count()
                .min(total - healthy),
            healthy,
            total,
            may_fail: healthy.checked_sub(total / 2 + 1),
        }
    }
}
