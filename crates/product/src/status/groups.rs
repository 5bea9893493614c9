//! Counts how many managers and MSR replicas may still fail.

use config::Stack;
use phase::HostId;
use serde::Serialize;

use crate::facts::{Facts, Health};
use crate::mke::etcd::Etcd;
use crate::run::Hosts;
use crate::run::standing::Standing;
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
    /// How many more members may fail. `None` without a majority. For the managers, it is the smallest
    /// margin of the swarm, MKE and etcd.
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
        let swarm = Quorum::of_swarm(hosts, hosts);
        if !hosts.run.has(Stack::Mke) {
            return Self::of(&swarm, hosts, &configured);
        }
        let mke = Quorum::of_mke(hosts, hosts);
        let [of_swarm, of_mke] =
            [&swarm, &mke].map(|quorum| Self::of(quorum, hosts, &configured).may_fail);
        let managers = Self::of(&swarm.and(&mke), hosts, &configured);
        let (up, size) = managers.members_of_etcd(hosts, etcd);
        let healthy = if up < size {
            managers.healthy.min(up)
        } else {
            managers.healthy
        };
        Self {
            // etcd can have more or fewer members than there are managers, so counts are not comparable.
            may_fail: of_swarm.min(of_mke).min(margin(up, size)),
            ..Self::new(healthy, managers.total, hosts, &configured)
        }
    }

    /// Returns how many members of etcd serve, and how many it has. Without a list, each of these
    /// managers is taken to have one.
    fn members_of_etcd(&self, hosts: &Hosts, etcd: Option<&Etcd>) -> (usize, usize) {
        let Some(etcd) = etcd else {
            let stopped = hosts.facts().filter(|(id, facts)| {
                facts.mke.is_etcd_stopped
                    && facts.swarm.is_manager
                    && hosts.cluster.standing(*id) == Standing::Member
            });
            return (self.total.saturating_sub(stopped.count()), self.total);
        };
        let size = if etcd.is_listed {
            etcd.members.len()
        } else {
            self.total
        };
        if etcd.leader.is_none() {
            return (0, size);
        }
        let up = etcd.with_health(Health::Healthy).count();
        let not_down = size.saturating_sub(etcd.with_health(Health::Unhealthy).count());
        // A member that was not asked counts only if there is a healthy manager to run it.
        (not_down.min(up.max(self.healthy)), size)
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
            may_fail: margin(healthy, total),
        }
    }
}

/// Returns how many members are up beyond a majority. `None`, for no majority, is the smallest value.
fn margin(up: usize, size: usize) -> Option<usize> {
    up.checked_sub(size / 2 + 1)
}
