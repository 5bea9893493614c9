//! The phases of `apply` and `plan`, and their order in a healthy and in a damaged cluster.

use std::collections::BTreeSet;
use std::sync::Arc;

use config::Role;
use phase::{AnyPhase, Check, Closing, FirstPlan, HostId, Manager, Observe, Repair};

use crate::backup::back_up_mke::{BackUpMke, BackupReason};
use crate::backup::store::Backups;
use crate::commands::validate_facts::ValidateFacts;
use crate::commands::validate_hosts::ValidateHosts;
use crate::discovery::gather_facts::{GatherFacts, Use};
use crate::drain::return_nodes::ReturnNodes;
use crate::engine::configure_mcr::ConfigureMcr;
use crate::engine::install_mcr::InstallMcr;
use crate::engine::install_mcr_license::InstallMcrLicense;
use crate::engine::probe_sources::ProbeSources;
use crate::facts::Facts;
use crate::host::prepare_hosts::PrepareHosts;
use crate::host::run_hooks::{HookStage, RunHooks};
use crate::images::authenticate_docker::AuthenticateDocker;
use crate::images::list_mke_images::ListMkeImages;
use crate::images::pull_mke_images::PullMkeImages;
use crate::images::read_images::ReadImages;
use crate::images::upload_images::UploadImages;
use crate::maintenance::prove_settings::ProveSettings;
use crate::maintenance::remove_nodes::RemoveNodes;
use crate::maintenance::restart_mcr::RestartMcr;
use crate::maintenance::rolling_upgrade::Rolling;
use crate::maintenance::upgrade_mcr::UpgradeMcr;
use crate::maintenance::upgrade_mke_on_workers::UpgradeMkeOnWorkers;
use crate::maintenance::validate_cluster_health::ValidateClusterHealth;
use crate::mke::api::session::LogOut;
use crate::mke::configure_cloud_provider::ConfigureCloudProvider;
use crate::mke::finish_mke_upgrade::FinishMkeUpgrade;
use crate::mke::install_mke::InstallMke;
use crate::mke::install_mke_certificates::InstallMkeCertificates;
use crate::mke::upgrade_mke::UpgradeMke;
use crate::mke::validate_mke_health::ValidateMkeHealth;
use crate::msr::back_up_msr::BackUpMsr;
use crate::msr::inspect_msr::InspectMsr;
use crate::msr::install_msr::InstallMsr;
use crate::msr::join_msr_replicas::JoinMsrReplicas;
use crate::msr::pull_msr_images::PullMsrImages;
use crate::msr::reconfigure_msr::ReconfigureMsr;
use crate::msr::remove_msr_replicas::{self, RemoveMsrReplicas};
use crate::msr::repair_msr::RepairMsr;
use crate::msr::upgrade_msr::UpgradeMsr;
use crate::offline_bundle::validate_bundle::ValidateBundle;
use crate::ports::check_ports::CheckPorts;
use crate::run::close_connection::CloseConnection;
use crate::run::connect::Connecting;
use crate::run::connect_hosts::Connect;
use crate::run::{Hosts, MkeDomain};
use crate::swarm::init_swarm::InitSwarm;
use crate::swarm::join_swarm::JoinSwarm;
use crate::swarm::label_nodes::LabelNodes;
use crate::swarm::prune;
use crate::swarm::record_cluster_name::RecordClusterName;
use crate::swarm::unlisted_nodes::presumed_node;

type List = Vec<Box<dyn AnyPhase<MkeDomain>>>;

/// Returns the phases that connect to the hosts and gather their facts.
pub(crate) fn observe(connecting: Connecting, facts_for: Use) -> Vec<Box<dyn Observe<MkeDomain>>> {
    vec![
        Box::new(Connect(Arc::new(connecting))),
        Box::new(GatherFacts(facts_for)),
    ]
}

/// Returns the phases that clean up at the end of every run.
pub(crate) fn closing() -> Vec<Box<dyn Closing<MkeDomain>>> {
    vec![Box::new(CloseConnection), Box::new(LogOut)]
}

pub fn apply(connecting: Connecting, backups: Option<Backups>) -> Manager<MkeDomain> {
    let back_up = BackUpMke {
        reason: BackupReason::Upgrade,
        backups,
    };
    let mut observe = observe(connecting, Use::Run);
    observe.push(Box::new(InspectMsr {
        members: true,
        volumes: true,
    }));
    observe.push(Box::new(ReadImages));
    observe.push(Box::new(ProbeSources));

    let checks: Vec<Box<dyn Check<MkeDomain>>> = vec![
        Box::new(ValidateFacts),
        Box::new(ValidateHosts),
        Box::new(ValidateBundle),
        Box::new(back_up.clone()),
    ];
    Manager {
        observe,
        checks,
        list: list(&back_up, Damage::default()),
        repair: Box::new(move |hosts| repair(&back_up, hosts)),
        closing: closing(),
    }
}

/// Like [`apply`], for a run that may have several hops (`--multi-hop`).
pub fn apply_in_hops(connecting: Connecting, backups: Option<Backups>) -> Manager<MkeDomain> {
    let mut manager = apply(connecting, backups);
    manager.list.insert(0, Box::new(ValidateClusterHealth));
    manager
}

/// The kinds of damage to a cluster that affect the order of the phases.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Damage {
    /// A lost manager or a wiped host's old node must be removed before any other swarm change.
    has_lost_node: bool,
    /// A lost MSR replica must be removed before any other swarm change.
    has_lost_replica: bool,
    /// Whether engine restarts are deferred until the replacement hosts have joined. Never set
    /// during an MKE upgrade, which needs the new engines first.
    restarts_last: bool,
}

fn repair(back_up: &BackUpMke, hosts: &Hosts) -> Option<Repair<MkeDomain>> {
    if let Some(first) = first_plan(hosts) {
        let list: List = vec![
            Box::new(RunHooks(HookStage::BeforeApply)),
            Box::new(PrepareHosts),
            Box::new(ConfigureMcr),
            Box::new(InstallMcr),
            Box::new(RestartMcr(Role::Manager)),
            Box::new(RestartMcr(Role::Worker)),
            Box::new(RestartMcr(Role::Msr)),
        ];
        let first = Some(first);
        return Some(Repair { list, first });
    }
    let has_lost_node = prune::removes_lost_node(hosts);
    let replicas = remove_msr_replicas::unlisted_replicas(hosts);
    let has_lost_replica = replicas.iter().any(|(_, answers)| !answers);
    (has_lost_node || has_lost_replica).then(|| Repair {
        list: list(
            back_up,
            Damage {
                has_lost_node,
                has_lost_replica,
                restarts_last: hosts.cluster.outdated_mke(&hosts.run).is_none(),
            },
        ),
        first: None,
    })
}

/// Returns the hosts whose engines must be started before the rest of the run can be planned. Their
/// engine version and swarm membership are unknown until then.
pub(super) fn first_plan(hosts: &Hosts) -> Option<FirstPlan> {
    let run = &hosts.run;
    let is_unknown =
        |facts: &Facts| facts.is_unresponsive() || presumed_node(hosts, facts).is_some();
    let unknown = hosts
        .facts()
        .filter(|(id, facts)| run.may_change(*id) && is_unknown(facts));
    let (hanging, stopped): (Vec<_>, Vec<_>) = unknown.partition(|(_, facts)| facts.is_hanging());
    // Do not restart a hung member until the stopped members are back: the quorum may depend on it.
    let is_needed = |id: HostId| {
        let role = run.role(id);
        role != Role::Worker && stopped.iter().any(|(other, _)| run.role(*other) == role)
    };
    let restarted = hanging.iter().filter(|(id, _)| !is_needed(*id));
    let stopped: BTreeSet<HostId> = restarted.chain(&stopped).map(|(id, _)| *id).collect();
    let names: Vec<&str> = stopped.iter().map(|id| run.name(*id)).collect();
    (!stopped.is_empty()).then(|| FirstPlan {
        reason: format!("the engine does not run on {}", phase::fold::some(&names)),
        hosts: stopped,
    })
}

fn list(back_up: &BackUpMke, damage: Damage) -> List {
    let mut list: List = vec![
        Box::new(FinishMkeUpgrade),
        Box::new(RunHooks(HookStage::BeforeApply)),
        Box::new(back_up.clone()),
        Box::new(BackUpMsr(back_up.clone())),
        Box::new(PrepareHosts),
        Box::new(CheckPorts),
        Box::new(ProveSettings),
        Box::new(ConfigureMcr),
        Box::new(InstallMcr),
        Box::new(ReturnNodes),
        Box::new(RepairMsr),
    ];
    if damage.has_lost_replica {
        list.push(Box::new(RemoveMsrReplicas));
    }
    if damage.has_lost_node {
        list.push(Box::new(RemoveNodes::Lost));
    }
    if !damage.restarts_last {
        list.extend(engines());
    }
    list.extend::<List>(vec![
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
        Box::new(Rolling(UpgradeMkeOnWorkers, Role::Worker)),
        Box::new(Rolling(UpgradeMkeOnWorkers, Role::Msr)),
        Box::new(UpgradeMsr),
    ]);
    if !damage.has_lost_replica {
        // Keep healthy replicas for the quorum until the others have been restarted and upgraded.
        list.push(Box::new(RemoveMsrReplicas));
    }
    list.extend::<List>(vec![
        Box::new(InstallMsr),
        Box::new(JoinMsrReplicas),
        Box::new(LabelNodes),
        Box::new(RecordClusterName),
    ]);
    if damage.restarts_last {
        list.extend(engines());
    }
    list.push(Box::new(RemoveNodes::All));
    list.push(Box::new(RunHooks(HookStage::AfterApply)));
    list
}

/// Returns the phases that restart running engines.
fn engines() -> List {
    vec![
        Box::new(Rolling(UpgradeMcr, Role::Manager)),
        Box::new(Rolling(UpgradeMcr, Role::Worker)),
        Box::new(Rolling(UpgradeMcr, Role::Msr)),
        Box::new(InstallMcrLicense),
        Box::new(RestartMcr(Role::Manager)),
        Box::new(RestartMcr(Role::Worker)),
        Box::new(RestartMcr(Role::Msr)),
    ]
}
