//! The phases of `restore`.

use config::Role;
use phase::{AnyPhase, FirstPlan, Manager, Repair};

use crate::backup::back_up_mke::{BackUpMke, BackupReason};
use crate::backup::store::{Backups, VerifiedBackup};
use crate::commands::apply::{closing, observe};
use crate::commands::validate_hosts::ValidateHosts;
use crate::commands::windows_checks::ValidateWindowsHosts;
use crate::discovery::gather_facts::Use;
use crate::engine::configure_mcr::ConfigureMcr;
use crate::engine::install_mcr::InstallMcr;
use crate::engine::probe_sources::ProbeSources;
use crate::host::prepare_hosts::PrepareHosts;
use crate::host::run_hooks::{HookStage, RunHooks};
use crate::images::authenticate_docker::AuthenticateDocker;
use crate::images::list_mke_images::ListMkeImages;
use crate::images::pull_mke_images::PullMkeImages;
use crate::images::read_images::ReadImages;
use crate::images::upload_images::UploadImages;
use crate::maintenance::restart_mcr::RestartMcr;
use crate::mke::configure_cloud_provider::ConfigureCloudProvider;
use crate::mke::install_mke_certificates::InstallMkeCertificates;
use crate::mke::validate_mke_health::ValidateMkeHealth;
use crate::msr::back_up_msr::BackUpMsr;
use crate::msr::inspect_msr::InspectMsr;
use crate::msr::join_msr_replicas::JoinMsrReplicas;
use crate::msr::pull_msr_images::PullMsrImages;
use crate::offline_bundle::validate_bundle::ValidateBundle;
use crate::ports::check_ports::CheckPorts;
use crate::recovery::wait_for_workers::WaitForWorkers;
use crate::restore::back_up_current_mke::BackUpCurrentMke;
use crate::restore::remove_mke::RemoveMke;
use crate::restore::remove_msr::RemoveMsr;
use crate::restore::restore_mke::RestoreMke;
use crate::restore::restore_msr::RestoreMsr;
use crate::restore::restore_swarm::{self, RestoreSwarm};
use crate::restore::validate_msr_login::ValidateMsrLogin;
use crate::restore::validate_msr_restore::ValidateMsrRestore;
use crate::restore::validate_restore::{ValidateRestore, restores_swarm, stopped_engines};
use crate::run::connect::Connecting;
use crate::run::{Hosts, MkeDomain};
use crate::swarm::init_swarm::InitSwarm;
use crate::swarm::join_swarm::JoinSwarm;
use crate::swarm::label_nodes::LabelNodes;
use crate::swarm::record_cluster_name::RecordClusterName;

type List = Vec<Box<dyn AnyPhase<MkeDomain>>>;

/// Whether MSR is restored. Must agree with `RunInputs::restores_msr`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RestoreScope {
    WithMsr,
    WithoutMsr,
}

/// Restores `backup`. If `backups` is given, first tries to store a backup of the current MKE there.
pub fn restore(
    connecting: Connecting,
    backup: VerifiedBackup,
    backups: Option<Backups>,
    scope: RestoreScope,
) -> Manager<MkeDomain> {
    let mut observe = observe(connecting, Use::Run);
    let (mut msr_images, mut msr): (List, List) = (Vec::new(), Vec::new());
    if scope == RestoreScope::WithMsr {
        // A restore does not need the old replicas to respond.
        observe.push(Box::new(InspectMsr {
            members: false,
            volumes: true,
        }));
        msr_images.push(Box::new(PullMsrImages));
        msr = restore_msr(&backup, backups.clone());
    }
    observe.push(Box::new(ReadImages));
    observe.push(Box::new(ProbeSources));

    let back_up = BackUpCurrentMke::new(backups);
    let mut list = prepare_hosts();
    list.extend::<List>(vec![
        Box::new(CheckPorts),
        Box::new(RestoreSwarm(backup.clone())),
        // Nothing is removed until every host has the images.
        Box::new(UploadImages),
        Box::new(AuthenticateDocker),
        Box::new(ListMkeImages),
        Box::new(PullMkeImages),
    ]);
    list.extend(msr_images);
    list.extend::<List>(vec![
        Box::new(ConfigureCloudProvider),
        Box::new(InitSwarm),
        Box::new(WaitForWorkers),
        Box::new(back_up.clone()),
        Box::new(RemoveMke(backup.clone())),
        Box::new(InstallMkeCertificates),
        Box::new(RestoreMke(backup.clone())),
        Box::new(JoinSwarm(Role::Manager)),
        Box::new(JoinSwarm(Role::Worker)),
        Box::new(ValidateMkeHealth),
    ]);
    list.extend(msr);
    list.extend::<List>(vec![
        Box::new(LabelNodes),
        Box::new(RecordClusterName),
        Box::new(RunHooks(HookStage::AfterApply)),
    ]);
    Manager {
        observe,
        checks: vec![
            Box::new(ValidateRestore(backup.clone())),
            Box::new(ValidateMsrRestore(backup.clone())),
            Box::new(ValidateWindowsHosts),
            Box::new(ValidateHosts),
            Box::new(ValidateBundle),
            Box::new(back_up),
        ],
        list,
        repair: Box::new(move |hosts| engines_first(hosts).or_else(|| swarm_first(hosts, &backup))),
        closing: closing(),
    }
}

/// Tries to back up an unhealthy MKE, so that `recover` can restore it without a loss.
pub fn salvage(connecting: Connecting, backups: Backups) -> Manager<MkeDomain> {
    Manager {
        observe: observe(connecting, Use::Run),
        checks: Vec::new(),
        list: vec![Box::new(BackUpCurrentMke::new(Some(backups)))],
        repair: Box::new(|_| None),
        closing: closing(),
    }
}

/// The vendor's tools for MSR need a healthy MKE, even for a backup.
fn restore_msr(backup: &VerifiedBackup, backups: Option<Backups>) -> List {
    let reason = BackupReason::Request;
    vec![
        Box::new(ValidateMsrLogin),
        Box::new(BackUpMsr(BackUpMke { reason, backups })),
        Box::new(RemoveMsr(backup.clone())),
        Box::new(RestoreMsr(backup.clone())),
        Box::new(JoinMsrReplicas),
    ]
}

fn prepare_hosts() -> List {
    vec![
        Box::new(RunHooks(HookStage::BeforeApply)),
        Box::new(PrepareHosts),
        Box::new(ConfigureMcr),
        Box::new(InstallMcr),
    ]
}

/// Returns a first plan that starts stopped engines. What they hold is unknown until then.
fn engines_first(hosts: &Hosts) -> Option<Repair<MkeDomain>> {
    let stopped = Some(stopped_engines(hosts)).filter(|stopped| !stopped.is_empty())?;
    let mut list = prepare_hosts();
    for role in [Role::Manager, Role::Worker, Role::Msr] {
        list.push(Box::new(RestartMcr(role)));
    }
    let names: Vec<&str> = stopped.iter().map(|id| hosts.run.name(*id)).collect();
    let first = Some(FirstPlan {
        reason: format!("the engine does not run on {}", phase::fold::some(&names)),
        hosts: stopped,
    });
    Some(Repair { list, first })
}

/// Returns a first plan that restores the swarm. Its nodes and services are unknown until then.
fn swarm_first(hosts: &Hosts, backup: &VerifiedBackup) -> Option<Repair<MkeDomain>> {
    let target = restore_swarm::target(hosts, backup).ok();
    let target = target.filter(|_| restores_swarm(hosts))?;
    let mut list = prepare_hosts();
    list.push(Box::new(RestoreSwarm(backup.clone())));
    let first = Some(FirstPlan {
        hosts: [target].into(),
        reason: "the nodes of the swarm are known only after its restore".to_owned(),
    });
    Some(Repair { list, first })
}
