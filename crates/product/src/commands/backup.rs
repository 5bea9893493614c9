//! The phases of `backup`.

use phase::{AnyPhase, Manager};

use crate::archive::stored_backup::{Reason, StoredBackup};
use crate::backup::back_up_mke::BackUpMke;
use crate::backup::store::Backups;
use crate::backup::swarm::BackUpSwarm;
use crate::commands::lists::command;
use crate::discovery::gather_facts::Use;
use crate::msr::back_up_msr::BackUpMsr;
use crate::run::connect::Connecting;
use crate::run::situation::Data;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::cluster_name;
use crate::workloads::inspect_tasks::InspectTasks;

pub fn backup(
    connecting: Connecting,
    backups: Backups,
    with_swarm: bool,
) -> Manager<ClusterDomain> {
    let swarm = BackUpSwarm(backups.clone());
    let back_up = BackUpMke {
        reason: Reason::Requested,
        backups: Some(backups),
    };
    let mut list: Vec<Box<dyn AnyPhase<ClusterDomain>>> = vec![
        Box::new(back_up.clone()),
        Box::new(BackUpMsr(back_up.clone())),
    ];
    let mut base = command(connecting, Use::Run);
    if with_swarm {
        base.observe.push(Box::new(InspectTasks));
        list.push(Box::new(swarm));
    } else {
        base.veto = |_| None;
    }
    Manager {
        checks: vec![Box::new(back_up)],
        list,
        ..base
    }
}

/// Returns why none of the backups that are older than `new` may be removed.
pub fn need_for_old_backups(hosts: &Hosts, new: &StoredBackup) -> Option<String> {
    let situation = &hosts.cluster.situation;
    let unfinished = situation
        .has_unfinished_restore()
        .then(|| "a restore has not finished".to_owned());
    unfinished
        .or_else(|| cluster_name::mismatch(hosts).map(|(message, _)| message))
        .or_else(|| (situation.mke == Data::Down).then(|| "MKE is not healthy".to_owned()))
        .or_else(|| {
            new.unproved()
                .map(|_| "the new backup is unproved".to_owned())
        })
}
