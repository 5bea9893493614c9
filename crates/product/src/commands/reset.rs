//! The phases of `reset`.
//!
//! A reset works on partly installed hosts, needs no internet access, and can be repeated: each
//! phase does only the remaining work.

use config::Stack::{Mcr, Mke, Swarm};
use config::{Role, Stack};
use phase::{Check, Finding, HostId, Manager};

use crate::check_id::CheckId;
use crate::commands::lists::{List, command};
use crate::commands::report_leftovers::{self, ReportLeftovers};
use crate::diagnosis::{self, Reader};
use crate::discovery::gather_facts::Use;
use crate::engine::uninstall_mcr::{UninstallMcr, held_packages};
use crate::facts::Facts;
use crate::host::checks::{file_systems, package_database, privilege, system};
use crate::host::clean_up_hosts::CleanUpHosts;
use crate::host::remove_files::RemoveFiles;
use crate::host::run_hooks::{HookStage, RunHooks};
use crate::mke::uninstall_mke::UninstallMke;
use crate::msr::uninstall_msr::UninstallMsr;
use crate::run::connect::Connecting;
use crate::run::{ClusterDomain, Hosts};
use crate::swarm;
use crate::swarm::leave_swarm::LeaveSwarm;
use crate::swarm::unlisted_nodes::presumed_node;

pub fn reset(stack: Stack, connecting: Connecting) -> Manager<ClusterDomain> {
    let list: List = vec![
        (Swarm, Box::new(RunHooks(HookStage::BeforeReset))),
        (Mke, Box::new(UninstallMsr)),
        (Mke, Box::new(UninstallMke)),
        (Swarm, Box::new(LeaveSwarm(Role::Worker))),
        (Swarm, Box::new(LeaveSwarm(Role::Manager))),
        // Without a channel, the engine stays, and with it the files and variables that it may need.
        (Mcr, Box::new(UninstallMcr)),
        (Mcr, Box::new(CleanUpHosts)),
        (Swarm, Box::new(RunHooks(HookStage::AfterReset))),
        // The hooks may use these files.
        (Mcr, Box::new(RemoveFiles)),
        (Swarm, Box::new(ReportLeftovers)),
    ];
    Manager {
        checks: vec![Box::new(ValidateReset)],
        list: stack.select(list),
        ..command(connecting, Use::RunWithFiles)
    }
}

/// Describes the data that a reset has deliberately kept, or returns `None` if it kept nothing.
pub fn kept(hosts: &Hosts) -> Option<String> {
    report_leftovers::kept(hosts)
}

/// Rejects a reset up front if it would fail partway through.
struct ValidateReset;

impl Check<ClusterDomain> for ValidateReset {
    fn id(&self) -> &'static str {
        "validate-hosts"
    }

    fn title(&self) -> &'static str {
        "Validate hosts"
    }

    fn check(&self, hosts: &Hosts) -> Vec<Finding> {
        let mut found = diagnosis::findings(Reader::Reset, hosts);
        for (id, facts) in hosts.facts() {
            found.extend(system(&hosts.run, id, facts));
            found.extend(privilege(id, facts));
            if hosts.run.has(Mcr) {
                found.extend(package_database(id, facts));
                found.extend(held_packages(&hosts.run, id, facts));
            }
            found.extend(unresponsive_engine(hosts, id, facts));
            // A full file system is acceptable, because the reset frees space. Without root, none is writable.
            let closed = facts
                .system
                .places
                .iter()
                .filter(|place| facts.has_root() && place.is_read_only());
            found.extend(file_systems(id, closed));
        }
        found.extend(unlisted_managers(hosts));
        found.extend(unknown_nodes(hosts));
        found.extend(swarm::unlisted_nodes::warnings(
            hosts,
            "its cluster is destroyed, but the node is not cleaned up",
            "add the host to the configuration, or clean it up by hand",
        ));
        found
    }
}

/// Reports an engine that would keep its swarm state and the containers and volumes of MKE and MSR.
/// Without `mcr.prune`, only the engine can remove them, and the reset uninstalls it.
fn unresponsive_engine(hosts: &Hosts, id: HostId, facts: &Facts) -> Option<Finding> {
    // An interrupted install or reset leaves an engine that cannot start, and that has no node.
    let is_partial = !facts.packages.broken.is_empty() && presumed_node(hosts, facts).is_none();
    // Another check reports a missing privilege, which also hides the engine.
    let is_down = facts.is_unresponsive() && facts.has_root();
    if hosts.run.config.mcr.prunes() || is_partial || !is_down {
        return None;
    }
    let verb = if facts.is_hanging() {
        "restart"
    } else {
        "start"
    };
    let products = if hosts.run.has(Mke) {
        "MKE, MSR or "
    } else {
        ""
    };
    let mut hint = format!("run `{}` on the host", facts.engine_command(verb));
    if hosts.run.has(Mcr) {
        hint.push_str(", or set `spec.mcr.prune: true` to remove all data of every engine");
    }
    Some(CheckId::EngineLeftovers.error(
        id,
        format!("the engine does not respond, so the reset cannot remove {products}the swarm state from it"),
        hint,
    ))
}

/// Reports running managers that are missing from the configuration. This usually means that the
/// configuration is incomplete or meant for another cluster.
fn unlisted_managers(hosts: &Hosts) -> Vec<Finding> {
    let nodes = hosts.cluster.nodes.iter();
    let managers = nodes.filter(|(_, node)| node.is_manager() && !node.is_down());
    let unlisted = managers.filter(|(id, node)| {
        !hosts
            .facts()
            .any(|(_, facts)| swarm::unlisted_nodes::belongs_to(facts, id, node))
    });
    let finding = |(_, node)| {
        CheckId::UnlistedNode.error(
            None,
            format!(
                "{}, and is a running manager",
                swarm::unlisted_nodes::about(node)
            ),
            "check that the configuration is meant for this cluster, and add every manager to `spec.hosts`",
        )
    };
    unlisted.map(finding).collect()
}

/// Warns if the cluster's name and managers cannot be checked. This is not an error, because a
/// cluster without a quorum can still be reset.
fn unknown_nodes(hosts: &Hosts) -> Option<Finding> {
    (hosts.cluster.has_swarm() && hosts.cluster.nodes.is_empty()).then(|| {
        CheckId::NoLeader.warning(
            None,
            "the managers have no quorum, so the name of the cluster and its other nodes are unknown",
            "check that the addresses in `spec.hosts` are those of the cluster that you want to destroy",
        )
    })
}
