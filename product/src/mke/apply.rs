//! The phases of `apply` and `plan`.

use std::sync::Arc;

use config::Role;
use phase::{Check, Closing, Manager, Observe};

use super::connect::Connecting;
use super::domain::MkeDomain;
use super::phase::authenticate_docker::AuthenticateDocker;
use super::phase::back_up_mke::{BackUpMke, Occasion};
use super::phase::check_ports::CheckPorts;
use super::phase::close_connection::CloseConnection;
use super::phase::configure_cloud_provider::ConfigureCloudProvider;
use super::phase::configure_mcr::ConfigureMcr;
use super::phase::connect::Connect;
use super::phase::finish_mke_upgrade::FinishMkeUpgrade;
use super::phase::gather_facts::{GatherFacts, Use};
use super::phase::init_swarm::InitSwarm;
use super::phase::inspect_engine_storage::InspectEngineStorage;
use super::phase::inspect_msr::InspectMsr;
use super::phase::install_mcr::InstallMcr;
use super::phase::install_mcr_license::InstallMcrLicense;
use super::phase::install_mke::InstallMke;
use super::phase::install_mke_certificates::InstallMkeCertificates;
use super::phase::install_msr::InstallMsr;
use super::phase::join_msr_replicas::JoinMsrReplicas;
use super::phase::join_swarm::JoinSwarm;
use super::phase::label_nodes::LabelNodes;
use super::phase::list_mke_images::ListMkeImages;
use super::phase::prepare_hosts::PrepareHosts;
use super::phase::probe_sources::ProbeSources;
use super::phase::prove_settings::ProveSettings;
use super::phase::pull_mke_images::PullMkeImages;
use super::phase::pull_msr_images::PullMsrImages;
use super::phase::read_images::ReadImages;
use super::phase::reconfigure_msr::ReconfigureMsr;
use super::phase::remove_msr_replicas::RemoveMsrReplicas;
use super::phase::remove_nodes::RemoveNodes;
use super::phase::repair_msr::RepairMsr;
use super::phase::restart_mcr::RestartMcr;
use super::phase::return_nodes::ReturnNodes;
use super::phase::run_hooks::{Moment, RunHooks};
use super::phase::upgrade_mcr::UpgradeMcr;
use super::phase::upgrade_mke::UpgradeMke;
use super::phase::upgrade_mke_on_workers::UpgradeMkeOnWorkers;
use super::phase::upgrade_msr::UpgradeMsr;
use super::phase::upload_images::UploadImages;
use super::phase::validate_bundle::ValidateBundle;
use super::phase::validate_facts::ValidateFacts;
use super::phase::validate_hosts::ValidateHosts;
use super::phase::validate_mke_health::ValidateMkeHealth;

/// Returns the phases that look at hosts.
pub(super) fn observe(connecting: Connecting, facts_for: Use) -> Vec<Box<dyn Observe<MkeDomain>>> {
    vec![
        Box::new(Connect(Arc::new(connecting))),
        Box::new(GatherFacts(facts_for)),
    ]
}

/// Returns the phases that tidy up at the end of every run.
pub(super) fn closing() -> Vec<Box<dyn Closing<MkeDomain>>> {
    vec![Box::new(CloseConnection)]
}

/// Returns the phases of `apply`.
pub fn apply(connecting: Connecting) -> Manager<MkeDomain> {
    let mut observe = observe(connecting, Use::Run);
    observe.push(Box::new(InspectMsr));
    observe.push(Box::new(ReadImages));
    observe.push(Box::new(ProbeSources));
    observe.push(Box::new(InspectEngineStorage));
    let checks: Vec<Box<dyn Check<MkeDomain>>> = vec![
        Box::new(ValidateFacts),
        Box::new(ValidateHosts),
        Box::new(ValidateBundle),
        Box::new(BackUpMke(Occasion::Upgrade)),
    ];
    Manager {
        observe,
        checks,
        list: vec![
            Box::new(FinishMkeUpgrade),
            Box::new(RunHooks(Moment::BeforeApply)),
            Box::new(BackUpMke(Occasion::Upgrade)),
            Box::new(PrepareHosts),
            Box::new(CheckPorts),
            Box::new(ProveSettings),
            Box::new(ConfigureMcr),
            Box::new(InstallMcr),
            Box::new(ReturnNodes),
            Box::new(RepairMsr),
            Box::new(RemoveMsrReplicas),
            Box::new(UpgradeMcr(Role::Manager)),
            Box::new(UpgradeMcr(Role::Worker)),
            Box::new(UpgradeMcr(Role::Msr)),
            Box::new(InstallMcrLicense),
            Box::new(RestartMcr(Role::Manager)),
            Box::new(RestartMcr(Role::Worker)),
            Box::new(RestartMcr(Role::Msr)),
            Box::new(UploadImages),
            Box::new(AuthenticateDocker),
            Box::new(ListMkeImages),
            Box::new(PullMkeImages),
            Box::new(PullMsrImages),
            Box::new(ConfigureCloudProvider),
            Box::new(InitSwarm),
            Box::new(ReconfigureMsr),
            Box::new(InstallMkeCertificates),
            Box::new(InstallMke),
            Box::new(UpgradeMke),
            Box::new(JoinSwarm(Role::Manager)),
            Box::new(JoinSwarm(Role::Worker)),
            Box::new(ValidateMkeHealth),
            Box::new(UpgradeMkeOnWorkers(Role::Worker)),
            Box::new(UpgradeMkeOnWorkers(Role::Msr)),
            Box::new(UpgradeMsr),
            Box::new(InstallMsr),
            Box::new(JoinMsrReplicas),
            Box::new(LabelNodes),
            Box::new(RemoveNodes),
            Box::new(RunHooks(Moment::AfterApply)),
        ],
        closing: closing(),
    }
}
