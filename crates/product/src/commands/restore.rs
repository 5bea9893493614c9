//! The phases of `restore`.

use std::sync::Arc;

use config::Stack;
use config::Stack::{Mke, Swarm};
use phase::{FirstPlan, Manager, Repair};

use crate::archive::stored_backup::Reason;
use crate::backup::back_up_mke::BackUpMke;
use crate::backup::store::{Backups, VerifiedBackup};
use crate::commands::lists::{self, Checks, List};
use crate::commands::validate_hosts::ValidateHosts;
use crate::commands::windows_checks::ValidateWindowsHosts;
use crate::host::run_hooks::{HookStage, RunHooks};
use crate::maintenance::remove_nodes::RemoveNodes;
use crate::mke::install_mke_certificates::InstallMkeCertificates;
use crate::msr::back_up_msr::BackUpMsr;
use crate::msr::inspect_msr::InspectMsr;
use crate::msr::join_msr_replicas::JoinMsrReplicas;
use crate::msr::pull_msr_images::PullMsrImages;
use crate::offline_bundle::validate_bundle::ValidateBundle;
use crate::recovery::wait_for_services::WaitForServices;
use crate::recovery::wait_for_workers::WaitForWorkers;
use crate::restore::back_up_current_mke::BackUpCurrentMke;
use crate::restore::inspect_restore::InspectRestore;
use crate::restore::mke_swarm::MkeSwarm;
use crate::restore::place_services::PlaceServices;
use crate::restore::plain_swarm::PlainSwarm;
use crate::restore::remove_mke::RemoveMke;
use crate::restore::remove_msr::RemoveMsr;
use crate::restore::restore_mke::RestoreMke;
use crate::restore::restore_msr::RestoreMsr;
use crate::restore::restore_swarm::{self, Procedure, RestoreSwarm};
use crate::restore::validate_msr_login::ValidateMsrLogin;
use crate::restore::validate_msr_restore::ValidateMsrRestore;
use crate::restore::validate_restore::{ValidateRestore, restores_swarm};
use crate::run::connect::Connecting;
use crate::run::{ClusterDomain, Hosts, RestoreJob};

/// Restores `backup`. If `backups` is given, first stores a backup of what is replaced there.
pub fn restore(
    stack: Stack,
    connecting: Connecting,
    backup: VerifiedBackup,
    backups: Option<Backups>,
    job: RestoreJob,
) -> Manager<ClusterDomain> {
    let swarm = swarm_phase(stack, backup.clone());
    let with_msr = job.msr;
    let back_up = BackUpCurrentMke::new(backups.clone(), Reason::Replaced);
    let mut list: List = vec![(Swarm, Box::new(RunHooks(HookStage::BeforeApply)))];
    list.extend(lists::engines());
    list.extend(lists::restarts());
    list.push((Swarm, Box::new(swarm.clone())));
    // Nothing is removed until every host has the images.
    list.extend(lists::mke_images());
    if with_msr {
        list.push((Mke, Box::new(PullMsrImages)));
    }
    list.extend(lists::cloud_and_swarm());
    list.extend::<List>(vec![
        (Swarm, Box::new(RemoveNodes::Lost)),
        (Swarm, Box::new(WaitForWorkers)),
        (Mke, Box::new(back_up.clone())),
    ]);
    if job.mke {
        list.extend::<List>(vec![
            (Mke, Box::new(RemoveMke(backup.clone()))),
            (Mke, Box::new(InstallMkeCertificates)),
            (Mke, Box::new(RestoreMke(backup.clone()))),
        ]);
    }
    list.extend(lists::joins());
    if with_msr {
        list.extend(restore_msr(&backup, backups));
    }
    let place = PlaceServices(backup.clone());
    list.extend(lists::finish(match job.swarm {
        true => vec![
            (Swarm, Box::new(place.clone())),
            // The restored swarm has the nodes of the old hosts.
            (Swarm, Box::new(RemoveNodes::All)),
            (Swarm, Box::new(WaitForServices)),
        ],
        false => Vec::new(),
    }));
    // A restore does not need the old replicas to respond.
    let msr = InspectMsr {
        members: false,
        volumes: with_msr,
    };
    let mut checks: Checks = vec![
        (Swarm, Box::new(ValidateRestore(swarm.clone()))),
        (Mke, Box::new(ValidateMsrRestore(backup.clone()))),
        (Swarm, Box::new(ValidateWindowsHosts)),
        (Swarm, Box::new(ValidateHosts)),
        (Mke, Box::new(ValidateBundle)),
        (Mke, Box::new(back_up)),
    ];
    let mut manager = lists::installing(stack, connecting, msr);
    if job.swarm {
        manager.observe.push(Box::new(InspectRestore));
        manager.observe.push(Box::new(place.clone()));
        checks.push((Swarm, Box::new(place)));
    }
    Manager {
        checks: stack.select(checks),
        list: stack.select(list),
        repair: Box::new(move |hosts| {
            lists::first_plan(hosts)
                .map(|first| lists::start_engines(stack, first))
                .or_else(|| swarm_first(hosts, &swarm))
        }),
        ..manager
    }
}

fn swarm_phase(stack: Stack, backup: VerifiedBackup) -> RestoreSwarm {
    let procedure: Arc<dyn Procedure> = if stack.has(Mke) {
        Arc::new(MkeSwarm)
    } else {
        Arc::new(PlainSwarm::default())
    };
    RestoreSwarm { backup, procedure }
}

/// The vendor's tools for MSR need a healthy MKE, even for a backup.
fn restore_msr(backup: &VerifiedBackup, backups: Option<Backups>) -> List {
    let reason = Reason::Replaced;
    vec![
        (Mke, Box::new(ValidateMsrLogin)),
        (Mke, Box::new(BackUpMsr(BackUpMke { reason, backups }))),
        (Mke, Box::new(RemoveMsr(backup.clone()))),
        (Mke, Box::new(RestoreMsr(backup.clone()))),
        (Mke, Box::new(JoinMsrReplicas)),
    ]
}

/// Returns a first plan that restores the swarm. Its nodes and services are unknown until then.
fn swarm_first(hosts: &Hosts, swarm: &RestoreSwarm) -> Option<Repair<ClusterDomain>> {
    let target = swarm.target(hosts).ok();
    let target = target.filter(|_| restores_swarm(hosts));
    let target = target.or_else(|| restore_swarm::unfinished(hosts, &swarm.backup))?;
    let mut repair = lists::start_engines(
        hosts.run.config.stack(),
        FirstPlan {
            hosts: [target].into(),
            reason: "the nodes of the swarm are known only after its restore".to_owned(),
        },
    );
    repair.list.push(Box::new(swarm.clone()));
    Some(repair)
}
