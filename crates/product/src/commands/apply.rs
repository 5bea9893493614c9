//! The phases of `apply` and `plan`, and their order in a healthy and in a damaged cluster.

use config::Stack::{Mcr, Mke, Swarm};
use config::{Role, Stack};
use phase::{Manager, Repair};

use crate::archive::stored_backup::Reason;
use crate::backup::back_up_mke::BackUpMke;
use crate::backup::store::Backups;
use crate::baseline;
use crate::commands::lists::{self, Checks, List, Observers};
use crate::commands::validate_facts::ValidateFacts;
use crate::commands::validate_hosts::ValidateHosts;
use crate::drain::return_nodes::ReturnNodes;
use crate::engine::api_clients::InspectApiClients;
use crate::facts::Health;
use crate::host::run_hooks::{HookStage, RunHooks};
use crate::maintenance::demote_nodes::DemoteNodes;
use crate::maintenance::promote_nodes::PromoteNodes;
use crate::maintenance::remove_nodes::RemoveNodes;
use crate::maintenance::rolling_upgrade::Rolling;
use crate::maintenance::run_pending_hooks::RunPendingHooks;
use crate::maintenance::upgrade_mcr::UpgradeMcr;
use crate::maintenance::upgrade_mke_on_workers::UpgradeMkeOnWorkers;
use crate::maintenance::validate_cluster_health::ValidateClusterHealth;
use crate::mke::finish_mke_upgrade::FinishMkeUpgrade;
use crate::mke::inspect_settings::InspectSettings;
use crate::mke::install_mke::InstallMke;
use crate::mke::install_mke_certificates::InstallMkeCertificates;
use crate::mke::upgrade_mke::UpgradeMke;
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
use crate::recovery::rejoin_managers::LeaveOldSwarm;
use crate::run::connect::Connecting;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm::prune;
use crate::workloads::has_open_record;

pub fn apply(
    stack: Stack,
    connecting: Connecting,
    backups: Option<Backups>,
) -> Manager<ClusterDomain> {
    let back_up = BackUpMke {
        reason: Reason::Upgrade,
        backups,
    };
    let checks: Checks = vec![
        (Swarm, Box::new(ValidateFacts)),
        (Swarm, Box::new(ValidateHosts)),
        (Mke, Box::new(ValidateBundle)),
        (Mke, Box::new(back_up.clone())),
    ];
    let mut base = lists::installing(
        stack,
        connecting,
        InspectMsr {
            members: true,
            volumes: true,
        },
    );
    let lookups: Observers = vec![
        (Mke, Box::new(InspectSettings)),
        (Mcr, Box::new(InspectApiClients)),
    ];
    base.observe.extend(stack.select(lookups));
    Manager {
        checks: stack.select(checks),
        list: stack.select(list(&back_up, Damage::default())),
        repair: Box::new(move |hosts| repair(&back_up, hosts)),
        ..base
    }
}

/// The kinds of damage to a cluster that affect the order of the phases.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Damage {
    /// A lost manager or a wiped host's old node must be removed before any other swarm change.
    has_lost_node: bool,
    /// A lost MSR replica must be removed before any other swarm change.
    has_lost_replica: bool,
    restarts: Restarts,
}

/// When running engines are upgraded and restarted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Restarts {
    /// Before MKE and the swarm change. An MKE upgrade needs the new engines first.
    #[default]
    First,
    /// Once the replacement hosts have joined, and all nodes have their roles.
    AfterJoins,
    /// Also after the removals, which close the record of a downtime.
    AfterRemovals,
}

fn repair(back_up: &BackUpMke, hosts: &Hosts) -> Option<Repair<ClusterDomain>> {
    let stack = hosts.run.config.stack();
    if let Some(first) = lists::first_plan(hosts) {
        return Some(lists::start_engines(stack, first));
    }
    let has_lost_node = prune::removes_lost_node(hosts);
    let replicas = remove_msr_replicas::unlisted_replicas(hosts);
    let has_lost_replica = replicas.iter().any(|(_, answers)| !answers);
    let changes_roles = hosts
        .facts()
        .any(|(id, facts)| hosts.run.changes_role(id, facts));
    // Restarts and pending hooks wait for workloads, which a new node, a label or a removal may cure.
    let is_listed = |node: &str| {
        hosts
            .facts()
            .any(|(_, facts)| facts.node_id() == Some(node))
    };
    let mut nodes = hosts.cluster.nodes.iter();
    let removes_first = nodes.any(|(id, node)| {
        has_open_record(node) && !is_listed(id) && prune::is_selected(&hosts.run, id, node)
    });
    // A broken host stops the restarts of the others, but must not stop joins and removals.
    let removes_first = removes_first || !baseline::broken_nodes(&hosts.run).is_empty();
    let awaits_cure = hosts.cluster.nodes.values().any(has_open_record)
        && (!hosts.cluster.pending_hooks.is_empty()
            || hosts
                .facts()
                .any(|(id, facts)| hosts.run.adds_node(id, facts)));
    if !(has_lost_node || has_lost_replica || changes_roles || awaits_cure || removes_first) {
        return None;
    }
    // Joins wait for every MKE manager and MSR replica, and the restart may be what repairs one.
    let blocks_joins = hosts.facts().any(|(id, facts)| {
        baseline::is_broken(&hosts.run, id) && facts.member_health() == Health::Unhealthy
    });
    let restarts = if blocks_joins || hosts.cluster.outdated_mke(&hosts.run).is_some() {
        Restarts::First
    } else if removes_first {
        Restarts::AfterRemovals
    } else {
        Restarts::AfterJoins
    };
    let damage = Damage {
        has_lost_node,
        has_lost_replica,
        restarts,
    };
    Some(Repair {
        list: stack.select(list(back_up, damage)),
        first: None,
    })
}

fn list(back_up: &BackUpMke, damage: Damage) -> List {
    let mut list: List = vec![
        (Mke, Box::new(ValidateClusterHealth)),
        (Mke, Box::new(FinishMkeUpgrade)),
        (Swarm, Box::new(RunHooks(HookStage::BeforeApply))),
        (Mke, Box::new(back_up.clone())),
        (Mke, Box::new(BackUpMsr(back_up.clone()))),
        (Swarm, Box::new(LeaveOldSwarm::PrunedHosts)),
    ];
    list.extend(lists::engines());
    list.push((Swarm, Box::new(ReturnNodes::default())));
    list.push((Mke, Box::new(RepairMsr)));
    if damage.has_lost_replica {
        list.push((Mke, Box::new(RemoveMsrReplicas)));
    }
    if damage.has_lost_node {
        list.push((Swarm, Box::new(RemoveNodes::Lost)));
    }
    if damage.restarts == Restarts::First {
        list.extend(upgrades());
    }
    list.extend(lists::mke_images());
    list.push((Mke, Box::new(PullMsrImages)));
    list.extend(lists::cloud_and_swarm());
    list.extend::<List>(vec![
        (Mke, Box::new(ReconfigureMsr)),
        (Mke, Box::new(InstallMkeCertificates)),
        (Mke, Box::new(InstallMke)),
        (Mke, Box::new(UpgradeMke)),
        (Swarm, Box::new(PromoteNodes)),
    ]);
    list.extend(lists::joins());
    list.extend::<List>(vec![
        (Swarm, Box::new(DemoteNodes)),
        (Mke, Box::new(Rolling(UpgradeMkeOnWorkers, Role::Worker))),
        (Mke, Box::new(Rolling(UpgradeMkeOnWorkers, Role::Msr))),
        (Mke, Box::new(UpgradeMsr)),
    ]);
    list.push((Mke, Box::new(InstallMsr)));
    list.push((Mke, Box::new(JoinMsrReplicas)));
    if !damage.has_lost_replica {
        // Healthy replicas count for the quorum until their replacements have joined.
        list.push((Mke, Box::new(RemoveMsrReplicas)));
    }
    let removals: List = vec![(Swarm, Box::new(RemoveNodes::All))];
    let last = match damage.restarts {
        Restarts::First => removals,
        Restarts::AfterJoins => upgrades().into_iter().chain(removals).collect(),
        Restarts::AfterRemovals => removals.into_iter().chain(upgrades()).collect(),
    };
    list.extend(lists::finish(last));
    list
}

/// Returns the phases that upgrade and restart running engines.
fn upgrades() -> List {
    let mut list: List = vec![
        (Swarm, Box::new(RunPendingHooks)),
        (Mcr, Box::new(Rolling(UpgradeMcr, Role::Manager))),
        (Mcr, Box::new(Rolling(UpgradeMcr, Role::Worker))),
        (Mke, Box::new(Rolling(UpgradeMcr, Role::Msr))),
    ];
    list.extend(lists::restarts());
    list
}
