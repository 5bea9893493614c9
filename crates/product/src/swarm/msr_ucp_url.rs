//! Warns before the manager through which MSR reaches MKE leaves.
//!
//! MSR keeps the `--ucp-url` of its install, and sends every login there. The edit that removes the
//! manager from the configuration often changes that address, too, so a label of the node records it.

use phase::{Finding, HostId};

use crate::check_id::CheckId;
use crate::facts::Node;
use crate::run::Hosts;
use crate::swarm::prune;

const LABEL: &str = "com.mirantis.launchpad.msr-ucp-url";

/// Returns the label for a manager whose own address MSR is configured with.
pub(super) fn record(hosts: &Hosts, id: HostId) -> Option<(&'static str, String)> {
    let run = &hosts.run;
    if !run.is_manager(id) {
        return None;
    }
    let address = run.mke_host_for_msr()?;
    let facts = &hosts[id].facts;
    let is_own = address == run.host_config(id).address()
        || address == run.advertise_address(id, facts)
        || is_name_of(&address, &facts.system.hostname);
    is_own.then_some((LABEL, address))
}

pub(crate) fn findings(hosts: &Hosts) -> Vec<Finding> {
    let run = &hosts.run;
    if !hosts.facts().any(|(_, facts)| facts.has_replica()) {
        return Vec::new();
    }
    // Without these flags, MSR has got the manager that was the first one at its install.
    let is_unknown = !hosts.cluster.is_marked(LABEL)
        && !run.config.expect_mke().install_flags.has("--san")
        && run
            .msr()
            .is_some_and(|msr| !msr.install_flags.has("--ucp-url"));
    let finding = |node: &Node| {
        let name = &node.hostname;
        let is_its = |address: &String| *address == node.address || is_name_of(address, name);
        let configured = run.mke_host_for_msr().filter(is_its);
        let state = match node.labels.get(LABEL).or(configured.as_ref()) {
            Some(address) => format!("MSR was set up to reach MKE at `{address}`"),
            None if is_unknown => format!("MSR may reach MKE at `{}`", node.address),
            None => return None,
        };
        Some(CheckId::MsrUcpUrl.warning(
            None,
            format!("{state}, and its logins then fail without the manager `{name}`"),
            "unless you have done so, run `reconfigure --ucp-url ADDRESS` of the MSR installer with a load \
             balancer or a manager that stays, and set the same `--ucp-url` in `spec.msr.installFlags`",
        ))
    };
    leaving_managers(hosts).filter_map(finding).collect()
}

/// Returns the managers that the run removes or demotes.
fn leaving_managers(hosts: &Hosts) -> impl Iterator<Item = &Node> {
    let run = &hosts.run;
    let removed = prune::wanted(hosts).into_iter().map(|(_, node)| node);
    // A reinstalled manager returns with its address.
    let removed =
        removed.filter(|node| prune::wiped_host(hosts, node).is_none_or(|id| !run.is_manager(id)));
    let changed = hosts
        .facts()
        .filter(|(id, facts)| run.changes_role(*id, facts));
    let changed = changed.filter_map(|(_, facts)| hosts.cluster.nodes.get(facts.node_id()?));
    removed.chain(changed).filter(|node| node.is_manager())
}

/// Returns whether `address` is a host name, with or without its domain.
fn is_name_of(address: &str, hostname: &str) -> bool {
    let rest = address.strip_prefix(hostname);
    rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}
