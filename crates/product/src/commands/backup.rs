//! The phases of `backup`.

use config::Stack::{self, Mke, Swarm};
use phase::{Check, Manager};

use crate::archive::stored_backup::{Reason, StoredBackup};
use crate::backup::back_up_mke::BackUpMke;
use crate::backup::store::Backups;
use crate::commands::lists::{List, command};
use crate::discovery::gather_facts::Use;
use crate::msr::back_up_msr::BackUpMsr;
use crate::run::connect::Connecting;
use crate::run::situation::Data;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::cluster_name;
use crate::swarm_backup::BackUpSwarm;

pub fn backup(stack: Stack, connecting: Connecting, backups: Backups) -> Manager<ClusterDomain> {
    let swarm = BackUpSwarm(backups.clone());
    let back_up = BackUpMke {
        reason: Reason::Requested,
        backups: Some(backups),
    };
    let list: List = vec![
        (Mke, Box::new(back_up.clone())),
        (Mke, Box::new(BackUpMsr(back_up.clone()))),
        (Swarm, Box::new(swarm.clone())),
    ];
    let mut base = command(connecting, Use::Run);
    let check: Box<dyn Check<ClusterDomain>> = if stack.has(Mke) {
        // A backup disturbs nothing, and is most needed before the repair of such a cluster.
        base.veto = |_| None;
        Box::new(back_up)
    } else {
        Box::new(swarm)
    };
    Manager {
        checks: vec![check],
        list: stack.select(list),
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
