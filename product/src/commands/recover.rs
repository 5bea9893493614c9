//! The phases of `recover`.

use phase::Manager;

use crate::commands::apply::{closing, observe};
use crate::discovery::gather_facts::Use;
use crate::mke::restore_marker::{RECOVERING, RESTORING, is_marked, marked};
use crate::recovery::force_new_swarm::ForceNewSwarm;
use crate::recovery::inspect_raft::InspectRaft;
use crate::recovery::rejoin_managers::{LeaveOldSwarm, RejoinManagers};
use crate::recovery::validate_recovery::ValidateRecovery;
use crate::recovery::wait_for_mke::{WaitForMke, is_unhealthy};
use crate::recovery::wait_for_workers::WaitForWorkers;
use crate::run::connect::Connecting;
use crate::run::{Hosts, MkeDomain};
pub use crate::swarm::majority::loss as lost_majority;

pub fn recover(connecting: Connecting) -> Manager<MkeDomain> {
    let mut observe = observe(connecting, Use::Run);
    observe.push(Box::new(InspectRaft));
    Manager {
        observe,
        checks: vec![Box::new(ValidateRecovery)],
        list: vec![
            Box::new(ForceNewSwarm),
            Box::new(LeaveOldSwarm),
            Box::new(RejoinManagers),
            Box::new(WaitForWorkers),
            Box::new(WaitForMke),
        ],
        repair: Box::new(|_| None),
        closing: closing(),
    }
}

/// Returns whether MKE must be restored after the swarm was recovered.
pub fn needs_restore(hosts: &Hosts) -> bool {
    let has_failed = is_marked(&hosts.cluster, RECOVERING) && is_unhealthy(hosts);
    has_failed || unfinished_restore(hosts).is_some()
}

/// Returns the file name of the backup that an interrupted run has begun to restore.
pub fn unfinished_restore(hosts: &Hosts) -> Option<&str> {
    let (_, file) = marked(&hosts.cluster, RESTORING).next()?;
    Some(file)
}
