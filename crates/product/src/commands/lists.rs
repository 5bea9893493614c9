//! The lists of phases that several commands share.
//!
//! Each entry names the software that it needs, and `Stack::select` omits the entries that a cluster
//! has no use for.

use crate::discovery::gather_facts::{GatherFacts, Use};
use crate::engine::configure_mcr::ConfigureMcr;
use crate::engine::disable_old_sources::DisableOldSources;
use crate::engine::download_packages::{DownloadPackages, RemoveDownloads};
use crate::engine::inspect_files::InspectFiles;
use crate::engine::install_mcr::InstallMcr;
use crate::engine::install_mcr_license::InstallMcrLicense;
use crate::engine::networks::InspectClientAddress;
use crate::engine::probe_sources::ProbeSources;
use crate::engine::repeat_probes::RepeatProbes;
use crate::facts::Facts;
use crate::host::prepare_hosts::PrepareHosts;
use crate::host::run_hooks::{HookStage, RunHooks};
use crate::host::write_files::WriteFiles;
use crate::images::authenticate_docker::AuthenticateDocker;
use crate::images::list_mke_images::ListMkeImages;
use crate::images::pull_mke_images::PullMkeImages;
use crate::images::read_images::ReadImages;
use crate::images::upload_images::UploadImages;
use crate::maintenance::hooks::ReportPendingHooks;
use crate::maintenance::prove_settings::ProveSettings;
use crate::maintenance::restart_mcr::RestartMcr;
use crate::maintenance::rolling_upgrade::Rolling;
use crate::mke::api::session::LogOut;
use crate::mke::configure_cloud_provider::ConfigureCloudProvider;
use crate::mke::validate_mke_health::ValidateMkeHealth;
use crate::mke::validate_mke_nodes::ValidateMkeNodes;
use crate::mke::wait_for_nodes::WaitForNodes;
use crate::msr::inspect_msr::InspectMsr;
use crate::ports::check_ports::CheckPorts;
use crate::run::close_connection::CloseConnection;
use crate::run::connect::Connecting;
use crate::run::connect_hosts::Connect;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::init_swarm::InitSwarm;
use crate::swarm::join_swarm::JoinSwarm;
use crate::swarm::label_nodes::LabelNodes;
use crate::swarm::record_cluster_name::RecordClusterName;
use crate::swarm::unlisted_nodes::presumed_node;
use config::Stack::{Mcr, Mke, Swarm};
use config::{Role, Stack};
use phase::{AnyPhase, Check, FirstPlan, HostId, Manager, Observe, Repair};
use std::collections::BTreeSet;
use std::sync::Arc;

pub(super) type List = Vec<(Stack, Box<dyn AnyPhase<ClusterDomain>>)>;
pub(super) type Observers = Vec<(Stack, Box<dyn Observe<ClusterDomain>>)>;
pub(super) type Checks = Vec<(Stack, Box<dyn Check<ClusterDomain>>)>;

/// Returns a command that connects to the hosts, gathers their facts, and cleans up.
pub fn command(connecting: Connecting, facts_for: Use) -> Manager<ClusterDomain> {
    Manager {
        observe: vec![
            Box::new(Connect(Arc::new(connecting))),
            Box::new(GatherFacts(facts_for)),
        ],
        closing: vec![
            Box::new(ReportPendingHooks),
            Box::new(CloseConnection),
            Box::new(LogOut),
            Box::new(RemoveDownloads),
        ],
        ..Manager::default()
    }
}

/// Returns a command that also looks up what an installation needs.
pub(super) fn installing(
    stack: Stack,
    connecting: Connecting,
    msr: InspectMsr,
) -> Manager<ClusterDomain> {
    let mut manager = command(connecting, Use::RunWithFiles);
    let lookups: Observers = vec![
        (Mke, Box::new(msr)),
        (Swarm, Box::new(InspectFiles)),
        (Mke, Box::new(ReadImages)),
        (Mcr, Box::new(ProbeSources)),
        (Swarm, Box::new(InspectClientAddress)),
    ];
    manager.observe.extend(stack.select(lookups));
    manager
}

/// Gives every host its files, an engine and its settings.
pub(super) fn engines() -> List {
    vec![
        (Swarm, Box::new(WriteFiles)),
        (Swarm, Box::new(RunHooks(HookStage::AfterFiles))),
        (Mcr, Box::new(RepeatProbes)),
        (Mcr, Box::new(DisableOldSources)),
        (Swarm, Box::new(PrepareHosts)),
        (Swarm, Box::new(CheckPorts)),
        (Mcr, Box::new(DownloadPackages)),
        // All hosts take part in this phase, so none goes down before the last download has finished.
        (Swarm, Box::new(ProveSettings)),
        (Swarm, Box::new(ConfigureMcr)),
        (Swarm, Box::new(InstallMcr)),
    ]
}

/// Puts the settings and the license into effect.
pub(super) fn restarts() -> List {
    let mut list: List = vec![(Mcr, Box::new(InstallMcrLicense))];
    list.extend(restart_engines());
    list
}

fn restart_engines() -> List {
    vec![
        (Swarm, Box::new(Rolling(RestartMcr, Role::Manager))),
        (Swarm, Box::new(Rolling(RestartMcr, Role::Worker))),
        (Mke, Box::new(Rolling(RestartMcr, Role::Msr))),
    ]
}

pub(super) fn mke_images() -> List {
    vec![
        (Mke, Box::new(UploadImages)),
        (Mke, Box::new(AuthenticateDocker)),
        (Mke, Box::new(ListMkeImages)),
        (Mke, Box::new(PullMkeImages)),
    ]
}

/// Provides what the installer of MKE needs besides images.
pub(super) fn cloud_and_swarm() -> List {
    vec![
        (Mke, Box::new(ConfigureCloudProvider)),
        (Swarm, Box::new(InitSwarm)),
    ]
}

pub(super) fn joins() -> List {
    vec![
        (Swarm, Box::new(JoinSwarm(Role::Manager))),
        (Swarm, Box::new(JoinSwarm(Role::Worker))),
        (Mke, Box::new(ValidateMkeHealth)),
        (Mke, Box::new(WaitForNodes)),
        (Mke, Box::new(ValidateMkeNodes)),
    ]
}

/// Labels the nodes, and runs `last` and then the hooks.
pub(super) fn finish(last: List) -> List {
    let mut list: List = vec![
        (Swarm, Box::new(LabelNodes)),
        (Swarm, Box::new(RecordClusterName)),
    ];
    list.extend(last);
    list.push((Swarm, Box::new(RunHooks(HookStage::AfterApply))));
    list
}

/// Returns a preliminary plan that gives its hosts a running engine.
pub(super) fn start_engines(stack: Stack, first: FirstPlan) -> Repair<ClusterDomain> {
    let mut list: List = vec![
        (Swarm, Box::new(RunHooks(HookStage::BeforeApply))),
        (Swarm, Box::new(WriteFiles)),
        (Swarm, Box::new(RunHooks(HookStage::AfterFiles))),
        (Mcr, Box::new(DisableOldSources)),
        (Swarm, Box::new(PrepareHosts)),
        (Swarm, Box::new(ConfigureMcr)),
        (Swarm, Box::new(InstallMcr)),
    ];
    list.extend(restart_engines());
    Repair {
        list: stack.select(list),
        first: Some(first),
    }
}

/// Returns the hosts whose engines must be started before the rest of the run can be planned. Their
/// engine version and swarm membership are unknown until then.
pub(super) fn first_plan(hosts: &Hosts) -> Option<FirstPlan> {
    let run = &hosts.run;
    let without_data = hosts
        .facts()
        .filter(|(_, facts)| facts.unused_data().is_some());
    let without_data = BTreeSet::from_iter(without_data.map(|(id, _)| id));
    if !without_data.is_empty() {
        let names = Vec::from_iter(without_data.iter().map(|id| run.name(*id)));
        return Some(FirstPlan {
            reason: format!(
                "the engine runs without its data on {}",
                phase::fold::some(&names)
            ),
            hosts: without_data,
        });
    }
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
    let has_hanging = hanging.iter().any(|(id, _)| stopped.contains(id));
    let verb = if has_hanging { "answer" } else { "run" };
    (!stopped.is_empty()).then(|| FirstPlan {
        reason: format!(
            "the engine does not {verb} on {}",
            phase::fold::some(&names)
        ),
        hosts: stopped,
    })
}
