//! The definition of health that `status`, the safety check and the waits share.

use crate::facts::{Facts, MsrProblem};

/// The health of a member of the swarm, MKE or MSR, from worst to best.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    /// The member is known not to serve.
    Unhealthy,
    /// There is no answer. The member counts neither as healthy nor as down.
    Unknown,
    Healthy,
}

impl Health {
    /// Interprets the HTTP status of `/_ping`.
    pub fn of_ping(status: Option<u16>) -> Self {
        status.map_or(Self::Unknown, |status| Self::known(status == 200))
    }

    pub fn known(is_healthy: bool) -> Self {
        match is_healthy {
            true => Self::Healthy,
            false => Self::Unhealthy,
        }
    }

    pub fn is_healthy(self) -> bool {
        self == Self::Healthy
    }
}

impl Facts {
    /// Returns the health of MKE on this manager.
    pub fn mke_health(&self) -> Health {
        match self.mke.ping {
            None if self.mke.is_port_closed => Health::Unhealthy,
            status => Health::of_ping(status),
        }
    }

    /// Returns the health of the MSR replica on this host, as the replica reports it.
    pub fn msr_health(&self) -> Health {
        let ping = Health::of_ping(self.msr.as_ref().and_then(|msr| msr.ping));
        match self.msr_problem {
            Some(MsrProblem::CannotServe(_)) => Health::Unhealthy,
            Some(MsrProblem::Login | MsrProblem::Silent(_)) => ping.min(Health::Unknown),
            // The list of members is newer than the ping.
            None if !self.probed.msr_members.is_empty() && ping == Health::Unknown => {
                Health::Healthy
            }
            None => ping,
        }
    }

    /// Returns the health of the MSR replica or the MKE manager on this host. Others are healthy.
    pub(crate) fn member_health(&self) -> Health {
        if self.has_replica() {
            self.msr_health()
        } else if self.swarm.is_manager && !self.mke.services.is_empty() {
            self.mke_health()
        } else {
            Health::Healthy
        }
    }

    /// Returns the sort key for restarts. Members that do not serve come first, because a majority
    /// may depend on them, and then changed managers with an unfinished downtime. The raft leader comes last,
    /// so that only one election is needed.
    pub(crate) fn restart_order(&self) -> impl Ord + use<> {
        let node = self.node_id().and_then(|id| self.nodes.get(id));
        let has = |label| node.is_some_and(|node| node.labels.contains_key(label));
        // A drain that was undone leaves a record, too, but that node has the last working replicas.
        let record = node.and_then(|node| node.labels.get(super::LABEL_DOWNTIME));
        let awaits_cure = record.is_some_and(|text| {
            text.parse::<serde_json::Value>().unwrap_or_default()["is_unchanged"] != true
        });
        (
            !self.is_unresponsive(),
            self.member_health(),
            !awaits_cure,
            // A smoke test can fail on all hosts until this one is repaired.
            !has(super::LABEL_PENDING_HOOKS),
            self.swarm.is_leader,
        )
    }
}
